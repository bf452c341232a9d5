//! The two ways to measure the time of a check: wall time for a timeout, and CPU time for a default budget.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use sysinfo::{Pid, ProcessRefreshKind, RefreshKind, System};

/// The maximum ratio of wall time to counted time. A node that sleeps, or runs in a container, uses no CPU time here.
const MAX_STRETCH: u32 = 10;
/// The unit of the times in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// The number of threads of all running checks, among which the CPU time of the process is divided.
static WORKERS: AtomicUsize = AtomicUsize::new(0);

/// A measure of the time since a check began.
pub trait Stopwatch: Sync {
    /// Returns the time so far.
    fn elapsed(&self) -> Duration;

    /// Returns whether this much time has passed. It is cheap enough to call after every step.
    fn has_reached(&self, time: Duration) -> bool {
        self.elapsed() >= time
    }

    /// Divides the CPU time since the last reading among the current [`Workers`]. Call it before some of them are
    /// dropped, because the next reading would charge their time to the remaining ones.
    fn charge_workers(&self) {}
}

impl Stopwatch for Instant {
    fn elapsed(&self) -> Duration {
        Instant::elapsed(self)
    }
}

/// Starts a stopwatch of wall time if the user has set a timeout, and otherwise one of CPU time.
#[must_use]
pub fn stopwatch(timeout: Option<Duration>) -> Box<dyn Stopwatch> {
    match timeout {
        Some(_) => Box::new(Instant::now()),
        None => Box::new(CpuTime {
            started: Instant::now(),
            lag_micros: AtomicU64::new(0),
            last: Mutex::new(None),
        }),
    }
}

/// Returns a fraction of a duration, which may be the maximum.
#[must_use]
pub fn share(duration: Duration, fraction: f64) -> Duration {
    Duration::try_from_secs_f64(duration.as_secs_f64() * fraction).unwrap_or(duration)
}

/// A time on a stopwatch.
#[derive(Clone, Copy)]
pub struct Deadline<'a> {
    pub stopwatch: &'a dyn Stopwatch,
    pub time: Duration,
}

impl Deadline<'_> {
    /// Returns whether the stopwatch has reached the time.
    #[must_use]
    pub fn has_passed(self) -> bool {
        self.stopwatch.has_reached(self.time)
    }

    /// Returns the time until the deadline.
    #[must_use]
    pub fn remaining(self) -> Duration {
        self.time.saturating_sub(self.stopwatch.elapsed())
    }

    /// Returns the deadline after a fraction of the remaining time.
    #[must_use]
    pub fn part(self, fraction: f64) -> Self {
        let time = self
            .time
            .saturating_sub(share(self.remaining(), 1.0 - fraction));
        Deadline { time, ..self }
    }
}

/// Registers threads that share the CPU time of the process, until it is dropped.
pub struct Workers(usize);

impl Workers {
    /// Registers the thread that runs a check.
    #[must_use]
    pub fn one() -> Self {
        Workers::register(1)
    }

    /// Registers the further threads of a check that keeps this many busy.
    #[must_use]
    pub fn up_to(threads: usize) -> Self {
        let cores = available_parallelism().map_or(1, usize::from);
        Workers::register(threads.clamp(1, cores) - 1)
    }

    fn register(count: usize) -> Self {
        WORKERS.fetch_add(count, Ordering::Relaxed);
        Workers(count)
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        WORKERS.fetch_sub(self.0, Ordering::Relaxed);
    }
}

/// The CPU time of this process and its descendants for each of the [`Workers`]. It never exceeds the wall time.
struct CpuTime {
    started: Instant,
    /// The amount by which the counted time was behind the wall time at the last sample.
    lag_micros: AtomicU64,
    /// The last sample. The first one is taken only when it is needed, because it costs more than a small check.
    last: Mutex<Option<Sample>>,
}

struct Sample {
    total: Duration,
    counted: Duration,
}

impl Stopwatch for CpuTime {
    fn elapsed(&self) -> Duration {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let wall = self.started.elapsed();
        // Only `/proc` has the whole time of the children that have ended.
        let total = if cfg!(target_os = "linux") {
            cpu_time(Path::new("/proc"), "self")
        } else {
            listed_cpu_time()
        };
        let Some(total) = total else {
            return wall;
        };
        let workers = WORKERS.load(Ordering::Relaxed).max(1) as u32;
        let counted = last.as_ref().map_or(wall, |last| {
            let added = total.saturating_sub(last.total) / workers;
            (last.counted + added).clamp(wall / MAX_STRETCH, wall)
        });
        *last = Some(Sample { total, counted });
        let lag = (wall - counted).as_micros() as u64;
        self.lag_micros.store(lag, Ordering::Relaxed);
        counted
    }

