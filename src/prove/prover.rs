//! Runs the parts of a proof, and combines their results into a verdict.

use std::panic::resume_unwind;
use std::sync::Arc;
use std::thread;

use concord_checker::Check;
use concord_checker::checker::{CORRECT, Limits, Saved, catch_mistake};
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use crate::comparison::compare;
use crate::execution::Execution;
use crate::induction::{self, Open};
use crate::proof::Proof;
use crate::report::{Report, Verdict};
use crate::search::{self, Found, Walks};
use crate::smt::{Halt, Solver};
use crate::text::Program;
use crate::unrolling::{self, MAX_STEPS};

/// The sizes of the native checks, for each unit of effort.
const STATES: usize = 2_000;
const WALKS: usize = 8;
const SAMPLES: usize = 100;

const CONTRADICTION: &str =
    "the solver has proved what this execution violates; please report that as a bug in concord";

/// Terms are traversed recursively.
const STACK_BYTES: usize = 256 << 20;

/// Runs all parts of a proof.
pub(crate) fn run(proof: &Proof, limits: &Limits) -> Report {
    let mut report = Report::new(proof);
    match isolated(|| attempt(proof, limits, &mut report)) {
        Ok(()) => {}
        Err(Halt::Error(why)) => report.error = Some(why),
        Err(Halt::Stopped(stop)) => {
            report.stop = Some(stop);
            report.conclude(
                Verdict::Unknown,
                "a timeout or an interrupt has ended the proof",
            );
        }
    }
    report
}

/// Returns whether the solver proves every obligation, without the native checks.
pub(crate) fn is_inductive(proof: &Proof) -> bool {
    let open = isolated(|| {
        let mut solver = Solver::find(&proof.settings, &proof.name(), &Limits::default())?;
        induction::prove(&proof.text.program(), &mut solver, &mut Default::default())
    });
    matches!(open, Ok(None))
}

/// Runs `run` on a new thread, so that its terms are freed at the end.
fn isolated<T: Send>(run: impl FnOnce() -> Result<T, Halt> + Send) -> Result<T, Halt> {
    let result = thread::scope(|scope| {
        let thread = thread::Builder::new()
            .stack_size(STACK_BYTES)
            .spawn_scoped(scope, || catch_abort(run));
        thread
            .expect("a thread can be started")
            .join()
            .unwrap_or_else(|panic| resume_unwind(panic))
    });
    result.map_err(Halt::Error)?
}

/// Returns the result of `run`, or the reason with which it has aborted the check.
pub(crate) fn catch_abort<T>(run: impl FnOnce() -> T) -> Result<T, String> {
    catch_mistake(run).map_err(|error| error.to_string())
}

fn attempt(proof: &Proof, limits: &Limits, report: &mut Report) -> Result<(), Halt> {
    let settings = &proof.settings;
    let solver = Solver::find(settings, &proof.name(), limits)?;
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
        return Err(Halt::Error(why.to_owned()));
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
        prover.report_violation(found, origin);
        return Ok(());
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
    ) -> Result<(), Halt> {
        self.report.induction.compared = *compared.as_ref().unwrap_or(&0);
        self.report.warnings.extend(compared.clone().err());
        if self.found.is_some() {
            return Ok(());
        }
        let mut walks = search::walk(&self.program, WALKS * self.proof.settings.effort, random);
        self.report.induction.walked = walks.steps;
        self.found = walks.found.take().map(|found| (found, "a random walk"));
        compared.map_err(Halt::Error)?;
        // A variant is expected to fail, so it needs no induction unless it escapes.
        let is_variant = self.proof.variant.is_some();
        if is_variant && self.refute()? {
            return Ok(());
        }
        let Some(open) =
            induction::prove(&self.program, &mut self.solver, &mut self.report.properties)?
        else {
            return self.confirm(&walks);
        };
        if !is_variant {
            self.refute()?;
        }
        let Open { reason, states } = open;
        let verdict = states
            .as_ref()
            .map_or(Verdict::Unknown, |_| Verdict::NotInductive);
        self.report.conclude(verdict, reason);
        self.report.induction.states = states.unwrap_or_default();
        Ok(())
    }

    /// Asks the solver for a violating execution, and returns whether one is known.
    fn refute(&mut self) -> Result<bool, Halt> {
        // After a walk has found a violation, only a quick search for a shorter one is worthwhile.
        let shorter = |(found, _): &(Found, _)| found.script.len().min(MAX_STEPS).saturating_sub(1);
        let max_steps = self.found.as_ref().map_or(MAX_STEPS, shorter);
        if let Some(found) = unrolling::find_violation(&self.program, &mut self.solver, max_steps)?
        {
            self.found = Some((found, "the solver"));
        }
        Ok(self.found.is_some())
    }

    /// Concludes a proof, unless an execution contradicts it or the precondition makes it vacuous.
    fn confirm(&mut self, walks: &Walks) -> Result<(), Halt> {
        if self.found.is_some() {
            self.report.warnings.push(CONTRADICTION.to_owned());
            return Ok(());
        }
        let names = self.program.op.case_names().into_iter().enumerate();
        let missing = names.filter(|(tag, _)| !walks.applied.contains(tag));
        let missing = missing.map(|(tag, name)| (Some(tag), format!("`{name}`")));
        let any = walks
            .applied
            .is_empty()
            .then(|| (None, "any operation".to_owned()));
        for (tag, op) in any.into_iter().chain(missing) {
            if !unrolling::can_apply(&self.program, &mut self.solver, tag)? {
                return Err(Halt::Error(format!(
                    "contradictory `precondition`: neither a random walk nor the solver, \
                     within {MAX_STEPS} steps, has found an execution that allows {op}"
                )));
            }
        }
        self.report
            .conclude(Verdict::Proved, self.program.rule.scope());
        Ok(())
    }

    /// Replays a violation through the checker, which records it as a counterexample.
    fn report_violation(&mut self, found: Found, origin: &str) {
        let property = found.property;
        let model = Execution {
            property,
            ..Execution::scripted(&self.program, found.ids, found.script)
        };
        let checked = Check::declared(model.clone())
            .named(self.proof.name)
            .threads(1)
            .run();
        let Some(mut counterexample) = checked.counterexample(property).cloned() else {
            self.report.error =
                Some("the code is not deterministic: a violation does not replay".to_owned());
            return;
        };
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
    }
}
