//! Decides from paired times whether a path's speed has changed.
//!
//! The interval of the median ratio is that of the sign test. It assumes no distribution, so outliers cannot mislead it.

use std::fmt;

use anyhow::Result;

/// The probability that any interval of a run misses its true ratio.
const ERROR_RATE: f64 = 0.01;

/// The numbers of pairs after which sampling stops if the verdict is clear.
const STAGES: [usize; 5] = [32, 64, 128, 256, 512];

/// A change must exceed this factor, because the few layouts of the code can cause a smaller one.
const MIN_CHANGE: f64 = 1.02;

/// "No difference" rules out a change by this factor. It exceeds `MIN_CHANGE`, so that a narrow interval always decides.
const MAX_UNCHANGED: f64 = 1.03;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    Faster,
    Slower,
    NoDifference,
    Unclear,
}

/// The medians of a path's pairs.
pub(crate) struct Estimate {
    /// The nanoseconds of an operation in the working tree.
    time: f64,
    /// The time before divided by the time after, so that above 1 is faster.
    speed: f64,
    interval: [f64; 2],
}

impl Estimate {
    /// Calls `pair` for the times before and after, until the verdict is clear or the stages end. The run has `rows` paths.
    pub(crate) fn measure(rows: usize, mut pair: impl FnMut() -> Result<[f64; 2]>) -> Result<Self> {
        // Each stage of each row is a chance to err, so they share the error rate (Bonferroni's correction).
        let error_rate = ERROR_RATE / (rows * STAGES.len()) as f64;
        let mut pairs = Vec::new();
        loop {
            pairs.push(pair()?);
            if STAGES.contains(&pairs.len()) {
                let estimate = Self::of(&pairs, error_rate);
                if estimate.verdict() != Verdict::Unclear || STAGES.ends_with(&[pairs.len()]) {
                    return Ok(estimate);
                }
            }
        }
    }

    fn of(pairs: &[[f64; 2]], error_rate: f64) -> Self {
        let sorted = |value: fn(&[f64; 2]) -> f64| {
            let mut values = Vec::from_iter(pairs.iter().map(value));
            values.sort_by(f64::total_cmp);
            values
        };
        let speeds = sorted(|[before, after]| before / after);
        let middle = pairs.len() / 2;
        let outside = outside_interval(pairs.len(), error_rate);
        Self {
            time: sorted(|[_, after]| *after)[middle],
            speed: speeds[middle],
            interval: [speeds[outside], speeds[pairs.len() - 1 - outside]],
        }
    }

    pub(crate) fn verdict(&self) -> Verdict {
        let [low, high] = self.interval;
        if low > MIN_CHANGE {
            Verdict::Faster
        } else if high < 1.0 / MIN_CHANGE {
            Verdict::Slower
        } else if low > 1.0 / MAX_UNCHANGED && high < MAX_UNCHANGED {
            Verdict::NoDifference
        } else {
            Verdict::Unclear
        }
    }
}

impl fmt::Display for Estimate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [low, high] = self.interval;
        let verdict = match self.verdict() {
            Verdict::Faster => "faster",
            Verdict::Slower => "slower",
            Verdict::NoDifference => "no difference",
            Verdict::Unclear => "unclear",
        };
        write!(f, "{:8.2} ns  ", self.time)?;
        write!(f, "{:.3} ({low:.3} to {high:.3})  {verdict:13}", self.speed)
    }
}

/// Returns how many of `count` sorted values lie beyond each end of their median's interval. Each value is below the true
/// median with probability 1/2, so the number of those is binomial.
fn outside_interval(count: usize, error_rate: f64) -> usize {
    let mut probability = 0.5_f64.powi(count as i32);
    let mut tail = probability;
    let mut outside = 0;
    loop {
        probability *= (count - outside) as f64 / (outside + 1) as f64;
        tail += probability;
        if 2.0 * tail > error_rate {
            return outside;
        }
        outside += 1;
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    /// Returns the estimates of 200 paths whose time changes by `factor`. Both times of a pair share the machine's load.
    /// Each also has its own `noise`, and one in ten is an outlier.
    fn estimates(factor: f64, noise: f64) -> Vec<Estimate> {
        const ROWS: usize = 200;
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let mut pair = || {
            let load = random.random_range(1.0..2.0);
            Ok([1.0, factor].map(|time| {
                let outlier = if random.random_bool(0.1) { 3.0 } else { 1.0 };
                time * load * outlier * (1.0 + random.random_range(0.0..noise))
            }))
        };
        Vec::from_iter((0..ROWS).map(|_| Estimate::measure(ROWS, &mut pair).unwrap()))
    }

    #[test]
    fn noisy_pairs_get_the_right_verdict_and_interval() {
        for (factor, noise, verdict) in [
            (1.0, 0.1, Verdict::NoDifference),
            (1.01, 0.05, Verdict::NoDifference),
            (1.05, 0.1, Verdict::Slower),
            (0.95, 0.1, Verdict::Faster),
            (1.0, 2.0, Verdict::Unclear),
        ] {
            for estimate in estimates(factor, noise) {
                let [low, high] = estimate.interval;
                assert_eq!(estimate.verdict(), verdict, "{factor}: {low} to {high}");
                assert!(
                    (low..high).contains(&factor.recip()),
                    "{factor}: {low} to {high}"
                );
            }
        }
    }

    #[test]
    fn interval_matches_the_tables_of_the_sign_test() {
        assert_eq!(outside_interval(20, 0.05), 5);
        assert_eq!(outside_interval(100, 0.05), 39);
        assert_eq!(outside_interval(100, 0.01), 36);
    }
}
