//! The sending side of a transfer to one process (CTR-23, CTR-24, CTR-43).

use std::borrow::Cow;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;

use super::entries::Entries;
use super::message::{Message, RangeDigest};
use super::queue::Queue;
use super::ranges::{CoarseRanges, successor};
use super::relay::{Report, Sources, WriterSuffix};
use super::replica::Config;
use super::root_digest::RootDigest;
use super::table::{self, Table};
use super::thresholds::Thresholds;
use super::window::Window;

/// The maximum size of a page, in windows. Its digests then fit into one, and changes wait for few of its messages.
const WINDOWS_PER_PAGE: usize = 8;

/// The state of a transfer to a peer. It makes a pass over the table to send the key ranges in which the peer
/// differs, and sends every later change. One message is in flight at a time, so changes accumulate while the peer is
/// busy.
///
/// A pass narrows the differences down in steps: the root digest, coarse ranges, and the fine ranges of a page. A replica
/// without a root digest begins with the last step.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Sender {
    /// Whether a new pass is needed: at the start, and after changes were dropped or omitted in vain.
    needs_pass: bool,
    /// The key at which the comparison of coarse ranges continues.
    #[serde(skip_serializing_if = "Option::is_none")]
    cursor: Option<String>,
    /// The coarse ranges before the cursor that are not yet sent.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unsent_ranges: Vec<RangeDigest>,
    /// The parts of the table that remain to be compared page by page, in ascending order.
    spans: VecDeque<Span>,
    /// The page of entries whose digests are in flight. After the reply, only the entries in ranges that differ.
    page: Entries,
    /// The changed entries that are queued for the peer.
    pending: Queue,
    /// The rest of a queue that was too large for one message. Later changes wait, so that it ends.
    batch: Queue,
    /// The depth that the last message of the batch reports.
    batch_depth: Option<u8>,
    in_flight: Option<InFlight>,
    /// The message in flight, while it waits for the next connection (CTR-45).
    #[serde(skip)]
    kept: Option<Box<Message>>,
    /// Whether the pass goes before the queue. They take turns, so that neither starves the other.
    is_turn_of_pass: bool,
    /// The depth (hops caught up, CTR-25) that was last reported to the peer.
    reported_depth: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_report: Option<Report>,
    #[serde(skip_serializing_if = "Sources::is_empty")]
    sources: Sources,
    #[serde(skip)]
    pub(super) window: Window,
    #[serde(skip)]
    pub(super) suspension: Option<Suspension>,
    /// Whether a connection has broken, and no later one has carried a depth.
    is_interrupted: bool,
    #[serde(skip)]
    thresholds: Thresholds,
}

/// The wait of a sender for its next connection.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Suspension {
    /// The name of the peer.
    pub(super) node: Arc<str>,
    pub(super) remaining: Duration,
}

/// The keys from `first` to `last`, inclusive, or to the end of the table.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Span {
    first: String,
    last: Option<String>,
}

/// The kind of message that awaits its reply.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
enum InFlight {
    // Saved counterexamples have digests of this form.
    #[serde(rename = "Summary")]
    RootDigest,
    CoarseRanges(Vec<Span>),
    /// The digests of the entries of the page at these indices.
    Page(Vec<Range<usize>>),
    Entries(Entries),
    Report,
}

/// The state of the replica that a message may depend on.
pub(super) struct Context<'a> {
    pub(super) config: &'a Config,
    pub(super) depth: u8,
    pub(super) root_digest: Option<RootDigest>,
    pub(super) coarse: &'a mut CoarseRanges,
    /// The replica's report, if it differs from the last one that was sent.
    pub(super) new_report: Option<Report>,
}

