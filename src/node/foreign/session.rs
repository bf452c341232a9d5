//! The process of one simulating thread, and the nodes that it runs.
//!
//! A program that speaks the live part of the protocol keeps its nodes, and gets its requests in batches. Any other
//! program gets one request at a time, with a snapshot or with all inputs. Requests wait until an answer is needed.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use concord_search::invalid::abort_check;
use concord_search::simulator::Work;
use serde_json::Value;

use crate::executor::Evaluation;
use crate::foreign::Error;
use crate::foreign::cache::{Cache, Cached};
use crate::foreign::child::{Connection, stderr_lines};
use crate::foreign::process::{Process, Program};
use crate::foreign::protocol::{self, KnownOps, Live, StepRequest};
use crate::json::Json;
use crate::simulation::{Instance, LiveRuntime, Moment, Wanted};
use crate::step::{Answer, Event, Input, MAX_CHOICES};
use crate::table::{Step, inputs};

/// The instance that a copy of a node gets, after those of the eight nodes.
const FORK: u8 = 8;
/// The number of a node's first inputs whose answers the audit compares with a replay, if they belong to a
/// counterexample. Otherwise it compares those at powers of two, which keeps a walk's cost linear.
const AUDITED_INPUTS: usize = 64;

thread_local! {
    static SESSION: RefCell<Option<Guard>> = const { RefCell::new(None) };
}

/// Starts a program once for each thread that simulates.
pub(crate) struct Sessions {
    pub(crate) program: Program,
    /// The process of the search, and the number of its nodes.
    pub(crate) connection: Connection,
    pub(crate) nodes: u8,
    pub(crate) is_audited: bool,
    /// The end of the standard error of the last process that has stopped.
    pub(crate) stderr: Mutex<String>,
    /// The program's support for walks, once it is known.
    pub(crate) support: OnceLock<Support>,
}

/// The optional parts of the protocol that a program's answer to a start reveals.
#[derive(Clone, Copy, Default)]
pub(crate) struct Support {
    /// Whether the program has neither live instances nor snapshots.
    replays: bool,
    takes_id_seed: bool,
}

/// Stops the process when its thread ends, even if a replica that has failed still refers to it.
struct Guard(Arc<Sessions>, Rc<RefCell<Session>>);

impl Drop for Guard {
    fn drop(&mut self) {
        let stderr = self.1.borrow_mut().process.stop();
        *self.0.stderr.lock().unwrap_or_else(PoisonError::into_inner) = stderr;
    }
}

struct Session {
    process: Process,
    nodes: [Node; FORK as usize + 1],
    /// The requests that are not yet sent, in order.
    outbox: Vec<Request>,
    known_ops: KnownOps,
    cache: Cache,
    is_audited: bool,
    /// Whether an error has stopped the process.
    has_aborted: bool,
    /// The messages that nodes have sent on receipt, with their senders and receivers, while they are collected.
    side_messages: Option<Vec<(u8, u8, Json)>>,
    /// The seed of the fresh ids of new nodes whose inputs have no moments.
    id_seed: Option<u32>,
}

/// The state of an instance, as far as its requests need it.
#[derive(Clone, Default)]
struct Node {
    place: [u8; 2],
    /// See [`Moment::id_seed`].
    id_seed: Option<u32>,
    /// The inputs since the start, or since the last restart from a durable value, which is the first.
    inputs: Vec<(Input, Option<Moment>)>,
    /// The number of inputs that the program has processed.
    answered: usize,
    is_live: bool,
    /// The answer after the processed inputs.
    last: Option<Rc<Answer>>,
}

struct Request {
    instance: u8,
    /// The number of the node's inputs after it.
    end: usize,
    wanted: Wanted,
    /// See [`Live::moment`].
    moment: Option<Moment>,
    slot: Rc<OnceCell<Rc<Answer>>>,
}

/// A node in the process of this thread.
pub(crate) struct Remote {
    session: Rc<RefCell<Session>>,
    instance: u8,
}

/// An answer that may not have been requested yet.
#[derive(Clone)]
pub(crate) struct Pending {
    session: Rc<RefCell<Session>>,
    slot: Rc<OnceCell<Rc<Answer>>>,
}

impl Pending {
    /// Waits for the answer. Aborts the check if the program misbehaves.
    pub(crate) fn get(&self) -> &Rc<Answer> {
        if self.slot.get().is_none() {
            self.session.borrow_mut().flush();
        }
        self.slot.get().expect("a flush answers every request")
    }
}

