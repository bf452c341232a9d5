//! Fairness constraints, and the labels by which transitions refer to them.

use foldhash::fast::FixedState;
use indexmap::IndexSet;
use serde::{Deserialize, Serialize};

use super::defects::{Defect, has};
use super::edges::Row;

/// The label of a transition without a constraint.
pub(crate) const PLAIN: u32 = 0;

/// The kind of an instance whose fairness constraints all come from closures.
pub(crate) const UNDECLARED: u16 = u16::MAX;

/// The facts about an action that determine its constraints under every property.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Instance {
    /// An index into the model's declared kinds, or [`UNDECLARED`].
    pub(crate) kind: u16,
    /// The key that distinguishes the instances of a declared kind.
    pub(crate) number: u64,
    /// The constraints from closures, which apply to every property.
    pub(crate) selected: Vec<Constraint>,
}

/// A fairness constraint on a set of actions. The set is enabled, or taken, if one of its actions is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Constraint {
    pub(crate) scope: Scope,
    /// The key that distinguishes the sets of one scope.
    pub(crate) number: u64,
    pub(crate) strength: Strength,
}

/// The origin of a set of actions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Scope {
    /// The declared kind with this index.
    Kind(u16),
    /// A single action that a closure selects.
    Action,
    /// The grouping closure with this index.
    Group(u32),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum Strength {
    /// The set is taken if it stays enabled.
    Weak,
    /// The set is taken if it is enabled infinitely often.
    Strong,
}

impl Instance {
    /// Returns the constraints under a property that has this fairness for each declared kind.
    pub(crate) fn constraints(
        &self,
        by_kind: &[Option<Strength>],
    ) -> impl Iterator<Item = Constraint> {
        let strength = by_kind.get(usize::from(self.kind)).copied().flatten();
        let declared = strength.map(|strength| Constraint {
            scope: Scope::Kind(self.kind),
            number: self.number,
            strength,
        });
        self.selected.iter().copied().chain(declared)
    }
}

/// Numbers action instances in order of appearance, after [`PLAIN`].
#[derive(Default)]
pub(crate) struct Labels(IndexSet<Instance, FixedState>);

impl Labels {
    pub(crate) fn label(&mut self, instance: Option<Instance>) -> u32 {
        instance.map_or(PLAIN, |instance| self.0.insert_full(instance).0 as u32 + 1)
    }

    pub(crate) fn instance(&self, label: u32) -> Option<&Instance> {
        self.0.get_index(label.checked_sub(1)? as usize)
    }

    /// Returns the instance of each label.
    pub(crate) fn instances(&self) -> Vec<Option<Instance>> {
        let labelled = self.0.iter().cloned().map(Some);
        [None].into_iter().chain(labelled).collect()
    }

    /// Continues the numbering of a checkpoint.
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

/// The constraints of one property, numbered from zero.
pub(crate) struct Constraints {
    all: IndexSet<Constraint, FixedState>,
    by_label: Vec<Vec<u32>>,
}

impl Constraints {
    pub(crate) fn new(by_kind: &[Option<Strength>], instances: &[Option<Instance>]) -> Self {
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

    pub(crate) fn is_strong(&self, constraint: u32) -> bool {
        self.all[constraint as usize].strength == Strength::Strong
    }

    /// Returns the constraints that a transition with this label satisfies.
    pub(crate) fn of(&self, label: u32) -> impl Iterator<Item = u32> + use<'_> {
        self.by_label[label as usize].iter().copied()
    }

    /// Returns the constraints that are enabled in a state, some of them repeatedly.
    pub(crate) fn enabled(&self, row: Row<'_>) -> impl Iterator<Item = u32> {
        row.flat_map(|edge| self.of(edge.label))
    }
}
