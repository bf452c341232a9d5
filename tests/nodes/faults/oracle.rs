//! The property: every write with a surviving copy reaches every live node exactly once, or the node refuses to run.
//!
//! The writes of every system are recorded as adds to a set, and checked for eventual consistency.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat_n;
use std::process::ExitStatus;

use concord::advanced::Limits;
use concord::history::{Eventual, History, Model, Operation, Outcome};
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
    /// The writes about which the node would not answer, because of damage.
    pub(crate) unknown: BTreeSet<WriteId>,
    /// Whether the node reports a pending repair, or did not answer a request because of damage.
    pub(crate) is_repairing: bool,
    /// Further state on which converged nodes agree.
    pub(crate) clock: Value,
}

impl View {
    /// Checks that the node shows only writes among the first `sent`, each once.
    pub(crate) fn check_values(&self, sent: usize) -> Result<(), String> {
        let mut counts = self.counts.iter();
        match counts.find(|(id, count)| **id >= sent || **count != 1) {
            Some((id, count)) => Err(format!("shows a wrong value: write {id}, {count} times")),
            None if self.surplus > 0 => Err("shows a value that nobody wrote".to_owned()),
            None => Ok(()),
        }
    }

    /// Returns those of `writes` that the node claims not to have.
    pub(crate) fn denied(&self, writes: &BTreeSet<WriteId>) -> BTreeSet<WriteId> {
        let is_denied = |id: &WriteId| !self.counts.contains_key(id) && !self.unknown.contains(id);
        writes.iter().copied().filter(is_denied).collect()
    }

    /// Returns the result of a read of the set, with null for each item that matches no write.
    fn elements(&self) -> Value {
        let counts = self.counts.iter();
        let writes = counts.flat_map(|(id, count)| repeat_n(Value::from(*id), *count as usize));
        let surplus = repeat_n(Value::Null, usize::from(self.surplus > 0));
        writes.chain(surplus).collect()
    }
}

/// The history of a cluster. Each start of a node, and each report of damage, begins a new process.
#[derive(Default)]
pub(crate) struct Oracle {
    history: History,
    /// The index of each write in the history.
    writes: Vec<usize>,
}

impl Oracle {
    pub(crate) fn sent(&self) -> usize {
        self.writes.len()
    }

    /// Records the invocation of the next write.
    pub(crate) fn send(&mut self, process: &str) {
        let add = Operation::new(process, "add", self.sent());
        self.writes.push(self.history.invoke(add));
    }

    pub(crate) fn complete(&mut self, write: WriteId, outcome: Outcome) {
        self.history.complete(self.writes[write], outcome, ());
    }

    pub(crate) fn read(&mut self, process: &str, view: &View) {
        let call = self.history.invoke(Operation::new(process, "read", ()));
        self.history.complete(call, Outcome::Ok, view.elements());
    }

    /// Checks that no process has duplicated or invented a write, or forgotten one that it acknowledged or showed.
    pub(crate) fn check_safety(&self) -> Result<(), String> {
        let options = Eventual::new().read_your_writes(true).monotonic_reads(true);
        check(&self.history, options.only_marked_final(true))
    }

    /// Checks that the nodes on these hosts agree, and have all `required` writes.
    pub(crate) fn check_convergence(
        &self,
        views: &BTreeMap<usize, View>,
        required: &BTreeSet<WriteId>,
    ) -> Result<(), String> {
        if let Some((host, _)) = views.iter().find(|(_, view)| view.is_repairing) {
            return Err(format!("host {host} is still repairing its store"));
        }
        // An acknowledged write may be gone with a store, so only the required ones count as successful.
        let writes = self.writes.iter().enumerate().map(|(id, index)| {
            let mut write = self.history.operations()[*index].clone();
            write.outcome = match required.contains(&id) {
                true => Outcome::Ok,
                false => Outcome::Info,
            };
            write
        });
        let mut history = History::from_iter(writes);
        for (host, view) in views {
            let call = history.invoke(Operation::new(host, "read", ()).mark_final());
            history.complete(call, Outcome::Ok, view.elements());
        }
        check(&history, Eventual::new())?;
        let clocks: Vec<_> = views.values().map(|view| view.clock.to_string()).collect();
        match clocks.iter().all(|clock| *clock == clocks[0]) {
            true => Ok(()),
            false => Err(format!("the clocks differ: {}", clocks.join(", "))),
        }
    }
}

fn check(history: &History, options: Eventual) -> Result<(), String> {
    if history.operations().is_empty() {
        return Ok(());
    }
    let report = history.check_eventual(Model::Set, options, &Limits::default());
    let report = report.expect("these are operations of a set");
    // A schedule may have no read so far, which is inconclusive.
    match report.violation {
        None => Ok(()),
        Some(_) => Err(report.to_string()),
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

    /// Returns the oracle after process `a` has acknowledged writes 0 and 1.
    fn oracle() -> Oracle {
        let mut oracle = Oracle::default();
        for write in 0..2 {
            oracle.send("a");
            oracle.complete(write, Outcome::Ok);
        }
        oracle
    }

    #[test]
    fn oracle_rejects_duplicated_invented_and_forgotten_writes() {
        let check = |process, views: &[View]| {
            let mut oracle = oracle();
            views.iter().for_each(|view| oracle.read(process, view));
            oracle.check_safety()
        };
        assert_eq!(check("b", &[view(&[]), view(&[(1, 1)])]), Ok(()));
        assert!(check("b", &[view(&[(0, 2)])]).is_err());
        assert!(check("b", &[view(&[(2, 1)])]).is_err());
        assert!(check("b", &[view(&[(1, 1)]), view(&[])]).is_err());
        assert!(check("a", &[view(&[(1, 1)])]).is_err());
        let mut surplus = view(&[]);
        surplus.surplus = 1;
        assert!(check("b", &[surplus]).is_err());
    }

    #[test]
    fn oracle_rejects_lost_writes_and_disagreement() {
        let check = |other: View, required: &[WriteId]| {
            let views = BTreeMap::from([(0, view(&[(0, 1)])), (1, other)]);
            oracle().check_convergence(&views, &required.iter().copied().collect())
        };
        let mut other = view(&[(0, 1)]);
        assert_eq!(check(other.clone(), &[0]), Ok(()));
        assert!(check(other.clone(), &[0, 1]).is_err());
        assert!(check(view(&[]), &[]).is_err());
        other.is_repairing = true;
        assert!(check(other.clone(), &[0]).is_err());
        other.is_repairing = false;
        other.clock = 1.into();
        assert!(check(other, &[0]).is_err());
    }

    #[test]
    fn value_check_rejects_wrong_amounts_and_invented_writes() {
        assert_eq!(view(&[(1, 1)]).check_values(2), Ok(()));
        assert!(view(&[(1, 2)]).check_values(2).is_err());
        assert!(view(&[(2, 1)]).check_values(2).is_err());
    }

    #[test]
    fn exit_check_rejects_crashes_and_silent_exits() {
        let code = |code: i32| ExitStatus::from_raw(code << 8);
        assert_eq!(check_error_exit(code(70), "error: full"), Ok(()));
        assert!(check_error_exit(code(70), "note: full").is_err());
        assert!(check_error_exit(code(70), "panicked\nerror: full").is_err());
        assert!(check_error_exit(code(0), "error: full").is_err());
        assert!(check_error_exit(ExitStatus::from_raw(6), "error: full").is_err());
    }
}
