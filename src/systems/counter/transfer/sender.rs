//! The sending side of one connection (CTR-23, CTR-24).

use std::ops::Range;

use serde::Serialize;

use super::defect::Defect;
use super::entries::Entries;
use super::message::{Message, RangeDigest};
use super::replica::Config;
use super::summary::Summary;
use super::table::{self, Table};

/// The sending state of one connection. It makes a pass over the table to send the key ranges in which the peer
/// differs, and sends every later change. One message is in flight at a time, so changes accumulate while the peer is
/// busy.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Sender {
    /// The key at which the current pass over the table continues.
    cursor: Option<String>,
    /// Whether a new pass over the table is needed: at the start, and after queued changes were dropped.
    needs_pass: bool,
    /// The page of entries whose digests are in flight. After the reply, only the entries in ranges that differ.
    page: Entries,
    /// The changed entries that are queued for the peer.
    pending: Entries,
    /// The remaining parts of a queue that was too large for one message, last first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    parts: Vec<Message>,
    #[serde(skip_serializing_if = "Option::is_none")]
    probe: Option<Probe>,
    awaits_reply: bool,
    /// The depth (hops caught up, CTR-25) that was last reported to the peer.
    reported_depth: Option<u8>,
}

/// The progress of the comparison of summaries, which precedes the first pass and may replace it (CTR-37).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
enum Probe {
    Due,
    InFlight,
}

impl Sender {
    pub(super) fn new(has_summary: bool) -> Self {
        Self {
            cursor: None,
            needs_pass: true,
            page: Entries::default(),
            pending: Entries::default(),
            parts: Vec::new(),
            probe: has_summary.then_some(Probe::Due),
            awaits_reply: false,
            reported_depth: None,
        }
    }

    fn is_in_pass(&self) -> bool {
        self.needs_pass || self.cursor.is_some()
    }

    /// Returns whether the peer has acknowledged every entry.
    pub(super) fn is_drained(&self) -> bool {
        let has_queue = !self.page.is_empty() || !self.pending.is_empty() || !self.parts.is_empty();
        !self.is_in_pass() && !self.awaits_reply && !has_queue
    }

    /// Queues changed entries for the peer. If the queue overflows, drops it and schedules another pass over the table.
    pub(super) fn enqueue(&mut self, changes: &Entries, config: &Config) {
        let is_skipped = config.has(Defect::ChangesDuringPassDropped) && self.cursor.is_some();
        // A pass that has not begun will read these changes from the table.
        if self.needs_pass || is_skipped {
            return;
        }
        self.pending.join(changes);
        if self.pending.bytes() > config.max_pending_bytes {
            self.pending = Entries::default();
            self.needs_pass = !config.has(Defect::OverflowDropped);
        }
    }

    pub(super) fn next<T: Table>(
        &mut self,
        table: &T,
        depth: u8,
        summary: Option<Summary>,
        config: &Config,
    ) -> Result<Option<Message>, T::Error> {
        if self.awaits_reply {
            return Ok(None);
        }
        if let Some(summary) = summary.filter(|_| self.probe == Some(Probe::Due)) {
            // The summary covers the table as it is now, so later changes must be queued.
            self.needs_pass = false;
            self.probe = Some(Probe::InFlight);
            self.awaits_reply = true;
            return Ok(Some(Message::Compare(vec![summary.range()])));
        }
        if let Some(part) = self.parts.pop() {
            self.awaits_reply = true;
            return Ok(Some(part));
        }
        if !self.page.is_empty() {
            // Changes travel with the pages, so they cannot starve the pass.
            self.pending.join(&std::mem::take(&mut self.page));
        } else if self.is_in_pass() {
            let first = self.cursor.take().unwrap_or_else(|| {
                self.needs_pass = false;
                String::new()
            });
            (self.page, self.cursor) = table::page(table, &first, config.page_bytes)?;
            if !self.page.is_empty() {
                self.awaits_reply = true;
                let digest = |range| RangeDigest::of(&self.page, range, config.defect);
                return Ok(Some(Message::Compare(
                    ranges(&self.page, config).map(digest).collect(),
                )));
            }
        }
        let is_current = !self.is_in_pass() || config.has(Defect::CompleteDuringPass);
        let depth = is_current.then_some(depth);
        if self.pending.is_empty() && depth == self.reported_depth {
            return Ok(None);
        }
        self.reported_depth = depth.or(self.reported_depth);
        self.awaits_reply = true;
        let parts = std::mem::take(&mut self.pending).split(config.message_bytes);
        let parts = parts.into_iter().rev().enumerate().map(|(later, entries)| {
            let depth = depth.filter(|_| later == 0 || config.has(Defect::CompleteBeforeLastPart));
            Message::Merge { entries, depth }
        });
        self.parts = parts.collect();
        Ok(self.parts.pop())
    }

    /// Handles the reply to the message in flight, keeping the entries of the ranges that differ. A range that the
    /// reply omits counts as different.
    pub(super) fn replied(&mut self, differs: &[bool], config: &Config) {
        self.awaits_reply = false;
        if self
            .probe
            .take_if(|probe| *probe == Probe::InFlight)
            .is_some()
        {
            self.needs_pass |= differs != [false];
        }
        let page = std::mem::take(&mut self.page);
        for (number, range) in ranges(&page, config).enumerate() {
            if differs.get(number) != Some(&false) {
                for (key, version) in range.map(|index| page.get(index)) {
                    self.page.push(key, version);
                }
            }
        }
    }
}

/// Splits the indices of a page into the ranges that are compared.
fn ranges(page: &Entries, config: &Config) -> impl Iterator<Item = Range<usize>> + use<> {
    let (len, step) = (page.len(), config.range_len.max(1));
    (0..len)
        .step_by(step)
        .map(move |start| start..len.min(start + step))
}
