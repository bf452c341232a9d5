//! One machine: a process with its store and its oracles, and its clients' calls.

use std::num::NonZeroU64;
use std::ops::Range;

use concord_checker::cluster::letter;
use concord_model_harness::shared::Shared;
use concord_model_harness::story;
use concord_model_harness::world::{Violation, Witnessed, require};
use concord_pullsync::error::{ExchangeError, Reason, SealError};
use concord_pullsync::message::Failure;
use concord_pullsync::node::Running;
use concord_pullsync::process::{self, Options};
use concord_pullsync::puller::seal;
use concord_pullsync::{Chunk, Input, Message, Mode, Node, Output, Process, Settings, StoreError};
use concord_search::model::MarkKind;

use super::Cluster;
use super::action::{Call, Operation, Pick, Publication, Restart, Series};
use super::drawing::{event, tell_struck};
use super::eviction::{Answered, check_uploads_stay};
use super::exchange::is_postponement;
use super::network::{host_of, opener, other_end};
use super::properties::{DELETED_STAYS_DELETED, EXCHANGE_OUTCOME, ONLY_VALID_STORED, UPLOADS_KEPT};
use super::pulling::{Cursors, Pulling};
use super::serving::{PENDING_CANCELS, Serving};
use super::space::{
    BINS, CORRUPT, FOREIGN_BATCH, INVALID, Names, PAYLOAD, PAYLOADS, USUAL_BATCHES, batch, batches,
    serial, stamp_of, unpadded,
};
use super::store::{Access, Store, Write};
use super::streams::Streams;
use super::tables::Contents;
use super::versions::{Summary, undeleted};
use super::view::Clients;
use super::wording::show_versions;
use crate::names;

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Host {
    pub(super) process: Process<Names>,
    pub(super) store: Store,
    pub(super) streams: Streams,
    pub(super) backup: Option<Shared<Contents>>,
    pub(super) serving: Serving,
    pub(super) pulling: Pulling,
    pub(super) eviction: Option<Answered>,
    /// Whether the machine is down. Its next process exists already, but gets no input before it is up.
    pub(super) is_down: bool,
    pub(super) is_dead: bool,
    /// Whether the node sends neither epochs nor fingerprints, like upstream's.
    pub(super) is_downgraded: bool,
    pub(super) clients: Shared<Clients>,
    /// The number of processes so far.
    pub(super) life: u32,
    /// The configured peers, which are those that were reachable at the process's start.
    pub(super) configured: Vec<u8>,
    /// The configured peers at which no search has ended.
    pub(super) awaited: Vec<u8>,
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
    /// The chunks of all puts but the first.
    rewritten: Vec<u8>,
    /// Whether an operation of the store has failed.
    pub(super) has_failed: bool,
}

