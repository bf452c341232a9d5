//! History variables of the chain models, and the properties that are checked on single steps.

use concord_systems::map::FlatMap;
use concord_systems::pullsync::message::Protocol as Streams;
use concord_systems::pullsync::puller::{Worker, WorkerState};
use concord_systems::pullsync::server::{Handler, HandlerState, Server};
use concord_systems::pullsync::{
    Chunk, Disk, IntervalSet, Message, Mode, SmallData, Storage as _, Write,
};
use serde::Serialize;

use crate::cluster::{Cause, Effect, Event, Seen, letter};
use crate::predicates::writes;
use crate::pullsync::display::{number as number_text, range};
use crate::violation::{braced, flag};

use super::protocol::{BIN, Body, Call, Chain, End, Member, Part, Stream};
use super::{Ids, display, text};

/// The minimum number of bin IDs to probe in an interval set. Its last range is no bound, because a variant may leave
/// the ranges unsorted.
const MIN_NUMBERS: u64 = 8;
/// The highest bin ID that the history variables track. A forged offer can seal up to `u64::MAX`.
const MAX_NUMBERS: u64 = 256;

/// The address of the only chunk whose initial stamp is unverifiable.
pub(super) const UNSTAMPED: u8 = 0x19;

/// The history variables.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub struct History {
    /// For each open offer: the bin ID and address of the server's entries in its range when it was made, and whether
    /// each had a verifiable stamp.
    pages: FlatMap<Stream, Vec<(u64, u8, bool)>>,
    /// The chunks that were uploaded again with a verifiable stamp.
    pub(super) restamped: FlatMap<u8, ()>,
    /// For each node: the sealed bin IDs whose chunks it must have, with their addresses.
    pub(super) owed: Vec<FlatMap<u64, u8>>,
    /// For each node: the bin IDs that it sealed since it started or its interval set was last deleted.
    pub(super) sealed: Vec<FlatMap<u64, ()>>,
    /// For each node: the chunks that a client deleted there.
    pub(super) deleted: Vec<FlatMap<u8, ()>>,
    /// For each node: the highest bin ID that it durably assigned, and its highest cursor.
    assigned: Vec<(u64, u64)>,
    pub(super) happened: Happened,
    pub(super) broken: Broken,
}

/// The events that have occurred so far, for the `sometimes` properties.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Happened {
    /// An exchange was cut after some of its chunks were stored, and sealed nothing.
    pub partial: bool,
    /// A cancel arrived before its request, and ended the request on arrival.
    pub overtook: bool,
    /// A chunk with an unverifiable stamp was dropped, and its range was still sealed.
    pub rejected: bool,
    /// A cancel message ended a server's request handler.
    pub canceled: bool,
    /// A wanted chunk was deleted after the offer, and the other chunks were delivered.
    pub vanished: bool,
    /// A request had an invalid bin or range.
    pub absurd: bool,
    /// A puller refused an invalid offer.
    pub refused: bool,
    /// A puller's storage failed to store delivered chunks.
    pub full: bool,
}

/// One flag per property, which stays set once the property is violated.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Broken {
    pub topmost_backed: bool,
    pub failed_exchange_seals_nothing: bool,
    pub intervals_grow: bool,
    pub stored_once: bool,
    pub binid_monotone: bool,
    pub cursors_monotone: bool,
    pub fetched_once: bool,
    pub wanted_subset_offered: bool,
    pub deliveries_subset_wanted: bool,
    pub only_valid_stored: bool,
    pub page_limit: bool,
    pub cancel_scoped: bool,
    pub no_leaked_handler: bool,
    pub requests_missing_only: bool,
    pub requests_checked: bool,
    pub cancels_own_failures: bool,
    pub delivers_the_rest: bool,
    pub cursors_asked_anew: bool,
}

/// Returns whether a chunk's initial stamp is verifiable, which its address determines in these models.
pub(super) const fn is_stamped(address: u8) -> bool {
    address != UNSTAMPED
}

impl History {
    /// Returns whether a chunk was last uploaded with a verifiable stamp.
    pub(super) fn is_admissible(&self, address: u8) -> bool {
        is_stamped(address) || self.restamped.contains(&address)
    }

