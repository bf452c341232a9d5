//! Times each operation of `CausalBuffer` beside the textbook buffers, on the system's allocator.
//!
//! The baselines do less. Their clocks have 8 bytes for each member instead of 24, because they know no incarnations, and
//! they neither check messages nor stored forms. They get the messages of restarted members as if there were no restart.

mod textbook;

use std::cell::LazyCell;
use std::hash::{BuildHasher as _, Hash, RandomState};
use std::hint::black_box;
use std::ops::RangeInclusive;

use concord_causal::{CausalBuffer, Clock, Node, SavedBuffer, Stamped};
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use serde::de::DeserializeOwned;
use support::rounds::{Rounds, timed};
use support::survey::{self, CONCORD, Survey};
use textbook::{LIST, List, Message, QUEUES, Queues};

const MESSAGES: usize = 2_000;
const LIMITED: &str = "shuffled within 16, with a limit";
const DUPLICATES: &str = "duplicates";
const ARRAY: &str = "array of u64";

type Buffer = CausalBuffer<usize>;

/// The messages in the form of each side, as they arrive at member 0, which sends nothing.
type Arrivals = [(Stamped<usize>, Message)];

#[derive(Clone, Copy, PartialEq)]
enum Senders {
    /// A random member sends, and has seen all but up to seven of the latest messages.
    Random,
    /// All members send at once, and have seen all earlier rounds.
    Rounds,
    /// Like `Random`, but the sender restarts before every second message.
    Restarting,
}

fn history(members: usize, kind: Senders) -> Box<Arrivals> {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let sender = |me| (Buffer::new(Node(me as u16), members, random.random()), 0);
    let mut senders = Vec::from_iter((1..members).map(sender));
    let mut sent: Vec<(Stamped<usize>, Message)> = Vec::new();
    for payload in 0..MESSAGES {
        let (index, unseen) = match kind {
            Senders::Rounds => (payload % senders.len(), payload % senders.len()),
            _ => (
                random.random_range(0..senders.len()),
                random.random_range(0..8),
            ),
        };
        let (buffer, seen) = &mut senders[index];
        while *seen + unseen < payload {
            receive(buffer, sent[*seen].0.clone());
            *seen += 1;
        }
        if kind == Senders::Restarting && random.random() {
            buffer.restart(random.random());
        }
        let stamped = buffer.send(payload);
        let sender = index + 1;
        let clock = buffer.clock().entries().to_vec();
        sent.push((
            stamped,
            Message {
                sender,
                clock,
                payload,
            },
        ));
    }
    sent.into()
}

fn shuffled(sent: &Arrivals, window: usize) -> Box<Arrivals> {
    let mut random = ChaCha8Rng::seed_from_u64(2);
    let mut arrivals = Box::<Arrivals>::from(sent);
    for window in arrivals.chunks_mut(window) {
        window.shuffle(&mut random);
    }
    arrivals
}

fn receive(buffer: &mut Buffer, message: Stamped<usize>) -> Vec<usize> {
    buffer.receive(message).expect("a member sent it")
}

/// A payload that is used at once. It has no size, so a vector of these is a count, and allocates nothing.
struct Used;

impl From<usize> for Used {
    fn from(payload: usize) -> Self {
        black_box(payload);
        Self
    }
}

fn receive_with(buffer: &mut Buffer, message: Stamped<usize>) -> Vec<Used> {
    let mut used = Vec::new();
    let result = buffer.receive_with(message, |_, payload| used.push(payload.into()));
    result.map(|()| used).expect("a member sent it")
}

/// The buffers of both sides, in equal states.
struct Sides(Buffer, Queues, List);

impl Sides {
    fn after(members: usize, arrivals: &Arrivals) -> Self {
        let buffer = Buffer::new(Node(0), members, 1);
        let mut sides = Self(buffer, Queues::new(members), List::new(members));
        for (stamped, message) in arrivals {
            let mut ours = receive(&mut sides.0, stamped.clone());
            assert_eq!(ours.len(), sides.1.receive::<usize>(message.clone()).len());
            let mut theirs = sides.2.receive::<usize>(message.clone());
            ours.sort_unstable();
            theirs.sort_unstable();
            assert_eq!(ours, theirs);
        }
        sides
    }

    /// Adds the reception of `arrivals`, which are cloned outside the timing.
    fn add_receive<'a, P: From<usize> + 'a>(
        &'a self,
        rounds: &mut Rounds<'a>,
        arrivals: &'a Arrivals,
        receive: impl Fn(&mut Buffer, Stamped<usize>) -> Vec<P> + 'a,
    ) {
        let ours = || Vec::from_iter(arrivals.iter().map(|it| it.0.clone()));
        let theirs = || Vec::from_iter(arrivals.iter().map(|it| it.1.clone()));
        add_owned(
            rounds,
            CONCORD,
            move || (self.0.clone(), ours()),
            feed(receive),
        );
        add_owned(
            rounds,
            QUEUES,
            move || (self.1.clone(), theirs()),
            feed(Queues::receive::<P>),
        );
        add_owned(
            rounds,
            LIST,
            move || (self.2.clone(), theirs()),
            feed(List::receive::<P>),
        );
    }
}