impl Sessions {
    fn session(self: &Arc<Self>) -> Rc<RefCell<Session>> {
        SESSION.with_borrow_mut(|current| {
            // A thread goes on after an error that only a skip of the time has caused.
            current.take_if(|guard| !Arc::ptr_eq(&guard.0, self) || guard.1.borrow().has_aborted);
            let guard = current.get_or_insert_with(|| {
                let session = Session {
                    process: self
                        .program
                        .start()
                        .unwrap_or_else(|error| abort_check(error)),
                    nodes: Default::default(),
                    outbox: Vec::new(),
                    known_ops: KnownOps::default(),
                    cache: Cache::default(),
                    is_audited: self.is_audited,
                    has_aborted: false,
                    side_messages: None,
                    id_seed: None,
                };
                Guard(Arc::clone(self), Rc::new(session.into()))
            });
            Rc::clone(&guard.1)
        })
    }

    fn support(&self) -> Support {
        *(self.support).get_or_init(|| self.probe().unwrap_or_default())
    }

    fn probe(&self) -> Option<Support> {
        let mut start = Input::from(Event::Start);
        let live = Live {
            instance: 0,
            resume: false,
            wanted: Wanted::default(),
            moment: None,
            id_seed: Some(0),
        };
        while start.choices.len() <= MAX_CHOICES {
            let inputs = [(&start, Some(Moment::default()))].into_iter();
            let request = StepRequest::new([0, self.nodes], None, inputs).live(live);
            let line = self.connection.process().ask(request.to_line()).ok()?;
            let (answer, instance) =
                protocol::parse_live_answer(&line, self.nodes, &mut KnownOps::default()).ok()?;
            if answer.choose.is_none() {
                return Some(Support {
                    replays: instance.is_none() && answer.status.state.is_none(),
                    // A failure repeats no field, and the order of the ids may have caused it.
                    takes_id_seed: answer.takes_id_seed || answer.failure.is_some(),
                });
            }
            start.choices.push(0);
        }
        None
    }

    /// Sets the seed of the fresh ids for this thread's next execution of the CRDT check.
    pub(crate) fn seed_ids(self: &Arc<Self>, seed: Option<u32>) {
        self.session().borrow_mut().id_seed = seed;
    }

    /// Runs an execution of the CRDT check. If it settles, delivers the messages that it has lost because they were sent
    /// on receipt, and aborts the check if one changes a view.
    pub(crate) fn check_side_messages(self: &Arc<Self>, execute: &dyn Fn() -> bool) {
        let session = self.session();
        session.borrow_mut().side_messages = Some(Vec::new());
        let has_settled = execute();
        let messages = session.borrow_mut().side_messages.take();
        let wanted = Wanted {
            view: true,
            ..Wanted::default()
        };
        for (from, instance, body) in messages.into_iter().flatten().filter(|_| has_settled) {
            let session = Rc::clone(&session);
            let remote = Remote { session, instance };
            let view = || remote.request(wanted).get().status.view.clone();
            let before = view();
            remote.push(Event::Receive { from, body }, None);
            if view() != before {
                remote.abort(
                    "the CRDT check drops the messages that a node sends on receipt, but the last input below is one, and \
                     changes the view\n  check this node without the scenario's table `crdt`",
                );
            }
        }
    }

    /// Returns a node without inputs, which replaces this thread's earlier one with that index.
    pub(crate) fn remote(self: &Arc<Self>, node: u8, nodes: u8) -> Remote {
        let session = self.session();
        let new = Node {
            place: [node, nodes],
            id_seed: session.borrow().id_seed,
            ..Node::default()
        };
        Remote::new(session, node, new)
    }
}

impl LiveRuntime for Sessions {
    fn instance(self: Arc<Self>, node: u8, nodes: u8) -> Box<dyn Instance> {
        Box::new(self.remote(node, nodes))
    }

    fn cached_instance(self: Arc<Self>, node: u8, nodes: u8) -> Box<dyn Instance> {
        let cache = Rc::clone(&self.session().borrow().cache);
        Box::new(Cached::new(self.remote(node, nodes), [node, nodes], cache))
    }

