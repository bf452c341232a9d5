//! The input files of `validate` and `history`: folders are expanded, and pipes are copied.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Args;
use tempfile::NamedTempFile;

use crate::check::junit;
use crate::options::parse_size;
use crate::text::grouped;
use crate::{Console, files, folders};

#[derive(Args)]
pub(crate) struct InputArgs {
    /// Maximum size of standard input or another pipe, which is copied to a temporary file. The file is in TMPDIR. A
    /// larger input is refused with exit code 2.
    #[arg(long, value_name = "SIZE", value_parser = parse_size, default_value = "1GiB")]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    max_pipe: usize,
}

/// A regular file, which can be read more than once.
pub(crate) struct Input {
    /// The input's name in reports.
    pub(crate) name: String,
    pub(crate) path: PathBuf,
}

/// Resolves arguments to files. The copies of pipes are deleted when it is dropped.
pub(crate) struct Inputs {
    max_pipe: u64,
    given: BTreeSet<PathBuf>,
    copies: Vec<NamedTempFile>,
}

impl Inputs {
    /// Creates a resolver. `others` are the files that other flags name. They are rejected as inputs, so that no report
    /// overwrites an input.
    pub(crate) fn new(args: &InputArgs, others: &[&Option<PathBuf>]) -> Self {
        let others = others.iter().filter_map(|file| file.as_deref());
        Self {
            max_pipe: args.max_pipe as u64,
            given: others.map(canonical).collect(),
            copies: Vec::new(),
        }
    }

    /// Returns the files that `arguments` name, in order.
    pub(crate) fn resolve(
        &mut self,
        arguments: &[PathBuf],
        console: &mut Console<'_>,
    ) -> Result<Vec<Input>> {
        let mut inputs = Vec::new();
        for argument in arguments {
            for file in folders::expand(argument, "logs", visible_files, console)? {
                self.reserve(&file)?;
                inputs.push(self.open(&file, console)?);
            }
        }
        Ok(inputs)
    }

    /// Fails if an earlier argument or another flag names this file.
    pub(crate) fn reserve(&mut self, file: &Path) -> Result<()> {
        ensure!(
            self.given.insert(canonical(file)),
            "{} is given twice",
            file.display()
        );
        Ok(())
    }

    /// Returns a file as an input, or its copy if it is a pipe.
    pub(crate) fn open(&mut self, file: &Path, console: &mut Console<'_>) -> Result<Input> {
        let name = file.to_string_lossy().into_owned();
        let path = if name == "-" {
            self.copy(&name, console.input)?
        } else if file.is_file() {
            ensure!(
                !is_counterexample(file),
                "{name} is a counterexample, not a log or a history; `rerun` replays it, and `graph` draws it"
            );
            file.to_owned()
        } else {
            let mut pipe = File::open(file).with_context(|| format!("cannot read {name}"))?;
            self.copy(&name, &mut pipe)?
        };
        Ok(Input { name, path })
    }

    fn copy(&mut self, name: &str, pipe: &mut dyn Read) -> Result<PathBuf> {
        let mut copy = NamedTempFile::new().context("cannot make a temporary file")?;
        let size = io::copy(&mut pipe.take(self.max_pipe.saturating_add(1)), &mut copy)
            .with_context(|| format!("cannot copy {name} to a temporary file"))?;
        ensure!(
            size <= self.max_pipe,
            "{name}: the pipe exceeds the maximum of {} bytes; save it as a file, or raise --max-pipe",
            grouped(self.max_pipe)
        );
        let path = copy.path().to_owned();
        self.copies.push(copy);
        Ok(path)
    }
}

/// Returns whether a file begins as `check --out` writes it.
fn is_counterexample(file: &Path) -> bool {
    files::head(file).starts_with(b"{\n  \"schema\": \"concord.counterexample/")
}

fn canonical(file: &Path) -> PathBuf {
    fs::canonicalize(file).unwrap_or_else(|_| file.to_owned())
}

/// Returns the entries of a folder that count as inputs. A JUnit report does not: it may be this command's own.
pub(crate) fn visible_files(mut entries: Vec<PathBuf>) -> Vec<PathBuf> {
    entries.retain(|path| !folders::is_hidden(path) && path.is_file() && !junit::is_report(path));
    entries
}