    pub(super) fn note(&mut self, chain: &Chain, seen: &Seen<'_, Chain>) {
        let nodes = chain.settings.len();
        self.owed.resize_with(nodes, FlatMap::new);
        self.sealed.resize_with(nodes, FlatMap::new);
        self.deleted.resize_with(nodes, FlatMap::new);
        self.assigned.resize(nodes, (0, 0));
        match seen.cause {
            Cause::DataLoss => self.forget(seen.node, seen.disk),
            Cause::Start => self.sealed[seen.node] = set_of(seen.disk, seen.node),
            Cause::Crash | Cause::Event(_) => {}
        }
        self.note_disk(seen);
        if let (Some(before), Some(after), Cause::Event(event)) =
            (seen.before, seen.after, seen.cause)
        {
            let mut step = Step {
                history: self,
                seen,
                before,
                after,
                event,
            };
            step.note(chain);
        }
        if let Cause::Start = seen.cause {
            self.note_requests(seen);
        }
    }

    /// Resets a node's history after its disk was lost or restored.
    fn forget(&mut self, node: usize, disk: &Disk<Ids>) {
        self.owed[node] = FlatMap::new();
        self.sealed[node] = FlatMap::new();
        self.deleted[node] = FlatMap::new();
        self.assigned[node] = (cursor_of(disk), cursor_of(disk));
        if node == 0 {
            self.restamped
                .retain(|address, ()| has_valid_stamp(disk, address));
        }
    }

    /// Checks `stored_once`, `binid_monotone` and `cursors_monotone` on a node's disk.
    fn note_disk(&mut self, seen: &Seen<'_, Chain>) {
        if matches!(seen.cause, Cause::DataLoss) {
            return;
        }
        let (assigned, cursor) = &mut self.assigned[seen.node];
        let entries: Vec<(u64, u8)> = seen.disk.entries(BIN).collect();
        let old: Vec<(u64, u8)> = seen.disk_before.entries(BIN).collect();
        // Initial chunks count as assigned.
        let given = old.last().map_or(0, |(number, _)| *number);
        *assigned = (*assigned).max(given);
        let once = entries
            .iter()
            .enumerate()
            .all(|(at, (_, address))| entries[..at].iter().all(|(_, other)| other != address));
        let name = letter(seen.node as u8);
        flag!(
            self.broken,
            stored_once,
            !once,
            "{name} has a chunk twice in its pull index {}",
            display::index(seen.disk)
        );
        for (number, address) in entries.iter().filter(|entry| !old.contains(entry)) {
            flag!(
                self.broken,
                binid_monotone,
                *number != *assigned + 1,
                "{name} gives chunk {} the number {number}, expected {}",
                text::name(*address),
                *assigned + 1
            );
            *assigned = (*assigned).max(*number);
        }
        let now = cursor_of(seen.disk);
        flag!(
            self.broken,
            cursors_monotone,
            now < *cursor || now > *assigned,
            "the cursor of {name} goes from {cursor} to {now}; it has assigned up to {assigned}"
        );
        *cursor = now;
    }

    /// Checks `requests_missing_only` on the requests that a step sends.
    fn note_requests(&mut self, seen: &Seen<'_, Chain>) {
        let Some(after) = seen.after else {
            return;
        };
        let set = set_of(after.core.disk(), seen.node);
        for (part, message) in sent(seen) {
            if let Message::GetRange { from, to, .. } = message
                && part.stream.0 == after.core.node().settings().overlay
                && part.stream.1 & super::protocol::FOREIGN == 0
            {
                let mut sealed = set.keys();
                flag!(
                    self.broken,
                    requests_missing_only,
                    sealed.any(|number| (from..=to).contains(&number)),
                    "{} requests {}, but has already sealed {}",
                    letter(seen.node as u8),
                    range((*from, *to)),
                    display::sealed(after.core.disk())
                );
            }
        }
    }
}

/// A step that a node completed without crashing, with the history variables to update.
struct Step<'a, 'b> {
    history: &'a mut History,
    seen: &'a Seen<'b, Chain>,
    before: &'a Member,
    after: &'a Member,
    event: &'a Event<Chain>,
}

