//! Writes the results of `cargo bench` into `reports/benchmarks.md`.

mod benchmarks;

use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;

use anyhow::{Context, Result, anyhow};
use clap::Parser;
use concord_cli::files::write_in_folder;
use concord_goals::criterion_home;

use benchmarks::{Benchmarks, PLOT};

/// Give new ratios to the rows of benchmarks.md that have results of `cargo bench`. If the file is missing, list all
/// results.
#[derive(Parser)]
struct Options {
    /// Directory of the reports.
    #[arg(long, value_name = "DIR", default_value = "reports")]
    out: PathBuf,

    /// Directory of the `cargo bench` results (default: CRITERION_HOME, or `criterion` in Cargo's target directory).
    /// Goals are read from its sibling `goals`.
    #[arg(long, value_name = "DIR")]
    criterion: Option<PathBuf>,
}

fn main() -> Result<()> {
    let options = Options::parse();
    let criterion = options.criterion.unwrap_or_else(criterion_home::directory);
    let found = Benchmarks::read(&criterion)?
        .with_context(|| format!("{} has no results of `cargo bench`", criterion.display()))?;
    let file = options.out.join("benchmarks.md");
    let page = match fs::read_to_string(&file) {
        Ok(page) => found.update(&page).map_err(|reason| {
            anyhow!("benchmarks.md stays as it is: {reason}. Delete the file to list all results")
        })?,
        Err(error) if error.kind() == ErrorKind::NotFound => found.render(),
        Err(error) => return Err(error).context(format!("cannot read {}", file.display())),
    };
    fs::create_dir_all(&options.out)?;
    if let Some(plot) = found.plot().filter(|_| page.contains(PLOT)) {
        write_in_folder(&options.out.join(PLOT), &plot)?;
    }
    write_in_folder(&file, &page)?;
    println!("{}", file.display());
    Ok(())
}
