//! Adapts the live nodes of a program to the walks of the CRDT check.
//!
//! Messages and views are [`Pending`], so that a walk waits for the program only when it needs the next operations or
//! the content of a message.

use std::cell::Cell;
use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::panic::resume_unwind;
use std::sync::{Arc, Once};

use concord_checker::crdt::{Convergence, Replicated};
use concord_checker::simulator::{Execution, Profile, Scope, Setup, Simulator};
use concord_node::internal::{Answer, CrdtOptions, Event, Failure, Json, Wanted};
use serde_json::json;

use crate::session::{Pending, Remote, Sessions};

/// Returns the check of live replicas with the callbacks that the options need, and without bounds.
pub(crate) fn convergence(
    sessions: &Arc<Sessions>,
    options: &CrdtOptions,
    fixed_ops: Option<Arc<[Json]>>,
) -> Convergence<Replica> {
    let sessions = Arc::clone(sessions);
    let syncs = options.merges.max(options.requests) > Some(0);
    let new = move |node: usize, nodes: usize| {
        let place = [node as u8, nodes as u8];
        let remote = sessions.remote(place[0], place[1]);
        remote.push(Event::Start, None);
        succeeded(&remote.finish());
        Replica {
            remote,
            place,
            calls: 0,
            fixed_ops: fixed_ops.clone(),
            offered: Cell::default(),
            syncs,
        }
    };
    let mut check = Convergence::sized(new)
        .flush(|replica: &Replica| _ = succeeded(&replica.remote.finish()))
        .reloads(options.reloads, |replica: Replica| {
            replica.push(Event::Restart { durable: None });
            replica
        });
    if let Some(count) = options.merges {
        check = check.merges(count, |replica| replica.fire_timers(&replica.remote.fork()));
    }
    if let Some(count) = options.requests {
        let request = |replica: &mut Replica| {
            replica.offered.take();
            replica.fire_timers(&replica.remote)
        };
        check = check.requests(count, request, Replica::reply);
    }
    if options.transactions {
        let begin = |replica: &mut Replica| _ = replica.call(Json::new(json!({ "type": "begin" })));
        let commit = |replica: &mut Replica| replica.call(Json::new(json!({ "type": "commit" })));
        check = check.transactions(begin, commit);
    }
    if options.batches {
        check = check.batches(|messages: &[&Message]| Message {
            from: messages[0].from,
            steps: messages.iter().flat_map(|it| it.steps.clone()).collect(),
            is_batch: true,
        });
    }
    if options.garbage_collection {
        let collect =
            |replica: &mut Replica| _ = replica.call(Json::new(json!({ "type": "collect" })));
        check = check.garbage_collection(collect);
    }
    if options.unicode {
        check.unicode()
    } else {
        check
    }
}

pub(crate) struct Replica {
    remote: Remote,
    /// The index of the node, and the number of nodes.
    place: [u8; 2],
    /// The number of calls so far, also across restarts.
    calls: u32,
    /// The operations to use if the node offers no `ops` itself.
    fixed_ops: Option<Arc<[Json]>>,
    /// The answer with the `ops` since the last input, if they were requested.
    offered: Cell<Option<Pending>>,
    /// Whether operations can also travel by sync.
    syncs: bool,
}

/// The messages that some steps of one node have sent.
pub(crate) struct Message {
    from: u8,
    steps: Vec<Pending>,
    /// Whether a receiver gets its messages in one input.
    is_batch: bool,
}

/// A call whose `"$fresh"` is not yet replaced.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Offer(Json, Option<char>);

#[derive(Clone)]
pub(crate) struct View(Pending);

/// Returns an answer. An exception of the node becomes a panic, which the check reports with its steps.
fn succeeded(answer: &Answer) -> &Answer {
    match &answer.failure {
        Some(Failure::Error(text) | Failure::Assertion(text)) => {
            resume_unwind(Box::new(text.trim_end().to_owned()))
        }
        None => answer,
    }
}

impl Replica {
    fn push(&self, event: Event) {
        self.offered.take();
        self.remote.push(event, None);
    }

    fn message(&self, steps: Vec<Pending>) -> Message {
        Message {
            from: self.place[0],
            steps,
            is_batch: false,
        }
    }

    fn call(&mut self, body: Json) -> Option<Message> {
        let [node, nodes] = self.place.map(u32::from);
        let id = self.calls * nodes + node;
        self.calls += 1;
        self.push(Event::Call { id, body });
        let step = self.remote.request(Wanted::default());
        let is_silent = self.syncs && succeeded(step.get()).sends.is_empty();
        (!is_silent).then(|| self.message(vec![step]))
    }

    /// Fires the timers of this node or of its copy.
    fn fire_timers(&self, remote: &Remote) -> Message {
        let last = remote.finish();
        let steps = succeeded(&last).status.timers.iter().map(|timer| {
            let name = timer.name.clone();
            remote.push(Event::Timer { name }, None);
            let step = remote.request(Wanted::default());
            succeeded(step.get());
            step
        });
        self.message(steps.collect())
    }

