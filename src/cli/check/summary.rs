//! The summary of a check: one line per system, and the verdict.

use std::collections::BTreeMap;

use concord_checker::checker::{Assurance, Comparison, Judgement, Report, Run};

use super::Finished;
use super::table::verdict;
use crate::console::Style;
use crate::registry::Selected;
use crate::text::{self, BOLD, DIM, GREEN, RED, YELLOW, counted};

/// The verdicts of runs, in the order in which they are printed.
const WORDS: [&str; 7] = [
    "proved",
    "holds",
    "caught",
    "VIOLATED",
    "FAILED",
    "ESCAPED",
    "inconclusive",
];

/// The state of the summary that prints one line as each system finishes.
pub(super) struct Lines {
    /// The width of the system column.
    width: usize,
    system: Option<String>,
    numbers: BTreeMap<&'static str, usize>,
}

impl Lines {
    pub(super) fn of(selected: &[Selected]) -> Self {
        let names = selected
            .iter()
            .map(|selected| system(selected.subject.name()).len());
        Lines {
            width: names.max().unwrap_or_default(),
            system: None,
            numbers: BTreeMap::new(),
        }
    }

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
        *self.numbers.entry(verdict(run).0).or_default() += 1;
        line
    }

    /// Returns the line of the current system, and resets the counts.
    pub(super) fn end(&mut self) -> String {
        let Some(system) = self.system.take() else {
            return String::new();
        };
        let numbers = std::mem::take(&mut self.numbers);
        let width = self.width;
        format!("{BOLD}{system:<width$}{BOLD:#}  {}\n", words(&numbers))
    }
}

/// Returns the system part of a model's name.
fn system(model: &str) -> &str {
    model.split('/').next().unwrap_or(model)
}

