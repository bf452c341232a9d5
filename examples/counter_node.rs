//! The generation-keyed counter as a node of its own. Copy this file to try another design.
//!
//! `cargo run -p concord-examples --example counter_node -- check` checks it, and a variant with a bug. A copy needs
//! `concord` with the feature `cli`, `concord-counter` and `serde`.

use std::process::ExitCode;

use concord::Check;
use concord::history;
use concord::node::{Context, Model, Node, Nodes, Scenario};
use concord_counter::{CounterDelta, Generation, PnCounters};
use serde::{Deserialize, Serialize};

const KEY: &str = "likes";

#[derive(PartialEq)]
enum Design {
    NewGenerations,
    /// The bug of a textbook PN-counter: a node that has lost its disk counts in its old entries again.
    OneGeneration,
}

/// The checker knows these names, and so can judge the values that clients read.
#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Call {
    Add { delta: i64 },
    Read,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Counter(PnCounters);

impl Counter {
    /// Saves every entry. The node's replies and messages leave only after that.
    fn save(&mut self, context: &mut Context<Self>) {
        // This design sends snapshots, so the marks of changes would only make equal states differ.
        let _ = self.0.take_changes();
        context.save(&self.0.snapshot());
    }
}

impl Node for Counter {
    type Call = Call;
    type Reply = i64;
    type Message = CounterDelta;
    type Timer = &'static str;
    type View = i64;

    fn start(context: &mut Context<Self>) -> Self {
        // A fresh id stands for a random number, which no earlier process has drawn.
        let id = match context.config() {
            Design::NewGenerations => context.fresh_id(),
            Design::OneGeneration => 0,
        };
        let name = ["a", "b", "c", "d", "e"][context.node()];
        let generation = Generation(u128::from(id).to_be_bytes());
        let mut counters = PnCounters::new(name, generation);
        counters.merge(&context.durable().unwrap_or_default());
        let _ = counters.take_changes();
        context.set_timer("gossip", None);
        Counter(counters)
    }

    fn call(&mut self, id: u32, call: Call, context: &mut Context<Self>) {
        if let Call::Add { delta } = call {
            let counted = match delta {
                ..0 => self.0.decrement(KEY, delta.unsigned_abs()),
                0.. => self.0.increment(KEY, delta.unsigned_abs()),
            };
            counted.expect("the scenario's amounts are small");
            self.save(context);
        }
        context.reply(id, self.view());
    }

    fn timer(&mut self, timer: &'static str, context: &mut Context<Self>) {
        context.broadcast(self.0.snapshot());
        context.set_timer(timer, None);
    }

    fn receive(&mut self, _from: usize, entries: CounterDelta, context: &mut Context<Self>) {
        self.0.merge(&entries);
        self.save(context);
    }

    fn view(&self) -> i64 {
        self.0.difference(KEY) as i64
    }
}

/// Returns the check that the nodes end with one value, which has every count that a surviving disk has shown.
fn check(design: Design) -> Check<Model> {
    let add = |delta| Call::Add { delta };
    let scenario = Scenario::without_faults()
        .clients([vec![add(2), add(1)], vec![Call::Read]])
        .eventual(history::Model::Counter)
        .faulty_nodes([0])
        .crashes(1)
        .data_losses(1)
        .losses(1);
    Nodes::<Counter>::cloned(scenario).config(design).check()
}

fn main() -> ExitCode {
    let model = concord::model("counter", check(Design::NewGenerations));
    let reused = check(Design::OneGeneration);
    concord::command([model.variant("one_generation", &["eventual_final_view"], reused)])
}

#[test]
fn only_new_generations_survive_a_lost_disk() {
    check(Design::NewGenerations).run().assert_holds();
    let reused = check(Design::OneGeneration).run();
    assert_eq!(
        reused.verdict("eventual_final_view"),
        concord::Verdict::Violated
    );
}
