//! Seeded bugs: the faulty twins of the replica's functions. A twin has the name of the function that branches to it.

use bytes::Bytes;

use super::journal::{Contents, Format};
use super::wire::Kind;
use super::{Commit, Replica, Store, Update, UpdateError};
use crate::{Node, Settings};

/// Answers with the replica's own messages only.
#[cold]
pub(super) fn answer(replica: &Replica, peer: Node, kind: Kind) -> Update {
    let mut answer = replica
        .store
        .update_for(&replica.settings, replica.incarnation, peer, kind);
    answer.0.messages = replica.offer(peer).0.messages;
    answer
}

/// Drops each message's undelivered dependencies on other members.
#[cold]
pub(super) fn apply(replica: &mut Replica, update: Update) -> Result<Option<Commit>, UpdateError> {
    let Replica {
        settings, store, ..
    } = replica;
    let (progress, mut messages) = store.begin_update(settings, &update)?;
    let history = &store.snapshot.history;
    for message in &mut messages {
        if let Some(past) = &mut message.past {
            past.retain(|cause| cause.member == message.id.member || history.contains(*cause));
        }
    }
    let (progress, result) = store.finish_update(settings, progress, messages);
    Ok(Commit::of(update, progress, result))
}

/// Takes the journal's first gap for its torn tail, and drops all later entries.
#[cold]
pub(super) fn replay(
    format: Format,
    journal: &Bytes,
    store: &mut Store,
    settings: &Settings,
) -> Contents {
    let mut contents = format.scan(journal);
    if let Some(gap) = contents.gaps.first_mut() {
        (gap.bytes.end, gap.is_torn) = (journal.len(), true);
        contents.bodies.truncate(gap.preceding);
        contents.gaps.truncate(1);
    }
    format.apply_entries(contents, journal, store, settings)
}
