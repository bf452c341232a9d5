//! Enumerates the integer solutions of one linear equation with bounded variables: a bounded knapsack problem.

use super::sums::gcd;
use crate::history::eventual::budget::{Budget, Cutoff};

/// A positive coefficient times a variable in `low..=high`. That range includes zero.
pub(super) struct Term {
    pub(super) coefficient: i128,
    pub(super) low: i128,
    pub(super) high: i128,
    /// The part of the range in which the first solution stays if it can.
    pub(super) preferred: (i128, i128),
}

/// The bounds and a divisor of all values of a sum of terms.
#[derive(Clone, Copy, Default)]
struct Reach {
    low: i128,
    high: i128,
    divisor: i128,
}

pub(super) struct Equation {
    /// At least one term, in descending order of coefficients. Large ones go first, which saves the small ones.
    terms: Vec<Term>,
    /// The reach of each suffix of `terms`, including the empty one.
    reaches: Vec<Reach>,
    sum: i128,
}

impl Equation {
    pub(super) fn new(terms: Vec<Term>, sum: i128) -> Self {
        let mut reaches = vec![Reach::default(); terms.len() + 1];
        for (at, term) in terms.iter().enumerate().rev() {
            let rest = reaches[at + 1];
            let step = term.coefficient * i128::from(term.low < term.high);
            reaches[at] = Reach {
                low: rest.low + term.coefficient * term.low,
                high: rest.high + term.coefficient * term.high,
                divisor: gcd(rest.divisor, step),
            };
        }
        Equation {
            terms,
            reaches,
            sum,
        }
    }

    /// Returns the next solution, if any. `ranks` is the position in the enumeration, which starts at all zeros.
    pub(super) fn next_solution(
        &self,
        ranks: &mut [i128],
        budget: &mut Budget<'_>,
    ) -> Result<Option<Vec<i128>>, Cutoff> {
        let mut values = Vec::with_capacity(self.terms.len());
        let mut rest = self.sum;
        while values.len() < self.terms.len() {
            budget.spend(1)?;
            let at = values.len();
            if let Some(value) = self.value(at, rest, ranks[at]) {
                rest -= self.terms[at].coefficient * value;
                values.push(value);
            } else if let Some(value) = values.pop() {
                rest += self.terms[at - 1].coefficient * value;
                ranks[at] = 0;
                ranks[at - 1] += 1;
            } else {
                return Ok(None);
            }
        }
        ranks[values.len() - 1] += 1;
        Ok(Some(values))
    }

    /// Returns the value with this `rank` for variable `at`, if it and the later terms must sum to `sum`. Ranks grow
    /// with the distance from the greedy choice.
    fn value(&self, at: usize, sum: i128, rank: i128) -> Option<i128> {
        let term = &self.terms[at];
        let rest = self.reaches[at + 1];
        let low = -(rest.high - sum).div_euclid(term.coefficient);
        let low = low.max(term.low);
        let high = (sum - rest.low).div_euclid(term.coefficient).min(term.high);
        if rank > high - low || sum % self.reaches[at].divisor.max(1) != 0 {
            return None;
        }
        let greedy = (sum / term.coefficient).clamp(term.preferred.0, term.preferred.1);
        let first = greedy.clamp(low, high);
        let outward = if first < 0 { -1 } else { 1 };
        Some(if rank > 2 * (first - low) {
            low + rank
        } else if rank > 2 * (high - first) {
            high - rank
        } else if rank % 2 == 0 {
            first + outward * rank / 2
        } else {
            first - outward * (rank + 1) / 2
        })
    }
}
