//! Fills the table: searches for each single fault, and then walks for the combinations.
//!
//! More faults allow more executions, so a superset of a set that breaks a property breaks it too. The walks therefore
//! sample only the largest sets that are not known to break it, and the sets just below those that do.

use concord_search::counterexample::explanation::Saved;
use concord_search::model::{Bounds, PREEMPTIONS, Verdict};
use concord_search::readable::counted;
use concord_search::restriction::Restriction;
use stateright::Model;

use super::{FaultRow, FaultTable, INCONCLUSIVE, SearchedCluster, Tolerance};
use crate::Checked;
use crate::engine::{Run, Strategy};

/// The names that models have for their number of nodes.
const SIZES: [&str; 2] = ["replicas", "nodes"];
const MIN_NODES: u64 = 2;

/// The least factor by which a further node is expected to multiply the states.
const GROWTH: usize = 5;

/// A system that can be searched and walked under any set of its faults.
pub trait Tested {
    type Fault: Copy + PartialEq;

    fn name(&self) -> String;

    /// Returns the names of the invariants and the liveness properties.
    fn properties(&self) -> Vec<&'static str>;

    fn faults(&self) -> Vec<Self::Fault>;

    /// Returns whether the search has a fault. Otherwise only the walks have it.
    fn is_searched(&self, _fault: Self::Fault) -> bool {
        true
    }

    /// Returns whether the table may choose [`Cluster::nodes`].
    fn has_free_size(&self) -> bool;

    /// Returns whether the table may choose [`Cluster::preemptions`].
    fn has_free_preemptions(&self) -> bool;

