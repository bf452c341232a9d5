//! Tests that a cluster keeps its declarations when it is passed to `Check` or `model` as a generic model.

use std::cell::Cell;
use std::collections::HashSet;
use std::iter::successors;

use concord_checker::Check;
use concord_checker::cluster::{
    ActionOf, ClientProgram, Cluster, ClusterBounds, Outbox, Replica, Replicas, State, replicas,
};
use concord_checker::engine::{Judgement, Run};
use concord_checker::registry::{Budget, Named, Reduction, Subject as _, model};
use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::rerun::RerunKind;
use concord_search::disk::Disk;
use concord_search::model::{Claim, Fairness, Verdict};
use serde::Serialize;
use stateright::Model;

use super::{counterexample, replay, run, stable, threads};

thread_local! {
    static RECEIVED: Cell<usize> = const { Cell::new(0) };
}

/// Call values with special effects: the receiver panics, it is nondeterministic, or the call is not broadcast.
const PANICS: u8 = 66;
const VARIES: u8 = 77;
const MUTE: u8 = 88;

/// A replica that keeps the highest number that it has seen, and broadcasts each call once.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Highest(u8);

impl Replica for Highest {
    type Call = u8;
    type Message = u8;
    const SYMMETRIC: bool = true;

    fn new(_: usize) -> Self {
        Highest(0)
    }

    fn call(&mut self, number: u8, outbox: &mut Outbox<u8>) {
        self.0 = self.0.max(number);
        if number != MUTE {
            outbox.broadcast(number);
        }
    }

    fn receive(&mut self, _: usize, number: u8, _: &mut Outbox<u8>) {
        RECEIVED.set(RECEIVED.get() + 1);
        self.0 = match number {
            PANICS => panic!("unexpected message"),
            VARIES => RECEIVED.get() as u8 % 2,
            _ => self.0.max(number),
        };
    }
}

type Gossip = Cluster<Replicas<Highest>>;
type Snapshot = State<Replicas<Highest>>;

fn agree(cluster: &Gossip, state: &Snapshot) -> bool {
    let first = cluster.images(state).next();
    cluster.images(state).all(|image| Some(image) == first)
}

/// Returns a cluster of `Highest` replicas with one client, at node b, that makes `calls`.
fn gossip(nodes: usize, calls: &[u8], losses: u8) -> Gossip {
    let mut cluster = replicas(ClusterBounds {
        replicas: nodes,
        started: true,
        clients: ClientProgram::of(&[(1, calls)]),
        ..ClusterBounds::default()
    });
    cluster.bounds.faults.losses = losses;
    cluster.claims = |_| {
        let fairness = Fairness {
            weak: &["deliver"],
            strong: &[],
        };
        vec![Claim::leads_to("converges", |_, _| true, agree, fairness)]
    };
    cluster
}

fn register(cluster: Gossip) -> Named {
    model("fixture/model", Check::cluster(cluster))
}

fn outcome(named: &Named) -> Run {
    named.check(None, Budget::Quick, &threads(1), &())
}

#[test]
fn registered_cluster_gives_the_same_report_as_a_direct_check() {
    for (losses, judgement) in [(0, Judgement::Pass), (1, Judgement::Fail)] {
        let direct = run(&gossip(3, &[1, 2], losses), &threads(1));
        let generic = outcome(&register(gossip(3, &[1, 2], losses)));
        assert_eq!(generic.judgement(), judgement);
        assert_eq!(stable(&generic), stable(&direct));
    }
}

#[test]
fn reactions_are_memoized_with_closures_and_stuttering() {
    let checked = Check::cluster(gossip(5, &[1, 2, 3, 4], 0))
        .eventually_always("stays", agree)
        .weakly_fair(|_| true)
        .may_stop()
        .run();
    checked.assert_holds();
    assert!(RECEIVED.get() * 20 < checked.transitions() as usize);
}

#[test]
fn declared_and_selected_fairness_constraints_combine() {
    let check = || {
        Check::cluster(gossip(2, &[1], 0))
            .eventually("called", Gossip::clients_done)
            .eventually_always("stays", agree)
            .may_stop()
    };
    let holding = |check: Check<Gossip>| {
        let checked = check.run();
        ["converges", "called", "stays"].map(|name| checked.verdict(name) == Verdict::Holds)
    };
    assert_eq!(holding(check()), [true, false, false]);
    let calls = check().weakly_fair(|action| matches!(action, ActionOf::Call { .. }));
    assert_eq!(holding(calls), [true, true, false]);
    assert_eq!(holding(check().strongly_fair(|_| true)), [true; 3]);
}

