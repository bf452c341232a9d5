//! Fills the table: searches for each single fault, and then walks for the combinations.
//!
//! More faults allow more executions, so a superset of a set that breaks a property breaks it too. The walks therefore
//! sample only the largest sets that are not known to break it, and the sets just below those that do.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::thread;

use concord_checker::engine::Run;
use concord_checker::registry::{Budget, Named, Subject as _};
use concord_model_harness::view::Reading;
use concord_model_harness::view::model::{FAULTS, Operator};
use concord_search::counterexample::explanation::Saved;
use concord_search::limits::Limits;
use concord_search::model::Verdict;
use concord_search::readable::counted;
use concord_search::restriction::Restriction;
use serde::Deserialize as _;

use super::{FaultRow, FaultTable, SearchedCluster, Tolerance};
use crate::invariants::{ANY_FAULT, Event, Invariants, View};

/// The witness that a search's fault has struck.
const OCCURS: &str = "the fault occurs";

/// The names that the subjects have for their number of nodes.
const SIZES: [&str; 2] = ["replicas", "nodes"];
const MIN_NODES: u64 = 2;
const PREEMPTIONS: &str = "preemptions";

/// The least factor by which a further node is expected to multiply the states.
const GROWTH: usize = 5;

struct Explorer<'a, R> {
    questions: &'a Invariants<R>,
    /// The faults that the user has not ruled out.
    faults: Vec<Event>,
    max_states: usize,
    table: FaultTable,
}

pub(super) fn explore<R: Reading>(questions: &Invariants<R>, max_states: usize) -> FaultTable {
    let ([search, _], refusal) = questions.bounded_models();
    if let Some(why) = refusal.or_else(|| questions.objection(&search.bounds(Budget::Quick))) {
        panic!("{why}");
    }
    let mut properties = Vec::new();
    for property in &questions.properties.all {
        if !matches!(property.operator, Operator::Sometimes | Operator::Maximize) {
            properties.push(Tolerance {
                name: property.name,
                rows: Vec::new(),
            });
        }
    }
    let all = questions.subject.faults.iter().map(|(event, _)| *event);
    let mut explorer = Explorer {
        questions,
        faults: all
            .filter(|it| !questions.properties.excludes(*it))
            .collect(),
        max_states,
        table: FaultTable {
            subject: search.name().trim_end_matches("/search").to_owned(),
            properties,
            bounds: Default::default(),
            restrictions: Vec::new(),
            walk_restrictions: Vec::new(),
        },
    };
    explorer.search(None);
    for fault in explorer.faults.clone() {
        explorer.search(Some(fault));
    }
    explorer.sample();
    explorer.table
}

