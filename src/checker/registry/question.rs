//! The parts of a user's question about a built-in model that one run cannot answer.
//!
//! A question has two models, a search and its walks.

use std::sync::Arc;

use concord_search::counterexample::explanation::Saved;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Notice, Observer};
use concord_search::model::{BELOW, Bounds, Kind, Verdict};
use concord_search::omission::Omission;

use super::named::Named;
use super::{Budget, Subject as _};
use crate::engine::{Backend, Run, vacuity};

type Objection = Arc<dyn Fn(&Bounds, &[&str]) -> Option<String> + Send + Sync>;

#[derive(Clone)]
pub(super) struct Question {
    /// The other model, which may reach a witness in place of this one.
    partner: Arc<Named>,
    objection: Objection,
    /// The number of changes of bounds that the question itself has made.
    own_changes: usize,
}

/// Makes two models with the same properties one question, so that only one of them need reach each witness.
///
/// `objection` returns why a model cannot be checked under some bounds. Unlike the setter of one bound, it sees them all,
/// and the names of those that were changed later, as by `--bound`.
pub fn question(
    [mut first, mut second]: [Named; 2],
    objection: impl Fn(&Bounds, &[&str]) -> Option<String> + Send + Sync + 'static,
) -> [Named; 2] {
    let objection: Objection = Arc::new(objection);
    [first.question, second.question] =
        [(&first, &second), (&second, &first)].map(|(own, partner)| {
            Some(Question {
                partner: Arc::new(partner.clone()),
                objection: Arc::clone(&objection),
                own_changes: own.settings.bounds.len(),
            })
        });
    [first, second]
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
        let question = self.question.as_ref()?;
        let bounds = self.bounds(budget);
        let is_measuring = bounds.get(BELOW).is_some_and(|limit| *limit == 0);
        if is_measuring && !matches!(backend, Backend::Memory) {
            return Some(format!(
                "`maximize` needs a search in the memory of one process; elsewhere, --bound {BELOW}=N checks that a \
                 quantity stays below N"
            ));
        }
        let changes = self.settings.bounds.iter().skip(question.own_changes);
        (question.objection)(&bounds, &Vec::from_iter(changes.map(|(name, _)| &**name)))
    }

    /// Excuses the witnesses and the premises of `leads_to` that only the question's other model reaches.
    pub(super) fn share_witnesses(
        &self,
        run: &mut Run,
        budget: Budget,
        limits: &Limits,
        observer: &dyn Observer,
    ) {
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
        let Some(question) = self.question.as_ref().filter(|_| !missed.is_empty()) else {
            return;
        };
        let mut partner = Named::clone(&question.partner);
        partner.settings.only = missed.iter().map(|(name, _)| name.clone()).collect();
        for (name, to) in &self.settings.bounds {
            // The two models share only some of their bounds.
            let _ = partner.set_bound(name, *to);
        }
        observer.notice(&Notice::Hint(format!(
            "{} has not reached `{}`, so {} looks for it too",
            run.model,
            partner.settings.only.join("` or `"),
            partner.name()
        )));
        let Ok(other) = partner.search_once(None, budget, limits, &Backend::Memory, &()) else {
            return;
        };
        run.seconds += other.seconds;
        for (name, omission) in missed {
            if has_met(&other, &name, &omission) {
                run.excuse(&omission);
                run.omissions.retain(|it| *it != omission);
                let note = format!("only {} reaches `{name}`", other.model);
                for assurance in run.assurance.iter_mut() {
                    assurance.restrictions.push(note.clone().into());
                }
            }
        }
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
