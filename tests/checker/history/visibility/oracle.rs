//! The definitions of the manual, decided by trying every outcome, arbitration order and view.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{Level, Model, Operation, Outcome};

/// A set of operations, as a bit for each index.
type View = u32;

fn members(view: View) -> impl Iterator<Item = usize> + Clone {
    (0..View::BITS - view.leading_zeros())
        .filter(move |bit| view >> bit & 1 == 1)
        .map(|bit| bit as usize)
}

fn is_subset(inner: View, outer: View) -> bool {
    inner & !outer == 0
}

fn is_update(operation: &Operation) -> bool {
    !matches!(&*operation.function, "read" | "contains")
}

fn is_read(operation: &Operation) -> bool {
    matches!(&*operation.function, "read" | "contains" | "cas")
}

fn is_certain(operation: &Operation) -> bool {
    operation.outcome == Outcome::Ok
        && !(operation.function == "remove" && operation.result == false)
}

fn start(operation: &Operation) -> u64 {
    operation.invoked.position
}

fn end(operation: &Operation) -> u64 {
    operation.completed.as_ref().unwrap().position
}

/// Returns whether a read of a set found an element, or `None` if it does not tell.
fn finds(read: &Operation, element: &Value) -> Option<bool> {
    match &*read.function {
        "read" => Some(read.result.as_array().unwrap().contains(element)),
        _ => read.result.as_bool().filter(|_| read.argument == *element),
    }
}

/// Returns whether the operation with this index is a final read.
fn is_final(operations: &[Operation], index: usize) -> bool {
    let read = &operations[index];
    let updates = || operations.iter().filter(|other| is_update(other));
    let mut effective = updates().filter(|update| update.outcome != Outcome::Fail);
    if is_update(read) || read.outcome != Outcome::Ok {
        return false;
    }
    if operations.iter().any(|other| other.is_final) {
        let overlaps =
            |update: &Operation| start(update) <= end(read) && start(read) <= end(update);
        return read.is_final
            && !effective.any(|update| update.key == read.key && overlaps(update));
    }
    let is_superseded = operations.iter().enumerate().any(|(later, other)| {
        let covers = other.function == "read"
            || other.function == read.function && other.argument == read.argument;
        let is_later = (end(other), start(other), later) > (end(read), start(read), index);
        other.process == read.process && other.key == read.key && covers && is_later
    });
    !is_superseded
        && effective.all(|update| end(update) < start(read))
        && updates().all(|update| update.key != read.key || start(update) <= end(read))
}

struct Oracle<'a> {
    model: Model,
    level: Level,
    initial: &'a Value,
    /// The operations that have an effect or a result, in the order of invocation.
    operations: Vec<&'a Operation>,
    finals: View,
    /// The operations that precede each one in its session.
    sessions: Vec<View>,
    /// The elements that occur in the history of a set.
    elements: Vec<Value>,
}

/// Returns whether some execution explains a history.
pub(super) fn allows(
    model: Model,
    level: Level,
    initial: &Value,
    operations: &[Operation],
) -> bool {
    let mut indices = Vec::from_iter(0..operations.len());
    indices.retain(|index| match &operations[*index] {
        operation if operation.outcome == Outcome::Info => is_update(operation),
        operation => {
            operation.outcome == Outcome::Ok
                && !(operation.function == "cas" && operation.result == false)
        }
    });
    indices.sort_by_key(|index| (start(&operations[*index]), end(&operations[*index])));
    let finals = (0..indices.len()).filter(|at| is_final(operations, indices[*at]));
    let mut oracle = Oracle {
        model,
        level,
        initial,
        operations: indices.iter().map(|index| &operations[*index]).collect(),
        finals: finals.map(|at| 1 << at).sum(),
        sessions: Vec::new(),
        elements: (0..10)
            .filter(|_| model == Model::Set)
            .map(Value::from)
            .collect(),
    };
    oracle.order_sessions();
    let optional = oracle.select(|operation| !is_certain(operation));
    let is_marked = operations.iter().any(|operation| operation.is_final);
    let all = oracle.select(|_| true);
    oracle.final_reads_agree(is_marked)
        && (0..=optional)
            .filter(|lost| is_subset(*lost, optional))
            .any(|lost| {
                let effective = all & !lost;
                oracle.try_orders(
                    effective,
                    &mut Vec::new(),
                    effective & oracle.select(is_update),
                )
            })
}

