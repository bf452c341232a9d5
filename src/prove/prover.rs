//! Runs the parts of a proof, and combines their results into a verdict.

use std::sync::Arc;

use concord_checker::Check;
use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::format::CORRECT;
use concord_search::invalid::catch_mistake;
use concord_search::limits::Limits;
use concord_search::omission::{self, Omission};
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use crate::comparison::compare;
use crate::coverage::{Coverage, NO_OVERFLOW_CHECKS};
use crate::execution::Execution;
use crate::induction::{self, Conclusion};
use crate::order::{self, Lawfulness};
use crate::proof::Proof;
use crate::property::EQUIVALENT;
use crate::report::{Report, Verdict};
use crate::rules::{CONCURRENT, Obligation};
use crate::search::{self, NONDETERMINISTIC, Walks};
use crate::smt::Solver;
use crate::symbolic::paths;
use crate::text::Program;
use crate::unrolling::{self, MAX_STEPS};
use crate::{vacuity, watch};

/// The sizes of the native checks, for each unit of effort.
const STATES: usize = 2_000;
const WALKS: usize = 8;
const SAMPLES: usize = 100;

const STOPPED: &str = "a timeout or an interrupt has ended the proof";
const OMITTED: &str = "the induction succeeds, but not everything was checked";
const CONTRADICTION: &str =
    "the solver has proved what this execution violates; please report that as a bug in concord";

/// Runs all parts of a proof.
pub(crate) fn run(proof: &Proof, limits: &Limits) -> Report {
    supervise(proof, limits, |prover| prover.attempt())
}

/// Returns whether the solver proves every obligation, without the native checks.
pub(crate) fn is_inductive(proof: &Proof) -> bool {
    let report = supervise(proof, &Limits::default(), |prover| {
        if let Lawfulness::Unproved(_) = order::check(&prover.program, &mut prover.solver)? {
            return Ok(());
        }
        let mut obligations = prover.program.obligations();
        let queries = prover.program.queries.iter();
        obligations.extend(queries.map(|(name, _)| Obligation::query(name)));
        if let Conclusion::Proved { .. } = prover.induce(&obligations)? {
            prover.report.conclude(Verdict::Proved, "");
        }
        Ok(())
    });
    report.verdict() == Verdict::Proved
}

/// An error is a sentence for the user.
type Done = Result<(), String>;