impl Sender {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            needs_pass: true,
            thresholds: config.thresholds,
            ..Self::default()
        }
    }

    /// Returns whether a pass has begun, and has spans of keys left to visit. The page of its last span may still be in flight.
    fn has_begun_pass(&self) -> bool {
        let is_comparing = matches!(
            self.in_flight,
            Some(InFlight::RootDigest | InFlight::CoarseRanges(_))
        );
        is_comparing || self.has_coarse_ranges() || !self.spans.is_empty()
    }

    fn has_coarse_ranges(&self) -> bool {
        self.cursor.is_some() || !self.unsent_ranges.is_empty()
    }

    fn is_in_pass(&self) -> bool {
        self.needs_pass || self.has_begun_pass()
    }

    /// Returns whether the peer has acknowledged every entry that is not left to its sources.
    pub(super) fn is_drained(&self) -> bool {
        let has_queue = !self.page.is_empty() || !self.pending.is_empty() || !self.batch.is_empty();
        !self.is_in_pass() && self.in_flight.is_none() && !has_queue
    }

    pub(super) fn last_report(&self) -> Option<&Report> {
        self.last_report.as_ref()
    }

    /// Returns whether the queue is more than half full, and its overflow would cost a further pass.
    pub(super) fn is_congested(&self, config: &Config) -> bool {
        // A weak link must not hold back the publications for the other peers.
        let is_weak = self.is_interrupted || self.window.is_slow(&self.thresholds);
        !is_weak && !self.needs_pass && self.pending.bytes() > config.max_pending_bytes / 2
    }

    /// Queues changed entries for the peer. If the queue overflows, drops it and schedules another pass over the table.
    pub(super) fn enqueue(&mut self, changes: &Entries, config: &Config) {
        // The first pass will read these changes from the table.
        let has_sent =
            self.has_begun_pass() || self.reported_depth.is_some() || self.last_report.is_some();
        if self.needs_pass && !has_sent {
            return;
        }
        // An omission would cost another pass at the next break, and the passes might never end.
        let changes = if self.is_interrupted {
            Cow::Borrowed(changes)
        } else {
            self.sources.omit(changes)
        };
        if !changes.is_empty() {
            self.pending.join(&changes, &self.thresholds);
        }
        if self.pending.bytes() > config.max_pending_bytes {
            self.pending = Queue::default();
            self.needs_pass = true;
        }
    }

    /// Sets the writers from which the peer receives directly (CTR-40).
    pub(super) fn set_sources(&mut self, writers: &[WriterSuffix]) {
        let has_lost_source = self.sources.replace(writers);
        self.needs_pass |= has_lost_source;
    }

    pub(super) fn keep_if_oversized(&mut self, lost: &Message, bytes: usize) {
        if self.window.is_oversized(bytes, &self.thresholds) {
            let mut kept = lost.clone();
            // A depth holds only on the connection for which it was computed (CTR-25).
            if let Message::Merge { depth, .. } = &mut kept {
                *depth = None;
            }
            self.kept = Some(Box::new(kept));
        }
    }

    pub(super) fn take_kept(&mut self) -> Option<Message> {
        let kept = *self.kept.take()?;
        // A report holds on the connection that completes it. Repeating it there would starve all other messages.
        if let Message::Compare(ranges) = &kept {
            self.last_report = Report::decode(ranges);
        }
        Some(kept)
    }

    /// Takes back the message in flight unless it is kept, and forgets the state that the peer has only for a connection.
    pub(super) fn suspend(&mut self, suspension: Suspension) {
        if self.in_flight.is_some() {
            self.window.note_lost(&self.thresholds);
        }
        match self.in_flight.take_if(|_| self.kept.is_none()) {
            Some(InFlight::RootDigest) => self.needs_pass = true,
            Some(InFlight::CoarseRanges(spans)) => self.cursor = Some(spans[0].first.clone()),
            Some(InFlight::Page(ranges)) => {
                let page = std::mem::take(&mut self.page);
                for range in ranges.iter().rev() {
                    self.spans.push_front(Span {
                        first: page.key(range.start).to_owned(),
                        last: Some(page.key(range.end - 1).to_owned()),
                    });
                }
            }
            Some(InFlight::Entries(entries)) => self.batch.join(&entries, &self.thresholds),
            Some(InFlight::Report) | None => {}
        }
        // The next depth must cover every entry from before the next connection (CTR-25), also the omitted ones.
        self.batch_depth = None;
        self.set_sources(&[]);
        self.reported_depth = None;
        self.last_report = None;
        self.is_interrupted = true;
        self.suspension = Some(suspension);
    }

    /// Does a slice of the work for the next message. Returns whether more may remain.
    pub(super) fn prepare<E>(
        &mut self,
        table: &dyn Table<Error = E>,
        coarse: &mut CoarseRanges,
        config: &Config,
    ) -> Result<bool, E> {
        if !self.batch.is_empty() {
            let bytes = self.message_bytes(config);
            return Ok(self.batch.flatten(bytes, &self.thresholds));
        }
        let are_ranges_next =
            self.in_flight.is_none() && self.has_pass_priority() && self.spans.is_empty();
        Ok(are_ranges_next && self.read_coarse_ranges(table, coarse, config)?)
    }

    fn message_bytes(&self, config: &Config) -> usize {
        config.message_bytes.min(self.window.bytes())
    }

    fn has_pass_priority(&self) -> bool {
        let is_due = self.is_turn_of_pass || self.pending.is_empty();
        is_due && self.batch.is_empty() && self.page.is_empty()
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
            self.in_flight = Some(InFlight::Report);
            return Ok(Some(self.last_report.insert(report).message()));
        }
        while self.has_pass_priority() && self.is_in_pass() {
            let ranges = self.continue_pass(table, &mut context)?;
            if !ranges.is_empty() {
                self.is_turn_of_pass = false;
                return Ok(Some(Message::Compare(ranges)));
            }
        }
        Ok(self.next_entries(&context))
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
        } else if self.has_coarse_ranges() {
            self.read_coarse_ranges(table, context.coarse, config)?;
            self.window.note_sent(self.unsent_range_bytes());
            let mut digests = std::mem::take(&mut self.unsent_ranges);
            // A range with the whole table would only repeat the comparison of the root digests.
            if self.cursor.is_none() && matches!(&*digests, [only] if only.first.is_empty()) {
                digests.clear();
                // The default span covers the whole table.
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
            if context.root_digest.is_none() {
                self.spans.push_back(Span::default());
            }
            (
                context
                    .root_digest
                    .map(RootDigest::range)
                    .into_iter()
                    .collect(),
                InFlight::RootDigest,
            )
        };
        self.in_flight = (!digests.is_empty()).then_some(kind);
        Ok(digests)
    }

    fn unsent_range_bytes(&self) -> usize {
        let ranges = self.unsent_ranges.iter();
        ranges
            .map(|range| range.first.len() + range.last.len())
            .sum()
    }

    /// Adds coarse ranges to the next message. Returns whether it stopped early, after reading a slice of the table.
    fn read_coarse_ranges<E>(
        &mut self,
        table: &dyn Table<Error = E>,
        coarse: &mut CoarseRanges,
        config: &Config,
    ) -> Result<bool, E> {
        let max_bytes = config.page_bytes.clamp(1, self.window.bytes());
        let mut bytes = self.unsent_range_bytes();
        let mut read = 0;
        while self.unsent_ranges.len() < self.thresholds.coarse_ranges && bytes < max_bytes {
            if read >= self.thresholds.slice_len as u64 {
                return Ok(true);
            }
            let Some(first) = self.cursor.take() else {
                break;
            };
            let is_known = coarse.known_at(&first).is_some();
            let Some(range) = coarse.starting_at(&first, table, config)? else {
                break;
            };
            if !is_known {
                read += range.len;
            }
            self.cursor = Some(successor(&range.last));
            bytes += range.first.len() + range.last.len();
            self.unsent_ranges.push(range);
        }
        Ok(false)
    }

    /// Moves the first entries of the spans into the page, until it is full. Returns the indices of its fine ranges.
    fn fill_page<T: Table>(
        &mut self,
        table: &T,
        config: &Config,
    ) -> Result<Vec<Range<usize>>, T::Error> {
        let max_bytes = self.window.bytes().saturating_mul(WINDOWS_PER_PAGE);
        let max_bytes = max_bytes.min(config.page_bytes);
        let mut ranges = Vec::new();
        while let Some(span) = self.spans.pop_front() {
            let start = self.page.len();
            let last = span.last.as_deref();
            let next = table::fill_page(table, &span.first, last, max_bytes, &mut self.page)?;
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

    /// Returns the next part of the batch. A new batch has the queue, the differing entries of the page and the depth.
    fn next_entries(&mut self, context: &Context<'_>) -> Option<Message> {
        if self.batch.is_empty() {
            if !self.page.is_empty() {
                let differing = std::mem::take(&mut self.page);
                self.pending.join(&differing, &self.thresholds);
            }
            let depth = (!self.is_in_pass()).then_some(context.depth);
            if self.pending.is_empty() && depth == self.reported_depth {
                return None;
            }
            self.reported_depth = depth.or(self.reported_depth);
            self.is_turn_of_pass = self.is_in_pass();
            self.batch = std::mem::take(&mut self.pending);
            self.batch_depth = depth;
        }
        let bytes = self.message_bytes(context.config);
        let entries = self.batch.take(bytes, &self.thresholds);
        let depth = self.batch_depth.take_if(|_| self.batch.is_empty());
        self.is_interrupted &= depth.is_none();
        self.window.note_sent(entries.bytes());
        self.in_flight = Some(InFlight::Entries(entries.clone()));
        Some(Message::Merge { entries, depth })
    }

    /// Handles the reply to the message in flight, keeping the ranges that differ. A range that the reply omits counts
    /// as different.
    pub(super) fn replied(&mut self, differs: &[bool]) {
        let is_different = |number: usize| differs.get(number) != Some(&false);
        match self.in_flight.take() {
            // The root digest is the only range of its message. If it differs, the coarse ranges begin at the first key.
            Some(InFlight::RootDigest) if is_different(0) => self.cursor = Some(String::new()),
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
