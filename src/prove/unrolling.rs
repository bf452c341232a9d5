//! Bounded model checking: asks the solver for an execution from the initial state, with any ids and values.

use std::sync::Arc;

use crate::context::{Context, Inputs};
use crate::data::Data as _;
use crate::execution::{Action, Execution};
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

/// Returns a shortest execution that satisfies a goal, which gets its last step.
pub(crate) fn find(
    program: &Arc<Program>,
    solver: &mut Solver,
    max_steps: usize,
    goal: &dyn Fn(&Context<'_>, &Step) -> Term,
) -> Result<Option<Execution>, String> {
    let mut context = Context::new(program, Inputs::Finite(ENTRIES));
    let ids = any_ids(&mut context);
    let mut world = World::new(&mut context, &ids);
    for length in 1..=max_steps {
        let step = any_step(&mut context, ids.len());
        if length == 1 {
            // The ids are arbitrary, so any replica can be the first.
            context.assume(step.replica.equals(Term::ZERO));
        }
        world.take(&mut context, &ids, &step);
        let topic = format!("execution {length}");
        match solver.solve(&topic, goal(&context, &step), &context.unknowns)? {
            // No later query needs the checks so far.
            Answer::Unsatisfiable => context.failures.clear(),
            Answer::Unknown => break,
            Answer::Satisfiable(model) => {
                let mut native = Context::new(program, Inputs::Native(ENTRIES, model.into_iter()));
                let ids = any_ids(&mut native);
                let steps = (0..length).map(|_| any_step(&mut native, ids.len()));
                let script = steps.map(|step| Action::of(program, &step)).collect();
                return Ok(Some(Execution::scripted(program, ids, script)));
            }
        }
    }
    Ok(None)
}

fn any_ids(context: &mut Context<'_>) -> Vec<Value> {
    let mut ids = Vec::new();
    for _ in context.program.small_ids() {
        let id = context.any_id("");
        for other in &ids {
            context.assume_distinct(&id, other);
        }
        ids.push(id);
    }
    ids
}

fn any_step(context: &mut Context<'_>, replicas: usize) -> Step {
    let mut any = |shape: Shape| shape.flatten(&context.any("", &shape))[0];
    let max = replicas as i128 - 1;
    Step {
        replica: any(Shape::Int { min: 0, max }),
        author: any(Shape::Int { min: 0, max }),
        number: any(u8::shape()),
        is_operation: any(bool::shape()).equals(Term::Int(1)),
        op: context.any_op(""),
    }
}
