//! Paths: a sequence diagram, and beside it the steps with what each changed.

use concord_checker::checker::{Counterexample, Explanation, Sequence, Step, Walk};
use concord_checker::readable::{lines, visible, visible_lines};
use maud::{Markup, PreEscaped, html};
use serde_json::Value;

use crate::text::counted;

/// A counterexample. Where the page is served, steps can be taken from any of its states.
pub(super) fn counterexample(
    found: &Counterexample,
    explanation: Option<&Explanation>,
    is_served: bool,
) -> Markup {
    html! {
        h2 { (found.model) "@" (found.variant) " violates " (found.property) }
        @if let Some(explanation) = explanation {
            @if !explanation.cause.is_empty() { pre .conclusion { (visible_lines(&explanation.cause)) } }
            p .claim {
                @if let Some(id) = explanation.id.as_ref().filter(|id| **id != found.property) { b { (id) } " " }
                (explanation.statement)
            }
            @let svg = Sequence::of(found, explanation).embedded().to_svg();
            (path(&svg, &found.steps, explanation, Some(found), is_served))
        } @else {
            ol { @for step in &found.steps { li { (visible(&step.text)) } } }
        }
        @if is_served {
            p {
                button type="button" data-walk data-variant=(found.variant) { "Go on by hand from this step" }
            }
        }
    }
}

/// The diagram and the steps of a path. `svg` was made by concord, and its texts are escaped.
fn path(
    svg: &str,
    steps: &[Step],
    explanation: &Explanation,
    found: Option<&Counterexample>,
    is_served: bool,
) -> Markup {
    let changes = explanation.changes();
    let action = |step: &Step| is_served.then(|| step.action.to_string());
    let conclusion = explanation.conclusion.iter().map(|line| visible(line));
    let conclusion = Vec::from_iter(conclusion).join("\n");
    html! {
        @if !conclusion.is_empty() { pre .conclusion { (conclusion) } }
        div .path {
            @if !explanation.lanes.is_empty() { figure {
                    (PreEscaped(svg))
                    figcaption { "○ starts  ● acts  ■ writes to disk  ✗ fails  ┄ does not run" }
                } }
            div .steps {
                p .controls {
                    button type="button" data-go="-1" aria-label="Step back" { "◀" }
                    span role="status" {}
                    button type="button" data-go="1" aria-label="Step forwards" { "▶" }
                    span .quiet { " arrow keys step, too" }
                }
                details { summary { "Initial state" } pre { (lines(&explanation.start).join("\n")) } }
                ol {
                    @for (at, step) in steps.iter().enumerate() {
                        @let is_cyclic = found.and_then(|found| found.cycle_start) == Some(at);
                        li data-step=(at + 1) data-action=[action(step)] {
                            @if is_cyclic { p .bad { "and then round and round:" } }
                            button type="button" { (visible(&step.text)) }
                            @if let Some(end) = end(found, at, steps.len()) { " " span .bad { (end) } }
                            ul {
                                @for change in &changes[at] { li { (visible(change)) } }
                                @if changes[at].is_empty() { li { "nothing that is shown changes" } }
                            }
                        }
                    }
                }
                @if let Some(last) = explanation.states().last().filter(|_| !steps.is_empty()) {
                    details { summary { "State after the last step" } pre { (lines(last).join("\n")) } }
                }
            }
        }
    }
}

/// What is said of the last step.
fn end(found: Option<&Counterexample>, at: usize, steps: usize) -> Option<String> {
    let found = found.filter(|_| at + 1 == steps)?;
    let property = &found.property;
    Some(match (found.kind.is_liveness(), found.cycle_start) {
        (false, _) => format!("✗ violates {property}"),
        (true, Some(start)) => format!("✗ and again from step {}: violates {property}", start + 1),
        (true, None) => format!("✗ nothing can happen any more: violates {property}"),
    })
}

/// Steps that somebody takes by hand, and all that can be done next.
pub(crate) fn walk(variants: &[&str], variant: &str, beginning: usize, walk: &Walk) -> Markup {
    let svg = Sequence::new(&walk.steps, &walk.explanation)
        .embedded()
        .to_svg();
    let attribute = |action: &Value| action.to_string();
    html! {
        div data-variant=(variant) data-beginning=(beginning) data-beginnings=(walk.beginnings) {
            h2 { "Step by hand" }
            p {
                label {
                    "Variant "
                    select #variant {
                        @for name in variants { option selected[*name == variant] { (name) } }
                    }
                }
                @if walk.beginnings > 1 {
                    " "
                    label {
                        "Initial state "
                        input #beginning type="number" min="1" max=(walk.beginnings) value=(beginning + 1);
                    }
                }
                " " button type="button" data-back disabled[walk.steps.is_empty()] { "Take back the last step" }
            }
            @for property in &walk.violated { p .bad { "✗ this state violates " (property) } }
            h3 { (counted(walk.enabled.len(), "step")) " can be taken now" }
            ul .enabled {
                @for enabled in &walk.enabled {
                    li { button type="button" data-take=(attribute(&enabled.action)) { (enabled.text) } }
                }
            }
            (path(&svg, &walk.steps, &walk.explanation, None, true))
        }
    }
}
