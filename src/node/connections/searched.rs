//! Keeps the connections of a search among the history variables of the cluster model. Each move is a tick.

use concord_checker::cluster::{self, Cause, Protocol as _, Seen, State};
use concord_checker::extension::ProtocolExtension as _;
use serde::Serialize;

use super::{Conditions, Move, Streams};
use crate::clocks::{Clock, Clocks};
use crate::cluster::{Adapter, Phase, Tick};
use crate::paths::TimerId;
use crate::table::inputs;

/// The connections in a state of the search.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Traffic {
    pub(crate) streams: Streams<Stamp>,
    /// The timer to which the segments of an unfinished step will belong.
    owner: Option<TimerId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Stamp {
    /// The timer to which the segment belongs.
    owner: Option<TimerId>,
    /// The segment's clock, if the scenario has a maximum delay.
    clock: Option<Clock>,
}

impl Traffic {
    pub(crate) fn is_empty(&self) -> bool {
        self.streams.is_empty() && self.owner.is_none()
    }

    /// Returns whether some link holds at least `max` segments of a timer.
    pub(crate) fn throttles(&self, timer: &TimerId, max: u8) -> bool {
        let segments = self.streams.segments();
        let owned = segments.filter(|(.., stamp)| stamp.owner.as_ref() == Some(timer));
        let mut links: Vec<_> = owned.map(|(from, to, _)| (from, to)).collect();
        links.sort_unstable();
        let mut counts = links.chunk_by(PartialEq::eq).map(<[_]>::len);
        counts.any(|count| count >= max.into())
    }

    /// Returns the clocks of the segments in flight.
    pub(crate) fn clocks(&self) -> impl Iterator<Item = &Clock> {
        let segments = self.streams.segments();
        segments.filter_map(|(.., stamp)| stamp.clock.as_ref())
    }
}

impl Adapter {
    /// Returns the number of segments in flight.
    pub(crate) fn segment_count(&self, state: &State<Self>) -> usize {
        // Any read of the history variables makes the memoized results depend on them.
        if !self.has_connections {
            return 0;
        }
        state.ghost().traffic.streams.segments().count()
    }

    /// Returns the enabled moves that are ticks of a node.
    pub(crate) fn moves(
        &self,
        state: &State<Self>,
        node: u8,
        may_lose: bool,
        is_cut: &dyn Fn(u8, u8) -> bool,
    ) -> Vec<Move> {
        let machine = |node: u8| state.machine(node.into());
        if machine(node).is_none_or(|machine| machine.phase != Phase::Idle) {
            return Vec::new();
        }
        let conditions = Conditions {
            is_running: &|node| machine(node).is_some(),
            is_cut,
            lossy_nodes: if may_lose { self.faulty_nodes() } else { 0 },
        };
        // Only a running node has ticks, so the sender drops the segments to a node that is down.
        let is_own = |it: &Move| it.to == node || it.from == node && machine(it.to).is_none();
        let moves = state.ghost().traffic.streams.moves(&conditions);
        moves.into_iter().map(|(it, _)| it).filter(is_own).collect()
    }

    /// Updates the connections after a transition of a node. `clocks` are those before the transition.
    pub(crate) fn carry(&self, traffic: &mut Traffic, clocks: &Clocks, seen: &Seen<'_, Self>) {
        let node = seen.node as u8;
        let mut owner = traffic.owner.take();
        if let Cause::Event(cluster::Event::Tick(tick)) = seen.cause {
            match tick {
                Tick::Connection(taken) => {
                    owner = traffic.streams.take(taken).and_then(|stamp| stamp.owner);
                }
                Tick::Timer(name) | Tick::Timeout(name) if self.is_timer(tick) => {
                    owner = Some((node, name.clone()));
                }
                _ => {}
            }
        }
        if seen.after.is_some_and(|after| self.is_busy(after)) {
            traffic.owner = owner;
            return;
        }
        if let Some(step) = self.step_seen(seen) {
            // The times of a path follow each clock by its identity, so one that has just stopped is not reused.
            let all = (0..).map(|number| Clock::Segment { from: node, number });
            let mut unused = all.filter(|clock| !clocks.all().contains(clock));
            let has_max_delay = self.scenario.timing().max_delay.is_some();
            let mut stamp = |_| Stamp {
                owner: owner.clone(),
                clock: unused.next().filter(|_| has_max_delay),
            };
            let commands = &self.table.react(&step).answer.commands;
            let streams = &mut traffic.streams;
            if let Err(why) = streams.execute(node, &step.input.event, commands, &mut stamp) {
                let inputs = inputs(&step.history());
                self.table.abort(format_args!("{why}\n{inputs}"));
            }
        }
        if seen.after.is_none() {
            traffic.streams.crash(node);
        }
    }
}
