//! Asks your own questions of the full models of the five subjects.
//!
//! Can two catalog engines name different owners of one key? This program finds out:
//!
//! ```no_run
//! use concord::models::invariants;
//!
//! fn main() -> std::process::ExitCode {
//!     let catalog = invariants::catalog().always("one_owner", |view| {
//!         let owners = Vec::from_iter(view.running().filter_map(|node| node.owner(b"a")));
//!         owners.iter().all(|owner| *owner == owners[0])
//!     });
//!     concord::command(catalog.models())
//! }
//! ```
//!
//! Its subcommand `check` runs two models. `catalog/search` visits every state of a small cluster with faults.
//! `catalog/walks` takes random walks of larger clusters, with all calls and faults. A property gets a [`View`] of
//! each state. The manual is `docs/use/start/invariant.md`.

mod subjects;
mod weakest;

#[cfg(feature = "broadcast")]
pub use concord_broadcast_models::reading::*;
#[cfg(feature = "catalog")]
pub use concord_catalog_models::reading::*;
#[cfg(feature = "causal")]
pub use concord_causal_models::reading::*;
use concord_checker::questions::weakest as table;
use concord_checker::questions::{Operator, Question};
use concord_checker::registry::{BoundRules, Budget, Named, Subject as _, question};
#[cfg(feature = "counter")]
pub use concord_counter_models::reading::*;
use concord_model_harness::questions::Subject;
use concord_model_harness::view::Reading;
use concord_model_harness::view::model::Properties;
#[doc(inline)]
pub use concord_model_harness::view::{Event, Message, Node, View};
#[cfg(feature = "pullsync")]
pub use concord_pullsync_models::reading::*;
use concord_search::model::Bounds;
pub use subjects::*;
#[doc(inline)]
pub use table::SearchedCluster;

/// The faults that break each of your properties. [`Invariants::weakest`] returns it.
///
/// It displays as a table, and serializes with the names of its fields.
///
/// ```no_run
/// use concord::models::invariants;
///
/// let catalog = invariants::catalog().always("loaded", |view| view.running().all(|node| node.version() > 0));
/// let table = catalog.weakest();
/// for row in table.properties[0].minimal() {
///     println!("{:?}: {}", row.faults, row.summary());
/// }
/// ```
pub type FaultTable = table::FaultTable<Event>;
/// The verdicts on one property under different faults.
pub type Tolerance = table::Tolerance<Event>;
/// The verdict on a property if only some kinds of faults occur.
pub type FaultRow = table::FaultRow<Event>;

/// The budget that any kind of fault can spend.
const ANY_FAULT: &str = "faults";
const BACKUPS: &str = "backups";

/// The maximum number of states of each search of [`Invariants::weakest`].
const TABLE_STATES: usize = 30_000;

/// Your questions about one subject, whose nodes have the reading `R`.
///
/// A function must depend on its view alone, because the checker evaluates it on several threads and in any order.
///
/// ```no_run
/// use concord::models::invariants;
///
/// let causal = invariants::causal()
///     .eventually_always("nothing_waits", |view| view.running().all(|node| node.waiting.is_empty()))
///     .maximize("in_flight", |view| view.in_flight().len());
/// println!("{}", causal.weakest());
/// ```
#[derive(Clone)]
#[must_use]
pub struct Invariants<R> {
    subject: Subject<R>,
    properties: Properties<R>,
    /// The faults of which the search takes one, in place of its usual ones.
    chosen: Option<Vec<Event>>,
    bounds: Vec<(&'static str, u64)>,
}

impl<R: Reading> Invariants<R> {
    fn new(subject: Subject<R>) -> Self {
        Invariants {
            properties: Properties {
                all: Vec::new(),
                excluded: Vec::new(),
                unchosen: Vec::new(),
                excludes_faults: false,
                fairness: subject.fairness,
            },
            subject,
            chosen: None,
            bounds: Vec::new(),
        }
    }

    fn add(mut self, question: Question<View<R>>) -> Self {
        self.properties.all.push(question);
        self
    }

