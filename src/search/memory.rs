//! Chooses default memory limits, and watches the process's memory use against them and against those of the system.

use std::path::Path;
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use std::{fs, hint, io};

use sysinfo::{MemoryRefreshKind, RefreshKind, System};

use super::cgroup;
use super::limits::{Limits, Stop};

/// The minimum time between two measurements of memory use. One takes a few microseconds.
const LOOK_EVERY: Duration = Duration::from_millis(2);

/// The memory, in bytes, that stays free below a limit of the system for the allocations between two measurements.
const MARGIN: usize = 16 << 20;

const DATA_LIMIT: &str = "data size limit (`ulimit -d`)";

static SYSTEM_LIMITS: LazyLock<SystemLimits> = LazyLock::new(|| SystemLimits::read(Path::new("/")));

/// The size of the machine's memory in bytes, or the limit of the process's cgroup if that is less.
static CAPACITY: LazyLock<Option<u64>> = LazyLock::new(|| {
    let ram = RefreshKind::nothing().with_memory(MemoryRefreshKind::nothing().with_ram());
    let installed = System::new_with_specifics(ram).map(|system| system.total_memory());
    let installed = installed.ok().filter(|bytes| *bytes > 0);
    installed.into_iter().chain(SYSTEM_LIMITS.cgroup).min()
});

impl Limits {
    /// Returns a default for [`Limits::memory`]: `preferred` bytes, or three quarters of the machine's memory or of
    /// the process's cgroup memory limit if that is less.
    #[must_use]
    pub fn default_memory(preferred: usize) -> usize {
        capped(preferred, *CAPACITY)
    }
}

/// Caps a memory limit at three quarters of a capacity, which must also hold dirty file pages and other processes.
fn capped(preferred: usize, capacity: Option<u64>) -> usize {
    let usable = capacity.and_then(|limit| usize::try_from(limit / 4 * 3).ok());
    usable.map_or(preferred, |usable| usable.min(preferred))
}

/// The limits, in bytes, beyond which Linux fails an allocation or kills the process.
struct SystemLimits {
    /// The lower of the limits on the address space and on its writable part, with its name.
    address_space: Option<(usize, &'static str)>,
    cgroup: Option<u64>,
    /// The resident memory when the limits were read, which is mostly the program's code.
    baseline: usize,
}

/// The kind of work, which determines the room that it needs below a limit of the system.
#[derive(Clone, Copy)]
pub(crate) enum Workload {
    /// Reading or checking a log or a history.
    Input,
    Search,
}

/// The memory of the process, in bytes.
#[derive(Clone, Copy, Default)]
struct Usage {
    resident: usize,
    mapped: usize,
}

/// Returns the resident memory of this process, or zero if it is unknown.
pub(crate) fn resident_bytes() -> usize {
    Usage::measure().resident
}

impl Usage {
    fn measure() -> Self {
        memory_stats::memory_stats().map_or_else(Usage::default, |stats| Usage {
            resident: stats.physical_mem,
            mapped: stats.virtual_mem,
        })
    }
}

impl SystemLimits {
    /// Reads the limits below the root of a file system. Missing and malformed files impose no limit.
    fn read(root: &Path) -> Self {
        let table = fs::read_to_string(root.join("proc/self/limits")).unwrap_or_default();
        let rows = [
            ("Max address space", "address space limit (`ulimit -v`)"),
            ("Max data size", DATA_LIMIT),
        ];
        let limits = rows.into_iter().filter_map(|(row, name)| {
            let soft_limit = table.split_once(row)?.1.split_whitespace().next()?;
            Some((soft_limit.parse().ok()?, name))
        });
        SystemLimits {
            address_space: limits.min(),
            cgroup: cgroup::memory_limit(root),
            baseline: Usage::measure().resident,
        }
    }

    /// Returns the limit on the address space if it leaves no room for `more` bytes.
    fn exceeded_address_space(
        &self,
        usage: Usage,
        more: usize,
        workload: Workload,
    ) -> Option<(usize, &'static str)> {
        // One failed allocation aborts the process, and a table that doubles is mapped long before it is resident.
        let data = usage.resident.saturating_sub(self.baseline);
        let needed = more.saturating_add(match workload {
            Workload::Input => data / 2 + MARGIN,
            // The visited set doubles in shards. A small search must fit even if its threads have mapped most of the
            // space, as glibc does with 64 MB for each.
            Workload::Search => data / 3 + MARGIN.min(data),
        });
        self.address_space.filter(|(limit, name)| {
            let writable = (*name == DATA_LIMIT).then(writable_bytes).flatten();
            let unmapped = limit.saturating_sub(writable.unwrap_or(usage.mapped));
            needed > unmapped && !has_mapped_room(needed - unmapped)
        })
    }

