//! Times every operation of a plain type beside its baselines, and prints one table.
//!
//! A ratio depends on where the data lie in memory, which no repeated sample changes. So the whole survey runs [`RUNS`]
//! times, on inputs that it builds anew, and the table gives the least and the greatest ratio beside the median.

use concord_goals::Bound::AtLeast;
use concord_goals::{Run, Spread};

use crate::rounds::Rounds;
use crate::{Goals, Group, RUNS, arguments, is_bench};

/// The name of concord's implementation in a row. All others are baselines.
pub const CONCORD: &str = "concord";

/// The least ratio of any operation that takes more than a few nanoseconds.
pub const FLOOR: f64 = 0.25;

/// The rows of one bench, with their measurements so far.
pub struct Survey {
    bench: &'static str,
    /// The words that the name of a selected row contains.
    filters: Vec<String>,
    rows: Vec<Row>,
}

struct Row {
    name: String,
    goal: f64,
    runs: Vec<Group>,
}

/// Runs `measure`, which records each row once, [`RUNS`] times, and prints the table.
///
/// The arguments select the rows whose name, after that of the bench, contains all of them. Without any, or with `goals`,
/// the results are saved under the goal `id` for `concord-reports`. With an option of criterion, nothing runs.
pub fn run(bench: &'static str, id: &str, measure: impl Fn(&mut Survey)) {
    let mut filters = arguments();
    if !is_bench() || filters.iter().any(|filter| filter.starts_with('-')) {
        return;
    }
    filters.retain(|filter| filter != "goals");
    let mut survey = Survey {
        bench,
        filters,
        rows: Vec::new(),
    };
    for _ in 0..RUNS {
        measure(&mut survey);
        if survey.rows.is_empty() {
            return;
        }
    }
    let goals = survey.print(id);
    if survey.filters.is_empty() {
        goals.save(bench);
    }
}

impl Survey {
    /// Measures the row `OPERATION, INPUT` by this thread's CPU time, if it is selected.
    ///
    /// `add` adds [`CONCORD`] and the baselines. `goal` is the least ratio to the fastest of these.
    pub fn row<'a>(&mut self, name: &str, goal: f64, add: impl FnOnce(&mut Rounds<'a>)) {
        self.row_measured(name, goal, || {
            let mut rounds = Rounds::few();
            add(&mut rounds);
            rounds.measure()
        });
    }

    /// Like [`Self::row`], for work that `measure` times by other means.
    pub fn row_measured(&mut self, name: &str, goal: f64, measure: impl FnOnce() -> Group) {
        let path = format!("{} {name}", self.bench);
        if !self.filters.iter().all(|filter| path.contains(filter)) {
            return;
        }
        let group = measure();
        match self.rows.iter_mut().find(|row| row.name == name) {
            Some(row) => row.runs.push(group),
            None => self.rows.push(Row {
                name: name.to_owned(),
                goal,
                runs: vec![group],
            }),
        }
    }

    /// Prints the rows, the worst first, and returns them as goals.
    fn print(&self, id: &str) -> Goals {
        let mut goals = Goals::default();
        let mut lines = Vec::new();
        for row in &self.rows {
            let baseline = row.fastest_baseline();
            let ratio = |group: &Group| Some(group[baseline].median? / group[CONCORD].median?);
            for ratio in row.runs.iter().map(ratio) {
                let run = Run {
                    ratio,
                    samples: None,
                };
                goals.add(id, &row.name, AtLeast(row.goal), baseline, run);
            }
            let ratios = Spread::of(row.runs.iter().filter_map(ratio).collect());
            let median = ratios.map_or(f64::NAN, |ratios| ratios.median);
            let line = format!(
                "{:>22}{:>6.2}{:>13.1}  {}; {baseline}",
                ratios.map_or_else(|| "not valid".to_owned(), |ratios| ratios.to_string()),
                row.goal,
                row.nanoseconds(CONCORD),
                row.name,
            );
            lines.push((median, line));
        }
        lines.sort_by(|a, b| a.0.total_cmp(&b.0));
        println!(
            "\nSpeed against the fastest baseline, in {RUNS} runs. Above 1, concord is faster."
        );
        println!(
            "{:>22}{:>6}{:>13}  operation, input; baseline",
            "median (range)", "goal", "concord's ns"
        );
        for (_, line) in lines {
            println!("{line}");
        }
        goals
    }
}

impl Row {
    fn nanoseconds(&self, name: &str) -> f64 {
        let times = self.runs.iter().filter_map(|group| group[name].median);
        concord_goals::median(times.collect()).unwrap_or(f64::INFINITY)
    }

    fn fastest_baseline(&self) -> &'static str {
        let baselines = self.runs[0].keys().filter(|name| **name != CONCORD);
        let fastest = baselines.min_by(|a, b| self.nanoseconds(a).total_cmp(&self.nanoseconds(b)));
        fastest.expect("a row has a baseline")
    }
}
