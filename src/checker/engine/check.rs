//! The [`Check`] builder, which configures and runs the check of a model.

use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use concord_search::containment::contain;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::Rerun;
use concord_search::fairness::Strength;
use concord_search::limits::{Limits, Observer, Progress};
use concord_search::model::{
    Assumption, Checkable, Condition, Definition, Description, DynModel, Kind, Mode, Options,
    Parameter, Premise, Property, PropertyInfo, SearchCode, Searchable, Stated, Typed,
};
use concord_search::omission::Omission;
use concord_search::proof::Method;
use concord_search::restriction::Restriction;
use stateright::{Model, Representative};

use super::checked::Checked;
use super::plan::Plan;
use super::run::Search;
use super::runnable::{Runnable, Setup};
use super::simulation::{Walks, recheck};
use crate::cluster::{Cluster, Protocol};
#[cfg(feature = "logs")]
use concord_logs::conformance::{
    Log, LogError, LogLine, Specification, Validated, erased_specification,
};

/// Checks the safety and liveness properties of any state machine.
///
/// Describe the state machine as a stateright [`Model`]. Then add properties, fairness and limits with the methods of this
/// builder, and call [`run`](Runnable::run). The model's own properties are checked first, and then those that you add. Each
/// predicate takes the model and a state. The manual is `docs/use/code/model.md`.
///
/// # Example
///
/// Two threads increment a counter with a separate read and write. The check finds the lost update.
///
/// ```
/// # mod concord { pub use {concord_checker::*, concord_search::model::Verdict}; }
/// use concord::stateright::Model;
/// use concord::{Check, Verdict};
///
/// struct Race;
///
/// #[derive(Clone, Debug, Default, Hash, PartialEq)]
/// struct State {
///     counter: u8,
///     read: [Option<u8>; 2],
///     is_done: [bool; 2],
/// }
///
/// impl Model for Race {
///     type State = State;
///     type Action = usize; // The thread that takes a step.
///
///     fn init_states(&self) -> Vec<State> {
///         vec![State::default()]
///     }
///
///     fn actions(&self, state: &State, threads: &mut Vec<usize>) {
///         threads.extend((0..2).filter(|thread| !state.is_done[*thread]));
///     }
///
///     fn next_state(&self, state: &State, thread: usize) -> Option<State> {
///         let mut next = state.clone();
///         if let Some(value) = state.read[thread] {
///             next.counter = value + 1;
///             next.is_done[thread] = true;
///         } else {
///             next.read[thread] = Some(state.counter);
///         }
///         Some(next)
///     }
/// }
///
/// let checked = Check::new(Race)
///     .always("no_lost_update", |_, state| state.is_done != [true; 2] || state.counter == 2)
///     .run();
/// println!("{checked}");
/// assert_eq!(checked.verdict("no_lost_update"), Verdict::Violated);
/// assert_eq!(checked.steps("no_lost_update"), Some(4));
/// ```
pub struct Check<M: Model>(Runnable<M>);

/// Provides the methods that run the check, unless the model is an `ActorModel`, which has its own.
impl<M: Model> Deref for Check<M> {
    type Target = Runnable<M>;

    fn deref(&self) -> &Runnable<M> {
        &self.0
    }
}

impl<M: Model> Check<M> {
    pub(crate) fn setup(&mut self) -> &mut Setup<M> {
        self.0.get_mut()
    }

    pub(crate) fn definition(&mut self) -> &mut Definition<M> {
        &mut self.setup().definition
    }

    pub(crate) fn of_setup(setup: Setup<M>) -> Self {
        Check(Runnable::new(setup))
    }

    pub(crate) fn into_setup(self) -> Setup<M> {
        self.0.take()
    }
}

