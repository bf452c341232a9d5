//! Where the runs of a check are made: in memory, on disk, or by several processes.

use std::fs;
use std::panic::resume_unwind;
use std::path::Path;
use std::thread;

use anyhow::{Context, Result, ensure};
use concord_checker::checker::{Disk, Limits, Observer, Outcome, Process, SearchError};
use concord_checker::readable::visible;
use concord_checker::registry::{Budget, Subject};
use concord_trace::read_text;

use super::Check;
use crate::Console;

pub(crate) enum Site {
    Memory,
    Disk(Disk),
    /// This process among others, or all workers within it.
    Distributed(Vec<Process>),
}

impl Site {
    /// Waits for the other processes, if there are any.
    pub(super) fn of(check: &Check, console: &mut Console<'_>) -> Result<Self> {
        let processes = match (&check.hosts, check.process, check.workers) {
            (Some(file), Some(index), _) => {
                let hosts =
                    hosts(file).with_context(|| format!("cannot use {}", file.display()))?;
                ensure!(
                    index < hosts.len(),
                    "--process {index}: {} has the processes 0 to {}",
                    file.display(),
                    hosts.len() - 1
                );
                console.note(format_args!(
                    "process {index} of {} awaits the others at {}",
                    hosts.len(),
                    hosts[index]
                ));
                vec![Process::connect(&hosts, index, &console.interrupt)?]
            }
            (.., Some(workers)) => Process::workers(workers.into()),
            _ => {
                let checkpoint = check.checkpoint.as_ref().map(Disk::checkpoint);
                return Ok(match check.disk {
                    Some(bytes) => Site::Disk(
                        checkpoint
                            .unwrap_or_else(Disk::temporary)
                            .limit(bytes as u64),
                    ),
                    None => checkpoint.map_or(Site::Memory, Site::Disk),
                });
            }
        };
        let resumable =
            |process: Process| check.checkpoint.iter().fold(process, Process::checkpoint);
        Ok(Site::Distributed(
            processes.into_iter().map(resumable).collect(),
        ))
    }

    /// Makes one run.
    pub(super) fn check(
        &self,
        subject: &dyn Subject,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Result<Outcome, SearchError> {
        let processes = match self {
            Site::Memory => return Ok(subject.check(variant, budget, limits, observer)),
            Site::Disk(disk) => {
                return subject.check_on_disk(variant, budget, limits, disk, observer);
            }
            Site::Distributed(processes) => processes,
        };
        let limits = &Limits {
            threads: (limits.threads / processes.len()).max(1),
            ..limits.clone()
        };
        thread::scope(|scope| {
            let start = |process| {
                scope
                    .spawn(move || subject.check_distributed(variant, budget, limits, process, &()))
            };
            let others: Vec<_> = processes[1..].iter().map(start).collect();
            let first = subject.check_distributed(variant, budget, limits, &processes[0], observer);
            // The worker that has left knows why.
            others.into_iter().fold(first, |first, other| {
                match (
                    first,
                    other.join().unwrap_or_else(|panic| resume_unwind(panic)),
                ) {
                    (Err(SearchError::Lost { .. }), Err(cause)) => Err(cause),
                    (first, _) => first,
                }
            })
        })
    }
}

/// One `HOST:PORT` a line; `#` begins a comment.
fn hosts(file: &Path) -> Result<Vec<String>> {
    let mut hosts = Vec::new();
    for (number, line) in (1..).zip(read_text(&*fs::read(file)?)?.lines()) {
        let host = line.split('#').next().unwrap_or_default().trim().to_owned();
        if host.is_empty() {
            continue;
        }
        let is_name = |name: &str| {
            !name.is_empty()
                && name
                    .chars()
                    .all(|c| c.is_alphanumeric() || ".-_:[]%".contains(c))
        };
        let is_address = host
            .rsplit_once(':')
            .is_some_and(|(name, port)| is_name(name) && matches!(port.parse(), Ok(1_u16..)));
        ensure!(
            is_address,
            "line {number} is `{}`, expected HOST:PORT",
            visible(&host)
        );
        ensure!(
            !hosts.contains(&host),
            "line {number} has {host} again, expected an address for each process"
        );
        ensure!(
            hosts.len() < Process::MOST,
            "it has more than {} hosts, which are the most",
            Process::MOST
        );
        hosts.push(host);
    }
    ensure!(
        !hosts.is_empty(),
        "it is empty, expected a line HOST:PORT for each process"
    );
    Ok(hosts)
}
