//! Finds the ticks of a simulated counterexample: the repeated firings of a timer that change nothing but timers.

use std::time::Duration;

use serde_json::Value;

use super::explanation::Explanation;
use super::format::{Counterexample, Step};

/// The minimum number of ticks in a row that a report folds into one line.
pub(super) const MIN_FOLDED: usize = 3;

/// Returns whether each step is a tick. The last step is omitted, because it shows the violation.
pub(super) fn find(found: &Counterexample, explanation: &Explanation) -> Vec<bool> {
    let mut fired = Vec::new();
    let mut ticks = Vec::new();
    for (step, explained) in found.steps.iter().zip(&explanation.steps) {
        // The rest of a name often counts the firings.
        let name = step.action["name"].as_str().unwrap_or_default();
        let timer = (&step.action["node"], name.split([':', '(']).next());
        let is_timeout = step.action["kind"] == "timeout";
        let is_repeated = is_timeout && fired.contains(&timer);
        if is_timeout && !is_repeated {
            fired.push(timer);
        }
        ticks.push(is_repeated && changes_only_timers(&explained.change));
    }
    ticks.pop();
    ticks
}

fn changes_only_timers(patch: &Value) -> bool {
    patch.as_object().is_some_and(|fields| {
        let mut fields = fields.iter();
        fields.all(|(name, part)| name == "timers" || changes_only_timers(part))
    })
}

/// Returns the text that stands for a run of ticks.
pub(super) fn summary(ticks: &[Step]) -> String {
    let nanos = ticks.last().and_then(|step| step.action["time"].as_u64());
    let time = Duration::from_nanos(nanos.unwrap_or(0));
    format!(
        "{} ticks without visible output (until {time:?})",
        ticks.len()
    )
}
