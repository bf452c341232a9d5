//! Writes the results of `cargo bench` into `benchmarks.md`.
//!
//! A table row begins with the work, the baseline and their ratio. An existing page keeps its text and its choice of
//! rows, and only gets new ratios. A new page lists all results.

mod growth;
mod plot;

use std::collections::BTreeMap;
use std::env;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use concord_cli::options::cores;
use concord_cli::text::WRITABLE;
use concord_goals as goals;
use concord_goals::{Bound, Comparison, Goal, Verdict, median};
use serde::Deserialize;

use growth::Growth;

/// The name prefix of concord's own benchmark function, with which the other functions in its group are compared.
const CONCORD: &str = "concord";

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

    /// Renders a new page with all results.
    pub(super) fn render(&self) -> String {
        let mut page = format!(
            "# Benchmarks\n\n\
             {} A ratio is the baseline's cost divided by concord's: above 1, concord is better.\n\n\
             | work | baseline | ratio |\n|---|---|---:|\n",
            provenance()
        );
        for (subject, ratio) in self.rows() {
            writeln!(page, "{subject}{ratio} |").expect(WRITABLE);
        }
        self.growth.write(PLOT, &mut page).expect(WRITABLE);
        page
    }

    /// Returns `page` with the new ratio in each row that has results.
    ///
    /// # Errors
    /// If the page is from another machine, or if no row has results.
    pub(super) fn update(&self, page: &str) -> Result<String> {
        ensure!(
            page.contains(&provenance()),
            "its figures are not from {}",
            machine()
        );
        let rows = self.rows();
        let mut updated = String::new();
        let mut has_results = false;
        for line in page.split_inclusive('\n') {
            let new_line = rows.iter().find_map(|(subject, ratio)| {
                let (_, rest) = line.strip_prefix(subject)?.split_once('|')?;
                Some(format!("{subject}{ratio} |{rest}"))
            });
            has_results |= new_line.is_some();
            updated.push_str(new_line.as_deref().unwrap_or(line));
        }
        ensure!(
            has_results,
            "`cargo bench` left no results for any of its rows"
        );
        Ok(updated)
    }

    /// Returns the growth chart as SVG, if growth was measured.
    pub(super) fn plot(&self) -> Option<String> {
        (!self.growth.areas.is_empty()).then(|| plot::svg(&self.growth))
    }

    /// Returns the cell of each ratio, by the two cells before it.
    fn rows(&self) -> BTreeMap<String, String> {
        let subject = |work: &str, baseline: &str| format!("| {work} | {baseline} | ");
        let mut rows = BTreeMap::new();
        for goal in &self.goals {
            let is_valid = goal.verdict() != Verdict::NotValid;
            let Some(median) = goal.median().filter(|_| is_valid) else {
                continue;
            };
            let cell = match goal.bound {
                Bound::AtLeast(_) => ratio(median),
                Bound::AtMost(_) => ratio(median.recip()),
            };
            rows.insert(subject(&goal.what, &goal.peer), cell);
        }
        let mut runs: BTreeMap<String, Vec<[f64; 2]>> = BTreeMap::new();
        for run in &self.comparisons {
            let work = format!("{}, {}", run.operation, run.function);
            runs.entry(subject(&work, &run.baseline))
                .or_default()
                .push(run.nanoseconds);
        }
        // A comparison replaces the goal of the same work, so that one measurement has one figure.
        for (subject, runs) in runs {
            let side = |side: usize| median(runs.iter().map(|run| run[side]).collect());
            if let (Some(concord), Some(baseline)) = (side(0), side(1)) {
                rows.insert(subject, ratio_of_times(baseline, concord));
            }
        }
        for (group, functions) in &self.groups {
            let work = match &group.parameter {
                Some(parameter) => format!("{}, {parameter}", group.name),
                None => group.name.clone(),
            };
            let concord = functions.iter().find(|(name, _)| name.starts_with(CONCORD));
            for (name, timing) in functions {
                let cell = match concord {
                    Some((own, _)) if own == name && functions.len() > 1 => continue,
                    Some((_, concord)) => ratio_of_times(timing.median, concord.median),
                    None => format!("({})", nanoseconds(timing.median)),
                };
                rows.insert(subject(&work, name), cell);
            }
        }
        rows
    }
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

