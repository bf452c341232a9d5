//! The scope of a pass: the bounds, the method and the restrictions of each model.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use concord_checker::engine::{Judgement, PropertyVerdict, Run, Strategy};
use concord_search::assurance::{Assurance, Comparison};
use concord_search::model::{Kind, Verdict};
use concord_search::readable::{MAX_COLUMNS, wrap_list};
use concord_search::restriction::{self, Restriction};

use super::{Check, Verbosity, restrictions};
use crate::text::{self, DIM, MAX_NAMES, counted};

/// The maximum number of runs of built-in models whose claims are printed without `--verbose`.
const MAX_CLAIMS: usize = 3;
/// The number of properties that a pass names.
const MAIN_PROPERTIES: usize = 3;
/// The bounds on nodes, calls and faults that many built-in models share.
const COMMON_BOUNDS: [&str; 7] = [
    "replicas",
    "calls",
    "crashes",
    "data_losses",
    "losses",
    "duplicates",
    "partitions",
];

/// A run that claims more than its counterexamples show.
struct Claim<'a> {
    run: &'a Run,
    assurance: &'a Assurance,
    /// The lines about a pair invariant or an induction.
    method: Option<String>,
}

impl<'a> Claim<'a> {
    /// Returns the claim of a run, if it has one. `is_detailed` includes the inductions of variants.
    fn of(run: &'a Run, is_verbose: bool, is_detailed: bool) -> Option<Self> {
        let assurance = run.assurance.as_ref()?;
        let is_open = run.judgement() == Judgement::Inconclusive;
        let mut method = run.method_lines(is_verbose || is_open);
        // An inconclusive induction is explained with the failures.
        if assurance.induction.is_some() && (is_open || !run.is_correct() && !is_detailed) {
            method = None;
        }
        let claim = Claim {
            run,
            assurance,
            method,
        };
        (claim.is_exhaustive() || claim.method.is_some() || assurance.sampled.is_some())
            .then_some(claim)
    }

    /// Returns whether a verdict rests on having covered all states or a whole sample, rather than on a path.
    fn is_exhaustive(&self) -> bool {
        self.assurance.symmetry || self.run.complete && self.run.is_correct()
    }

    fn is_search(&self) -> bool {
        self.assurance.proof.is_none()
            && self.assurance.induction.is_none()
            && !matches!(self.run.strategy, Strategy::Simulation | Strategy::Pairs)
    }

    fn restrictions(&self) -> &[Restriction] {
        if self.is_exhaustive() {
            &self.assurance.restrictions
        } else {
            &[]
        }
    }

    /// Returns the run's name and bounds, followed by indented lines.
    fn lines(&self, with_witnesses: bool) -> Vec<String> {
        let bounds = self.run.bounds_text();
        let heading = format!("{}: {bounds}", self.run.name());
        let mut lines = vec![heading.trim_end().to_owned()];
        let states = counted(self.run.states, "state");
        if self.is_search() {
            lines.push(match self.run.judgement() {
                _ if !self.run.complete => format!("  searched in part: {states}"),
                Judgement::Pass if self.run.is_correct() => {
                    format!("  holds within these bounds: {states} searched")
                }
                _ => format!("  searched within these bounds: {states}"),
            });
        }
        for line in self.method.iter().flat_map(|it| it.lines()) {
            let indent = if line.starts_with(' ') { "" } else { "  " };
            lines.push(format!("{indent}{line}"));
        }
        lines.extend(self.run.unfinished_line().map(|line| format!("  {line}")));
        lines.extend(main_properties([self.run]).map(|names| format!("  properties: {names}")));
        if !self.restrictions().is_empty() {
            lines.push(format!(
                "  restrictions: {}",
                restriction::join(self.restrictions())
            ));
        }
        if let Some(sampled) = &self.assurance.sampled {
            lines.push(format!("  sampled: {sampled}"));
            lines.extend(sampled.restrictions_line().map(|line| format!("  {line}")));
        }
        let witnesses = text::witnesses(self.run, usize::MAX);
        if with_witnesses && !witnesses.is_empty() {
            lines.push(format!("  reached: {witnesses}"));
        }
        lines
    }
}

