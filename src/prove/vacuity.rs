//! Checks that a proof is not empty: its operations can happen, and its equivalence can tell states apart.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::context::{Context, Inputs};
use crate::induction::is_contradictory;
use crate::property::EQUIVALENT;
use crate::smt::Solver;
use crate::text::Program;
use crate::unrolling;

/// Returns the restriction that names the fields in which equivalent states may differ.
///
/// # Errors
///
/// If all states are equivalent, or the solver fails.
pub(crate) fn check_equivalence(program: &Program, solver: &mut Solver) -> Result<String, String> {
    let mut context = Context::new(program, Inputs::Unbounded);
    let a = context.any_state("a", &[]);
    let b = context.any_state("b", &[&a]);
    let are_equivalent = context.holds(EQUIVALENT, &[&a, &b]);
    if is_contradictory(
        solver,
        "different states",
        context.assumed.and(are_equivalent.not()),
    )? {
        return Err(
            "`is_equivalent` holds for any two states, so nothing could diverge".to_owned(),
        );
    }
    let mut restriction = "states converge only up to `is_equivalent`".to_owned();
    let mut separator = ", and may differ in";
    for (name, is_equal) in program.state.equal_fields(&a, &b) {
        if !is_contradictory(
            solver,
            "different fields",
            context.assumed.and(are_equivalent).and(is_equal.not()),
        )? {
            restriction += &format!("{separator} `{name}`");
            separator = ",";
        }
    }
    Ok(restriction)
}

/// Returns a warning for each kind of operation that no execution is known to allow. The random walks have `applied`
/// the operations with these tags.
///
/// # Errors
///
/// If the proof is empty, or the solver fails.
pub(crate) fn check_operations(
    program: &Arc<Program>,
    solver: &mut Solver,
    applied: &BTreeSet<usize>,
) -> Result<Vec<String>, String> {
    let any = applied
        .is_empty()
        .then(|| (None, "any operation".to_owned()));
    let names = program.op.case_names().into_iter().enumerate();
    let missing = names.filter(|(tag, _)| !applied.contains(tag));
    let missing = missing.map(|(tag, name)| (Some(tag), format!("`{name}`")));
    let mut warnings = Vec::new();
    for (tag, name) in any.into_iter().chain(missing) {
        let mut context = Context::new(program, Inputs::Unbounded);
        // A kind of operation may need a long execution. Without a first operation, no execution leaves the start.
        let state = match tag {
            Some(_) => context.any_state("state", &[]),
            None => context.call("default", &[]),
        };
        let me = context.any_id("me");
        let op = context.any_op("op");
        context.assume_precondition(&state, &me, &op);
        if is_contradictory(
            solver,
            "an allowed operation",
            context.assumed.and(program.has_tag(&op, tag)),
        )? {
            return Err(format!(
                "contradictory `precondition`: no reachable state allows {name}"
            ));
        }
        if !unrolling::can_apply(program, solver, tag)? {
            warnings.push(format!(
                "no short execution allows {name}; the proof covers the long ones, if there are any"
            ));
        }
    }
    Ok(warnings)
}