    /// Searches for violations of the named properties with one occurrence of a fault, unless the cluster is refused.
    fn search(
        &self,
        fault: Option<Self::Fault>,
        names: &[&'static str],
        cluster: Cluster,
        max_states: usize,
    ) -> Option<Trial>;

    /// Takes walks in which these faults can occur repeatedly.
    fn walk(&self, faults: &[Self::Fault], names: &[&'static str]) -> Trial;

    /// Returns whether a walk's counterexample may have a fault. Each denial saves the walks without that fault.
    fn involves(&self, _saved: &Saved, _fault: Self::Fault) -> bool {
        true
    }
}

/// The bounds of a search that differ from the system's own.
#[derive(Clone, Copy)]
pub struct Cluster {
    pub nodes: Option<u64>,
    pub preemptions: Option<u64>,
}

/// The result of a search or of walks.
pub struct Trial {
    pub run: Run,
    pub counterexamples: Vec<Saved>,
    pub restrictions: Vec<Restriction>,
}

impl Trial {
    /// Converts the result of a check.
    pub fn of<M: Model>(checked: Checked<M>) -> Self {
        let (run, counterexamples) = checked.into_run();
        let searched = run.assurance.as_ref().map(|it| &it.restrictions);
        let restrictions = searched.or(run.sampled.as_ref().map(|it| &it.restrictions));
        let restrictions = restrictions.cloned().unwrap_or_default();
        Trial {
            run,
            counterexamples,
            restrictions,
        }
    }

    fn counterexample(&self, name: &str) -> Option<Saved> {
        let mut all = self.counterexamples.iter();
        all.find(|it| it.counterexample.property == name).cloned()
    }
}

struct Explorer<'a, T: Tested> {
    tested: &'a T,
    max_states: usize,
    table: FaultTable<T::Fault>,
}

impl<F: Copy + PartialEq> FaultTable<F> {
    /// Fills the table of a system, with this maximum number of states for each search.
    #[doc(hidden)]
    pub fn new(tested: &impl Tested<Fault = F>, max_states: usize) -> Self {
        let properties = tested.properties().into_iter().map(|name| Tolerance {
            name,
            rows: Vec::new(),
        });
        let table = FaultTable {
            subject: tested.name(),
            properties: properties.collect(),
            bounds: Bounds::default(),
            restrictions: Vec::new(),
            walk_restrictions: Vec::new(),
        };
        let mut explorer = Explorer {
            tested,
            max_states,
            table,
        };
        explorer.search(None);
        for fault in tested.faults() {
            explorer.search(Some(fault));
        }
        explorer.sample();
        explorer.table
    }
}

impl<F: Copy + PartialEq, T: Tested<Fault = F>> Explorer<'_, T> {
    /// Searches with one fault or none, on ever larger clusters.
    fn search(&mut self, fault: Option<F>) {
        let faults = Vec::from_iter(fault);
        let mut open = self.names(|property| !property.is_broken_by(&faults));
        if fault.is_some_and(|fault| !self.tested.is_searched(fault)) {
            for name in open {
                self.row(name, &faults).note = Some("only the walks have this fault".to_owned());
            }
            return;
        }
        let mut nodes = self.tested.has_free_size().then_some(MIN_NODES);
        // Without preemptions, a search has far fewer states, and so reaches larger clusters.
        let orders = [None]
            .into_iter()
            .chain(self.tested.has_free_preemptions().then_some(Some(0)));
        for preemptions in orders {
            while !open.is_empty() {
                let Some(states) =
                    self.search_cluster(fault, Cluster { nodes, preemptions }, &mut open)
                else {
                    break;
                };
                let Some(nodes) = &mut nodes else {
                    if preemptions.is_some() {
                        self.raise_preemptions(fault, &mut open);
                    }
                    return;
                };
                *nodes += 1;
                if states * GROWTH > self.max_states {
                    break;
                }
            }
        }
    }

    /// Searches a cluster of a fixed size with ever more preemptions, while that fits.
    fn raise_preemptions(&mut self, fault: Option<F>, open: &mut Vec<&'static str>) {
        for count in 1..=u8::MAX.into() {
            let cluster = Cluster {
                nodes: None,
                preemptions: Some(count),
            };
            if open.is_empty() || self.search_cluster(fault, cluster, open).is_none() {
                return;
            }
        }
    }

    /// Searches a cluster, and removes the violated properties from `open`. Returns the number of states, if the system
    /// accepts these bounds and the search is complete.
    fn search_cluster(
        &mut self,
        fault: Option<F>,
        cluster: Cluster,
        open: &mut Vec<&'static str>,
    ) -> Option<usize> {
        let faults = fault.as_slice();
        let trial = self.tested.search(fault, open, cluster, self.max_states)?;
        self.validate(&trial);
        let run = &trial.run;
        if self.table.bounds.is_empty() {
            self.table.bounds.clone_from(&run.bounds);
            self.table.restrictions.clone_from(&trial.restrictions);
        }
        let bound = |name: &str| run.bounds.get(name)?.as_u64();
        let cluster = SearchedCluster {
            nodes: SIZES.into_iter().find_map(bound).unwrap_or(1),
            preemptions: bound(PREEMPTIONS),
            states: run.states,
            is_raised: cluster.preemptions > Some(0),
        };
        open.retain(|name| {
            if let Some(saved) = trial.counterexample(name) {
                self.property(name).record_violation(faults, saved);
                return false;
            }
            self.row(name, faults)
                .record_search(cluster, doubt(name, run));
            true
        });
        run.complete.then_some(run.states)
    }

    /// Takes walks until no property has a set of faults left to sample.
    fn sample(&mut self) {
        let all_faults = self.tested.faults();
        let mut sampled = Vec::new();
        loop {
            let pending = |property: &Tolerance<F>| {
                let mut sets = property.candidates(&all_faults);
                sets.retain(|set| !sampled.contains(&(property.name, set.clone())));
                sets
            };
            let Some(faults) = self.table.properties.iter().flat_map(pending).next() else {
                return;
            };
            let names = self.names(|property| pending(property).contains(&faults));
            let trial = self.tested.walk(&faults, &names);
            self.validate(&trial);
            for restriction in &trial.restrictions {
                if !self.table.walk_restrictions.contains(restriction) {
                    self.table.walk_restrictions.push(restriction.clone());
                }
            }
            // A violation ends the walks early, so they are repeated without its property.
            let is_repeated = names
                .iter()
                .any(|name| trial.counterexample(name).is_some());
            for name in names {
                if let Some(saved) = trial.counterexample(name) {
                    let mut involved = faults.clone();
                    involved.retain(|fault| self.tested.involves(&saved, *fault));
                    self.property(name).record_violation(&involved, saved);
                } else if !is_repeated {
                    let row = self.row(name, &faults);
                    match doubt(name, &trial.run) {
                        None => row.walks = trial.run.coverage.walks,
                        Some(why) => {
                            row.note = Some(format!("the walks are {INCONCLUSIVE}: {why}"))
                        }
                    }
                    sampled.push((name, faults.clone()));
                }
            }
        }
    }

    /// Panics if a run has an error, or violates a property that the table lacks.
    fn validate(&self, trial: &Trial) {
        let model = &trial.run.model;
        if let Some(why) = &trial.run.error {
            panic!("{model}: {why}");
        }
        for Saved {
            counterexample,
            explanation,
        } in &trial.counterexamples
        {
            let property = &counterexample.property;
            if self.table.properties.iter().all(|it| it.name != property) {
                let cause = explanation.as_ref().map_or("", |it| &it.cause);
                panic!("{model}: {property} is violated: {cause}");
            }
        }
    }

    fn names(&self, is_selected: impl Fn(&Tolerance<F>) -> bool) -> Vec<&'static str> {
        let selected = self.table.properties.iter().filter(|it| is_selected(it));
        selected.map(|property| property.name).collect()
    }

