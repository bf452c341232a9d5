//! Renders `benchmarks.md` from the results of `cargo bench`: performance goals, cost by data size, and comparisons
//! with baselines.

mod growth;
mod plot;

use std::collections::BTreeMap;
use std::env;
use std::fmt::{self, Write as _};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use concord_cli::internal::{WRITABLE, cores};
use serde::Deserialize;

use crate::goals::{self, Comparison, Goal, Run, median};
use growth::Growth;

/// The name prefix of concord's own benchmark function, with which the other functions in its group are compared.
const BASELINE: &str = "concord";

const SUMMARY_HEADER: &str = "| operation | timed through | time | baseline | its time | ratio |";

/// The file name of the growth chart.
pub(super) const PLOT: &str = "growth.svg";

/// The results of `cargo bench`: goals, and criterion's timings by group and function.
pub(super) struct Benchmarks {
    goals: Vec<Goal>,
    comparisons: Vec<Comparison>,
    growth: Growth,
    groups: BTreeMap<Group, BTreeMap<String, Timing>>,
}

/// The duration of one benchmark iteration.
struct Timing {
    /// The median, in nanoseconds.
    median: f64,
    /// The number of elements per iteration, if the benchmark declares it.
    elements: Option<u64>,
}

/// A benchmark group at one parameter value; its functions are comparable.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    name: String,
    parameter: Option<String>,
}

/// The required fields of criterion's `benchmark.json`.
#[derive(Deserialize)]
struct Id {
    group_id: String,
    function_id: Option<String>,
    value_str: Option<String>,
    throughput: Option<Throughput>,
}

/// Criterion's throughput; only elements are reported.
#[derive(Deserialize)]
struct Throughput {
    #[serde(rename = "Elements")]
    elements: Option<u64>,
}

/// The required fields of criterion's `estimates.json`.
#[derive(Deserialize)]
struct Estimates {
    median: Estimate,
}

#[derive(Deserialize)]
struct Estimate {
    point_estimate: f64,
}

/// Returns the goal rows and groups of `page` that are missing from `other`.
pub(super) fn lacking<'a>(page: &'a str, other: &str) -> Vec<&'a str> {
    let others = subjects(other);
    let mut lacking = subjects(page);
    lacking.retain(|subject| !others.contains(subject));
    lacking
}

fn subjects(page: &str) -> Vec<&str> {
    let (goals, groups) = page.split_once("\n## Groups").unwrap_or((page, ""));
    // A row begins with the goal's id, its description and the baseline. The counter's summary has a time there.
    let tables = goals
        .split("\n\n")
        .filter(|table| !table.starts_with(SUMMARY_HEADER));
    let goals = tables
        .flat_map(str::lines)
        .filter(|line| line.starts_with("| "));
    let goals = goals.filter_map(|line| {
        let (end, _) = line.match_indices(" | ").nth(2)?;
        Some(&line[2..end])
    });
    let groups = groups.lines();
    let groups = groups.filter_map(|line| line.strip_prefix("### "));
    goals.chain(groups).collect()
}

impl Benchmarks {
    /// Reads criterion's latest results, and the goals from the sibling directory. Returns `None` if both are empty.
    pub(super) fn read(directory: &Path) -> Result<Option<Self>> {
        let goals = goals::beside(directory);
        let context = || format!("cannot read the goals in {}", goals.display());
        let mut benchmarks = Benchmarks {
            goals: goals::read(&goals).with_context(context)?,
            comparisons: goals::read_comparisons(&goals).with_context(context)?,
            growth: Growth::default(),
            groups: BTreeMap::new(),
        };
        if directory.is_dir() {
            benchmarks.visit(directory)?;
        }
        let is_empty = benchmarks.goals.is_empty() && benchmarks.groups.is_empty();
        benchmarks.growth = Growth::take(&mut benchmarks.groups);
        Ok((!is_empty).then_some(benchmarks))
    }

