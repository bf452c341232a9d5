//! Checks eventual consistency of a counter: a read must return the sum of the updates that it sees.

mod equation;
mod search;
mod sums;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use concord_search::readable::sorted_by_key;

use self::search::Problem;
use self::sums::Sums;
use super::budget::Budget;
use super::{Anomaly, Eventual, History, LogError, Operation, Outcome, Pass, Stop};
use crate::history::values::CounterCall as Action;

/// The maximum length of a sub-history that is minimized by deleting one step at a time, in quadratic time.
const MAX_MINIMIZED: usize = 1_000;

type Step<'a> = super::Step<'a, Action>;

/// Lower bounds on the increments and decrements that a session has seen.
#[derive(Clone, Copy, Default)]
struct SeenBounds {
    up: i128,
    down: i128,
}

impl SeenBounds {
    fn after(self, action: Action, initial: i128) -> Self {
        let up = match action {
            Action::Add(amount) => self.up + amount.max(0),
            Action::Read(value) => self.up.max(self.down + value - initial),
        };
        let down = match action {
            Action::Add(amount) => self.down - amount.min(0),
            Action::Read(value) => up - (value - initial),
        };
        SeenBounds { up, down }
    }
}

#[derive(Clone, Default)]
struct Session {
    seen: SeenBounds,
    /// The indices of the session's operations that contribute to `seen`.
    steps: Vec<usize>,
}

#[derive(Clone, Default)]
pub(super) struct Counter {
    initial: i128,
    /// The possible sums of subsets of the updates so far.
    possible: Sums,
    /// The possible sums of subsets of the updates whose outcome is unknown.
    unknown: Sums,
    acknowledged: i128,
    /// The first final read since the last update, and its result.
    final_read: Option<(usize, i128)>,
    sessions: BTreeMap<usize, Session>,
}

impl<'a> Pass<'a> for Counter {
    type Action = Action;

    fn new(history: &'a History) -> Result<Self, LogError> {
        Ok(Counter {
            initial: history.initial_count()?,
            ..Counter::default()
        })
    }

    fn parse(operation: &'a Operation) -> Result<Action, String> {
        Ok(Action::parse(operation)?.unwrap_or(Action::Read(0)))
    }

    fn is_read(action: &Action) -> bool {
        matches!(action, Action::Read(_))
    }

