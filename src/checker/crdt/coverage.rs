//! Says how much a pass covers: the restrictions of the search, and the cases without which it is vacuous.
//!
//! The reduced search does not store its final local steps, so a case counts as met in the state that they start from.

use std::sync::Arc;

use concord_search::model::{Condition, Predicate, Premise};
use concord_search::omission::Omission;
use concord_search::readable::counted;
use concord_search::restriction::Restriction;

use super::action::Kind;
use super::bounds::{Bounds, DUPLICATES, Delivery};
use super::history::{Histories, HistoryId, Input};
use super::model::ConvergenceModel;
use super::properties::{CONVERGES, comparable};
use super::reduction::{are_deliverable, reaches};
use super::spec::SpecificationInfo;
use super::state::State;

/// The message of the omission for a check that has compared only sequential updates.
pub(super) const NO_CONCURRENCY: &str = "concurrent updates were never compared; allow two operations that change the value, and enough syncs to exchange them";

/// Returns the ways in which the model is smaller than a real system.
pub(super) fn restrictions(model: &ConvergenceModel) -> Vec<Restriction> {
    let mut bounds = model.bounds;
    let limits = bounds.numbers().into_iter().skip(1);
    let limits = limits.filter(|(_, count)| **count > 0);
    let limits = limits.map(|(name, count)| counted(*count, name.trim_end_matches('s')));
    let limits = format!("at most {}", Vec::from_iter(limits).join(", "));
    let mut restrictions = Vec::from_iter((bounds.operations > 0).then(|| limits.into()));
    restrictions.extend(network_restrictions(&bounds, &model.specifications));
    restrictions.push(Restriction::EveryRead);
    restrictions.extend(model.options.restrictions());
    restrictions
}

/// Returns the restrictions that the search and the walks share.
pub(super) fn network_restrictions(
    bounds: &Bounds,
    specifications: &[SpecificationInfo],
) -> Vec<Restriction> {
    let allows = |kind: Kind| kind.budget(bounds) > 0;
    let delivery = bounds.delivery;
    let has_gaps = delivery.has_gaps();
    let uses_visibility = specifications.iter().any(|it| it.uses_visibility);
    let restrictions = [
        (delivery == Delivery::Causal, Restriction::CausalDelivery),
        (delivery == Delivery::PerSender, Restriction::FifoDelivery),
        (delivery == Delivery::Never, Restriction::OnlySyncs),
        (
            delivery != Delivery::Never && bounds.has_sync(),
            Restriction::SilentOperations,
        ),
        (bounds.duplicates == 0, Restriction::NoDuplicates),
        (
            !allows(Kind::Duplicate) && delivery != Delivery::Never && bounds.has_sync(),
            Restriction::NoOvertaking,
        ),
        (!allows(Kind::Reload), Restriction::NoRestarts),
        (allows(Kind::Session), Restriction::AtomicSessions),
        (allows(Kind::Reply), Restriction::OneReply),
        (has_gaps, Restriction::ClosedStates),
        (
            has_gaps && uses_visibility && !bounds.checks_gaps,
            Restriction::UnknownVisibility,
        ),
    ];
    let applying = restrictions.into_iter().filter(|(applies, _)| *applies);
    applying.map(|(_, restriction)| restriction).collect()
}

/// Returns each nonzero bound on syncs and restarts, with the action kind that shows that it took effect.
pub(super) fn requested_faults(bounds: &Bounds) -> Vec<(&'static str, Vec<&'static str>)> {
    let faults = [
        ("merges", Kind::Merge),
        ("deltas", Kind::SendDelta),
        ("requests", Kind::Reply),
        ("sessions", Kind::Session),
        ("reloads", Kind::Reload),
    ];
    let requested = faults
        .into_iter()
        .filter(|(_, kind)| kind.budget(bounds) > 0);
    requested
        .map(|(name, kind)| (name, vec![kind.name()]))
        .collect()
}

/// Returns the premise that a requested duplicate occurs. It may occur only in the lookahead, whose actions are not
/// counted.
pub(super) fn duplicate(bounds: &Bounds) -> Option<(Omission, Predicate<ConvergenceModel>)> {
    let occurs: Predicate<ConvergenceModel> = |model, state| {
        reaches(model, state, &|state| {
            state.taken[Kind::Duplicate as usize] > 0
        })
    };
    let budget = bounds.duplicates;
    (budget > 0).then(|| (Omission::of_fault(DUPLICATES, budget), occurs))
}

/// Returns the omission for a specification that could not have refused any value.
pub(super) fn unconstrained(specification: &str) -> Omission {
    let why = "it never met a case that it constrains; offer an operation that it reads, or raise `operations`";
    Omission::vacuous(specification, why)
}

/// Returns the cases that the search must meet: concurrent updates, and one for each specification.
pub(super) fn premises(model: &ConvergenceModel) -> Vec<Premise<ConvergenceModel>> {
    let mut premises = vec![Premise {
        property: Some(CONVERGES),
        omission: Omission::new("no_concurrency", NO_CONCURRENCY),
        condition: Condition::Own(compares_concurrent_updates),
    }];
    for (index, specification) in model.specifications.iter().enumerate() {
        premises.push(Premise {
            property: Some(specification.name),
            omission: unconstrained(specification.name),
            condition: Condition::Added(Arc::new(move |model, state| {
                constrains(model, state, index)
            })),
        });
    }
    premises
}

/// Returns whether the search compares two replicas that have concurrent updates, in this state or in its lookahead.
fn compares_concurrent_updates(model: &ConvergenceModel, state: &State) -> bool {
    let (table, messages) = (&*state.table, state.messages());
    if !has_concurrent_updates(table, &messages) {
        return false;
    }
    // Every replica can receive them all, and is then compared with another one.
    are_deliverable(state, &messages)
        || reaches(model, state, &|state| {
            let mut pairs = comparable(state);
            pairs.any(|(a, _)| has_concurrent_updates(table, &table.operations(state.id(a))))
        })
}

/// Returns whether two of these histories end with concurrent updates. An operation that neither sends a message nor
/// changes the value is no update.
fn has_concurrent_updates(table: &Histories, ids: &[HistoryId]) -> bool {
    let updates = ids.iter().map(|id| &table[*id]).filter(|history| {
        matches!(history.inputs.last, Input::Apply(_))
            && (history.has_message || history.value != table[history.inputs.parent].value)
    });
    let pasts = updates.map(|history| history.inputs.past);
    (pasts.clone()).any(|a| pasts.clone().any(|b| a & !b != 0 && b & !a != 0))
}

/// Returns whether the specification with this index constrains a read, in this state or in its lookahead.
fn constrains(model: &ConvergenceModel, state: &State, index: usize) -> bool {
    reaches(model, state, &|state| {
        let mut histories = state.replicas().map(|replica| state.history(replica));
        histories.any(|history| history.is_constrained_by(index))
    })
}
