//! Lets the command line run a proof as it runs a model.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Instant;

use concord_checker::engine::{
    Outcome, PropertyVerdict, Recheck, Reference, Run, Strategy, Suspect,
};
use concord_checker::graph::Drawing;
use concord_checker::registry::{
    Budget, Claimed, Named, Property, Subject, Variant, erased_model_with,
};
use concord_checker::{Check, borrowed};
use concord_search::assurance::{Assurance, Comparison};
use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::{CORRECT, Counterexample};
use concord_search::counterexample::rerun::{Reproduction, Rerun, Trial};
use concord_search::limits::{Limits, Notice, Observer};
use concord_search::model::baseline::Peer;
use concord_search::model::{Bounds, Kind};
use serde_json::Value as Json;

use crate::execution::Execution;
use crate::proof::Proof;
use crate::prover::{self, catch_abort};
use crate::report::{Report, Verdict};
use crate::text::Program;

/// The factor by which `--budget full` enlarges the native checks.
const FULL_EFFORT: usize = 50;

const LISTED: &str = "the caller names a listed variant";

/// A proof with the documentation of its variants.
struct Registered {
    proof: Proof,
    variants: Vec<Variant>,
}

impl From<Proof> for Box<dyn Subject> {
    fn from(proof: Proof) -> Self {
        let variants = proof.text.variants.iter();
        let variants = variants.map(|(name, summary, _)| Variant::mutant(name, &[], summary));
        let variants = variants.collect();
        Box::new(Registered { proof, variants })
    }
}

impl Registered {
    fn proof(&self, variant: Option<&str>) -> Result<Proof, String> {
        let variant = variant.unwrap_or(CORRECT);
        let mut all = [self.proof.clone()]
            .into_iter()
            .chain(self.proof.variants());
        let found = all.find(|proof| proof.variant == variant);
        found.ok_or_else(|| format!("{} has no variant `{variant}`", self.proof.name))
    }

    /// Returns the model of the bounded search, for the commands that need a state space.
    fn model(&self, variant: Option<&str>) -> Named {
        let text = self.proof(variant).expect(LISTED).text;
        let check = move |_| Check::declared(Execution::bounded(&Arc::new(Program::new(&text))));
        erased_model_with(self.proof.name, check, Vec::new())
    }

    fn execution(&self, recorded: &Counterexample) -> Result<Execution, String> {
        let text = self.proof(Some(&recorded.variant))?.text;
        let program = catch_abort(|| Program::new(&text))?;
        Execution::recorded(program, recorded)
            .ok_or_else(|| "the saved ids or operations do not have the current types".to_owned())
    }
}

impl Subject for Registered {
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

