//! Renders the table and the findings of a simulated section.

use std::fmt::{self, Write as _};

use super::outcome::Violation;
use super::{Outcome, Row, Section};

/// The maximum number of steps of a counterexample that is shown in full.
const MAX_STEPS: usize = 45;

pub fn write(out: &mut String, section: &Section, results: &[(Row, Outcome)]) -> fmt::Result {
    writeln!(
        out,
        "| library | case | options | scenario | walks | steps | operations | violations |"
    )?;
    writeln!(out, "|---|---|---|---|--:|--:|--:|---|")?;
    for (row, outcome) in results {
        write_row(out, section, row, outcome)?;
    }
    for (number, finding) in (1..).zip(section.findings) {
        let mut violations = results.iter().flat_map(|(row, outcome)| {
            let violations = outcome.violations.iter();
            violations.filter(|violation| row.finding(violation) == Some(finding.name))
        });
        let listing = violations
            .next()
            .map(|violation| violation.listing(MAX_STEPS));
        finding.write(
            out,
            &format!("{}{number}", section.letter),
            &listing.unwrap_or_default(),
        )?;
    }
    Ok(())
}

fn write_row(out: &mut String, section: &Section, row: &Row, outcome: &Outcome) -> fmt::Result {
    let violations = outcome.violations.iter();
    let mut verdicts = Vec::from_iter(violations.map(|violation| verdict(section, row, violation)));
    if verdicts.is_empty() {
        verdicts.push("none".to_owned());
    }
    if outcome.undecided > 0 {
        verdicts.push(format!("{} undecided", outcome.undecided));
    }
    let depth = row.depth.map(|depth| format!(" of {depth} steps"));
    writeln!(
        out,
        "| {} | {} | {} | `{}` | {}{} | {} | {} | {} |",
        row.library,
        row.name,
        row.options.join(", ").replace('_', " "),
        row.scenario.join("`, `"),
        outcome.walks,
        depth.unwrap_or_default(),
        outcome.steps,
        outcome.operations,
        verdicts.join("; "),
    )
}

fn verdict(section: &Section, row: &Row, violation: &Violation) -> String {
    let link =
        |number: String| format!("**[finding {number}](#finding-{})**", number.to_lowercase());
    let cause = section
        .number(row, violation)
        .map_or("caught".to_owned(), link);
    let Violation {
        property,
        walks,
        steps,
        ..
    } = violation;
    format!(
        "{cause}: `{property}` in {walks} of the walks, {} steps",
        steps.len()
    )
}
