//! Deprecated entry points, which programs written against earlier releases use.

#![allow(deprecated, reason = "the items refer to each other")]

use concord_search::model::Description;

#[cfg(feature = "distributed")]
use concord_distributed::Process;
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Observer};
use concord_search::model::Checkable;

use crate::engine::backend::Backend;
use crate::engine::run::Search;
use crate::engine::{Job, Outcome};

/// Checks every property of `model`.
#[deprecated(note = "use `Check::run`, which also audits the model")]
pub fn check<M: Checkable>(
    model: &M,
    job: Job<'_>,
    limits: &Limits,
    observer: &dyn Observer,
) -> Outcome {
    let outcome =
        Search::new(job, limits, observer).outcome(&Description::of(model), &Backend::Memory);
    outcome.expect("errors in memory are part of the outcome")
}

/// Checks every property of `model` with the search's data on disk, for a state space that exceeds [`Limits::memory`]
/// or a resumable run. [`Limits::max_states`] ends the search before the round that would exceed it.
///
/// # Errors
///
/// If the files cannot be opened, or are the checkpoint of another search. A full disk is a limit, not an error.
#[deprecated(note = "use `Check::run_on_disk`, which also audits the model")]
pub fn check_on_disk<M: Checkable>(
    model: &M,
    job: Job<'_>,
    limits: &Limits,
    disk: &Disk,
    observer: &dyn Observer,
) -> Result<Outcome, SearchError> {
    let backend = Backend::Disk(disk.clone());
    Search::new(job, limits, observer).outcome(&Description::of(model), &backend)
}

/// Checks every property of `model` in a distributed search, with other processes that make the same call. If one
/// process reaches a limit, all of them stop.
///
/// # Errors
///
/// If a process is lost or runs another search, or a checkpoint cannot be used. All later searches then fail too.
#[cfg(feature = "distributed")]
#[deprecated(note = "use `Check::run_distributed`, which also audits the model")]
pub fn check_distributed<M: Checkable>(
    model: &M,
    job: Job<'_>,
    limits: &Limits,
    process: &Process,
    observer: &dyn Observer,
) -> Result<Outcome, SearchError> {
    let backend = Backend::Distributed(process.clone());
    Search::new(job, limits, observer).outcome(&Description::of(model), &backend)
}

#[cfg(feature = "registry")]
pub(crate) mod registry {
    use std::borrow::Cow;

    use crate::Check;
    use crate::registry::subject::Registered;
    use crate::registry::{Budget, Named, Property, Subject, Variant, VariantOf, model_with};
    use concord_search::model::{Checkable, Stated};

    /// A typed model with its variants, which `build` creates by name.
    #[deprecated(note = "use `model_with`")]
    pub struct Family<M: Checkable> {
        /// The model's name, as in `concord check counter/relay`.
        pub name: &'static str,
        /// The documentation of every property of the model and its variants.
        pub properties: Vec<Property>,
        /// The documentation of every variant.
        pub faults: Vec<Variant>,
        /// Builds the correct model (`None`) or a variant.
        pub build: fn(Option<&str>, Budget) -> M,
    }

    /// Registers a [`Checkable`] model with its variants. Shorthand for [`model_with`] on [`Check::declared`] and
    /// [`Check::documented`].
    #[deprecated(note = "use `model_with`")]
    pub fn family<M: Checkable>(
        name: &'static str,
        correct: fn(Budget) -> M,
        properties: fn(&M) -> Vec<Stated<M>>,
        variants: Vec<VariantOf<M>>,
    ) -> Box<dyn Subject> {
        let check = move |budget| Check::declared(correct(budget)).documented(properties);
        model_with(name, check, variants).into()
    }

    impl<M: Checkable> Registered for Family<M> {
        fn documented(&self) -> (&'static str, &[Property], &[Variant]) {
            (self.name, &self.properties, &self.faults)
        }

        fn named(&self) -> Cow<'_, Named> {
            let build = self.build;
            let variants = self.faults.iter().map(|&variant| VariantOf {
                variant,
                make: Box::new(move |model| *model = build(Some(variant.name), Budget::Quick)),
            });
            let check = move |budget| Check::declared(build(None, budget));
            let mut named = model_with(self.name, check, variants.collect());
            named.properties.clone_from(&self.properties);
            Cow::Owned(named)
        }
    }
}
