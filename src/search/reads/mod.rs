//! Read tracking for the memoized searches of clusters and processes.
//!
//! A memoized result is valid for all states that agree on the parts that were read to compute it.

pub mod cluster;
pub mod processes;

/// The parts of a state that a computation read, in the order of their first reads.
#[derive(Clone, Copy)]
pub struct Reads {
    /// The bit mask of the parts that were read.
    pub set: u64,
    order: [u8; u64::BITS as usize],
}

impl Reads {
    /// No part has been read.
    pub const NONE: Reads = Reads {
        set: 0,
        order: [0; u64::BITS as usize],
    };

    /// Returns the parts in the order of their first reads.
    pub fn order(&self) -> &[u8] {
        &self.order[..self.set.count_ones() as usize]
    }

    /// Records a read of `part`, unless it has been read before.
    pub fn add(&mut self, part: u8) {
        if self.set >> part & 1 == 0 {
            self.order[self.set.count_ones() as usize] = part;
            self.set |= 1 << part;
        }
    }
}

/// Evaluates the predicates in the mask `bits`. `holds` returns one predicate's value and the mask of the parts that it
/// read, which is added to its footprint. Returns `None` if a footprint has grown, so the predicates need regrouping.
pub fn evaluate(
    bits: u64,
    footprints: &mut [u64],
    holds: &mut dyn FnMut(usize) -> (bool, u64),
) -> Option<u64> {
    let mut values = 0;
    let mut has_grown = false;
    for bit in (0..footprints.len()).filter(|bit| bits >> bit & 1 == 1) {
        let (value, parts) = holds(bit);
        values |= u64::from(value) << bit;
        has_grown |= parts & !footprints[bit] != 0;
        footprints[bit] |= parts;
    }
    (!has_grown).then_some(values)
}
