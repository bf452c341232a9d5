//! One search in a process of its own: none finds memory or an allocator as another one left them, and
//! the peak of memory is that of one search.

use std::env;
use std::fmt;
use std::fs;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::time::ClockId;
use serde::{Deserialize, Serialize};

use super::common::cpu::CpuTime;
use super::common::pairs::TOGETHER;
use super::memory::peak_bytes;
use super::spaces::Space;

/// Before the search that this program is to make instead of what it is asked for otherwise.
const SEARCH: &str = "--search";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Engine {
    Concord,
    Stateright,
    Spin,
}

/// What a search cost.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Cost {
    pub(crate) engine: Engine,
    pub(crate) states: usize,
    cpu: Duration,
    wall: Duration,
    /// Processor time that the rest of the machine took meanwhile.
    others: Duration,
    /// By how much the search raised the peak of memory; not known of Spin.
    bytes: u64,
}

/// What of a cost is compared.
#[derive(Clone, Copy)]
pub(crate) enum Quantity {
    Cpu,
    Wall,
    Memory,
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Engine::Concord => "concord",
            Engine::Stateright => "stateright 0.31 bfs",
            Engine::Spin => "Spin, no reduction",
        })
    }
}

impl Quantity {
    /// Whether a cost tells it. Time on the wall does not where others took cores away.
    pub(crate) fn is_told_by(self, cost: &Cost) -> bool {
        let most = cost.wall.mul_f64(1.0 - TOGETHER);
        !matches!(self, Quantity::Wall) || cost.others <= most
    }

    /// Of each state: nanoseconds or bytes.
    pub(crate) fn of(self, cost: &Cost) -> f64 {
        let all = match self {
            Quantity::Cpu => cost.cpu.as_nanos() as f64,
            Quantity::Wall => cost.wall.as_nanos() as f64,
            Quantity::Memory => cost.bytes as f64,
        };
        all / cost.states as f64
    }

    pub(crate) fn show(self, amount: f64) -> String {
        match self {
            Quantity::Cpu | Quantity::Wall => format!("{amount:.0} ns"),
            Quantity::Memory => format!("{amount:.1} bytes"),
        }
    }
}

/// Makes a search in a new process; none if its engine is not installed.
pub(crate) fn ask(space: &str, engine: Engine, threads: usize) -> Option<Cost> {
    let program = env::current_exe().expect("a bench has a program");
    let search = serde_json::to_string(&(space, engine, threads)).expect("plain data");
    let child = Command::new(program)
        .args([SEARCH, &search])
        .stderr(Stdio::inherit())
        .output()
        .expect("the program starts");
    assert!(child.status.success(), "{search}: {}", child.status);
    serde_json::from_slice(&child.stdout).expect("a search says what it cost, and nothing else")
}

/// Makes the search that [`ask`] wants of this process, if that is what it is for.
pub(crate) fn answer() -> bool {
    let mut arguments = env::args().skip_while(|argument| argument != SEARCH);
    let Some(search) = arguments.nth(1) else {
        return false;
    };
    let (space, engine, threads): (String, Engine, usize) =
        serde_json::from_str(&search).expect("it comes from `ask`");
    let space = Space::named(&space).expect("it comes from `ask`");
    let cost = match engine {
        Engine::Concord => Some(measured(engine, own_cpu, || space.concord(threads))),
        Engine::Stateright => Some(measured(engine, own_cpu, || space.stateright(threads))),
        Engine::Spin => {
            let pan = space.pan();
            pan.map(|pan| measured(engine, cpu_of_children, || pan.states()))
        }
    };
    println!("{}", serde_json::to_string(&cost).expect("plain data"));
    true
}

fn measured(engine: Engine, cpu: fn() -> Duration, search: impl FnOnce() -> usize) -> Cost {
    let (bytes_before, machine_before) = (peak_bytes(), cpu_of_machine());
    let (cpu_before, start) = (cpu(), Instant::now());
    let states = search();
    let (wall, cpu) = (start.elapsed(), cpu() - cpu_before);
    Cost {
        engine,
        states,
        cpu,
        wall,
        others: (cpu_of_machine() - machine_before).saturating_sub(cpu),
        bytes: peak_bytes() - bytes_before,
    }
}

/// Of all threads, also those that have ended.
fn own_cpu() -> Duration {
    CpuTime(ClockId::ProcessCPUTime).now()
}

/// Of all processes that this one started and waited for.
fn cpu_of_children() -> Duration {
    let stat = fs::read_to_string("/proc/self/stat").expect("Linux tells");
    // The name of the program may hold blanks; it ends with the last parenthesis.
    let (_, fields) = stat.rsplit_once(") ").expect("a name in parentheses");
    ticks(fields, &[13, 14])
}

/// Of all that ran on this machine, and what its host took away.
fn cpu_of_machine() -> Duration {
    let stat = fs::read_to_string("/proc/stat").expect("Linux tells");
    let all = stat.lines().find_map(|line| line.strip_prefix("cpu  "));
    // Between them stand the times of idling and of waiting for disks.
    ticks(all.expect("the sum of all cores"), &[0, 1, 2, 5, 6, 7])
}

/// The sum of these fields, each a number of ticks of the kernel's accounts.
fn ticks(fields: &str, which: &[usize]) -> Duration {
    /// What Linux shows programs as a hundredth of a second, whatever its own clock is.
    const MILLISECONDS: u64 = 10;
    let fields: Vec<&str> = fields.split_whitespace().collect();
    let ticks = which.iter().map(|field| fields[*field].parse::<u64>());
    let sum: Result<u64, _> = ticks.sum();
    Duration::from_millis(MILLISECONDS * sum.expect("numbers of ticks"))
}