    /// Returns the cgroup's limit if it leaves no room for `more` bytes. A `max_memory` above its default overrides it.
    fn exceeded_cgroup(
        &self,
        usage: Usage,
        more: usize,
        max_memory: Option<usize>,
    ) -> Option<(usize, &'static str)> {
        let limit = usize::try_from(self.cgroup?).ok()?;
        let is_overridden = max_memory.is_some_and(|max| capped(max, self.cgroup) < max);
        // The cgroup is also charged for other processes, and for both copies of a table that doubles.
        let needed = more.saturating_add(usage.resident + usage.resident / 4);
        (needed > limit && !is_overridden).then_some((limit, "cgroup's memory limit"))
    }

    fn check_room(&self, usage: Usage, more: usize, max_memory: Option<usize>) -> io::Result<()> {
        let exceeded = self
            .exceeded_cgroup(usage, more, max_memory)
            .or_else(|| self.exceeded_address_space(usage, more, Workload::Input));
        let Some((limit, name)) = exceeded else {
            return Ok(());
        };
        let megabytes = limit / 1_000_000;
        let why = format!("the input does not fit into the {name} of {megabytes} MB");
        Err(io::Error::new(io::ErrorKind::OutOfMemory, why))
    }
}

/// Returns whether the allocator can provide this number of bytes from memory that it has already mapped. mimalloc maps
/// up to a gigabyte at once, and only an allocation shows how much of that is free. No page is touched.
fn has_mapped_room(bytes: usize) -> bool {
    let mapped = Usage::measure().mapped;
    let mut probe = Vec::<u8>::new();
    let is_reserved = probe.try_reserve_exact(bytes).is_ok();
    // The compiler may remove an unused allocation.
    hint::black_box(&mut probe);
    is_reserved && Usage::measure().mapped <= mapped
}

/// Returns the size of the mappings that count towards `ulimit -d`.
fn writable_bytes() -> Option<usize> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let kibibytes = status.split_once("VmData:")?.1.split_whitespace().next()?;
    kibibytes.parse::<usize>().ok()?.checked_mul(1024)
}

/// Lowers a memory budget, in bytes, to fit `ulimit`. A search on disk maps about twice as much as it uses.
pub(crate) fn within_address_space(memory: usize) -> usize {
    match SYSTEM_LIMITS.address_space {
        Some((limit, _)) if memory > limit / 2 => limit / 4,
        _ => memory,
    }
}

/// Returns whether `ulimit` limits the process's memory.
pub fn has_address_space_limit() -> bool {
    SYSTEM_LIMITS.address_space.is_some()
}

/// Checks that `ulimit` and the cgroup leave a reader room for `more` bytes. `max_memory` is its [`Limits::memory`].
///
/// # Errors
///
/// If there is no room. The message names the limit.
pub fn check_room(more: usize, max_memory: Option<usize>) -> io::Result<()> {
    if !has_address_space_limit() && SYSTEM_LIMITS.cgroup.is_none() {
        return Ok(());
    }
    SYSTEM_LIMITS.check_room(Usage::measure(), more, max_memory)
}

/// Watches the memory of the process.
pub struct Memory {
    most: Option<usize>,
    /// The limit that applies without `most`. It only ends the work, so no result below it depends on the machine.
    pub(crate) ceiling: Option<usize>,
    /// The kind of work, if the limit on the address space applies to it.
    pub(crate) workload: Option<Workload>,
    looked: Option<Instant>,
    /// The process's memory use at the last measurement.
    bytes: usize,
    /// The largest recent increase between two measurements.
    growth: usize,
    reserve: Reserve,
    /// The highest measured memory use, in bytes.
    pub peak_bytes: usize,
}

/// The part of the memory limit that is set aside for a fallback search.
#[derive(PartialEq)]
enum Reserve {
    Released,
    Held,
    /// Held, and the search has exceeded the rest of the limit.
    Needed,
}

impl Memory {
    pub(crate) fn limited(most: Option<usize>) -> Self {
        Memory {
            most,
            ceiling: None,
            workload: None,
            looked: None,
            bytes: 0,
            growth: 0,
            reserve: Reserve::Released,
            peak_bytes: 0,
        }
    }

    pub(crate) fn limit(&self) -> Option<usize> {
        self.most
    }

    pub(crate) fn is_limited(&self) -> bool {
        self.most.is_some()
    }

    /// Returns whether the search has used at least half of its memory limit.
    pub fn is_half_spent(&self) -> bool {
        self.most.is_some_and(|most| self.bytes >= most / 2)
    }

    /// Reserves an eighth of the memory limit until [`Memory::release_reserve`].
    pub fn hold_reserve(&mut self) {
        self.reserve = Reserve::Held;
    }

    /// Releases the reserved part of the memory limit, and returns whether the search had exceeded the rest.
    pub fn release_reserve(&mut self) -> bool {
        self.growth = 0;
        std::mem::replace(&mut self.reserve, Reserve::Released) == Reserve::Needed
    }

