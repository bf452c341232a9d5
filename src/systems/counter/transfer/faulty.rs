//! Seeded bugs: the faulty twins of the functions of state transfer.
//!
//! A twin has the name of the function that branches to it. Most call that function again with the defect switched off,
//! and alter its inputs or its results, so that a bug differs from the shipped code in one respect only. A twin with
//! several defects has a constant that lists them.

use std::mem;

use super::cache::{Published, Writer};
use super::defect::Defect;
use super::entries::{Entries, Version};
use super::message::{Message, RangeDigest, Reply};
use super::ownership::Ticket;
use super::ranges::CoarseRanges;
use super::repair::{KeyRange, Rebuild};
use super::replica::{Config, Incarnation, Merged, Replica, Update};
use super::sender::{InFlight, Sender};
use super::summary::Summary;
use super::table::{Table, Visitor};
use crate::{DataKey, Direction, Generation};

/// Runs `step` with the defect switched off, so that it takes the correct path.
fn correctly<R>(replica: &mut Replica, step: impl FnOnce(&mut Replica) -> R) -> R {
    let defect = replica.config.defect.take();
    let result = step(replica);
    replica.config.defect = defect;
    result
}

/// Counts from zero in a resumed generation.
#[cold]
pub(super) fn commit<T: Table>(
    replica: &mut Replica,
    increases: Vec<((Direction, DataKey), u64)>,
    table: &T,
) -> Result<Update, T::Error> {
    let is_resumed = mem::take(&mut replica.config.is_resumed);
    let update = correctly(replica, |replica| replica.commit(increases, table));
    replica.config.is_resumed = is_resumed;
    update
}

/// Leaves the published versions out of the summary.
#[cold]
pub(super) fn publish(replica: &mut Replica, mut published: Published) -> Entries {
    published.summary_change = Summary::default();
    correctly(replica, |replica| replica.publish(published))
}

/// Lets the entries of a message replace newer ones.
#[cold]
pub(super) fn merge(
    replica: &mut Replica,
    mut stored: Vec<Version>,
    entries: Entries,
    origin: Option<Incarnation>,
) -> Merged {
    for (old, (_, new)) in stored.iter_mut().zip(entries.iter()) {
        if *old != new {
            old.priority = 0;
        }
    }
    correctly(replica, |replica| replica.merge(stored, entries, origin))
}

pub(super) const ENQUEUE: &[Defect] = &[
    Defect::StaleDigests,
    Defect::NoRelay,
    Defect::ChangesDuringPassDropped,
    Defect::OverflowDropped,
];

/// Hides changes from the cached digests or from some peers.
#[cold]
pub(super) fn enqueue(replica: &mut Replica, changed: &Entries, origin: Option<Incarnation>) {
    let coarse = replica.coarse.clone();
    let senders = replica.senders.clone();
    correctly(replica, |replica| replica.enqueue(changed, origin));
    if replica.config.has(Defect::StaleDigests) {
        replica.coarse = coarse;
    }
    for (peer, before) in senders.iter() {
        let sender = replica
            .senders
            .get_mut(peer)
            .expect("queuing removes no sender");
        match replica.config.defect {
            Some(Defect::NoRelay) if origin.is_some() => sender.clone_from(before),
            Some(Defect::ChangesDuringPassDropped) if before.has_begun_pass() => {
                sender.clone_from(before)
            }
            Some(Defect::OverflowDropped) => sender.needs_pass = before.needs_pass,
            _ => {}
        }
    }
}

pub(super) const NEXT_MESSAGE: &[Defect] = &[
    Defect::SilentDuringRepair,
    Defect::CompleteByNeighbors,
    Defect::CompleteDuringPass,
    Defect::CompleteBeforeLastPart,
    Defect::DigestOfKeys,
];

/// Sends nothing during a repair, reports a depth too high or too early, or digests only keys.
#[cold]
pub(super) fn next_message<T: Table>(
    replica: &mut Replica,
    peer: Incarnation,
    table: &T,
) -> Result<Option<Message>, T::Error> {
    let defect = replica.config.defect;
    let depth = match defect {
        Some(Defect::SilentDuringRepair) if replica.is_repairing() => return Ok(None),
        Some(Defect::CompleteByNeighbors) if is_complete(replica) => replica.config.max_depth,
        _ => replica.depth(),
    };
    let had_batch = replica
        .senders
        .get(&peer)
        .is_some_and(|sender| !sender.batch.is_empty());
    let mut message = replica.next_message_at(depth, peer, table)?;
    // The depth of a batch was altered together with its first part.
    let is_altered = had_batch && defect == Some(Defect::CompleteDuringPass);
    if !is_altered
        && let (Some(message), Some(sender)) = (&mut message, replica.senders.get_mut(&peer))
    {
        alter_message(message, sender, depth, defect);
    }
    Ok(message)
}

