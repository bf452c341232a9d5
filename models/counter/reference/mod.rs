//! Models that show upstream's open defects on the reference core, `counter::replay::State`, which nodes do not run: clusters
//! of replicas, and reads within one process.

mod display;
mod oracle;
mod properties;
mod protocol;
pub mod reads;
mod variants;

use concord_checker::cluster::{ClientProgram, ClusterBounds, Publications};
use concord_checker::registry::{Budget, Precompiled};
use concord_counter::replay::Strategies;
use concord_merkle_models::pair;
use concord_model_harness::documented_model;
use concord_search::model::{Checkable, claims};
use properties::{Cluster, properties};
use protocol::{Call, Counter};

/// Returns the models `counter/replicated` and `counter/publication` with their summaries.
pub fn clusters() -> [(&'static str, Precompiled<impl Checkable>); 2] {
    let model = |name, build: fn(Budget) -> Cluster, variants| {
        documented_model(name, build, properties, variants)
    };
    [
        (
            "Checks upstream's design with two nodes that exchange blocks, under a crash, a loss and a duplicate.",
            model("counter/replicated", replicated, variants::replicated()),
        ),
        (
            "Checks upstream's design with two clients of one node, while an announcement fails.",
            model("counter/publication", publication, variants::publication()),
        ),
    ]
}

const UP: Call = Call::Increment(0);
const DOWN: Call = Call::Decrement(0);

/// Returns a cluster that has the remedies of all defects.
fn cluster(bounds: ClusterBounds<Counter>) -> Cluster {
    let counter = Counter {
        strategies: Strategies::CORRECT,
        fair: true,
    };
    Cluster::new(counter, bounds, |cluster| claims(properties(cluster)))
}

fn replicated(budget: Budget) -> Cluster {
    let mut bounds = pair(&[(0, &[UP, UP]), (1, &[DOWN])]);
    bounds.faults.crashes = 1;
    bounds.faults.losses = 1;
    bounds.faults.duplicates = 1;
    if budget == Budget::Full {
        bounds.replicas = 3;
        bounds.clients = ClientProgram::of(&[(0, &[UP]), (1, &[DOWN])]);
        bounds.faults.failed_queries = 1;
    }
    cluster(bounds)
}

fn publication(budget: Budget) -> Cluster {
    let last: &[Call] = match budget {
        Budget::Quick => &[UP],
        Budget::Full => &[UP, Call::Increment(1)],
    };
    let mut bounds = pair(&[(0, &[DOWN, UP]), (0, last)]);
    bounds.publications = Publications::Awaited;
    bounds.faults.failed_publications = 1;
    bounds.faults.partitions = 1;
    cluster(bounds)
}
