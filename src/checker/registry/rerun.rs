//! Replays the counterexamples of a registered model, and rechecks it once for each run that has saved some.

use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::format::{CORRECT, Counterexample};
use concord_search::counterexample::rerun::{Explains, Rerun, RerunKind, RerunVerdict, replay};
use concord_search::counterexample::walk::explain_found;
use concord_search::diagnostics::Diagnosis;
use concord_search::error::SearchError;
use concord_search::limits::Limits;
use concord_search::model::{Bounds, DEPTH, Description, NO_COMPARISONS, NO_DEADLOCK};
use concord_search::readable;

use super::Budget;
use super::named::{Configured, Named, Source};
use crate::cluster::saved_counterexamples::implied_bound;
use crate::engine::plan::OVERTAKEN;
use crate::engine::plan::id_order::other_order;
use crate::engine::run::Search;
use crate::engine::simulation::recheck::{Rechecker, has_search_left};
use crate::engine::simulation::{recording, sample};
use crate::engine::{Case, Judgement};

impl Named {
    /// Replays a counterexample under the first budget that confirms it, or else on which it fails in another way.
    /// Fails if the audit of its steps does.
    pub(super) fn replay(
        &self,
        saved: &Saved,
        explains: Option<Explains>,
    ) -> Result<Rerun, SearchError> {
        let recorded = &saved.counterexample;
        let mut diagnosis = Diagnosis::default();
        let rerun = self.best_replay(recorded, &mut |model| {
            diagnosis.add(model);
            replay(
                &model.guarded(),
                recorded,
                saved.explanation.as_ref(),
                explains,
            )
        });
        diagnosis.audit(&Limits::default())?;
        Ok(rerun)
    }

