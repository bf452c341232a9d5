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
        let Some((head, operands)) = term
            .node()
            .filter(|_| term.loose() > depth && visited.insert((term, depth)))
        else {
            return;
        };
        let indices = 0..self.compared.len();
        let position = |index| {
            operands
                .iter()
                .position(|operand| *operand == Head::Bound(depth + index).of(&[]))
        };
        match head {
            Head::Input(input) => {
                let positions: Option<_> = indices.map(position).collect();
                self.reads
                    .extend(positions.map(|positions| (input.family, positions)));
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
