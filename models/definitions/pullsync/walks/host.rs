//! One machine: the core with its store and its oracles, its clients' calls, and its restarts.

use std::sync::Arc;

use concord_systems::pullsync::{
    Chunk, Input, Mode, Neighbour, Node, Output, Settings, Storage as _, Strategies,
};

use super::Cluster;
use super::action::{Call, Operation, Pick, Restart};
use super::properties::MATCHES_STORE;
use super::pulling::{Cursors, Pulling};
use super::serving::{PENDING_CANCELS, Serving};
use super::space::{BINS, FOREIGN_BATCH, Names, batches, order};
use super::store::{Access, Contents, Store};
use crate::cluster::letter;
use crate::sampled::{Violation, Witnessed, require};
use crate::shared::Shared;

/// How a node's release treats epochs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Release {
    Current,
    /// Every epoch begins at the store's cursors, even after a crash.
    TrustsCrashedStores,
    WithoutEpochs,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Host {
    pub(super) core: Node<Names>,
    pub(super) store: Store,
    pub(super) backup: Option<Shared<Contents>>,
    pub(super) serving: Serving,
    pub(super) pulling: Pulling,
    pub(super) release: Release,
    pub(super) depth: u8,
    /// Whether the store was ever lost, restored or rebuilt.
    pub(super) was_replaced: bool,
}

/// One input of a core with its results, as the oracles see it.
pub(super) struct Observed<'a> {
    pub(super) input: &'a Input<Names>,
    pub(super) outputs: &'a [Output<Names>],
    pub(super) core: &'a Node<Names>,
    pub(super) store: &'a Store,
    pub(super) has_written: bool,
    /// Whether an operation of the store has failed.
    pub(super) has_failed: bool,
}

impl Observed<'_> {
    pub(super) fn evicts(&self, address: u8) -> bool {
        matches!(self.input, Input::Evict { addresses } if addresses.contains(&address))
    }

    pub(super) fn stream(&self) -> Option<u32> {
        match *self.input {
            Input::Message { stream, .. }
            | Input::Ended { stream, .. }
            | Input::Idle { stream } => Some(stream),
            _ => None,
        }
    }
}

impl Host {
    pub(super) fn new(node: u8, max_page: usize, release: Release) -> Self {
        let contents = Shared::new(Contents::new(node));
        Host {
            core: core(node, max_page, &contents),
            store: Store {
                contents,
                synced: None,
                damage: None,
                keeps_epochs: release != Release::WithoutEpochs,
            },
            backup: None,
            serving: Serving::default(),
            pulling: Pulling::default(),
            release,
            depth: 0,
            was_replaced: false,
        }
    }

    /// Returns one of the stored chunks, of which there must be some.
    fn pick(&self, pick: Pick) -> Chunk<Names> {
        let records = &self.store.contents.records;
        let index = match pick {
            Pick::Oldest => 0,
            Pick::Middle => records.len() / 2,
            Pick::Newest => records.len() - 1,
        };
        records[index].chunk.clone()
    }
}

fn core(overlay: u8, max_page: usize, contents: &Contents) -> Node<Names> {
    let verifier = batches(contents.accepted_batches);
    Node::new(Arc::new(Settings {
        overlay,
        bins: BINS,
        max_page,
        pending_cancels: PENDING_CANCELS,
        verifier,
        strategies: Strategies::CORRECT,
    }))
}

