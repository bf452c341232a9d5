//! Compares the native and the symbolic form of each function on random arguments.
//!
//! A function runs symbolically once, on arbitrary arguments as in a proof. Its terms are then evaluated for each sample.

use std::iter::zip;

use rand_chacha::ChaCha8Rng;

use crate::context::{Context, Inputs, call_natively, show_call};
use crate::property::NO_OVERFLOW;
use crate::shape::{Shape, Spread};
use crate::smt::expand;
use crate::symbolic::paths::Summary;
use crate::symbolic::term::{HashMap, Rewriter, Rule, Term};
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
    for (native, symbolic) in zip(&program.native, &program.symbolic) {
        let mut context = Context::new(program, Inputs::Unbounded);
        let summary = context.summarize(symbolic);
        let is_constant = native.parameters.is_empty();
        for _ in 0..if is_constant { 1 } else { samples } {
            let sample = |shape| Shape::random(shape, MAX_ENTRIES, Spread::Extreme, random);
            let arguments: Vec<_> = native.shapes().map(sample).collect();
            let arguments: Vec<_> = arguments.iter().collect();
            let agrees = agree(native, &summary, &context.unknowns, &arguments);
            if agrees == Some(false) {
                let call = show_call(native, &arguments);
                return Err(format!("the native and the symbolic form differ on {call}"));
            }
            agreed += usize::from(agrees.is_some());
        }
    }
    Ok(agreed)
}

/// Returns whether both forms panic or both return the same value, or `None` if that cannot be evaluated.
fn agree(native: &Function, summary: &Summary, inputs: &[Term], values: &[&Value]) -> Option<bool> {
    let leaves = zip(native.shapes(), values).flat_map(|(shape, value)| shape.flatten(value));
    let heads = inputs.iter().filter_map(|input| Some(input.node()?.0));
    let leaves: HashMap<_, _> = heads.zip(leaves).collect();
    let rule: Rule<'_> = &|rewriter, _, head, operands| {
        let leaf = leaves.get(&head)?;
        // A constant leaf has no binder, so its key may have loose indices.
        let key: Vec<_> = operands.iter().map(|it| rewriter.rewrite(*it)).collect();
        Some(leaf.instantiate(&key))
    };
    let mut sample = Rewriter::new(rule);
    let overflows = evaluate(sample.rewrite(summary.failure(NO_OVERFLOW)))?;
    let panics = evaluate(sample.rewrite(Term::any(summary.failures.values().copied())))?;
    match (call_natively(native, values), &summary.leaves) {
        (Err(_), _) => Some(panics),
        // Native arithmetic wraps in a build without overflow checks.
        (Ok(_), _) if overflows => None,
        (Ok(result), Some(leaves)) if !panics => {
            let leaves: Vec<_> = leaves.iter().map(|leaf| sample.rewrite(*leaf)).collect();
            let shape = &native.result;
            evaluate(shape.are_equal(&leaves, &shape.flatten(&result)))
        }
        (Ok(_), _) => Some(false),
    }
}

/// Returns the value of a condition without inputs, unless an intermediate result exceeds 128 bits.
fn evaluate(condition: Term) -> Option<bool> {
    let value = expand(condition, MAX_NODES)?;
    value.node().is_none().then_some(value == Term::TRUE)
}
