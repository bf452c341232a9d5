//! Adapts the causal replica to the cluster model.

use std::sync::Arc;

use concord_systems::causal::replay::Request;
use concord_systems::causal::replica::{
    Commit, Defect, MessageId, PlainMessage, Replica, Store, Update,
};
use concord_systems::causal::{FramedRequest, Node, Settings};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::properties::Witness;
use crate::causal::{Call, Wire, calls, display, text};
use crate::cluster::{Cause, Effect, Event, Protocol, Seen};
use crate::predicates::writes;
use crate::violation::{braced, joined};

type Effects = Vec<Effect<Replicas>>;

#[derive(Debug)]
pub(super) struct Replicas {
    pub(super) settings: Vec<Arc<Settings>>,
    pub(super) bug: Option<Bug>,
    /// The number of nodes that dial their peers. The others only reply.
    pub(super) dialers: usize,
    /// Whether a write that only records a peer's heads is synced. Real nodes do not sync such writes.
    pub(super) syncs_heads: bool,
    pub(super) witness: Witness,
    pub(super) fair: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Bug {
    ReusedIncarnation,
    UnsyncedSubmit,
    Core(Defect),
}

/// A journal entry of `node`. Only the history variables read `submitted`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Write {
    node: Node,
    wire: Wire,
    submitted: Option<MessageId>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Tick {
    Offer(Node),
    /// An attempt to connect fails.
    Retry,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct History {
    /// Every message that a replica submitted, sorted by the call that caused it.
    pub(super) messages: Vec<Submitted>,
    /// The acknowledged calls, except those whose node has since lost its disk.
    pub(super) acknowledged: Vec<u32>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub(super) struct Submitted {
    pub(super) call: u32,
    pub(super) id: MessageId,
    /// The causal past: the calls whose messages the sender had delivered before this one.
    pub(super) past: Vec<u32>,
}

/// Formats the OR-set's elements with their tags and the messages that added them.
pub(super) fn elements(store: &Store) -> String {
    let pairs = store.sets().iter().flat_map(|(user, set)| {
        set.iter().map(move |(pair, dots)| {
            let dots = joined(dots.keys().copied().map(id_text), "+");
            let mailbox = display::mailbox(user, &pair.value);
            format!("{mailbox}#{} from {dots}", pair.tag)
        })
    });
    braced(pairs)
}

/// Returns the framed request that a call submits. These models make no other calls.
pub(super) const fn request(call: &Call) -> Option<&FramedRequest> {
    match call {
        Call::Submit(Request::Framed(request)) => Some(request),
        _ => None,
    }
}

pub(crate) fn id_text(id: MessageId) -> String {
    format!("{}{}@{}", text::name(id.member), id.seq, id.incarnation)
}

impl Replicas {
    const fn defect(&self) -> Option<Defect> {
        match self.bug {
            Some(Bug::Core(defect)) => Some(defect),
            _ => None,
        }
    }

    fn replica(&self, node: usize, store: Store, incarnation: u64) -> Replica {
        Replica::new(Arc::clone(&self.settings[node]), store, incarnation)
            .with_defect(self.defect())
    }

    fn step_replica(&self, replica: &mut Replica, event: Event<Self>, effects: &mut Effects) {
        let node = replica.settings().me;
        let mut write = |commit: Commit, submitted: Option<MessageId>| {
            let wire = Wire(commit.update.to_bytes());
            effects.push(Effect::Write(Write {
                node,
                wire,
                submitted,
            }));
            let skips_sync = self.bug == Some(Bug::UnsyncedSubmit) && submitted.is_some();
            if (commit.needs_sync || self.syncs_heads) && !skips_sync {
                effects.push(Effect::Sync);
            }
        };
        let send = |to, update: Update| Effect::Send {
            to,
            message: Wire(update.to_bytes()),
        };
        let last = match event {
            Event::Call { token, call } => {
                let commit = request(&call).and_then(|it| replica.submit(it).ok());
                let reply = commit.is_some();
                if let Some((_, commit)) = commit {
                    let origin = (node, replica.incarnation());
                    let mut heads = replica.store().heads().iter().copied();
                    write(
                        commit,
                        heads.find(|it| (it.member, it.incarnation) == origin),
                    );
                }
                Some(Effect::Reply { token, reply })
            }
            Event::Deliver {
                from,
                message: wire,
            } => {
                // A node answers an invalid update with a refusal, which changes nothing.
                let received = Update::from_bytes(&wire.0).and_then(|it| replica.receive(it));
                let (commit, answer) = received.unwrap_or_default();
                commit.into_iter().for_each(|it| write(it, None));
                answer.map(|answer| send(from, answer))
            }
            Event::Tick(Tick::Offer(peer)) => Some(send(peer.index(), replica.offer(peer))),
            _ => None,
        };
        effects.extend(last);
    }

    fn update_text(&self, wire: &Wire) -> String {
        let update = match Update::from_bytes(&wire.0) {
            Ok(update) => update,
            Err(error) => return error.to_string(),
        };
        let kind = if update.is_request() {
            "request"
        } else {
            "reply"
        };
        let messages = update.messages().iter();
        let messages = messages.flat_map(|it| PlainMessage::decode(&self.settings[0].group, it));
        let ids = messages.map(|it| format!("{}{}", text::name(it.sender), it.seq()));
        let snapshot = update.has_snapshot().then(|| "snapshot".to_owned());
        joined(
            [kind.to_owned()].into_iter().chain(ids).chain(snapshot),
            " ",
        )
    }
}

impl Protocol for Replicas {
    type Machine = Replica;
    type Disk = Store;
    type Write = Write;
    type Message = Wire;
    type Call = Call;
    type Reply = bool;
    type Query = ();
    type Answer = ();
    type Tick = Tick;
    type Ghost = History;

    fn blank(&self, node: usize) -> Store {
        Store::new(&self.settings[node])
    }

    fn start(&self, node: usize, life: u8, store: &Store, _: &mut Effects) -> Replica {
        let settings = &self.settings[node];
        let store = Store::from_bytes(settings, &store.to_bytes(settings).into());
        let store = store.expect("a store reads its own checkpoint");
        let incarnation = match self.bug {
            Some(Bug::ReusedIncarnation) => 1,
            _ => 1 + u64::from(life),
        };
        self.replica(node, store, incarnation)
    }

    fn disk<'a>(&self, replica: &'a Replica) -> &'a Store {
        replica.store()
    }

    fn apply(&self, store: &mut Store, Write { node, wire, .. }: &Write) {
        let applied = Update::from_bytes(&wire.0).and_then(|update| {
            if self.defect().is_none() {
                return store.apply(&self.settings[node.index()], &update).map(drop);
            }
            // The journal must be replayed with the defect too, which only a replica has.
            let mut replica = self.replica(node.index(), store.clone(), 1);
            replica.apply(update)?;
            store.clone_from(replica.store());
            Ok(())
        });
        applied.expect("a store accepts its own journal");
    }

    fn step(&self, replica: &mut Replica, event: Event<Self>, effects: &mut Effects) {
        let mut replayed = replica.store().clone();
        self.step_replica(replica, event, effects);
        for write in writes(effects) {
            self.apply(&mut replayed, write);
        }
        assert_eq!(replica.store(), &replayed, "the journal rebuilds the store");
    }

    fn repeated_call(&self, call: &Call, round: usize) -> Call {
        calls::repeated(call, round)
    }

    fn ticks(&self, replica: &Replica) -> Vec<Tick> {
        let Settings { group, me, .. } = replica.settings();
        let peers = group.peers(*me).filter(|_| me.index() < self.dialers);
        [Tick::Retry]
            .into_iter()
            .chain(peers.map(Tick::Offer))
            .collect()
    }

    fn observe(&self, history: &mut History, seen: &Seen<'_, Self>) {
        if let Cause::DataLoss = seen.cause {
            // Each client has the number of its node.
            (history.acknowledged).retain(|token| crate::cluster::call_of(*token).0 != seen.node);
        }
        let (Cause::Event(Event::Call { token, .. }), Some(before)) = (seen.cause, seen.before)
        else {
            return;
        };
        for effect in seen.effects {
            match effect {
                Effect::Reply { reply: true, .. } => history.acknowledged.push(*token),
                Effect::Write(Write {
                    submitted: Some(id),
                    ..
                }) => {
                    let past = history
                        .messages
                        .iter()
                        .filter(|it| before.store().contains(it.id));
                    history.messages.push(Submitted {
                        call: *token,
                        id: *id,
                        past: past.map(|it| it.call).collect(),
                    });
                }
                _ => {}
            }
        }
        history.acknowledged.sort_unstable();
        history.messages.sort_unstable();
    }

    fn claims_note_reads(&self) -> bool {
        true
    }

    fn write_name(&self, _: &Write) -> &'static str {
        "crash_write"
    }

