//! Names of the files of a node.

use concord_systems::causal::LogName;

pub(super) const CHECKPOINT: &str = "checkpoint";
pub(super) const CHECKPOINT_NEW: &str = "checkpoint.new";
pub(super) const LIVES: &str = "incarnations";
pub(super) const LIVES_NEW: &str = "incarnations.new";
pub(super) const CLOCK: &str = "clock";
pub(super) const CLOCK_NEW: &str = "clock.new";

/// The amount of garbage (journal and removed log records), in bytes, up to which no checkpoint is due.
pub(super) const SPARE_BYTES: u64 = 1 << 20;

pub(super) fn log(log: LogName, generation: u64) -> String {
    match log {
        LogName::Send => format!("send.{generation}.log"),
        LogName::Receive => format!("receive.{generation}.log"),
    }
}

pub(super) fn journal(generation: u64) -> String {
    format!("journal.{generation}")
}

/// Returns the names of a generation's send log, receive log and journal.
pub(super) fn generation(generation: u64) -> [String; 3] {
    [
        log(LogName::Send, generation),
        log(LogName::Receive, generation),
        journal(generation),
    ]
}

/// Returns the generation to which a file name belongs, if any.
pub(super) fn generation_of(name: &str) -> Option<u64> {
    let number = name
        .strip_prefix("send.")
        .or_else(|| name.strip_prefix("receive."))
        .and_then(|rest| rest.strip_suffix(".log"))
        .or_else(|| name.strip_prefix("journal."))?;
    number.parse().ok()
}

/// Returns the first name of the form `PREFIX.N` with which none of `names` begins.
pub(super) fn unused_name(names: &[String], prefix: &str) -> String {
    let mut candidates = (1_u64..).map(|number| format!("{prefix}.{number}"));
    let unused = candidates.find(|it| !names.iter().any(|name| name.starts_with(it)));
    unused.expect("a directory has fewer files than there are numbers")
}

/// Returns the names of obsolete files: those of other checkpoint generations, and of storage formats 1 and 2.
pub(super) fn leftovers(mut names: Vec<String>, generation: u64) -> Vec<String> {
    names.retain(|name| {
        let is_outdated = generation_of(name).is_some() && *name != journal(generation);
        is_outdated || [LIVES, LIVES_NEW].contains(&name.as_str())
    });
    names
}

/// Returns whether a file holds a part of the node's state.
pub(super) fn is_data(name: &str) -> bool {
    [CHECKPOINT, CLOCK, LIVES].contains(&name) || generation_of(name).is_some()
}
