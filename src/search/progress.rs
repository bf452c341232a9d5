//! Progress reports, and estimates of the size of the state space.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::bfs::{Explored, SearchContext};
use super::limits::Progress;

/// The minimum time between two reports.
const REPORT_EVERY: Duration = Duration::from_millis(100);

/// The number of layers over which growth is averaged, because many models alternate between two rates.
const SPAN: usize = 2;

/// The factors by which the low and the high size estimate scale the recent slowdown of layer growth.
const SLOWING: [f64; 2] = [3.0, 0.4];

/// The maximum number of layers to extrapolate.
const HORIZON: usize = 1_000;

/// An estimate of the state space's size, extrapolated from the last layers. It is not a bound.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Estimate {
    /// The recent ratio between the sizes of consecutive layers.
    pub growth: f64,
    /// The estimated total number of states, or `None` if no estimate is possible yet.
    pub states: Option<RangeInclusive<usize>>,
    /// The number of states that this process expands per second.
    pub rate: f64,
}

/// Returns the growth rate and the estimated total, given the first id of each complete layer and of the next one.
fn extrapolate(starts: &[u32]) -> Option<(f64, Option<RangeInclusive<usize>>)> {
    let starts: &[u32; 2 * SPAN + 2] = starts.last_chunk()?;
    let [older, old, last] = [0, SPAN, 2 * SPAN].map(|at| f64::from(starts[at + 1] - starts[at]));
    let [before, growth] = [old / older, last / old].map(|ratio| ratio.ln() / SPAN as f64);
    // Layer sizes usually follow a bell curve, on which the logarithm of growth falls linearly.
    let slowing = ((before - growth) / SPAN as f64).max(0.0);
    let [least, most] = SLOWING.map(|factor| {
        let (mut growth, mut layer, mut all) = (growth, last, f64::from(starts[2 * SPAN + 1]));
        let all = (0..HORIZON).find_map(|_| {
            growth -= factor * slowing;
            layer *= growth.exp();
            all += layer;
            (layer < 1.0).then_some(all)
        })?;
        // Callers add to the estimate, so it must not saturate.
        (all < isize::MAX as f64).then_some(all as usize)
    });
    let states = least
        .zip(most)
        .filter(|(least, most)| most / 1_000 < *least);
    Some((growth.exp(), states.map(|(least, most)| least..=most)))
}

/// Sends periodic progress reports to an observer.
pub struct ProgressReporter {
    last: Duration,
    /// The time at which this search began. Earlier searches may have used the same clock.
    started: Option<Duration>,
    /// The number of states that were expanded before this process resumed the search.
    inherited: u32,
    /// The bit mask of the properties that were already passed to [`SearchContext::on_found`].
    announced: u64,
}

impl ProgressReporter {
    /// Creates a reporter for a search that continues from `explored`.
    pub fn after(explored: &Explored) -> Self {
        ProgressReporter {
            last: Duration::ZERO,
            started: None,
            announced: 0,
            inherited: explored.ancestry.families().saturating_sub(1),
        }
    }

    /// Reports progress if a report is due. `queue` is the number of states that are found but not expanded.
    pub fn tell(&mut self, explored: &Explored, queue: usize, setting: &SearchContext<'_>) {
        for (property, found) in explored.found.iter().enumerate() {
            if found.is_some() && self.announced >> property & 1 == 0 {
                self.announced |= 1 << property;
                (setting.on_found)(explored, property);
            }
        }
        let (elapsed, observer) = (setting.clock.elapsed(), setting.observer);
        let started = *self.started.get_or_insert(elapsed);
        if elapsed < self.last + REPORT_EVERY {
            return;
        }
        self.last = elapsed;
        let ahead = explored.ahead;
        // The breadth-first search also queues the states that the lookahead has expanded.
        let queue = if ahead.is_used {
            ahead.unexpanded
        } else {
            queue
        };
        let progress = Progress {
            states: explored.states() + ahead.states,
            transitions: explored.transitions,
            depth: explored.depth(),
            queue,
            elapsed,
            restarts: 0,
        };
        // Layers say little about a space that is mostly explored depth first.
        let Some((growth, states)) = extrapolate(&explored.layers).filter(|_| ahead.states == 0)
        else {
            return observer.progress(&progress);
        };
        let found = progress.states;
        let states = states.filter(|states| *states.end() >= found);
        let seconds = (elapsed - started).max(REPORT_EVERY).as_secs_f64();
        let estimate = Estimate {
            growth,
            states: states.map(|states| found.max(*states.start())..=*states.end()),
            rate: (found - queue - self.inherited as usize) as f64 / seconds,
        };
        observer.estimated(&progress, &estimate);
    }
}

#[cfg(test)]
mod tests {
    use super::extrapolate;

    fn starts(layers: impl Iterator<Item = u32>) -> Vec<u32> {
        let mut starts = vec![0];
        layers.for_each(|layer| starts.push(starts[starts.len() - 1] + layer));
        starts
    }

    /// The layer sizes are binomial coefficients: the numbers of subsets of 24 elements, by size.
    #[test]
    fn estimate_covers_the_total_of_bell_shaped_layers() {
        let subsets = |size| (0..size).fold(1, |subsets, at| subsets * (24 - at) / (at + 1));
        for layers in 8..16 {
            let states =
                extrapolate(&starts((0..layers).map(subsets))).and_then(|(_, states)| states);
            assert!(
                states
                    .as_ref()
                    .is_some_and(|states| states.contains(&(1 << 24))),
                "{layers}: {states:?}"
            );
        }
    }

    #[test]
    fn overflowing_estimate_has_no_total() {
        let layers = [1, 10, 100, 1_000, 9_500, 90_000];
        let estimate = extrapolate(&starts(layers.into_iter()));
        assert!(matches!(estimate, Some((_, None))), "{estimate:?}");
    }

    #[test]
    fn steady_growth_has_no_estimated_total() {
        for growth in [1_u32, 3] {
            let estimate = extrapolate(&starts((0..10).map(|depth| growth.pow(depth))));
            assert!(
                matches!(estimate, Some((found, None)) if found.round() == f64::from(growth)),
                "{estimate:?}"
            );
        }
        assert_eq!(extrapolate(&[0, 1, 3]), None);
    }
}