fn feed<B, M, P>(receive: impl Fn(&mut B, M) -> P) -> impl Fn(&mut (B, Vec<M>)) {
    move |(buffer, messages)| {
        for message in messages.drain(..) {
            black_box(receive(buffer, message));
        }
    }
}

/// Adds work that changes its input. `build` and the final drop are not timed.
fn add_owned<'a, I>(
    rounds: &mut Rounds<'a>,
    name: &'static str,
    build: impl Fn() -> I + 'a,
    work: impl Fn(&mut I) + 'a,
) {
    rounds.add_timed(name, move |calls| {
        let time = |_| {
            let mut input = build();
            timed(|| work(black_box(&mut input)))
        };
        (0..calls).map(time).sum()
    });
}

/// Times receiving and sending. Each input has a name, the sent messages, and the window within which they are shuffled. A
/// window of 1 keeps their order.
fn deliveries(survey: &mut Survey, members: usize) {
    let kinds = [Senders::Random, Senders::Rounds, Senders::Restarting];
    let [random, rounds, restarts] =
        kinds.map(|kind| LazyCell::new(move || history(members, kind)));
    for (input, sent, window) in [
        ("in order", &random, 1),
        ("shuffled within 16", &random, 16),
        (LIMITED, &random, 16),
        ("widely shuffled", &random, MESSAGES),
        ("rounds in order", &rounds, 1),
        ("rounds, shuffled within 16", &rounds, 16),
        ("many restarts in order", &restarts, 1),
        ("many restarts, widely shuffled", &restarts, MESSAGES),
        (DUPLICATES, &random, 1),
        ("in order, no allocation", &random, 1),
        ("shuffled within 16, no allocation", &random, 16),
    ] {
        let name = format!("receive 2,000, {input}, {members} members");
        survey.row_measured(&name, || {
            let arrivals = shuffled(sent, window);
            assert_eq!(Sides::after(members, &arrivals).0.waiting().count(), 0);
            let mut sides = Sides::after(members, if input == DUPLICATES { sent } else { &[] });
            if input == LIMITED {
                sides.0 = sides.0.with_limit(64);
            }
            let mut rounds = Rounds::few();
            if input.ends_with("no allocation") {
                sides.add_receive(&mut rounds, &arrivals, receive_with);
            } else {
                sides.add_receive(&mut rounds, &arrivals, receive);
            }
            rounds.measure()
        });
    }
    survey.row(&format!("send, {members} members"), |rounds| {
        let Sides(mut buffer, _, List { mut clock, .. }) = Sides::after(members, &random);
        rounds.add(CONCORD, move || buffer.send(black_box(7)));
        rounds.add(LIST, move || {
            let (sender, payload) = black_box((0, 7));
            clock[sender] += 1;
            let clock = clock.clone();
            Message {
                sender,
                clock,
                payload,
            }
        });
    });
}

const TRAITS: [&str; 5] = [
    "clone",
    "==",
    "hash",
    "store in bincode",
    "load from bincode",
];

/// Adds one of [`TRAITS`] for a value that loads as an `L`.
fn add_trait<'a, L: DeserializeOwned>(
    rounds: &mut Rounds<'a>,
    name: &'static str,
    operation: &str,
    value: &'a (impl Clone + PartialEq + Hash + Serialize),
) {
    let store = move || bincode::serialize(black_box(value)).expect("it serializes");
    let copy = value.clone();
    let hasher = RandomState::new();
    let bytes = store();
    match operation {
        "clone" => rounds.add(name, move || black_box(value).clone()),
        "==" => rounds.add(name, move || assert!(*black_box(value) == copy)),
        "hash" => rounds.add(name, move || hasher.hash_one(black_box(value))),
        "store in bincode" => rounds.add(name, store),
        _ => rounds.add(name, move || {
            bincode::deserialize::<L>(black_box(&bytes)).expect("it was stored")
        }),
    }
}

