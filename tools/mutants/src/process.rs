//! Runs a program that may loop forever, exhaust memory or leave child processes behind.

#![cfg_attr(not(unix), allow(unused, reason = "programs run only on Unix"))]

use std::collections::BTreeSet;
use std::env;
use std::fs::{self, File};
#[cfg(unix)]
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{self, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
#[cfg(unix)]
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid};

use crate::build::Folders;

/// The maximum memory of one process, in KiB.
const MEMORY: u64 = 6 << 20;
/// The maximum size of a file that a process may write, in blocks of 512 bytes.
const FILE: u64 = 2 << 20;

/// How a program ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    Code(i32),
    Signal(i32),
    /// The program exceeded its timeout.
    Timeout,
    /// The program was stopped because its output contained [`Program::stop`].
    Stopped,
}

/// The result of running a program.
#[derive(Debug)]
pub(crate) struct Ended {
    pub(crate) end: End,
    pub(crate) seconds: f64,
    pub(crate) output: String,
    pub(crate) errors: String,
    /// The numbers of the mutants whose code the program executed.
    pub(crate) reached: BTreeSet<usize>,
}

/// A program to run.
#[derive(Debug)]
pub(crate) struct Program<'a> {
    pub(crate) file: &'a Path,
    pub(crate) arguments: Vec<String>,
    pub(crate) folders: &'a Folders,
    /// The number of the enabled mutant, if any.
    pub(crate) mutant: Option<usize>,
    /// Whether tests run at their full size.
    pub(crate) is_full: bool,
    pub(crate) timeout: Duration,
    /// The program is killed once its output contains this text.
    pub(crate) stop: Option<&'static str>,
}

impl Program<'_> {
    /// Runs the program in its own temporary directory, and afterwards kills any processes that it left behind.
    pub(crate) fn run(&self) -> Result<Ended> {
        static RUNS: AtomicUsize = AtomicUsize::new(0);
        let number = RUNS.fetch_add(1, Ordering::Relaxed);
        let name = format!("concord-mutant-{}-{number}", process::id());
        // Tests record failures next to their sources, which they search for in all parent directories.
        let folder = &env::temp_dir().join(name);
        let scratch = folder.join("scratch");
        fs::create_dir_all(&scratch)
            .with_context(|| format!("cannot create {}", scratch.display()))?;
        let ended = self.run_in(folder, &scratch);
        let removed = fs::remove_dir_all(folder);
        let ended = ended.with_context(|| format!("cannot run {}", self.file.display()))?;
        removed.with_context(|| format!("cannot remove {}", folder.display()))?;
        Ok(ended)
    }

    #[cfg(not(unix))]
    fn run_in(&self, _: &Path, _: &Path) -> Result<Ended> {
        anyhow::bail!("mutation testing needs the process groups and limits of Unix")
    }

    #[cfg(unix)]
    fn run_in(&self, folder: &Path, scratch: &Path) -> Result<Ended> {
        // Use files instead of pipes, because leftover processes could keep a pipe open.
        let [output, errors, reached] =
            ["output", "errors", "reached"].map(|name| folder.join(name));
        File::create(&reached)?;
        let started = Instant::now();
        // A CPU time limit ends the child even if this tool is interrupted.
        let processor = 10 * self.timeout.as_secs();
        let limits = format!("ulimit -v {MEMORY} && ulimit -f {FILE} && ulimit -t {processor}");
        let mut command = Command::new("sh");
        if let Some(mutant) = self.mutant {
            command.env("CONCORD_MUTANT", mutant.to_string());
        }
        let mut child = command
            .arg("-c")
            .arg(format!("{limits} && exec \"$0\" \"$@\""))
            .arg(self.file)
            .args(&self.arguments)
            .env("CONCORD_REACHED", &reached)
            .env("CONCORD_FULL", if self.is_full { "1" } else { "0" })
            .env("TMPDIR", scratch)
            // The first failure is enough.
            .env("PROPTEST_MAX_SHRINK_ITERS", "0")
            .env("RUST_BACKTRACE", "0")
            .env("INSTA_UPDATE", "no")
            .env("INSTA_WORKSPACE_ROOT", self.folders.copy())
            .current_dir(scratch)
            .stdin(Stdio::null())
            .stdout(File::create(&output)?)
            .stderr(File::create(&errors)?)
            .process_group(0)
            .spawn()?;
        let pid = Pid::from_child(&child);
        let stopped = self.wait(pid, started, &output)?;
        // Kill the process group before reaping the child, while its id cannot be reused.
        let _ = kill_process_group(pid, Signal::KILL);
        let status = child.wait()?;
        let end = match (stopped, status.code(), status.signal()) {
            (Some(end), _, _) => end,
            (None, Some(code), _) => End::Code(code),
            (None, None, signal) => End::Signal(signal.unwrap_or_default()),
        };
        Ok(Ended {
            end,
            seconds: started.elapsed().as_secs_f64(),
            output: text(&output)?,
            errors: text(&errors)?,
            reached: text(&reached)?.lines().flat_map(str::parse).collect(),
        })
    }

    /// Waits for the program to exit. Returns the reason if it must be killed instead.
    #[cfg(unix)]
    fn wait(&self, pid: Pid, started: Instant, output: &Path) -> Result<Option<End>> {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT | WaitIdOptions::NOHANG;
        while waitid(WaitId::Pid(pid), options)?.is_none() {
            if started.elapsed() > self.timeout {
                return Ok(Some(End::Timeout));
            }
            if let Some(stop) = self.stop
                && text(output)?.contains(stop)
            {
                return Ok(Some(End::Stopped));
            }
            thread::sleep(Duration::from_millis(10));
        }
        Ok(None)
    }
}

