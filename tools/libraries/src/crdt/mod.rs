//! The survey of CRDT libraries with `concord::crdt`.

mod findings;
mod markdown;
mod simulated;
mod survey;

use std::error::Error;

use markdown::Checked;
pub use simulated::SIMULATED;

/// Checks the selected rows, and returns their section of the report, or `None` if there are none.
pub fn section(is_selected: &dyn Fn(&str) -> bool) -> Result<Option<String>, Box<dyn Error>> {
    let threads = std::thread::available_parallelism()?.get();
    let mut checked = Vec::new();
    let mut mismatches = Vec::new();
    for row in survey::rows() {
        let name = format!("{} {}", row.library, row.data_type);
        if !is_selected(&name) {
            continue;
        }
        let report = (row.run)(threads);
        println!("{} {report}", row.library);
        let reads = row.finding.map(|(_, (_, program))| program());
        let row = Checked { row, report, reads };
        mismatches.extend(mismatch(&row).map(|why| format!("{name}, {}: {why}", row.row.delivery)));
        checked.push(row);
    }
    if !mismatches.is_empty() {
        return Err(mismatches.join("\n").into());
    }
    let mut text = String::new();
    markdown::write(&mut text, &checked)?;
    Ok((!checked.is_empty()).then_some(text))
}

/// Returns how the checker and the plain program disagree. Only confirmed findings are published.
fn mismatch(Checked { report, reads, .. }: &Checked) -> Option<&'static str> {
    let agree = |[one, other]: &[String; 2]| one == other;
    match (report.violation(), reads) {
        (None, None) => (!report.holds()).then_some("the check is inconclusive"),
        (None, Some(_)) => Some("the checker does not report the finding"),
        (Some(_), None) => Some("the violation has no finding"),
        (Some(_), Some(reads)) if agree(&reads.before) => {
            Some("the plain program shows no difference")
        }
        (Some(violation), Some(reads)) => (violation.heals() != Some(agree(&reads.after)))
            .then_some("the plain program disagrees on healing"),
    }
}
