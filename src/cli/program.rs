//! The front end of every command: parses the arguments, runs the subcommand, and turns its result into an exit code.

use std::env::consts::EXE_SUFFIX;
use std::ffi::OsString;
use std::io::{self, Write as _};
use std::panic::{self, AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::process;
use std::sync::Once;

use anyhow::Result;
use clap::builder::Styles;
use clap::{ArgMatches, Command};
use concord_search::error::SearchError;
use concord_search::panics::is_fatal_drop;
use concord_trace::abridged;

use crate::check::{junit, resume};
use crate::console::OutputError;
use crate::files;
use crate::registry::{Registry, check_names};
use crate::subcommand::Subcommand;
use crate::{Console, exit, help};

/// The end of the long help of a command that has the built-in systems.
pub const EXIT_CODES: &str = "\
Exit codes:
  0    every property of every correct model holds, and every variant is caught
  1    a property is violated, a variant escaped, an action never fired, or a trace diverges
  2    invalid usage or unreadable input
  3    inconclusive: no violation was found, but a run hit a limit or a trace ends mid-line
  70   an internal error
  130  interrupted

Names:
  counter                       a system: all its models with their variants
  counter/relay                 a model: the correct one and its variants
  counter/relay@no_relay        one variant; `@correct` is the correct model alone";

/// The work of a subcommand whose arguments are parsed.
pub type Run<'a> = &'a dyn Fn(&Registry, &mut Console<'_>) -> Result<u8>;

/// Runs a subcommand, possibly on other models. It gets the arguments of the whole command line.
pub type Wrapper = fn(&ArgMatches, &Registry, &mut Console<'_>, Run<'_>) -> Result<u8>;

/// A command line. It starts with the subcommands that work on any model, and a binary adds its own.
#[must_use]
pub struct Program {
    /// The name, the version and the help of the program itself.
    root: Command,
    /// The subcommands, in the order of the help.
    subcommands: Vec<Subcommand>,
    registry: Registry,
    edit: fn(Command) -> Command,
    wrapper: Wrapper,
    refusal: fn(&[OsString]) -> Option<String>,
}

impl Program {
    /// Creates a program with the subcommands `list`, `check`, `resume`, `simulate`, `validate`, `history`, `cases`,
    /// `rerun`, `explore` and `graph`.
    pub fn new(root: Command, registry: Registry) -> Self {
        Program {
            root,
            subcommands: Subcommand::standard(),
            registry,
            edit: |parser| parser,
            wrapper: |_, registry, console, run| run(registry, console),
            refusal: |_| None,
        }
    }

    /// Replaces the subcommand of the same name, or else adds this one at the end.
    pub fn with(mut self, subcommand: Subcommand) -> Self {
        match self.position(subcommand.name()) {
            Some(index) => self.subcommands[index] = subcommand,
            None => self.subcommands.push(subcommand),
        }
        self
    }

    /// Adds a subcommand after the one that is named `previous`.
    ///
    /// # Panics
    ///
    /// If there is no such subcommand.
    pub fn with_after(mut self, previous: &str, subcommand: Subcommand) -> Self {
        let index = self.position(previous).expect("the subcommand exists");
        self.subcommands.insert(index + 1, subcommand);
        self
    }

    /// Keeps only the subcommands whose names `is_kept` accepts.
    pub fn retain(mut self, is_kept: fn(&str) -> bool) -> Self {
        self.subcommands.retain(|it| is_kept(it.name()));
        self
    }

    /// Sets a function that changes the finished parser, for example to add flags to several subcommands.
    pub fn edit(self, edit: fn(Command) -> Command) -> Self {
        Program { edit, ..self }
    }

    /// Sets a function that runs around every subcommand.
    pub fn wrap(self, wrapper: Wrapper) -> Self {
        Program { wrapper, ..self }
    }

    /// Sets a function that returns why this build cannot run a command line. It runs before the parser, which would
    /// only call the subcommand unknown.
    pub fn refuse(self, refusal: fn(&[OsString]) -> Option<String>) -> Self {
        Program { refusal, ..self }
    }

    /// Returns the parser, before its help is laid out.
    #[must_use]
    pub fn parser(&self) -> Command {
        let root = self
            .root
            .clone()
            .subcommand_required(true)
            .arg_required_else_help(true);
        let subcommands = self.subcommands.iter().enumerate();
        let subcommands = subcommands.map(|(index, it)| it.parser.clone().display_order(index));
        (self.edit)(root.subcommands(subcommands))
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.subcommands.iter().position(|it| it.name() == name)
    }

    /// Parses `arguments`, the first of which is the name of the program, runs the subcommand and returns the exit code.
    #[must_use]
    pub fn run(mut self, arguments: &[OsString], console: &mut Console<'_>) -> u8 {
        if let Some(message) = (self.refusal)(arguments) {
            return refuse(arguments, &message, console);
        }
        let file = arguments.first().map(Path::new).and_then(Path::file_name);
        let file = file.map_or("concord".into(), |file| file.to_string_lossy());
        let name = file.strip_suffix(EXE_SUFFIX).unwrap_or(&file);
        name.clone_into(&mut self.registry.program);
        execute(&self, arguments, console)
    }

    fn dispatch(&self, matches: &ArgMatches, console: &mut Console<'_>) -> Result<u8> {
        check_names(self.registry.named.iter().map(|model| model as _))?;
        let index = matches
            .subcommand_name()
            .and_then(|name| self.position(name));
        let subcommand = &self.subcommands[index.expect("the parser requires a subcommand")];
        (self.wrapper)(matches, &self.registry, console, &|registry, console| {
            (subcommand.run)(matches, registry, console)
        })
    }
}

fn execute(program: &Program, arguments: &[OsString], console: &mut Console<'_>) -> u8 {
    let registry = &program.registry;
    let (matches, junit) = match parse(program.parser(), &registry.program, arguments, console) {
        Ok(parsed) => parsed,
        Err(code) => return code,
    };
    // In `history --junit runs/*`, the flag lacks its value and takes a history.
    for flag in ["--junit", "--html"] {
        if let Some(file) =
            file_argument(arguments, flag).filter(|file| !files::is_replaceable(file))
        {
            let message = format!(
                "{flag} would overwrite {}, which is no report and may be an input; choose another name, or remove it",
                file.display()
            );
            return refuse(arguments, &message, console);
        }
    }
    // The report of an error must not be appended to an input, as in `history h --junit /dev/fd/3 3>> h`.
    let junit = junit.filter(|file| !is_redirected_to_argument(file, arguments));
    if let Some(file) = &junit {
        junit::begin_early(file);
    }
    if console.owns_process && !registry.named.is_empty() {
        report_fatal_drops(junit.clone());
    }
    // After a panic, only the streams are used, to report it.
    let result = catch_unwind(AssertUnwindSafe(|| program.dispatch(&matches, console)));
    if let Ok(files) = registry.saved_files.lock() {
        files.notes.iter().for_each(|note| console.note(note));
    }
    let (code, message) = match result.map_err(|panic| SearchError::of_panic(&*panic)) {
        Ok(Ok(code)) => (code, None),
        Ok(Err(error)) if error.is::<OutputError>() => (exit::INTERNAL, Some(format!("{error:#}"))),
        Ok(Err(error)) => (exit::USAGE, Some(format!("{error:#}"))),
        Err(Some(mistake)) => (exit::USAGE, Some(mistake.to_string())),
        Err(None) => (
            exit::INTERNAL,
            Some(format!(
                "{} itself failed, the panic is above; please report it",
                registry.program
            )),
        ),
    };
    let message = message.as_deref().map(abridged);
    if let Some(message) = &message {
        console.error(message);
    }
    if let Some(file) = &junit {
        junit::finish(file, code, message.as_deref());
    }
    code
}

/// Turns the abort after a destructor's panic during unwinding into an error. Only a panic hook still runs then.
fn report_fatal_drops(junit: Option<PathBuf>) {
    const MESSAGE: &str = "a destructor panicked during another panic\n  a check drops values in any state, so `Drop` must not panic";
    static EXIT: Once = Once::new();
    let previous = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        if is_fatal_drop(panic) {
            // Other threads that fail wait here, so that they cannot cut the report short.
            EXIT.call_once(|| {
                let _ = writeln!(io::stderr(), "error: {MESSAGE}");
                if let Some(file) = &junit {
                    junit::finish(file, exit::USAGE, Some(MESSAGE));
                }
                process::exit(exit::USAGE.into());
            });
        }
        previous(panic);
    }));
}

