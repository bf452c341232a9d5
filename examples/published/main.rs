//! Models for traces that other projects publish, and a command that validates those traces in their original format.

mod ewd998;
mod river;
#[cfg(test)]
mod tests;
mod two_phase;

use concord::stateright::Model;

/// A model that allows every step. A log conforms to it if the log can be parsed and its lines can be ordered.
struct Anything;

impl Model for Anything {
    type State = ();
    type Action = &'static str;

    fn init_states(&self) -> Vec<()> {
        vec![()]
    }

    fn actions(&self, (): &(), actions: &mut Vec<&'static str>) {
        actions.push("step");
    }

    fn next_state(&self, (): &(), _: &'static str) -> Option<()> {
        Some(())
    }
}

fn main() -> std::process::ExitCode {
    concord::command([
        concord::model("anything", Anything),
        concord::model("ewd998", ewd998::Ring),
        concord::model("river", river::River),
        concord::model("two_phase", two_phase::check()),
    ])
}
