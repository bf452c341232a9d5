//! Runs the survey and writes `reports/libraries.md`.
//!
//! With words as arguments, only prints the rows whose name contains all of them. `--simulated` runs only the simulated
//! sections, and keeps the others. `--resume` reuses the outcomes that earlier runs of equal simulated rows have saved.

#[cfg(feature = "crdt")]
mod crdt;
mod plain;
mod protocols;
mod simulation;

use std::error::Error;
use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const REPORT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../reports/libraries.md");

/// The heading of the first generated section. The opening before it is written, and `yjs/summary.js` checks its table.
const SEARCHED_CRDTS: &str = "\n## Searched CRDTs\n";
const SIMULATED_CRDTS: &str = "\n## Simulated CRDTs\n";
const SIMULATED_PROTOCOLS: &str = "\n## Simulated protocols\n";
/// The headings of the other generated sections, in order. The last section belongs to `yjs/survey.js`.
const HEADINGS: [&str; 4] = [
    SIMULATED_CRDTS,
    protocols::HEADING,
    SIMULATED_PROTOCOLS,
    "\n## yjs\n",
];

#[derive(Default)]
struct Arguments {
    filters: Vec<String>,
    skips_searches: bool,
    resumes: bool,
}

impl Arguments {
    fn parse() -> Result<Self, String> {
        let mut arguments = Arguments::default();
        for argument in std::env::args().skip(1) {
            match argument.as_str() {
                "--simulated" => arguments.skips_searches = true,
                "--resume" => arguments.resumes = true,
                flag if flag.starts_with("--") => return Err(format!("unknown option {flag}")),
                _ => arguments.filters.push(argument),
            }
        }
        Ok(arguments)
    }

    fn selects(&self, name: &str) -> bool {
        self.filters.iter().all(|filter| name.contains(filter))
    }
}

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
    let arguments = Arguments::parse()?;
    let is_searched = |name: &str| !arguments.skips_searches && arguments.selects(name);
    #[cfg(feature = "crdt")]
    let [crdts, simulated_crdts] = [
        crdt::section(&is_searched)?,
        crdt::SIMULATED.run(&arguments)?,
    ];
    #[cfg(not(feature = "crdt"))]
    let [crdts, simulated_crdts] = [None, None];
    let sections = [
        crdts,
        simulated_crdts,
        protocols::section(&is_searched)?,
        protocols::SIMULATED.run(&arguments)?,
    ];
    if sections.iter().all(Option::is_none) {
        return Err("no row matches the arguments".into());
    }
    if arguments.filters.is_empty() {
        write_report(sections)?;
    }
    Ok(())
}

/// Replaces the sections that were checked, and keeps the opening.
fn write_report(sections: [Option<String>; 4]) -> Result<(), String> {
    let old = std::fs::read_to_string(REPORT)
        .map_err(|error| format!("cannot read {REPORT}: {error}"))?;
    let start = old
        .find(SEARCHED_CRDTS)
        .ok_or(format!("{REPORT} lacks the heading {SEARCHED_CRDTS:?}"))?;
    let (opening, mut rest) = old.split_at(start);
    let mut text = opening.to_owned();
    for (section, next) in sections.iter().zip(HEADINGS) {
        let end = rest
            .find(next)
            .ok_or(format!("{REPORT} lacks the heading {next:?}"))?;
        text += section.as_deref().unwrap_or(&rest[..end]);
        rest = &rest[end..];
    }
    std::fs::write(REPORT, text + rest).map_err(|error| format!("cannot write {REPORT}: {error}"))
}
