//! The summary of a check: one line per system, and the verdict.

use std::collections::{BTreeMap, BTreeSet};

use concord_checker::engine::{Judgement, Report, Run};
use concord_search::readable::{MAX_COLUMNS, wrap_list};

use super::table::verdict;
use crate::console::Style;
use crate::text::{self, BOLD, DIM, GREEN, RED, YELLOW, counted};

/// The verdicts of runs, in the order in which they are printed.
const WORDS: [&str; 9] = [
    "proved",
    "verified",
    "holds",
    "sampled",
    "caught",
    "VIOLATED",
    "FAILED",
    "ESCAPED",
    "inconclusive",
];

/// The state of the summary that prints one line as each system finishes.
#[derive(Default)]
pub(super) struct Lines {
    system: Option<String>,
    /// The number of runs with each verdict and noun.
    numbers: BTreeMap<(&'static str, &'static str), usize>,
}

impl Lines {
    /// Counts a finished run. Returns the previous system's line if this run begins a new system.
    pub(super) fn after(&mut self, run: &Run) -> String {
        let mut line = String::new();
        if self
            .system
            .as_ref()
            .is_some_and(|system| *system != run.system)
        {
            line = self.end();
        }
        self.system = Some(run.system.clone());
        let noun = if run.is_correct() { "model" } else { "variant" };
        *self.numbers.entry((verdict(run).0, noun)).or_default() += 1;
        line
    }

    /// Returns the line of the current system, and resets the counts.
    pub(super) fn end(&mut self) -> String {
        let Some(system) = self.system.take() else {
            return String::new();
        };
        let numbers = std::mem::take(&mut self.numbers);
        let mut parts = Vec::new();
        for word in WORDS {
            for noun in ["model", "variant"] {
                if let Some(&number) = numbers.get(&(word, noun)) {
                    parts.push(format!(
                        "{} {}",
                        counted(number, noun),
                        inflected(word, number)
                    ));
                }
            }
        }
        format!("{BOLD}{system}{BOLD:#}: {}\n", parts.join(", "))
    }
}

fn inflected(word: &str, number: usize) -> &str {
    if word == "holds" && number > 1 {
        "hold"
    } else {
        word
    }
}

fn words(numbers: &BTreeMap<&str, usize>) -> String {
    let parts = WORDS.iter().filter_map(|word| {
        let number = numbers.get(word)?;
        Some(format!("{number} {}", inflected(word, *number)))
    });
    parts.collect::<Vec<_>>().join(", ")
}

/// Returns the overall verdict, its colour, and the counts of runs out of `all`.
pub(super) fn verdict_of(report: &Report, all: usize) -> (&'static str, Style, String) {
    let (word, style) = match report.verdict {
        Judgement::Pass => ("PASS", GREEN),
        Judgement::Fail => ("FAIL", RED),
        Judgement::Inconclusive => ("INCONCLUSIVE", YELLOW),
    };
    let mut numbers = BTreeMap::new();
    for run in &report.runs {
        *numbers.entry(verdict(run).0).or_default() += 1;
    }
    let done = report.runs.len();
    let runs = match done == all {
        true => counted(done, "run"),
        false => format!("{done} of {}", counted(all, "run")),
    };
    let mut details = vec![runs];
    details.extend(Some(words(&numbers)).filter(|words| !words.is_empty()));
    let seconds = text::seconds(report.seconds);
    (word, style, format!("{} in {seconds}", details.join(", ")))
}

/// Returns the line with the verdict.
pub(crate) fn text(report: &Report, all: usize) -> String {
    let (word, style, details) = verdict_of(report, all);
    format!("{style}{word}{style:#}  {details}\n")
}

/// Returns the line with the verdict of a command that is ended in the middle of a run.
pub(crate) fn abandoned(report: &Report) -> String {
    let (word, style, details) = verdict_of(report, report.runs.len());
    format!("{style}{word}{style:#}  finished: {details}\n")
}

/// Returns a line for each distinct caveat, with the names of the models that have it.
pub(crate) fn caveats(runs: &[Run]) -> Vec<String> {
    let mut names = BTreeMap::<_, BTreeSet<_>>::new();
    for run in runs {
        if let Some(caveat) = run.caveat {
            names.entry(caveat).or_default().insert(run.model.as_str());
        }
    }
    let line = |(caveat, names)| format!("{}: {caveat}", Vec::from_iter(names).join(", "));
    names.into_iter().map(line).collect()
}

/// Returns the lines that qualify the verdict: the caveats of the models, and each omission of a run that has passed
/// because the user allows it.
pub(super) fn qualifications(done: &[Run]) -> impl Iterator<Item = String> {
    let passed = done.iter().filter(|run| run.judgement() == Judgement::Pass);
    let allowed = passed.flat_map(|run| {
        let omissions = run.omissions.iter();
        omissions.map(|omission| format!("{}: {omission}", run.name()))
    });
    caveats(done).into_iter().chain(allowed)
}

/// Returns the lines that say that `--no-comparisons` was given, if it was, with the runs that it has skipped.
pub(crate) fn without_comparisons(skipped: Option<&[String]>) -> String {
    let Some(skipped) = skipped else {
        return String::new();
    };
    let mut lines = caution("--no-comparisons: only invariants and convergence were checked");
    if !skipped.is_empty() {
        let runs = counted(skipped.len(), "run");
        lines += &caution(&format!(
            "skipped {runs} that only comparisons decide: {}",
            skipped.join(", ")
        ));
    }
    lines
}

/// Returns a line that qualifies the verdict below it.
pub(crate) fn caution(text: &str) -> String {
    format!("{YELLOW}{}{YELLOW:#}\n", wrap_list(text, MAX_COLUMNS))
}

/// Returns the line about an audit.
pub(crate) fn audit(text: &str) -> String {
    format!("{DIM}{}{DIM:#}\n", wrap_list(text, MAX_COLUMNS))
}
