//! A type-erased model with its options and compiled properties, as the engine uses it.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use super::action_numbers::ActionNumbers;
use super::kinds::Kinds;
use super::schema::{MAX_PREDICATES, Schema};
use super::{
    Checkable, Deepening, DynModel, DynSearch, FairKinds, Kind, PropertyInfo, Settings, Typed,
};
use crate::actors::Actors;
use crate::assurance::{Comparison, HashTrust};
use crate::disk::{Reloading, Replayed};
use crate::fairness::Strength;
use crate::fingerprint::Hashing;
use crate::frontier::Detail;
use crate::identifier::{self, Identifier, Quota, SMALL_SPACE};
use crate::limits::Notice;
use crate::liveness::Liveness;
use crate::lookahead::Expander;
use crate::memo::Memoized;
use crate::notes::SharedNotes;
use crate::pool::ThreadPool;
use crate::proof::Method;
use crate::properties::{CompiledProperties, Expectation};
use crate::signature::{Sampler, Signer};

/// The name of the invariant that the model neither panics nor is nondeterministic.
pub const COMPUTABLE: &str = "every step can be computed";

/// The reason why a model with both symmetry reduction and liveness properties is rejected.
pub const SYMMETRY_WITH_LIVENESS: &str = "symmetry cannot be used with liveness properties: a cycle \
    of representatives does not show whether one node is starved or all take turns. Check these properties without it";

/// The least that a whole state of an actor system counts against the budget for kept states. Its row is charged as
/// much, because comparing more rows would only slow down the search.
const ACTOR_STATE_BYTES: usize = 640;

/// How the engine guards against panics and nondeterminism in a model. Each mode is slower than the one before.
#[derive(Clone, Copy, Default, PartialEq, PartialOrd)]
pub enum Mode {
    /// The model is not checked for determinism, and its panics propagate.
    #[default]
    Trusted,
    /// The search recomputes a sample of transitions, and unwinds if one differs.
    Audited,
    /// A panic, or a recomputed sample that differs, violates the invariant [`COMPUTABLE`] and so gets a
    /// counterexample.
    Guarded,
    /// Failures get a counterexample as in `Guarded`, and every transition is recomputed instead of a sample.
    Diagnosing,
}

/// The options of a check that do not modify the model itself.
#[derive(Clone, Copy, Default)]
pub struct Options {
    pub mode: Mode,
    pub method: Method,
    /// Whether every state has a stuttering step.
    pub may_stop: bool,
    pub safety_only: bool,
    /// Whether the fairness of the liveness properties that are not checked still applies.
    pub keeps_fairness: bool,
    pub symmetry: bool,
    pub beyond: BoundaryPolicy,
    pub hashing: Hashing,
    pub is_exact: bool,
    /// Whether `Hash` is declared to be the identity of a state. `is_exact` overrides it.
    pub trusts_hash: bool,
    /// Whether the model is a built-in one, whose `Hash` needs no test.
    pub is_built_in: bool,
    /// The bytes that the search may use, if they are limited. It keeps fewer states for comparison if they are few.
    pub memory: Option<usize>,
    /// Whether a checkpoint or another process relies on the fingerprints.
    pub is_shared: bool,
    /// Whether this is an exhaustive search, the only use in which the model's partial-order reduction applies.
    pub is_search: bool,
    /// Whether this is a search in memory, the only one that can omit covered states.
    pub may_reduce: bool,
    pub fails_fast: bool,
    /// Whether the search may discard its graph at once, and even under a time or memory limit.
    pub is_depth_first: bool,
    /// Whether a pass of any size must find its depth and its examples.
    pub is_breadth_first: bool,
    /// Whether no bound waives a requirement.
    pub is_strict: bool,
}

impl Options {
    /// Returns whether states with equal hashes count as one. Logs and drawings never merge them.
    fn merges_by_hash(&self) -> bool {
        self.trusts_hash && self.is_search && !self.is_exact
    }

