//! The bounds of a CRDT check: the size of its executions, and the delivery order that it assumes.

use std::fmt::{self, Display};

use concord_search::readable::counted;
use serde::Serialize;
use serde_json::{Map, Value};

pub(super) use crate::engine::plan::OVERTAKEN;

/// The name of the bound on the number of operations.
pub(super) const OPERATIONS: &str = "operations";
pub(super) const DUPLICATES: &str = "duplicates";

pub(super) const MAX_REPLICAS: usize = 8;
/// The maximum of `replicas * operations`. Each possible operation needs a bit in a `u64` and a unique character.
const OPERATION_SLOTS: usize = 64;
pub(super) const MAX_BUDGET: usize = 100;
const FRESH: &[u8; OPERATION_SLOTS] =
    b"abcdefghijklmnopqrstuvwxABCDEFGHIJKLMNOPQRSTUVWXyzYZ0123456789+#";

/// The order in which a replica receives the messages that [`apply`](super::Replicated::apply) returns.
///
/// States, deltas and replies arrive in any order under every setting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Delivery {
    /// Causal delivery: an operation arrives after every operation that its author had applied or received.
    #[default]
    Causal,
    /// The operations of each author arrive in order (FIFO).
    PerSender,
    /// Operations arrive in any order.
    Any,
    /// Operations are not sent. Replicas exchange only states, deltas or sync messages.
    Never,
}

impl Delivery {
    /// All delivery orders from strongest to weakest, followed by `Never`.
    pub(super) const ALL: [Delivery; 4] = [Self::Causal, Self::PerSender, Self::Any, Self::Never];

    /// Returns whether an operation can arrive before one of its dependencies.
    pub(super) fn has_gaps(self) -> bool {
        matches!(self, Delivery::PerSender | Delivery::Any)
    }

    /// Returns the name of this delivery order in reports and counterexamples.
    pub(super) fn name(self) -> &'static str {
        match self {
            Delivery::Causal => "causal",
            Delivery::PerSender => "per_sender",
            Delivery::Any => "any",
            Delivery::Never => "never",
        }
    }
}

impl Display for Delivery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Delivery::Causal => "causal order",
            Delivery::PerSender => "per-sender order",
            Delivery::Any => "any order",
            Delivery::Never => "sync only",
        })
    }
}

/// The bounds of one execution. Each count is a maximum over all replicas together, or `None` if the type has no
/// callback for that kind of step.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    pub(super) replicas: usize,
    pub(super) operations: usize,
    pub(super) delivery: Delivery,
    pub(super) has_default_delivery: bool,
    pub(super) duplicates: usize,
    pub(super) has_default_duplicates: bool,
    /// The number of operations whose message arrives for the first time after a sync has carried them. Such a step is a
    /// duplicate to its receiver, so `duplicates` allows it too.
    pub(super) overtaken: usize,
    pub(super) merges: Option<usize>,
    pub(super) deltas: Option<usize>,
    pub(super) requests: Option<usize>,
    pub(super) sessions: Option<usize>,
    pub(super) reloads: Option<usize>,
    /// Whether the specifications that use visibility are evaluated in every state, even if a replica or an author lacks a
    /// dependency.
    pub(super) checks_gaps: bool,
}

impl Default for Bounds {
    fn default() -> Self {
        Bounds {
            replicas: 3,
            operations: 3,
            delivery: Delivery::default(),
            has_default_delivery: true,
            duplicates: 0,
            has_default_duplicates: true,
            overtaken: 0,
            merges: None,
            deltas: None,
            requests: None,
            sessions: None,
            reloads: None,
            checks_gaps: false,
        }
    }
}

impl Bounds {
    /// Returns the numeric bounds by name.
    pub(super) fn numbers(&mut self) -> Vec<(&'static str, &mut usize)> {
        self.numbers_and_overtaken().0
    }