impl Cluster {
    /// Gives a core an input, checks the results, and performs the outputs.
    pub(super) fn input(
        &mut self,
        node: u8,
        input: Input<Names>,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let host = &mut *self.hosts[usize::from(node)];
        let before = matches!(input, Input::Change { .. } | Input::Evict { .. })
            .then(|| host.pulling.clone());
        let required = host.pulling.follow(&input, &host.store);
        host.serving.follow(&input, witnessed);

        let mut outputs = Vec::new();
        let mut access = Access::new(&mut host.store, &mut self.faults);
        host.core.step(&mut access, input.clone(), &mut outputs);
        let (writes, fault) = access.finish()?;
        let has_written = !writes.is_empty();
        if has_written || fault.is_some() {
            self.futile_retries = Default::default();
        }
        if fault.is_some_and(|fault| fault.crashes) {
            witnessed.record("crashed_between_writes", has_written);
            self.restart(node, Restart::Kill);
            return Ok(());
        }

        // These failures leave the puller as it was.
        let failed = fault.map(|fault| fault.operation);
        let is_change = matches!(input, Input::Change { .. });
        let is_refused =
            failed == Some(Operation::ResetSets) || is_change && failed == Some(Operation::ReadSet);
        if let Some(before) = before.filter(|_| is_refused) {
            host.pulling = before;
        }
        let fetched = required.fetched;
        if let Some(peer) = fetched.filter(|_| fault.is_some()) {
            host.pulling.peers.insert(peer, Cursors::Unknown);
        }
        witnessed.record("several_bins_reset", fetched.is_some() && writes.len() > 2);

        let seen = Observed {
            input: &input,
            outputs: &outputs,
            core: &host.core,
            store: &host.store,
            has_written,
            has_failed: fault.is_some(),
        };
        let located = |mut violation: Violation| {
            violation.text = format!("at {}, {}", letter(node), violation.text);
            violation
        };
        required.check(writes, &seen).map_err(located)?;
        host.pulling.check(&seen, witnessed).map_err(located)?;
        host.serving.check(&seen).map_err(located)?;
        for output in outputs {
            self.follow_answer(node, &input, &output)?;
            self.perform(node, output)?;
        }
        match fetched {
            Some(peer) if fault.is_none() => self.check_seals(node, peer),
            // The core relies on its driver to report a topology until it has taken effect.
            _ if is_change && is_refused => self.input(node, input, witnessed),
            _ => Ok(()),
        }
    }

    /// Tracks the removals that a node acknowledges to its client.
    fn follow_answer(
        &mut self,
        node: u8,
        input: &Input<Names>,
        output: &Output<Names>,
    ) -> Result<(), Violation> {
        match (input, output) {
            (Input::Delete { address }, Output::Deleted(Ok(_))) => {
                self.host_mut(node).store.contents.deleted.push(*address)
            }
            (Input::Evict { addresses }, Output::Evicted(Ok(()))) => {
                let contents = &mut self.host_mut(node).store.contents;
                contents.deleted.clear();
                let are_gone = addresses
                    .iter()
                    .all(|address| contents.record(*address).is_none());
                require!(
                    MATCHES_STORE,
                    are_gone,
                    "a chunk of {addresses:?} survives its eviction"
                );
            }
            _ => {}
        }
        Ok(())
    }

    /// Reports a node's depth and connected peers to its core.
    pub(super) fn report_topology(
        &mut self,
        node: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let peers = self.nodes().filter(|peer| self.link(node, *peer).is_listed);
        let peers = peers
            .map(|peer| Neighbour {
                peer,
                order: order(node, peer),
            })
            .collect();
        self.input(
            node,
            Input::Change {
                depth: self.host(node).depth,
                peers,
            },
            witnessed,
        )
    }

