//! `concord replay`: traces recorded elsewhere, performed on the system itself.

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
use concord_cli::internal::{Format, GREEN, RED, Registry, YELLOW, counted};
use concord_cli::{Console, exit};

use crate::models::registry::{Source, System};
use crate::systems::replay::{Flaw, Live, Outcome, Replayed, configured};
use follow::{Growing, Piped};
use spool::{Unspooled, spooled};
use together::Together;

const EXAMPLES: &str = "\
Examples:
  concord replay counter trace.jsonl
  concord replay counter --format json traces/*.jsonl
  record | concord replay counter -
  concord replay counter --follow trace.jsonl
  concord replay causal --together a.jsonl b.jsonl

Traces may be in UTF-8 or UTF-16, with any line ends, and packed with gzip.

Exit codes of one trace or several:
  2  one cannot be used as a trace
  1  else: one diverges
  3  else: one is incomplete, as it ends within a line
  0  else

Limits:
  64 MiB      one line
  127 levels  objects and lists within each other
  16 GiB      standard input or a pipe, kept in the temporary folder (TMPDIR)
              since a trace is read twice; with --follow nothing is kept";

/// Replays traces of other implementations, and compares every result with concord's.
///
/// `counter`, `stats` and `broadcast` are judged by the system as upstream built it, known defects
/// included, the others and nodes of concord by the correct one.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct Replay {
    /// The system that the traces are of.
    #[arg(value_name = "SYSTEM")]
    system: String,

    /// Traces `concord/1`, as JSON Lines; `-` is standard input.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,

    /// Judge one trace while it is written.
    ///
    /// It ends at the first step that diverges or cannot be used, at the end of standard input or of a pipe, and when
    /// it is interrupted (Ctrl-C). The exit code is that of the steps judged by then.
    #[arg(long)]
    follow: bool,

    /// Also judge across the traces, one for each node of a `causal` group.
    ///
    /// Equal clocks must mean equal sets, what was received must have been submitted, and some interleaving must respect
    /// all messages. The verdict on the whole comes last, in JSON as `concord.together/1`, and gives the exit code.
    #[arg(long, conflicts_with = "follow")]
    together: bool,

    /// `json` prints one document `concord.replay/1` per file, each on a line.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

impl Replay {
    pub(super) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        let system = registry.system(&self.system)?;
        let is_input = |file: &&PathBuf| is_input(file.as_os_str());
        if self.files.iter().filter(is_input).count() > 1 {
            bail!("standard input can be read only once: `-` is given more than once");
        }
        if self.follow {
            if self.files.len() > 1 {
                bail!(
                    "--follow judges one trace, and {} are given",
                    self.files.len()
                );
            }
            console.catch_signals()?;
            let file = self.files[0].display();
            console.note(format_args!(
                "judging {file} while it is written, until Ctrl-C"
            ));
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
                Err(Unspooled::Input(error)) => (reference(system), unreadable(&error)),
                Err(Unspooled::NoRoom(error)) => {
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
                "{name} is judged as upstream built it, known defects included\n"
            ))?;
        }
        Ok(worst.exit())
    }
}

/// Verdicts, the worst last.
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

/// A verdict, and who judged.
type Judged = (&'static str, Replayed);

/// Replays a file.
fn replay(system: &System, file: &OsStr, console: &mut Console<'_>) -> Result<Judged, Unspooled> {
    judge(system, &mut open(file, console)?).map_err(Unspooled::Input)
}

/// Opens a file so that it can be read twice.
fn open(file: &OsStr, console: &mut Console<'_>) -> Result<BufReader<File>, Unspooled> {
    let source = match is_input(file) {
        true => spooled(&mut *console.input)?,
        false => {
            let mut file = File::open(file).map_err(Unspooled::Input)?;
            match is_regular(&file).map_err(Unspooled::Input)? {
                true => file,
                // A pipe can be read only once, and a trace is read twice.
                false => spooled(&mut file)?,
            }
        }
    };
    Ok(buffered(source))
}

/// Judges a log while it is written.
fn follow(system: &System, file: &OsStr, console: &mut Console<'_>) -> Result<Judged, Unspooled> {
    let interrupt = &console.interrupt;
    let source: io::Result<Box<dyn Read>> = match is_input(file) {
        true if console.owns_process => {
            Ok(Box::new(Piped::new(io::stdin(), Arc::clone(interrupt))))
        }
        true => Ok(Box::new(&mut *console.input)),
        false => File::open(file).and_then(|file| {
            let interrupt = Arc::clone(interrupt);
            Ok(match is_regular(&file)? {
                true => Box::new(Growing::new(file, interrupt)) as Box<dyn Read>,
                false => Box::new(Piped::new(file, interrupt)),
            })
        }),
    };
    let judged = source.and_then(|source| judge(system, &mut Live::new(buffered(source))?));
    let (judge, mut replayed) = judged.map_err(Unspooled::Input)?;
    // The writer goes on with the line that it was in.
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

fn judge(system: &System, mut source: &mut dyn Source) -> io::Result<Judged> {
    let judge = match configured(&mut source, "profile")? {
        // Running nodes are no upstream's.
        Some(profile) if profile == "node" => "correct",
        _ => reference(system),
    };
    Ok((judge, (system.replay)(source)?))
}

/// Line 0: no line of it was read.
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