    /// Returns whether the process exceeds its memory limit now. For searches that spill, whose tables stop growing.
    pub fn is_exceeded(&mut self) -> bool {
        let usage = self.measure();
        self.exceeds(usage.resident) || self.lacks_address_space(usage, 0)
    }

    fn exceeds(&mut self, bytes: usize) -> bool {
        let has_reserve = self.reserve != Reserve::Released;
        let reserve = |max| if has_reserve { max / 8 } else { 0 };
        let limit = self.most.or(self.ceiling);
        let exceeds = limit.is_some_and(|max| bytes > max - reserve(max));
        if exceeds && has_reserve {
            self.reserve = Reserve::Needed;
        }
        exceeds
    }

    /// Measures the process's resident memory in bytes.
    pub fn look(&mut self) -> usize {
        self.measure().resident
    }

    fn measure(&mut self) -> Usage {
        let usage = Usage::measure();
        self.peak_bytes = self.peak_bytes.max(usage.resident);
        usage
    }

    /// Returns [`Stop::Memory`] if the process is about to exceed its limit, according to the operating system.
    pub fn stop(&mut self) -> Option<Stop> {
        if self
            .looked
            .is_some_and(|looked| looked.elapsed() < LOOK_EVERY)
        {
            return None;
        }
        self.stop_before(0)
    }

    /// Returns [`Stop::Memory`] if allocating `more` bytes would exceed the limit.
    pub fn stop_before(&mut self, more: usize) -> Option<Stop> {
        let usage = self.measure();
        let bytes = usage.resident;
        if self.looked.replace(Instant::now()).is_some() {
            let added = bytes.saturating_sub(self.bytes);
            self.growth = added.max(self.growth - self.growth / 16);
        }
        self.bytes = bytes;
        // A table that doubles adds twice what it added before.
        let next = bytes.saturating_add(2 * self.growth).saturating_add(more);
        (self.exceeds(next) || self.lacks_address_space(usage, more)).then_some(Stop::Memory)
    }

    fn lacks_address_space(&self, usage: Usage, more: usize) -> bool {
        self.workload.is_some_and(|workload| {
            SYSTEM_LIMITS
                .exceeded_address_space(usage, more, workload)
                .is_some()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cgroup_limit_only_lowers_the_default() {
        let limits = [None, Some(u64::MAX), Some(1000), Some(400)];
        assert_eq!(
            limits.map(|limit| capped(1000, limit)),
            [1000, 1000, 750, 300]
        );
    }

    #[test]
    fn default_limit_is_finite() {
        assert!(Limits::default_memory(usize::MAX) < 1 << 50);
    }

    const MB: usize = 1_000_000;

    fn system_limits(files: &[(&str, &str)]) -> SystemLimits {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        SystemLimits::read(root.path())
    }

    #[test]
    fn lower_soft_limit_of_data_and_address_space_applies() {
        let limit = |data: &str, space: &str| {
            let table = format!(
                "Max data size  {data}  unlimited  bytes\nMax address space  {space}  900  bytes\n"
            );
            let limits = system_limits(&[("proc/self/limits", &table)]);
            limits.address_space.map(|(bytes, _)| bytes)
        };
        assert_eq!(limit("unlimited", "unlimited"), None);
        assert_eq!(limit("unlimited", "600"), Some(600));
        assert_eq!(limit("500", "600"), Some(500));
        assert_eq!(system_limits(&[]).address_space, None);
    }

    #[test]
    fn reader_heeds_the_cgroup_unless_its_own_limit_is_higher() {
        let limits = system_limits(&[
            ("proc/self/cgroup", "0::/"),
            ("proc/self/mountinfo", "3 2 0:2 / /cg rw - cgroup2 none rw"),
            ("cg/memory.max", "400000000"),
        ]);
        let check = |resident, more, max_memory| {
            let mapped = resident;
            limits.check_room(Usage { resident, mapped }, more, max_memory)
        };
        assert!(check(100 * MB, 200 * MB, None).is_ok());
        assert!(check(350 * MB, 0, None).is_err());
        assert!(check(100 * MB, 300 * MB, Some(300 * MB)).is_err());
        assert!(check(100 * MB, 300 * MB, Some(900 * MB)).is_ok());
        assert_eq!(
            check(100 * MB, 300 * MB, None).unwrap_err().to_string(),
            "the input does not fit into the cgroup's memory limit of 400 MB"
        );
    }

    #[test]
    fn refusal_names_the_address_space_limit() {
        let limits = system_limits(&[("proc/self/limits", "Max address space 600000000")]);
        let usage = Usage {
            resident: 0,
            mapped: 100 * MB,
        };
        assert!(limits.check_room(usage, 400 * MB, None).is_ok());
        let error = limits.check_room(usage, usize::MAX, None).unwrap_err();
        assert!(error.to_string().ends_with("(`ulimit -v`) of 600 MB"));
    }
}
