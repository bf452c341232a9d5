//! The counter model in which three nodes write concurrently, so that a block can reach a node by two paths.

use concord_systems::counter::Commit;

use super::properties::{Cluster, properties};
use super::{DOWN, UP, cluster};
use crate::check::Check;
use crate::cluster::{ClientProgram, Faults};
use crate::merkle::pair;
use crate::registry::Budget;

type Field = fn(&mut Faults) -> &mut u8;

/// The faults that can interrupt a fetch.
const INTERRUPTIONS: [(&str, Field); 5] = [
    ("crashes", |faults| &mut faults.crashes),
    ("closes", |faults| &mut faults.closes),
    ("partitions", |faults| &mut faults.partitions),
    ("failed_queries", |faults| &mut faults.failed_queries),
    ("corrupt_answers", |faults| &mut faults.corrupt_answers),
];

pub(super) fn check(budget: Budget) -> Check<Cluster> {
    let mut model = cluster(Commit::EachBump, pair(&[]));
    set_writers(&mut model, 3);
    if budget == Budget::Full {
        model.bounds.faults.crashes = 1;
        model.bounds.faults.losses = 1;
    }
    declare_kinds(&mut model);
    let writers = |model: &Cluster| model.bounds.clients.len() as u64;
    let check = Check::declared(model).documented(properties);
    let check = check.parameter_fn("writers", writers, move |model, count| match count {
        _ if count == writers(model) => Ok(()),
        1..=8 => {
            set_writers(model, count as usize);
            Ok(())
        }
        _ => Err("1 to 8".to_owned()),
    });
    INTERRUPTIONS
        .into_iter()
        .fold(check, |check, (name, field)| {
            let get = move |model: &Cluster| u64::from(*field(&mut { model.bounds.faults }));
            check.parameter_fn(name, get, move |model, count| {
                *field(&mut model.bounds.faults) =
                    u8::try_from(count).map_err(|error| error.to_string())?;
                declare_kinds(model);
                Ok(())
            })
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

/// Declares that `give_up` and `repair` never occur if no fault can interrupt a fetch.
fn declare_kinds(model: &mut Cluster) {
    let is_interrupted = INTERRUPTIONS
        .iter()
        .any(|(_, field)| *field(&mut model.bounds.faults) > 0);
    model.bounds.never = if is_interrupted {
        &[]
    } else {
        &["give_up", "repair"]
    };
}
