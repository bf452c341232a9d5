//! Traces recorded elsewhere, replayed on a core (`concord/1`).
//!
//! A trace is JSON Lines: a header, then one step per line with its operation, arguments and result.
//! [`replay`] reads it twice: the first pass checks the form of the whole file, the second performs
//! the steps and compares every result. Memory does not grow with the length of the file beyond what
//! the core itself keeps and the names that the vocabulary must remember.
//!
//! Logs are read as people bring them (`text`, `lines`): in UTF-16 or packed, with any line ends, and cut short by
//! the end of their writer.

mod args;
mod line;
mod lines;
mod live;
mod number;
mod syntax;
mod text;

/// Building blocks for the log readers of `concord-checker`. Not part of the stable API.
#[doc(hidden)]
pub mod internal {
    pub use crate::line::{MAX_DEPTH, TextLine, TextLines, kind};
    pub use crate::syntax::Syntax;
    pub use crate::text::decode;
}

use std::fmt;
use std::io::{self, BufRead, Seek, SeekFrom};

use serde::Serialize;
use serde_json::{Map, Value, json};

pub use args::{Args, Exact, Integer};
pub use line::JsonLines;
pub use lines::LONGEST_LINE;
pub use live::Live;
pub use text::{read_text, read_torn_text};

use line::{Objects, Parsed};

/// What a system's traces may say: checks configuration and steps, and gives them types.
pub trait Vocabulary: Sized {
    /// Name of the system in the header.
    const SYSTEM: &'static str;
    /// A step with its arguments.
    type Step;

    /// Reads the header's `config`.
    ///
    /// # Errors
    /// The field at fault.
    fn configure(config: &Args<'_>) -> Result<Self, Flaw>;

    /// Reads one step. Called once per step, in order: names that a step gives are known to later
    /// ones.
    ///
    /// # Errors
    /// The field at fault.
    fn parse(&mut self, op: &str, args: &Args<'_>) -> Result<Self::Step, Flaw>;
}

/// Performs the steps of a trace on a core.
pub trait Interpreter {
    /// What it understands.
    type Vocabulary: Vocabulary;

    /// Performs one step and says what it gave.
    ///
    /// # Errors
    /// What only running can show: a choice that is impossible, or a store that failed.
    fn perform(&mut self, step: <Self::Vocabulary as Vocabulary>::Step) -> Result<Answer, Flaw>;
}

/// The result of one step.
#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    /// It returned this value.
    Returns(Value),
    /// It failed with this code.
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

/// Why a line cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Flaw {
    /// The field at fault; none if the line is not a JSON object.
    pub field: Option<String>,
    /// What was found and what was expected.
    pub message: String,
}

impl Flaw {
    /// A flaw of `field`.
    pub fn of(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            field: Some(field.into()),
            message: message.into(),
        }
    }

    /// A flaw of the line as a whole.
    pub fn of_line(message: impl Into<String>) -> Self {
        Self {
            field: None,
            message: message.into(),
        }
    }

    /// That of a line in which the file ends, as the writer was killed or is still running.
    fn torn() -> Self {
        Self::of_line("the file ends within this line")
    }

    /// Whether the file ends within the line, as killed and running writers leave it.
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

/// What came of one file.
#[derive(Clone, PartialEq, Debug)]
pub enum Outcome {
    /// Every result agreed.
    Conforms,
    /// A result differed.
    Diverges(Divergence),
    /// A line cannot be used, or the file cannot be read. Also where the file ends within a line, which
    /// [`Replayed::is_incomplete`] tells.
    Unusable {
        /// Line, from 1.
        line: u64,
        /// What is wrong with it.
        flaw: Flaw,
    },
}

/// The first result that differed.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Divergence {
    /// Line, from 1.
    pub line: u64,
    pub op: String,
    /// What the trace says.
    pub expected: Value,
    /// What the core gave.
    pub actual: Value,
}

/// The verdict on one file.
#[derive(Clone, PartialEq, Debug)]
pub struct Replayed {
    /// Steps whose results agreed; 0 if the file is unusable, not so if it is only incomplete.
    pub steps: u64,
    /// What came of it.
    pub outcome: Outcome,
}

impl Replayed {
    fn unusable(line: u64, flaw: Flaw) -> Self {
        Self {
            steps: 0,
            outcome: Outcome::Unusable { line, flaw },
        }
    }

    /// Whether all whole lines agree, but the file ends within one, as killed and running writers leave it.
    pub fn is_incomplete(&self) -> bool {
        matches!(&self.outcome, Outcome::Unusable { flaw, .. } if *flaw == Flaw::torn())
    }

