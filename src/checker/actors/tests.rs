//! Compares the engine for actors with a brute-force search, with the search of whole states, and with stateright.

#![allow(clippy::unwrap_used, reason = "a test that panics says what is wrong")]

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use concord_distributed::Process;
use concord_search::assurance::{Comparison, HashTrust};
use concord_search::defects::start_lookahead_early;
use concord_search::disk::Disk;
use concord_search::fingerprint::hash;
use concord_search::model::{Description, MarkKind, State, Verdict};
use fuzzer::sized;
use stateright::actor::{
    Actor, ActorModel, ActorModelAction, ActorModelState, Envelope, Id, LossyNetwork, Network, Out,
    model_timeout,
};
use stateright::{Checker as _, Expectation, Model};

use crate::{Check, Checked, Runnable};

fn draw(key: impl Hash, end: u64) -> u64 {
    hash(&key) % end
}

/// An actor whose handlers are pseudo-random functions of a seed.
struct Random {
    seed: u64,
    actors: u64,
}

#[derive(Clone, Debug, PartialEq)]
struct Local {
    phase: u8,
    /// The number of messages that the actor may still send.
    fuel: u8,
    /// Whether `Hash` covers `phase`.
    is_hashed: bool,
}

impl Hash for Local {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.fuel, self.is_hashed.then_some(self.phase)).hash(hasher);
    }
}

impl Random {
    fn react(&self, id: Id, state: &mut Cow<'_, Local>, input: (u8, u8), out: &mut Out<Self>) {
        let key = (self.seed, id, state.phase, input);
        let draw = |role: u8, end| draw((key, role), end) as u8;
        if draw(0, 2) == 0 {
            state.to_mut().phase = draw(1, 3);
        }
        for send in 0..draw(2, 3).min(state.fuel) {
            state.to_mut().fuel -= 1;
            // The highest id belongs to no actor.
            out.send(
                usize::from(draw(10 + send, self.actors + 1)).into(),
                draw(20 + send, 2),
            );
        }
        match draw(3, 12) {
            0 | 1 => out.set_timer(draw(4, 2), model_timeout()),
            2 => out.cancel_timer(draw(4, 2)),
            3 => out.choose_random(["x", "y"][usize::from(draw(4, 2))], vec![1, 0, draw(5, 3)]),
            4 => out.remove_random("x"),
            5 | 6 => out.save(draw(4, 2)),
            _ => {}
        }
    }
}

impl Actor for Random {
    type Msg = u8;
    type State = Local;
    type Timer = u8;
    type Random = u8;
    type Storage = u8;

    fn on_start(&self, id: Id, storage: &Option<u8>, out: &mut Out<Self>) -> Local {
        let mut state = Cow::Owned(Local {
            phase: storage.unwrap_or(2),
            fuel: 2,
            is_hashed: is_regular(self.seed),
        });
        self.react(id, &mut state, (0, 0), out);
        state.into_owned()
    }

    fn on_msg(&self, id: Id, state: &mut Cow<'_, Local>, src: Id, msg: u8, out: &mut Out<Self>) {
        self.react(id, state, (10 + usize::from(src) as u8, msg), out);
    }

    fn on_timeout(&self, id: Id, state: &mut Cow<'_, Local>, timer: &u8, out: &mut Out<Self>) {
        self.react(id, state, (1, *timer), out);
    }

    fn on_random(&self, id: Id, state: &mut Cow<'_, Local>, random: &u8, out: &mut Out<Self>) {
        self.react(id, state, (2, *random), out);
    }
}

fn is_regular(seed: u64) -> bool {
    !seed.is_multiple_of(5)
}

type System = ActorModel<Random, u64, u8>;
type SystemState = ActorModelState<Random, u8>;

