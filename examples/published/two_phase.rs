//! A model of two-phase commit for traces that log events, their arguments, updates of the TLA+ variables, or any mix.

use concord::Check;
use concord::conformance::LogLine;
use concord::stateright::Model;
use serde_json::Value;

pub(crate) struct TwoPhase {
    managers: u8,
}

#[derive(Clone, Debug, Hash, PartialEq)]
pub(crate) struct State {
    /// The state of each resource manager.
    managers: Vec<&'static str>,
    /// A bit mask of the managers that have sent `Prepared`.
    sent: u32,
    /// A bit mask of the managers whose `Prepared` the coordinator has received.
    prepared: u32,
    decision: Option<&'static str>,
}

/// A step of the protocol. The variant names match the event names in the traces.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Action {
    RMPrepare(String),
    RMChooseToAbort(String),
    RMRcvCommitMsg(String),
    RMRcvAbortMsg(String),
    TMRcvPrepared(String),
    TMCommit,
    TMAbort,
}

fn index(manager: &str) -> Option<usize> {
    manager
        .strip_prefix("rm-")?
        .parse()
        .ok()
        .filter(|index| *index < 32)
}

impl Model for TwoPhase {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            managers: vec!["working"; self.managers.min(32).into()],
            sent: 0,
            prepared: 0,
            decision: None,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (index, own) in state.managers.iter().enumerate() {
            let name = || format!("rm-{index}");
            if *own == "working" {
                actions.extend([Action::RMPrepare(name()), Action::RMChooseToAbort(name())]);
            }
            actions.extend(match state.decision {
                Some("Commit") => Some(Action::RMRcvCommitMsg(name())),
                Some(_) => Some(Action::RMRcvAbortMsg(name())),
                None => (state.sent >> index & 1 == 1).then(|| Action::TMRcvPrepared(name())),
            });
        }
        if state.decision.is_none() {
            actions.extend(
                (state.prepared.count_ones() as usize == state.managers.len())
                    .then_some(Action::TMCommit),
            );
            actions.push(Action::TMAbort);
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::RMPrepare(name) => {
                next.managers[index(&name)?] = "prepared";
                next.sent |= 1 << index(&name)?;
            }
            Action::RMChooseToAbort(name) | Action::RMRcvAbortMsg(name) => {
                next.managers[index(&name)?] = "aborted"
            }
            Action::RMRcvCommitMsg(name) => next.managers[index(&name)?] = "committed",
            Action::TMRcvPrepared(name) => next.prepared |= 1 << index(&name)?,
            Action::TMCommit => next.decision = Some("Commit"),
            Action::TMAbort => next.decision = Some("Abort"),
        }
        Some(next)
    }
}

/// Returns whether a step changes each variable that the line mentions exactly as the line says.
fn updates_hold(_: &TwoPhase, line: &LogLine<'_>, before: &State, after: &State) -> bool {
    let manager = |name: &Value| name.as_str().and_then(index);
    let adds =
        |name: &Value, old, new| manager(name).is_some_and(|index| new == old | 1_u32 << index);
    let holds = |variable, update: &Value| match (variable, &update["args"][0]) {
        ("rmState", value) => {
            (before.managers.iter().zip(&after.managers).enumerate()).all(|(index, (old, new))| {
                if manager(&update["path"][0]) == Some(index) {
                    value == new
                } else {
                    old == new
                }
            })
        }
        ("tmState", value) => (value == "init") == after.decision.is_none(),
        ("tmPrepared", _) if update["op"] == "Clear" => after.prepared == 0,
        ("tmPrepared", name) => adds(name, before.prepared, after.prepared),
        (_, message) if message["type"] == "Prepared" => {
            adds(&message["rm"], before.sent, after.sent)
        }
        (_, message) => message["type"].as_str() == after.decision,
    };
    ["rmState", "tmState", "tmPrepared", "msgs"]
        .into_iter()
        .all(|variable| {
            (line.fields[variable].as_array().into_iter().flatten())
                .all(|update| holds(variable, update))
        })
}

/// Sorts the managers, which are interchangeable.
fn representative(state: &State) -> State {
    let managers = state.managers.iter().enumerate();
    let mut managers = Vec::from_iter(
        managers.map(|(index, own)| (*own, state.sent >> index & 1, state.prepared >> index & 1)),
    );
    managers.sort_unstable();
    let bits = |bit: fn(&(_, u32, u32)) -> u32| {
        managers
            .iter()
            .rev()
            .fold(0, |bits, manager| bits << 1 | bit(manager))
    };
    State {
        sent: bits(|manager| manager.1),
        prepared: bits(|manager| manager.2),
        managers: managers.iter().map(|manager| manager.0).collect(),
        decision: state.decision,
    }
}

pub(crate) fn check() -> Check<TwoPhase> {
    Check::new(TwoPhase { managers: 4 })
        .parameter("managers", |model| &mut model.managers)
        .representative(representative)
        .line_constraint(updates_hold)
}
