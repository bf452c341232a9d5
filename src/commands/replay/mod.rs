//! `concord replay`: replays recorded traces against a built-in system.

mod follow;
mod spool;
mod together;

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use anyhow::{Result, bail};
use clap::Args;
use concord_cli::internal::{Format, GREEN, RED, Registry, YELLOW, counted, limit_replay_memory};
use concord_cli::{Console, exit};

use crate::models::registry::{Source, System};
use crate::systems::replay::{Flaw, Live, Outcome, Replayed, configured};
use follow::{GrowingFile, PipeReader};
use spool::{SpoolError, spooled};
use together::Together;

const EXAMPLES: &str = "\
Examples:
  concord replay counter trace.jsonl
  concord replay counter --format json traces/*.jsonl
  record | concord replay counter -
  concord replay counter --follow trace.jsonl
  concord replay causal --together a.jsonl b.jsonl

Traces may be in UTF-8 or UTF-16, with any line ends, and compressed with gzip.

Exit codes (the first that applies):
  2  a trace is unusable
  1  a trace diverges
  3  a trace is incomplete: it ends mid-line
  0  all traces conform

Limits:
  64 MiB      one line
  127 levels  nesting of objects and lists
  16 GiB      standard input or a pipe, kept in the temporary folder (TMPDIR)
              because a trace is read twice; --follow keeps nothing";

/// Replay traces of other implementations, and compare every result with concord's.
///
/// Traces of `counter`, `stats` and `broadcast` are compared with upstream's behaviour, known defects included. Traces
/// of other systems and of concord's own nodes are compared with the correct implementation.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct Replay {
    /// System that the traces were recorded from.
    #[arg(value_name = "SYSTEM")]
    system: String,

    /// Trace files in the `concord/1` format (JSON Lines); `-` is standard input.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,

    /// Check one trace while it is being written.
    ///
    /// Stops at the first step that diverges or is unusable, at the end of standard input or a pipe, or on Ctrl-C. The
    /// exit code reflects the steps checked so far.
    #[arg(long)]
    follow: bool,

    /// Also check the traces against each other, one per node of a `causal` group.
    ///
    /// Equal clocks must imply equal sets, every received operation must have been submitted, and some interleaving
    /// must respect all messages. The overall verdict comes last (`concord.together/1` in JSON) and determines the exit
    /// code. The traces are held in memory, and some nodes may be omitted.
    #[arg(long, conflicts_with = "follow")]
    together: bool,

    /// Output format; `json` prints one `concord.replay/1` document per file, one per line.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

impl Replay {
    pub(super) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        let system = registry.system(&self.system)?;
        limit_replay_memory();
        let is_input = |file: &&PathBuf| is_input(file.as_os_str());
        if self.files.iter().filter(is_input).count() > 1 {
            bail!("standard input can be read only once: `-` is given more than once");
        }
        if self.follow {
            if self.files.len() > 1 {
                bail!("--follow takes one trace, got {}", self.files.len());
            }
            console.catch_signals()?;
            let file = self.files[0].display();
            console.note(format_args!("following {file}; press Ctrl-C to stop"));
        }
        let together = self.together.then(|| Together::new(system, &self.files));
        let mut together = together.transpose()?;
        let mut worst = Rank::Conforms;
        let mut judges = BTreeSet::new();
        for file in &self.files {
            let judged = match &mut together {
                Some(together) => together.replay(file.as_os_str(), console),
                None if self.follow => follow(system, file.as_os_str(), console),
                None => replay(system, file.as_os_str(), console),
            };
            let (judge, replayed) = match judged {
                Ok(judged) => judged,
                Err(SpoolError::Input(error)) => (reference(system), unreadable(&error)),
                Err(SpoolError::NoRoom(error)) => {
                    console.error(format_args!("{:#}", anyhow::Error::from(error)));
                    return Ok(exit::INTERNAL);
                }
            };
            judges.insert(judge);
            let name = file.to_string_lossy();
            match self.format {
                Format::Json => {
                    let mut document = replayed.to_json(system.name, &name);
                    document["judged_by"] = judge.into();
                    console.print_line(&document)?;
                }
                Format::Human => console.print(human(&name, &replayed))?,
            }
            worst = worst.max(Rank::of(&replayed));
        }
        if let Some(together) = together {
            worst = together.conclude(worst, self.format, console)?;
        }
        if self.format == Format::Human && judges.contains("upstream") {
            let name = system.name;
            console.print(format!(
                "{name} is compared with upstream's behaviour, known defects included\n"
            ))?;
        }
        Ok(worst.exit())
    }
}

/// The verdict on a trace, ordered from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Rank {
    Conforms,
    Incomplete,
    Diverges,
    Unusable,
}

impl Rank {
    fn of(replayed: &Replayed) -> Self {
        match replayed.outcome {
            Outcome::Conforms => Self::Conforms,
            Outcome::Diverges(_) => Self::Diverges,
            Outcome::Unusable { .. } if replayed.is_incomplete() => Self::Incomplete,
            Outcome::Unusable { .. } => Self::Unusable,
        }
    }

    fn exit(self) -> u8 {
        match self {
            Self::Conforms => exit::HOLDS,
            Self::Incomplete => exit::INCONCLUSIVE,
            Self::Diverges => exit::VIOLATED,
            Self::Unusable => exit::USAGE,
        }
    }
}

fn is_input(file: &OsStr) -> bool {
    file == "-"
}

/// The name of the reference implementation, and the result of the replay.
type ReplayResult = (&'static str, Replayed);

/// Replays a file.
fn replay(
    system: &System,
    file: &OsStr,
    console: &mut Console<'_>,
) -> Result<ReplayResult, SpoolError> {
    judge(system, &mut open(file, console)?).map_err(SpoolError::Input)
}

/// Opens a file so that it can be read twice.
fn open(file: &OsStr, console: &mut Console<'_>) -> Result<BufReader<File>, SpoolError> {
    let source = match is_input(file) {
        true => spooled(&mut *console.input)?,
        false => {
            let mut file = File::open(file).map_err(SpoolError::Input)?;
            match is_regular(&file).map_err(SpoolError::Input)? {
                true => file,
                // A pipe can be read only once, and a trace is read twice.
                false => spooled(&mut file)?,
            }
        }
    };
    Ok(buffered(source))
}

/// Replays a log while it is being written.
fn follow(
    system: &System,
    file: &OsStr,
    console: &mut Console<'_>,
) -> Result<ReplayResult, SpoolError> {
    let interrupt = &console.interrupt;
    let source: io::Result<Box<dyn Read>> = match is_input(file) {
        true if console.owns_process => Ok(Box::new(PipeReader::new(
            io::stdin(),
            Arc::clone(interrupt),
        ))),
        true => Ok(Box::new(&mut *console.input)),
        false => File::open(file).and_then(|file| {
            let interrupt = Arc::clone(interrupt);
            Ok(match is_regular(&file)? {
                true => Box::new(GrowingFile::new(file, interrupt)) as Box<dyn Read>,
                false => Box::new(PipeReader::new(file, interrupt)),
            })
        }),
    };
    let judged = source.and_then(|source| judge(system, &mut Live::new(buffered(source))?));
    let (judge, mut replayed) = judged.map_err(SpoolError::Input)?;
    // After an interrupt, a partial last line is not an error: the writer is still writing it.
    if interrupt.load(Ordering::Relaxed) && replayed.is_incomplete() {
        replayed.outcome = Outcome::Conforms;
    }
    Ok((judge, replayed))
}

fn is_regular(file: &File) -> io::Result<bool> {
    Ok(file.metadata()?.is_file())
}

fn buffered<R: Read>(source: R) -> BufReader<R> {
    BufReader::with_capacity(1 << 16, source)
}

/// Returns the implementation that traces are compared with; `upstream` includes known defects.
fn reference(system: &System) -> &'static str {
    match system.name {
        "counter" | "stats" | "broadcast" => "upstream",
        _ => "correct",
    }
}

fn judge(system: &System, mut source: &mut dyn Source) -> io::Result<ReplayResult> {
    let judge = match configured(&mut source, "profile")? {
        // Traces of concord's own nodes do not have upstream's defects.
        Some(profile) if profile == "node" => "correct",
        _ => reference(system),
    };
    Ok((judge, (system.replay)(source)?))
}

/// Returns the result for an unreadable file. Line 0 means that no line was read.
fn unreadable(error: &io::Error) -> Replayed {
    let flaw = Flaw::of_line(format!("the file cannot be read: {error}"));
    let outcome = Outcome::Unusable { line: 0, flaw };
    Replayed { steps: 0, outcome }
}

fn human(file: &str, replayed: &Replayed) -> String {
    match &replayed.outcome {
        Outcome::Conforms => {
            let steps = counted(replayed.steps as usize, "step");
            format!("{file}: {GREEN}conforms{GREEN:#}, {steps}\n")
        }
        Outcome::Diverges(divergence) => format!(
            "{file}: {RED}diverges{RED:#} at line {}: {}\n  the trace says       {}\n  the \
             reference gives  {}\n",
            divergence.line, divergence.op, divergence.expected, divergence.actual
        ),
        Outcome::Unusable { line, .. } if replayed.is_incomplete() => {
            let steps = counted(replayed.steps as usize, "step");
            let conform = if replayed.steps == 1 {
                "conforms"
            } else {
                "conform"
            };
            format!(
                "{file}: {YELLOW}incomplete{YELLOW:#}, {steps} {conform}; the file ends within line {line}\n"
            )
        }
        Outcome::Unusable { line: 0, flaw } => {
            format!("{file}: {YELLOW}unusable{YELLOW:#}: {flaw}\n")
        }
        Outcome::Unusable { line, flaw } => {
            format!("{file}: {YELLOW}unusable{YELLOW:#} at line {line}: {flaw}\n")
        }
    }
}
