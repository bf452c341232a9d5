//! Random walks on live replicas: their reach, the steps of editors, and the findings.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::atomic::{AtomicU8, Ordering};

use concord::crdt::{Convergence, Delivery, Replicated, Violation, spec};
use fuzzer::{seed, sized};

use crate::command::command_for;
use crate::{Bag, violation};

#[derive(Clone, Copy, PartialEq)]
enum Bug {
    /// A receiver ignores the amount of each author's entry with this number.
    LosesEntry(usize),
    /// Like `LosesEntry`, and a receiver panics if an author's second entry is negative.
    AlsoPanics(usize),
    /// A receipt overwrites the amount that waits for the next read.
    OverwritesCache,
    /// A transaction sends only its last amount.
    CommitsLast,
    /// A batch repeats its first amount.
    BatchRepeats,
    /// A collection resets the sequence number.
    CollectsSequence,
}

/// Consecutive entries of one author.
struct Entries {
    author: usize,
    first: usize,
    amounts: Vec<i64>,
}

/// A counter whose entries have sequence numbers, so that it tolerates any order and duplicates.
#[derive(Default)]
struct Ledger {
    me: usize,
    bug: Option<Bug>,
    /// The maximum number of this replica's entries.
    max_entries: Option<usize>,
    total: Cell<i64>,
    /// The received amount that the next read adds to the total.
    cache: Cell<i64>,
    /// The number of each author's entries that are applied.
    applied: [usize; 8],
    /// The value of `applied` at the last collection.
    collected: [usize; 8],
    buffer: BTreeMap<(usize, usize), i64>,
    transaction: Option<i64>,
}

impl Ledger {
    fn send(&mut self, amount: i64) -> Entries {
        self.applied[self.me] += 1;
        Entries {
            author: self.me,
            first: self.applied[self.me],
            amounts: vec![amount],
        }
    }

    fn add(&mut self, number: usize, amount: i64) {
        match self.bug {
            Some(Bug::AlsoPanics(_)) if number == 2 && amount < 0 => panic!("negative entry"),
            Some(Bug::LosesEntry(lost) | Bug::AlsoPanics(lost)) if number == lost => {}
            Some(Bug::OverwritesCache) => self.cache.set(amount),
            _ => *self.cache.get_mut() += amount,
        }
    }

    /// Even an empty transaction takes a sequence number.
    fn commit(&mut self) -> Option<Entries> {
        let amount = self.transaction.take()?;
        Some(self.send(amount))
    }

    fn collect(&mut self) {
        self.collected = self.applied;
        if self.bug == Some(Bug::CollectsSequence) {
            self.collected = [0; 8];
            self.applied[self.me] = 0;
        }
    }
}

impl Replicated for Ledger {
    type Op = i64;
    type Message = Entries;
    type Value = i64;

    fn ops(&self, _: char) -> Vec<i64> {
        let is_full = self.max_entries == Some(self.applied[self.me]);
        if is_full { Vec::new() } else { vec![1, -1] }
    }

    fn apply(&mut self, amount: &i64) -> Option<Entries> {
        *self.total.get_mut() += amount;
        match &mut self.transaction {
            Some(sum) if self.bug == Some(Bug::CommitsLast) => *sum = *amount,
            Some(sum) => *sum += amount,
            None => return Some(self.send(*amount)),
        }
        None
    }

    fn receive(&mut self, entries: &Entries) {
        let author = entries.author;
        assert!(entries.first > self.collected[author], "a collected entry");
        for (number, amount) in (entries.first..).zip(&entries.amounts) {
            self.buffer.insert((author, number), *amount);
        }
        while let Some(amount) = self.buffer.remove(&(author, self.applied[author] + 1)) {
            self.applied[author] += 1;
            self.add(self.applied[author], amount);
        }
    }

    fn value(&self) -> i64 {
        self.total.set(self.total.get() + self.cache.take());
        self.total.get()
    }
}

