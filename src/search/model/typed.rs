//! The code that is monomorphized for each model: its interface to the search loop, and the erasure of its types.

use std::any::Any;
use std::fmt::Debug;
use std::mem::{discriminant, needs_drop};
use std::panic::resume_unwind;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use stateright::Model;

use super::declared::{Declared, Diagram, cloned};
use super::definition::TransitionFn;
use super::erased::AnyValue;
use super::kinds::variant_index;
use super::logged::{self, CONSTRUCTED, Candidates, LogLine};
use super::schema::{DEPTH, Schema};
use super::{
    Action, Breach, Checkable, Condition, Definition, Description, DynModel, DynSearch, Mode,
    NO_DEADLOCK, NO_SYMMETRY, Options, Restore, SYMMETRY_WITH_LIVENESS, Searchable, Settings,
    State, Tabling, Wanted, is_within,
};
use crate::actors::{Configured, System};
use crate::audit;
use crate::disk::{Reloading, Replayed};
use crate::fairness::{Constraint, Instance, Scope, Strength, UNDECLARED};
use crate::fingerprint::{Fingerprint, Hashing};
use crate::frontier::{Detail, Listed, StateSpace};
use crate::held::Held;
use crate::identifier::{Identifier, Restart, SHARED};
use crate::invalid::{in_model, refuse};
use crate::lookahead::Expander;
use crate::memo::{Inspector, Memoized};
use crate::pool::ThreadPool;
use crate::values::SMALL;

/// A concretely typed model with its properties and settings. It implements [`DynModel`] and [`DynSearch`].
pub struct Typed<'a, M: Model> {
    model: ModelRef<'a, M>,
    definition: Definition<M>,
    schema: Schema,
    conditions: Vec<Condition<M>>,
    /// The action properties, each as its predicate bit index and its transition predicate.
    transitions: Vec<(u32, TransitionFn<M>)>,
    /// The initial states that violate an action property, each with that property's bit index. Computed on first use.
    bad_starts: OnceLock<Vec<(u32, State)>>,
    /// The earlier values of the bounds that `configure` changed.
    undo: Vec<(String, u64)>,
    restore: Option<Restore<M>>,
    /// The value of the bound [`DEPTH`], which `configure` can change.
    depth: Option<u64>,
    /// Whether `configure` ever called [`Checkable::use_symmetry`], which has no inverse.
    was_reduced: bool,
    code: SearchCode<M>,
}

/// The search methods of a model, behind function pointers.
///
/// Generic code is optimized at the level of the crate that instantiates it. The crate that creates this value compiles
/// the search methods, and the one that passes it to [`Typed`] compiles the rest.
pub struct SearchCode<M: Model> {
    erase: for<'a> fn(Arc<Typed<'a, M>>) -> Arc<dyn DynSearch + 'a>,
    /// `None` if the unmemoized search runs on type-erased states.
    frontiers: Option<Frontiers<M>>,
}

/// The unmemoized search, compiled for a model's own state type.
struct Frontiers<M: Model> {
    values: for<'a> fn(Space<'a, M>, ThreadPool, Detail) -> Box<dyn Reloading + 'a>,
    lookahead: for<'a> fn(Space<'a, M>) -> Expander<'a>,
}

// A crate reuses a dependency's instance of a generic function only if the function is `inline(never)`.
impl<M: Searchable> SearchCode<M> {
    /// Compiles the model's steps and predicates, for the search on type-erased states.
    #[inline(never)]
    pub fn erased() -> Self {
        SearchCode {
            erase: |typed| typed,
            frontiers: None,
        }
    }

    /// Also compiles the search loop for the model's state type.
    #[inline(never)]
    pub fn typed() -> Self {
        let frontiers = Frontiers {
            values: |space, pool, detail| Box::new(Replayed::new(space, pool, detail)),
            lookahead: |space| Expander::of_states(space),
        };
        SearchCode {
            frontiers: Some(frontiers),
            ..Self::erased()
        }
    }
}

enum ModelRef<'a, M> {
    Owned(Arc<M>),
    Borrowed(&'a M),
}

impl<M> ModelRef<'_, M> {
    fn get(&self) -> &M {
        match self {
            ModelRef::Owned(model) => model,
            ModelRef::Borrowed(model) => model,
        }
    }

    fn get_mut(&mut self) -> Option<&mut M> {
        match self {
            ModelRef::Owned(model) => Arc::get_mut(model),
            ModelRef::Borrowed(_) => None,
        }
    }
}

