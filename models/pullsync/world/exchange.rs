//! The oracle for one outgoing exchange (spec 7).

use std::fmt::{self, Display};

use concord_model_harness::world::{Violation, require};
use concord_pullsync::error::Reason;
use concord_pullsync::message::{Exchanged, Failure, Purpose};
use concord_pullsync::puller::{Range, Worker};
use concord_pullsync::{Chunk, Message, Mode, Output};

use super::deferral::Deferred;
use super::host::Observed;
use super::properties::{CANCELS_FAILURES, EXCHANGE_OUTCOME};
use super::space::{Names, batch, is_valid, show_peer};
use super::store::{Store, Write};
use super::tables::Contents;
use super::wording::show_range;
use crate::names;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct WorkerKey {
    pub(super) peer: u8,
    pub(super) bin: u8,
    pub(super) worker: Worker,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Outgoing {
    pub(super) key: WorkerKey,
    pub(super) range: Range,
    ruid: u32,
    pub(super) topmost: Option<u64>,
    pub(super) deferred: Option<Deferred>,
    pub(super) outstanding: Vec<u8>,
    /// Whether the want has omitted an absent chunk that no client has deleted.
    is_partial: bool,
    pub(super) kept: Vec<Chunk<Names>>,
    rejected: Vec<u8>,
    /// The ending that the current input requires.
    pub(super) due: Option<Ending>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Ending {
    Complete,
    /// The wanted chunks are stored, but others were left to another peer, so nothing is sealed (spec 7.1).
    Postponed,
    /// The stream broke or the worker was stopped, so the accepted chunks are stored.
    Broken,
    /// The server broke the protocol, so no chunk is stored.
    Fatal,
    /// The page has a record that the server cannot deliver (spec 9.4, step 6).
    BadPage,
    Disconnected,
}

impl Display for WorkerKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let worker = match self.worker {
            Worker::Hist => "historical",
            Worker::Live => "live",
        };
        let peer = show_peer(self.peer);
        write!(f, "the {worker} worker for bin {} of {peer}", self.bin)
    }
}

impl Display for Outgoing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let range = show_range(self.range.from, self.range.to);
        let state = match self.due {
            None => "is still running",
            Some(Ending::Complete) => "is complete",
            Some(Ending::Postponed) => "has left chunks to another peer",
            Some(Ending::Broken) => "has broken or was stopped",
            Some(Ending::Fatal) => "has received an invalid reply",
            Some(Ending::BadPage) => "has met a bad record",
            Some(Ending::Disconnected) => "has lost its connection",
        };
        write!(
            f,
            "the exchange in which {} pulls {range} {state}",
            self.key
        )
    }
}

/// The decisions about an offer that the oracle takes from the core's outputs. The invariants and the goals check them.
#[derive(Default)]
pub(super) struct Choices<'a> {
    pub(super) is_deferred: bool,
    /// Whether the page is postponed. The want does not show that if it omits only other versions of indexed chunks.
    is_postponed: bool,
    /// The bits of the want, which may select other versions of indexed chunks, and omit chunks of other peers.
    want: &'a [u8],
}

impl<'a> Choices<'a> {
    pub(super) fn new(own: u32, outputs: &'a [Output<Names>]) -> Self {
        let mut choices = Choices::default();
        for output in outputs {
            match output {
                Output::Arm { stream } if *stream == own => choices.is_deferred = true,
                Output::Send {
                    message: Message::Want { bit_vector },
                    ..
                } => choices.want = bit_vector,
                other => choices.is_postponed |= is_postponement(other),
            }
        }
        choices
    }
}

pub(super) fn is_postponement(output: &Output<Names>) -> bool {
    matches!(output, Output::Exchanged(report) if report.result == Err(Failure::Postponed))
}

impl Outgoing {
    pub(super) fn new(key: WorkerKey, range: Range, ruid: u32) -> Self {
        Outgoing {
            key,
            range,
            ruid,
            topmost: None,
            deferred: None,
            outstanding: Vec::new(),
            is_partial: false,
            kept: Vec::new(),
            rejected: Vec::new(),
            due: None,
        }
    }

    /// Follows a message, and returns the required reply.
    pub(super) fn receive(
        &mut self,
        message: &Message<Names>,
        choices: &Choices<'_>,
        store: &Store,
    ) -> Option<Message<Names>> {
        let mut reply = None;
        match (message, self.topmost) {
            (
                Message::Offer {
                    topmost, hashes, ..
                },
                None,
            ) if self.deferred.is_none() => {
                self.topmost = Some(*topmost);
                if !(self.range.from..=self.range.to.min(u64::MAX - 1)).contains(topmost) {
                    self.due = Some(Ending::Fatal);
                } else if hashes.contains(&0) {
                    self.due = Some(Ending::BadPage);
                } else if !hashes.is_empty() {
                    reply = Some(self.want(hashes, choices.want, &store.contents));
                }
            }
            (Message::Delivery(delivery), Some(_)) => {
                let mut stamps = [&[delivery.stamp], &delivery.stamps[..]].concat();
                let accepted = (stamps.iter()).position(|stamp| store.accepts_batch(batch(*stamp)));
                stamps.swap(0, accepted.unwrap_or(0));
                let is_held = |address| store.contents.is_indexed(address);
                match delivery
                    .address
                    .filter(|address| self.outstanding.contains(address))
                {
                    None => self.due = Some(Ending::Fatal),
                    Some(address) if accepted.is_none() && !is_held(address) => {
                        self.rejected.push(address)
                    }
                    Some(_) if !is_valid(delivery.data) => {
                        self.kept.clear();
                        self.due = Some(Ending::BadPage);
                    }
                    Some(address) => self.kept.extend(stamps.into_iter().map(|stamp| Chunk {
                        address,
                        data: delivery.data,
                        stamp,
                    })),
                }
                self.outstanding
                    .retain(|address| Some(*address) != delivery.address);
            }
            _ => self.due = Some(Ending::Broken),
        }
        if self.outstanding.is_empty() {
            self.due
                .get_or_insert(match self.is_partial || choices.is_postponed {
                    true => Ending::Postponed,
                    false => Ending::Complete,
                });
        }
        reply
    }