    fn best_replay(
        &self,
        recorded: &Counterexample,
        replay: &mut dyn FnMut(&Description<'static>) -> Rerun,
    ) -> Rerun {
        let rank = |rerun: &Rerun| match rerun.kind {
            _ if rerun.verdict == RerunVerdict::Confirmed => 0,
            RerunKind::OtherViolation { .. } | RerunKind::ModelFails => 1,
            _ => 2,
        };
        let mut best = |bounded| {
            let results = Vec::from_iter(self.candidates(bounded)?.iter().map(&mut *replay));
            let best = results.into_iter().min_by_key(rank);
            best.ok_or_else(|| format!("no budget of {} has these bounds", self.name))
        };
        let result = best(recorded).unwrap_or_else(Rerun::unusable);
        if result.verdict == RerunVerdict::Confirmed || recorded.is_simulated() {
            return result;
        }
        // A changed model may refuse the saved bounds or lose a step to them, as a cluster with more calls does.
        let mut unbounded = recorded.clone();
        unbounded
            .bounds
            .retain(|name, _| name == "network" || name == NO_COMPARISONS);
        match best(&unbounded) {
            Ok(changed) if changed.kind == RerunKind::StatesDiffer => changed,
            _ => result,
        }
    }

    /// Seeks other steps that violate the property of each case.
    pub(super) fn seek(&self, cases: &mut [Case<'_>], limits: &Limits) {
        let recorded = Vec::from_iter(cases.iter().map(|case| case.recorded));
        cases.sort_by_cached_key(|case| {
            recorded
                .iter()
                .position(|it| it.shares_run_with(case.recorded))
        });
        let runs = cases.chunk_by_mut(|one, other| one.recorded.shares_run_with(other.recorded));
        let runs = Vec::from_iter(runs);
        let mut rechecker = Rechecker::new(limits, runs.len());
        rechecker.sample = self.sample;
        for run in runs {
            self.recheck_run(&rechecker, run);
        }
    }

    fn recheck_run(&self, rechecker: &Rechecker<'_>, cases: &mut [Case<'_>]) {
        let first = cases[0].recorded;
        // The model of a deadlock may have one more property than that of the others.
        let deadlock = cases.iter().find(|it| it.recorded.property == NO_DEADLOCK);
        let recorded = deadlock.map_or(first, |it| it.recorded);
        let models = self.saved_models(recorded);
        let Some((model, others)) = models.split_first() else {
            for case in cases {
                case.doubt(format!("no budget of {} has the saved bounds", self.name));
            }
            return;
        };
        let Some(walks) = self.sample else {
            rechecker.run(model, cases);
            // The bounds need not show which budget the saved run had. That work is optional, so only its violations count.
            for other in others {
                let mut copies = cases.to_vec();
                Rechecker::new(&rechecker.optional(1), 1).run(other, &mut copies);
                for (case, copy) in cases.iter_mut().zip(copies) {
                    if !copy.is_open() {
                        case.violated();
                    }
                }
            }
            if let Some((name, value)) = other_order(model).filter(|_| has_search_left(cases)) {
                // A model that was passed by value has only one set of bounds at a time.
                drop(models);
                let mut reversed = recorded.clone();
                reversed.bounds.insert(name.to_owned(), value.into());
                for model in self.saved_models(&reversed) {
                    rechecker.run(&model, cases);
                }
            }
            return;
        };
        rechecker.run(&sample::with_all_fair_steps(model), cases);
        if first.is_simulated() || !cases.iter().any(Case::is_open) {
            return;
        }
        let limits = Limits {
            max_states: None,
            ..rechecker.required()
        };
        let search = Search::new(self.job(None), &limits, &());
        let run = sample::check(self.simulation(search, walks), model);
        let has_passed = if first.bounds.contains_key(NO_COMPARISONS) {
            // As in its check, a changed protocol need not reach every witness.
            run.complete && run.counterexamples.is_empty()
        } else {
            run.judgement() == Judgement::Pass
        };
        for case in cases {
            let mut found = run.counterexamples.iter();
            if found.any(|it| it.property == case.recorded.property) {
                case.violated();
            } else if !has_passed {
                // A sample that misses a witness or an action may have missed the bug too.
                case.doubt("the model's sample does not pass");
            }
        }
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

    /// Returns the model of each budget that accepts a counterexample's bounds. Bounds that only the model or only the
    /// counterexample has are ignored.
    pub(super) fn candidates(
        &self,
        found: &Counterexample,
    ) -> Result<Vec<Description<'static>>, String> {
        let former = self.former_model(found);
        let sources = match self.variants.iter().position(|v| v.name == found.variant) {
            _ if found.variant == CORRECT && former.is_some() => [former, None],
            _ if found.variant == CORRECT => [Some(&self.quick), self.full.as_ref()],
            Some(position) => [Some(&self.faulty[position]), None],
            None => {
                let variant = readable::visible(&found.variant);
                return Err(format!("{} has no variant {variant}", self.name));
            }
        };
        if found.is_simulated() {
            let source = sources[0].unwrap_or(&self.quick);
            let model = self.description(source.configured(&self.settings));
            return Ok(vec![recording::replayed(&model, found)?]);
        }
        let differences = |configured: &Configured| {
            let bounds = &configured.model.schema().bounds;
            let mut differing = found.bounds.clone();
            differing.retain(|name, value| bounds.get(name).is_some_and(|now| now != value));
            differing
        };
        let first = sources[0].unwrap_or(&self.quick);
        let schedule =
            (first.configured(&self.settings).model.schema()).schedule_of(&found.bounds)?;
        let candidate = |source: &Source| {
            let mut settings = self.settings.clone();
            settings.bounds.extend_from_slice(&schedule);
            // The property may have come from `--deadlock`.
            settings.deadlock |= found.property == NO_DEADLOCK
                && self
                    .properties
                    .iter()
                    .all(|known| known.name != NO_DEADLOCK);
            let changes = differences(&source.configured(&settings));
            settings
                .bounds
                .extend(implied_bound(&found.bounds, &changes));
            // A model lists these bounds only once they are set, so they are not among the differences.
            for name in [OVERTAKEN, NO_COMPARISONS, DEPTH] {
                if let Some(count) = found.bounds.get(name).and_then(|it| it.as_u64()) {
                    settings.bounds.push((name.to_owned(), count));
                }
            }
            let numbers = |changes: Bounds| {
                let changes = changes.into_iter();
                changes.filter_map(|(name, to)| Some((name, to.as_u64()?)))
            };
            settings.bounds.extend(numbers(changes));
            // One bound can move another from its saved value, as `replicas` moves `faulty_nodes`.
            let moved = differences(&source.configured(&settings));
            settings.bounds.extend(numbers(moved));
            let configured = source.configured(&settings);
            let fits = differences(&configured).is_empty();
            fits.then(|| self.description(configured))
        };
        Ok(sources
            .into_iter()
            .flatten()
            .filter_map(candidate)
            .collect())
    }
}
