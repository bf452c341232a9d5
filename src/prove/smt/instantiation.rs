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
    let of_goal = lemmas.sums.len();
    lemmas.add(Term::TRUE, assumed);
    (0..rounds).for_each(|_| lemmas.instantiate_universals());
    if !lemmas.sums.is_empty() {
        lemmas.relate_sums(if rounds < 3 { of_goal } else { usize::MAX });
        (0..rounds).for_each(|_| lemmas.instantiate_universals());
    }
    lemmas.asserted.into_iter().collect()
}

#[derive(Default)]
struct Lemmas {
    asserted: IndexSet<Term>,
    /// The subterms of the assertions, each with whether it occurs positively.
    visited: IndexSet<(Term, bool)>,
    /// The quantifiers that occur positively.
    universals: Vec<Binder>,
    /// The index of each quantifier with each key at which it has been instantiated.
    instantiated: IndexSet<(usize, Vec<Term>)>,
    sums: Vec<Binder>,
    /// The arguments at which the inputs of each family are read.
    reads: HashMap<usize, IndexSet<Vec<Term>>>,
}

/// A quantifier or a sum.
struct Binder {
    term: Term,
    body: Term,
    triggers: Triggers,
}

impl Lemmas {
    /// Asserts an implication. Its premise is a quantifier whose polarity is already accounted for.
    fn add(&mut self, premise: Term, conclusion: Term) {
        self.asserted.insert(premise.implies(conclusion));
        self.visit(conclusion, true);
    }

    fn visit(&mut self, term: Term, is_positive: bool) {
        let is_new = self.visited.insert((term, is_positive));
        let Some((head, operands)) = term.node().filter(|_| is_new) else {
            return;
        };
        let binder = || Binder {
            term,
            body: operands[0],
            triggers: Triggers::of(operands[0], head.width()),
        };
        match head {
            Head::All(_) if is_positive => self.universals.push(binder()),
            Head::All(width) => {
                self.add(term.not(), operands[0].instantiate(&witness(width)).not())
            }
            Head::Sum { max, .. } => {
                self.sums.push(binder());
                let is_bounded = term.is_within(0, MAX_ENTRIES * i128::from(max));
                self.asserted.insert(is_bounded);
            }
            Head::Not | Head::Ite => self.visit(operands[0], !is_positive),
            Head::Input(input) => {
                let reads = self.reads.entry(input.family).or_default();
                reads.insert(operands.to_vec());
            }
            _ => {}
        }
        // The condition of an `Ite` occurs in both polarities.
        if head.width() == 0 && head != Head::Not {
            let is_boolean = matches!(head, Head::And | Head::Ite);
            for operand in operands.iter() {
                self.visit(*operand, is_positive || !is_boolean);
            }
        }
    }

    /// Returns the keys at which the assertions read or set the maps that a binder ranges over.
    fn keys(&self, Binder { triggers, .. }: &Binder) -> Vec<Vec<Term>> {
        let mut keys = vec![Vec::new()];
        for terms in &triggers.compared {
            let longer = |key: Vec<_>| terms.iter().map(move |it| [&key[..], &[*it]].concat());
            keys = keys.into_iter().flat_map(longer).collect();
        }
        for (family, positions) in &triggers.reads {
            let reads = self.reads.get(family).into_iter().flatten();
            keys.extend(reads.map(|arguments| positions.iter().map(|at| arguments[*at]).collect()));
        }
        keys
    }

    fn instantiate_universals(&mut self) {
        let keys: Vec<_> = self.universals.iter().map(|it| self.keys(it)).collect();
        for (at, keys) in keys.into_iter().enumerate() {
            let Binder { term, body, .. } = self.universals[at];
            for key in keys {
                if self.asserted.len() < MAX_LEMMAS && self.instantiated.insert((at, key.clone())) {
                    self.add(term, body.instantiate(&key));
                }
            }
        }
    }

    /// Splits each sum into its terms at the known keys and a rest. A rest is not negative, and exceeds another only if
    /// one of its terms does. One sum of each such pair is among the first `compared`.
    fn relate_sums(&mut self, compared: usize) {
        let all: IndexSet<_> = self.sums.iter().flat_map(|sum| self.keys(sum)).collect();
        let mut parts = Vec::new();
        for sum in &self.sums {
            let width = sum.triggers.compared.len();
            let keys: Vec<_> = all.iter().filter(|it| it.len() == width).cloned().collect();
            let known = sum_at(&keys, |key| sum.body.instantiate(key));
            parts.push((width, keys, [sum.body, sum.term.minus(known)]));
        }
        for (first, (width, keys, [body, rest])) in parts.iter().enumerate() {
            self.add(Term::TRUE, Term::ZERO.at_most(*rest));
            for (second, other) in parts.iter().enumerate().filter(|it| it.1.0 == *width) {
                // In place of itself, a sum is compared with zero.
                let is_itself = first == second;
                let [other_body, other_rest] = if is_itself { [Term::ZERO; 2] } else { other.2 };
                if first.min(second) < compared && self.asserted.len() < MAX_LEMMAS {
                    let key = witness(*width);
                    let exceeds = other_body.instantiate(&key).less(body.instantiate(&key));
                    let is_witness = exceeds.and(is_among(&key, keys).not());
                    self.add(Term::TRUE, rest.at_most(other_rest).or(is_witness));
                }
            }
        }
    }
}

/// Returns a new arbitrary key.
fn witness(width: usize) -> Vec<Term> {
    let range = (i64::MIN.into(), u64::MAX.into());
    let input = |_| Input::applied(Term::arena_size(), usize::MAX, range, 0);
    (0..width).map(input).collect()
}