fn text(file: &Path) -> Result<String> {
    Ok(String::from_utf8_lossy(&fs::read(file)?).into_owned())
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    /// Runs a shell script for at most one second.
    fn ended(script: &str) -> Ended {
        let folder = tempfile::tempdir().expect("a folder is created");
        let folders = Folders {
            root: folder.path().to_owned(),
            work: folder.path().to_owned(),
        };
        let program = Program {
            file: Path::new("sh"),
            arguments: vec!["-c".to_owned(), script.to_owned()],
            folders: &folders,
            mutant: Some(7),
            is_full: false,
            timeout: Duration::from_secs(1),
            stop: Some("FAILED"),
        };
        program.run().expect("it runs")
    }

    #[test]
    fn process_exit_status_and_output_are_captured() {
        let ended = ended("echo $CONCORD_MUTANT; echo 3 >> $CONCORD_REACHED; echo no >&2; exit 5");
        assert_eq!(ended.end, End::Code(5));
        assert_eq!((&*ended.output, &*ended.errors), ("7\n", "no\n"));
        assert_eq!(ended.reached, BTreeSet::from([3]));
        assert_eq!(self::ended("kill -ABRT $$").end, End::Signal(6));
    }

    #[test]
    fn hanging_process_is_killed() {
        assert_eq!(ended("while :; do :; done").end, End::Timeout);
        assert_eq!(ended("echo FAILED; sleep 60").end, End::Stopped);
    }

    #[test]
    fn child_processes_are_killed_when_the_program_exits() {
        let ended = ended("sleep 60 & echo $!");
        assert_eq!(ended.end, End::Code(0));
        let left = Pid::from_raw(ended.output.trim().parse().expect("it is a number"));
        let left = left.expect("it is no group");
        // The parent may take a moment to reap the process.
        let gone = (0..100).any(|_| {
            thread::sleep(Duration::from_millis(10));
            let state = fs::read_to_string(format!("/proc/{left}/stat"));
            state.is_err() || state.is_ok_and(|state| state.contains(") Z "))
        });
        assert!(gone, "{left} still runs");
    }
}
