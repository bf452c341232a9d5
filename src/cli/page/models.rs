//! Renders the HTML page's navigation, and its sections for each model and counterexample.

use concord_checker::engine::{Judgement, PropertyVerdict, Run, Strategy};
use concord_checker::registry::{Origin, Property, Status, Variant};
use concord_search::counterexample::format::Counterexample;
use concord_search::model::Verdict;
use maud::{Html, html};

use super::overview::overview;
use super::paths::{counterexample, title};
use super::{Mode, ModelView, caveats, has_passed, shortest};
use crate::check::verdict;
use crate::text::{bounds, counted, grouped};

pub(super) fn models(program: &str, models: &[ModelView<'_>], mode: Mode<'_>) -> Html {
    html! {
        nav aria-label="Models" {
            h1 { (program) }
            p .toolbar {
                a href="#overview" { "Overview" }
                @if mode.is_served { a href="#by-hand" { "Manual walk" } }
            }
            label { "Filter " input #filter type="search" autocomplete="off"; }
            ul { @for model in models { (model_links(model)) } }
        }
        main {
            (overview(models, mode))
            @for model in models {
                (model_section(model))
                @for run in &model.runs {
                    @for found in &run.counterexamples {
                        section .view id=(id_of(found)) {
                            h2 { (title(found)) }
                            (model.defect(run))
                            (counterexample(found, run.explanations.get(&found.property), mode.can_walk(model, models)))
                        }
                    }
                }
            }
        }
    }
}

/// Returns the selected variants of a model, grouped by origin, with the title of each group.
fn groups<'a>(model: &'a ModelView<'_>) -> Vec<(&'static str, Vec<&'a Variant>)> {
    let titles = [
        "Open upstream defects",
        "Fixed upstream defects",
        "Upstream defects",
        "Seeded bugs",
    ];
    let mut groups = titles.map(|title| (title, Vec::new()));
    for variant in model.selected.subject.faults() {
        let group = match (variant.origin, variant.status) {
            (Origin::Upstream, Some(Status::Present)) => 0,
            (Origin::Upstream, Some(Status::Fixed)) => 1,
            (Origin::Upstream, None) => 2,
            (Origin::Mutant, _) => 3,
        };
        if model.selected.variants.contains(&Some(variant.name)) {
            groups[group].1.push(variant);
        }
    }
    Vec::from_iter(groups.into_iter().filter(|group| !group.1.is_empty()))
}

/// Renders a model's navigation tree: groups, their variants, and each variant's counterexamples.
fn model_links(model: &ModelView<'_>) -> Html {
    let name = model.selected.subject.name();
    let properties = |run: &Run| {
        html! {
            @for found in &run.counterexamples {
                li { a href={ "#" (id_of(found)) } { (found.property) } }
            }
        }
    };
    html! {
        li {
            a href={ "#" (id(name)) } { (name) } " " (summary(model))
            ul {
                @if let Some(run) = model.correct().filter(|run| shortest(run).is_some()) {
                    li .group { span { "Violations" } ul { (properties(run)) } }
                }
                @for (title, variants) in groups(model) {
                    li .group {
                        span { (title) " (" (variants.len()) ")" }
                        ul {
                            @for variant in variants {
                                @let run = model.run(variant.name);
                                li {
                                    @if let Some(run) = run && let Some(found) = shortest(run) {
                                        a href={ "#" (id_of(found)) } title=(variant.statement) { (variant.name) }
                                        ul { (properties(run)) }
                                    } @else {
                                        span .quiet { (variant.name) }
                                    }
                                    @if let Some(run) = run.filter(|run| !has_passed(run)) { " " (mark(run)) }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// Encodes a name as an element id that needs no escaping in a URL.
pub(super) fn id(name: &str) -> String {
    let plain = |char: char| match char {
        char if char.is_ascii_alphanumeric() || "-_.".contains(char) => char.to_string(),
        char => format!("~{:x}", u32::from(char)),
    };
    name.chars().map(plain).collect()
}

pub(super) fn id_of(found: &Counterexample) -> String {
    id(&format!(
        "{}@{}/{}",
        found.model, found.variant, found.property
    ))
}

/// Renders the model's worst verdict, or a check mark once all its checks have passed.
pub(super) fn summary(model: &ModelView<'_>) -> Html {
    html! {
        @if let Some(run) = model.worst() { (mark(run)) }
        @else if model.runs.len() == model.selected.variants.len() { span .good { "✓" } }
    }
}

/// Renders the verdict of a run with a symbol, so that it does not rely on colour.
pub(super) fn mark(run: &Run) -> Html {
    let word = verdict(run).0.to_lowercase();
    match run.judgement() {
        Judgement::Pass => html! { span .good { "✓ " (word) } },
        Judgement::Inconclusive => html! { span .open { "? " (word) } },
        Judgement::Fail => html! { span .bad { "✗ " (word) } },
    }
}

fn model_section(model: &ModelView<'_>) -> Html {
    let subject = &model.selected.subject;
    let groups = groups(model);
    html! {
        section .view id=(id(subject.name())) {
            h2 { (subject.name()) }
            (model.caveat())
            @if let Some(run) = model.correct() {
                p {
                    (mark(run))
                    @if run.states > 0 {
                        ": " (counted(run.states, "state")) ", "
                        (grouped(run.transitions)) " transitions, depth " (run.depth)
                    }
                }
                (caveats(run))
                h3 { "Bounds" }
                p { (bounds(&run.bounds, "", usize::MAX)) }
            }
            (property_table(model))
            @if !groups.is_empty() {
                h3 { "Variants" }
                p { "Each variant is the model with a defect that its properties must catch." }
                div .wide { table {
                    thead { tr { th { "name" } th { "defect" } th { "verdict" } th { "violates" } } }
                    @for (title, variants) in groups {
                        tbody {
                            tr { th .group colspan="4" scope="rowgroup" { (title) } }
                            @for variant in variants { (variant_row(variant, model.run(variant.name))) }
                        }
                    }
                } }
            }
            @if let Some(run) = model.correct() { (coverage(run)) }
        }
    }
}

pub(super) fn property_table(model: &ModelView<'_>) -> Html {
    html! {
        h3 { "Properties" }
        div .wide { table {
            thead { tr { th { "name" } th { "verdict" } th { "statement" } th { "kind" } th { "catches" } } }
            tbody { @for property in model.selected.subject.properties() { (property_row(model, property)) } }
        } }
    }
}

fn property_row(model: &ModelView<'_>, property: &Property) -> Html {
    let correct = model.correct();
    let of = |run: &'_ Run| -> Option<PropertyVerdict> {
        let mut properties = run.properties.iter();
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
            td {
                @if let Some((run, found)) = correct.zip(found) {
                    (verdict_mark(run, found.verdict))
                    @if found.verdict == Verdict::Violated { (link(run, property.name, &run.variant)) }
                } @else if correct.is_some() { span .quiet { "only in variants" } }
            }
            td .statement { (property.statement) }
            td { @if let Some(found) = kind { (found.kind.name()) } }
            td { @for run in catches { (link(run, property.name, &run.variant)) } }
        }
    }
}

/// Renders the verdict on one property of a run.
pub(super) fn verdict_mark(run: &Run, verdict: Verdict) -> Html {
    let (class, text) = match verdict {
        Verdict::Holds if run.is_sampled() => ("good", "✓ sampled"),
        Verdict::Holds if run.strategy == Strategy::Pairs => ("good", "✓ verified"),
        Verdict::Holds => ("good", "✓ holds"),
        Verdict::Reached => ("good", "✓ reached"),
        Verdict::Violated => ("bad", "✗ violated"),
        Verdict::Unreached => ("bad", "✗ never reached"),
        Verdict::Unknown if run.strategy == Strategy::Simulation && has_passed(run) => {
            ("good", "✓ sampled")
        }
        Verdict::Unknown => ("open", "? inconclusive"),
    };
    html! { span class=(class) { (text) } }
}

/// Renders `text` as a link to the run's counterexample for `property`, if there is one.
fn link(run: &Run, property: &str, text: &str) -> Html {
    let mut found = run.counterexamples.iter();
    let found = found.find(|found| found.property == property);
    html! {
        div {
            @if let Some(found) = found {
                a href={ "#" (id_of(found)) } { (text) } " " span .quiet { (counted(found.steps.len(), "step")) }
            } @else { (text) }
        }
    }
}

/// Renders the number of transitions of each action kind.
fn coverage(run: &Run) -> Html {
    let actions = &run.actions;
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

fn variant_row(variant: &Variant, run: Option<&Run>) -> Html {
    html! {
        tr {
            th scope="row" {
                (variant.name)
                @if !variant.ids.is_empty() { br; span .quiet { (variant.ids.join(", ")) } }
            }
            td .statement { (variant.statement) }
            @if let Some(run) = run {
                td { (mark(run)) }
                td { @for property in variant.violates { (link(run, property, property)) } }
            } @else { td .quiet colspan="2" { "no verdict" } }
        }
    }
}