    fn visit(&mut self, directory: &Path) -> Result<()> {
        let latest = directory.join("new");
        if latest.join("estimates.json").is_file() {
            let id: Id = read(&latest.join("benchmark.json"))?;
            let estimates: Estimates = read(&latest.join("estimates.json"))?;
            let group = Group {
                name: id.group_id,
                parameter: id.value_str,
            };
            let function = id.function_id.unwrap_or_default();
            let functions = self.groups.entry(group).or_default();
            let timing = Timing {
                median: estimates.median.point_estimate,
                elements: id.throughput.and_then(|throughput| throughput.elements),
            };
            functions.insert(function, timing);
        }
        let context = || format!("cannot read {}", directory.display());
        for entry in fs::read_dir(directory).with_context(context)? {
            let path = entry.with_context(context)?.path();
            if path.is_dir() {
                self.visit(&path)?;
            }
        }
        Ok(())
    }

    /// Renders the report as Markdown.
    pub(super) fn render(&self) -> String {
        let mut text = String::new();
        self.write(&mut text).expect(WRITABLE);
        text
    }

    /// Returns the growth chart as SVG, if growth was measured.
    pub(super) fn plot(&self) -> Option<String> {
        (!self.growth.areas.is_empty()).then(|| plot::svg(&self.growth))
    }

    fn write(&self, out: &mut String) -> fmt::Result {
        writeln!(out, "# Benchmarks\n")?;
        writeln!(
            out,
            "Measured on {}. `cargo bench && concord report` writes this file.\n\n\
             Times are thread CPU time, or wall-clock time where two threads run at once.\n\
             A `limit` is not a competitor: it does less than the task requires, and bounds the possible gain.\n\
             Other differences are documented in `benches/`. Only ratios within a table row are\n\
             comparable: other load on the machine affects all times.",
            machine()
        )?;
        let (counter, others): (Vec<&Goal>, _) =
            self.goals.iter().partition(|goal| goal.id.starts_with('C'));
        if !self.goals.is_empty() {
            write_legend(out)?;
        }
        write_goals(&others, out)?;
        self.write_counter(&counter, out)?;
        self.growth.write(PLOT, out)?;
        self.write_groups(out)
    }

    /// Writes the median of each comparison, then the goals of the counter.
    fn write_counter(&self, goals: &[&Goal], out: &mut String) -> fmt::Result {
        if goals.is_empty() && self.comparisons.is_empty() {
            return Ok(());
        }
        writeln!(out, "\n## Counter\n")?;
        let mut written = Vec::new();
        for Comparison {
            operation,
            function,
            baseline,
            ..
        } in &self.comparisons
        {
            if written.contains(&operation) {
                continue;
            }
            if written.is_empty() {
                writeln!(out, "{SUMMARY_HEADER}\n|---|---|---:|---|---:|---:|")?;
            }
            written.push(operation);
            let runs = self
                .comparisons
                .iter()
                .filter(|run| run.operation == *operation);
            let times = [0, 1].map(|side| {
                median(runs.clone().map(|run| run.nanoseconds[side]).collect()).unwrap_or(f64::NAN)
            });
            let ([ours, theirs], ratio) = (times.map(nanoseconds), ratio(times[1] / times[0]));
            writeln!(
                out,
                "| {operation} | {function} | {ours} | {baseline} | {theirs} | {ratio} |"
            )?;
        }
        if !written.is_empty() {
            writeln!(
                out,
                "\nAbove 1, concord is faster. Times are medians for one operation, from `cargo bench --bench node`. Durable\n\
                 times are wall-clock times of one client. The durable increments need `valkey-server` or `redis-server` in PATH.\n"
            )?;
        }
        write_goals(goals, out)
    }

    fn write_groups(&self, out: &mut String) -> fmt::Result {
        if !self.groups.is_empty() {
            writeln!(
                out,
                "\n## Groups\n\n\
                 Median time per iteration and per element. The ratio is the median divided by concord's:\n\
                 above 1, concord is faster."
            )?;
        }
        let mut last_name = None;
        for (group, functions) in &self.groups {
            if last_name != Some(&group.name) {
                writeln!(out, "\n### {}\n", group.name)?;
                writeln!(out, "| parameter | function | median | each | ratio |")?;
                writeln!(out, "|---|---|---:|---:|---:|")?;
            }
            last_name = Some(&group.name);
            let is_baseline = |(name, _): &(&String, &Timing)| name.starts_with(BASELINE);
            let baseline = functions.iter().find(is_baseline);
            for (name, timing) in functions {
                let parameter = group.parameter.as_deref().unwrap_or("");
                let ratio = baseline.map(|(_, baseline)| ratio(timing.median / baseline.median));
                let each = timing.elements.map(|_| nanoseconds(timing.each()));
                let [each, ratio] = [each, ratio].map(Option::unwrap_or_default);
                let median = nanoseconds(timing.median);
                writeln!(
                    out,
                    "| {parameter} | {name} | {median} | {each} | {ratio} |"
                )?;
            }
        }
        Ok(())
    }
}

