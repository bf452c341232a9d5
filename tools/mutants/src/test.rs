//! Checks mutants with the tests.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, bail};

use crate::build::{Built, Folders};
use crate::judge::{Evidence, Finding};
use crate::model::failure;
use crate::process::{End, Ended, Program};

/// The maximum duration in seconds of the quick tests, which run first.
const QUICK: f64 = 0.2;
/// The duration in seconds from which a test is skipped.
const SLOW: f64 = 10.0;
/// The text that the test harness prints for a failed test.
const FAILED: &str = " ... FAILED";

/// A test that is run against mutants.
#[derive(Debug)]
pub(crate) struct Test {
    /// The target that the test belongs to.
    pub(crate) judge: String,
    program: PathBuf,
    pub(crate) name: String,
    seconds: f64,
    pub(crate) reached: BTreeSet<usize>,
}

impl Test {
    /// Returns the tests of a target.
    pub(crate) fn list(judge: &str, built: &Built, folders: &Folders) -> Result<Vec<Self>> {
        let program = &built.tests[judge];
        let arguments = ["--list", "--format", "terse"].map(str::to_owned);
        let listed = run(program, arguments.into(), None, 60.0, folders)?;
        let lines = listed.output.lines();
        let tests = lines.filter_map(|line| line.strip_suffix(": test"));
        let tests = tests.map(|name| Test {
            judge: judge.to_owned(),
            program: program.clone(),
            name: name.to_owned(),
            seconds: 0.0,
            reached: BTreeSet::new(),
        });
        Ok(tests.collect())
    }

    /// Runs the test without mutants, and returns it with those results.
    pub(crate) fn baseline(&self, folders: &Folders) -> Result<Self> {
        let arguments = ["--exact", "--include-ignored", &self.name]
            .map(str::to_owned)
            .into();
        let ended = run(&self.program, arguments, None, 300.0, folders)?;
        if ended.end != End::Code(0) {
            let Ended { output, errors, .. } = &ended;
            bail!(
                "the unmutated baseline fails: {} of {}\n{output}{errors}",
                self.name,
                self.judge
            );
        }
        Ok(Test {
            judge: self.judge.clone(),
            program: self.program.clone(),
            name: self.name.clone(),
            seconds: ended.seconds,
            reached: ended.reached,
        })
    }

    pub(crate) fn is_slow(&self) -> bool {
        self.seconds > SLOW
    }
}

/// Runs `tests` with a mutant enabled, quick ones first. Returns the finding if one catches the mutant.
pub(crate) fn find(tests: &[Test], mutant: usize, folders: &Folders) -> Result<Option<Finding>> {
    let reaching = tests.iter().filter(|test| test.reached.contains(&mutant));
    let (quick, others): (Vec<&Test>, Vec<_>) = reaching.partition(|test| test.seconds <= QUICK);
    for tests in [quick, others] {
        let programs: BTreeSet<_> = tests.iter().map(|test| &test.program).collect();
        for program in programs {
            let tests: Vec<_> = tests
                .iter()
                .filter(|test| test.program == *program)
                .collect();
            let names = tests.iter().map(|test| test.name.clone());
            let options = ["--exact", "--include-ignored", "--test-threads=1"].map(str::to_owned);
            let arguments = options.into_iter().chain(names).collect();
            let seconds: f64 = tests.iter().map(|test| test.seconds).sum();
            let timeout = 10.0 + 4.0 * seconds;
            let ended = run(program, arguments, Some(mutant), timeout, folders)?;
            if ended.end != End::Code(0) {
                return Ok(Some(judge(&ended, &tests[0].judge)));
            }
        }
    }
    Ok(None)
}

fn judge(ended: &Ended, judge: &str) -> Finding {
    let failed = ended
        .output
        .lines()
        .find_map(|line| line.strip_suffix(FAILED));
    let name = failed.and_then(|line| line.strip_prefix("test "));
    let what = match ended.end {
        End::Timeout => "takes too long".to_owned(),
        End::Stopped | End::Code(_) => "fails".to_owned(),
        End::Signal(_) => format!("fails: {}", failure(&ended.errors)),
    };
    Finding {
        by: format!("{judge} {}", name.unwrap_or("tests")),
        what,
        evidence: match ended.end {
            End::Timeout => Evidence::Timeout,
            _ => Evidence::FailedTest,
        },
    }
}

fn run(
    program: &Path,
    arguments: Vec<String>,
    mutant: Option<usize>,
    timeout: f64,
    folders: &Folders,
) -> Result<Ended> {
    let program = Program {
        file: program,
        arguments,
        folders,
        mutant,
        is_full: true,
        timeout: Duration::from_secs_f64(timeout),
        stop: Some(FAILED),
    };
    program.run()
}
