//! Sets the keys of a scenario from Rust.

use std::time::Duration;

use concord_logs::history::Model;
use serde::Serialize;
use serde_json::Value;

use super::timers::OTHERS;
use super::{Order, Scenario};
use crate::json::Json;
use crate::json::infinity::Marked;
use crate::json::round_trip::Original;

impl Scenario {
    /// Returns the scenario in which two nodes take three calls. Messages are delayed and reordered, but nothing fails.
    pub fn without_faults() -> Self {
        Scenario::default()
    }

    /// Sets the number of nodes, at most 8. The default is 2, or the number of [clients](Scenario::clients).
    pub fn nodes(mut self, count: usize) -> Self {
        self.nodes = Some(count);
        self
    }

    /// Sets the number of calls, each of which is any of the [`ops`](crate::Node::ops) of any node. The default is 3.
    pub fn calls(mut self, count: usize) -> Self {
        self.calls = Some(Json::new(count));
        self
    }

    /// Lists the calls of each node's client instead. In a file, this is a list in `calls`.
    ///
    /// # Panics
    ///
    /// If a call has no JSON form.
    pub fn clients(
        mut self,
        calls: impl IntoIterator<Item = impl IntoIterator<Item = impl Serialize>>,
    ) -> Self {
        let lists = Vec::from_iter(calls.into_iter().map(Vec::from_iter));
        self.original_calls = lists.iter().flatten().map(Original::of).collect();
        self.calls = Some(Json::new(to_json(lists)));
        self
    }

    /// Sets the number of clients at each node, at most 8, so that calls to one node can overlap. The default is 1.
    ///
    /// The [listed calls](Scenario::clients) of a node are dealt to its clients in turn.
    pub fn clients_per_node(mut self, count: usize) -> Self {
        self.clients_per_node = count;
        self
    }

    /// Sets the maximum number of crashes.
    pub fn crashes(mut self, count: u8) -> Self {
        self.crashes = count;
        self.has_default_faults = false;
        self
    }

    /// Sets the maximum number of lost messages.
    pub fn losses(mut self, count: u8) -> Self {
        self.losses = count;
        self.has_default_faults = false;
        self
    }

    /// Sets the maximum number of duplicated messages.
    pub fn duplicates(mut self, count: u8) -> Self {
        self.duplicates = count;
        self.has_default_faults = false;
        self
    }

    /// Sets the maximum number of partitions.
    pub fn partitions(mut self, count: u8) -> Self {
        self.partitions = count;
        self.has_default_faults = false;
        self
    }

    /// Sets the maximum number of crashes that erase a disk.
    pub fn data_losses(mut self, count: u8) -> Self {
        self.data_losses = count;
        self.has_default_faults = false;
        self
    }

    /// Sets the maximum number of backups, each a copy of one disk at any moment. The node's next
    /// [data loss](Scenario::data_losses) restores its latest backup instead of erasing the disk.
    ///
    /// # Example
    ///
    /// A node comes back once, with an empty disk or with any older one:
    ///
    /// ```
    /// # mod concord { pub use concord_node as node; }
    /// use concord::node::Scenario;
    ///
    /// let scenario = Scenario::without_faults().data_losses(1).backups(1);
    /// ```
    pub fn backups(mut self, count: u8) -> Self {
        self.backups = count;
        self.has_default_faults = false;
        self
    }

    /// Restricts the faults to these nodes: only they crash, and only their links fail.
    pub fn faulty_nodes(mut self, nodes: impl IntoIterator<Item = usize>) -> Self {
        self.faulty_nodes = Some(nodes.into_iter().collect());
        self
    }

    /// Sets whether each link delivers in the order of sending. In a file, this is `order = "fifo"`.
    pub fn fifo(mut self, enabled: bool) -> Self {
        self.order = if enabled { Order::Fifo } else { Order::Any };
        self
    }

    /// Bounds the steps that depart from a fair default order, so that a search reaches more nodes.
    ///
    /// In that order, each exchange of messages ends before a timer, a call or a fault follows, and the nodes' timers
    /// take turns. Any other step is a preemption, as is a crash within a step.
    pub fn preemptions(mut self, count: u8) -> Self {
        self.preemptions = Some(count);
        self
    }

