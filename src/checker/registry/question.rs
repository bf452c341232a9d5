//! The parts of a user's question about a built-in model that one run cannot answer.
//!
//! A question has two models, a search and its walks.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use concord_search::counterexample::explanation::Saved;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Notice, Observer, Stop};
use concord_search::model::{BELOW, Bounds, Kind, Settings, Verdict};
use concord_search::omission::Omission;

use super::named::Named;
use super::{Budget, CheckOptions, Subject as _};
use crate::engine::extension::{NEEDS_MEMORY, QUANTITY};
use crate::engine::{Backend, OpenCheck, Run, vacuity};

/// The rules that relate the bounds of a question's models.
pub trait BoundRules: Send + Sync {
    /// Returns the values that follow for other bounds of the search if the user sets the bounds with these names.
    fn implied(&self, changed: &[&str]) -> Vec<(&'static str, u64)>;

    /// Returns why a model cannot be checked under these bounds. Unlike the setter of one bound, it sees them all.
    fn objection(&self, bounds: &Bounds) -> Option<String>;
}

const SEARCH: usize = 0;

/// One model's part in a question.
#[derive(Clone)]
pub(super) struct Question {
    shared: Arc<Shared>,
    /// The position of the model in [`Shared::models`].
    index: usize,
    /// The bounds that were set later, as by `--bound`.
    changes: Vec<(String, u64)>,
}

struct Shared {
    /// The search and the walks, as the question has configured them.
    models: [Named; 2],
    rules: Box<dyn BoundRules>,
    /// The finished runs of each model in a command, which may need one both for itself and for its partner.
    runs: [Mutex<Vec<(RunKey, Run)>>; 2],
}

/// The settings that determine a run if no limit ends it.
type RunKey = (Settings, CheckOptions, [bool; 2], OpenCheck, Budget);

/// Makes a search and walks with the same properties one question, so that only one of them need reach each witness.
pub fn question(models: [Named; 2], rules: impl BoundRules + 'static) -> [Named; 2] {
    let shared = Arc::new(Shared {
        models,
        rules: Box::new(rules),
        runs: Default::default(),
    });
    [0, 1].map(|index| shared.model(index))
}

impl Shared {
    fn model(self: &Arc<Self>, index: usize) -> Named {
        let mut model = self.models[index].clone();
        model.question = Some(Question {
            shared: Arc::clone(self),
            index,
            changes: Vec::new(),
        });
        model
    }
}

impl Question {
    /// Records a change of a bound, and returns all bounds of the model.
    pub(super) fn change(&mut self, bound: &str, to: u64) -> Vec<(String, u64)> {
        self.changes.push((bound.to_owned(), to));
        let mut bounds = self.shared.models[self.index].settings.bounds.clone();
        if self.index == SEARCH {
            let changed = Vec::from_iter(self.changes.iter().map(|(name, _)| &**name));
            let implied = self.shared.rules.implied(&changed).into_iter();
            bounds.extend(implied.map(|(name, to)| (name.to_owned(), to)));
        }
        bounds.extend_from_slice(&self.changes);
        bounds
    }
}

impl Named {
    /// Returns the result of `run` on this model, with an execution for each maximum.
    pub(super) fn answer(
        &self,
        budget: Budget,
        backend: &Backend,
        run: &dyn Fn(&Named) -> Result<Run, SearchError>,
    ) -> Result<Run, SearchError> {
        if let Some(why) = self.objection(budget, backend) {
            let mut refused = Run::new(&self.job(None).origin());
            refused.error = Some(why);
            return Ok(refused);
        }
        let mut result = run(self)?;
        // Only the end of a run shows which value is the greatest, so a second one seeks its execution.
        for maximum in result.maxima.iter_mut().filter(|it| it.value > 0) {
            let mut model = self.clone();
            model.settings.only = vec![maximum.name.to_owned()];
            model
                .settings
                .bounds
                .push((BELOW.to_owned(), maximum.value));
            model.options.fail_fast = true;
            let second = run(&model)?;
            result.seconds += second.seconds;
            let mut found = second.counterexamples.into_iter();
            let found = found.find(|it| it.property == maximum.name);
            maximum.execution = found.map(|counterexample| Saved {
                explanation: model.explain(&counterexample),
                counterexample,
            });
        }
        Ok(result)
    }

    fn objection(&self, budget: Budget, backend: &Backend) -> Option<String> {
        // Another thread may have changed the bounds of a model that has variants, so they are not read here.
        let measures = self.properties.iter().any(|it| it.statement == QUANTITY);
        let limit = self.settings.bounds.iter().rfind(|(name, _)| name == BELOW);
        if !matches!(backend, Backend::Memory) && measures && limit.is_none_or(|(_, to)| *to == 0) {
            return Some(NEEDS_MEMORY.to_owned());
        }
        self.question
            .as_ref()?
            .shared
            .rules
            .objection(&self.bounds(budget))
    }