    fn advance(&mut self, steps: &[Step<'a>], options: Eventual) -> Result<(), Anomaly> {
        let step = &steps[steps.len() - 1];
        match step.action {
            Action::Add(amount) => {
                self.possible.include(amount);
                self.final_read = None;
                match step.operation.outcome {
                    Outcome::Ok => self.acknowledged += amount,
                    _ => self.unknown.include(amount),
                }
            }
            Action::Read(value) => {
                self.check_possible(step, value)?;
                if step.is_final {
                    self.check_complete(steps, value)?;
                    if step.is_settled || self.unknown.bounds() == (0, 0) {
                        self.check_agreement(steps, value)?;
                    }
                }
                self.check_session(steps, value, options)?;
            }
        }
        Ok(())
    }

    fn add_own_update(&mut self, steps: &[Step<'a>], update: usize, session: usize) {
        let session = self.sessions.entry(session).or_default();
        session.seen = session.seen.after(steps[update].action, self.initial);
        session.steps.push(update);
    }

    fn search(
        &self,
        steps: &[Step<'a>],
        options: Eventual,
        budget: &mut Budget<'_>,
    ) -> Result<Option<(usize, Anomaly)>, Stop> {
        let is_large =
            |step: &Step<'_>| matches!(step.action, Action::Add(amount) if amount.abs() > 1);
        // The relaxation takes linear time, so a hard read does not hide a later one that is out of bounds.
        let relaxation = steps.iter().any(is_large).then_some(true);
        let all = Vec::from_iter(steps);
        for splits_updates in relaxation.into_iter().chain([false]) {
            let problem = Problem {
                steps,
                initial: self.initial,
                options,
                splits_updates,
            };
            if let Some(found) =
                budget.refute(&all, &|kept, budget| problem.search(kept, budget))?
            {
                let anomaly = Anomaly {
                    message: self.search_message(&steps[..=found.culprit], &found.causes),
                    causes: found.causes,
                    minimal: found.minimal,
                };
                return Ok(Some((found.culprit, anomaly)));
            }
        }
        Ok(None)
    }
}

impl Counter {
    /// Returns a value for a message that compares it with sums of updates.
    fn describe(&self, value: i128) -> String {
        match self.initial {
            0 => value.to_string(),
            initial => format!("{value} ({:+} from the initial value)", value - initial),
        }
    }

    /// Explains why the search found no view for the last step.
    fn search_message(&self, steps: &[Step<'_>], causes: &[usize]) -> String {
        let read = &steps[steps.len() - 1];
        let (Action::Read(value) | Action::Add(value)) = read.action;
        let process = &read.operation.process;
        let mut low = self.initial;
        let mut high = self.initial;
        for step in steps {
            if let Action::Add(amount) = step.action {
                let is_seen = read.is_fresh && step.operation.precedes(read.operation);
                low += if is_seen { amount } else { amount.min(0) };
                high += if is_seen { amount } else { amount.max(0) };
            }
        }
        let has_read = causes.iter().any(|at| steps[*at].is_read);
        let cause = if !(low..=high).contains(&value) {
            format!("the counter was between {low} and {high} during that read")
        } else if causes.is_empty() {
            "no subset of the updates invoked by then has that sum".to_owned()
        } else if read.is_fresh && has_read {
            "no such sum includes the updates that earlier reads saw: an observed update is lost"
                .to_owned()
        } else if read.is_fresh {
            "no such sum includes the updates that had succeeded by then".to_owned()
        } else if causes.iter().any(|at| steps[*at].follows(read)) {
            "that needs an update which the process invoked only after this read".to_owned()
        } else if causes.iter().all(|at| steps[*at].session == read.session) {
            return session_message(steps, causes, value);
        } else {
            "no such sum includes the updates that its final read saw: a violation of monotonic reads".to_owned()
        };
        let value = self.describe(value);
        if read.is_final {
            format!("the final read of process {process} returned {value}, but {cause}")
        } else {
            format!("process {process} read {value}, but {cause}")
        }
    }

    fn check_possible(&self, read: &Step<'_>, value: i128) -> Result<(), Anomaly> {
        let sum = value - self.initial;
        if self.possible.contains(sum) {
            return Ok(());
        }
        let cause = match self.possible.bounds() {
            (_, high) if sum > high => format!("the updates invoked by then add at most {high}"),
            (low, _) if sum < low => format!("the updates invoked by then cannot go below {low}"),
            _ => "no subset of the updates invoked by then has that sum".to_owned(),
        };
        let process = &read.operation.process;
        let message = format!(
            "process {process} read {}, but {cause}",
            self.describe(value)
        );
        Err(Anomaly::new(message, []))
    }

    /// Checks that a final read includes every successful update.
    fn check_complete(&self, steps: &[Step<'_>], value: i128) -> Result<(), Anomaly> {
        if self
            .unknown
            .contains(value - self.initial - self.acknowledged)
        {
            return Ok(());
        }
        let process = &steps[steps.len() - 1].operation.process;
        let mut message = format!(
            "the final read of process {process} returned {}, but the successful updates sum to {}",
            self.describe(value),
            self.acknowledged
        );
        if self.unknown.bounds() != (0, 0) {
            message += ", and those with an unknown outcome cannot explain the difference";
        }
        let is_acknowledged = |at: &usize| steps[*at].operation.outcome == Outcome::Ok;
        let acknowledged = || (0..steps.len()).filter(is_acknowledged);
        Err(match self.fewest_updates(steps, acknowledged(), value) {
            Some(causes) => Anomaly::new(message, causes),
            // The value lies in a gap between the possible sums.
            None => Anomaly {
                minimal: false,
                ..Anomaly::new(message, acknowledged().filter(|at| !steps[*at].is_read))
            },
        })
    }

    fn check_agreement(&mut self, steps: &[Step<'_>], value: i128) -> Result<(), Anomaly> {
        let index = steps.len() - 1;
        let (first, expected) = *self.final_read.get_or_insert((index, value));
        if value == expected {
            return Ok(());
        }
        let [one, other] = [first, index].map(|at| &steps[at].operation.process);
        let message = format!(
            "the final reads disagree: process {one} read {expected}, and process {other} read {value}"
        );
        Err(Anomaly::new(message, [first]))
    }

    /// Returns a smallest set of the `visible` updates that a read of `value` cannot have seen, if the bounds of the
    /// possible sums show one.
    fn fewest_updates(
        &self,
        steps: &[Step<'_>],
        visible: impl Iterator<Item = usize>,
        value: i128,
    ) -> Option<Vec<usize>> {
        let updates = visible.filter_map(|at| match steps[at].action {
            Action::Add(amount) => Some((at, amount)),
            Action::Read(_) => None,
        });
        let mut updates = Vec::from_iter(updates);
        let (low, high) = self.possible.bounds();
        let sum = value - self.initial;
        for (sign, mut slack) in [(1, sum - low), (-1, high - sum)] {
            updates = sorted_by_key(updates, |(_, amount)| Reverse(sign * amount));
            let last = updates.iter().position(|(_, amount)| {
                slack -= sign * amount;
                slack < 0
            });
            if let Some(last) = last {
                return Some(updates[..=last].iter().map(|(at, _)| *at).collect());
            }
        }
        None
    }

    /// Checks the session guarantees for the last step, a read of `value`: the updates so far must explain every value
    /// that its session read.
    fn check_session(
        &mut self,
        steps: &[Step<'_>],
        value: i128,
        options: Eventual,
    ) -> Result<(), Anomaly> {
        let index = steps.len() - 1;
        let Some(id) = steps[index].session else {
            return Ok(());
        };
        let (low, high) = self.possible.bounds();
        let is_impossible = |seen: SeenBounds| seen.up > high || seen.down > -low;
        let session = self.sessions.entry(id).or_default();
        let seen = session.seen.after(Action::Read(value), self.initial);
        if !is_impossible(seen) {
            if options.monotonic_reads {
                session.seen = seen;
                session.steps.push(index);
            }
            return Ok(());
        }
        let earlier = std::mem::take(&mut session.steps);
        let own = self.fewest_updates(steps, earlier.iter().copied(), value);
        let (causes, minimal) = own.map(|own| (own, true)).unwrap_or_else(|| {
            minimize(&earlier, |causes| {
                let actions = causes.iter().chain([&index]).map(|at| steps[*at].action);
                let after = |seen: SeenBounds, action| seen.after(action, self.initial);
                is_impossible(actions.fold(SeenBounds::default(), after))
            })
        });
        Err(Anomaly {
            message: session_message(steps, &causes, value),
            causes,
            minimal,
        })
    }
}

/// Returns a short subsequence that still `fails`, and whether it is minimal. Adding a step never repairs a failure.
fn minimize(steps: &[usize], fails: impl Fn(&[usize]) -> bool) -> (Vec<usize>, bool) {
    let starts = Vec::from_iter(1..steps.len());
    let start = starts.partition_point(|start| fails(&steps[*start..]));
    let mut kept = steps[start..].to_vec();
    if kept.len() > MAX_MINIMIZED {
        return (kept, false);
    }
    for at in (0..kept.len()).rev() {
        let step = kept.remove(at);
        if !fails(&kept) {
            kept.insert(at, step);
        }
    }
    (kept, true)
}

fn session_message(steps: &[Step<'_>], causes: &[usize], value: i128) -> String {
    let (mut added, mut last_read) = (None, None);
    for at in causes {
        match steps[*at].action {
            Action::Add(amount) => *added.get_or_insert(0) += amount,
            Action::Read(value) => last_read = Some(value),
        }
    }
    let (guarantee, before) = match (last_read, added) {
        (None, added) => ("read-your-writes", format!("adding {}", added.unwrap_or(0))),
        (Some(read), None) => ("monotonic reads", format!("reading {read}")),
        (Some(read), Some(added)) => (
            "read-your-writes with monotonic reads",
            format!("reading {read} and adding {added}"),
        ),
    };
    let process = &steps[steps.len() - 1].operation.process;
    format!(
        "process {process} read {value} after {before}, which no other updates explain: a violation of {guarantee}"
    )
}
