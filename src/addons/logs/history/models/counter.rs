//! The sequential specification of an integer counter.

use concord_search::readable::counted;
use serde_json::Value;

use crate::history::values::{CounterCall, Function, delta, integer, result};
use crate::history::{
    CounterOutput, Effect, History, Limits, LogError, Model, Operation, Report, Sequential,
};

struct Counter {
    initial: i128,
    output: CounterOutput,
    can_rise: bool,
    can_fall: bool,
}

/// A call that adds `delta`, which is 0 for a read. If its result shows the count, `before` is the count that it found.
#[derive(PartialEq, Eq, Hash)]
struct Call {
    before: Option<i128>,
    delta: i128,
}

impl Counter {
    fn new(history: &History) -> Result<Self, LogError> {
        let updates = history.operations().iter().filter(|it| is_update(it));
        let mut deltas = updates.filter_map(|operation| delta(operation).ok());
        Ok(Counter {
            initial: history.initial_count()?,
            output: history.counter_output,
            can_rise: deltas.clone().any(|delta| delta > 0),
            can_fall: deltas.any(|delta| delta < 0),
        })
    }

    /// Returns the result of an update if it is a count, and not an acknowledgement such as `"ok"` or `true`.
    fn count<'a>(&self, update: &'a Operation) -> Option<&'a Value> {
        if update.is_result_implied || self.output == CounterOutput::Ignored {
            return None;
        }
        // A count in quotes is an error, as it is for a read. Skipping it would leave the results unchecked.
        let is_quoted = |text: &str| text.parse::<i128>().is_ok();
        result(update).filter(|value| value.is_number() || value.as_str().is_some_and(is_quoted))
    }
}

fn is_update(operation: &Operation) -> bool {
    Function::of(operation) != Some(Function::Read)
}

impl Sequential for Counter {
    type State = i128;
    type Call = Call;

    fn name(&self) -> &str {
        Model::Counter.name()
    }

    fn initial(&self) -> i128 {
        self.initial
    }

    fn call(&self, operation: &Operation) -> Result<Option<Call>, String> {
        let (before, delta) = match CounterCall::parse(operation)? {
            None => return Ok(None),
            Some(CounterCall::Read(count)) => (Some(count), 0),
            Some(CounterCall::Add(delta)) => {
                let count = self.count(operation).map(integer).transpose()?;
                if self.output == CounterOutput::Old {
                    (count, delta)
                } else {
                    (count.map(|new| new - delta), delta)
                }
            }
        };
        Ok(Some(Call { before, delta }))
    }

    fn apply(&self, state: &i128, call: &Call) -> Option<i128> {
        let is_possible = call.before.is_none_or(|before| before == *state);
        is_possible.then_some(state + call.delta)
    }

    fn effect(&self, call: &Call) -> Effect<i128> {
        match call.before {
            None => Effect::Total,
            Some(before) if call.delta == 0 => Effect::Read(before),
            Some(before) => Effect::Swap(before, before + call.delta),
        }
    }

    fn is_reachable(&self, state: &i128, goal: &Call) -> bool {
        goal.before.is_none_or(|count| {
            (count <= *state || self.can_rise) && (count >= *state || self.can_fall)
        })
    }

    fn leads_to(&self, state: &i128, update: &Call, goal: &Call) -> bool {
        // Updates without a result commute, so those that move toward the count can go first.
        goal.before.is_some_and(|count| {
            update.delta.signum() == (count - state).signum()
                && self.is_reachable(&(state + update.delta), goal)
        })
    }
}

/// Checks a history of counters, and says how the results of its updates were read if that may surprise.
pub(super) fn check(history: &History, limits: &Limits) -> Result<Report, LogError> {
    let counter = Counter::new(history)?;
    let mut report = history.linearize_with(&counter, limits)?;
    if let Some(violation) = &report.violation {
        let has_count = |it: &Operation| is_update(it) && counter.count(it).is_some();
        if counter.output == CounterOutput::New && violation.operations.iter().any(has_count) {
            let note = "the result of an update is read as the new count; if it is not, \
                        set `counter_output` to \"old\" or \"ignored\" in a mapping (--mapping)";
            report.notes.push(note.to_owned());
        }
    } else if counter.output != CounterOutput::Ignored {
        let unchecked = history.operations().iter().filter(|it| {
            let differs = |value: &Value| value.is_number() && *value != it.argument;
            it.is_result_implied && result(it).is_some_and(differs)
        });
        if let count @ 1.. = unchecked.count() {
            report.notes.push(format!(
                "the `value` in the completion of {} is not checked; if it is the count, map it to `output` (--mapping)",
                counted(count, "update")
            ));
        }
    }
    Ok(report)
}
