//! The block log of a node, and its exchange with a peer that runs the reference core (CTR-26 to CTR-29).

use std::cell::LazyCell;
use std::sync::Arc;

use concord_systems::counter::transfer::{Retention, Version};
use concord_systems::counter::{self, DataKey};
use concord_systems::machine::Machine as _;
use concord_systems::merkle::value::decode;
use concord_systems::merkle::{Disk, Fetched, Input, Output, Store, Write};

use super::Cluster;
use super::action::{Action, BlockStep};
use super::deployment::{BLOCK_PEER, Deployment, Feature, NAMES, Topology};
use super::node::{Node, delta};
use super::properties::{Outcome, ensure};
use super::reference::{DIRECTIONS, StoreKey, Versions};
use super::storage::Events;
use crate::counter::node::block_peer::{BlockPeer, End, Exchange};
use crate::counter::node::host::{Ids, address};
use crate::rounds::Rounds;
use crate::shared::Shared;

/// The number of the connection with the block peer. The others count from 1.
const CONNECTION: u64 = 0;

/// The number of fetches after which an exchange must have ended. No walk writes as many blocks.
const MAX_FETCHES: usize = 100_000;

impl Node {
    pub(super) fn keeps_blocks(&self) -> bool {
        let Deployment {
            feature,
            topology,
            scale,
            ..
        } = self.deployment;
        // One of the deployments with a block peer combines both reasons to keep blocks.
        let has_both = (feature, topology, scale) == (Feature::BlockPeer, Topology::Chain, 3);
        self.index == 0 && (feature == Feature::KeepBlocks || has_both)
    }

    pub(super) fn has_block_peer(&self) -> bool {
        self.is_running
            && self
                .sessions
                .iter()
                .any(|session| session.peer == BLOCK_PEER)
    }

    /// Checks the prune, the export and the announcement of the last call, if it had any.
    pub(super) fn observe_blocks(&mut self) -> Outcome {
        let name = self.name();
        let Events {
            has_pruned,
            export,
            announced,
        } = std::mem::take(&mut self.storage.store.running.events);
        let is_needed =
            self.keeps_blocks() || self.has_block_peer() || self.replica.blocks().is_exchanging();
        ensure!(
            BLOCKS_FOLLOW_RETENTION,
            !(has_pruned && self.is_running && is_needed),
            "{name} prunes blocks that are in use"
        );
        let stored = self.storage.store.database.blocks.clone();
        let earlier = if has_pruned { 0 } else { self.height };
        self.height = stored.heads.values().copied().max().unwrap_or(0);
        ensure!(
            BLOCKS_FOLLOW_RETENTION,
            announced.is_none_or(|head| stored.blocks.contains(&head) && self.height >= earlier),
            "{name} announces a head that it has not stored, or that is below {earlier}"
        );
        let Some((nonce, before)) = export else {
            return Ok(());
        };
        self.owes_export = false;
        let mut blocks = stored.blocks.values();
        ensure!(
            BLOCKS_FOLLOW_RETENTION,
            blocks.any(|block| *block.value == nonce.to_be_bytes()),
            "the export of {name} begins with no unique block"
        );
        self.check_export(&before)?;
        self.check_blocks(&self.committed)
    }

    /// Checks that a log that is on has a block for each of these entries, or withholds it until a timeout.
    pub(super) fn check_blocks(&self, entries: &Versions) -> Outcome {
        if !self.replica.is_logging() {
            return Ok(());
        }
        let name = self.name();
        let stored = &self.storage.store.database.blocks;
        let may_log = matches!(
            self.deployment.feature,
            Feature::KeepBlocks | Feature::BlockPeer
        );
        ensure!(
            BLOCKS_FOLLOW_RETENTION,
            may_log || stored.blocks.is_empty(),
            "{name} stores blocks that nobody needs"
        );
        ensure!(
            BLOCKS_FOLLOW_RETENTION,
            stored.heads == self.replica.blocks().disk().heads
                && stored.processed == self.replica.blocks().disk().processed,
            "{name} has heads or marks that it has not stored"
        );
        let released = LazyCell::new(|| {
            let mut replica = self.replica.clone();
            replica.age_withheld(0, address);
            replica
        });
        for (key, version) in entries.iter_from("") {
            let may_use_blocks = |peer| {
                peer == BLOCK_PEER || self.sessions.iter().all(|session| session.peer != peer)
            };
            let writer = StoreKey::parse(key).node;
            let may_withhold = self
                .required()
                .any(|peer| NAMES[peer] == writer && may_use_blocks(peer));
            let has_block = |disk: &Disk<Ids>| {
                disk.blocks.values().any(|block| {
                    block.height == version.priority
                        && *block.key == *key
                        && decode(&block.value) == version.total
                })
            };
            let is_covered =
                has_block(stored) || (may_withhold && has_block(released.blocks().disk()));
            ensure!(
                BLOCKS_FOLLOW_RETENTION,
                is_covered,
                "{name} has no block for {key}={version:?}"
            );
        }
        Ok(())
    }