impl Oracle<'_> {
    fn select(&self, predicate: impl Fn(&Operation) -> bool) -> View {
        let indices = 0..self.operations.len();
        indices
            .filter(|index| predicate(self.operations[*index]))
            .map(|index| 1 << index)
            .sum()
    }

    fn order_sessions(&mut self) {
        let is_causal = self.level == Level::Causal;
        let mut chain: View = 0;
        for (index, operation) in self.operations.iter().enumerate() {
            let own = chain
                & self.select(|other| {
                    other.process == operation.process && (is_causal || other.key == operation.key)
                });
            let earlier = own & self.select(|other| end(other) <= start(operation));
            self.sessions.push(earlier);
            chain |= View::from(earlier == own && is_certain(operation)) << index;
        }
    }

    fn final_reads_agree(&self, is_marked: bool) -> bool {
        let pairs = members(self.finals)
            .flat_map(|one| members(self.finals).map(move |other| (one, other)));
        pairs
            .map(|(one, other)| (self.operations[one], self.operations[other]))
            .all(|(one, other)| {
                let updates = |predicate: &dyn Fn(&Operation) -> bool| {
                    self.select(|update| {
                        is_update(update) && update.key == one.key && predicate(update)
                    })
                };
                if one.key != other.key
                    || updates(&|update| {
                        (start(update) < start(one)) != (start(update) < start(other))
                    }) != 0
                {
                    return true;
                }
                if self.model != Model::Set {
                    return one.result == other.result
                        || !is_marked && updates(&|update| !is_certain(update)) != 0;
                }
                self.elements.iter().all(|element| {
                    let results = finds(one, element).zip(finds(other, element));
                    results.is_none_or(|(one, other)| one == other)
                        || !is_marked
                            && updates(&|update| !is_certain(update) && update.argument == *element)
                                != 0
                })
            })
    }

    /// Tries each arbitration order that continues `order` with the updates in `rest`.
    fn try_orders(&self, effective: View, order: &mut Vec<usize>, rest: View) -> bool {
        if rest != 0 && self.model != Model::Set {
            return members(rest).any(|update| {
                order.push(update);
                let is_allowed = self.try_orders(effective, order, rest & !(1 << update));
                order.pop();
                is_allowed
            });
        }
        let updates = effective & self.select(is_update);
        let mut domains = Vec::new();
        for index in members(effective) {
            let views = (0..=updates).filter(|view| is_subset(*view, updates));
            let views = Vec::from_iter(views.filter(|view| self.is_legal(index, *view, order)));
            if views.is_empty() {
                return false;
            }
            domains.push((index, views));
        }
        self.try_views(&mut vec![None; self.operations.len()], domains)
    }

    /// Tries each of the remaining views of the operations in `domains`.
    fn try_views(&self, views: &mut [Option<View>], mut domains: Vec<(usize, Vec<View>)>) -> bool {
        // The result of a set depends on the views of its updates.
        let is_late = |index: usize| self.model == Model::Set && is_read(self.operations[index]);
        domains.sort_by_key(|(index, domain)| Reverse((is_late(*index), domain.len())));
        let Some((index, domain)) = domains.pop() else {
            return true;
        };
        let is_allowed = domain.into_iter().any(|view| {
            views[index] = Some(view);
            let mut rest = domains.clone();
            for (other, domain) in &mut rest {
                domain.retain(|its| {
                    self.permits((index, view), (*other, *its))
                        && self.permits((*other, *its), (index, view))
                });
            }
            self.sets_are_explained(views)
                && self.dependencies_have_happened(views)
                && self.is_acyclic(views)
                && self.try_views(views, rest)
        });
        views[index] = None;
        is_allowed
    }

    /// Checks the rules that concern one view.
    fn is_legal(&self, index: usize, view: View, order: &[usize]) -> bool {
        let operation = self.operations[index];
        let on_key = self.select(|other| is_update(other) && other.key == operation.key);
        let mut required = 0;
        if let Level::Causal
        | Level::Eventual {
            own_writes: true, ..
        } = self.level
        {
            required |= self.sessions[index] & self.select(is_update);
        }
        if self.finals >> index & 1 == 1 {
            required |=
                on_key & self.select(|update| is_certain(update) && end(update) < start(operation));
        }
        let later: View = order
            .iter()
            .skip_while(|update| **update != index)
            .map(|update| 1 << update)
            .sum();
        // Eventual consistency concerns one key, and gives a plain update no view beyond its session.
        let relevant = match self.level {
            Level::Causal => View::MAX,
            _ if is_read(operation) => on_key,
            _ => required,
        };
        if !is_subset(required, view)
            || !is_subset(view, relevant)
            || view & (later | 1 << index) != 0
        {
            return false;
        }
        if !is_read(operation) {
            return true;
        }
        if self.model == Model::Set {
            // A quick test that spares the search: a result needs an add, unless the element is initial.
            let has = |function: &str, element: &Value| {
                let is_match =
                    |update: &Operation| update.function == function && update.argument == *element;
                view & on_key & self.select(is_match) != 0
            };
            return self
                .elements
                .iter()
                .all(|element| match finds(operation, element) {
                    Some(true) => has("add", element) || self.initial[0] == *element,
                    Some(false) => !has("add", element) || has("remove", element),
                    None => true,
                });
        }
        let mut value = self.initial.clone();
        for update in order
            .iter()
            .filter(|update| (view & on_key) >> **update & 1 == 1)
        {
            let argument = &self.operations[*update].argument;
            value = match &*self.operations[*update].function {
                "append" => json!(
                    value.as_str().unwrap_or_default().to_owned() + argument.as_str().unwrap()
                ),
                "cas" => argument[1].clone(),
                _ => argument.clone(),
            };
        }
        value
            == *if is_update(operation) {
                &operation.argument[0]
            } else {
                &operation.result
            }
    }

    /// Checks the rules by which the view of one operation bounds that of a later one.
    fn permits(&self, (earlier, seen): (usize, View), (later, view): (usize, View)) -> bool {
        let in_session = self.sessions[later] >> earlier & 1 == 1;
        let inherits = match self.level {
            Level::Causal => in_session || view >> earlier & 1 == 1,
            Level::Eventual { monotonic, .. } => {
                monotonic
                    && in_session
                    && is_read(self.operations[earlier])
                    && is_read(self.operations[later])
            }
        };
        !inherits || is_subset(seen, view)
    }

    /// Checks that each result depends only on updates that were invoked in time, and that later final reads see those.
    fn dependencies_have_happened(&self, views: &[Option<View>]) -> bool {
        members(self.select(is_certain)).all(|index| {
            let operation = self.operations[index];
            let mut dependencies = views[index].unwrap_or(0);
            for _ in views {
                dependencies |= members(dependencies)
                    .filter_map(|update| views[update])
                    .fold(0, |all, view| all | view);
            }
            members(dependencies).all(|update| start(self.operations[update]) <= end(operation))
                && members(self.finals).all(|at| {
                    let read = self.operations[at];
                    let on_key = dependencies & self.select(|update| update.key == read.key);
                    end(operation) >= start(read)
                        || views[at].is_none_or(|view| is_subset(on_key, view))
                })
        })
    }

    /// Checks that no operation depends on itself through sessions and views, as is possible with equal times.
    fn is_acyclic(&self, views: &[Option<View>]) -> bool {
        let causes = |index: usize| views[index].map_or(0, |view| view | self.sessions[index]);
        let mut rest = self.select(|_| true);
        while let Some(first) = members(rest).find(|index| causes(*index) & rest == 0) {
            rest &= !(1 << first);
        }
        rest == 0 || self.level == Level::EVENTUAL[0]
    }

    /// Checks the results of the reads whose view is chosen, as are those of the updates in it.
    fn sets_are_explained(&self, views: &[Option<View>]) -> bool {
        let view = |index: usize| views[index].unwrap_or(0);
        let chosen = members(self.select(|_| true)).filter(|index| views[*index].is_some());
        let chosen: View = chosen.map(|index| 1 << index).sum();
        let reads =
            members(chosen & self.select(is_read)).filter(|at| is_subset(view(*at), chosen));
        let reads: View = reads.map(|index| 1 << index).sum();
        self.elements.iter().all(|element| {
            let is_initial = self
                .initial
                .as_array()
                .is_some_and(|initial| initial.contains(element));
            members(reads).all(|index| {
                let read = self.operations[index];
                let Some(is_present) = finds(read, element) else {
                    return true;
                };
                let updates = |function: &str| {
                    self.select(|update| {
                        update.function == function
                            && update.key == read.key
                            && update.argument == *element
                    })
                };
                let adds = view(index) & updates("add");
                let removes = view(index) & updates("remove");
                let is_untouched = is_initial && removes == 0;
                let add_wins = is_untouched
                    || members(adds)
                        .any(|add| members(removes).all(|remove| view(remove) >> add & 1 == 0));
                let remove_wins =
                    is_untouched || members(adds).any(|add| is_subset(removes, view(add)));
                let differences_have_causes = members(reads).all(|at| {
                    let other = self.operations[at];
                    let lacks = other.key == read.key && finds(other, element) == Some(false);
                    let is_unexplained = is_subset(adds, view(at))
                        && is_subset(view(at) & updates("remove"), removes);
                    !(is_present && lacks && is_unexplained)
                });
                BTreeSet::from([add_wins, remove_wins]).contains(&is_present)
                    && differences_have_causes
            })
        })
    }
}