impl<'a, M: Searchable> Typed<'a, M> {
    /// Erases the type of a model, and compiles the search loop for its states.
    pub fn owned(model: M, definition: Definition<M>) -> Arc<dyn DynModel + 'a> {
        Self::owned_with(model, definition, SearchCode::typed())
    }

    /// Erases the type of a model whose search methods are in `code`.
    pub fn owned_with(
        model: M,
        definition: Definition<M>,
        code: SearchCode<M>,
    ) -> Arc<dyn DynModel + 'a> {
        Self::erase(ModelRef::Owned(Arc::new(model)), definition, code)
    }

    pub(crate) fn borrowed(model: &'a M) -> Arc<dyn DynModel + 'a>
    where
        M: Checkable,
    {
        Self::erase(
            ModelRef::Borrowed(model),
            Definition::declared(),
            SearchCode::typed(),
        )
    }

    // Not inlined, so that crates share the instance for a model type that they have in common.
    #[inline(never)]
    fn erase(
        model: ModelRef<'a, M>,
        definition: Definition<M>,
        code: SearchCode<M>,
    ) -> Arc<dyn DynModel + 'a> {
        let setup = definition.setup.as_ref();
        let mut typed = Typed {
            restore: setup.and_then(|setup| (setup.snapshot_bounds)(model.get())),
            depth: definition.depth,
            model,
            definition,
            schema: Schema::default(),
            conditions: Vec::new(),
            transitions: Vec::new(),
            bad_starts: OnceLock::new(),
            undo: Vec::new(),
            was_reduced: false,
            code,
        };
        typed.resolve(&Settings::default());
        Arc::new(typed)
    }

    /// Recomputes the model's properties and bounds, which may depend on its parameters.
    fn resolve(&mut self, settings: &Settings) {
        self.conditions = self
            .definition
            .resolve(self.model.get(), settings, &mut self.schema);
        self.bad_starts = OnceLock::new();
        self.transitions.clear();
        for (name, allows) in &self.definition.transitions {
            self.transitions
                .extend(self.schema.bit(name).map(|bit| (bit, Arc::clone(allows))));
        }
        for parameter in &self.definition.parameters {
            let value = self.model.get_mut().map(&parameter.get);
            self.schema.add_bound(parameter.name, value);
        }
        if let Some(depth) = self.depth {
            self.schema.add_depth(depth);
        }
    }

    fn space<'s>(&'s self, of: &'s Description<'s>) -> Space<'s, M> {
        Space {
            model: self.model.get(),
            typed: self,
            of,
        }
    }

    fn is_within(&self, state: &M::State) -> bool {
        is_within(self.definition.boundary.as_ref(), self.model.get(), state)
    }

    /// Returns the initial states within the boundary.
    fn initial_typed(&self) -> Vec<M::State> {
        let mut states = self.model.get().init_states();
        states.retain(|state| self.is_within(state));
        states
    }

    fn evaluate_typed(&self, state: &M::State, mut open: u64) -> u64 {
        let (model, mut bits) = (self.model.get(), 0);
        let of_transitions = self
            .transitions
            .iter()
            .fold(0, |all, (bit, _)| all | 1 << bit)
            & open;
        if of_transitions != 0 {
            bits = self.evaluate_transitions(state, of_transitions);
            open &= !of_transitions;
        }
        for (bit, condition) in (0..u64::BITS).zip(&self.conditions) {
            if open >> bit & 1 == 1 {
                bits |= u64::from(condition.holds(model, state)) << bit;
            }
        }
        bits
    }

    /// Returns `bits` without the action properties that `state` violates, as an initial state or by an outgoing
    /// transition.
    #[inline(never)]
    fn evaluate_transitions(&self, state: &M::State, mut bits: u64) -> u64 {
        for (bit, start) in self.bad_starts.get_or_init(|| self.find_bad_starts()) {
            if start.value().is_some_and(|start| start.equals(state)) {
                bits &= !(1 << bit);
            }
        }
        let (model, mut actions) = (self.model.get(), Vec::new());
        model.actions(state, &mut actions);
        for action in &actions {
            let next = model.next_state(state, action.clone());
            let Some(next) = next.filter(|next| self.is_within(next)) else {
                continue;
            };
            for (bit, allows) in &self.transitions {
                if bits >> bit & 1 == 1 && !allows(model, state, action, &next) {
                    bits &= !(1 << bit);
                }
            }
        }
        bits
    }

    /// Unwinds unless a second call lists the same actions.
    #[cold]
    fn confirm_actions(&self, state: &M::State, actions: &[M::Action]) {
        let mut again = Vec::with_capacity(actions.len());
        self.model.get().actions(state, &mut again);
        if again != actions {
            resume_unwind(Box::new(audit::different_actions(state)));
        }
    }

    fn find_bad_starts(&self) -> Vec<(u32, State)> {
        let mut bad = Vec::new();
        for state in self.initial() {
            for (bit, _) in &self.transitions {
                if state
                    .value()
                    .is_some_and(|value| !self.allows(*bit, None, value))
                {
                    bad.push((*bit, state.clone()));
                }
            }
        }
        bad
    }
}