/// Returns a pseudo-random actor system. Twelve consecutive seeds cover every combination of network, loss and crashes.
fn system(seed: u64) -> System {
    let (actors, crashes) = (
        2 + draw((seed, 0), 2),
        seed / 6 % 2 * (1 + draw((seed, 1), 2)),
    );
    let foreign = |src: usize| Envelope {
        src: src.into(),
        dst: 0.into(),
        msg: 1,
    };
    let envelopes = [foreign(9), foreign(7), foreign(7)];
    let envelopes = envelopes.into_iter().take(draw((seed, 2), 4) as usize);
    let mut system = ActorModel::new(seed, 0)
        .actors((0..actors).map(|_| Random { seed, actors }))
        .init_network(match seed % 3 {
            0 => Network::new_ordered(envelopes),
            1 => Network::new_unordered_nonduplicating(envelopes),
            _ => Network::new_unordered_duplicating(envelopes),
        })
        .lossy_network([LossyNetwork::No, LossyNetwork::Yes][(seed / 3 % 2) as usize])
        .max_crashes(crashes as usize)
        .record_msg_in(|seed, history, it| record((seed, history, it, 0)))
        .record_msg_out(|seed, history, it| record((seed, history, it, 1)))
        .property(Expectation::Always, "whole", |model, state| {
            !is_rare(model, state)
        });
    // A recovery refills the fuel.
    if crashes > 0 || draw((seed, 3), 3) == 0 {
        system.within_boundary = |_, state| state.network.len() <= 3;
    }
    system
}

fn record(key: impl Hash) -> Option<u8> {
    Some(draw(key, 8) as u8).filter(|history| *history < 2)
}

fn is_rare(model: &System, state: &SystemState) -> bool {
    draw((model.cfg, state), 600) == 0
}

fn phases(states: &[Arc<Local>]) -> Vec<u8> {
    states.iter().map(|state| state.phase).collect()
}

const SAFETY: [&str; 5] = ["whole", "history", "actors", "both", "no_deadlock"];

/// Returns, for each property in [`SAFETY`], whether the state decides it.
fn decides(model: &System, state: &SystemState) -> [bool; 5] {
    let phases = phases(&state.actor_states);
    [
        is_rare(model, state),
        state.history == 1,
        draw((model.cfg, &phases), 9) == 0,
        draw((model.cfg, &phases, state.history), 15) == 0,
        model.next_states(state).is_empty(),
    ]
}

fn with_properties(check: Check<System>, is_live: bool) -> Check<System> {
    let check = check
        .history_property(Expectation::Sometimes, "history", |_, history| {
            *history == 1
        })
        .actors_property(Expectation::Always, "actors", |model, states| {
            draw((model.cfg, phases(states)), 9) != 0
        })
        .actors_and_history_property(Expectation::Always, "both", |model, states, history| {
            draw((model.cfg, phases(states), *history), 15) != 0
        })
        .no_deadlock()
        .memory(usize::MAX >> 24);
    match is_live {
        false => check,
        true => check
            .actors_property(Expectation::Eventually, "live", |_, states| {
                phases(states).contains(&0)
            })
            .weakly_fair(|action| matches!(action, ActorModelAction::Deliver { .. }))
            .strongly_fair(|action| matches!(action, ActorModelAction::Timeout(..))),
    }
}

/// The numbers of states and transitions, the depth, and the length of a shortest path that decides each of [`SAFETY`].
type Counts = (usize, u64, usize, [Option<usize>; 5]);

/// Returns the counts from a brute-force search that compares states by `==`, or `None` beyond `max_states` states.
fn reference(model: &System, max_states: usize) -> Option<Counts> {
    let mut seen: HashMap<u64, Vec<SystemState>> = HashMap::new();
    let (mut layer, mut counts) = (model.init_states(), Counts::default());
    for depth in 0.. {
        layer.retain(|state| model.within_boundary(state));
        counts.1 += if depth > 0 { layer.len() as u64 } else { 0 };
        layer.retain(|state| {
            let alike = seen.entry(hash(state)).or_default();
            let is_new = !alike.contains(state);
            alike.extend(is_new.then(|| state.clone()));
            is_new
        });
        counts.0 += layer.len();
        if layer.is_empty() || counts.0 > max_states {
            break;
        }
        counts.2 = depth;
        for state in &layer {
            for (found, decides) in counts.3.iter_mut().zip(decides(model, state)) {
                *found = found.or(decides.then_some(depth));
            }
        }
        layer = layer.iter().flat_map(|it| model.next_states(it)).collect();
    }
    (2..=max_states).contains(&counts.0).then_some(counts)
}

/// Runs a check from [`Check::new`] on whole states, as generic code does.
fn run_on_whole_states(check: Check<System>) -> Checked<System> {
    Runnable::run(&check)
}

