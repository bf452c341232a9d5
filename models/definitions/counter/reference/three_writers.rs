//! The counter model in which three nodes write concurrently, so that a block can reach a node by two paths.

use concord_systems::counter::Commit;

use super::properties::{Cluster, properties};
use super::{DOWN, UP, cluster};
use crate::check::Check;
use crate::checker::Checkable;
use crate::cluster::ClientProgram;
use crate::merkle::pair;
use crate::registry::{Budget, Precompiled};

/// Returns the model `counter/three_writers`.
pub fn model() -> Precompiled<impl Checkable> {
    Precompiled::new(
        "counter/three_writers",
        check,
        super::variants::three_writers(),
    )
}

pub(super) fn check(budget: Budget) -> Check<Cluster> {
    let mut model = cluster(Commit::EachBump, pair(&[]));
    set_writers(&mut model, 3);
    if budget == Budget::Full {
        model.bounds.faults.crashes = 1;
        model.bounds.faults.losses = 1;
    } else {
        // No fault interrupts a fetch.
        model.bounds.never = &["give_up", "repair"];
    }
    let writers = |model: &Cluster| model.bounds.clients.len() as u64;
    let check = Check::precompiled(model).documented(properties);
    check.parameter_fn("writers", writers, move |model, count| match count {
        _ if count == writers(model) => Ok(()),
        1..=8 => {
            set_writers(model, count as usize);
            Ok(())
        }
        _ => Err("1 to 8".to_owned()),
    })
}

/// Gives the first `count` nodes one call each. The third node decrements.
fn set_writers(model: &mut Cluster, count: usize) {
    let program = |node| ClientProgram {
        node,
        calls: vec![if node == 2 { DOWN } else { UP }],
    };
    model.bounds.replicas = count.max(2);
    model.bounds.clients = (0..count).map(program).collect();
}
