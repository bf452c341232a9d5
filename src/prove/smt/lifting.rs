//! Lifts conditionals out of comparisons: `(if c { a } else { b }) < x` becomes `if c { a < x } else { b < x }`.
//!
//! A function with many paths returns deep trees of conditionals. A solver needs an arithmetic variable for each of
//! their nodes, and is much faster on the few comparisons at their leaves.

use crate::symbolic::term::{HashMap, Head, Term};

/// The number of lifted operations after which the rest stays as it is.
const MAX_OPERATIONS: usize = 100_000;

/// Returns equivalent assertions.
pub(super) fn lift(assertions: &[Term]) -> Vec<Term> {
    let mut lifting = Lifting::default();
    assertions.iter().map(|term| lifting.lift(*term)).collect()
}

#[derive(Default)]
struct Lifting {
    terms: HashMap<Term, Term>,
    operations: HashMap<(Head, Term, Term), Term>,
}

impl Lifting {
    fn lift(&mut self, term: Term) -> Term {
        let Some((head, operands)) = term.node().filter(|(head, _)| head.width() == 0) else {
            return term;
        };
        if let Some(known) = self.terms.get(&term) {
            return *known;
        }
        let operands = Vec::from_iter(operands.iter().map(|operand| self.lift(*operand)));
        let lifted = match (head, &operands[..]) {
            (Head::Less | Head::Equal, &[left, right])
            | (Head::Add | Head::Sub, &[left, right @ Term::Int(_)]) => {
                self.distribute(head, left, right)
            }
            _ => head.of(&operands),
        };
        self.terms.insert(term, lifted);
        lifted
    }

    fn distribute(&mut self, head: Head, left: Term, right: Term) -> Term {
        let trees = [left, right].map(|term| {
            term.node()
                .filter(|(head, _)| *head == Head::Ite)
                .map(|(_, parts)| (term, parts))
        });
        // Trees are built from the leaves, so the later node has the earlier branch.
        let Some((_, first)) = trees
            .iter()
            .flatten()
            .max()
            .filter(|_| self.operations.len() < MAX_OPERATIONS)
        else {
            return head.of(&[left, right]);
        };
        if let Some(known) = self.operations.get(&(head, left, right)) {
            return *known;
        }
        let [yes, no] = [1, 2].map(|side| {
            let part = |at: usize| {
                trees[at]
                    .as_ref()
                    .filter(|(_, parts)| parts[0] == first[0])
                    .map(|(_, parts)| parts[side])
            };
            self.distribute(head, part(0).unwrap_or(left), part(1).unwrap_or(right))
        });
        let result = first[0].select(yes, no);
        self.operations.insert((head, left, right), result);
        result
    }
}
