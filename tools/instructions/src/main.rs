//! Counts the instructions of hot functions with valgrind, and compares them with `figures.txt`. Counts do not depend
//! on machine load, so small changes are visible.

mod cases;
mod figures;
mod valgrind;

use std::env;
use std::fs;
use std::process::ExitCode;

use anyhow::{Context, Result, bail};

use cases::{CASES, Case};
use figures::{Figures, TOLERANCE};

const USAGE: &str = "\
Usage: cargo run --profile bench -p concord-instructions -- [--accept] [NAME]

Counts the functions whose name contains NAME, or all. --accept writes the figures instead of comparing them.";

const FIGURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/figures.txt");

/// The argument with which this program runs itself under valgrind to execute one case.
const RUN: &str = "--run";

struct Options {
    accept: bool,
    filter: String,
}

impl Options {
    fn parse(arguments: &[String]) -> Result<Self> {
        let mut options = Self {
            accept: false,
            filter: String::new(),
        };
        for argument in arguments {
            match argument.as_str() {
                "--accept" => options.accept = true,
                name if !name.starts_with('-') && options.filter.is_empty() => {
                    options.filter = name.to_owned();
                }
                _ => bail!("`{argument}` is not known here\n\n{USAGE}"),
            }
        }
        Ok(options)
    }
}

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    if let [run, name, calls] = &arguments[..]
        && run == RUN
    {
        let calls = calls.parse().expect("it comes from `valgrind::count`");
        let case = CASES.iter().find(|case| case.name == name);
        (case.expect("it comes from `valgrind::count`").run)(calls);
        return ExitCode::SUCCESS;
    }
    match compare(&arguments) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }
    }
}

/// Compares the counts with the stored ones. Returns true if they match, were accepted, or cannot be compared.
fn compare(arguments: &[String]) -> Result<bool> {
    let options = Options::parse(arguments)?;
    let selected: Vec<&Case> = CASES
        .iter()
        .filter(|case| case.name.contains(&options.filter))
        .collect();
    if selected.is_empty() {
        let names: Vec<&str> = CASES.iter().map(|case| case.name).collect();
        bail!(
            "no function has `{}` in its name; there are {}",
            options.filter,
            names.join(", ")
        );
    }
    let text = fs::read_to_string(FIGURES).unwrap_or_default();
    let before = Figures::parse(&text).with_context(|| format!("cannot read {FIGURES}"))?;
    let mut now = Figures::new(valgrind::platform());
    for case in &selected {
        now.counts.insert(case.name.into(), valgrind::count(case)?);
    }
    if options.accept {
        let mut accepted = before;
        accepted.accept(now);
        accepted
            .counts
            .retain(|name, _| CASES.iter().any(|case| case.name == name));
        fs::write(FIGURES, accepted.to_string())
            .with_context(|| format!("cannot write {FIGURES}"))?;
        println!("{FIGURES}");
        return Ok(true);
    }
    let changes = before.changes(&now);
    if changes.is_empty() {
        println!(
            "{} functions take as many instructions as before, within {TOLERANCE} %",
            selected.len()
        );
        return Ok(true);
    }
    changes.iter().for_each(|change| println!("{change}"));
    if before.platform != now.platform {
        println!(
            "\nThe figures are of {}, this is {}: that alone may be the reason, so it is no failure. Accept the \
             figures of the sources as they were, then compare.",
            before.platform, now.platform
        );
        return Ok(true);
    }
    println!(
        "\n`callgrind_annotate {}/FUNCTION` shows where they are spent. If it has to be so, \
         `--accept` writes the new figures.",
        valgrind::profiles()?.display()
    );
    Ok(false)
}
