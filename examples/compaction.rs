//! A generation-keyed counter that folds the entries of its dead generations into one number for each node.
//!
//! A fold is correct only if no dead generation's count arrives after it, so this design fences them off. Each generation
//! holds a *ballot*. A node's *epoch* is the highest ballot that it knows of each node, and counts pass only between equal
//! epochs. A message from the same epoch is an *echo*. A node with an echo from every peer has all counts that can
//! still arrive, and folds them.
//!
//! `cargo run --release -p concord-examples --example compaction -- check` checks the design and its refuted predecessors.
//! With `weakest` in place of `check`, it prints the faults that break three of them.
//! `docs/spec/compaction.md` has the results.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use concord::advanced::Named;
use concord::node::{Context, Node, Nodes, Scenario, View};
use serde::{Deserialize, Serialize};

use self::Design::{Eager, EveryEcho, OneEcho, PerDisk, Waits};

/// Each design up to `EveryEcho` has a flaw that a later one repairs.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Design {
    /// Each start draws a generation, which counts at once. Its ballot may be below an earlier fold.
    Eager,
    /// Like `Eager`, but a generation lasts as long as its disk. A restored backup counts in a used entry.
    PerDisk,
    /// Like `Eager`, but a generation counts only after one echo. A dead generation's late message can pass the fence.
    Waits,
    /// Like `Waits`, but a node raises its ballot when it meets a new generation. Two empty nodes can echo each other.
    OneEcho,
    /// Like `OneEcho`, but a generation counts only after an echo from every peer.
    EveryEcho,
}

impl Design {
    fn echoes_before_counting(self, peers: usize) -> usize {
        match self {
            Eager | PerDisk => 0,
            Waits | OneEcho => 1,
            EveryEcho => peers,
        }
    }

    fn raises_for_new_generations(self) -> bool {
        matches!(self, OneEcho | EveryEcho)
    }
}

type Generation = u64;

/// Orders the generations of one node. Their ids are random, so they only break ties.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
struct Ballot {
    round: u8,
    generation: Generation,
}

/// The counts of one generation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Entry {
    /// The generation's latest round, which decides whether a fold covers the entry.
    round: u8,
    total: u32,
}

/// Stands for the entries of all generations below a ballot. The fold with the higher ballot wins a merge.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
struct Fold {
    below: Ballot,
    total: u32,
}

/// The counts of all generations of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Account {
    highest: Ballot,
    fold: Fold,
    entries: BTreeMap<Generation, Entry>,
}

impl Account {
    fn total(&self) -> u32 {
        self.fold.total + self.entries.values().map(|it| it.total).sum::<u32>()
    }

    fn merge(&mut self, other: Account) {
        self.fold = self.fold.max(other.fold);
        for (generation, theirs) in other.entries {
            let ours = self.entries.entry(generation).or_default();
            ours.round = ours.round.max(theirs.round);
            ours.total = ours.total.max(theirs.total);
        }
        self.entries
            .retain(|&generation, &mut Entry { round, .. }| {
                Ballot { round, generation } >= self.fold.below
            });
    }

    /// Gives a generation the highest ballot. Its entry moves along, so that no earlier fold covers it.
    fn raise(&mut self, generation: Generation) {
        let round = self.highest.round + 1;
        self.highest = Ballot { round, generation };
        self.entries
            .entry(generation)
            .and_modify(|it| it.round = round);
    }

    fn add(&mut self, amount: u32) {
        let entry = self.entries.entry(self.highest.generation).or_default();
        entry.round = self.highest.round;
        entry.total += amount;
    }

    fn is_compact(&self) -> bool {
        self.entries.keys().all(|it| *it == self.highest.generation)
    }

