//! Process groups that do not outlive this process.

use std::process::{Child, Command, Stdio};

/// A process group that is killed when this value is dropped, or when this process ends.
#[derive(Debug)]
pub struct ProcessGroup {
    /// The group's leader. It kills the group once its input closes.
    pub watchdog: Child,
}

impl ProcessGroup {
    /// Creates a group, unless the system has none or cannot start a shell.
    pub fn start() -> Option<Self> {
        if !cfg!(unix) {
            return None;
        }
        let mut shell = Command::new("/bin/sh");
        // A stopped group gets SIGHUP and SIGCONT when this process dies.
        shell.args(["-c", "trap '' HUP; read _; kill -s KILL 0"]);
        shell.stdin(Stdio::piped()).stdout(Stdio::null());
        set_leader(shell.stderr(Stdio::null()), 0);
        let watchdog = shell.spawn().ok()?;
        Some(Self { watchdog })
    }

    /// Makes the process of a command a member.
    pub fn add(&self, command: &mut Command) {
        set_leader(command, self.watchdog.id());
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // `wait` closes the input first.
        _ = self.watchdog.wait();
    }
}

/// Selects the process group with this leader, or a new one for 0.
#[cfg_attr(not(unix), expect(unused, reason = "only Unix has process groups"))]
fn set_leader(command: &mut Command, leader: u32) {
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(command, leader as i32);
}
