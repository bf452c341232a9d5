//! Runs the survey and writes `reports/libraries.md`. With arguments, only prints the rows whose name contains all of them.

#[cfg(feature = "crdt")]
mod crdt;
mod plain;
mod protocols;

use std::error::Error;
use std::process::ExitCode;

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
    let is_selected = |name: &str| filters.iter().all(|filter| name.contains(filter));
    let sections = [
        #[cfg(feature = "crdt")]
        crdt::section(&is_selected)?,
        #[cfg(not(feature = "crdt"))]
        None,
        protocols::section(&is_selected)?,
    ];
    if sections == [None, None] {
        return Err("no row matches the arguments".into());
    }
    if filters.is_empty() {
        write_report(sections)?;
    }
    Ok(())
}

/// Replaces the sections that were checked. The last section belongs to `yjs/survey.js`.
fn write_report([crdts, protocols]: [Option<String>; 2]) -> Result<(), String> {
    let old = std::fs::read_to_string(REPORT)
        .map_err(|error| format!("cannot read {REPORT}: {error}"))?;
    let split = |text: &str, heading| {
        let (before, rest) = text.split_at(text.find(heading).unwrap_or(text.len()));
        (before.to_owned(), rest.to_owned())
    };
    let (rust, yjs) = split(&old, "\n## yjs\n");
    let (old_crdts, old_protocols) = split(&rust, protocols::HEADING);
    let text = crdts.unwrap_or(old_crdts) + &protocols.unwrap_or(old_protocols) + &yjs;
    std::fs::write(REPORT, text).map_err(|error| format!("cannot write {REPORT}: {error}"))
}
