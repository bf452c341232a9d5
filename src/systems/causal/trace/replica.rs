//! Replays the trace steps of a node that runs as a [`Replica`], as it does after a `start` step (spec 11.3).

use std::sync::Arc;

use bytes::Bytes;
use concord_base::map::from_insertions;
use concord_trace::Answer;
use serde_json::{Map, Value, json};

use super::call::{Call, Look};
use super::json;
use super::node;
use crate::replica::{Commit, Replica, Store, Update};
use crate::{CrashPoint, Input, Output, Recovered, Request, Settings, SubmitError};

/// The error code for a trace operation that a replica does not support.
pub(super) const UNSUPPORTED: &str = "unsupported_operation";

/// Performs a step of a replica that is up. The caller handles `crash`, `shutdown` and `start`.
pub(super) fn call(replica: &mut Replica, call: Call) -> Answer {
    match call {
        Call::Input(Input::Submit(request)) => {
            let result = match request {
                Request::Framed(request) => replica.submit(&request).map(|(answer, _)| answer),
                Request::Text(_) => Err(SubmitError::WrongProfile),
            };
            node::answer(&replica.settings().group, &[Output::Submitted(result)])
        }
        Call::Update(wire) => match Update::from_bytes(&wire).and_then(|it| replica.apply(it)) {
            Ok(commit) => updated(replica, commit.as_ref()),
            Err(_) => Answer::Fails("invalid_update"),
        },
        Call::Look(look) => look.answer_of(replica),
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
pub(super) fn restored(settings: &Arc<Settings>, checkpoint: &Bytes) -> Result<Replica, Answer> {
    let store = Store::from_bytes(settings, checkpoint);
    let store = store.map_err(|_| Answer::Fails("invalid_checkpoint"))?;
    Ok(Replica::new(Arc::clone(settings), store, 0))
}

/// Returns the result of the trace operation `update`: the delivered messages, the count of waiting ones, and the
/// clock.
pub fn updated(replica: &Replica, commit: Option<&Commit>) -> Answer {
    let (group, store) = (&replica.settings().group, replica.store());
    let delivered = commit.map_or(&[][..], |commit| &commit.delivered);
    Answer::Returns(json!({
        "applied": node::deliveries(group, delivered),
        "log": store.waiting().count(),
        "clock": json::clock(group, store.clock()),
    }))
}

/// Returns the result of the trace operations `start` and `recover`: the replica's clock and log sizes.
pub fn started(replica: &Replica) -> Answer {
    let (settings, store) = (replica.settings(), replica.store());
    let recovered = Recovered {
        clock: store.clock().clone(),
        log: store.waiting().count(),
        send_log: store.unconfirmed(settings).len(),
        discarded: 0,
    };
    Answer::Returns(node::recovered(&settings.group, &recovered))
}

/// Returns the result of the trace operation `shutdown`: the replica's log sizes.
pub fn stopped(replica: &Replica) -> Answer {
    let store = replica.store();
    Answer::Returns(json!({
        "log": store.waiting().count(),
        "send_log": store.unconfirmed(replica.settings()).len(),
    }))
}

impl Look {
    /// Evaluates the query on `replica`.
    pub fn answer_of(&self, replica: &Replica) -> Answer {
        let (settings, store) = (replica.settings(), replica.store());
        let group = &settings.group;
        Answer::Returns(match self {
            Self::Clock => json::clock(group, store.clock()),
            Self::Log => {
                let waiting = store.waiting();
                let entries = waiting.map(|id| json!([group.name(id.member), id.seq]));
                let entries: Vec<Value> = entries.collect();
                json!({"count": entries.len(), "entries": entries})
            }
            Self::SendLog => {
                let entries = store.unconfirmed(settings);
                let acked = group.peers(settings.me).map(|peer| {
                    let count = store.acked(settings, peer);
                    (group.name(peer).to_string(), count.into())
                });
                let acked: Map<String, Value> = from_insertions(acked);
                json!({"count": entries.len(), "entries": entries, "acked": acked})
            }
            Self::Orset(user) => {
                json!({"structure": node::pairs(group, store.set(user), Some("content"))})
            }
            Self::Values { user, mailbox } => {
                return node::framed_values(store.set(user), mailbox.as_ref());
            }
        })
    }
}
