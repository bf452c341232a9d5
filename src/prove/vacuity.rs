//! Checks that a proof is not empty: its operations can happen and change the state, and its equivalence can tell states apart.

use std::collections::BTreeSet;
use std::sync::Arc;

use concord_search::omission::Omission;

use crate::context::{Context, Inputs};
use crate::property::EQUIVALENT;
use crate::smt::Solver;
use crate::symbolic::term::Term;
use crate::text::{Program, Rule};
use crate::unrolling::{self, MAX_STEPS};
use crate::world::Step;

/// Returns the restriction that names the fields in which equivalent states may differ. Fails if all states are
/// equivalent.
pub(crate) fn check_equivalence(program: &Program, solver: &mut Solver) -> Result<String, String> {
    let mut context = Context::new(program, Inputs::Unbounded);
    let a = context.any_state("a", &[]);
    let b = context.any_state("b", &[&a]);
    let are_equivalent = context.holds(EQUIVALENT, &[&a, &b]);
    let mut refutes = |topic, condition| solver.refutes(topic, context.assumed.and(condition));
    if refutes("different states", are_equivalent.not())? {
        return Err("`is_equivalent` holds for any two states, so nothing could diverge".into());
    }
    let mut restriction = "states converge only up to `is_equivalent`".to_owned();
    let mut separator = ", and may differ in";
    for (name, is_equal) in program.state.equal_fields(&a, &b) {
        if !refutes("different fields", are_equivalent.and(is_equal.not()))? {
            restriction += &format!("{separator} `{name}`");
            separator = ",";
        }
    }
    Ok(restriction)
}

/// Returns an omission for each kind of operation that no execution is known to allow, and fails if none can. The random
/// walks have `applied` the operations with these tags.
pub(crate) fn check_operations(
    program: &Arc<Program>,
    solver: &mut Solver,
    applied: &BTreeSet<usize>,
) -> Result<Vec<Omission>, String> {
    let any = (None, "no_update".to_owned(), "any operation".to_owned());
    let names = program.op.variants().iter().map(|it| it.name).enumerate();
    let missing = names.filter(|(tag, _)| !applied.contains(tag));
    let missing = missing.map(|(tag, name)| {
        (
            Some(Term::index(tag)),
            format!("no_action:{name}"),
            format!("`{name}`"),
        )
    });
    let mut omissions = Vec::new();
    for (tag, omitted, name) in applied.is_empty().then_some(any).into_iter().chain(missing) {
        let has_tag = |op: &_| tag.map_or(Term::TRUE, |tag| program.op.flatten(op)[0].equals(tag));
        let mut context = Context::new(program, Inputs::Unbounded);
        // A kind of operation may need a long execution. Without a first operation, no execution leaves the start.
        let state = match tag {
            Some(_) => context.any_state("state", &[]),
            None => context.call("default", &[]),
        };
        let me = context.any_id("me");
        let op = context.any_op("op");
        context.assume_that("precondition", &[&state, &me, &op]);
        if solver.refutes("an allowed operation", context.assumed.and(has_tag(&op)))? {
            return Err(format!(
                "contradictory `precondition`: no reachable state allows {name}"
            ));
        }
        let applies = |context: &Context<'_>, step: &Step| {
            Term::all([context.assumed, step.is_operation, has_tag(&step.op)])
        };
        if unrolling::find(program, solver, MAX_STEPS, &applies)?.is_none() {
            let message = format!(
                "no short execution allows {name}, and perhaps no long one does; check `precondition`"
            );
            omissions.push(Omission::new(omitted, message));
        }
    }
    Ok(omissions)
}

/// Returns an omission if the solver shows that no step leaves the initial state.
pub(crate) fn check_progress(
    program: &Program,
    solver: &mut Solver,
) -> Result<Option<Omission>, String> {
    // A machine without data is the way to prove a function for all of its arguments.
    if program.rule == Rule::StateMachine && program.state.cardinality() == 1 {
        return Ok(None);
    }
    let mut context = Context::new(program, Inputs::Unbounded);
    let initial = context.call("default", &[]);
    let me = context.any_id("me");
    let op = context.any_op("op");
    let next = if program.rule == Rule::OpBased {
        let message = context.call_allowed("prepare", [&initial, &me, &op]);
        context.call("apply", &[&initial, &message])
    } else {
        context.call_allowed("update", [&initial, &me, &op])
    };
    let mut stays = context.equal(&program.state, &initial, &next);
    if program.rule == Rule::StateBased {
        // A merge is idempotent only up to `is_equivalent`.
        let merged = context.call("merge", &[&initial, &initial]);
        stays = stays.and(context.equal(&program.state, &initial, &merged));
    }
    let is_stuck = solver.refutes("a second state", context.assumed.and(stays.not()))?;
    let message = "only the initial state is reachable, because no allowed operation changes it; check the operations and `precondition`";
    Ok(is_stuck.then(|| Omission::new("no_change", message)))
}
