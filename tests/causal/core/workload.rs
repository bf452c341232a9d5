//! Generates seeded random message histories of a group, for property tests, models and benchmarks.
//!
//! There are few users, mailboxes, values and tags, so that messages conflict: tags are reused, removes list absent
//! pairs, and one message may list a pair twice.

use std::sync::Arc;

use bytes::Bytes;
use concord_causal::orset::Pair;
use concord_causal::replay::strategy::Strategies;
use concord_causal::replay::text::{self, Action, Triple};
use concord_causal::replay::{
    Change, Deliverability, Message, Operation, Profile, Record, UserSets,
};
use concord_causal::{Clock, Name, Node, framed};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::rounds::Rounds;

/// The wire profile and size of a generated message history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape {
    /// The profile of the payloads.
    pub(crate) profile: Profile,
    /// The number of members, at least two.
    pub(crate) nodes: u16,
    pub(crate) messages: usize,
}

/// A simulated group whose nodes submit and deliver messages. Nodes have state records but no logs.
#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    profile: Profile,
    records: Vec<Record>,
    messages: Vec<Arc<Message>>,
    rng: ChaCha8Rng,
}

impl Cluster {
    /// Returns a group without messages.
    pub(crate) fn new(seed: u64, profile: Profile, nodes: u16) -> Self {
        let zero = Clock::zero(nodes.into());
        let records = (0..nodes).map(|node| Record::new(zero.clone(), Node(node)));
        Self {
            profile,
            records: records.collect(),
            messages: Vec::new(),
            rng: ChaCha8Rng::seed_from_u64(seed),
        }
    }

    /// Returns a node's state record.
    pub(crate) fn record(&self, node: Node) -> &Record {
        &self.records[node.index()]
    }

    /// Returns all messages in submission order.
    pub(crate) fn messages(&self) -> &[Arc<Message>] {
        &self.messages
    }

    /// Submits a random operation at a node. One in ten payloads is opaque.
    pub(crate) fn submit(&mut self, node: Node) -> Arc<Message> {
        let record = &self.records[node.index()];
        let mut stamp = record.clock.clone();
        stamp.set(node, stamp.get(node) + 1);
        let operation = self.rng.random_bool(0.9).then(|| {
            let user = pick(&mut self.rng, USERS);
            let sets = record.payload.user(&user).cloned().unwrap_or_default();
            let mut draw = Draw {
                rng: &mut self.rng,
                user,
                sets,
            };
            match self.profile {
                Profile::Text => Operation::Text(draw.text()),
                Profile::Framed => Operation::Framed(draw.framed()),
            }
        });
        let message = Arc::new(Message {
            sender: node,
            stamp,
            operation,
        });
        self.take(node, &message);
        self.messages.push(Arc::clone(&message));
        message
    }

    /// Delivers a random deliverable message at a node. Returns `false` if there is none.
    pub(crate) fn deliver(&mut self, node: Node) -> bool {
        let clock = &self.records[node.index()].clock;
        let message = next(&mut self.rng, clock, &self.messages);
        message
            .inspect(|message| self.take(node, message))
            .is_some()
    }

    /// Delivers all messages at every node.
    pub(crate) fn settle(&mut self) {
        for node in 0..self.records.len() {
            let mut rounds = Rounds::at_most(self.messages.len(), "the delivery");
            while self.deliver(Node(node as u16)) {
                rounds.count();
            }
        }
    }

    fn take(&mut self, node: Node, message: &Arc<Message>) {
        let change = Change::Delivered(Arc::clone(message));
        self.records[node.index()].change(&change, &Strategies::CORRECT);
    }
}

/// Returns the messages generated from `seed`, in submission order.
pub(crate) fn history(seed: u64, shape: Shape) -> Vec<Arc<Message>> {
    let mut cluster = Cluster::new(seed, shape.profile, shape.nodes);
    while cluster.messages.len() < shape.messages {
        let node = Node(cluster.rng.random_range(0..shape.nodes));
        if cluster.rng.random_bool(0.5) {
            cluster.submit(node);
        } else {
            cluster.deliver(node);
        }
    }
    cluster.messages
}

/// Returns the messages in a causal order chosen by `seed`. They must include all their dependencies.
pub(crate) fn reordered(seed: u64, messages: &[Arc<Message>]) -> Vec<Arc<Message>> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let members = messages.first().map_or(0, |m| m.stamp.entries().len());
    let mut clock = Clock::zero(members);
    let mut order = Vec::with_capacity(messages.len());
    let mut rounds = Rounds::at_most(messages.len(), "the delivery");
    while let Some(message) = next(&mut rng, &clock, messages) {
        rounds.count();
        clock.merge(&message.stamp);
        order.push(message);
    }
    order
}

/// Returns a random message that a node with this clock can deliver.
fn next(rng: &mut ChaCha8Rng, clock: &Clock, messages: &[Arc<Message>]) -> Option<Arc<Message>> {
    let messages = messages.iter();
    let deliverable: Vec<&Arc<Message>> = messages
        .filter(|m| clock.deliverability(m.sender, &m.stamp) == Deliverability::Apply)
        .collect();
    let some = (!deliverable.is_empty()).then(|| rng.random_range(0..deliverable.len()));
    some.map(|at| Arc::clone(deliverable[at]))
}

