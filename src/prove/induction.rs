//! Decides the obligations of a proof rule with the solver.

use crate::context::{Failure, Inputs};
use crate::property::{NO_OVERFLOW, Property};
use crate::rules::Obligation;
use crate::smt::{Answer, Solver, instantiate};
use crate::symbolic::term::IndexSet;
use crate::text::Program;
use crate::value::Value;

/// The maximum number of rounds of instantiation, and of entries in a map of a counterexample to induction.
const MAX_EFFORT: usize = 4;

/// The result of an induction. Each failure has the reason for the first check that cannot be proved.
pub(crate) enum Conclusion {
    /// Every check holds. The obligations with these names hold only because their assumptions are contradictory.
    Proved {
        vacuous: Vec<&'static str>,
    },
    /// A check fails natively.
    NotInductive {
        reason: String,
        /// The names and values of the inputs.
        states: Vec<(String, String)>,
        /// The arguments after the state, if the check is that of a query.
        arguments: Vec<Value>,
    },
    Unknown(String),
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
        let context = obligation.run(program, Inputs::Unbounded);
        checked.extend(context.checked);
        // A repeated check only has more assumptions.
        let mut conditions = IndexSet::default();
        for check in &context.failures {
            if open.is_none() && conditions.insert(check.condition) {
                open = decide(program, solver, obligation, check)?;
            }
        }
        if open.is_none() && solver.refutes(obligation.name, context.assumed)? {
            vacuous.push(obligation.name);
        }
    }
    Ok(open.unwrap_or(Conclusion::Proved { vacuous }))
}

/// Alternates between attempts to prove a check and attempts to refute it. Returns `None` if it is proved.
fn decide(
    program: &Program,
    solver: &mut Solver,
    obligation: &Obligation,
    check: &Failure,
) -> Result<Option<Conclusion>, String> {
    let name = obligation.name;
    let topic = format!("{name} {}", check.property);
    let mut cause = "the solver has found neither a proof nor a counterexample";
    let mut rounds = 0;
    let mut lemmas = 0;
    let mut has_given_up = false;
    for effort in 1..=MAX_EFFORT {
        // Many true checks need two rounds, and a search for small maps takes long to find nothing.
        while rounds < effort.max(2) && !has_given_up {
            rounds += 1;
            let assertions = instantiate(check.assumed, check.condition, rounds);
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
        let finite = obligation.run(program, Inputs::Finite(effort));
        let goal = finite.fails(Some(check.property));
        let answer = solver.solve(&format!("{topic} states"), goal, &finite.unknowns)?;
        let Answer::Satisfiable(model) = answer else {
            continue;
        };
        let native = obligation.run(program, Inputs::Native(effort, model.into_iter()));
        if let Some(failure) = native.failures.last() {
            let reason = format!(
                "{name} violates {} on these inputs, which may be unreachable: {}",
                failure.property, failure.cause
            );
            return Ok(Some(Conclusion::NotInductive {
                reason,
                states: native.shown,
                arguments: native.arguments,
            }));
        }
        cause = match check.property {
            NO_OVERFLOW => {
                "an operator can overflow; build with `overflow-checks = true` to replay that"
            }
            _ => "the solver's counterexample does not replay natively",
        };
        break;
    }
    let reason = format!("{} for {name}: {cause}", check.property);
    Ok(Some(Conclusion::Unknown(reason)))
}
