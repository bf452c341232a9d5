//! The code that is compiled for each model: the search loop's view of it, and the erasure of its types.

use std::mem::discriminant;
use std::rc::Rc;
use std::sync::Arc;

use stateright::Model;

use super::declared::Declared;
use super::erased::{AnyValue, Schema};
use super::kinds::{debug_hash, variant_index};
use super::{
    Action, Checkable, Condition, Definition, Description, DynModel, Mode, NO_SYMMETRY, Restore,
    SYMMETRY_WITH_LIVENESS, Searchable, Settings, State, Tabling, Wanted,
};
use crate::search::disk::{Reloading, Replayed};
use crate::search::edges::{Constraint, Instance};
use crate::search::frontier::{Detail, StateSpace};
use crate::search::pool::ThreadPool;
use crate::search::visited::fingerprint;

/// A model with its definition.
pub(crate) struct Typed<'a, M: Model> {
    model: Held<'a, M>,
    definition: Definition<M>,
    schema: Schema,
    conditions: Vec<Condition<M>>,
    /// The earlier values of the bounds that `configure` changed.
    undo: Vec<(String, u64)>,
    restore: Option<Restore<M>>,
    /// Whether `configure` ever called [`Checkable::use_symmetry`], which has no inverse.
    was_reduced: bool,
}

enum Held<'a, M> {
    Owned(Arc<M>),
    Borrowed(&'a M),
}

impl<M> Held<'_, M> {
    fn get(&self) -> &M {
        match self {
            Held::Owned(model) => model,
            Held::Borrowed(model) => model,
        }
    }

    fn get_mut(&mut self) -> Option<&mut M> {
        match self {
            Held::Owned(model) => Arc::get_mut(model),
            Held::Borrowed(_) => None,
        }
    }
}

impl<'a, M: Searchable> Typed<'a, M> {
    pub(crate) fn owned(model: M, definition: Definition<M>) -> Arc<dyn DynModel + 'a> {
        Self::erase(Held::Owned(Arc::new(model)), definition)
    }

    pub(crate) fn borrowed(model: &'a M) -> Arc<dyn DynModel + 'a>
    where
        M: Checkable,
    {
        Self::erase(Held::Borrowed(model), Definition::declared())
    }

    fn erase(model: Held<'a, M>, definition: Definition<M>) -> Arc<dyn DynModel + 'a> {
        let hooks = definition.hooks.as_ref();
        let mut typed = Typed {
            restore: hooks.and_then(|hooks| (hooks.snapshot_bounds)(model.get())),
            model,
            definition,
            schema: Schema::default(),
            conditions: Vec::new(),
            undo: Vec::new(),
            was_reduced: false,
        };
        typed.resolve();
        Arc::new(typed)
    }

    /// Reads the properties and bounds, which may depend on parameters.
    fn resolve(&mut self) {
        (self.schema, self.conditions) = self.definition.resolve(self.model.get());
        for parameter in &self.definition.parameters {
            let value = self.model.get_mut().map(&parameter.get);
            self.schema
                .bounds
                .insert(parameter.name.to_owned(), value.into());
        }
    }

    fn space<'s>(&'s self, of: &'s Description<'s>) -> Space<'s, M> {
        Space {
            model: self.model.get(),
            typed: self,
            of,
        }
    }

    fn evaluate_typed(&self, state: &M::State, open: u64) -> u64 {
        let (model, mut bits) = (self.model.get(), 0);
        for (bit, condition) in self.conditions.iter().enumerate() {
            if open >> bit & 1 == 1 {
                bits |= u64::from(condition.holds(model, state)) << bit;
            }
        }
        bits
    }
}

