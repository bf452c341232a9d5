//! The steps of a replica in the search, which the table memoizes.

use std::sync::Arc;

use concord_search::invalid::abort_check;

use super::replica::{Source, left_out, required, succeeded};
use crate::foreign::side_messages::{Point, SideMessages};
use crate::json::Json;
use crate::step::Event;
use crate::table::{NodeState, Reaction, Step, Table, inputs};

#[derive(Clone)]
pub(super) struct Memoized {
    table: Arc<Table>,
    state: NodeState,
    /// `None` if the side messages are lost.
    side_messages: Option<Arc<SideMessages>>,
    /// Whether the messages of a call arrive before any message that they cause.
    is_causal: bool,
}

pub(super) struct Batch {
    /// The state in which the sender continues.
    sender: NodeState,
    sends: Vec<(u8, Json)>,
    is_call: bool,
}

/// Returns the state after a step, and the messages that it sends.
fn react(table: &Table, step: &Step) -> (NodeState, Vec<(u8, Json)>) {
    let Reaction { answer, after } = &*table.react(step);
    let sends = succeeded(answer).sends.clone();
    let Some(after) = after else {
        table.abort(format_args!(
            "the CRDT check supports no random choices; remove the scenario's table `crdt`\n{}",
            inputs(&step.history())
        ))
    };
    (after.clone(), sends)
}

impl Memoized {
    pub(super) fn start(
        table: &Arc<Table>,
        side_messages: Option<Arc<SideMessages>>,
        is_causal: bool,
        start: &Step,
    ) -> Self {
        Memoized {
            table: Arc::clone(table),
            state: react(table, start).0,
            side_messages,
            is_causal,
        }
    }

    fn node(&self) -> u8 {
        self.state.origin().node
    }

    /// Takes a step, and returns the messages that it sends.
    fn take(&mut self, step: &Step) -> Vec<(u8, Json)> {
        if self.side_messages.is_none() {
            let Reaction { answer, after } = &*self.table.react(step);
            succeeded(answer);
            // An error of the table would also withdraw the verdict of the main search.
            if after.is_none() {
                abort_check("the node makes a random choice; set `duplicates` to 0");
            }
        }
        let (after, sends) = react(&self.table, step);
        if let Some(side_messages) = &self.side_messages {
            side_messages.connect(Point::State(self.state.clone()), &after);
        }
        self.state = after;
        sends
    }

    fn handle(&mut self, events: impl IntoIterator<Item = Event>) -> Batch {
        let mut sends = Vec::new();
        for event in events {
            sends.extend(self.take(&self.state.step(event)));
        }
        for (_, body) in sends.extract_if(.., |(to, _)| *to == self.node()) {
            if let Some(side_messages) = &self.side_messages {
                side_messages.send(self.node(), &body, Point::State(self.state.clone()));
            }
        }
        Batch {
            sender: self.state.clone(),
            sends,
            is_call: false,
        }
    }

    /// Sends messages that the model has no steps for, in response to `cause`.
    fn send_aside(&self, sends: &[(u8, Json)], cause: &Batch) {
        let Some(side_messages) = &self.side_messages else {
            return;
        };
        for (to, body) in sends {
            let earliest = if *to == cause.sender.origin().node {
                Point::State(cause.sender.clone())
            } else if cause.is_call && self.is_causal {
                Point::Receipt(cause.sender.clone(), *to)
            } else {
                side_messages.start(&self.state, *to)
            };
            side_messages.send(self.node(), body, earliest);
        }
    }

    /// Delivers the messages for this node, and returns those that it sends in response.
    fn deliver(&mut self, batch: &Batch) -> Batch {
        let node = self.node();
        let from = batch.sender.origin().node;
        let own = batch.sends.iter().filter(|(to, _)| *to == node);
        self.handle(own.map(|(_, body)| Event::Receive {
            from,
            body: body.clone(),
        }))
    }

    /// Aborts the check unless the batch has a message for every peer.
    fn check_broadcast(&self, batch: &Batch, source: &str) {
        let origin = self.state.origin();
        let is_left_out =
            |peer: &u8| *peer != origin.node && batch.sends.iter().all(|(to, _)| to != peer);
        if let Some(peer) = (0..origin.nodes).find(is_left_out) {
            let why = left_out(origin.node, peer, source);
            self.table
                .abort(format_args!("{why}\n{}", inputs(&origin.history())));
        }
    }
}

impl Source for Memoized {
    type Batch = Batch;
    type View = Json;

    fn ops<T>(&self, read: impl FnOnce(&[Json]) -> T) -> T {
        read(&self.state.ops)
    }

    fn call(&mut self, call: Event, syncs: bool) -> Option<Batch> {
        let before = self.state.clone();
        let mut batch = self.handle([call]);
        batch.is_call = true;
        if batch.sends.is_empty() {
            if !syncs && !self.state.timers.is_empty() && self.state.view != before.view {
                self.table.abort("a call sends nothing and a timer is set, so the scenario's table `crdt` needs `merges` or `requests`");
            }
            return None;
        }
        self.check_broadcast(&batch, "a call");
        Some(batch)
    }

    fn receive(&mut self, batch: &Batch) {
        let responses = self.deliver(batch);
        if batch.is_call
            && let Some(side_messages) = &self.side_messages
        {
            side_messages.connect(
                Point::Receipt(batch.sender.clone(), self.node()),
                &self.state,
            );
        }
        self.send_aside(&responses.sends, batch);
    }

    fn restart(&mut self) {
        self.take(&self.state.restart());
    }

    fn fire_timers(&mut self) -> Batch {
        let is_new = self.state.origin().input.event == Event::Start;
        let timers = self.state.timers.clone().into_iter();
        let batch = self.handle(timers.map(|timer| Event::Timer { name: timer.name }));
        if !is_new {
            self.check_broadcast(&batch, "its timers");
        }
        batch
    }

    fn send_state(&self) -> Batch {
        let batch = self.clone().fire_timers();
        if batch.sender.view != self.state.view {
            self.table.abort(format_args!(
                "`merges` needs timers that only send the state, but these change the view\n{}",
                inputs(&batch.sender.origin().history())
            ));
        }
        // The timers' effect on the sender is discarded, so it would draw their ids again.
        if batch.sender.fresh_ids != self.state.fresh_ids {
            self.table.abort(format_args!(
                "`merges` needs timers that only send the state, but these draw a fresh id; remove the scenario's table `crdt`, and `node/cluster` checks such a node\n{}",
                inputs(&batch.sender.origin().history())
            ));
        }
        Batch {
            sender: self.state.clone(),
            ..batch
        }
    }

    fn reply(&mut self, request: &Batch) -> Batch {
        let mut reply = self.deliver(request);
        let requester = request.sender.origin().node;
        let others = Vec::from_iter(reply.sends.extract_if(.., |(to, _)| *to != requester));
        self.send_aside(&others, request);
        reply
    }

    fn view(&self) -> Json {
        required(self.state.view.as_ref()).clone()
    }

    fn json(view: &Json) -> &Json {
        view
    }
}