impl<'a, 'b> Step<'a, 'b> {
    fn note(&mut self, chain: &Chain) {
        self.note_deletions();
        self.note_sets();
        self.note_exchanges();
        self.note_puts();
        self.note_offers(chain);
        self.note_wants();
        self.note_deliveries();
        self.note_cancels();
        self.note_calls();
        self.history.note_requests(self.seen);
        self.history
            .pages
            .retain(|stream, _| is_running(self.seen, stream));
    }

    fn name(&self) -> char {
        letter(self.seen.node as u8)
    }

    fn writes(&self) -> impl Iterator<Item = &'a Write<Ids>> + use<'a, 'b> {
        writes(self.seen.effects)
    }

    /// Returns the chunks that the step stored by syncing.
    fn synced_chunks(&self) -> impl Iterator<Item = &'a Chunk<Ids>> + use<'a, 'b> {
        self.writes().flat_map(|write| match write {
            Write::Put { mode, chunks } if *mode == Mode::Sync => chunks.as_slice(),
            _ => &[],
        })
    }

    /// Returns the client's call, if one caused the step.
    fn call(&self) -> Option<&'a Call> {
        match self.event {
            Event::Call { call, .. } => Some(call),
            _ => None,
        }
    }

    /// Returns the batch of stream messages whose arrival caused the step, if any.
    /// Returns the part that the core received. A packet of an ended connection never reaches it.
    fn part(&self) -> Option<&'a Part> {
        match self.event {
            Event::Deliver { from, message } if !self.before.is_stale(*from, message) => {
                message.part()
            }
            _ => None,
        }
    }

    fn messages(&self) -> &'a [Message<Ids>] {
        self.part().map_or(&[], |part| &part.messages)
    }

    fn deliveries(&self) -> impl Iterator<Item = (Option<u8>, SmallData, bool)> {
        self.messages().iter().filter_map(|message| match message {
            Message::Delivery(delivery) => Some((delivery.address, delivery.data, delivery.stamp)),
            _ => None,
        })
    }

    fn note_deletions(&mut self) {
        let node = self.seen.node;
        for write in self.writes() {
            if let Write::Delete { address } = write {
                self.history.owed[node].retain(|_, owed| owed != address);
                if matches!(self.call(), Some(Call::Delete(_))) {
                    self.history.deleted[node].insert(*address, ());
                }
            }
            if let Write::RemoveIntervals { .. } = write {
                self.history.owed[node] = FlatMap::new();
                self.history.sealed[node] = FlatMap::new();
            }
        }
    }

    /// Checks `intervals_grow` and `topmost_backed` on seals, and records them for `sealed_implies_present` and
    /// `no_lost_seal`.
    fn note_sets(&mut self) {
        let node = self.seen.node;
        let mut set = set_of(self.before.core.disk(), node);
        for write in self.writes() {
            match write {
                Write::RemoveIntervals { .. } => set = FlatMap::new(),
                Write::SetIntervals { set: next, .. } => {
                    let next = numbers(next);
                    let lost = set.keys().any(|number| !next.contains(number));
                    flag!(
                        self.history.broken,
                        intervals_grow,
                        lost,
                        "{} replaces its sealed numbers {} by {}",
                        self.name(),
                        braced(set.keys()),
                        braced(next.keys())
                    );
                    for number in next.keys().filter(|number| !set.contains(number)) {
                        self.note_seal(*number);
                    }
                    set = next;
                }
                Write::Put { .. }
                | Write::Delete { .. }
                | Write::BeginEpoch { .. }
                | Write::MeetEpoch { .. } => {}
            }
        }
    }

    fn note_seal(&mut self, number: u64) {
        let node = self.seen.node;
        self.history.sealed[node].insert(number, ());
        let Some(part) = self.part() else {
            return;
        };
        let mut exchanges = self.before.core.node().exchanges();
        let running = exchanges.find(|(stream, _)| **stream == part.stream);
        if let Some((_, running)) = running {
            let (from, to) = running.exchange.range();
            flag!(
                self.history.broken,
                topmost_backed,
                !(from..=to).contains(&number),
                "{} seals {number}, but requested only {}",
                self.name(),
                range((from, to))
            );
        }
        let page = self.history.pages.get(&part.stream);
        let entry = page.and_then(|page| page.iter().find(|entry| entry.0 == number));
        match entry {
            Some((_, address, true)) => {
                self.history.owed[node].insert(number, *address);
            }
            Some(_) => self.history.happened.rejected = true,
            None => {}
        }
    }

    /// Checks `failed_exchange_seals_nothing` and `deliveries_subset_wanted`.
    fn note_exchanges(&mut self) {
        let node = self.before.core.node();
        let seals = |write: &Write<Ids>| matches!(write, Write::SetIntervals { .. });
        let sealed = self.writes().any(seals);
        let stored = self
            .writes()
            .any(|write| matches!(write, Write::Put { .. }));
        for (stream, running) in node.exchanges() {
            let arrived = self.part().is_some_and(|part| part.stream == *stream);
            let deliveries = match arrived {
                true => self.deliveries().count(),
                false => 0,
            };
            let outstanding = running.exchange.outstanding();
            let ended = self.part().is_some_and(|part| part.end != End::Open);
            let short = arrived && ended && deliveries < outstanding.len();
            let puller = self.after.core.node().puller();
            let worker = puller.worker(&running.peer, BIN, running.worker);
            let failed = arrived && worker == Some(WorkerState::Failed);
            let fatal = arrived
                && self.deliveries().any(|(address, data, stamp)| {
                    address.is_none() || stamp && data == SmallData::Invalid
                });
            // A worker that has passed over a bad record ends as failed even after a successful exchange (spec 9.4).
            let has_passed_over = failed && running.worker == Worker::Hist && {
                let set = set_of(self.before.core.disk(), self.seen.node);
                (1..running.exchange.range().0).any(|id| !set.contains(&id))
            };
            flag!(
                self.history.broken,
                failed_exchange_seals_nothing,
                (short || fatal || failed && !has_passed_over) && sealed,
                "exchange {} failed after {deliveries} of {} wanted chunks, but the sealed \
                 numbers of {} go from {} to {}",
                text::stream(*stream),
                outstanding.len(),
                self.name(),
                display::sealed(self.before.core.disk()),
                display::sealed(self.after.core.disk())
            );
            flag!(
                self.history.broken,
                failed_exchange_seals_nothing,
                fatal && stored,
                "exchange {} delivered an invalid chunk, but the index of {} goes from {} to {}",
                text::stream(*stream),
                self.name(),
                display::index(self.before.core.disk()),
                display::index(self.after.core.disk())
            );
            self.history.happened.partial |= short && stored && !sealed;
            self.history.happened.full |= failed && !short && !fatal && deliveries > 0;
            let offered = |message: &Message<Ids>| matches!(message, Message::Offer { .. });
            self.history.happened.refused |= failed && self.messages().iter().any(offered);
            if !arrived {
                continue;
            }
            for chunk in self.synced_chunks() {
                let wanted = outstanding.contains(&chunk.address);
                flag!(
                    self.history.broken,
                    deliveries_subset_wanted,
                    !wanted,
                    "{} stores chunk {}, but wanted only {}",
                    self.name(),
                    text::name(chunk.address),
                    text::names(outstanding)
                );
            }
        }
    }

    /// Checks `only_valid_stored`.
    fn note_puts(&mut self) {
        for chunk in self.synced_chunks() {
            let valid = chunk.stamp && chunk.data == SmallData::Valid;
            flag!(
                self.history.broken,
                only_valid_stored,
                !valid,
                "{} stores chunk {}, whose {} is invalid",
                self.name(),
                text::name(chunk.address),
                if chunk.stamp { "content" } else { "stamp" }
            );
        }
    }

    /// Checks `topmost_backed`, `page_limit` and `requests_checked` at the server.
    fn note_offers(&mut self, chain: &Chain) {
        let limit = chain.settings[self.seen.node].max_page;
        let entries: Vec<(u64, u8)> = self.after.core.disk().entries(BIN).collect();
        for message in self.messages() {
            if let Message::GetRange { bin, from, to } = message
                && (!(0..32).contains(bin) || *to == 0 || from > to)
            {
                self.history.happened.absurd = true;
                let stream = self.part().map(|part| part.stream);
                let served = stream.is_some_and(|stream| {
                    sent(self.seen).any(|(part, message)| {
                        part.stream == stream && matches!(message, Message::Offer { .. })
                    }) || runs(self.after.core.node().server(), &stream)
                });
                flag!(
                    self.history.broken,
                    requests_checked,
                    served,
                    "{} serves the invalid request for {} of bin {bin} instead of refusing it",
                    self.name(),
                    range((*from, *to))
                );
            }
        }
        for (part, message) in sent(self.seen) {
            let Message::Offer {
                topmost, hashes, ..
            } = message
            else {
                continue;
            };
            let Some((from, to)) = self.asked(part.stream) else {
                continue;
            };
            let page = entries
                .iter()
                .filter(|(number, _)| (from..=*topmost).contains(number));
            let page = page.map(|(number, address)| {
                let is_admissible = self.history.is_admissible(*address);
                (*number, *address, is_admissible)
            });
            let page: Vec<(u64, u8, bool)> = page.collect();
            let complete = page.iter().all(|(_, address, _)| hashes.contains(address));
            let backed = (from..=to).contains(topmost) && *topmost != u64::MAX && complete;
            let place = |hash: &u8| entries.iter().position(|(_, address)| address == hash);
            let places: Vec<_> = hashes.iter().map(place).collect();
            let ascending = places.windows(2).all(|pair| pair[0] < pair[1]);
            let index = || display::index(self.after.core.disk());
            flag!(
                self.history.broken,
                topmost_backed,
                !backed,
                "{} answers a request for {} with {} up to {}, but its pull index is {}",
                self.name(),
                range((from, to)),
                text::names(hashes),
                number_text(*topmost),
                index()
            );
            flag!(
                self.history.broken,
                page_limit,
                hashes.len() > limit || !ascending,
                "{} offers {}, expected at most {limit} in the order of its pull index {}",
                self.name(),
                text::names(hashes),
                index()
            );
            self.history.pages.insert(part.stream, page);
        }
    }

    /// Returns the range of bin IDs that was requested on a stream.
    fn asked(&self, stream: Stream) -> Option<(u64, u64)> {
        if let Some(part) = self.part().filter(|part| part.stream == stream) {
            for message in &part.messages {
                if let Message::GetRange { from, to, .. } = message {
                    return Some((*from, *to));
                }
            }
        }
        match self.before.core.node().server().handler(&stream)?.state {
            HandlerState::Waiting { from, to, .. } => Some((from, to)),
            _ => None,
        }
    }

    /// Checks `fetched_once` and `wanted_subset_offered`.
    fn note_wants(&mut self) {
        let mut offers = self.messages().iter();
        let hashes = offers.find_map(|message| match message {
            Message::Offer { hashes, .. } => Some(hashes),
            _ => None,
        });
        for (_, message) in sent(self.seen) {
            let (Message::Want { bit_vector }, Some(hashes)) = (message, hashes) else {
                continue;
            };
            let set = |index: &usize| bit_vector[index / 8] & (1 << (index % 8)) != 0;
            let wanted: Vec<usize> = (0..8 * bit_vector.len()).filter(set).collect();
            let mut asked = Vec::new();
            for index in wanted {
                let Some(hash) = hashes.get(index) else {
                    flag!(
                        self.history.broken,
                        wanted_subset_offered,
                        true,
                        "{} wants position {index} of the shorter offer {}",
                        self.name(),
                        text::names(hashes)
                    );
                    continue;
                };
                let has = is_indexed(self.before.core.disk(), *hash);
                flag!(
                    self.history.broken,
                    wanted_subset_offered,
                    *hash == 0,
                    "{} wants the zero hash at position {index} of the offer {}",
                    self.name(),
                    text::names(hashes)
                );
                flag!(
                    self.history.broken,
                    fetched_once,
                    has || asked.contains(hash),
                    "{} wants chunk {} of the offer {}, although it {}",
                    self.name(),
                    text::name(*hash),
                    text::names(hashes),
                    if has {
                        "already has it"
                    } else {
                        "already wants it"
                    }
                );
                asked.push(*hash);
            }
        }
    }

    /// Checks `delivers_the_rest`.
    fn note_deliveries(&mut self) {
        let Some(part) = self.part() else {
            return;
        };
        let Some(handler) = self.before.core.node().server().handler(&part.stream) else {
            return;
        };
        let HandlerState::Offered { hashes, .. } = &handler.state else {
            return;
        };
        for message in &part.messages {
            let Message::Want { bit_vector } = message else {
                continue;
            };
            let set = |index: usize| bit_vector[index / 8] & (1 << (index % 8)) != 0;
            let wanted = (0..hashes.len()).filter(|index| set(*index));
            let wanted: Vec<u8> = wanted.map(|index| hashes[index]).collect();
            let held = |address: &u8| self.before.core.disk().held().any(|held| held == address);
            let sent: Vec<u8> = sent(self.seen)
                .filter_map(|(_, message)| match message {
                    Message::Delivery(delivery) => delivery.address,
                    _ => None,
                })
                .collect();
            let rest = wanted.iter().filter(|address| held(address));
            let lacking = rest.clone().any(|address| !sent.contains(address));
            flag!(
                self.history.broken,
                delivers_the_rest,
                lacking,
                "{} is asked for {} and still has {}, but delivers {}",
                self.name(),
                text::names(&wanted),
                text::names(&Vec::from_iter(rest.clone().copied())),
                text::names(&sent)
            );
            let gone = rest.count() < wanted.len();
            self.history.happened.vanished |= gone && !sent.is_empty();
        }
    }

    /// Checks `cancel_scoped`, `no_leaked_handler` and `cancels_own_failures`.
    fn note_cancels(&mut self) {
        let (before, after) = (self.before.core.node(), self.after.core.node());
        if let (Event::Deliver { from, .. }, Some(part)) = (self.event, self.part())
            && part.opens == Some(Streams::Cancel)
        {
            for (stream, handler) in before.server().handlers() {
                let ended = runs(before.server(), stream) && !runs(after.server(), stream);
                let own = usize::from(handler.peer) == *from;
                self.history.happened.canceled |= ended;
                flag!(
                    self.history.broken,
                    cancel_scoped,
                    ended && !own,
                    "a cancel from {} ends the handler {} at {}, which serves {}",
                    letter(*from as u8),
                    text::stream(*stream),
                    self.name(),
                    letter(handler.peer)
                );
                let meant = part.messages.iter().any(
                    |message| matches!(message, Message::Cancel { ruid } if *ruid == handler.ruid),
                );
                let leaked = own && meant && runs(after.server(), stream);
                flag!(
                    self.history.broken,
                    no_leaked_handler,
                    leaked,
                    "{} canceled {}, but its handler at {} still runs",
                    letter(handler.peer),
                    text::stream(*stream),
                    self.name()
                );
            }
        }
        let gone = match self.event {
            Event::Deliver { from, message } if message.body == Body::Connected => {
                Some(*from as u8)
            }
            _ => None,
        };
        let closed = self.call() == Some(&Call::Close) || matches!(self.event, Event::Close);
        let stale = self.seen.effects.is_empty() && self.before == self.after;
        for (stream, handler) in after.server().handlers() {
            let ends = closed || gone == Some(handler.peer) && !stale;
            let leaked = ends && runs(after.server(), stream);
            flag!(
                self.history.broken,
                no_leaked_handler,
                leaked,
                "the handler {} at {} still runs after {}",
                text::stream(*stream),
                self.name(),
                if closed {
                    "the shutdown"
                } else {
                    "its peer's connection ended"
                }
            );
        }
        for message in self.messages() {
            if let (Message::Ruid { ruid }, Event::Deliver { from, .. }) = (message, self.event) {
                let pending = |server: &Server<Ids>| server.pending(&(*from as u8)).contains(ruid);
                self.history.happened.overtook |=
                    pending(before.server()) && !pending(after.server());
            }
        }
        for (_, message) in sent(self.seen) {
            if let Message::Cancel { ruid } = message {
                let [had, has] = [before, after].map(|node| {
                    node.exchanges()
                        .any(|(_, own)| own.exchange.ruid() == *ruid)
                });
                flag!(
                    self.history.broken,
                    cancels_own_failures,
                    !had || has,
                    "{} cancels the exchange {}, which {}",
                    self.name(),
                    text::ruid(*ruid),
                    if has {
                        "has not failed"
                    } else {
                        "was not running"
                    }
                );
            }
        }
    }

    /// Checks `cursors_asked_anew`, and records restamped chunks.
    fn note_calls(&mut self) {
        if let Some(Call::Put(Mode::Upload, chunk)) = self.call()
            && chunk.stamp
            && !is_stamped(chunk.address)
        {
            self.history.restamped.insert(chunk.address, ());
        }
        if let Some(Call::Return) = self.call() {
            let asked = sent(self.seen).any(|(_, message)| *message == Message::Syn);
            let open = !self.after.core.node().server().is_closed();
            flag!(
                self.history.broken,
                cursors_asked_anew,
                open && !asked,
                "the peer of {} returns and must be asked for its cursors, but is sent {}",
                self.name(),
                braced(sent(self.seen).map(|(_, message)| text::message_text(message)))
            );
        }
    }
}

