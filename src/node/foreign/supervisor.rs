//! The supervisor: a process between concord and a node's command, which kills all descendants of that command.
//!
//! Launchers such as `timeout` and `setsid` leave the command's process group, and a daemon also leaves its parent.
//! On Linux, the orphans below a *subreaper* become its children, so the supervisor can always find them. It is a
//! second process of the same executable, because it must outlive a concord that is killed.
//!
//! The supervisor writes two integers to a socket: the error number of the command's start, or 0, and later the
//! command's wait status. It starts to kill when concord's end of the socket closes.

use std::ffi::OsString;
use std::io::{self, Read as _, Write as _};
use std::net::Shutdown;
use std::os::fd::{AsRawFd as _, FromRawFd as _};
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::process::{self, Child, Command, ExitStatus};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use nix::sys::prctl::set_child_subreaper;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, wait, waitid};
use nix::unistd::{Pid, dup2_stderr, dup2_stdin, dup2_stdout};

use crate::foreign::tree::piped;

/// The program name that makes this executable a supervisor.
const NAME: &str = "concord-supervisor";
/// The time after which the supervisor leaves descendants that it cannot kill, such as those of another user.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);

/// Whether `main` has called [`enable_supervisor`]. Any other program would run its own `main` a second time.
static IS_ENABLED: AtomicBool = AtomicBool::new(false);

/// Lets this executable supervise nodes, and does not return if this process is a supervisor. Call it first in `main`.
pub fn enable_supervisor() {
    let mut arguments = env::args_os();
    if arguments.next().is_some_and(|name| name == NAME) {
        // After a failure, concord sees the socket close.
        let _ = supervise(arguments);
        process::exit(1);
    }
    IS_ENABLED.store(true, Ordering::Relaxed);
}

/// The connection to a supervisor.
pub(crate) struct Supervisor {
    socket: UnixStream,
    status: Option<ExitStatus>,
}

impl Supervisor {
    /// Starts a command in a process group, below a supervisor. The returned child is the supervisor, with the
    /// command's streams. Returns `None` if no supervisor can run.
    ///
    /// No other thread may start a process meanwhile, because it would inherit the socket.
    pub(crate) fn spawn(
        program: &str,
        arguments: &[String],
        group: i32,
    ) -> Option<io::Result<(Child, Self)>> {
        if !IS_ENABLED.load(Ordering::Relaxed) {
            return None;
        }
        let (socket, inherited) = UnixStream::pair().ok()?;
        fcntl(&inherited, FcntlArg::F_SETFD(FdFlag::empty())).ok()?;
        // This path also works after an upgrade has replaced the file.
        let mut command = piped("/proc/self/exe");
        // In a group of its own, the supervisor survives a signal to concord's group or to the command's.
        command.arg0(NAME).process_group(0);
        command.args([inherited.as_raw_fd().to_string(), group.to_string()]);
        let mut child = command.arg(program).args(arguments).spawn().ok()?;
        drop(inherited);
        let error = read_integer(&socket);
        if error != Some(0) {
            let _ = child.wait();
            return error.map(|code| Err(io::Error::from_raw_os_error(code)));
        }
        let status = None;
        let nonblocking = socket.set_nonblocking(true);
        Some(nonblocking.map(|()| (child, Self { socket, status })))
    }

    /// Returns the command's status, if it has exited.
    pub(crate) fn status(&mut self) -> Option<ExitStatus> {
        if self.status.is_none() {
            self.status = read_integer(&self.socket).map(ExitStatus::from_raw);
        }
        self.status
    }

    /// Asks the supervisor to kill all descendants. It exits when they are gone.
    pub(crate) fn kill(&self) {
        let _ = self.socket.shutdown(Shutdown::Write);
    }
}

fn read_integer(mut socket: &UnixStream) -> Option<i32> {
    let mut bytes = [0; 4];
    socket.read_exact(&mut bytes).ok()?;
    Some(i32::from_ne_bytes(bytes))
}

/// Ignores errors, because the descendants must also be killed if concord is gone.
fn write_integer(mut socket: &UnixStream, integer: i32) {
    let _ = socket.write_all(&integer.to_ne_bytes());
}

/// Runs the supervisor. Its arguments are the socket's descriptor, the process group and the command.
fn supervise(mut arguments: impl Iterator<Item = OsString>) -> Option<()> {
    let mut next_integer = || arguments.next()?.to_str()?.parse::<i32>().ok();
    let descriptor = next_integer()?;
    let group = next_integer()?;
    #[allow(
        unsafe_code,
        reason = "the parent left this descriptor open for the supervisor, and nothing else here owns it"
    )]
    let socket = unsafe { UnixStream::from_raw_fd(descriptor) };
    fcntl(&socket, FcntlArg::F_SETFD(FdFlag::FD_CLOEXEC)).ok()?;
    set_child_subreaper(true).ok()?;

    let mut command = Command::new(arguments.next()?);
    let child = match command.args(arguments).process_group(group).spawn() {
        Ok(child) => Pid::from_raw(child.id() as i32),
        Err(error) => {
            write_integer(&socket, error.raw_os_error()?);
            return None;
        }
    };
    // `pkill -f concord` must not end the supervisor before its work is done. The command does not inherit this mask.
    let _ = (Signal::SIGHUP | Signal::SIGINT | Signal::SIGTERM).thread_block();
    // These copies of the command's pipes would keep concord from seeing them close.
    let _ = dup2_stdin(&socket);
    let _ = dup2_stdout(&socket);
    let _ = dup2_stderr(&socket);
    write_integer(&socket, 0);

    thread::scope(|scope| {
        scope.spawn(|| reap(child, &socket));
        // concord writes nothing, so this waits until its end closes.
        let _ = read_integer(&socket);
        // The children of a killed child become children in turn. `reap` ends the process when none is left.
        let started = Instant::now();
        while started.elapsed() < KILL_TIMEOUT {
            kill_children();
            thread::sleep(Duration::from_millis(1));
        }
        process::exit(1)
    })
}

/// Reaps all children, reports the status of `command`, and exits once no descendant is left.
fn reap(command: Pid, socket: &UnixStream) {
    loop {
        match wait() {
            Ok(WaitStatus::Exited(pid, code)) if pid == command => write_integer(socket, code << 8),
            Ok(WaitStatus::Signaled(pid, signal, _)) if pid == command => {
                write_integer(socket, signal as i32);
            }
            Err(Errno::ECHILD) => process::exit(0),
            Ok(_) | Err(_) => {}
        }
    }
}

fn kill_children() {
    let without_reaping = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
    for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let Ok(id) = entry.file_name().to_string_lossy().parse() else {
            continue;
        };
        let pid = Pid::from_raw(id);
        // A process can wait only for its own children.
        if waitid(Id::Pid(pid), without_reaping).is_ok() {
            let _ = kill(pid, Signal::SIGKILL);
        }
    }
}
