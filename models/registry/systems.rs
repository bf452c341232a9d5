//! The list of the systems, and the functions with which each registers its models.

use concord_checker::registry::{Named, NotExpressible, Precompiled, Subject, System};
use concord_search::model::Checkable;

use crate::definitions::{self, world::walks::Sample};
use crate::{WALKS, broadcast, catalog, causal, counter, pullsync, stats};

/// Every system, in the order of reports.
// Each `SYSTEM` names functions. A closure in a constant is compiled again by every crate that uses the constant.
pub const SYSTEMS: &[System] = &[
    counter::SYSTEM,
    stats::SYSTEM,
    broadcast::SYSTEM,
    causal::SYSTEM,
    pullsync::SYSTEM,
    catalog::SYSTEM,
];

/// Returns the sampled model `SYSTEM/walks` of a built-in system, which `concord check` runs after its searches.
///
/// It is not among [`System::models`], because a caller may enumerate the states of those. `stats` has none.
pub fn walks(system: &System) -> Option<Named> {
    // A program's own system may have the name of a built-in one.
    SYSTEMS
        .iter()
        .find(|built_in| built_in.summary == system.summary)?;
    Some(match system.name {
        "broadcast" => sampled(definitions::broadcast::walks::model()),
        "catalog" => sampled(definitions::catalog::walks::model()),
        "causal" => sampled(definitions::causal::world::model()),
        "counter" => sampled(definitions::counter::world::model()),
        "pullsync" => sampled(definitions::pullsync::world::model()),
        _ => return None,
    })
}

fn sampled<M: Checkable>(Sample { model, walks }: Sample<M>) -> Named {
    Named::from(model).with_summary(WALKS).sampled(walks)
}

/// Registers models with a summary that names the core that they check.
pub(crate) fn checking<M: Checkable>(
    summary: &'static str,
    models: impl IntoIterator<Item = Precompiled<M>>,
) -> Vec<Box<dyn Subject>> {
    let named = models.into_iter().map(Named::from);
    named
        .map(|model| model.with_summary(summary).into())
        .collect()
}

/// Registers the presets of a world, each with its own summary.
pub(crate) fn presets<M: Checkable>(
    presets: impl IntoIterator<Item = (&'static str, Precompiled<M>)>,
) -> Vec<Box<dyn Subject>> {
    let presets = presets.into_iter();
    presets
        .flat_map(|(summary, model)| checking(summary, [model]))
        .collect()
}

/// Registers models of a reference core, with a caveat that keeps their verdicts from being taken for those of the nodes.
pub(crate) fn checking_upstream<M: Checkable>(
    models: impl IntoIterator<Item = (&'static str, Precompiled<M>)>,
) -> Vec<Box<dyn Subject>> {
    const CAVEAT: &str = "Checks upstream's design, not the code that nodes run.";
    let models = models.into_iter();
    let named = models.map(|(summary, model)| Named::from(model).with_summary(summary));
    named
        .map(|model| model.with_caveat(CAVEAT).into())
        .collect()
}

/// Accounts for a defect that has no variant because upstream has fixed it.
pub(crate) const fn fixed_upstream(id: &'static str) -> NotExpressible {
    NotExpressible {
        id,
        reason: "Upstream has fixed it, and the models of its design show only the open defects.",
    }
}
