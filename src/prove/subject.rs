//! Lets the command line run a proof as it runs a model.

use std::collections::BTreeMap;
use std::time::Instant;

use concord_checker::engine::{Backend, Case, PropertyVerdict, Reference, Run, Strategy, recheck};
use concord_checker::registry::{Budget, Claimed, Property, Subject, Variant};
use concord_search::assurance::Comparison;
use concord_search::counterexample::explanation::{Explanation, Saved};
use concord_search::counterexample::format::{CORRECT, Counterexample, Origin};
use concord_search::counterexample::rerun::{Explains, Rerun, replay};
use concord_search::error::SearchError;
use concord_search::fingerprint::Hashing;
use concord_search::limits::{Limits, Observer};
use concord_search::model::{Bounds, Description, Kind};

use crate::execution::Execution;
use crate::proof::Proof;
use crate::prover::{self, catch_abort};
use crate::report::{Report, Verdict};
use crate::text::Program;

/// The factor by which `--budget full` enlarges the native checks.
const FULL_EFFORT: usize = 50;

const LISTED: &str = "the caller names a listed variant";

/// A proof with the documentation of its variants.
struct ProofSubject {
    proof: Proof,
    variants: Vec<Variant>,
}

impl From<Proof> for Box<dyn Subject> {
    fn from(proof: Proof) -> Self {
        let variants = proof.text.variants.iter();
        let variants = variants.map(|(name, summary, _)| Variant::mutant(name, &[], summary));
        let variants = variants.collect();
        Box::new(ProofSubject { proof, variants })
    }
}

impl ProofSubject {
    fn proof(&self, variant: Option<&str>) -> Result<Proof, String> {
        let variant = variant.unwrap_or(CORRECT);
        let mut all = [self.proof.clone()]
            .into_iter()
            .chain(self.proof.variants());
        let found = all.find(|proof| proof.variant == variant);
        found.ok_or_else(|| format!("{} has no variant `{variant}`", self.proof.name))
    }

    fn execution(&self, recorded: &Counterexample) -> Result<Execution, String> {
        let text = self.proof(Some(&recorded.variant))?.text;
        let program = catch_abort(|| Program::new(&text))?;
        Execution::recorded(program, recorded)
            .ok_or_else(|| "the saved ids or operations do not have the current types".to_owned())
    }

    fn replay(&self, saved: &Saved) -> Rerun {
        let recorded = &saved.counterexample;
        let execution = match self.execution(recorded) {
            Ok(execution) => execution,
            Err(why) => return Rerun::unusable(why),
        };
        let script = execution.script();
        if let Some((found, cause)) = execution.violation(script)
            && script.starts_with(found.script())
            && found.property != recorded.property
        {
            let step = found.script().len().checked_sub(1);
            return Rerun::other_violation(step, found.property, Some(cause));
        }
        replay(
            &Description::of(&execution),
            recorded,
            saved.explanation.as_ref(),
            None,
        )
    }

    /// Follows the steps that can no longer be taken, and then proves each variant at most once.
    fn seek(&self, cases: &mut [Case<'_>], limits: &Limits) {
        let mut reports = BTreeMap::new();
        for case in cases.iter_mut().filter(|case| !case.has_replayed) {
            let recorded = case.recorded;
            let execution = self.execution(recorded).ok();
            let followed = execution.and_then(|it| it.violation(it.script()));
            if followed.is_some_and(|(found, _)| found.property == recorded.property) {
                case.violated();
                continue;
            }
            let prove = || prover::run(&self.proof(Some(&recorded.variant)).expect(LISTED), limits);
            conclude(case, reports.entry(&recorded.variant).or_insert_with(prove));
        }
    }
}

impl Subject for ProofSubject {
    fn name(&self) -> &'static str {
        self.proof.name
    }

