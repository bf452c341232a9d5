//! Models: what they claim, what happened in them, and their faults.

use concord_checker::checker::{CORRECT, Counterexample, Judgement, PropertyVerdict, Verdict};
use concord_checker::registry::{Property, Variant};
use maud::{Markup, html};

use super::paths::counterexample;
use super::{ModelView, Run};
use crate::check::verdict;
use crate::text::{bounds, counted, grouped, origin};

/// Links to all models and counterexamples, and each of them as a part of its own.
/// `first` is the variant that somebody wants to see: its shortest counterexample is shown at once.
pub(super) fn models(
    program: &str,
    shown: &[ModelView<'_>],
    is_served: bool,
    first: Option<&str>,
) -> Markup {
    let runs = shown.iter().flat_map(|model| &model.runs);
    let runs = runs.filter(|run| run.variant.is_some() && run.variant == first);
    let found = runs.flat_map(|run| &run.outcome.counterexamples);
    let first = found.min_by_key(|found| found.steps.len()).map(id_of);
    html! {
        nav aria-label="Models" {
            h1 { (program) }
            @if is_served { a href="#by-hand" { "Step by hand" } }
            label { "Filter " input #filter type="search" autocomplete="off"; }
            ul {
                @for model in shown {
                    li {
                        a href={ "#" (id(model.selected.subject.name())) } { (model.selected.subject.name()) }
                        " " (summary(model))
                        ul {
                            @for run in &model.runs {
                                @for found in &run.outcome.counterexamples {
                                    li {
                                        a href={ "#" (id_of(found)) } {
                                            (name(run)) " " span .quiet { (found.property) }
                                        }
                                    }
                                }
                            }
                        }
                    }
                }
            }
        }
        main data-first=[first] {
            @for model in shown {
                (of_model(model))
                @for run in &model.runs {
                    @for found in &run.outcome.counterexamples {
                        section .view id=(id_of(found)) {
                            (counterexample(found, run.explanations.get(&found.property), is_served))
                        }
                    }
                }
            }
        }
    }
}

fn name(run: &Run) -> &str {
    run.variant.unwrap_or(CORRECT)
}

/// A name as part of an address: letters, digits and signs that need no escape.
fn id(name: &str) -> String {
    let plain = |char: char| match char {
        char if char.is_ascii_alphanumeric() || "-_.".contains(char) => char.to_string(),
        char => format!("~{:x}", u32::from(char)),
    };
    name.chars().map(plain).collect()
}

fn id_of(found: &Counterexample) -> String {
    id(&format!(
        "{}@{}/{}",
        found.model, found.variant, found.property
    ))
}

fn summary(model: &ModelView<'_>) -> Markup {
    let is_bad = |run: &&Run| run.outcome.run.judgement() != Judgement::Pass;
    match model.runs.iter().find(is_bad) {
        Some(run) => mark(verdict(&run.outcome.run).0),
        None => html! { span .good { "✓" } },
    }
}

/// A verdict that can be told without its colour.
fn mark(word: &str) -> Markup {
    match word {
        "holds" | "caught" => html! { span .good { "✓ " (word) } },
        "inconclusive" => html! { span .open { "? " (word) } },
        _ => html! { span .bad { "✗ " (word.to_lowercase()) } },
    }
}

fn of_model(model: &ModelView<'_>) -> Markup {
    let subject = &model.selected.subject;
    let correct = model.runs.iter().find(|run| run.variant.is_none());
    html! {
        section .view id=(id(subject.name())) {
            h2 { (subject.name()) }
            @if let Some(run) = correct {
                @let found = &run.outcome.run;
                p {
                    (mark(verdict(found).0)) " in " (counted(found.states, "state")) ", "
                    (grouped(found.transitions)) " transitions and " (counted(found.depth, "step")) " to the farthest"
                }
                h3 { "Bounds" }
                p { (bounds(&found.bounds, "", usize::MAX)) }
            }
            h3 { "Properties" }
            table {
                thead { tr { th { "name" } th { "claim" } th { "kind" } th { "verdict" } th { "catches" } } }
                tbody { @for property in subject.properties() { (of_property(model, correct, property)) } }
            }
            @if let Some(run) = correct { (coverage(run)) }
            @if !subject.faults().is_empty() {
                h3 { "Faults" }
                p { "Variants of the model, each with one fault that its properties must catch." }
                table {
                    thead { tr { th { "name" } th { "fault" } th { "origin" } th { "verdict" } th { "violates" } } }
                    tbody {
                        @for fault in subject.faults() {
                            @let run = model.runs.iter().find(|run| run.variant == Some(fault.name));
                            @if let Some(run) = run { (of_fault(fault, run)) }
                        }
                    }
                }
            }
        }
    }
}

fn of_property(model: &ModelView<'_>, correct: Option<&Run>, property: &Property) -> Markup {
    let of = |run: &'_ Run| -> Option<PropertyVerdict> {
        let mut properties = run.outcome.run.properties.iter();
        properties
            .find(|found| found.name == property.name)
            .cloned()
    };
    let found = correct.and_then(of);
    let kind = found.clone().or_else(|| model.runs.iter().find_map(of));
    let catches = model
        .runs
        .iter()
        .filter(|run| of(run).is_some_and(|found| found.expected == Some(Verdict::Violated)));
    html! {
        tr {
            th scope="row" {
                (property.name)
                @if let Some(id) = property.id.filter(|id| *id != property.name) { br; span .quiet { (id) } }
            }
            td { (property.statement) }
            td { @if let Some(found) = kind { (found.kind.name()) } }
            td { @if let Some(found) = found { (of_verdict(correct, &found)) } @else { "only in variants" } }
            td {
                @for run in catches { (link(run, property.name)) " " }
            }
        }
    }
}

fn of_verdict(run: Option<&Run>, found: &PropertyVerdict) -> Markup {
    let (class, sign, word) = match found.verdict {
        Verdict::Holds => ("good", "✓", "holds"),
        Verdict::Reached => ("good", "✓", "reached"),
        Verdict::Violated => ("bad", "✗", "violated"),
        Verdict::Unreached => ("bad", "✗", "never reached"),
        Verdict::Unknown => ("open", "?", "not settled"),
    };
    html! {
        span class=(class) { (sign) " " (word) }
        @if let Some(run) = run.filter(|_| found.verdict == Verdict::Violated) {
            " " (link(run, &found.name))
        }
    }
}

/// A link to the counterexample that a run has for a property.
fn link(run: &Run, property: &str) -> Markup {
    let mut found = run.outcome.counterexamples.iter();
    let found = found.find(|found| found.property == property);
    html! {
        @if let Some(found) = found {
            a href={ "#" (id_of(found)) } { (name(run)) " in " (counted(found.steps.len(), "step")) }
        } @else { (name(run)) }
    }
}

/// How often each kind of action happened.
fn coverage(run: &Run) -> Markup {
    let actions = &run.outcome.run.actions;
    let max = actions.values().copied().max().unwrap_or(0).max(1);
    html! {
        @if !actions.is_empty() {
            h3 { "Actions" }
            table {
                thead { tr { th { "kind" } th { "transitions" } th { "share" } } }
                tbody {
                    @for (kind, number) in actions {
                        tr {
                            th scope="row" { (kind) }
                            td .number { @if *number == 0 { span .bad { "✗ never" } } @else { (grouped(*number)) } }
                            td { meter min="0" max=(max) value=(number) { (number) } }
                        }
                    }
                }
            }
        }
    }
}

fn of_fault(fault: &Variant, run: &Run) -> Markup {
    html! {
        tr {
            th scope="row" { (fault.name) }
            td { (fault.statement) }
            td { (origin(fault)) @if !fault.ids.is_empty() { br; span .quiet { (fault.ids.join(", ")) } } }
            td { (mark(verdict(&run.outcome.run).0)) }
            td { @for property in fault.violates { (of_violation(run, property)) " " } }
        }
    }
}

fn of_violation(run: &Run, property: &str) -> Markup {
    let mut found = run.outcome.counterexamples.iter();
    let found = found.find(|found| found.property == property);
    html! {
        @if let Some(found) = found {
            a href={ "#" (id_of(found)) } { (property) " in " (counted(found.steps.len(), "step")) }
        } @else { (property) }
    }
}
