//! `counter/deltas`: every short sequence of counts, lost deltas, whole and partial pulls, and restarts on three `PnCounters`.

use std::array;
use std::collections::BTreeSet;

use concord_checker::registry::Precompiled;
use concord_counter::{CounterDelta, CounterEntry, Direction};
use concord_counter::{Generation, PnCounters, ReplyCursor, SavedCounters};
use concord_model_harness::lockstep::{self, Comparison, Pair, SeededBug, compare};
use concord_model_harness::story;
use concord_model_harness::violation::{braced, joined};
use concord_search::model::{Checkable, MarkKind};
use concord_search::readable;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Returns the model `counter/deltas`.
pub fn model() -> Precompiled<impl Checkable> {
    lockstep::model::<Ring>()
}

const NAMES: [&str; 3] = ["a", "b", "c"];
/// On a node, `x` and `/x` would be one path. Here, they must be different keys.
const SUMS: [(&str, Direction); 4] = [
    ("x", Direction::Incr),
    ("/x", Direction::Incr),
    ("x", Direction::Decr),
    ("z", Direction::Incr),
];
/// The writers are `a`, `b`, and `a` after its restart.
const RESTARTED: usize = 2;

/// A value for each writer and each of the [`SUMS`].
type Table<T> = [[T; SUMS.len()]; RESTARTED + 1];

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Count {
        node: usize,
        sum: usize,
        push: Push,
    },
    Pull {
        from: usize,
        to: usize,
    },
    /// The reply has a part for each entry, and only this one arrives. Earlier parts are lost, and later ones exceed a limit.
    PullPart {
        from: usize,
        to: usize,
        part: usize,
    },
    Restart {
        has_backup: bool,
    },
}

