//! The methods that run a [`Check`].
//!
//! Stable Rust cannot specialize a generic method for one type. Method lookup can: it tries the methods of
//! `Check<ActorModel<..>>` first, and for any other model goes on to those of [`Runnable`], to which a check dereferences.

use std::sync::{Arc, Mutex, PoisonError};

#[cfg(feature = "distributed")]
use concord_distributed::Process;
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Observer};
use concord_search::model::{
    Definition, Description, DynModel, Options, Searchable, Settings, Typed,
};
use stateright::Model;

use super::backend::Backend;
#[cfg(doc)]
use super::check::Check;
use super::checked::Checked;
use super::extension::NEEDS_MEMORY;
use super::plan::{Change, OpenCheck, Plan};
use super::run::Search;

const HAS_RUN: &str = "a `Check` runs only once; build another one";

/// A model with the settings of its check.
pub(crate) struct Setup<M: Model> {
    pub(crate) model: M,
    pub(crate) definition: Definition<M>,
    pub(super) options: Options,
    pub(super) limits: Limits,
    pub(super) max_depth: Option<usize>,
    pub(super) seed: u64,
    pub(super) observer: Box<dyn Observer + Send + Sync>,
}

/// The methods that run a [`Check`] of any model. Call them on the check itself, as in `Check::new(model).run()`.
///
/// They take the model out of the check, so a check runs only once.
// A method behind `Deref` cannot take the check by value, and `&mut self` would make users declare it `mut`.
pub struct Runnable<M: Model>(Mutex<Option<Setup<M>>>);

impl<M: Model> Runnable<M> {
    pub(super) fn new(setup: Setup<M>) -> Self {
        Runnable(Mutex::new(Some(setup)))
    }

    #[track_caller]
    pub(super) fn get_mut(&mut self) -> &mut Setup<M> {
        let setup = self.0.get_mut().unwrap_or_else(PoisonError::into_inner);
        setup.as_mut().expect(HAS_RUN)
    }

    #[track_caller]
    pub(super) fn take(&self) -> Setup<M> {
        let setup = self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
        setup.expect(HAS_RUN)
    }
}

impl<M: Searchable> Runnable<M> {
    /// Runs the check in memory, and returns its result. Explores every reachable state, unless a limit is reached or
    /// the model panics.
    ///
    /// Once every property is violated or reached, the search ends with its breadth-first layer, so that an unbounded
    /// model gets its result. It still visits the first 10,000 states. Without [`Check::max_states`], a violation limits
    /// that to about a minute, so the counts of a slow model can depend on the machine. If all properties are
    /// `sometimes`, the early end is a pass, although [`Checked::is_complete`] is false. To visit every state, add
    /// `always("all", |_, _| true)`.
    ///
    /// A CRDT without `operations`, or nodes without `calls`, are then searched with larger bounds and
    /// [simulated](Check::simulate), for a number of states and steps that does not depend on the machine. They go
    /// further in the time that a [timeout](Check::timeout) leaves. A limit that ends this work [cuts](Checked::cuts) the
    /// check.
    ///
    /// # Panics
    ///
    /// If the check has run before, or if a destructor of the checked code panics during another panic. The check runs
    /// on a new thread, so that on Unix this does not abort the process.
    #[must_use = "a violation is reported only through this result"]
    pub fn run(&self) -> Checked<M> {
        let checked = self.take().run_on(Backend::Memory);
        checked.expect("errors of a search in memory are part of its result")
    }

    /// Runs the check on disk, for a state space that exceeds [`Check::memory`] or for a resumable run.
    ///
    /// A checkpoint records the program, the model's name and bounds, and a sample of its behavior. Declare values that
    /// the program reads at run time with [`Check::parameter`] or in [`Check::named`].
    ///
    /// States are never serialized, so any model works. A model that is not memoized is slower than in memory, because
    /// its states are recomputed. It is slower still if its layers exceed 1/32 of the memory limit. If the liveness
    /// graph outgrows that limit, safety is still checked, but the run is inconclusive and a note says why.
    ///
    /// The command's default memory limit follows the lowest limit of the process's cgroup (v1 or v2) and its
    /// ancestors, including `memory.high`.
    ///
    /// # Errors
    ///
    /// If the files cannot be opened, or are the checkpoint of another search. A full disk is a limit, not an error.
    pub fn run_on_disk(&self, disk: &Disk) -> Result<Checked<M>, SearchError> {
        self.take().run_on(Backend::Disk(disk.clone()))
    }

    /// Runs the check as one process of a distributed search. All processes must make the same call.
    ///
    /// # Errors
    ///
    /// If a process is lost or runs another search, or a checkpoint cannot be used. All later searches then fail too.
    #[cfg(feature = "distributed")]
    pub fn run_distributed(&self, process: &Process) -> Result<Checked<M>, SearchError> {
        self.take().run_on(Backend::Distributed(process.clone()))
    }
}

impl<M: Searchable> Setup<M> {
    fn run_on(self, backend: Backend) -> Result<Checked<M>, SearchError> {
        if !self.definition.quantities.is_empty() && !matches!(backend, Backend::Memory) {
            return Err(SearchError::invalid(NEEDS_MEMORY));
        }
        Checked::of(self.definition.name.clone(), move |job| {
            let mut model = Typed::owned(self.model, self.definition);
            let mut search = Search::new(job, &self.limits, &*self.observer);
            search.max_depth = self.max_depth;
            search.wants_examples = true;
            search.needs_all_counts = self.options.is_breadth_first;
            search.prints_hint = true;
            // A user who bounds the search or chooses its backend wants a search, and not a proof in its place.
            let is_bounded = self.limits.max_states.or(self.max_depth).is_some();
            let plan = Plan {
                backend: &backend,
                may_prove: matches!(backend, Backend::Memory) && !is_bounded,
                ..Plan::new(search)
            };
            let open = Some(OpenCheck {
                budget: self.limits.timeout,
                max_states: self.limits.max_states,
                seed: self.seed,
            });
            let describe = &mut |bounds: &[_]| describe(&mut model, self.options, bounds);
            plan.check(describe, open)
        })
    }
}

/// Describes a model that nothing else refers to, with these bounds changed.
fn describe(
    model: &mut Arc<dyn DynModel>,
    options: Options,
    bounds: &[Change],
) -> Description<'static> {
    let settings = Settings {
        bounds: Vec::from_iter(bounds.iter().map(|(name, to)| ((*name).to_owned(), *to))),
        ..Settings::default()
    };
    let owned = Arc::get_mut(model).expect("earlier descriptions are dropped");
    // A rejected bound leaves the model as it was.
    let _ = owned.configure(&settings);
    Description::new(Arc::clone(model), options)
}
