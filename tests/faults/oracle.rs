//! The property: every write with a surviving copy reaches every live node exactly once, or the node refuses to run.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitStatus;

use serde_json::Value;

/// Writes are numbered from 0 in the order in which they are sent.
pub(crate) type WriteId = usize;

/// The result of reading a node.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct View {
    /// How often the node has applied each write, if at all.
    pub(crate) counts: BTreeMap<WriteId, u64>,
    /// The number of items that the node reports beyond those in `counts`.
    pub(crate) surplus: u64,
    /// Further state on which converged nodes agree.
    pub(crate) clock: Value,
}

/// Checks that a node has duplicated and invented nothing, after `sent` writes.
pub(crate) fn check_safety(view: &View, sent: usize) -> Result<(), String> {
    for (write, count) in &view.counts {
        if *write >= sent {
            return Err(format!("has write {write}, which was never sent"));
        }
        if *count != 1 {
            return Err(format!("has write {write} {count} times"));
        }
    }
    match view.surplus {
        0 => Ok(()),
        surplus => Err(format!("has {surplus} items that match no write")),
    }
}

/// Checks that the nodes on these hosts agree, and have all `required` writes.
pub(crate) fn check_convergence(
    views: &BTreeMap<usize, View>,
    required: &BTreeSet<WriteId>,
) -> Result<(), String> {
    let mut expected = required.clone();
    expected.extend(views.values().flat_map(|view| view.counts.keys()));
    let lacks = views.iter().filter_map(|(host, view)| {
        let missing = expected.iter().filter(|id| !view.counts.contains_key(id));
        let missing: Vec<_> = missing.collect();
        (!missing.is_empty()).then(|| format!("host {host} lacks writes {missing:?}"))
    });
    let lacks: Vec<_> = lacks.collect();
    if !lacks.is_empty() {
        return Err(lacks.join(", "));
    }
    let clocks: Vec<_> = views.values().map(|view| view.clock.to_string()).collect();
    match clocks.iter().all(|clock| *clock == clocks[0]) {
        true => Ok(()),
        false => Err(format!("the clocks differ: {}", clocks.join(", "))),
    }
}

/// Checks that a process which exited by itself reported an error, and did not crash.
pub(crate) fn check_error_exit(status: ExitStatus, stderr: &str) -> Result<(), String> {
    let has_reason = stderr.lines().any(|line| line.starts_with("error: "));
    match status.code() {
        Some(1..) if has_reason && !stderr.contains("panicked") => Ok(()),
        _ => Err(format!("ended without a clear error ({status})")),
    }
}

mod tests {
    use std::os::unix::process::ExitStatusExt as _;

    use super::*;

    fn view(counts: &[(WriteId, u64)]) -> View {
        View {
            counts: counts.iter().copied().collect(),
            ..View::default()
        }
    }

    #[test]
    fn rejects_duplicated_and_invented_writes() {
        assert_eq!(check_safety(&view(&[(0, 1), (1, 1)]), 2), Ok(()));
        assert!(check_safety(&view(&[(0, 2)]), 2).is_err());
        assert!(check_safety(&view(&[(2, 1)]), 2).is_err());
        let mut surplus = view(&[]);
        surplus.surplus = 1;
        assert!(check_safety(&surplus, 2).is_err());
    }

    #[test]
    fn rejects_lost_writes_and_disagreement() {
        let check = |other: View, required: &[WriteId]| {
            let views = BTreeMap::from([(0, view(&[(0, 1)])), (1, other)]);
            check_convergence(&views, &required.iter().copied().collect())
        };
        let mut other = view(&[(0, 1)]);
        assert_eq!(check(other.clone(), &[0]), Ok(()));
        assert!(check(other.clone(), &[0, 1]).is_err());
        assert!(check(view(&[]), &[]).is_err());
        other.clock = 1.into();
        assert!(check(other, &[0]).is_err());
    }

    #[test]
    fn rejects_crashes_and_silent_exits() {
        let code = |code: i32| ExitStatus::from_raw(code << 8);
        assert_eq!(check_error_exit(code(70), "error: full"), Ok(()));
        assert!(check_error_exit(code(70), "note: full").is_err());
        assert!(check_error_exit(code(70), "panicked\nerror: full").is_err());
        assert!(check_error_exit(code(0), "error: full").is_err());
        assert!(check_error_exit(ExitStatus::from_raw(6), "error: full").is_err());
    }
}