/// The fate of the delta that a replica can send after a count.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Push {
    Later,
    Delivered,
    /// A filter removes the increments, and the rest is delivered.
    Filtered,
    Lost,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Ring {
    replicas: [Replica; NAMES.len()],
    /// The first replica after its first count, which it had not yet sent. A restart uses it up.
    backup: Option<Replica>,
    /// The number of [`SUMS`] that the first replica has counted on.
    used_sums: usize,
    reuses_generation: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Replica {
    counters: PnCounters,
    totals: Table<u64>,
    is_changed: Table<bool>,
}

impl Replica {
    fn new(node: usize, generation: u8) -> Self {
        Self {
            counters: PnCounters::new(NAMES[node], Generation([generation; 16])),
            totals: Table::default(),
            is_changed: Table::default(),
        }
    }

    fn raise(&mut self, totals: &Table<u64>) {
        let own = self.totals.as_flattened_mut().iter_mut();
        let own = own.zip(self.is_changed.as_flattened_mut());
        for ((total, is_changed), theirs) in own.zip(totals.as_flattened()) {
            *is_changed |= theirs > total;
            *total = (*total).max(*theirs);
        }
    }

    fn pull(&mut self, from: &Self) {
        let delta = from.counters.changes_since(&self.counters.summary());
        self.counters.merge(&delta);
        self.raise(&from.totals);
    }

    /// Returns the reply of `from` in the smallest parts.
    fn parts(&self, from: &Self) -> Vec<CounterDelta> {
        let mut cursor = ReplyCursor::default();
        let parts = from
            .counters
            .changes_in_parts(&self.counters.summary(), 0, &mut cursor);
        parts.collect()
    }

    fn merge_part(&mut self, part: &CounterDelta, from: &Self) {
        self.counters.merge(part);
        let mut totals = Table::default();
        for entry in part {
            let (writer, sum) = place_of(entry);
            totals[writer][sum] = from.totals[writer][sum];
        }
        self.raise(&totals);
    }

    fn sums(&self) -> [u128; SUMS.len()] {
        read_sums(&self.counters)
    }

    fn expected_sums(&self) -> [u128; SUMS.len()] {
        add_writers(&self.totals)
    }

    fn check_reads(&self, name: &str) -> Comparison {
        let expected = self.expected_sums();
        compare!(
            format!("the sums of {name}"),
            self.sums(),
            expected,
            sums_text
        );
        let counted = SUMS.iter().zip(expected).filter(|(_, sum)| *sum > 0);
        compare!(
            format!("the number of keys of {name}"),
            self.counters.len(),
            BTreeSet::from_iter(counted.map(|((key, _), _)| key)).len()
        );
        // These are the two sums of `x` in `SUMS`.
        let [increments, _, decrements, _] = expected;
        compare!(
            format!("the difference of x at {name}"),
            self.counters.difference("x"),
            increments.cast_signed() - decrements.cast_signed()
        );
        // A snapshot also caches the order of the sub-counters, which later merges must keep up to date.
        compare!(
            format!("the sums in the snapshot of {name}"),
            sums_in(&self.counters.snapshot()),
            expected,
            sums_text
        );
        Ok(())
    }

    /// A pull must bring all totals of the peer, and must transfer nothing if the two agree.
    fn check_pull(&self, name: &str, peer: &Self, peer_name: &str) -> Comparison {
        let mut pulled = self.clone();
        pulled.pull(peer);
        let subject = || format!("the sums of {name} if it pulled from {peer_name} now");
        compare!(subject(), pulled.sums(), pulled.expected_sums(), sums_text);
        // Each limited reply has one entry, so the pulls must not repeat any before they have brought all.
        let mut limited = self.clone();
        let mut cursor = ReplyCursor::default();
        for _ in self.parts(peer) {
            let summary = limited.counters.summary();
            if let Some(first) = peer
                .counters
                .changes_in_parts(&summary, 0, &mut cursor)
                .next()
            {
                limited.merge_part(&first, peer);
            }
        }
        compare!(
            format!("the sums of {name} if it pulled from {peer_name} now, one total at a time"),
            limited.sums(),
            pulled.expected_sums(),
            sums_text
        );
        if self.totals == peer.totals {
            compare!(
                format!(
                    "the number of totals that {name} would pull from {peer_name}, which has the same"
                ),
                peer.counters.changes_since(&self.counters.summary()).len(),
                0
            );
        }
        Ok(())
    }
}

impl Ring {
    /// Counts by key, and requires that a handle gives the same result.
    fn count(&mut self, node: usize, sum: usize) -> Comparison {
        // Only `a` restarts, which uses up its backup. It then counts as a new writer.
        let has_restarted = node == 0 && self.backup.is_none();
        let writer = if has_restarted { RESTARTED } else { node };
        let (key, direction) = SUMS[sum];
        let amount = amount(node, sum);
        // The handle comes from another replica, which may keep the key in another place.
        let mut handle = self.replicas[node + 1].counters.handle(key);
        let replica = &mut self.replicas[node];
        let mut twin = replica.counters.clone();
        let (by_key, by_handle) = match direction {
            Direction::Incr => (
                replica.counters.increment(key, amount),
                handle.increment(&mut twin, amount),
            ),
            Direction::Decr => (
                replica.counters.decrement(key, amount),
                handle.decrement(&mut twin, amount),
            ),
        };
        by_key.expect("small amounts do not overflow");
        replica.totals[writer][sum] += amount;
        replica.is_changed[writer][sum] = true;
        self.used_sums = self.used_sums.max(sum + 1);
        story::event(MarkKind::Local, &NAMES[node]);
        compare!(
            "the result and the counters after the same count through a handle",
            (by_handle, read_sums(&twin), &twin),
            (by_key, replica.sums(), &replica.counters)
        );
        Ok(())
    }

    /// Sends the changes of `node` to the next replica, and requires that the delta has exactly these changes.
    fn push(&mut self, node: usize, push: Push) -> Comparison {
        if push == Push::Later {
            return Ok(());
        }
        let replica = &mut self.replicas[node];
        let mut delta = replica.counters.take_changes();
        let is_changed = std::mem::take(&mut replica.is_changed);
        let passes = |direction| push != Push::Filtered || direction == Direction::Decr;
        delta.retain(|entry| passes(entry.direction()));
        let changes: Table<u64> = array::from_fn(|writer| {
            array::from_fn(|sum| {
                let (_, direction) = SUMS[sum];
                let is_sent = is_changed[writer][sum] && passes(direction);
                replica.totals[writer][sum] * u64::from(is_sent)
            })
        });
        if story::is_told() {
            let kind = match push {
                Push::Lost => MarkKind::Lost,
                _ => MarkKind::Message,
            };
            story::at_once(kind, &NAMES[node], &NAMES[node + 1], &totals_text(&changes));
        }
        if push != Push::Lost {
            let next = &mut self.replicas[node + 1];
            next.counters.merge(&delta);
            next.raise(&changes);
        }
        compare!(
            "the sums in the delta",
            sums_in(&delta),
            add_writers(&changes),
            sums_text
        );
        compare!(
            "the delta after it is rebuilt from its entries",
            CounterDelta::from_iter(&delta),
            delta
        );
        Ok(())
    }

    fn restart(&mut self, has_backup: bool) {
        let backup = self.backup.take().expect("a replica restarts once");
        story::event(MarkKind::Crash, &NAMES[0]);
        story::event(MarkKind::Fault, &NAMES[0]);
        story::event(MarkKind::Start, &NAMES[0]);
        self.replicas[0] = if has_backup {
            let counters = SavedCounters::from(&backup.counters).restart(Generation([2; 16]));
            Replica {
                counters: counters.expect("the generation is new"),
                ..backup
            }
        } else {
            Replica::new(0, if self.reuses_generation { 1 } else { 2 })
        };
    }
}

/// Returns the writer of an entry, and its position in [`SUMS`].
fn place_of(entry: CounterEntry<'_>) -> (usize, usize) {
    let node = usize::from(entry.node() != NAMES[0]);
    let has_restarted = entry.generation() != Generation([1; 16]);
    let sum = SUMS
        .iter()
        .position(|it| *it == (entry.key(), entry.direction()));
    (
        if has_restarted { RESTARTED } else { node },
        sum.expect("only these are counted"),
    )
}

fn read_sums(counters: &PnCounters) -> [u128; SUMS.len()] {
    SUMS.map(|(key, direction)| counters.sum(key, direction))
}

/// Returns the sums that a new replica reads after it has merged `delta`.
fn sums_in(delta: &CounterDelta) -> [u128; SUMS.len()] {
    let mut reader = PnCounters::new("reader", Generation([1; 16]));
    reader.merge(delta);
    read_sums(&reader)
}

/// Adds up the totals of all writers, for each of the [`SUMS`].
fn add_writers(totals: &Table<u64>) -> [u128; SUMS.len()] {
    array::from_fn(|sum| totals.iter().map(|it| u128::from(it[sum])).sum())
}

/// Describes each of the [`SUMS`] that is not 0, such as `x: +2`.
fn sum_texts(sums: [u128; SUMS.len()]) -> impl Iterator<Item = String> {
    let used = SUMS.into_iter().zip(sums).filter(|(_, sum)| *sum > 0);
    used.map(|((key, direction), sum)| format!("{key}: {}{sum}", ['+', '-'][direction as usize]))
}

fn sums_text(sums: &[u128; SUMS.len()]) -> String {
    braced(sum_texts(*sums))
}

fn totals_text(totals: &Table<u64>) -> String {
    let writers = ["a", "b", "the restarted a"].into_iter().zip(totals);
    let texts = writers.flat_map(|(writer, totals)| {
        sum_texts(totals.map(u128::from)).map(move |sum| format!("{sum} of {writer}"))
    });
    joined(texts, ", ")
}

/// The amounts differ, so that one count cannot pass for another.
const fn amount(node: usize, sum: usize) -> u64 {
    (1 + sum + 10 * node) as u64
}

impl Pair for Ring {
    type Strategies = bool;
    type Action = Action;

    const NAME: &str = "counter/deltas";
    const STATEMENT: &str = "A replica reads the sum of the greatest totals that have reached it. \
        Whatever deltas were lost, one pull brings it all totals of its peer, and nothing if the two agree. \
        Pulls that are limited to one total bring them all too.";
    const WITNESS: (&str, &str) = (
        "count_behind_a_lost_one",
        "A replica has a later count of a writer, and lacks an earlier one.",
    );
    const VARIANTS: &[SeededBug<bool>] = &[SeededBug {
        name: "generation_kept",
        statement: "A replica keeps its generation after the loss of its disk.",
        seed: |reuses_generation| *reuses_generation = true,
    }];
    const SETUPS: &[&str] = &["with one count at two replicas"];
    const KINDS: &[&str] = &["count", "pull", "pull_part", "restart"];
    const STEPS: u8 = 4;
    const RESTRICTIONS: &[&str] = &[
        "the changes that a replica sends arrive at once or never",
        "of a reply in parts, all parts arrive or only one of the first two",
        "replica b only increments one key and its changes always arrive, and c never counts",
        "counts pass only from a to b, from b to c, and from c to a",
        "only replica a restarts, and only once, with an empty disk or a backup of its first count",
    ];

    /// Starts after `a` has incremented `x`, taken its backup, and sent the change to `b`.
    fn new(_: &str, reuses_generation: bool) -> Self {
        let mut ring = Self {
            replicas: array::from_fn(|node| Replica::new(node, 1)),
            backup: Some(Replica::new(0, 1)),
            used_sums: 0,
            reuses_generation,
        };
        ring.count(0, 0).expect("the first count is exact");
        ring.backup = Some(ring.replicas[0].clone());
        ring.push(0, Push::Delivered)
            .expect("the first delta is exact");
        ring
    }

    fn actions(&self) -> Vec<Action> {
        let mut actions = Vec::new();
        // Unused sums hardly differ, so only the first of them is counted on.
        for (sum, (_, direction)) in SUMS.into_iter().enumerate().take(self.used_sums + 1) {
            let count = |push| Action::Count { node: 0, sum, push };
            actions.extend([Push::Later, Push::Delivered, Push::Lost].map(count));
            // Without a decrement, a filtered delta is as empty as a lost one.
            if direction == Direction::Decr {
                actions.push(count(Push::Filtered));
            }
        }
        actions.push(Action::Count {
            node: 1,
            sum: 0,
            push: Push::Delivered,
        });
        // Each replica pulls only from its predecessor in the ring.
        for (from, to) in [(0, 1), (1, 2), (2, 0)] {
            actions.push(Action::Pull { from, to });
            if self.replicas[to].parts(&self.replicas[from]).len() > 1 {
                actions.extend([0, 1].map(|part| Action::PullPart { from, to, part }));
            }
        }
        if self.backup.is_some() {
            actions.extend([false, true].map(|has_backup| Action::Restart { has_backup }));
        }
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Count { .. } => "count",
            Action::Pull { .. } => "pull",
            Action::PullPart { .. } => "pull_part",
            Action::Restart { .. } => "restart",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        match action {
            Action::Count { node, sum, push } => {
                self.count(node, sum)?;
                self.push(node, push)?;
            }
            Action::Pull { from, to } => {
                story::at_once(MarkKind::Message, &NAMES[to], &NAMES[from], &"summary");
                story::at_once(
                    MarkKind::Answer,
                    &NAMES[from],
                    &NAMES[to],
                    &"missing totals",
                );
                let sender = self.replicas[from].clone();
                self.replicas[to].pull(&sender);
            }
            Action::PullPart { from, to, part } => {
                story::at_once(MarkKind::Message, &NAMES[to], &NAMES[from], &"summary");
                story::at_once(
                    MarkKind::Answer,
                    &NAMES[from],
                    &NAMES[to],
                    &"one missing total",
                );
                let sender = self.replicas[from].clone();
                let parts = self.replicas[to].parts(&sender);
                self.replicas[to].merge_part(&parts[part], &sender);
            }
            Action::Restart { has_backup } => self.restart(has_backup),
        }
        for (node, name) in NAMES.iter().enumerate() {
            self.replicas[node].check_reads(name)?;
            let peer = (node + NAMES.len() - 1) % NAMES.len();
            self.replicas[node].check_pull(name, &self.replicas[peer], NAMES[peer])?;
        }
        Ok(())
    }

    fn is_witness(&self) -> bool {
        matches!(self.replicas[1].totals[0], [_, 0, later, _] if later > 0)
    }

    fn describe(action: &Action) -> String {
        match *action {
            Action::Count { node, sum, push } => {
                let (key, direction) = SUMS[sum];
                let verb = match direction {
                    Direction::Incr => "increments",
                    Direction::Decr => "decrements",
                };
                let changes = match push {
                    Push::Later => String::new(),
                    Push::Delivered => format!(", and {} merges its changes", NAMES[node + 1]),
                    Push::Filtered => {
                        format!(", and {} merges only its decrements", NAMES[node + 1])
                    }
                    Push::Lost => ", and its changes are lost".to_owned(),
                };
                let amount = amount(node, sum);
                format!("{} {verb} {key} by {amount}{changes}", NAMES[node])
            }
            Action::Pull { from, to } => format!("{} pulls from {}", NAMES[to], NAMES[from]),
            Action::PullPart { from, to, part } => {
                let part = ["first", "second"][part];
                format!(
                    "{} pulls from {}, and merges only the {part} part",
                    NAMES[to], NAMES[from]
                )
            }
            Action::Restart { has_backup: true } => "a restarts from its backup".to_owned(),
            Action::Restart { has_backup: false } => "a loses its disk and restarts".to_owned(),
        }
    }

    fn describe_setup(_: &str) -> String {
        "the replicas start, and a has incremented x by 1, which b has merged".to_owned()
    }

    fn views(&self) -> Vec<(String, String)> {
        let replicas = NAMES.iter().zip(&self.replicas);
        Vec::from_iter(
            replicas.map(|(name, replica)| (name.to_string(), sums_text(&replica.sums()))),
        )
    }

    fn displayed(&self) -> Value {
        readable::parts(array::from_fn::<_, 3, _>(|node| {
            (NAMES[node], sums_text(&self.replicas[node].sums()).into())
        }))
    }
}
