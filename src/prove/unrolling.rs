//! Bounded model checking: asks the solver for an execution from the initial state, with any ids and values.

use std::sync::Arc;

use crate::context::{Context, Inputs};
use crate::data::Data as _;
use crate::execution::{Action, Execution};
use crate::induction::{fails, solve};
use crate::search::Found;
use crate::shape::Shape;
use crate::smt::{Answer, Solver};
use crate::symbolic::term::Term;
use crate::text::Program;
use crate::value::Value;
use crate::world::{Step, World};

/// The maximum number of steps of an execution.
pub(crate) const MAX_STEPS: usize = 4;
/// The maximum number of entries of a map within an operation.
const ENTRIES: usize = 2;

/// Returns a shortest execution of at most `max_steps` steps that violates a property natively.
pub(crate) fn find_violation(
    program: &Arc<Program>,
    solver: &mut Solver,
    max_steps: usize,
) -> Result<Option<Found>, String> {
    let found = find(program, solver, max_steps, &|context, earlier, _| {
        fails(context, earlier, None)
    })?;
    Ok(found
        .and_then(|(ids, script)| Execution::scripted(program, ids, Vec::new()).shrink(&script)))
}

/// Returns whether a short execution applies an operation with this tag, or any operation.
pub(crate) fn can_apply(
    program: &Arc<Program>,
    solver: &mut Solver,
    tag: Option<usize>,
) -> Result<bool, String> {
    let found = find(program, solver, MAX_STEPS, &|context, _, step| {
        context
            .assumed
            .and(step.is_operation)
            .and(program.has_tag(&step.op, tag))
    })?;
    Ok(found.is_some())
}

/// A condition on an execution, given the number of failures before its last step, and that step.
type Goal<'a> = &'a dyn Fn(&Context<'_>, usize, &Step) -> Term;

/// The ids of the replicas, and their actions.
type Script = (Vec<Value>, Vec<Action>);

/// Returns a shortest execution that satisfies a goal.
fn find(
    program: &Program,
    solver: &mut Solver,
    max_steps: usize,
    goal: Goal<'_>,
) -> Result<Option<Script>, String> {
    let mut context = Context::new(program, Inputs::Finite(ENTRIES));
    let ids = any_ids(&mut context);
    let mut world = World::new(&mut context, &ids);
    let mut earlier = 0;
    for length in 1..=max_steps {
        let step = any_step(&mut context, ids.len());
        if length == 1 {
            // The ids are arbitrary, so any replica can be the first.
            context.assume(step.replica.equals(Term::ZERO));
        }
        world.take(&mut context, &ids, &step);
        match solve(
            solver,
            &format!("execution {length}"),
            &context,
            goal(&context, earlier, &step),
        )? {
            Answer::Unsatisfiable => earlier = context.failures.len(),
            Answer::Unknown => break,
            Answer::Satisfiable(model) => {
                let mut native = Context::new(program, Inputs::Native(ENTRIES, model.into_iter()));
                let ids = any_ids(&mut native);
                let script = (0..length)
                    .map(|_| action(program, &any_step(&mut native, ids.len())))
                    .collect();
                return Ok(Some((ids, script)));
            }
        }
    }
    Ok(None)
}

fn any_ids(context: &mut Context<'_>) -> Vec<Value> {
    let ids = Vec::from_iter((0..context.program.small_ids().len()).map(|_| context.any_id("")));
    for (at, id) in ids.iter().enumerate() {
        for other in &ids[..at] {
            context.assume_distinct(id, other);
        }
    }
    ids
}

fn any_step(context: &mut Context<'_>, replicas: usize) -> Step {
    let mut any = |shape: Shape| shape.flatten(&context.any("", &shape))[0];
    let replica = || Shape::Int {
        min: 0,
        max: replicas as i128 - 1,
    };
    Step {
        replica: any(replica()),
        author: any(replica()),
        number: any(u8::shape()),
        is_operation: any(bool::shape()).equals(Term::Int(1)),
        op: context.any_op(""),
    }
}

fn action(program: &Program, step: &Step) -> Action {
    let [replica, author, number] =
        [step.replica, step.author, step.number].map(|term| term.int().unwrap_or(0) as usize);
    if step.is_operation == Term::TRUE {
        Action::Apply {
            replica,
            op: program.op.to_json(&step.op),
        }
    } else {
        Action::Receive {
            replica,
            author,
            number,
        }
    }
}
