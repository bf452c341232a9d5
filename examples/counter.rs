//! Checks a PN-counter with the engine and the properties of `concord check --node`. Use it as a baseline for a node
//! written in another language.
//!
//! `cargo run --release -p concord-examples --example counter check` checks three nodes with a crash, a loss and a duplicate.

use std::process::ExitCode;

use concord::Check;
use concord::node::{Context, Model, Node, Nodes, Scenario};

/// The increments and decrements of each node.
type Totals = Vec<[i8; 2]>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Counter(Totals);

impl Node for Counter {
    type Call = i8;
    type Reply = ();
    type Message = Totals;
    type Timer = ();
    type View = i8;

    fn start(context: &mut Context<Self>) -> Self {
        let totals = context.durable().unwrap_or(vec![[0; 2]; context.nodes()]);
        context.save(&totals);
        context.set_timer((), None);
        Counter(totals)
    }

    fn call(&mut self, id: u32, amount: i8, context: &mut Context<Self>) {
        self.0[context.node()][usize::from(amount < 0)] += amount.abs();
        context.save(&self.0);
        context.reply(id, ());
    }

    fn receive(&mut self, _from: usize, theirs: Totals, context: &mut Context<Self>) {
        let own = self.0.as_flattened_mut();
        for (own, theirs) in own.iter_mut().zip(theirs.as_flattened()) {
            *own = (*own).max(*theirs);
        }
        context.save(&self.0);
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        context.broadcast(self.0.clone());
        context.set_timer((), None);
    }

    fn view(&self) -> i8 {
        self.0.iter().map(|[up, down]| up - down).sum()
    }
}

pub(crate) fn check(scenario: Scenario) -> Check<Model> {
    Nodes::<Counter>::cloned(scenario).check()
}

fn main() -> ExitCode {
    let scenario = Scenario::standard().clients([vec![2, -1], vec![1], vec![1]]);
    concord::command([concord::model("counter", check(scenario.expect(3)))])
}
