//! The builder through which every model reaches the engine.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use stateright::{Model, Representative};

use super::checked::Checked;
use super::findings::Job;
use super::run::{IN_MEMORY, Search};
#[cfg(feature = "logs")]
use crate::conformance::{Log, LogError, Specification, Validated};
use crate::counterexample::format::Counterexample;
use crate::counterexample::rerun::Rerun;
use crate::model::{
    Checkable, Definition, Description, DynModel, Kind, Mode, Options, Parameter, Property,
    PropertyInfo, SYMMETRY_WITH_LIVENESS, Searchable, Stated, Typed,
};
use crate::search::backend::{Backend, SearchError};
use crate::search::disk::Disk;
#[cfg(feature = "distributed")]
use crate::search::distributed::Process;
use crate::search::limits::{Limits, Observer, Progress};

/// A model with its properties, fairness and search limits.
///
/// The model's own properties are checked first, then those added here. Predicates take the model and a state.
pub struct Check<M: Model> {
    pub(crate) model: M,
    definition: Definition<M>,
    options: Options,
    name: String,
    limits: Limits,
    max_depth: Option<usize>,
    observer: Box<dyn Observer + Send + Sync>,
}

impl<M: Model + 'static> Check<M> {
    /// Creates a check of the model's own properties, on one thread and without limits.
    ///
    /// A [`Cluster`](crate::cluster::Cluster) also keeps its liveness properties, fairness, memoization, bounds, action
    /// kinds, lanes and symmetry. For any other [`Checkable`] model, use [`Check::declared`].
    #[must_use]
    pub fn new(model: M) -> Self {
        Self::with(Definition::of(&model), model)
    }

    /// Creates a check of everything that the model declares through [`Checkable`].
    ///
    /// The command fails such a model if one of its action kinds is never taken, and matches logs against
    /// [`Checkable::logged_action`] and [`Checkable::logged_state`] instead of `Debug` names.
    #[must_use]
    pub fn declared(model: M) -> Self
    where
        M: Checkable,
    {
        Self::with(Definition::declared(), model)
    }

    fn with(definition: Definition<M>, model: M) -> Self {
        let name = std::any::type_name::<M>();
        let name = name.split('<').next().unwrap_or(name);
        Check {
            model,
            definition,
            options: Options {
                mode: Mode::Audited,
                ..Options::default()
            },
            name: name.rsplit("::").next().unwrap_or(name).to_owned(),
            limits: Limits::default(),
            max_depth: None,
            observer: Box::new(()),
        }
    }

    /// The name that reports and counterexamples have for the model; else it is that of its type.
    #[must_use]
    pub fn named(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Adds a property with its last predicate.
    fn property(
        mut self,
        property: PropertyInfo,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition.properties.push(property);
        self.definition.predicates.push(Arc::new(p));
        self
    }

    /// `p` holds in every reachable state.
    #[must_use]
    pub fn always(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.property(PropertyInfo::new(name, Kind::Always), p)
    }

    /// `p` holds in some reachable state.
    #[must_use]
    pub fn sometimes(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.property(PropertyInfo::new(name, Kind::Sometimes), p)
    }

    /// `p` holds at some time on every fair path.
    #[must_use]
    pub fn eventually(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.property(PropertyInfo::new(name, Kind::Eventually), p)
    }

    /// On every fair path there is a time from which on `p` holds: the system converges and stays so.
    #[must_use]
    pub fn eventually_always(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        let mut property = PropertyInfo::new(name, Kind::Eventually);
        property.is_stable = true;
        self.property(property, p)
    }

    /// `p` holds again and again on every fair path; where a path ends, it holds there.
    #[must_use]
    pub fn always_eventually(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.leads_to(name, |_, _| true, p)
    }

    /// Whenever `from` holds, `to` holds then or later on every fair path.
    #[must_use]
    pub fn leads_to(
        mut self,
        name: &'static str,
        from: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
        to: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition.predicates.push(Arc::new(from));
        self.property(PropertyInfo::new(name, Kind::LeadsTo), to)
    }

    /// Describes the last property in one sentence.
    #[must_use]
    pub fn stated(self, statement: &'static str) -> Self {
        self.document(|doc| doc.statement = statement)
    }

    /// Sets the id that the last property has in a specification.
    #[must_use]
    pub fn id(self, id: &'static str) -> Self {
        self.document(|doc| doc.id = Some(id))
    }

    fn document(mut self, change: impl FnOnce(&mut Property)) -> Self {
        if let Some(added) = self.definition.properties.last_mut() {
            change(&mut added.doc);
        } else if let Some(own) = self.model.properties().last() {
            let blank = PropertyInfo::new(own.name, Kind::Always).doc;
            change(self.definition.last_own.get_or_insert(blank));
        }
        self
    }

    /// Attaches statements, ids and witnesses to the model's own properties of the same names. Adds no property.
    #[must_use]
    pub fn documented(mut self, properties: fn(&M) -> Vec<Stated<M>>) -> Self {
        self.definition.documentation = Some(properties);
        self
    }

    /// Declares a numeric field of the model as a parameter: `.parameter("nodes", |model| &mut model.nodes)`.
    ///
    /// `--bound NAME=N` changes it. Reports, counterexamples and checkpoints record its value, which must not be
    /// negative.
    #[must_use]
    pub fn parameter<N>(mut self, name: &'static str, field: fn(&mut M) -> &mut N) -> Self
    where
        N: Copy + TryFrom<u64, Error: Display> + TryInto<u64> + 'static,
    {
        let get = Box::new(move |model: &mut M| {
            let value = (*field(model)).try_into();
            value.unwrap_or_else(|_| panic!("the parameter {name} is not in 0..2^64"))
        });
        let set = Box::new(move |model: &mut M, to: u64| {
            *field(model) = N::try_from(to).map_err(|error| error.to_string())?;
            Ok(())
        });
        let parameter = Parameter { name, get, set };
        self.definition.parameters.push(parameter);
        self
    }

    /// Declares a [parameter](Check::parameter) through a getter and a setter. The setter may rebuild the model, or
    /// refuse a value with a reason. Setting the earlier value again must restore the earlier model.
    #[must_use]
    pub fn parameter_fn(
        mut self,
        name: &'static str,
        get: impl Fn(&M) -> u64 + Send + Sync + 'static,
        set: impl Fn(&mut M, u64) -> Result<(), String> + Send + Sync + 'static,
    ) -> Self {
        self.definition.parameters.push(Parameter {
            name,
            get: Box::new(move |model| get(model)),
            set: Box::new(set),
        });
        self
    }

    /// Skips the liveness properties.
    #[must_use]
    pub fn safety_only(mut self) -> Self {
        self.options.safety_only = true;
        self
    }

    /// Each of these actions is taken at some time if it stays possible. Actions differ as their
    /// `Debug` text does: delivering one message does not make up for another. Where a property of the model is
    /// already fair to an action's kind, [`Checkable::instance_of`] tells actions apart instead.
    #[must_use]
    pub fn weakly_fair(
        mut self,
        selects: impl Fn(&M::Action) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition.weak.push(Box::new(selects));
        self
    }

    /// Each of these actions is taken at some time if it is possible again and again.
    #[must_use]
    pub fn strongly_fair(
        mut self,
        selects: impl Fn(&M::Action) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition.strong.push(Box::new(selects));
        self
    }

    /// A path may end in any state in which nothing fair is possible, as in TLA+. Without this it goes
    /// on while anything is possible at all.
    #[must_use]
    pub fn may_stop(mut self) -> Self {
        self.options.may_stop = true;
        self
    }

    /// What drawings of the state space say of a state, as `concord graph` makes them; otherwise how it differs
    /// from the initial one.
    #[must_use]
    pub fn label(
        mut self,
        label: impl Fn(&M, &M::State) -> String + Send + Sync + 'static,
    ) -> Self {
        self.definition.label = Some(Arc::new(label));
        self
    }

    /// Enables symmetry reduction: states with the same [`Representative`] count as one. Transitions and properties
    /// must treat such states alike.
    ///
    /// The reduction is unsound for liveness. With a liveness property, [`Check::run`] panics, and the command reduces
    /// only under `--safety-only`.
    #[must_use]
    pub fn symmetry(self) -> Self
    where
        M::State: Representative,
    {
        self.symmetry_fn(Representative::representative)
    }

    /// Enables [symmetry reduction](Check::symmetry) with a function that returns a state's representative.
    #[must_use]
    pub fn symmetry_fn(mut self, representative: fn(&M::State) -> M::State) -> Self {
        self.options.symmetry = true;
        self.representative(representative)
    }

    /// Declares a [symmetry](Check::symmetry) without enabling it. The command's `--symmetry` does that.
    #[must_use]
    pub fn representative(mut self, representative: fn(&M::State) -> M::State) -> Self {
        self.definition.representative = Some(representative);
        self
    }

    /// How many threads search. The result does not depend on it.
    #[must_use]
    pub fn threads(mut self, threads: usize) -> Self {
        self.limits.threads = threads.max(1);
        self
    }

    /// Most states to keep.
    #[must_use]
    pub fn max_states(mut self, states: usize) -> Self {
        self.limits.max_states = Some(states);
        self
    }

    /// Most steps to go from an initial state.
    #[must_use]
    pub fn max_depth(mut self, steps: usize) -> Self {
        self.max_depth = Some(steps);
        self
    }

    /// Most bytes that the process may have, the program itself included.
    #[must_use]
    pub fn memory(mut self, bytes: usize) -> Self {
        self.limits.memory = Some(bytes);
        self
    }

    /// Longest time to search.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.limits.timeout = Some(timeout);
        self
    }

    /// Is told how far the search has come, about ten times a second.
    #[must_use]
    pub fn progress(mut self, tell: impl Fn(&Progress) + Send + Sync + 'static) -> Self {
        self.observer = Box::new(ProgressFn(tell));
        self
    }

    /// The reachable states, initial ones first, and the steps between them, for algorithms of [`petgraph`]. Of
    /// the limits, [`Check::max_states`] applies: of more states, the nearest are given.
    ///
    /// ```
    /// use concord_checker::check::Check;
    /// use concord_checker::petgraph::algo::kosaraju_scc;
    /// # use concord_checker::stateright::Model;
    /// # struct Walk;
    /// # impl Model for Walk {
    /// #     type State = u8;
    /// #     type Action = u8;
    /// #     fn init_states(&self) -> Vec<u8> { vec![0] }
    /// #     fn actions(&self, state: &u8, to: &mut Vec<u8>) {
    /// #         to.extend(match state { 0 => vec![1], 1 => vec![0, 2], _ => vec![] });
    /// #     }
    /// #     fn next_state(&self, _: &u8, to: u8) -> Option<u8> { Some(to) }
    /// # }
    ///
    /// // 0 and 1 follow each other, and 2 is the end.
    /// let graph = Check::new(Walk).graph();
    /// assert_eq!((graph.node_count(), graph.edge_count()), (3, 3));
    /// assert_eq!(kosaraju_scc(&graph).len(), 2);
    /// ```
    #[cfg(feature = "graphs")]
    #[must_use]
    pub fn graph(self) -> petgraph::graph::DiGraph<M::State, M::Action>
    where
        M::State: Clone + std::hash::Hash,
        M::Action: Clone,
    {
        let max_states = self.limits.max_states.unwrap_or(usize::MAX);
        crate::graph::reachable::reached(&self.model, max_states).graph
    }
}