fn write_legend(out: &mut String) -> fmt::Result {
    writeln!(
        out,
        "\n## Goals\n\n\
             The column `peer` names the baseline.\n\
             `≥`: the baseline's time divided by concord's; `≤`: concord's time (or memory, where the row\n\
             says so) divided by the baseline's. The median of the runs decides.\n\
             Where two threads have to run at once, (kept/tries) counts the samples in which they did; a run with\n\
             too few is not valid. `docs/internals/speed.md` says where the time goes if a goal is missed.\n"
    )
}

fn write_goals(goals: &[&Goal], out: &mut String) -> fmt::Result {
    let Some(runs) = goals.iter().map(|goal| goal.runs.len()).max() else {
        return Ok(());
    };
    let headings: String = (1..=runs).map(|run| format!(" run {run} |")).collect();
    writeln!(out, "| goal | what | peer |{headings} median | bound | |")?;
    writeln!(out, "|---|---|---|{}---:|---:|---|", "---:|".repeat(runs))?;
    for goal in goals {
        let Goal { id, what, peer, .. } = goal;
        write!(out, "| {id} | {what} | {peer} |")?;
        for run in 0..runs {
            let run = goal.runs.get(run).map(Run::to_string).unwrap_or_default();
            write!(out, " {run} |")?;
        }
        let median = goal.median().map(ratio).unwrap_or_default();
        writeln!(out, " {median} | {} | {} |", goal.bound, goal.verdict())?;
    }
    Ok(())
}

impl Timing {
    /// Returns the nanoseconds per element, or per iteration if the number of elements is unknown.
    fn each(&self) -> f64 {
        self.median / self.elements.unwrap_or(1) as f64
    }
}

fn read<T: for<'a> Deserialize<'a>>(file: &Path) -> Result<T> {
    let bytes = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    serde_json::from_slice(&bytes)
        .with_context(|| format!("{} is not a valid criterion result", file.display()))
}

fn ratio(ratio: f64) -> String {
    let decimals = if ratio < 0.1 { 4 } else { 2 };
    format!("{ratio:.decimals$}")
}

/// Formats a duration with three significant digits.
fn nanoseconds(nanoseconds: f64) -> String {
    let units = [("s", 1e9), ("ms", 1e6), ("µs", 1e3), ("ns", 1.0)];
    let unit = units.into_iter().find(|(_, size)| nanoseconds >= *size);
    let (unit, size) = unit.unwrap_or(("ns", 1.0));
    let number = nanoseconds / size;
    let decimals = match number {
        100.0.. => 0,
        10.0.. => 1,
        _ => 2,
    };
    format!("{number:.decimals$} {unit}")
}

