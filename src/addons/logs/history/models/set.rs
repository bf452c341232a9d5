//! The sequential specification of a set that can be read as a whole or by element.

use std::cell::RefCell;

use foldhash::fast::FixedState;
use indexmap::IndexSet;
use serde_json::Value;

use crate::history::operation::shown;
use crate::history::values::{Function, elements, result, unknown_function};
use crate::history::{
    Effect, History, Limits, LogError, Model, Operation, Report, Sequential, Violation,
};

/// The maximum number of elements that are tried as the single cause of a violation.
const MAX_SUSPECTS: usize = 8;

/// The specification of a set. Its states are hash-consed binary trees with 64 elements per leaf, so a state is one id,
/// and a history of large sets needs little memory.
struct Set<'a> {
    /// All elements, the initial ones first.
    elements: IndexSet<&'a Value, FixedState>,
    initial_size: usize,
    height: u32,
    /// The interned tree nodes: a leaf's bit set, or the ids of two children. Id 0 is the empty tree of any height.
    nodes: RefCell<IndexSet<u64, FixedState>>,
}

#[derive(PartialEq, Eq, Hash)]
enum Call {
    /// An operation on one element: it requires the membership `before`, if given, and leaves the membership `after`.
    Element {
        element: usize,
        before: Option<bool>,
        after: bool,
    },
    Read(u32),
}

impl<'a> Set<'a> {
    fn new(history: &'a History, initial: &'a [Value]) -> Self {
        let mut all = IndexSet::from_iter(initial);
        let initial_size = all.len();
        for operation in history.operations() {
            match Function::of(operation) {
                Some(Function::Read) => {
                    all.extend(result(operation).and_then(elements).unwrap_or_default())
                }
                _ => all.extend([&operation.argument]),
            }
        }
        Set {
            height: all.len().div_ceil(64).next_power_of_two().ilog2(),
            elements: all,
            initial_size,
            nodes: RefCell::new(IndexSet::from_iter([0])),
        }
    }

    fn node(&self, number: u32) -> u64 {
        self.nodes.borrow()[number as usize]
    }

    fn children(&self, number: u32) -> [u32; 2] {
        let node = self.node(number);
        [node as u32, (node >> 32) as u32]
    }

    fn number(&self, node: u64) -> u32 {
        self.nodes.borrow_mut().insert_full(node).0 as u32
    }

    fn contains(&self, set: u32, element: usize) -> bool {
        let levels = (0..self.height).rev();
        let leaf = levels.fold(set, |node, level| {
            self.children(node)[(element / 64) >> level & 1]
        });
        self.node(leaf) >> (element % 64) & 1 == 1
    }

    /// Returns the id of `tree` with the membership of `elements` flipped. They must be sorted and within the tree's
    /// range.
    fn toggle(&self, tree: u32, height: u32, elements: &[usize]) -> u32 {
        if elements.is_empty() {
            return tree;
        }
        let Some(level) = height.checked_sub(1) else {
            let bits = elements
                .iter()
                .fold(0, |bits, element| bits | 1 << (element % 64));
            return self.number(self.node(tree) ^ bits);
        };
        let halves = elements.split_at(elements.partition_point(|it| (it / 64) >> level & 1 == 0));
        let [low, high] = self.children(tree);
        let (low, high) = (
            self.toggle(low, level, halves.0),
            self.toggle(high, level, halves.1),
        );
        self.number(u64::from(low) | u64::from(high) << 32)
    }

    /// Returns the first element that is in only one of two sets.
    fn first_difference(&self, mut left: u32, mut right: u32) -> Option<usize> {
        let mut leaf = 0;
        for _ in 0..self.height {
            let (lefts, rights) = (self.children(left), self.children(right));
            let side = usize::from(lefts[0] == rights[0]);
            (left, right, leaf) = (lefts[side], rights[side], leaf * 2 + side);
        }
        let bits = self.node(left) ^ self.node(right);
        (bits != 0).then(|| leaf * 64 + bits.trailing_zeros() as usize)
    }

    fn index(&self, element: &Value) -> usize {
        let index = self.elements.get_index_of(element);
        index.expect("`new` numbered the elements of all operations")
    }
}