    /// Returns the quotas for whole states and for rows of interned parts.
    fn quotas(&self, schema: &Schema) -> (Quota, Quota) {
        let budget = identifier::budget(self.memory);
        let few = Quota::Values(SMALL_SPACE);
        if self.is_exact {
            (Quota::All, Quota::All)
        } else if schema.simulator.is_some() {
            // Only data types and nodes have a simulator, and no user's `Hash` takes part in their states.
            (few, few)
        } else if self.merges_by_hash() {
            (Quota::Nothing, few)
        } else if self.is_built_in || !self.is_search {
            // Outside a search, the table holds erased states, whose `Hash` writes only a cached number.
            (Quota::Untested(budget), few)
        } else if schema.has_actor_engine {
            (
                Quota::Bytes(budget),
                Quota::Values(budget / ACTOR_STATE_BYTES),
            )
        } else {
            (Quota::Bytes(budget), few)
        }
    }
}

/// How a search treats the transitions that leave the model's boundary.
#[derive(Clone, Copy, Default, PartialEq)]
pub enum BoundaryPolicy {
    /// Transitions that leave the boundary are disabled.
    #[default]
    Cut,
    /// Transitions that leave the boundary lead to a pseudo-state that meets no liveness goal, so a pass does not
    /// depend on them.
    Pessimistic,
    /// Transitions that leave the boundary lead to a pseudo-state that meets every liveness goal, so a violation does
    /// not depend on them.
    Optimistic,
}

/// A model with its compiled properties, ready for one search or replay.
pub struct Description<'a> {
    pub model: Arc<dyn DynModel + 'a>,
    /// A second handle of `model`. It is `None` only while [`Description::configure`] needs `model` to be unique.
    search: Option<Arc<dyn DynSearch + 'a>>,
    pub options: Options,
    /// The properties to check, in the order of `compiled`.
    pub properties: Vec<PropertyInfo>,
    pub compiled: CompiledProperties,
    /// The indices of the premises among the properties. Only a search has them, and reports omit them.
    pub premises: Range<usize>,
    /// The index of the invariant [`COMPUTABLE`] among the properties, in the modes that catch the model's panics.
    pub guard: Option<usize>,
    /// The liveness properties that are not checked, but [keep their fairness](Options::keeps_fairness).
    pub skipped_goals: Vec<PropertyInfo>,
    pub has_liveness: bool,
    pub kinds: Kinds,
    pub notes: SharedNotes,
    pub states: Identifier,
    /// The collision check for rows of interned parts. It is separate from `states`, so that each has its own
    /// quota of `==` comparisons.
    pub(crate) rows: Identifier,
    /// Records a collision between two interned parts of an actor system.
    pub(super) parts: Identifier,
    /// Whether the engine for actors has [given up](crate::actors::Configured::tie).
    pub(super) has_tied_actions: AtomicBool,
    /// The table that assigns unique ids to the keys of fairness constraints.
    pub(super) keys: Identifier,
    pub(super) action_numbers: ActionNumbers,
    /// The number of panic-guarded calls into the model so far, which selects the calls to repeat as a determinism
    /// check.
    pub(super) calls: AtomicUsize,
}

impl<'a> Description<'a> {
    /// Describes a borrowed model with the default options.
    pub fn of(model: &'a impl Checkable) -> Self {
        Self::new(Typed::borrowed(model), Options::default())
    }

