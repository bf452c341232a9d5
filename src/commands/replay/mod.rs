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
use concord_checker::registry::{Source, System};
use concord_cli::options::{Allowed, Format, limit_replay_memory};
use concord_cli::registry::Registry;
use concord_cli::text::{GREEN, RED, YELLOW, counted};
use concord_cli::{Console, exit};
use concord_search::omission::{self, Omission};
use concord_trace::{Defect, Flaw, Live, Missing, Outcome, Reference, Replayed, configured};
use serde_json::json;

use follow::{GrowingFile, PipeReader};
use spool::{BoundedZeros, NoRoom, Spool};
use together::Together;

const EXAMPLES: &str = "\
Examples:
  concord replay counter trace.jsonl
  concord replay counter --format json traces/*.jsonl
  record | concord replay counter -
  concord replay counter --upstream trace.jsonl
  concord replay counter --follow trace.jsonl
  concord replay causal --together a.jsonl b.jsonl

Traces may be in UTF-8, or in UTF-16 with a byte-order mark, have any line ends, and be compressed with gzip.

Exit codes (the first that applies):
  2  a trace is unusable
  1  a trace diverges
  3  a trace ends mid-line, or has nothing to compare
  0  all traces conform

Limits:
  64 MiB      one line, or a run of zeros in a pipe
  127 levels  nesting of objects and lists
  16 GiB      standard input or a pipe, kept in the temporary folder (TMPDIR)
              because a trace is read twice; --follow needs no folder";

// Stored traces lack these members of the header, so the earlier behaviour has to stay the default.
const NO_REVISION: &str =
    "revision 1, which keeps upstream's hazards; for revision 2, add `\"revision\":2` to `config`";
const NO_VERSIONS: &str =
    "nodes that do not merge versions; if yours do, add `\"versions\":\"merged\"` to `config`";

/// Replay traces of other implementations, and compare every result with concord's.
///
/// Traces are compared with the correct implementation. If known defects of upstream explain a divergence, it names
/// them.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct Replay {
    /// System that the traces were recorded from.
    #[arg(value_name = "SYSTEM")]
    system: String,

    /// Trace files in the `concord/1` format (JSON Lines); `-` is standard input.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,

    /// Compare with upstream's behaviour, known defects included.
    ///
    /// Affects only `counter`, `stats` and `broadcast`, and not the traces of concord's own nodes.
    #[arg(long, help_heading = "What to check")]
    upstream: bool,

    #[command(flatten)]
    allowed: Allowed,

    /// Check one trace while it is being written.
    ///
    /// Stops at the first step that diverges or is unusable, at the end of standard input or a pipe, or on Ctrl-C. The
    /// exit code reflects the steps written so far.
    #[arg(long, help_heading = "Input")]
    follow: bool,

    /// Also check the traces against each other, one per node of a `causal` group.
    ///
    /// Equal clocks must imply equal sets, every received operation must have been submitted, and some interleaving
    /// must respect all messages. The overall verdict comes last (`concord.together/1` in JSON) and determines the exit
    /// code. The traces are held in memory, and some nodes may be omitted.
    #[arg(long, conflicts_with = "follow", help_heading = "Input")]
    together: bool,

    /// Output format; `json` prints one `concord.replay/1` document per file, one per line.
    #[arg(long, value_enum, default_value_t, help_heading = "Output")]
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
        let mut notes = BTreeSet::new();
        let reference = if self.upstream {
            Reference::Upstream
        } else {
            Reference::Correct
        };
        for file in &self.files {
            let judged = match &mut together {
                Some(together) => together.replay(file.as_os_str(), console),
                None if self.follow => follow(system, reference, file.as_os_str(), console),
                None => replay(system, reference, file.as_os_str(), console),
            };
            let (basis, replayed) = match judged.map_err(io::Error::downcast::<NoRoom>) {
                Ok(judged) => judged,
                Err(Err(error)) => (Basis::of(system, reference), unreadable(&error)),
                Err(Ok(no_room)) => {
                    console.error(no_room);
                    return Ok(exit::INTERNAL);
                }
            };
            notes.extend(basis.note);
            let missing = replayed.missing.iter();
            let omissions = missing.map(|it| Omission::new(it.name(), it.message()));
            let mut omissions = Vec::from_iter(omissions);
            omission::allow(&mut omissions, &self.allowed.names);
            let replayed = self.allowed.names.iter().fold(replayed, Replayed::allow);
            let name = file.to_string_lossy();
            match self.format {
                Format::Json => {
                    let mut document = replayed.to_json(system.name, &name);
                    document["judged_by"] = json!(basis.reference);
                    document["omissions"] = json!(omissions);
                    console.print_line(&document)?;
                }
                Format::Human => {
                    console.print(human(&name, &replayed) + &omission_lines(&omissions))?;
                }
            }
            worst = worst.max(Rank::of(&replayed));
        }
        if let Some(together) = together {
            worst = together.conclude(worst, &self.allowed, self.format, console)?;
        }
        if self.format == Format::Human {
            for note in notes {
                console.print(format!("{} is compared with {note}\n", system.name))?;
            }
        }
        Ok(worst.exit())
    }
}

/// The verdict on a trace, ordered from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Rank {
    Conforms,
    Inconclusive,
    Incomplete,
    Diverges,
    Unusable,
}

impl Rank {
    fn of(replayed: &Replayed) -> Self {
        match replayed.outcome {
            Outcome::Conforms if replayed.conforms() => Self::Conforms,
            Outcome::Conforms => Self::Inconclusive,
            Outcome::Diverges(_) => Self::Diverges,
            Outcome::Unusable { .. } if replayed.is_incomplete() => Self::Incomplete,
            Outcome::Unusable { .. } => Self::Unusable,
        }
    }

    fn exit(self) -> u8 {
        match self {
            Self::Conforms => exit::HOLDS,
            Self::Inconclusive | Self::Incomplete => exit::INCONCLUSIVE,
            Self::Diverges => exit::VIOLATED,
            Self::Unusable => exit::USAGE,
        }
    }
}

fn is_input(file: &OsStr) -> bool {
    file == "-"
}

/// The behaviour that a trace is compared with.
#[derive(Clone, Copy)]
struct Basis {
    reference: Reference,
    /// Names the behaviour, unless it is that of concord's current code.
    note: Option<&'static str>,
}

impl Basis {
    const CORRECT: Self = Self {
        reference: Reference::Correct,
        note: None,
    };

    /// Returns the basis for a system's traces, unless their header selects another.
    fn of(system: &System, reference: Reference) -> Self {
        match (system.name, reference) {
            ("counter" | "stats" | "broadcast", Reference::Upstream) => Self {
                reference,
                note: Some("upstream's behaviour, known defects included"),
            },
            _ => Self::CORRECT,
        }
    }
}

type ReplayResult = (Basis, Replayed);

/// Replays a file.
fn replay(
    system: &System,
    reference: Reference,
    file: &OsStr,
    console: &mut Console<'_>,
) -> io::Result<ReplayResult> {
    check(system, reference, &mut *open(file, console)?)
}

/// Opens a file so that it can be read twice.
fn open<'a>(file: &OsStr, console: &'a mut Console<'_>) -> io::Result<Box<dyn Source + 'a>> {
    let pipe: Box<dyn Read + 'a> = if is_input(file) {
        Box::new(&mut *console.input)
    } else {
        let file = File::open(file)?;
        if is_regular(&file)? {
            return Ok(Box::new(buffered(file)));
        }
        Box::new(file)
    };
    Ok(Box::new(buffered(Spool::new(BoundedZeros::new(pipe))?)))
}

/// Replays a log while it is being written.
fn follow(
    system: &System,
    reference: Reference,
    file: &OsStr,
    console: &mut Console<'_>,
) -> io::Result<ReplayResult> {
    let interrupt = &console.interrupt;
    let source: io::Result<Box<dyn Read>> = match is_input(file) {
        true if console.owns_process => Ok(Box::new(PipeReader::new(
            BoundedZeros::new(io::stdin()),
            Arc::clone(interrupt),
        ))),
        true => Ok(Box::new(&mut *console.input)),
        false => File::open(file).and_then(|file| {
            let interrupt = Arc::clone(interrupt);
            Ok(match is_regular(&file)? {
                true => Box::new(GrowingFile::new(file, interrupt)) as Box<dyn Read>,
                false => Box::new(PipeReader::new(BoundedZeros::new(file), interrupt)),
            })
        }),
    };
    let (basis, mut replayed) = check(system, reference, &mut Live::new(buffered(source?))?)?;
    // After an interrupt, a partial last line is not an error: the writer is still writing it.
    if interrupt.load(Ordering::Relaxed) && replayed.is_incomplete() {
        replayed.outcome = Outcome::Conforms;
        // The partial line may be the header.
        if replayed.steps == 0 {
            replayed.missing = Some(Missing::Steps);
        }
    }
    Ok((basis, replayed))
}

fn is_regular(file: &File) -> io::Result<bool> {
    Ok(file.metadata()?.is_file())
}

fn buffered<R: Read>(source: R) -> BufReader<R> {
    BufReader::with_capacity(1 << 16, source)
}

fn check(
    system: &System,
    reference: Reference,
    mut source: &mut dyn Source,
) -> io::Result<ReplayResult> {
    let mut basis = Basis::of(system, reference);
    let mut member = |name| configured(&mut source, name).map(Option::unwrap_or_default);
    match system.name {
        // concord's own nodes do not have upstream's defects.
        "counter" if member("profile")? == "node" => basis = Basis::CORRECT,
        "catalog" if member("revision")?.is_null() => basis.note = Some(NO_REVISION),
        "pullsync" if member("versions")?.is_null() => basis.note = Some(NO_VERSIONS),
        _ => {}
    }
    Ok((basis, (system.replay)(source, basis.reference)?))
}

/// Returns the result for an unreadable file. Line 0 means that no line was read.
fn unreadable(error: &io::Error) -> Replayed {
    let flaw = Flaw::of_line(format!("the file cannot be read: {error}"));
    Replayed::unusable(0, flaw)
}

fn human(file: &str, replayed: &Replayed) -> String {
    match &replayed.outcome {
        Outcome::Conforms => {
            let steps = counted(replayed.steps as usize, "step");
            let colour = if replayed.conforms() { GREEN } else { YELLOW };
            format!(
                "{file}: {colour}{}{colour:#}, {steps}\n",
                replayed.verdict()
            )
        }
        Outcome::Diverges(divergence) => format!(
            "{file}: {RED}diverges{RED:#} at line {}: {}\n  the trace says       {}\n  the \
             reference gives  {}\n{}",
            divergence.line,
            divergence.op,
            divergence.expected,
            divergence.actual,
            defect_lines(&divergence.defects)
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

fn defect_lines(defects: &[Defect]) -> String {
    if defects.is_empty() {
        return String::new();
    }
    let line = |Defect { id, summary }: &Defect| {
        format!("  explained by upstream's known defect {id}: {summary}\n")
    };
    let lines: String = defects.iter().map(line).collect();
    lines + "  To compare with upstream, known defects included, pass `--upstream`.\n"
}

fn omission_lines(omissions: &[Omission]) -> String {
    let indented = |it: &Omission| format!("  {}\n", it.to_string().replace('\n', "\n  "));
    omissions.iter().map(indented).collect()
}
