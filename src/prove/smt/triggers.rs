//! The places at which the body of a quantifier or a sum uses its key.

use crate::symbolic::term::{Head, IndexSet, Term};

/// The uses of the lowest loose indices of a term.
pub(super) struct Triggers {
    /// For each index, the closed terms that it is compared with. They include every key that was set in a map.
    pub(super) compared: Vec<IndexSet<Term>>,
    /// The family of each input that takes all the indices as arguments, and the position of each index among them.
    pub(super) reads: IndexSet<(usize, Vec<usize>)>,
}

impl Triggers {
    pub(super) fn of(body: Term, width: usize) -> Self {
        let mut triggers = Self {
            compared: vec![IndexSet::default(); width],
            reads: IndexSet::default(),
        };
        triggers.visit(body, 0, &mut IndexSet::default());
        triggers
    }

    fn visit(&mut self, term: Term, depth: usize, visited: &mut IndexSet<(Term, usize)>) {
        let is_new = term.loose() > depth && visited.insert((term, depth));
        let Some((head, operands)) = term.node().filter(|_| is_new) else {
            return;
        };
        let position = |index| {
            let variable = Head::Bound(depth + index).of(&[]);
            operands.iter().position(|operand| *operand == variable)
        };
        match head {
            Head::Input(input) => {
                let positions: Option<_> = (0..self.compared.len()).map(position).collect();
                self.reads.extend(positions.map(|it| (input.family, it)));
            }
            Head::Equal => {
                for (index, compared) in self.compared.iter_mut().enumerate() {
                    let other = position(index).map(|at| operands[1 - at]);
                    compared.extend(other.filter(|other| other.loose() == 0));
                }
            }
            _ => {}
        }
        for operand in operands.iter() {
            self.visit(*operand, depth + head.width(), visited);
        }
    }
}