impl<M: Searchable> DynModel for Typed<'_, M> {
    fn schema(&self) -> &Schema {
        &self.schema
    }

    fn declared(&self) -> Option<&dyn Declared> {
        Some((self.definition.hooks.as_ref()?.declared)(self.model.get()))
    }

    fn configure(&mut self, settings: &Settings) -> Result<(), String> {
        const OWNED: &str = "the registry owns its models";
        let model = self.model.get_mut().expect(OWNED);
        while let Some((name, earlier)) = self.undo.pop() {
            // A cluster without calls refuses to get them back; its snapshot restores them.
            let _ = self.definition.set_bound(model, &name, earlier);
        }
        self.restore.iter().for_each(|restore| restore(model));
        self.resolve();

        let (model, mut result) = (self.model.get_mut().expect(OWNED), Ok(()));
        for (name, to) in &settings.bounds {
            result = self.definition.set_bound(model, name, *to);
            let earlier = self.schema.bounds.get(name).and_then(|n| n.as_u64());
            self.undo.extend(earlier.map(|n| (name.clone(), n)));
        }
        if settings.symmetry {
            self.was_reduced = true;
            result = match (self.definition.representative, &self.definition.hooks) {
                (Some(_), _) => Ok(()),
                (None, Some(hooks)) => (hooks.use_symmetry)(model),
                (None, None) => Err(format!("{NO_SYMMETRY}; see `Check::representative`")),
            };
        }
        self.resolve();
        result
    }

    fn initial(&self) -> Vec<State> {
        initial(self.model.get())
            .into_iter()
            .map(State::new)
            .collect()
    }

    fn actions(&self, state: &dyn AnyValue) -> Vec<Action> {
        let mut actions = Vec::new();
        self.model.get().actions(state.get(), &mut actions);
        let erase = |(position, action)| Action::Listed(Rc::new(action), position);
        (0..).zip(actions).map(erase).collect()
    }

    fn successor(&self, state: &dyn AnyValue, action: &dyn AnyValue) -> Option<State> {
        let model = self.model.get();
        let next = model.next_state(state.get(), action.get::<M::Action>().clone())?;
        Some(match model.within_boundary(&next) {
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

    fn instance(&self, of: &Description<'_>, kind: u16, action: &dyn AnyValue) -> Option<Instance> {
        self.space(of).instance(kind, action.get())
    }

    fn representative(&self, of: &Description<'_>, state: &dyn AnyValue) -> Option<u64> {
        self.space(of).representative(state.get())
    }

    fn format_action(&self, action: &dyn AnyValue) -> String {
        self.model.get().format_action(action.get())
    }

    fn label(&self, state: &dyn AnyValue) -> Option<String> {
        match &self.definition.label {
            Some(label) => Some(label(self.model.get(), state.get())),
            None => self.declared()?.label(state),
        }
    }

    fn frontier<'a>(
        &'a self,
        of: &'a Description<'a>,
        pool: ThreadPool,
        detail: Detail,
    ) -> Box<dyn Reloading + 'a> {
        Box::new(Replayed::new(self.space(of), pool, detail))
    }

    fn memoized<'a>(&'a self, of: &'a Description<'a>) -> Option<Tabling<'a>> {
        // A representative needs the whole state.
        if of.options.symmetry && self.definition.representative.is_some() {
            return None;
        }
        let space = self.space(of);
        let wanted = Wanted {
            conditions: &self.conditions,
            classify: Box::new(move |action| space.classify(Some(action))),
        };
        (self.definition.hooks.as_ref()?.tabling)(space.model, wanted)
    }

    #[cfg(all(feature = "baseline", not(debug_assertions)))]
    fn baseline(&self, threads: usize) -> super::baseline::Peer {
        let Held::Owned(model) = &self.model else {
            unreachable!("the registry owns its models");
        };
        super::baseline::Baseline::of(Arc::clone(model), &self.definition).bfs(threads)
    }
}

/// The model as the search loop sees it. It does not catch panics; see [`Mode`].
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

impl<M: Searchable> Space<'_, M> {
    #[inline]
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

    fn instance(self, kind: u16, action: &M::Action) -> Option<Instance> {
        let definition = &self.typed.definition;
        let selected = if definition.strong.iter().any(|selects| selects(action)) {
            Constraint::Strong
        } else if definition.weak.iter().any(|selects| selects(action)) {
            Constraint::Weak
        } else {
            Constraint::None
        };
        let (kind, number) = match &definition.hooks {
            Some(hooks) if self.of.kinds.is_fair(kind) => {
                (kind, (hooks.instance_of)(self.model, action))
            }
            _ if selected == Constraint::None => return None,
            // Actions need not be `Hash`, so their text alone tells them apart.
            _ => (u16::MAX, debug_hash(action)),
        };
        Some(Instance {
            kind,
            number,
            selected,
        })
    }

    #[inline]
    fn representative(self, state: &M::State) -> Option<u64> {
        let (definition, is_on) = (&self.typed.definition, self.of.options.symmetry);
        let representative = match (definition.representative, &definition.hooks) {
            (Some(representative), _) if is_on => representative(state),
            (_, Some(hooks)) if is_on || !self.typed.was_reduced => {
                (hooks.representative)(self.model, state)?
            }
            _ => return None,
        };
        assert!(!self.of.has_liveness, "{SYMMETRY_WITH_LIVENESS}");
        Some(fingerprint(&representative))
    }
}

impl<M: Searchable> StateSpace for Space<'_, M> {
    type State = M::State;
    type Action = M::Action;

    fn initial(self) -> Vec<M::State> {
        initial(self.model)
    }

    #[inline]
    fn steps(
        self,
        state: &M::State,
        buffer: &mut Vec<M::Action>,
        mut each: impl FnMut(Option<&M::Action>, M::State),
    ) {
        buffer.clear();
        self.model.actions(state, buffer);
        // One call of `each` for both kinds of step lets the compiler inline it.
        for position in 0..buffer.len() + usize::from(self.of.options.may_stop) {
            let action = buffer.get(position);
            let next = match action {
                Some(action) => self.model.next_state(state, action.clone()),
                None => Some(state.clone()),
            };
            match next {
                Some(next) if self.model.within_boundary(&next) => each(action, next),
                Some(_) => self.of.note_cut(),
                None => {}
            }
        }
    }

    #[inline(always)]
    fn classify(self, action: Option<&M::Action>) -> (u16, Option<Instance>) {
        let Some(action) = action else {
            return (self.of.kinds.pseudo(), None);
        };
        let kind = self.kind(action);
        match self.of.has_liveness {
            true => (kind, self.instance(kind, action)),
            false => (kind, None),
        }
    }

    #[inline(always)]
    fn fingerprint(self, state: &M::State) -> u64 {
        self.representative(state)
            .unwrap_or_else(|| fingerprint(state))
    }

    fn evaluate(self, state: &M::State, open: u64) -> u64 {
        self.typed.evaluate_typed(state, open)
    }

    fn audit(self, state: &M::State, repeats: usize) {
        if self.of.options.mode == Mode::Audited {
            self.of.audit_state(state, repeats);
        }
    }
}

/// Returns the initial states within the boundary.
fn initial<M: Model>(model: &M) -> Vec<M::State> {
    let mut states = model.init_states();
    states.retain(|state| model.within_boundary(state));
    states
}
