//! Renders the section on protocols in `reports/libraries.md`.

use std::fmt::{self, Write as _};

use concord::Checked;
use concord::node::Model;

use super::findings::FINDINGS;
use super::rows::Row;
use crate::plain::Finding;

pub const HEADING: &str = "\n## Protocols\n";

/// The text before the table.
const INTRODUCTION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/protocols.md");

pub fn write(
    out: &mut String,
    results: &[(Row, Checked<Model>)],
) -> Result<(), Box<dyn std::error::Error>> {
    let introduction = std::fs::read_to_string(INTRODUCTION)
        .map_err(|error| format!("cannot read {INTRODUCTION}: {error}"))?;
    writeln!(out, "{HEADING}\n{introduction}")?;
    writeln!(
        out,
        "| library | case | calls | scenario | states | audited steps | verdict |\n|---|---|---|---|--:|--:|---|"
    )?;
    for (row, checked) in results {
        write_row(out, row, checked)?;
    }
    for (number, finding) in (1..).zip(&FINDINGS) {
        let rows = results
            .iter()
            .filter(|(row, _)| row.finding.as_deref() == Some(finding.name));
        let mut counterexamples =
            rows.filter_map(|(row, checked)| steps(checked, row.violates.as_ref()?));
        let steps = counterexamples.next().unwrap_or_default();
        finding.write(out, &format!("P{number}"), &steps)?;
    }
    Ok(())
}

fn write_row(out: &mut String, row: &Row, checked: &Checked<Model>) -> fmt::Result {
    let verdict = match &row.violates {
        Some(property) => {
            let steps = checked.steps(property).unwrap_or_default();
            let is_this = |finding: &Finding| row.finding.as_deref() == Some(finding.name);
            let number = FINDINGS.iter().position(is_this).map(|index| index + 1);
            let cause = number.map_or("caught".to_owned(), |number| {
                format!("**[finding P{number}](#finding-p{number})**")
            });
            format!("{cause}: violates `{property}` in {steps} steps")
        }
        None if checked.holds() => "holds".to_owned(),
        None => format!(
            "inconclusive: no violation in {} steps",
            checked.depth().map_or(0, |depth| depth - 1)
        ),
    };
    let clients = ('a'..)
        .zip(&row.calls)
        .filter(|(_, calls)| !calls.is_empty());
    let clients =
        Vec::from_iter(clients.map(|(node, calls)| format!("{node}: {}", calls.join(", "))));
    writeln!(
        out,
        "| {} | {} | {} | `{}` | {} | {} | {verdict} |",
        row.library,
        row.name,
        clients.join("; "),
        row.scenario.join("`, `"),
        checked.states(),
        audited_steps(checked).unwrap_or("none".to_owned()),
    )
}

/// Returns the start of the audit's summary, such as `500 of 800`.
fn audited_steps(checked: &Checked<Model>) -> Option<String> {
    let report = checked.to_string();
    let line = report.lines().find(|line| line.starts_with("audit"))?;
    let words = line.split_once(": ")?.1.split(' ');
    Some(Vec::from_iter(words.take(3)).join(" "))
}

/// Returns the numbered steps of a counterexample.
fn steps(checked: &Checked<Model>, property: &str) -> Option<String> {
    let counterexample = checked.counterexample(property)?;
    let lines = counterexample
        .steps
        .iter()
        .enumerate()
        .map(|(index, step)| {
            let is_cycle = counterexample.cycle_start == Some(index);
            let heading = if is_cycle {
                "       cycle (repeats forever):\n"
            } else {
                ""
            };
            format!("{heading}{:>5}  {}\n", index + 1, step.text)
        });
    Some(lines.collect())
}
