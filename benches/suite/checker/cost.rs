//! Measures one search in a process of its own, so that neither its allocator nor its peak memory depends on
//! earlier searches.

use std::process::{Command, Stdio};
use std::{env, fs};

use serde::{Deserialize, Serialize};
use support::cpu::CpuTime;

use super::search::Engine;
use super::spaces::{SPACES, Space};

/// The first argument of a process that makes one search.
pub(crate) const SEARCH: &str = "--search";

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Cost {
    pub(crate) states: usize,
    /// The CPU time of all threads.
    pub(crate) seconds: f64,
    /// The increase in peak memory that the search caused.
    pub(crate) mebibytes: f64,
}

impl Cost {
    /// Makes a search in a new process, and prints and returns its cost.
    pub(crate) fn measure(space: &Space, engine: Engine) -> Self {
        let engine = format!("{engine:?}").to_lowercase();
        let child = Command::new(env::current_exe().expect("a bench has a program"))
            .args([SEARCH, space.name, &engine])
            .stderr(Stdio::inherit())
            .output()
            .expect("the program starts");
        assert!(child.status.success(), "{}, {engine}", space.name);
        let cost: Cost = serde_json::from_slice(&child.stdout).expect("a search prints its cost");
        println!(
            "  {}, {engine}: {} states, {:.3} s, {:.1} MiB",
            space.name, cost.states, cost.seconds, cost.mebibytes
        );
        cost
    }
}

/// Searches the first space whose name starts with `prefix` in this process, and prints the [`Cost`] as JSON.
pub(crate) fn search_and_print(prefix: &str, engine: &str) {
    let space = SPACES.iter().find(|space| space.name.starts_with(prefix));
    let space = space.unwrap_or_else(|| panic!("no space starts with {prefix:?}"));
    let engine: Engine = serde_json::from_value(engine.into()).expect("the engine is known");

    let mebibytes_before = peak_mebibytes();
    let start = CpuTime::Process.now();
    let states = (space.search)(engine);
    let cost = Cost {
        states,
        seconds: (CpuTime::Process.now() - start).as_secs_f64(),
        mebibytes: peak_mebibytes() - mebibytes_before,
    };
    println!(
        "{}",
        serde_json::to_string(&cost).expect("it is plain data")
    );
}

/// Returns the peak resident memory of this process.
fn peak_mebibytes() -> f64 {
    let status = fs::read_to_string("/proc/self/status").expect("Linux has this file");
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kibibytes = peak.and_then(|peak| peak.trim().strip_suffix(" kB")?.parse::<f64>().ok());
    kibibytes.expect("the peak is a number of kB") / 1024.0
}
