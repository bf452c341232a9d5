//! Evaluates mutants: first with the models, until a property is violated, and otherwise with tests and variants.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};
use std::num::NonZeroUsize;
use std::time::Instant;

use anyhow::Result;
use serde::Serialize;

use crate::build::{self, Built, Folders};
use crate::commands;
use crate::model::Model;
use crate::parallel;
use crate::test::{self, Test};
use crate::variants::Variants;

/// The outcome of evaluating a mutant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Outcome {
    /// A model caught the mutant.
    CaughtByModels,
    /// A test caught the mutant, but no model did.
    CaughtByTests,
    /// No model or test caught the mutant.
    Missed,
    /// The mutant does not compile.
    Unviable,
}

/// The way in which a mutant was caught, strongest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Evidence {
    /// A model has a counterexample to a safety or liveness property.
    ViolatedProperty,
    /// The check of a model panicked or aborted.
    Panic,
    /// A `sometimes` property is no longer reached, or an action kind is no longer taken.
    UnreachedWitness,
    /// A model has another number of states or transitions, or another depth.
    ChangedCount,
    /// A test failed.
    FailedTest,
    /// A variant is no longer caught.
    EscapedVariant,
    /// A model or a test exceeded its time limit.
    Timeout,
}

/// The result of a model or test that caught a mutant.
#[derive(Debug)]
pub(crate) struct Finding {
    /// The name of the model or test.
    pub(crate) by: String,
    pub(crate) what: String,
    pub(crate) evidence: Evidence,
}

/// The outcome of a mutant, with the strongest finding.
#[derive(Debug)]
pub(crate) struct Judgement {
    pub(crate) outcome: Outcome,
    pub(crate) finding: Option<Finding>,
    /// Whether any model or test executed the mutated code.
    pub(crate) is_reached: bool,
    pub(crate) seconds: f64,
}

impl Judgement {
    pub(crate) fn unviable() -> Self {
        Judgement {
            outcome: Outcome::Unviable,
            finding: None,
            is_reached: false,
            seconds: 0.0,
        }
    }
}

impl Display for Judgement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match (&self.finding, self.outcome) {
            (Some(Finding { by, what, .. }), _) => write!(f, "caught: {by} {what}")?,
            (None, Outcome::Unviable) => return write!(f, "unviable"),
            (None, _) => write!(f, "MISSED")?,
        }
        write!(f, ", {:.1} s", self.seconds)
    }
}

/// The models, tests and variants that evaluate mutants, with their results on unmutated code.
#[derive(Debug)]
pub(crate) struct Judges<'a> {
    built: &'a Built,
    folders: &'a Folders,
    /// The correct models, fastest first.
    models: Vec<Model>,
    tests: Vec<Test>,
    /// The variants of each model, fastest first.
    variants: Vec<Variants>,
    /// The tests that are skipped because they are slow.
    pub(crate) slow: Vec<String>,
}

impl<'a> Judges<'a> {
    /// Runs every correct model without mutants.
    pub(crate) fn searches(
        judges: &BTreeSet<&str>,
        built: &'a Built,
        folders: &'a Folders,
        jobs: NonZeroUsize,
    ) -> Result<Self> {
        let names = commands::searches(folders, &built.command, judges)?;
        let mut models =
            parallel::each(jobs, &names, |name| Model::baseline(name, built, folders))?;
        models.sort_by(|a, b| a.seconds.total_cmp(&b.seconds));
        Ok(Judges {
            built,
            folders,
            models,
            tests: Vec::new(),
            variants: Vec::new(),
            slow: Vec::new(),
        })
    }

    /// Adds the variants and the tests, and runs each without mutants.
    pub(crate) fn add_tests(&mut self, judges: &BTreeSet<&str>, jobs: NonZeroUsize) -> Result<()> {
        let (built, folders) = (self.built, self.folders);
        self.variants = parallel::each(jobs, &self.models, |model| {
            Variants::baseline(&model.name, built, folders)
        })?;
        self.variants
            .sort_by(|a, b| a.seconds.total_cmp(&b.seconds));
        let mut listed = Vec::new();
        for target in build::test_targets(judges) {
            listed.extend(Test::list(&target, built, folders)?);
        }
        for test in parallel::each(jobs, &listed, |test| test.baseline(folders))? {
            if test.is_slow() {
                self.slow.push(format!("{} {}", test.judge, test.name));
            } else {
                self.tests.push(test);
            }
        }
        Ok(())
    }

    /// Evaluates the mutant with this number.
    pub(crate) fn judge(&self, mutant: usize) -> Result<Judgement> {
        let started = Instant::now();
        let (outcome, finding) = self.find(mutant)?;
        Ok(Judgement {
            outcome,
            finding,
            is_reached: self.models_reaching(mutant).next().is_some()
                || self.tests.iter().any(|test| test.reached.contains(&mutant))
                || self.variants_reaching(mutant).next().is_some(),
            seconds: started.elapsed().as_secs_f64(),
        })
    }

    fn models_reaching(&self, mutant: usize) -> impl Iterator<Item = &Model> {
        let models = self.models.iter();
        models.filter(move |model| model.reached.contains(&mutant))
    }

    fn variants_reaching(&self, mutant: usize) -> impl Iterator<Item = &Variants> {
        let all = self.variants.iter();
        all.filter(move |variants| variants.reached.contains(&mutant))
    }

    fn find(&self, mutant: usize) -> Result<(Outcome, Option<Finding>)> {
        let models = self.models_reaching(mutant);
        let findings = models.map(|model| model.find(mutant, self.built, self.folders));
        if let Some(finding) = strongest(findings)? {
            return Ok((Outcome::CaughtByModels, Some(finding)));
        }
        if let Some(finding) = test::find(&self.tests, mutant, self.folders)? {
            return Ok((Outcome::CaughtByTests, Some(finding)));
        }
        for variants in self.variants_reaching(mutant) {
            if let Some(finding) = variants.find(mutant, self.built, self.folders)? {
                return Ok((Outcome::CaughtByModels, Some(finding)));
            }
        }
        Ok((Outcome::Missed, None))
    }
}

/// Returns the strongest finding. Stops at a violated property, and at a timeout, because an infinite loop would
/// use up the time limit of every other model too.
fn strongest(findings: impl Iterator<Item = Result<Option<Finding>>>) -> Result<Option<Finding>> {
    let mut found = Vec::new();
    for finding in findings {
        let Some(finding) = finding? else { continue };
        let evidence = finding.evidence;
        found.push(finding);
        if matches!(evidence, Evidence::ViolatedProperty | Evidence::Timeout) {
            break;
        }
    }
    Ok(found.into_iter().min_by_key(|finding| finding.evidence))
}

#[cfg(test)]
mod tests {
    use super::Evidence::{ChangedCount, Panic, Timeout, ViolatedProperty};
    use super::*;

    #[test]
    fn a_weak_finding_does_not_hide_a_later_violation() {
        for (found, expected) in [
            (
                [Some(ChangedCount), Some(Panic), Some(ViolatedProperty)],
                Some(ViolatedProperty),
            ),
            (
                [None, Some(ChangedCount), Some(Timeout)],
                Some(ChangedCount),
            ),
            ([None; 3], None),
        ] {
            let findings = found.into_iter().map(|evidence| {
                Ok(evidence.map(|evidence| Finding {
                    by: String::new(),
                    what: String::new(),
                    evidence,
                }))
            });
            let strongest = strongest(findings).expect("no model fails to start");
            assert_eq!(strongest.map(|finding| finding.evidence), expected);
        }
    }
}
