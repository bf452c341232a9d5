//! Renders the HTML page's overview: the verdicts on all models and the first counterexample.

use concord_checker::engine::{Judgement, Run, Strategy};
use concord_search::counterexample::format::Counterexample;
use concord_search::model::Verdict;
use maud::{Html, html};

use super::models::{id, id_of, mark, property_table, summary, verdict_mark};
use super::paths::{counterexample, title};
use super::{Mode, ModelView, caveats, has_passed, shortest};
use crate::text::{counted, states};

pub(super) fn overview(models: &[ModelView<'_>], mode: Mode<'_>) -> Html {
    let mut sorted = Vec::from_iter(models);
    sorted.sort_by_key(|model| model.worst().is_none());
    html! {
        section #overview .view {
            h2 { "Overview" }
            (headline(models, mode))
            div .verdicts {
                table {
                    thead { tr { th { "model" } th { "verdict" } th .number { "states" } th { "variants caught" } } }
                    tbody { @for model in sorted { (model_row(model, mode)) } }
                }
            }
            @if let [model] = models && let Some(run) = model.correct() {
                ul .chips aria-label="Properties" {
                    @for property in &run.properties {
                        li { (property.name) " " (verdict_mark(run, property.verdict)) }
                    }
                    @if let Some(why) = &run.error { li { "validity (" (why) ") " (verdict_mark(run, Verdict::Violated)) } }
                }
            }
            @if let Some((model, run, found)) = first_counterexample(models, mode) {
                h3 { "First counterexample: " a href={ "#" (id_of(found)) } { (title(found)) } }
                (model.defect(run))
                (counterexample(found, run.explanations.get(&found.property), mode.can_walk(model, models)))
            } @else {
                p { @if mode.is_running { "No counterexample so far." } @else { "No counterexample was found." } }
                @if mode.is_served { p { a href="#by-hand" { "Step through the model manually" } } }
                @if let [model] = models { (property_table(model)) }
            }
        }
    }
}

fn headline(models: &[ModelView<'_>], mode: Mode<'_>) -> Html {
    let total: usize = models
        .iter()
        .map(|model| model.selected.variants.len())
        .sum();
    let runs = Vec::from_iter(models.iter().flat_map(|model| &model.runs));
    let count = |judgement| {
        let judgements = runs.iter().map(|run| run.judgement());
        judgements.filter(|it| *it == judgement).count()
    };
    let (passed, failed) = (count(Judgement::Pass), count(Judgement::Fail));
    let all = counted(total, "check");
    html! {
        p .headline {
            @if failed > 0 { span .bad { "✗ " (failed) " of " (all) " failed" } " " }
            @if mode.is_running {
                progress max=(total) value=(runs.len()) {}
                " " (runs.len()) " of " (all) " finished " span #progress .quiet {}
            } @else if let [model] = models && let Some(run) = model.correct() && passed == total {
                (mark(run))
                @if run.strategy == Strategy::Simulation { ": the random walks have found no violation, which proves nothing" }
                @if total > 1 { span .quiet { " (every variant is caught)" } }
            } @else if passed == total {
                span .good { "✓ " (all) " passed" }
            } @else if passed + failed < total {
                span .open { "? " (total - passed - failed) " of " (all) " inconclusive" }
            }
        }
    }
}

fn model_row(model: &ModelView<'_>, mode: Mode<'_>) -> Html {
    let name = model.selected.subject.name();
    let variants = model.selected.variants.iter().flatten().count();
    let runs = model.runs.iter().filter(|run| !run.is_correct());
    let caught = runs.filter(|run| has_passed(run));
    html! {
        tr {
            th scope="row" { a href={ "#" (id(name)) } { (name) } }
            td {
                @if let Some(run) = model.correct() { (mark(run)) (caveats(run)) }
                @else if mode.is_running { span .quiet { "pending" } }
                @else { span .quiet { "not checked" } }
                (model.caveat())
            }
            td .number { @if let Some(run) = model.correct() { (states(run.states)) } }
            td {
                @if variants > 0 { (caught.count()) " of " (variants) } @else { span .quiet { "no variants" } }
                @if model.worst().is_some_and(|run| !run.is_correct()) { " " (summary(model)) }
            }
        }
    }
}

/// Returns the shortest counterexample of the requested variant, else of a correct model, else of the first variant.
fn first_counterexample<'a>(
    models: &'a [ModelView<'a>],
    mode: Mode<'_>,
) -> Option<(&'a ModelView<'a>, &'a Run, &'a Counterexample)> {
    let runs = models
        .iter()
        .flat_map(|model| model.runs.iter().map(move |run| (model, run)));
    let found = runs.filter_map(|(model, run)| Some((model, run, shortest(run)?)));
    found.min_by_key(|(_, run, _)| (Some(&*run.variant) != mode.variant, !run.is_correct()))
}