    /// Adds an invariant: `holds` is true of every view.
    pub fn always(
        self,
        name: &'static str,
        holds: impl Fn(&View<R>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.add(Question::new(name, Operator::Always, holds))
    }

    /// Adds a reachability property: `holds` is true of some view of the search or of the walks. Use it to show that an
    /// invariant's premise occurs.
    pub fn sometimes(
        self,
        name: &'static str,
        holds: impl Fn(&View<R>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.add(Question::new(name, Operator::Sometimes, holds))
    }

    /// Adds a liveness property: in every fair execution, `holds` is true of every view from some point on.
    ///
    /// In a fair execution, the calls and the faults end, and the nodes and the network then take every step that stays
    /// possible. The verdict names these steps. `holds` cannot read the [previous view](View::previous).
    pub fn eventually_always(
        self,
        name: &'static str,
        holds: impl Fn(&View<R>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.add(Question::new(name, Operator::EventuallyAlways, holds))
    }

    /// Adds a liveness property: in every [fair](Invariants::eventually_always) execution, whenever `from` is true of a
    /// view, `to` is true of that view or of a later one. Only `from` can read the [previous view](View::previous).
    pub fn leads_to(
        self,
        name: &'static str,
        from: impl Fn(&View<R>) -> bool + Send + Sync + 'static,
        to: impl Fn(&View<R>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.add(Question::leads_to(name, from, to))
    }

    /// Adds a quantity. Each model reports its greatest value, with an execution that reaches it. That value is exact
    /// within the bounds after a complete search, and otherwise only the greatest seen.
    ///
    /// The quantity is an integer of any type. A value that does not fit a `u64` fails the check.
    pub fn maximize<N: TryInto<u64>>(
        self,
        name: &'static str,
        quantity: impl Fn(&View<R>) -> N + Send + Sync + 'static,
    ) -> Self {
        self.add(Question::maximize(name, quantity))
    }

    /// Sets the sentence with which a counterexample to the last added property opens, such as `b reads 2, expected 3`.
    /// `explain` gets the violating view.
    ///
    /// # Panics
    ///
    /// If no property was added.
    pub fn explains(
        mut self,
        explain: impl Fn(&View<R>) -> String + Send + Sync + 'static,
    ) -> Self {
        Question::explain_last(&mut self.properties.all, explain);
        self
    }

    /// Rules out a call or a fault in both models. The verdict lists this among its restrictions.
    ///
    /// Prefer this to a premise such as `view.count(event) == 0`, which most walks would falsify within a few steps.
    pub fn without(mut self, event: Event) -> Self {
        self.properties.excluded.push(event);
        self
    }

    /// Rules out all faults. Messages can still be delayed for any time.
    pub fn without_faults(mut self) -> Self {
        self.properties.excludes_faults = true;
        self
    }

    /// Rules out all faults except these, in place of an earlier choice.
    ///
    /// The search then takes any one of them, in place of its usual faults, and the bound `faults` allows more. If
    /// [`Invariants::bound`] or `--bound` sets the budget of one of them, such as `crashes`, that is its limit, and the search takes
    /// each other one once. The catalog's search always takes one of each.
    pub fn only_faults(mut self, allowed: impl IntoIterator<Item = Event>) -> Self {
        let allowed = Vec::from_iter(allowed);
        let all = self.subject.faults.iter().map(|(event, _)| *event);
        let others = all.filter(|event| event.is_fault() && !allowed.contains(event));
        self.properties.unchosen = others.collect();
        self.chosen = Some(allowed);
        self
    }

    /// Sets a bound of the models that have it, as `--bound` does. If neither accepts it, their check is an error.
    pub fn bound(mut self, name: &'static str, to: u64) -> Self {
        self.bounds.push((name, to));
        self
    }

    /// Returns the models `SUBJECT/search` and `SUBJECT/walks` with these properties, for `concord::command`.
    #[must_use]
    pub fn models(&self) -> [Named; 2] {
        let (models, refusal) = self.bounded_models();
        let rules = Rules {
            asked: self.clone(),
            has_common_budget: has_common_budget(&models[0]),
            refusal,
        };
        question(models, rules)
    }

    /// Finds the minimal sets of faults that break each invariant and each liveness property.
    ///
    /// It searches without a fault and with each single one, on ever larger clusters while a search has at most 30,000
    /// states. Walks then sample the combinations. The table takes a minute or two.
    ///
    /// # Panics
    ///
    /// If a bound is refused, or a property panics.
    #[must_use]
    pub fn weakest(&self) -> FaultTable {
        self.weakest_within(TABLE_STATES)
    }

    /// Finds the [weakest assumptions](Invariants::weakest), with this maximum number of states for each search.
    #[must_use]
    pub fn weakest_within(&self, max_states: usize) -> FaultTable {
        let ([search, _], refusal) = self.bounded_models();
        if let Some(why) = refusal.or_else(|| self.objection(&search.bounds(Budget::Quick))) {
            panic!("{why}");
        }
        FaultTable::new(&weakest::Asked(self), max_states)
    }

    /// Returns the two models with their bounds set, and the reason why a bound is refused, if one is.
    fn bounded_models(&self) -> ([Named; 2], Option<String>) {
        let mut models = (self.subject.models)(&self.properties);
        for (budget, to) in self.budgets(has_common_budget(&models[0]), &[]) {
            let set = models[0].set_bound(budget, to);
            set.expect("the search has the budgets of its subject");
        }
        let known = Vec::from_iter(self.subject.faults.iter().map(|(event, _)| *event));
        let unknown = self.chosen.iter().flatten().find(|it| !known.contains(it));
        let mut refusal =
            unknown.map(|it| format!("the subject has no fault {it:?}, only {known:?}"));
        for (name, to) in &self.bounds {
            if let [Err(why), Err(_)] = models.each_mut().map(|model| model.set_bound(name, *to)) {
                refusal.get_or_insert(format!("cannot set the bound {name}={to}: {why}"));
            }
        }
        (models, refusal)
    }

    /// Returns the values that the chosen and the excluded faults give to the search's budgets, except those that the user
    /// has set. `changed` names the bounds that were set without [`Invariants::bound`].
    fn budgets(&self, has_common_budget: bool, changed: &[&str]) -> Vec<(&'static str, u64)> {
        let is_set =
            |name: &str| changed.contains(&name) || self.bounds.iter().any(|it| it.0 == name);
        let mut values = Vec::from_iter(self.excluded_budgets().map(|(_, budget)| (budget, 0)));
        let is_chosen = |event: &Event| {
            self.chosen.iter().flatten().any(|it| it == event) && !self.properties.excludes(*event)
        };
        let chosen = self
            .subject
            .faults
            .iter()
            .filter(|(event, _)| is_chosen(event));
        let is_limited = |budgets: &[&str]| budgets.iter().any(|it| is_set(it) && *it != BACKUPS);
        // Any fault can spend the common budget, and would so exceed a limit of its own.
        let is_shared = has_common_budget && !chosen.clone().any(|(_, it)| is_limited(it));
        for (_, budgets) in chosen {
            for budget in *budgets {
                let mut needs = self.subject.needs.iter();
                let is_idle =
                    needs.any(|(own, other, _)| own == budget && !budgets.contains(other));
                let takes_one = !is_shared && !is_limited(budgets) && !is_idle;
                // A backup is no fault of its own, but a restore needs one.
                let is_needed = takes_one || *budget == BACKUPS;
                values.push((budget, is_needed.into()));
            }
            values.extend(has_common_budget.then_some((ANY_FAULT, is_shared.into())));
        }
        values.retain(|(budget, _)| !is_set(budget));
        values
    }

    /// Returns the search's budgets for the events that are ruled out.
    fn excluded_budgets(&self) -> impl Iterator<Item = (Event, &'static str)> {
        let faults = self.subject.faults.iter();
        let excluded = faults.filter(|(event, _)| self.properties.excludes(*event));
        excluded.flat_map(|(event, budgets)| budgets.iter().map(|budget| (*event, *budget)))
    }

    /// Returns why a bound is on a fault that can never occur, with the remedy.
    fn objection(&self, bounds: &Bounds) -> Option<String> {
        let value = |name: &str| bounds.get(name).and_then(|it| it.as_u64()).unwrap_or(0);
        let idle = |name: &str, remedy: String| {
            let bound = format!("{name}={}", value(name));
            Some(format!(
                "{bound} allows a fault that can never occur; {remedy}, or set {name}=0"
            ))
        };
        if let Some((event, budget)) = self.excluded_budgets().find(|(_, it)| value(it) > 0) {
            return idle(budget, format!("do not rule out `Event::{event:?}`"));
        }
        let mut faults = self.subject.faults.iter();
        if value(ANY_FAULT) > 0 && faults.all(|(event, _)| self.properties.excludes(*event)) {
            return idle(ANY_FAULT, "do not rule out all faults".to_owned());
        }
        let has_common_budget = value(ANY_FAULT) + value("events") > 0;
        let (budget, needed, least) =
            self.subject.needs.iter().find(|(budget, needed, least)| {
                let is_shared = has_common_budget && *needed != "replicas";
                value(budget) > 0 && value(needed) < *least && !is_shared
            })?;
        idle(budget, format!("also set {needed}={least}"))
    }
}

/// The rules of the bounds of some questions.
struct Rules<R> {
    asked: Invariants<R>,
    has_common_budget: bool,
    /// The reason why a bound of the questions is refused, if one is.
    refusal: Option<String>,
}

impl<R: Reading> BoundRules for Rules<R> {
    fn implied(&self, changed: &[&str]) -> Vec<(&'static str, u64)> {
        self.asked.budgets(self.has_common_budget, changed)
    }

    fn objection(&self, bounds: &Bounds) -> Option<String> {
        self.refusal
            .clone()
            .or_else(|| self.asked.objection(bounds))
    }
}

fn has_common_budget(search: &Named) -> bool {
    search.bounds(Budget::Quick).contains_key(ANY_FAULT)
}