fn words(numbers: &BTreeMap<&str, usize>) -> String {
    let parts = WORDS.iter().filter_map(|word| {
        let number = numbers.get(word)?;
        let plural = if *word == "holds" && *number > 1 {
            "hold"
        } else {
            word
        };
        Some(format!("{number} {plural}"))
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

/// Returns each run with its assurance.
fn assured(done: &[Finished]) -> impl Iterator<Item = (&Run, &Assurance)> {
    let all = done.iter();
    all.filter_map(|done| Some((&done.outcome.run, done.assurance.as_ref()?)))
}

/// Returns the complete searches of correct models and the searches with symmetry reduction.
fn relevant(done: &[Finished]) -> impl Iterator<Item = (&Run, &Assurance)> {
    assured(done).filter(|(run, it)| it.symmetry || run.complete && run.is_correct())
}

/// Returns the weakest guarantees of the [`relevant`] runs, such as the fingerprint size and all restrictions.
fn weakest(done: &[Finished]) -> Option<Assurance> {
    relevant(done)
        .map(|(_, it)| it.clone())
        .reduce(|mut all, other| {
            all.comparison = all.comparison.max(other.comparison);
            all.fingerprint_bits = all.fingerprint_bits.min(other.fingerprint_bits);
            all.symmetry |= other.symmetry;
            for restriction in other.restrictions {
                if !all.restrictions.contains(&restriction) {
                    all.restrictions.push(restriction);
                }
            }
            *all.cut_transitions.get_or_insert(0) += other.cut_transitions.unwrap_or(0);
            all
        })
}

/// Returns the restrictions of all runs, if there are any: a line for each of a few runs that differ, or else one line.
pub(super) fn restrictions(done: &[Finished]) -> Option<String> {
    const MAX_LINES: usize = 4;
    let all = weakest(done)?;
    let mut runs = Vec::from_iter(relevant(done));
    let is_long = runs.len() > MAX_LINES && all.induction.is_none();
    if is_long || (runs.iter()).all(|(_, it)| it.restrictions == all.restrictions) {
        return all.restrictions_line();
    }
    runs.retain(|(_, it)| !it.restrictions.is_empty());
    let lines = runs.iter().map(|(run, it)| {
        format!(
            "restrictions of {}: {}",
            run.model,
            it.restrictions.join("; ")
        )
    });
    Some(Vec::from_iter(lines).join("\n"))
}

/// Renders the [`weakest`] guarantees. `with_odds` adds the probability of a fingerprint collision.
pub(super) fn assurances(done: &[Finished], with_odds: bool) -> String {
    let has_search = relevant(done).any(|(_, it)| it.proof.is_none() && it.induction.is_none());
    let weakest = weakest(done).filter(|_| has_search);
    let mut text = weakest.map_or_else(String::new, |it| format!("{DIM}{it}{DIM:#}\n"));
    for (run, assurance) in assured(done) {
        // An inconclusive induction is explained with the failures.
        let is_shown = run.judgement() != Judgement::Inconclusive
            && (run.is_correct() || with_odds || done.len() == 1);
        let is_refuted = assurance.proof.is_some() && assurance.has_failed_walk();
        if assurance.induction.is_some() && !is_shown || is_refuted {
            continue;
        }
        let name = (done.len() > 1).then(|| format!("{}: ", run.name()));
        let name = name.unwrap_or_default();
        text.extend((assurance.proof_lines()).map(|lines| format!("{DIM}{name}{lines}{DIM:#}\n")));
    }
    text.extend(restrictions(done).map(|line| format!("{DIM}{line}{DIM:#}\n")));
    if with_odds {
        let odds = assured(done)
            .map(collision_odds)
            .fold(0.0, |sum, odds| sum + odds);
        let odds = if odds > 0.0 {
            format!("{odds:.0e}")
        } else {
            "0".to_owned()
        };
        text +=
            &format!("{DIM}probability that a fingerprint collision hid a state: {odds}{DIM:#}\n");
    }
    text
}

/// Returns the lines that keep the searched and the sampled part of each run apart, if it has both.
pub(super) fn samples(done: &[Finished]) -> String {
    let mut text = String::new();
    for (run, assurance) in assured(done) {
        let Some(sampled) = &assurance.sampled else {
            continue;
        };
        let bounds = ["replicas", "calls", "operations"].into_iter();
        let bounds = bounds.filter_map(|name| Some(format!("{name}={}", run.bounds.get(name)?)));
        let bounds = Vec::from_iter(bounds).join(", ");
        let states = counted(run.states, "state");
        let extent = if assurance.proof.is_some() {
            format!("proved: {bounds}")
        } else if run.complete {
            format!("exhaustive: {bounds} ({states})")
        } else {
            format!("searched in part: {bounds} ({states})")
        };
        text += &format!("{DIM}{}:\n  {extent}\n  sampled: {sampled}\n", run.name());
        text.extend(
            sampled
                .restrictions_line()
                .map(|line| format!("  {line}\n")),
        );
        text += &format!("{DIM:#}");
    }
    text
}

/// Returns the line about an audit.
pub(crate) fn audit(text: &str) -> String {
    format!("{DIM}{text}{DIM:#}\n")
}

/// Returns a line for each audit. If several runs have one, each line names its run.
pub(super) fn audits(done: &[Finished]) -> String {
    let audited = done.iter().filter(|done| done.audits().next().is_some());
    let has_names = audited.count() > 1;
    let lines = done.iter().flat_map(|done| {
        let name = has_names.then(|| format!("{}: ", done.outcome.run.name()));
        let name = name.unwrap_or_default();
        (done.audits()).map(move |report| audit(&format!("{name}{}", report.text)))
    });
    lines.collect()
}

/// Returns the expected number of fingerprint collisions in a run: about n²/2ᵇ⁺¹ for n states and b bits.
fn collision_odds((run, assurance): (&Run, &Assurance)) -> f64 {
    match assurance.comparison {
        Comparison::Exact => 0.0,
        _ => (run.states as f64).powi(2) / f64::from(assurance.fingerprint_bits + 1).exp2(),
    }
}
