//! The model `causal/damage`: the bytes of a replica's journal are torn or damaged, and the replica recovers from them
//! and from its peer (spec 6.11).
//!
//! The reference knows which messages each entry holds, and which fault hit it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use concord_systems::causal::replica::journal::{self, Format};
use concord_systems::causal::replica::{Commit, Defect, MessageId, Replica, Store};
use concord_systems::causal::{Clock, FramedRequest, Node};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::protocol::id_text;
use crate::causal::replica_settings;
use crate::checker::Checkable;
use crate::comparisons::comparison;
use crate::lockstep::{Comparison, Pair, SeededBug, compare};
use crate::registry::Precompiled;
use crate::rounds::Rounds;
use crate::violation::braced;

/// Returns the model `causal/damage`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    crate::lockstep::model::<Damage>()
}

type Messages = BTreeSet<MessageId>;

/// A group of two replicas, of which only `a` has a disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(in crate::causal) struct Damage {
    a: Replica,
    b: Replica,
    checkpoint: Store,
    journal: Vec<u8>,
    synced: usize,
    /// The lower bound on the clock that ends a pending repair.
    repair: Option<Clock>,
    entries: Vec<Entry>,
    /// The causal past of every acknowledged message.
    pasts: Vec<(MessageId, Messages)>,
    /// The messages in the checkpoint and the intact entries at the time of the damage, if there was any.
    survivors: Option<Messages>,
    /// Whether a repair delivered a message that was waiting for a damaged one.
    has_filled_gap: bool,
    #[serde(skip)]
    defect: Option<Defect>,
}

