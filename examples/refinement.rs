//! Checks that the replicated counter refines a textbook PN-counter under crashes, message loss and duplication.
//!
//! `cargo run --release -p concord-examples --example refinement -- check`

use std::process::ExitCode;

use concord::Check;
use concord::models::check::Named;
use concord::models::cluster::{
    ClientProgram, Cluster, ClusterBounds, Faults, Publications, State, Timers,
};
use concord::models::counter::{self, Call, Counter, Generations};
use concord::stateright::Model;
use concord::systems::counter::{Commit, Direction, Small};
use concord::systems::merkle::Disk;

/// A replica of the textbook counter: the increments and decrements of each of two nodes.
type Vector = [[u64; 2]; 2];

/// A state-based PN-counter on two nodes. It has no blocks, generations, disks or crashes.
struct Textbook;

enum Step {
    /// A node adds one to its own increments (0) or decrements (1).
    Count { node: usize, sign: usize },
    /// A node merges totals of its peer, which may be out of date.
    Merge { node: usize, totals: [u64; 2] },
}

impl Model for Textbook {
    type State = [Vector; 2];
    type Action = Step;

    fn init_states(&self) -> Vec<Self::State> {
        vec![Default::default()]
    }

    fn actions(&self, replicas: &Self::State, steps: &mut Vec<Step>) {
        for (node, peer) in [(0, 1), (1, 0)] {
            steps.extend([0, 1].map(|sign| Step::Count { node, sign }));
            let [ups, downs] = replicas[peer][peer];
            let earlier = (0..=ups).flat_map(|up| (0..=downs).map(move |down| [up, down]));
            steps.extend(earlier.map(|totals| Step::Merge { node, totals }));
        }
    }

    fn next_state(&self, replicas: &Self::State, step: Step) -> Option<Self::State> {
        let mut next = *replicas;
        match step {
            Step::Count { node, sign } => next[node][node][sign] += 1,
            Step::Merge { node, totals } => {
                for (known, total) in next[node][1 - node].iter_mut().zip(totals) {
                    *known = total.max(*known);
                }
            }
        }
        Some(next)
    }
}

/// Returns a disk's totals as a textbook replica, by summing the generations of each node.
fn vector(disk: &Disk<Small>) -> Vector {
    let mut vector = Vector::default();
    for (key, entry) in disk.entries.iter() {
        vector[usize::from(key.node)][usize::from(key.direction == Direction::Decr)] += entry.value;
    }
    vector
}

/// The refinement mapping: returns the textbook replicas that correspond to a cluster state.
fn replicas(cluster: &Cluster<Counter>, state: &State<Counter>) -> [Vector; 2] {
    let mut vectors = cluster.images(state).map(vector);
    std::array::from_fn(|_| vectors.next().unwrap_or_default())
}

/// Returns whether every running node reads the textbook value. The counter does not go below zero.
fn reads_agree(cluster: &Cluster<Counter>, state: &State<Counter>) -> bool {
    state.machines().all(|(node, machine)| {
        let [a, b] = replicas(cluster, state)[node];
        machine.value(&0) == Ok((a[0] + b[0]).saturating_sub(a[1] + b[1]))
    })
}

fn check(generations: Generations) -> Check<Cluster<Counter>> {
    let (up, down) = (Call::Increment(0), Call::Decrement(0));
    let bounds = ClusterBounds {
        replicas: 2,
        clients: ClientProgram::of(&[(0, &[up, up, up]), (1, &[down])]),
        faults: Faults {
            crashes: 1,
            losses: 1,
            duplicates: 1,
            ..Faults::default()
        },
        timers: Timers::AfterDelivery,
        publications: Publications::AtOnce,
        ..ClusterBounds::default()
    };
    let mut cluster = counter::cluster(Commit::EachBump, bounds);
    cluster.protocol.generations = generations;
    cluster.claims = |_| Vec::new();
    Check::new(cluster)
        .refines("pn_counter", Textbook, replicas)
        .always("reads", reads_agree)
        .fail_fast()
}

fn model() -> Named {
    let correct = concord::model("counter", check(Generations::Fresh));
    correct.variant(
        "generation_reused",
        &["pn_counter"],
        check(Generations::Reused),
    )
}

fn main() -> ExitCode {
    concord::command([model()])
}

#[test]
fn counter_refines_the_textbook_unless_generations_are_reused() {
    use concord::models::checker::{Judgement, Limits};
    use concord::models::registry::{Budget, Subject as _};

    let assert_passes = |model: &Named, variant| {
        let run = model
            .check(variant, Budget::Quick, &Limits::default(), &())
            .run;
        assert_eq!(run.judgement(), Judgement::Pass, "{run:?}");
    };
    let mut model = model();
    assert_passes(&model, Some("generation_reused"));
    assert_eq!(model.set_bound("calls", common::soak(2, 4)), Ok(()));
    assert_passes(&model, None);
}