    /// Makes every execution begin with these steps, in the words of a counterexample. A step may omit its message.
    ///
    /// The steps make the scenario's calls and spend its faults. One that is impossible or ambiguous is an error of the
    /// check, which lists the possible ones.
    ///
    /// # Example
    ///
    /// ```
    /// # mod concord { pub use concord_node as node; }
    /// use concord::node::Scenario;
    ///
    /// let scenario = Scenario::without_faults().crashes(1).script(["timer gossip at a", "deliver a -> b", "crash a"]);
    /// ```
    pub fn script<S: Into<String>>(mut self, steps: impl IntoIterator<Item = S>) -> Self {
        self.script = steps.into_iter().map(Into::into).collect();
        self
    }

    /// Makes a timer wait while a link holds this many of its messages.
    pub fn timer_messages(mut self, count: u8) -> Self {
        self.timer_messages = Some(count);
        self
    }

    /// Sets whether a timer waits until no message is in flight.
    pub fn slow_timers(mut self, enabled: bool) -> Self {
        self.slow_timers = enabled;
        self
    }

    /// Sets whether a timer never waits. Its equal retransmissions are then merged.
    pub fn fast_timers(mut self, enabled: bool) -> Self {
        self.fast_timers = enabled;
        self
    }

    /// Sets how often each timer may fire after a start of its node, unless it has [its own bound](Scenario::timer_firings_of).
    pub fn timer_firings(mut self, count: u8) -> Self {
        self.timer_firings.0.insert(OTHERS.to_owned(), vec![count]);
        self
    }

    /// Sets how often the timers whose name begins with this word may fire together, for each node. The last number applies to
    /// all further nodes.
    pub fn timer_firings_of(mut self, name: &str, counts: &[u8]) -> Self {
        self.timer_firings
            .0
            .insert(name.to_owned(), counts.to_vec());
        self
    }

    /// Sets the fraction of its duration by which a timer can fire early or late. By default, a complete search without
    /// drift is followed by one with 0.01, for up to 200,000 states.
    pub fn clock_drift(mut self, fraction: f64) -> Self {
        self.clock_drift = Some(fraction);
        self
    }

    /// Sets the maximum time that a message is in flight. By default there is none.
    pub fn max_delay(mut self, delay: Duration) -> Self {
        self.max_delay = Some(delay.as_nanos() as f64 / 1e6);
        self
    }

    /// Sets whether all nodes must eventually have equal views forever. The default is `true`.
    pub fn converges(mut self, enabled: bool) -> Self {
        self.converges = enabled;
        self
    }

    /// Requires that all nodes eventually have this view forever.
    ///
    /// # Panics
    ///
    /// If the view has no JSON form.
    pub fn expect(mut self, view: impl Serialize) -> Self {
        self.original_expect = Some(Original::of(&view));
        self.expect = Some(Json::new(to_json(Marked(&view))));
        self
    }

    /// Sets whether the network must eventually stay empty.
    pub fn quiesces(mut self, enabled: bool) -> Self {
        self.quiesces = enabled;
        self
    }

    /// Requires that the calls and replies, in Maelstrom's vocabulary, are a linearizable history of this data type.
    pub fn linearizable(mut self, model: Model) -> Self {
        self.linearizable = Some(model.name().to_owned());
        self
    }

    /// Requires that the calls and replies are causally consistent.
    pub fn causal(mut self, model: Model) -> Self {
        self.causal = Some(model.name().to_owned());
        self
    }

    /// Requires that the calls and replies are eventually consistent.
    pub fn eventual(mut self, model: Model) -> Self {
        self.eventual = Some(model.name().to_owned());
        self
    }

    /// Sets whether [`Scenario::eventual`] includes this session guarantee.
    pub fn read_your_writes(mut self, enabled: bool) -> Self {
        self.read_your_writes = enabled;
        self
    }

    /// Sets whether [`Scenario::eventual`] includes this session guarantee.
    pub fn monotonic_reads(mut self, enabled: bool) -> Self {
        self.monotonic_reads = enabled;
        self
    }

    /// Sets whether the steps are repeated after the search, to test that the node is deterministic. The default is `true`.
    pub fn audit(mut self, enabled: bool) -> Self {
        self.audit = enabled;
        self
    }

    /// Sets the number of fair steps after which a walk that has not settled is a suspected livelock, 10,000 by default.
    pub fn settle_steps(mut self, steps: usize) -> Self {
        self.settle_steps = Some(steps);
        self
    }
}

fn to_json(value: impl Serialize) -> Value {
    serde_json::to_value(value)
        .unwrap_or_else(|error| panic!("the value has no JSON form: {error}"))
}