impl<M: Searchable> Check<M> {
    /// Searches every reachable state, unless a limit or a panic of the model comes first.
    #[must_use = "a check that nobody looks at proves nothing"]
    pub fn run(self) -> Checked<M> {
        self.run_on(&Backend::Memory).expect(IN_MEMORY)
    }

    /// Runs the check on disk, for a space beyond [`Check::memory`] or a run that can resume.
    ///
    /// A checkpoint records the program, the model's name and its bounds. Declare values that the program reads at run
    /// time with [`Check::parameter`].
    ///
    /// # Errors
    ///
    /// As [`check_on_disk`](crate::checker::check_on_disk).
    pub fn run_on_disk(self, disk: &Disk) -> Result<Checked<M>, SearchError> {
        self.run_on(&Backend::Disk(disk.clone()))
    }

    /// Runs the check together with other processes that make the same call.
    ///
    /// # Errors
    ///
    /// As [`check_distributed`](crate::checker::check_distributed).
    #[cfg(feature = "distributed")]
    pub fn run_distributed(self, process: &Process) -> Result<Checked<M>, SearchError> {
        self.run_on(&Backend::Distributed(process.clone()))
    }

    fn run_on(self, backend: &Backend) -> Result<Checked<M>, SearchError> {
        let model = Description::new(Typed::owned(self.model, self.definition), self.options);
        let is_sound = !(self.options.symmetry && model.has_liveness);
        assert!(is_sound, "{SYMMETRY_WITH_LIVENESS}");
        let job = Job {
            model: &self.name,
            variant: None,
        };
        let mut search = Search::new(job, &self.limits, &*self.observer);
        search.max_depth = self.max_depth;
        search.wants_examples = true;
        Ok(Checked::new(&model, job, search.run(&model, backend)?))
    }