impl<M: Model + 'static> Check<M> {
    /// Creates a check of the model's own properties, on one thread and with only the default limit on memory.
    ///
    /// For a [`Checkable`] model, use [`Check::declared`]. A [`Cluster`] is refused, because it needs [`Check::cluster`].
    /// An `ActorModel` gets the [engine for actors](Check::actors) if its type is known where the check is run.
    #[must_use]
    pub fn new(model: M) -> Self {
        Self::with(Definition::plain(), model)
    }

    /// Creates a check of the properties, fairness and bounds that the model declares through [`Checkable`].
    ///
    /// The command line fails such a model if one of its action kinds is never taken, and matches logs against
    /// [`Checkable::logged_action`] and [`Checkable::logged_state`] instead of `Debug` names.
    #[must_use]
    pub fn declared(model: M) -> Self
    where
        M: Checkable,
    {
        Self::with(Definition::declared(), model)
    }

    /// Starts a check like [`Check::declared`], but compiles only the model's code that a search calls.
    ///
    /// The check cannot run by itself. It is for the built-in models, whose registry adds the rest.
    #[must_use]
    pub fn precompiled(model: M) -> Self
    where
        M: Checkable,
    {
        let mut check = Self::with(Definition::precompiled(), model);
        check.setup().options.is_built_in = true;
        check
    }

    pub(crate) fn with(definition: Definition<M>, model: M) -> Self {
        Check::of_setup(Setup {
            model,
            definition,
            options: Options {
                mode: Mode::Audited,
                ..Options::default()
            },
            limits: Limits::default(),
            max_depth: None,
            seed: 0,
            observer: Box::new(()),
        })
    }

    /// Sets the model's name in reports and counterexamples. The default is the name of its type. A resumed checkpoint
    /// and the other processes of a distributed search must use the same name.
    #[must_use]
    pub fn named(mut self, name: impl Into<String>) -> Self {
        self.definition().name = name.into();
        self
    }

    /// Sets the method by which nodes are checked. By default, a check in memory without a maximum number of states or a
    /// maximum depth tries the pair invariant first.
    #[must_use]
    pub fn method(mut self, method: Method) -> Self {
        self.setup().options.method = method;
        self
    }

    /// Adds a property with the predicate `p`. For a `leads_to`, the trigger predicate must already be added.
    fn property(
        mut self,
        property: PropertyInfo,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition().properties.push(property);
        self.definition()
            .predicates
            .push(Condition::Added(Arc::new(p)));
        self
    }

    /// Adds an invariant: `p` holds in every reachable state.
    #[must_use]
    pub fn always(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.property(PropertyInfo::new(name, Kind::Always), p)
    }

    /// Adds a reachability property: `p` holds in some reachable state.
    #[must_use]
    pub fn sometimes(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.property(PropertyInfo::new(name, Kind::Sometimes), p)
    }

    /// Adds a liveness property: on every fair path, `p` eventually holds (`<>p`).
    #[must_use]
    pub fn eventually(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.property(PropertyInfo::new(name, Kind::Eventually), p)
    }

    /// Adds a liveness property: on every fair path, `p` eventually holds forever (`<>[]p`).
    #[must_use]
    pub fn eventually_always(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.property(PropertyInfo::new(name, Kind::EventuallyAlways), p)
    }

    /// Adds a liveness property: on every fair path, `p` holds infinitely often (`[]<>p`). On a finite path, it must
    /// hold in the last state.
    #[must_use]
    pub fn always_eventually(
        mut self,
        name: &'static str,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        // It is checked as `true ~> p`.
        let trigger = Condition::Added(Arc::new(|_, _| true));
        self.definition().predicates.push(trigger);
        self.property(PropertyInfo::new(name, Kind::AlwaysEventually), p)
    }

    /// Adds a liveness property: on every fair path, whenever `from` holds, `to` holds then or later (`from ~> to`).
    #[must_use]
    pub fn leads_to(
        mut self,
        name: &'static str,
        from: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
        to: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition()
            .predicates
            .push(Condition::Added(Arc::new(from)));
        self.property(PropertyInfo::new(name, Kind::LeadsTo), to)
    }

    /// Adds an action property: `p(model, state, action, next)` holds for every transition within the model's boundary.
    ///
    /// Reports list it as an `always`. Its counterexample ends with the violating transition.
    ///
    /// This property, [`Check::refines`] and [`Check::no_deadlock`] also work on disk, across processes and in walks.
    /// They compute each transition a second time, without memoization.
    #[must_use]
    pub fn always_step(
        self,
        name: &'static str,
        p: impl Fn(&M, &M::State, &M::Action, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.transition_property(name, |_, _| true, p)
    }

    /// Adds the property that the model implements `specification` under a refinement mapping.
    ///
    /// Initial states must map to initial states, and each transition must map to a transition or leave the mapped state
    /// unchanged. The specification's boundary, properties and fairness play no part.
    #[must_use]
    pub fn refines<S>(
        self,
        name: &'static str,
        specification: S,
        mapping: impl Fn(&M, &M::State) -> S::State + Send + Sync + 'static,
    ) -> Self
    where
        S: Model<State: PartialEq> + Send + Sync + 'static,
    {
        let for_starts = Arc::new((specification, mapping));
        let for_steps = Arc::clone(&for_starts);
        self.transition_property(
            name,
            move |model, state| {
                let (specification, mapping) = &*for_starts;
                specification.init_states().contains(&mapping(model, state))
            },
            move |model, state, _, next| {
                let (specification, mapping) = &*for_steps;
                let (state, next) = (mapping(model, state), mapping(model, next));
                state == next || specification.next_states(&state).contains(&next)
            },
        )
    }

    fn transition_property(
        mut self,
        name: &'static str,
        start: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
        step: impl Fn(&M, &M::State, &M::Action, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        let mut property = PropertyInfo::new(name, Kind::Always);
        property.is_transition = true;
        self.definition().transitions.push((name, Arc::new(step)));
        self.property(property, start)
    }

    /// Adds the property `no_deadlock`: every state has an enabled action, unless it is marked by
    /// [`Check::terminates_when`]. An action counts even if it changes nothing or crosses the boundary.
    #[must_use]
    pub fn no_deadlock(mut self) -> Self {
        self.definition().deadlock = true;
        self
    }

    /// Marks the states in which the system may terminate, so that [`Check::no_deadlock`] and `--deadlock` accept them.
    /// Replaces [`Checkable::may_terminate`], by which a cluster may terminate once its clients are done.
    #[must_use]
    pub fn terminates_when(
        mut self,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition().termination.push(Arc::new(p));
        self
    }

    /// Gives the check this omission unless some reachable state satisfies `p`. Use it for a situation without which a
    /// pass would mean nothing.
    #[must_use]
    pub fn requires(
        mut self,
        omission: Omission,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition().premises.push(Premise {
            property: None,
            omission,
            condition: Condition::Added(Arc::new(p)),
        });
        self
    }

    /// Adds a condition like [`Check::requires`], which applies only if the most recently added property is checked.
    #[must_use]
    pub fn premise(
        self,
        omission: Omission,
        p: impl Fn(&M, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        let mut check = self.requires(omission, p);
        let definition = check.definition();
        if let Some(premise) = definition.premises.last_mut() {
            premise.property = definition.properties.last().map(|it| it.doc.name);
        }
        check
    }

    /// Adds an omission that is known before the check.
    #[must_use]
    pub fn omits(mut self, omission: Omission) -> Self {
        self.definition().omissions.push(omission);
        self
    }

    /// Declares that the [omission](Checked::omissions) with this name is intended, so that the check can hold in spite
    /// of it. The report of an inconclusive check has the name, such as `no_action:grant`.
    #[must_use]
    pub fn allow(mut self, name: impl Into<String>) -> Self {
        self.definition().allowed.push(name.into());
        self
    }

    /// Declares a way in which the model is smaller than the real system, such as `at most one write per key`. It is
    /// printed with the verdict.
    #[must_use]
    pub fn restriction(mut self, restriction: impl Into<Restriction>) -> Self {
        self.definition().restrictions.push(restriction.into());
        self
    }

    /// Checks the most recently added property whenever any other is selected, because the others hold only on its
    /// condition.
    #[must_use]
    pub fn required(mut self) -> Self {
        if let Some(added) = self.definition().properties.last_mut() {
            added.is_required = true;
        }
        self
    }

    /// Sets the one-sentence description of the most recently added property.
    #[must_use]
    pub fn stated(self, statement: &'static str) -> Self {
        self.document(|doc| doc.statement = statement)
    }

    /// Sets a function that describes a violation of the most recently added property by its values, such as
    /// `expected 3, but a reads 2`. A counterexample opens with this sentence.
    ///
    /// `explain` gets the violating state. For a liveness property, that is the first state of the cycle that misses
    /// the goal.
    #[must_use]
    pub fn explains(
        self,
        explain: impl Fn(&M, &M::State) -> String + Send + Sync + 'static,
    ) -> Self {
        self.explains_path(move |model, states, _| explain(model, &states[states.len() - 1]))
    }

    /// Sets a function that describes a violation, like [`Check::explains`], but from the whole path: the states up to
    /// the violating one, and the actions between them.
    #[must_use]
    pub fn explains_path(
        mut self,
        explain: impl Fn(&M, &[M::State], &[M::Action]) -> String + Send + Sync + 'static,
    ) -> Self {
        if let Some(name) = self.last_property() {
            self.definition().explainers.push((name, Arc::new(explain)));
        }
        self
    }

    /// Adds an [`Assumption`] of the most recently added property. A counterexample that breaks it opens by saying so.
    #[must_use]
    pub fn assumes(mut self, assumption: Assumption<M>) -> Self {
        if let Some(name) = self.last_property() {
            self.definition().assumptions.push((Some(name), assumption));
        }
        self
    }

    /// Adds an [`Assumption`] of every property.
    #[must_use]
    pub fn all_assume(mut self, assumption: Assumption<M>) -> Self {
        self.definition().assumptions.push((None, assumption));
        self
    }

    fn last_property(&mut self) -> Option<&'static str> {
        let added = self.definition().properties.last().map(|it| it.doc.name);
        added.or_else(|| Some(self.setup().model.properties().last()?.name))
    }

    /// Sets the specification id, such as `CTR-S3`, of the most recently added property.
    #[must_use]
    pub fn id(self, id: &'static str) -> Self {
        self.document(|doc| doc.id = Some(id))
    }

    /// Names the `sometimes` property that shows that the most recently added property does not hold vacuously.
    #[must_use]
    pub fn witness(self, name: &'static str) -> Self {
        self.document(|doc| doc.witness = Some(name))
    }

    fn document(mut self, change: impl FnOnce(&mut Property)) -> Self {
        if let Some(added) = self.definition().properties.last_mut() {
            change(&mut added.doc);
        } else if let Some(own) = self.setup().model.properties().last() {
            let blank = PropertyInfo::new(own.name, Kind::Always).doc;
            change(self.definition().last_own.get_or_insert(blank));
        }
        self
    }

    /// Attaches descriptions, ids and witnesses to the model's own properties, matched by name. Adds no property.
    #[must_use]
    pub fn documented(mut self, properties: fn(&M) -> Vec<Stated<M>>) -> Self {
        self.definition().documentation = Some(properties);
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
        self.definition().parameters.push(parameter);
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
        self.definition().parameters.push(Parameter {
            name,
            get: Box::new(move |model| get(model)),
            set: Box::new(set),
        });
        self
    }

    /// Skips the liveness properties.
    #[must_use]
    pub fn safety_only(mut self) -> Self {
        self.setup().options.safety_only = true;
        self
    }

    /// Restricts the check to the named property. Call it repeatedly to select several.
    #[must_use]
    pub fn only(mut self, name: impl Into<String>) -> Self {
        self.definition().only.push(name.into());
        self
    }

    /// Ends the search at the depth of the first safety violation.
    #[must_use]
    pub fn fail_fast(mut self) -> Self {
        self.setup().options.fails_fast = true;
        self
    }

    /// Finds the depth and the shortest examples of a pass of any size, which takes more time and memory.
    ///
    /// A safety check of an unmemoized model may otherwise discard its graph after a million states. If it passes, it
    /// has no [depth](Checked::depth), and its examples need not be the shortest. If it finds a violation,
    /// it starts again breadth first, and [says so](Progress::restarts). This option changes no verdict, count or
    /// counterexample. A check with a limit always keeps its graph, and so does the command.
    ///
    /// Use it also if you expect a violation. Otherwise, [`Check::fail_fast`] can visit about 30 times as many states as
    /// it reports, and [`Check::max_states`] about twice as many.
    #[must_use]
    pub fn breadth_first(mut self) -> Self {
        self.setup().options.is_breadth_first = true;
        self.setup().options.is_depth_first = false;
        self
    }

    /// Lets a safety check of an unmemoized model [discard its graph](Check::breadth_first) from the start, and even under
    /// a time or memory limit. It then needs about 11 bytes for each state.
    ///
    /// Counts, verdicts and counterexamples are unchanged, unless the limit ends the second search that a violation
    /// needs. A search that is memoized, symmetric, on disk, for liveness, or limited in states or depth ignores this
    /// option.
    #[must_use]
    pub fn depth_first(mut self) -> Self {
        self.setup().options.is_depth_first = true;
        self
    }

    /// Keeps the command from waiving a requirement of this check that a lowered `--bound` rules out, as `--strict`
    /// does. [`run`](Runnable::run) waives nothing in any case.
    #[must_use]
    pub fn strict(mut self) -> Self {
        self.setup().options.is_strict = true;
        self
    }

    /// Keeps every state in memory, and compares states by `==` whenever their fingerprints match. Otherwise, states
    /// are kept up to about 64 MiB, and beyond that only if their `Hash` does not agree with their `Debug` text.
    ///
    /// It overrides [`Check::trust_hash`].
    #[must_use]
    pub fn exact(mut self) -> Self {
        self.setup().options.is_exact = true;
        self
    }

    /// Declares that states with equal hashes are one state, as they are for stateright. The search then neither keeps
    /// states nor tests their `Hash`.
    ///
    /// Use it if `Hash` deliberately omits a field, such as a growing history, or if you know that it omits nothing
    /// although it [is not trusted](Check::exact). Of the states that share a hash, the search checks only one, so no
    /// property or step may depend on an omitted field. An `ActorModel` is searched as whole states, which is slower.
    #[must_use]
    pub fn trust_hash(mut self) -> Self {
        self.setup().options.trusts_hash = true;
        self
    }

    /// Sets the seed of the fingerprint function. Chance collisions differ from seed to seed.
    #[must_use]
    pub fn fingerprint_seed(mut self, seed: u64) -> Self {
        self.setup().options.hashing.seed = seed;
        self
    }

    /// Uses 128-bit instead of 64-bit fingerprints, which takes eight more bytes for each state.
    #[must_use]
    pub fn wide_fingerprints(mut self) -> Self {
        self.setup().options.hashing.is_wide = true;
        self
    }

    /// Assumes weak fairness for each selected action: it is taken if it stays enabled. Actions are told apart by `==`,
    /// so delivering one message does not make up for another.
    #[must_use]
    pub fn weakly_fair(
        mut self,
        selects: impl Fn(&M::Action) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition().weak.push(Box::new(selects));
        self
    }

    /// Assumes strong fairness for each selected action: it is taken if it is enabled infinitely often.
    #[must_use]
    pub fn strongly_fair(
        mut self,
        selects: impl Fn(&M::Action) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition().strong.push(Box::new(selects));
        self
    }

    /// Assumes weak fairness for each group of actions with one key, such as a process: if some action of the group is
    /// always enabled, one of them is taken. An action with the key `None` is in no group.
    ///
    /// Each call adds its own groups, so groups may overlap.
    #[must_use]
    pub fn weakly_fair_by<K>(
        self,
        key: impl Fn(&M::Action) -> Option<K> + Send + Sync + 'static,
    ) -> Self
    where
        K: Clone + Eq + Hash + Debug + Send + Sync + 'static,
    {
        self.fair_by(Strength::Weak, move |_, action| key(action))
    }

    /// Assumes strong fairness for each [group](Check::weakly_fair_by): if some action of the group is enabled
    /// infinitely often, one of them is taken.
    #[must_use]
    pub fn strongly_fair_by<K>(
        self,
        key: impl Fn(&M::Action) -> Option<K> + Send + Sync + 'static,
    ) -> Self
    where
        K: Clone + Eq + Hash + Debug + Send + Sync + 'static,
    {
        self.fair_by(Strength::Strong, move |_, action| key(action))
    }

    pub(super) fn fair_by<K>(
        mut self,
        strength: Strength,
        key: impl Fn(&M, &M::Action) -> Option<K> + Send + Sync + 'static,
    ) -> Self
    where
        K: Clone + Eq + Hash + Debug + Send + Sync + 'static,
    {
        let groups = &mut self.definition().groups;
        groups.push((
            strength,
            Box::new(move |model, _, action, keys, add| {
                if let Some(key) = key(model, action) {
                    add(keys.number(&key));
                }
            }),
        ));
        self
    }

    /// Allows stuttering, as in TLA+: a path may end in any state in which no fair action is enabled. By default, a
    /// path continues while any action is enabled.
    #[must_use]
    pub fn may_stop(mut self) -> Self {
        self.setup().options.may_stop = true;
        self
    }

    /// Sets the label of a state in drawings of the state space, such as those of `concord graph`. The default label is
    /// the difference from the initial state.
    #[must_use]
    pub fn label(
        mut self,
        label: impl Fn(&M, &M::State) -> String + Send + Sync + 'static,
    ) -> Self {
        self.definition().label = Some(Arc::new(label));
        self
    }

    /// Enables symmetry reduction: states with the same [`Representative`] count as one. Transitions and properties
    /// must treat such states alike, which is checked on a sample.
    ///
    /// The reduction is unsound for liveness. With a liveness property, [`run`](Runnable::run) reports an error, and the
    /// command reduces only under `--safety-only`.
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
        self.setup().options.symmetry = true;
        self.representative(representative)
    }

    /// Declares a [symmetry](Check::symmetry) without enabling the reduction. The `--symmetry` flag enables it.
    #[must_use]
    pub fn representative(mut self, representative: fn(&M::State) -> M::State) -> Self {
        self.definition().representative = Some(representative);
        self
    }

    /// Sets the number of search threads. The result does not depend on it.
    #[must_use]
    pub fn threads(mut self, threads: usize) -> Self {
        self.setup().limits.threads = threads.max(1);
        self
    }

    /// Sets the maximum number of states to store.
    #[must_use]
    pub fn max_states(mut self, states: usize) -> Self {
        self.setup().limits.max_states = Some(states);
        self
    }

    /// Sets the bound `depth`, so that the check covers the states within this many steps of an initial state, and
    /// misses none of them. `--bound depth=N` changes it.
    ///
    /// An invariant then holds "within N steps", and a `sometimes` property must be reached within them. A liveness
    /// property can be violated, but it holds only if every state is nearer than the bound. Properties of transitions
    /// also see the steps out of the last states.
    #[must_use]
    pub fn depth(mut self, steps: usize) -> Self {
        self.definition().depth = Some(steps as u64);
        self
    }

    /// Sets the maximum depth, in steps from an initial state. A search that reaches this limit is inconclusive. For a
    /// pass to a depth, use [`Check::depth`].
    #[must_use]
    pub fn max_depth(mut self, steps: usize) -> Self {
        self.setup().max_depth = Some(steps);
        self
    }

    /// Sets the memory limit in bytes. It applies to the whole process, including the program's code.
    ///
    /// The default is three quarters of the machine's memory, or of the limit of the process's cgroup if that is less.
    #[must_use]
    pub fn memory(mut self, bytes: usize) -> Self {
        self.setup().limits.memory = Some(bytes);
        self
    }

    /// Sets the maximum duration of the search.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.setup().limits.timeout = Some(timeout);
        self
    }

    /// Sets the seed of the random walks with which [`run`](Runnable::run) follows the search of a CRDT or of nodes. The default is 0.
    #[must_use]
    pub fn seed(mut self, seed: u64) -> Self {
        self.setup().seed = seed;
        self
    }

    /// Sets a callback that receives the search's progress about ten times a second.
    #[must_use]
    pub fn progress(mut self, tell: impl Fn(&Progress) + Send + Sync + 'static) -> Self {
        self.setup().observer = Box::new(ProgressFn(tell));
        self
    }

    /// Returns the graph of reachable states and transitions, for use with [`petgraph`]. Initial states come first.
    ///
    /// The only limit that applies is [`Check::max_states`], which keeps the nearest states. States need not be
    /// `PartialEq` here, so they are distinguished by `Hash` alone.
    ///
    /// ```
    /// # use concord_checker as concord;
    /// use concord::Check;
    /// use concord::petgraph::algo::kosaraju_scc;
    /// # use concord::stateright::Model;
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
        M::State: Clone + Hash + PartialEq,
        M::Action: Clone,
    {
        /// A model's state need not be `Eq`.
        #[derive(Hash, PartialEq)]
        struct Key<S>(S);
        impl<S: PartialEq> Eq for Key<S> {}

        let setup = self.into_setup();
        let max_states = setup.limits.max_states.unwrap_or(usize::MAX);
        let boundary = setup.definition.boundary.as_ref();
        let key = |state: &M::State| {
            concord_search::model::is_within(boundary, &setup.model, state)
                .then(|| Key(state.clone()))
        };
        crate::graph::reachable::reached(&setup.model, &key, max_states).graph
    }
}

