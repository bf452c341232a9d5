//! Performance goals, each a ratio against a baseline. Benches record them, and `concord-reports` writes their median
//! ratios into `benchmarks.md`.

pub mod criterion_home;

use std::fmt;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

/// A target ratio, with the measured ratio of each run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Goal {
    /// The id, which related goals share.
    pub id: String,
    /// The measured operation.
    pub what: String,
    /// The baseline, measured in the same group of the same run.
    pub peer: String,
    /// The target.
    pub bound: Bound,
    /// The measurement of each run.
    pub runs: Vec<Run>,
}

/// One measurement of an operation beside a baseline, for the summary of the counter.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Comparison {
    pub operation: String,
    /// The public function or command that was timed, and whether it is in memory or durable.
    pub function: String,
    pub baseline: String,
    /// The time of concord, then that of the baseline.
    pub nanoseconds: [f64; 2],
}

impl Comparison {
    /// Returns a comparison with these fields.
    pub fn new(operation: &str, function: &str, baseline: &str, nanoseconds: [f64; 2]) -> Self {
        Self {
            operation: operation.to_owned(),
            function: function.to_owned(),
            baseline: baseline.to_owned(),
            nanoseconds,
        }
    }
}

/// The direction of a ratio, and its acceptable range.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Bound {
    /// The baseline's time (or memory) divided by concord's must be at least this.
    AtLeast(f64),
    /// concord's time (or memory) divided by the baseline's must be at most this.
    AtMost(f64),
}

/// One measurement of a goal.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Run {
    /// None if too few samples were valid.
    pub ratio: Option<f64>,
    /// The samples behind the ratio, for a bench whose samples can be invalid.
    pub samples: Option<Samples>,
}

/// The sample counts of a measurement.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Samples {
    /// The number of valid samples.
    pub kept: usize,
    /// The number of all samples.
    pub tries: usize,
}

/// The verdict on a goal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The median is within the bound.
    Met,
    /// The median is outside the bound.
    Missed,
    /// At most half of the runs gave a ratio.
    NotValid,
}

impl Bound {
    /// Returns the ratio of two costs of the same work, in this bound's direction.
    pub fn ratio(self, concord: f64, peer: f64) -> f64 {
        match self {
            Bound::AtLeast(_) => peer / concord,
            Bound::AtMost(_) => concord / peer,
        }
    }

    /// Returns whether a ratio is within the bound.
    pub fn holds(self, ratio: f64) -> bool {
        match self {
            Bound::AtLeast(least) => ratio >= least,
            Bound::AtMost(most) => ratio <= most,
        }
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Bound::AtLeast(least) => write!(f, "≥ {least:.2}"),
            Bound::AtMost(most) => write!(f, "≤ {most:.2}"),
        }
    }
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.ratio {
            Some(ratio) => write!(f, "{ratio:.2}")?,
            None => write!(f, "not valid")?,
        }
        match self.samples {
            Some(Samples { kept, tries }) => write!(f, " ({kept}/{tries})"),
            None => Ok(()),
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Verdict::Met => "met",
            Verdict::Missed => "missed",
            Verdict::NotValid => "not valid",
        })
    }
}

impl Goal {
    /// Returns the median ratio of the runs that have one.
    pub fn median(&self) -> Option<f64> {
        median(self.runs.iter().filter_map(|run| run.ratio).collect())
    }

    /// Returns whether the median is within the bound.
    pub fn verdict(&self) -> Verdict {
        let valid = self.runs.iter().filter(|run| run.ratio.is_some()).count();
        match self.median() {
            Some(_) if 2 * valid <= self.runs.len() => Verdict::NotValid,
            Some(median) if self.bound.holds(median) => Verdict::Met,
            Some(_) => Verdict::Missed,
            None => Verdict::NotValid,
        }
    }
}

/// Returns the median, or `None` if there are no numbers.
pub fn median(mut numbers: Vec<f64>) -> Option<f64> {
    numbers.sort_by(f64::total_cmp);
    let upper = *numbers.get(numbers.len() / 2)?;
    let lower = numbers[(numbers.len() - 1) / 2];
    Some((lower + upper) / 2.0)
}

/// The median of repeated measurements, and their range.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Spread {
    pub median: f64,
    pub least: f64,
    pub greatest: f64,
}

impl Spread {
    /// Returns the spread, or `None` if there are no numbers.
    pub fn of(numbers: Vec<f64>) -> Option<Self> {
        Some(Self {
            least: numbers.iter().copied().reduce(f64::min)?,
            greatest: numbers.iter().copied().reduce(f64::max)?,
            median: median(numbers)?,
        })
    }
}

impl fmt::Display for Spread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            median,
            least,
            greatest,
        } = self;
        write!(f, "{median:.2} ({least:.2} to {greatest:.2})")
    }
}

