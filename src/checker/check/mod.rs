//! Any [`stateright::Model`], checked with one expression.
//!
//! ```
//! use concord_checker::check::Check;
//! use concord_checker::stateright::{Model, Property};
//!
//! struct BinaryClock;
//!
//! impl Model for BinaryClock {
//!     type State = i8;
//!     type Action = &'static str;
//!
//!     fn init_states(&self) -> Vec<i8> {
//!         vec![0, 1]
//!     }
//!
//!     fn actions(&self, state: &i8, actions: &mut Vec<&'static str>) {
//!         actions.push(if *state == 0 { "high" } else { "low" });
//!     }
//!
//!     fn next_state(&self, _: &i8, action: &'static str) -> Option<i8> {
//!         Some(i8::from(action == "high"))
//!     }
//!
//!     fn properties(&self) -> Vec<Property<Self>> {
//!         vec![Property::always("in [0, 1]", |_, state| (0..=1).contains(state))]
//!     }
//! }
//!
//! let checked = Check::new(BinaryClock)
//!     .always_eventually("ticks", |_, state| *state == 1)
//!     .run();
//! checked.assert_holds();
//! assert_eq!(checked.states(), 2);
//! ```

mod checked;
mod named;
mod own;
pub(crate) mod panicked;
#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use petgraph::graph::DiGraph;
use stateright::{Expectation, Model, Representative};

use crate::checker::{
    self, Backend, CORRECT, Counterexample, Disk, IN_MEMORY, Limits, Observer, Origin, Process,
    Progress, Rerun, SearchError,
};
use crate::conformance::{Log, LogError, Specification, Validated};

pub use checked::{Checked, Path};
pub use named::{Named, model};

use own::{Claim, Kind, Label, Own, Selects, Symmetry, Test};

/// A check of a model: what is claimed, what is fair, and how far the search may go.
///
/// It claims what [`Model::properties`] gives, and more by the methods below. Predicates are closures,
/// and are given the model and a state.
pub struct Check<M: Model> {
    model: M,
    name: String,
    claims: Vec<Claim<M>>,
    weak: Vec<Selects<M>>,
    strong: Vec<Selects<M>>,
    may_stop: bool,
    label: Option<Label<M>>,
    symmetry: Option<Symmetry<M>>,
    limits: Limits,
    max_depth: Option<usize>,
    observer: Box<dyn Observer + Send + Sync>,
}

