//! The rows of a table, as aligned text and as CSV.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitStatus;

use concord_checker::engine::{Judgement, Run, Strategy};
use concord_search::readable::visible;
use serde::{Deserialize, Serialize};

use super::Job;
use super::process::Ended;
use crate::check::{Check, failures, summary, verdict};
use crate::exit;
use crate::text::grouped;

/// A number, which is only a lower bound unless the run has seen every state.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Figure {
    value: u64,
    is_exact: bool,
}

/// The part of a row that its own process knows.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Findings {
    verdict: String,
    states: Option<Figure>,
    maxima: BTreeMap<String, Figure>,
    bounds: String,
    /// Why the row is no pass, or only a sampled one.
    reason: String,
    cautions: Vec<String>,
}

impl Findings {
    pub(super) fn of(check: &Check, run: &Run) -> Self {
        let reason = match run.judgement() {
            Judgement::Pass => (run.unfinished_search.as_ref())
                .map(|bounds| format!("a search with {bounds} exceeds the default extent")),
            Judgement::Fail => failures::why(run).into_iter().next(),
            Judgement::Inconclusive => Some(failures::stop_reason(check, run)),
        };
        let first_clause = reason.as_ref().and_then(|it| it.split([';', '\n']).next());
        let figure = |value, is_exact| Figure { value, is_exact };
        let is_whole =
            run.complete && run.stop.is_none() && run.cuts.is_empty() && !run.is_sampled();
        let maxima = run.maxima.iter();
        Findings {
            verdict: verdict(run).0.to_owned(),
            // The search before a pair invariant has tighter bounds than the verdict.
            states: (run.states > 0 && run.strategy != Strategy::Pairs)
                .then(|| figure(run.states as u64, is_whole)),
            maxima: (maxima.map(|it| (it.name.to_owned(), figure(it.value, it.is_exact))))
                .collect(),
            bounds: run.bounds_text(),
            reason: first_clause.unwrap_or_default().to_owned(),
            cautions: summary::qualifications(std::slice::from_ref(run)).collect(),
        }
    }

    /// Returns the findings of a process that has not finished its check.
    pub(super) fn missing(status: ExitStatus) -> Self {
        let has_failed = status.code() == Some(exit::VIOLATED.into());
        Findings {
            verdict: if has_failed { "FAILED" } else { "inconclusive" }.to_owned(),
            reason: format!("its process ended early ({status})"),
            ..Findings::default()
        }
    }
}

pub(super) type Row<'a> = (&'a Job, Ended);

/// Returns the heading and the rows. `is_csv` selects plain numbers, with a further column for their exactness.
fn cells(listed: &[&str], rows: &[Row<'_>], is_csv: bool) -> Vec<Vec<String>> {
    let mut table = vec![Vec::new(); rows.len() + 1];
    let mut column = |heading: &str, cell: &dyn Fn(&Job, &Ended) -> Option<String>| {
        table[0].push(visible(heading));
        for (line, (job, ended)) in table[1..].iter_mut().zip(rows) {
            line.push(visible(&cell(job, ended).unwrap_or_default()));
        }
    };
    column("model", &|job, _| Some(job.name()));
    for name in listed {
        column(name, &|job, _| {
            Some(
                job.bounds
                    .iter()
                    .find(|it| it.name == *name)?
                    .to
                    .to_string(),
            )
        });
    }
    column("verdict", &|_, it| Some(it.findings.verdict.clone()));
    let quantities = BTreeSet::from_iter(rows.iter().flat_map(|it| it.1.findings.maxima.keys()));
    for quantity in [None].into_iter().chain(quantities.into_iter().map(Some)) {
        let figure = |it: &Ended| {
            quantity.map_or(it.findings.states, |name| {
                it.findings.maxima.get(name).copied()
            })
        };
        let heading = quantity.map_or("states".to_owned(), |name| format!("max_{name}"));
        if is_csv {
            column(&heading, &|_, it| Some(figure(it)?.value.to_string()));
            column(&format!("{heading}_exact"), &|_, it| {
                Some(figure(it)?.is_exact.to_string())
            });
        } else {
            column(&heading, &|_, it| {
                let Figure { value, is_exact } = figure(it)?;
                Some(if is_exact { "" } else { "≥ " }.to_owned() + &grouped(value))
            });
        }
    }
    if is_csv {
        column("cpu_seconds", &|_, it| {
            Some(format!("{:.3}", it.usage?.cpu_seconds))
        });
        column("peak_bytes", &|_, it| {
            Some(it.usage?.peak_bytes.to_string())
        });
        column("bounds", &|_, it| Some(it.findings.bounds.clone()));
        column("reason", &|_, it| Some(it.findings.reason.clone()));
    } else {
        column("CPU time", &|_, it| {
            Some(format!("{:.2} s", it.usage?.cpu_seconds))
        });
        column("memory", &|_, it| {
            Some(grouped(it.usage?.peak_bytes.div_ceil(1_000_000)) + " MB")
        });
        column("", &|_, it| Some(it.findings.reason.clone()));
    }
    table
}

pub(super) fn aligned(listed: &[&str], rows: &[Row<'_>]) -> String {
    let table = cells(listed, rows, false);
    let text_columns = [0, listed.len() + 1, table[0].len() - 1];
    let mut lines = vec![String::new(); table.len()];
    for column in 0..table[0].len() {
        let cells = table.iter().map(|cells| &cells[column]);
        let width = cells.clone().map(|it| it.chars().count()).max();
        let width = width.unwrap_or(0);
        for (line, cell) in lines.iter_mut().zip(cells) {
            // A width in a format string must fit into 16 bits.
            let padding = " ".repeat(width - cell.chars().count());
            *line += &if text_columns.contains(&column) {
                format!("{cell}{padding}  ")
            } else {
                format!("{padding}{cell}  ")
            };
        }
    }
    String::from_iter(lines.iter().flat_map(|line| [line.trim_end(), "\n"]))
}

pub(super) fn csv(listed: &[&str], rows: &[Row<'_>]) -> String {
    let field = |mut cell: String| {
        // A spreadsheet would take such a text for a formula.
        if cell.starts_with(['=', '+', '-', '@']) {
            cell.insert(0, '\'');
        }
        if cell.contains([',', '"']) {
            cell = format!("\"{}\"", cell.replace('"', "\"\""));
        }
        cell
    };
    let line = |cells: Vec<String>| Vec::from_iter(cells.into_iter().map(field)).join(",") + "\n";
    cells(listed, rows, true).into_iter().map(line).collect()
}

/// Returns the lines that qualify a table for which `planned` rows were selected.
pub(super) fn cautions(rows: &[Row<'_>], planned: usize) -> String {
    let mut lines = BTreeSet::from_iter(rows.iter().flat_map(|it| it.1.findings.cautions.clone()));
    if rows.len() < planned {
        lines.insert(format!(
            "the table ends after {} of {planned} rows",
            rows.len()
        ));
    }
    lines.iter().map(|line| summary::caution(line)).collect()
}