const USERS: &[&str] = &["u", "v"];
const MAILBOXES: &[&str] = &["M", "N"];
const VALUES: &[&str] = &["x", "y"];
const TAGS: &[&str] = &["r", "s", "t"];

fn pick(rng: &mut ChaCha8Rng, names: &[&str]) -> Name {
    names[rng.random_range(0..names.len())].into()
}

/// A generator of random operations on one user's sets.
struct Draw<'a> {
    rng: &'a mut ChaCha8Rng,
    user: Name,
    sets: UserSets,
}

impl Draw<'_> {
    fn text(&mut self) -> text::Operation {
        let mailbox = self.name(MAILBOXES);
        let action = match self.rng.random_range(0..12) {
            0..3 => Action::Create {
                add: self.mailbox_pair(&mailbox),
            },
            3 => Action::Delete {
                remove: self.removed_mailbox(&mailbox),
            },
            4..7 => Action::Append { add: self.triple() },
            7..9 => Action::Expunge {
                remove: self.removed_mails(&mailbox),
            },
            9 => Action::Store {
                remove: self.removed_mails(&mailbox),
                add: self.triple(),
            },
            10 => {
                let new = self.name(MAILBOXES);
                Action::Rename {
                    remove: self.removed_mailbox(&mailbox),
                    add: self.mailbox_pair(&new),
                    mails: self.triples(),
                }
            }
            _ => Action::Copy {
                mails: self.triples(),
            },
        };
        text::Operation {
            user: self.user.clone(),
            mailbox,
            action,
        }
    }

    fn framed(&mut self) -> framed::Operation {
        let (user, mailbox) = (self.user.clone(), self.name(MAILBOXES));
        match self.rng.random_range(0..10) {
            0..2 => framed::Operation::Create(framed::Create {
                user,
                mailbox,
                add_tag: self.name(TAGS),
            }),
            2..4 => framed::Operation::Delete(framed::Delete {
                user,
                rmv_tags: self.tags(&mailbox),
                rmv_mails: self.tags(&mailbox),
                mailbox,
            }),
            4..6 => framed::Operation::Append(framed::Append {
                user,
                mailbox,
                add_tag: self.name(TAGS),
                add_content: self.contents(),
            }),
            6..8 => framed::Operation::Expunge(framed::Expunge {
                user,
                mailbox,
                rmv_tag: self.name(TAGS),
                add_tag: self.name(TAGS),
            }),
            _ => framed::Operation::Store(framed::Store {
                user,
                mailbox,
                rmv_tag: self.name(TAGS),
                add_tag: self.name(TAGS),
                add_content: self.contents(),
            }),
        }
    }

    fn name(&mut self, names: &[&str]) -> Name {
        pick(self.rng, names)
    }

    fn contents(&mut self) -> Bytes {
        vec![self.rng.random_range(b'0'..=b'9')].into()
    }

    fn mailbox_pair(&mut self, mailbox: &Name) -> Pair {
        Pair::new(mailbox, &self.name(TAGS))
    }

    fn triple(&mut self) -> Triple {
        Triple {
            value: self.name(VALUES),
            tag: self.name(TAGS),
            contents: self.contents(),
        }
    }

    fn triples(&mut self) -> Vec<Triple> {
        let triples = 0..self.rng.random_range(1..4);
        triples.map(|_| self.triple()).collect()
    }

    /// Returns a mailbox's pairs to remove: usually its present pairs, otherwise a random one.
    fn removed_mailbox(&mut self, mailbox: &Name) -> Vec<Pair> {
        let pairs = self.sets.structure.of_value(mailbox);
        let seen: Vec<Pair> = pairs.map(|(pair, _)| pair.clone()).collect();
        self.or_any(seen, |draw| draw.mailbox_pair(mailbox))
    }

    /// Returns a mail's pairs to remove: usually its present pairs, otherwise a random one.
    fn removed_mails(&mut self, mailbox: &Name) -> Vec<Pair> {
        let value = self.name(VALUES);
        let mails = self.sets.mails_of(mailbox).into_iter();
        let pairs = mails.flat_map(|mails| mails.of_value(&value));
        let seen: Vec<Pair> = pairs.map(|(pair, _)| pair.clone()).collect();
        self.or_any(seen, |draw| Pair::new(&value, &draw.name(TAGS)))
    }

    fn or_any(&mut self, seen: Vec<Pair>, any: impl FnOnce(&mut Self) -> Pair) -> Vec<Pair> {
        if seen.is_empty() || self.rng.random_bool(0.2) {
            vec![any(self)]
        } else {
            seen
        }
    }

    fn tags(&mut self, mailbox: &Name) -> Vec<Name> {
        let pairs = self.removed_mailbox(mailbox).into_iter();
        pairs.map(|pair| pair.tag).collect()
    }
}
