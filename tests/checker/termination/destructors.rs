//! A panic in a destructor of the checked code fails the check, and a destructor that does not panic changes nothing.

use concord_checker::Check;
use concord_checker::checker::{Disk, Walks};
use concord_checker::crdt::{Convergence, Replicated};
use concord_node::{Context, Node, Nodes, Scenario};
use stateright::Model;

const MESSAGE: &str = "dropped before a flush";
const SEED: u64 = 1;

/// A number whose destructor may insist that it is zero.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Buffer {
    pending: u32,
    insists: bool,
}

impl Drop for Buffer {
    fn drop(&mut self) {
        assert!(!self.insists || self.pending == 0, "{MESSAGE}");
    }
}

/// The values whose destructors panic.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Culprit {
    Nothing,
    State,
    Action,
    Message,
    Value,
}

impl Culprit {
    fn buffer(self, role: Culprit, pending: u32) -> Buffer {
        let insists = self == role;
        Buffer { pending, insists }
    }

    #[track_caller]
    fn assert_reported(self, text: &str) {
        let is_faulty = self != Culprit::Nothing;
        let has_failed = text.contains("error") || text.contains("violated");
        assert!(
            has_failed == is_faulty && text.contains(MESSAGE) == is_faulty,
            "{self:?}, seed {SEED}: {text}"
        );
    }
}

/// A tree whose buffers are empty in the states below `first_pending`.
struct Buffers {
    culprit: Culprit,
    first_pending: u32,
}

impl Model for Buffers {
    type State = (u32, Buffer);
    type Action = (u32, Buffer);

    fn init_states(&self) -> Vec<Self::State> {
        vec![(1, self.culprit.buffer(Culprit::State, 0))]
    }

    fn actions(&self, state: &Self::State, actions: &mut Vec<Self::Action>) {
        let pending = state.0 / self.first_pending;
        actions.extend([0, 1].map(|bit| (bit, self.culprit.buffer(Culprit::Action, pending))));
    }

    fn next_state(&self, state: &Self::State, action: Self::Action) -> Option<Self::State> {
        let next = 2 * state.0 + action.0;
        let pending = next / self.first_pending;
        (pending < 2).then(|| (next, self.culprit.buffer(Culprit::State, pending)))
    }
}

#[test]
fn panicking_destructor_of_a_model_is_reported() {
    for culprit in [Culprit::Nothing, Culprit::State, Culprit::Action] {
        // The later states are beyond the first audits, and the depth-first lookahead finds them.
        for first_pending in [2, 2_048] {
            let check = || {
                Check::new(Buffers {
                    culprit,
                    first_pending,
                })
                .always("true", |_, _| true)
            };
            for checked in [
                check().run(),
                check().threads(2).run(),
                check()
                    .threads(2)
                    .weakly_fair(|_| true)
                    .eventually("grows", |_, state| state.0 > 1)
                    .run(),
                check().simulate(Walks::new(SEED, 4, 20)),
            ] {
                culprit.assert_reported(&checked.to_string());
            }
            let on_disk = check().run_on_disk(&Disk::temporary());
            culprit.assert_reported(&on_disk.map_or_else(
                |error| format!("error: {error}"),
                |checked| checked.to_string(),
            ));
        }
    }
}

struct Counter {
    culprit: Culprit,
    sum: Buffer,
}

impl Replicated for Counter {
    type Op = Buffer;
    type Message = Buffer;
    type Value = Buffer;

    fn ops(&self, _: char) -> Vec<Buffer> {
        Vec::from([1, 2].map(|amount| self.culprit.buffer(Culprit::Action, amount)))
    }

    fn apply(&mut self, op: &Buffer) -> Option<Buffer> {
        self.receive(op);
        Some(self.culprit.buffer(Culprit::Message, op.pending))
    }

    fn receive(&mut self, message: &Buffer) {
        self.sum.pending += message.pending;
    }

    fn value(&self) -> Buffer {
        self.culprit.buffer(Culprit::Value, self.sum.pending)
    }
}

#[test]
fn panicking_destructor_of_a_data_type_is_reported() {
    use Culprit::{Action, Message, Nothing, State, Value};
    for culprit in [Nothing, State, Action, Message, Value] {
        let check = || {
            Convergence::new(move |_| Counter {
                culprit,
                sum: culprit.buffer(State, 0),
            })
            .operations(2)
        };
        for threads in [1, 2] {
            culprit.assert_reported(&check().threads(threads).run().to_string());
        }
        let walked = Check::from(check()).simulate(Walks::new(SEED, 4, 20));
        culprit.assert_reported(&walked.to_string());
    }
}

impl Node for Buffer {
    type Call = usize;
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = u32;

    fn start(context: &mut Context<Self>) -> Self {
        context.config::<Culprit>().buffer(Culprit::State, 0)
    }

    fn call(&mut self, id: u32, options: usize, context: &mut Context<Self>) {
        self.pending += 1;
        // A choice among several options unwinds.
        context.choose(options);
        context.broadcast(());
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {
        self.pending += 1;
    }

    fn view(&self) -> u32 {
        self.pending
    }
}

#[test]
fn panicking_destructor_of_a_node_is_reported() {
    for culprit in [Culprit::Nothing, Culprit::State] {
        for new in [Nodes::<Buffer>::cloned, Nodes::replayed] {
            let nodes = || new(Scenario::without_faults().clients([[1], [2]])).config(culprit);
            culprit.assert_reported(&nodes().run().to_string());
            culprit.assert_reported(&nodes().simulate(Walks::new(SEED, 4, 20)).to_string());
        }
    }
}
