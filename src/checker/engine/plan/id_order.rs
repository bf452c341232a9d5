//! Repeats a decision with the nodes' fresh ids in reverse order, because real ids are random.

use concord_search::error::SearchError;
use concord_search::model::Verdict;
use concord_search::restriction::Restriction;
use concord_search::simulator::REVERSED_IDS;

use super::Models;
use super::decision::Decision;
use crate::engine::backend::Backend;
use crate::engine::findings::Findings;

impl Decision<'_> {
    /// Runs the decision. If it passes and a node has drawn a fresh id, runs it again with the other order of the ids.
    pub(super) fn run_in_both_orders(
        mut self,
        models: &mut Models<'_, '_>,
    ) -> Result<Findings, SearchError> {
        let first = self.run(models)?;
        if !self.needs_second_order(&first, models) {
            return Ok(first);
        }
        self.changes.push((REVERSED_IDS, 1));
        let second = self.run(models)?;
        if second.has_violation() || !second.run.complete {
            return Ok(second);
        }
        // The report may claim only as much as holds in both orders.
        Ok(if strength(&second) < strength(&first) {
            join(second, &first)
        } else {
            join(first, &second)
        })
    }

    fn needs_second_order(&self, first: &Findings, models: &mut Models<'_, '_>) -> bool {
        let mut restrictions = first.run.assurance.iter().flat_map(|it| &it.restrictions);
        let has_ids = restrictions.any(|it| *it == Restriction::OneIdOrder);
        let has_passed = first.run.complete && !first.is_final();
        let is_open = self.plan.deepens && !self.plan.fixed.iter().any(|it| it == REVERSED_IDS);
        // The checkpoints and the workers of another backend belong to one search.
        let is_in_memory = matches!(self.plan.backend, Backend::Memory);
        has_ids
            && has_passed
            && is_open
            && is_in_memory
            && (models.any().schema().simulator.as_ref()).is_some_and(|it| it.can_reverse_ids())
    }
}

/// Returns a key by which a pass that covers less is smaller.
fn strength(findings: &Findings) -> impl Ord {
    let mut properties = findings.properties.iter();
    (
        properties.all(|it| it.verdict != Verdict::Unknown),
        findings.run.partial_states().is_none(),
        findings.proof().is_some(),
    )
}

/// Returns the findings of one pass, with the witnesses of the pass in the other order.
fn join(mut kept: Findings, other: &Findings) -> Findings {
    let reached = (other.properties.iter()).filter(|it| it.verdict == Verdict::Reached);
    let reached = Vec::from_iter(reached.map(|it| it.property.doc.name));
    for finding in &mut kept.properties {
        if reached.contains(&finding.property.doc.name) {
            finding.verdict = Verdict::Reached;
        }
    }
    (kept.run.omissions).retain(|it| other.run.omissions.contains(it));
    kept.activity.merge(&other.activity);
    kept.run.seconds += other.run.seconds;
    let assurance = kept.run.assurance.iter_mut();
    for restriction in assurance.flat_map(|it| &mut it.restrictions) {
        if *restriction == Restriction::OneIdOrder {
            *restriction = Restriction::TwoIdOrders;
        }
    }
    kept
}
