//! Runs the survey and writes `reports/libraries.md`. With arguments, only prints the rows whose library and type contain
//! all of them.

mod findings;
mod markdown;
mod plain;
mod survey;

use std::error::Error;
use std::process::ExitCode;

use markdown::Checked;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const REPORT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../reports/libraries.md");

fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<(), Box<dyn Error>> {
    let filters = Vec::from_iter(std::env::args().skip(1));
    let threads = std::thread::available_parallelism()?.get();
    let (mut checked, mut mismatches) = (Vec::new(), Vec::new());
    for row in survey::rows() {
        let name = format!("{} {}", row.library, row.data_type);
        if !filters.iter().all(|filter| name.contains(filter)) {
            continue;
        }
        let report = (row.run)(threads);
        println!("{} {report}", row.library);
        let reads = row.finding.map(|(_, (_, program))| program());
        let row = Checked { row, report, reads };
        mismatches.extend(mismatch(&row).map(|why| format!("{name}, {}: {why}", row.row.delivery)));
        checked.push(row);
    }
    if checked.is_empty() {
        return Err("no library or type matches the arguments".into());
    }
    if !mismatches.is_empty() {
        return Err(mismatches.join("\n").into());
    }
    if filters.is_empty() {
        let mut text = String::new();
        markdown::write(&mut text, &checked)?;
        let old = std::fs::read_to_string(REPORT)
            .map_err(|error| format!("cannot read {REPORT}: {error}"))?;
        text.push_str(markdown::yjs_section(&old));
        std::fs::write(REPORT, text).map_err(|error| format!("cannot write {REPORT}: {error}"))?;
    }
    Ok(())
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
