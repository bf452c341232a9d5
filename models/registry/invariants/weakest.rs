//! Runs the searches and the walks with which the weakest assumptions of a subject are found.

use std::num::NonZeroUsize;
use std::thread;

use concord_checker::questions::weakest::{Cluster, Tested, Trial};
use concord_checker::registry::{Budget, Named, Subject as _};
use concord_model_harness::view::Reading;
use concord_model_harness::view::model::FAULTS;
use concord_search::counterexample::explanation::Saved;
use concord_search::limits::Limits;
use concord_search::model::PREEMPTIONS;
use serde::Deserialize as _;

use super::{ANY_FAULT, Event, Invariants};

/// The witness that a search's fault has struck.
const OCCURS: &str = "the fault occurs";
/// The names that the subjects have for their number of nodes.
const SIZES: [&str; 2] = ["replicas", "nodes"];

/// A user's questions about a subject.
pub(super) struct Asked<'a, R>(pub(super) &'a Invariants<R>);

impl<R: Reading> Tested for Asked<'_, R> {
    type Fault = Event;

    fn name(&self) -> String {
        let ([search, _], _) = self.0.bounded_models();
        search.name().trim_end_matches("/search").to_owned()
    }

    fn properties(&self) -> Vec<&'static str> {
        let all = self.0.properties.all.iter();
        all.filter(|it| it.operator.is_refutable())
            .map(|it| it.name)
            .collect()
    }

    fn faults(&self) -> Vec<Event> {
        let all = self.0.subject.faults.iter().map(|(event, _)| *event);
        all.filter(|it| !self.0.properties.excludes(*it)).collect()
    }

    fn is_searched(&self, fault: Event) -> bool {
        let mut budgets = self.0.subject.faults.iter();
        budgets.any(|(event, budgets)| *event == fault && !budgets.is_empty())
    }

    fn has_free_size(&self) -> bool {
        SIZES.into_iter().any(|name| self.is_free(name))
    }

    fn has_free_preemptions(&self) -> bool {
        self.is_free(PREEMPTIONS)
    }

    fn search(
        &self,
        fault: Option<Event>,
        names: &[&'static str],
        cluster: Cluster,
        max_states: usize,
    ) -> Option<Trial> {
        let mut questions = self.restricted(fault.as_slice(), names);
        if let Some(event) = fault {
            questions = questions.sometimes(OCCURS, move |view| view.count(event) > 0);
        }
        let ([mut model, _], _) = questions.bounded_models();
        let size = SIZES.into_iter().find(|name| self.is_free(name));
        let preemptions = cluster.preemptions.map(|count| (PREEMPTIONS, count));
        for (name, to) in size.zip(cluster.nodes).into_iter().chain(preemptions) {
            model.set_bound(name, to).ok()?;
        }
        Some(self.check(&questions, &model, Some(max_states)))
    }

    fn walk(&self, faults: &[Event], names: &[&'static str]) -> Trial {
        let questions = self.restricted(faults, names);
        let ([_, model], _) = questions.bounded_models();
        self.check(&questions, &model, None)
    }

    fn involves(&self, saved: &Saved, fault: Event) -> bool {
        let explanation = saved
            .explanation
            .as_ref()
            .expect("a counterexample replays");
        let last = explanation.states().pop().unwrap_or_default();
        let faults = Vec::<Event>::deserialize(&last[FAULTS]);
        faults
            .expect("a displayed state lists its faults")
            .contains(&fault)
    }
}

impl<R: Reading> Asked<'_, R> {
    /// Returns whether the search has a bound that the user has not set.
    fn is_free(&self, name: &str) -> bool {
        let ([search, _], _) = self.0.bounded_models();
        search.bounds(Budget::Quick).contains_key(name)
            && self.0.bounds.iter().all(|(own, _)| *own != name)
    }

    /// Returns the questions with only these faults and properties.
    fn restricted(&self, faults: &[Event], names: &[&str]) -> Invariants<R> {
        let mut questions = self.0.clone();
        questions
            .properties
            .all
            .retain(|it| names.contains(&it.name));
        let others = self
            .faults()
            .into_iter()
            .filter(|event| !faults.contains(event));
        questions.properties.excluded.extend(others);
        questions.chosen = Some(faults.to_vec());
        let excluded = Vec::from_iter(questions.excluded_budgets().map(|(_, budget)| budget));
        questions.bounds.retain(|(name, _)| {
            !excluded.contains(name) && (*name != ANY_FAULT || !faults.is_empty())
        });
        questions
    }

    /// Checks a model of the `restricted` questions. Its restrictions have the user's exclusions in place of their own.
    fn check(&self, restricted: &Invariants<R>, model: &Named, max_states: Option<usize>) -> Trial {
        let limits = Limits {
            threads: thread::available_parallelism().map_or(1, NonZeroUsize::get),
            max_states,
            ..Limits::default()
        };
        let run = model.check(None, Budget::Quick, &limits, &());
        let counterexamples = Vec::from_iter(run.counterexamples.iter().map(|found| Saved {
            explanation: model.explain(found),
            counterexample: found.clone(),
        }));
        let of_row = restricted.properties.exclusion();
        let all = run.assurance.iter().flat_map(|it| &it.restrictions);
        let others = all.filter(|it| Some(*it) != of_row.as_ref()).cloned();
        let restrictions = self
            .0
            .properties
            .exclusion()
            .into_iter()
            .chain(others)
            .collect();
        Trial {
            run,
            counterexamples,
            restrictions,
        }
    }
}
