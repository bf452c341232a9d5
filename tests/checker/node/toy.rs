//! A node whose state is one number, and whose handlers are one function.

use concord_node::{Context, Key, Node, Nodes, Scenario};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Toy(pub(super) u8);

pub(super) enum Input {
    Start,
    Call,
    Message(u8),
    Timer(u8),
}

pub(super) type Handler = fn(&mut u8, Input, &mut Context<Toy>);

impl Toy {
    fn handle(&mut self, input: Input, context: &mut Context<Self>) {
        let handler = *context.config::<Handler>();
        handler(&mut self.0, input, context);
    }
}

impl Node for Toy {
    type Call = ();
    type Reply = ();
    type Message = u8;
    type Timer = u8;
    type View = u8;

    fn start(context: &mut Context<Self>) -> Self {
        let mut node = Toy(context.durable().unwrap_or(0));
        node.handle(Input::Start, context);
        node
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        self.handle(Input::Call, context);
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, message: u8, context: &mut Context<Self>) {
        self.handle(Input::Message(message), context);
    }

    fn timer(&mut self, timer: u8, context: &mut Context<Self>) {
        self.handle(Input::Timer(timer), context);
    }

    fn view(&self) -> u8 {
        self.0
    }

    fn key(&self) -> Option<Key> {
        Some(Key::new(self.0))
    }
}

pub(super) fn toys(scenario: Scenario, handler: Handler) -> Nodes<Toy> {
    Nodes::cloned(scenario).config(handler)
}

/// Returns a scenario without faults, in which each node takes this number of calls.
pub(super) fn calls<const N: usize>(counts: [usize; N]) -> Scenario {
    let clients = counts.map(|count| vec![(); count]);
    Scenario::without_faults().clients(clients).converges(false)
}

/// Counts the calls, and saves and announces each count once. A peer keeps the greatest one, but only in memory.
pub(super) const COUNTER: Handler = |count, input, context| match input {
    Input::Call => {
        *count += 1;
        context.save(count);
        context.broadcast(*count);
    }
    Input::Message(other) => *count = other.max(*count),
    Input::Start | Input::Timer(_) => {}
};