impl<R: Reading> Explorer<'_, R> {
    /// Searches with one fault or none, on ever larger clusters.
    fn search(&mut self, fault: Option<Event>) {
        let faults = Vec::from_iter(fault);
        let mut open = self.names(|property| !property.is_broken_by(&faults));
        let mut budgets = self.questions.subject.faults.iter();
        if budgets.any(|(event, budgets)| Some(*event) == fault && budgets.is_empty()) {
            for name in open {
                self.row(name, &faults).note = Some("only the walks have this fault".to_owned());
            }
            return;
        }
        let ([model, _], _) = self.restricted(&faults, &open).bounded_models();
        let defaults = model.bounds(Budget::Quick);
        let is_free = |name: &str| {
            defaults.contains_key(name) && self.questions.bounds.iter().all(|(own, _)| *own != name)
        };
        let size = SIZES.into_iter().find(|name| is_free(name));
        let mut nodes = MIN_NODES;
        // Without preemptions, a search has far fewer states, and so reaches larger clusters.
        let orders = [None]
            .into_iter()
            .chain(is_free(PREEMPTIONS).then_some(Some(0)));
        for preemptions in orders {
            while !open.is_empty() {
                let bounds = size.map(|name| (name, nodes)).into_iter();
                let bounds = Vec::from_iter(bounds.chain(preemptions.map(|to| (PREEMPTIONS, to))));
                let Some(states) = self.search_cluster(fault, &bounds, &mut open) else {
                    break;
                };
                if size.is_none() {
                    return;
                }
                nodes += 1;
                if states * GROWTH > self.max_states {
                    break;
                }
            }
        }
    }

    /// Searches under further bounds, and removes the violated properties from `open`. Returns the number of states, if
    /// the model accepts these bounds and the search is complete.
    fn search_cluster(
        &mut self,
        fault: Option<Event>,
        bounds: &[(&'static str, u64)],
        open: &mut Vec<&'static str>,
    ) -> Option<usize> {
        let faults = fault.as_slice();
        let mut questions = self.restricted(faults, open);
        if let Some(event) = fault {
            let occurs = move |view: &View<R>| u64::from(view.count(event) > 0);
            questions = questions.add(OCCURS, Operator::Sometimes, Arc::new(occurs));
        }
        let ([mut model, _], _) = questions.bounded_models();
        for (name, to) in bounds {
            model.set_bound(name, *to).ok()?;
        }
        let run = self.check(&model, Some(self.max_states));
        if self.table.bounds.is_empty() {
            self.table.bounds.clone_from(&run.bounds);
            self.table.restrictions = self.restrictions(&questions, &run);
        }
        let bound = |name: &str| run.bounds.get(name)?.as_u64();
        let cluster = SearchedCluster {
            nodes: SIZES.into_iter().find_map(bound).unwrap_or(1),
            preemptions: bound(PREEMPTIONS),
            states: run.states,
        };
        open.retain(|name| {
            if let Some(saved) = counterexample(name, &model, &run) {
                self.property(name).record_violation(faults, saved);
                return false;
            }
            self.row(name, faults)
                .record_search(cluster, doubt(name, &run));
            true
        });
        run.complete.then_some(run.states)
    }

    /// Takes walks until no property has a set of faults left to sample.
    fn sample(&mut self) {
        let mut sampled = Vec::new();
        loop {
            let pending = |property: &Tolerance| {
                let mut sets = property.candidates(&self.faults);
                sets.retain(|set| !sampled.contains(&(property.name, set.clone())));
                sets
            };
            let Some(faults) = self.table.properties.iter().flat_map(pending).next() else {
                return;
            };
            let names = self.names(|property| pending(property).contains(&faults));
            let questions = self.restricted(&faults, &names);
            let ([_, model], _) = questions.bounded_models();
            let run = self.check(&model, None);
            for restriction in self.restrictions(&questions, &run) {
                if !self.table.walk_restrictions.contains(&restriction) {
                    self.table.walk_restrictions.push(restriction);
                }
            }
            for name in names {
                if let Some(saved) = counterexample(name, &model, &run) {
                    let mut involved = involved(&saved);
                    involved.retain(|event| faults.contains(event));
                    self.property(name).record_violation(&involved, saved);
                } else if run.counterexamples.is_empty() {
                    // Otherwise the violation of another property has ended the walks early.
                    let row = self.row(name, &faults);
                    match doubt(name, &run) {
                        None => row.walks = run.coverage.walks,
                        Some(why) => row.note = Some(format!("the walks are inconclusive: {why}")),
                    }
                    sampled.push((name, faults.clone()));
                }
            }
        }
    }

    /// Returns the questions with only these faults and properties.
    fn restricted(&self, faults: &[Event], names: &[&str]) -> Invariants<R> {
        let mut questions = self.questions.clone();
        questions
            .properties
            .all
            .retain(|it| names.contains(&it.name));
        let others = self.faults.iter().filter(|event| !faults.contains(event));
        questions.properties.excluded.extend(others);
        questions.chosen = Some(faults.to_vec());
        let excluded = Vec::from_iter(questions.excluded_budgets().map(|(_, budget)| budget));
        questions.bounds.retain(|(name, _)| {
            !excluded.contains(name) && (*name != ANY_FAULT || !faults.is_empty())
        });
        questions
    }

    fn check(&self, model: &Named, max_states: Option<usize>) -> Run {
        let limits = Limits {
            threads: thread::available_parallelism().map_or(1, NonZeroUsize::get),
            max_states,
            ..Limits::default()
        };
        let run = model.check(None, Budget::Quick, &limits, &());
        if let Some(why) = &run.error {
            panic!("{}: {why}", run.model);
        }
        let is_asked = |name: &str| self.table.properties.iter().any(|it| it.name == name);
        if let Some(found) = run
            .counterexamples
            .iter()
            .find(|it| !is_asked(&it.property))
        {
            let cause = model.explain(found).map(|it| it.cause).unwrap_or_default();
            panic!("{}: {} is violated: {cause}", run.model, found.property);
        }
        run
    }

    /// Returns the restrictions of a run, with the user's exclusions in place of those of its row.
    fn restrictions(&self, restricted: &Invariants<R>, run: &Run) -> Vec<Restriction> {
        let of_row = restricted.properties.exclusion();
        let all = run.assurance.iter().flat_map(|it| &it.restrictions);
        let others = all.filter(|it| Some(*it) != of_row.as_ref()).cloned();
        self.questions
            .properties
            .exclusion()
            .into_iter()
            .chain(others)
            .collect()
    }

    fn names(&self, is_selected: impl Fn(&Tolerance) -> bool) -> Vec<&'static str> {
        let selected = self.table.properties.iter().filter(|it| is_selected(it));
        selected.map(|property| property.name).collect()
    }

    fn property(&mut self, name: &str) -> &mut Tolerance {
        let mut properties = self.table.properties.iter_mut();
        properties
            .find(|it| it.name == name)
            .expect("the table has the property")
    }

    fn row(&mut self, name: &str, faults: &[Event]) -> &mut FaultRow {
        self.property(name).row(faults)
    }
}