    fn check(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Outcome {
        let started = Instant::now();
        let mut proof = self.proof(variant).expect(LISTED);
        if budget == Budget::Full {
            proof.effort *= FULL_EFFORT;
        }
        let report = prover::run(&proof, limits);
        if let Some(why) = &report.error {
            observer.notice(&Notice::Invalid(why.clone()));
        }
        // A proof can be stopped before its search has ended.
        let stopped = |_| Assurance::new(Default::default(), Comparison::Exact);
        if let Some(mut assurance) = report.assurance.clone().or(report.stop.map(stopped)) {
            assurance.restrictions = report.restrictions.iter().map(Into::into).collect();
            assurance.warnings.clone_from(&report.warnings);
            assurance.induction = Some(report.induction.clone());
            observer.finished(&assurance);
        }
        Outcome {
            run: run_of(&proof, &report, started.elapsed().as_secs_f64()),
            counterexamples: Vec::from_iter(report.violation.map(|saved| saved.counterexample)),
            stop: report.stop,
        }
    }

    fn rerun(&self, recorded: &Counterexample) -> Rerun {
        Suspect::rerun(recorded, self.reproduce(recorded, None), &mut |suspects| {
            self.recheck_all(suspects, &Limits::default())
        })
    }

    fn recheck_all(&self, suspects: &[Suspect<'_>], limits: &Limits) -> Vec<Recheck> {
        let mut reports = BTreeMap::new();
        let mut results = Vec::new();
        for suspect in suspects {
            let recorded = suspect.recorded;
            let execution = self.execution(recorded).ok();
            let followed = execution.and_then(|it| it.violation(it.script()));
            results.push(if suspect.has_replayed {
                Recheck::Fixed
            } else if followed.is_some_and(|(found, _)| found.property == recorded.property) {
                Recheck::Violated
            } else {
                let prove =
                    || prover::run(&self.proof(Some(&recorded.variant)).expect(LISTED), limits);
                recheck(
                    reports.entry(&recorded.variant).or_insert_with(prove),
                    &recorded.property,
                )
            });
        }
        results
    }

    fn reproduce(
        &self,
        recorded: &Counterexample,
        explanation: Option<&Explanation>,
    ) -> Reproduction {
        let execution = match self.execution(recorded) {
            Ok(execution) => execution,
            Err(why) => return Reproduction::unusable(why),
        };
        let script = execution.script();
        let violation = execution.violation(script);
        match violation.filter(|(found, _)| script.starts_with(found.script())) {
            Some((found, cause)) if found.property != recorded.property => {
                Reproduction::OtherViolation {
                    step: found.script().len().checked_sub(1),
                    property: found.property.to_owned(),
                    cause: Some(cause),
                }
            }
            _ => borrowed::reproduce(&execution, recorded, explanation),
        }
    }

    fn explain(&self, found: &Counterexample) -> Option<Explanation> {
        self.execution(found).ok()?.explain(found)
    }

    fn trial(&self, variant: Option<&str>, budget: Budget, steps: &[Json]) -> Trial {
        self.model(variant).trial(None, budget, steps)
    }

    #[expect(deprecated, reason = "the trait requires it")]
    fn explore(&self, variant: Option<&str>, budget: Budget, address: &str) -> io::Result<()> {
        self.model(variant).explore(None, budget, address)
    }

    #[expect(deprecated, reason = "the trait requires it")]
    fn graph(&self, variant: Option<&str>, budget: Budget, max_states: usize) -> Drawing {
        self.model(variant).graph(None, budget, max_states)
    }

    fn peer(&self, variant: Option<&str>, budget: Budget) -> Peer {
        self.model(variant).peer(None, budget)
    }

    fn peer_depth_first(&self, variant: Option<&str>, budget: Budget) -> Peer {
        self.model(variant).peer_depth_first(None, budget)
    }
}

/// Returns the meaning of a new proof for a saved violation of a property.
fn recheck(report: &Report, property: &str) -> Recheck {
    let violated = report
        .violation()
        .map(|saved| &saved.counterexample.property);
    match (violated, report.verdict()) {
        (Some(violated), _) if violated == property => Recheck::Violated,
        (Some(violated), _) => {
            Recheck::Inconclusive(format!("a violation of `{violated}` may hide the bug"))
        }
        (None, Verdict::Proved) => Recheck::Fixed,
        // Every method that can find a counterexample has run.
        (None, Verdict::NotInductive) => {
            Recheck::NotFound("the executions of a new proof attempt".to_owned())
        }
        (None, _) => Recheck::Inconclusive(
            report
                .error
                .clone()
                .unwrap_or_else(|| "the proof has no verdict".to_owned()),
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
        }
    });
    Run {
        omissions: report.omissions.clone(),
        cuts: Vec::new(),
        system: proof.name.split('/').next().unwrap_or_default().to_owned(),
        model: proof.name.to_owned(),
        variant: proof.variant.to_owned(),
        bounds: Bounds::new(),
        strategy: Strategy::Induction.name().to_owned(),
        threads: 1,
        states: report.induction.searched,
        transitions: report.transitions,
        depth: report.depth,
        complete: is_proved,
        seconds,
        states_per_second: (report.induction.searched as f64 / seconds) as u64,
        peak_bytes: 0,
        actions: Default::default(),
        properties: properties.collect(),
    }
}
