//! Tests on random replicated types that the reduced search agrees with the unreduced one and with a brute-force
//! search, and that walks report no more than the search.

use std::collections::{BTreeSet, HashSet};
use std::hash::{BuildHasher, Hash};
use std::sync::{Arc, Mutex};

use concord::Check;
use concord::crdt::{Convergence, ConvergenceModel, Delivery, Replicated};
use concord_checker::engine::Walks;
use concord_search::counterexample::format::Counterexample;
use concord_search::model::Verdict;
use foldhash::quality::FixedState;
use fuzzer::sized;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

const CONVERGES: &str = "converges";
/// The rarity of a set that never becomes corrupt, and whose value shows its input history instead.
const TRANSPARENT: u64 = 0;

fn mix(value: impl Hash) -> u64 {
    FixedState::default().hash_one(value)
}

/// A grow-only set that becomes corrupt after a few randomly chosen input histories. A reduction that skips such a
/// history can change the verdict.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Trapped {
    items: BTreeSet<char>,
    history: u64,
    /// The character that the search offers next. It stands for a walk's character in the history.
    fresh: u8,
    is_corrupt: bool,
    seed: u64,
    /// The average number of input histories per history that corrupts the set.
    rarity: u64,
}

impl Trapped {
    fn note(&mut self, input: impl Hash) {
        self.history = mix((self.history, input));
        // A corruption can also go away again.
        let is_trap = self.history.is_multiple_of(self.rarity);
        self.is_corrupt = is_trap || self.is_corrupt && !self.history.is_multiple_of(3);
    }

    /// Records the send in the replica's history, and returns a copy of the replica as the message.
    fn send(&mut self, input: impl Hash) -> Trapped {
        self.note(input);
        self.clone()
    }

    fn session(&mut self, other: &mut Trapped) {
        other.receive(self);
        self.receive(other);
    }
}

impl Replicated for Trapped {
    type Op = (char, bool);
    type Message = Trapped;
    type Value = (BTreeSet<char>, u64);

    fn ops(&self, fresh: char) -> Vec<(char, bool)> {
        let count = 1 + usize::from(self.history.is_multiple_of(4));
        [(fresh, true), (fresh, false)][..count].into()
    }

    fn apply(&mut self, op: &(char, bool)) -> Option<Trapped> {
        self.items.insert(op.0);
        let input = (char::from(self.fresh), op.1);
        self.fresh += 1;
        let message = Trapped {
            items: [op.0].into(),
            ..self.send(input)
        };
        (op.1 || !self.seed.is_multiple_of(4)).then_some(message)
    }

    fn receive(&mut self, message: &Trapped) {
        self.items.extend(&message.items);
        self.note(message.history);
        // In some types a corruption spreads, so that two replicas can agree on it.
        self.is_corrupt |= message.is_corrupt && self.seed.is_multiple_of(2);
    }

    fn value(&self) -> Self::Value {
        let detail = if self.rarity == TRANSPARENT {
            self.history
        } else {
            self.is_corrupt.into()
        };
        (self.items.clone(), detail)
    }
}

fn new(seed: u64, rarity: u64, index: usize) -> Trapped {
    Trapped {
        items: BTreeSet::new(),
        history: mix((seed, index)),
        fresh: b'a' + 8 * index as u8,
        is_corrupt: false,
        seed,
        rarity,
    }
}

/// The bounds of one execution. A count is `None` if the type has no callback for that kind of step.
#[derive(Clone, Copy, Debug, Default)]
struct Bounds {
    replicas: usize,
    operations: usize,
    delivery: Delivery,
    duplicates: usize,
    merges: Option<usize>,
    deltas: Option<usize>,
    requests: Option<usize>,
    sessions: Option<usize>,
    reloads: Option<usize>,
}

impl Bounds {
    fn has_sync(&self) -> bool {
        let mechanisms = [self.merges, self.deltas, self.requests, self.sessions];
        mechanisms.iter().any(Option::is_some)
    }
}

fn model(seed: u64, rarity: u64, bounds: Bounds) -> ConvergenceModel {
    check(seed, rarity, bounds).model()
}

fn check(seed: u64, rarity: u64, bounds: Bounds) -> Convergence<Trapped> {
    let mut check = Convergence::new(move |index| new(seed, rarity, index))
        .replicas(bounds.replicas)
        .operations(bounds.operations)
        .delivery(bounds.delivery)
        .duplicates(bounds.duplicates);
    if let Some(count) = bounds.merges {
        check = check.merges(count, Trapped::clone);
    }
    if let Some(count) = bounds.deltas {
        check = check.deltas(count, |from, to| from.send(to.history));
    }
    if let Some(count) = bounds.requests {
        check = check.requests(
            count,
            |it| it.send(0).history,
            |it, request| it.send(request),
        );
    }
    if let Some(count) = bounds.sessions {
        check = check.sessions(count, Trapped::session);
    }
    if let Some(count) = bounds.reloads {
        check = check.reloads(count, |mut it| it.send(1));
    }
    check
}

