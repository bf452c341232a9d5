//! Replays the trace steps of a node that runs as a [`Replica`], as it does after a `start` step (spec 11.3).

use bytes::Bytes;
use concord_trace::Answer;

use super::call::Call;
use crate::process::migration::EarlierState;
use crate::replay::reference::crash::CrashPoint;
use crate::replay::{Element, Input, Request, Settings, State, SubmitError};
use crate::replica::{Replica, Store, Update, UpdateError};
use crate::trace::{submitted, updated};

/// The error code for a trace operation that a replica does not support.
pub(super) const UNSUPPORTED: &str = "unsupported_operation";

/// Performs a step of a replica that is up. The caller handles `crash`, `shutdown` and `start`.
pub(super) fn call(replica: &mut Replica, call: Call) -> Answer {
    match call {
        Call::Input(Input::Submit(Request::Framed(request))) => match replica.submit(&request) {
            Ok((answer, _)) => submitted(&replica.settings().group, &answer),
            Err(error) => Answer::Fails(error.code()),
        },
        Call::Input(Input::Submit(Request::Text(_))) => {
            Answer::Fails(SubmitError::WrongProfile.code())
        }
        Call::Update(wire) => match Update::from_bytes(&wire).and_then(|it| replica.apply(it)) {
            Ok(commit) => updated(replica, commit.as_ref()),
            Err(_) => Answer::Fails("invalid_update"),
        },
        Call::Look(look) => look.answer(replica),
        Call::Recover | Call::LoseData | Call::Restore(_) => Answer::Fails("node_up"),
        _ => Answer::Fails(UNSUPPORTED),
    }
}

/// Returns whether a replica's step takes effect despite a crash at `point`. Each step is one atomic write.
pub(super) const fn survives(point: CrashPoint) -> bool {
    matches!(
        point,
        CrashPoint::SendAfterLog | CrashPoint::SendAfterState | CrashPoint::ReceiveAfterLog
    )
}

/// Decodes a checkpoint into a replica that has not started an incarnation yet.
pub(super) fn restored(settings: &Settings, checkpoint: &Bytes) -> Result<Replica, Answer> {
    let settings = settings.of_replica();
    let store = Store::from_bytes(&settings, checkpoint);
    let store = store.map_err(|_| Answer::Fails("invalid_checkpoint"))?;
    Ok(Replica::new(settings.into(), store, 0))
}

/// Converts the state of the reference core, as a node migrates its directory.
pub(super) fn migrated(state: &State) -> Result<Store, UpdateError> {
    let record = state.record();
    let mut earlier = EarlierState::new(record.clock.clone(), record.cursors.clone());
    for (user, sets) in record.payload.users() {
        for (pair, dots) in sets.structure.iter() {
            for (dot, contents) in dots.iter() {
                earlier.add(user, pair.clone(), dot.node, dot.seq, contents.clone());
            }
        }
    }
    earlier.sent = state.unconfirmed().map(|it| it.record.clone()).collect();
    earlier.received = state.received().map(|it| it.record.clone()).collect();
    earlier.into_store(&state.settings().of_replica())
}

/// Returns the elements of all sets in order, without their incarnations.
pub(super) fn elements(replica: &Replica) -> Vec<Element> {
    let dots = replica.store().snapshot.dots();
    let elements = dots.map(|(user, pair, id, contents)| Element {
        user: user.to_string(),
        mailbox: None,
        value: pair.value.to_string(),
        tag: pair.tag.to_string(),
        node: replica.settings().group.name(id.member).to_string(),
        seq: id.seq,
        contents: contents.cloned(),
    });
    elements.collect()
}
