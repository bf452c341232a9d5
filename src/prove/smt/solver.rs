//! Finds z3 or cvc5, and asks it one query at a time.

use std::fs;
use std::path::{Path, PathBuf};

use concord_checker::group::ProcessGroup;
use concord_search::disk::folder;
use concord_search::readable::escape;

use super::lifting::lift;
use super::process::Launcher;
use super::{expand, instantiate, script};
use crate::proof::Proof;
use crate::symbolic::term::Term;

/// The maximum number of nodes of a query about finite maps.
const MAX_NODES: usize = 400_000;

const INSTALL: &str = "install z3 or cvc5, for example with `apt install z3`, `brew install z3` or `pip install z3-solver`";

/// The answer to a query.
pub(crate) enum Answer {
    Unsatisfiable,
    /// The values of the wanted inputs.
    Satisfiable(Vec<i128>),
    /// The solver has given up, or reached its CPU limit.
    Unknown,
}

/// An answer, or a sentence that tells the user why there is none.
type Reply = Result<Answer, String>;

/// A solver, and the record of its queries.
pub(crate) struct Solver {
    launcher: Launcher,
    program: PathBuf,
    /// The arguments, separated by spaces.
    arguments: String,
    /// The solver's name and version.
    pub(crate) version: String,
    /// The folder of saved queries, and the beginning of their names.
    saved: Option<(PathBuf, String)>,
    pub(crate) queries: usize,
}

impl Solver {
    /// Finds the configured solver, or else z3 or cvc5 in `PATH`.
    pub(crate) fn find(proof: &Proof) -> Result<Self, String> {
        let seconds = (proof.query_timeout.as_secs_f64().ceil() as u32).max(1);
        let group = ProcessGroup::start();
        let launcher = Launcher { seconds, group };
        let identify = |program: &Path| Some((version(&launcher, program)?, program.to_owned()));
        let (version, program) = match &proof.solver {
            Some(program) => identify(program).ok_or_else(|| {
                let program = program.display();
                format!("`{program}` cannot be run, or is neither z3 nor cvc5; {INSTALL}")
            })?,
            None => identify("z3".as_ref())
                .or_else(|| identify("cvc5".as_ref()))
                .ok_or_else(|| format!("a proof needs an SMT solver in PATH; {INSTALL}"))?,
        };
        // The default strategy of z3 switches methods by the wall clock, so its answers would depend on the load.
        let arguments = match (version.starts_with("z3"), launcher.group.is_some()) {
            (true, true) => "/dev/stdin -smt2 tactic.default_tactic=smt".to_owned(),
            (true, false) => format!("-in -T:{seconds} tactic.default_tactic=smt"),
            (false, true) => "--lang=smt2".to_owned(),
            (false, false) => format!("--lang=smt2 --tlimit-per={seconds}000"),
        };
        let is_special = |it: char| !it.is_alphanumeric() && it != '_';
        let prefix = proof.name().replace(is_special, "-");
        Ok(Self {
            launcher,
            program,
            arguments,
            version,
            saved: proof.queries.clone().map(|folder| (folder, prefix)),
            queries: 0,
        })
    }

    /// Asks whether the assertions are satisfiable. `topic` becomes part of the name of the saved query.
    pub(crate) fn check(&mut self, topic: &str, assertions: &[Term], wanted: &[Term]) -> Reply {
        if assertions.contains(&Term::FALSE) {
            return Ok(Answer::Unsatisfiable);
        }
        self.queries += 1;
        let assertions = &lift(assertions);
        let script = script::write(assertions, wanted);
        let output = self.launcher.run(&self.program, &self.arguments, script);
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
                let text = text.trim();
                return Err(format!("{} has failed on a query: {text}", self.version));
            }
        };
        if let Some((folder, prefix)) = &self.saved {
            let topic = topic.replace(|character: char| !character.is_alphanumeric(), "_");
            let stem = escape::file_stem(&format!("{prefix}-{:03}-{topic}", self.queries));
            let file = folder.join(stem + ".smt2");
            let text = format!("(set-info :status {word})\n") + &script::write(assertions, &[]);
            let written =
                fs::create_dir_all(folder).and_then(|()| folder::write(&file, text.as_bytes()));
            written.map_err(|error| format!("cannot write {}: {error}", file.display()))?;
        }
        Ok(answer)
    }

    /// Returns whether the solver shows that assumptions cannot be met.
    pub(crate) fn refutes(&mut self, topic: &str, assumed: Term) -> Result<bool, String> {
        if assumed == Term::TRUE {
            return Ok(false);
        }
        let assertions = instantiate(assumed, Term::TRUE, 1);
        let answer = self.check(&format!("{topic} assumptions"), &assertions, &[])?;
        Ok(matches!(answer, Answer::Unsatisfiable))
    }

    /// Asks for the `wanted` inputs of a goal whose maps are finite.
    pub(crate) fn solve(&mut self, topic: &str, goal: Term, wanted: &[Term]) -> Reply {
        expand(goal, MAX_NODES).map_or(Ok(Answer::Unknown), |it| self.check(topic, &[it], wanted))
    }
}

/// Returns a solver's name and version, such as `z3 4.8.12`.
fn version(launcher: &Launcher, program: &Path) -> Option<String> {
    let output = launcher.run(program, "--version", String::new());
    let text = String::from_utf8_lossy(&output.ok()?.stdout).to_lowercase();
    let mut words = text.lines().next()?.split_whitespace();
    let name = words.find(|word| matches!(*word, "z3" | "cvc5"))?;
    Some(format!("{name} {}", words.find(|word| word.contains('.'))?))
}
