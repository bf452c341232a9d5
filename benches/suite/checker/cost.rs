//! Measures one search in a process of its own, so that neither its allocator nor its peak memory depends on
//! earlier searches.

use std::process::{Command, Stdio};
use std::str::FromStr;
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use std::{env, fmt, fs};

use classics::promela::Pan;
use serde::{Deserialize, Serialize};

use super::search::{Engine, Search};
use super::spaces::{Class, Space};
use support::arguments;
use support::cpu::CpuTime;
use support::memory::peak_bytes;
use support::pairs::TOGETHER;

/// The first argument of a process that makes one search.
const SEARCH: &str = "--search";

const USAGE: &str = "usage: --search SPACE ENGINE [THREADS [MIB]]";

/// The CPU time of this process at the end of a preparation that is no part of its search.
static PREPARED: OnceLock<Duration> = OnceLock::new();

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Cost {
    pub(crate) states: usize,
    pub(crate) cpu: Duration,
    wall: Duration,
    /// The CPU time that other processes used during the search.
    others: Duration,
    /// The increase in peak memory that the search caused. Not measured for Spin.
    bytes: u64,
}

/// The part of a cost that a goal compares.
#[derive(Clone, Copy)]
pub(crate) enum Quantity {
    Cpu,
    Wall,
    Memory,
}

impl Quantity {
    /// Returns whether the measurement is valid. Wall time is invalid if other processes competed for the cores.
    pub(crate) fn is_valid(self, cost: Cost) -> bool {
        let max_others = cost.wall.mul_f64(1.0 - TOGETHER);
        !matches!(self, Quantity::Wall) || cost.others <= max_others
    }

    /// Returns seconds or MiB.
    pub(crate) fn of(self, cost: Cost) -> f64 {
        match self {
            Quantity::Cpu => cost.cpu.as_secs_f64(),
            Quantity::Wall => cost.wall.as_secs_f64(),
            Quantity::Memory => cost.bytes as f64 / f64::from(1 << 20),
        }
    }

    pub(crate) fn show(self, cost: Cost) -> String {
        let amount = self.of(cost);
        match self {
            Quantity::Cpu => format!("{amount:.3} s CPU"),
            Quantity::Wall => format!("{amount:.3} s wall"),
            Quantity::Memory => format!("{amount:.1} MiB"),
        }
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = [Quantity::Cpu, Quantity::Wall, Quantity::Memory];
        let shown = all.map(|quantity| quantity.show(*self));
        write!(f, "{} states, {}", self.states, shown.join(", "))
    }
}

/// Makes a search in a new process. Returns `None` if its engine is not installed.
pub(crate) fn ask(space: &str, search: Search) -> Option<Cost> {
    let program = env::current_exe().expect("a bench has a program");
    let engine = format!("{:?}", search.engine).to_lowercase();
    let child = Command::new(program)
        .args([SEARCH, space, &engine])
        .args([search.threads, search.mebibytes].map(|number| number.to_string()))
        .stderr(Stdio::inherit())
        .output()
        .expect("the program starts");
    let status = child.status;
    assert!(status.success(), "{space}, {engine}: {status}");
    let output = String::from_utf8_lossy(&child.stdout);
    let json = output.lines().last().unwrap_or_default();
    serde_json::from_str(json).expect("a search ends by printing its cost")
}

/// Makes the search that the arguments name, and prints its cost as text and as JSON. Returns whether they name one.
pub(crate) fn answer() -> bool {
    let arguments = arguments();
    if arguments.first().is_none_or(|first| first != SEARCH) {
        return false;
    }
    let name: String = argument(&arguments, 1).expect(USAGE);
    let space = Space::named(&name).unwrap_or_else(|| panic!("no space starts with {name:?}"));
    let mut search = Search::from(argument::<Engine>(&arguments, 2).expect(USAGE));
    search.threads = argument(&arguments, 3).unwrap_or(search.threads);
    search.mebibytes = argument(&arguments, 4).unwrap_or(search.mebibytes);
    let cost = match (search.engine, space.class) {
        (Engine::Spin, Class::Packed(managers)) => {
            Pan::of_two_phase(managers).map(|pan| measured(cpu_of_children, || pan.states()))
        }
        (Engine::Spin, _) => panic!("{} has no Promela model", space.name),
        (Engine::Declared, class) if class != Class::Actors => {
            panic!("{} is not an actor model", space.name)
        }
        _ => Some(measured(own_cpu, || (space.search)(search))),
    };
    if let Some(cost) = cost {
        println!("{}: {cost}", space.name);
    }
    println!("{}", serde_json::to_string(&cost).expect("plain data"));
    true
}

fn argument<T: FromStr<Err: fmt::Display>>(arguments: &[String], index: usize) -> Option<T> {
    let text = arguments.get(index)?;
    let invalid = |error| panic!("{text:?}: {error}; {USAGE}");
    Some(text.parse().unwrap_or_else(invalid))
}

/// Leaves the CPU time so far out of the search's cost.
pub(crate) fn end_preparation() {
    PREPARED.get_or_init(own_cpu);
}

fn measured(cpu: fn() -> Duration, search: impl FnOnce() -> usize) -> Cost {
    let (bytes_before, machine_before) = (peak_bytes(), cpu_of_machine());
    let (cpu_before, start) = (cpu(), Instant::now());
    let states = search();
    let cpu_before = *PREPARED.get().unwrap_or(&cpu_before);
    let (wall, cpu) = (start.elapsed(), cpu() - cpu_before);
    Cost {
        states,
        cpu,
        wall,
        others: (cpu_of_machine() - machine_before).saturating_sub(cpu),
        bytes: peak_bytes() - bytes_before,
    }
}

/// Returns the CPU time of all threads of this process, including those that have ended.
fn own_cpu() -> Duration {
    CpuTime::Process.now()
}

/// Returns the CPU time of all child processes that were waited for.
fn cpu_of_children() -> Duration {
    let stat = fs::read_to_string("/proc/self/stat").expect("Linux tells");
    // The program's name may contain spaces, and ends at the last parenthesis.
    let (_, fields) = stat.rsplit_once(") ").expect("a name in parentheses");
    ticks(fields, &[13, 14])
}

/// Returns the CPU time used on the whole machine, including time stolen by the hypervisor.
fn cpu_of_machine() -> Duration {
    let stat = fs::read_to_string("/proc/stat").expect("Linux tells");
    let all = stat.lines().find_map(|line| line.strip_prefix("cpu  "));
    // Fields 3 and 4 are idle time and I/O wait.
    ticks(all.expect("the sum of all cores"), &[0, 1, 2, 5, 6, 7])
}

/// Returns the sum of the selected fields, each of which counts kernel clock ticks.
fn ticks(fields: &str, which: &[usize]) -> Duration {
    /// The length of a tick in `/proc` (`USER_HZ` is 100), independent of the kernel's timer frequency.
    const MILLISECONDS: u64 = 10;
    let fields: Vec<&str> = fields.split_whitespace().collect();
    let ticks = which.iter().map(|field| fields[*field].parse::<u64>());
    let sum: Result<u64, _> = ticks.sum();
    Duration::from_millis(MILLISECONDS * sum.expect("numbers of ticks"))
}
