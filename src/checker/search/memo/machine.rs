//! The memoized steps and predicates of a model.

use super::tables::{Asked, Missing, Question, Tables};
use crate::search::fairness::Labels;
use crate::search::numbers::NONE;

/// The maximum number of parts of a state.
pub(crate) const MAX_PARTS: usize = u64::BITS as usize;

/// The effect of an action, for all states that list it.
pub(crate) struct Move<'a> {
    pub(crate) kind: u16,
    /// A number from [`Machine::labels`].
    pub(crate) label: u32,
    /// The moves of a state are sorted by rank, and otherwise keep the order of their lists.
    pub(crate) rank: u16,
    /// The new value of each part that changes.
    pub(crate) changes: &'a [(u8, Becomes)],
    /// A list of further moves, which follow all those of [`Machine::first`].
    pub(crate) later: Option<Question>,
}

/// The new value of a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Becomes {
    Value(u32),
    /// The answer to a question about the source state.
    Answer(Question),
    /// The answer to a question about the state with all earlier changes.
    Then(Question),
}

/// An element of a list of moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Entry {
    /// The move with this index.
    Move(u32),
    /// All moves of the list that answers a question.
    List(Question),
}

/// A [`Move`] whose changes are in [`Machine::changes`].
pub(super) struct StoredMove {
    pub(super) kind: u16,
    rank: u16,
    pub(super) label: u32,
    changes: (u32, u32),
    /// A question, or [`NONE`].
    later: u32,
}

/// How far the moves of a state are listed, so that a miss does not restart the listing.
#[derive(Default)]
pub(super) struct Listing {
    /// Complete lists of [`Machine::first`].
    lists: usize,
    /// Moves from these lists, and from all complete lists.
    first: usize,
    moves: usize,
    /// First moves whose later ones are listed.
    later: usize,
}

/// Predicates that read the same parts.
struct Group {
    bits: u64,
    /// The parts that they read, one bit each.
    parts: u64,
    /// Answered by an index of [`Machine::values`].
    question: Question,
}

/// The steps and predicates that a search has needed so far.
#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) tables: Tables,
    pub(crate) labels: Labels,
    /// The lists that make up the moves of a state.
    pub(crate) first: Vec<Question>,
    /// Whether any [`Move::later`] applies to a state.
    pub(crate) has_later: Option<Question>,
    /// The kind of the stuttering step that every state has, if stuttering is allowed.
    pub(crate) stutter: Option<u16>,
    /// The bits of the predicates that are evaluated on each whole state instead of being memoized.
    pub(crate) opaque: u64,
    /// Whether a state can be outside the model's boundary.
    pub(crate) is_bounded: bool,
    /// Whether states are identified by their representatives.
    pub(crate) is_symmetric: bool,
    is_ranked: bool,
    moves: Vec<StoredMove>,
    changes: Vec<(u8, Becomes)>,
    /// The range of `entries` for each list.
    lists: Vec<(u32, u32)>,
    entries: Vec<Entry>,
    groups: Vec<Group>,
    values: Vec<u64>,
}

/// Appends items to an arena, and returns their range.
fn append<T: Copy>(arena: &mut Vec<T>, items: &[T]) -> (u32, u32) {
    arena.extend_from_slice(items);
    let end = u32::try_from(arena.len()).expect("the tables have fewer than 2^32 entries");
    (end - items.len() as u32, end)
}

#[inline]
fn slice<T>(arena: &[T], (start, end): (u32, u32)) -> &[T] {
    &arena[start as usize..end as usize]
}

impl Machine {
    /// Returns the index of the new move.
    pub(crate) fn add_move(&mut self, step: &Move<'_>) -> u32 {
        self.is_ranked |= step.rank != 0;
        self.moves.push(StoredMove {
            kind: step.kind,
            rank: step.rank,
            label: step.label,
            changes: append(&mut self.changes, step.changes),
            later: step.later.unwrap_or(NONE),
        });
        (self.moves.len() - 1) as u32
    }

    /// Returns the answer that stands for a list.
    pub(crate) fn add_list(&mut self, list: &[Entry]) -> u32 {
        self.lists.push(append(&mut self.entries, list));
        (self.lists.len() - 1) as u32
    }

    /// Returns the answer that stands for the values of some predicates.
    pub(crate) fn add_values(&mut self, values: u64) -> u32 {
        let known = self.values.iter().position(|known| *known == values);
        known.unwrap_or_else(|| {
            self.values.push(values);
            self.values.len() - 1
        }) as u32
    }

