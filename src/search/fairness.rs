//! Fairness constraints, and the labels by which transitions refer to them.

use foldhash::fast::FixedState;
use indexmap::IndexSet;
use serde::{Deserialize, Serialize};

use super::defects::{Defect, has};
use super::edges::Row;

/// The label of a transition to which no fairness constraint applies.
pub(crate) const PLAIN: u32 = 0;

/// The action kind of an [`Instance`] that has no declared kind, so its fairness constraints all come from closures.
pub(crate) const UNDECLARED: u16 = u16::MAX;

/// An action instance: the data about an action that determines its fairness constraints under every property.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Instance {
    /// An index into the model's declared kinds, or [`UNDECLARED`].
    pub(crate) kind: u16,
    /// The key that distinguishes actions of one declared kind, each of which is treated fairly on its own.
    pub(crate) number: u64,
    /// The fairness constraints that user closures put on the action. They apply to every property.
    pub(crate) selected: Vec<Constraint>,
}

/// A fairness constraint on a set of actions. The set is enabled, or taken, if one of its actions is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Constraint {
    pub(crate) scope: Scope,
    /// The key that distinguishes the constrained action sets within one scope.
    pub(crate) number: u64,
    pub strength: Strength,
}

/// The declaration that defines the set of actions of a fairness constraint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Scope {
    /// The actions belong to the declared action kind with this index.
    Kind(u16),
    /// The set is a single action that a user's fairness closure selects.
    Action,
    /// The actions are grouped by the user's fairness closure with this index.
    Group(u32),
}

/// The strength of a fairness constraint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Strength {
    /// Weak fairness: an action of the set is eventually taken if the set stays enabled.
    Weak,
    /// Strong fairness: an action of the set is eventually taken if the set is enabled infinitely often.
    Strong,
}

impl Instance {
    /// Returns the action's fairness constraints under a property that assumes the fairness `by_kind` for each kind.
    pub fn constraints(&self, by_kind: &[Option<Strength>]) -> impl Iterator<Item = Constraint> {
        let strength = by_kind.get(usize::from(self.kind)).copied().flatten();
        let declared = strength.map(|strength| Constraint {
            scope: Scope::Kind(self.kind),
            number: self.number,
            strength,
        });
        self.selected.iter().copied().chain(declared)
    }
}

/// An interner that gives each action instance a fairness label, numbered in order of appearance after [`PLAIN`].
#[derive(Default)]
pub struct Labels(IndexSet<Instance, FixedState>);

impl Labels {
    /// Returns the label of an action instance, and interns the instance if it is new.
    pub fn label(&mut self, instance: Option<Instance>) -> u32 {
        instance.map_or(PLAIN, |instance| self.0.insert_full(instance).0 as u32 + 1)
    }

    pub(crate) fn instance(&self, label: u32) -> Option<&Instance> {
        self.0.get_index(label.checked_sub(1)? as usize)
    }

    /// Returns the action instance of each fairness label, indexed by label.
    pub(crate) fn instances(&self) -> Vec<Option<Instance>> {
        let labelled = self.0.iter().cloned().map(Some);
        [None].into_iter().chain(labelled).collect()
    }

    /// Restores the fairness labels that a checkpoint assigned.
    pub(crate) fn recall(&mut self, instances: &[Option<Instance>]) {
        self.0.extend(instances.iter().flatten().cloned());
    }

    /// Converts `labels` from the numbering of `other` to this one.
    pub(crate) fn adopt(&mut self, other: &Labels, labels: &mut [u32]) {
        let instances = other.instances().into_iter();
        let own: Vec<_> = instances.map(|instance| self.label(instance)).collect();
        for label in labels {
            *label = own[*label as usize];
        }
    }
}

/// The fairness constraints of one liveness property, numbered from zero.
pub struct Constraints {
    all: IndexSet<Constraint, FixedState>,
    by_label: Vec<Vec<u32>>,
}

impl Constraints {
    /// Computes the constraints of each label, for a property that assumes the fairness `by_kind`.
    pub fn new(by_kind: &[Option<Strength>], instances: &[Option<Instance>]) -> Self {
        let mut all = IndexSet::default();
        let by_label = instances.iter().map(|instance| {
            let instance = instance.iter().filter(|_| !has(Defect::IgnoredFairness));
            let constraints = instance.flat_map(|instance| instance.constraints(by_kind));
            constraints.map(|it| all.insert_full(it).0 as u32).collect()
        });
        let by_label = by_label.collect();
        Constraints { all, by_label }
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// Returns whether the constraint with this index requires strong fairness.
    pub fn is_strong(&self, constraint: u32) -> bool {
        self.all[constraint as usize].strength == Strength::Strong
    }

    /// Returns the fairness constraints that a transition with this label satisfies.
    pub fn of(&self, label: u32) -> impl Iterator<Item = u32> + use<'_> {
        self.by_label[label as usize].iter().copied()
    }

    /// Returns the fairness constraints that are enabled in a state with these transitions, possibly with duplicates.
    pub fn enabled(&self, row: Row<'_>) -> impl Iterator<Item = u32> {
        row.flat_map(|edge| self.of(edge.label))
    }
}
