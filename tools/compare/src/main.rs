//! `cargo compare`: measures whether the working tree is faster than a git revision, in time and in instructions. It also
//! checks the instruction counts against `figures.txt`.

mod build;
mod figures;
mod sampler;
mod statistics;
mod valgrind;

use std::process::{self, ExitCode};
use std::{env, fs};

use anyhow::{Context, Result, bail, ensure};
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use build::{Builds, Case};
use figures::{Figures, TOLERANCE};
use statistics::{Estimate, Verdict};

const USAGE: &str = "\
Usage:
  cargo compare [REVISION [FILTER]]  times the working tree against REVISION, by default HEAD
  cargo compare --check [FILTER]     compares the instruction counts with the stored ones
  cargo compare --accept [FILTER]    stores the instruction counts

FILTER selects the paths whose name contains it. The exit code is 1 if a path is slower or the check fails.";

const FIGURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/figures.txt");

fn main() -> ExitCode {
    let arguments = Vec::from_iter(env::args_os().skip(1).map(|it| it.display().to_string()));
    run(&arguments).unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::from(2)
    })
}

fn run(arguments: &[String]) -> Result<ExitCode> {
    ensure!(arguments.len() <= 2, "too many arguments\n\n{USAGE}");
    let filter = arguments.get(1).map_or("", String::as_str);
    match arguments.first().map_or("HEAD", String::as_str) {
        "--check" => count(Action::Check, filter),
        "--accept" => count(Action::Accept, filter),
        "--help" | "-h" => {
            println!("{USAGE}");
            Ok(ExitCode::SUCCESS)
        }
        option if option.starts_with('-') => bail!("unknown option `{option}`\n\n{USAGE}"),
        revision => compare(revision, filter),
    }
}

fn select<'a>(cases: &'a [Case], filter: &str) -> Result<Vec<&'a Case>> {
    let selected = Vec::from_iter(cases.iter().filter(|case| case.name.contains(filter)));
    let names = Vec::from_iter(cases.iter().map(|case| case.name.as_str())).join("\n  ");
    ensure!(
        !selected.is_empty(),
        "no path has `{filter}` in its name; the paths are\n  {names}"
    );
    Ok(selected)
}

fn compare(revision: &str, filter: &str) -> Result<ExitCode> {
    let commit = build::resolve(revision)?;
    let builds = Builds::open()?;
    let cases = builds.working_tree()?;
    let selected = select(&cases, filter)?;
    let old_cases = builds.revision(&commit)?;
    let find_old = |case: &Case| old_cases.iter().find(|old| old.name == case.name);
    let has_any = selected.iter().any(|case| find_old(case).is_some());
    ensure!(
        has_any,
        "{commit} can run no path with `{filter}` in its name"
    );
    let has_valgrind = valgrind::ensure_installed()
        .inspect_err(|error| eprintln!("warning: {error}"))
        .is_ok();
    let mut random = ChaCha8Rng::seed_from_u64(process::id().into());
    let mut code = ExitCode::SUCCESS;
    println!(
        "path                           time  speed against {commit:8}  verdict        instructions"
    );
    for case in &selected {
        let name = &case.name;
        let Some(old) = find_old(case) else {
            println!("{name:23} missing at {commit}");
            continue;
        };
        let pair = || sampler::time_pair([old, case], &mut random);
        let estimate = Estimate::measure(selected.len(), pair);
        let estimate = estimate.with_context(|| format!("cannot time {name}"))?;
        let instructions = if has_valgrind {
            let before = valgrind::count(old)?.total;
            let after = valgrind::count(case)?.total;
            format!("{after:.1} ({:+.1} %)", 100.0 * (after / before - 1.0))
        } else {
            "not counted".to_owned()
        };
        println!("{name:23} {estimate}  {instructions}");
        if estimate.verdict() == Verdict::Slower {
            code = ExitCode::FAILURE;
        }
    }
    Ok(code)
}

/// The use of the working tree's instruction counts.
#[derive(PartialEq)]
enum Action {
    /// Fails if they differ from the stored ones, unless those are of another platform.
    Check,
    Accept,
}

fn count(action: Action, filter: &str) -> Result<ExitCode> {
    valgrind::ensure_installed()?;
    let builds = Builds::open()?;
    let cases = builds.working_tree()?;
    let platform = valgrind::platform()?;
    let text = fs::read_to_string(FIGURES).unwrap_or_default();
    let mut figures = Figures::parse(&text).with_context(|| format!("cannot read {FIGURES}"))?;
    let mut has_changed = false;
    for case in select(&cases, filter)? {
        let now = valgrind::count(case)?.own;
        if let Some(change) = figures.change(&case.name, now) {
            println!("{change}");
            has_changed = true;
        }
        figures.counts.insert(case.name.clone(), now);
    }
    if action == Action::Accept {
        figures.platform = platform;
        figures
            .counts
            .retain(|name, _| cases.iter().any(|case| case.name == *name));
        fs::write(FIGURES, figures.to_string())
            .with_context(|| format!("cannot write {FIGURES}"))?;
        println!("Stored the counts in {FIGURES}");
    } else if !has_changed {
        println!("The counts are within {TOLERANCE} % of the stored ones");
    } else if figures.platform != platform {
        let stored = figures.platform;
        println!(
            "\nThis is no failure, because the stored counts are of {stored}, and this is {platform}."
        );
    } else {
        let profiles = cases[0].program.with_file_name("NAME.callgrind");
        println!(
            "\n`callgrind_annotate {}` shows where they are spent. `cargo compare --accept` stores the new counts.",
            profiles.display()
        );
        return Ok(ExitCode::FAILURE);
    }
    Ok(ExitCode::SUCCESS)
}
