//! Eliminates the quantifiers and sums of a term whose maps have only entries that were set explicitly.
//!
//! Each key of such a map occurs in a comparison with the bound variable. At any other key, the body of a quantifier is
//! true and that of a sum is zero. The expansion is therefore exact.

use super::triggers::Triggers;
use crate::symbolic::term::{Head, Term};

/// Returns an equivalent term without quantifiers and sums, or `None` if it needs more than `max_nodes` new nodes.
pub(crate) fn expand(term: Term, max_nodes: usize) -> Option<Term> {
    let max_size = Term::arena_size() + max_nodes;
    let expanded = term.rewrite(&|rewriter, term, head, operands| match head {
        _ if Term::arena_size() > max_size => Some(term),
        _ if head.width() > 0 => Some(rewriter.rewrite(without_first_variable(head, operands[0]))),
        _ => None,
    });
    (Term::arena_size() <= max_size).then_some(expanded)
}

/// Expands one variable at a time, because constant keys then rule out most combinations.
fn without_first_variable(head: Head, body: Term) -> Term {
    let compared = &Triggers::of(body, 1).compared[0];
    let keys: Vec<_> = compared.iter().map(|key| vec![*key]).collect();
    let width = head.width() - 1;
    let at = |rest: Head, key: &[Term]| rest.of(&[body.instantiate(key)]);
    match head {
        Head::Sum { max, .. } => sum_at(&keys, |key| at(Head::Sum { width, max }, key)),
        _ => Term::all(keys.iter().map(|key| at(Head::All(width), key))),
    }
}

/// Returns the sum of a term over the distinct keys among `keys`.
pub(super) fn sum_at(keys: &[Vec<Term>], term: impl Fn(&[Term]) -> Term) -> Term {
    let mut sum = Term::ZERO;
    for (at, key) in keys.iter().enumerate() {
        sum = sum.plus(is_among(key, &keys[..at]).select(Term::ZERO, term(key)));
    }
    sum
}

pub(super) fn is_among(key: &[Term], keys: &[Vec<Term>]) -> Term {
    Term::any(keys.iter().map(|other| Term::are_equal(key, other)))
}