/// Alters the message that `sender` has just built, or the depth of its batch.
#[cold]
fn alter_message(message: &mut Message, sender: &mut Sender, depth: u8, defect: Option<Defect>) {
    match (defect, &mut *message, &sender.in_flight) {
        (Some(Defect::CompleteDuringPass), Message::Merge { depth: sent, .. }, _) => {
            sender.reported_depth = Some(depth);
            if sender.batch.is_empty() {
                *sent = Some(depth);
            } else {
                sender.batch_depth = Some(depth);
            }
        }
        (Some(Defect::CompleteBeforeLastPart), Message::Merge { depth: sent, .. }, _) => {
            *sent = sent.or(sender.batch_depth);
        }
        (Some(Defect::DigestOfKeys), Message::Compare(digests), Some(InFlight::Page(ranges))) => {
            let mut keys = Entries::default();
            for (key, _) in sender.page.iter() {
                keys.push(key, Version::default());
            }
            for (digest, range) in digests.iter_mut().zip(ranges) {
                *digest = RangeDigest::of(&keys, range.clone());
            }
        }
        _ => {}
    }
}

/// A view of a table that hides its versions. Digests read a `dyn Table`, so this view adds no copy of their code.
struct KeysOnly<'a, E>(&'a dyn Table<Error = E>);

impl<E> Table for KeysOnly<'_, E> {
    type Error = E;

    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Result<(), E> {
        self.0
            .scan(first, &mut |key, _| visit(key, Version::default()))
    }
}

/// Compares only the keys of ranges.
#[cold]
pub(super) fn compare<E>(
    replica: &mut Replica,
    ranges: &[RangeDigest],
    table: &dyn Table<Error = E>,
) -> Result<Reply, E> {
    correctly(replica, |replica| replica.compare(ranges, &KeysOnly(table)))
}

/// Digests only the keys of a coarse range.
#[cold]
pub(super) fn starting_at<E>(
    coarse: &mut CoarseRanges,
    first: &str,
    table: &dyn Table<Error = E>,
    config: &Config,
) -> Result<Option<RangeDigest>, E> {
    let config = Config {
        defect: None,
        ..config.clone()
    };
    coarse.starting_at(first, &KeysOnly(table), &config)
}

pub(super) const UPDATE_SOURCES: &[Defect] = &[Defect::SourcesIgnored, Defect::LostSourceIgnored];

/// Ignores a peer's sources, or makes no pass after the peer has lost one.
#[cold]
pub(super) fn update_sources(replica: &mut Replica, peer: Incarnation) {
    if replica.config.has(Defect::SourcesIgnored) {
        return;
    }
    let needed_pass = replica
        .senders
        .get(&peer)
        .is_some_and(|sender| sender.needs_pass);
    correctly(replica, |replica| replica.update_sources(peer));
    if let Some(sender) = replica.senders.get_mut(&peer) {
        sender.needs_pass = needed_pass;
    }
}

/// Takes a replica for complete once it has caught up with its direct peers.
#[cold]
pub(super) fn is_complete(replica: &Replica) -> bool {
    replica.depth() >= replica.config.max_depth.min(1)
}

/// Ends a repair once the replica has caught up with its direct peers.
#[cold]
pub(super) fn end_repair(replica: &mut Replica) -> bool {
    let max_depth = replica.config.max_depth;
    replica.config.max_depth = max_depth.min(1);
    let has_ended = correctly(replica, Replica::end_repair);
    replica.config.max_depth = max_depth;
    has_ended
}

/// Forgets the lost ranges of an unfinished repair, or keeps the resume ticket.
#[cold]
pub(super) fn plan(
    mut pending: Option<Vec<KeyRange>>,
    gaps: Vec<KeyRange>,
    defect: Defect,
) -> Rebuild {
    if defect == Defect::EarlierLossForgotten {
        pending = Some(Vec::new());
    }
    Rebuild {
        keeps_ticket: defect == Defect::RebuildResumes,
        ..Rebuild::plan(pending, gaps, None)
    }
}

/// Takes a peer for an unlisted writer, so that the cache keeps no version of its stored entry and takes that for absent.
#[cold]
pub(super) fn without_version(writer: Writer) -> Writer {
    match writer {
        Writer::Peer(_) => Writer::Unlisted,
        Writer::Own | Writer::Unlisted => writer,
    }
}

impl Ticket {
    /// Like [`Ticket::redeem`], with a seeded bug.
    pub fn redeem_with(
        self,
        destroy: impl FnOnce(&[u8; 16]) -> bool,
        defect: Option<Defect>,
    ) -> Option<Generation> {
        let is_trusted = matches!(
            defect,
            Some(Defect::ResumeUnproved | Defect::ResumeAfterClose)
        );
        self.redeem(|secret| destroy(secret) || is_trusted)
    }
}
