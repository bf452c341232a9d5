//! A `CausalBuffer` beside plain sets of its delivered and waiting messages.

use std::hash::{Hash, Hasher};
use std::iter;

use concord_causal::{BufferError, CausalBuffer, MessageId, Node, Stamped};
use concord_model_harness::lockstep::{Comparison, compare};
use concord_model_harness::story;
use serde::Serialize;

use super::NAMES;
use crate::text::id_text;

/// A set of messages, with one bit for each in the order in which they were sent. That position is also the payload.
pub(super) type Messages = u64;

/// Returns the positions of a set's messages, which are in a causal order.
pub(super) fn each(mut set: Messages) -> impl Iterator<Item = usize> {
    iter::from_fn(move || {
        let first = set.trailing_zeros() as usize;
        set &= set.checked_sub(1)?;
        Some(first)
    })
}

pub(super) const fn has(set: Messages, message: usize) -> bool {
    set >> message & 1 == 1
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub(super) struct Sent {
    pub(super) stamped: Stamped<usize>,
    /// All direct and indirect causes.
    pub(super) past: Messages,
    /// The messages that are no heads once this one is delivered.
    replaced: Messages,
}

impl Hash for Sent {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        // The past determines the causes.
        (self.stamped.id(), self.past).hash(hasher);
    }
}

/// The heads that a member has had at some time, with the messages that they stand for.
#[derive(Clone, Copy)]
pub(super) struct Report<'a> {
    pub(super) heads: &'a [MessageId],
    pub(super) delivered: Messages,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Member {
    pub(super) buffer: CausalBuffer<usize>,
    pub(super) me: Node,
    pub(super) incarnation: u64,
    pub(super) limit: Option<u32>,
    pub(super) delivered: Messages,
    pub(super) waiting: Messages,
}

impl Member {
    pub(super) fn new(member: usize, incarnation: u64) -> Self {
        let me = Node(member as u16);
        Self {
            buffer: CausalBuffer::new(me, NAMES.len(), incarnation),
            me,
            incarnation,
            limit: None,
            delivered: 0,
            waiting: 0,
        }
    }

    pub(super) fn set_limit(&mut self, limit: u32) {
        self.buffer = self.buffer.clone().with_limit(limit as usize);
        self.limit = Some(limit);
    }

    pub(super) fn restart(&mut self, incarnation: u64) {
        self.buffer.restart(incarnation);
        self.incarnation = incarnation;
    }

