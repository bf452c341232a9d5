//! Decides the obligations of a proof rule with the solver.

use crate::context::{Context, Failure, Inputs};
use crate::property::{NO_OVERFLOW, Property};
use crate::rules::Obligation;
use crate::smt::{Answer, Solver, expand, instantiate};
use crate::symbolic::term::{IndexSet, Term};
use crate::text::Program;

/// The maximum number of rounds of instantiation, and of entries in a map of a counterexample to induction.
const MAX_EFFORT: usize = 4;
/// The maximum number of nodes of a query about finite maps.
pub(crate) const MAX_NODES: usize = 400_000;

/// A check that could not be proved.
pub(crate) struct Open {
    pub(crate) reason: String,
    /// The inputs on which the check fails natively, if any were found.
    pub(crate) states: Option<Vec<(String, String)>>,
}

/// The result of an induction.
pub(crate) enum Conclusion {
    /// Every check holds. The obligations with these names hold only because their assumptions are contradictory.
    Proved { vacuous: Vec<&'static str> },
    /// This is the first check that cannot be proved.
    Open(Open),
}

/// Decides obligations, and adds the properties of all their checks to `checked`.
pub(crate) fn prove(
    program: &Program,
    solver: &mut Solver,
    obligations: &[Obligation],
    checked: &mut IndexSet<Property>,
) -> Result<Conclusion, String> {
    let mut open = None;
    let mut vacuous = Vec::new();
    for obligation in obligations {
        let mut context = Context::new(program, Inputs::Unbounded);
        (obligation.run)(&mut context);
        checked.extend(context.checked);
        // A repeated check only has more assumptions.
        let mut conditions = IndexSet::default();
        for check in &context.failures {
            if open.is_none() && conditions.insert(check.condition) {
                open = decide(program, solver, obligation, check)?;
            }
        }
        if open.is_none() && is_contradictory(solver, obligation.name, context.assumed)? {
            vacuous.push(obligation.name);
        }
    }
    Ok(open.map_or(Conclusion::Proved { vacuous }, Conclusion::Open))
}

/// Returns whether the solver shows that assumptions cannot be met.
pub(crate) fn is_contradictory(
    solver: &mut Solver,
    topic: &str,
    assumed: Term,
) -> Result<bool, String> {
    if assumed == Term::TRUE {
        return Ok(false);
    }
    let assertions = instantiate(assumed, Term::TRUE, 1);
    let answer = solver.check(&format!("{topic} assumptions"), &assertions, &[])?;
    Ok(matches!(answer, Answer::Unsatisfiable))
}

/// Alternates between attempts to prove a check and attempts to refute it.
fn decide(
    program: &Program,
    solver: &mut Solver,
    obligation: &Obligation,
    check: &Failure,
) -> Result<Option<Open>, String> {
    let Failure {
        property,
        assumed,
        condition,
        ..
    } = *check;
    let name = obligation.name;
    let topic = format!("{name} {property}");
    let mut cause = "the solver has found neither a proof nor a counterexample";
    let mut rounds = 0;
    let mut lemmas = 0;
    let mut has_given_up = false;
    for effort in 1..=MAX_EFFORT {
        // Many true checks need two rounds, and a search for small maps takes long to find nothing.
        while rounds < effort.max(2) && !has_given_up {
            rounds += 1;
            let assertions = instantiate(assumed, condition, rounds);
            // A further round often adds no lemma.
            if assertions.len() != std::mem::replace(&mut lemmas, assertions.len()) {
                match solver.check(&topic, &assertions, &[])? {
                    Answer::Unsatisfiable => return Ok(None),
                    Answer::Satisfiable(_) => {}
                    Answer::Unknown => has_given_up = true,
                }
            }
        }
        if has_given_up {
            cause = "the solver has given up or reached its CPU limit";
            // The first search for small maps is still due.
            if effort > 1 {
                break;
            }
        }
        let mut context = Context::new(program, Inputs::Finite(effort));
        (obligation.run)(&mut context);
        let Answer::Satisfiable(model) = solve(
            solver,
            &format!("{topic} states"),
            &context,
            fails(&context, 0, Some(property)),
        )?
        else {
            continue;
        };
        let mut native = Context::new(program, Inputs::Native(effort, model.into_iter()));
        (obligation.run)(&mut native);
        if let Some(failure) = native.failures.pop() {
            native.shown.retain(|(name, _)| !name.is_empty());
            let reason = format!(
                "{name} violates {} on these inputs, which may be unreachable: {}",
                failure.property, failure.cause
            );
            return Ok(Some(Open {
                reason,
                states: Some(native.shown),
            }));
        }
        cause = if property == NO_OVERFLOW {
            "an operator can overflow; build with `overflow-checks = true` to replay that"
        } else {
            "the solver's counterexample does not replay natively"
        };
        break;
    }
    Ok(Some(Open {
        reason: format!("{property} for {name}: {cause}"),
        states: None,
    }))
}

/// Returns whether a check fails, among those of a property or of all, after the first `skipped`.
pub(crate) fn fails(context: &Context<'_>, skipped: usize, property: Option<Property>) -> Term {
    let failures = context.failures[skipped..]
        .iter()
        .filter(|failure| property.is_none_or(|name| name == failure.property));
    Term::any(failures.map(|failure| failure.assumed.and(failure.condition)))
}

/// Asks for finite inputs that satisfy a goal.
pub(crate) fn solve(
    solver: &mut Solver,
    topic: &str,
    context: &Context<'_>,
    goal: Term,
) -> Result<Answer, String> {
    match expand(goal, MAX_NODES) {
        Some(goal) => solver.check(topic, &[goal], &context.unknowns),
        None => Ok(Answer::Unknown),
    }
}