/// Renders the claims of the runs, the comparison of states and the audits.
pub(super) fn text(
    check: &Check,
    verbosity: Verbosity,
    done: &[Run],
    terminal: Option<usize>,
) -> String {
    let is_verbose = verbosity == Verbosity::All;
    let is_detailed = is_verbose || done.len() == 1;
    let claims: Vec<_> = done
        .iter()
        .filter_map(|it| Claim::of(it, is_verbose, is_detailed))
        .collect();
    let mut lines = if is_verbose {
        claims.iter().flat_map(|it| it.lines(true)).collect()
    } else {
        abridged(check, &claims)
    };
    lines.extend(narrowing(check, done));
    if verbosity != Verbosity::Verdict {
        lines.extend(comparison(&claims, is_verbose || check.exact));
        if is_verbose {
            lines.push(collision_odds(done));
        }
        lines.extend(audits(done));
    }
    render(&lines, terminal)
}

/// Renders the meaning and the remedy of the restrictions that the claims list.
pub(super) fn explanations(done: &[Run], terminal: Option<usize>) -> String {
    let claims = Vec::from_iter(done.iter().filter_map(|it| Claim::of(it, true, true)));
    let searched = claims.iter().flat_map(Claim::restrictions);
    let samples = claims.iter().filter_map(|it| it.assurance.sampled.as_ref());
    let listed = searched.chain(samples.flat_map(|it| &it.restrictions));
    render(&restrictions::explain(listed), terminal)
}

fn render(lines: &[String], terminal: Option<usize>) -> String {
    let width = terminal.map_or(MAX_COLUMNS, |width| width.min(MAX_COLUMNS));
    let lines = lines.iter().map(|line| wrap_list(line, width));
    lines.map(|line| format!("{DIM}{line}{DIM:#}\n")).collect()
}

/// Returns the lines that say what the runs have covered.
pub(super) fn scope(check: &Check, done: &[Run]) -> Vec<String> {
    let claims = done.iter().filter_map(|it| Claim::of(it, false, false));
    let lines = abridged(check, &Vec::from_iter(claims));
    lines.iter().map(|line| line.trim().to_owned()).collect()
}

/// Returns the claims of a few runs or of the user's own models. Many built-in models get only the ranges of their
/// bounds.
fn abridged(check: &Check, claims: &[Claim<'_>]) -> Vec<String> {
    if claims.len() <= MAX_CLAIMS {
        return claims
            .iter()
            .flat_map(|it| it.lines(check.has_own_models))
            .collect();
    }
    let correct = claims.iter().filter(|it| it.run.is_correct());
    if check.has_own_models {
        return correct.flat_map(|it| it.lines(true)).collect();
    }
    let searched = Vec::from_iter(correct.filter(|it| it.is_exhaustive() && it.is_search()));
    let mut names = Vec::from(COMMON_BOUNDS);
    for change in &check.bound {
        if !names.contains(&&*change.name) {
            names.push(&change.name);
        }
    }
    let ranges = names.into_iter().filter_map(|name| {
        let values = searched
            .iter()
            .filter_map(|it| it.run.bounds.get(name)?.as_u64());
        let min = values.clone().min()?;
        let max = values.max()?;
        Some(if min == max {
            format!("{name}={min}")
        } else {
            format!("{name}={min}..{max}")
        })
    });
    let ranges = Vec::from_iter(ranges).join(" ");
    let mut lines = Vec::new();
    for claims in searched.chunk_by(|one, other| one.run.system == other.run.system) {
        let names = main_properties(claims.iter().map(|it| it.run));
        lines.extend(names.map(|names| format!("properties of {}: {names}", claims[0].run.system)));
    }
    lines.extend((!ranges.is_empty()).then(|| format!("searched: {ranges}")));
    lines.push("each model has its own bounds and restrictions, which -v lists".to_owned());
    lines
}

/// Names the first invariants and the first liveness property of the correct models that pass, and counts the others.
/// Among several models, the properties that most of them check come first.
fn main_properties<'a>(runs: impl IntoIterator<Item = &'a Run>) -> Option<String> {
    let mut properties: Vec<(&PropertyVerdict, usize)> = Vec::new();
    for run in runs {
        if !run.is_correct() || run.judgement() != Judgement::Pass {
            continue;
        }
        let is_sampled = run.strategy == Strategy::Simulation;
        let held = run.properties.iter();
        let held = held.filter(|it| it.verdict == Verdict::Holds || is_sampled);
        for property in held.filter(|it| it.kind != Kind::Sometimes) {
            match properties.iter_mut().find(|it| it.0.name == property.name) {
                Some((_, models)) => *models += 1,
                None => properties.push((property, 1)),
            }
        }
    }
    properties.sort_by_key(|(_, models)| Reverse(*models));
    if let Some(first) = properties.iter().position(|it| it.0.kind.is_liveness())
        && first >= MAIN_PROPERTIES
    {
        properties[MAIN_PROPERTIES - 1..=first].rotate_right(1);
    }
    let names = properties.iter().map(|(property, _)| &*property.name);
    (!properties.is_empty()).then(|| text::some(names, MAIN_PROPERTIES))
}