/// Returns a rarity for which about half of the types diverge within the bounds.
fn rarity(seed: u64, bounds: Bounds) -> u64 {
    let harmless = model(seed, u64::MAX, bounds);
    // A limit keeps the search breadth first, so the count does not depend on how far it looks ahead.
    _ = Check::declared(harmless.clone())
        .breadth_first()
        .max_states(usize::MAX)
        .run();
    harmless.reactions() as u64 / 2 + 1
}

fn random_bounds(random: &mut ChaCha8Rng) -> Bounds {
    use Delivery::{Any, Causal, Never, PerSender};
    let mut bounds = Bounds {
        replicas: random.random_range(2..=3),
        delivery: [Causal, PerSender, Any, Never][random.random_range(0..4)],
        ..Bounds::default()
    };
    let extras = random.random_range(0..=2);
    bounds.operations = match (bounds.replicas, extras) {
        (2, 0) => 4,
        (2, 1) | (_, 0) => 3,
        (2, _) | (_, 1) => 2,
        _ => random.random_range(1..=2),
    };
    for _ in 0..extras {
        *match random.random_range(0..6) {
            0 => &mut bounds.duplicates,
            1 => bounds.merges.get_or_insert(0),
            2 => bounds.deltas.get_or_insert(0),
            3 => bounds.requests.get_or_insert(0),
            4 => bounds.sessions.get_or_insert(0),
            _ => bounds.reloads.get_or_insert(0),
        } += 1;
    }
    bounds
}

#[test]
#[ignore = "long"]
fn reductions_and_walks_preserve_verdicts_on_random_types() {
    let count = sized(24, 48);
    let mut violated = 0;
    let mut walked = 0;
    for seed in 0..count {
        let bounds = random_bounds(&mut ChaCha8Rng::seed_from_u64(seed));
        let context = format!("seed {seed}: {bounds:?}");
        let rarity = rarity(seed, bounds);
        let reduced = model(seed, rarity, bounds);
        let unreduced = reduced.clone().unreduced();
        let [reduced, unreduced] = [reduced, unreduced].map(|model| Check::declared(model).run());
        assert_eq!(reduced.error(), None, "{context}");
        for property in [CONVERGES, "replicas_compared"] {
            let verdicts = [&reduced, &unreduced].map(|it| it.verdict(property));
            assert_eq!(verdicts[0], verdicts[1], "{context}\n{unreduced}");
        }
        let is_violated = reduced.verdict(CONVERGES) == Verdict::Violated;
        let first = World::new(bounds, |index| new(seed, rarity, index));
        assert_eq!(is_violated, diverges(first, bounds), "{context}\n{reduced}");
        violated += u64::from(is_violated);
        let is_walked = walks_diverge(seed, rarity, bounds);
        assert!(is_violated || !is_walked, "only a walk fails: {context}");
        walked += u64::from(is_walked);
    }
    let expected = count / 6..count * 5 / 6;
    assert!(expected.contains(&violated), "{violated}");
    println!("walks found {walked} of {violated} divergences");
    assert!(walked > 0);
}

/// Returns the histories of the replicas in each state of the brute-force search.
fn reachable(first: World, bounds: Bounds) -> BTreeSet<Vec<u64>> {
    let mut histories = BTreeSet::new();
    let mut visited = HashSet::new();
    let mut pending = vec![first];
    while let Some(world) = pending.pop() {
        histories.insert(world.replicas.iter().map(|it| it.data.history).collect());
        for next in world.successors(bounds) {
            if visited.insert(mix(&next)) {
                pending.push(next);
            }
        }
    }
    histories
}