fn unbounded(bug: Option<Bug>) -> Convergence<Ledger> {
    let new = move |me| Ledger {
        me,
        bug,
        ..Ledger::default()
    };
    Convergence::new(new)
}

/// Returns a check whose search has 2 operations, and whose walks have 21.
fn ledger(bug: Option<Bug>) -> Convergence<Ledger> {
    unbounded(bug).operations(2).walks(2_000).seed(seed())
}

fn with_transactions(check: Convergence<Ledger>) -> Convergence<Ledger> {
    check.transactions(|ledger| ledger.transaction = Some(0), Ledger::commit)
}

fn with_batches(check: Convergence<Ledger>, bug: Option<Bug>) -> Convergence<Ledger> {
    check.batches(move |all| {
        let amounts = all.iter().flat_map(|entries| &entries.amounts);
        let mut amounts = Vec::from_iter(amounts.copied());
        if bug == Some(Bug::BatchRepeats) {
            amounts.fill(all[0].amounts[0]);
        }
        Entries { amounts, ..*all[0] }
    })
}

fn kinds(violation: &Violation) -> Vec<&str> {
    let steps = violation.counterexample().steps.iter();
    Vec::from_iter(steps.map(|step| step.action["kind"].as_str().expect("it has a kind")))
}

#[test]
fn walks_find_a_bug_that_needs_a_long_history() {
    let length = sized(40, 300);
    let check = ledger(Some(Bug::LosesEntry(length))).replicas(2);
    let found = violation(check.walk_operations(1_000));
    // Shrinking has a maximum number of steps, which a history of hundreds of operations exhausts.
    let expected = length..=sized(length, 2 * length);
    assert!(expected.contains(&found.operations()), "{found}");
    assert!(found.to_string().contains("1 to "), "{found}");
    println!("{} operations", found.operations());
}

#[test]
fn walks_find_a_bug_that_reads_hide() {
    let check = || ledger(Some(Bug::OverwritesCache));
    check().walks(0).run().assert_holds();
    let found = violation(check());
    assert_eq!(found.operations(), 2, "{found}");
    let steps = found.counterexample().steps.iter();
    let unread = steps.filter(|step| step.text.ends_with("and is not read"));
    assert_eq!(unread.count(), 1, "{found}");
    let printed = found.to_test("new");
    let lines = Vec::from_iter(printed.lines().map(str::trim));
    let are_receipts = |pair: &[&str]| pair.iter().all(|line| line.starts_with("receive("));
    assert!(lines.windows(2).any(are_receipts), "{printed}");
}

#[test]
fn editor_steps_hold_for_a_correct_type_on_every_network() {
    for delivery in [Delivery::Causal, Delivery::PerSender, Delivery::Any] {
        let check = with_batches(with_transactions(ledger(None)), None);
        let check = check.garbage_collection(Ledger::collect).duplicates(2);
        let check = check.delivery(delivery).satisfies(spec::counter());
        let report = check.operations(1).walks(sized(25, 100)).run();
        report.assert_holds();
    }
}

#[test]
fn transactions_reveal_a_bug_in_the_commit() {
    let check = || ledger(Some(Bug::CommitsLast));
    check().walks(10).run().assert_holds();
    let found = violation(with_transactions(check()));
    assert_eq!(
        kinds(&found),
        ["begin", "apply", "apply", "commit", "receive"]
    );
}

#[test]
fn batches_reveal_a_bug_in_the_merge() {
    let bug = Some(Bug::BatchRepeats);
    ledger(bug).walks(10).run().assert_holds();
    let found = violation(with_batches(ledger(bug), bug));
    assert_eq!(kinds(&found), ["apply", "apply", "batch"]);
}

#[test]
fn garbage_collection_reveals_a_bug_in_the_collection() {
    let check = || ledger(Some(Bug::CollectsSequence)).replicas(2);
    check().walks(10).run().assert_holds();
    let found = violation(check().garbage_collection(Ledger::collect));
    assert_eq!(
        kinds(&found),
        ["apply", "receive", "collect", "apply", "receive"]
    );
}

