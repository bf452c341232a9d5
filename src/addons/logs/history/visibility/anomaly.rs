//! The bad patterns of a history, and their reports.

use std::collections::BTreeSet;

use indexmap::IndexSet;
use serde_json::Value;

use super::Level;
use super::execution::{Execution, INITIAL, Id};
use super::graph::Edge;
use super::views::Views;
use crate::history::operation::shown;
use crate::history::{Link, Relation, Violation};

/// The reason why a read cannot be explained. The first five have the names that Bouajjani et al. gave them.
#[derive(Clone, Copy)]
pub(super) enum Pattern {
    /// No update produces the result.
    ThinAirRead,
    /// The read shows the initial value, although it sees `update`.
    WriteCoInitRead { update: Id },
    /// The read shows the effect of `source`, although it sees the later `update`.
    WriteCoRead { source: Id, update: Id },
    /// The read precedes its own source.
    CyclicCo,
    /// The read orders `loser` before `winner`, and other operations order them the other way.
    CyclicCf { loser: Id, winner: Id },
    /// The only updates that produce the result, such as `update`, were invoked after the read completed.
    FutureRead { update: Id },
    /// The result has an element twice, or one append twice.
    DuplicateRead,
    /// The result differs from that of an earlier read of the session, and no further update explains the change.
    NonMonotonicRead,
    /// The result differs from that of the read `other`, and neither sees a further update that explains the difference.
    DivergentReads { other: Id },
    /// The result differs from that of the final read `other`.
    DivergentFinalReads { other: Id },
}

impl Pattern {
    fn name(self) -> &'static str {
        match self {
            Pattern::ThinAirRead => "ThinAirRead",
            Pattern::WriteCoInitRead { .. } => "WriteCOInitRead",
            Pattern::WriteCoRead { .. } => "WriteCORead",
            Pattern::CyclicCo => "CyclicCO",
            Pattern::CyclicCf { .. } => "CyclicCF",
            Pattern::FutureRead { .. } => "FutureRead",
            Pattern::DuplicateRead => "DuplicateRead",
            Pattern::NonMonotonicRead => "NonMonotonicRead",
            Pattern::DivergentReads { .. } => "DivergentReads",
            Pattern::DivergentFinalReads { .. } => "DivergentFinalReads",
        }
    }
}

pub(super) struct Anomaly {
    pattern: Pattern,
    read: Id,
    chain: Vec<Edge>,
    /// The element of a set that the anomaly concerns, and whether the read found it.
    element: Option<(Value, bool)>,
    /// The operations that rule out all other choices of sources, if there were any.
    pub(super) alternatives: Option<BTreeSet<Id>>,
}

impl Anomaly {
    pub(super) fn new(pattern: Pattern, read: Id, chain: Vec<Edge>) -> Self {
        Anomaly {
            pattern,
            read,
            chain,
            element: None,
            alternatives: None,
        }
    }

    /// Returns the anomaly of a result that no update invoked so far produces, given the `later` updates that do.
    pub(super) fn unexplained(read: Id, later: Option<Id>) -> Self {
        let pattern = later.map_or(Pattern::ThinAirRead, |update| Pattern::FutureRead {
            update,
        });
        Anomaly::new(pattern, read, Vec::new())
    }

    /// Returns the anomaly of a read that shows the effect of `source`, although it sees the later `update`.
    pub(super) fn overwritten(views: &Views<'_>, source: Id, update: Id, read: Id) -> Self {
        let path = [
            views.why_visible(source, update),
            views.why_visible(update, read),
        ];
        let mut chain = views.justify(path.concat());
        if source == INITIAL {
            return Anomaly::new(Pattern::WriteCoInitRead { update }, read, chain);
        }
        chain.push(Edge::new(source, read, Relation::ReadFrom));
        Anomaly::new(Pattern::WriteCoRead { source, update }, read, chain)
    }

    pub(super) fn about(mut self, element: &Value, is_present: bool) -> Self {
        self.element = Some((element.clone(), is_present));
        self
    }

    pub(super) fn operations(&self) -> impl Iterator<Item = Id> {
        let named = match self.pattern {
            Pattern::FutureRead { update: id }
            | Pattern::DivergentReads { other: id }
            | Pattern::DivergentFinalReads { other: id } => Some(id),
            _ => None,
        };
        let chain = self.chain.iter().flat_map(|edge| [edge.from, edge.to]);
        chain.chain([self.read]).chain(named)
    }

