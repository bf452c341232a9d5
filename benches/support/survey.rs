//! Times operations beside their baselines, and prints one table of ratios.
//!
//! A ratio depends on where the data lie in memory, which no repeated sample changes. So the whole survey runs [`RUNS`]
//! times, on inputs that it builds anew, and the table gives the least and the greatest ratio beside the median.

use crate::rounds::Rounds;
use crate::{RUNS, Spread, Times, arguments, is_bench, median};

/// The name of concord's implementation in a row. All others are baselines.
pub const CONCORD: &str = "concord";

/// The rows of one bench, with their measurements so far.
pub struct Survey {
    bench: &'static str,
    /// The words that the name of a selected row contains.
    filters: Vec<String>,
    rows: Vec<Row>,
}

struct Row {
    name: String,
    runs: Vec<Times>,
}

/// Runs `measure`, which records each row once, [`RUNS`] times, and prints the table.
///
/// The arguments select the rows whose name, after that of the bench, contains all of them. With an option of criterion,
/// nothing runs.
pub fn run(bench: &'static str, measure: impl Fn(&mut Survey)) {
    let filters = arguments();
    if !is_bench() || filters.iter().any(|filter| filter.starts_with('-')) {
        return;
    }
    let mut survey = Survey {
        bench,
        filters,
        rows: Vec::new(),
    };
    for _ in 0..RUNS {
        measure(&mut survey);
        // The filters select no row of this bench, so there is no table to print.
        if survey.rows.is_empty() {
            return;
        }
    }
    survey.print();
}

impl Survey {
    /// Measures the row `OPERATION, INPUT` by this thread's CPU time, if it is selected. `add` adds [`CONCORD`] and the
    /// baselines.
    pub fn row<'a>(&mut self, name: &str, add: impl FnOnce(&mut Rounds<'a>)) {
        self.row_measured(name, || {
            let mut rounds = Rounds::few();
            add(&mut rounds);
            rounds.measure()
        });
    }

    /// Like [`Self::row`], for work that `measure` times by other means.
    pub fn row_measured(&mut self, name: &str, measure: impl FnOnce() -> Times) {
        let path = format!("{} {name}", self.bench);
        if !self.filters.iter().all(|filter| path.contains(filter)) {
            return;
        }
        let times = measure();
        match self.rows.iter_mut().find(|row| row.name == name) {
            Some(row) => row.runs.push(times),
            None => self.rows.push(Row {
                name: name.to_owned(),
                runs: vec![times],
            }),
        }
    }

    /// Prints the rows, the worst first.
    fn print(mut self) {
        let ratio = |row: &Row| row.ratios().median;
        self.rows.sort_by(|a, b| ratio(a).total_cmp(&ratio(b)));
        println!(
            "\nSpeed against the fastest baseline, in {RUNS} runs. Above 1, concord is faster."
        );
        println!(
            "{:>22}{:>13}  operation, input; baseline",
            "median (range)", "concord's ns"
        );
        for row in &self.rows {
            println!(
                "{:>22}{:>13.1}  {}; {}",
                row.ratios(),
                row.nanoseconds(CONCORD),
                row.name,
                row.fastest_baseline(),
            );
        }
    }
}

impl Row {
    /// Returns the median time of an implementation over the runs.
    fn nanoseconds(&self, name: &str) -> f64 {
        let times = self.runs.iter().map(|times| times[name]);
        median(times.collect()).expect("a row has a run")
    }

    fn fastest_baseline(&self) -> &'static str {
        let baselines = self.runs[0].keys().filter(|name| **name != CONCORD);
        let fastest = baselines.min_by(|a, b| self.nanoseconds(a).total_cmp(&self.nanoseconds(b)));
        fastest.expect("a row has a baseline")
    }

    /// Returns the spread, over the runs, of the fastest baseline's time divided by concord's.
    fn ratios(&self) -> Spread {
        let baseline = self.fastest_baseline();
        let ratios = self.runs.iter().map(|run| run[baseline] / run[CONCORD]);
        Spread::of(ratios.collect()).expect("a row has a run")
    }
}
