//! Replays recorded traces (format `concord/1`) on a system's state machine.
//!
//! A trace is JSON Lines: a header, then one step per line with its operation, arguments and result. [`replay`] reads
//! it twice: the first pass validates the whole file, and the second performs the steps and compares every result.
//! Memory use is independent of the file's length, except for the system's own state and the names that the vocabulary
//! stores.
//!
//! Input may be gzip or have a byte-order mark, have any line endings and blank lines, and be truncated by a killed writer.

mod abridge;
mod args;
mod defects;
mod line;
mod lines;
mod live;
mod memory;
mod number;
mod syntax;
mod text;

use std::fmt;
use std::io::{self, BufRead, Seek, SeekFrom};

use serde::Serialize;
use serde_json::{Value, json};

pub use abridge::abridged;
pub use args::{Args, Exact, Integer, excerpt};
pub use defects::{Defect, Injection, Reference, References};
pub use line::{JsonLines, MAX_DEPTH, TextLine, TextLines, kind};
pub use lines::{LONGEST_LINE, MIN_HOLE};
pub use live::Live;
pub use memory::{Footprint, set_room_check};
pub use syntax::Syntax;
pub use text::{decode, read_text};

/// A parser for one system's traces. It validates the configuration and the steps, and converts them to typed values.
pub trait Vocabulary: Sized {
    /// The system's name in the trace header.
    const SYSTEM: &'static str;
    /// A step with its arguments.
    type Step;

    /// Parses the header's `config`.
    ///
    /// # Errors
    /// If a field is invalid. The error names the field.
    fn configure(config: &Args<'_>) -> Result<Self, Flaw>;

    /// Parses one step. Called once per step, in order, so later steps can refer to names that earlier ones define.
    ///
    /// # Errors
    /// If a field is invalid. The error names the field.
    fn parse(&mut self, op: &str, args: &Args<'_>) -> Result<Self::Step, Flaw>;
}

/// Performs the steps of a trace on a system's state machine.
pub trait Interpreter {
    /// The parser for this interpreter's steps.
    type Vocabulary: Vocabulary;

    /// Performs one step and returns its result.
    ///
    /// # Errors
    /// If the step is invalid in a way that only execution shows, such as an impossible choice, or if a store fails.
    fn perform(&mut self, step: <Self::Vocabulary as Vocabulary>::Step) -> Result<Answer, Flaw>;

    /// Returns whether the arguments of a step show the implementation's state, which [`perform`](Self::perform) checks.
    /// Such a step counts as a read although it returns null.
    fn shows_state(_step: &<Self::Vocabulary as Vocabulary>::Step) -> bool {
        false
    }

    /// Receives the line number of the step that is performed next.
    fn set_line(&mut self, _line: u64) {}
}

/// The result of one step.
#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    /// The step returned this value.
    Returns(Value),
    /// The step failed with this error code.
    Fails(&'static str),
}

impl Answer {
    fn to_json(&self) -> Value {
        match self {
            Self::Returns(value) => json!({ "returns": value }),
            Self::Fails(code) => json!({ "fails": code }),
        }
    }
}

/// A parse error: the reason why a line of a trace is unusable.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Flaw {
    /// The invalid field, or `None` if the line is not a JSON object.
    pub field: Option<String>,
    /// A description of the actual and the expected value.
    pub message: String,
}

impl Flaw {
    /// Creates an error for `field`.
    pub fn of(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            field: Some(abridged(&field.into())),
            message: abridged(&message.into()),
        }
    }

    /// Creates an error for the line as a whole.
    pub fn of_line(message: impl Into<String>) -> Self {
        Self {
            field: None,
            message: abridged(&message.into()),
        }
    }

    /// Returns the error for a truncated last line, whose writer was killed or is still running.
    fn torn() -> Self {
        Self::of_line("the file ends within this line")
    }

    /// Returns whether the error is a truncated last line, as a killed or running writer leaves it.
    pub fn is_torn(&self) -> bool {
        *self == Self::torn()
    }
}

impl fmt::Display for Flaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.field {
            Some(field) => write!(f, "{field}: {}", self.message),
            None => write!(f, "{}", self.message),
        }
    }
}

/// The outcome of replaying one trace.
#[derive(Clone, PartialEq, Debug)]
pub enum Outcome {
    /// Every result matches the trace. [`Replayed::conforms`] also demands that there were results to compare.
    Conforms,
    /// A result differs from the trace.
    Diverges(Divergence),
    /// A line is invalid or the file is unreadable. This includes a truncated last line; see
    /// [`Replayed::is_incomplete`].
    Unusable {
        /// The line number, from 1.
        line: u64,
        /// The parse error.
        flaw: Flaw,
    },
}