    fn property(&mut self, name: &str) -> &mut Tolerance<F> {
        let mut properties = self.table.properties.iter_mut();
        properties
            .find(|it| it.name == name)
            .expect("the table has the property")
    }

    fn row(&mut self, name: &str, faults: &[F]) -> &mut FaultRow<F> {
        self.property(name).row(faults)
    }
}

impl<F> FaultRow<F> {
    /// Records a search without a counterexample, and why it is no evidence, if it is none.
    fn record_search(&mut self, cluster: SearchedCluster, doubt: Option<String>) {
        match doubt {
            None => {
                self.verdict = Verdict::Holds;
                self.note = None;
                self.searched
                    .retain(|it| it.preemptions != cluster.preemptions && !cluster.is_raised);
                self.searched.push(cluster);
            }
            Some(why) if self.searched.is_empty() => {
                self.note = Some(format!("the search is {INCONCLUSIVE}: {why}"))
            }
            Some(_) => {}
        }
    }
}

impl<F: Copy + PartialEq> Tolerance<F> {
    fn row(&mut self, faults: &[F]) -> &mut FaultRow<F> {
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

    fn is_broken_by(&self, faults: &[F]) -> bool {
        self.minimal().any(|row| is_subset(&row.faults, faults))
    }

    fn record_violation(&mut self, faults: &[F], saved: Saved) {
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
    fn candidates(&self, faults: &[F]) -> Vec<Vec<F>> {
        let mut subsets = vec![Vec::new()];
        for fault in faults {
            let larger = Vec::from_iter(subsets.iter().map(|set| [set, &[*fault][..]].concat()));
            subsets.extend(larger);
        }
        subsets.retain(|set| !self.is_broken_by(set));
        let is_wanted = |set: &&Vec<F>| {
            let is_just_below = |row: &FaultRow<F>| {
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

fn is_subset<F: PartialEq>(part: &[F], whole: &[F]) -> bool {
    part.iter().all(|fault| whole.contains(fault))
}

/// Returns why a run without a counterexample to this property is no evidence for it.
fn doubt(name: &str, run: &Run) -> Option<String> {
    if run.stop.is_some() || !run.complete && run.strategy != Strategy::Simulation {
        return Some(format!("it was cut at {}", counted(run.states, "state")));
    }
    let mut violated = run
        .properties
        .iter()
        .filter(|it| it.verdict == Verdict::Violated);
    let is_unknown = run
        .properties
        .iter()
        .any(|it| it.name == name && it.verdict == Verdict::Unknown);
    if let Some(failure) = violated
        .find(|it| it.counterexample.is_some())
        .filter(|_| is_unknown)
    {
        return Some(format!("a violation of `{}` ends executions", failure.name));
    }
    let mut properties = run.properties.iter();
    // Walks that do not settle violate a property of the checker, which has no counterexample.
    if let Some(why) = properties.find_map(|it| {
        it.why.as_ref().filter(|_| {
            it.counterexample.is_none() && (it.name == name || it.verdict == Verdict::Violated)
        })
    }) {
        return Some(why.clone());
    }
    if run
        .properties
        .iter()
        .any(|it| it.name == name && it.checked_by.is_empty())
    {
        return Some("nothing has checked it".to_owned());
    }
    let is_other =
        |omission: &str| omission.starts_with("vacuous:") && omission != format!("vacuous:{name}");
    let omission = run.omissions.iter().find(|it| !is_other(&it.name))?;
    Some(omission.message.clone())
}
