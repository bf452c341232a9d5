//! Runs the parts of a proof, and combines their results into a verdict.

use std::sync::Arc;

use concord_checker::Check;
use concord_checker::checker::{CORRECT, Limits, Saved, catch_mistake};
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use crate::comparison::compare;
use crate::coverage::Coverage;
use crate::execution::Execution;
use crate::induction::{self, Conclusion, Open};
use crate::proof::Proof;
use crate::property::EQUIVALENT;
use crate::report::{Report, Verdict};
use crate::rules::{CONCURRENT, Obligation};
use crate::search::{self, Found, Walks};
use crate::smt::Solver;
use crate::symbolic::paths;
use crate::text::{Program, Query};
use crate::unrolling::{self, MAX_STEPS};
use crate::{vacuity, watch};

/// The sizes of the native checks, for each unit of effort.
const STATES: usize = 2_000;
const WALKS: usize = 8;
const SAMPLES: usize = 100;

const CONTRADICTION: &str =
    "the solver has proved what this execution violates; please report that as a bug in concord";

/// Runs all parts of a proof.
pub(crate) fn run(proof: &Proof, limits: &Limits) -> Report {
    let owned = proof.clone();
    let supervised = watch::supervise(limits, move || {
        let mut report = Report::new(&owned);
        report.error = catch_abort(|| attempt(&owned, &mut report)).flatten().err();
        report
    });
    let (report, stop) = match supervised {
        Ok(result) => result,
        Err(error) => {
            let mut report = Report::new(proof);
            report.error = Some(format!("cannot start a thread: {error}"));
            return report;
        }
    };
    let mut report = report.unwrap_or_else(|| Report::new(proof));
    // Stopping aborts whatever is running, so no conclusion holds but a violation that has been replayed.
    if stop.is_some() && report.violation.is_none() {
        report.error = None;
        report.induction.states.clear();
        report.conclude(
            Verdict::Unknown,
            "a timeout or an interrupt has ended the proof",
        );
    }
    report.stop = stop;
    report
}

/// Returns whether the solver proves every obligation, without the native checks.
pub(crate) fn is_inductive(proof: &Proof) -> bool {
    let proof = proof.clone();
    let is_proved = move || {
        let concluded = catch_abort(|| {
            let mut solver = Solver::find(&proof.settings, &proof.name())?;
            let program = proof.text.program();
            let mut obligations = program.obligations();
            obligations.extend(program.queries.iter().map(Query::obligation));
            induction::prove(&program, &mut solver, &obligations, &mut Default::default())
        });
        matches!(concluded, Ok(Ok(Conclusion::Proved { .. })))
    };
    matches!(
        watch::supervise(&Limits::default(), is_proved),
        Ok((Some(true), _))
    )
}

/// Returns the result of `run`, or the reason with which it has aborted the check.
pub(crate) fn catch_abort<T>(run: impl FnOnce() -> T) -> Result<T, String> {
    let result = catch_mistake(run).map_err(|error| error.to_string());
    paths::reset();
    result
}

fn attempt(proof: &Proof, report: &mut Report) -> Result<(), String> {
    let settings = &proof.settings;
    let solver = Solver::find(settings, &proof.name())?;
    solver.version.clone_into(&mut report.induction.solver);
    let program = Arc::new(proof.text.program());
    let random = &mut ChaCha8Rng::seed_from_u64(settings.seed);
    // The symbolic form runs first, because it rejects the loops that the native form might never leave.
    let compared = catch_abort(|| compare(&program, SAMPLES * settings.effort, random));
    let model = if compared.is_ok() {
        Execution::bounded(&program)
    } else {
        Execution::scripted(&program, program.small_ids(), Vec::new())
    };
    let (checked, found) = search::search(&model, STATES * settings.effort);
    if let Some(why) = checked.error() {
        return Err(why.to_owned());
    }
    report.record_search(&checked);
    let mut prover = Prover {
        proof,
        program,
        solver,
        report,
        found: found.map(|found| (found, "the bounded search")),
    };
    let result = compared.and_then(|compared| catch_abort(|| prover.prove(compared, random)));
    prover.report.induction.queries = prover.solver.queries;
    // A native violation stands, whatever has happened to the proof.
    if let Some((found, origin)) = prover.found.take() {
        return prover.report_violation(found, origin);
    }
    result.unwrap_or_else(|unsupported| {
        report.conclude(Verdict::Unknown, unsupported);
        Ok(())
    })
}

struct Prover<'a> {
    proof: &'a Proof,
    program: Arc<Program>,
    solver: Solver,
    report: &'a mut Report,
    /// The best violation so far, and the part of the proof that has found it.
    found: Option<(Found, &'static str)>,
}

