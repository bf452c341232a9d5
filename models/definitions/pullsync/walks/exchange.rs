//! The oracle for one outgoing exchange (spec 7).

use concord_systems::pullsync::{
    Chunk, Exchanged, Message, Mode, Output, Purpose, Range, Reason, Worker,
};

use super::host::Observed;
use super::properties::{CANCELS_FAILURES, EXCHANGE_OUTCOME};
use super::space::Names;
use super::store::{Store, Write};
use super::tables::Contents;
use crate::sampled::{Violation, require};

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
    outstanding: Vec<u8>,
    pub(super) kept: Vec<Chunk<Names>>,
    /// The ending that the current input requires.
    pub(super) due: Option<Ending>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Ending {
    Complete,
    /// The stream broke or the worker was stopped, so the accepted chunks are stored.
    Broken,
    /// The server broke the protocol, so no chunk is stored.
    Fatal,
    /// The page has a record that the server cannot deliver (spec 9.4, step 6).
    BadPage,
    Disconnected,
}

impl Outgoing {
    pub(super) fn new(key: WorkerKey, range: Range, ruid: u32) -> Self {
        Outgoing {
            key,
            range,
            ruid,
            topmost: None,
            outstanding: Vec::new(),
            kept: Vec::new(),
            due: None,
        }
    }

    /// Follows a message, and returns the required reply.
    pub(super) fn receive(
        &mut self,
        message: &Message<Names>,
        store: &Store,
    ) -> Option<Message<Names>> {
        let mut reply = None;
        match (message, self.topmost) {
            (Message::Offer { topmost, hashes }, None) => {
                self.topmost = Some(*topmost);
                if !(self.range.from..=self.range.to.min(u64::MAX - 1)).contains(topmost) {
                    self.due = Some(Ending::Fatal);
                } else if hashes.contains(&0) {
                    self.due = Some(Ending::BadPage);
                } else if !hashes.is_empty() {
                    reply = Some(self.want(hashes, &store.contents));
                }
            }
            (Message::Delivery(delivery), Some(_)) => {
                match delivery
                    .address
                    .filter(|address| self.outstanding.contains(address))
                {
                    None => self.due = Some(Ending::Fatal),
                    Some(_) if !store.accepts_batch(delivery.stamp) => {}
                    Some(_) if !delivery.data => self.due = Some(Ending::BadPage),
                    Some(address) => self.kept.push(Chunk {
                        address,
                        data: true,
                        stamp: delivery.stamp,
                    }),
                }
                self.outstanding
                    .retain(|address| Some(*address) != delivery.address);
            }
            _ => self.due = Some(Ending::Broken),
        }
        if self.outstanding.is_empty() {
            self.due.get_or_insert(Ending::Complete);
        }
        reply
    }

    fn want(&mut self, hashes: &[u8], contents: &Contents) -> Message<Names> {
        let mut bits = vec![0_u8; hashes.len() / 8 + 1];
        for (index, address) in hashes.iter().enumerate() {
            if !contents.is_indexed(*address) && !self.outstanding.contains(address) {
                bits[index / 8] |= 1 << (index % 8);
                self.outstanding.push(*address);
            }
        }
        Message::Want {
            bit_vector: bits.into(),
        }
    }

    pub(super) fn end_input(&mut self, reason: Reason) {
        let is_withheld = reason == Reason::Eof && self.topmost.is_some() && self.kept.is_empty();
        self.due = Some(if is_withheld {
            Ending::BadPage
        } else {
            Ending::Broken
        });
    }

    /// Appends the writes that the due ending requires.
    pub(super) fn required_writes(&self, contents: &Contents, writes: &mut Vec<Write>) {
        if matches!(
            self.due,
            Some(Ending::Complete | Ending::Broken | Ending::Disconnected)
        ) && !self.kept.is_empty()
        {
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
            Err(_) => seen.has_failed || self.due.is_some() && !is_complete,
        };
        require!(
            EXCHANGE_OUTCOME,
            is_right,
            "{self:?} ends with {:?}",
            report.result
        );
        let is_cancelled = seen.outputs.iter().any(|output| {
            matches!(*output, Output::Open { peer, purpose: Purpose::Cancel { ruid } }
                if (peer, ruid) == (self.key.peer, self.ruid))
        });
        // After the last delivery or a disconnect, the server has no handler left to cancel.
        let needs_cancel = !is_complete && self.due != Some(Ending::Disconnected);
        require!(
            CANCELS_FAILURES,
            is_cancelled || !needs_cancel,
            "{self:?} is not cancelled"
        );
        Ok(is_cancelled && report.result.is_err())
    }
}