    /// Compiles the properties of a model under these options.
    pub fn new(model: Arc<dyn DynModel + 'a>, options: Options) -> Self {
        let (mut properties, mut expectations, mut bit) = (Vec::new(), Vec::new(), 0);
        let schema = model.schema();
        for property in schema
            .properties
            .iter()
            .filter(|_| schema.mistake.is_none())
        {
            if !(options.safety_only && property.kind.is_liveness()) {
                properties.push(*property);
                expectations.push(match property.kind {
                    Kind::Always => Expectation::Always(bit),
                    Kind::Sometimes => Expectation::Sometimes(bit),
                    Kind::EventuallyAlways => Expectation::Stays(bit),
                    Kind::Eventually => Expectation::LeadsTo(None, bit),
                    Kind::LeadsTo | Kind::AlwaysEventually => {
                        Expectation::LeadsTo(Some(bit), bit + 1)
                    }
                });
            }
            bit += property.kind.predicates();
        }
        let first_premise = properties.len();
        for _ in schema.premises.iter().filter(|_| schema.mistake.is_none()) {
            if options.is_search {
                properties.push(PropertyInfo::new("premise", Kind::Sometimes));
                expectations.push(Expectation::Sometimes(bit));
            }
            bit += 1;
        }
        let premises = first_premise..properties.len();
        // Without a spare bit, panics propagate.
        let guard = (options.mode >= Mode::Guarded && bit < MAX_PREDICATES).then(|| {
            properties.push(PropertyInfo::new(COMPUTABLE, Kind::Always));
            expectations.push(Expectation::Always(bit));
            properties.len() - 1
        });
        let mut skipped_goals = schema.skipped.clone();
        if options.safety_only {
            skipped_goals.extend(&schema.properties);
        }
        skipped_goals.retain(|property| options.keeps_fairness && property.kind.is_liveness());
        let kinds = Kinds::new(&*model, &[&properties[..], &skipped_goals].concat());
        let compiled = CompiledProperties::new(expectations, usize::from(kinds.pseudo()) + 1);
        let (states, rows) = options.quotas(schema);
        Description {
            has_liveness: compiled.has_liveness() || !skipped_goals.is_empty(),
            skipped_goals,
            notes: SharedNotes::new(schema.diagnostics.clone()),
            search: Some(Arc::clone(&model).into_search()),
            model,
            options,
            properties,
            compiled,
            premises,
            guard,
            kinds,
            states: Identifier::new(options.hashing, states, options.is_shared),
            rows: Identifier::new(options.hashing, rows, options.is_shared),
            parts: Identifier::new(options.hashing, Quota::All, options.is_shared),
            has_tied_actions: AtomicBool::new(false),
            keys: Identifier::new(Hashing::default(), Quota::All, options.is_shared),
            action_numbers: ActionNumbers::new(),
            calls: AtomicUsize::new(0),
        }
    }

    /// Returns a new description of the same model with changed options, and with empty caches and counters.
    pub fn with(&self, change: impl FnOnce(&mut Options)) -> Self {
        let mut options = self.options;
        change(&mut options);
        Self::new(Arc::clone(&self.model), options)
    }

    /// Returns the methods of the model that a search calls.
    #[inline]
    pub fn search(&self) -> &(dyn DynSearch + 'a) {
        self.search
            .as_deref()
            .expect("`configure` restores the handle")
    }

    /// Applies settings to the model, but leaves the compiled properties as they are. Returns `None` if the model is
    /// shared or rejects the settings.
    pub fn configure(&mut self, settings: &Settings) -> Option<()> {
        self.search = None;
        let result = Arc::get_mut(&mut self.model).map(|model| model.configure(settings));
        self.search = Some(Arc::clone(&self.model).into_search());
        result?.ok()
    }

    /// Returns a description that turns the model's panics into counterexamples.
    pub fn guarded(&self) -> Self {
        self.with(|options| options.mode = Mode::Guarded)
    }

    /// Returns the reason why the model is invalid, such as a missing initial state, or `None` if it can be checked.
    pub fn mistake(&self) -> Option<&str> {
        let no_start = || {
            self.initial()
                .is_empty()
                .then_some("the model has no initial state within its boundary")
        };
        self.schema().mistake.as_deref().or_else(no_start)
    }

    /// Returns how the states that this description has identified were compared with each other.
    pub fn comparison(&self) -> Comparison {
        if self.states.is_sampling() || self.rows.is_sampling() {
            Comparison::Sampled
        } else {
            Comparison::Exact
        }
    }

    /// Returns the role of the model's `Hash` in the states that this description has identified.
    pub fn hash_trust(&self) -> Option<HashTrust> {
        if self.rows.is_sampling() && !self.states.has_users_states() {
            return Some(HashTrust::Unneeded);
        }
        self.states.trust()
    }

    /// Returns what the search has noticed so far about a coarse `Hash`. A collision says more than a failed test.
    pub fn hash_notice(&self) -> Option<Notice> {
        let collision = self.states.collision().or(self.parts.collision());
        let collision = collision.map(|both| Notice::Collision(both.to_owned()));
        collision.or_else(|| {
            let found = self.states.doubt()?;
            let known = self.model.declared().and_then(|model| model.hash_doubt());
            Some(Notice::Distrusted(known.unwrap_or(found).to_owned()))
        })
    }