fn ratio_of_times(baseline: f64, concord: f64) -> String {
    let times = [baseline, concord].map(nanoseconds).join(" / ");
    format!("{} ({times})", ratio(baseline / concord))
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

/// Returns the sentence with which a page names its machine.
fn provenance() -> String {
    format!("Measured on {}.", machine())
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
    use concord_goals::Run;

    use super::*;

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

    fn read_results(directory: &Path) -> Benchmarks {
        Benchmarks::read(&directory.join("criterion"))
            .unwrap()
            .unwrap()
    }

    fn save_goals(directory: &Path, goals: &[(&str, Bound, [Option<f64>; 3])]) {
        let run = |ratio| Run {
            ratio,
            samples: None,
        };
        let goals = goals.iter().map(|&(what, bound, ratios)| Goal {
            id: "C1".into(),
            what: what.into(),
            peer: "other".into(),
            bound,
            runs: ratios.map(run).into(),
        });
        goals::save(&directory.join("goals"), "counter", &Vec::from_iter(goals)).unwrap();
    }

    #[test]
    fn update_changes_only_the_ratios_that_have_results() {
        let directory = tempfile::tempdir().unwrap();
        let goal = |what| (what, Bound::AtLeast(1.0), [Some(3.0); 3]);
        save_goals(directory.path(), &[goal("read"), goal("unlisted")]);
        let results = read_results(directory.path());
        let rows = "| read | other | 1.00 | a note |\n| read | other crate | 2.00 | |\n";
        let page = format!("{}\n\n{rows}\nText.\n", provenance());
        assert_eq!(
            results.update(&page).unwrap(),
            page.replace("| 1.00 |", "| 3.00 |")
        );
        let fresh = results.render();
        assert_eq!(results.update(&fresh).unwrap(), fresh);

        let error = |page: &str| results.update(page).unwrap_err().to_string();
        assert!(error(&page.replace("read", "write")).contains("no results"));
        assert!(error(&page.replace(&machine(), "a PDP-11")).contains("not from"));
    }

    #[test]
    fn baselines_are_compared_with_the_concord_benchmark() {
        let directory = tempfile::tempdir().unwrap();
        result(directory.path(), "merge", "concord", 1500.0);
        result(directory.path(), "merge", "another", 3000.0);
        result(directory.path(), "codec", "encode", 20.0);
        let text = Benchmarks::read(directory.path())
            .unwrap()
            .unwrap()
            .render();
        let rows = "---:|\n| codec, 7 | encode | (20.0 ns) |\n| merge, 7 | another | 2.00 (3.00 µs / 1.50 µs) |\n";
        assert!(text.ends_with(rows), "{text}");
    }

    #[test]
    fn goal_ratios_are_valid_medians_in_one_direction() {
        let directory = tempfile::tempdir().unwrap();
        let runs = [Some(1.5), None, Some(2.5)];
        let goals = [
            ("faster", Bound::AtLeast(1.0), runs),
            ("slower", Bound::AtMost(1.0), runs),
            ("invalid", Bound::AtMost(1.0), [Some(1.5), None, None]),
        ];
        save_goals(directory.path(), &goals);
        let text = read_results(directory.path()).render();
        let rows = "---:|\n| faster | other | 2.00 |\n| slower | other | 0.50 |\n";
        assert!(text.ends_with(rows), "{text}");
    }

    #[test]
    fn comparison_with_a_goal_has_one_row_of_median_times() {
        let directory = tempfile::tempdir().unwrap();
        let ratios = [400.0, 66.7, 150.0].map(Some);
        save_goals(
            directory.path(),
            &[("read, in memory", Bound::AtLeast(1.0), ratios)],
        );
        let runs = [[10.0, 4000.0], [30.0, 2000.0], [20.0, 3000.0]];
        let runs = runs.map(|times| Comparison::new("read", "in memory", "other", times));
        goals::save_comparisons(&directory.path().join("goals"), &runs).unwrap();
        let text = read_results(directory.path()).render();
        let rows = "---:|\n| read, in memory | other | 150.00 (3.00 µs / 20.0 ns) |\n";
        assert!(text.ends_with(rows), "{text}");
    }

    #[test]
    fn missing_results_give_no_report() {
        let directory = tempfile::tempdir().unwrap();
        assert!(Benchmarks::read(directory.path()).unwrap().is_none());
        assert!(
            Benchmarks::read(&directory.path().join("none"))
                .unwrap()
                .is_none()
        );
    }
}
