//! Names of the files of a node.

/// The checkpoint.
pub const CHECKPOINT: &str = "checkpoint";
/// A checkpoint before its rename.
pub const CHECKPOINT_NEW: &str = "checkpoint.new";
/// A journal before its rename.
pub const JOURNAL_NEW: &str = "journal.new";
/// The incarnations that a node of storage format 2 has met.
const INCARNATIONS: &str = "incarnations";
/// The next version of [`INCARNATIONS`] before its rename.
const INCARNATIONS_NEW: &str = "incarnations.new";
/// The clock at the checkpoint.
pub const CLOCK: &str = "clock";
pub(super) const CLOCK_NEW: &str = "clock.new";

/// The length of the journal, in bytes, up to which no checkpoint is due.
pub const SPARE_BYTES: u64 = 1 << 20;

/// Returns the name of a generation's send log in storage formats 1 and 2.
pub(super) fn send_log(generation: u64) -> String {
    format!("send.{generation}.log")
}

/// Returns the name of a generation's receive log in storage formats 1 and 2.
pub(super) fn receive_log(generation: u64) -> String {
    format!("receive.{generation}.log")
}

/// Returns the name of a generation's journal.
pub fn journal(generation: u64) -> String {
    format!("journal.{generation}")
}

/// Returns the generation to which a file name belongs, if any.
pub fn generation_of(name: &str) -> Option<u64> {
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
        is_outdated || [INCARNATIONS, INCARNATIONS_NEW].contains(&name.as_str())
    });
    names
}

/// Returns whether a file holds a part of the node's state.
pub fn is_data(name: &str) -> bool {
    [CHECKPOINT, CLOCK, INCARNATIONS].contains(&name) || generation_of(name).is_some()
}
