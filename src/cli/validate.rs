//! `concord validate`: whether logs are behaviours of a model.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Args;
use concord_checker::conformance::{Conformance, Log, Mapping, Specification, Validated};
use serde_json::json;
use tempfile::NamedTempFile;

use crate::check::saved;
use crate::options::Format;
use crate::registry::Registry;
use crate::specification::{ModelArgs, table};
use crate::{Console, exit, page};

const EXAMPLES: &str = "\
Examples:
  concord validate counter/replicated a.jsonl b.jsonl --mapping counter.toml     the nodes of one run
  concord validate counter/replicated runs/* --apart --coverage --html logs.html

0: every run conforms; 1: one is refused; 2: a log or the mapping cannot be used; 3: a log is cut short, or a limit is reached.";

/// Judges whether logs of a system are a behaviour that a model allows.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Validate {
    #[command(flatten)]
    model: ModelArgs,

    /// JSON Lines, a file for each node. A folder stands for its files, and `-` for standard input.
    #[arg(value_name = "LOG", required = true)]
    logs: Vec<PathBuf>,

    /// A TOML file that says what the lines mean.
    #[arg(long, value_name = "FILE")]
    mapping: Option<PathBuf>,

    /// Kinds of action that are not logged, in place of those of the mapping; `*` is any.
    #[arg(long, value_name = "KIND,...", value_delimiter = ',')]
    hidden: Vec<String>,

    /// Most of these before each line.
    #[arg(long, value_name = "N", requires = "hidden", default_value_t = 3)]
    max_hidden: u16,

    /// Takes each LOG for a run of its own.
    #[arg(long)]
    apart: bool,

    /// Also tells what the runs visited of the model, and what they never did.
    #[arg(long)]
    coverage: bool,

    /// `json` prints one document `concord.validate/1`.
    #[arg(long, value_enum, default_value_t)]
    format: Format,

    /// Saves the explained part of each refused run in this directory, for `rerun` and `graph`.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,

    /// Also writes verdicts, counterexamples and coverage to this page.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

impl Validate {
    pub(crate) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        self.model
            .with(registry, console, |specification, console| {
                self.validate(&registry.program, specification, console)
            })
    }

    fn validate(
        &self,
        program: &str,
        specification: &Specification,
        console: &mut Console<'_>,
    ) -> Result<u8> {
        let mut copies = Vec::new();
        let logs = self.runs(console, &mut copies)?;
        if let Some(directory) = &self.out {
            saved::create(directory)?;
        }
        console.catch_signals()?;
        let mut runs = Vec::new();
        for (number, log) in (1..).zip(&logs) {
            let run = specification.validate(log)?;
            if self.format == Format::Human {
                console.print(&run)?;
            }
            self.save(number, &run, console)?;
            runs.push(run);
        }
        let coverage = self
            .coverage
            .then(|| specification.covered_by(&logs))
            .transpose()?;
        match self.format {
            Format::Human => console.print(coverage.as_ref().map(table).unwrap_or_default())?,
            Format::Json => console.print_document(&json!({
                "schema": "concord.validate/1", "model": specification.name(), "runs": runs, "coverage": coverage,
            }))?,
        }
        if let Some(file) = &self.html {
            let page = page::logs(program, &specification.name(), &runs, coverage.as_ref());
            fs::write(file, page).with_context(|| format!("cannot write {}", file.display()))?;
        }
        let count = |verdict| runs.iter().filter(|run| run.verdict == verdict).count();
        Ok(match count(Conformance::Refused) {
            0 if count(Conformance::Conforms) == runs.len() => exit::HOLDS,
            0 => exit::INCONCLUSIVE,
            _ => exit::VIOLATED,
        })
    }

    /// The log of each run. What cannot be read twice is copied.
    fn runs(&self, console: &mut Console<'_>, copies: &mut Vec<NamedTempFile>) -> Result<Vec<Log>> {
        let mapping = self.mapping.as_ref().map(Mapping::open).transpose()?;
        let mut empty = Log::default().mapped(mapping.unwrap_or_default());
        if !self.hidden.is_empty() {
            empty = empty.hidden(&self.hidden, self.max_hidden);
        }
        let same = |file: &PathBuf| fs::canonicalize(file).unwrap_or_else(|_| file.clone());
        let (mut runs, mut given) = (
            Vec::new(),
            BTreeSet::from_iter(self.html.iter().chain(&self.mapping).map(same)),
        );
        for paths in self
            .logs
            .chunks(if self.apart { 1 } else { self.logs.len() })
        {
            let mut log = empty.clone();
            for file in paths
                .iter()
                .map(|path| files(path))
                .collect::<Result<Vec<_>>>()?
                .concat()
            {
                let name = file.to_string_lossy();
                ensure!(given.insert(same(&file)), "{name} is given twice");
                if file.is_file() && name != "-" {
                    log = log.file(&name, &file);
                    continue;
                }
                let mut copy = NamedTempFile::new().context("cannot make a temporary file")?;
                let copied = match &*name {
                    "-" => io::copy(console.input, &mut copy),
                    _ => File::open(&file).and_then(|mut pipe| io::copy(&mut pipe, &mut copy)),
                };
                copied.with_context(|| format!("cannot read {name}"))?;
                log = log.file(&name, copy.path());
                copies.push(copy);
            }
            runs.push(log);
        }
        Ok(runs)
    }

    fn save(&self, number: usize, run: &Validated, console: &mut Console<'_>) -> Result<()> {
        let (Some(directory), Some(refusal)) = (&self.out, &run.refusal) else {
            return Ok(());
        };
        match &refusal.prefix {
            Some(prefix) => {
                let file = directory.join(format!("{number}-{}", prefix.counterexample.file_name()));
                saved::write(&file, prefix)?;
                console.note(format_args!("the explained part is {}", file.display()));
            }
            None => console.note("the explained part is not saved: it has over 100,000 steps, or a limit was reached"),
        }
        Ok(())
    }
}

/// A file, or those of a folder that are not hidden.
fn files(path: &Path) -> Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let entries = fs::read_dir(path).and_then(Iterator::collect::<io::Result<Vec<_>>>);
    let entries = entries.with_context(|| format!("cannot read the folder {}", path.display()))?;
    let shown = entries
        .iter()
        .filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    let mut files: Vec<_> = shown
        .map(fs::DirEntry::path)
        .filter(|file| file.is_file())
        .collect();
    ensure!(
        !files.is_empty(),
        "the folder {} has no logs",
        path.display()
    );
    files.sort();
    Ok(files)
}