/// Returns the messages that a step sent, each with the [`Part`] that carries it.
fn sent<'a>(seen: &'a Seen<'_, Chain>) -> impl Iterator<Item = (&'a Part, &'a Message<Ids>)> {
    let parts = seen.effects.iter().filter_map(|effect| match effect {
        Effect::Send { message, .. } => message.part(),
        _ => None,
    });
    parts.flat_map(|part| part.messages.iter().map(move |message| (part, message)))
}

/// Returns whether any node has an exchange on this stream.
fn is_running(seen: &Seen<'_, Chain>, stream: &Stream) -> bool {
    let mut machines = seen.hosts.iter().filter_map(|host| host.machine.as_ref());
    machines.any(|member| {
        let mut exchanges = member.core.node().exchanges();
        exchanges.any(|(running, _)| running == stream)
    })
}

/// Returns whether the stream has a handler that has not ended or been canceled.
pub(super) fn runs(server: &Server<Ids>, stream: &Stream) -> bool {
    server.handler(stream).is_some_and(Handler::is_running)
}

fn cursor_of(disk: &Disk<Ids>) -> u64 {
    let cursors = disk.cursors().unwrap_or_default();
    cursors.get(usize::from(BIN)).copied().unwrap_or(0)
}

/// Returns whether a disk holds a chunk with a verifiable stamp.
pub(super) fn has_valid_stamp(disk: &Disk<Ids>, address: &u8) -> bool {
    matches!(disk.chunk(address), Ok(Some(chunk)) if chunk.stamp)
}

