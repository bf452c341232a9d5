//! The target of the alias `cargo concord`. An alias cannot choose features from its arguments, so this program does.
//! It then builds the command with them, and runs it.

use std::env::{self, consts::EXE_SUFFIX};
use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::path::Path;
use std::process::{Command, ExitCode};

const PACKAGE: &str = "concord-models-command";
/// The features of that package.
const SYSTEMS: [&str; 6] = [
    "broadcast",
    "catalog",
    "causal",
    "counter",
    "pullsync",
    "stats",
];
/// Cargo's exit code for a failed build, which no verdict has.
const BUILD_FAILED: u8 = 101;

fn main() -> ExitCode {
    launch(&Vec::from_iter(env::args_os().skip(1))).unwrap_or_else(|error| {
        eprintln!("error: cannot build and run {PACKAGE}: {error}");
        ExitCode::from(BUILD_FAILED)
    })
}

fn launch(arguments: &[OsString]) -> io::Result<ExitCode> {
    // Both programs have the same profile, and therefore the same folder.
    let program = env::current_exe()?.with_file_name(format!("{PACKAGE}{EXE_SUFFIX}"));
    // Every selection is built to that one path. Without the lock, a check of all systems could start the program of
    // another launcher, and pass with one system.
    let lock = File::create(program.with_extension("lock"))?;
    lock.lock()?;

    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.args([
        "build",
        "--locked",
        "--profile",
        "fast-build",
        "--package",
        PACKAGE,
    ]);
    let words = Vec::from_iter(arguments.iter().map(|word| word.to_string_lossy()));
    if let Some(system) = only_system(&words) {
        cargo.args(["--no-default-features", "--features", system]);
    }
    if !cargo.status()?.success() {
        return Ok(ExitCode::from(BUILD_FAILED));
    }
    run(Command::new(program).args(arguments))
}

/// Replaces this process, so that the command gets its signals. That also closes the file of the lock.
#[cfg(unix)]
fn run(command: &mut Command) -> io::Result<ExitCode> {
    Err(std::os::unix::process::CommandExt::exec(command))
}

#[cfg(not(unix))]
fn run(command: &mut Command) -> io::Result<ExitCode> {
    std::process::exit(command.status()?.code().unwrap_or(BUILD_FAILED.into()))
}

/// Returns the system to which all names between the subcommand and the first flag belong, unless a later word could
/// select another. Only the command knows which flags take values, so a name after a flag never narrows the build.
fn only_system(words: &[impl AsRef<str>]) -> Option<&'static str> {
    let words = Vec::from_iter(words.iter().skip(1).map(AsRef::as_ref));
    let first_flag = words.iter().position(|word| word.starts_with('-'));
    let (names, rest) = words.split_at(first_flag.unwrap_or(words.len()));
    let system = system_of(names.first()?)?;
    let is_foreign =
        |word: &&str| system_of(word).map_or(word.contains(['*', '?']), |other| other != system);
    let is_only = names.iter().all(|name| system_of(name) == Some(system));
    (is_only && !rest.iter().any(is_foreign)).then_some(system)
}

/// Returns the system of a word such as `counter`, `counter/crdt`, or a saved `found/counter-crdt-converges.json`.
fn system_of(word: &str) -> Option<&'static str> {
    let path = Path::new(word);
    let (name, _) = if path
        .extension()
        .is_some_and(|extension| extension == "json")
    {
        path.file_name()?.to_str()?.split_once('-')?
    } else {
        word.split_once('/').unwrap_or((word, ""))
    };
    SYSTEMS.into_iter().find(|system| *system == name)
}

#[cfg(test)]
mod tests {
    fn only_system(line: &str) -> Option<&'static str> {
        super::only_system(&Vec::from_iter(line.split(' ')))
    }

    #[test]
    fn names_of_one_system_select_it() {
        for line in [
            "check counter",
            "check counter/crdt@correct counter/log* --out found",
            "simulate counter/walks --bound calls=2 counter/log",
            "rerun found/counter-crdt-state_overwrites-converges.json",
        ] {
            assert_eq!(only_system(line), Some("counter"), "{line}");
        }
    }

    #[test]
    fn arguments_that_can_reach_another_system_select_all() {
        for line in [
            "check",
            "check --out counter",
            "check counter causal",
            "check counter --no-faults causal/walks",
            "check counter --no-faults */walks",
            "check c*",
            "check counter*",
            "rerun found",
            "rerun counter-a.json other.json",
            "counter node",
        ] {
            assert_eq!(only_system(line), None, "{line}");
        }
    }
}
