//! Checks the properties of a cluster on the tuples of an invariant.

use foldhash::fast::RandomState;
use indexmap::IndexMap;

use concord_search::model::Kind;

use super::Unproved;
use super::defects::{self, Defect};
use super::fairness::Fairness;
use super::invariant::Relation;
use super::pause::Pause;
use super::stage::Stage;
use super::system::{Fact, Local, System};
use super::tuples::{self, Class};
use crate::Scenario;
use crate::executor::Evaluation;
use crate::properties::Features;
use crate::properties::table::{ASSERTIONS, NO_EXCEPTION, Property, reading};

/// Returns the named properties, which the invariant must imply, or fails if one is not supported. The invariant implies by
/// itself that no handler fails.
pub(super) fn named(
    names: &[&'static str],
    scenario: &Scenario,
    features: &Features,
) -> Result<Vec<Property>, Unproved> {
    let mut supported = Property::all(scenario, features);
    supported.retain(|property| match property {
        Property::Predicate(it) => {
            it.kind != Kind::Sometimes && !it.reads_calls && features.reads_only_views(it.name)
        }
        Property::Converges | Property::ExpectedValue(_) | Property::CallsReturn => true,
        Property::Consistent(_) | Property::FinalView(..) | Property::Quiesces => false,
    });
    let find = |name: &&str| {
        let goal = supported.iter().find(|it| it.name() == *name).cloned();
        goal.ok_or_else(|| format!("it does not support the property `{name}`"))
    };
    let names = names
        .iter()
        .filter(|name| ![NO_EXCEPTION, ASSERTIONS].contains(name));
    names.map(find).collect()
}

/// Returns whether a goal holds in a whole stage, whatever the views are.
fn is_trivial(goal: &Property, stage: &Stage) -> bool {
    match goal {
        Property::ExpectedValue(_) => stage.has_unknown_outcome,
        Property::CallsReturn => stage.waiting == 0,
        _ => false,
    }
}

/// Returns whether a goal that is not trivial holds for a tuple, if the nodes in the bit mask `down` are down.
fn holds(goal: &Property, system: &System, tuple: &[&Local], down: u32) -> bool {
    let mut views = tuple
        .iter()
        .map(|local| local.view().filter(|_| down >> local.node & 1 == 0));
    match goal {
        Property::Predicate(predicate) => {
            let evaluation = Evaluation {
                name: predicate.name,
                views: views.map(|view| view.cloned()).collect(),
                operations: None,
            };
            system.adapter.table.violation(evaluation).is_none()
        }
        Property::Converges => views.all(|view| view.is_some() && view == tuple[0].view()),
        Property::ExpectedValue(expected) => views.all(|view| view == Some(expected)),
        _ => false,
    }
}

/// Fails unless the goals hold in a stage: invariants for every tuple, and the others for every tuple that a fair
/// execution can visit infinitely often.
pub(super) fn check(
    goals: &[Property],
    system: &System,
    stage: &Stage,
    pairs: &Relation,
    pause: &Pause,
) -> Result<(), Unproved> {
    let (invariants, others): (Vec<_>, Vec<_>) = goals
        .iter()
        .filter(|goal| !is_trivial(goal, stage))
        .partition(|goal| goal.kind() == Kind::Always);
    for goal in invariants {
        check_goal(
            goal,
            system,
            pairs,
            &down_sets(system, stage),
            pause,
            &|_| Ok(true),
        )?;
    }
    if others.is_empty() {
        return Ok(());
    }
    let fairness = Fairness::new(system, stage, pairs, pause)?;
    let recurrent = fairness.recurrent_pairs(pairs)?;
    for goal in others {
        check_goal(goal, system, &recurrent, &[0], pause, &|tuple| {
            fairness.may_recur(tuple)
        })?;
    }
    Ok(())
}

/// Returns the bit masks of the nodes that can be down together.
fn down_sets(system: &System, stage: &Stage) -> Vec<u32> {
    let faults = system.bounds.faults;
    let max = u32::from(faults.crashes - stage.crashes)
        + u32::from(faults.data_losses - stage.data_losses);
    let max = if defects::has(Defect::NoDownNodes) {
        0
    } else {
        max
    };
    let is_faulty =
        |down: u32| (0..system.nodes()).all(|node| down >> node & 1 == 0 || system.is_faulty(node));
    let sets = 0..1_u32 << system.nodes();
    Vec::from_iter(sets.filter(|down| down.count_ones() <= max && is_faulty(*down)))
}

/// Fails if a goal does not hold for a tuple of `pairs` that `is_possible`.
fn check_goal(
    goal: &Property,
    system: &System,
    pairs: &Relation,
    down_sets: &[u32],
    pause: &Pause,
    is_possible: &dyn Fn(&[Fact]) -> Result<bool, Unproved>,
) -> Result<(), Unproved> {
    let classes = system.states.iter().map(|states| {
        let mut classes = IndexMap::<_, Vec<Fact>, RandomState>::default();
        for state in pairs.present(states) {
            let members = classes.entry(system.local(state).view()).or_default();
            members.push(state);
        }
        Vec::from_iter(classes.values().map(|members| Class::new(members, pairs)))
    });
    tuples::any(&Vec::from_iter(classes), pause, &mut |classes| {
        let tuple = Vec::from_iter(classes.iter().map(|class| system.local(class.state)));
        let Some(down) = (down_sets.iter()).find(|down| !holds(goal, system, &tuple, **down))
        else {
            return Ok(false);
        };
        if !tuples::any_of_members(classes, pairs, pause, &mut |tuple| is_possible(tuple))? {
            return Ok(false);
        }
        let readings = tuple.iter().map(|local| {
            let is_running = down >> local.node & 1 == 0;
            reading(
                local.node as u8,
                local.view().filter(|_| is_running),
                is_running,
            )
        });
        let readings = Vec::from_iter(readings).join(", ");
        Err(format!(
            "it does not imply `{}` where {readings}",
            goal.name()
        ))
    })
    .map(drop)
}
