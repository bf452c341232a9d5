//! Rechecks the counterexamples of a registered model, once for each run that has saved some.

use concord_search::counterexample::format::{CORRECT, Counterexample};
use concord_search::counterexample::walk::explain_found;
use concord_search::limits::Limits;
use concord_search::model::{Description, NO_COMPARISONS, NO_DEADLOCK, Verdict};

use super::Budget;
use super::named::Named;
use crate::engine::report::Judgement;
use crate::engine::run::Search;
use crate::engine::simulation::recheck::{Recheck, Rechecker, Suspect};
use crate::engine::simulation::sample;

impl Named {
    pub(super) fn check_again(&self, suspects: &[Suspect<'_>], limits: &Limits) -> Vec<Recheck> {
        let mut runs: Vec<Vec<usize>> = Vec::new();
        for (index, suspect) in suspects.iter().enumerate() {
            match runs
                .iter_mut()
                .find(|run| suspects[run[0]].recorded.shares_run_with(suspect.recorded))
            {
                Some(run) => run.push(index),
                None => runs.push(vec![index]),
            }
        }
        let mut rechecker = Rechecker::new(limits, runs.len());
        rechecker.sample = self.sample;
        let mut results = vec![Recheck::Fixed; suspects.len()];
        for run in runs {
            let members = Vec::from_iter(run.iter().map(|index| suspects[*index]));
            for (index, result) in run.into_iter().zip(self.recheck_run(&rechecker, &members)) {
                results[index] = result;
            }
        }
        results
    }

    fn recheck_run(&self, rechecker: &Rechecker<'_>, suspects: &[Suspect<'_>]) -> Vec<Recheck> {
        // The model of a deadlock may have one more property than that of the others.
        let deadlock = suspects
            .iter()
            .find(|it| it.recorded.property == NO_DEADLOCK);
        let models = self.saved_models(deadlock.unwrap_or(&suspects[0]).recorded);
        let Some((model, others)) = models.split_first() else {
            let why = format!("no budget of {} has the saved bounds", self.name);
            return vec![Recheck::Inconclusive(why); suspects.len()];
        };
        let Some(walks) = self.sample else {
            let mut results = rechecker.run(model, suspects);
            // The bounds need not show which budget the saved run had.
            for other in others {
                let found = Rechecker::new(&rechecker.optional(1), 1).run(other, suspects);
                for (result, found) in results.iter_mut().zip(found) {
                    if found == Recheck::Violated {
                        *result = found;
                    }
                }
            }
            return results;
        };
        let mut results = rechecker.run(&sample::with_all_fair_steps(model), suspects);
        if suspects[0].recorded.is_simulated() || results.iter().all(|it| *it == Recheck::Violated)
        {
            return results;
        }
        let limits = Limits {
            max_states: None,
            ..rechecker.required()
        };
        let search = Search::new(self.job(None), &limits, &());
        let outcome = sample::check(self.simulation(search, walks), model);
        let has_passed = if suspects[0].recorded.bounds.contains_key(NO_COMPARISONS) {
            // As in its check, a changed protocol need not reach every witness.
            outcome.run.complete && outcome.counterexamples.is_empty()
        } else {
            outcome.run.judgement() == Judgement::Pass
        };
        for (result, suspect) in results.iter_mut().zip(suspects) {
            if outcome
                .counterexamples
                .iter()
                .any(|it| it.property == suspect.recorded.property)
            {
                *result = Recheck::Violated;
            } else if result.verdict() == Verdict::Holds && !has_passed {
                // A sample that misses a witness or an action may have missed the bug too.
                *result = Recheck::Inconclusive("the model's sample does not pass".to_owned());
            }
        }
        results
    }

    /// Returns the models in which a counterexample may have been found.
    fn saved_models(&self, recorded: &Counterexample) -> Vec<Description<'static>> {
        if recorded.is_simulated() {
            let variant = Some(&*recorded.variant).filter(|variant| *variant != CORRECT);
            return vec![self.describe(variant, Budget::Quick)];
        }
        let mut models = self.candidates(recorded).unwrap_or_default();
        match models
            .iter()
            .position(|model| explain_found(&model.guarded(), recorded).is_some())
        {
            Some(index) => vec![models.swap_remove(index)],
            None => models,
        }
    }
}