/// Returns the arguments and the JUnit file. Otherwise prints the help or the error, and returns the exit code.
fn parse(
    mut parser: Command,
    program: &str,
    arguments: &[OsString],
    console: &mut Console<'_>,
) -> Result<(ArgMatches, Option<PathBuf>), u8> {
    // Errors quote arguments, whose ANSI sequences could not be told from those of clap.
    let is_styled = !arguments
        .iter()
        .any(|it| it.as_encoded_bytes().contains(&0x1b));
    if !is_styled {
        parser = parser.styles(Styles::plain());
    }
    // Only help and errors need the layout, so it is computed after a first attempt has ended in one of them.
    let parsed = parser
        .clone()
        .try_get_matches_from(arguments)
        .or_else(|_| renamed(parser, program).try_get_matches_from(arguments))
        .map(|matches| {
            let junit = match matches.subcommand() {
                Some(("resume", resumed)) => resumed
                    .get_one::<PathBuf>("directory")
                    .and_then(|it| resume::junit_file(it)),
                _ => file_argument(arguments, "--junit"),
            };
            (matches, junit)
        });
    parsed.map_err(|error| {
        if let Some(file) = file_argument(arguments, "--junit").filter(|_| error.use_stderr()) {
            let message = error.to_string();
            junit::finish(
                &file,
                exit::USAGE,
                Some(message.trim_start_matches("error: ")),
            );
        }
        console.usage(&error, is_styled)
    })
}

