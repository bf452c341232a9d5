//! The process group of a node program, which includes the children of a launcher such as `go run`.

#[cfg(not(unix))]
pub(crate) use fallback::Group;
#[cfg(unix)]
pub(crate) use unix::Group;

#[cfg(unix)]
mod unix {
    use std::process::Command;

    use concord_checker::group::ProcessGroup;
    use nix::sys::signal::{Signal, killpg};
    use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
    use nix::unistd::Pid;

    /// A process group that is killed when this value is dropped, even if the terminal has stopped it.
    pub(crate) struct Group(ProcessGroup);

    impl Group {
        /// Creates a group that `command` will join.
        pub(crate) fn around(command: &mut Command) -> Option<Self> {
            let group = ProcessGroup::start()?;
            group.add(command);
            Some(Self(group))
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

        pub(crate) fn id(&self) -> Pid {
            Pid::from_raw(self.0.watchdog.id() as i32)
        }
    }

    impl Drop for Group {
        fn drop(&mut self) {
            // A stopped watchdog cannot do this. Once `awaits_terminal` has reaped it, its id may be another process's.
            if self.0.watchdog.try_wait().is_ok() {
                let _ = killpg(self.id(), Signal::SIGKILL);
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