impl<M: Searchable> DynModel for Typed<'_, M> {
    fn schema(&self) -> &Schema {
        &self.schema
    }

    fn declared(&self) -> Option<&dyn Declared> {
        Some((self.definition.setup.as_ref()?.declared)(self.model.get()))
    }

    fn configure(&mut self, settings: &Settings) -> Result<(), String> {
        const OWNED: &str = "the registry owns its models";
        let model = self.model.get_mut().expect(OWNED);
        while let Some((name, earlier)) = self.undo.pop() {
            // A cluster without calls refuses to get them back; its snapshot restores them.
            let _ = self.definition.set_bound(model, &name, earlier);
        }
        self.restore.iter().for_each(|restore| restore(model));
        self.depth = self.definition.depth;
        self.resolve(settings);

        let (model, mut result) = (self.model.get_mut().expect(OWNED), Ok(()));
        let has_own_depth = self.schema.bounds.contains_key(DEPTH) && self.schema.depth.is_none();
        for (name, to) in &settings.bounds {
            if name == DEPTH && !has_own_depth {
                self.depth = Some(*to);
                continue;
            }
            result = result.and(self.definition.set_bound(model, name, *to));
            let earlier = self.schema.bounds.get(name).and_then(|n| n.as_u64());
            self.undo.extend(earlier.map(|n| (name.clone(), n)));
        }
        if settings.symmetry {
            self.was_reduced = true;
            result = match (self.definition.representative, &self.definition.setup) {
                (Some(_), _) => Ok(()),
                (None, Some(setup)) => (setup.use_symmetry)(model),
                (None, None) => Err(format!("{NO_SYMMETRY}; see `Check::representative`")),
            };
        }
        self.resolve(settings);
        result
    }

    fn memoizable_predicates(&self) -> u64 {
        if !self.schema.is_actor_model {
            return 0;
        }
        let conditions = (0..u64::BITS).zip(&self.conditions);
        let opaque = conditions.filter(|(_, it)| !matches!(it, Condition::Partial(..)));
        opaque.map(|(bit, _)| 1 << bit).sum()
    }

    fn format_action(&self, action: &dyn AnyValue) -> String {
        self.model.get().format_action(action.get())
    }

    fn format_step(&self, state: &dyn AnyValue, action: &dyn AnyValue) -> Option<String> {
        if let Some(declared) = self.declared() {
            return declared.describe_step(state, action);
        }
        let model = self.model.get();
        let state = state.get::<M::State>();
        let action = action.get::<M::Action>();
        let step = model.format_step(state, action.clone())?;
        if step.is_empty() || step.contains('\n') {
            return None;
        }
        // The default of `format_step` is the `Debug` text of the next state, and that of `format_action` is the action's.
        if step == format!("{:#?}", model.next_state(state, action.clone())?) {
            return None;
        }
        let name = model.format_action(action);
        if name == format!("{action:?}") {
            Some(step)
        } else {
            Some(format!("{name}: {step}"))
        }
    }

    fn label(&self, state: &dyn AnyValue) -> Option<String> {
        match &self.definition.label {
            Some(label) => Some(in_model("`label`", || label(self.model.get(), state.get()))),
            None => self.declared()?.label(state),
        }
    }

    fn cause(
        &self,
        property: &str,
        states: &[&dyn AnyValue],
        actions: &[&dyn AnyValue],
    ) -> Option<String> {
        let (states, actions) = (cloned(states), cloned(actions));
        in_model("`explains`", || {
            self.definition
                .cause(self.model.get(), property, &states, &actions)
        })
    }

    fn breaches(&self, property: &str, states: &[State], actions: &[Action]) -> Vec<Breach> {
        in_model("`assumes`", || {
            self.definition
                .breaches(self.model.get(), property, states, actions)
        })
    }

    fn line_actions(&self, state: &dyn AnyValue, line: &LogLine<'_>) -> Option<Candidates<Action>> {
        let actions = self.definition.line_actions.as_ref()?(self.model.get(), state.get(), line)?;
        let actions = actions.into_iter().map(|action| (action, None));
        Some(logged::erase(actions.collect(), CONSTRUCTED))
    }

    fn line_holds(&self, line: &LogLine<'_>, before: &dyn AnyValue, after: &dyn AnyValue) -> bool {
        let mut constraints = self.definition.line_constraints.iter();
        constraints.all(|holds| holds(self.model.get(), line, before.get(), after.get()))
    }

    fn reads_lines(&self) -> bool {
        self.definition.line_actions.is_some() || !self.definition.line_constraints.is_empty()
    }

    fn diagram(&self, states: &[&dyn AnyValue], actions: &[&dyn AnyValue]) -> Option<Diagram> {
        Some((self.definition.diagram?)(
            self.model.get(),
            &cloned(states),
            &cloned(actions),
        ))
    }

    fn into_search<'a>(self: Arc<Self>) -> Arc<dyn DynSearch + 'a>
    where
        Self: 'a,
    {
        (self.code.erase)(self)
    }
}