    /// Groups the `open` predicates by the parts that each reads, and returns the bits and the question of each group.
    /// A group whose members are unchanged keeps its answers.
    pub(crate) fn group(&mut self, parts: &[u64], open: u64) -> Vec<(u64, Question)> {
        let mut groups: Vec<(u64, u64)> = Vec::new();
        for (bit, parts) in parts
            .iter()
            .enumerate()
            .filter(|(bit, _)| open >> bit & 1 == 1)
        {
            match groups.iter_mut().find(|(others, _)| others == parts) {
                Some((_, bits)) => *bits |= 1 << bit,
                None => groups.push((*parts, 1 << bit)),
            }
        }
        let last = std::mem::take(&mut self.groups);
        for (parts, bits) in groups {
            let same = |group: &&Group| (group.parts, group.bits) == (parts, bits);
            let question = last.iter().find(same).map(|group| group.question);
            self.groups.push(Group {
                bits,
                parts,
                question: question.unwrap_or_else(|| self.tables.question()),
            });
        }
        let groups = self.groups.iter();
        groups.map(|group| (group.bits, group.question)).collect()
    }

    /// Lists the moves of a state in `moves`. After a miss, a call with the same `listing` continues.
    #[inline]
    pub(super) fn moves(
        &self,
        asked: &mut Asked<'_>,
        moves: &mut Vec<u32>,
        listing: &mut Listing,
    ) -> Result<(), Box<Missing>> {
        moves.truncate(listing.moves);
        while let Some(list) = self.first.get(listing.lists) {
            self.gather(*list, asked, moves)?;
            listing.lists += 1;
            listing.moves = moves.len();
            listing.first = moves.len();
        }
        if let Some(question) = self.has_later
            && self.tables.answer(question, asked)? != 0
        {
            while listing.later < listing.first {
                let later = self.get(moves[listing.later]).later;
                if later != NONE {
                    self.gather_nested(later, asked, moves)?;
                }
                listing.later += 1;
                listing.moves = moves.len();
            }
        }
        if self.is_ranked {
            moves.sort_by_key(|step| self.get(*step).rank);
        }
        Ok(())
    }

    #[inline(always)]
    fn gather(
        &self,
        list: Question,
        asked: &mut Asked<'_>,
        moves: &mut Vec<u32>,
    ) -> Result<(), Box<Missing>> {
        let list = self.tables.answer(list, asked)?;
        for entry in slice(&self.entries, self.lists[list as usize]) {
            match entry {
                Entry::Move(step) => moves.push(*step),
                Entry::List(list) => self.gather_nested(*list, asked, moves)?,
            }
        }
        Ok(())
    }

    #[inline(never)]
    fn gather_nested(
        &self,
        list: Question,
        asked: &mut Asked<'_>,
        moves: &mut Vec<u32>,
    ) -> Result<(), Box<Missing>> {
        self.gather(list, asked, moves)
    }

    #[inline]
    pub(super) fn get(&self, step: u32) -> &StoredMove {
        &self.moves[step as usize]
    }

    /// Changes `target`, a copy of the source state, into the state that a move leads to.
    #[inline]
    pub(super) fn apply(
        &self,
        step: &StoredMove,
        asked: &mut Asked<'_>,
        target: &mut [u32],
    ) -> Result<(), Box<Missing>> {
        for (part, becomes) in slice(&self.changes, step.changes) {
            target[usize::from(*part)] = match becomes {
                Becomes::Value(value) => *value,
                Becomes::Answer(question) => self.tables.answer(*question, asked)?,
                Becomes::Then(question) => {
                    self.tables.answer(*question, &mut Asked::about(target))?
                }
            };
        }
        Ok(())
    }

    /// Returns the values of the grouped predicates. `from` is another state with its values, which are reused for
    /// predicates that read no changed part.
    #[inline]
    pub(super) fn evaluate(
        &self,
        row: &[u32],
        from: Option<(&[u32], u64)>,
    ) -> Result<u64, Box<Missing>> {
        let from = from.filter(|_| !self.groups.is_empty());
        let from = from.map(|(from, known)| {
            let parts = row.iter().zip(from).zip(0..);
            let changed = parts.map(|((to, from), part)| u64::from(to != from) << part);
            (changed.sum::<u64>(), known)
        });
        let mut asked = Asked::about(row);
        let mut bits = 0;
        for group in &self.groups {
            bits |= match from {
                Some((changed, known)) if group.parts & changed == 0 => known & group.bits,
                _ => self.values[self.tables.answer(group.question, &mut asked)? as usize],
            };
        }
        Ok(bits)
    }
}
