//! The sending side of one connection (CTR-23, CTR-24).

use std::collections::VecDeque;
use std::ops::Range;

use serde::Serialize;

use super::entries::Entries;
use super::message::{Message, RangeDigest};
use super::ranges::{CoarseRanges, successor};
use super::relay::{Report, Sources, Writer};
use super::replica::Config;
use super::summary::Summary;
use super::table::{self, Table};

/// The maximum number of coarse ranges in one message, which bounds the time for which either side reads its table.
const MAX_COARSE_RANGES: usize = 256;

/// The sending state of one connection. It makes a pass over the table to send the key ranges in which the peer
/// differs, and sends every later change. One message is in flight at a time, so changes accumulate while the peer is
/// busy.
///
/// A pass narrows the differences down in steps: the summary, coarse ranges, and the fine ranges of a page. A replica
/// without a summary begins with the last step.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Sender {
    /// Whether a new pass is needed: at the start, and after changes were dropped or omitted in vain.
    pub(super) needs_pass: bool,
    /// The key at which the comparison of coarse ranges continues.
    #[serde(skip_serializing_if = "Option::is_none")]
    cursor: Option<String>,
    /// The parts of the table that remain to be compared page by page, in ascending order.
    spans: VecDeque<Span>,
    /// The page of entries whose digests are in flight. After the reply, only the entries in ranges that differ.
    pub(super) page: Entries,
    /// The changed entries that are queued for the peer.
    pending: Entries,
    /// The remaining parts of a queue that was too large for one message, last first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) parts: Vec<Message>,
    pub(super) in_flight: Option<InFlight>,
    /// Whether the pass goes before the queue. They take turns, so that neither starves the other.
    is_turn_of_pass: bool,
    /// The depth (hops caught up, CTR-25) that was last reported to the peer.
    pub(super) reported_depth: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_report: Option<Report>,
    #[serde(skip_serializing_if = "Sources::is_empty")]
    sources: Sources,
}

/// The keys from `first` to `last`, inclusive, or to the end of the table.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Span {
    first: String,
    last: Option<String>,
}

/// The kind of message that awaits its reply.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum InFlight {
    Summary,
    CoarseRanges(Vec<Span>),
    /// The digests of the entries of the page at these indices.
    Page(Vec<Range<usize>>),
    Other,
}

/// The state of the replica that a message may depend on.
pub(super) struct Context<'a> {
    pub(super) config: &'a Config,
    pub(super) depth: u8,
    pub(super) summary: Option<Summary>,
    pub(super) coarse: &'a mut CoarseRanges,
    /// The replica's report, if it differs from the last one that was sent.
    pub(super) new_report: Option<Report>,
}

impl Sender {
    pub(super) fn new() -> Self {
        Self {
            needs_pass: true,
            ..Self::default()
        }
    }

    pub(super) fn has_begun_pass(&self) -> bool {
        let is_comparing = matches!(
            self.in_flight,
            Some(InFlight::Summary | InFlight::CoarseRanges(_))
        );
        is_comparing || self.cursor.is_some() || !self.spans.is_empty()
    }

    fn is_in_pass(&self) -> bool {
        self.needs_pass || self.has_begun_pass()
    }

    /// Returns whether the peer has acknowledged every entry that is not left to its sources.
    pub(super) fn is_drained(&self) -> bool {
        let has_queue = !self.page.is_empty() || !self.pending.is_empty() || !self.parts.is_empty();
        !self.is_in_pass() && self.in_flight.is_none() && !has_queue
    }

    pub(super) fn last_report(&self) -> Option<&Report> {
        self.last_report.as_ref()
    }

    /// Returns whether the queue is more than half full, and its overflow would cost a further pass.
    pub(super) fn is_congested(&self, config: &Config) -> bool {
        !self.needs_pass && self.pending.bytes() > config.max_pending_bytes / 2
    }

    /// Queues changed entries for the peer. If the queue overflows, drops it and schedules another pass over the table.
    pub(super) fn enqueue(&mut self, changes: &Entries, config: &Config) {
        // The first pass will read these changes from the table.
        let has_sent =
            self.has_begun_pass() || self.reported_depth.is_some() || self.last_report.is_some();
        if self.needs_pass && !has_sent {
            return;
        }
        let changes = self.sources.omit(changes);
        if !changes.is_empty() {
            self.pending.join(&changes);
        }
        if self.pending.bytes() > config.max_pending_bytes {
            self.pending = Entries::default();
            self.needs_pass = true;
        }
    }

    /// Sets the writers from which the peer receives directly (CTR-40).
    pub(super) fn set_sources(&mut self, writers: &[Writer]) {
        let has_lost_source = self.sources.replace(writers);
        self.needs_pass |= has_lost_source;
    }

    pub(super) fn next<T: Table>(
        &mut self,
        table: &T,
        mut context: Context<'_>,
    ) -> Result<Option<Message>, T::Error> {
        if self.in_flight.is_some() {
            return Ok(None);
        }
        if let Some(report) = context.new_report.take() {
            self.in_flight = Some(InFlight::Other);
            return Ok(Some(self.last_report.insert(report).message()));
        }
        let has_priority = self.is_turn_of_pass || self.pending.is_empty();
        while has_priority && self.parts.is_empty() && self.page.is_empty() && self.is_in_pass() {
            let ranges = self.continue_pass(table, &mut context)?;
            if !ranges.is_empty() {
                self.is_turn_of_pass = false;
                return Ok(Some(Message::Compare(ranges)));
            }
        }
        if self.parts.is_empty() {
            self.split_queue(&context);
        }
        self.in_flight = self.parts.last().map(|_| InFlight::Other);
        Ok(self.parts.pop())
    }

