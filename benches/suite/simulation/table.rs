//! Compares the schedulers, and prints the results.

use std::array;
use std::ops::RangeInclusive;
use std::time::Duration;

use concord::Walks;

use super::controls::{self, MAX_STEPS, held, timed};
use super::protocol::{Bug, Protocol};
use super::walks;

const SCHEDULERS: [&str; 3] = ["concord", "timed", "held"];

/// A bug, with each scheduler's search for it from a seed.
pub(crate) struct Row {
    bug: Bug,
    searches: [fn(Bug, u64) -> Option<u64>; SCHEDULERS.len()],
}

impl Row {
    pub(crate) fn new<P: Protocol>(bug: Bug) -> Self {
        let searches = [
            walks::steps_to_find::<P>,
            |bug, seed| controls::steps_to_find(timed::<P>, Some(bug), seed),
            |bug, seed| controls::steps_to_find(held::<P>, Some(bug), seed),
        ];
        Row { bug, searches }
    }
}

/// The result of one scheduler on one or more bugs.
#[derive(Clone, Copy)]
pub(crate) struct Score {
    found: usize,
    tries: usize,
    /// The median steps, or the geometric mean of the medians. A miss counts as [`MAX_STEPS`].
    steps: f64,
    /// Whether a median was a miss, so that `steps` is too low.
    is_lower_bound: bool,
}

impl Score {
    fn median(results: impl Iterator<Item = Option<u64>>) -> Self {
        let mut results = Vec::from_iter(results);
        results.sort_by_key(|steps| steps.unwrap_or(u64::MAX));
        let median = results[results.len() / 2];
        Score {
            found: results.iter().flatten().count(),
            tries: results.len(),
            steps: median.unwrap_or(MAX_STEPS) as f64,
            is_lower_bound: median.is_none(),
        }
    }

    fn total(scores: &[Score]) -> Self {
        let logarithms = scores.iter().map(|score| score.steps.ln());
        Score {
            found: scores.iter().map(|score| score.found).sum(),
            tries: scores.iter().map(|score| score.tries).sum(),
            steps: (logarithms.sum::<f64>() / scores.len() as f64).exp(),
            is_lower_bound: scores.iter().any(|score| score.is_lower_bound),
        }
    }

    fn cell(self) -> String {
        let sign = if self.is_lower_bound { ">" } else { "" };
        format!("{sign}{:.0} ({}/{})", self.steps, self.found, self.tries)
    }
}

fn print_line(label: &str, cells: [String; SCHEDULERS.len()]) {
    let cells = cells.map(|cell| format!("{cell:>20}"));
    println!("{label:24}{}", cells.concat());
}

/// Prints the table of these bugs, and returns each scheduler's total.
pub(crate) fn compare(name: &str, rows: &[Row], seeds: &RangeInclusive<u64>) -> [Score; 3] {
    println!(
        "\n{name}, seeds {seeds:?}: median steps to a violation (found within {MAX_STEPS} steps)"
    );
    print_line("bug", SCHEDULERS.map(String::from));
    let mut table = Vec::new();
    for Row { bug, searches } in rows {
        let scores =
            searches.map(|search| Score::median(seeds.clone().map(|seed| search(*bug, seed))));
        print_line(&format!("{bug:?}"), scores.map(Score::cell));
        table.push(scores);
    }
    let column = |index: usize| Vec::from_iter(table.iter().map(|scores| scores[index]));
    let totals = array::from_fn(|index| Score::total(&column(index)));
    print_line("geometric mean", totals.map(Score::cell));
    totals
}

pub(crate) fn print_goal([concord, timed, held]: &[Score; 3]) {
    let ratio = concord.steps / timed.steps.min(held.steps);
    let is_met = concord.found == concord.tries && ratio <= 1.0;
    let verdict = if is_met { "met" } else { "missed" };
    println!("concord / better control: {ratio:.2}; at most 1, and every bug found: {verdict}");
}

/// Asserts that no scheduler reports the protocol without a bug. The controls take [`MAX_STEPS`] each.
pub(crate) fn assert_no_alarm<P: Protocol>(seed: u64, duration: Duration) {
    let name = P::NAME;
    let check = walks::check::<P>(None).timeout(duration);
    let checked = check.simulate(Walks::mixed(seed, u64::MAX));
    let sampled = checked.sampled().unwrap_or_else(|| panic!("{checked}"));
    assert!(sampled.findings.is_empty(), "{checked}");
    assert!(sampled.walks > 0, "{name}: no walk has ended");
    for control in [timed::<P>, held::<P>] {
        let steps = controls::steps_to_find(control, None, seed);
        assert_eq!(steps, None, "a control finds a violation in {name}");
    }
    println!(
        "{name:24}no alarm in {duration:.0?}: {} walks, {} steps, {} undecided",
        sampled.walks, sampled.steps, sampled.undecided
    );
}