#[test]
fn fairness_closure_can_select_part_of_a_declared_instance() {
    let mut cluster = gossip(2, &[1, 2], 0);
    cluster.claims = |_| {
        let fairness = Fairness {
            weak: &["call"],
            strong: &[],
        };
        vec![Claim::leads_to("converges", |_, _| true, agree, fairness)]
    };
    let check =
        Check::cluster(cluster).weakly_fair(|a| matches!(a, ActionOf::Call { call: 2, .. }));
    assert_eq!(check.run().verdict("converges"), Verdict::Holds);
}

/// Returns the length of a shortest path to a state that satisfies `predicate`, without memoization.
fn distance(cluster: &Gossip, predicate: fn(&Gossip, &Snapshot) -> bool) -> Option<usize> {
    let mut visited = HashSet::new();
    let mut layers = successors(Some(cluster.init_states()), |layer| {
        let mut next = Vec::from_iter(layer.iter().flat_map(|state| cluster.next_states(state)));
        next.retain(|state| visited.insert(state.clone()));
        (!next.is_empty()).then_some(next)
    });
    layers.position(|layer| layer.iter().any(|state| predicate(cluster, state)))
}

/// Compares the memoized searches with a plain one, on predicates that read the state in unusual ways.
#[test]
fn memoized_predicates_may_read_the_state_in_any_way() {
    let predicates: [fn(&Gossip, &Snapshot) -> bool; 6] = [
        |_, state| state.clients[0].made == 2 && state.left.losses == 0,
        |_, state| format!("{:?}", state.network).matches("Packet").count() == 3,
        |_, state| serde_json::json!(state.network).as_array().unwrap().len() == 3,
        |_, state| format!("{state:?}").matches("Highest(2)").count() == 3,
        |_, state| (*state.hosts[2]).clone().machine.take() == Some(Highest(2)),
        |cluster, state| {
            let (to, from, message) = (0, 1, 1);
            let next = cluster.next_state(state, ActionOf::Lose { to, from, message });
            next.is_some_and(|next| next.network.is_empty())
        },
    ];
    for (at, predicate) in predicates.into_iter().enumerate() {
        let check = || {
            Check::cluster(gossip(3, &[1, 2], 1))
                .always("never", move |cluster, state| !predicate(cluster, state))
                .always_eventually("recurs", predicate)
                .may_stop()
        };
        let (memoized, on_disk) = (check().run(), check().run_on_disk(&Disk::temporary()));
        assert_eq!(memoized.verdict("never"), Verdict::Violated, "{at}");
        let expected = distance(&gossip(3, &[1, 2], 1), predicate);
        assert_eq!(memoized.steps("never"), expected, "{at}");
        assert_eq!(memoized.to_string(), on_disk.unwrap().to_string(), "{at}");
    }
}

#[test]
fn panics_and_nondeterminism_of_a_replica_are_counterexamples() {
    for (call, why) in [(PANICS, "unexpected message"), (VARIES, "different state")] {
        let named = register(gossip(2, &[call], 0));
        let outcome = outcome(&named);
        let found = counterexample(&outcome, "every step can be computed");
        assert!(found.steps[1].text.contains(why), "{found:?}");
        assert_eq!(replay(&named, found).kind, RerunKind::Confirmed);
        assert_eq!(named.explain(found).unwrap().steps.len(), 2);
    }
}

#[test]
fn plain_check_refuses_a_cluster() {
    let mut without_liveness = gossip(2, &[1], 1);
    without_liveness.claims = |_| vec![Claim::always("true", |_, _| true)];
    for cluster in [gossip(2, &[1], 1), without_liveness] {
        let checked = Check::new(cluster).run();
        assert!(!checked.holds(), "{checked}");
        assert!(checked.error().unwrap().contains("use `Check::cluster`"));
    }
    let walked =
        Check::new(gossip(2, &[1], 1)).simulate(concord_checker::engine::Walks::new(0, 1, 4));
    assert!(walked.error().unwrap().contains("use `Check::cluster`"));
}

#[test]
fn call_is_drawn_on_the_lane_of_its_node() {
    let named = register(gossip(2, &[MUTE], 0));
    let explanation = named.explain(&outcome(&named).counterexamples[0]).unwrap();
    let marks = &explanation.steps[0].marks;
    assert!(!marks.is_empty() && marks.iter().all(|mark| mark.lane == "b"));
}

#[test]
fn unfired_action_kind_fails_only_a_declared_model() {
    let new = || Check::cluster(gossip(2, &[MUTE], 0)).safety_only();
    let declared = Check::declared(gossip(2, &[MUTE], 0)).safety_only();
    assert!(new().run().to_string().contains("`deliver` is never taken"));
    let failures = |check: Check<Gossip>| outcome(&model("mute", check)).failures();
    assert_eq!(failures(new()), [""; 0]);
    assert_eq!(failures(declared), ["action deliver never fired"]);
}

