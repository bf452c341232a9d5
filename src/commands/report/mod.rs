//! `concord report`: writes the files under `reports/`, or checks that they are up to date.

mod benchmarks;
mod difference;
mod faults;
mod state_space;

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::Args;
use concord_checker::engine::{Judgement, Outcome};
use concord_checker::registry::Variant;
use concord_cli::check::verdict;
use concord_cli::files::write_in_folder;
use concord_cli::registry::{Registry, Which};
use concord_cli::report::{Page, check_quick};
use concord_cli::text::{GREEN, RED};
use concord_cli::{Console, exit};
use concord_goals::criterion_home;

use benchmarks::Benchmarks;

const EXAMPLES: &str = "\
Examples:
  concord report            writes reports/state-space.json and reports/faults.md
  concord report --check    writes nothing; exits with 1 if they are out of date
  cargo bench && concord report
  concord report --html page.html                     all results on one HTML page
  concord report --html page.html counter/relay

Both reports come from checking all models within quick bounds. In benchmarks.md, the rows that have
results of `cargo bench` get new ratios; if the file is missing, all results are listed. --check ignores it.";

/// Write the reports that are stored with the code, or check that they are up to date.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct Report {
    #[command(flatten)]
    page: Page,

    /// Directory of the reports.
    #[arg(long, value_name = "DIR", default_value = "reports")]
    out: PathBuf,

    /// Write nothing, and print the first difference.
    #[arg(long, conflicts_with = "html")]
    check: bool,

    /// Directory of the `cargo bench` results (default: CRITERION_HOME, or `criterion` in Cargo's target directory).
    /// Goals are read from its sibling `goals`.
    #[arg(long, value_name = "DIR", conflicts_with = "html")]
    criterion: Option<PathBuf>,
}

/// A variant and the outcome of checking it.
struct VariantRun {
    fault: Variant,
    outcome: Outcome,
}

/// The outcomes of a correct model and all its variants.
struct CheckedModel {
    model: &'static str,
    correct: Outcome,
    faults: Vec<VariantRun>,
}

impl Report {
    pub(super) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        // The reports give state spaces and shortest counterexamples, which a sample does not have.
        let registry = &registry.clone().with_sampled(|_| None);
        if let Some(written) = self.page.write(registry, console)? {
            return Ok(written);
        }
        let Some(checked) = check_all(registry, console)? else {
            console.error("interrupted; no report was written");
            return Ok(exit::INTERRUPTED);
        };
        let files = [
            ("state-space.json", state_space::render(&checked)),
            ("faults.md", faults::render(registry.systems, &checked)),
        ];
        if self.check {
            return self.compare(&files, console);
        }
        fs::create_dir_all(&self.out)
            .with_context(|| format!("cannot create the directory {}", self.out.display()))?;
        for (name, text) in &files {
            self.write(name, text, console)?;
        }
        let criterion = self
            .criterion
            .clone()
            .unwrap_or_else(criterion_home::directory);
        match Benchmarks::read(&criterion)? {
            Some(benchmarks) => self.write_benchmarks(&benchmarks, console)?,
            None => console.note(format_args!(
                "{} has no results of `cargo bench`: benchmarks.md stays as it is",
                criterion.display()
            )),
        }
        Ok(report_failures(&registry.program, &checked, console))
    }

    /// Updates the ratios in `benchmarks.md`, or writes all results if the file is missing.
    fn write_benchmarks(&self, found: &Benchmarks, console: &mut Console<'_>) -> Result<()> {
        const NAME: &str = "benchmarks.md";
        let page = read(&self.out.join(NAME))?;
        let page = match page.map_or_else(|| Ok(found.render()), |page| found.update(&page)) {
            Ok(page) => page,
            Err(reason) => {
                console.note(format_args!(
                    "{NAME} stays as it is: {reason}. Delete the file to list all results"
                ));
                return Ok(());
            }
        };
        if let Some(plot) = found.plot().filter(|_| page.contains(benchmarks::PLOT)) {
            self.write(benchmarks::PLOT, &plot, console)?;
        }
        self.write(NAME, &page, console)
    }

    fn write(&self, name: &str, text: &str, console: &mut Console<'_>) -> Result<()> {
        let file = self.out.join(name);
        write_in_folder(&file, text)?;
        Ok(console.print(format_args!("{}\n", file.display()))?)
    }

    fn compare(&self, files: &[(&str, String)], console: &mut Console<'_>) -> Result<u8> {
        for (name, built) in files {
            let file = self.out.join(name);
            let kept = read(&file)?;
            if let Some(difference) = difference::first(kept.as_deref(), built) {
                let file = file.display();
                console.print(format_args!("{RED}{file}{RED:#}: {difference}\n"))?;
                return Ok(exit::VIOLATED);
            }
        }
        let directory = self.out.display();
        console.print(format_args!("{GREEN}{directory} is up to date{GREEN:#}\n"))?;
        Ok(exit::HOLDS)
    }
}

/// Returns the text of a file, or `None` if it does not exist.
fn read(file: &Path) -> Result<Option<String>> {
    match fs::read_to_string(file) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("cannot read {}", file.display())),
    }
}

/// Checks all models and variants. Returns `None` if interrupted.
fn check_all(registry: &Registry, console: &mut Console<'_>) -> Result<Option<Vec<CheckedModel>>> {
    let selected = registry.select(&[], Which::All)?;
    let mut checked: Vec<CheckedModel> = Vec::new();
    let is_complete = check_quick(
        &selected,
        console,
        &mut |_, selected, variant, (outcome, _)| {
            let subject = &selected.subject;
            let mut faults = subject.faults().iter();
            let fault = faults.find(|fault| Some(fault.name) == variant);
            match (fault, checked.last_mut()) {
                (Some(fault), Some(model)) => model.faults.push(VariantRun {
                    fault: *fault,
                    outcome,
                }),
                _ => checked.push(CheckedModel {
                    model: subject.name(),
                    correct: outcome,
                    faults: Vec::new(),
                }),
            }
        },
    )?;
    Ok(is_complete.then_some(checked))
}

/// Prints each run that did not pass, and returns the exit code. The reports are written regardless.
fn report_failures(program: &str, checked: &[CheckedModel], console: &mut Console<'_>) -> u8 {
    let mut worst = exit::HOLDS;
    for model in checked {
        let faults = model.faults.iter().map(|variant| &variant.outcome);
        for outcome in std::iter::once(&model.correct).chain(faults) {
            let code = match outcome.run.judgement() {
                Judgement::Pass => continue,
                Judgement::Fail => exit::VIOLATED,
                Judgement::Inconclusive => exit::INCONCLUSIVE,
            };
            let word = verdict(&outcome.run).0;
            console.error(format_args!(
                "{}: {word}; see `{program} check`",
                outcome.run.name()
            ));
            // A failure outranks an inconclusive run.
            worst = if worst == exit::VIOLATED { worst } else { code };
        }
    }
    worst
}
