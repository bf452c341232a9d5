//! A panic in a destructor of the checked code fails the check, and a destructor that does not panic changes nothing.

use std::borrow::Cow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::Command;
use std::{env, fs};

use concord_checker::Check;
use concord_checker::cluster::{
    ClientProgram, Cluster, ClusterBounds, Outbox, Replica, Replicas, replicas,
};
use concord_checker::crdt::{Convergence, Replicated};
use concord_checker::engine::Walks;
use concord_checker::processes::{Part, Parts, Processes};
use concord_checker::registry::model;
use concord_cli::command_with;
use concord_cli::console::with_process_console;
use concord_node::{Context, Node, Nodes, Scenario};
use concord_search::disk::Disk;
use concord_search::invalid::panic_message;
use serde::{Deserialize, Serialize};
use stateright::Model;
use stateright::actor::{Actor, ActorModel, Id, Out};

const MESSAGE: &str = "dropped before a flush";
const SEED: u64 = 1;

/// A number whose destructor may insist that it is zero.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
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

    /// Asserts that a check passes exactly if no destructor panics.
    #[track_caller]
    fn assert_reported(self, check: impl FnOnce() -> String) {
        let text = catch_unwind(AssertUnwindSafe(check))
            .unwrap_or_else(|panic| format!("error: {}", panic_message(&*panic)));
        let has_failed = text.contains("error") || text.contains("violated");
        let is_guilty = self != Culprit::Nothing;
        assert!(
            has_failed == is_guilty && text.contains(MESSAGE) == is_guilty,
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
            let liveness = || {
                let check = check().threads(2).weakly_fair(|_| true);
                check.eventually("grows", |_, state| state.0 > 1)
            };
            culprit.assert_reported(|| check().run().to_string());
            culprit.assert_reported(|| check().threads(2).run().to_string());
            culprit.assert_reported(|| liveness().run().to_string());
            culprit.assert_reported(|| check().simulate(Walks::new(SEED, 4, 20)).to_string());
            culprit.assert_reported(|| match check().run_on_disk(&Disk::temporary()) {
                Ok(checked) => checked.to_string(),
                Err(error) => format!("error: {error}"),
            });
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
            culprit.assert_reported(|| check().threads(threads).run().to_string());
        }
        let walked = || Check::from(check()).simulate(Walks::new(SEED, 4, 20));
        culprit.assert_reported(|| walked().to_string());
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
            for threads in [1, 2] {
                culprit.assert_reported(|| nodes().check().threads(threads).run().to_string());
            }
            culprit.assert_reported(|| nodes().simulate(Walks::new(SEED, 4, 20)).to_string());
        }
    }
}

impl Actor for Culprit {
    type Msg = Buffer;
    type State = Buffer;
    type Timer = ();
    type Storage = Buffer;
    type Random = ();

    fn on_start(&self, id: Id, _: &Option<Buffer>, out: &mut Out<Self>) -> Buffer {
        out.send(id, self.buffer(Culprit::Message, 0));
        self.buffer(Culprit::State, 0)
    }

    fn on_msg(&self, _: Id, state: &mut Cow<'_, Buffer>, _: Id, _: Buffer, out: &mut Out<Self>) {
        if state.pending == 0 {
            state.to_mut().pending = 1;
            out.save(self.buffer(Culprit::Value, 1));
            for peer in [0, 0, 1] {
                out.send(Id::from(peer), self.buffer(Culprit::Message, 1));
            }
        }
    }
}

#[test]
fn panicking_destructor_of_a_memoized_actor_is_reported() {
    use Culprit::{Message, Nothing, State, Value};
    for culprit in [Nothing, State, Message, Value] {
        for threads in [1, 2] {
            let check = Check::actors(ActorModel::new((), ()).actors([culprit; 2]));
            let check = check.always("true", |_, _| true).threads(threads);
            culprit.assert_reported(|| check.run().to_string());
        }
    }
}

/// Two processes, each of which fills its own buffer and the next one.
struct Writers(Culprit);

impl Model for Writers {
    type State = Vec<Part<Buffer>>;
    type Action = usize;

    fn init_states(&self) -> Vec<Self::State> {
        vec![vec![Part::new(self.0.buffer(Culprit::State, 0)); 3]]
    }

    fn actions(&self, state: &Self::State, actions: &mut Vec<usize>) {
        self.all_actions(state, actions);
    }

    fn next_state(&self, state: &Self::State, process: usize) -> Option<Self::State> {
        let mut next = state.clone();
        next[process].pending = 1;
        next[process + 1].pending = 1;
        Some(next)
    }
}

impl Processes for Writers {
    fn processes(&self) -> usize {
        2
    }

    fn process_actions(&self, _: &Self::State, process: usize, actions: &mut Vec<usize>) {
        actions.push(process);
    }

    fn parts(state: &mut Self::State, parts: &mut Parts<'_>) {
        parts.add_all(state);
    }
}

#[test]
fn panicking_destructor_of_a_memoized_part_is_reported() {
    for culprit in [Culprit::Nothing, Culprit::State] {
        for threads in [1, 2] {
            let check = Check::new(Writers(culprit)).memoize();
            let check = check.always("true", |_, _| true).threads(threads);
            culprit.assert_reported(|| check.run().to_string());
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
struct Sender(Vec<Buffer>);

impl Replica for Sender {
    /// The number of buffers that the replica keeps.
    type Call = usize;
    type Message = Buffer;

    fn new(_: usize) -> Self {
        Sender(Vec::new())
    }

    fn call(&mut self, buffers: usize, outbox: &mut Outbox<Buffer>) {
        let pending = || Culprit::State.buffer(Culprit::State, 1);
        self.0.resize_with(buffers, pending);
        outbox.broadcast(pending());
    }

    fn receive(&mut self, _: usize, _: Buffer, _: &mut Outbox<Buffer>) {}
}

fn senders(buffers: usize) -> Check<Cluster<Replicas<Sender>>> {
    Check::cluster(replicas(ClusterBounds {
        replicas: 2,
        clients: ClientProgram::of(&[(0, &[buffers])]),
        ..ClusterBounds::default()
    }))
}

#[test]
fn panicking_destructor_of_a_protocol_is_reported() {
    // Without a buffer, only the message panics.
    for buffers in [0, 1] {
        let check = || senders(buffers).always("true", |_, _| true);
        let culprit = Culprit::State;
        culprit.assert_reported(|| check().run().to_string());
        culprit.assert_reported(|| check().threads(2).run().to_string());
        culprit.assert_reported(|| check().simulate(Walks::new(SEED, 4, 20)).to_string());
    }
}

#[test]
fn command_reports_a_destructor_that_panics_during_unwinding() {
    /// The variable that marks the process of the command, and names its report.
    const JUNIT: &str = "CONCORD_TEST_JUNIT";
    if let Some(file) = env::var_os(JUNIT) {
        let models = [model("senders", senders(2))];
        let words = ["test".into(), "check".into(), "--junit".into(), file];
        let _ = with_process_console(|console| command_with(models, words, console));
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("junit.xml");
    let output = Command::new(env::current_exe().unwrap())
        .args(["destructors::command_reports", "--nocapture"])
        .env(JUNIT, &file)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(errors.contains("error: a destructor panicked"), "{errors}");
    let report = fs::read_to_string(file).unwrap();
    assert!(report.contains("a destructor panicked"), "{report}");
}