    fn compact(&mut self) {
        if !self.is_compact() {
            let below = self.highest;
            let dead = self.entries.extract_if(.., |it, _| *it != below.generation);
            let total = self.fold.total + dead.map(|(_, entry)| entry.total).sum::<u32>();
            self.fold = Fold { below, total };
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Counter {
    /// One account for each node. Between steps, the highest ballot of the own one is that of this process.
    accounts: Vec<Account>,
    /// The peers that have echoed the current epoch.
    echoes: BTreeSet<usize>,
    may_count: bool,
    /// The id and the amount of a call that waits for `may_count`.
    waiting: Option<(u32, u32)>,
}

impl Counter {
    fn epoch(accounts: &[Account]) -> impl Iterator<Item = Ballot> {
        accounts.iter().map(|it| it.highest)
    }

    /// Adopts the higher ballots of a message, and raises the own one if it must.
    fn advance_epoch(&mut self, theirs: &[Account], context: &Context<Self>) {
        let own = self.accounts[context.node()].highest;
        let mut has_met_generation = false;
        for (account, ballot) in self.accounts.iter_mut().zip(Self::epoch(theirs)) {
            if ballot > account.highest {
                has_met_generation |= ballot.generation != account.highest.generation;
                account.highest = ballot;
                self.echoes.clear();
            }
        }
        // A dead generation can have the higher ballot, but it cannot know one that is raised after its death.
        let fences = has_met_generation && context.config::<Design>().raises_for_new_generations();
        let account = &mut self.accounts[context.node()];
        if fences || account.highest != own {
            account.raise(own.generation);
        }
    }

    /// Folds and counts as far as the echoes allow, and saves. Replies and messages leave only after that.
    fn finish_step(&mut self, context: &mut Context<Self>) {
        let peers = context.nodes() - 1;
        let account = &mut self.accounts[context.node()];
        if self.echoes.len() == peers {
            account.compact();
        }
        let needed = context.config::<Design>().echoes_before_counting(peers);
        self.may_count |= self.echoes.len() >= needed;
        if let Some((id, amount)) = self.waiting.take_if(|_| self.may_count) {
            account.add(amount);
            context.reply(id, ());
        }
        context.save(&self.accounts);
    }
}

impl Node for Counter {
    type Call = u32;
    type Reply = ();
    type Message = Vec<Account>;
    type Timer = &'static str;
    type View = u32;

    fn start(context: &mut Context<Self>) -> Self {
        let saved: Option<Vec<Account>> = context.durable();
        let keeps_generation = saved.is_some() && *context.config::<Design>() == PerDisk;
        let mut accounts = saved.unwrap_or_else(|| vec![Account::default(); context.nodes()]);
        if !keeps_generation {
            accounts[context.node()].raise(context.fresh_id());
        }
        let mut counter = Counter {
            accounts,
            echoes: BTreeSet::new(),
            may_count: false,
            waiting: None,
        };
        counter.finish_step(context);
        context.set_timer("gossip", None);
        counter
    }

    fn call(&mut self, id: u32, amount: u32, context: &mut Context<Self>) {
        self.waiting = Some((id, amount));
        self.finish_step(context);
    }

    /// A node gossips even before it may count. Otherwise two nodes that start together would wait for each other.
    fn timer(&mut self, timer: &'static str, context: &mut Context<Self>) {
        context.broadcast(self.accounts.clone());
        context.set_timer(timer, None);
    }

    fn receive(&mut self, from: usize, theirs: Vec<Account>, context: &mut Context<Self>) {
        let before = self.view();
        self.advance_epoch(&theirs, context);
        if Self::epoch(&self.accounts).eq(Self::epoch(&theirs)) {
            self.echoes.insert(from);
            for (ours, theirs) in self.accounts.iter_mut().zip(theirs) {
                ours.merge(theirs);
            }
        }
        // A property with `before_and_after` could say this too, but its search is several times slower.
        let after = self.view();
        context.assert(
            counted(before)
                .zip(counted(after))
                .all(|(old, new)| old <= new),
            format_args!("a count is lost: the value went from {before} to {after}"),
        );
        self.finish_step(context);
    }

    fn view(&self) -> u32 {
        self.accounts.iter().map(Account::total).sum()
    }

    fn describe(accounts: &Vec<Account>) -> Option<String> {
        let epoch = Self::epoch(accounts).map(|it| format!("{}.{}", it.round, it.generation));
        let value: u32 = accounts.iter().map(Account::total).sum();
        Some(format!("{value} in [{}]", Vec::from_iter(epoch).join(" ")))
    }
}

/// The increments of the node `a`. Each has a decimal digit of its own, so a value shows which of them it includes.
/// `--bound calls` would repeat them, so for a third call, add 100 here.
const AMOUNTS: [u32; 2] = [1, 10];

/// Returns how often a value includes each increment.
fn counted(value: u32) -> impl Iterator<Item = u32> {
    AMOUNTS.into_iter().map(move |amount| value / amount % 10)
}

/// Adds the questions to the built-in ones, which require that every call returns and that the values converge.
fn nodes(design: Design, scenario: Scenario) -> Nodes<Counter> {
    fn accounts(view: &View<Counter>) -> impl Iterator<Item = &Account> {
        view.running().flat_map(|node| &node.accounts)
    }
    Nodes::cloned(scenario)
        .config(design)
        .invariant("counts_once", |values| {
            values
                .iter()
                .flatten()
                .all(|value| counted(*value).all(|times| times <= 1))
        })
        .eventually_always("compacts", |view| accounts(view).all(Account::is_compact))
        .sometimes("folds", |view| accounts(view).any(|it| it.fold.total > 0))
        .maximize("entries", |view| {
            accounts(view).map(|it| it.entries.len()).max().unwrap_or(0)
        })
}

/// Returns a scenario in which only `a` fails, and the steps follow the default order.
fn scenario(nodes: usize) -> Scenario {
    let clients = (0..nodes).map(|node| if node == 0 { &AMOUNTS[..] } else { &[] });
    Scenario::without_faults()
        .clients(clients)
        .faulty_nodes([0])
        .preemptions(0)
}

/// Expands each `x>y` to a gossip of `x` and its delivery to `y`. The copy for any other peer stays in flight.
fn script(lines: &[&str]) -> Vec<String> {
    let steps = lines.iter().flat_map(|line| line.split(", "));
    let expanded = steps.flat_map(|step| match step.split_once('>') {
        Some((x, y)) => vec![
            format!("timer gossip at {x}"),
            format!("deliver {x} -> {y} (last)"),
        ],
        None => vec![step.to_owned()],
    });
    expanded.collect()
}

/// Returns a scenario in which `a` and `b` forget a fold that `c` remembers.
fn two_empty_nodes() -> Scenario {
    let steps = script(&[
        // All agree on an epoch, and `a` counts 1.
        "a>b, b>c, c>b, b>a, a>b, a>c, b>a, c>a, call at a",
        // Its next generation folds that count, and tells `c`.
        "crash a, start a, a>b, b>c, c>b, b>a, c>a, a>c",
        "erase the disk of a, erase the disk of b, start a, start b",
        // If the echo of `b` is enough, `a` counts 10 under a ballot below the fold.
        "a>b, b>a, a>b, b>a, call at a, a>b",
        // The fold reaches `b`, and covers that count.
        "c>b, b>c, c>b",
    ]);
    scenario(3)
        .faulty_nodes([0, 1])
        .crashes(1)
        .data_losses(2)
        .script(steps)
}

/// Returns a scenario in which a dead generation's message arrives after its successor's fold.
fn late_message() -> Scenario {
    let steps = script(&[
        "a>b, b>a, a>b, b>a, call at a, a>b, call at a",
        // Only this message, which has a higher ballot, will remember the second count.
        "crash a, start a, timer gossip at a",
        "erase the disk of a, start a, a>b, b>a",
    ]);
    scenario(2).crashes(1).data_losses(1).script(steps)
}

fn models() -> [Named; 4] {
    const LOSES: &[&str] = &["assertions"];
    let check = |design, scenario| nodes(design, scenario).check();
    let lost_disk = |nodes| scenario(nodes).data_losses(1);
    let either_disk = lost_disk(3).faulty_nodes([0, 1]);
    [
        concord::model("every_echo", check(EveryEcho, either_disk))
            .variant("eager", LOSES, check(Eager, lost_disk(2).crashes(2)))
            .variant("per_disk", LOSES, check(PerDisk, lost_disk(2).backups(1))),
        concord::model("late_message", check(EveryEcho, late_message())).variant(
            "waits",
            LOSES,
            check(Waits, late_message()),
        ),
        concord::model("two_empty", check(EveryEcho, two_empty_nodes()))
            .variant("waits", LOSES, check(Waits, two_empty_nodes()))
            .variant("one_echo", LOSES, check(OneEcho, two_empty_nodes())),
        // One echo is enough if the peers keep their disks.
        concord::model("one_echo", check(OneEcho, lost_disk(3))),
    ]
}

fn main() -> ExitCode {
    if std::env::args_os().skip(1).eq(["weakest"]) {
        for (design, size) in [(EveryEcho, 3), (PerDisk, 2), (Eager, 2)] {
            let table = nodes(design, scenario(size).faulty_nodes([0, 1])).weakest();
            println!("{design:?} on {size} nodes\n{table}");
        }
        return ExitCode::SUCCESS;
    }
    concord::command(models())
}

#[test]
fn the_design_holds_and_each_predecessor_loses_a_count() {
    let mut output = anstream::StripStream::new(Vec::new());
    let mut console = concord::cli::Console {
        input: &mut std::io::empty(),
        output: &mut output,
        errors: &mut std::io::sink(),
        width: None,
        interrupt: Default::default(),
        owns_process: false,
    };
    let arguments = ["compaction", "check"].map(Into::into);
    let code = concord::cli::command_with(models(), arguments, &mut console);
    assert_eq!(code, 0, "{}", String::from_utf8_lossy(&output.into_inner()));
}
