//! Finds z3 or cvc5, and asks it one query at a time.

use std::fs;
use std::path::{Path, PathBuf};

use super::lifting::lift;
use super::process::Launcher;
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

/// A solver, and the record of its queries. Its errors are sentences for the user.
pub(crate) struct Solver {
    launcher: Launcher,
    program: PathBuf,
    arguments: Vec<String>,
    /// The solver's name and version.
    pub(crate) version: String,
    /// The folder of saved queries, and the beginning of their names.
    saved: Option<(PathBuf, String)>,
    pub(crate) queries: usize,
}

impl Solver {
    /// Finds the configured solver, or else z3 or cvc5 in `PATH`. `name` is that of the proof.
    pub(crate) fn find(settings: &Settings, name: &str) -> Result<Self, String> {
        let seconds =
            (settings.query_timeout.as_secs_f64().ceil() as u64).clamp(1, u32::MAX.into());
        let launcher =
            Launcher::new(seconds).map_err(|error| format!("cannot run a solver: {error}"))?;
        let candidates = settings
            .solver
            .clone()
            .map_or_else(|| vec!["z3".into(), "cvc5".into()], |program| vec![program]);
        let found = candidates
            .into_iter()
            .find_map(|program| Some((version(&launcher, &program)?, program)));
        let (version, program) = found.ok_or_else(|| match &settings.solver {
            Some(program) => format!(
                "`{}` cannot be run, or is neither z3 nor cvc5; {INSTALL}",
                program.display()
            ),
            None => format!("a proof needs an SMT solver in PATH; {INSTALL}"),
        })?;
        // The default strategy of z3 switches methods by the wall clock, so its answers would depend on the load.
        let arguments = match (version.starts_with("z3"), cfg!(unix)) {
            (true, true) => "/dev/stdin -smt2 tactic.default_tactic=smt".to_owned(),
            (true, false) => format!("-in -T:{seconds} tactic.default_tactic=smt"),
            (false, true) => "--lang=smt2".to_owned(),
            (false, false) => format!("--lang=smt2 --tlimit-per={seconds}000"),
        };
        let prefix = name.replace(
            |character: char| !character.is_alphanumeric() && character != '_',
            "-",
        );
        Ok(Self {
            launcher,
            program,
            arguments: arguments.split(' ').map(str::to_owned).collect(),
            version,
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
    ) -> Result<Answer, String> {
        if assertions.contains(&Term::FALSE) {
            return Ok(Answer::Unsatisfiable);
        }
        self.queries += 1;
        let assertions = &lift(assertions);
        let script = script::write(assertions, wanted);
        let output = self
            .launcher
            .run(self.program.as_os_str(), &self.arguments, script);
        let output = output.map_err(|error| format!("cannot run {}: {error}", self.version))?;
        // Only the standard output has answers. Both solvers continue after an error, so only its first line counts.
        let responses = String::from_utf8_lossy(&output.stdout);
        let (first, rest) = responses.split_once('\n').unwrap_or((&responses, ""));
        let values = script::read_values(rest);
        // A shell that waits for the solver reports a signal as a code above 128.
        let was_killed = output.status.code().is_none_or(|code| code > 128);
        let (word, answer) = match first.trim() {
            "unsat" => ("unsat", Answer::Unsatisfiable),
            "sat" if values.len() == wanted.len() => ("sat", Answer::Satisfiable(values)),
            other if was_killed || ["unknown", "timeout"].contains(&other) => {
                ("unknown", Answer::Unknown)
            }
            _ => {
                let text = responses + String::from_utf8_lossy(&output.stderr);
                return Err(format!(
                    "{} has failed on a query: {}",
                    self.version,
                    text.trim()
                ));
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
            written.map_err(|error| format!("cannot write {}: {error}", file.display()))?;
        }
        Ok(answer)
    }
}

/// Returns a solver's name and version, such as `z3 4.8.12`.
fn version(launcher: &Launcher, program: &Path) -> Option<String> {
    let output = launcher.run(
        program.as_os_str(),
        &["--version".to_owned()],
        String::new(),
    );
    let text = String::from_utf8_lossy(&output.ok()?.stdout).to_lowercase();
    let mut words = text.lines().next()?.split_whitespace();
    let name = words.find(|word| matches!(*word, "z3" | "cvc5"))?;
    Some(format!("{name} {}", words.find(|word| word.contains('.'))?))
}