impl<M: Model + 'static> Check<M> {
    /// A check of everything that `model` itself claims, on one thread and without limits.
    #[must_use]
    pub fn new(model: M) -> Self {
        let own = model.properties().into_iter().map(|property| {
            let kind = match property.expectation {
                Expectation::Always => Kind::Always,
                Expectation::Sometimes => Kind::Sometimes,
                Expectation::Eventually => Kind::Eventually,
            };
            Claim::new(property.name, kind, vec![Box::new(property.condition)])
        });
        let name = std::any::type_name::<M>();
        let name = name.split('<').next().unwrap_or(name);
        let name = name.rsplit("::").next().unwrap_or(name);
        Check {
            claims: own.collect(),
            name: name.to_owned(),
            model,
            weak: Vec::new(),
            strong: Vec::new(),
            may_stop: false,
            label: None,
            symmetry: None,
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

    fn claim(mut self, name: &'static str, kind: Kind, tests: Vec<Test<M>>) -> Self {
        self.claims.push(Claim::new(name, kind, tests));
        self
    }

    /// `p` holds in every reachable state.
    #[must_use]
    pub fn always(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.claim(name, Kind::Always, vec![Box::new(p)])
    }

    /// `p` holds in some reachable state.
    #[must_use]
    pub fn sometimes(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.claim(name, Kind::Sometimes, vec![Box::new(p)])
    }

    /// `p` holds at some time on every fair path.
    #[must_use]
    pub fn eventually(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.claim(name, Kind::Eventually, vec![Box::new(p)])
    }

    /// On every fair path there is a time from which on `p` holds: the system converges and stays so.
    #[must_use]
    pub fn eventually_always(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.claim(name, Kind::EventuallyAlways, vec![Box::new(p)])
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
        self,
        name: &'static str,
        from: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
        to: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.claim(name, Kind::LeadsTo, vec![Box::new(from), Box::new(to)])
    }

    /// Says in one sentence what the claim above means.
    #[must_use]
    pub fn stated(mut self, statement: &'static str) -> Self {
        if let Some(claim) = self.claims.last_mut() {
            claim.told.statement = statement;
        }
        self
    }

    /// The id that the claim above has in a spec.
    #[must_use]
    pub fn id(mut self, id: &'static str) -> Self {
        if let Some(claim) = self.claims.last_mut() {
            claim.told.id = Some(id);
        }
        self
    }

    /// Each of these actions is taken at some time if it stays possible. Actions differ as their
    /// [`Debug`] text does: to deliver one message does not make up for another.
    #[must_use]
    pub fn weakly_fair(
        mut self,
        selects: impl Fn(&M::Action) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.weak.push(Box::new(selects));
        self
    }

    /// Each of these actions is taken at some time if it is possible again and again.
    #[must_use]
    pub fn strongly_fair(
        mut self,
        selects: impl Fn(&M::Action) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.strong.push(Box::new(selects));
        self
    }

    /// A path may end in any state in which nothing fair is possible, as in TLA+. Without this it goes
    /// on while anything is possible at all.
    #[must_use]
    pub fn may_stop(mut self) -> Self {
        self.may_stop = true;
        self
    }

    /// What drawings of the state space say of a state, as `concord graph` makes them; otherwise how it differs
    /// from the initial one.
    #[must_use]
    pub fn label(
        mut self,
        label: impl Fn(&M, &M::State) -> String + Send + Sync + 'static,
    ) -> Self {
        self.label = Some(Arc::new(label));
        self
    }

    /// Takes states with the same [`Representative`] for one. Steps and claims must treat such states alike. A check
    /// that also claims liveness panics with the reason before it searches.
    #[must_use]
    pub fn symmetry(self) -> Self
    where
        M::State: Representative,
    {
        self.symmetry_fn(Representative::representative)
    }

    /// The same with a function that gives the representative.
    #[must_use]
    pub fn symmetry_fn(mut self, representative: fn(&M::State) -> M::State) -> Self {
        self.symmetry = Some(representative);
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
        self.observer = Box::new(Teller(tell));
        self
    }

    /// Searches every reachable state, unless a limit or a panic of the model comes first.
    #[must_use = "a check that nobody looks at proves nothing"]
    pub fn run(self) -> Checked<M>
    where
        M: Send + Sync + 'static,
        M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
        M::Action: Clone + PartialEq + Debug,
    {
        self.run_with(&Backend::Memory).expect(IN_MEMORY)
    }

    /// The same for a space beyond [`Check::memory`], or a run that is to resume.
    ///
    /// A checkpoint knows the program and the name of the model. Parameters that the program reads when it runs belong
    /// into [`Check::named`].
    ///
    /// # Errors
    ///
    /// As [`checker::check_on_disk`].
    pub fn run_on_disk(self, disk: &Disk) -> Result<Checked<M>, SearchError>
    where
        M: Send + Sync + 'static,
        M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
        M::Action: Clone + PartialEq + Debug,
    {
        self.run_with(&Backend::Disk(disk.clone()))
    }

    /// The same together with other processes that make the same call.
    ///
    /// # Errors
    ///
    /// As [`checker::check_distributed`].
    pub fn run_distributed(self, process: &Process) -> Result<Checked<M>, SearchError>
    where
        M: Send + Sync + 'static,
        M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
        M::Action: Clone + PartialEq + Debug,
    {
        self.run_with(&Backend::Distributed(process.clone()))
    }

    fn run_with(mut self, backend: &Backend) -> Result<Checked<M>, SearchError>
    where
        M: Send + Sync + 'static,
        M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
        M::Action: Clone + PartialEq + Debug,
    {
        let name = std::mem::take(&mut self.name);
        let observer = std::mem::replace(&mut self.observer, Box::new(()));
        let limits = std::mem::take(&mut self.limits);
        let search = Search {
            origin: Origin {
                model: &name,
                variant: CORRECT,
            },
            limits: &limits,
            backend,
            max_depth: self.max_depth,
            observer: &*observer,
        };
        checked::run(&self.own(), &search)
    }

    /// Whether a log of a real system is a behaviour of the model. Claims are not judged.
    ///
    /// # Errors
    ///
    /// As [`Specification::validate`].
    pub fn observed_by(self, log: Log) -> Result<Validated, LogError>
    where
        M: Send + Sync + 'static,
        M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
        M::Action: Clone + PartialEq + Debug,
    {
        self.specification().validate(&log)
    }

    /// The model within these limits, for several logs, their coverage, and test cases.
    #[must_use]
    pub fn specification(mut self) -> Specification
    where
        M: Send + Sync + 'static,
        M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
        M::Action: Clone + PartialEq + Debug,
    {
        let (name, limits) = (
            std::mem::take(&mut self.name),
            std::mem::take(&mut self.limits),
        );
        self.own().specification(&name, None).limits(limits)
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
    #[must_use]
    pub fn graph(self) -> DiGraph<M::State, M::Action>
    where
        M::State: Clone + Hash,
        M::Action: Clone,
    {
        let max_states = self.limits.max_states.unwrap_or(usize::MAX);
        checker::reached(&self.model, max_states).graph
    }

    /// Executes a counterexample that a run of the same program gave.
    #[must_use]
    pub fn rerun(self, recorded: &Counterexample) -> Rerun
    where
        M: Send + Sync + 'static,
        M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
        M::Action: Clone + PartialEq + Debug,
    {
        self.own().reproduce(recorded, None).into()
    }

    /// The model with its claims, without the limits.
    fn own(self) -> Own<M> {
        let has_liveness = self
            .claims
            .iter()
            .any(|claim| claim.told.kind.is_liveness());
        assert!(
            self.symmetry.is_none() || !has_liveness,
            "{}",
            checker::SYMMETRY_WITH_LIVENESS
        );
        let fair = [self.weak, self.strong];
        let mut own = Own::new(self.model, self.claims, fair, self.may_stop);
        own.label = self.label;
        own.symmetry = self.symmetry;
        own
    }
}

/// Everything that a model claims by itself.
impl<M: Model + 'static> From<M> for Check<M> {
    fn from(model: M) -> Self {
        Check::new(model)
    }
}

/// How to search, whatever the model.
struct Search<'a> {
    origin: Origin<'a>,
    limits: &'a Limits,
    backend: &'a Backend,
    max_depth: Option<usize>,
    observer: &'a dyn Observer,
}

struct Teller<F>(F);

impl<F: Fn(&Progress)> Observer for Teller<F> {
    fn progress(&self, progress: &Progress) {
        (self.0)(progress);
    }
}