    pub(super) fn report(&self) -> Report<'_> {
        Report {
            heads: self.buffer.heads(),
            delivered: self.delivered,
        }
    }

    pub(super) fn send(&mut self, sent: &mut Vec<Sent>) -> Comparison {
        let heads = self.buffer.heads().to_vec();
        let stamped = self.buffer.send(sent.len());
        let id = stamped.id();
        story::outcome(&format_args!("whose id is {}", id_text(id)));
        let own = filter(self.delivered, sent, |it| it.member == self.me);
        let earlier = filter(own, sent, |it| it.incarnation == self.incarnation);
        // An incarnation continues from all messages of its member that it has at first (spec 6.9).
        let (replaced, previous) = match each(earlier).last() {
            Some(last) => (earlier, sent[last].stamped.id().seq),
            None => (own, own.count_ones().into()),
        };
        let causes = stamped.causes().to_vec();
        let past = self.delivered;
        self.delivered |= 1 << sent.len();
        sent.push(Sent {
            stamped,
            past,
            replaced,
        });
        compare!(
            "the member, incarnation and number of the new message",
            (id.member, id.incarnation, id.seq),
            (self.me, self.incarnation, previous + 1)
        );
        compare!("the causes of the new message", causes, heads);
        Ok(())
    }

    /// Like [`Self::accept`], and checks that both methods for a receipt agree.
    pub(super) fn receive(&mut self, message: usize, sent: &[Sent]) -> Comparison {
        let before = self.clone();
        let payloads = self.accept(message, sent)?;
        compare!(
            "whether the buffer equals its former self",
            self.buffer == before.buffer,
            (self.delivered, self.waiting) == (before.delivered, before.waiting)
        );
        let mut copy = before.buffer;
        let result = copy.receive(sent[message].stamped.clone());
        compare!("the result of `receive`", result, payloads);
        compare!("the buffer after `receive`", copy, self.buffer);
        Ok(())
    }

    /// Gives a message to the buffer, and checks its deliveries or its refusal.
    fn accept(&mut self, message: usize, sent: &[Sent]) -> Result<Receipt, String> {
        let is_ready = |message: usize, delivered: Messages| sent[message].past & !delivered == 0;
        let needs_room = !self.knows(message) && !is_ready(message, self.delivered);
        let is_full = self.limit.is_some_and(|it| self.waiting.count_ones() >= it);
        self.waiting |= 1 << message & !self.delivered;
        let mut deliveries = Vec::new();
        let deliver = |id, payload| deliveries.push((id, payload));
        let result = (self.buffer).receive_with(sent[message].stamped.clone(), deliver);
        for &(id, payload) in &deliveries {
            compare!("the id of a delivery", id, sent[payload].stamped.id());
            compare!(
                format!("whether the delivered message {payload} is new and follows its causes"),
                has(self.waiting, payload) && is_ready(payload, self.delivered),
                true
            );
            self.waiting ^= 1 << payload;
            self.delivered |= 1 << payload;
        }
        match &result {
            Ok(()) => {}
            Err(BufferError::Full(refused)) => {
                let refused = *refused.payload();
                story::outcome(&format_args!(
                    "but its full buffer refuses message {refused}"
                ));
                compare!(
                    "whether the refused message had to wait, and is no cause of a waiting one",
                    has(self.waiting & !self.awaited(sent), refused),
                    true
                );
                self.waiting ^= 1 << refused;
            }
            Err(error) => return Err(format!("a valid message is refused: {error}")),
        }
        compare!(
            "whether a message is handed back for lack of room",
            result.is_err(),
            needs_room && is_full
        );
        compare!(
            "a message that still waits although its causes are delivered",
            each(self.waiting).find(|it| is_ready(*it, self.delivered)),
            None::<usize>
        );
        Ok(result.map(|()| deliveries.into_iter().map(|it| it.1).collect()))
    }

    pub(super) fn discard(&mut self, message: usize) {
        self.buffer.retain_waiting(|it| *it.payload() != message);
        self.waiting &= !(1 << message);
    }

    pub(super) const fn knows(&self, message: usize) -> bool {
        has(self.delivered | self.waiting, message)
    }

    /// Returns the direct and indirect causes of the waiting messages.
    fn awaited(&self, sent: &[Sent]) -> Messages {
        each(self.waiting).fold(0, |all, message| all | sent[message].past)
    }

    /// Checks that copies of the buffer catch up if the other messages arrive in order, or first in reverse.
    ///
    /// A buffer's identity omits its ranks and its sleeping queues. So a search may take a buffer in which these are wrong
    /// for one that it has seen, and never go on from it.
    pub(super) fn check_catching_up(&self, sent: &[Sent]) -> Comparison {
        for reversed in [0, sent.len()] {
            let mut copy = self.clone();
            let mut arrived = Vec::new();
            for message in (0..reversed).rev().chain(0..sent.len()) {
                if !copy.knows(message) {
                    arrived.push(message);
                    let result = story::untold(|| copy.accept(message, sent));
                    _ = result.map_err(|error| format!("{error}, if {arrived:?} arrive next"))?;
                }
            }
        }
        Ok(())
    }

    pub(super) fn check_reads(&self, sent: &[Sent]) -> Comparison {
        let name = NAMES[self.me.index()];
        let mut clock = [0; NAMES.len()];
        let mut heads = self.delivered;
        for (message, Sent { stamped, .. }) in sent.iter().enumerate() {
            let id = stamped.id();
            let is_delivered = has(self.delivered, message);
            compare!(
                format!("message {message} at {name}, whose id is {}", id_text(id)),
                self.buffer.has_delivered(id),
                is_delivered,
                |it: &bool| format!("it {}", ["undelivered", "delivered"][usize::from(*it)])
            );
            if is_delivered {
                clock[id.member.index()] += 1;
                heads &= !sent[message].replaced;
            }
        }
        let mut heads = Vec::from_iter(each(heads).map(|it| sent[it].stamped.id()));
        heads.sort_unstable();
        compare!(format!("the heads of {name}"), self.buffer.heads(), heads);
        compare!(
            format!("the clock of {name}"),
            self.buffer.clock().entries(),
            clock
        );
        let mut waiting = Vec::from_iter(each(self.waiting).map(|it| &sent[it].stamped));
        waiting.sort_by_key(|it| (it.id().member, it.id().incarnation, it.id().seq));
        compare!(
            format!("the waiting messages of {name}"),
            Vec::from_iter(self.buffer.waiting()),
            waiting
        );
        for message in waiting {
            let mut causes = message.causes().to_vec();
            causes.retain(|id| !self.buffer.has_delivered(*id));
            compare!(
                format!(
                    "the causes of message {} that {name} lacks",
                    message.payload()
                ),
                self.buffer.missing(message),
                causes
            );
        }
        Ok(())
    }

    /// A lacking message must lie in one gap if a peer has it or a waiting message depends on it. All others must lie in none.
    pub(super) fn check_gaps(&self, peer: Report<'_>, sent: &[Sent]) -> Comparison {
        let name = NAMES[self.me.index()];
        let gaps = self.buffer.gaps(peer.heads);
        let needed = peer.delivered | self.awaited(sent);
        for (message, Sent { stamped, .. }) in sent.iter().enumerate() {
            let id = stamped.id();
            let found = gaps.iter().filter(|gap| gap.contains(id)).count();
            let is_lacking = !self.knows(message);
            // After a fork, a member cannot know which of two messages with one number it needs.
            let shares_number = |it: MessageId| (it.member, it.seq) == (id.member, id.seq);
            if found == 1 && is_lacking && filter(needed, sent, shares_number) != 0 {
                continue;
            }
            compare!(
                format!("the number of times that {name} lists message {message} as missing"),
                found,
                usize::from(is_lacking && has(needed, message))
            );
        }
        Ok(())
    }

    /// A message may count as delivered by all only if it is. It must, once this member has all that the reports name.
    pub(super) fn check_common(&self, reports: &[Report<'_>], sent: &[Sent]) -> Comparison {
        let name = NAMES[self.me.index()];
        let heads = Vec::from_iter(reports.iter().map(|it| it.heads));
        let is_accepted = self.buffer.delivered_by_all(&heads);
        let has_all = reports.iter().all(|it| it.delivered & !self.delivered == 0);
        let reported = (0..NAMES.len()).map(|it| reports.get(it).map_or(0, |it| it.delivered));
        let common = reported.fold(self.delivered, |all, set| all & set);
        for (message, Sent { stamped, .. }) in sent.iter().enumerate() {
            if has_all || !has(common, message) {
                compare!(
                    format!("whether {name} counts message {message} as delivered by all"),
                    is_accepted(stamped.id()),
                    has(common, message)
                );
            }
        }
        Ok(())
    }
}

type Receipt = Result<Vec<usize>, BufferError<usize>>;

/// Returns the messages of a set whose ids `keeps` accepts.
pub(super) fn filter(set: Messages, sent: &[Sent], keeps: impl Fn(MessageId) -> bool) -> Messages {
    let kept = each(set).filter(|message| keeps(sent[*message].stamped.id()));
    kept.map(|message| 1 << message).sum()
}
