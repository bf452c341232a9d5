//! The page of `concord history`: a verdict and a timeline for each history.

use concord_logs::conformance::Conformance;
use concord_logs::history::{History, Report};
use maud::{Html, html};

use super::page;
use super::timeline::timeline;

const STYLE: &str = include_str!("timeline.css");

/// The rendered part of one history. Its size is bounded, so the history itself need not be kept.
pub(crate) struct HistoryView {
    name: String,
    /// The verdict, or `None` if the history could not be checked.
    verdict: Option<Conformance>,
    content: Html,
}

impl HistoryView {
    pub(crate) fn new(history: &History, report: &Report) -> Self {
        let name = report.files.join(", ");
        let content = html! {
            h2 { (name) }
            p { (verdict(Some(report.verdict))) " " (report.model) ", " (report.consistency) span .quiet { " · " (report.counts) } }
            @if let Some(violation) = &report.violation {
                p .message {
                    @if let Some(pattern) = violation.pattern { b .pattern { (pattern) } " " }
                    (violation.message)
                }
            }
            @if let Some(convergence) = &report.convergence { p .quiet { (convergence) } }
            @for note in &report.notes {
                @if report.warnings.contains(note) { p { span .open { "warning:" } " " (note) } }
                @else { p .quiet { (note) } }
            }
            @for omission in &report.omissions { p .open[!omission.is_allowed] { (omission) } }
            (timeline(history.operations(), report.violation.as_ref()))
            h3 { "Report" }
            pre { (report) }
        };
        Self {
            name,
            verdict: Some(report.verdict),
            content,
        }
    }

    pub(crate) fn unusable(name: &str, why: &str) -> Self {
        Self {
            name: name.to_owned(),
            verdict: None,
            content: html! { h2 { (name) } p { (verdict(None)) } p .message { (why) } },
        }
    }
}

fn verdict(verdict: Option<Conformance>) -> Html {
    html! {
        @match verdict {
            Some(Conformance::Conforms) => span .good { "✓ conforms" },
            Some(Conformance::Refused) => span .bad { "✗ refused" },
            Some(Conformance::Incomplete) => span .open { "? incomplete" },
            Some(_) => span .open { "? inconclusive" },
            None => span .bad { "✗ unusable" },
        }
    }
}

/// Returns the HTML page for the checked histories, with the rejected ones first.
pub(crate) fn histories(program: &str, model: &str, views: &[HistoryView]) -> String {
    let mut views = Vec::from_iter(views.iter().enumerate());
    views.sort_by_key(|(_, view)| view.verdict != Some(Conformance::Refused));
    let content = html! {
        nav aria-label="Histories" {
            h1 { (program) }
            label { "Filter " input #filter type="search" autocomplete="off"; }
            ul {
                @for (at, view) in &views {
                    li { a href={ "#history-" (at) } { (view.name) } " " (verdict(view.verdict)) }
                }
            }
        }
        main {
            @for (at, view) in &views { section .view id={ "history-" (at) } { (view.content) } }
        }
    };
    page(program, model, STYLE, content)
}
