//! Runs the process of one row, and measures it.

use std::io::{self, Read as _, Seek as _};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::AtomicBool;
use std::{env, fs};

use anyhow::{Context as _, Result};

use super::rows::Findings;
use super::{JOB, Job};
use crate::exit;

/// The result of a row's process.
pub(super) struct Ended {
    pub(super) code: u8,
    /// The text of a check of this row alone.
    pub(super) report: String,
    pub(super) findings: Findings,
    pub(super) usage: Option<Usage>,
}

/// The resources of a process and its descendants, such as a node in another language.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    pub(super) cpu_seconds: f64,
    /// The peak resident memory of the largest of these processes.
    pub(super) peak_bytes: u64,
}

pub(super) fn run(job: &Job, interrupt: &AtomicBool) -> Result<Ended> {
    // This path also works after a build has replaced the file.
    let mut command = Command::new(if cfg!(target_os = "linux") {
        "/proc/self/exe".into()
    } else {
        env::current_exe()?
    });
    // Suggested commands begin with this name.
    #[cfg(unix)]
    std::os::unix::process::CommandExt::arg0(
        &mut command,
        env::args_os().next().unwrap_or_default(),
    );
    fs::write(&job.file, "")?;
    let mut output = tempfile::tempfile()?;
    command.args(env::args_os().skip(1));
    command.env(JOB, serde_json::to_string(job)?);
    command.env("CONCORD_EXIT_WITH_PARENT", "1");
    command.stdin(Stdio::null()).stdout(output.try_clone()?);
    let child = command
        .spawn()
        .context("cannot start the process of a row")?;
    let (status, usage) = wait(child, interrupt)?;

    let mut report = Vec::new();
    output.rewind()?;
    output.read_to_end(&mut report)?;
    let findings = serde_json::from_slice(&fs::read(&job.file)?).ok();
    let code = match status.code().and_then(|code| u8::try_from(code).ok()) {
        Some(exit::HOLDS) if findings.is_some() => exit::HOLDS,
        // The system kills a process that exhausts the memory.
        None | Some(exit::HOLDS | exit::INCONCLUSIVE) => exit::INCONCLUSIVE,
        Some(code @ (exit::VIOLATED | exit::USAGE | exit::INTERRUPTED)) => code,
        Some(_) => exit::INTERNAL,
    };
    Ok(Ended {
        code,
        report: anstream::adapter::strip_str(&String::from_utf8_lossy(&report)).to_string(),
        findings: findings.unwrap_or_else(|| Findings::missing(status)),
        usage,
    })
}

#[cfg(unix)]
#[allow(
    unsafe_code,
    reason = "the standard library does not return the resource usage of a child"
)]
fn wait(child: Child, interrupt: &AtomicBool) -> io::Result<(ExitStatus, Option<Usage>)> {
    use std::os::unix::process::ExitStatusExt as _;
    use std::sync::atomic::Ordering;
    use std::time::Duration;

    use nix::libc;
    use nix::sys::signal::{Signal, kill};
    use nix::unistd::Pid;

    const TICK: Duration = Duration::from_millis(10);
    /// Ctrl-C also reaches the child, which a second signal would end without a report. So this one waits.
    const GRACE_TICKS: u32 = 100;
    const BYTES_PER_UNIT: u64 = if cfg!(target_os = "macos") { 1 } else { 1024 };

    let id = child.id() as i32;
    let mut status = 0;
    // SAFETY: `rusage` has only numbers.
    let mut usage: libc::rusage = unsafe { std::mem::zeroed() };
    let mut overdue = 0;
    // SAFETY: Both pointers are valid during the call.
    while nix::errno::Errno::result(unsafe {
        libc::wait4(id, &mut status, libc::WNOHANG, &mut usage)
    })? == 0
    {
        std::thread::sleep(TICK);
        overdue += u32::from(interrupt.load(Ordering::Relaxed));
        if overdue == GRACE_TICKS {
            kill(Pid::from_raw(id), Signal::SIGTERM)?;
        }
    }
    let seconds = |time: libc::timeval| time.tv_sec as f64 + time.tv_usec as f64 / 1e6;
    let usage = Usage {
        cpu_seconds: seconds(usage.ru_utime) + seconds(usage.ru_stime),
        peak_bytes: usage.ru_maxrss as u64 * BYTES_PER_UNIT,
    };
    Ok((ExitStatus::from_raw(status), Some(usage)))
}

#[cfg(not(unix))]
fn wait(mut child: Child, _: &AtomicBool) -> io::Result<(ExitStatus, Option<Usage>)> {
    Ok((child.wait()?, None))
}