#[test]
fn bounds_and_symmetry_of_a_clone_leave_the_original_unchanged() {
    let original = register(gossip(2, &[1, 2], 1));
    let before = stable(&outcome(&original));
    let mut changed = original.clone();
    changed.set_bound("calls", 1).unwrap();
    changed.set_bound("replicas", 4).unwrap();
    assert!(changed.set_bound("replicas", 9).is_err());
    let full = outcome(&changed);
    assert_eq!(
        stable(&full),
        stable(&run(&gossip(4, &[1], 1), &threads(1)))
    );

    let mut reduce = |reduction| changed.reduce(reduction, Budget::Quick);
    assert!(reduce(Reduction::Symmetry).is_err());
    reduce(Reduction::SafetyOnly).unwrap();
    reduce(Reduction::Symmetry).unwrap();
    assert!(outcome(&changed).states < full.states);

    let found = &full.counterexamples[0];
    assert_eq!(replay(&original, found).kind, RerunKind::Confirmed);
    assert_eq!(stable(&outcome(&original)), before);
}

#[test]
fn stuttering_counterexamples_replay_in_both_formats() {
    let check = || Check::cluster(gossip(2, &[1], 0)).eventually_always("stays", agree);
    let current = outcome(&model("gossip", check().may_stop()));
    // Format 2 names actions by position, and digests `Debug` text.
    let saved = Saved::read(include_bytes!("format2_cluster.json")).unwrap();
    for found in [counterexample(&current, "stays"), &saved.counterexample] {
        let replayed = replay(&model("gossip", check()), found).kind;
        assert_eq!(replayed, RerunKind::Confirmed);
    }
}

#[test]
fn logs_use_debug_names_unless_the_model_is_declared() {
    let kinds = |check: Check<Gossip>| check.specification().covered_by(&[]).unwrap().kinds.missed;
    assert_eq!(
        kinds(Check::cluster(gossip(2, &[1], 0))),
        ["Call", "Deliver"]
    );
    assert_eq!(
        kinds(Check::declared(gossip(2, &[1], 0))),
        ["call", "deliver"]
    );
}

/// A single-node cluster declares no `deliver` kind, and a map with tuple keys has no JSON form. Neither is an error.
#[test]
fn undeclared_kinds_and_messages_without_json_are_tolerated() {
    #[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
    struct Echo(bool);

    impl Replica for Echo {
        type Call = ();
        type Message = std::collections::BTreeMap<(u8, u8), u8>;

        fn new(_: usize) -> Self {
            Echo(false)
        }

        fn call(&mut self, (): (), outbox: &mut Outbox<Self::Message>) {
            outbox.send(0, [((1, 2), 3)].into());
        }

        fn receive(&mut self, _: usize, _: Self::Message, _: &mut Outbox<Self::Message>) {
            self.0 = true;
        }
    }

    let cluster = || {
        replicas::<Echo>(ClusterBounds {
            replicas: 1,
            clients: ClientProgram::of(&[(0, &[()])]),
            ..ClusterBounds::default()
        })
    };
    let silent = Check::cluster(cluster()).always("silent", |c, s| c.images(s).all(|echo| !echo.0));
    let named = model("echo", silent);
    let found = &outcome(&named).counterexamples[0];
    assert_eq!((&*found.property, found.steps.len()), ("silent", 3));
    assert_eq!(replay(&named, found).kind, RerunKind::Confirmed);

    let mut fair = cluster();
    fair.claims = |_| {
        let fairness = Fairness {
            weak: &["deliver"],
            strong: &[],
        };
        vec![Claim::leads_to(
            "drains",
            |_, _| true,
            Cluster::quiet,
            fairness,
        )]
    };
    Check::cluster(fair).may_stop().run().assert_holds();
}

#[test]
fn rerun_with_an_added_client_reports_differing_states() {
    let named = |clients: &[(usize, &[u8])]| {
        let mut cluster = gossip(2, &[], 0);
        cluster.bounds.clients = ClientProgram::of(clients);
        let is_low =
            |cluster: &Gossip, state: &Snapshot| cluster.images(state).next() != Some(&Highest(9));
        model("gossip", Check::cluster(cluster).always("low", is_low))
    };
    let before = outcome(&named(&[(1, &[9])]));
    for added in [(0, &[1][..]), (1, &[1, 2])] {
        let result = replay(&named(&[added, (1, &[9])]), counterexample(&before, "low")).kind;
        assert_eq!(result, RerunKind::StatesDiffer);
    }
}

#[test]
fn cluster_may_terminate_once_its_clients_are_done() {
    let check = || Check::cluster(gossip(2, &[1], 1)).no_deadlock();
    assert_eq!(check().run().verdict("no_deadlock"), Verdict::Holds);
    assert_eq!(
        check().terminates_when(agree).run().steps("no_deadlock"),
        Some(2)
    );
}