    /// Delivers a request, and returns the messages in response.
    fn reply(&mut self, request: &Message) -> Message {
        let steps = self.bodies(request).into_iter().map(|body| {
            let from = request.from;
            self.push(Event::Receive { from, body });
            self.remote.request(Wanted::default())
        });
        self.message(steps.collect())
    }

    /// Returns the bodies for this node.
    fn bodies(&self, message: &Message) -> Vec<Json> {
        let sends = message
            .steps
            .iter()
            .flat_map(|step| &succeeded(step.get()).sends);
        let own = sends.filter(|(to, _)| *to == self.place[0]);
        own.map(|(_, body)| body.clone()).collect()
    }
}

impl Replicated for Replica {
    type Op = Offer;
    type Message = Message;
    type Value = View;

    fn ops(&self, fresh: char) -> Vec<Offer> {
        let offers = |ops: &[Json]| {
            let updates = ops.iter().filter(|op| op["type"] != "read");
            updates
                .map(|op| Offer(op.clone(), op.has_fresh().then_some(fresh)))
                .collect()
        };
        if let Some(ops) = &self.fixed_ops {
            return offers(ops);
        }
        let wanted = Wanted {
            ops: true,
            ..Wanted::default()
        };
        let answer = self
            .offered
            .take()
            .unwrap_or_else(|| self.remote.request(wanted));
        let offers = offers(&succeeded(answer.get()).status.ops);
        self.offered.set(Some(answer));
        offers
    }

    fn apply(&mut self, op: &Offer) -> Option<Message> {
        self.call(op.body())
    }

    fn receive(&mut self, message: &Message) {
        let mut bodies = self.bodies(message);
        let from = message.from;
        let mut sends = message.steps.iter().flat_map(|step| &step.get().sends);
        // A peer without a message would wrongly count as up to date.
        if bodies.is_empty() && !self.syncs && sends.any(|(to, _)| *to != from) {
            let node = self.place[0];
            self.remote.abort(&format!(
                "the CRDT check needs a message to every other node, but node {from} sends none to node {node} from a call"
            ));
        }
        if message.is_batch && bodies.len() > 1 {
            bodies = vec![Json::new(json!({ "type": "batch", "messages": bodies }))];
        }
        for body in bodies {
            self.offered.take();
            self.remote.receive(from, body);
        }
    }

    fn value(&self) -> View {
        View(self.remote.request(Wanted {
            view: true,
            ..Wanted::default()
        }))
    }
}

impl Offer {
    pub(crate) fn body(&self) -> Json {
        self.1
            .map_or_else(|| self.0.clone(), |fresh| self.0.with_fresh(fresh))
    }
}

/// Writes the text of the [body](Offer::body), without building it.
impl Debug for Offer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(fresh) = self.1 else {
            return f.write_str(self.0.text());
        };
        let mut parts = self.0.text().split("\"$fresh\"");
        f.write_str(parts.next().unwrap_or_default())?;
        parts.try_for_each(|part| write!(f, "\"{fresh}\"{part}"))
    }
}

impl View {
    pub(crate) fn json(&self) -> &Json {
        let view = succeeded(self.0.get()).status.view.as_ref();
        view.unwrap_or_else(|| {
            concord_checker::checker::abort_check("the CRDT check needs a `view` in every answer")
        })
    }
}

impl PartialEq for View {
    fn eq(&self, other: &Self) -> bool {
        self.json() == other.json()
    }
}

impl Eq for View {}

impl Hash for View {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.json().hash(hasher);
    }
}

impl Debug for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.json().fmt(f)
    }
}

/// A simulator that refuses a node that does not fit the CRDT model: by a small search, and again before each finding.
/// Walks would report such a node as diverging, because they lose the messages that it sends on receipt.
pub(crate) struct Validated {
    pub(crate) simulator: Arc<dyn Simulator>,
    pub(crate) sessions: Arc<Sessions>,
    /// Runs the search, and aborts the check if that does.
    pub(crate) validate: Box<dyn Fn() + Send + Sync>,
    pub(crate) restrictions: Vec<&'static str>,
    pub(crate) once: Once,
}

impl Simulator for Validated {
    fn checks(&self, property: &str) -> bool {
        self.simulator.checks(property)
    }

    fn open_bound(&self, scope: &Scope) -> Option<(&'static str, u64)> {
        self.simulator.open_bound(scope)
    }

    fn profile(&self, scope: &Scope) -> Profile {
        self.once.call_once_force(|_| (self.validate)());
        let mut profile = self.simulator.profile(scope);
        let restrictions = self
            .restrictions
            .iter()
            .chain(&["messages sent on receipt are lost"]);
        profile
            .restrictions
            .extend(restrictions.map(|text| (*text).to_owned()));
        profile
    }

    fn start(&self, setup: Setup<'_>) -> Box<dyn Execution> {
        self.simulator.start(setup)
    }

    fn confirm(&self, repeat: &dyn Fn() -> bool) {
        self.sessions.check_side_messages(repeat);
    }
}