impl Observed<'_> {
    pub(super) fn evicts(&self, address: u8) -> bool {
        matches!(self.input, Input::Evict { addresses } if addresses.contains(&address))
            && !self.store.contents.is_upload(address)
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
    pub(super) fn new(node: u8, max_page: usize) -> Self {
        let mut store = Store {
            overlay: node,
            contents: Shared::default(),
            synced: None,
            damage: None,
            accepted_batches: USUAL_BATCHES,
        };
        let settings = Settings {
            overlay: node,
            bins: BINS,
            max_page,
            pending_cancels: PENDING_CANCELS,
            verifier: batches(USUAL_BATCHES),
        };
        // A bug that this start reveals is reported at a later one.
        let epoch = NonZeroU64::MIN.saturating_add(node.into());
        let (process, _) = store.start(settings, epoch, Options::default());
        Host {
            process,
            store,
            streams: Streams::default(),
            backup: None,
            serving: Serving::default(),
            pulling: Pulling::default(),
            eviction: None,
            is_down: false,
            is_dead: false,
            is_downgraded: false,
            clients: Shared::default(),
            life: 0,
            configured: Vec::new(),
            awaited: Vec::new(),
            was_replaced: false,
        }
    }

    pub(super) fn core(&self) -> &Node<Names> {
        self.process.node()
    }

    /// Returns one of the stored chunks, of which there must be some.
    pub(super) fn pick(&self, pick: Pick) -> Chunk<Names> {
        let chunks = &self.store.contents.chunks;
        let index = match pick {
            Pick::Oldest => 0,
            Pick::Middle => chunks.len() / 2,
            Pick::Newest => chunks.len() - 1,
        };
        chunks[index].clone()
    }

    /// Returns a chunk that damage has destroyed.
    pub(super) fn lost_chunk(&self) -> Option<u8> {
        self.store.contents.history.destroyed.keys().next().copied()
    }

    /// Returns the chunks that a client asks to evict.
    pub(super) fn eviction_picks(&self) -> [u8; 3] {
        [Pick::Oldest, Pick::Middle, Pick::Newest].map(|pick| self.pick(pick).address)
    }

    /// Returns one of the stored chunks with a stamp of another batch.
    pub(super) fn restamped(&self, pick: Pick) -> Chunk<Names> {
        let old = self.pick(pick);
        Chunk {
            data: old.data & !CORRUPT,
            stamp: stamp_of((batch(old.stamp) + 2) % 3, serial(old.stamp)),
            ..old
        }
    }

    /// Returns another payload for one of the stored chunks.
    pub(super) fn republished(&self, pick: Pick, publication: Publication) -> Chunk<Names> {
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

    /// Checks that the store holds a chunk that the node has acknowledged, given the later ones of its upload.
    fn check_upload(
        &self,
        node: u8,
        chunk: &Chunk<Names>,
        later: &[Chunk<Names>],
    ) -> Result<(), Violation> {
        // A real store fails after a damaged read, and acknowledges nothing.
        let is_damaged = (self.store.damage).is_some_and(|(address, _)| address == chunk.address);
        if is_damaged {
            return Ok(());
        }
        let held = self.store.contents.indexed_version(chunk.address);
        let batch = batch(chunk.stamp);
        let is_replaced = later.iter().any(|other| other.address == chunk.address);
        require!(
            UPLOADS_KEPT,
            held.is_some_and(
                |held| (is_replaced || unpadded(held.data) == unpadded(chunk.data))
                    && held.serials[usize::from(batch)] >= Some(serial(chunk.stamp))
            ),
            "{} has acknowledged #{} as {}, but stores {}",
            letter(node),
            chunk.address,
            Summary::new(chunk.data, [chunk.stamp]),
            held.map_or("nothing".to_owned(), |held| held.to_string())
        );
        Ok(())
    }
}

/// The checks of the core's steps during one step of its process.
pub(super) struct Oracles<'a> {
    node: u8,
    streams: &'a mut Streams,
    serving: &'a mut Serving,
    pulling: &'a mut Pulling,
    witnessed: &'a mut Witnessed,
    /// Whether a client has asked for the step's put. Any other put stores the chunks of a peer.
    is_upload: bool,
    /// Whether the core has written anything or postponed a page, or a fault has struck.
    has_progressed: bool,
    /// Whether the core has reported that a topology change has failed. Only a restart recovers from that.
    must_exit: bool,
    trusted: Option<Trusted>,
}

/// The sets that a node relies on from now on.
struct Trusted {
    name: u8,
    bins: Range<u8>,
    /// The stream to the process that the sets describe.
    stream: u32,
}

