//! Counterexamples and manual walks: the cause, the replicas' views, a sequence diagram and the list of steps.

use concord_search::counterexample::abbreviations::Abbreviations;
use concord_search::counterexample::explanation::{Explanation, Saved};
use concord_search::counterexample::format::{Counterexample, Step, run_name};
use concord_search::counterexample::sequence::Sequence;
use concord_search::counterexample::walk::Walk;
use concord_search::readable::{escape, lines};
use maud::{Html, html};

use super::views;
use crate::text::counted;

pub(super) fn title(found: &Counterexample) -> String {
    let name = run_name(&found.model, &found.variant);
    format!("{name} violates {}", found.property)
}

/// Renders a counterexample without its title. On a served page, a manual walk can start from any of its steps.
pub(super) fn counterexample(
    found: &Counterexample,
    explanation: Option<&Explanation>,
    is_served: bool,
) -> Html {
    html! {
        @if let Some(explanation) = explanation {
            (cause(found, explanation))
            (path(&found.steps, explanation, Some(found), is_served))
        } @else {
            ol { @for step in &found.steps { li { (step.text) } } }
        }
    }
}

/// Renders the values that violate the property, followed by the property's statement.
fn cause(found: &Counterexample, explanation: &Explanation) -> Html {
    html! {
        div .violation {
            @if !explanation.cause.is_empty() { p .cause { (explanation.cause) } }
            p {
                b { "✗ " (found.property) }
                @if let Some(id) = explanation.id.as_ref().filter(|id| **id != found.property) { " (" (id) ")" }
                @if !explanation.statement.is_empty() { ": " (explanation.statement) }
            }
        }
    }
}

fn path(
    steps: &[Step],
    explanation: &Explanation,
    found: Option<&Counterexample>,
    is_served: bool,
) -> Html {
    let sequence = found.map_or(Sequence::new(steps, explanation), |found| {
        Sequence::of(found, explanation)
    });
    let abbreviations = Abbreviations::of(steps, Some(explanation));
    let abbreviated = abbreviations.apply_to(explanation);
    let changes = abbreviated.changes();
    let action = |step: &Step| is_served.then(|| step.action.to_string());
    let conclusion = abbreviated.conclusion.join("\n");
    let conclusion = html! { @if !conclusion.is_empty() { pre .conclusion { (conclusion) } } };
    // Without a cause, only the conclusion says what is wrong, so it comes first.
    let has_cause = !explanation.cause.is_empty();
    html! {
        @if !has_cause { (conclusion) }
        div .panel {
            p .controls {
                button type="button" data-go="-1" aria-label="Previous step" title="Previous step (←)" { "◀" }
                button type="button" data-go="1" aria-label="Next step" title="Next step (→)" { "▶" }
                span role="status" { "Initial state" }
                @if let Some(found) = found.filter(|found| is_served && !found.is_simulated()) {
                    button type="button" data-walk data-variant=(found.variant) data-init=(found.init) {
                        "Continue manually from here"
                    }
                }
            }
            // The script replaces this table with the effects of the selected step.
            div .selected { (views::table(&explanation.views, steps.len())) }
        }
        @if !explanation.script.is_empty() {
            details {
                summary { "The steps before the search" }
                ul { @for step in &explanation.script { li { (step.text) (inner_steps(&step.inner)) } } }
            }
        }
        // `to_svg` escapes the model's texts.
        figure .drawing tabindex="0" aria-label="Sequence diagram" { (Html::from_already_escaped(sequence.embedded().to_svg())) }
        details .steps {
            summary { "Steps and states as text" }
            div data-step="0" {
                button type="button" { "Initial state" }
                pre { (lines(&explanation.start).join("\n")) }
                (views::table(&explanation.views, 0))
            }
            ol {
                @for (at, (step, changes)) in steps.iter().zip(&changes).enumerate() {
                    @let starts_cycle = found.and_then(|found| found.cycle_start) == Some(at);
                    li data-step=(at + 1) data-action=[action(step).as_deref().map(escape::json)] {
                        @let text = abbreviations.apply(&step.text);
                        button type="button" title=[(text != step.text).then_some(&step.text)] { (text) }
                        @if let Some(explained) = explanation.steps.get(at) { (explained.time_suffix()) }
                        @if starts_cycle { " " span .bad { "↻ the cycle starts here" } }
                        @if let Some(end) = end(found, at, steps.len()) { " " span .bad { (end) } }
                        @if let Some(explained) = explanation.steps.get(at) { (inner_steps(&explained.inner)) }
                        (views::table(&explanation.views, at + 1))
                        ul .changes {
                            @for change in changes { li { (change) } }
                            @if changes.is_empty() && explanation.views.get(at) == explanation.views.get(at + 1) { li .quiet { "no visible change" } }
                        }
                    }
                }
            }
            @if let Some(last) = explanation.states().last().filter(|_| !steps.is_empty()) {
                details { summary { "Final state" } pre { (lines(last).join("\n")) } }
            }
        }
        @if has_cause { (conclusion) }
    }
}