#[test]
fn invariants_see_every_reachable_value_of_random_types() {
    const NAMES: [&str; 4] = ["first", "second", "third", "fourth"];
    for seed in 0..sized(3, 24) {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let mut bounds = random_bounds(&mut random);
        bounds.operations = bounds
            .operations
            .min(sized(1, 2) + usize::from(bounds.replicas == 2));
        let context = format!("seed {seed}: {bounds:?}");
        let check = || check(seed, TRANSPARENT, bounds);
        // Returns the histories that an invariant gets to see, including those of an attempt to heal a divergence.
        let seen = |is_local| {
            let seen = Arc::new(Mutex::new(BTreeSet::<Vec<u64>>::new()));
            let shared = Arc::clone(&seen);
            let record = move |values: &[&(Operations, u64)]| {
                let histories = values.iter().map(|it| it.1).collect();
                shared.lock().unwrap().insert(histories);
                true
            };
            let check = if is_local {
                check().local_invariant("seen", move |value| record(&[value]))
            } else {
                check().invariant("seen", record)
            };
            let checked = Check::declared(check.model()).run();
            assert_eq!(checked.verdict("seen"), Verdict::Holds, "{context}");
            seen.lock().unwrap().clone()
        };
        let values =
            |states: &BTreeSet<Vec<u64>>| BTreeSet::from_iter(states.iter().flatten().copied());
        let unreduced = seen(false);
        assert!(values(&seen(true)) == values(&unreduced), "{context}");
        // The brute-force search has fewer states: it takes a state that equals an earlier reply for a duplicate.
        let first = World::new(bounds, |index| new(seed, TRANSPARENT, index));
        let states = reachable(first, bounds);
        assert!(states.is_subset(&unreduced), "{context}");

        // A value that only the lookahead sees must become a counterexample too.
        let values = Vec::from_iter(values(&states));
        let forbidding = NAMES.into_iter().fold(check(), |check, name| {
            let forbidden = values[random.random_range(0..values.len())];
            check.local_invariant(name, move |value| value.1 != forbidden)
        });
        let checked = Check::declared(forbidding.model()).run();
        for name in NAMES {
            assert_eq!(
                checked.verdict(name),
                Verdict::Violated,
                "{context}\n{checked}"
            );
        }
    }
}

/// Returns whether a walk has kept the bounds on syncs, which its final fair steps may exceed.
fn is_within(found: &Counterexample, bounds: Bounds) -> bool {
    let budgets = [
        ("send_state", bounds.merges),
        ("merge", bounds.merges),
        ("send_delta", bounds.deltas),
        ("request", bounds.requests),
        ("session", bounds.sessions),
    ];
    budgets.into_iter().all(|(kind, budget)| {
        let steps = found
            .steps
            .iter()
            .filter(|step| step.action["kind"] == kind);
        steps.count() <= budget.unwrap_or(0)
    })
}

/// Returns whether a random walk within the bounds finds a divergence.
fn walks_diverge(seed: u64, rarity: u64, bounds: Bounds) -> bool {
    let walks = Walks::mixed(seed, sized(10, 40));
    let walked = Check::from(check(seed, rarity, bounds)).simulate(walks);
    assert_eq!(walked.error(), None, "seed {seed}: {bounds:?}");
    let found = walked.counterexample(CONVERGES);
    found.is_some_and(|found| is_within(found, bounds))
}

type Operations = BTreeSet<char>;

#[derive(Clone, PartialEq, Eq, Hash)]
struct Replica {
    data: Trapped,
    /// The messages that the replica has received, identified by their history hashes.
    received: BTreeSet<u64>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
enum Content {
    /// An operation, the operations that its author had, and its message.
    Operation(char, Operations, Option<Trapped>),
    State(Trapped),
    /// A delta or a reply, with its receiver.
    Addressed(usize, Trapped),
    Request(u64),
}

/// A global state of the brute-force search. A replica's items are the operations that it has.
#[derive(Clone, PartialEq, Eq, Hash)]
struct World {
    replicas: Vec<Replica>,
    /// The sent messages, indexed by sender.
    sent: Vec<Vec<Content>>,
    /// The remaining operations, duplicates, sent states, merges, deltas, requests, sessions and reloads.
    left: [usize; 8],
}

impl World {
    fn new(bounds: Bounds, new: impl Fn(usize) -> Trapped) -> Self {
        let replica = |index| Replica {
            data: new(index),
            received: BTreeSet::new(),
        };
        let (b, duplicates) = (bounds, Some(bounds.duplicates));
        let left = [
            Some(b.operations),
            duplicates,
            b.merges,
            b.merges,
            b.deltas,
            b.requests,
            b.sessions,
            b.reloads,
        ];
        World {
            replicas: (0..bounds.replicas).map(replica).collect(),
            sent: vec![Vec::new(); bounds.replicas],
            left: left.map(Option::unwrap_or_default),
        }
    }

    /// Returns whether two replicas have the same causally closed set of operations, but different values.
    fn differ(&self, one: &Trapped, other: &Trapped) -> bool {
        let is_closed = self.sent.iter().flatten().all(|content| match content {
            Content::Operation(op, had, _) => !one.items.contains(op) || had.is_subset(&one.items),
            _ => true,
        });
        is_closed && one.items == other.items && one.value() != other.value()
    }

