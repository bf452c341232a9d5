//! The checkpoint's journal: additions to the spanning tree and the graph, encoded as varints.

use std::io::{self, BufRead};

use crate::bfs::Explored;
use crate::edges::push_varint;

/// One addition to the spanning tree or the graph.
#[derive(Clone, Copy)]
pub enum Entry<'a> {
    /// A new state, reached by the current parent's transition with this index.
    Child(u32),
    /// The current parent has no more children.
    EndOfFamily,
    /// The predicate values of the next state, for liveness checking.
    Bits(u64),
    /// The outgoing transitions of the next state, for liveness checking.
    Row {
        targets: &'a [u32],
        labels: &'a [u32],
    },
}

/// The tags that begin encoded journal entries. The tag of a new state is `CHILD` plus its transition index.
const END_OF_FAMILY: u64 = 0;
const BITS: u64 = 1;
const ROW: u64 = 2;
const CHILD: u64 = 3;

impl Entry<'_> {
    /// Adds the recorded step to a resumed search.
    #[inline]
    pub fn apply(self, explored: &mut Explored) {
        match (self, &mut explored.edges) {
            (Entry::Child(step), _) => {
                let families = explored.ancestry.families();
                // The parent is in the last layer.
                if explored.layers.last().is_none_or(|last| families > *last) {
                    explored.layers.push(explored.states() as u32);
                }
                explored.ancestry.child(step);
            }
            (Entry::EndOfFamily, _) => explored.ancestry.end_family(),
            (Entry::Bits(bits), Some(_)) => explored.bits.push(bits),
            (Entry::Row { targets, labels }, Some(edges)) => edges.push_row(targets, labels),
            // Liveness checking was abandoned after this entry was written.
            (Entry::Bits(_) | Entry::Row { .. }, None) => {}
        }
    }

    pub(super) fn encode(self, out: &mut Vec<u8>) {
        let mut put = |number| push_varint(out, number);
        match self {
            Entry::Child(step) => put(CHILD + u64::from(step)),
            Entry::EndOfFamily => put(END_OF_FAMILY),
            Entry::Bits(bits) => [BITS, bits].into_iter().for_each(put),
            Entry::Row { targets, labels } => {
                put(ROW);
                put(targets.len() as u64);
                targets
                    .iter()
                    .chain(labels)
                    .for_each(|number| put((*number).into()));
            }
        }
    }
}

/// Rebuilds the spanning tree and the graph in `explored` from a journal.
pub(super) fn replay(journal: impl BufRead, explored: &mut Explored) -> io::Result<()> {
    decode(journal, |entry| entry.apply(explored))
}

fn decode(mut journal: impl BufRead, mut visit: impl FnMut(Entry<'_>)) -> io::Result<()> {
    let mut row = Vec::new();
    while !journal.fill_buf()?.is_empty() {
        let entry = match number(&mut journal)? {
            END_OF_FAMILY => Entry::EndOfFamily,
            BITS => Entry::Bits(number(&mut journal)?),
            ROW => {
                row.clear();
                for _ in 0..number(&mut journal)?.saturating_mul(2) {
                    row.push(number(&mut journal)? as u32);
                }
                let (targets, labels) = row.split_at(row.len() / 2);
                Entry::Row { targets, labels }
            }
            child => Entry::Child((child - CHILD) as u32),
        };
        visit(entry);
    }
    Ok(())
}

fn number(journal: &mut impl BufRead) -> io::Result<u64> {
    let mut number = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let mut byte = [0];
        journal.read_exact(&mut byte)?;
        number |= u64::from(byte[0] & 0x7f) << shift;
        if byte[0] & 0x80 == 0 {
            break;
        }
    }
    Ok(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reencode(journal: &[u8]) -> Option<Vec<u8>> {
        let mut encoded = Vec::new();
        decode(journal, |entry| entry.encode(&mut encoded)).ok()?;
        Some(encoded)
    }

    #[test]
    fn fuzz_journals() {
        let (targets, labels) = (&[1, 70_000][..], &[0, 2][..]);
        let row = Entry::Row { targets, labels };
        let mut sample = Vec::new();
        for entry in [Entry::Child(300), Entry::EndOfFamily, Entry::Bits(5), row] {
            entry.encode(&mut sample);
        }
        assert_eq!(reencode(&sample).as_ref(), Some(&sample));
        fuzzer::Fuzzer::new([sample]).run(|bytes| {
            reencode(bytes)
                .map(|encoded| assert_eq!(reencode(&encoded), Some(encoded)))
                .is_some()
        });
    }
}