impl Prover<'_> {
    /// Continues after the search and the comparison of the two forms.
    fn prove(
        &mut self,
        compared: Result<usize, String>,
        random: &mut ChaCha8Rng,
    ) -> Result<(), String> {
        self.report.induction.compared = *compared.as_ref().unwrap_or(&0);
        // The comparison has run every function, so the coverage is complete.
        let coverage = Coverage::of(self.proof.text.module);
        let difference = coverage.objection.clone().or(compared.err());
        self.report.warnings.extend(difference.clone());
        if self.found.is_some() {
            return Ok(());
        }
        let mut walks = search::walk(&self.program, WALKS * self.proof.settings.effort, random);
        self.report.induction.walked = walks.steps;
        self.found = walks.found.take().map(|found| (found, "a random walk"));
        if let Some(difference) = difference {
            return Err(difference);
        }
        // A variant is expected to fail, so it needs no induction unless it escapes.
        let is_variant = self.proof.variant.is_some();
        if is_variant && self.refute()? {
            return Ok(());
        }
        match self.induce(&self.program.obligations())? {
            Conclusion::Proved { vacuous } => self.confirm(&walks, &vacuous, coverage),
            Conclusion::Open(Open { reason, states }) => {
                if !is_variant {
                    self.refute()?;
                }
                let verdict = states
                    .as_ref()
                    .map_or(Verdict::Unknown, |_| Verdict::NotInductive);
                self.report.conclude(verdict, reason);
                self.report.induction.states = states.unwrap_or_default();
                Ok(())
            }
        }
    }

    fn induce(&mut self, obligations: &[Obligation]) -> Result<Conclusion, String> {
        induction::prove(
            &self.program,
            &mut self.solver,
            obligations,
            &mut self.report.properties,
        )
    }

    /// Asks the solver for a violating execution, and returns whether one is known.
    fn refute(&mut self) -> Result<bool, String> {
        // After a walk has found a violation, only a quick search for a shorter one is worthwhile.
        let shorter = |(found, _): &(Found, _)| found.script.len().min(MAX_STEPS).saturating_sub(1);
        let max_steps = self.found.as_ref().map_or(MAX_STEPS, shorter);
        if let Some(found) = unrolling::find_violation(&self.program, &mut self.solver, max_steps)?
        {
            self.found = Some((found, "the solver"));
        }
        Ok(self.found.is_some())
    }

    /// Concludes a proof of the rule, unless a query fails, an execution contradicts it, or it is empty.
    fn confirm(
        &mut self,
        walks: &Walks,
        vacuous: &[&str],
        mut coverage: Coverage,
    ) -> Result<(), String> {
        let program = Arc::clone(&self.program);
        let mut has_open_query = false;
        for query in &program.queries {
            let is_open = matches!(self.induce(&[query.obligation()])?, Conclusion::Open(_));
            coverage.add_query(query.name, is_open.then_some("it may panic or overflow"));
            has_open_query |= is_open;
        }
        for (name, reason) in &program.skipped {
            coverage.add_query(name, Some(reason));
        }
        if has_open_query && self.refute()? {
            return Ok(());
        }
        if self.found.is_some() {
            self.report.warnings.push(CONTRADICTION.to_owned());
            return Ok(());
        }
        let warnings = vacuity::check_operations(&program, &mut self.solver, &walks.applied)?;
        if let Some(name) = vacuous.iter().find(|name| **name != CONCURRENT) {
            return Err(format!("the assumptions about {name} are contradictory"));
        }
        self.report.warnings.extend(warnings);
        let restrictions = &mut self.report.restrictions;
        if program.is_written("precondition") {
            restrictions.push("clients respect `precondition`".to_owned());
        }
        if program.is_written(EQUIVALENT) {
            restrictions.push(vacuity::check_equivalence(&program, &mut self.solver)?);
        }
        restrictions.extend(coverage.into_restrictions());
        self.report
            .conclude(Verdict::Proved, program.scope(vacuous.is_empty()));
        Ok(())
    }

    /// Replays a violation through the checker, which records it as a counterexample.
    fn report_violation(&mut self, found: Found, origin: &str) -> Result<(), String> {
        let property = found.property;
        let model = Execution {
            property,
            ..Execution::scripted(&self.program, found.ids, found.script)
        };
        let checked = Check::declared(model.clone())
            .named(self.proof.name)
            .threads(1)
            .run();
        let counterexample = checked.counterexample(property).cloned();
        let mut counterexample =
            counterexample.ok_or("the code is not deterministic: a violation does not replay")?;
        self.proof
            .variant
            .unwrap_or(CORRECT)
            .clone_into(&mut counterexample.variant);
        let explanation = model.explain(&counterexample);
        self.report.properties.insert(property);
        self.report.induction.states.clear();
        self.report.violation = Some(Saved {
            counterexample,
            explanation,
        });
        self.report.conclude(
            Verdict::Violated,
            format!("{property}, found by {origin} and replayed natively"),
        );
        Ok(())
    }
}