    pub(super) fn call(
        &mut self,
        node: u8,
        call: Call,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let host = self.host(node);
        let put = |mode, chunks| Input::Put { mode, chunks };
        let input = match call {
            Call::Upload(count) => put(Mode::Upload, self.new_chunks(count, true, 0)),
            Call::UploadForeign => put(Mode::Upload, self.new_chunks(2, true, FOREIGN_BATCH)),
            Call::UploadInvalid => put(Mode::Upload, self.new_chunks(1, false, 0)),
            Call::UploadZero => put(
                Mode::Upload,
                vec![Chunk {
                    address: 0,
                    data: true,
                    stamp: 0,
                }],
            ),
            Call::PutLatest(mode) => put(
                mode,
                vec![
                    Chunk {
                        address: self.latest_chunk.max(1),
                        data: true,
                        stamp: 1
                    };
                    2
                ],
            ),
            Call::Restamp(pick) => {
                let old = host.pick(pick);
                put(
                    Mode::Upload,
                    vec![Chunk {
                        data: true,
                        stamp: (old.stamp + 2) % 3,
                        ..old
                    }],
                )
            }
            Call::Delete(pick) => Input::Delete {
                address: host.pick(pick).address,
            },
            Call::Evict => Input::Evict {
                addresses: vec![
                    host.pick(Pick::Middle).address,
                    host.pick(Pick::Newest).address,
                ],
            },
            Call::Mistake => {
                let address = self.latest_chunk % self.chunks + 1;
                self.call(node, Call::Upload(4), witnessed)?;
                self.call(node, Call::Snapshot, witnessed)?;
                Input::Delete { address }
            }
            Call::Close => Input::Close,
            Call::Depth(depth) => {
                self.host_mut(node).depth = depth;
                return self.report_topology(node, witnessed);
            }
            Call::Damage(pick, damage) => {
                self.host_mut(node).store.damage = Some((host.pick(pick).address, damage));
                return Ok(());
            }
            Call::Mend => {
                self.host_mut(node).store.damage = None;
                return Ok(());
            }
            Call::Snapshot => {
                self.host_mut(node).backup = Some(host.store.contents.clone());
                return Ok(());
            }
        };
        self.input(node, input, witnessed)
    }

    /// Returns the next chunks. After the last one, the first ones are uploaded again.
    fn new_chunks(&mut self, count: u8, data: bool, stamp: u8) -> Vec<Chunk<Names>> {
        let mut chunks = Vec::new();
        for _ in 0..count {
            self.latest_chunk = self.latest_chunk % self.chunks + 1;
            chunks.push(Chunk {
                address: self.latest_chunk,
                data,
                stamp,
            });
        }
        chunks
    }

    /// Replaces a node's process. Its peers have yet to notice that their connections are gone.
    pub(super) fn restart(&mut self, node: u8, restart: Restart) {
        self.drop_links(node);
        let host = &mut *self.hosts[usize::from(node)];
        let store = &mut host.store;
        let synced = store.synced.take();
        store.contents.is_closed = matches!(
            restart,
            Restart::Clean | Restart::Backup | Restart::AcceptBatch | Restart::Often
        );
        match restart {
            Restart::Clean | Restart::Kill | Restart::Often => {}
            Restart::PowerLoss => store.contents = synced.unwrap_or_else(|| store.contents.clone()),
            Restart::Upgrade => (host.release, store.keeps_epochs) = (Release::Current, true),
            Restart::Backup => host.backup = Some(store.contents.clone()),
            Restart::AcceptBatch => store.contents.accept_batch(),
            Restart::Restore => store.contents = host.backup.clone().expect("a backup was made"),
            Restart::LoseStore => store.contents = Shared::new(Contents::new(node)),
            Restart::Rebuild => {
                let intact = Vec::from_iter(
                    store
                        .contents
                        .records
                        .iter()
                        .skip(1)
                        .map(|record| record.chunk.clone()),
                );
                store.contents = Shared::new(Contents::new(node));
                Access::new(store, &mut Vec::new())
                    .put(Mode::Sync, &intact)
                    .expect("no fault is injected");
            }
        }
        host.was_replaced |= matches!(
            restart,
            Restart::Restore | Restart::LoseStore | Restart::Rebuild
        );
        let keeps_cursors =
            store.contents.is_closed || host.release != Release::Current || self.trusts_snapshots;
        store.contents.is_closed = false;
        if store.keeps_epochs {
            for _ in 0..if restart == Restart::Often {
                Restart::OFTEN
            } else {
                1
            } {
                // Real IDs are random, so these use all 64 bits and have no order.
                self.latest_epoch = self.latest_epoch.wrapping_add(0x9e37_79b9_7f4a_7c15);
                store.contents.begin_epoch(self.latest_epoch, keeps_cursors);
            }
        }
        host.core = core(node, host.core.settings().max_page, &store.contents);
        host.serving = Serving::default();
        host.pulling = Pulling::default();
    }
}