impl Oracles<'_> {
    /// Gives a core an input, and checks the results.
    pub(super) fn step(
        &mut self,
        access: &mut Access<'_>,
        core: &mut Node<Names>,
        input: Input<Names>,
        all_outputs: &mut Vec<Output<Names>>,
    ) -> Result<(), Violation> {
        let before = matches!(input, Input::Change { .. } | Input::Evict { .. })
            .then(|| self.pulling.clone());
        let old_store = access.store.clone();
        self.serving.follow(&input, self.witnessed);
        self.streams.follow(&input);
        let fetching = match input {
            Input::Message { stream, .. } => {
                (core.fetches()).find_map(|(fetch, peer)| (*fetch == stream).then_some(*peer))
            }
            _ => None,
        };

        let mut outputs = Vec::new();
        access.struck.set(None);
        core.step(access, input.clone(), &mut outputs);
        if access.verdict.is_err() {
            return Ok(());
        }
        if let Input::Evict { .. } = input {
            check_uploads_stay(&old_store.contents, &access.store.contents)?;
        }
        let writes = std::mem::take(&mut access.writes);
        let fault = access.struck.get();
        let required = self.pulling.follow(&input, &outputs, &old_store);
        let has_written = !writes.is_empty();
        self.has_progressed |=
            has_written || fault.is_some() || outputs.iter().any(is_postponement);
        if access.has_crashed() {
            self.witnessed.record("crashed_between_writes", has_written);
            return Ok(());
        }

        // These failures leave the puller as it was.
        let failed = fault.map(|fault| fault.operation);
        let is_change = matches!(input, Input::Change { .. });
        let is_refused =
            failed == Some(Operation::ResetSets) || is_change && failed == Some(Operation::ReadSet);
        if let Some(before) = before.filter(|_| is_refused) {
            *self.pulling = before;
        }
        let fetched = required.fetched;
        if let Some(peer) = fetched.filter(|_| fault.is_some()) {
            self.pulling.peers.insert(peer, Cursors::Unknown);
        }
        self.witnessed
            .record("several_bins_reset", fetched.is_some() && writes.len() > 2);

        let puts = writes.iter().filter_map(|write| match write {
            Write::Put(_, chunks) => Some(chunks),
            _ => None,
        });
        let seen = Observed {
            input: &input,
            outputs: &outputs,
            core,
            store: access.store,
            has_written,
            rewritten: puts
                .clone()
                .skip(1)
                .flatten()
                .map(|chunk| chunk.address)
                .collect(),
            has_failed: fault.is_some(),
        };
        let node = self.node;
        let located = |mut violation: Violation| {
            violation.text = format!("at {}, {}", letter(node), violation.text);
            violation
        };
        self.streams.check(&seen).map_err(located)?;
        let pulled = Vec::from_iter(puts.clone().flatten().map(|chunk| chunk.address));
        if !self.is_upload {
            check_undeleted(puts.clone(), &old_store).map_err(located)?;
            for chunks in puts {
                check_pulled(chunks, &old_store, seen.store, self.witnessed).map_err(located)?;
            }
        }
        if let Input::Message {
            message: Message::Offer { hashes, .. },
            ..
        } = &input
        {
            let is_deleted = |address| old_store.contents.history.deleted.contains(address);
            self.witnessed
                .record("deleted_chunk_offered", hashes.iter().any(is_deleted));
        }
        if let Input::Idle { stream } = input {
            let has_given_up = |(own, running): (&u32, &Running<Names>)| {
                *own == stream && running.exchange.is_delivering()
            };
            self.witnessed
                .record("deferred_then_fetched", core.exchanges().any(has_given_up));
        }
        let trusted = match (
            fetching.filter(|peer| has_cursors(core, *peer)),
            writes.last(),
        ) {
            (Some(peer), _) => Some((peer, 0..BINS)),
            (_, Some(&Write::Seal { peer, bin, .. })) => Some((peer, bin..bin + 1)),
            _ => None,
        };
        if let Some(((name, bins), stream)) = trusted.zip(seen.stream()) {
            self.trusted = Some(Trusted { name, bins, stream });
        }

        required.check(writes, &seen).map_err(located)?;
        check_reports(node, &pulled, &old_store, &seen).map_err(located)?;
        self.pulling.check(&seen, self.witnessed).map_err(located)?;
        self.serving.check(&seen).map_err(located)?;
        self.must_exit |= is_change && outputs.iter().any(|it| matches!(it, Output::Failed(_)));
        all_outputs.extend(outputs);
        Ok(())
    }
}

impl Cluster {
    /// Gives a process an input, checks the results, and performs the outputs.
    pub(super) fn input(
        &mut self,
        node: u8,
        input: process::Input<Names>,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        self.ask(node, input, witnessed).map(drop)
    }