    fn call_name(&self, _: &Call) -> &'static str {
        "submit"
    }

    fn tick_name(&self, tick: &Tick) -> &'static str {
        match tick {
            Tick::Retry => "retry",
            Tick::Offer(_) => "contact",
        }
    }

    fn crash_points(&self) -> Vec<&'static str> {
        vec!["crash_write"]
    }

    fn tick_names(&self) -> Vec<&'static str> {
        vec!["contact", "retry"]
    }

    fn has_queries(&self) -> bool {
        false
    }

    fn has_publications(&self) -> bool {
        false
    }

    fn bounds(&self) -> Vec<(&'static str, Value)> {
        vec![
            ("dialers", self.dialers.into()),
            ("syncs_heads", self.syncs_heads.into()),
        ]
    }

    fn call_text(&self, call: &Call) -> String {
        text::call(call)
    }

    fn tick_text(&self, tick: &Tick) -> String {
        match tick {
            Tick::Offer(peer) => format!("offer to {}", text::name(*peer)),
            Tick::Retry => "fail to connect".to_owned(),
        }
    }

    fn message_text(&self, wire: &Wire) -> String {
        self.update_text(wire)
    }

    fn displayed_message(&self, wire: &Wire) -> String {
        self.update_text(wire)
    }

    fn readable_disk(&self, store: &Store) -> Value {
        let sets = store.sets().iter();
        let mailboxes =
            sets.flat_map(|(user, set)| set.values().map(move |name| format!("{user}/{name}")));
        let mut parts = vec![
            ("clock".to_owned(), list(store.clock().entries())),
            ("mailboxes".to_owned(), list(mailboxes)),
            (
                "heads".to_owned(),
                list(store.heads().iter().copied().map(id_text)),
            ),
            ("waiting".to_owned(), list(store.waiting().map(id_text))),
        ];
        for peer in self.settings[0].group.nodes() {
            let heads = store.heads_of(peer).iter().copied().map(id_text);
            parts.push((format!("heads of {}", text::name(peer)), list(heads)));
        }
        parts
            .into_iter()
            .filter(|(_, value)| value != "[]")
            .collect()
    }

    fn displayed_write(&self, write: &Write) -> String {
        match write.submitted {
            Some(id) => format!("journal the submitted {}", id_text(id)),
            None => format!("journal the received {}", self.update_text(&write.wire)),
        }
    }

    fn displayed_disk(&self, store: &Store) -> Value {
        let mut value = crate::readable::without(self.readable_disk(store), &["mailboxes"]);
        value["mailboxes"] = elements(store).into();
        value
    }

    fn displayed_history(&self, history: &History) -> Value {
        let submitted = history.messages.iter().map(|it| id_text(it.id));
        crate::readable::parts([
            ("submitted", submitted.collect()),
            ("acknowledged calls", history.acknowledged.len().into()),
        ])
    }

    fn view(&self, store: &Store, _: Option<&Replica>) -> Option<String> {
        Some(elements(store))
    }

    fn readable_memory(&self, replica: &Replica) -> Value {
        json!({"incarnation": replica.incarnation()})
    }
}

/// Formats a list as one string, so that a diff shows the whole list.
fn list(items: impl IntoIterator<Item: ToString>) -> Value {
    format!("[{}]", joined(items, " ")).into()
}
