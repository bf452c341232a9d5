//! One machine: the core with its store and its oracles, and its clients' calls.

use std::sync::Arc;

use concord_systems::pullsync::process::repair::Unsearched;
use concord_systems::pullsync::process::topology::Topology;
use concord_systems::pullsync::{
    Annex, Chunk, Input, Mode, Node, Output, Running, Settings, Strategies,
};

use super::Cluster;
use super::action::{Call, Operation, Pick, Publication, Restart};
use super::network::{Connection, other_end};
use super::properties::{MATCHES_STORE, ONLY_VALID_STORED, UPLOADS_KEPT};
use super::pulling::{Cursors, Pulling};
use super::serving::{PENDING_CANCELS, Serving};
use super::space::{
    BINS, CORRUPT, FOREIGN_BATCH, INVALID, Names, PAYLOAD, PAYLOADS, USUAL_BATCHES, batch, batches,
    serial, stamp_of,
};
use super::store::{Access, Store, Write};
use super::streams::Streams;
use super::tables::Contents;
use crate::cluster::letter;
use crate::sampled::{Violation, Witnessed, require};
use crate::shared::Shared;

/// A node's release, by what it lacks. Each one also lacks the features of those above it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Release {
    Current,
    /// The core neither merges versions nor defers offers.
    WithoutVersions,
    /// Every epoch begins at the store's cursors, even after a crash.
    TrustsCrashedStores,
    WithoutEpochs,
}

impl Release {
    pub(super) fn detects_crashed_stores(self) -> bool {
        matches!(self, Release::Current | Release::WithoutVersions)
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Host {
    pub(super) core: Node<Names>,
    pub(super) topology: Topology<Names, Connection>,
    pub(super) unsearched: Unsearched<u8>,
    pub(super) store: Store,
    pub(super) streams: Streams,
    pub(super) backup: Option<Shared<Contents>>,
    pub(super) serving: Serving,
    pub(super) pulling: Pulling,
    pub(super) release: Release,
    /// The number of processes so far.
    pub(super) life: u32,
    /// Whether the process has configured peers, which are those that were reachable at its start.
    pub(super) has_peers: bool,
    /// The configured peers at which no search has ended.
    pub(super) awaited: Vec<u8>,
    /// Whether the store was ever lost, restored or rebuilt.
    pub(super) was_replaced: bool,
    pub(super) was_upgraded: bool,
}

/// One input of a core with its results, as the oracles see it.
pub(super) struct Observed<'a> {
    pub(super) input: &'a Input<Names>,
    pub(super) outputs: &'a [Output<Names>],
    pub(super) core: &'a Node<Names>,
    pub(super) store: &'a Store,
    pub(super) release: Release,
    pub(super) has_written: bool,
    /// The chunks of all puts but the first.
    rewritten: Vec<u8>,
    /// Whether an operation of the store has failed.
    pub(super) has_failed: bool,
}

impl Observed<'_> {
    pub(super) fn evicts(&self, address: u8) -> bool {
        matches!(self.input, Input::Evict { addresses } if addresses.contains(&address))
    }

    /// Returns whether the input may have removed a chunk's entry after an earlier write had completed a page.
    pub(super) fn removes(&self, address: u8) -> bool {
        self.evicts(address) || self.rewritten.contains(&address)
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
        let store = Store {
            overlay: node,
            contents: Shared::default(),
            synced: None,
            damage: None,
            keeps_epochs: release != Release::WithoutEpochs,
            has_versions: release == Release::Current,
            accepted_batches: USUAL_BATCHES,
        };
        Host {
            core: core(&store, max_page),
            topology: Topology::new(node, 0),
            unsearched: Unsearched::default(),
            store,
            streams: Streams::default(),
            backup: None,
            serving: Serving::default(),
            pulling: Pulling::default(),
            release,
            life: 0,
            has_peers: false,
            awaited: Vec::new(),
            was_replaced: false,
            was_upgraded: false,
        }
    }

    /// Returns one of the stored chunks, of which there must be some.
    fn pick(&self, pick: Pick) -> Chunk<Names> {
        let chunks = &self.store.contents.chunks;
        let index = match pick {
            Pick::Oldest => 0,
            Pick::Middle => chunks.len() / 2,
            Pick::Newest => chunks.len() - 1,
        };
        chunks[index].clone()
    }

    /// Returns another payload for one of the stored chunks.
    fn republished(&self, pick: Pick, publication: Publication) -> Chunk<Names> {
        let old = self.pick(pick);
        let serial = self.store.contents.summary(&old).serial();
        let stamp = match publication {
            Publication::Newer => stamp_of(batch(old.stamp), serial + 1),
            Publication::Tied => stamp_of(batch(old.stamp), serial),
            Publication::Foreign => stamp_of(FOREIGN_BATCH, serial + 1),
        };
        let data = (old.data & !CORRUPT) % PAYLOADS + 1;
        Chunk { data, stamp, ..old }
    }