impl<M: Searchable> DynSearch for Typed<'_, M> {
    fn initial(&self) -> Vec<State> {
        self.initial_typed().into_iter().map(State::new).collect()
    }

    fn actions(&self, of: &Description<'_>, state: &dyn AnyValue) -> Vec<Action> {
        let list = match &self.definition.hooks {
            Some(hooks) if !of.options.is_search => hooks.unreduced_actions,
            _ => M::actions,
        };
        let mut actions = Vec::new();
        list(self.model.get(), state.get(), &mut actions);
        let erase = |(position, action)| Action::listed(Rc::new(action), position);
        (0..).zip(actions).map(erase).collect()
    }

    fn successor(&self, state: &dyn AnyValue, action: &dyn AnyValue) -> Option<State> {
        let model = self.model.get();
        let next = model.next_state(state.get(), action.get::<M::Action>().clone())?;
        Some(match self.is_within(&next) {
            true => State::new(next),
            false => State::Beyond,
        })
    }

    fn evaluate(&self, state: &dyn AnyValue, open: u64) -> u64 {
        self.evaluate_typed(state.get(), open)
    }

    fn kind(&self, of: &Description<'_>, action: &dyn AnyValue) -> u16 {
        self.space(of).kind(action.get())
    }

    fn instance(
        &self,
        of: &Description<'_>,
        state: &dyn AnyValue,
        action: &dyn AnyValue,
        position: u32,
    ) -> Option<Instance> {
        self.space(of)
            .kind_and_instance(Some(state.get()), action.get(), Some(position))
            .1
    }

    fn allows(
        &self,
        bit: u32,
        step: Option<(&dyn AnyValue, &dyn AnyValue)>,
        state: &dyn AnyValue,
    ) -> bool {
        let (model, state) = (self.model.get(), state.get());
        let Some((source, action)) = step else {
            return self.conditions[bit as usize].holds(model, state);
        };
        let mut own = self.transitions.iter().filter(|(own, _)| *own == bit);
        own.all(|(_, allows)| allows(model, source.get(), action.get(), state))
    }

    fn representative(&self, of: &Description<'_>, state: &dyn AnyValue) -> Option<State> {
        self.space(of).representative(state.get()).map(State::new)
    }

    fn fingerprint(
        &self,
        of: &Description<'_>,
        state: &Arc<dyn AnyValue + Send + Sync>,
        hash: u64,
    ) -> Fingerprint {
        let space = self.space(of);
        let value = (&**state as &dyn AnyValue).get::<M::State>();
        if let Some(representative) = space.searched_representative(value) {
            return space.identify_representative(representative);
        }
        let fingerprint = if of.options.hashing == Hashing::default() {
            Fingerprint { low: hash, high: 0 }
        } else {
            of.options.hashing.shared_fingerprint(value)
        };
        if !of.states.compares(fingerprint) {
            return fingerprint;
        }
        let shared = Arc::<dyn Any + Send + Sync>::downcast::<M::State>(Arc::clone(state) as _);
        let shared = shared.expect("the value has just been read as this type");
        of.states.identify_hashed(fingerprint, &shared)
    }

    fn observe(&self, of: &Description<'_>, state: &dyn AnyValue) {
        of.states.observe(state.get::<M::State>());
    }

    fn compare_with_parent(
        &self,
        of: &Description<'_>,
        parent: &dyn AnyValue,
        successor: &dyn AnyValue,
    ) {
        self.space(of).compare_states(parent.get(), successor.get());
    }

    fn line_successor(&self, state: &dyn AnyValue, action: &dyn AnyValue) -> Option<(State, bool)> {
        let step = self
            .definition
            .hooks
            .as_ref()
            .map(|hooks| hooks.logged_step);
        let action = action.get::<M::Action>().clone();
        let next = step.unwrap_or(M::next_state)(self.model.get(), state.get(), action)?;
        let is_within = self.is_within(&next);
        Some((State::new(next), is_within))
    }

    fn values<'a>(
        &'a self,
        of: &'a Description<'a>,
        pool: ThreadPool,
        detail: Detail,
    ) -> Box<dyn Reloading + 'a> {
        match &self.code.frontiers {
            Some(frontiers) => (frontiers.values)(self.space(of), pool, detail),
            None => of.erased_values(pool, detail),
        }
    }

    fn memoized<'a>(
        &'a self,
        of: &'a Description<'a>,
        pool: ThreadPool,
        detail: Detail,
    ) -> Option<Memoized<'a>> {
        let space = self.space(of);
        let Tabling(learner, machine) = space.memoized()?;
        let (inspector, is_audited) = (Box::new(space), of.options.mode == Mode::Audited);
        Some(Memoized::new(
            learner, machine, inspector, &of.rows, pool, detail, is_audited,
        ))
    }

    fn actors<'a>(
        &'a self,
        of: &'a Description<'a>,
        threads: usize,
    ) -> Option<Vec<Box<dyn System + 'a>>> {
        let systems = self.definition.actors.as_ref()?;
        Some(systems(Arc::new(self.space(of)), threads))
    }

    fn lookahead<'a>(&'a self, of: &'a Description<'a>) -> Option<Expander<'a>> {
        // A layer of small values is compact already.
        if const { !needs_drop::<M::State>() && size_of::<M::State>() <= SMALL } {
            return None;
        }
        Some(match &self.code.frontiers {
            Some(frontiers) => (frontiers.lookahead)(self.space(of)),
            None => of.erased_lookahead(),
        })
    }
}