    /// Borrows [`Bounds::numbers`] together with the one bound that they omit.
    pub(super) fn numbers_and_overtaken(
        &mut self,
    ) -> (Vec<(&'static str, &mut usize)>, &mut usize) {
        let numbers = [
            ("replicas", Some(&mut self.replicas)),
            ("operations", Some(&mut self.operations)),
            (DUPLICATES, Some(&mut self.duplicates)),
            ("merges", self.merges.as_mut()),
            ("deltas", self.deltas.as_mut()),
            ("requests", self.requests.as_mut()),
            ("sessions", self.sessions.as_mut()),
            ("reloads", self.reloads.as_mut()),
        ];
        let present = |(name, number): (_, Option<_>)| Some((name, number?));
        (
            numbers.into_iter().filter_map(present).collect(),
            &mut self.overtaken,
        )
    }

    /// Returns these bounds, with the values of those that a report or a counterexample names.
    pub(super) fn with(mut self, named: &Map<String, Value>) -> Self {
        for (name, number) in self.numbers() {
            let saved = named.get(name).and_then(Value::as_u64);
            *number = saved.map_or(*number, |saved| saved.try_into().unwrap_or(usize::MAX));
        }
        if let Some(saved) = named.get(OVERTAKEN).and_then(Value::as_u64) {
            self.overtaken = saved.min(MAX_BUDGET as u64) as usize;
        }
        let saved = named.get("delivery").and_then(Value::as_str);
        let mut orders = Delivery::ALL.into_iter();
        self.delivery = orders
            .find(|it| Some(it.name()) == saved)
            .unwrap_or(self.delivery);
        self
    }

    pub(super) fn validate(mut self) -> Result<(), String> {
        let (replicas, operations, max) = (self.replicas, self.operations, self.max_operations());
        if !(1..=MAX_REPLICAS).contains(&replicas) {
            return Err(format!(
                "1 to {MAX_REPLICAS} replicas are supported, got {replicas}"
            ));
        }
        if operations > max {
            return Err(format!(
                "at most {max} operations are supported with {replicas} replicas, got {operations}"
            ));
        }
        match self.numbers().iter().find(|(_, n)| **n > MAX_BUDGET) {
            Some((name, n)) => Err(format!(
                "at most {MAX_BUDGET} {name} are supported, got {n}"
            )),
            None => Ok(()),
        }
    }

    pub(super) fn max_operations(&self) -> usize {
        OPERATION_SLOTS / self.replicas.max(1)
    }

    fn syncs(&self) -> impl Iterator<Item = usize> {
        [self.merges, self.deltas, self.requests, self.sessions]
            .into_iter()
            .flatten()
    }

    /// Returns whether operations can also travel in states, deltas or sync messages.
    pub(super) fn has_sync(&self) -> bool {
        self.syncs().any(|count| count > 0)
    }

    /// Returns whether the type has a sync mechanism, even if the bounds allow no use of it.
    pub(super) fn has_sync_callback(&self) -> bool {
        self.syncs().next().is_some()
    }

    /// Returns whether the user's settings leave open that a sync overtakes an operation.
    pub(super) fn may_overtake(&self) -> bool {
        (self.has_default_duplicates || self.only_repeats_syncs())
            && self.has_sync_callback()
            && (self.delivery != Delivery::Never || self.has_default_delivery)
    }

    /// Returns whether there are duplicates, but none of an operation's message, so that they include no overtaken operation.
    pub(super) fn only_repeats_syncs(&self) -> bool {
        self.duplicates > 0 && self.delivery == Delivery::Never
    }

    /// Returns whether overtaken operations can arrive, but no message arrives twice.
    pub(super) fn only_overtakes(&self) -> bool {
        self.overtaken > 0 && (self.duplicates == 0 || self.only_repeats_syncs())
    }

    /// Returns the bit index in an `OpSet` of a replica's operation with this number, counted from 1.
    pub(super) fn slot(&self, replica: u8, number: u8) -> usize {
        let (replica, index) = (usize::from(replica), usize::from(number) - 1);
        // Each replica's first eight characters are consecutive, which keeps short counterexamples readable.
        match index {
            ..8 => 8 * replica + index,
            _ => index * self.replicas + replica,
        }
    }

    pub(super) fn fresh(&self, replica: u8, number: u8) -> char {
        FRESH[self.slot(replica, number)].into()
    }
}

/// Writes the bounds other than the number of operations.
impl Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let replicas = counted(self.replicas, "replica");
        write!(f, "{replicas}, {}", self.delivery)?;
        for (name, count) in self.clone().numbers().into_iter().skip(2) {
            if *count > 0 {
                write!(f, ", {}", counted(*count, name.trim_end_matches('s')))?;
            }
        }
        Ok(())
    }
}
