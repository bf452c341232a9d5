//! The block peer of the state-transfer models: a node that speaks only the block protocol, and so runs the reference
//! core. It is connected to node `a`.

use std::convert::Infallible;
use std::sync::Arc;

use concord_systems::counter::{DataKey, Direction, Input, Output, Space as _, State};
use concord_systems::machine::Machine as _;
use concord_systems::merkle::driver::drive;
use concord_systems::merkle::value::decode;
use concord_systems::merkle::{self, Disk, Fetched, Store};
use serde::{Deserialize, Serialize};

use super::host::{Host, Ids, address, counter, generation};

pub(crate) const NAME: &str = "old";

/// An end of the connection between node `a` and the block peer.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum End {
    New,
    Old,
}

/// A step of the block exchange between node `a` and the block peer, at one end of their connection.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Exchange {
    /// This end receives the other end's DAG heads.
    Announce,
    /// This end's pending request for a block completes.
    Fetch,
    Repair,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(crate) struct BlockPeer {
    pub(crate) core: State<Ids>,
    pub(crate) is_connected: bool,
    /// Whether the peer fetched a block of its own generation. A real node that resumes its generation then stops.
    pub(super) has_stopped: bool,
}

impl BlockPeer {
    /// Returns a peer with an empty disk and the generation `life`.
    pub(crate) fn new(life: u8) -> Self {
        Self {
            core: State::new(NAME.into(), generation(life), Disk::default()),
            is_connected: false,
            has_stopped: false,
        }
    }

    pub(super) fn sum(&self) -> u64 {
        let entries = self.core.store().disk().entries.iter();
        let counters = entries.filter(|(key, _)| Ids::counter_of(key).is_some());
        counters.map(|(_, entry)| decode(&entry.value)).sum()
    }

    pub(super) fn count(&mut self, key: u8, amount: u64) {
        self.add(counter(key), amount);
    }

    /// Adds `amount` to the peer's own sub-counter with a raw write, because an increment can only add one.
    pub(crate) fn add(&mut self, (direction, key): (Direction, DataKey), amount: u64) {
        let key = Ids::full(direction, &key, self.core.node(), &self.core.generation());
        let entry = self.core.store().disk().entries.get(&key);
        let value = Ids::encode(entry.map_or(0, |entry| decode(&entry.value)) + amount);
        self.step(Input::RawPut {
            call: 0,
            key,
            value,
        });
    }

    pub(crate) fn step(&mut self, input: Input<Ids>) {
        let answer = |output: Output<Ids>| Ok::<_, Infallible>(output.answer(true));
        let Ok(()) = drive(&mut self.core, input, |block| Some(address(block)), answer);
    }

    /// Returns the Merkle store at `end` of the connection, followed by the store at the opposite end.
    fn stores<'a>(&'a self, host: &'a Host, end: End) -> [&'a Store<Ids>; 2] {
        match end {
            End::New => [host.replica.blocks(), self.core.store()],
            End::Old => [self.core.store(), host.replica.blocks()],
        }
    }

    pub(super) fn is_enabled(&self, host: &Host, end: End, exchange: Exchange) -> bool {
        let [ours, theirs] = self.stores(host, end);
        let is_ready = self.is_connected && !ours.is_exchanging();
        let is_new = |head| !ours.disk().processed.contains(head);
        match exchange {
            Exchange::Announce => is_ready && theirs.disk().heads.keys().any(is_new),
            Exchange::Fetch => ours.fetching().is_some(),
            Exchange::Repair => is_ready && ours.needs_repair(),
        }
    }

    /// Returns whether the node has merged every block of this peer. The model assumes that withheld entries do not
    /// time out earlier.
    pub(super) fn is_merged_by(&self, host: &Host) -> bool {
        let [ours, theirs] = self.stores(host, End::New);
        let mut blocks = theirs.disk().processed.keys();
        !ours.is_exchanging() && blocks.all(|block| ours.disk().processed.contains(block))
    }

    pub(super) fn exchange(&mut self, host: &mut Host, end: End, exchange: Exchange) {
        let [ours, theirs] = self.stores(host, end);
        let inputs = match (exchange, ours.fetching()) {
            (Exchange::Fetch, Some(address)) => {
                let block = theirs
                    .disk()
                    .blocks
                    .get(&address)
                    .filter(|_| self.is_connected);
                let outcome = block.map_or(Fetched::Unavailable, |block| {
                    Fetched::Block(Arc::clone(block))
                });
                let is_own =
                    end == End::Old && block.is_some_and(|block| self.core.writes(&block.key));
                let is_unknown = block.is_none() && self.is_connected && end == End::Old;
                if is_unknown && host.replica.exports_for_unknown_block() {
                    host.export(usize::MAX);
                }
                self.has_stopped |= is_own;
                vec![merkle::Input::Fetched { address, outcome }]
            }
            (Exchange::Announce, _) => vec![merkle::Input::Announced(
                theirs.disk().heads.keys().copied().collect(),
            )],
            _ if end == End::New => host.replica.repair_inputs().into(),
            _ => vec![merkle::Input::Repair],
        };
        for input in inputs {
            if end == End::Old {
                self.step(Input::Store(input));
                continue;
            }
            let mut outputs = Vec::new();
            host.replica.blocks_mut().step(input, &mut outputs);
            let writes = outputs.into_iter().filter_map(|output| match output {
                merkle::Output::Write(write) => Some(write),
                _ => None,
            });
            let Ok(update) = host
                .replica
                .merge_blocks(writes.collect(), &host.disk.table, address);
            host.apply(&update);
        }
    }
}
