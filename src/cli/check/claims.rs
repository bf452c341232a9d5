//! The scope of a pass: the bounds, the method and the restrictions of each model.

use std::collections::BTreeSet;

use concord_checker::checker::{Assurance, Comparison, Judgement, Run, Strategy, Verdict};
use concord_checker::readable::{MAX_COLUMNS, wrap_list};

use super::{Check, Finished, Verbosity};
use crate::text::{self, DIM, MAX_NAMES, counted};

/// The maximum number of runs whose claims are printed without `--verbose`.
const MAX_CLAIMS: usize = 3;

/// A run that claims more than its counterexamples show.
struct Claim<'a> {
    run: &'a Run,
    assurance: &'a Assurance,
    /// The lines about a pair invariant or an induction.
    method: Option<String>,
}

impl<'a> Claim<'a> {
    /// Returns the claim of a run, if it has one. `is_detailed` includes the inductions of variants.
    fn of(done: &'a Finished, is_verbose: bool, is_detailed: bool) -> Option<Self> {
        let run = &done.outcome.run;
        let assurance = done.assurance.as_ref()?;
        let is_open = run.judgement() == Judgement::Inconclusive;
        let mut method = assurance.method_lines(is_verbose || is_open);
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
            && !self.run.is_by(Strategy::Simulation)
    }

    fn restrictions(&self) -> &[String] {
        if self.is_exhaustive() {
            &self.assurance.restrictions
        } else {
            &[]
        }
    }

    fn restriction_count(&self) -> usize {
        let walks = self.assurance.sampled.as_ref();
        self.restrictions().len() + walks.map_or(0, |it| it.restrictions.len())
    }

    /// Returns the run's name and bounds, followed by indented lines.
    fn lines(&self) -> Vec<String> {
        let mut bounds = self.run.bounds.clone();
        if let Some(proof) = &self.assurance.proof {
            // A pair invariant also covers any number of messages of a timer.
            bounds.retain(|name, _| {
                !proof.unbounded.contains(&name.as_str()) && name != "timer_messages"
            });
        }
        if self.assurance.induction.is_some() {
            bounds.clear();
        }
        let heading = format!(
            "{}: {}",
            self.run.name(),
            text::bounds(&bounds, "", usize::MAX)
        );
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
        if !self.restrictions().is_empty() {
            lines.push(format!(
                "  restrictions: {}",
                self.restrictions().join("; ")
            ));
        }
        if let Some(sampled) = &self.assurance.sampled {
            lines.push(format!("  sampled: {sampled}"));
            lines.extend(sampled.restrictions_line().map(|line| format!("  {line}")));
        }
        lines
    }
}

/// Renders the claims of a few runs in full, and otherwise counts their restrictions. The comparison of states and the
/// audits follow.
pub(super) fn text(
    check: &Check,
    verbosity: Verbosity,
    done: &[Finished],
    terminal: Option<usize>,
) -> String {
    let is_verbose = verbosity == Verbosity::All;
    let is_detailed = is_verbose || done.len() == 1;
    let claims: Vec<_> = done
        .iter()
        .filter_map(|it| Claim::of(it, is_verbose, is_detailed))
        .collect();
    let mut lines = Vec::new();
    if is_verbose || claims.len() <= MAX_CLAIMS {
        lines.extend(claims.iter().flat_map(Claim::lines));
    } else {
        lines.push(counted_restrictions(&claims));
    }
    lines.extend(narrowing(check, done));
    if verbosity != Verbosity::Verdict {
        lines.extend(comparison(&claims, is_verbose || check.exact));
        if is_verbose {
            lines.push(collision_odds(done));
        }
        lines.extend(audits(done));
    }
    let width = terminal.map_or(MAX_COLUMNS, |width| width.min(MAX_COLUMNS));
    let lines = lines.iter().map(|line| wrap_list(line, width));
    lines.map(|line| format!("{DIM}{line}{DIM:#}\n")).collect()
}

/// Returns a line with the restrictions of each of a few runs, or one line that counts them.
pub(super) fn restrictions(done: &[Finished]) -> Vec<String> {
    let claims = done.iter().filter_map(|it| Claim::of(it, false, false));
    let claims: Vec<_> = claims.filter(|it| !it.restrictions().is_empty()).collect();
    if claims.len() > MAX_CLAIMS {
        return vec![counted_restrictions(&claims)];
    }
    let line = |it: &Claim<'_>| {
        format!(
            "restrictions of {}: {}",
            it.run.name(),
            it.restrictions().join("; ")
        )
    };
    claims.iter().map(line).collect()
}

fn counted_restrictions(claims: &[Claim<'_>]) -> String {
    let counts = claims.iter().map(Claim::restriction_count);
    let models = counts.clone().filter(|count| *count > 0).count();
    if models == 0 {
        return "each verdict is limited to the bounds of its model, which -v lists".to_owned();
    }
    format!(
        "restrictions: {} in {}; -v lists them, and the bounds that limit each verdict",
        counts.sum::<usize>(),
        counted(models, "model")
    )
}

/// Names the properties that remain if the command line has left some out.
fn narrowing(check: &Check, done: &[Finished]) -> Option<String> {
    let flag = if check.safety_only {
        "--safety-only skips liveness, such as eventual convergence"
    } else if !check.property.is_empty() {
        "--property skips the other properties"
    } else {
        return None;
    };
    let properties = done.iter().flat_map(|it| &it.outcome.run.properties);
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
        weakest.fingerprint_bits = weakest.fingerprint_bits.min(assurance.fingerprint_bits);
        weakest.symmetry |= assurance.symmetry;
        *weakest.cut_transitions.get_or_insert(0) += assurance.cut_transitions.unwrap_or(0);
    }
    let is_plain = weakest.comparison == Comparison::Exact
        && !weakest.symmetry
        && weakest.fingerprint_seed == 0
        && weakest.cut_transitions.unwrap_or(0) == 0;
    (is_wanted || !is_plain).then(|| weakest.to_string())
}

/// Describes the expected number of fingerprint collisions: about n²/2ᵇ⁺¹ for each run with n states and b bits.
fn collision_odds(done: &[Finished]) -> String {
    let mut odds = 0.0;
    for done in done {
        if let Some(assurance) = &done.assurance
            && assurance.comparison != Comparison::Exact
        {
            odds += (done.outcome.run.states as f64).powi(2)
                / f64::from(assurance.fingerprint_bits + 1).exp2();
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
fn audits(done: &[Finished]) -> impl Iterator<Item = String> {
    let audited = done.iter().filter(|done| done.audits().next().is_some());
    let has_names = audited.count() > 1;
    done.iter().flat_map(move |done| {
        let name = has_names.then(|| format!("{}: ", done.outcome.run.name()));
        let name = name.unwrap_or_default();
        done.audits()
            .map(move |report| format!("{name}{}", report.text))
    })
}