/// The first step whose result differs from the trace.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Divergence {
    /// The line number, from 1.
    pub line: u64,
    pub op: String,
    /// The result recorded in the trace.
    pub expected: Value,
    /// The result that the replay produced.
    pub actual: Value,
    /// The known defects of upstream with which the replay gives the results of the trace, up to this one. Empty if they
    /// do not explain the divergence.
    pub defects: Vec<Defect>,
}

/// What a trace lacks for a verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Missing {
    /// The trace has no step.
    Steps,
    /// Every step returns null, so an implementation that does nothing would give the same trace.
    Read,
}

impl Missing {
    /// Returns the name that [allows](Replayed::allow) the omission.
    pub fn name(self) -> &'static str {
        match self {
            Self::Steps => "no_steps",
            Self::Read => "no_read",
        }
    }

    /// Says what is missing, and how to get it.
    pub fn message(self) -> &'static str {
        match self {
            Self::Steps => "the trace has no step; record the operations after its header",
            Self::Read => "every step returns null, so no value is compared; record a read",
        }
    }
}

/// The verdict on one file.
#[derive(Clone, PartialEq, Debug)]
pub struct Replayed {
    /// The number of steps whose results matched. It is 0 for an unusable file, unless the file is only truncated.
    pub steps: u64,
    /// The outcome of the replay.
    pub outcome: Outcome,
    /// What the steps lack for a verdict, if all of them match.
    pub missing: Option<Missing>,
}

impl Replayed {
    /// Returns the verdict on a file with an invalid line.
    pub fn unusable(line: u64, flaw: Flaw) -> Self {
        Self {
            steps: 0,
            outcome: Outcome::Unusable { line, flaw },
            missing: None,
        }
    }

    /// Returns whether every result matches, and nothing is [missing](Self::missing).
    pub fn conforms(&self) -> bool {
        self.outcome == Outcome::Conforms && self.missing.is_none()
    }

    /// Says that the omission with this [name](Missing::name) is intended.
    #[must_use]
    pub fn allow(mut self, name: impl Into<String>) -> Self {
        self.missing.take_if(|it| it.name() == name.into());
        self
    }

    /// Returns whether all complete lines match but the last line is truncated, as a killed or running writer leaves
    /// it.
    pub fn is_incomplete(&self) -> bool {
        matches!(&self.outcome, Outcome::Unusable { flaw, .. } if flaw.is_torn())
    }

    /// Returns the verdict's name: `conforms`, `diverges`, `unusable`, `incomplete` or `inconclusive`.
    pub fn verdict(&self) -> &'static str {
        match self.outcome {
            Outcome::Conforms if self.conforms() => "conforms",
            Outcome::Conforms => "inconclusive",
            Outcome::Diverges(_) => "diverges",
            Outcome::Unusable { .. } if self.is_incomplete() => "incomplete",
            Outcome::Unusable { .. } => "unusable",
        }
    }

    /// Returns the report in the JSON format `concord.replay/1`. `file` is the file name as the user gave it.
    pub fn to_json(&self, system: &str, file: &str) -> Value {
        let mut document = json!({
            "schema": "concord.replay/1", "system": system, "file": file, "steps": self.steps, "verdict": self.verdict(),
        });
        match &self.outcome {
            Outcome::Conforms => {}
            Outcome::Diverges(divergence) => {
                // `expected` and `actual` are the original field names. The other fields name the source of each value.
                let Divergence {
                    line,
                    op,
                    expected,
                    actual,
                    defects,
                } = divergence;
                document["divergence"] = json!({
                    "line": line, "op": op, "expected": expected, "actual": actual,
                    "trace": expected, "reference": actual, "defects": defects,
                });
            }
            Outcome::Unusable { line, flaw } => {
                document["error"] =
                    json!({"line": line, "field": flaw.field, "message": flaw.message});
            }
        }
        document
    }
}

/// Replays one trace. `build` creates the interpreter from the header's configuration.
///
/// # Errors
/// Only if reading `source` fails. All other problems are part of the verdict.
pub fn replay<T: Interpreter>(
    mut source: impl BufRead + Seek,
    build: impl FnOnce(&T::Vocabulary) -> Result<T, Flaw>,
) -> io::Result<Replayed> {
    let start = source.stream_position()?;
    let mut first = Pass::<T::Vocabulary>::begin(&mut source)?;
    let interpreter = match &mut first {
        Err((line, flaw)) => return Ok(Replayed::unusable(*line, flaw.clone())),
        Ok(pass) => {
            while let Some(step) = pass.next()? {
                match step {
                    Ok(_) => {}
                    // The steps before the truncated line are still checked.
                    Err((_, flaw)) if flaw.is_torn() => break,
                    Err((line, flaw)) => return Ok(Replayed::unusable(line, flaw)),
                }
            }
            build(&pass.vocabulary).map_err(|flaw| (pass.header_line, flaw))
        }
    };
    drop(first);
    let interpreter = match interpreter {
        Ok(interpreter) => interpreter,
        Err((line, flaw)) => return Ok(Replayed::unusable(line, flaw)),
    };
    source.seek(SeekFrom::Start(start))?;
    match Pass::begin(&mut source)? {
        Ok(second) => perform(second, interpreter, u64::MAX),
        Err((line, flaw)) => Ok(Replayed::unusable(line, flaw)),
    }
}