    fn successors(&self, bounds: Bounds) -> Vec<World> {
        let mut successors = Vec::new();
        let mut add = |budget: Option<usize>, change: &dyn Fn(&mut World)| {
            if budget.is_none_or(|budget| self.left[budget] > 0) {
                let mut next = self.clone();
                budget.inspect(|budget| next.left[*budget] -= 1);
                change(&mut next);
                successors.push(next);
            }
        };
        for (me, Replica { data, received }) in self.replicas.iter().enumerate() {
            let is_own = |item: char| (item as usize - 'a' as usize) / 8 == me;
            let applied = data.items.iter().filter(|item| is_own(**item)).count();
            for op in data.ops(char::from(b'a' + (8 * me + applied) as u8)) {
                add(Some(0), &|it| {
                    let message = it.replicas[me].data.apply(&op);
                    it.sent[me].push(Content::Operation(op.0, data.items.clone(), message));
                });
            }
            add(Some(2), &|it| {
                it.sent[me].push(Content::State(data.clone()))
            });
            add(Some(5), &|it| {
                let request = it.replicas[me].data.send(0).history;
                it.sent[me].push(Content::Request(request));
            });
            add(Some(7), &|it| _ = it.replicas[me].data.send(1));
            for peer in (0..bounds.replicas).filter(|peer| *peer != me) {
                add(Some(4), &|it| {
                    let delta = it.replicas[me].data.send(self.replicas[peer].data.history);
                    it.sent[me].push(Content::Addressed(peer, delta));
                });
                add(Some(6), &|it| {
                    let [one, other] = it
                        .replicas
                        .get_disjoint_mut([me, peer])
                        .expect("distinct replicas");
                    one.data.session(&mut other.data);
                });
                for (at, content) in self.sent[peer].iter().enumerate() {
                    let (message, is_duplicate, budget) = match content {
                        Content::Operation(op, had, message) => {
                            let is_missing = |it: &&char| !data.items.contains(it);
                            let mut missing = had.iter().filter(is_missing);
                            let is_enabled = match bounds.delivery {
                                Delivery::Causal => missing.next().is_none(),
                                Delivery::PerSender => {
                                    missing.all(|it| (*it as u8 - b'a') / 8 != peer as u8)
                                }
                                Delivery::Any => true,
                                Delivery::Never => false,
                            };
                            match message {
                                Some(message) if is_enabled => {
                                    (message, data.items.contains(op), None)
                                }
                                // `diverges` handles an operation without a message.
                                _ => continue,
                            }
                        }
                        Content::State(state) => {
                            (state, received.contains(&state.history), Some(3))
                        }
                        Content::Addressed(to, it) if *to == me => {
                            (it, received.contains(&it.history), None)
                        }
                        Content::Addressed(..) => continue,
                        Content::Request(request) => {
                            add(None, &|it| {
                                it.sent[peer].remove(at);
                                let reply = it.replicas[me].data.send(request);
                                it.sent[me].push(Content::Addressed(peer, reply));
                            });
                            continue;
                        }
                    };
                    add(if is_duplicate { Some(1) } else { budget }, &|it| {
                        it.replicas[me].data.receive(message);
                        let is_state =
                            matches!(content, Content::State(_) | Content::Addressed(..));
                        it.replicas[me]
                            .received
                            .extend(is_state.then_some(message.history));
                    });
                }
            }
        }
        successors
    }
}

fn diverges(first: World, bounds: Bounds) -> bool {
    let (mut visited, mut pending) = (HashSet::new(), vec![first]);
    while let Some(world) = pending.pop() {
        for next in world.successors(bounds) {
            let data =
                |world: &World| Vec::from_iter(world.replicas.iter().map(|it| it.data.clone()));
            let (before, after) = (data(&world), data(&next));
            let is_silent = |content: &Content| matches!(content, Content::Operation(.., None));
            // Every operation changes the value, so one that can never be sent is lost.
            let is_lost = !bounds.has_sync()
                && bounds.delivery != Delivery::Never
                && next.sent.iter().flatten().any(is_silent);
            if is_lost
                || before.iter().zip(&after).any(|(a, b)| next.differ(a, b))
                || after
                    .iter()
                    .any(|a| after.iter().any(|b| next.differ(a, b)))
            {
                return true;
            }
            if visited.insert(mix(&next)) {
                pending.push(next);
            }
        }
    }
    false
}