    fn summary(&self) -> &'static str {
        self.proof.summary
    }

    fn faults(&self) -> &[Variant] {
        &self.variants
    }

    /// A proof has no bounds.
    fn bounds(&self, _: Budget) -> Bounds {
        Bounds::new()
    }

    /// The properties are known only after a symbolic run, which finds each `ensure`.
    fn properties(&self) -> &[Property] {
        &[]
    }

    fn claims(&self, _: Option<&str>, _: Budget) -> Vec<Claimed> {
        Vec::new()
    }

    fn search(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        backend: &Backend,
        _: &dyn Observer,
    ) -> Result<Run, SearchError> {
        if !matches!(backend, Backend::Memory) {
            let model = self.name().to_owned();
            return Err(SearchError::Unsupported { model });
        }
        let started = Instant::now();
        let mut proof = self.proof(variant).expect(LISTED);
        if budget == Budget::Full {
            proof.effort *= FULL_EFFORT;
        }
        let report = prover::run(&proof, limits);
        Ok(run_of(&proof, &report, started.elapsed().as_secs_f64()))
    }

    fn rerun(
        &self,
        files: &[&Saved],
        limits: Option<&Limits>,
        _: Option<Explains>,
    ) -> Result<Vec<Rerun>, SearchError> {
        let mut reruns = Vec::from_iter(files.iter().map(|saved| self.replay(saved)));
        if let Some(limits) = limits {
            recheck(files, &mut reruns, &mut |cases| self.seek(cases, limits))?;
        }
        Ok(reruns)
    }

    fn explain(&self, found: &Counterexample) -> Option<Explanation> {
        self.execution(found).ok()?.explain(found)
    }
}

/// Records what a new proof means for a saved violation.
fn conclude(case: &mut Case<'_>, report: &Report) {
    let violated = report
        .violation()
        .map(|saved| &saved.counterexample.property);
    match (violated, report.verdict()) {
        (Some(violated), _) if *violated == case.recorded.property => case.violated(),
        (Some(violated), _) => case.hidden_by(violated),
        (None, Verdict::Proved) => {}
        // Every method that can find a counterexample has run.
        (None, Verdict::NotInductive) => case.not_found_in("the executions of a new proof attempt"),
        (None, _) => case.doubt(
            report
                .error
                .as_deref()
                .unwrap_or("the proof has no verdict"),
        ),
    }
}

/// The properties are proved together, so one violation leaves the others unknown. Any violation catches a variant.
fn run_of(proof: &Proof, report: &Report, seconds: f64) -> Run {
    use concord_search::model::Verdict::{Holds, Unknown, Violated};
    let is_proved = report.verdict() == Verdict::Proved;
    let violation = report.violation().map(|saved| &saved.counterexample);
    let properties = report.properties.iter().map(|name| {
        let found = violation.filter(|found| found.property == *name);
        PropertyVerdict {
            name: (*name).to_owned(),
            kind: Kind::Always,
            fairness: None,
            verdict: found.map_or(if is_proved { Holds } else { Unknown }, |_| Violated),
            expected: match proof.variant {
                CORRECT => Some(Holds),
                _ => (found.is_some() || violation.is_none()).then_some(Violated),
            },
            counterexample: found.map(|found| Reference {
                length: found.steps.len(),
                file: None,
            }),
            checked_by: vec![Strategy::Induction.into()],
            why: None,
            walks: None,
        }
    });
    // A proof can be stopped before its search has ended.
    let stopped = |_| Hashing::default().assurance(Comparison::None);
    let mut assurance = report.assurance.clone().or(report.stop.map(stopped));
    if let Some(assurance) = &mut assurance {
        assurance.restrictions = report.restrictions.iter().map(Into::into).collect();
        assurance.warnings.clone_from(&report.warnings);
        assurance.induction = Some(report.induction.clone());
    }
    Run {
        strategy: Strategy::Induction,
        threads: 1,
        states: report.induction.searched,
        transitions: report.transitions,
        depth: report.depth,
        complete: is_proved,
        seconds,
        states_per_second: (report.induction.searched as f64 / seconds) as u64,
        properties: properties.collect(),
        omissions: report.omissions.clone(),
        assurance,
        error: report.error.clone(),
        stop: report.stop,
        counterexamples: Vec::from_iter(violation.cloned()),
        ..Run::new(&Origin {
            model: proof.name,
            variant: proof.variant,
        })
    }
}
