//! `concord resume`: continues a check from its checkpoint.

use std::fs;
use std::io::{ErrorKind, Write as _};
use std::path::{self, Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use tempfile::NamedTempFile;

use super::{Check, saved};
use crate::options::{Format, parse_seconds, parse_size};

/// The file in a checkpoint that stores the arguments of the check.
const ARGUMENTS: &str = "concord-check.json";

/// Resume a `check --checkpoint DIR` that was interrupted, killed or stopped by a limit.
///
/// Reuses the original arguments, except --timeout and the options given here, and produces the report of an
/// uninterrupted check.
#[derive(Args)]
pub struct Resume {
    /// The directory of the checkpoint.
    #[arg(value_name = "DIR")]
    directory: PathBuf,

    /// Number of threads. Does not affect the result.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    #[arg(help_heading = "Limits")]
    threads: Option<u16>,

    /// Maximum time from now, in seconds.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    #[arg(help_heading = "Limits")]
    timeout: Option<Duration>,

    /// Maximum memory of the process.
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    #[arg(help_heading = "Limits")]
    memory: Option<usize>,

    /// Maximum size of the files of one run, for each process or worker.
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    #[arg(help_heading = "Limits")]
    disk: Option<usize>,

    /// The index of this process, for a check with --hosts. Every process of a distributed search needs it.
    #[arg(long, value_name = "I", help_heading = "Method")]
    process: Option<usize>,

    /// A new hosts file, if the processes have moved.
    #[arg(long, value_name = "FILE", requires = "process")]
    #[arg(help_heading = "Method")]
    hosts: Option<PathBuf>,

    /// Output format. `json` prints one `concord.check/1` document.
    #[arg(long, value_enum, help_heading = "Output")]
    format: Option<Format>,
}

impl Resume {
    /// Returns the stored check, with these options applied.
    pub fn check(self) -> Result<Check> {
        let check = if self.directory.is_file() {
            None
        } else {
            read(&self.directory)?
        };
        let check = check.with_context(|| {
            let directory = self.directory.display();
            format!("{directory} has no {ARGUMENTS}, expected a directory of `check --checkpoint`")
        })?;
        let directory = self.directory.display();
        match (&check.hosts, self.process) {
            (Some(_), None) => {
                bail!("{directory} is a multi-process checkpoint: pass --process I")
            }
            (None, Some(_)) => bail!("{directory} is a single-process checkpoint: omit --process"),
            _ => {}
        }
        Ok(Check {
            process: self.process,
            hosts: self.hosts.or(check.hosts),
            checkpoint: Some(self.directory),
            is_resumed: true,
            threads: self.threads.or(check.threads),
            timeout: self.timeout,
            memory: self.memory.or(check.memory),
            disk: self.disk.or(check.disk),
            format: self.format.unwrap_or(check.format),
            ..check
        })
    }
}

/// Returns the JUnit file of the check in a checkpoint.
pub(crate) fn junit_file(directory: &Path) -> Option<PathBuf> {
    read(directory).ok()??.junit
}

/// Stores the arguments of a check in its checkpoint. Fails if the checkpoint belongs to a different check.
pub(super) fn prepare(directory: &Path, check: &Check) -> Result<()> {
    if let Some(earlier) = read(directory)? {
        ensure!(
            runs(&earlier) == runs(check),
            "{0} is the checkpoint of a check with other names or bounds, or other search options; nothing was \
             changed. Continue with `resume {1}`, or use another directory",
            directory.display(),
            crate::text::shell_word(directory)
        );
    }
    saved::create(directory)?;
    let file = directory.join(ARGUMENTS);
    write(directory, &file, check).with_context(|| format!("cannot write {}", file.display()))
}

/// Returns the arguments that determine the runs and their state spaces.
fn runs(check: &Check) -> impl PartialEq {
    (
        &check.names,
        check.which(),
        check.partition,
        check.budget,
        &check.bound,
        check.may_stop,
        check.safety_only,
        check.symmetry,
        check.hosts.is_some(),
        check.workers,
        (&check.property, check.deadlock, check.no_comparisons),
        (
            check.exact,
            check.trust_hash,
            check.fingerprint_seed,
            check.wide_fingerprints,
        ),
    )
}

fn write(directory: &Path, file: &Path, check: &Check) -> Result<()> {
    let mut check = check.clone();
    // The check may be resumed from another working directory.
    for path in check
        .out
        .iter_mut()
        .chain(&mut check.junit)
        .chain(&mut check.hosts)
    {
        *path = path::absolute(&path)?;
    }
    let mut draft = NamedTempFile::new_in(directory)?;
    writeln!(draft, "{}", serde_json::to_string_pretty(&check)?)?;
    draft.as_file().sync_all()?;
    draft.persist(file)?;
    Ok(())
}

fn read(directory: &Path) -> Result<Option<Check>> {
    let file = directory.join(ARGUMENTS);
    let text = match fs::read(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read.with_context(|| format!("cannot read {}", file.display()))?,
    };
    let check = serde_json::from_slice(&text).map(Some);
    check.with_context(|| {
        format!(
            "{} has a format that this version cannot read; nothing was changed",
            file.display()
        )
    })
}
