//! Runs z3 or cvc5 as a process, once for each query.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use concord_checker::checker::{Clock, Deadline, Limits, Stop};

use super::lifting::lift;
use super::script;
use crate::proof::Settings;
use crate::symbolic::term::Term;

const INSTALL: &str = "install z3 or cvc5, for example with `apt install z3`, `brew install z3` or `pip install z3-solver`";

/// The answer to a query.
pub(crate) enum Answer {
    Unsatisfiable,
    /// The values of the wanted inputs.
    Satisfiable(Vec<i128>),
    /// The solver has given up, or reached its CPU limit.
    Unknown,
}

/// The reason why a proof ends without a verdict.
pub(crate) enum Halt {
    Error(String),
    Stopped(Stop),
}

/// A solver, and the record of its queries.
pub(crate) struct Solver {
    program: PathBuf,
    /// The solver's name and version.
    pub(crate) version: String,
    cpu_seconds: u64,
    limits: Limits,
    started: Instant,
    /// The folder of saved queries, and the beginning of their names.
    saved: Option<(PathBuf, String)>,
    pub(crate) queries: usize,
}

impl Solver {
    /// Finds the configured solver, or else z3 or cvc5 in `PATH`. `name` is that of the proof.
    pub(crate) fn find(settings: &Settings, name: &str, limits: &Limits) -> Result<Self, Halt> {
        let candidates = settings
            .solver
            .clone()
            .map_or_else(|| vec!["z3".into(), "cvc5".into()], |program| vec![program]);
        let found = candidates
            .into_iter()
            .find_map(|program| Some((version(&program)?, program)));
        let (version, program) = found.ok_or_else(|| {
            Halt::Error(match &settings.solver {
                Some(program) => format!(
                    "`{}` cannot be run, or is neither z3 nor cvc5; {INSTALL}",
                    program.display()
                ),
                None => format!("a proof needs an SMT solver in PATH; {INSTALL}"),
            })
        })?;
        let prefix = name.replace(
            |character: char| !character.is_alphanumeric() && character != '_',
            "-",
        );
        Ok(Self {
            program,
            version,
            cpu_seconds: (settings.query_timeout.as_secs_f64().ceil() as u64)
                .clamp(1, u32::MAX.into()),
            limits: limits.clone(),
            started: Instant::now(),
            saved: settings.queries.clone().map(|folder| (folder, prefix)),
            queries: 0,
        })
    }

    /// Asks whether the assertions are satisfiable. `topic` becomes part of the name of the saved query.
    pub(crate) fn check(
        &mut self,
        topic: &str,
        assertions: &[Term],
        wanted: &[Term],
    ) -> Result<Answer, Halt> {
        if assertions.contains(&Term::FALSE) {
            return Ok(Answer::Unsatisfiable);
        }
        self.queries += 1;
        let assertions = &lift(assertions);
        let (status, output) = self.run(&script::write(assertions, wanted))?;
        // Both solvers continue after an error in the script, so only the first line counts.
        let (first, rest) = output.split_once('\n').unwrap_or((&output, ""));
        let values = script::read_values(rest);
        let (word, answer) = match first.trim() {
            "unsat" => ("unsat", Answer::Unsatisfiable),
            "sat" if values.len() == wanted.len() => ("sat", Answer::Satisfiable(values)),
            "unknown" | "timeout" => ("unknown", Answer::Unknown),
            _ if status.is_none_or(|status| status.code().is_none()) => {
                ("unknown", Answer::Unknown)
            }
            _ => {
                return Err(Halt::Error(format!(
                    "{} has failed on a query: {}",
                    self.version,
                    output.trim()
                )));
            }
        };
        if let Some((folder, prefix)) = &self.saved {
            let topic = topic.replace(|character: char| !character.is_alphanumeric(), "_");
            let file = folder.join(format!("{prefix}-{:03}-{topic}.smt2", self.queries));
            let text = format!(
                "(set-info :status {word})\n{}",
                script::write(assertions, &[])
            );
            let written = fs::create_dir_all(folder).and_then(|()| fs::write(&file, text));
            written.map_err(|error| {
                Halt::Error(format!("cannot write {}: {error}", file.display()))
            })?;
        }
        Ok(answer)
    }

    /// Returns the solver's exit status, or `None` after a timeout, and its output.
    fn run(&self, script: &str) -> Result<(Option<ExitStatus>, String), Halt> {
        let failed =
            |error: io::Error| Halt::Error(format!("cannot run {}: {error}", self.version));
        let folder = tempfile::tempdir().map_err(failed)?;
        let query = folder.path().join("query.smt2");
        let answer = folder.path().join("answer");
        fs::write(&query, script).map_err(failed)?;
        let output = File::create(&answer).map_err(failed)?;
        let mut command = self.command();
        command
            .arg(&query)
            .stdin(Stdio::null())
            .stderr(output.try_clone().map_err(failed)?)
            .stdout(output);
        let mut child = command.spawn().map_err(failed)?;
        let started = Instant::now();
        let status = loop {
            let status = child.try_wait().map_err(failed)?;
            let is_late = !cfg!(unix) && started.elapsed().as_secs() >= self.cpu_seconds;
            if status.is_some() || is_late || self.stop().is_some() {
                break status;
            }
            thread::sleep(
                (started.elapsed() / 20).clamp(Duration::from_millis(1), Duration::from_millis(50)),
            );
        };
        if status.is_none() {
            child.kill().and_then(|()| child.wait()).map_err(failed)?;
        }
        self.stop()
            .map_or(Ok(()), |stop| Err(Halt::Stopped(stop)))?;
        Ok((
            status,
            String::from_utf8_lossy(&fs::read(answer).map_err(failed)?).into_owned(),
        ))
    }

    /// On Unix the limit is CPU time, so that a verdict does not depend on the load.
    fn command(&self) -> Command {
        if !cfg!(unix) {
            return Command::new(&self.program);
        }
        let mut command = Command::new("/bin/sh");
        command
            .args([
                "-c",
                r#"ulimit -t "$0"; exec "$@""#,
                &self.cpu_seconds.to_string(),
            ])
            .arg(&self.program);
        command
    }

    fn stop(&self) -> Option<Stop> {
        let stopwatch = &self.started;
        let end = self.limits.timeout.map(|time| Deadline { stopwatch, time });
        Clock::until(&self.limits, end).stop()
    }
}

/// Returns a solver's name and version, such as `z3 4.8.12`.
fn version(program: &Path) -> Option<String> {
    let output = Command::new(program)
        .arg("--version")
        .stdin(Stdio::null())
        .output()
        .ok()?;
    let text = String::from_utf8_lossy(&output.stdout).to_lowercase();
    let mut words = text.lines().next()?.split_whitespace();
    let name = words.find(|word| matches!(*word, "z3" | "cvc5"))?;
    Some(format!("{name} {}", words.find(|word| word.contains('.'))?))
}