#[test]
fn editor_steps_without_walks_are_an_omission() {
    let check = || with_transactions(ledger(None)).walks(0);
    let report = check().run();
    assert!(!report.holds(), "{report}");
    assert_eq!(report.omissions()[0].name, "no_walks");
    check().allow("no_walks").run().assert_holds();
}

#[test]
fn walks_have_62_fresh_characters_unless_unicode_is_set() {
    let check = || {
        let check = Bag::check(|_, _| {}).replicas(2).operations(2);
        check.walk_operations(80).walks(12)
    };
    let ascii = check().run();
    ascii.assert_holds();
    assert_eq!(ascii.sampled().unwrap().operations, 62);
    let restriction = "at most 62 fresh characters";
    assert!(ascii.to_string().contains(restriction), "{ascii}");
    let unicode = check().unicode().run();
    unicode.assert_holds();
    assert_eq!(unicode.sampled().unwrap().operations, 80);
    assert!(!unicode.to_string().contains(restriction), "{unicode}");
}

fn two_bugs() -> Convergence<Ledger> {
    ledger(Some(Bug::AlsoPanics(9))).walks(60).keep_going()
}

#[test]
fn keep_going_reports_each_cause_once() {
    // The search finds the panic only with 2 operations.
    for operations in [1, 2] {
        let report = two_bugs().operations(operations).run();
        let found = report.violations().iter();
        let found = found.map(|violation| (violation.property(), violation.operations()));
        let mut found = Vec::from_iter(found);
        found.sort_unstable();
        assert_eq!(found, [("converges", 9), ("no_panic", 2)], "{report}");
        let group = "walks violate no_panic";
        assert!(report.to_string().contains(group), "{report}");
    }
}

#[test]
fn findings_are_independent_of_threads() {
    let run = |threads| {
        let report = two_bugs().operations(1).threads(threads).run();
        let saved = Vec::from_iter(report.violations().iter().map(Violation::saved));
        (report.sampled(), saved)
    };
    assert_eq!(run(1), run(3), "seed {}", seed());
}

#[test]
fn shrinking_removes_operations_faults_and_replicas() {
    let check = ledger(Some(Bug::LosesEntry(4))).replicas(5).operations(1);
    let found = violation(check.duplicates(2).reloads(2, |ledger| ledger));
    let mut kinds = kinds(&found);
    kinds.sort_unstable();
    assert_eq!(kinds, [["apply"; 4], ["receive"; 4]].concat(), "{found}");
    assert_eq!(found.values().len(), 2, "{found}");
}

/// Offers a write of the fresh character, and one of a constant that has the same shape.
struct Writes(Vec<char>);

impl Replicated for Writes {
    type Op = char;
    type Message = char;
    type Value = bool;

    fn ops(&self, fresh: char) -> Vec<char> {
        vec![fresh, '_']
    }

    fn apply(&mut self, item: &char) -> Option<char> {
        self.receive(item);
        assert!(self.0.len() < 6, "too many writes");
        Some(*item)
    }

    fn receive(&mut self, item: &char) {
        self.0.push(*item);
    }

    fn value(&self) -> bool {
        self.0.is_empty()
    }
}

#[test]
fn shrinking_keeps_characters_fresh() {
    for seed in 0..4 {
        let check = Convergence::new(|_| Writes(Vec::new())).operations(1);
        let found = violation(check.walks(100).seed(seed));
        assert!(!found.to_string().contains("'+'"), "seed {seed}\n{found}");
    }
}