fn counts(checked: &Checked<System>) -> Counts {
    assert!(checked.is_complete(), "{checked}");
    let steps = SAFETY.map(|name| checked.steps(name));
    (
        checked.states(),
        checked.transitions(),
        checked.depth().unwrap(),
        steps,
    )
}

/// Returns the verdict and the actions of the path for each property.
fn paths(checked: &Checked<System>, is_live: bool) -> Vec<(Verdict, String)> {
    let names = SAFETY.into_iter().chain(is_live.then_some("live"));
    let path = |name| {
        let path = checked.path(name)?;
        Some((
            Vec::from_iter(path.steps.iter().map(|step| &step.0)),
            path.cycle_start,
        ))
    };
    names
        .map(|name| (checked.verdict(name), format!("{:?}", path(name))))
        .collect()
}

#[test]
#[ignore = "long"]
fn random_systems_agree_with_a_search_by_equality_on_every_backend() {
    start_lookahead_early();
    let (mut settings, mut verdicts, mut actions) =
        (HashMap::new(), BTreeSet::new(), String::new());
    for seed in 0..sized(600, 2_400) {
        // Most systems with faults are too large for the short run.
        if settings.get(&(seed % 12)) >= Some(&sized(3, 12)) {
            continue;
        }
        let Some(expected) = reference(&system(seed), sized(1200, 4_800)) else {
            continue;
        };
        println!("seed {seed}");
        let is_live = draw((seed, 4), 2) == 0;
        let check = || with_properties(Check::actors(system(seed)), is_live);
        let plain = with_properties(Check::new(system(seed)), is_live);
        let plain = run_on_whole_states(plain.breadth_first());
        let mut all = vec![
            check().threads(1 + seed as usize % 2).breadth_first().run(),
            check().wide_fingerprints().run(),
        ];
        let spilling = Disk::temporary().spill_at(50);
        let may_share = is_regular(seed);
        match draw((seed, 5), 3) {
            0 if may_share => {
                let folder = tempfile::tempdir().unwrap();
                let disk = Disk::checkpoint(folder.path()).spill_at(50);
                check()
                    .max_states(expected.0 / 2)
                    .run_on_disk(&disk)
                    .unwrap();
                all.push(check().run_on_disk(&disk).unwrap());
            }
            1 if may_share => std::thread::scope(|scope| {
                let start = |process| scope.spawn(move || check().run_distributed(&process));
                let threads = Vec::from_iter(Process::workers(2).into_iter().map(start));
                for thread in threads {
                    all.push(thread.join().unwrap().unwrap());
                }
            }),
            _ => all.push(check().run_on_disk(&spilling).unwrap()),
        }
        assert_eq!(counts(&plain), expected);
        for checked in all {
            assert_eq!(counts(&checked), expected);
            assert_eq!(paths(&checked, is_live), paths(&plain, is_live));
        }
        *settings.entry(seed % 12).or_insert(0) += 1;
        for (property, (verdict, path)) in paths(&plain, is_live).into_iter().enumerate() {
            verdicts.insert((
                property,
                matches!(verdict, Verdict::Violated | Verdict::Reached),
            ));
            actions += &path;
        }
    }
    assert_eq!(
        (settings.len(), verdicts.len()),
        (12, 12),
        "{settings:?} {verdicts:?}"
    );
    for kind in [
        "Deliver",
        "Drop",
        "Timeout",
        "Crash",
        "Recover",
        "SelectRandom",
    ] {
        assert!(actions.contains(kind), "no path has a {kind}");
    }
}

#[test]
#[ignore = "long"]
fn threads_agree_on_the_fairness_of_an_action() {
    let mut compared = 0;
    for seed in 120..sized(150, 1_200) {
        // Only a wide layer is divided among the threads.
        let expected = reference(&system(seed), 4_800);
        if expected.is_none_or(|(states, ..)| states < 1_000) {
            continue;
        }
        let [alone, together] = [1, 2].map(|threads| {
            let check = with_properties(Check::new(system(seed)), true);
            paths(&check.threads(threads).run(), true)
        });
        assert_eq!(together, alone, "seed {seed}");
        compared += 1;
    }
    assert!(compared > 0);
}