    fn repair_inputs(&self) -> Outcome<Vec<Input<Ids>>> {
        let inputs = self.replica.repair_inputs();
        let Disk {
            blocks, processed, ..
        } = &*self.storage.store.database.blocks;
        for block in processed.keys().filter_map(|address| blocks.get(address)) {
            for parent in block
                .parents
                .iter()
                .filter(|parent| !processed.contains(parent))
            {
                let is_requested =
                    matches!(&inputs[0], Input::Announced(missing) if missing.contains(parent));
                ensure!(
                    BLOCKS_FOLLOW_RETENTION,
                    is_requested,
                    "a does not request a missing parent of {}",
                    block.key
                );
            }
        }
        Ok(inputs.into())
    }

    fn step_blocks(&mut self, input: Input<Ids>) -> Outcome {
        let mut outputs = Vec::new();
        self.replica.blocks_mut().step(input, &mut outputs);
        let mut writes = Vec::new();
        let mut merged = Versions::default();
        for output in outputs {
            let Output::Write(write) = output else {
                continue;
            };
            if let Write::Entry(key, entry) = &write
                && key.starts_with("/STATS/")
            {
                merged.0.insert(Arc::clone(key), Version::of(entry));
            }
            writes.push(write);
        }
        self.oracle.merge(&delta(&merged.iter_from("").collect()));
        let newer = merged.beyond(&self.committed);
        let changed = self.merge_blocks(writes)?;
        self.observe_merge(&changed, &newer)?;
        // An older block must not end the withholding of a newer version.
        merged.0.retain(|key, version| {
            *version = self.committed.get(key);
            true
        });
        self.check_blocks(&merged)
    }
}

impl Cluster {
    pub(super) fn block_peer_entries(&self) -> Versions {
        let mut entries = Versions::default();
        for (key, entry) in self.block_peer.core.store().disk().entries.iter() {
            if key.starts_with("/STATS/") {
                entries.0.insert(Arc::clone(key), Version::of(entry));
            }
        }
        entries
    }

    /// Returns the Merkle store at `end` of the connection, and then the opposite one.
    fn stores(&self, end: End) -> [&Store<Ids>; 2] {
        let mut stores = [self.nodes[0].replica.blocks(), self.block_peer.core.store()];
        stores.rotate_left(end as usize);
        stores
    }

    fn may_exchange(&self, end: End, exchange: Exchange) -> bool {
        let [ours, theirs] = self.stores(end);
        let is_ready = self.nodes[0].has_block_peer() && !ours.is_exchanging();
        let is_new = |head| !ours.disk().processed.contains(head);
        match exchange {
            Exchange::Announce => is_ready && theirs.disk().heads.keys().any(is_new),
            Exchange::Fetch => {
                ours.fetching().is_some() && (end == End::Old || self.nodes[0].is_running)
            }
            Exchange::Repair => is_ready && ours.needs_repair(),
        }
    }

    pub(super) fn block_actions(&self, actions: &mut Vec<Action>) {
        let mut offer =
            |is_enabled: bool, step| actions.extend(is_enabled.then_some(Action::Blocks(step)));
        let is_connected = self.nodes[0].has_block_peer();
        offer(
            self.nodes[0].is_running && !is_connected,
            BlockStep::Connect,
        );
        offer(is_connected, BlockStep::Break);
        offer(
            self.block_peer.core.generation().0[15] < u8::MAX,
            BlockStep::LoseData,
        );
        for direction in DIRECTIONS {
            offer(true, BlockStep::Count(direction));
        }
        for end in [End::New, End::Old] {
            for exchange in [Exchange::Announce, Exchange::Fetch, Exchange::Repair] {
                offer(
                    self.may_exchange(end, exchange),
                    BlockStep::Exchange(end, exchange),
                );
            }
        }
    }