impl<M: Searchable> Check<M> {
    /// Takes random walks instead of searching. They can find violations, but the result never [holds](Checked::holds).
    /// Only the thread count, the timeout and the default limit on memory apply.
    ///
    /// If there are liveness properties, each walk continues under the declared fairness until the system is quiet. Only
    /// a terminal state or a fair cycle violates them. [`Checked::sampled`] counts the walks that do not settle.
    ///
    /// The live replicas of a CRDT or of nodes cannot evaluate a property that you add to the `Check`. Walks through
    /// the model's states therefore come first, and check such properties.
    ///
    /// With [`Check::only`], the simulation ends at a violation of that property. An exception is still reported, but
    /// ends only its own walk.
    #[must_use = "a violation is reported only through this result"]
    pub fn simulate(self, walks: Walks) -> Checked<M> {
        let setup = self.into_setup();
        let checked = Checked::of(setup.definition.name.clone(), move |job| {
            let selected = setup.definition.only.clone();
            let model =
                Description::new(Typed::owned(setup.model, setup.definition), setup.options);
            let plan = Plan {
                walks,
                selected: &selected,
                ..Plan::new(Search::new(job, &setup.limits, &*setup.observer))
            };
            let model = model.guarded();
            let findings = plan.simulate(&model);
            Ok((model, findings))
        });
        checked.expect("errors of a simulation are part of its result")
    }

