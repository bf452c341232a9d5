//! Compares the native and the symbolic form of each function on random arguments.
//!
//! A function runs symbolically once, on arbitrary arguments as in a proof. Its terms are then evaluated for each sample.

use rand_chacha::ChaCha8Rng;

use crate::context::{Context, Inputs, call_natively, call_symbolically, show_call};
use crate::property::NO_OVERFLOW;
use crate::shape::Spread;
use crate::smt::expand;
use crate::symbolic::paths::Summary;
use crate::symbolic::term::{HashMap, Head, Term};
use crate::text::{Function, Program};
use crate::value::Value;

const MAX_ENTRIES: usize = 4;
const MAX_NODES: usize = 1_000_000;

/// Returns the number of calls on which the forms agree, or describes one on which they differ.
pub(crate) fn compare(
    program: &Program,
    samples: usize,
    random: &mut ChaCha8Rng,
) -> Result<usize, String> {
    let mut agreed = 0;
    for (native, symbolic) in program.native.iter().zip(&program.symbolic) {
        let (summary, unknowns) = summarize(program, symbolic);
        for _ in 0..if native.parameters.is_empty() {
            1
        } else {
            samples
        } {
            let arguments = native
                .parameters
                .iter()
                .map(|(_, shape)| shape.random(MAX_ENTRIES, Spread::Extreme, random));
            let arguments = Vec::from_iter(arguments);
            let arguments = Vec::from_iter(&arguments);
            match agree(native, &summary, &unknowns, &arguments) {
                Some(true) => agreed += 1,
                Some(false) => {
                    return Err(format!(
                        "the native and the symbolic form differ on {}",
                        show_call(native, &arguments)
                    ));
                }
                None => {}
            }
        }
    }
    Ok(agreed)
}

/// Runs a symbolic function on arbitrary arguments. Also returns the inputs of which they consist.
pub(crate) fn summarize(program: &Program, function: &Function) -> (Summary, Vec<Term>) {
    let mut context = Context::new(program, Inputs::Unbounded);
    let parameters = function.parameters.iter();
    let arguments: Vec<_> = parameters
        .map(|(name, shape)| context.any(name, shape))
        .collect();
    (
        call_symbolically(function, &Vec::from_iter(&arguments)),
        context.unknowns,
    )
}

/// Returns whether both forms panic or both return the same value, or `None` if that cannot be evaluated.
fn agree(
    native: &Function,
    summary: &Summary,
    inputs: &[Term],
    arguments: &[&Value],
) -> Option<bool> {
    let leaves = native
        .parameters
        .iter()
        .zip(arguments)
        .flat_map(|((_, shape), value)| shape.flatten(value));
    let heads = inputs.iter().filter_map(|input| Some(input.node()?.0));
    let mut sample = Sample {
        leaves: heads.zip(leaves).collect(),
        memo: HashMap::default(),
    };
    let overflows = sample.evaluate(*summary.failures.get(NO_OVERFLOW).unwrap_or(&Term::FALSE))?;
    let panics = sample.evaluate(Term::any(summary.failures.values().copied()))?;
    match (call_natively(native, arguments), &summary.leaves) {
        (Err(_), _) => Some(panics),
        // Native arithmetic wraps in a build without overflow checks.
        (Ok(_), _) if overflows => None,
        (Ok(result), Some(leaves)) if !panics => {
            let leaves = Vec::from_iter(leaves.iter().map(|leaf| sample.substitute(*leaf)));
            sample.evaluate(
                native
                    .result
                    .are_equal(&leaves, &native.result.flatten(&result)),
            )
        }
        (Ok(_), _) => Some(false),
    }
}

/// Constant leaves for the inputs.
struct Sample {
    leaves: HashMap<Head, Term>,
    memo: HashMap<Term, Term>,
}

impl Sample {
    fn evaluate(&mut self, condition: Term) -> Option<bool> {
        match expand(self.substitute(condition), MAX_NODES)? {
            Term::Bool(value) => Some(value),
            // An intermediate result exceeds 128 bits.
            _ => None,
        }
    }

    fn substitute(&mut self, term: Term) -> Term {
        let Some((head, operands)) = term.node() else {
            return term;
        };
        if let Some(known) = self.memo.get(&term) {
            return *known;
        }
        let result = match self.leaves.get(&head).copied() {
            Some(leaf) => {
                // A constant leaf has no binder, so the arguments may have loose indices.
                let arguments =
                    Vec::from_iter(operands.iter().map(|operand| self.substitute(*operand)));
                leaf.instantiate(&arguments)
            }
            None => head.rebuilt(&operands, |operand| self.substitute(operand)),
        };
        self.memo.insert(term, result);
        result
    }
}
