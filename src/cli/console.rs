//! The input and output streams of a command.
//!
//! All text is escaped here, where it is written, so callers pass users' text as it is. They call `visible` only to keep a
//! value on one line.

use std::fmt::{self, Display};
use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, ErrorKind, IsTerminal, Read, Write};
use std::panic;
use std::process::{self, ExitCode};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use anstream::AutoStream;
use concord_search::readable::escape;
use serde::Serialize;

use crate::exit;
use crate::signals::on_signal;
use crate::text::{RED, YELLOW};

/// Stands for ESC in the command's own styles until the text is written. It is random, so that no input can contain it.
static STYLE_MARKER: LazyLock<String> =
    LazyLock::new(|| format!("<{:016x}>", RandomState::new().hash_one(())));

/// Whether the process has caught a signal. A command also sets [`Console::interrupt`] to cancel its own work.
pub(crate) static HAS_SIGNAL: AtomicBool = AtomicBool::new(false);

/// A style for text that a [`Console`] writes: `{style}` begins it, and `{style:#}` ends it.
#[derive(Clone, Copy)]
pub struct Style(pub(crate) anstyle::Style);

impl Display for Style {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ansi = if f.alternate() {
            self.0.render_reset().to_string()
        } else {
            self.0.render().to_string()
        };
        f.write_str(&marked(&ansi))
    }
}

/// Marks the ANSI sequences of a text as the command's own.
fn marked(ansi: &str) -> String {
    ansi.replace('\u{1b}', &STYLE_MARKER)
}

/// Escapes text for a terminal or a CI log, and converts each `Style` to its ANSI sequence.
pub fn printable(text: impl Display) -> String {
    escape::terminal(&text.to_string(), Some(&STYLE_MARKER))
}

/// The streams of a command. Output contains ANSI colours, so a stream that must not show them has to strip them, as
/// `anstream` does.
pub struct Console<'a> {
    /// Standard input.
    pub input: &'a mut dyn Read,
    /// Standard output: results.
    pub output: &'a mut dyn Write,
    /// Standard error: diagnostics.
    pub errors: &'a mut dyn Write,
    /// The width of the terminal in columns, or `None` if standard output is not a terminal.
    pub width: Option<usize>,
    /// A flag that interrupts the command when it is set.
    pub interrupt: Arc<AtomicBool>,
    /// Whether this is the console of the whole process: progress is drawn on its standard error, and
    /// a signal sets [`Console::interrupt`].
    pub owns_process: bool,
}

/// An error in writing results to standard output. It is not reported as a usage error.
#[derive(Debug, thiserror::Error)]
#[error("cannot write the results")]
pub struct OutputError(#[from] io::Error);

impl Console<'_> {
    /// Writes results for people.
    pub fn print(&mut self, text: impl Display) -> Result<(), OutputError> {
        self.print_verbatim(&printable(text))
    }

    /// Writes serialized JSON.
    pub fn print_json(&mut self, json: &str) -> Result<(), OutputError> {
        self.print_verbatim(&escape::json(json))
    }

    /// Writes results without escaping them. They must contain no text of a user.
    pub fn print_verbatim(&mut self, text: &str) -> Result<(), OutputError> {
        self.output.write_all(text.as_bytes())?;
        Ok(self.output.flush()?)
    }

    /// Writes a pretty-printed JSON document.
    pub fn print_document(&mut self, document: &impl Serialize) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(document)?;
        Ok(self.print_json(&(text + "\n"))?)
    }

    /// Writes a JSON document on one line.
    pub fn print_line(&mut self, document: &impl Serialize) -> anyhow::Result<()> {
        let text = serde_json::to_string(document)?;
        Ok(self.print_json(&(text + "\n"))?)
    }

    /// Writes a note to standard error.
    pub fn note(&mut self, message: impl Display) {
        self.diagnose(format_args!("{YELLOW}note{YELLOW:#}: {message}"));
    }

    /// Reports a likely mistake that does not stop the command.
    pub fn warning(&mut self, message: impl Display) {
        self.diagnose(format_args!("{YELLOW}warning{YELLOW:#}: {message}"));
    }

    /// Writes an error to standard error.
    pub fn error(&mut self, message: impl Display) {
        self.diagnose(format_args!("{RED}error{RED:#}: {message}"));
    }

    /// Writes a line to standard error. A failure is ignored: there is nowhere to report it.
    fn diagnose(&mut self, message: impl Display) {
        let _ = self
            .errors
            .write_all((printable(message) + "\n").as_bytes());
    }

    /// Writes an annotation for GitHub Actions, which is the only workflow command that reaches the log.
    pub(crate) fn annotate(&mut self, level: &str, title: &str, message: &str) {
        let data = |text| printable(text).replace('%', "%25").replace('\n', "%0A");
        let title = data(title).replace(':', "%3A").replace(',', "%2C");
        let line = format!("::{level} title={title}::{}\n", data(message));
        let _ = self.errors.write_all(line.as_bytes());
    }

    /// Prints clap's help or error, and returns the exit code. `is_styled` means that all its ANSI sequences are clap's.
    pub(crate) fn usage(&mut self, error: &clap::Error, is_styled: bool) -> u8 {
        let mut text = error.render().ansi().to_string();
        if error.kind() == clap::error::ErrorKind::ValueValidation {
            for (in_rust, plain) in NUMBER_ERRORS {
                text = text.replace(in_rust, plain);
            }
        }
        let text = printable(if is_styled { marked(&text) } else { text });
        let stream = match error.use_stderr() {
            true => &mut self.errors,
            false => &mut self.output,
        };
        let written = stream.write_all(text.as_bytes());
        match (error.exit_code(), written) {
            (0, Err(_)) => exit::INTERNAL,
            (0, Ok(())) => exit::HOLDS,
            _ => exit::USAGE,
        }
    }

    /// Installs a signal handler: the first signal sets [`Console::interrupt`], and the second ends the process.
    pub fn catch_signals(&self) -> anyhow::Result<()> {
        if !self.owns_process {
            return Ok(());
        }
        let interrupt = Arc::clone(&self.interrupt);
        on_signal(move || {
            HAS_SIGNAL.store(true, Ordering::Relaxed);
            if interrupt.swap(true, Ordering::Relaxed) {
                process::exit(exit::INTERRUPTED.into());
            }
        })
    }
}

