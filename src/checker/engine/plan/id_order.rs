//! Repeats a decision with the nodes' fresh ids in reverse order, because real ids are random.

use concord_search::error::SearchError;
use concord_search::model::{Description, Verdict};
use concord_search::restriction::Restriction;
use concord_search::simulator::REVERSED_IDS;

use super::decision::Decision;
use super::{Change, Models};
use crate::engine::findings::Findings;

impl Decision<'_> {
    /// Runs the decision. If it passes and a node has drawn a fresh id, runs it again with the other order of the ids.
    pub(super) fn run_in_both_orders(
        self,
        models: &mut Models<'_, '_>,
    ) -> Result<Findings, SearchError> {
        let first = self.run(models)?;
        if !self.needs_second_order(&first, models)? {
            return Ok(first);
        }
        let reversed = Decision {
            changes: [&self.changes[..], &[(REVERSED_IDS, 1)]].concat(),
            backend: &self.backend.below("reversed"),
            ..self
        };
        let second = reversed.run(models)?;
        // A limit can let one process of a distributed search find a violation that the others lack.
        if first.is_final() {
            return Ok(first);
        }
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

    /// Returns whether the first search has passed with fresh ids, and their order may be reversed.
    fn needs_second_order(
        &self,
        first: &Findings,
        models: &mut Models<'_, '_>,
    ) -> Result<bool, SearchError> {
        let is_open = self.plan.deepens && !self.plan.fixed.iter().any(|it| it == REVERSED_IDS);
        let mut restrictions = first.run.assurance.iter().flat_map(|it| &it.restrictions);
        let has_ids = restrictions.any(|it| *it == Restriction::OneIdOrder);
        // A node may have drawn an id only in the steps of another process.
        let may_have_ids = has_ids || self.backend.is_distributed();
        // `can_reverse` comes last, because it sends a request to a program.
        if !is_open || !may_have_ids || !can_reverse(models.any()) {
            return Ok(false);
        }
        let has_passed = first.run.complete && !first.is_final();
        if !self.backend.is_distributed() {
            return Ok(has_passed);
        }
        // The second search runs if any worker has seen an id. Each first drops its model, whose bounds must then change.
        models.release(None, self.backend, has_ids && has_passed)
    }
}

fn can_reverse(model: &Description<'_>) -> bool {
    let simulator = model.schema().simulator.as_ref();
    simulator.is_some_and(|it| it.can_reverse_ids())
}

/// Returns the bound that selects the other order of a model's ids, if a node has drawn one in any step so far.
pub(crate) fn other_order(model: &Description<'_>) -> Option<Change> {
    let schema = model.schema();
    let restrictions = schema.diagnostics.as_ref()?.restrictions();
    let current = schema.bounds.get(REVERSED_IDS)?.as_u64()?;
    let has_ids = restrictions.contains(&Restriction::OneIdOrder);
    (has_ids && can_reverse(model)).then_some((REVERSED_IDS, current ^ 1))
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
    kept.keep_witnesses(other);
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
