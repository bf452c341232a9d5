//! Checks the counter's state-transfer core as a CRDT, under any order of increments and decrements.

use std::sync::Arc;

use concord_systems::counter::transfer::{
    Config, Defect, Message, Origin, Replica, Update, Version,
};
use concord_systems::counter::{DataKey, Direction};
use concord_systems::map::SortedMap;

use super::host::generation;
use crate::checker::Checkable;
use crate::cluster::letter;
use crate::crdt::{Convergence, ConvergenceModel, Delivery, Replicated, spec};
use crate::registry::{Budget, Precompiled, VariantOf};
use crate::rounds::Rounds;

const KEY: &str = "k";

/// A seeded bug in the core, or in its driver.
#[derive(Clone, Copy, PartialEq)]
enum Bug {
    Core(Defect),
    StaleIsFatal,
}

struct Node {
    index: u8,
    core: Replica,
    table: SortedMap<Arc<str>, Version>,
    bug: Option<Bug>,
}

impl Node {
    fn new(index: u8, bug: Option<Bug>) -> Self {
        let mut config = Config::new(&letter(index).to_string(), generation(index));
        if let Some(Bug::Core(defect)) = bug {
            config.defect = Some(defect);
        }
        let table = SortedMap::new();
        let core = Replica::new(config);
        Node {
            index,
            core,
            table,
            bug,
        }
    }

    /// Restarts the node on its stored entries, keeping its generation.
    fn restart(self) -> Self {
        let mut config = self.core.config().clone();
        config.is_resumed = true;
        let core = Replica::new(config);
        Node { core, ..self }
    }

    fn store(&mut self, update: &Update) {
        for (key, version) in update.changes.entries.iter() {
            self.table.insert(key.into(), version);
        }
    }

    /// Runs one complete state transfer from this node to `peer`.
    fn transfer(&mut self, peer: &mut Node) {
        let (name, connection) = (Arc::clone(&self.core.config().node), 0);
        self.core.start_sending(peer.index.into());
        let mut rounds = Rounds::of("the transfer");
        while let Ok(Some(message)) = self.core.next_message(peer.index.into(), &self.table) {
            rounds.count();
            let origin = Origin {
                node: &name,
                connection,
                incarnation: self.index.into(),
            };
            let Ok((update, reply)) = peer.core.receive(origin, message, &peer.table);
            peer.store(&update);
            self.core.replied(peer.index.into(), &reply);
        }
        self.core.stop_sending(peer.index.into());
        peer.core.stop_receiving(&name, connection);
    }
}

impl Replicated for Node {
    type Op = i64;
    type Message = Message;
    type Value = i64;

    fn ops(&self, _: char) -> Vec<i64> {
        vec![1, -1]
    }

    fn apply(&mut self, amount: &i64) -> Option<Message> {
        let direction = match amount.is_positive() {
            true => Direction::Incr,
            false => Direction::Decr,
        };
        let increase = ((direction, DataKey::new(KEY)), amount.unsigned_abs());
        let Ok(update) = self.core.commit(vec![increase], &self.table);
        self.store(&update);
        Some(Message::Merge {
            entries: update.changes.entries,
            depth: None,
        })
    }

    fn receive(&mut self, message: &Message) {
        let origin = Origin {
            node: "peer",
            connection: 0,
            incarnation: 0,
        };
        let Ok((update, _)) = self.core.receive(origin, message.clone(), &self.table);
        let is_fatal = self.bug == Some(Bug::StaleIsFatal) && update.changes.entries.is_empty();
        assert!(!is_fatal, "the message has no newer entry");
        self.store(&update);
    }

    fn value(&self) -> i64 {
        let sum = |direction| Replica::sum(&self.table, direction, &DataKey::new(KEY));
        let (Ok(increments), Ok(decrements)) = (sum(Direction::Incr), sum(Direction::Decr));
        increments.wrapping_sub(decrements).cast_signed()
    }
}

fn build(budget: Budget, bug: Option<Bug>) -> ConvergenceModel {
    let session = |one: &mut Node, other: &mut Node| {
        one.transfer(other);
        other.transfer(one);
    };
    let (replicas, operations, duplicates) = match budget {
        Budget::Quick => (2, 2, 1),
        Budget::Full => (3, 3, 0),
    };
    Convergence::new(move |index| Node::new(index as u8, bug))
        .replicas(replicas)
        .operations(operations)
        .delivery(Delivery::Any)
        .duplicates(duplicates)
        .sessions(1, session)
        .reloads(1, Node::restart)
        .satisfies(spec::counter())
        .model()
}

/// Returns the model `counter/crdt`.
pub fn model() -> Precompiled<impl Checkable> {
    let variant = |name, violates, statement, bug| {
        let make = move |model: &mut _| *model = build(Budget::Quick, Some(bug));
        VariantOf::mutant(name, violates, statement, make)
    };
    let variants = vec![
        variant(
            "state_overwrites",
            &["converges", "counter"],
            "A received entry replaces the stored one even if it is older.",
            Bug::Core(Defect::StateOverwrites),
        ),
        variant(
            "digest_of_keys",
            &["converges"],
            "The digest of a key range covers only the keys, so a transfer skips newer totals.",
            Bug::Core(Defect::DigestOfKeys),
        ),
        variant(
            "resume_from_zero",
            &["counter"],
            "A restarted process counts from zero under its old generation.",
            Bug::Core(Defect::ResumeFromZero),
        ),
        variant(
            "stale_is_fatal",
            &["no_panic"],
            "The driver panics if a message has no newer entry.",
            Bug::StaleIsFatal,
        ),
    ];
    Precompiled::new(
        "counter/crdt",
        |budget| build(budget, None).check(),
        variants,
    )
    .with_typed_search()
}