/// Reports why a command line cannot run, without parsing it, and returns the exit code.
fn refuse(arguments: &[OsString], message: &str, console: &mut Console<'_>) -> u8 {
    console.error(message);
    if let Some(file) = file_argument(arguments, "--junit") {
        junit::finish(&file, exit::USAGE, Some(message));
    }
    exit::USAGE
}

/// Returns whether a stream leads to a regular file that an argument names.
fn is_redirected_to_argument(stream: &Path, arguments: &[OsString]) -> bool {
    let is_target = |file: &Path| {
        file.is_file()
            && !files::is_stream(file)
            && file.canonicalize().ok() == stream.canonicalize().ok()
    };
    files::is_stream(stream) && arguments.iter().map(Path::new).any(is_target)
}

/// Returns the value of a flag. clap would not, if it rejects another argument.
fn file_argument(arguments: &[OsString], flag: &str) -> Option<PathBuf> {
    let mut words = arguments.iter().take_while(|word| *word != "--");
    while let Some(word) = words.next() {
        if word == flag {
            let is_flag =
                |word: &OsString| word.len() > 1 && word.as_encoded_bytes().starts_with(b"-");
            return words
                .next()
                .filter(|word| !is_flag(word))
                .map(PathBuf::from);
        }
        if let Some(file) = word
            .to_str()
            .and_then(|word| word.strip_prefix(flag)?.strip_prefix('='))
        {
            return Some(file.into());
        }
    }
    None
}

/// Lays out the help, with `program` in place of `concord` in the usage and the examples. Format names such as `concord.check/1` are kept.
pub fn renamed(parser: Command, program: &str) -> Command {
    help::lay_out(edit_help(parser.bin_name(program), &|help| {
        if help.starts_with("Examples:") {
            help.replace("concord", program)
        } else {
            help.replace("`concord ", &format!("`{program} "))
        }
    }))
}

/// Applies `edit` to the examples and argument descriptions of a command and its subcommands.
pub(crate) fn edit_help(mut command: Command, edit: &dyn Fn(&str) -> String) -> Command {
    if let Some(help) = command.get_after_help().map(ToString::to_string) {
        command = command.after_help(edit(&help));
    }
    if let Some(help) = command.get_after_long_help().map(ToString::to_string) {
        command = command.after_long_help(edit(&help));
    }
    command
        .mut_args(|arg| match arg.get_help().map(ToString::to_string) {
            Some(help) => arg.help(edit(&help)),
            None => arg,
        })
        .mut_subcommands(|subcommand| edit_help(subcommand, edit))
}