/// The reference's view of an update in the journal.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Entry {
    bytes: Range<usize>,
    /// The messages that the update added.
    added: Messages,
    /// Whether another entry was written after this one was synced.
    is_confirmed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::causal) enum Action {
    Submit,
    SubmitAtPeer,
    Exchange,
    /// `a` crashes while it appends a message, and restarts.
    Tear,
    /// `a` crashes, an entry is damaged, and `a` restarts.
    Damage {
        entry: usize,
        fault: Fault,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::causal) enum Fault {
    FlippedLength,
    FlippedBody,
    Zeroed,
    /// The entry is replaced by the one at the same offset of another journal.
    Misplaced,
    /// The journal is cut exactly before the entry.
    Cut,
}

impl Damage {
    /// Returns the id of the journal, which is new at every start.
    const fn id(&self) -> u64 {
        self.a.incarnation()
    }

    fn delivered(&self, store: &Store) -> Messages {
        let ids = self.pasts.iter().map(|(id, _)| *id);
        ids.filter(|id| store.contains(*id)).collect()
    }

    /// Returns the messages that are delivered or waiting.
    fn held(&self, store: &Store) -> Messages {
        let mut held = self.delivered(store);
        held.extend(store.waiting());
        held
    }

    fn request(&self) -> FramedRequest {
        FramedRequest::Create {
            user: "u".into(),
            mailbox: self.pasts.len().to_string().into(),
            tag: "t".into(),
        }
    }

    fn submit(&mut self, node: Node) {
        let request = self.request();
        let is_a = node == self.a.settings().me;
        let past = self.delivered(if is_a { &self.a } else { &self.b }.store());
        let replica = if is_a { &mut self.a } else { &mut self.b };
        let (_, commit) = replica.submit(&request).expect("the mailbox is new");
        let mut heads = replica.store().heads().iter().copied();
        let id = heads.find(|id| (id.member, id.incarnation) == (node, replica.incarnation()));
        let id = id.expect("a submitted message is a head");
        self.pasts.push((id, past));
        if is_a {
            self.append(&commit, [id].into());
        }
    }

    fn seal(&self, commit: &Commit) -> Vec<u8> {
        let body = commit.update.to_bytes();
        journal::seal(self.id(), self.end() as u64, self.synced as u64, &body)
    }

    /// Returns the end of the last entry, where the end mark is.
    fn end(&self) -> usize {
        self.journal.len() - 1
    }

    fn append(&mut self, commit: &Commit, added: Messages) {
        let start = self.end();
        self.journal.splice(start.., self.seal(commit));
        for entry in &mut self.entries {
            entry.is_confirmed = entry.bytes.end <= self.synced;
        }
        self.entries.push(Entry {
            bytes: start..self.end(),
            added,
            is_confirmed: false,
        });
        if commit.needs_sync {
            self.synced = self.end();
        }
    }

    /// Runs one exchange that `a` begins, and ends a pending repair if nothing is known to be missing.
    fn exchange(&mut self) -> Comparison {
        let peer = self.b.settings().me;
        let was_waiting = self.a.store().waiting().next().is_some();
        let mut next = Some(self.a.offer(peer));
        let mut rounds = Rounds::of("the exchange");
        while let Some(request) = next {
            rounds.count();
            let (_, reply) = self.b.receive(request).map_err(|error| error.to_string())?;
            let before = self.held(self.a.store());
            let reply = reply.ok_or("a request got no reply")?;
            let commit;
            (commit, next) = self.a.receive(reply).map_err(|error| error.to_string())?;
            if let Some(commit) = commit {
                self.append(&commit, &self.held(self.a.store()) - &before);
            }
        }
        let delivered = self.delivered(self.a.store());
        let missing = &self.delivered(self.b.store()) - &delivered;
        compare!(
            "the messages that were not fetched",
            missing,
            Messages::new(),
            ids_text
        );
        if let Some(floor) = &self.repair {
            let is_repaired = journal::shortfall(self.a.store(), floor) == 0;
            let survivors = self.survivors.iter().flatten();
            let mut own = survivors.filter(|id| id.member != peer);
            compare!(
                "whether the repair ends",
                is_repaired,
                own.all(|id| delivered.contains(id))
            );
            if is_repaired {
                self.repair = None;
                self.has_filled_gap = was_waiting;
            }
        }
        Ok(())
    }

    fn tear(&mut self) -> Comparison {
        let submitted = self.a.clone().submit(&self.request());
        let entry = self.seal(&submitted.expect("the mailbox is new").1);
        self.journal.pop();
        self.journal.extend(&entry[..entry.len() / 2]);
        let before = self.a.store().clone();
        let is_torn = self.restart();
        compare!("whether the invalid bytes count as torn", is_torn, [true]);
        compare!(
            "the messages after a crash",
            self.held(self.a.store()),
            self.held(&before)
        );
        Ok(())
    }

    fn damage(&mut self, entry: usize, fault: Fault) -> Comparison {
        let Entry {
            bytes: range,
            is_confirmed,
            ..
        } = self.entries.remove(entry);
        let body = Format::Sealed(self.id()).body(&self.journal, range.start);
        let body = body.expect("only one entry is damaged");
        match fault {
            Fault::FlippedLength => self.journal[range.start + 6] ^= 64,
            Fault::FlippedBody => self.journal[body.start] ^= 4,
            Fault::Zeroed => self.journal[range].fill(0),
            Fault::Misplaced => {
                let offset = range.start as u64;
                let other = journal::seal(self.id() + 1, offset, offset, &self.journal[body]);
                self.journal[range.clone()].copy_from_slice(&other[..range.len()]);
            }
            Fault::Cut => {
                self.journal.truncate(range.start);
                self.entries.truncate(entry);
            }
        }
        // A power failure can leave zeros in place of unsynced entries, or a file that ends early.
        let may_be_torn = fault == Fault::Cut || (fault == Fault::Zeroed && !is_confirmed);
        let mut survivors = self.held(&self.checkpoint);
        survivors.extend(self.entries.iter().flat_map(|entry| &entry.added));
        let is_torn = self.restart();
        let lost = &survivors - &self.held(self.a.store());
        compare!(
            "the intact messages that were dropped",
            lost,
            Messages::new(),
            ids_text
        );
        compare!("the number of reported gaps", is_torn.len(), 1);
        if !may_be_torn {
            compare!("whether the invalid bytes count as torn", is_torn, [false]);
        }
        self.survivors = Some(survivors);
        Ok(())
    }

    /// Recovers `a` from its disk, and writes a checkpoint. Returns for each gap in the journal whether it is torn.
    fn restart(&mut self) -> Vec<bool> {
        let settings = Arc::new(self.a.settings().clone());
        let mut store = self.checkpoint.clone();
        let bytes = Bytes::copy_from_slice(&self.journal);
        let contents = Format::Sealed(self.id()).replay(&bytes, &mut store, &settings, self.defect);
        let is_torn = Vec::from_iter(contents.gaps.iter().map(|gap| gap.is_torn));
        if is_torn.contains(&false) {
            self.repair = Some(journal::clock_before_damage(
                &settings,
                &self.checkpoint,
                &store,
            ));
        }
        self.a = Replica::new(settings, store, self.a.incarnation() + 1);
        self.write_checkpoint();
        is_torn
    }

    fn write_checkpoint(&mut self) {
        self.checkpoint = self.a.store().clone();
        self.journal = journal::seal(self.id(), 0, 0, b"label");
        self.synced = self.end();
        self.entries.clear();
    }

    /// Checks that a store's messages are causally closed, and that its set holds exactly their mailboxes.
    fn compare_store(&self, store: &Store) -> Comparison {
        let delivered = self.delivered(store);
        let mut expected = BTreeMap::new();
        for (number, (id, past)) in self.pasts.iter().enumerate() {
            if delivered.contains(id) {
                compare!(
                    "the missing dependencies",
                    past - &delivered,
                    Messages::new(),
                    ids_text
                );
                expected.insert(number.to_string(), vec![*id]);
            }
        }
        let set = store.set(&"u".into()).iter();
        let actual =
            set.map(|(pair, dots)| (pair.value.to_string(), dots.keys().copied().collect()));
        compare!(
            "the mailboxes",
            BTreeMap::<_, Vec<_>>::from_iter(actual),
            expected
        );
        Ok(())
    }
}

fn ids_text(ids: &Messages) -> String {
    braced(ids.iter().copied().map(id_text))
}

impl Pair for Damage {
    type Strategies = Option<Defect>;
    type Action = Action;

    const NAME: &str = "causal/damage";
    const STATEMENT: &str = comparison!(
        "A replica tells a damaged journal entry from a torn one, keeps the \
        messages of all intact entries, and delivers none before its dependencies. A repair ends \
        exactly when the replica's own surviving messages are delivered again."
    );
    const WITNESS: (&str, &str) = (
        "gap_filled",
        "A peer supplied a damaged message, and the intact later ones were delivered.",
    );
    const VARIANTS: &[SeededBug<Self::Strategies>] = &[SeededBug {
        name: "damage_as_torn_tail",
        statement: "Recovery takes the first invalid entry for a torn tail, and drops all later entries.",
        seed: |defect| *defect = Some(Defect::DamageAsTornTail),
    }];
    const SETUPS: &[&str] = &["new", "replicated"];
    const KINDS: &[&str] = &["submit", "exchange", "tear", "damage"];
    const STEPS: u8 = 4;
    const RESTRICTIONS: &[&str] = &[
        "at most one damage per run",
        "only the first node's journal is damaged",
        "each exchange is one step",
    ];

    fn new(setup: &str, defect: Option<Defect>) -> Self {
        let settings = replica_settings(2);
        let [a, b] = [0, 1]
            .map(|node| Replica::new(Arc::clone(&settings[node]), Store::new(&settings[node]), 1));
        let mut model = Self {
            checkpoint: a.store().clone(),
            a,
            b,
            journal: Vec::new(),
            synced: 0,
            repair: None,
            entries: Vec::new(),
            pasts: Vec::new(),
            survivors: None,
            has_filled_gap: false,
            defect,
        };
        model.write_checkpoint();
        if setup == "replicated" {
            model.submit(Node(0));
            model.submit(Node(1));
            model.exchange().expect("two new replicas converge");
        }
        model
    }

    fn actions(&self) -> Vec<Action> {
        let mut actions = vec![Action::SubmitAtPeer, Action::Exchange];
        if self.repair.is_none() {
            actions.extend([Action::Submit, Action::Tear]);
        }
        if self.survivors.is_none() {
            use Fault::{Cut, FlippedBody, FlippedLength, Misplaced, Zeroed};
            for entry in 0..self.entries.len() {
                let faults = [FlippedLength, FlippedBody, Zeroed, Misplaced, Cut];
                actions.extend(faults.map(|fault| Action::Damage { entry, fault }));
            }
        }
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Submit | Action::SubmitAtPeer => "submit",
            Action::Exchange => "exchange",
            Action::Tear => "tear",
            Action::Damage { .. } => "damage",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        match action {
            Action::Submit => self.submit(Node(0)),
            Action::SubmitAtPeer => self.submit(Node(1)),
            Action::Exchange => self.exchange()?,
            Action::Tear => self.tear()?,
            Action::Damage { entry, fault } => self.damage(entry, fault)?,
        }
        self.compare_store(self.a.store())?;
        self.compare_store(self.b.store())
    }

    fn is_witness(&self) -> bool {
        self.has_filled_gap
    }

    fn describe_setup(setup: &str) -> String {
        let start = if setup == "new" {
            "no messages"
        } else {
            "one message of each node at both"
        };
        format!("start with {start}")
    }

    fn describe(action: &Action) -> String {
        match action {
            Action::Submit => "a submits a message".to_owned(),
            Action::SubmitAtPeer => "b submits a message".to_owned(),
            Action::Exchange => "a and b exchange their messages".to_owned(),
            Action::Tear => "a crashes during an append, and restarts".to_owned(),
            Action::Damage { entry, fault } => {
                let fault = match fault {
                    Fault::FlippedLength => "a flipped bit in the length of",
                    Fault::FlippedBody => "a flipped bit in the body of",
                    Fault::Zeroed => "zeros in place of",
                    Fault::Cut => "its end just before",
                    Fault::Misplaced => "another journal's bytes in place of",
                };
                format!("a restarts with {fault} journal entry {}", entry + 1)
            }
        }
    }

    fn displayed(&self) -> Value {
        json!({
            "delivered at a": ids_text(&self.delivered(self.a.store())),
            "waiting at a": ids_text(&self.a.store().waiting().collect()),
            "journal of a": braced(self.entries.iter().map(|entry| ids_text(&entry.added))),
            "a is repairing": self.repair.is_some(),
            "delivered at b": ids_text(&self.delivered(self.b.store())),
        })
    }
}