/// Renders the steps within a step, folded.
fn inner_steps(inner: &[String]) -> Html {
    html! {
        @if !inner.is_empty() {
            details {
                summary { (counted(inner.len(), "step")) }
                ul { @for text in inner { li { (text) } } }
            }
        }
    }
}

/// Returns the note on the step at index `at` if it is the last of a counterexample.
fn end(found: Option<&Counterexample>, at: usize, steps: usize) -> Option<String> {
    let found = found.filter(|_| at + 1 == steps)?;
    let property = &found.property;
    Some(match (found.kind.is_liveness(), found.cycle_start) {
        (false, _) => format!("✗ violates {property}"),
        (true, Some(start)) => format!(
            "✗ repeats forever from step {}: violates {property}",
            start + 1
        ),
        (true, None) if found.is_suspected_livelock() => {
            format!("✗ suspected livelock: violates {property}")
        }
        (true, None) => format!("✗ terminal state: violates {property}"),
    })
}

/// Renders a manual walk, with the actions that are enabled after its `selected` steps. `saved` is the walk as a file,
/// and `beginning` the index of its initial state. Its first `scripted` steps cannot be undone.
pub(crate) fn walk(
    variants: &[&str],
    beginning: usize,
    scripted: usize,
    walk: &Walk,
    selected: &Walk,
    saved: &Saved,
) -> Html {
    let step = selected.steps.len();
    let found = &saved.counterexample;
    let violation = saved
        .explanation
        .as_ref()
        .filter(|_| !found.property.is_empty());
    let name = match violation {
        Some(_) => found.file_name(),
        None => found.file_name().replace("-.json", "-walk.json"),
    };
    html! {
        div data-variant=(found.variant) data-beginning=(beginning) data-beginnings=(walk.beginnings.len()) {
            h2 { "Manual walk" }
            p .toolbar {
                label {
                    "Variant "
                    select #variant {
                        @for name in variants { option selected[*name == found.variant] { (name) } }
                    }
                }
                @if walk.beginnings.len() > 1 {
                    label {
                        "Initial state "
                        input #beginning type="number" min="1" max=(walk.beginnings.len()) value=(beginning + 1);
                    }
                }
                button type="button" data-back disabled[walk.steps.len() <= scripted] { "Undo last step" }
                button type="button" data-save=[serde_json::to_string_pretty(saved).ok().as_deref().map(escape::json)] data-name=(name) {
                    "Save as file"
                }
            }
            @if let Some(explanation) = violation {
                (cause(found, explanation))
                @if found.steps.len() < walk.steps.len() {
                    @let steps = counted(found.steps.len(), "step");
                    p { "The violation occurs after " (steps) ". The saved file ends there." }
                }
                @if let Some(start) = found.cycle_start {
                    p { "The steps from " (start + 1) " on can repeat forever." }
                }
            }
            (path(&walk.steps, &walk.explanation, None, true))
            div .choices data-after=(step) {
                @if !selected.violated.is_empty() { p .bad { "✗ this state violates " (selected.violated.join(", ")) } }
                h3 {
                    (counted(selected.enabled.len(), "enabled action"))
                    @if step < walk.steps.len() { span .quiet { " (one of them replaces the steps from " (step + 1) " on)" } }
                }
                ul .enabled {
                    @for enabled in &selected.enabled {
                        li { button type="button" data-take=(escape::json(&enabled.action.to_string())) { (enabled.text) } }
                    }
                }
            }
        }
    }
}