#[test]
fn random_systems_get_the_counts_and_verdicts_of_stateright() {
    start_lookahead_early();
    let mut compared = HashMap::new();
    for seed in 0..sized(240, 12_000) {
        // Without a property that stays open, stateright would end its search at the violation.
        let model = || system(seed).property(Expectation::Always, "all", |_, _| true);
        let Some((states, ..)) = reference(&model(), sized(300, 3_000)) else {
            continue;
        };
        let checked = Check::new(model())
            .threads(1 + seed as usize / 12 % 2)
            .run();
        assert_eq!(checked.states(), states, "seed {seed}");
        let baseline = model().checker().spawn_bfs().join();
        // Stateright merges states whose `Hash` is equal, as it is if only the owner of a timer differs.
        if baseline.unique_state_count() < states {
            let trusting = Check::new(model()).trust_hash().breadth_first().run();
            assert!(trusting.states() < states, "seed {seed}");
            continue;
        }
        assert_eq!(
            (checked.states(), checked.transitions() + 1),
            (baseline.unique_state_count(), baseline.state_count() as u64),
            "seed {seed}"
        );
        let steps = checked.steps("whole");
        let path = baseline.discovery("whole");
        assert_eq!(steps.is_some(), path.is_some(), "seed {seed}");
        assert!(
            steps <= path.map(|it| it.into_actions().len()),
            "seed {seed}"
        );
        *compared.entry((seed % 6, steps.is_some())).or_insert(0) += 1;
    }
    println!("{} systems: {compared:?}", compared.values().sum::<usize>());
    let networks = BTreeSet::from_iter(compared.keys().map(|(network, _)| network));
    assert_eq!(networks.len(), 6);
    assert!(compared.keys().any(|(_, is_violated)| *is_violated));
}

#[test]
fn symmetry_gives_the_counts_of_the_unmemoized_search() {
    start_lookahead_early();
    let forget_delivery = |state: &SystemState| {
        let mut state = state.clone();
        if let Network::UnorderedDuplicating(_, last) = &mut state.network {
            *last = None;
        }
        state
    };
    let mut reduced = 0;
    for seed in (2..sized(36, 144)).step_by(3) {
        let Some((states, ..)) = reference(&system(seed), 1200) else {
            continue;
        };
        println!("seed {seed}");
        let [plain, memoized] = [Check::new, Check::actors].map(|check| {
            let check = with_properties(check(system(seed)), false).only("both");
            let checked = Runnable::run(&check.symmetry_fn(forget_delivery));
            (
                checked.states(),
                checked.transitions(),
                checked.steps("both"),
            )
        });
        assert_eq!(memoized, plain);
        reduced += usize::from((1..states).contains(&plain.0));
    }
    assert!(reduced > 0);
}

#[test]
fn declared_boundary_overrides_the_model_boundary() {
    fn is_within(states: &[Arc<Local>], history: u8) -> bool {
        draw((phases(states), history), 5) != 0
    }
    let mut cut = 0;
    // Without crashes, the fuel bounds the space.
    for seed in (0..sized(30, 120)).filter(|seed| seed / 6 % 2 == 0) {
        let bounded = system(seed).within_boundary(|_, it| is_within(&it.actor_states, it.history));
        let unbounded = system(seed).within_boundary(|_, _| true);
        let [Some(bounded), Some(unbounded)] = [bounded, unbounded].map(|it| reference(&it, 1200))
        else {
            continue;
        };
        println!("seed {seed}");
        for check in [Check::new, Check::actors] {
            let check =
                || with_properties(check(system(seed).within_boundary(|_, _| false)), false);
            let declared =
                || check().actors_boundary(|_, states, history| is_within(states, *history));
            assert_eq!(counts(&Runnable::run(&declared())), bounded);
            assert_eq!(counts(&Runnable::run(&check().unbounded())), unbounded);
        }
        cut += usize::from(bounded.0 < unbounded.0);
    }
    assert!(cut > 0);
}