    /// Returns whether the anomaly relies on a read being final.
    pub(super) fn needs_final_read(&self) -> bool {
        let is_final = |edge: &Edge| edge.relation == Relation::Final;
        matches!(self.pattern, Pattern::DivergentFinalReads { .. })
            || self.chain.iter().any(is_final)
    }

    pub(super) fn violation(&self, execution: &Execution<'_>) -> Violation {
        let mut ids = self.alternatives.clone().unwrap_or_default();
        ids.extend(self.operations());
        ids.remove(&INITIAL);
        let ids = Vec::from_iter(ids);
        let index = |id| ids.partition_point(|other| *other < id);
        let link = |edge: &Edge| Link {
            from: index(edge.from),
            to: index(edge.to),
            relation: edge.relation,
        };
        let edges = self.chain.iter().filter(|edge| edge.from != INITIAL);
        let operation = |id: &Id| execution.nodes[*id].operation.clone();
        Violation {
            message: self.message(execution),
            key: execution.nodes[self.read].operation.key.clone(),
            operations: ids.iter().map(operation).collect(),
            culprit: index(self.read),
            minimal: self.alternatives.is_none(),
            pattern: (execution.level == Level::Causal).then(|| self.pattern.name()),
            chain: IndexSet::<Link>::from_iter(edges.map(link))
                .into_iter()
                .collect(),
        }
    }

    fn message(&self, execution: &Execution<'_>) -> String {
        let name = |id: Id| {
            let operation = execution.nodes[id].operation;
            format!("{} of process {}", operation.call(), operation.process)
        };
        let reason = match self.pattern {
            Pattern::ThinAirRead => {
                "but no update explains that, or every such update failed".to_owned()
            }
            Pattern::FutureRead { update } => format!("but {} had not been invoked", name(update)),
            Pattern::WriteCoInitRead { update } => format!("but it must see {}", name(update)),
            Pattern::WriteCoRead { source, update } => {
                format!(
                    "but it must see {}, which follows {}",
                    name(update),
                    name(source)
                )
            }
            Pattern::CyclicCo => "but that result causally follows the read itself".to_owned(),
            Pattern::CyclicCf { loser, winner } => format!(
                "so {} takes effect before {}, but other operations order them the other way",
                name(loser),
                name(winner)
            ),
            Pattern::DuplicateRead => {
                "but one update appears more than once in that result".to_owned()
            }
            Pattern::NonMonotonicRead => {
                "but its earlier read differs, and no update explains the change".to_owned()
            }
            Pattern::DivergentReads { other } => {
                let process = &execution.nodes[other].operation.process;
                format!(
                    "but a read of process {process} disagrees, and no update explains the difference"
                )
            }
            Pattern::DivergentFinalReads { other } => {
                let process = &execution.nodes[other].operation.process;
                format!("but the final read of process {process} disagrees")
            }
        };
        let search = match self.alternatives {
            Some(_) => "no choice among the updates with equal values explains the reads; in one, ",
            None => "",
        };
        let observation = self.observation(execution);
        format!(
            "{search}{observation}, {reason}{}",
            self.guarantees(execution)
        )
    }

    fn observation(&self, execution: &Execution<'_>) -> String {
        let node = &execution.nodes[self.read];
        let process = &node.operation.process;
        match &self.element {
            Some((element, true)) => format!("process {process} read {}", shown(element)),
            Some((element, false)) => format!("process {process} did not read {}", shown(element)),
            None if node.is_update => {
                let found = shown(&node.operation.argument[0]);
                format!("a cas of process {process} found {found}")
            }
            None => format!("process {process} read {}", shown(&node.operation.result)),
        }
    }

    /// Returns the end of the message, which names the session guarantees that the chain uses.
    fn guarantees(&self, execution: &Execution<'_>) -> &'static str {
        let Level::Eventual(options) = execution.level else {
            return "";
        };
        if matches!(self.pattern, Pattern::CyclicCo) {
            return "";
        }
        let sessions = self
            .chain
            .iter()
            .filter(|edge| edge.relation == Relation::Session);
        let mut causes = sessions.map(|edge| &execution.nodes[edge.from]);
        let follows_update = causes.clone().any(|cause| cause.is_update);
        let follows_read = causes.any(|cause| cause.is_read);
        match (
            options.read_your_writes && follows_update,
            options.monotonic_reads && follows_read,
        ) {
            (true, true) => ": a violation of read-your-writes with monotonic reads",
            (true, false) => ": a violation of read-your-writes",
            (false, true) => ": a violation of monotonic reads",
            (false, false) => "",
        }
    }
}
