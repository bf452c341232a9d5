//! The survey of protocol libraries with `concord::node`.

mod findings;
mod markdown;
mod membership;
mod omnipaxos;
mod raft;
mod register;
mod releases;
mod rows;
mod simulated;
mod storage;
mod swim;

use std::error::Error;

use concord::node::Model;
use concord::{Checked, Verdict};

use findings::FINDINGS;
pub use markdown::HEADING;
use rows::Row;
pub use simulated::SIMULATED;

use crate::plain::Finding;

/// The limit of each search, which it reaches in about a minute.
const MAX_STATES: usize = 6_000_000;

/// Checks the selected rows, and returns their section of the report, or `None` if there are none.
pub fn section(is_selected: &dyn Fn(&str) -> bool) -> Result<Option<String>, Box<dyn Error>> {
    let mut results = Vec::new();
    let mut mismatches = Vec::new();
    for row in rows::read()? {
        let name = format!("{} {}", row.library, row.name);
        if !is_selected(&name) {
            continue;
        }
        let check = row.check().map_err(|error| format!("{name}: {error}"))?;
        let checked = check.fail_fast().max_states(MAX_STATES).run();
        println!("{name}: {checked}");
        mismatches.extend(mismatch(&row, &checked).map(|why| format!("{name}: {why}")));
        results.push((row, checked));
    }
    mismatches.extend(FINDINGS.iter().filter_map(Finding::mismatch));
    if !mismatches.is_empty() {
        return Err(mismatches.join("\n").into());
    }
    let mut text = String::new();
    markdown::write(&mut text, &results)?;
    Ok((!results.is_empty()).then_some(text))
}

/// Returns how a result differs from its row. Only confirmed findings and seeded misuses are published.
fn mismatch(row: &Row, checked: &Checked<Model>) -> Option<&'static str> {
    let is_known = |name: &String| FINDINGS.iter().any(|finding| finding.name == name);
    if checked.error().is_some() {
        return Some("the check has no verdict");
    }
    if !row.finding.as_ref().is_none_or(is_known) {
        return Some("the finding is unknown");
    }
    if let Some(property) = &row.violates {
        let is_violated = checked.verdict(property) == Verdict::Violated;
        return (!is_violated).then_some("the checker does not report the violation");
    }
    let is_inconclusive = !checked.is_complete() && !checked.has_violation();
    (!checked.holds() && !is_inconclusive).then_some("a property is violated or never reached")
}
