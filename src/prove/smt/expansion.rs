//! Eliminates the quantifiers and sums of a term whose maps have only entries that were set explicitly.
//!
//! Each key of such a map occurs in a comparison with the bound variable. At any other key, the body of a quantifier is
//! true and that of a sum is zero. The expansion is therefore exact.

use super::triggers::Triggers;
use crate::symbolic::term::{HashMap, Head, Term};

/// Returns an equivalent term without quantifiers and sums, or `None` if it needs more than `max_nodes` new nodes.
pub(crate) fn expand(term: Term, max_nodes: usize) -> Option<Term> {
    let mut expansion = Expansion {
        memo: HashMap::default(),
        max_size: Term::arena_size() + max_nodes,
    };
    let expanded = expansion.expand(term);
    (Term::arena_size() <= expansion.max_size).then_some(expanded)
}

struct Expansion {
    memo: HashMap<Term, Term>,
    max_size: usize,
}

impl Expansion {
    fn expand(&mut self, term: Term) -> Term {
        let Some((head, operands)) = term.node().filter(|_| Term::arena_size() <= self.max_size)
        else {
            return term;
        };
        if let Some(known) = self.memo.get(&term) {
            return *known;
        }
        let expanded = match head {
            Head::All(_) | Head::Sum { .. } => {
                self.expand(without_first_variable(head, operands[0]))
            }
            _ => head.rebuilt(&operands, |operand| self.expand(operand)),
        };
        self.memo.insert(term, expanded);
        expanded
    }
}

/// Expands one variable at a time, because constant keys then rule out most combinations.
fn without_first_variable(head: Head, body: Term) -> Term {
    let keys = Vec::from_iter(Triggers::of(body, 1).compared.swap_remove(0));
    let width = head.width() - 1;
    let Head::Sum { max, .. } = head else {
        return Term::all(
            keys.iter()
                .map(|key| Head::All(width).of(&[body.instantiate(&[*key])])),
        );
    };
    let keys = Vec::from_iter(keys.iter().map(|key| vec![*key]));
    sum_at(&keys, |key| {
        Head::Sum { width, max }.of(&[body.instantiate(key)])
    })
}

/// Returns the sum of a term over the distinct keys among `keys`.
pub(super) fn sum_at(keys: &[Vec<Term>], term: impl Fn(&[Term]) -> Term) -> Term {
    let terms = keys
        .iter()
        .enumerate()
        .map(|(at, key)| is_among(key, &keys[..at]).select(Term::ZERO, term(key)));
    terms.fold(Term::ZERO, Term::plus)
}

pub(super) fn is_among(key: &[Term], keys: &[Vec<Term>]) -> Term {
    Term::any(keys.iter().map(|other| Term::are_equal(key, other)))
}