/// The statically typed model interface that the search loop calls. It does not catch panics; see [`Mode`].
struct Space<'a, M: Model> {
    model: &'a M,
    typed: &'a Typed<'a, M>,
    of: &'a Description<'a>,
}

impl<M: Model> Clone for Space<'_, M> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<M: Model> Copy for Space<'_, M> {}

impl<'a, M: Searchable> Space<'a, M> {
    /// Returns the memoized form of the model, if it has one.
    fn memoized(self) -> Option<Tabling<'a>> {
        let (typed, of) = (self.typed, self.of);
        let wanted = Wanted {
            conditions: &typed.conditions,
            classify: Box::new(move |state, action| self.kind_and_instance(state, action, None)),
        };
        let mut tabling = match (&typed.definition.memoizer, &typed.definition.hooks) {
            (Some(memoize), _) => memoize(self.model, wanted),
            (None, hooks) => (hooks.as_ref()?.tabling)(self.model, wanted),
        }?;
        let machine = &mut tabling.1;
        machine.stutter = of.options.may_stop.then(|| of.kinds.pseudo());
        machine.is_symmetric = of.is_symmetric();
        machine.is_reduced = of.options.may_reduce
            && !machine.is_symmetric
            && typed.definition.is_reducible(self.model, &typed.schema);
        for (property, claim) in of.properties.iter().zip(&of.compiled.claims) {
            if property.is_required {
                machine.ends_covering |= claim.mask() & of.compiled.invariants;
            }
        }
        // These predicates execute the steps out of a state.
        let deadlock = typed
            .schema
            .bit(NO_DEADLOCK)
            .filter(|_| typed.schema.checks_deadlock);
        for bit in typed
            .transitions
            .iter()
            .map(|(bit, _)| *bit)
            .chain(deadlock)
        {
            machine.opaque |= 1 << bit;
        }
        Some(tabling)
    }

    #[inline]
    fn is_within(self, state: &M::State) -> bool {
        is_within(self.typed.definition.boundary.as_ref(), self.model, state)
    }

    #[inline(always)]
    fn kind(self, action: &M::Action) -> u16 {
        match &self.typed.definition.hooks {
            Some(hooks) => self
                .of
                .declared_kind((hooks.kind_of)(self.model, action), action),
            None => self
                .of
                .inferred_kind(variant_index(discriminant(action)), action),
        }
    }

    /// Takes a step whose action is needed afterwards, or stutters. Sets `kind` if it ends within the boundary.
    #[inline(never)]
    fn step_by_copy(
        self,
        state: &M::State,
        action: Option<M::Action>,
        is_audited: bool,
        kind: &mut Option<u16>,
    ) -> Option<M::State> {
        let Some(action) = action else {
            *kind = Some(self.of.kinds.pseudo());
            return Some(state.clone());
        };
        let step = || self.model.next_state(state, action.clone());
        let is_within = |next: &Option<_>| next.as_ref().map(|next| self.is_within(next));
        let next = step();
        if is_audited {
            let again = step();
            // States beyond the boundary need not be equal.
            if again != next && [is_within(&again), is_within(&next)] != [Some(false); 2] {
                resume_unwind(Box::new(audit::different_successor(state, &action)));
            }
            self.of.confirm_kind(&action);
        }
        // A model need not declare a kind that is never enabled.
        if is_within(&next) == Some(true) {
            *kind = Some(self.kind(&action));
        }
        next
    }

    #[inline(always)]
    fn kind_and_instance(
        self,
        state: Option<&M::State>,
        action: &M::Action,
        position: Option<u32>,
    ) -> (u16, Option<Instance>) {
        self.classify_with(state, action, &|| {
            self.number_of_action(state, action, position)
        })
    }

    /// Returns an id that only equal actions share. A memoized action has no `position`, and its `state` may be
    /// incomplete, so no other thread can recreate it.
    fn number_of_action(
        self,
        state: Option<&M::State>,
        action: &M::Action,
        position: Option<u32>,
    ) -> u64 {
        let capture = || {
            (
                Action::listed(Rc::new(action.clone()), position.unwrap_or(0)),
                position.and(state).cloned().map(State::new),
            )
        };
        self.of.action_number(action, &capture)
    }

    /// Returns the kind and the instance of an action. `number` returns an id that only equal actions share.
    #[inline(always)]
    fn classify_with(
        self,
        state: Option<&M::State>,
        action: &M::Action,
        number: &dyn Fn() -> u64,
    ) -> (u16, Option<Instance>) {
        let kind = self.kind(action);
        if !self.of.has_liveness {
            return (kind, None);
        }
        let selected = if !self.typed.schema.selectors.is_empty() {
            self.selected(state, action, number)
        } else {
            Vec::new()
        };
        let (declared, number) = match &self.typed.definition.hooks {
            Some(hooks) if self.of.kinds.is_fair(kind) => {
                (kind, (hooks.instance_of)(self.model, action, &self.of.keys))
            }
            _ if selected.is_empty() => return (kind, None),
            _ => (UNDECLARED, 0),
        };
        let instance = Instance {
            kind: declared,
            number,
            selected,
        };
        (kind, Some(instance))
    }

    /// Returns the fairness constraints that the check's fairness closures put on an action.
    #[inline(never)]
    fn selected(
        self,
        state: Option<&M::State>,
        action: &M::Action,
        number: &dyn Fn() -> u64,
    ) -> Vec<Constraint> {
        let (definition, mut selected) = (&self.typed.definition, Vec::new());
        let mut add = |scope, number, strength| {
            selected.push(Constraint {
                scope,
                number,
                strength,
            })
        };
        if definition.strong.iter().any(|selects| selects(action)) {
            add(Scope::Action, number(), Strength::Strong);
        } else if definition.weak.iter().any(|selects| selects(action)) {
            add(Scope::Action, number(), Strength::Weak);
        }
        for (index, (strength, group)) in (0..).zip(&definition.groups) {
            group(self.model, state, action, &self.of.keys, &mut |number| {
                add(Scope::Group(index), number, *strength);
            });
        }
        selected
    }

    #[inline]
    fn representative(self, state: &M::State) -> Option<M::State> {
        let (definition, is_on) = (&self.typed.definition, self.of.options.symmetry);
        let representative = match (definition.representative, &definition.hooks) {
            (Some(representative), _) if is_on => representative(state),
            (_, Some(hooks)) if is_on || !self.typed.was_reduced => {
                (hooks.representative)(self.model, state)?
            }
            _ => return None,
        };
        Some(representative)
    }

    /// Like [`Space::representative`], but aborts a search that has both symmetry and liveness properties.
    #[inline(always)]
    fn searched_representative(self, state: &M::State) -> Option<M::State> {
        let representative = self.representative(state);
        if representative.is_some() && self.of.has_liveness {
            refuse(SYMMETRY_WITH_LIVENESS);
        }
        representative
    }

    #[inline(never)]
    fn identify_representative(self, representative: M::State) -> Fingerprint {
        let hash = self.of.options.hashing.shared_fingerprint(&representative);
        self.identify(hash, &self.hold(representative))
    }

    #[cold]
    fn transient_representative(self, representative: M::State) -> u64 {
        let hash = self.of.options.hashing.transient(&representative);
        self.identify(hash, &self.hold(representative)).low
    }

    #[inline(always)]
    fn hold(self, state: M::State) -> Held<M::State> {
        Held::new(state, &self.of.states)
    }

    /// Returns the fingerprint of a state with this raw hash.
    #[inline(always)]
    fn identify(self, hash: Fingerprint, state: &Held<M::State>) -> Fingerprint {
        match state {
            Held::Owned(state) => self.of.states.identify_hashed(hash, &state),
            Held::Shared(state) => self.of.states.identify_hashed(hash, state),
        }
    }

    /// Detects whether a successor collides with its parent, whose fingerprint it has.
    #[inline(never)]
    fn compare_states(self, parent: &M::State, successor: &M::State) {
        // Most such steps change nothing, which is cheaper to see without the representatives.
        if !self.needs_parents() || parent == successor {
            return;
        }
        self.of.states.compare(
            self.representative(parent).as_ref().unwrap_or(parent),
            self.representative(successor).as_ref().unwrap_or(successor),
        );
    }
}