    /// Takes the next step of the pass, and returns the ranges that are then in flight, if any.
    fn continue_pass<T: Table>(
        &mut self,
        table: &T,
        context: &mut Context<'_>,
    ) -> Result<Vec<RangeDigest>, T::Error> {
        let config = context.config;
        let (digests, kind) = if !self.spans.is_empty() {
            let ranges = self.fill_page(table, config)?;
            let digest = |range: &Range<usize>| RangeDigest::of(&self.page, range.clone());
            (ranges.iter().map(digest).collect(), InFlight::Page(ranges))
        } else if self.cursor.is_some() {
            let mut digests = self.next_coarse_ranges(table, context)?;
            // A range with the whole table would only repeat the comparison of the summaries.
            if self.cursor.is_none() && matches!(&*digests, [only] if only.first.is_empty()) {
                digests.clear();
                self.spans.push_back(Span::default());
            }
            let spans = digests.iter().map(|range| Span {
                first: range.first.clone(),
                last: Some(range.last.clone()),
            });
            let kind = InFlight::CoarseRanges(spans.collect());
            (digests, kind)
        } else {
            self.needs_pass = false;
            if context.summary.is_none() {
                self.spans.push_back(Span::default());
            }
            (
                context.summary.map(Summary::range).into_iter().collect(),
                InFlight::Summary,
            )
        };
        self.in_flight = (!digests.is_empty()).then_some(kind);
        Ok(digests)
    }

    fn next_coarse_ranges<T: Table>(
        &mut self,
        table: &T,
        context: &mut Context<'_>,
    ) -> Result<Vec<RangeDigest>, T::Error> {
        let mut digests = Vec::new();
        let mut bytes = 0;
        while digests.len() < MAX_COARSE_RANGES
            && let Some(first) = self.cursor.take()
            && let Some(range) = context.coarse.starting_at(&first, table, context.config)?
        {
            self.cursor = Some(successor(&range.last));
            bytes += range.first.len() + range.last.len();
            digests.push(range);
            if bytes >= context.config.page_bytes {
                break;
            }
        }
        Ok(digests)
    }

    /// Moves the first entries of the spans into the page, until it is full. Returns the indices of its fine ranges.
    fn fill_page<T: Table>(
        &mut self,
        table: &T,
        config: &Config,
    ) -> Result<Vec<Range<usize>>, T::Error> {
        let mut ranges = Vec::new();
        while let Some(span) = self.spans.pop_front() {
            let start = self.page.len();
            let last = span.last.as_deref();
            let next =
                table::fill_page(table, &span.first, last, config.page_bytes, &mut self.page)?;
            // A range that reached into the next span would cover keys that the page lacks.
            let end = self.page.len();
            let step = config.range_len.max(1);
            ranges.extend(
                (start..end)
                    .step_by(step)
                    .map(|first| first..end.min(first.saturating_add(step))),
            );
            if let Some(first) = next {
                self.spans.push_front(Span { first, ..span });
                break;
            }
        }
        Ok(ranges)
    }

    /// Turns the queue, the differing entries of the page and a new depth into messages.
    fn split_queue(&mut self, context: &Context<'_>) {
        let config = context.config;
        if !self.page.is_empty() {
            self.pending.join(&std::mem::take(&mut self.page));
        }
        let is_current = !self.is_in_pass();
        let depth = is_current.then_some(context.depth);
        if self.pending.is_empty() && depth == self.reported_depth {
            return;
        }
        self.reported_depth = depth.or(self.reported_depth);
        self.is_turn_of_pass = self.is_in_pass();
        let parts = std::mem::take(&mut self.pending).split(config.message_bytes);
        let parts = parts.into_iter().rev().enumerate().map(|(later, entries)| {
            let depth = depth.filter(|_| later == 0);
            Message::Merge { entries, depth }
        });
        self.parts = parts.collect();
    }

    /// Handles the reply to the message in flight, keeping the ranges that differ. A range that the reply omits counts
    /// as different.
    pub(super) fn replied(&mut self, differs: &[bool]) {
        let is_different = |number: usize| differs.get(number) != Some(&false);
        match self.in_flight.take() {
            Some(InFlight::Summary) if is_different(0) => self.cursor = Some(String::new()),
            Some(InFlight::CoarseRanges(spans)) => {
                let spans = spans.into_iter().enumerate();
                self.spans.extend(
                    spans.filter_map(|(number, span)| is_different(number).then_some(span)),
                );
            }
            Some(InFlight::Page(ranges)) => {
                let page = std::mem::take(&mut self.page);
                for (_, range) in ranges
                    .into_iter()
                    .enumerate()
                    .filter(|(number, _)| is_different(*number))
                {
                    for (key, version) in range.map(|index| page.get(index)) {
                        self.page.push(key, version);
                    }
                }
            }
            _ => {}
        }
    }
}
