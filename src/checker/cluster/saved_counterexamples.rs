//! The forms in which saved counterexamples hold the actions and bounds of a cluster.
//!
//! The JSON form of an action is older than most faults, and encodes them as `crash_during` with a reserved `point`:
//!
//! | `point` | `action` | `effects` | `kept` | fault |
//! |---|---|---|---|---|
//! | `back_up` | `crash` | 0 | as in the fault | [`ActionOf::BackUp`] |
//! | `back_up` | a step | as in the fault | as in the fault | [`ActionOf::BackUpDuring`] |
//! | `die` | `lose_data` | 0 | 0 | [`ActionOf::Die`] |
//! | `cut_link` | `crash` of the receiver | the sender | 0 | [`ActionOf::CutLink`] |
//! | `lose_data` | a step | as in the fault | 0 | [`ActionOf::LoseDataDuring`] |
//! | `drop`, `lose` | `lose` | the copy | 0 | [`ActionOf::Drop`], [`ActionOf::LoseCopy`] |
//! | `partition` | `partition` of node 0 | the group | 1 if symmetric | [`ActionOf::PartitionGroups`] |
//!
//! The numbers of unsent outputs follow the point, as in `crash_write, unsent outputs 1 3`. Logs match this form too.

use std::borrow::Cow;

#[cfg(feature = "registry")]
use concord_search::model::Bounds;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::actions::ActionOf;

const BACK_UP: &str = "back_up";
const CUT_LINK: &str = "cut_link";
const DIE: &str = "die";
const DROP: &str = "drop";
const LOSE: &str = "lose";
const LOSE_DATA: &str = "lose_data";
const PARTITION: &str = "partition";
const UNSENT: &str = ", unsent outputs ";

/// The names that a protocol cannot give to a crash point, because a file would show another fault.
pub(super) const RESERVED_POINTS: [&str; 2] = [BACK_UP, LOSE_DATA];

/// The bound under which a raised `calls` repeats calls unchanged, instead of asking the protocol for new ones.
pub(super) const IDENTICAL_CALLS: &str = "identical_calls";

/// Returns the further bound that the replay of a counterexample needs, given its bounds and those that differ from
/// the model's.
#[must_use]
#[cfg(feature = "registry")]
pub(crate) fn implied_bound(saved: &Bounds, changed: &Bounds) -> Option<(String, u64)> {
    // Clusters without the bound `backups` are from releases whose added calls were identical.
    let is_earlier = saved.contains_key("failed_publications") && !saved.contains_key("backups");
    (is_earlier && changed.contains_key("calls")).then(|| (IDENTICAL_CALLS.to_owned(), 1))
}

/// The serialized form of an action that [`encode`] has returned.
#[derive(Serialize, Deserialize)]
#[serde(remote = "ActionOf", rename = "ActionOf", rename_all = "snake_case")]
#[serde(bound(serialize = "C: Clone + Serialize, M: Clone + Serialize, Q: Clone + Serialize, T: Clone + Serialize"))]
#[rustfmt::skip]
enum Form<C, M, Q, T> {
    Start { node: u8 },
    Call { client: u8, call: C },
    Deliver { to: u8, from: u8, message: M },
    Duplicate { to: u8, from: u8, message: M },
    Lose { to: u8, from: u8, message: M },
    Damage { to: u8, from: u8, message: M, damaged: M },
    Answer { node: u8, query: Q, from: u8 },
    CorruptAnswer { node: u8, query: Q, from: u8 },
    GiveUp { node: u8, query: Q },
    FailQuery { node: u8, query: Q },
    Publish { node: u8, ticket: u32 },
    FailPublish { node: u8, ticket: u32 },
    Tick { node: u8, tick: T },
    Crash { node: u8, kept: u8 },
    CrashDuring {
        action: Box<ActionOf<C, M, Q, T>>,
        effects: u8,
        kept: u8,
        point: Cow<'static, str>,
        #[serde(skip)] unsent: Vec<usize>,
    },
    LoseData { node: u8 },
    Close { node: u8 },
    Partition { node: u8 },
    Heal { node: u8 },
    #[serde(skip)] LoseDataDuring {},
    #[serde(skip)] BackUp {},
    #[serde(skip)] BackUpDuring {},
    #[serde(skip)] Die {},
    #[serde(skip)] CutLink {},
    #[serde(skip)] Drop {},
    #[serde(skip)] LoseCopy {},
    #[serde(skip)] PartitionGroups {},
}

impl<C, M, Q, T> Serialize for ActionOf<C, M, Q, T>
where
    C: Clone + Serialize,
    M: Clone + Serialize,
    Q: Clone + Serialize,
    T: Clone + Serialize,
{
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Form::serialize(&encode(self.clone()), serializer)
    }
}

