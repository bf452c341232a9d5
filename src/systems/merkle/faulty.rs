//! The code paths of defective stores (C-2, C-14, C-15), kept separate from the correct code.

use super::block::{Ids, Write};
use super::message::Patience;
use super::state::{Exchange, Stage, Store};
use super::step::Effects;
use super::strategy::FirstFetch;

/// Performs the steps of a local write separately, so that a crash can come between them (C-2).
pub(super) fn write_stepwise<I: Ids>(
    store: &mut Store<I>,
    steps: Vec<Write<I>>,
    out: &mut Effects<'_, I>,
) {
    for step in steps {
        store.write(step, out);
    }
}

/// Returns whether the next block fetch can time out. With defect C-14, the first fetches of a replica without heads
/// cannot.
pub(super) fn patience<I: Ids>(store: &Store<I>, exchange: &Exchange<I>) -> Patience {
    let is_first = matches!(exchange.stage, Stage::Seed { .. });
    if is_first && store.strategies.first_fetch == FirstFetch::Endless {
        Patience::Endless
    } else {
        Patience::Limited
    }
}

/// Skips an unreadable block. If it is a parent in a DAG traversal, it stays marked as requested and is not recorded as
/// missing (defect C-15).
pub(super) fn keep_reserved<I: Ids>(
    store: &mut Store<I>,
    address: I::Address,
    exchange: &mut Exchange<I>,
) {
    let Some(walk) = &mut exchange.walk else {
        return exchange.go_on_without(address);
    };
    walk.pass_parent();
    store.stuck.insert(address, ());
}

impl<I: Ids> Store<I> {
    /// Returns whether the outstanding fetch can time out. It always can, except with `FirstFetch::Endless`.
    pub fn patience(&self) -> Patience {
        let exchange = self.exchange.as_ref();
        exchange.map_or(Patience::Limited, |exchange| patience(self, exchange))
    }
}
