//! The values that the nodes' views have shown.
//!
//! A client could have read each of them, so the final view must include the updates that explain it. That adds nothing
//! for an update that the final view must include anyway, and forgetting such values keeps the state space small.

use std::collections::BTreeMap;

use concord_checker::cluster::letter;
use concord_logs::history::{Model, Operation, Outcome};
use serde_json::Value;

use crate::json::Json;
use crate::operations::{Operations, Update, field_of};

/// The values that each node has shown since its last data loss.
///
/// For a counter, each has the sorted ids of the updates that had been called when it first appeared, because a later
/// update may have the same amount. A value of another type identifies its updates.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Sightings(BTreeMap<Sighting, Vec<u32>>);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Sighting {
    node: u8,
    /// The field of the view, if calls have keys.
    field: Option<String>,
    /// The value, or one element of a set.
    value: Json,
}

/// A history in which the sightings are reads.
pub(crate) struct ShownHistory {
    /// The calls of the clients.
    pub(crate) calls: Vec<Operation>,
    /// One read for each sighting, by a process whose name describes it.
    pub(crate) reads: Vec<Operation>,
    /// A position after all of these.
    pub(crate) end: u64,
}

impl Sightings {
    /// Records the values that a node's view has after a step, and did not have before it.
    pub(crate) fn record(
        &mut self,
        model: Model,
        operations: &Operations,
        node: u8,
        before: Option<&Json>,
        after: Option<&Json>,
    ) {
        let Some(after) = after.filter(|after| before != Some(after)) else {
            return;
        };
        let has_keys = operations.has_keys();
        let old = before.map_or_else(Vec::new, |view| parts(model, has_keys, view));
        let old = foldhash::HashSet::from_iter(old);
        for (field, value) in parts(model, has_keys, after) {
            if old.contains(&(field, value)) {
                continue;
            }
            let sighting = Sighting {
                node,
                field: field.map(str::to_owned),
                value: Json::new(value.clone()).unmarked(),
            };
            self.0.entry(sighting).or_insert_with(|| match model {
                Model::Counter => operations.update_ids(),
                _ => Vec::new(),
            });
        }
    }

    /// Forgets the values of a node that has lost its data, which may have been the only copy of their updates.
    pub(crate) fn forget(&mut self, node: u8) {
        self.0.retain(|sighting, _| sighting.node != node);
    }

    /// Keeps the values that may rest on an update which the final view could otherwise lack. `may_lose_data` tells
    /// whether a node can still lose its data.
    pub(crate) fn prune(
        &mut self,
        model: Model,
        operations: &Operations,
        may_lose_data: impl Fn(u8) -> bool,
    ) {
        if self.0.is_empty() {
            return;
        }
        let mut updates = operations.updates();
        // The result of these depends on other updates than themselves.
        let has_chains =
            (updates.iter()).any(|it| matches!(&*it.operation.function, "cas" | "append"));
        updates.retain(|update| match update.operation.outcome {
            Outcome::Ok => may_lose_data(update.node),
            outcome => outcome == Outcome::Info,
        });
        self.0.retain(|sighting, called| {
            updates.iter().any(
                |Update {
                     id,
                     node,
                     operation,
                 }| {
                    let may_explain = match model {
                        Model::Counter => called.binary_search(id).is_ok(),
                        _ => has_chains || operation.argument == *sighting.value,
                    };
                    // The data loss that could undo a node's own acknowledged update would end the sighting too.
                    let is_own = *node == sighting.node && operation.outcome == Outcome::Ok;
                    may_explain && !is_own && operation.key.as_ref().map(field_of) == sighting.field
                },
            )
        });
    }

    /// Returns the history with a read for each sighting, unless none constrains the final view.
    pub(crate) fn history(&self, model: Model, operations: &Operations) -> Option<ShownHistory> {
        let mut kept = self.clone();
        kept.prune(model, operations, |_| false);
        let mut sightings = Vec::from_iter(kept.0);
        if sightings.is_empty() {
            return None;
        }
        sightings.sort_by_key(|(_, called)| called.len());
        let mut updates = operations.updates();
        let keys = updates.iter().filter_map(|it| it.operation.key.clone());
        let keys = BTreeMap::from_iter(keys.map(|key| (field_of(&key), key)));
        let end = 2 * operations.len() as u64 + 2;
        let reads = sightings.iter().map(|(sighting, called)| {
            let mut read = sighting.read(model);
            read.key = sighting.field.as_ref().map(|field| keys[field].clone());
            let position = match model {
                Model::Counter => 2 * called.len() as u64,
                _ => end - 1,
            };
            read.during(position, position)
        });
        let reads = reads.collect();
        let calls = if model == Model::Counter {
            // The record of the calls does not order adjacent invocations, but a sighting may lie between them. So the
            // updates get new positions, among which the clients' reads have no place.
            updates.sort_by_cached_key(|update| {
                sightings.partition_point(|(_, called)| called.binary_search(&update.id).is_err())
            });
            let positions = (1..).step_by(2);
            let updates = positions.zip(updates);
            Vec::from_iter(updates.map(|(at, update)| update.operation.during(at, at)))
        } else {
            operations.lasting_history().ok()?
        };
        Some(ShownHistory { calls, reads, end })
    }
}

impl Sighting {
    fn read(&self, model: Model) -> Operation {
        let mut process = format!("{} has shown {}", letter(self.node), self.value);
        if let Some(field) = &self.field {
            process += &format!(" for {}", Json::new(field.as_str()));
        }
        let value = Value::clone(&self.value);
        match model {
            Model::Set => Operation::new(process, "contains", value).ok(true),
            _ => Operation::new(process, "read", ()).ok(value),
        }
    }
}

/// Returns the values in a view that need an update, each after its field.
fn parts(model: Model, has_keys: bool, view: &Value) -> Vec<(Option<&str>, &Value)> {
    let mut parts = if has_keys {
        let fields = view.as_object().into_iter().flatten();
        Vec::from_iter(fields.map(|(field, value)| (Some(field.as_str()), value)))
    } else {
        vec![(None, view)]
    };
    match model {
        Model::Set => {
            let elements = parts.into_iter().flat_map(|(field, set)| {
                let elements = set.as_array().into_iter().flatten();
                elements.map(move |element| (field, element))
            });
            return elements.collect();
        }
        Model::Counter => parts.retain(|(_, value)| value.is_number() && **value != 0),
        _ => parts.retain(|(_, value)| !value.is_null()),
    }
    parts
}
