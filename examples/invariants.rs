//! Asks three questions of the built-in models. Each answer is a counterexample, so the check fails.
//!
//! `cargo run --release -p concord-examples --example invariants -- check counter/search`

use std::process::ExitCode;

use concord::advanced::Named;
use concord::models::invariants::{self, Event};

fn models() -> impl Iterator<Item = Named> {
    // Is a counter's value monotonic at one node if nobody decrements?
    let counter = invariants::counter()
        .without(Event::Decrement)
        .always("monotonic", |view| {
            view.before_and_after().all(|(before, after)| {
                let mut values = before.values.iter();
                values.all(|(key, value)| after.values[key] >= *value)
            })
        });

    // Can a message wait at a causal node?
    let causal = invariants::causal().always("nothing_waits", |view| {
        view.running().all(|node| node.waiting.is_empty())
    });

    // Can two catalog engines name different owners of one key?
    let catalog = invariants::catalog().always("one_owner", |view| {
        let owners = Vec::from_iter(view.running().filter_map(|node| node.owner(b"a")));
        owners.iter().all(|owner| *owner == owners[0])
    });

    [counter.models(), causal.models(), catalog.models()]
        .into_iter()
        .flatten()
}

fn main() -> ExitCode {
    concord::command(models())
}

#[test]
fn each_search_answers_its_question_with_a_counterexample() {
    let arguments = [
        "invariants",
        "check",
        "*/search",
        "--fail-fast",
        "--property",
    ];
    for (property, steps) in [("monotonic", 3), ("nothing_waits", 13), ("one_owner", 6)] {
        let mut output = anstream::StripStream::new(Vec::new());
        let mut console = concord::cli::Console {
            input: &mut std::io::empty(),
            output: &mut output,
            errors: &mut std::io::sink(),
            width: None,
            interrupt: Default::default(),
            owns_process: false,
        };
        let arguments = arguments.into_iter().chain([property]).map(Into::into);
        let code = concord::cli::command_with(models(), arguments, &mut console);
        let output = String::from_utf8(output.into_inner()).expect("it is text");
        assert_eq!(code, 1, "{output}");
        let verdict = format!("{property} is violated in {steps} steps");
        assert!(output.contains(&verdict), "{output}");
    }
}
