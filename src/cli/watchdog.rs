//! Ends a command whose checked code does not return, once its timeout has expired or a signal has arrived.
//!
//! A thread cannot be cancelled, so the watchdog reports from a thread of its own and ends the process. It acts only
//! while no run gives [a sign of life](watch), and therefore leaves alone a check that is ending by itself.

use std::path::PathBuf;
use std::process;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use concord_checker::engine::{Judgement, Report, Run};
use concord_search::watch;

use crate::check::{junit, summary};
use crate::console::{HAS_SIGNAL, with_standard_streams};
use crate::options::Format;
use crate::text::{BOLD, RED, YELLOW};
use crate::{Console, exit};

/// The unit of the watchdog's time. It counts ticks, so that a suspended process does not look stuck.
const TICK: Duration = Duration::from_millis(250);
/// The silence after a timeout or a signal that ends the process.
const GRACE_TICKS: u32 = 20;
/// A long search may take longer to save and free its states, so the grace is at least this fraction of its time.
const GRACE_DIVISOR: u32 = 20;
/// The silence that is worth a notice.
const NOTICE_TICKS: u32 = 40;

/// The runs that have finished, or `None` without a watchdog.
static FINISHED: Mutex<Option<Vec<Run>>> = Mutex::new(None);

fn finished() -> MutexGuard<'static, Option<Vec<Run>>> {
    FINISHED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Keeps a finished run for the watchdog's report, so that a stuck run hides no violation.
pub(crate) fn record(run: &Run) {
    if let Some(runs) = &mut *finished() {
        // A deferred audit holds all memoized steps, which must not outlive it.
        runs.push(Run {
            deferred: None,
            ..run.clone()
        });
    }
}

/// Watches the command until it is dropped.
pub(crate) struct Watchdog {
    _alive: Sender<()>,
}

impl Watchdog {
    /// Starts watching, unless the process belongs to a caller. Without a `format`, the command has no report of runs.
    pub(crate) fn start(
        timeout: Option<Duration>,
        format: Option<Format>,
        junit: Option<PathBuf>,
        console: &Console<'_>,
    ) -> Self {
        let (alive, dropped) = mpsc::channel();
        if console.owns_process {
            *finished() = Some(Vec::new());
            let watched = Watched {
                started: Instant::now(),
                timeout,
                format,
                junit,
            };
            // Under a tight `ulimit`, the check is worth more than its watchdog.
            let thread = thread::Builder::new().stack_size(256 << 10);
            let _ = thread.spawn(move || watched.watch(&dropped));
        }
        Watchdog { _alive: alive }
    }
}

/// The settings of the watched command.
struct Watched {
    started: Instant,
    timeout: Option<Duration>,
    format: Option<Format>,
    junit: Option<PathBuf>,
}

impl Watched {
    fn watch(&self, dropped: &Receiver<()>) {
        let (mut busy, mut silent, mut overdue) = (0, 0, 0);
        while dropped.recv_timeout(TICK) == Err(RecvTimeoutError::Timeout) {
            let names = watch::names().join(", ");
            if watch::take_beat() || names.is_empty() {
                busy += 1;
                (silent, overdue) = (0, 0);
                continue;
            }
            silent += 1;
            let has_signal = HAS_SIGNAL.load(Ordering::Relaxed);
            let is_late = self.timeout.is_some_and(|it| self.started.elapsed() >= it);
            overdue += u32::from(has_signal || is_late);
            if overdue >= GRACE_TICKS.max(busy / GRACE_DIVISOR) {
                let code = with_standard_streams(|console| self.end(&names, has_signal, console));
                process::exit(code.unwrap_or(exit::INTERNAL).into());
            }
            if silent == NOTICE_TICKS && overdue == 0 {
                let seconds = (TICK * silent).as_secs();
                let note = format!(
                    "{names}: a step or the set-up has been running for {seconds} s; \
                     --timeout or Ctrl-C ends the command"
                );
                with_standard_streams(|console| console.note(note));
            }
        }
    }

    /// Reports the stuck runs and the finished ones, and returns the exit code.
    fn end(&self, names: &str, has_signal: bool, console: &mut Console<'_>) -> Result<u8> {
        let limit = if has_signal {
            "an interrupt"
        } else {
            "--timeout"
        };
        let why = format!("ended by {limit} inside a step or the set-up, which did not return");
        let warning = format!("{names}: {why}");
        let runs = finished().take().unwrap_or_default();
        if let Some(file) = &self.junit {
            junit::abandon(file, &runs, has_signal, &warning);
        }
        let mut report = Report::new(runs, self.started.elapsed().as_secs_f64());
        if report.verdict == Judgement::Pass {
            report.verdict = Judgement::Inconclusive;
        }
        match self.format {
            None => console.warning(warning),
            Some(Format::Json) => {
                let mut document = serde_json::to_value(&report)?;
                document["warnings"] = vec![warning].into();
                console.print_document(&document)?;
            }
            Some(Format::Human) => {
                for run in report
                    .runs
                    .iter()
                    .filter(|run| run.judgement() == Judgement::Fail)
                {
                    let (name, failures) = (run.name(), run.failures().join("\n  "));
                    console.print(format_args!(
                        "\n{RED}failed{RED:#} {BOLD}{name}{BOLD:#}\n  {failures}\n"
                    ))?;
                }
                console.print(format_args!(
                    "\n{YELLOW}inconclusive{YELLOW:#} {BOLD}{names}{BOLD:#}\n  {why}\n\n"
                ))?;
                console.print(summary::abandoned(&report))?;
            }
        }
        Ok(if has_signal {
            exit::INTERRUPTED
        } else {
            report.exit_code()
        })
    }
}