impl<M: Searchable> StateSpace for Space<'_, M> {
    type State = Held<M::State>;
    type Action = M::Action;

    fn initial(self) -> Vec<Self::State> {
        let states = self.typed.initial_typed().into_iter();
        states.map(|state| self.hold(state)).collect()
    }

    #[inline]
    fn steps(
        self,
        state: &Self::State,
        buffer: &mut Vec<M::Action>,
        mut each: impl FnMut(Listed<'_, M::Action>, Self::State),
    ) -> u64 {
        let mut cut = 0;
        buffer.clear();
        self.model.actions(state, buffer);
        // One call of `each` for both kinds of step lets the compiler inline it.
        for position in 0..buffer.len() + usize::from(self.of.options.may_stop) {
            let action = buffer.get(position);
            let next = match action {
                Some(action) => self.model.next_state(state, action.clone()),
                None => Some(M::State::clone(state)),
            };
            match next {
                Some(next) if self.is_within(&next) => {
                    each(
                        action.map(|action| (action, position as u32)),
                        self.hold(next),
                    );
                    continue;
                }
                next => cut += u64::from(next.is_some()),
            }
            // This records an inferred kind, so that reports can say that it was never taken.
            if let (Some(action), None) = (action, &self.typed.definition.hooks) {
                self.kind(action);
            }
        }
        cut
    }

    #[inline(always)]
    fn audited_steps(
        self,
        state: &Self::State,
        buffer: &mut Vec<M::Action>,
        repeats: usize,
        mut each: impl FnMut(u16, Self::State),
    ) -> u64 {
        if repeats > 1 {
            self.audit(state, repeats);
        }
        // A comparison with the expansion itself halves the cost of the usual single repeat.
        let is_audited = repeats == 1 && self.of.options.mode == Mode::Audited;
        let needs_copy = is_audited || self.typed.definition.hooks.is_some();
        self.model.actions(state, buffer);
        let steps = buffer.len() + usize::from(self.of.options.may_stop);
        let mut actions = buffer.drain(..);
        if is_audited {
            self.typed.confirm_actions(state, actions.as_slice());
        }
        let mut cut = 0;
        for _ in 0..steps {
            let mut kind = None;
            let next = match actions.next() {
                Some(action) if !needs_copy => {
                    let variant = variant_index(discriminant(&action));
                    kind = Some(self.of.inferred_kind(variant, &action));
                    self.model.next_state(state, action)
                }
                action => self.step_by_copy(state, action, is_audited, &mut kind),
            };
            let Some(next) = next else {
                continue;
            };
            match kind {
                // A step by copy has already tested the boundary.
                Some(kind) if needs_copy || self.is_within(&next) => each(kind, self.hold(next)),
                _ => cut += 1,
            }
        }
        cut
    }

    fn successor(
        self,
        state: &Self::State,
        buffer: &mut Vec<M::Action>,
        position: u32,
    ) -> Option<Self::State> {
        buffer.clear();
        self.model.actions(state, buffer);
        let action = buffer.get(position as usize)?.clone();
        self.model.next_state(state, action).map(Held::Owned)
    }

    #[inline(always)]
    fn classify(
        self,
        state: &Self::State,
        action: Listed<'_, M::Action>,
    ) -> (u16, Option<Instance>) {
        match action {
            Some((action, position)) => self.kind_and_instance(Some(state), action, Some(position)),
            None => (self.of.kinds.pseudo(), None),
        }
    }

    #[inline(always)]
    fn fingerprint(self, state: &Self::State) -> Fingerprint {
        match self.searched_representative(state) {
            Some(representative) => self.identify_representative(representative),
            None => self.identify(self.of.options.hashing.fingerprint(&**state), state),
        }
    }

    #[inline(always)]
    fn transient_fingerprint(self, state: &Self::State) -> u64 {
        // A `Checkable` may have representatives for some states, although none for its initial ones.
        if let Some(representative) = self.searched_representative(state) {
            return self.transient_representative(representative);
        }
        let hash = self.of.options.hashing.transient(&**state);
        self.identify(hash, state).low
    }

    #[inline(always)]
    fn is_unchanged(self, parent: &Self::State, successor: &Self::State) -> bool {
        **parent == **successor
    }

    #[inline(always)]
    fn observe(self, state: &Self::State) {
        self.of.states.observe(&**state);
    }

    #[inline(always)]
    fn needs_parents(self) -> bool {
        self.of.states.needs_parents()
    }

    fn compare_with_parent(self, parent: &Self::State, successor: &Self::State) {
        self.compare_states(parent, successor);
    }

    fn evaluate(self, state: &Self::State, open: u64) -> u64 {
        self.typed.evaluate_typed(state, open)
    }

    fn audit(self, state: &Self::State, repeats: usize) {
        self.of.audit_state(&**state, repeats);
    }
}

