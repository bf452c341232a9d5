//! The process group of a node program, which includes the children of a launcher such as `go run`.

#[cfg(not(unix))]
pub(crate) use fallback::Group;
#[cfg(unix)]
pub(crate) use unix::Group;

#[cfg(unix)]
mod unix {
    use std::os::unix::process::CommandExt as _;
    use std::process::{Child, Command, Stdio};

    use nix::sys::signal::{Signal, killpg};
    use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
    use nix::unistd::Pid;

    /// A process group that is killed when this value is dropped.
    pub(crate) struct Group {
        /// The group's leader. It kills the group once its input closes, which happens if concord is killed.
        watchdog: Child,
    }

    impl Group {
        /// Creates a group that `command` will join.
        pub(crate) fn around(command: &mut Command) -> Option<Self> {
            let mut shell = Command::new("/bin/sh");
            // A stopped group gets SIGHUP and SIGCONT when concord dies.
            shell.args(["-c", "trap '' HUP; read _; kill -s KILL 0"]);
            shell.stdin(Stdio::piped()).stdout(Stdio::null());
            let watchdog = shell.stderr(Stdio::null()).process_group(0).spawn().ok()?;
            let group = Group { watchdog };
            command.process_group(group.id().as_raw());
            Some(group)
        }

        /// Returns whether a member has tried to read or configure the terminal since the last call. The terminal then
        /// signals the whole group, so the watchdog stops even if the member handles the signal.
        pub(crate) fn awaits_terminal(&self) -> bool {
            let flags = WaitPidFlag::WNOHANG | WaitPidFlag::WUNTRACED;
            matches!(
                waitpid(self.id(), Some(flags)),
                Ok(WaitStatus::Stopped(_, Signal::SIGTTIN | Signal::SIGTTOU))
            )
        }

        fn id(&self) -> Pid {
            Pid::from_raw(self.watchdog.id() as i32)
        }
    }

    impl Drop for Group {
        fn drop(&mut self) {
            // A stopped watchdog cannot do this. Once `awaits_terminal` has reaped it, its id may be another process's.
            if self.watchdog.try_wait().is_ok() {
                let _ = killpg(self.id(), Signal::SIGKILL);
                let _ = self.watchdog.wait();
            }
        }
    }
}

#[cfg(not(unix))]
mod fallback {
    pub(crate) enum Group {}

    impl Group {
        pub(crate) fn around(_: &mut std::process::Command) -> Option<Self> {
            None
        }

        pub(crate) fn awaits_terminal(&self) -> bool {
            match *self {}
        }
    }
}