    /// Returns whether the exchange has wanted a chunk, and has neither stored nor rejected it.
    pub(super) fn is_fetching(&self, address: u8) -> bool {
        self.outstanding.contains(&address) || self.kept.iter().any(|it| it.address == address)
    }

    fn want(&mut self, hashes: &[u8], chosen: &[u8], contents: &Contents) -> Message<Names> {
        let mut bits = vec![0_u8; hashes.len() / 8 + 1];
        for (index, address) in hashes.iter().enumerate() {
            let is_chosen =
                (chosen.get(index / 8)).is_some_and(|byte| byte >> (index % 8) & 1 == 1);
            if self.outstanding.contains(address) {
                continue;
            }
            if is_chosen {
                bits[index / 8] |= 1 << (index % 8);
                self.outstanding.push(*address);
            } else if !contents.is_indexed(*address) && !contents.history.deleted.contains(address)
            {
                self.is_partial = true;
            }
        }
        Message::Want {
            bit_vector: bits.into(),
        }
    }

    pub(super) fn end_input(&mut self, reason: Reason) {
        let is_withheld = reason == Reason::Eof && self.topmost.is_some();
        self.due = Some(if is_withheld {
            Ending::BadPage
        } else {
            Ending::Broken
        });
    }

    /// Appends the writes that the due ending requires.
    pub(super) fn required_writes(&self, contents: &Contents, writes: &mut Vec<Write>) {
        if self.due.is_some_and(|due| due != Ending::Fatal) && !self.kept.is_empty() {
            writes.push(Write::Put(Mode::Sync, self.kept.clone()));
        }
        if let (Some(Ending::Complete), Some(topmost)) = (self.due, self.topmost) {
            let WorkerKey { peer, bin, .. } = self.key;
            let old = contents.sealed(peer, bin);
            let ids = 1..=topmost.max(old.last().copied().unwrap_or(0));
            let ids = ids
                .filter(|id| (self.range.from..=topmost).contains(id) || old.contains(id))
                .collect();
            writes.push(Write::Seal { peer, bin, ids });
        }
    }

    /// Checks the core's report of the exchange's end, and returns whether the exchange was cancelled.
    pub(super) fn check_report(
        &self,
        report: &Exchanged<Names>,
        seen: &Observed<'_>,
    ) -> Result<bool, Violation> {
        let is_complete = self.due == Some(Ending::Complete);
        let is_postponed = self.due == Some(Ending::Postponed);
        let is_right = match report.result {
            Ok(topmost) => {
                is_complete
                    && self.topmost == Some(topmost)
                    && seen
                        .store
                        .contents
                        .sealed(report.peer, report.bin)
                        .contains(&topmost)
            }
            Err(Failure::Postponed) => is_postponed,
            Err(_) => seen.has_failed || self.due.is_some() && !is_complete && !is_postponed,
        };
        require!(
            EXCHANGE_OUTCOME,
            is_right,
            "{self}, but reports {}",
            match &report.result {
                Ok(topmost) => format!("that it has sealed up to ID {topmost}"),
                Err(failure) => format!("the failure \"{failure}\""),
            }
        );
        let mut stored = Vec::from_iter(self.kept.iter().map(|chunk| chunk.address));
        stored.dedup();
        require!(
            EXCHANGE_OUTCOME,
            seen.has_failed
                || !is_complete && !is_postponed
                || (&report.stored, &report.rejected) == (&stored, &self.rejected),
            "{self}, and reports {{{}}} as stored and {{{}}} as rejected, expected {{{}}} and {{{}}}",
            names::chunks(&report.stored),
            names::chunks(&report.rejected),
            names::chunks(&stored),
            names::chunks(&self.rejected)
        );
        let is_cancelled = seen.outputs.iter().any(|output| {
            matches!(*output, Output::Open { peer, purpose: Purpose::Cancel { ruid } }
                if (peer, ruid) == (self.key.peer, self.ruid))
        });
        // After the last delivery or a disconnect, the server has no handler left to cancel.
        let needs_cancel = !is_complete && !is_postponed && self.due != Some(Ending::Disconnected);
        require!(
            CANCELS_FAILURES,
            is_cancelled || !needs_cancel,
            "{self}, but is not cancelled"
        );
        Ok(is_cancelled && report.result.is_err())
    }
}
