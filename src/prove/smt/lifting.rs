//! Lifts conditionals out of comparisons: `(if c { a } else { b }) < x` becomes `if c { a < x } else { b < x }`.
//!
//! A function with many paths returns deep trees of conditionals. A solver needs an arithmetic variable for each of
//! their nodes, and is much faster on the few comparisons at their leaves.

use std::cell::RefCell;

use crate::symbolic::term::{HashMap, Head, Rewriter, Rule, Term};

/// The number of lifted operations after which the rest stays as it is.
const MAX_OPERATIONS: usize = 100_000;

/// The lifted form of each operation so far.
type Operations = HashMap<(Head, [Term; 2]), Term>;

/// Returns equivalent assertions.
pub(super) fn lift(assertions: &[Term]) -> Vec<Term> {
    let known = RefCell::default();
    let rule: Rule<'_> = &|rewriter, term, head, operands| match (head, operands) {
        (Head::All(_) | Head::Sum { .. }, _) => Some(term),
        (Head::Less | Head::Equal, &[left, right])
        | (Head::Add | Head::Sub, &[left, right @ Term::Int(_)]) => {
            let operands = [left, right].map(|operand| rewriter.rewrite(operand));
            Some(distribute(head, operands, &mut known.borrow_mut()))
        }
        _ => None,
    };
    let mut rewriter = Rewriter::new(rule);
    assertions.iter().map(|it| rewriter.rewrite(*it)).collect()
}

fn distribute(head: Head, operands: [Term; 2], known: &mut Operations) -> Term {
    let tree = |term: Term| term.node().filter(|it| it.0 == Head::Ite).map(|it| it.1);
    // Trees are built from the leaves, so the later node has the earlier branch.
    let first = operands.into_iter().filter(|it| tree(*it).is_some()).max();
    let (Some(first), ..MAX_OPERATIONS) = (first.and_then(tree), known.len()) else {
        return head.of(&operands);
    };
    if let Some(result) = known.get(&(head, operands)) {
        return *result;
    }
    let [yes, no] = [1, 2].map(|side| {
        let branch = |term| tree(term).filter(|it| it[0] == first[0]).map(|it| it[side]);
        distribute(head, operands.map(|it| branch(it).unwrap_or(it)), known)
    });
    let result = first[0].select(yes, no);
    known.insert((head, operands), result);
    result
}