fn machine() -> String {
    let cpus = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpus.lines().find_map(|line| {
        let (name, model) = line.split_once(':')?;
        (name.trim() == "model name").then(|| model.trim().to_owned())
    });
    let model = model.unwrap_or_else(|| "an unknown processor".to_owned());
    let plural = if cores() == 1 { "" } else { "s" };
    format!(
        "{model}, {} core{plural}, {} {}",
        cores(),
        env::consts::OS,
        env::consts::ARCH
    )
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test may panic")]
mod tests {
    use super::*;
    use crate::goals::{Bound, Samples};

    fn result(directory: &Path, group: &str, function: &str, median: f64) {
        let latest = directory.join(group).join(function).join("7").join("new");
        fs::create_dir_all(&latest).unwrap();
        let id = format!(
            r#"{{"group_id":"{group}","function_id":"{function}","value_str":"7","throughput":{{"Elements":10}}}}"#
        );
        fs::write(latest.join("benchmark.json"), id).unwrap();
        let estimates = format!(r#"{{"median":{{"point_estimate":{median}}}}}"#);
        fs::write(latest.join("estimates.json"), estimates).unwrap();
    }

    #[test]
    fn a_page_lacks_what_only_another_has() {
        let page = "| goal | what | peer | run |\n|---|\n| B1 | a call | std | 1 |\n| B1 | a call | other | 1 |\n\
                    \n## Groups\n\n### calls\n\n| 1 | concord | 2 ns | | |\n\n### reads\n";
        let less = page
            .replace("| B1 | a call | other | 1 |\n", "")
            .replace("### calls", "");
        assert_eq!(lacking(page, &less), ["B1 | a call | other", "calls"]);
        assert_eq!(lacking(&less, page), Vec::<&str>::new());
        assert_eq!(lacking("", page), Vec::<&str>::new());
        // Times and verdicts may differ.
        assert_eq!(
            lacking(page, &page.replace("2 ns", "3 ns")),
            Vec::<&str>::new()
        );
    }

    #[test]
    fn peers_are_compared_with_the_function_named_concord() {
        let directory = tempfile::tempdir().unwrap();
        result(directory.path(), "merge", "concord", 1500.0);
        result(directory.path(), "merge", "another", 3000.0);
        let benchmarks = Benchmarks::read(directory.path()).unwrap().unwrap();
        let text = benchmarks.render();
        assert!(
            text.contains("| 7 | another | 3.00 µs | 300 ns | 2.00 |"),
            "{text}"
        );
        assert!(
            text.contains("| 7 | concord | 1.50 µs | 150 ns | 1.00 |"),
            "{text}"
        );
    }

    #[test]
    fn goals_stand_beside_their_runs() {
        let directory = tempfile::tempdir().unwrap();
        let run = |ratio, kept| Run {
            ratio,
            samples: Some(Samples { kept, tries: 40 }),
        };
        let goal = Goal {
            id: "C6".into(),
            what: "two threads".into(),
            peer: "one".into(),
            bound: Bound::AtLeast(1.7),
            runs: vec![run(Some(1.9), 31), run(None, 2), run(Some(1.6), 31)],
        };
        goals::save(&directory.path().join("goals"), "counter", &[goal]).unwrap();
        let benchmarks = Benchmarks::read(&directory.path().join("criterion"));
        let text = benchmarks.unwrap().unwrap().render();
        let row = "| C6 | two threads | one | 1.90 (31/40) | not valid (2/40) | 1.60 (31/40) | 1.75 \
                   | ≥ 1.70 | met |";
        assert!(text.contains(row), "{text}");
        assert!(!text.contains("## Groups"), "{text}");
    }

    #[test]
    fn counter_section_opens_with_median_times() {
        let directory = tempfile::tempdir().unwrap();
        result(directory.path(), "merge", "concord", 1500.0);
        let runs = [[10.0, 4000.0], [30.0, 2000.0], [20.0, 3000.0]];
        let runs = runs.map(|times| Comparison::new("read", "`read`, in memory", "other", times));
        goals::save_comparisons(&directory.path().join("goals"), &runs).unwrap();
        let text = Benchmarks::read(&directory.path().join("merge"))
            .unwrap()
            .unwrap()
            .render();
        let table = "## Counter\n\n| operation | timed through | time | baseline | its time | ratio |\n\
                     |---|---|---:|---|---:|---:|\n| read | `read`, in memory | 20.0 ns | other | 3.00 µs | 150.00 |\n\n";
        assert!(text.contains(table), "{text}");
        assert_eq!(
            lacking(&text, &text.replace("20.0 ns", "21.0 ns")),
            Vec::<&str>::new()
        );
    }

    #[test]
    fn without_results_there_is_nothing_to_write() {
        let directory = tempfile::tempdir().unwrap();
        assert!(Benchmarks::read(directory.path()).unwrap().is_none());
        assert!(
            Benchmarks::read(&directory.path().join("none"))
                .unwrap()
                .is_none()
        );
    }
}