impl<M: Searchable> Configured<M> for Space<'_, M> {
    fn model(&self) -> &M {
        self.model
    }

    fn options(&self) -> &Options {
        &self.of.options
    }

    fn conditions(&self) -> &[Condition<M>] {
        &self.typed.conditions
    }

    fn boundary(&self) -> Option<&Condition<M>> {
        self.typed.definition.boundary.as_ref()
    }

    fn predicates(&self, state: &M::State, open: u64) -> u64 {
        self.typed.evaluate_typed(state, open)
    }

    fn kind_of(&self, action: &M::Action) -> u16 {
        self.kind(action)
    }

    fn instance_of(
        &self,
        action: &M::Action,
        number: &dyn Fn(&Identifier) -> u64,
    ) -> Option<Instance> {
        self.classify_with(None, action, &|| number(&self.of.keys))
            .1
    }

    fn representative_of(&self, state: &M::State) -> Option<M::State> {
        self.searched_representative(state)
    }

    fn collide(&self, one: &dyn Debug, other: &dyn Debug) {
        self.of.parts.collide(one, other);
    }

    fn tie(&self, one: &dyn Debug, other: &dyn Debug) -> ! {
        if self.of.options.is_shared {
            refuse(format_args!(
                "`Ord` finds two unequal values equal:\n  {one:?}\n  {other:?}\n{SHARED}: make `Ord` compare all that `==` does"
            ));
        }
        self.of.has_tied_actions.store(true, Ordering::Relaxed);
        resume_unwind(Box::new(Restart))
    }
}

impl<M: Searchable> Inspector for Space<'_, M> {
    fn is_within_boundary(&self, state: &dyn Any) -> bool {
        self.is_within(decoded(state))
    }

    fn predicates(&self, state: &dyn Any, open: u64) -> u64 {
        self.typed.evaluate_typed(decoded(state), open)
    }

    fn representative_fingerprint(&self, state: &dyn Any) -> Fingerprint {
        let state = decoded::<M::State>(state);
        let representative = self.searched_representative(state);
        let representative = representative.unwrap_or_else(|| state.clone());
        self.of.states.observe(&representative);
        self.identify_representative(representative)
    }

    fn needs_parent_representatives(&self) -> bool {
        self.needs_parents()
    }

    fn compare_representatives(&self, parent: &dyn Any, successor: &dyn Any) {
        self.compare_states(decoded(parent), decoded(successor));
    }
}

fn decoded<S: 'static>(state: &dyn Any) -> &S {
    let state = state.downcast_ref();
    state.expect("a decoder returns the states of its model")
}
