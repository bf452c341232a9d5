//! Action kinds: declared by the model, or inferred from the variants of its action type.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::hash::{Hash as _, Hasher};
use std::mem::Discriminant;
use std::sync::atomic::{AtomicBool, Ordering};

use super::declared::Declared;
use super::{Action, Description, DynModel, PropertyInfo};
use crate::invalid::refuse;
use crate::notes::UNNAMED;

/// The action kinds of a model, by index.
pub struct Kinds {
    pub declared: Vec<&'static str>,
    /// For each declared kind, whether a liveness property assumes fairness for it.
    fair: Vec<bool>,
    /// For each possible inferred action kind, whether its name is recorded yet. Empty if the model declares its kinds.
    named: Vec<AtomicBool>,
}

impl Kinds {
    pub(super) fn new(model: &dyn DynModel, properties: &[PropertyInfo]) -> Self {
        let (is_strict, model) = (model.schema().is_strict, model.declared());
        let (mut declared, mut fair) = (model.map_or_else(Vec::new, Declared::kinds), Vec::new());
        for property in properties {
            let fairness = property.fairness.unwrap_or_default();
            for name in fairness.weak.iter().chain(fairness.strong) {
                fair.extend(property.kind.is_liveness().then_some(name));
                // A non-strict check tolerates an undeclared kind, which must not lose its fairness.
                if !is_strict && !declared.contains(name) {
                    declared.push(name);
                }
            }
        }
        let fair = declared.iter().map(|kind| fair.contains(&kind)).collect();
        let inferred = (0..=u8::MAX).filter(|_| model.is_none());
        Kinds {
            declared,
            fair,
            named: inferred.map(|_| AtomicBool::new(false)).collect(),
        }
    }

    /// Returns the index of the pseudo-kind for stuttering steps and undeclared actions. It comes last, and reports
    /// omit it.
    #[inline]
    pub(crate) fn pseudo(&self) -> u16 {
        (self.declared.len() + self.named.len()) as u16
    }

    /// Returns the index of a declared kind.
    #[inline]
    pub fn position(&self, name: &str) -> Option<u16> {
        let kinds = || self.declared.iter();
        // Most models name a kind by one literal, so comparing addresses suffices.
        let kind = kinds().position(|kind| std::ptr::eq(*kind, name));
        let kind = kind.or_else(|| kinds().position(|kind| *kind == name));
        kind.map(|kind| kind as u16)
    }

    #[inline]
    pub(crate) fn is_fair(&self, kind: u16) -> bool {
        self.fair.get(usize::from(kind)) == Some(&true)
    }
}

impl Description<'_> {
    #[inline]
    pub(super) fn declared_kind(&self, name: &str, action: &dyn Debug) -> u16 {
        match self.kinds.position(name) {
            Some(kind) => kind,
            None if !self.schema().is_strict => self.kinds.pseudo(),
            None => refuse(format_args!(
                "{action:?} is of kind {name}, which is not declared"
            )),
        }
    }

    /// Returns the kind of an action that may be disabled. A model need not declare a kind that is never enabled.
    pub fn listed_kind(&self, action: &Action) -> u16 {
        let Some((model, value)) = self.model.declared().zip(action.value()) else {
            return self.kind(action);
        };
        let kind = self.kinds.position(model.kind_of(value));
        kind.unwrap_or(self.kinds.pseudo())
    }

    #[inline]
    pub(super) fn inferred_kind(&self, variant: u8, action: &dyn Debug) -> u16 {
        if !self.kinds.named[usize::from(variant)].load(Ordering::Relaxed) {
            self.name_kind(variant.into(), action);
        }
        variant.into()
    }

    /// Names an inferred kind after the type or variant name that starts the action's `Debug` text.
    pub(super) fn name_kind(&self, kind: u16, action: &dyn Debug) {
        let Some(named) = self.kinds.named.get(usize::from(kind)) else {
            return;
        };
        let text = format!("{action:?}");
        let word = text
            .split(|c: char| !c.is_alphanumeric() && c != '_')
            .next();
        let name = word.filter(|word| word.starts_with(char::is_alphabetic));
        self.notes.lock().name_kind(kind, name.unwrap_or(UNNAMED));
        named.store(true, Ordering::Relaxed);
    }

    /// Returns the number of transitions per action kind name, given the `counts` per kind index.
    pub fn coverage(&self, counts: &[u64]) -> BTreeMap<String, u64> {
        let names = self.kinds.declared.iter().map(|kind| (*kind).to_owned());
        let mut coverage: BTreeMap<_, _> = names.zip(counts.iter().copied()).collect();
        for (kind, name) in &self.notes.lock().kinds {
            *coverage.entry(name.clone()).or_default() += counts[usize::from(*kind)];
        }
        if let Some(model) = self.model.declared() {
            coverage.retain(|kind, count| *count > 0 || !model.is_optional(kind));
        }
        coverage
    }
}

/// Folds an enum discriminant into a byte, so that all threads and processes assign the same index to an action kind.
#[inline]
pub(super) fn variant_index<A>(discriminant: Discriminant<A>) -> u8 {
    struct Sum(u8);

    impl Hasher for Sum {
        #[inline]
        fn write(&mut self, bytes: &[u8]) {
            self.0 = bytes.iter().copied().fold(self.0, u8::wrapping_add);
        }

        fn finish(&self) -> u64 {
            self.0.into()
        }
    }

    let mut sum = Sum(0);
    discriminant.hash(&mut sum);
    sum.0
}
