//! Checks a counter node as a CRDT, under any order of increments and decrements.

use std::sync::Arc;

use concord_checker::cluster::letter;
use concord_checker::crdt::{Convergence, ConvergenceModel, Delivery, Replicated, spec};
use concord_checker::registry::{Budget, Precompiled, VariantOf};
use concord_counter::process::{MemoryStore, Process};
use concord_counter::transfer::{Config, Entries, Message, Origin, Reply};
use concord_counter::{Direction, Generation};
use concord_model_harness::rounds::Rounds;
use concord_search::model::Checkable;

use super::host::{self, RUNS};

const KEY: &str = "k";

/// A seeded bug in the code around the core.
#[derive(Clone, Copy, PartialEq)]
enum Bug {
    StateOverwrites,
    DigestOfKeys,
    ResumeFromZero,
    StaleIsFatal,
}

struct Node {
    index: u8,
    process: Process<MemoryStore>,
    bug: Option<Bug>,
}

impl Node {
    fn new(index: u8, bug: Option<Bug>) -> Self {
        let generation = Generation(u128::from(index).to_be_bytes());
        let config = Config::new(&letter(index).to_string(), generation);
        let process = host::open(config, Entries::default());
        Node {
            index,
            process,
            bug,
        }
    }

    fn entries(&self) -> Entries {
        let Ok(entries) = self.process.entries();
        entries
    }

    /// Starts a process on these entries, which keeps the generation.
    fn reopen(&mut self, entries: Entries) {
        let mut config = self.process.replica.config().clone();
        // A resumed process would notice that a bug has set its own entries back, and stop.
        config.is_resumed = self.bug.is_none();
        self.process = host::open(config, entries);
    }

    fn restart(mut self) -> Self {
        self.process.close().expect(RUNS);
        let writer = self.process.replica.config().writer();
        let forgets = |key: &str| self.bug == Some(Bug::ResumeFromZero) && key.ends_with(&writer);
        let kept = self
            .entries()
            .iter()
            .filter(|(key, _)| !forgets(key))
            .collect();
        self.reopen(kept);
        self
    }

    fn handle(&mut self, origin: Origin<'_>, message: &Message) -> Reply {
        let reply = host::receive(&mut self.process, origin, message);
        if let (Some(Bug::StateOverwrites), Message::Merge { entries, .. }) = (self.bug, message) {
            let mut stored = self.entries();
            for (key, version) in entries.iter() {
                *stored.version_mut(key).expect("it was merged") = version;
            }
            self.reopen(stored);
        }
        reply
    }

    /// Runs one complete state transfer from this node to `peer`.
    fn transfer(&mut self, peer: &mut Node) {
        let name = Arc::clone(&self.process.replica.config().node);
        let origin = Origin {
            node: &name,
            connection: 0,
            incarnation: self.index.into(),
        };
        let receiver = peer.index.into();
        let keys =
            |node: &Node| Vec::from_iter(node.entries().iter().map(|(key, _)| key.to_owned()));
        self.process.replica.start_sending_slowly(receiver);
        let mut rounds = Rounds::of("the transfer");
        while let Some(message) = self.process.next_message(receiver).expect(RUNS) {
            rounds.count();
            let mut reply = peer.handle(origin, &message);
            if self.bug == Some(Bug::DigestOfKeys) && keys(self) == keys(peer) {
                reply.fill(false);
            }
            self.process.replica.replied(receiver, &reply);
        }
        self.process.replica.stop_sending(receiver);
        peer.process
            .replica
            .stop_receiving(&name, origin.connection);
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
        let direction = if amount.is_positive() {
            Direction::Incr
        } else {
            Direction::Decr
        };
        let mut before = self.entries();
        host::count(&mut self.process, direction, KEY, amount.unsigned_abs());
        let after = self.process.snapshot().expect(RUNS);
        Some(Message::Merge {
            entries: before.merge(after).entries,
            depth: None,
        })
    }

    fn receive(&mut self, message: &Message) {
        let origin = Origin {
            node: "peer",
            connection: 0,
            incarnation: 0,
        };
        let before = (self.bug == Some(Bug::StaleIsFatal)).then(|| self.entries());
        self.handle(origin, message);
        let is_fatal = before.is_some_and(|before| before == self.entries());
        assert!(!is_fatal, "the message has no newer entry");
    }

    fn value(&self) -> i64 {
        // The only counter is cached as soon as it has a count.
        let [increments, decrements] = self.process.staging.try_read(KEY).unwrap_or_default();
        increments.wrapping_sub(decrements) as i64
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
            Bug::StateOverwrites,
        ),
        variant(
            "digest_of_keys",
            &["converges"],
            "A comparison covers only the keys, so a transfer skips newer totals.",
            Bug::DigestOfKeys,
        ),
        variant(
            "resume_from_zero",
            &["counter"],
            "A restarted process counts from zero under its old generation.",
            Bug::ResumeFromZero,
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