    pub(super) fn step_blocks(&mut self, step: BlockStep) -> Outcome {
        let node = &mut self.nodes[0];
        match step {
            BlockStep::Connect => {
                node.open_session(CONNECTION, BLOCK_PEER, 0)?;
                node.replica.block_peer_connected();
                node.owes_export = true;
                node.keep_blocks(Retention::ForPeers)?;
                node.observe()?;
                let is_ready = node.replica.is_logging()
                    && node.replica.exports_for_unknown_block() == node.owes_export;
                ensure!(
                    BLOCKS_FOLLOW_RETENTION,
                    is_ready,
                    "a must log, and be ready to export once, on each connection"
                );
            }
            BlockStep::Break => node.close_session(CONNECTION, BLOCK_PEER),
            BlockStep::LoseData => {
                node.close_session(CONNECTION, BLOCK_PEER);
                self.block_peer =
                    Shared::new(BlockPeer::new(self.block_peer.core.generation().0[15] + 1));
            }
            BlockStep::Count(direction) => self.block_peer.add((direction, DataKey::new("k")), 1),
            BlockStep::Exchange(end, exchange) => self.exchange(end, exchange)?,
        }
        self.nodes[0].check_dag()?;
        self.note_change(0)
    }

    fn exchange(&mut self, end: End, exchange: Exchange) -> Outcome {
        let [ours, theirs] = self.stores(end);
        let is_connected = self.nodes[0].has_block_peer();
        let inputs = match exchange {
            Exchange::Announce => vec![Input::Announced(
                theirs.disk().heads.keys().copied().collect(),
            )],
            Exchange::Repair if end == End::New => self.nodes[0].repair_inputs()?,
            Exchange::Repair => vec![Input::Repair],
            Exchange::Fetch => {
                let address = ours.fetching().expect("a fetch is pending");
                let block = theirs
                    .disk()
                    .blocks
                    .get(&address)
                    .filter(|_| is_connected)
                    .cloned();
                if end == End::Old && is_connected {
                    if let Some(block) = &block {
                        ensure!(
                            BLOCK_PEER_RUNS,
                            !self.block_peer.core.writes(&block.key),
                            "old fetches a block for its own {}",
                            block.key
                        );
                    } else if self.nodes[0].replica.exports_for_unknown_block() {
                        self.nodes[0].export()?;
                        self.nodes[0].observe()?;
                    }
                }
                if end == End::New && block.is_none() {
                    self.nodes[0].has_failed_fetch = true;
                }
                let outcome = block.map_or(Fetched::Unavailable, Fetched::Block);
                vec![Input::Fetched { address, outcome }]
            }
        };
        for input in inputs {
            match end {
                End::New => self.nodes[0].step_blocks(input)?,
                End::Old => self.block_peer.step(counter::Input::Store(input)),
            }
        }
        Ok(())
    }

    /// Runs one period of the timers at both ends: announcements, repairs, and the aging of withheld entries.
    pub(super) fn run_block_timers(&mut self) -> Outcome {
        for end in [End::Old, End::New] {
            for exchange in [Exchange::Fetch, Exchange::Announce, Exchange::Repair] {
                if self.may_exchange(end, exchange) {
                    self.exchange(end, exchange)?;
                }
                let mut fetches = Rounds::at_most(MAX_FETCHES, "an exchange of blocks");
                while self.may_exchange(end, Exchange::Fetch) {
                    fetches.count();
                    self.exchange(end, Exchange::Fetch)?;
                }
            }
        }
        let node = &mut *self.nodes[0];
        node.session(CONNECTION).depth = Some(u8::MAX);
        node.replica
            .set_depth(NAMES[BLOCK_PEER], CONNECTION, Some(u8::MAX));
        node.age_withheld(1)?;
        node.observe()?;
        self.nodes[0].check_dag()?;
        self.note_change(0)
    }
}