    fn violation(&self, evaluation: &Evaluation) -> Option<String> {
        let session = SESSION.with_borrow(|current| Some(Rc::clone(&current.as_ref()?.1)));
        let session = session.expect("the thread has started its nodes");
        let mut session = session.borrow_mut();
        let line = session.process.ask(protocol::invariant_request(evaluation));
        let result = line.and_then(|line| protocol::parse_violation(&line).map_err(Error::Invalid));
        result.unwrap_or_else(|error| session.abort(&error, &evaluation.context()))
    }

    fn work(&self) -> Work {
        Work {
            // A search memoizes the steps, so the process slows it down less than a walk.
            states: 400_000,
            proof_iterations: 40_000,
            walk_steps: if self.replays() { 1_500 } else { 15_000 },
        }
    }

    fn replays(&self) -> bool {
        self.support().replays
    }

    fn takes_id_seed(&self) -> bool {
        self.support().takes_id_seed
    }
}

impl Remote {
    fn new(session: Rc<RefCell<Session>>, instance: u8, node: Node) -> Self {
        let mut inner = session.borrow_mut();
        inner.outbox.retain(|request| request.instance != instance);
        inner.nodes[usize::from(instance)] = node;
        drop(inner);
        Remote { session, instance }
    }

    /// Adds an input, which the next request carries. A restart gets the node's durable value.
    pub(crate) fn push(&self, mut event: Event, moment: Option<Moment>) {
        let mut fresh_ids = moment.map_or(0, |moment| moment.fresh_ids);
        if let Event::Restart { durable } = &mut event {
            let last = self.snapshot();
            durable.clone_from(&last.status.durable);
            fresh_ids = fresh_ids.max(last.status.fresh_ids);
        }
        let node = &mut self.session.borrow_mut().nodes[usize::from(self.instance)];
        if matches!(event, Event::Restart { durable: Some(_) }) {
            *node = Node {
                place: node.place,
                id_seed: node.id_seed,
                ..Node::default()
            };
        }
        if let Some(moment) = moment {
            node.id_seed = moment.id_seed;
        }
        let input = Input {
            fresh_ids,
            ..event.into()
        };
        node.inputs.push((input, moment));
    }

    /// Adds a message whose outputs the CRDT check drops.
    pub(crate) fn receive(&self, from: u8, body: Json) {
        self.push(Event::Receive { from, body }, None);
        if self.session.borrow().side_messages.is_none() {
            return;
        }
        let answer = self.finish();
        if let Some(messages) = &mut self.session.borrow_mut().side_messages {
            let sends = answer.sends.iter();
            messages.extend(sends.map(|(to, body)| (self.instance, *to, body.clone())));
        }
    }

    /// Requests the outputs of the last input, and the node's status after it.
    pub(crate) fn request(&self, wanted: Wanted) -> Pending {
        self.request_at(wanted, None)
    }

    fn request_at(&self, wanted: Wanted, moment: Option<Moment>) -> Pending {
        let mut session = self.session.borrow_mut();
        let Session { nodes, outbox, .. } = &mut *session;
        let end = nodes[usize::from(self.instance)].inputs.len();
        let is_same =
            |request: &&mut Request| (request.instance, request.end) == (self.instance, end);
        let slot = if let Some(request) = outbox.iter_mut().rfind(is_same) {
            request.wanted.view |= wanted.view;
            request.wanted.ops |= wanted.ops;
            request.wanted.state |= wanted.state;
            Rc::clone(&request.slot)
        } else {
            let instance = self.instance;
            let slot = Rc::default();
            outbox.push(Request {
                instance,
                end,
                wanted,
                moment,
                slot: Rc::clone(&slot),
            });
            slot
        };
        let session = Rc::clone(&self.session);
        Pending { session, slot }
    }

    /// Waits until the node has processed its inputs, and returns its last answer.
    pub(crate) fn finish(&self) -> Rc<Answer> {
        let node = |session: &Session| {
            let node = &session.nodes[usize::from(self.instance)];
            node.last
                .clone()
                .filter(|_| node.answered == node.inputs.len())
        };
        let last = node(&self.session.borrow());
        last.unwrap_or_else(|| Rc::clone(self.request(Wanted::default()).get()))
    }

    fn snapshot(&self) -> Rc<Answer> {
        let wanted = Wanted {
            state: true,
            ..Wanted::default()
        };
        Rc::clone(self.request(wanted).get())
    }