    /// Checks that the store holds an upload that the node has acknowledged.
    fn check_upload(&self, chunk: &Chunk<Names>) -> Result<(), Violation> {
        // A real store fails after a damaged read, and acknowledges nothing.
        let is_damaged = (self.store.damage).is_some_and(|(address, _)| address == chunk.address);
        if self.release != Release::Current || is_damaged {
            return Ok(());
        }
        let held = self.store.contents.indexed_version(chunk.address);
        let batch = batch(chunk.stamp);
        require!(
            UPLOADS_KEPT,
            held.is_some_and(|held| held.data == chunk.data
                && held.serials[usize::from(batch)] >= Some(serial(chunk.stamp))),
            "batch {batch} has paid for payload {} of chunk {}, but the store holds {}",
            chunk.data,
            chunk.address,
            held.map_or("nothing".to_owned(), |held| held.to_string())
        );
        Ok(())
    }
}

pub(super) fn core(store: &Store, max_page: usize) -> Node<Names> {
    let settings = Settings {
        overlay: store.overlay,
        bins: BINS,
        max_page,
        pending_cancels: PENDING_CANCELS,
        verifier: batches(store.accepted_batches),
        strategies: Strategies::CORRECT,
    };
    if store.has_versions {
        Node::with_versions(settings)
    } else {
        Node::new(Arc::new(settings))
    }
}

impl Cluster {
    /// Gives a core an input without an annex.
    pub(super) fn input(
        &mut self,
        node: u8,
        input: Input<Names>,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        self.input_with(node, input, Annex::default(), witnessed)
    }