impl Sequential for Set<'_> {
    type State = u32;
    type Call = Call;

    fn name(&self) -> &str {
        Model::Set.name()
    }

    fn initial(&self) -> u32 {
        self.toggle(0, self.height, &Vec::from_iter(0..self.initial_size))
    }

    fn call(&self, operation: &Operation) -> Result<Option<Call>, String> {
        // A boolean result of an update says whether it changed the set, unless it only repeats the argument.
        let is_changed = result(operation).and_then(Value::as_bool);
        let is_changed = is_changed.filter(|_| !operation.argument.is_boolean());
        let (before, after) = match (Function::of(operation), result(operation)) {
            (Some(Function::Add), _) => (is_changed.map(|is_changed| !is_changed), true),
            (Some(Function::Delete), _) => (is_changed, false),
            (Some(Function::Contains | Function::Read), None) => return Ok(None),
            (Some(Function::Contains), Some(&Value::Bool(is_present))) => {
                (Some(is_present), is_present)
            }
            (Some(Function::Contains), Some(other)) => {
                return Err(format!("expected true or false, got {}", shown(other)));
            }
            (Some(Function::Read), Some(value)) => {
                let read = elements(value)
                    .ok_or_else(|| format!("expected a set or an array, got {}", shown(value)))?;
                let mut read: Vec<_> = read.iter().map(|element| self.index(element)).collect();
                read.sort_unstable();
                return Ok(Some(Call::Read(self.toggle(0, self.height, &read))));
            }
            _ => return Err(unknown_function(operation, "add, remove, contains or read")),
        };
        let element = self.index(&operation.argument);
        Ok(Some(Call::Element {
            element,
            before,
            after,
        }))
    }

    fn apply(&self, &state: &u32, call: &Call) -> Option<u32> {
        match *call {
            Call::Read(set) => (state == set).then_some(state),
            Call::Element {
                element,
                before,
                after,
            } => match self.contains(state, element) {
                is_present if before == Some(!is_present) => None,
                is_present if is_present == after => Some(state),
                _ => Some(self.toggle(state, self.height, &[element])),
            },
        }
    }

    fn effect(&self, call: &Call) -> Effect<u32> {
        match *call {
            Call::Read(set) => Effect::Read(set),
            Call::Element { before: None, .. } => Effect::Total,
            Call::Element { before, after, .. } if before == Some(after) => Effect::ReadOnly,
            Call::Element { .. } => Effect::Any,
        }
    }

    /// Returns whether `update` changes the first element that `goal` needs changed. Calls on different elements
    /// commute, so one order suffices.
    fn leads_to(&self, &state: &u32, update: &Call, goal: &Call) -> bool {
        let next = match *goal {
            Call::Read(set) => self.first_difference(state, set),
            Call::Element { element, .. } => Some(element),
        };
        matches!(*update, Call::Element { element, .. } if next == Some(element))
    }

    fn contributes(&self, update: &Call, goal: &Call) -> bool {
        let Call::Element { element, after, .. } = *update else {
            return false;
        };
        match *goal {
            Call::Read(set) => self.contains(set, element) == after,
            Call::Element {
                element: needed,
                before,
                ..
            } => element == needed && before == Some(after),
        }
    }
}

/// Checks a history of sets. If one element explains a violation, the violation shows only that element.
pub(super) fn check(history: &History, limits: &Limits) -> Result<Report, LogError> {
    let initial = history.initial_elements()?;
    let mut report = history.linearize_with(&Set::new(history, initial), limits)?;
    if let Some(violation) = &report.violation
        && let Some(narrower) = narrow(violation, initial, limits)
    {
        report.violation = Some(narrower);
    }
    Ok(report)
}

fn narrow(violation: &Violation, initial: &[Value], limits: &Limits) -> Option<Violation> {
    let culprit = &violation.operations[violation.culprit];
    let read =
        elements(&culprit.result).filter(|_| Function::of(culprit) == Some(Function::Read))?;
    let read: IndexSet<_, FixedState> = read.iter().collect();
    // The suspects: elements in which the read differs from the initial set or from an earlier update.
    let initial: IndexSet<_, FixedState> = initial.iter().collect();
    let mut suspects = &read ^ &initial;
    for update in &violation.operations {
        let is_added = match Function::of(update) {
            Some(Function::Add) => true,
            Some(Function::Delete) => false,
            _ => continue,
        };
        if is_added == read.contains(&update.argument) {
            suspects.swap_remove(&update.argument);
        } else {
            suspects.insert(&update.argument);
        }
    }
    suspects.iter().take(MAX_SUSPECTS).find_map(|&element| {
        let operations = violation.operations.iter();
        let history: History = operations.filter_map(|it| project(it, element)).collect();
        let initial = Vec::from_iter(initial.contains(element).then(|| element.clone()));
        let mut narrower = history
            .linearize_with(&Set::new(&history, &initial), limits)
            .ok()?
            .violation?;
        narrower.message += &format!(" (reads show only the element {})", shown(element));
        Some(narrower)
    })
}

/// Restricts an operation to one element of the set. Returns `None` if it does not concern that element.
fn project(operation: &Operation, element: &Value) -> Option<Operation> {
    if Function::of(operation) != Some(Function::Read) {
        return (operation.argument == *element).then(|| operation.clone());
    }
    let read = elements(&operation.result)?
        .iter()
        .find(|&it| it == element);
    let mut projected = operation.clone();
    projected.result = read.into_iter().cloned().collect();
    Some(projected)
}
