//! A replicated counter, checked twice: as a data type, and inside a node that crashes and loses messages.
//!
//! Each replica counts its own updates, and sends all counts that it knows.

use std::collections::BTreeMap;
use std::process::ExitCode;

use concord::Checked;
use concord::crdt::{Convergence, Delivery, Replicated, Report, spec};
use concord::node::{Context, Model, Node, Nodes, Scenario};

/// The totals that each replica has added and removed.
type Counts = BTreeMap<usize, [i64; 2]>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Counter {
    me: usize,
    counts: Counts,
}

impl Counter {
    fn new(me: usize) -> Self {
        let counts = Counts::new();
        Self { me, counts }
    }
}

impl Replicated for Counter {
    type Op = i64;
    type Message = Counts;
    type Value = i64;

    fn ops(&self, _fresh: char) -> Vec<i64> {
        vec![1, -1]
    }

    /// Returns no message, because the counter replicates by merging whole states.
    fn apply(&mut self, delta: &i64) -> Option<Counts> {
        let [added, removed] = self.counts.entry(self.me).or_default();
        *(if *delta > 0 { added } else { removed }) += delta.abs();
        None
    }

    fn receive(&mut self, counts: &Counts) {
        for (replica, theirs) in counts {
            let ours = self.counts.entry(*replica).or_default();
            for (known, count) in ours.iter_mut().zip(theirs) {
                // For a first counterexample, change `(*known).max(*count)` to `*count` in the next line.
                *known = (*known).max(*count);
            }
        }
    }

    fn value(&self) -> i64 {
        let totals = self.counts.values();
        totals.map(|[added, removed]| added - removed).sum()
    }
}

/// A node that keeps the counter on its disk, and gossips it on a timer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Server(Counter);

impl Node for Server {
    type Call = i64;
    type Reply = ();
    type Message = Counts;
    type Timer = &'static str;
    type View = i64;

    fn start(context: &mut Context<Self>) -> Self {
        let mut counter = Counter::new(context.node());
        counter.receive(&context.durable().unwrap_or_default());
        context.set_timer("gossip", None);
        Server(counter)
    }

    fn call(&mut self, id: u32, delta: i64, context: &mut Context<Self>) {
        self.0.apply(&delta);
        // For a counterexample with a crash, remove the next line.
        context.save(&self.0.counts);
        context.reply(id, ());
    }

    /// Saves nothing: after a crash, the other nodes send their counts again.
    fn receive(&mut self, _from: usize, counts: Counts, _: &mut Context<Self>) {
        self.0.receive(&counts);
    }

    fn timer(&mut self, timer: &'static str, context: &mut Context<Self>) {
        context.broadcast(self.0.counts.clone());
        context.set_timer(timer, None);
    }

    fn view(&self) -> i64 {
        self.0.value()
    }
}

/// Checks that in every small history, each replica reads the sum of the updates that it has.
fn check_counter() -> Report {
    Convergence::new(Counter::new)
        .replicas(3)
        .operations(2)
        .delivery(Delivery::Never)
        .merges(2, |counter| counter.counts.clone())
        .satisfies(spec::counter())
        .run()
}

/// Checks that two nodes, each with the calls of one client, end with the sum of all updates.
fn check_servers() -> Checked<Model> {
    let scenario = Scenario::without_faults()
        .clients([vec![2, -1], vec![]])
        .crashes(1)
        .losses(1)
        .duplicates(1)
        .expect(1);
    Nodes::<Server>::cloned(scenario).check().run()
}

fn main() -> ExitCode {
    let counter = check_counter();
    println!("{counter}");
    if !counter.holds() {
        return ExitCode::FAILURE;
    }
    let servers = check_servers();
    println!("{servers}");
    ExitCode::from(u8::from(!servers.holds()))
}

#[test]
fn counter_reads_the_sum_of_its_updates() {
    check_counter().assert_holds();
}

#[test]
fn servers_converge_despite_faults() {
    check_servers().assert_holds();
}