    /// Does what [`Self::input`] does, and returns the skipped chunks if the input is an eviction that succeeds.
    pub(super) fn ask(
        &mut self,
        node: u8,
        input: process::Input<Names>,
        witnessed: &mut Witnessed,
    ) -> Result<Option<Vec<u8>>, Violation> {
        if let (Some("partial_sealed"), process::Input::Ended { stream, .. }) =
            (self.variant, &input)
        {
            self.seal_offer(node, *stream)?;
        }
        let host = &mut *self.hosts[usize::from(node)];
        let before = story::is_told().then(|| (host.store.contents.clone(), self.faults.clone()));
        let mut access = Access::new(&mut host.store, &mut self.faults);
        access.oracles = Some(Oracles {
            node,
            streams: &mut host.streams,
            serving: &mut host.serving,
            pulling: &mut host.pulling,
            witnessed,
            is_upload: matches!(input, process::Input::Put { .. }),
            has_progressed: false,
            must_exit: false,
            trusted: None,
        });
        let mut outputs = Vec::new();
        host.process.step(&mut access, input.clone(), &mut outputs);
        if let Some((contents, faults)) = before {
            if access.store.contents != contents {
                event(MarkKind::Write, node);
            } else if !comes_from_peer(&input) {
                event(MarkKind::Local, node);
            }
            tell_struck(node, &faults, &access.faults.borrow());
        }
        let has_crashed = access.has_crashed();
        access.verdict?;
        let Oracles {
            has_progressed,
            must_exit,
            trusted,
            ..
        } = access.oracles.expect("they were set above");
        if has_progressed || access.struck.get().is_some() {
            self.futile_retries = Default::default();
        }
        if has_crashed || must_exit {
            return self.restart(node, Restart::Kill).map(|()| None);
        }
        host.store.check_durable()?;
        if self.variant == Some("stamp_replaced") {
            host.store.contents.stamps = Default::default();
        }

        let mut skipped = None;
        for output in outputs {
            match output {
                process::Output::Node(output) => {
                    if let Output::Evicted(evicted) = &output {
                        skipped = evicted.clone().ok();
                    }
                    self.follow_answer(node, &input, &output)?;
                    self.perform(node, output)?;
                }
                process::Output::Open(opening) => self.begin_opening(node, opening),
                process::Output::Searched { connection } => {
                    self.check_searched(node, host_of(connection))?
                }
                process::Output::Repaired(missing) => {
                    self.check_repaired(node, missing)?;
                    witnessed.record("repair_ended", true);
                }
                process::Output::Cloned { peer, alias } => {
                    self.check_warning(node, peer, alias)?;
                    witnessed.record("alias_pulled", true);
                }
                process::Output::Abandon { peer } => self.abandon(node, peer)?,
            }
        }
        // A deferred offer may be sealed after its process has ended. The next cursors then trigger this check.
        if let Some(Trusted { name, bins, stream }) = trusted
            && self.is_carried(stream)
        {
            self.check_seals(node, name, other_end(stream, node), bins)?;
        }
        Ok(skipped)
    }

    /// Seals the offered range of an exchange whose stream has broken, which is the bug of the variant `partial_sealed`.
    fn seal_offer(&mut self, node: u8, stream: u32) -> Result<(), Violation> {
        let host = self.host(node);
        let running = host.core().exchanges().find(|(own, _)| **own == stream);
        let Some((_, running)) = running.filter(|(_, running)| running.exchange.is_delivering())
        else {
            return Ok(());
        };
        let Running { peer, bin, .. } = *running;
        let (from, _) = running.exchange.range();
        let topmost = host
            .streams
            .open
            .get(&stream)
            .map_or(from, |open| open.topmost);
        let store = &mut self.host_mut(node).store;
        let sealed = seal(
            &mut Access::new(store, &mut Vec::new()),
            &peer,
            bin,
            from,
            topmost,
        );
        sealed.expect("the offer is valid");
        event(MarkKind::Write, node);
        self.check_seals(node, peer, other_end(stream, node), bin..bin + 1)
    }

