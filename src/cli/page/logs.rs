//! The page of `concord validate`: the verdict on each log, and the coverage of the model.

use concord_logs::conformance::{Coverage, Validated};
use maud::{Html, html};

use super::page;
use super::paths::{counterexample, title};
use crate::specification::{PARTIAL, percent};
use crate::text::grouped;

/// The maximum length of a drawn path. Longer diagrams overwhelm browsers.
const MAX_STEPS: usize = 2_000;

pub(crate) fn logs(
    program: &str,
    model: &str,
    caveat: Option<&str>,
    runs: &[Validated],
    coverage: Option<&Coverage>,
) -> String {
    let refusals = runs.iter().filter_map(|run| run.refusal.as_ref());
    let prefixes = refusals.filter_map(|refusal| Some((&refusal.place, refusal.prefix.as_ref()?)));
    let prefixes: Vec<_> = prefixes
        .filter(|(_, prefix)| prefix.counterexample.steps.len() <= MAX_STEPS)
        .enumerate()
        .collect();
    let content = html! {
        nav aria-label="Logs" {
            h1 { (program) }
            label { "Filter " input #filter type="search" autocomplete="off"; }
            ul {
                li { a href="#verdicts" { (model) } }
                @for (at, (place, _)) in &prefixes { li { a href={ "#prefix-" (at) } { "up to " (place) } } }
            }
        }
        main {
            section #verdicts .view {
                h2 { "Logs against " (model) }
                @if let Some(caveat) = caveat { p { (caveat) } }
                @if let Some(coverage) = coverage { (table(coverage)) }
                h3 { "Verdicts" }
                @for run in runs { pre { (run) } }
            }
            @for (at, (_, prefix)) in &prefixes {
                section .view id={ "prefix-" (at) } {
                    h2 { (title(&prefix.counterexample)) }
                    (counterexample(&prefix.counterexample, prefix.explanation.as_ref(), false))
                }
            }
        }
    };
    page(program, model, "", content)
}

fn table(coverage: &Coverage) -> Html {
    html! {
        h3 { "Coverage" }
        @if !coverage.complete { p .open { (PARTIAL) } }
        table {
            thead { tr { th { "measure" } th { "visited" } th { "total" } th { "share" } th { "missed" } } }
            tbody {
                @for (name, share) in coverage.rows() {
                    tr {
                        th scope="row" { (name) }
                        td .number { (grouped(share.visited as u64)) }
                        td .number { (grouped(share.all as u64)) }
                        td { meter min="0" max=(share.all) value=(share.visited) {} " " (percent(share)) }
                        td {
                            @if !share.missed.is_empty() {
                                details {
                                    summary { (grouped((share.all - share.visited) as u64)) }
                                    ul { @for missed in &share.missed { li { (missed) } } }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}
