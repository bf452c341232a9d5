//! The subset sums of a counter's updates, which are the values that a read may return.

/// The maximum number of separate ranges of sums. Subset sum is NP-hard, so more ranges are merged into one.
const MAX_RANGES: usize = 64;

/// A superset of the subset sums. Its bounds are exact.
#[derive(Clone)]
pub(super) struct Sums {
    /// Sorted, inclusive ranges with gaps between them.
    ranges: Vec<(i128, i128)>,
    /// The greatest common divisor of the amounts.
    divisor: i128,
}

impl Default for Sums {
    fn default() -> Self {
        Sums {
            ranges: vec![(0, 0)],
            divisor: 0,
        }
    }
}

impl Sums {
    /// Adds an amount that a subset may or may not include.
    pub(super) fn include(&mut self, amount: i128) {
        self.divisor = gcd(self.divisor, amount.abs());
        let ranges = &mut self.ranges;
        let count = ranges.len();
        ranges.extend_from_within(..);
        for range in &mut ranges[count..] {
            *range = (range.0 + amount, range.1 + amount);
        }
        ranges.sort();
        ranges.dedup_by(|next, previous| {
            let touches = next.0 <= previous.1 + 1;
            if touches {
                previous.1 = previous.1.max(next.1);
            }
            touches
        });
        if ranges.len() > MAX_RANGES {
            self.ranges = vec![self.bounds()];
        }
    }

    pub(super) fn bounds(&self) -> (i128, i128) {
        (self.ranges[0].0, self.ranges[self.ranges.len() - 1].1)
    }

    pub(super) fn contains(&self, sum: i128) -> bool {
        let mut ranges = self.ranges.iter();
        sum % self.divisor.max(1) == 0 && ranges.any(|(low, high)| (*low..=*high).contains(&sum))
    }
}

/// Returns the greatest common divisor of two non-negative numbers.
pub(super) fn gcd(a: i128, b: i128) -> i128 {
    if b == 0 { a } else { gcd(b, a % b) }
}
