//! What is known of a model so far: the steps of each state, and where its predicates hold.

use super::tables::{Asked, Missing, Question, Tables};

/// What happens in a step, whatever the state is in which it happens.
pub(crate) struct Move {
    /// Kind of action.
    pub(crate) kind: u16,
    /// What fairness is owed to, or [`PLAIN`].
    ///
    /// [`PLAIN`]: crate::search::fairness::PLAIN
    pub(crate) label: u32,
    /// What becomes of each part that changes.
    pub(crate) changes: Vec<(u8, Becomes)>,
    /// A list of moves that come after the first ones of all, in the order of these.
    pub(crate) later: Option<Question>,
}

/// What a part becomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Becomes {
    /// Always this value.
    Value(u32),
    /// The answer to a question.
    Answer(Question),
    /// The answer to a question about the state with all changes that stand before this one.
    Then(Question),
}

/// An element of a list of moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Entry {
    /// The move with this index.
    Move(u32),
    /// All moves of a list, whose index is the answer to a question.
    List(Question),
}

/// How far the moves of a state are listed.
#[derive(Default)]
pub(super) struct Begun {
    /// Lists of first moves that are complete.
    lists: usize,
    /// Moves from complete lists, first ones and all.
    first: usize,
    moves: usize,
    /// First moves whose later ones are listed.
    later: usize,
}

/// Predicates that read the same parts.
struct Group {
    bits: u64,
    /// The parts that they read, one bit each.
    parts: u32,
    /// Answered by an index of [`Machine::values`].
    question: Question,
}

/// Steps and predicates, as far as they were ever needed.
#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) tables: Tables,
    /// Lists whose moves, one after the other, are all first ones of a state.
    pub(crate) first: Vec<Question>,
    /// Whether any later moves are possible.
    pub(crate) has_later: Option<Question>,
    /// The kind of the stuttering step that every state has, if stuttering is allowed.
    pub(crate) stutter: Option<u16>,
    moves: Vec<Move>,
    lists: Vec<Vec<Entry>>,
    groups: Vec<Group>,
    values: Vec<u64>,
}

impl Machine {
    pub(crate) fn add_move(&mut self, step: Move) -> u32 {
        self.moves.push(step);
        (self.moves.len() - 1) as u32
    }

    /// The answer that stands for a list.
    pub(crate) fn add_list(&mut self, list: Vec<Entry>) -> u32 {
        self.lists.push(list);
        (self.lists.len() - 1) as u32
    }

    /// The answer that stands for the values of some predicates.
    pub(crate) fn add_values(&mut self, values: u64) -> u32 {
        let known = self.values.iter().position(|known| *known == values);
        known.unwrap_or_else(|| {
            self.values.push(values);
            self.values.len() - 1
        }) as u32
    }

    /// Groups the predicates that are `open` by the parts that each reads, and gives the bits of each
    /// group with its question. What was known of a group stays known if the same are still in it.
    pub(crate) fn group(&mut self, parts: &[u32], open: u64) -> Vec<(u64, Question)> {
        let mut groups: Vec<(u32, u64)> = Vec::new();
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

    /// Adds every move of a state to `moves`. Who was told that something is missing asks on with the
    /// same `begun`.
    pub(super) fn moves(
        &self,
        asked: &mut Asked<'_>,
        moves: &mut Vec<u32>,
        begun: &mut Begun,
    ) -> Result<(), Missing> {
        moves.truncate(begun.moves);
        while let Some(list) = self.first.get(begun.lists) {
            self.gather(*list, asked, moves)?;
            begun.lists += 1;
            begun.moves = moves.len();
            begun.first = moves.len();
        }
        let Some(question) = self.has_later else {
            return Ok(());
        };
        if self.tables.answer(question, asked)? != 0 {
            while begun.later < begun.first {
                if let Some(later) = self.moves[moves[begun.later] as usize].later {
                    self.gather(later, asked, moves)?;
                }
                begun.later += 1;
                begun.moves = moves.len();
            }
        }
        Ok(())
    }
    fn gather(
        &self,
        list: Question,
        asked: &mut Asked<'_>,
        moves: &mut Vec<u32>,
    ) -> Result<(), Missing> {
        let list = self.tables.answer(list, asked)?;
        for entry in &self.lists[list as usize] {
            match entry {
                Entry::Move(step) => moves.push(*step),
                Entry::List(list) => self.gather(*list, asked, moves)?,
            }
        }
        Ok(())
    }

    pub(super) fn get(&self, step: u32) -> &Move {
        &self.moves[step as usize]
    }

    /// Appends the state to which a move leads.
    pub(super) fn target(
        &self,
        step: &Move,
        asked: &mut Asked<'_>,
        rows: &mut Vec<u32>,
    ) -> Result<(), Missing> {
        let begun = rows.len();
        rows.extend_from_slice(asked.row);
        for (part, becomes) in &step.changes {
            rows[begun + usize::from(*part)] = match becomes {
                Becomes::Value(value) => *value,
                Becomes::Answer(question) => self.tables.answer(*question, asked)?,
                Becomes::Then(question) => {
                    let so_far = &mut Asked::about(&rows[begun..]);
                    self.tables.answer(*question, so_far)?
                }
            };
        }
        Ok(())
    }

    /// The values of the predicates that are grouped. `from` is a state of which they are known.
    pub(super) fn judge(&self, row: &[u32], from: Option<(&[u32], u64)>) -> Result<u64, Missing> {
        let (changed, known) = match from {
            Some((from, known)) => {
                let parts = row.iter().zip(from).zip(0..);
                let changed = parts.map(|((to, from), part)| u32::from(to != from) << part);
                (changed.sum(), known)
            }
            None => (u32::MAX, 0),
        };
        let mut asked = Asked::about(row);
        let mut bits = 0;
        for group in &self.groups {
            bits |= if group.parts & changed == 0 && from.is_some() {
                known & group.bits
            } else {
                self.values[self.tables.answer(group.question, &mut asked)? as usize]
            };
        }
        Ok(bits)
    }
}