/// A test actor: even ids send two equal pings, each on a timeout, and odd ids count them.
struct Pinger(&'static AtomicUsize);

impl Actor for Pinger {
    type Msg = ();
    type State = u8;
    type Timer = ();
    type Random = ();
    type Storage = ();

    fn on_start(&self, id: Id, _: &Option<()>, out: &mut Out<Self>) -> u8 {
        if usize::from(id).is_multiple_of(2) {
            out.set_timer((), model_timeout());
        }
        0
    }

    fn on_timeout(&self, id: Id, count: &mut Cow<'_, u8>, (): &(), out: &mut Out<Self>) {
        *count.to_mut() += 1;
        out.send((usize::from(id) + 1).into(), ());
        if **count < 2 {
            out.set_timer((), model_timeout());
        }
    }

    fn on_msg(&self, _: Id, count: &mut Cow<'_, u8>, _: Id, (): (), _: &mut Out<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
        *count.to_mut() += 1;
    }
}

fn pingers(pairs: usize, calls: &'static AtomicUsize) -> ActorModel<Pinger> {
    let model = ActorModel::new((), ()).actors((0..2 * pairs).map(|_| Pinger(calls)));
    model.init_network(Network::new_unordered_nonduplicating([]))
}

#[test]
fn check_of_an_actor_model_memoizes_handlers_and_declared_predicates_on_disk_too() {
    static HANDLED: AtomicUsize = AtomicUsize::new(0);
    static EVALUATED: AtomicUsize = AtomicUsize::new(0);
    let check = || {
        let evaluate = |_: &_, (): &()| EVALUATED.fetch_add(1, Ordering::Relaxed) < usize::MAX;
        Check::new(pingers(6, &HANDLED)).history_property(Expectation::Always, "rare", evaluate)
    };
    let folder = tempfile::tempdir().unwrap();
    for disk in [None, Some(Disk::checkpoint(folder.path()))] {
        HANDLED.store(0, Ordering::Relaxed);
        EVALUATED.store(0, Ordering::Relaxed);
        let checked = disk.map_or_else(|| check().run(), |it| check().run_on_disk(&it).unwrap());
        assert_eq!(checked.states(), 6_usize.pow(6));
        // The audit executes a sample of states.
        for calls in [&HANDLED, &EVALUATED] {
            assert!(
                calls.load(Ordering::Relaxed) < checked.states() / 20,
                "{calls:?}"
            );
        }
    }
}

#[test]
fn opaque_property_is_evaluated_about_once_for_each_state_within_the_boundary() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    static EVALUATED: AtomicUsize = AtomicUsize::new(0);
    let model = pingers(6, &CALLS).within_boundary(|_, it| it.network.len() <= 5);
    let is_within = |_: &_, state: &ActorModelState<Pinger>| {
        EVALUATED.fetch_add(1, Ordering::Relaxed);
        state.network.len() <= 5
    };
    let checked = Check::actors(model).always("within", is_within).run();
    checked.assert_holds();
    // The breadth-first share of a search can evaluate a state again.
    let (calls, states) = (EVALUATED.load(Ordering::Relaxed), checked.states());
    assert!((states..states + states / 10).contains(&calls), "{calls}");
}

#[test]
fn graph_ends_at_the_declared_boundary() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let check = Check::actors(pingers(1, &CALLS)).actors_boundary(|_, counts, ()| *counts[0] < 2);
    assert_eq!(check.graph().node_count(), 3);
}

#[test]
fn diagram_shows_when_equal_messages_were_sent() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let (model, options) = Check::actors(pingers(1, &CALLS)).erase();
    let model = Description::new(model, options);
    let (mut states, mut actions): (Vec<State>, _) = (model.initial(), Vec::new());
    // Both timeouts, and then both deliveries.
    while let Some((action, next)) = model.enabled(states.last().unwrap()).last() {
        actions.push(action);
        states.push(next);
    }
    let (lanes, marks) = model.diagram(&states, &actions);
    assert_eq!(Vec::from_iter(lanes.iter().map(|it| &*it.name)), ["0", "1"]);
    let marks = Vec::from_iter(
        marks
            .iter()
            .flatten()
            .map(|it| (it.kind, &*it.lane, it.sent)),
    );
    let (timeout, ping) = ((MarkKind::Local, "0", None), |sent| {
        (MarkKind::Message, "1", Some(sent))
    });
    assert_eq!(marks, [timeout, timeout, ping(1), ping(2)]);
}