    fn has_reached(&self, time: Duration) -> bool {
        let lag = Duration::from_micros(self.lag_micros.load(Ordering::Relaxed));
        self.started.elapsed().saturating_sub(lag) >= time && self.elapsed() >= time
    }

    fn charge_workers(&self) {
        self.elapsed();
    }
}

/// Returns the CPU time of a process in the file system `proc`, and of its running and reaped descendants.
fn cpu_time(proc: &Path, id: &str) -> Option<Duration> {
    let process = proc.join(id);
    let stat = fs::read(process.join("stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    // The name in parentheses can contain anything. `utime`, `stime`, `cutime` and `cstime` are fields 14 to 17.
    let fields = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(4);
    let ticks: u32 = fields
        .map(|field| field.parse::<u32>().ok())
        .sum::<Option<_>>()?;
    let mut time = TICK * ticks;
    for thread in fs::read_dir(process.join("task")).ok()?.flatten() {
        let children = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        for child in children.split_whitespace() {
            time += cpu_time(proc, child).unwrap_or_default();
        }
    }
    Some(time)
}

/// Returns the CPU time of this process and its descendants, from the system's list of processes. A descendant that has
/// ended counts with its time at the last call.
fn listed_cpu_time() -> Option<Duration> {
    static MILLIS: Mutex<BTreeMap<(Pid, u64), u64>> = Mutex::new(BTreeMap::new());
    let mut millis = MILLIS.lock().unwrap_or_else(PoisonError::into_inner);
    let times = ProcessRefreshKind::nothing().with_cpu().without_tasks();
    let system = System::new_with_specifics(RefreshKind::nothing().with_processes(times)).ok()?;
    let mut others = Vec::from_iter(system.processes().values());
    let mut pending = vec![system.process(Pid::from_u32(std::process::id()))?];
    while let Some(process) = pending.pop() {
        // The system reuses the ids of processes, so a child must not be older than its parent.
        let (id, start) = (process.pid(), process.start_time());
        millis.insert((id, start), process.accumulated_cpu_time());
        pending.extend(others.extract_if(.., |other| {
            other.parent() == Some(id) && other.start_time() >= start
        }));
    }
    Some(Duration::from_millis(millis.values().sum()))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test may panic")]
mod tests {
    use super::*;

    #[test]
    #[cfg(unix)]
    fn listed_cpu_time_includes_a_child_even_after_its_end() {
        use std::io::Read as _;
        use std::process::{Command, Stdio};

        // The shell works until it has used a second of CPU time, and then waits for the end of its input.
        let script = "ulimit -S -t 1; trap 'echo; read _; exit' XCPU; while :; do :; done";
        let before = listed_cpu_time().unwrap();
        let mut shell = Command::new("sh");
        let shell = shell.args(["-c", script]).stdin(Stdio::piped());
        let mut child = shell.stdout(Stdio::piped()).spawn().unwrap();
        child.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        let running = listed_cpu_time().unwrap();
        child.wait().unwrap();
        assert!(running - before > Duration::from_millis(800), "{running:?}");
        assert!(listed_cpu_time().unwrap() >= running);
    }

    #[test]
    fn cpu_time_includes_the_descendants_of_every_thread() {
        let proc = tempfile::tempdir().unwrap();
        for (id, thread, ticks, children) in [
            ("1", "1", "1 2 3 4", "2 "),
            ("1", "7", "1 2 3 4", "3 404 "),
            ("2", "2", "20 0 0 0", "4 "),
            ("3", "3", "0 300 0 0", ""),
            ("4", "4", "0 0 0 4000", ""),
        ] {
            let task = proc.path().join(id).join("task").join(thread);
            fs::create_dir_all(&task).unwrap();
            fs::write(task.join("children"), children).unwrap();
            let stat = format!("{id} (a) b) S 9 9 9 9 9 9 9 9 9 9 {ticks} 9 9");
            fs::write(proc.path().join(id).join("stat"), stat).unwrap();
        }
        assert_eq!(cpu_time(proc.path(), "1"), Some(TICK * 4330));
        assert_eq!(cpu_time(proc.path(), "404"), None);
    }
}
