//! Defective reads, which can return a value that never occurred (C-3).

use super::cell::{Cell, Collect, Side};
use super::handle::Reader;
use crate::Direction;

impl Reader {
    /// Like [`Self::value`], but `collect` selects between the correct read and a defective single pass.
    #[doc(hidden)]
    pub fn value_by(&self, collect: Collect) -> u64 {
        match collect {
            Collect::Double => self.value(),
            Collect::Once => collect_once(&self.cell),
        }
    }
}

fn collect_once(cell: &Cell) -> u64 {
    let sum = |side: &Side| side.others.load().saturating_add(side.own());
    let decr = sum(cell.side(Direction::Decr));
    sum(cell.side(Direction::Incr)).saturating_sub(decr)
}