    /// Returns a copy of the node, from its snapshot or else from its inputs. It replaces the previous copy.
    pub(crate) fn fork(&self) -> Remote {
        self.snapshot();
        let mut node = self.session.borrow().nodes[usize::from(self.instance)].clone();
        node.is_live = false;
        Remote::new(Rc::clone(&self.session), FORK, node)
    }

    /// Aborts the check, because the node does not fit the model.
    pub(crate) fn abort(&self, why: &str) -> ! {
        let mut session = self.session.borrow_mut();
        let context = session.nodes[usize::from(self.instance)].context(usize::MAX);
        session.abort(&Error::Invalid(why.to_owned()), &context)
    }
}

impl Instance for Remote {
    fn step(&mut self, event: Option<Event>, moment: Option<Moment>, wanted: Wanted) -> Rc<Answer> {
        let pending = match event {
            Some(event) => {
                self.push(event, moment);
                self.request(wanted)
            }
            None => self.request_at(wanted, moment),
        };
        Rc::clone(pending.get())
    }
}

impl Node {
    /// Returns the last of the first `end` inputs, for an error message.
    fn context(&self, end: usize) -> String {
        let [node, nodes] = self.place;
        let steps = self.inputs.iter().take(end).map(|(input, _)| Step {
            input: input.clone(),
            ..Step::start(node, nodes)
        });
        inputs(&Vec::from_iter(&Vec::from_iter(steps)))
    }

    /// Returns the line of a request. It continues the live instance from `resumed` inputs, if that is given.
    fn line(&self, request: &Request, resumed: Option<usize>) -> String {
        let last = self.last.as_ref().filter(|_| !self.is_live);
        let from = last.map(|last| &last.status);
        let from = from.filter(|status| status.state.is_some());
        let first = resumed.or(from.map(|_| self.answered)).unwrap_or(0);
        let inputs = self.inputs[first..request.end].iter();
        let inputs = inputs.map(|(input, moment)| (input, *moment));
        let live = Live {
            instance: request.instance,
            resume: resumed.is_some(),
            wanted: request.wanted,
            moment: request.moment,
            id_seed: self.id_seed,
        };
        StepRequest::new(self.place, from, inputs)
            .live(live)
            .to_line()
    }
}

fn replies(answer: &Answer) -> BTreeMap<u32, &Value> {
    let replies = answer.replies.iter().flatten();
    replies.map(|(id, body)| (*id, &**body)).collect()
}

impl Session {
    /// Sends the waiting requests, and reads their answers.
    fn flush(&mut self) {
        let requests = std::mem::take(&mut self.outbox);
        let is_live = |request: &Request| self.nodes[usize::from(request.instance)].is_live;
        if !requests.iter().all(is_live) {
            return requests.iter().for_each(|request| self.exchange(request));
        }
        let mut resumed = self.nodes.each_ref().map(|node| node.answered);
        let lines = requests.iter().map(|request| {
            let instance = usize::from(request.instance);
            let first = std::mem::replace(&mut resumed[instance], request.end);
            self.nodes[instance].line(request, Some(first))
        });
        let lines = Vec::from_iter(lines).join("\n");
        let sent = self.process.send(lines);
        sent.unwrap_or_else(|error| self.fail(&error, &requests[0]));
        requests.iter().for_each(|request| self.receive(request));
    }

    /// Sends one request, and reads its answer. A program without live instances has said everything in its last one.
    fn exchange(&mut self, request: &Request) {
        let node = &self.nodes[usize::from(request.instance)];
        let is_known = |last: &Rc<Answer>| {
            last.failure.is_some() || !node.is_live && node.answered == request.end
        };
        if let Some(last) = node.last.clone().filter(is_known) {
            request.slot.get_or_init(|| last);
            return;
        }
        let has_snapshot = node
            .last
            .as_ref()
            .is_some_and(|last| last.status.state.is_some());
        let is_restored = has_snapshot && !node.is_live;
        let sent = self
            .process
            .send(node.line(request, node.is_live.then_some(node.answered)));
        sent.unwrap_or_else(|error| self.fail(&error, request));
        self.receive(request);
        let is_shown = request.wanted.state && request.end <= AUDITED_INPUTS;
        let is_live = self.nodes[usize::from(request.instance)].is_live;
        if self.is_audited && is_restored && !is_live && (is_shown || request.end.is_power_of_two())
        {
            let result = self.audit_snapshot(request);
            result.unwrap_or_else(|error| self.fail(&error, request));
        }
    }