#[test]
fn diagram_of_a_duplicating_network_repeats_a_message_only_after_all_copies() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let model = pingers(1, &CALLS).init_network(Network::new_unordered_duplicating([]));
    let mut states = model.init_states();
    let mut actions = Vec::new();
    for delivers in [false, false, true, true, true] {
        let mut enabled = Vec::new();
        model.actions(&states[actions.len()], &mut enabled);
        enabled.retain(|it| matches!(it, ActorModelAction::Deliver { .. }) == delivers);
        let state = &states[actions.len()];
        let next = model.next_state(state, enabled[0].clone());
        states.push(next.unwrap_or_else(|| state.clone()));
        actions.push(enabled.remove(0));
    }
    let (_, marks) = super::diagram::diagram(&model, &states, &actions);
    let arrows = marks[2..].iter().map(|own| (own[0].kind, own[0].sent));
    let expected = [
        (MarkKind::Message, Some(1)),
        (MarkKind::Repeated, Some(2)),
        (MarkKind::Message, Some(2)),
    ];
    assert_eq!(Vec::from_iter(arrows), expected);
}

#[test]
fn system_of_many_actors_holds_to_a_depth() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let check = Check::new(pingers(40, &CALLS)).always("all", |_, _| true);
    let checked = check.depth(1).run();
    checked.assert_holds();
    assert_eq!(checked.states(), 41);
}

#[test]
fn rows_are_exact_within_the_budget_and_need_no_hash_beyond() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let comparison = |pairs| {
        let checked = Check::new(pingers(pairs, &CALLS)).run();
        assert_eq!(checked.states(), 6_usize.pow(pairs as u32));
        let assurance = checked.assurance().unwrap();
        (assurance.comparison, assurance.hash)
    };
    assert_eq!(comparison(6), (Comparison::Exact, None));
    assert_eq!(
        comparison(7),
        (Comparison::Sampled, Some(HashTrust::Unneeded))
    );
}

#[test]
fn coarse_hash_of_a_part_is_reported() {
    let is_searchable = |seed: &u64| reference(&system(*seed), 1200).is_some();
    let mut irregular = (0..200).step_by(5).filter(is_searchable);
    assert!(irregular.any(|seed| {
        let text = Check::new(system(seed)).run().to_string();
        text.contains("does not tell these values apart") && text.contains("is_hashed: false")
    }));
}

#[test]
fn messages_that_ord_cannot_tell_apart_are_searched_as_whole_states() {
    #[derive(Clone, Debug, Eq, Hash, PartialEq)]
    struct Job(u8);
    impl Ord for Job {
        fn cmp(&self, _: &Self) -> std::cmp::Ordering {
            std::cmp::Ordering::Equal
        }
    }
    impl PartialOrd for Job {
        fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
            Some(self.cmp(other))
        }
    }

    struct Worker;
    impl Actor for Worker {
        type Msg = Job;
        type State = Vec<u8>;
        type Timer = ();
        type Random = ();
        type Storage = ();

        fn on_start(&self, id: Id, _: &Option<()>, out: &mut Out<Self>) -> Vec<u8> {
            out.send(id, Job(0));
            Vec::new()
        }

        fn on_msg(
            &self,
            id: Id,
            done: &mut Cow<'_, Vec<u8>>,
            _: Id,
            job: Job,
            out: &mut Out<Self>,
        ) {
            done.to_mut().push(job.0);
            if job.0 == 0 {
                (1..=4).for_each(|job| out.send(id, Job(job)));
            }
        }
    }
    let check = || {
        let model = ActorModel::new((), ()).actor(Worker);
        let model = model.init_network(Network::new_unordered_nonduplicating([]));
        Check::new(model).always("unordered", |_, state| {
            *state.actor_states[0] != [0, 3, 1, 4, 2]
        })
    };
    let checked = check().run();
    assert_eq!(
        (checked.states(), checked.steps("unordered")),
        (66, Some(5))
    );

    // A checkpoint outlives the search, so the engine cannot change midway.
    let folder = tempfile::tempdir().unwrap();
    let refused = check().run_on_disk(&Disk::checkpoint(folder.path()));
    let text = refused.map_or_else(|error| error.to_string(), |checked| checked.to_string());
    assert!(
        text.contains("`Ord` finds two unequal values equal"),
        "{text}"
    );
}

#[test]
fn nondeterministic_history_is_reported() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let mut model = system(1);
    model.record_msg_in = |_, _, _| Some(CALLS.fetch_add(1, Ordering::Relaxed) as u8);
    let text = Check::actors(model).run().to_string();
    assert!(
        text.contains("every step can be computed: violated"),
        "{text}"
    );
}