/// Does some work on a proof within the limits, and returns its report.
fn supervise(proof: &Proof, limits: &Limits, work: fn(&mut Prover<'_>) -> Done) -> Report {
    let owned = proof.clone();
    let supervised = watch::supervise(limits, move || {
        let mut report = Report::new(&owned);
        let result = catch_abort(|| work(&mut Prover::new(&owned, &mut report)?));
        report.error = result.flatten().err();
        report
    });
    let mut report = Report::new(proof);
    match supervised {
        Ok((finished, stop)) => {
            report = finished.unwrap_or(report);
            report.stop = stop;
        }
        Err(error) => report.error = Some(format!("cannot start a thread: {error}")),
    }
    // Stopping aborts whatever is running, so no conclusion holds but a violation that has been replayed.
    if report.stop.is_some() && report.violation.is_none() {
        report.error = None;
        report.conclude(Verdict::Unknown, STOPPED);
    }
    report
}

/// Returns the result of `run`, or the reason with which it has aborted the check.
pub(crate) fn catch_abort<T>(run: impl FnOnce() -> T) -> Result<T, String> {
    let result = catch_mistake(run).map_err(|error| error.to_string());
    paths::reset();
    result
}

struct Prover<'a> {
    proof: &'a Proof,
    program: Arc<Program>,
    solver: Solver,
    random: ChaCha8Rng,
    report: &'a mut Report,
    /// The best violation so far, and the part of the proof that has found it.
    found: Option<(Execution, &'static str)>,
}

impl<'a> Prover<'a> {
    fn new(proof: &'a Proof, report: &'a mut Report) -> Result<Self, String> {
        let solver = Solver::find(proof)?;
        solver.version.clone_into(&mut report.induction.solver);
        Ok(Self {
            proof,
            program: Arc::new(Program::new(&proof.text)),
            solver,
            random: ChaCha8Rng::seed_from_u64(proof.seed),
            report,
            found: None,
        })
    }

    fn attempt(&mut self) -> Done {
        let effort = self.proof.effort;
        // The symbolic form runs first, because it rejects the loops that the native form might never leave.
        let compared = catch_abort(|| compare(&self.program, SAMPLES * effort, &mut self.random));
        let model = match compared {
            Ok(_) => Execution::bounded(&self.program),
            Err(_) => Execution::scripted(&self.program, self.program.small_ids(), Vec::new()),
        };
        let (checked, found) = model.search(STATES * effort)?;
        self.report.induction.searched = checked.states();
        self.report.assurance = checked.assurance().cloned();
        self.report.transitions = checked.transitions();
        self.report.depth = checked.depth().unwrap_or_default();
        self.found = found.map(|found| (found, "the bounded search"));
        let result = compared.and_then(|compared| catch_abort(|| self.prove(compared)));
        self.report.induction.queries = self.solver.queries;
        match (self.found.take(), result) {
            // A native violation stands, whatever has happened to the proof.
            (Some((found, origin)), _) => self.report_violation(&found, origin)?,
            (None, Ok(result)) => result?,
            (None, Err(unsupported)) => self.report.conclude(Verdict::Unknown, unsupported),
        }
        Ok(())
    }

    /// Continues after the search and the comparison of the two forms.
    fn prove(&mut self, compared: Result<usize, String>) -> Done {
        self.report.induction.compared = *compared.as_ref().unwrap_or(&0);
        let lawfulness = order::check(&self.program, &mut self.solver)?;
        // The comparison has run every function, so the coverage is complete.
        let mut coverage = Coverage::of(self.proof.text.module);
        if lawfulness == Lawfulness::UsedKeys {
            for (name, _) in &self.program.queries {
                coverage.exclude_query(name, "it may use a key on which `Ord` is wrong");
            }
        }
        let difference = coverage.objection.clone().or(compared.err());
        self.report.warnings.extend(difference.clone());
        if self.found.is_some() {
            return Ok(());
        }
        let count = WALKS * self.proof.effort;
        let mut walks = search::walk(&self.program, count, &mut self.random)?;
        self.report.induction.walked = walks.steps;
        self.found = walks.found.take().map(|found| (found, "a random walk"));
        if let Some(difference) = difference {
            return Err(difference);
        }
        if let Lawfulness::Unproved(reason) = lawfulness {
            self.report.conclude(Verdict::Unknown, reason);
            return Ok(());
        }
        // A variant is expected to fail, so it needs no induction unless it escapes.
        let is_variant = self.proof.variant != CORRECT;
        if is_variant && self.refute()? {
            return Ok(());
        }
        match self.induce(&self.program.obligations())? {
            Conclusion::Proved { vacuous } => return self.confirm(&walks, &vacuous, coverage),
            Conclusion::Unknown(reason) => self.report.conclude(Verdict::Unknown, reason),
            Conclusion::NotInductive { reason, states, .. } => {
                self.report.conclude(Verdict::NotInductive, reason);
                self.report.induction.states = states;
            }
        }
        if !is_variant {
            self.refute()?;
        }
        Ok(())
    }

    fn induce(&mut self, obligations: &[Obligation]) -> Result<Conclusion, String> {
        let checked = &mut self.report.properties;
        induction::prove(&self.program, &mut self.solver, obligations, checked)
    }

    /// Asks the solver for a violating execution, and returns whether one is known.
    fn refute(&mut self) -> Result<bool, String> {
        // After a walk has found a violation, only a quick search for a shorter one is worthwhile.
        let known = self.found.as_ref().map(|(found, _)| found.script().len());
        let steps = known.map_or(MAX_STEPS, |steps| steps.min(MAX_STEPS).saturating_sub(1));
        let solver = &mut self.solver;
        let solved = unrolling::find(&self.program, solver, steps, &|it, _| it.fails(None))?;
        if let Some(found) = solved.and_then(|it| it.shrink(it.script())) {
            self.found = Some((found, "the solver"));
        }
        Ok(self.found.is_some())
    }

    /// Concludes a proof of the rule, unless a query fails, an execution contradicts it, or it is empty.
    fn confirm(&mut self, walks: &Walks, vacuous: &[&str], mut coverage: Coverage) -> Done {
        let program = Arc::clone(&self.program);
        for name in &program.skipped {
            coverage.omit_query(name, "it has too many paths; merge them with `joined`");
        }
        let mut has_open_query = false;
        let mut calls = Vec::new();
        for (name, _) in &program.queries {
            let conclusion = self.induce(&[Obligation::query(name)])?;
            if let Conclusion::Proved { .. } = conclusion {
                coverage.add_query(name);
                continue;
            }
            let reason = "it may panic or overflow; fix it, or add an `invariant`";
            coverage.omit_query(name, reason);
            has_open_query = true;
            if let Conclusion::NotInductive { arguments, .. } = conclusion {
                calls.push((name, arguments));
            }
        }
        // Executions call a query with a few samples, which need not include the arguments on which it fails.
        if !calls.is_empty() {
            let mut extended = Program::new(&self.proof.text);
            for (name, arguments) in calls {
                extended.add_call(name, arguments);
            }
            self.program = Arc::new(extended);
        }
        if has_open_query && self.refute()? {
            return Ok(());
        }
        let report = &mut *self.report;
        if self.found.is_some() {
            report.warnings.push(CONTRADICTION.to_owned());
            return Ok(());
        }
        let mut omissions = vacuity::check_operations(&program, &mut self.solver, &walks.applied)?;
        if let Some(name) = vacuous.iter().find(|name| **name != CONCURRENT) {
            return Err(format!("the assumptions about {name} are contradictory"));
        }
        omissions.append(&mut coverage.omissions);
        if !walks.has_changed_state {
            omissions.extend(vacuity::check_progress(&program, &mut self.solver)?);
        }
        omission::allow(&mut omissions, &self.proof.allowed);
        let is_unchecked = |it: &Omission| it.is_allowed && it.name == NO_OVERFLOW_CHECKS;
        if omissions.iter().any(is_unchecked) {
            let warning = "this build has no overflow checks";
            report.warnings.push(warning.to_owned());
        }
        report.omissions = omissions;
        let restrictions = &mut report.restrictions;
        if program.written.contains(&"precondition") {
            restrictions.push("clients respect `precondition`".to_owned());
        }
        if program.written.contains(&EQUIVALENT) {
            restrictions.push(vacuity::check_equivalence(&program, &mut self.solver)?);
        }
        restrictions.extend(coverage.into_restrictions());
        if !omission::are_allowed(&report.omissions) {
            report.conclude(Verdict::Unknown, OMITTED);
        } else if self.proof.is_strict && !report.warnings.is_empty() {
            report.conclude(Verdict::Unknown, "a strict proof allows no warning");
        } else {
            report.conclude(Verdict::Proved, program.scope(vacuous.is_empty()));
        }
        Ok(())
    }

    /// Replays a violation through the checker, which records it as a counterexample.
    fn report_violation(&mut self, found: &Execution, origin: &str) -> Done {
        let property = found.property;
        let check = Check::declared(found.clone()).named(self.proof.name);
        let replayed = check.threads(1).run().counterexample(property).cloned();
        let mut counterexample = replayed.ok_or(NONDETERMINISTIC)?;
        self.proof.variant.clone_into(&mut counterexample.variant);
        self.report.properties.insert(property);
        self.report.violation = Some(Saved {
            explanation: found.explain(&counterexample),
            counterexample,
        });
        let reason = format!("{property}, found by {origin} and replayed natively");
        self.report.conclude(Verdict::Violated, reason);
        Ok(())
    }
}