    /// Follows the uploads and the removals that a node acknowledges to its client.
    fn follow_answer(
        &mut self,
        node: u8,
        input: &process::Input<Names>,
        output: &Output<Names>,
    ) -> Result<(), Violation> {
        if self.audience.is_observed {
            self.host_mut(node).clients.record(input, output);
        }
        match (input, output) {
            (
                process::Input::Put {
                    mode: Mode::Upload,
                    chunks,
                },
                Output::Placed(Ok(_)),
            ) => {
                for (index, chunk) in chunks.iter().enumerate() {
                    self.host(node)
                        .check_upload(node, chunk, &chunks[index + 1..])?;
                }
            }
            (_, Output::Placed(Err(StoreError::Superseded(_)))) => {
                story::outcome(&"but the call is refused, because a newer payload is stored");
            }
            (_, Output::Placed(Err(_)) | Output::Deleted(Err(_)) | Output::Evicted(Err(_))) => {
                story::outcome(&"so the call is refused");
            }
            _ => {}
        }
        Ok(())
    }

    pub(super) fn call(
        &mut self,
        node: u8,
        call: Call,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let host = self.host(node);
        let put = |mode, chunks| process::Input::Put { mode, chunks };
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
            Call::Restamp(pick) => put(Mode::Upload, vec![host.restamped(pick)]),
            Call::UploadPaidTwice => {
                let mut chunks = self.new_chunks(1, PAYLOAD, 0);
                let stamp = FOREIGN_BATCH;
                chunks.push(Chunk { stamp, ..chunks[0] });
                put(Mode::Upload, chunks)
            }
            Call::Republish(pick, publication) => {
                put(Mode::Upload, vec![host.republished(pick, publication)])
            }
            Call::UploadSeries(series) => put(Mode::Upload, self.series(series)),
            Call::DeleteLost => process::Input::Delete {
                address: host.lost_chunk().expect("a chunk is lost"),
            },
            Call::Revert(pick) => {
                let address = host.pick(pick).address;
                self.input(node, process::Input::Delete { address }, witnessed)?;
                let first = Chunk {
                    address,
                    data: PAYLOAD,
                    stamp: 0,
                };
                put(Mode::Upload, vec![first])
            }
            Call::Delete(pick) => process::Input::Delete {
                address: host.pick(pick).address,
            },
            Call::Evict => {
                let addresses = host.eviction_picks();
                self.begin_eviction(node, &addresses);
                return Ok(());
            }
            Call::Mistake => {
                let address = self.latest_chunk % self.chunks + 1;
                self.call(node, Call::Upload(4), witnessed)?;
                self.call(node, Call::Snapshot, witnessed)?;
                process::Input::Delete { address }
            }
            Call::Close => process::Input::Close,
            Call::Depth(depth) => {
                self.excuse_searches();
                process::Input::SetDepth(depth)
            }
            Call::Damage(pick, damage) => {
                event(MarkKind::Fault, node);
                self.host_mut(node).store.damage = Some((host.pick(pick).address, damage));
                self.excuse_searches();
                return Ok(());
            }
            Call::Mend => {
                event(MarkKind::Local, node);
                self.host_mut(node).store.damage = None;
                return Ok(());
            }
            Call::Snapshot => {
                event(MarkKind::Local, node);
                self.host_mut(node).backup = Some(host.store.contents.clone());
                return Ok(());
            }
        };
        self.input(node, input, witnessed)
    }

    /// Returns the addresses of the next chunks. After the last one, the first ones are uploaded again.
    pub(super) fn next_addresses(&self, count: u8) -> Vec<u8> {
        let addresses = (1..=self.chunks).cycle().skip(self.latest_chunk.into());
        addresses.take(count.into()).collect()
    }

    /// Returns the chunks of an upload with several versions.
    pub(super) fn series(&self, series: Series) -> Vec<Chunk<Names>> {
        let latest = self.latest_chunk.max(1);
        let version = |data, batch, serial| Chunk {
            address: latest,
            data,
            stamp: stamp_of(batch, serial),
        };
        let other = Chunk {
            address: latest % self.chunks + 1,
            ..version(1, 0, 0)
        };
        match series {
            Series::Rising => vec![version(3, 1, 1), version(1, 0, 2)],
            Series::Falling => vec![version(2, 0, 1), other, version(1, 0, 0)],
            Series::Overtaken => vec![
                version(1, 0, 0),
                version(2, 0, 2),
                version(2, 1, 0),
                version(1, 1, 1),
            ],
            Series::Padded => vec![version(3, 0, 1), version(2, 0, 1)],
        }
    }

    fn new_chunks(&mut self, count: u8, data: u8, stamp: u8) -> Vec<Chunk<Names>> {
        let mut chunks = Vec::new();
        for address in self.next_addresses(count) {
            self.latest_chunk = address;
            chunks.push(Chunk {
                address,
                data,
                stamp,
            });
        }
        chunks
    }
}

