//! The steps of a replica in a walk, which a live process takes.
//!
//! Messages and views are [`Pending`], so that a walk waits for the program only when it needs the next operations or
//! the content of a message.

use std::cell::Cell;
use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use concord_checker::crdt::Convergence;
use concord_checker::extension::ConvergenceExtension as _;
use serde_json::json;

use super::replica::{Replica, Source, left_out, required, succeeded};
use crate::foreign::session::{Pending, Remote, Sessions};
use crate::json::Json;
use crate::scenario::CrdtOptions;
use crate::simulation::Wanted;
use crate::step::Event;

/// Adds the callbacks that only walks use.
pub(super) fn with_walk_steps(
    check: Convergence<Replica<Live>>,
    options: &CrdtOptions,
) -> Convergence<Replica<Live>> {
    let call =
        |replica: &mut Replica<Live>, kind: &str| replica.call(Json::new(json!({ "type": kind })));
    let mut check = check.flush(|replica| _ = succeeded(&replica.source.remote.finish()));
    if options.transactions {
        check = check.transactions(
            move |replica| _ = call(replica, "begin"),
            move |replica| call(replica, "commit"),
        );
    }
    if options.batches {
        check = check.batches(|batches: &[&Batch]| Batch {
            steps: batches.iter().flat_map(|it| it.steps.clone()).collect(),
            is_merged: true,
            ..*batches[0]
        });
    }
    if options.garbage_collection {
        check = check.garbage_collection(move |replica| _ = call(replica, "collect"));
    }
    if options.unicode {
        check.unicode()
    } else {
        check
    }
}

pub(super) struct Live {
    remote: Remote,
    node: u8,
    /// The answer with the `ops` since the last input, if they were requested.
    offered: Cell<Option<Pending>>,
}

pub(super) struct Batch {
    from: u8,
    steps: Vec<Pending>,
    is_call: bool,
    /// Whether a receiver gets its messages in one input.
    is_merged: bool,
}

#[derive(Clone)]
pub(super) struct View(Pending);

impl Live {
    pub(super) fn start(sessions: &Arc<Sessions>, node: u8, nodes: u8) -> Self {
        let remote = sessions.remote(node, nodes);
        remote.push(Event::Start, None);
        succeeded(&remote.finish());
        Live {
            remote,
            node,
            offered: Cell::default(),
        }
    }

    /// Sends an input, and requests its answer.
    fn step(&self, event: Event) -> Pending {
        self.offered.take();
        self.remote.push(event, None);
        self.remote.request(Wanted::default())
    }

    fn batch(&self, steps: Vec<Pending>) -> Batch {
        Batch {
            from: self.node,
            steps,
            is_call: false,
            is_merged: false,
        }
    }

    /// Fires the timers of this node or of its copy.
    fn timers_of(&self, remote: &Remote) -> Batch {
        let last = remote.finish();
        let steps = succeeded(&last).status.timers.iter().map(|timer| {
            let name = timer.name.clone();
            remote.push(Event::Timer { name }, None);
            let step = remote.request(Wanted::default());
            succeeded(step.get());
            step
        });
        self.batch(steps.collect())
    }

    /// Returns the bodies for this node.
    fn bodies(&self, batch: &Batch) -> Vec<Json> {
        let sends = batch
            .steps
            .iter()
            .flat_map(|step| &succeeded(step.get()).sends);
        let own = sends.filter(|(to, _)| *to == self.node);
        own.map(|(_, body)| body.clone()).collect()
    }
}

impl Source for Live {
    type Batch = Batch;
    type View = View;

    fn ops<T>(&self, read: impl FnOnce(&[Json]) -> T) -> T {
        let wanted = Wanted {
            ops: true,
            ..Wanted::default()
        };
        let answer = self
            .offered
            .take()
            .unwrap_or_else(|| self.remote.request(wanted));
        let result = read(&succeeded(answer.get()).status.ops);
        self.offered.set(Some(answer));
        result
    }

    fn call(&mut self, call: Event, syncs: bool) -> Option<Batch> {
        let step = self.step(call);
        // Without a sync, an empty batch is delivered like no batch, so the walk need not wait for the answer.
        let is_silent = syncs && succeeded(step.get()).sends.is_empty();
        (!is_silent).then(|| Batch {
            is_call: true,
            ..self.batch(vec![step])
        })
    }

    fn receive(&mut self, batch: &Batch) {
        let mut bodies = self.bodies(batch);
        let from = batch.from;
        let mut sends = batch.steps.iter().flat_map(|step| &step.get().sends);
        if bodies.is_empty() && batch.is_call && sends.any(|(to, _)| *to != from) {
            self.remote.abort(&left_out(from, self.node, "a call"));
        }
        if batch.is_merged && bodies.len() > 1 {
            bodies = vec![Json::new(json!({ "type": "batch", "messages": bodies }))];
        }
        for body in bodies {
            self.offered.take();
            self.remote.receive(from, body);
        }
    }

    fn restart(&mut self) {
        self.offered.take();
        self.remote.push(Event::Restart { durable: None }, None);
    }

    fn fire_timers(&mut self) -> Batch {
        self.offered.take();
        self.timers_of(&self.remote)
    }

    fn send_state(&self) -> Batch {
        self.timers_of(&self.remote.fork())
    }

    fn reply(&mut self, request: &Batch) -> Batch {
        let from = request.from;
        let bodies = self.bodies(request).into_iter();
        self.batch(
            bodies
                .map(|body| self.step(Event::Receive { from, body }))
                .collect(),
        )
    }

    fn view(&self) -> View {
        View(self.remote.request(Wanted {
            view: true,
            ..Wanted::default()
        }))
    }

    fn json(view: &View) -> &Json {
        required(succeeded(view.0.get()).status.view.as_ref())
    }
}

impl PartialEq for View {
    fn eq(&self, other: &Self) -> bool {
        Live::json(self) == Live::json(other)
    }
}

impl Eq for View {}

impl Hash for View {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        Live::json(self).hash(hasher);
    }
}

impl Debug for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Live::json(self).fmt(f)
    }
}
