//! The methods of a [`Protocol`] that are no public API.

use std::time::Duration;

use concord_search::model::{Deepening, Mark};

use super::Cluster;
use super::actions::Action;
use super::network::Packet;
use super::protocol::{Cause, Effect, Protocol};
use super::state::State;

type Retransmits<P> = fn(&Cause<P>, &<P as Protocol>::Machine, &[Effect<P>]) -> bool;

/// The further methods that nodes and replicas need, which [`Protocol::extension`] returns: for steps with random
/// choices, for time and for connections.
///
/// Other protocols have the defaults, through `()`.
pub trait ProtocolExtension<P: Protocol> {
    /// Returns the disk that results if `new` replaces `old`. A protocol can thereby keep a record that no fault erases.
    fn replace_disk(&self, _old: &P::Disk, new: P::Disk) -> P::Disk {
        new
    }

    /// Returns the test of whether a step retransmits, given its cause, resulting machine and effects. The simplified
    /// unordered network then merges only the messages of such steps. With `None`, it merges all equal messages.
    fn retransmissions(&self) -> Option<Retransmits<P>> {
        None
    }

    /// Returns whether [`ProtocolExtension::is_busy`] can return `true`.
    fn has_unfinished_steps(&self) -> bool {
        false
    }

    /// Returns whether a machine is within a step, which one of its ticks continues. Nothing else happens meanwhile.
    fn is_busy(&self, _machine: &P::Machine) -> bool {
        false
    }

    /// Returns a node that is about to take its first start as an [unfinished step](ProtocolExtension::is_busy), so that a crash
    /// can cut it short. Returns `None` if such a crash would add nothing.
    fn before_first_start(&self, _node: usize) -> Option<P::Machine> {
        None
    }

    /// Returns the maximum number of calls of all clients together, if that is less than their programs have.
    fn max_calls(&self) -> Option<usize> {
        None
    }

    /// Returns the bit mask of the nodes that can crash or lose their data, and whose links can fail on the real network.
    fn faulty_nodes(&self) -> u8 {
        u8::MAX
    }

    /// Returns the names of the ticks that are timers.
    fn timer_names(&self, protocol: &P) -> Vec<&'static str> {
        protocol.tick_names()
    }

    /// Returns whether [`Protocol::coalesces`] also applies while timers wait for their messages.
    fn always_coalesces(&self) -> bool {
        false
    }

    /// Returns whether enough time can have passed for a node's tick.
    fn is_due(&self, _state: &State<P>, _node: u8, _tick: &P::Tick) -> bool {
        true
    }

    /// Returns the steps of connections that are enabled at a running node. `is_cut` takes a sender and a receiver.
    /// `may_lose` is a function because its call makes the memoized actions depend on the budgets.
    fn connection_ticks(
        &self,
        _state: &State<P>,
        _node: u8,
        _may_lose: &dyn Fn() -> bool,
        _is_cut: &dyn Fn(u8, u8) -> bool,
    ) -> Vec<P::Tick> {
        Vec::new()
    }

    /// Returns whether the bound `preemptions` can be set.
    fn has_default_order(&self) -> bool {
        false
    }

    /// Returns whether a tick is one of [`ProtocolExtension::connection_ticks`].
    fn is_connection_tick(&self, _tick: &P::Tick) -> bool {
        false
    }

    /// Returns the sender of the segment that a tick delivers or loses.
    fn segment_sender(&self, _tick: &P::Tick) -> Option<u8> {
        None
    }

    /// Returns whether a tick is taken in every fair execution in which it is possible infinitely often.
    fn is_fair(&self, _tick: &P::Tick) -> bool {
        true
    }

    /// Returns whether a node has failed in a way that the check reports.
    fn has_ended(&self, _state: &State<P>) -> bool {
        false
    }

    /// Returns whether to call [`ProtocolExtension::observe_transition`], which rules out memoization.
    fn observes_transitions(&self) -> bool {
        false
    }

    /// Updates the history variables of an initial state, or of the successor of `last`.
    fn observe_transition(&self, _last: Option<&State<P>>, _next: &mut State<P>) {}

    /// Returns whether a tick spends one of the losses.
    fn is_loss(&self, _tick: &P::Tick) -> bool {
        false
    }

    /// Returns whether the connections of some link hold `max` messages of a node's timer.
    fn connections_throttle(
        &self,
        _state: &State<P>,
        _node: u8,
        _tick: &P::Tick,
        _max: u8,
    ) -> bool {
        false
    }

    /// Returns the texts of the messages in flight on connections.
    fn connection_messages(&self, _ghost: &P::Ghost) -> Vec<String> {
        Vec::new()
    }

    /// Returns the text in `connection_messages` of the message that a tick delivers or drops.
    fn connection_message(&self, _tick: &P::Tick) -> Option<String> {
        None
    }

    /// Returns the text and the mark of a tick that is a step of a connection.
    fn connection_step(&self, _tick: &P::Tick) -> Option<(String, Mark)> {
        None
    }

    /// Returns whether to call [`ProtocolExtension::observe_removal`].
    fn observes_removals(&self) -> bool {
        false
    }

    /// Updates the history variables when a message leaves the network. `copy` is its index among the equal ones, oldest
    /// first. After a delivery, [`Protocol::observe`] follows.
    fn observe_removal(
        &self,
        _ghost: &mut P::Ghost,
        _packet: &Packet<P::Message>,
        _copy: u8,
        _is_delivery: bool,
    ) {
    }

    /// Returns the searches that may follow the first one. They take precedence over that with more messages of each timer.
    fn deepenings(&self) -> Vec<Deepening> {
        Vec::new()
    }

    /// Returns the time of each step of a path, or nothing if the path does not depend on time.
    fn times(
        &self,
        _cluster: &Cluster<P>,
        _states: &[State<P>],
        _actions: &[Action<P>],
    ) -> Vec<Duration> {
        Vec::new()
    }

    /// Returns why a path is a counterexample only because of one of the protocol's restrictions. The arguments are
    /// those of [`ModelExtension::spurious`](concord_search::model::ModelExtension::spurious).
    fn spurious(
        &self,
        _cluster: &Cluster<P>,
        _property: &str,
        _states: &[State<P>],
        _actions: &[Action<P>],
        _cycle_start: Option<usize>,
    ) -> Option<String> {
        None
    }
}

impl<P: Protocol> ProtocolExtension<P> for () {}