/// Performs up to `max_steps` steps, and compares their results.
fn perform<T: Interpreter>(
    mut pass: Pass<'_, T::Vocabulary>,
    mut interpreter: T,
    max_steps: u64,
) -> io::Result<Replayed> {
    let mut replayed = Replayed {
        steps: 0,
        outcome: Outcome::Conforms,
        missing: Some(Missing::Steps),
    };
    while replayed.steps < max_steps
        && let Some(next) = pass.next()?
    {
        let step = match next {
            Ok(step) => step,
            Err((line, flaw)) if flaw.is_torn() => {
                replayed.outcome = Outcome::Unusable { line, flaw };
                break;
            }
            Err((line, flaw)) => return Ok(Replayed::unusable(line, flaw)),
        };
        let shows_state = T::shows_state(&step.step);
        interpreter.set_line(step.line);
        let answer = match interpreter.perform(step.step) {
            Ok(answer) => answer,
            Err(flaw) => return Ok(Replayed::unusable(step.line, flaw)),
        };
        let actual = answer.to_json();
        if actual != step.expected && !number::same(&actual, &step.expected) {
            replayed.missing = None;
            replayed.outcome = Outcome::Diverges(Divergence {
                line: step.line,
                op: step.op,
                expected: step.expected,
                actual,
                defects: Vec::new(),
            });
            break;
        }
        replayed.steps += 1;
        if shows_state || answer != Answer::Returns(Value::Null) {
            replayed.missing = None;
        } else if replayed.missing.is_some() {
            replayed.missing = Some(Missing::Read);
        }
    }
    Ok(replayed)
}

/// Returns a member of the `config` in a trace's header, if the header is readable. Restores the position of `source`.
///
/// # Errors
/// Only if reading `source` fails.
pub fn configured(source: &mut (impl BufRead + Seek), member: &str) -> io::Result<Option<Value>> {
    let start = source.stream_position()?;
    let header = JsonLines::open(&mut *source)?.next().transpose()?;
    source.seek(SeekFrom::Start(start))?;
    let object = header.and_then(|(_, object)| object.ok());
    Ok(object.and_then(|mut object| object.get_mut("config")?.as_object_mut()?.remove(member)))
}

/// A line number with its parse error.
type LineError = (u64, Flaw);

/// One pass over a trace from its first line.
struct Pass<'a, V> {
    lines: JsonLines<'a>,
    header_line: u64,
    vocabulary: V,
}

struct Step<S> {
    line: u64,
    op: String,
    step: S,
    expected: Value,
}

impl<'a, V: Vocabulary> Pass<'a, V> {
    fn begin(source: impl BufRead + 'a) -> io::Result<Result<Self, LineError>> {
        let mut lines = JsonLines::beginning_with("a header", source)?;
        let Some((header_line, header)) = lines.next().transpose()? else {
            let flaw = Flaw::of("trace", "the file is empty, expected a header");
            return Ok(Err((1, flaw)));
        };
        let vocabulary = header.and_then(|object| {
            line::header::<V>(&object)?;
            let config = args::object(&object, "config", "config")?;
            V::configure(&Args::new("config", config))
        });
        Ok(match vocabulary {
            Ok(vocabulary) => Ok(Self {
                lines,
                header_line,
                vocabulary,
            }),
            Err(flaw) => Err((header_line, flaw)),
        })
    }

    fn next(&mut self) -> io::Result<Option<Result<Step<V::Step>, LineError>>> {
        let Some((line, object)) = self.lines.next().transpose()? else {
            return Ok(None);
        };
        let step = object.and_then(|mut object| {
            let op = line::op(&object)?;
            let args = args::object(&object, "args", "args")?;
            let step = self.vocabulary.parse(&op, &Args::new("args", args))?;
            let expected = line::expected(&mut object)?;
            Ok(Step {
                line,
                op,
                step,
                expected,
            })
        });
        Ok(Some(step.map_err(|flaw| (line, flaw))))
    }
}
