//! The subset sums of a counter's updates, which are the values that a read may return.

/// The maximum number of separate ranges of sums. Subset sum is NP-hard, so more ranges are merged into one.
const MAX_RANGES: usize = 64;

/// A superset of the subset sums, as sorted, inclusive ranges with gaps between them. Its bounds are exact.
pub(super) struct Sums(Vec<(i128, i128)>);

impl Default for Sums {
    fn default() -> Self {
        Sums(vec![(0, 0)])
    }
}

impl Sums {
    /// Adds an amount that a subset may or may not include.
    pub(super) fn include(&mut self, amount: i128) {
        let (count, ranges) = (self.0.len(), &mut self.0);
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
            self.0 = vec![self.bounds()];
        }
    }

    pub(super) fn bounds(&self) -> (i128, i128) {
        (self.0[0].0, self.0[self.0.len() - 1].1)
    }

    pub(super) fn contains(&self, sum: i128) -> bool {
        self.0
            .iter()
            .any(|(low, high)| (*low..=*high).contains(&sum))
    }
}