    /// Sets a function that constructs actions from log lines, for arguments that [`Model::actions`] cannot enumerate.
    ///
    /// `construct` returns the actions that may explain a line in a state, or `None` to try those that the model lists.
    /// They must still match the line's `kind`, `args` and `after`. They go straight to [`Model::next_state`], so one of
    /// the two must reject actions that are not enabled.
    #[cfg(feature = "logs")]
    #[must_use]
    pub fn line_actions(
        mut self,
        construct: impl Fn(&M, &M::State, &LogLine<'_>) -> Option<Vec<M::Action>>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        self.definition().line_actions = Some(Arc::new(construct));
        self
    }

    /// Adds a predicate that the step of each log line must satisfy. It takes the line, and the states before and after
    /// the step. For a line without a step, both are the current state.
    #[cfg(feature = "logs")]
    #[must_use]
    pub fn line_constraint(
        mut self,
        holds: impl Fn(&M, &LogLine<'_>, &M::State, &M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition().line_constraints.push(Arc::new(holds));
        self
    }

    /// Checks whether a log of a real system is a behaviour of the model. Properties are not checked.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`Specification::validate`].
    #[cfg(feature = "logs")]
    pub fn observed_by(self, log: Log) -> Result<Validated, LogError> {
        self.specification().validate_raising(&log)
    }

    /// Converts the check to a [`Specification`] with the same limits, to validate several logs, measure their
    /// coverage, or generate test cases.
    #[cfg(feature = "logs")]
    #[must_use]
    pub fn specification(self) -> Specification {
        let setup = self.into_setup();
        let name = setup.definition.name.clone();
        let model = Typed::owned(setup.model, setup.definition);
        erased_specification(model, &name, None, Default::default()).limits(setup.limits)
    }

    /// Replays a recorded counterexample on this model, and reports whether it still violates its property.
    ///
    /// A step that can no longer be taken does not show a fix. The model is then checked again, with the saved bounds,
    /// depth and seed. If a limit of this check ends that too early, the counterexample is unusable.
    #[must_use]
    pub fn rerun(mut self, recorded: &Counterexample) -> Rerun {
        let limits = self.setup().limits.clone();
        self.rerun_within(recorded, &limits)
    }

    pub(crate) fn rerun_within(self, recorded: &Counterexample, limits: &Limits) -> Rerun {
        let (model, options) = self.erase();
        let (recorded, limits) = (recorded.clone(), limits.clone());
        contain(move || recheck::check::rerun(model, options, &recorded, &limits))
    }

    /// Returns the type-erased model and its options, and drops the limits.
    pub(crate) fn erase(self) -> (Arc<dyn DynModel>, Options) {
        self.erase_with(SearchCode::typed())
    }

    pub(crate) fn erase_with(self, code: SearchCode<M>) -> (Arc<dyn DynModel>, Options) {
        let setup = self.into_setup();
        let model = Typed::owned_with(setup.model, setup.definition, code);
        (model, setup.options)
    }
}

impl<P: Protocol> Check<Cluster<P>> {
    /// Creates a check of a cluster, with its properties, fairness, bounds and restrictions. Each step of a node is
    /// computed only once. [`Protocol`] has an example.
    #[must_use]
    pub fn cluster(cluster: Cluster<P>) -> Self {
        Self::with(Definition::lenient(), cluster)
    }
}

/// Converts a model to a check of its own properties, as [`Check::new`] does.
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
