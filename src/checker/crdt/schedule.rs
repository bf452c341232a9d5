//! Runs single executions of a replicated type, chosen by a property test or a fuzzer.

use concord_search::counterexample::format::{CORRECT, Origin};
use concord_search::invalid::refuse;
use concord_search::limits::{Clock, Limits};
use concord_search::model::Checkable as _;

use super::action::Kind;
use super::bounds::Delivery;
use super::live::Reach;
use super::model::ConvergenceModel;
use super::run::describe;
use super::violation::Violation;
use crate::engine::simulation::shrink::Shrinker;
use crate::engine::vacuity::NOTHING_COMPARED;

/// A list of choices that selects one execution of a replicated type.
/// [`Convergence::replay`](super::Convergence::replay) runs it.
///
/// Each choice selects a kind of step among the enabled kinds, and then a step of that kind. Every list is valid, so a
/// schedule can be shrunk freely.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Schedule(Vec<(u8, u16)>);

impl From<Vec<(u8, u16)>> for Schedule {
    fn from(choices: Vec<(u8, u16)>) -> Self {
        Schedule(choices)
    }
}

/// Returns a proptest strategy for schedules of at most `max_steps` choices.
#[cfg(feature = "proptest")]
pub fn schedules(max_steps: usize) -> impl proptest::strategy::Strategy<Value = Schedule> {
    use proptest::prelude::{Strategy as _, any};
    proptest::collection::vec(any::<(u8, u16)>(), 0..=max_steps).prop_map(Schedule)
}

/// Takes the steps that a schedule chooses, and then delivers every outstanding message. Fails at the first violation.
pub(super) fn replay(model: &ConvergenceModel, schedule: &Schedule) -> Result<(), Violation> {
    let bounds = &model.bounds;
    if bounds.replicas == 1 || bounds.delivery == Delivery::Never && !bounds.has_sync() {
        refuse(NOTHING_COMPARED);
    }
    let description = describe(model, Reach::Bounds);
    let claims = model.claims();
    let (mut state, mut choices) = (model.start(), schedule.0.iter());
    // The index of the initial state, then that of each step among the enabled ones.
    let mut indices = vec![0];
    let property = loop {
        if let Some(property) = model.violated(&claims, &state).first() {
            break *property;
        }
        let steps = state.steps(&state.messages(), !0, 0);
        let mut kinds = Kind::ALL.to_vec();
        kinds.retain(|kind| steps.iter().any(|step| step.kind == *kind));
        let (kind, choice) = match choices.next().filter(|_| !kinds.is_empty()) {
            Some((kind, step)) => (kinds[usize::from(*kind) * kinds.len() / 256], *step),
            None if kinds.contains(&Kind::Receive) => (Kind::Receive, 0),
            None => return Ok(()),
        };
        let of_kind = Vec::from_iter((0..steps.len()).filter(|at| steps[*at].kind == kind));
        let index = of_kind[(usize::from(choice) * of_kind.len()) >> u16::BITS];
        indices.push(index as u32);
        state = model.take(&state, steps[index]);
    };
    let origin = Origin {
        model: &model.name,
        variant: CORRECT,
    };
    let violation = || {
        let index = (description.properties.iter()).position(|it| it.doc.name == property)?;
        let limits = Limits::default();
        let shrinker = Shrinker {
            model: &description,
            property: index,
            settle_steps: 0,
            clock: &Clock::start(&limits),
        };
        let path = shrinker.shrink(&indices)?.path;
        description.violates(index, path.last()).then_some(())?;
        let property = &description.properties[index];
        let found = origin.counterexample(&description, property, &path, None);
        Violation::new(model, &description, found)
    };
    Err(violation().unwrap_or_else(|| refuse("the type is not deterministic")))
}
