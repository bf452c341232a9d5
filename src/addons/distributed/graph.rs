//! One process's partition of the state graph, and message passing along its edges.

use std::collections::VecDeque;

use concord_search::edges::{Edges, Row};
use concord_search::limits::Clock;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{EarlyExit, Process};

/// The maximum number of states that send messages per exchange, which bounds the messages in flight.
const WAVE: usize = 1 << 15;

/// This process's partition of the state graph. A state has a global id, and a local index (its *place*) in the process
/// that stores it (its *home*).
pub(super) struct Graph<'a> {
    pub(super) process: &'a Process,
    pub(super) edges: &'a Edges,
    pub(super) clock: &'a Clock<'a>,
}

/// Outgoing messages to states, grouped by the process that stores each state.
pub(super) struct Outbox<'a, M> {
    process: &'a Process,
    lists: Vec<Vec<(u32, M)>>,
}

impl<M> Outbox<'_, M> {
    pub(super) fn send(&mut self, state: u32, message: M) {
        self.lists[self.process.home(state)].push((state, message));
    }
}

impl Graph<'_> {
    pub(super) fn places(&self) -> usize {
        self.edges.rows() as usize
    }

    pub(super) fn id(&self, place: usize) -> u32 {
        (place * self.process.count + self.process.index) as u32
    }

    /// Returns a state's index in this partition, or `None` if another process stores the state.
    pub(super) fn place(&self, state: u32) -> Option<usize> {
        (self.process.home(state) == self.process.index)
            .then(|| state as usize / self.process.count)
    }

    pub(super) fn row(&self, place: usize) -> Row<'_> {
        self.edges.row(place as u32)
    }

    /// Propagates messages until no process has any left. The states at the local indices `active` send first, then
    /// each state for which `receive` returns true. Both closures operate on `values`.
    pub(super) fn flood<V, M: Serialize + DeserializeOwned>(
        &self,
        values: &mut V,
        active: impl IntoIterator<Item = usize>,
        send: impl Fn(&mut V, usize, &mut Outbox<'_, M>),
        receive: impl Fn(&mut V, usize, M) -> bool,
    ) -> Result<(), EarlyExit> {
        let (mut active, mut woken) = (active.into_iter().fuse(), VecDeque::new());
        loop {
            let mut outbox = Outbox {
                process: self.process,
                lists: self.process.lists(),
            };
            let senders = active
                .by_ref()
                .chain(std::iter::from_fn(|| woken.pop_front()));
            let mut is_busy = false;
            for place in senders.take(WAVE) {
                send(values, place, &mut outbox);
                is_busy = true;
            }
            let stop = self.clock.stop_growing();
            let sent: Vec<_> = outbox
                .lists
                .into_iter()
                .map(|list| (list, is_busy, stop))
                .collect();
            for (list, is_sender_busy, stop) in self.process.exchange(&sent)? {
                stop.map_or(Ok(()), |stop| Err(EarlyExit::Limit(stop)))?;
                is_busy |= is_sender_busy;
                for (state, message) in list {
                    let place = state as usize / self.process.count;
                    if receive(values, place, message) {
                        woken.push_back(place);
                    }
                }
            }
            if !is_busy {
                return Ok(());
            }
        }
    }
}
