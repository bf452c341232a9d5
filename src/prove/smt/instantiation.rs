//! Replaces the quantifiers and sums over arbitrary maps by finitely many of their consequences.
//!
//! This is the method of Bradley, Manna and Sipma ("What's decidable about arrays?", 2006), in rounds. The query treats
//! each quantifier and sum as a constant, and lemmas constrain it. Every lemma holds for all finite maps, given a
//! suitable choice of its new witness. An unsatisfiable query is therefore a proof. A satisfiable one shows nothing.

use super::expansion::{is_among, sum_at};
use super::triggers::Triggers;
use crate::symbolic::map::MAX_ENTRIES;
use crate::symbolic::term::{HashMap, Head, IndexSet, Input, Term};

const MAX_LEMMAS: usize = 40_000;

/// Returns assertions that are satisfiable if `assumed` and `goal` can both hold. More `rounds` give more lemmas.
pub(crate) fn instantiate(assumed: Term, goal: Term, rounds: usize) -> Vec<Term> {
    let mut lemmas = Lemmas::default();
    lemmas.add(Term::TRUE, goal);
    // Each pair of sums needs a witness, so at first only those of the goal are compared with the others.
    let compared = if rounds < 3 {
        lemmas.sums.len()
    } else {
        usize::MAX
    };
    lemmas.add(Term::TRUE, assumed);
    (0..rounds).for_each(|_| lemmas.instantiate_universals());
    if !lemmas.sums.is_empty() {
        lemmas.relate_sums(compared);
        (0..rounds).for_each(|_| lemmas.instantiate_universals());
    }
    Vec::from_iter(lemmas.asserted)
}

#[derive(Default)]
struct Lemmas {
    asserted: IndexSet<Term>,
    /// The subterms of the assertions, each with whether it occurs positively.
    visited: IndexSet<(Term, bool)>,
    /// The quantifiers that occur positively.
    universals: Vec<Binder>,
    sums: Vec<Binder>,
    /// The arguments at which the inputs of each family are read.
    reads: HashMap<usize, IndexSet<Vec<Term>>>,
}

/// A quantifier or a sum.
struct Binder {
    term: Term,
    body: Term,
    triggers: Triggers,
    /// The keys at which a quantifier has been instantiated.
    instantiated: IndexSet<Vec<Term>>,
}

impl Lemmas {
    /// Asserts an implication. Its premise is a quantifier whose polarity is already accounted for.
    fn add(&mut self, premise: Term, conclusion: Term) {
        self.asserted.insert(premise.implies(conclusion));
        self.visit(conclusion, true);
    }

    fn visit(&mut self, term: Term, is_positive: bool) {
        let Some((head, operands)) = term
            .node()
            .filter(|_| self.visited.insert((term, is_positive)))
        else {
            return;
        };
        let binder = || {
            let triggers = Triggers::of(operands[0], head.width());
            Binder {
                term,
                body: operands[0],
                triggers,
                instantiated: IndexSet::default(),
            }
        };
        match head {
            Head::All(_) if is_positive => self.universals.push(binder()),
            Head::All(width) => {
                self.add(term.not(), operands[0].instantiate(&witness(width)).not())
            }
            Head::Sum { max, .. } => {
                self.sums.push(binder());
                self.asserted
                    .insert(term.is_within(0, MAX_ENTRIES * i128::from(max)));
            }
            Head::Not => self.visit(operands[0], !is_positive),
            Head::And | Head::Ite => {
                if head == Head::Ite {
                    self.visit(operands[0], !is_positive);
                }
                operands
                    .iter()
                    .for_each(|operand| self.visit(*operand, is_positive));
            }
            _ => {
                if let Head::Input(input) = head {
                    self.reads
                        .entry(input.family)
                        .or_default()
                        .insert(operands.to_vec());
                }
                operands
                    .iter()
                    .for_each(|operand| self.visit(*operand, true));
            }
        }
    }

    /// Returns the keys at which the assertions read or set the maps that a binder ranges over.
    fn keys(&self, Binder { triggers, .. }: &Binder) -> Vec<Vec<Term>> {
        let mut keys = triggers
            .compared
            .iter()
            .fold(vec![Vec::new()], |keys, terms| {
                let longer = keys
                    .iter()
                    .flat_map(|key| terms.iter().map(|term| [&key[..], &[*term]].concat()));
                longer.collect()
            });
        for (family, positions) in &triggers.reads {
            let reads = self.reads.get(family).into_iter().flatten();
            keys.extend(reads.map(|arguments| positions.iter().map(|at| arguments[*at]).collect()));
        }
        keys
    }

    fn instantiate_universals(&mut self) {
        let keys = Vec::from_iter(self.universals.iter().map(|universal| self.keys(universal)));
        for (at, keys) in keys.into_iter().enumerate() {
            for key in keys {
                let Binder {
                    term,
                    body,
                    ref mut instantiated,
                    ..
                } = self.universals[at];
                if self.asserted.len() < MAX_LEMMAS && instantiated.insert(key.clone()) {
                    self.add(term, body.instantiate(&key));
                }
            }
        }
    }

    /// Splits each sum into its terms at the known keys and a rest. A rest is not negative, and exceeds another only if
    /// one of its terms does. One sum of each such pair is among the first `compared`.
    fn relate_sums(&mut self, compared: usize) {
        let all: IndexSet<_> = self.sums.iter().flat_map(|sum| self.keys(sum)).collect();
        let parts = self.sums.iter().map(|sum| {
            let width = sum.triggers.compared.len();
            let keys = Vec::from_iter(all.iter().filter(|key| key.len() == width).cloned());
            let rest = sum
                .term
                .minus(sum_at(&keys, |key| sum.body.instantiate(key)));
            (sum.body, width, keys, rest)
        });
        let parts = Vec::from_iter(parts);
        for (first, (body, width, keys, rest)) in parts.iter().enumerate() {
            self.add(Term::TRUE, Term::ZERO.at_most(*rest));
            for (second, other) in parts.iter().enumerate() {
                // In place of itself, a sum is compared with zero.
                let (other_body, other_rest) = if first == second {
                    (Term::ZERO, Term::ZERO)
                } else {
                    (other.0, other.3)
                };
                if first.min(second) < compared
                    && *width == other.1
                    && self.asserted.len() < MAX_LEMMAS
                {
                    let key = witness(*width);
                    let exceeds = other_body.instantiate(&key).less(body.instantiate(&key));
                    self.add(
                        Term::TRUE,
                        rest.at_most(other_rest)
                            .or(exceeds.and(is_among(&key, keys).not())),
                    );
                }
            }
        }
    }
}

/// Returns a new arbitrary key.
fn witness(width: usize) -> Vec<Term> {
    let input = || Input {
        id: Term::arena_size(),
        family: usize::MAX,
        min: i64::MIN.into(),
        max: u64::MAX.into(),
    };
    (0..width).map(|_| input().applied(0)).collect()
}
