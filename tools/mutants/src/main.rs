//! Mutation testing: runs the models and the fast tests against small code changes in the cores.
//!
//! All mutants are compiled into one build, each behind a switch that an environment variable enables, so that a mutant
//! takes seconds instead of a compilation. The terminology follows `cargo-mutants`.

mod branches;
mod bugs;
mod build;
mod commands;
mod copy;
mod equivalent;
mod functions;
mod judge;
mod model;
mod mutants;
mod parallel;
mod places;
mod process;
mod proofs;
mod report;
mod systems;
mod test;
#[cfg(test)]
mod tests;
mod variants;
mod write;

use std::collections::BTreeSet;
use std::env;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;
use std::thread;
use std::time::Instant;

use anyhow::{Result, bail, ensure};
use clap::{Parser, ValueEnum};

use bugs::Bugs;
use build::Folders;
use judge::{Judgement, Judges};
use mutants::Mutant;
use report::Report;
use systems::{SYSTEMS, System};

const EXIT_CODES: &str = "\
Exit codes:
  0  enough mutants are caught
  1  too many are missed
  2  wrong usage, or the unmutated code fails";

/// Runs the models and tests against mutants of the cores.
///
/// Samples mutants, builds them all at once, and checks the correct models on each until a property is violated. If no
/// model catches a mutant, runs the fast tests and then the variants.
#[derive(Parser)]
#[command(name = "mutants", after_long_help = EXIT_CODES)]
struct Arguments {
    /// Sample mutants from this core only; may be repeated.
    #[arg(long, value_name = "SYSTEM", value_parser = parse_system)]
    system: Vec<&'static System>,

    /// Sample mutants only from the files below this path, such as src/systems/counter/transfer; may be repeated.
    #[arg(long, value_name = "PATH")]
    path: Vec<PathBuf>,

    /// Mutate the proved texts instead, and check that no mutant that fails natively is proved. Needs z3.
    #[arg(long, conflicts_with_all = ["system", "only", "list", "format"])]
    proofs: bool,

    /// Check the patches in models/SUBJECT/bugs instead: the models that each one names must catch it. The lockstep
    /// models must also call every public method of the plain types.
    #[arg(long, conflicts_with_all = ["proofs", "path", "count", "seed", "format"])]
    bugs: bool,

    /// Compare the branches that no search or loom test reaches with models/unreached.txt instead.
    #[arg(long, conflicts_with_all = ["proofs", "bugs", "path", "count", "seed", "only", "list", "format"])]
    branches: bool,

    /// With --bugs, leave out the harmless patches, each of which needs all models of its system.
    #[arg(long, requires = "bugs")]
    no_harmless: bool,

    /// Evaluate the mutants only with the searches of the correct models, which saves most of the build.
    #[arg(long, conflicts_with_all = ["proofs", "bugs", "branches"])]
    no_tests: bool,

    /// Number of mutants per core, or in all with --proofs.
    #[arg(long, default_value_t = 40)]
    count: usize,

    /// Seed of the sample; may be repeated, and all samples share one build.
    #[arg(long, default_values_t = [1])]
    seed: Vec<u64>,

    /// Evaluate only this mutant; may be repeated.
    #[arg(long, value_name = "ID")]
    only: Vec<String>,

    /// List the sampled mutants without running anything.
    #[arg(long)]
    list: bool,

    /// Number of mutants to evaluate in parallel; defaults to the number of CPU cores.
    #[arg(long)]
    jobs: Option<NonZeroUsize>,

    /// Output format.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, ValueEnum)]
enum Format {
    /// Human-readable text.
    #[default]
    Human,
    /// A JSON document with the schema `concord.mutants/1`.
    Json,
}

fn parse_system(name: &str) -> Result<&'static System, String> {
    let system = SYSTEMS.iter().find(|system| system.name == name);
    system.ok_or_else(|| {
        let names: Vec<_> = SYSTEMS.iter().map(|system| system.name).collect();
        format!("expected one of {}", names.join(", "))
    })
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }
    }
}