/// Returns whether a chunk is in the pull index.
pub(super) fn is_indexed(disk: &Disk<Ids>, address: u8) -> bool {
    disk.entries(BIN).any(|(_, indexed)| indexed == address)
}

fn numbers(set: &IntervalSet) -> FlatMap<u64, ()> {
    let mut found = FlatMap::new();
    let last = set.last().clamp(MIN_NUMBERS, MAX_NUMBERS);
    for number in (1..=last).filter(|number| set.contains(*number)) {
        found.insert(number, ());
    }
    found
}

/// Returns the bin IDs, up to [`MAX_NUMBERS`], that a node has sealed for the node it pulls from.
pub(super) fn set_of(disk: &Disk<Ids>, node: usize) -> FlatMap<u64, ()> {
    let peer = node.checked_sub(1);
    let set = peer.and_then(|peer| disk.intervals(&(peer as u8), BIN).ok().flatten());
    set.map_or_else(FlatMap::new, |set| numbers(&set))
}

/// Returns the state of a member's worker, or `None` if its bin is inactive.
pub(super) fn worker(member: &Member, worker: Worker) -> Option<WorkerState> {
    let node = member.core.node();
    let source = node.settings().overlay.checked_sub(1)?;
    node.puller().worker(&source, BIN, worker)
}