/// The words in which Rust and clap reject a number, and their replacements.
const NUMBER_ERRORS: [(&str, &str); 5] = [
    (
        "invalid digit found in string",
        "expected a whole number, in digits only",
    ),
    (
        "cannot parse integer from empty string",
        "expected a whole number",
    ),
    (
        "number too large to fit in target type",
        "the number is too large",
    ),
    (" is not in ", " is not in the range "),
    ("..=", " to "),
];

/// Runs `command` on the standard streams of this process.
pub fn with_process_console(command: impl FnOnce(&mut Console<'_>) -> u8) -> ExitCode {
    escape_panics();
    ExitCode::from(with_standard_streams(command))
}

/// Runs `command` on a new console for the standard streams.
pub(crate) fn with_standard_streams<T>(command: impl FnOnce(&mut Console<'_>) -> T) -> T {
    let is_terminal = io::stdout().is_terminal();
    let size = terminal_size::terminal_size_of(io::stdout()).filter(|_| is_terminal);
    command(&mut Console {
        input: &mut io::stdin(),
        output: &mut IgnoreBrokenPipe {
            inner: AutoStream::auto(io::stdout()),
            is_closed: false,
        },
        errors: &mut AutoStream::auto(io::stderr()),
        width: size.map(|(width, _)| width.0.into()),
        interrupt: Arc::default(),
        owns_process: true,
    })
}

/// Escapes the messages of panics. Those that need no escaping keep the previous hook, and with it their backtrace.
fn escape_panics() {
    let previous = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        let message = panic.to_string();
        let escaped = printable(&message);
        if escaped == message {
            previous(panic);
        } else {
            let _ = writeln!(io::stderr(), "{escaped}");
        }
    }));
}

/// A stream that ignores a closed pipe, as in `concord list | head`, so that the command's exit code and files do not
/// depend on the reader.
struct IgnoreBrokenPipe<W> {
    inner: W,
    is_closed: bool,
}

impl<W> IgnoreBrokenPipe<W> {
    fn tolerate<T>(&mut self, result: io::Result<T>, without: T) -> io::Result<T> {
        match result {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => {
                self.is_closed = true;
                Ok(without)
            }
            result => result,
        }
    }
}

impl<W: Write> Write for IgnoreBrokenPipe<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.is_closed {
            return Ok(bytes.len());
        }
        let written = self.inner.write(bytes);
        self.tolerate(written, bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.is_closed {
            return Ok(());
        }
        let flushed = self.inner.flush();
        self.tolerate(flushed, ())
    }
}
