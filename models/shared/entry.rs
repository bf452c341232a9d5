//! The functions with which a subject registers its models.

use concord_checker::registry::{Named, NotExpressible, Precompiled, Subject};
use concord_search::model::Checkable;

use crate::world::walks::Sample;

const WALKS: &str =
    "Checks the current core at realistic sizes, by random walks instead of a search.";

/// Registers the walks of a current core.
pub fn sampled<M: Checkable>(Sample { model, walks }: Sample<M>) -> Named {
    Named::from(model).with_summary(WALKS).sampled(walks)
}

/// Registers models with a summary that names the core that they check.
pub fn checking<M: Checkable>(
    summary: &'static str,
    models: impl IntoIterator<Item = Precompiled<M>>,
) -> Vec<Box<dyn Subject>> {
    let named = models.into_iter().map(Named::from);
    named
        .map(|model| model.with_summary(summary).into())
        .collect()
}

/// Registers the presets of a world, each with its own summary.
pub fn presets<M: Checkable>(
    presets: impl IntoIterator<Item = (&'static str, Precompiled<M>)>,
) -> Vec<Box<dyn Subject>> {
    let presets = presets.into_iter();
    presets
        .flat_map(|(summary, model)| checking(summary, [model]))
        .collect()
}

/// Registers models of a reference core, with a caveat that keeps their verdicts from being taken for those of the nodes.
pub fn checking_upstream<M: Checkable>(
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
pub const fn fixed_upstream(id: &'static str) -> NotExpressible {
    NotExpressible {
        id,
        reason: "Upstream has fixed it, and the models of its design show only the open defects.",
    }
}
