//! A gossip protocol under a crash and a lost message, wrapped in concord's command line.
//!
//! `cargo run -p concord-examples --example gossip check` checks the protocol and its buggy variant. The subcommands `list`, `explore`,
//! `graph` and `rerun` also work.

use std::process::ExitCode;

use concord::Check;
use concord::node::{Context, Model, Node, Nodes, Scenario};

#[derive(PartialEq)]
enum Announce {
    Periodically,
    /// The bug: a lost message is never repeated.
    Once,
}

/// A node that keeps the highest number it has seen.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Highest(u8);

impl Highest {
    fn raise(&mut self, number: u8, context: &mut Context<Self>) {
        self.0 = self.0.max(number);
        context.save(&self.0);
    }

    fn schedule(context: &mut Context<Self>) {
        if *context.config::<Announce>() == Announce::Periodically {
            context.set_timer("announce", None);
        }
    }
}

impl Node for Highest {
    type Call = u8;
    type Reply = ();
    type Message = u8;
    type Timer = &'static str;
    type View = u8;

    fn start(context: &mut Context<Self>) -> Self {
        Self::schedule(context);
        Highest(context.durable().unwrap_or(0))
    }

    fn call(&mut self, id: u32, number: u8, context: &mut Context<Self>) {
        self.raise(number, context);
        context.broadcast(self.0);
        context.reply(id, ());
    }

    fn receive(&mut self, _from: usize, number: u8, context: &mut Context<Self>) {
        self.raise(number, context);
    }

    fn timer(&mut self, _timer: &'static str, context: &mut Context<Self>) {
        context.broadcast(self.0);
        Self::schedule(context);
    }

    fn view(&self) -> u8 {
        self.0
    }
}

/// Returns the check that two nodes, each with one client, eventually agree.
fn check(announce: Announce) -> Check<Model> {
    let scenario = Scenario::without_faults()
        .clients([[1], [2]])
        .crashes(1)
        .losses(1);
    Nodes::<Highest>::cloned(scenario).config(announce).check()
}

fn main() -> ExitCode {
    let model = concord::model("highest", check(Announce::Periodically));
    concord::command([model.variant("once", &["converges"], check(Announce::Once))])
}

#[test]
fn nodes_converge_only_with_retransmission() {
    check(Announce::Periodically).run().assert_holds();
    let once = check(Announce::Once).run();
    assert_eq!(once.verdict("converges"), concord::Verdict::Violated);
}
