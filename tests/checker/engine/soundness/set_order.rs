//! An unchanged model confirms its counterexample although its sets print in random order, and a changed one does not.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::process::Command;
use std::{env, fs};

use concord_checker::Check;
use concord_checker::cluster::{ClientProgram, ClusterBounds, Outbox, Replica, replicas};
use concord_node::{Context, Node, Nodes, Scenario};
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::RerunKind;
use concord_search::model::Searchable;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use stateright::Model;
use stateright::actor::{Actor, ActorModel, Id, Out, model_timeout};
use stateright::util::{HashableHashMap, HashableHashSet};

const SEEDS: u64 = 8;
const PROPERTY: &str = "hears_little";
/// The variable that names the file whose counterexamples a child process replays.
const SAVED: &str = "CONCORD_TEST_SAVED";

type Set = HashableHashSet<u8>;

/// Returns the two different sets that the models of a seed exchange.
fn sets(seed: u64) -> [Set; 2] {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    [0_u8, 100].map(|least| {
        let count = random.random_range(1..6);
        Set::from_iter((0..count).map(|_| random.random_range(least..least + 20)))
    })
}

/// A state with nested sets and maps. The changed model differs only in the order of `list`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize)]
struct Heard {
    sets: HashableHashSet<Set>,
    names: HashableHashMap<u8, HashableHashSet<String>>,
    list: Vec<u8>,
}

impl Heard {
    fn add(&mut self, set: &Set, is_changed: bool) {
        self.sets.insert(set.iter().copied().collect());
        for item in set {
            let names = self.names.entry(item % 3).or_default();
            names.insert(format!("{{{item}, \"}}"));
        }
        self.list = Vec::from(if is_changed { [201, 200] } else { [200, 201] });
    }
}

/// A plain model whose actions are sets.
struct Listener {
    seed: u64,
    is_changed: bool,
}

impl Model for Listener {
    type State = Heard;
    type Action = Set;

    fn init_states(&self) -> Vec<Heard> {
        vec![Heard::default()]
    }

    fn actions(&self, _: &Heard, actions: &mut Vec<Set>) {
        actions.extend(sets(self.seed));
    }

    fn next_state(&self, heard: &Heard, set: Set) -> Option<Heard> {
        let mut next = heard.clone();
        next.add(&set, self.is_changed);
        Some(next)
    }
}

impl Actor for Listener {
    type Msg = Set;
    type State = Heard;
    type Timer = u8;
    type Storage = ();
    type Random = ();

    fn on_start(&self, id: Id, _: &Option<()>, out: &mut Out<Self>) -> Heard {
        (0..3).for_each(|timer| out.set_timer(timer, model_timeout()));
        out.send(id, sets(self.seed)[0].clone());
        Heard::default()
    }

    fn on_timeout(&self, id: Id, _: &mut Cow<'_, Heard>, timer: &u8, out: &mut Out<Self>) {
        if u64::from(*timer) == self.seed % 3 {
            out.send(id, sets(self.seed)[1].clone());
        }
    }

    fn on_msg(&self, _: Id, heard: &mut Cow<'_, Heard>, _: Id, set: Set, _: &mut Out<Self>) {
        heard.to_mut().add(&set, self.is_changed);
    }
}

/// A replica, whose digest comes from its JSON form instead of its `Debug` text.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
struct Relay<const IS_CHANGED: bool>(Heard);

impl<const IS_CHANGED: bool> Replica for Relay<IS_CHANGED> {
    type Call = Set;
    type Message = Set;

    fn new(_: usize) -> Self {
        Relay(Heard::default())
    }

    fn call(&mut self, set: Set, outbox: &mut Outbox<Set>) {
        outbox.broadcast(set);
    }

    fn receive(&mut self, _: usize, set: Set, _: &mut Outbox<Set>) {
        self.0.add(&set, IS_CHANGED);
    }
}

/// A node, whose digest comes from the readable form of its `Debug` text.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Collector(Heard);

impl Node for Collector {
    type Call = Vec<u8>;
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = usize;

    fn start(_: &mut Context<Self>) -> Self {
        Collector(Heard::default())
    }

    fn call(&mut self, id: u32, items: Vec<u8>, context: &mut Context<Self>) {
        self.0.add(&Set::from_iter(items), *context.config());
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {}

    fn view(&self) -> usize {
        self.0.sets.len()
    }
}

fn nodes(seed: u64, is_changed: bool) -> Check<impl Searchable> {
    let calls = sets(seed).map(|set| BTreeSet::from_iter(set.iter().copied()));
    let scenario = Scenario::without_faults().clients([calls]).converges(false);
    let nodes = Nodes::<Collector>::cloned(scenario).config(is_changed);
    nodes
        .invariant(PROPERTY, |views| views[0] < Some(2))
        .check()
}

fn plain(seed: u64, is_changed: bool) -> Check<impl Searchable> {
    Check::new(Listener { seed, is_changed }).always(PROPERTY, |_, heard| heard.sets.len() < 2)
}

fn actors(seed: u64, is_changed: bool) -> Check<impl Searchable> {
    Check::actors(ActorModel::new((), ()).actor(Listener { seed, is_changed }))
        .always(PROPERTY, |_, state| state.actor_states[0].sets.len() < 2)
}

fn cluster<const IS_CHANGED: bool>(seed: u64) -> Check<impl Searchable> {
    let cluster = replicas::<Relay<IS_CHANGED>>(ClusterBounds {
        replicas: 2,
        clients: ClientProgram::of(&[(0, &sets(seed))]),
        ..ClusterBounds::default()
    });
    Check::cluster(cluster).always(PROPERTY, |_, state| {
        state.machines().all(|(_, relay)| relay.0.sets.len() < 2)
    })
}

fn find(check: Check<impl Searchable>) -> Counterexample {
    let checked = check.run();
    let found = checked.counterexample(PROPERTY);
    found.unwrap_or_else(|| panic!("{checked}")).clone()
}

fn assert_replays(saved: &[[Counterexample; 4]]) {
    for (seed, [of_plain, of_actors, of_cluster, of_nodes]) in (0..).zip(saved) {
        let unchanged = [
            plain(seed, false).rerun(of_plain).kind,
            actors(seed, false).rerun(of_actors).kind,
            cluster::<false>(seed).rerun(of_cluster).kind,
            nodes(seed, false).rerun(of_nodes).kind,
        ];
        assert_eq!(
            unchanged,
            [const { RerunKind::Confirmed }; 4],
            "seed {seed}"
        );
        let changed = [
            plain(seed, true).rerun(of_plain).kind,
            actors(seed, true).rerun(of_actors).kind,
            cluster::<true>(seed).rerun(of_cluster).kind,
            nodes(seed, true).rerun(of_nodes).kind,
        ];
        assert_eq!(
            changed,
            [const { RerunKind::StatesDiffer }; 4],
            "seed {seed}"
        );
    }
}

#[test]
fn only_an_unchanged_model_confirms_its_counterexample() {
    if let Some(file) = env::var_os(SAVED) {
        let saved: Vec<_> = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
        return assert_replays(&saved);
    }
    let saved = Vec::from_iter((0..SEEDS).map(|seed| {
        [
            find(plain(seed, false)),
            find(actors(seed, false)),
            find(cluster::<false>(seed)),
            find(nodes(seed, false)),
        ]
    }));
    assert_replays(&saved);

    let file = tempfile::NamedTempFile::new().unwrap();
    serde_json::to_writer(&file, &saved).unwrap();
    let output = Command::new(env::current_exe().unwrap())
        .args([std::thread::current().name().unwrap(), "--exact"])
        .env(SAVED, file.path())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}
