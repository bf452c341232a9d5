//! Causal delivery as a node of its own. Copy this file to try another design.
//!
//! `cargo run -p concord-examples --example causal_node -- check` checks it, and a variant with a bug. A copy needs
//! `concord` with the feature `cli`, and `concord-causal`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use concord::Check;
use concord::node::{Context, Model, Node, Nodes, Scenario};
use concord_causal::{self as causal, CausalBuffer, SavedBuffer, Stamped};

#[derive(PartialEq)]
enum Delivery {
    AfterCauses,
    /// The bug: the application takes each message when it arrives.
    OnArrival,
}

/// A message's number, and the numbers that its sender had delivered. Only the check reads those.
type Payload = (u8, BTreeSet<u8>);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Member {
    buffer: CausalBuffer<Payload>,
    /// The member's own messages, which it sends again because the network loses some.
    log: Vec<Stamped<Payload>>,
    delivered: BTreeSet<u8>,
}

impl Member {
    fn deliver(&mut self, (number, causes): Payload, context: &mut Context<Self>) {
        let missing = Vec::from_iter(causes.difference(&self.delivered));
        context.assert(
            missing.is_empty(),
            format!("{number} is delivered before {missing:?}"),
        );
        let is_new = self.delivered.insert(number);
        context.assert(is_new, format!("{number} is delivered twice"));
    }

    fn save(&self, context: &mut Context<Self>) {
        context.save(&(&self.buffer, &self.log, &self.delivered));
    }
}

impl Node for Member {
    type Call = u8;
    type Reply = ();
    type Message = Stamped<Payload>;
    type Timer = &'static str;
    type View = BTreeSet<u8>;

    fn start(context: &mut Context<Self>) -> Self {
        // A fresh id stands for a random number, so a restart repeats no message's id.
        let incarnation = context.fresh_id();
        let Some((saved, log, delivered)) = context.durable::<(SavedBuffer<Payload>, _, _)>()
        else {
            let me = causal::Node(context.node() as u16);
            let buffer = CausalBuffer::new(me, context.nodes(), incarnation);
            return Member {
                buffer,
                log: Vec::new(),
                delivered: BTreeSet::new(),
            };
        };
        context.set_timer("resend", None);
        let buffer = saved.restart(incarnation).expect("the incarnation is new");
        Member {
            buffer,
            log,
            delivered,
        }
    }

    fn call(&mut self, id: u32, number: u8, context: &mut Context<Self>) {
        let payload = (number, self.delivered.clone());
        self.log.push(self.buffer.send(payload.clone()));
        self.deliver(payload, context);
        self.save(context);
        context.set_timer("resend", None);
        context.reply(id, ());
    }

    fn timer(&mut self, timer: &'static str, context: &mut Context<Self>) {
        for message in &self.log {
            context.broadcast(message.clone());
        }
        context.set_timer(timer, None);
    }

    fn receive(&mut self, _from: usize, message: Stamped<Payload>, context: &mut Context<Self>) {
        let ready = match context.config() {
            Delivery::AfterCauses => self
                .buffer
                .receive(message)
                .expect("the buffer has no limit"),
            Delivery::OnArrival => vec![message.payload().clone()],
        };
        for payload in ready {
            self.deliver(payload, context);
        }
        self.save(context);
    }

    fn view(&self) -> BTreeSet<u8> {
        self.delivered.clone()
    }
}

/// Returns the check that three members deliver two messages once and in causal order, and in the end all do.
fn check(delivery: Delivery) -> Check<Model> {
    let scenario = Scenario::without_faults()
        .clients([vec![1], vec![2], vec![]])
        .expect([1, 2])
        .faulty_nodes([0])
        .crashes(1)
        .losses(1);
    Nodes::<Member>::cloned(scenario).config(delivery).check()
}

fn main() -> ExitCode {
    let model = concord::model("causal", check(Delivery::AfterCauses));
    concord::command([model.variant("on_arrival", &["assertions"], check(Delivery::OnArrival))])
}

#[test]
fn only_a_buffer_delivers_in_causal_order() {
    check(Delivery::AfterCauses).run().assert_holds();
    let eager = check(Delivery::OnArrival).fail_fast().run();
    assert_eq!(eager.verdict("assertions"), concord::Verdict::Violated);
}