    /// `conforms`, `diverges`, `unusable` or `incomplete`.
    pub fn verdict(&self) -> &'static str {
        match self.outcome {
            Outcome::Conforms => "conforms",
            Outcome::Diverges(_) => "diverges",
            Outcome::Unusable { .. } if self.is_incomplete() => "incomplete",
            Outcome::Unusable { .. } => "unusable",
        }
    }

    /// As `concord.replay/1`; `file` is the name as the user gave it.
    pub fn to_json(&self, system: &str, file: &str) -> Value {
        let mut document = Map::new();
        document.insert("schema".into(), "concord.replay/1".into());
        document.insert("system".into(), system.into());
        document.insert("file".into(), file.into());
        document.insert("steps".into(), self.steps.into());
        document.insert("verdict".into(), self.verdict().into());
        match &self.outcome {
            Outcome::Conforms => {}
            Outcome::Diverges(divergence) => {
                // `expected` and `actual` are the names of the first format; who expected is said by the others.
                let Divergence {
                    line,
                    op,
                    expected,
                    actual,
                } = divergence;
                let divergence = json!({
                    "line": line, "op": op, "expected": expected, "actual": actual,
                    "trace": expected, "reference": actual,
                });
                document.insert("divergence".into(), divergence);
            }
            Outcome::Unusable { line, flaw } => {
                let error = json!({"line": line, "field": flaw.field, "message": flaw.message});
                document.insert("error".into(), error);
            }
        }
        Value::Object(document)
    }
}

/// Replays one trace. `build` makes the interpreter for the configuration of the header.
///
/// # Errors
/// Only those of reading `source`; everything else is a verdict.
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
                    // The steps before it are judged.
                    Err((_, flaw)) if flaw == Flaw::torn() => break,
                    Err((line, flaw)) => return Ok(Replayed::unusable(line, flaw)),
                }
            }
            build(&pass.vocabulary)
        }
    };
    drop(first);
    let mut interpreter = match interpreter {
        Ok(interpreter) => interpreter,
        Err(flaw) => return Ok(Replayed::unusable(1, flaw)),
    };
    source.seek(SeekFrom::Start(start))?;
    let mut second = match Pass::<T::Vocabulary>::begin(&mut source)? {
        Ok(pass) => pass,
        Err((line, flaw)) => return Ok(Replayed::unusable(line, flaw)),
    };
    let mut steps = 0;
    while let Some(next) = second.next()? {
        let step = match next {
            Ok(step) => step,
            Err((line, flaw)) => {
                let steps = if flaw == Flaw::torn() { steps } else { 0 };
                let outcome = Outcome::Unusable { line, flaw };
                return Ok(Replayed { steps, outcome });
            }
        };
        let answer = match interpreter.perform(step.step) {
            Ok(answer) => answer,
            Err(flaw) => return Ok(Replayed::unusable(step.line, flaw)),
        };
        let actual = answer.to_json();
        if actual != step.expected && !number::same(&actual, &step.expected) {
            let outcome = Outcome::Diverges(Divergence {
                line: step.line,
                op: step.op,
                expected: step.expected,
                actual,
            });
            return Ok(Replayed { steps, outcome });
        }
        steps += 1;
    }
    let outcome = Outcome::Conforms;
    Ok(Replayed { steps, outcome })
}

/// A member of the `config` in the header of a trace, if the header can be read. `source` stays where it is.
///
/// # Errors
/// Only those of reading `source`.
pub fn configured(source: &mut (impl BufRead + Seek), member: &str) -> io::Result<Option<Value>> {
    let start = source.stream_position()?;
    let header = Objects::open(&mut *source)?.next()?;
    source.seek(SeekFrom::Start(start))?;
    let object = header.and_then(|header| header.object.ok());
    Ok(object.and_then(|mut object| object.get_mut("config")?.as_object_mut()?.remove(member)))
}

/// A line that cannot be used, by number.
type Bad = (u64, Flaw);

/// One reading of a trace from its first line.
struct Pass<'a, V> {
    lines: Objects<'a>,
    vocabulary: V,
}

struct Step<S> {
    line: u64,
    op: String,
    step: S,
    expected: Value,
}

impl<'a, V: Vocabulary> Pass<'a, V> {
    fn begin(source: impl BufRead + 'a) -> io::Result<Result<Self, Bad>> {
        let mut lines = Objects::open(source)?;
        let header = match lines.next()? {
            Some(line) => line,
            None => {
                let flaw = Flaw::of("trace", "the file is empty, expected a header");
                return Ok(Err((1, flaw)));
            }
        };
        let vocabulary = header.object.and_then(|object| {
            line::header::<V>(&object)?;
            let config = args::object(&object, "config", "config")?;
            V::configure(&Args::new("config", config))
        });
        Ok(match vocabulary {
            Ok(vocabulary) => Ok(Self { lines, vocabulary }),
            Err(flaw) => Err((1, flaw)),
        })
    }

    fn next(&mut self) -> io::Result<Option<Result<Step<V::Step>, Bad>>> {
        let Some(Parsed { line, object }) = self.lines.next()? else {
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