fn values(survey: &mut Survey, members: usize) {
    let sent = history(members, Senders::Random);
    let idle = Sides::after(members, &sent);
    // Every tenth message of the second half is lost.
    let mut arrivals = sent.to_vec();
    arrivals.retain(|it| it.1.payload < MESSAGES / 2 || it.1.payload % 10 != 0);
    let blocked = Sides::after(members, &arrivals);
    let (stamped, message) = &sent[MESSAGES - 1];

    survey.row(&format!("new, {members} members"), |rounds| {
        rounds.add(CONCORD, || Buffer::new(Node(0), black_box(members), 1));
        rounds.add(LIST, || <List>::new(black_box(members)));
    });
    for operation in TRAITS {
        for (input, sides) in [("idle buffer", &idle), ("900 waiting", &blocked)] {
            let name = format!("{operation}, {input}, {members} members");
            survey.row(&name, |rounds| {
                add_trait::<SavedBuffer<usize>>(rounds, CONCORD, operation, &sides.0);
                add_trait::<Queues>(rounds, QUEUES, operation, &sides.1);
                add_trait::<List>(rounds, LIST, operation, &sides.2);
            });
        }
        let name = format!("{operation}, message, {members} members");
        survey.row(&name, |rounds| {
            add_trait::<Stamped<usize>>(rounds, CONCORD, operation, stamped);
            add_trait::<Message>(rounds, LIST, operation, message);
        });
    }

    let Sides(buffer, queues, list) = &blocked;
    let name = |operation| format!("{operation}, 900 waiting, {members} members");
    survey.row(&name("gaps"), |rounds| {
        let ours = buffer.gaps(&[]).into_iter();
        assert!(
            ours.map(|gap| (gap.member.index(), gap.seqs))
                .eq(gaps(queues))
        );
        rounds.add(CONCORD, || black_box(buffer).gaps(&[]));
        rounds.add(QUEUES, || gaps(black_box(queues)));
    });
    survey.row(&name("missing"), |rounds| {
        rounds.add(CONCORD, || buffer.missing(black_box(stamped)));
        rounds.add(LIST, || {
            let entries = black_box(message).clock.iter().zip(&list.clock).enumerate();
            let lacking = entries.filter(|(_, (theirs, ours))| theirs > ours);
            Vec::from_iter(lacking.map(|(member, (seq, _))| (member, *seq)))
        });
    });
    survey.row(&name("waiting"), |rounds| {
        // The list is no baseline, because it is not sorted.
        let ours = || {
            black_box(buffer)
                .waiting()
                .map(Stamped::payload)
                .sum::<usize>()
        };
        let theirs = || {
            let messages = black_box(queues).queues.iter().flatten();
            messages.map(|(_, message)| message.payload).sum::<usize>()
        };
        assert_eq!(ours(), theirs());
        rounds.add(CONCORD, ours);
        rounds.add(QUEUES, theirs);
    });
    survey.row(&name("retain_waiting"), |rounds| {
        let ours = |it: &mut Buffer| it.retain_waiting(|message| message.payload() % 2 == 0);
        let theirs = |it: &mut List| it.waiting.retain(|message| message.payload % 2 == 0);
        add_owned(rounds, CONCORD, || buffer.clone(), ours);
        add_owned(rounds, LIST, || list.clone(), theirs);
    });
}

/// Returns the ranges of each member's numbers that a textbook buffer lacks.
fn gaps(buffer: &Queues) -> Vec<(usize, RangeInclusive<u64>)> {
    let mut known = buffer.clock.clone();
    for (_, last) in buffer.queues.iter().filter_map(|it| it.last_key_value()) {
        raise(&mut known, &last.clock);
    }
    let mut gaps = Vec::new();
    for (member, queue) in buffer.queues.iter().enumerate() {
        let mut next = buffer.clock[member] + 1;
        for seq in queue.keys().copied().chain([known[member] + 1]) {
            if next < seq {
                gaps.push((member, next..=seq - 1));
            }
            next = seq + 1;
        }
    }
    gaps
}

fn raise(ours: &mut [u64], theirs: &[u64]) {
    for (ours, theirs) in ours.iter_mut().zip(theirs) {
        *ours = (*ours).max(*theirs);
    }
}

fn clocks(survey: &mut Survey) {
    let arrays = [0, 1].map(|start| Vec::from_iter(start..start + 100));
    let clocks = arrays.clone().map(Clock::from_entries);
    survey.row("Clock::merge, 100 members", |rounds| {
        let ([mut clock, other], [mut array, theirs]) = (clocks.clone(), arrays.clone());
        rounds.add(CONCORD, move || black_box(&mut clock).merge(&other));
        rounds.add(ARRAY, move || raise(black_box(&mut array), &theirs));
    });
    survey.row("Clock::le, 100 members", |rounds| {
        rounds.add(CONCORD, || assert!(*black_box(&clocks[0]) <= clocks[1]));
        rounds.add(ARRAY, || {
            let mut entries = black_box(&arrays[0]).iter().zip(&arrays[1]);
            assert!(entries.all(|(ours, theirs)| ours <= theirs));
        });
    });
}

fn main() {
    survey::run("causal_operations", |survey| {
        for members in [3, 10, 30, 100] {
            deliveries(survey, members);
        }
        for members in [3, 100] {
            values(survey, members);
        }
        clocks(survey);
    });
}
