//! Linearizability: each operation appears to take effect at one instant between its invocation and its completion.

mod memo;
mod minimize;
mod moves;
mod plan;
mod product;
mod program_order;
mod ranking;
mod search;
mod starvation;
mod successor;
mod ties;
mod view;
mod window;

use foldhash::fast::FixedState;
use indexmap::IndexMap;

use self::minimize::Reducer;
use self::plan::Plan;
use self::search::{Answer, Search};
use self::view::{Entry, View};
use super::meter::Meter;
use super::{History, Limits, LogError, Operation, Outcome, Report, Sequential, Stop, Violation};

/// The number of search moves in a key's first time slice: a constant, plus a number per operation. Each later slice is
/// twice as long.
const FIRST_TURN: (usize, usize) = (256, 2);
/// The budget for shrinking a violation, in search moves: a constant, plus a number per operation on its key.
const MINIMIZATION: (usize, usize) = (1 << 20, 64);

impl History {
    /// Checks linearizability against a sequential specification. Each key is checked on its own, by one thread.
    ///
    /// Operations are concurrent if one completes at the position at which the other is invoked, unless they
    /// belong to one process whose operations never overlap.
    ///
    /// # Errors
    ///
    /// If the history is empty or malformed, or if the specification rejects an operation.
    pub fn check_with<S: Sequential>(&self, spec: &S, limits: &Limits) -> Result<Report, LogError> {
        let initial = spec.initial();
        let shows_update = |operation: &Operation| match spec.call(operation) {
            Ok(Some(call)) => spec.apply(&initial, &call).as_ref() != Some(&initial),
            Ok(None) => false,
            Err(_) => true,
        };
        self.check_readings_with(&shows_update, false, limits, &|history, limits| {
            history.linearize_with(spec, limits)
        })
    }

    /// Searches for a linearization of a valid history.
    pub(super) fn linearize_with<S: Sequential>(
        &self,
        spec: &S,
        limits: &Limits,
    ) -> Result<Report, LogError> {
        let mut meter = Meter::new(limits);
        let views = self.partitions();
        let mut plans = Vec::new();
        let mut room = meter.reserve(views.len() * size_of::<(&View<'_>, Plan<'_, S>)>());
        if room.is_ok() {
            plans.reserve_exact(views.len());
        }
        for view in &views {
            room = room.and_then(|()| meter.check_memory());
            if room.is_err() {
                break;
            }
            plans.push((view, Plan::new(spec, view)?));
        }
        let steps = plans.iter().flat_map(|(_, plan)| &plan.steps);
        let constraining = steps.filter(|step| step.is_constraining()).count();
        let mut result = room.and_then(|()| find_violation(plans, &mut meter));
        let mut unfinished = ties::Unfinished::default();
        if let Ok(None) = result {
            result = ties::find_violation(spec, &views, &mut meter, &mut unfinished);
        }
        let mut report = Report::new(self, spec.name(), "linearizable", constraining, result);
        (report.counts.partitions, report.counts.states) = (views.len(), meter.states);
        if report.is_unrefuted() {
            let search = "the search for the order of each process's operations at equal times";
            report.set_unfinished_keys(search, unfinished.keys);
            if unfinished.across_keys {
                report.omit(
                    "ties_across_keys",
                    "the order of each process's operations at equal times was checked within each key, not across keys; \
                     record the times with a finer clock",
                );
            }
        }
        Ok(report)
    }

    /// Splits the history by key, and drops the failed operations.
    fn partitions(&self) -> Vec<View<'_>> {
        let mut keys: IndexMap<_, Vec<Entry>, FixedState> = IndexMap::default();
        for (index, operation) in self.operations.iter().enumerate() {
            if operation.outcome != Outcome::Fail {
                keys.entry(&operation.key).or_default().push(Entry {
                    operation: index,
                    start: operation.invoked.position,
                    deadline: operation.deadline(),
                });
            }
        }
        let views = keys.into_values().map(|mut entries| {
            entries.sort_by_key(|entry| entry.start);
            View {
                operations: &self.operations,
                entries,
                base: None,
            }
        });
        views.collect()
    }
}

/// Searches the keys' histories round-robin, so that a hard one does not hide a violation in another.
fn find_violation<S: Sequential>(
    plans: Vec<(&View<'_>, Plan<'_, S>)>,
    meter: &mut Meter<'_>,
) -> Result<Option<Violation>, Stop> {
    let searches = plans.into_iter().filter_map(|(view, plan)| {
        let turn = FIRST_TURN.0 + FIRST_TURN.1 * view.entries.len();
        Some((view, Search::new(plan)?, turn))
    });
    // A search is created for its first turn, and most end in it, so few are in memory at once.
    let mut searches = searches.fuse();
    let mut waiting = std::collections::VecDeque::new();
    while let Some((view, mut search, turn)) = searches.next().or_else(|| waiting.pop_front()) {
        let spec = search.plan.spec;
        let answer = search.run(turn, meter)?;
        let suspect = search.suspect();
        let refused = match answer {
            Answer::Linearizable => continue,
            Answer::Refused => Some(view.clone()),
            Answer::Undecided if search.is_stuck() => {
                Reducer::new(spec, meter, turn).localize(view, suspect)
            }
            Answer::Undecided => None,
        };
        if let Some(refused) = refused {
            drop((search, waiting));
            let budget = MINIMIZATION.0 + MINIMIZATION.1 * view.entries.len();
            // Checking a part can take as long as checking the whole did.
            let budget = budget.saturating_add(meter.states.saturating_mul(8));
            let reducer = Reducer::new(spec, meter, budget);
            return Ok(Some(reducer.minimize(view, refused, suspect)));
        }
        waiting.push_back((view, search, turn.saturating_mul(2)));
    }
    Ok(None)
}