    /// Returns the model's properties, bounds and other metadata.
    pub fn schema(&self) -> &Schema {
        self.model.schema()
    }

    /// Returns the larger bounds under which a passing search is repeated in part.
    pub fn deepening(&self) -> Vec<Deepening> {
        let declared = self.model.declared();
        declared.map_or_else(Vec::new, |declared| declared.deepening())
    }

    /// Returns a property's fairness as reports print it, or `None` for a safety property.
    pub fn fair_kinds(&self, property: &PropertyInfo) -> Option<FairKinds> {
        let names = |declared: &[&str], strength, selected| {
            let has_selectors = self.schema().selectors.contains(&strength);
            let names = declared.iter().copied();
            let names = names.chain(has_selectors.then_some(selected));
            names.map(str::to_owned).collect()
        };
        let declared = property.fairness.unwrap_or_default();
        property.kind.is_liveness().then(|| FairKinds {
            weak: names(declared.weak, Strength::Weak, "weakly fair action"),
            strong: names(declared.strong, Strength::Strong, "strongly fair action"),
        })
    }

    /// Returns the liveness question of the property at this index, with its fairness.
    pub fn liveness(&self, property: usize) -> Liveness {
        Liveness {
            compiled: self.compiled.claims[property],
            by_kind: self.fairness_by_kind(&self.properties[property]),
        }
    }

    /// Returns the fairness that a property assumes for each declared action kind.
    pub(crate) fn fairness_by_kind(&self, property: &PropertyInfo) -> Vec<Option<Strength>> {
        let fairness = property.fairness.unwrap_or_default();
        let strength = |kind| match (fairness.strong.contains(kind), fairness.weak.contains(kind)) {
            (true, _) => Some(Strength::Strong),
            (_, true) => Some(Strength::Weak),
            _ => None,
        };
        self.kinds.declared.iter().map(strength).collect()
    }

    /// Returns the search frontier that uses memoized transitions, if the model and the options allow memoization.
    pub fn memoized(&self, pool: ThreadPool, detail: Detail) -> Option<Memoized<'_>> {
        (!self.has_pseudo_states()).then(|| self.search().memoized(self, pool, detail))?
    }

    /// Returns whether a search of this description runs on the rows of an actor system.
    pub fn uses_actor_engine(&self) -> bool {
        // That engine interns by `==`, so it cannot merge by hash. Nor does it find the step in which a model fails.
        self.schema().has_actor_engine
            && !self.options.merges_by_hash()
            && self.guard.is_none()
            && !self.has_tied_actions.load(Ordering::Relaxed)
    }

    pub(crate) fn actors(&self, pool: ThreadPool) -> Option<Actors<'_>> {
        if !self.uses_actor_engine() {
            return None;
        }
        let systems = self.search().actors(self, pool.threads())?;
        Some(Actors::new(self, systems))
    }

    /// Returns the unmemoized search frontier, which stores whole states.
    pub(crate) fn values(&self, pool: ThreadPool, detail: Detail) -> Box<dyn Reloading + '_> {
        if self.has_pseudo_states() {
            return self.erased_values(pool, detail);
        }
        self.search().values(self, pool, detail)
    }

    pub(super) fn erased_values(
        &self,
        pool: ThreadPool,
        detail: Detail,
    ) -> Box<dyn Reloading + '_> {
        Box::new(Replayed::new(self, pool, detail))
    }

    pub(super) fn erased_lookahead(&self) -> Expander<'_> {
        Expander::of_states(self)
    }

    /// Returns the depth-first loop for a search in memory, if that is faster than [`Description::values`].
    pub(crate) fn lookahead(&self) -> Option<Expander<'_>> {
        if self.has_pseudo_states() {
            return None;
        }
        self.search().lookahead(self)
    }

    /// Returns the calculator of the model's signature, which fingerprints states as the memoized search does.
    pub fn memoized_signer(&self) -> Option<Box<dyn Signer + '_>> {
        let rows = self.memoized(ThreadPool::ALONE, Detail::NewStates)?;
        let sampler = Sampler::new(rows, &self.compiled, self.options.is_exact);
        Some(Box::new(sampler))
    }

    fn has_pseudo_states(&self) -> bool {
        self.guard.is_some() || self.options.beyond != BoundaryPolicy::Cut
    }
}