/// Runs the tool, and returns whether the goal is met.
fn run(arguments: &Arguments) -> Result<bool> {
    let started = Instant::now();
    let root = build::workspace(&env::current_dir()?)?;
    let folders = Folders {
        work: root.join("target/mutants"),
        root,
    };
    let jobs = arguments
        .jobs
        .map_or_else(thread::available_parallelism, Ok)?;
    if arguments.bugs {
        let mut bugs = Bugs::select(&folders, &arguments.system, &arguments.only)?;
        if arguments.no_harmless {
            bugs.leave_out_harmless();
        }
        if !arguments.list {
            return bugs.check(jobs);
        }
        bugs.list();
        return Ok(true);
    }
    if arguments.branches {
        let names = BTreeSet::from_iter(arguments.system.iter().map(|system| system.name));
        let subjects = systems::subjects(&names);
        ensure!(
            !subjects.is_empty(),
            "--branches measures only the five subjects"
        );
        return branches::check(&folders, &subjects, jobs);
    }
    if arguments.proofs {
        return proofs::run(
            &folders,
            &arguments.path,
            &arguments.seed,
            arguments.count,
            jobs,
        );
    }
    let drawn = draw(arguments, &folders)?;
    if arguments.list {
        for mutant in &drawn {
            println!("{} {mutant}", mutant.id);
        }
        return Ok(true);
    }
    let judged = judge(arguments, &folders, drawn, jobs)?;
    let report = Report::new(&judged, &arguments.seed, started.elapsed().as_secs_f64());
    match arguments.format {
        Format::Human => print!("{report}"),
        Format::Json => println!("{}", serde_json::to_string_pretty(&report)?),
    }
    Ok(report.is_goal_met())
}

/// Returns the mutants to build. A mutant that was requested by id is included even if it was not sampled.
fn draw(arguments: &Arguments, folders: &Folders) -> Result<Vec<Mutant>> {
    let equivalent = equivalent::read(&folders.root)?;
    let mut unknown: BTreeSet<&str> = arguments.only.iter().map(String::as_str).collect();
    let mut stale: BTreeSet<&str> = equivalent.keys().map(String::as_str).collect();
    let mut drawn = Vec::new();
    for system in SYSTEMS {
        let mut all = mutants::all(&folders.root, system)?;
        for mutant in &mut all {
            stale.remove(mutant.id.as_str());
            unknown.remove(mutant.id.as_str());
            mutant.is_equivalent = equivalent.contains_key(&mutant.id);
        }
        let paths = &arguments.path;
        all.retain(|mutant| {
            paths.is_empty() || paths.iter().any(|path| mutant.file.starts_with(path))
        });
        let mut systems = arguments.system.iter();
        let is_selected =
            arguments.system.is_empty() || systems.any(|asked| asked.name == system.name);
        if is_selected {
            for seed in &arguments.seed {
                mutants::draw(&mut all, *seed, arguments.count);
            }
        }
        all.retain(|mutant| !mutant.seeds.is_empty() || arguments.only.contains(&mutant.id));
        // The order must not depend on the seeds, or the build could not be reused.
        all.sort_by(|one, other| one.id.cmp(&other.id));
        all.sort_by_key(|mutant| (mutant.file.clone(), mutant.place.line, mutant.place.column));
        drawn.extend(all);
    }
    if let Some(id) = unknown.first() {
        bail!("there is no mutant {id}: `--list` shows them");
    }
    if drawn.is_empty() {
        bail!("no mutant matches the options");
    }
    for id in stale {
        eprintln!(
            "note: {}: there is no mutant {id} any more",
            equivalent::FILE
        );
    }
    Ok(drawn)
}

fn judge(
    arguments: &Arguments,
    folders: &Folders,
    drawn: Vec<Mutant>,
    jobs: NonZeroUsize,
) -> Result<Vec<(Mutant, Judgement)>> {
    let is_wanted = |mutant: &Mutant| match arguments.only.is_empty() {
        true => !mutant.seeds.is_empty(),
        false => arguments.only.contains(&mutant.id),
    };
    let wanted: Vec<_> = (0..drawn.len())
        .filter(|number| is_wanted(&drawn[*number]))
        .collect();
    let covered = drawn.iter().filter(|mutant| is_wanted(mutant));
    let systems = covered.flat_map(|mutant| mutant.system.judges);
    let systems: BTreeSet<_> = systems.copied().collect();

    eprintln!("{} mutants, seeds {:?}", wanted.len(), arguments.seed);
    let built = if arguments.no_tests {
        build::build_without_tests(folders, &drawn)?
    } else {
        build::build(folders, &drawn, &systems)?
    };
    let names: Vec<_> = systems.iter().copied().collect();
    eprintln!("unmutated baseline of {}", names.join(", "));
    let mut judges = Judges::searches(&systems, &built, folders, jobs)?;
    if !arguments.no_tests {
        judges.add_tests(&systems, jobs)?;
    }
    for test in &judges.slow {
        eprintln!("note: {test} takes long and is left out");
    }
    let judgements = parallel::each(jobs, &wanted, |number| {
        let judgement = match built.unviable.contains(number) {
            true => Judgement::unviable(),
            false => judges.judge(*number)?,
        };
        eprintln!("{} {}: {judgement}", drawn[*number].id, drawn[*number]);
        Ok(judgement)
    })?;
    let wanted = wanted.into_iter().map(|number| drawn[number].clone());
    Ok(wanted.zip(judgements).collect())
}