impl<'de, C, M, Q, T> Deserialize<'de> for ActionOf<C, M, Q, T>
where
    C: Deserialize<'de>,
    M: Deserialize<'de>,
    Q: Deserialize<'de>,
    T: Deserialize<'de>,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Form::deserialize(deserializer).map(decode)
    }
}

/// Turns a fault into the crash during a step that stands for it.
fn encode<C, M, Q, T>(action: ActionOf<C, M, Q, T>) -> ActionOf<C, M, Q, T> {
    let crash = |node| ActionOf::Crash { node, kept: 0 };
    let lose = |to, from, message| ActionOf::Lose { to, from, message };
    let (point, inner, effects, kept) = match action {
        ActionOf::CrashDuring {
            action,
            effects,
            kept,
            point,
            unsent,
        } => (join_point(point, &unsent), *action, effects, kept),
        ActionOf::LoseDataDuring {
            action,
            effects,
            unsent,
        } => (join_point(LOSE_DATA.into(), &unsent), *action, effects, 0),
        ActionOf::BackUp { node, kept } => (BACK_UP.into(), crash(node), 0, kept),
        ActionOf::BackUpDuring {
            action,
            effects,
            kept,
        } => (BACK_UP.into(), *action, effects, kept),
        ActionOf::Die { node } => (DIE.into(), ActionOf::LoseData { node }, 0, 0),
        ActionOf::CutLink { to, from } => (CUT_LINK.into(), crash(to), from, 0),
        ActionOf::Drop {
            to,
            from,
            message,
            copy,
        } => (DROP.into(), lose(to, from, message), copy, 0),
        ActionOf::LoseCopy {
            to,
            from,
            message,
            copy,
        } => (LOSE.into(), lose(to, from, message), copy, 0),
        ActionOf::PartitionGroups {
            group,
            is_symmetric,
        } => {
            let inner = ActionOf::Partition { node: 0 };
            (PARTITION.into(), inner, group, is_symmetric.into())
        }
        plain => return plain,
    };
    ActionOf::CrashDuring {
        action: Box::new(inner),
        effects,
        kept,
        point,
        unsent: Vec::new(),
    }
}

/// Reverses [`encode`].
fn decode<C, M, Q, T>(action: ActionOf<C, M, Q, T>) -> ActionOf<C, M, Q, T> {
    let ActionOf::CrashDuring {
        action,
        effects,
        kept,
        point,
        ..
    } = action
    else {
        return action;
    };
    // A malformed list stays part of the point, which then names no enabled action.
    let (name, unsent) = split_point(&point).unwrap_or((&point, Vec::new()));
    match (name, *action) {
        (BACK_UP, ActionOf::Crash { node, .. }) => ActionOf::BackUp { node, kept },
        (BACK_UP, step) => ActionOf::BackUpDuring {
            action: Box::new(step),
            effects,
            kept,
        },
        (DIE, ActionOf::LoseData { node }) => ActionOf::Die { node },
        (CUT_LINK, ActionOf::Crash { node, .. }) => ActionOf::CutLink {
            to: node,
            from: effects,
        },
        (DROP, ActionOf::Lose { to, from, message }) => ActionOf::Drop {
            to,
            from,
            message,
            copy: effects,
        },
        (LOSE, ActionOf::Lose { to, from, message }) => ActionOf::LoseCopy {
            to,
            from,
            message,
            copy: effects,
        },
        (PARTITION, ActionOf::Partition { .. }) => ActionOf::PartitionGroups {
            group: effects,
            is_symmetric: kept == 1,
        },
        (LOSE_DATA, step) => ActionOf::LoseDataDuring {
            action: Box::new(step),
            effects,
            unsent,
        },
        (name, step) => ActionOf::CrashDuring {
            action: Box::new(step),
            effects,
            kept,
            point: name.to_owned().into(),
            unsent,
        },
    }
}

fn join_point(name: Cow<'static, str>, unsent: &[usize]) -> Cow<'static, str> {
    if unsent.is_empty() {
        return name;
    }
    let numbers = Vec::from_iter(unsent.iter().map(usize::to_string));
    format!("{name}{UNSENT}{}", numbers.join(" ")).into()
}

/// Returns the name of a point and its unsent outputs, if it lists any.
fn split_point(point: &str) -> Option<(&str, Vec<usize>)> {
    let (name, numbers) = point.split_once(UNSENT)?;
    let numbers = numbers.split(' ').map(|number| number.parse().ok());
    Some((name, numbers.collect::<Option<_>>()?))
}