    /// Checks whether a log of a real system is a behaviour of the model. Properties are not checked.
    ///
    /// # Errors
    ///
    /// As [`Specification::validate`].
    #[cfg(feature = "logs")]
    pub fn observed_by(self, log: Log) -> Result<Validated, LogError> {
        self.specification().validate(&log)
    }

    /// Returns the model with these limits as a specification, for several logs, their coverage, and test cases.
    #[cfg(feature = "logs")]
    #[must_use]
    pub fn specification(self) -> Specification {
        let model = Typed::owned(self.model, self.definition);
        Specification::of(model, &self.name, None).limits(self.limits)
    }

    /// Replays a counterexample on the model as it is configured here.
    #[must_use]
    pub fn rerun(self, recorded: &Counterexample) -> Rerun {
        let (model, options) = self.erase();
        super::reproduce(&Description::new(model, options).guarded(), recorded, None).into()
    }

    /// Returns the model without its name and limits.
    pub(crate) fn erase(self) -> (Arc<dyn DynModel>, Options) {
        (Typed::owned(self.model, self.definition), self.options)
    }
}

/// Everything that a model claims by itself.
impl<M: Model + 'static> From<M> for Check<M> {
    fn from(model: M) -> Self {
        Check::new(model)
    }
}

struct ProgressFn<F>(F);

impl<F: Fn(&Progress)> Observer for ProgressFn<F> {
    fn progress(&self, progress: &Progress) {
        (self.0)(progress);
    }
}