impl FaultRow {
    /// Records a search without a counterexample, and why it is no evidence, if it is none.
    fn record_search(&mut self, cluster: SearchedCluster, doubt: Option<String>) {
        match doubt {
            None => {
                self.verdict = Verdict::Holds;
                self.note = None;
                self.searched
                    .retain(|it| it.preemptions != cluster.preemptions);
                self.searched.push(cluster);
            }
            Some(why) if self.searched.is_empty() => {
                self.note = Some(format!("the search is inconclusive: {why}"))
            }
            Some(_) => {}
        }
    }
}

impl Tolerance {
    fn row(&mut self, faults: &[Event]) -> &mut FaultRow {
        let position = self.rows.iter().position(|row| row.faults == faults);
        let position = position.unwrap_or_else(|| {
            self.rows.push(FaultRow {
                faults: faults.to_vec(),
                verdict: Verdict::Unknown,
                searched: Vec::new(),
                walks: 0,
                counterexample: None,
                note: None,
            });
            self.rows.len() - 1
        });
        &mut self.rows[position]
    }

    fn is_broken_by(&self, faults: &[Event]) -> bool {
        self.minimal().any(|row| is_subset(&row.faults, faults))
    }

    fn record_violation(&mut self, faults: &[Event], saved: Saved) {
        self.rows
            .retain(|row| row.faults == faults || !is_subset(faults, &row.faults));
        let row = self.row(faults);
        row.verdict = Verdict::Violated;
        row.counterexample = Some(saved);
        row.walks = 0;
        row.note = None;
    }

    /// Returns the sets that walks must sample: the largest ones that are not known to break the property, and those
    /// that show that a combination which breaks it is minimal.
    fn candidates(&self, faults: &[Event]) -> Vec<Vec<Event>> {
        let mut subsets = vec![Vec::new()];
        for fault in faults {
            let larger = Vec::from_iter(subsets.iter().map(|set| [set, &[*fault][..]].concat()));
            subsets.extend(larger);
        }
        subsets.retain(|set| !self.is_broken_by(set));
        let is_wanted = |set: &&Vec<Event>| {
            let is_just_below = |row: &FaultRow| {
                !set.is_empty() && row.faults.len() == set.len() + 1 && is_subset(set, &row.faults)
            };
            let has_superset = subsets
                .iter()
                .any(|it| it.len() > set.len() && is_subset(set, it));
            !has_superset || self.minimal().any(is_just_below)
        };
        subsets.iter().filter(is_wanted).cloned().collect()
    }
}

fn is_subset(part: &[Event], whole: &[Event]) -> bool {
    part.iter().all(|event| whole.contains(event))
}

fn counterexample(name: &str, model: &Named, run: &Run) -> Option<Saved> {
    let found = run.counterexamples.iter().find(|it| it.property == name)?;
    Some(Saved {
        explanation: model.explain(found),
        counterexample: found.clone(),
    })
}

/// Returns the faults of a counterexample.
fn involved(saved: &Saved) -> Vec<Event> {
    let explanation = saved
        .explanation
        .as_ref()
        .expect("a counterexample replays");
    let last = explanation.states().pop().unwrap_or_default();
    Vec::deserialize(&last[FAULTS]).expect("a displayed state lists its faults")
}

/// Returns why a run without a counterexample to this property is no evidence for it.
fn doubt(name: &str, run: &Run) -> Option<String> {
    if !run.complete {
        return Some(format!("it was cut at {}", counted(run.states, "state")));
    }
    let mut properties = run.properties.iter();
    // Walks that do not settle violate a property of the checker, which has no counterexample.
    if let Some(why) =
        properties.find_map(|it| it.why.as_ref().filter(|_| it.counterexample.is_none()))
    {
        return Some(why.clone());
    }
    let is_other =
        |omission: &str| omission.starts_with("vacuous:") && omission != format!("vacuous:{name}");
    let omission = run.omissions.iter().find(|it| !is_other(&it.name))?;
    Some(omission.message.clone())
}