/// Names the properties that remain if the command line has left some out.
fn narrowing(check: &Check, done: &[Run]) -> Option<String> {
    let flag = if check.safety_only {
        "--safety-only skips liveness, such as eventual convergence"
    } else if !check.property.is_empty() {
        "--property skips the other properties"
    } else {
        return None;
    };
    let properties = done.iter().flat_map(|it| &it.properties);
    let held = properties.filter(|it| it.verdict == Verdict::Holds);
    let names: BTreeSet<_> = held.map(|it| it.name.as_str()).collect();
    (!names.is_empty()).then(|| format!("{flag}; checked: {}", text::some(names, MAX_NAMES)))
}

/// Describes the weakest comparison of states in any search. An exact one assumes nothing, so it needs `is_wanted`.
fn comparison(claims: &[Claim<'_>], is_wanted: bool) -> Option<String> {
    let mut searches = claims
        .iter()
        .filter(|it| it.is_exhaustive() && it.is_search());
    let mut weakest = searches.next()?.assurance.clone();
    for Claim { assurance, .. } in searches {
        weakest.comparison = weakest.comparison.max(assurance.comparison);
        weakest.hash = weakest.hash.max(assurance.hash);
        weakest.fingerprint_bits = weakest.fingerprint_bits.min(assurance.fingerprint_bits);
        weakest.symmetry |= assurance.symmetry;
        *weakest.cut_transitions.get_or_insert(0) += assurance.cut_transitions.unwrap_or(0);
    }
    let is_plain = weakest.comparison == Comparison::Exact
        && weakest.hash.is_none()
        && !weakest.symmetry
        && weakest.fingerprint_seed == 0
        && weakest.cut_transitions.unwrap_or(0) == 0;
    (is_wanted || !is_plain).then(|| weakest.to_string())
}

/// Describes the expected number of fingerprint collisions: about n²/2ᵇ⁺¹ for each run with n states and b bits.
fn collision_odds(done: &[Run]) -> String {
    let mut odds = 0.0;
    for run in done {
        if let Some(assurance) = &run.assurance
            && assurance.comparison == Comparison::Sampled
        {
            odds += (run.states as f64).powi(2) / f64::from(assurance.fingerprint_bits + 1).exp2();
        }
    }
    let odds = if odds > 0.0 {
        format!("{odds:.0e}")
    } else {
        "0".to_owned()
    };
    format!("probability that a fingerprint collision hid a state: {odds}")
}

/// Returns a line for each audit. If several runs have one, each line names its run.
fn audits(done: &[Run]) -> impl Iterator<Item = String> {
    let audited = done.iter().filter(|run| !run.audits.is_empty());
    let has_names = audited.count() > 1;
    done.iter().flat_map(move |run| {
        let name = has_names.then(|| format!("{}: ", run.name()));
        let name = name.unwrap_or_default();
        run.audits
            .iter()
            .map(move |report| format!("{name}{}", report.text))
    })
}
