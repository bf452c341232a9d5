//! `check --hosts` and `check --workers`.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use concord_checker::engine::Backend;
use concord_distributed::Process;
use concord_logs::conformance::records::read_text_document;
use concord_search::readable::visible;

use super::{Check, MAX_WORKERS};
use crate::Console;

const _: () = assert!(MAX_WORKERS == Process::MOST as i64);

/// Waits for the other processes, or creates the in-process workers.
pub(super) fn connect(check: &Check, console: &mut Console<'_>) -> Result<Vec<Backend>> {
    let processes = match (&check.hosts, check.process) {
        (Some(file), Some(index)) => {
            let hosts = hosts(file).with_context(|| format!("cannot use {}", file.display()))?;
            ensure!(
                index < hosts.len(),
                "--process {index}: {} has the processes 0 to {}",
                file.display(),
                hosts.len() - 1
            );
            console.note(format_args!(
                "process {index} of {} is waiting for the others at {}",
                hosts.len(),
                hosts[index]
            ));
            vec![Process::connect(&hosts, index, &console.interrupt)?]
        }
        _ => Process::workers(check.workers.map_or(1, usize::from)),
    };
    let disk = check.disk();
    let with_disk = |process: Process| disk.iter().fold(process, Process::disk);
    let processes = processes.into_iter().map(with_disk);
    Ok(processes.map(Backend::Distributed).collect())
}

/// Reads a hosts file: one `HOST:PORT` per line, and `#` begins a comment.
fn hosts(file: &Path) -> Result<Vec<String>> {
    let mut hosts = Vec::new();
    for (number, line) in (1..).zip(read_text_document(&mut fs::File::open(file)?)?.lines()) {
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
            "line {number} repeats {host}, expected a distinct address for each process"
        );
        ensure!(
            hosts.len() < Process::MOST,
            "at most {} hosts are supported",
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