/// Returns whether the network reports an input, so that it needs no event of its own.
fn comes_from_peer(input: &process::Input<Names>) -> bool {
    use process::Input::*;
    match input {
        Ended { reason, .. } => *reason != Reason::Timeout,
        _ => matches!(input, Opened { .. } | Accepted { .. } | Message { .. }),
    }
}

pub(super) fn has_cursors(core: &Node<Names>, peer: u8) -> bool {
    let mut tracked = core.puller().tracked();
    tracked.any(|(name, cursors)| *name == peer && cursors.is_some())
}

/// Checks that a step reports the chunks that its exchanges have added, and any failure of the store.
fn check_reports(
    node: u8,
    stored: &[u8],
    before: &Store,
    seen: &Observed<'_>,
) -> Result<(), Violation> {
    let mut received = Vec::new();
    let mut reports_failure = false;
    for output in seen.outputs {
        match output {
            Output::Received { addresses } => received.extend_from_slice(addresses),
            Output::Failed(_)
            | Output::Placed(Err(_))
            | Output::Deleted(Err(_))
            | Output::Evicted(Err(_)) => reports_failure = true,
            Output::Exchanged(report) => {
                reports_failure |= matches!(
                    report.result,
                    Err(Failure::Exchange(ExchangeError::Store(_))
                        | Failure::Seal(SealError::Store(_)))
                );
            }
            // A handler has only its peer to tell.
            Output::Reset { stream } => reports_failure |= opener(*stream) != node,
            _ => {}
        }
    }
    require!(
        EXCHANGE_OUTCOME,
        reports_failure || !seen.has_failed,
        "the store has failed, but nothing reports that"
    );
    let mut added = Vec::new();
    for &address in stored
        .iter()
        .filter(|_| !matches!(seen.input, Input::Put { .. }))
    {
        if !before.contents.is_indexed(address) && !added.contains(&address) {
            added.push(address);
        }
    }
    require!(
        EXCHANGE_OUTCOME,
        received == added,
        "{{{}}} are reported as received, expected {{{}}}",
        names::chunks(&received),
        names::chunks(&added)
    );
    Ok(())
}

/// Checks that the puts of one step, which do not come from a client, bring back no deleted version.
fn check_undeleted<'a>(
    puts: impl Iterator<Item = &'a Vec<Chunk<Names>>>,
    before: &Store,
) -> Result<(), Violation> {
    let mut deleted = before.contents.history.deleted.clone();
    for chunks in puts {
        require!(
            DELETED_STAYS_DELETED,
            undeleted(&mut deleted, chunks) == *chunks,
            "the puller stores {}, although a client has deleted some of these, and nobody has uploaded them since",
            show_versions(chunks)
        );
    }
    Ok(())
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
        "the puller stores {}, although some of these have invalid data or no accepted stamp",
        show_versions(chunks)
    );
    let is_replaced = |chunk: &Chunk<Names>| {
        let [old, new] = [before, after].map(|store| store.contents.indexed_version(chunk.address));
        old.zip(new).is_some_and(|(old, new)| old.data != new.data)
    };
    witnessed.record("payload_replaced", chunks.iter().any(is_replaced));
    Ok(())
}