/// Returns the directory of the goals, beside criterion's results. It has one file for each bench.
pub fn directory() -> PathBuf {
    beside(&criterion_home::directory())
}

/// Returns the directory of the goals for a given criterion directory.
pub fn beside(criterion: &Path) -> PathBuf {
    criterion.with_file_name("goals")
}

/// Replaces the goals of `bench` in `directory`.
pub fn save(directory: &Path, bench: &str, goals: &[Goal]) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    let text = serde_json::to_vec_pretty(goals)?;
    fs::write(directory.join(bench).with_extension("json"), text)
}

/// The file of the comparisons. Its name does not end in `.json`, which stands for goals.
const COMPARISONS: &str = "comparisons";

/// Replaces the comparisons in `directory`.
pub fn save_comparisons(directory: &Path, comparisons: &[Comparison]) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    fs::write(
        directory.join(COMPARISONS),
        serde_json::to_vec_pretty(comparisons)?,
    )
}

/// Returns the comparisons in `directory`, if there are any.
pub fn read_comparisons(directory: &Path) -> io::Result<Vec<Comparison>> {
    match fs::read(directory.join(COMPARISONS)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        bytes => Ok(serde_json::from_slice(&bytes?)?),
    }
}

/// The bench whose goals are listed first.
const FIRST: &str = "checker";

/// Reads the goals in `directory`: the checker's first, then the others by bench name. Returns none if the directory is
/// missing.
pub fn read(directory: &Path) -> io::Result<Vec<Goal>> {
    if !directory.is_dir() {
        return Ok(Vec::new());
    }
    let entries = fs::read_dir(directory)?.map(|entry| entry.map(|entry| entry.path()));
    let mut files = entries.collect::<io::Result<Vec<_>>>()?;
    files.retain(|file| {
        file.extension()
            .is_some_and(|extension| extension == "json")
    });
    files.sort_by_cached_key(|file| {
        let is_first = file.file_stem().is_some_and(|stem| stem == FIRST);
        (!is_first, file.clone())
    });
    let mut goals = Vec::new();
    for file in files {
        goals.extend(serde_json::from_slice::<Vec<Goal>>(&fs::read(file)?)?);
    }
    Ok(goals)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test may panic")]
mod tests {
    use super::*;

    fn goal(bound: Bound, ratios: &[Option<f64>]) -> Goal {
        let run = |ratio: &Option<f64>| Run {
            ratio: *ratio,
            samples: None,
        };
        Goal {
            id: "C1".into(),
            what: "add".into(),
            peer: "another".into(),
            bound,
            runs: ratios.iter().map(run).collect(),
        }
    }

    #[test]
    fn goal_verdict_uses_the_median_run() {
        let ratios = [Some(9.0), Some(2.0), Some(3.0)];
        let verdict = |bound| goal(bound, &ratios).verdict();
        assert_eq!(verdict(Bound::AtLeast(3.0)), Verdict::Met);
        assert_eq!(verdict(Bound::AtLeast(3.1)), Verdict::Missed);
        assert_eq!(verdict(Bound::AtMost(3.0)), Verdict::Met);
        assert_eq!(verdict(Bound::AtMost(2.9)), Verdict::Missed);
    }

    #[test]
    fn goal_with_a_minority_of_valid_runs_is_not_valid() {
        let bound = Bound::AtLeast(1.0);
        let few = goal(bound, &[Some(9.0), None, None]);
        assert_eq!(few.verdict(), Verdict::NotValid);
        let enough = goal(bound, &[Some(9.0), None, Some(4.0)]);
        assert_eq!(enough.median(), Some(6.5));
        assert_eq!(enough.verdict(), Verdict::Met);
        assert_eq!(goal(bound, &[]).verdict(), Verdict::NotValid);
    }

    #[test]
    fn ratios_are_taken_in_the_direction_of_the_bound() {
        assert_eq!(Bound::AtLeast(1.0).ratio(2.0, 6.0), 3.0);
        assert_eq!(Bound::AtMost(1.0).ratio(6.0, 2.0), 3.0);
    }

    #[test]
    fn saved_goals_round_trip_and_are_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path().join("goals");
        assert_eq!(read(&directory).unwrap(), []);
        let [old, new] = [1.0, 2.0].map(|ratio| goal(Bound::AtMost(1.5), &[Some(ratio), None]));
        save(&directory, "one", &[old.clone(), new.clone()]).unwrap();
        save(&directory, "one", std::slice::from_ref(&new)).unwrap();
        save(&directory, "another", std::slice::from_ref(&old)).unwrap();
        assert_eq!(read(&directory).unwrap(), [old.clone(), new.clone()]);
        save(&directory, FIRST, std::slice::from_ref(&new)).unwrap();
        assert_eq!(read(&directory).unwrap(), [new.clone(), old, new]);
    }
}