#[test]
fn a_walk_reruns_until_the_type_is_fixed() {
    let check = |bug| with_transactions(ledger(bug));
    let saved = violation(check(Some(Bug::CommitsLast))).saved();
    let saved = serde_json::to_vec(&saved).unwrap();
    let recorded = concord_search::counterexample::explanation::Saved::read(&saved)
        .unwrap()
        .counterexample;
    let exit_code = |check: Convergence<Ledger>| check.rerun(&recorded).exit_code();
    assert_eq!(exit_code(check(Some(Bug::CommitsLast))), 0);
    assert_eq!(exit_code(check(None)), 1);
    assert_eq!(exit_code(ledger(Some(Bug::CommitsLast))), 1);
}

#[test]
fn nondeterminism_beyond_the_search_is_an_error() {
    static CALLS: AtomicU8 = AtomicU8::new(0);
    let check = Bag::check(|bag, _| {
        if bag.receipts == 5 {
            let calls = CALLS.fetch_add(1, Ordering::Relaxed);
            bag.items.extend(char::from_u32(0x100 + u32::from(calls)));
        }
    });
    let report = check.operations(2).walks(100).run();
    let error = report.error().unwrap_or_else(|| panic!("{report}"));
    assert!(error.contains("not deterministic"), "{error}");
}

#[test]
fn a_walk_reports_its_network_healing_and_diagram() {
    let lost = violation(ledger(Some(Bug::LosesEntry(3))));
    assert_eq!(lost.network().to_string(), "causal order, no duplicates");
    assert_eq!(lost.heals(), Some(false));
    let diagram = lost.diagram().to_mermaid();
    assert!(diagram.contains("3"), "{diagram}");
    assert_eq!(diagram.matches("->>").count(), 3, "{diagram}");

    let drops_third = || {
        let check = Bag::check(|bag, items| {
            let is_dropped = bag.receipts == 3 && items.len() == 1;
            bag.items
                .retain(|item| !is_dropped || !items.contains(*item));
        });
        check.replicas(2).operations(1).walks(200)
    };
    assert_eq!(violation(drops_third()).heals(), Some(true));
    let synced = violation(drops_third().merges(0, Bag::value));
    assert_eq!(synced.heals(), Some(true));
    let unsynced = violation(drops_third().merges(0, |_| String::new()));
    assert_eq!(unsynced.heals(), Some(false));

    let repeats = Bag::check(|bag, _| {
        let is_broken = bag.items.len() >= 3 && bag.receipts > bag.items.len();
        bag.items.retain(|_| !is_broken);
    });
    let repeats = violation(repeats.operations(1).duplicates(2).walks(2_000));
    assert!(repeats.network().duplicates, "{repeats}");
}

/// Diverges once it has heard of every kind of step, each of which sets one bit.
#[derive(Default)]
struct Marks {
    bits: u16,
    is_unread: Cell<bool>,
    /// Whether an operation has followed the last `begin`.
    has_applied: bool,
}

impl Replicated for Marks {
    type Op = ();
    type Message = u16;
    type Value = bool;

    fn ops(&self, _: char) -> Vec<()> {
        vec![()]
    }

    fn apply(&mut self, (): &()) -> Option<u16> {
        self.has_applied = true;
        Some(self.bits)
    }

    fn receive(&mut self, bits: &u16) {
        self.bits |= bits | u16::from(self.is_unread.replace(true));
    }

    fn value(&self) -> bool {
        self.is_unread.set(false);
        self.bits == 0x1ff
    }
}

fn begin(marks: &mut Marks) {
    marks.has_applied = false;
}

fn commit(marks: &mut Marks) -> Option<u16> {
    marks.has_applied.then_some(1 << 1)
}

fn batch(all: &[&u16]) -> u16 {
    let mark = u16::from(all.len() > 2) << 2;
    all.iter().fold(mark, |bits, other| bits | **other)
}

fn collect(marks: &mut Marks) {
    marks.bits |= 1 << 3;
}

fn state(marks: &Marks) -> u16 {
    marks.bits | 1 << 4
}

fn delta(marks: &mut Marks, _: &Marks) -> u16 {
    marks.bits | 1 << 5
}

