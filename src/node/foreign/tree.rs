//! A node's command together with the processes that it starts.

use std::io;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Mutex, PoisonError};

use crate::foreign::group::Group;
#[cfg(target_os = "linux")]
use crate::foreign::supervisor::Supervisor;

/// A running command. A process group covers most of its descendants on Unix, and a supervisor all of them on Linux.
pub(crate) struct ProcessTree {
    /// The process that has the command's streams: the supervisor, or else the command.
    pub(crate) root: Child,
    group: Option<Group>,
    #[cfg(target_os = "linux")]
    supervisor: Option<Supervisor>,
}

/// Returns a command with three pipes, and with the variable that tells a node library to reserve standard output.
pub(crate) fn piped(program: &str) -> Command {
    let mut command = Command::new(program);
    command.env("CONCORD_NODE", "1").stdin(Stdio::piped());
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

impl ProcessTree {
    pub(crate) fn spawn(program: &str, arguments: &[String]) -> io::Result<Self> {
        // One node at a time, so that no process inherits the socket of another node's supervisor.
        static SPAWNING: Mutex<()> = Mutex::new(());
        let _guard = SPAWNING.lock().unwrap_or_else(PoisonError::into_inner);
        let mut command = piped(program);
        let group = Group::around(command.args(arguments));
        #[cfg(target_os = "linux")]
        {
            // Without a shell there is no watchdog, and 0 selects a new group.
            let id = group.as_ref().map_or(0, |group| group.id().as_raw());
            if let Some((root, supervisor)) =
                Supervisor::spawn(program, arguments, id).transpose()?
            {
                let supervisor = Some(supervisor);
                return Ok(Self {
                    root,
                    group,
                    supervisor,
                });
            }
        }
        Ok(Self {
            root: command.spawn()?,
            group,
            #[cfg(target_os = "linux")]
            supervisor: None,
        })
    }

    /// Returns whether a process has tried to use the terminal since the last call.
    pub(crate) fn awaits_terminal(&self) -> bool {
        self.group.as_ref().is_some_and(Group::awaits_terminal)
    }

    /// Returns the command's status, if it has exited.
    pub(crate) fn status(&mut self) -> Option<ExitStatus> {
        // This comes first, because a supervisor reports the command's status before it exits.
        let root = self.root.try_wait().ok().flatten();
        #[cfg(target_os = "linux")]
        if let Some(status) = self.supervisor.as_mut().and_then(Supervisor::status) {
            return Some(status);
        }
        root
    }

    /// Starts to kill all processes. The root exits when that is done.
    pub(crate) fn kill(&mut self) {
        self.group = None;
        #[cfg(target_os = "linux")]
        if let Some(supervisor) = &self.supervisor {
            supervisor.kill();
            return;
        }
        let _ = self.root.kill();
    }
}