    /// Fails if the last answer of a restored node differs from that of a node that gets all its inputs.
    fn audit_snapshot(&mut self, request: &Request) -> Result<(), Error> {
        let node = &mut self.nodes[usize::from(request.instance)];
        let restored = node.last.take().expect("the request is answered");
        let line = node.line(request, None);
        node.last = Some(Rc::clone(&restored));
        let line = self.process.ask(line)?;
        let replayed = protocol::parse_answer(&line, node.place[1], false, &mut self.known_ops);
        let replayed = replayed.map_err(Error::Invalid)?;
        let sends = |answer: &Answer| {
            let mut sends = Vec::from_iter(
                answer
                    .sends
                    .iter()
                    .map(|(to, body)| (*to, Value::to_string(body))),
            );
            sends.sort();
            sends
        };
        let differences = [
            (
                "error",
                restored.failure.is_some() != replayed.failure.is_some(),
            ),
            ("view", restored.status.view != replayed.status.view),
            ("sends", sends(&restored) != sends(&replayed)),
            ("connections", restored.commands != replayed.commands),
            ("timers", restored.status.timers != replayed.status.timers),
            ("replies", replies(&restored) != replies(&replayed)),
        ];
        let Some((field, _)) = differences.into_iter().find(|(_, differs)| *differs) else {
            return Ok(());
        };
        Err(Error::Invalid(format!(
            "no verdict: the node's snapshot is incomplete, or the node is not deterministic: `{field}` of the last step differs \
             without the snapshot\n  add the missing data to `state`; `check` with few calls names the cause"
        )))
    }

    /// Reads the answer to a request, and repeats the request while it needs a random choice.
    fn receive(&mut self, request: &Request) {
        let instance = usize::from(request.instance);
        loop {
            let line = self.process.receive();
            let node = &mut self.nodes[instance];
            // The instance is undefined after a failure.
            if let (Ok(_), Some(failed)) = (
                &line,
                node.last.as_ref().filter(|last| last.failure.is_some()),
            ) {
                request.slot.get_or_init(|| Rc::clone(failed));
                return;
            }
            let parse = |line: Vec<u8>| {
                protocol::parse_live_answer(&line, node.place[1], &mut self.known_ops)
                    .map_err(Error::Invalid)
            };
            let (mut answer, echo) = line
                .and_then(parse)
                .unwrap_or_else(|error| self.fail(&error, request));
            let is_kept =
                self.nodes[instance].is_live && answer.failure.is_none() && answer.choose.is_none();
            if echo != Some(request.instance) && (echo.is_some() || is_kept) {
                let why =
                    format!("the answer must repeat the request's `instance`, which is {instance}");
                self.fail(&Error::Invalid(why), request);
            }
            let node = &mut self.nodes[instance];
            let (input, moment) = &mut node.inputs[request.end - 1];
            let Some(options) = answer.choose else {
                answer.choices.splice(..0, input.choices.iter().copied());
                node.is_live =
                    echo == Some(request.instance) || node.is_live && answer.failure.is_some();
                node.answered = request.end;
                node.last = Some(Rc::clone(request.slot.get_or_init(|| Rc::new(answer))));
                return;
            };
            let why = match moment {
                None => {
                    "the CRDT check supports no random choices; remove the scenario's table `crdt`"
                        .to_owned()
                }
                Some(_) if input.choices.len() == MAX_CHOICES => {
                    format!("one step makes more than {MAX_CHOICES} random choices")
                }
                Some(moment) => {
                    input
                        .choices
                        .push(moment.choice(input.choices.len(), options));
                    let sent = self.process.send(node.line(request, None));
                    sent.unwrap_or_else(|error| self.fail(&error, request));
                    continue;
                }
            };
            self.fail(&Error::Invalid(why), request)
        }
    }

    fn fail(&mut self, error: &Error, request: &Request) -> ! {
        let context = self.nodes[usize::from(request.instance)].context(request.end);
        self.abort(error, &context)
    }

    fn abort(&mut self, error: &Error, context: &str) -> ! {
        self.has_aborted = true;
        abort_check(format_args!(
            "{error}\n{context}{}",
            stderr_lines(&self.process.stop())
        ))
    }
}