fn request(_: &mut Marks) -> String {
    String::new()
}

fn reply(marks: &mut Marks, _: &impl Sized) -> u16 {
    marks.bits | 1 << 6
}

fn session(one: &mut Marks, other: &mut Marks) {
    one.bits |= other.bits | 1 << 7;
    other.bits = one.bits;
}

fn reload(mut marks: Marks) -> Marks {
    marks.bits |= 1 << 8;
    marks
}

/// The printed test, without its `#[test]`.
mod every_step {
    use super::*;
    include!("printed/every_step.rs");
    pub(super) const TEST: fn() = replay_converges;
}

/// Returns the words of a test. Its replicas, numbers and order of statements depend on the scheduler.
fn words(code: &str) -> BTreeSet<&str> {
    let words = code.split(|char: char| !char.is_alphabetic());
    words.filter(|word| word.len() > 1).collect()
}

#[test]
fn the_printed_test_of_a_walk_compiles_and_fails() {
    let check = Convergence::new(|_| Marks::default()).replicas(2);
    let check = check.transactions(begin, commit).batches(batch);
    let check = check.garbage_collection(collect).merges(1, state);
    let check = check.deltas(1, delta).requests(1, request, reply);
    let check = check.sessions(1, session).reloads(1, reload);
    // The state limit skips the search.
    let found = violation(check.operations(1).max_states(1).walks(5_000));
    let printed = found.to_test("|_| Marks::default()");
    let printed = printed.replace("#[test]\n", "");
    let file = include_str!("printed/every_step.rs");
    assert_eq!(words(&printed), words(file), "{printed}");
    let panic = std::panic::catch_unwind(every_step::TEST).expect_err("the test fails");
    let message = panic.downcast_ref::<String>().expect("it has a message");
    assert!(message.starts_with("assertion `left == right`"));
}

#[test]
fn command_saves_reruns_and_draws_each_finding() {
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().display();
    let command = |bug, arguments: &str| command_for("ledger", unbounded(bug), arguments);
    let bug = Some(Bug::AlsoPanics(5));
    let (code, text) = command(
        bug,
        &format!("simulate ledger --walks 30 --depth 60 --keep-going --out {out}"),
    );
    assert_eq!(code, 1, "{text}");
    let files = fs::read_dir(directory.path()).unwrap();
    let files = Vec::from_iter(files.map(|file| file.unwrap().path()));
    assert_eq!(files.len(), 2, "{files:?}\n{text}");
    for file in files {
        let rerun = format!("rerun {}", file.display());
        assert_eq!((command(bug, &rerun).0, command(None, &rerun).0), (0, 1));
        let (code, svg) = command(bug, &format!("graph {}", file.display()));
        assert!(code == 0 && svg.contains("<svg"), "{svg}");
    }
    let (code, text) = command(None, "simulate ledger --walks 3");
    assert_eq!(code, 3, "{text}");
}

#[test]
fn command_simulates_after_the_search_unless_operations_are_set() {
    let directory = tempfile::tempdir().unwrap();
    let page = directory.path().join("page.html");
    // The searches end as soon as a further operation adds no state.
    let new = |me| Ledger {
        me,
        bug: Some(Bug::OverwritesCache),
        max_entries: Some(2 * me),
        ..Ledger::default()
    };
    let check = || Convergence::new(new).replicas(2);
    let (code, text) = command_for("ledger", check(), "check --timeout 1");
    assert!(code == 1 && text.contains("and is not read"), "{text}");
    let report = format!("report --html {}", page.display());
    let (code, text) = command_for("ledger", check(), &report);
    assert_eq!(code, 1, "{text}");
    assert!(fs::read_to_string(page).unwrap().contains("is not read"));
    let (code, text) = command_for(
        "ledger",
        check().operations(2),
        "check --allow no_concurrency",
    );
    assert_eq!(code, 0, "{text}");
}
