//! Checks the values that live replicas read: against each other, and against the specifications.

use std::collections::VecDeque;
use std::rc::Rc;

use concord_search::invalid::refuse;
use concord_search::panics::catch_panic;

use super::network::Knowledge;
use super::operation_set::OperationSet;
use super::replicas::{Payload, Replicas, Value};
use crate::crdt::spec::SpecificationInfo;

/// The number of each replica's latest readings with which a new one is compared.
const RECENT_READINGS: usize = 16;

/// A value that a replica has read.
pub(in crate::crdt) struct Reading {
    pub(super) replica: u8,
    /// The number of the step that it follows.
    pub(super) step: u32,
    pub(super) seen: OperationSet,
    /// The replica's latest causally closed set of operations, if a specification needs it.
    pub(super) visible: OperationSet,
    /// Whether the operations are causally closed, and no transaction is open.
    pub(super) is_comparable: bool,
    pub(super) value: Box<dyn Value>,
}

/// An operation with its author's readings.
pub(in crate::crdt) struct Operation {
    pub(super) index: usize,
    pub(super) op: Payload,
    pub(super) before: Rc<Reading>,
    pub(super) after: Rc<Reading>,
}

#[derive(Default)]
pub(super) struct Observer {
    /// The readings that are not yet compared. A replica in another process may not have computed them yet.
    pub(super) pending: VecDeque<Rc<Reading>>,
    /// The first reading of the execution.
    pub(super) first: Option<Rc<Reading>>,
    /// The latest comparable readings of each replica.
    recent: [VecDeque<Rc<Reading>>; 8],
    /// Every operation, if there are specifications.
    pub(super) operations: Vec<Operation>,
    /// Every reading of each replica, if a specification needs them.
    pub(super) readings: [Vec<Rc<Reading>>; 8],
}

impl Observer {
    /// Returns the latest earlier reading with the same operations, and remembers this one. Readings with equal
    /// operations have been compared with each other, so one stands for all.
    pub(super) fn counterpart(&mut self, reading: &Rc<Reading>) -> Option<Rc<Reading>> {
        if !reading.is_comparable {
            return None;
        }
        let alike = self.recent.iter().filter_map(|recent| {
            let mut latest_first = recent.iter().rev();
            latest_first.find(|other| other.seen == reading.seen)
        });
        let counterpart = alike.max_by_key(|other| other.step).cloned();
        let recent = &mut self.recent[usize::from(reading.replica)];
        // A series of duplicates must not displace the earlier sets.
        recent.pop_back_if(|last| last.seen == reading.seen);
        if recent.len() == RECENT_READINGS {
            recent.pop_front();
        }
        recent.push_back(Rc::clone(reading));
        counterpart
    }

    /// Returns whether two replicas have recently each had an operation that the other lacked. Their readings are
    /// causally closed, so these operations are concurrent.
    pub(super) fn were_concurrent(&self, replicas: [u8; 2]) -> bool {
        let [ones, others] = replicas.map(|replica| &self.recent[usize::from(replica)]);
        ones.iter().any(|one| {
            let mut others = others.iter();
            others.any(|other| !one.seen.is_subset(&other.seen) && !other.seen.is_subset(&one.seen))
        })
    }

    /// Returns why a reading violates the specification with this index, or else whether that constrains it.
    pub(super) fn evaluate(
        &self,
        replicas: &dyn Replicas,
        (index, specification): (usize, &SpecificationInfo),
        reading: &Reading,
        knowledge: &Knowledge,
        checks_gaps: bool,
    ) -> Result<bool, String> {
        if !specification.applies(knowledge.is_closed(), knowledge.is_causal, checks_gaps) {
            return Ok(false);
        }
        let operations = self.operations.iter();
        let operations = Vec::from_iter(operations.filter(|op| reading.seen.contains(op.index)));
        let mut readings = Vec::new();
        if specification.uses_reads {
            let of_authors = operations.iter().flat_map(|it| [&it.before, &it.after]);
            let all = of_authors.chain(&self.readings[usize::from(reading.replica)]);
            readings.extend(all.filter(|it| !it.seen.is_empty()).map(Rc::as_ref));
        }
        let check = || replicas.evaluate(index, &operations, &readings, &*reading.value);
        catch_panic(check).unwrap_or_else(|panic| {
            let name = specification.name;
            refuse(format_args!("the specification `{name}` panicked: {panic}"))
        })
    }
}