    /// Gives a core an input, checks the results, and performs the outputs.
    pub(super) fn input_with(
        &mut self,
        node: u8,
        input: Input<Names>,
        annex: Annex<Names>,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let host = &mut *self.hosts[usize::from(node)];
        let before = matches!(input, Input::Change { .. } | Input::Evict { .. })
            .then(|| host.pulling.clone());
        let old_store = host.store.clone();
        host.serving.follow(&input, witnessed);
        let abandoned = host.streams.follow(&input);
        let fetching = match input {
            Input::Message { stream, .. } => {
                (host.core.fetches()).find_map(|(fetch, peer)| (*fetch == stream).then_some(*peer))
            }
            _ => None,
        };

        let mut outputs = Vec::new();
        let mut access = Access::new(&mut host.store, &mut self.faults);
        host.core
            .step_with(&mut access, input.clone(), annex.clone(), &mut outputs);
        let (writes, fault) = access.finish()?;
        let (outputs, annexes): (Vec<_>, Vec<_>) = outputs.into_iter().unzip();
        let required = host
            .pulling
            .follow(&input, &annex.stamps, &outputs, &old_store);
        let has_written = !writes.is_empty();
        if has_written || fault.is_some() {
            self.futile_retries = Default::default();
        }
        if fault.is_some_and(|fault| fault.crashes) {
            witnessed.record("crashed_between_writes", has_written);
            return self.restart(node, Restart::Kill);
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

        let puts = writes.iter().filter_map(|write| match write {
            Write::Put(_, chunks) => Some(chunks),
            _ => None,
        });
        let seen = Observed {
            input: &input,
            outputs: &outputs,
            core: &host.core,
            store: &host.store,
            release: host.release,
            has_written,
            rewritten: puts
                .clone()
                .skip(1)
                .flatten()
                .map(|chunk| chunk.address)
                .collect(),
            has_failed: fault.is_some(),
        };
        let located = |mut violation: Violation| {
            violation.text = format!("at {}, {}", letter(node), violation.text);
            violation
        };
        host.streams.check(&seen).map_err(located)?;
        if !matches!(input, Input::Put { .. }) {
            for chunks in puts {
                check_pulled(chunks, &old_store, &host.store, witnessed).map_err(located)?;
            }
        }
        if let Input::Idle { stream } = input {
            let has_given_up = |(own, running): (&u32, &Running<Names>)| {
                *own == stream && running.exchange.is_delivering()
            };
            witnessed.record(
                "deferred_then_fetched",
                host.core.exchanges().any(has_given_up),
            );
        }
        let has_cursors = |peer: &u8| {
            let mut tracked = host.core.puller().tracked();
            tracked.any(|(name, cursors)| name == peer && cursors.is_some())
        };
        // The sets that the node relies on from now on, and the stream to the process that they describe.
        let trusted = match (fetching.filter(has_cursors), writes.last()) {
            (Some(peer), _) => Some((peer, 0..BINS)),
            (_, Some(&Write::Seal { peer, bin, .. })) => Some((peer, bin..bin + 1)),
            _ => None,
        };
        let trusted = trusted.zip(seen.stream());

        required.check(writes, &seen).map_err(located)?;
        host.pulling.check(&seen, witnessed).map_err(located)?;
        host.serving.check(&seen).map_err(located)?;
        for (output, annex) in outputs.into_iter().zip(annexes) {
            self.follow_answer(node, &input, &output)?;
            self.perform_with(node, output, annex)?;
        }
        // The shell drops these streams, which resets those whose connection is still up.
        for stream in abandoned {
            self.perform(node, Output::Reset { stream })?;
        }
        // A deferred offer may be sealed after its process has ended. The next cursors then trigger this check.
        if let Some(((name, bins), stream)) = trusted.filter(|(_, on)| self.is_carried(*on)) {
            self.check_seals(node, name, other_end(stream, node), bins)?;
        }
        // The core relies on its driver to report a topology until it has taken effect. Each repetition uses up a fault.
        if is_change && fault.is_some() {
            self.input(node, input, witnessed)?;
        }
        Ok(())
    }

    /// Follows the uploads and the removals that a node acknowledges to its client.
    fn follow_answer(
        &mut self,
        node: u8,
        input: &Input<Names>,
        output: &Output<Names>,
    ) -> Result<(), Violation> {
        match (input, output) {
            (
                Input::Put {
                    mode: Mode::Upload,
                    chunks,
                },
                Output::Placed(Ok(_)),
            ) => {
                let host = self.host(node);
                chunks
                    .iter()
                    .try_for_each(|chunk| host.check_upload(chunk))?;
            }
            (Input::Delete { address }, Output::Deleted(Ok(_))) => {
                let history = &mut self.host_mut(node).store.contents.history;
                history.deleted.push(*address);
                history.ever_deleted.insert(*address, ());
            }
            (Input::Evict { addresses }, Output::Evicted(Ok(()))) => {
                let contents = &mut self.host_mut(node).store.contents;
                contents.history.deleted.clear();
                let are_gone = addresses
                    .iter()
                    .all(|address| contents.chunk(*address).is_none());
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

    /// Changes a node's topology, and passes the resulting inputs to its core.
    pub(super) fn update(
        &mut self,
        node: u8,
        witnessed: &mut Witnessed,
        change: impl FnOnce(&mut Topology<Names, Connection>) -> Vec<Input<Names>>,
    ) -> Result<(), Violation> {
        let life = self.host(node).life;
        for input in change(&mut self.host_mut(node).topology) {
            // An input may crash the node.
            if self.host(node).life == life {
                self.input(node, input, witnessed)?;
            }
        }
        Ok(())
    }

    pub(super) fn retry(&mut self, node: u8, witnessed: &mut Witnessed) -> Result<(), Violation> {
        self.update(node, witnessed, |topology| vec![topology.change()])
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
            Call::Upload(count) => put(Mode::Upload, self.new_chunks(count, PAYLOAD, 0)),
            Call::UploadForeign => put(Mode::Upload, self.new_chunks(2, PAYLOAD, FOREIGN_BATCH)),
            Call::UploadInvalid => put(Mode::Upload, self.new_chunks(1, PAYLOAD | INVALID, 0)),
            Call::UploadZero => put(
                Mode::Upload,
                vec![Chunk {
                    address: 0,
                    data: PAYLOAD,
                    stamp: 0,
                }],
            ),
            Call::PutLatest(mode) => put(
                mode,
                vec![
                    Chunk {
                        address: self.latest_chunk.max(1),
                        data: PAYLOAD,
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
                        data: old.data & !CORRUPT,
                        stamp: stamp_of((batch(old.stamp) + 2) % 3, serial(old.stamp)),
                        ..old
                    }],
                )
            }
            Call::UploadPaidTwice => {
                let mut chunks = self.new_chunks(1, PAYLOAD, 0);
                let stamp = FOREIGN_BATCH;
                chunks.push(Chunk { stamp, ..chunks[0] });
                put(Mode::Upload, chunks)
            }
            Call::Republish(pick, publication) => {
                put(Mode::Upload, vec![host.republished(pick, publication)])
            }
            Call::Revert(pick) => {
                let address = host.pick(pick).address;
                self.input(node, Input::Delete { address }, witnessed)?;
                let first = Chunk {
                    address,
                    data: PAYLOAD,
                    stamp: 0,
                };
                put(Mode::Upload, vec![first])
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
                self.excuse_searches();
                return self.update(node, witnessed, |topology| vec![topology.set_depth(depth)]);
            }
            Call::Damage(pick, damage) => {
                self.host_mut(node).store.damage = Some((host.pick(pick).address, damage));
                self.excuse_searches();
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
    fn new_chunks(&mut self, count: u8, data: u8, stamp: u8) -> Vec<Chunk<Names>> {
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
}

/// Checks the chunks of a put that does not come from a client.
fn check_pulled(
    chunks: &[Chunk<Names>],
    before: &Store,
    after: &Store,
    witnessed: &mut Witnessed,
) -> Result<(), Violation> {
    require!(
        ONLY_VALID_STORED,
        before.admits_all(chunks),
        "the puller stores {chunks:?}"
    );
    let is_replaced = |chunk: &Chunk<Names>| {
        let [old, new] = [before, after].map(|store| store.contents.indexed_version(chunk.address));
        old.zip(new).is_some_and(|(old, new)| old.data != new.data)
    };
    witnessed.record("payload_replaced", chunks.iter().any(is_replaced));
    Ok(())
}