    /// Checks the correct model or a variant. Within a command, a model of a question is checked only once.
    pub(super) fn search_or_recall(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        backend: &Backend,
        observer: &dyn Observer,
    ) -> Result<Run, SearchError> {
        let search = || self.search_once(variant, budget, limits, backend, observer);
        let (Some(question), Some(open), Backend::Memory) = (&self.question, self.open, backend)
        else {
            return search();
        };
        let flags = [self.may_stop, self.safety_only];
        let key = (
            self.settings.clone(),
            self.options.clone(),
            flags,
            open,
            budget,
        );
        // The lock lets a second thread wait for the result instead of computing it too.
        let runs = question.shared.runs[question.index].lock();
        let mut runs = runs.unwrap_or_else(PoisonError::into_inner);
        if let Some((_, run)) = runs.iter().find(|(known, _)| *known == key) {
            return Ok(run.clone());
        }
        let run = search()?;
        if run.stop.is_none() {
            runs.push((key, run.clone()));
        }
        Ok(run)
    }

    /// Returns the question's other model, with the settings of this one.
    pub(super) fn partner(&self) -> Option<Named> {
        let question = self.question.as_ref()?;
        let mut partner = question.shared.model(1 - question.index);
        partner.settings = Settings {
            bounds: partner.settings.bounds,
            ..self.settings.clone()
        };
        for (name, to) in &question.changes {
            // The two models share only some of their bounds.
            let _ = partner.set_bound(name, *to);
        }
        partner.options.clone_from(&self.options);
        partner.may_stop = self.may_stop;
        partner.safety_only = self.safety_only;
        partner.open = self.open;
        Some(partner)
    }

    /// Lets the question's other model look for the witnesses and the premises of `leads_to` that a run lacks. A violation
    /// that it finds fails the run.
    pub(super) fn share_witnesses(
        &self,
        run: &mut Run,
        budget: Budget,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Result<(), SearchError> {
        let mut missed = Vec::new();
        for property in &run.properties {
            let omission = match property.kind {
                Kind::Sometimes => vacuity::unreached(&property.name),
                _ => vacuity::untriggered(&property.name),
            };
            if run.omissions.contains(&omission) {
                missed.push((property.name.clone(), omission));
            }
        }
        let Some(partner) = self.partner().filter(|_| !missed.is_empty()) else {
            return Ok(());
        };
        observer.notice(&Notice::Hint(format!(
            "{} has not reached `{}`, so {} looks for it too",
            run.model,
            Vec::from_iter(missed.iter().map(|(name, _)| &**name)).join("` or `"),
            partner.name()
        )));
        let spent = Duration::from_secs_f64(run.seconds);
        let limits = Limits {
            timeout: limits.timeout.map(|all| all.saturating_sub(spent)),
            // The limit of a round is for this model alone.
            max_states: self.open.map_or(limits.max_states, |open| open.max_states),
            ..limits.clone()
        };
        let other = partner.search_or_recall(None, budget, &limits, &Backend::Memory, &())?;
        run.seconds += other.seconds;
        for (name, omission) in missed {
            let is_met = has_met(&other, &name, &omission);
            // A run that has ended early does not show that the witness is unreachable.
            if is_met || !other.complete {
                run.excuse(&omission);
            }
            if is_met {
                run.omissions.retain(|it| *it != omission);
                let note = format!("only {} reaches `{name}`", other.model);
                for assurance in run.assurance.iter_mut() {
                    assurance.restrictions.push(note.clone().into());
                }
            }
        }
        adopt_failures(run, other);
        Ok(())
    }
}

/// Adds the violations, the error and the limit of a partner's run to the run that has asked for it.
fn adopt_failures(run: &mut Run, mut other: Run) {
    run.error = run.error.take().or(other.error);
    match other.stop {
        Some(Stop::Interrupt) => run.stop = other.stop,
        Some(_) => run.cuts.push(format!("a limit ended {}", other.model)),
        None => {}
    }
    other
        .properties
        .retain(|it| it.verdict == Verdict::Violated);
    for property in other.properties {
        let name = property.name.clone();
        match run.properties.iter_mut().find(|it| it.name == name) {
            Some(own) if own.verdict == Verdict::Violated => continue,
            Some(own) => *own = property,
            None => run.properties.push(property),
        }
        let found = other
            .counterexamples
            .extract_if(.., |it| it.property == name);
        run.counterexamples.extend(found);
    }
}

/// Returns whether a run shows that it does not have the omission of a property.
fn has_met(run: &Run, property: &str, omission: &Omission) -> bool {
    let mut properties = run.properties.iter();
    let verdict = properties
        .find(|it| it.name == property)
        .map(|it| it.verdict);
    matches!(verdict, Some(Verdict::Reached | Verdict::Violated))
        || run.complete && !run.omissions.contains(omission)
}
