//! Random nodes that replicate two bits, with seeded mistakes and a random scenario.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use concord_checker::Check;
use concord_node::{Context, Key, Model, Node, Nodes, Scenario};
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};

/// The stored flag of a node that has replied to a forwarded call.
const REPLIED: u8 = 4;

/// The way in which a node spreads its bits.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Spread {
    /// A periodic timer sends them to every peer.
    Gossip,
    /// A periodic timer sends them to a random peer.
    RandomPeer,
    /// A periodic timer sends them to one peer after the other.
    Turns,
    /// A timer resends them until each peer has acknowledged them.
    Acknowledged,
    /// A periodic timer sends a message to the node itself, which then sends them to every peer.
    OwnMessage,
    /// The node sends them whenever they change.
    Once,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Reply {
    AtOnce,
    OnTimer,
    /// The node replies once a peer has shown that it has the node's bits.
    OnEcho,
    /// The node asks the next one to reply, periodically.
    Forwarded,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Timing {
    Default,
    Fast,
    Slow,
    Bounded,
    /// Timers have durations, which differ between the nodes.
    Durations,
    /// As `Durations`, and a message restarts the timer of the last node.
    Restarted,
    /// As `Restarted`, and messages are fast, so that this timer may never fire.
    Starved,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Predicate {
    None,
    /// An invariant: a running first node has bit 1 if any node has.
    OriginHasBit,
    /// An invariant: a running node has no bits, or the first node runs.
    FirstNodeRuns,
    /// An invariant that rejects random views.
    RandomInvariant,
    /// Eventually the last node has bit 1 forever.
    BitArrives,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Case {
    pub(super) seed: u64,
    pub(super) nodes: usize,
    pub(super) spread: Spread,
    pub(super) reply: Reply,
    pub(super) timing: Timing,
    pub(super) predicate: Predicate,
    /// The probability of each kind of mistake in a rule.
    pub(super) mistakes: f64,
    /// Whether the first node keeps its bits only in memory.
    pub(super) is_volatile: bool,
    /// Whether a forwarded call gets only one reply, which a crash may keep back.
    pub(super) replies_once: bool,
    /// Whether nodes are replayed and compared by key.
    pub(super) has_key: bool,
    /// Whether the node keeps its storage in `restart`, and saves nothing.
    pub(super) moves_storage: bool,
    pub(super) has_offers: bool,
    /// Whether a start makes a choice, and asks the peers for their bits.
    pub(super) greets: bool,
    pub(super) has_expectation: bool,
    pub(super) is_fifo: bool,
    pub(super) has_one_faulty_node: bool,
    pub(super) crashes: u8,
    pub(super) data_losses: u8,
    pub(super) losses: u8,
    pub(super) duplicates: u8,
    pub(super) partitions: u8,
}

impl Case {
    pub(super) fn new(seed: u64) -> Self {
        use {Predicate::*, Spread::*, Timing::*};

        let random = &mut ChaCha8Rng::seed_from_u64(seed);
        let nodes = pick(random, &[1, 2, 2, 2, 2, 2, 2, 3]);
        // The search must be able to finish.
        let fault = if nodes == 3 { 0.1 } else { 0.35 };
        Case {
            seed,
            nodes,
            spread: pick(
                random,
                &[Gossip, RandomPeer, Turns, Acknowledged, OwnMessage, Once],
            ),
            reply: pick(
                random,
                &[
                    Reply::AtOnce,
                    Reply::Forwarded,
                    Reply::AtOnce,
                    Reply::OnTimer,
                    Reply::OnEcho,
                ],
            ),
            timing: pick(
                random,
                &[
                    Default, Default, Default, Default, Fast, Slow, Bounded, Durations, Restarted,
                    Starved,
                ],
            ),
            predicate: pick(
                random,
                &[
                    None,
                    None,
                    None,
                    OriginHasBit,
                    FirstNodeRuns,
                    RandomInvariant,
                    BitArrives,
                ],
            ),
            mistakes: pick(random, &[0.0, 0.01, 0.03, 0.1]),
            is_volatile: random.random_bool(0.2),
            replies_once: random.random_bool(0.3),
            has_key: random.random_bool(0.25),
            moves_storage: random.random_bool(0.25),
            has_offers: random.random_bool(0.25),
            greets: random.random_bool(0.25),
            has_expectation: random.random_bool(0.5),
            is_fifo: random.random_bool(0.2),
            has_one_faulty_node: random.random_bool(0.2),
            crashes: u8::from(random.random_bool(fault)) * pick(random, &[1, 1, 1, 2]),
            data_losses: random.random_bool(fault / 2.0).into(),
            losses: random.random_bool(fault * 1.5).into(),
            duplicates: random.random_bool(fault).into(),
            partitions: random.random_bool(fault / 2.0).into(),
        }
    }

    pub(super) fn check(self) -> Check<Model> {
        let nodes = if self.has_key {
            Nodes::<Bits>::replayed(self.scenario())
        } else {
            Nodes::<Bits>::cloned(self.scenario())
        };
        let has_bit = |view: &Option<u8>| view.is_some_and(|bits| bits & 1 == 1);
        let nodes = match self.predicate {
            Predicate::None => nodes,
            Predicate::OriginHasBit => nodes.invariant("origin_has_bit", move |views| {
                views[0].is_none() || has_bit(&views[0]) || !views.iter().any(has_bit)
            }),
            Predicate::FirstNodeRuns => nodes.invariant("first_node_runs", |views| {
                views[0].is_some() || views.iter().flatten().all(|bits| *bits == 0)
            }),
            Predicate::RandomInvariant => nodes.invariant("random", move |views| {
                self.roll(("invariant", views)) > 0.03
            }),
            Predicate::BitArrives => {
                nodes.eventually_always("bit_arrives", move |views| has_bit(&views[self.nodes - 1]))
            }
        };
        nodes.config(self).check()
    }

    fn scenario(&self) -> Scenario {
        let mut scenario = Scenario::without_faults()
            .nodes(self.nodes)
            .crashes(self.crashes)
            .data_losses(self.data_losses)
            .losses(self.losses)
            .duplicates(self.duplicates)
            .partitions(self.partitions)
            .fifo(self.is_fifo)
            .audit(false);
        scenario = match (self.has_offers, self.nodes) {
            (true, _) => scenario.calls(2),
            (false, 1) => scenario.clients([vec![1, 2]]),
            (false, 2) => scenario.clients([vec![1], vec![2]]),
            // The second client is that of the third node.
            (false, _) => scenario.clients([vec![1], vec![], vec![2]]),
        };
        if self.has_expectation && !self.has_offers {
            scenario = scenario.expect(3);
        }
        if self.has_one_faulty_node {
            scenario = scenario.faulty_nodes([self.nodes - 1]);
        }
        match self.timing {
            Timing::Default => scenario,
            Timing::Fast => scenario.fast_timers(true),
            Timing::Slow => scenario.slow_timers(true),
            Timing::Bounded => scenario.timer_firings(2),
            Timing::Durations | Timing::Restarted => scenario.clock_drift(0.0),
            Timing::Starved => scenario
                .clock_drift(0.0)
                .max_delay(Duration::from_millis(1)),
        }
    }

    /// Returns a number from 0 to 1 that depends only on the seed and on `key`.
    fn roll(&self, key: impl Hash) -> f64 {
        let mut hasher = DefaultHasher::new();
        (self.seed, key).hash(&mut hasher);
        hasher.finish() as f64 / u64::MAX as f64
    }

    fn errs(&self, key: impl Hash) -> bool {
        self.roll(key) < self.mistakes
    }
}

fn pick<T: Copy>(random: &mut ChaCha8Rng, options: &[T]) -> T {
    *options.choose(random).unwrap()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Message {
    Hello,
    Wake,
    Push(u8),
    Echo(u8),
    Forward(u32),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Bits {
    stored: u8,
    volatile: u8,
    /// The bit mask of the peers that have acknowledged the current bits.
    acknowledged: u8,
    turn: usize,
    open_call: Option<u32>,
    /// A statistic, which the key omits.
    steps: usize,
}

impl Bits {
    fn resume(stored: u8, context: &mut Context<Self>) -> Self {
        let case = *context.config::<Case>();
        let mut node = Bits {
            stored,
            ..Bits::default()
        };
        if case.greets {
            node.turn = context.choose(2);
            context.broadcast(Message::Hello);
        }
        node.set_timer(context);
        node
    }

    fn set_timer(&self, context: &mut Context<Self>) {
        let case = *context.config::<Case>();
        let millis = 2 + 3 * context.node() as u64;
        let has_duration =
            [Timing::Durations, Timing::Restarted, Timing::Starved].contains(&case.timing);
        context.set_timer((), has_duration.then(|| Duration::from_millis(millis)));
    }

    /// Adds bits, or makes a mistake that depends on `cause`.
    fn merge(&mut self, bits: u8, cause: impl Hash, context: &mut Context<Self>) {
        let case = *context.config::<Case>();
        let before = self.view();
        let rule = (context.node(), before, bits, cause);
        let merged = if case.errs(("overwrites", &rule)) {
            bits
        } else {
            before | bits
        };
        context.assert(
            !case.errs(("asserts", &rule)) || case.roll(&rule) > 0.2,
            "a random rule",
        );
        assert!(
            !case.errs(("panics", &rule)) || case.roll(&rule) < 0.8,
            "a random rule"
        );
        if case.errs(("volatile", &rule)) || case.is_volatile && context.node() == 0 {
            self.volatile = merged;
        } else {
            self.stored = self.stored & REPLIED | merged;
            self.volatile = 0;
        }
        self.save(context);
        if self.view() != before {
            self.acknowledged = 0;
            match case.spread {
                Spread::Once => self.push(&Vec::from_iter(context.peers()), context),
                Spread::Acknowledged => self.set_timer(context),
                _ => {}
            }
        }
    }

    fn save(&self, context: &mut Context<Self>) {
        if !context.config::<Case>().moves_storage {
            context.save(&self.stored);
        }
    }

    fn push(&self, peers: &[usize], context: &mut Context<Self>) {
        let case = *context.config::<Case>();
        for peer in peers {
            if !case.errs(("mute", context.node(), peer, self.view())) {
                context.send(*peer, Message::Push(self.view()));
            }
        }
    }

    fn reply(&mut self, context: &mut Context<Self>) {
        let case = *context.config::<Case>();
        if let Some(id) = self.open_call.take()
            && !case.errs(("forgets", context.node(), self.view()))
        {
            context.reply(id, ());
        }
    }
}

impl Node for Bits {
    type Call = u8;
    type Reply = ();
    type Message = Message;
    type Timer = ();
    type View = u8;

    fn start(context: &mut Context<Self>) -> Self {
        Bits::resume(context.durable().unwrap_or(0), context)
    }

    fn restart(self, context: &mut Context<Self>) -> Self {
        Bits::resume(self.stored, context)
    }

    fn call(&mut self, id: u32, bit: u8, context: &mut Context<Self>) {
        let case = *context.config::<Case>();
        self.merge(bit, "call", context);
        self.open_call = Some(id);
        match case.reply {
            Reply::AtOnce => self.reply(context),
            Reply::OnTimer | Reply::Forwarded => self.set_timer(context),
            Reply::OnEcho => {}
        }
    }

    fn receive(&mut self, from: usize, message: Message, context: &mut Context<Self>) {
        let case = *context.config::<Case>();
        self.steps += usize::from(case.has_key);
        if matches!(case.timing, Timing::Restarted | Timing::Starved)
            && context.node() + 1 == case.nodes
        {
            self.set_timer(context);
        }
        match message {
            Message::Hello => context.send(from, Message::Echo(self.view())),
            Message::Forward(id) => {
                let is_repeated = self.stored & REPLIED != 0;
                if case.replies_once {
                    self.stored |= REPLIED;
                    self.save(context);
                }
                if !is_repeated {
                    context.reply(id, ());
                }
            }
            Message::Wake => self.push(&Vec::from_iter(context.peers()), context),
            Message::Push(bits) => {
                self.merge(bits, "push", context);
                if case.spread == Spread::Acknowledged || case.reply == Reply::OnEcho {
                    context.send(from, Message::Echo(self.view()));
                }
            }
            Message::Echo(bits) => {
                if bits & self.view() == self.view() {
                    self.acknowledged |= u8::from(case.spread == Spread::Acknowledged) << from;
                    if case.reply == Reply::OnEcho {
                        self.reply(context);
                    }
                }
                if case.greets {
                    self.merge(bits, "echo", context);
                }
            }
        }
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        let case = *context.config::<Case>();
        let mut peers = Vec::from_iter(context.peers());
        match case.spread {
            Spread::Gossip => {}
            Spread::RandomPeer => {
                peers = Vec::from_iter(peers.get(context.choose(case.nodes)).copied())
            }
            Spread::Turns => {
                self.turn = (self.turn + 1) % case.nodes;
                peers.retain(|peer| *peer == self.turn);
            }
            Spread::Acknowledged => peers.retain(|peer| self.acknowledged >> peer & 1 == 0),
            Spread::OwnMessage => {
                context.send(context.node(), Message::Wake);
                peers.clear();
            }
            Spread::Once => peers.clear(),
        }
        self.push(&peers, context);
        if case.reply == Reply::OnTimer {
            self.reply(context);
        }
        let forwarded = self.open_call.filter(|_| case.reply == Reply::Forwarded);
        if let Some(id) = forwarded {
            context.send((context.node() + 1) % case.nodes, Message::Forward(id));
        }
        let is_done = forwarded.is_none()
            && peers.is_empty()
            && [Spread::Acknowledged, Spread::Once].contains(&case.spread);
        if !is_done && !case.errs(("stops", context.node(), self.view())) {
            self.set_timer(context);
        }
    }

    fn view(&self) -> u8 {
        self.stored & !REPLIED | self.volatile
    }

    fn ops(&self) -> Vec<u8> {
        [1, 2]
            .into_iter()
            .filter(|bit| self.view() & bit == 0)
            .collect()
    }

    fn key(&self) -> Option<Key> {
        Some(Key::new(Bits {
            steps: 0,
            ..self.clone()
        }))
    }
}
