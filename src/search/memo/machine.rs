//! The storage of a model's memoized actions (*moves*) and predicate values.

use super::Budgets;
use super::tables::{Missing, OPEN, Question, RowLookup, Tables};
use crate::fairness::Labels;
use crate::numbers::{NONE, prefetch};

/// The maximum number of separately interned components (*parts*) of a state.
pub const MAX_PARTS: usize = u64::BITS as usize;

/// A memoized action: the changes that it makes to a state's components, valid in every state in which it is listed.
pub struct Move<'a> {
    pub kind: u16,
    /// The action's fairness label, from [`Machine::labels`].
    pub label: u32,
    /// The index and the new value of each state component that the action changes.
    pub changes: &'a [(u8, NewValue)],
    /// The table lookup for follow-up actions, which are listed after all those from [`Machine::first`].
    pub later: Option<Question>,
}

/// The value that a memoized action assigns to a state component: a constant id, or the result of a table lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum NewValue {
    Value(u32),
    /// The result of this memoized function on the source state.
    Answer(Question),
    /// The result of this memoized function on the successor, after the action's earlier changes. Slower than
    /// [`NewValue::Answer`].
    Then(Question),
}

/// An element of a memoized list of enabled actions: one action, or a nested list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entry {
    /// The memoized action with this id.
    Move(u32),
    /// All actions in the list that this memoized function returns for the state.
    List(Question),
}

/// A borrowed view of a memoized action ([`Move`]) that is encoded in the arena [`Machine::code`].
pub(super) struct StoredMove<'a> {
    pub(super) kind: u16,
    pub(super) label: u32,
    changes: &'a [[u32; 2]],
}

impl StoredMove<'_> {
    #[inline(always)]
    pub(super) fn changes(&self) -> impl ExactSizeIterator<Item = (usize, NewValue)> {
        self.changes.iter().map(|&[head, number]| {
            let becomes = match head >> 8 {
                0 => NewValue::Value(number),
                1 => NewValue::Answer(number),
                _ => NewValue::Then(number),
            };
            (usize::from(head as u8), becomes)
        })
    }
}

/// The tag bit that marks an encoded element of an action list as an [`Entry::List`].
const LIST: u32 = 1 << 31;

/// The progress of collecting a state's enabled actions, so that it can resume after a table miss.
#[derive(Default)]
pub(super) struct Listing {
    /// The number of action lists of [`Machine::first`] that are already collected.
    lists: usize,
    /// The number of actions collected from [`Machine::first`]. `moves` also counts the completed follow-up lists.
    first: usize,
    moves: usize,
    /// The number of collected actions whose follow-up actions are already collected too.
    later: usize,
}

/// A group of predicates that read the same state components, and so are memoized together.
pub(super) struct Group {
    pub(super) bits: u64,
    /// The bit mask of the state components that the group's predicates read.
    pub(super) parts: u64,
    /// The memoized function that evaluates the group. Its result is an index into [`Machine::values`].
    pub(super) question: Question,
}

/// The memoization tables of a model: the transitions and predicate values computed so far.
#[derive(Default)]
pub struct Machine {
    pub tables: Tables,
    pub labels: Labels,
    /// The memoized functions whose results, concatenated, list a state's enabled actions.
    pub first: Vec<Question>,
    /// The memoized function that tells whether a state has any follow-up actions ([`Move::later`]).
    pub has_later: Option<Question>,
    /// The kind of the stuttering step that every state has, if stuttering is allowed.
    pub(crate) stutter: Option<u16>,
    /// The bits of the predicates that are evaluated on each whole state instead of being memoized.
    pub opaque: u64,
    /// Whether a state can be outside the model's boundary.
    pub is_bounded: bool,
    /// Whether symmetry reduction is on, so that a state has the fingerprint of its representative.
    pub(crate) is_symmetric: bool,
    /// Whether the search may merge states that differ only in their record of past faults, and omit
    /// [covered](super::covering) states.
    pub is_reduced: bool,
    /// The budgets in each value of the last part. Filled only in a reduced search.
    pub budgets: Vec<Budgets>,
    /// The bits of the invariants after whose violation the goal of an `eventually` may cease to hold. A reduced search
    /// then keeps covered states, because the covering state may be reachable only through the goal.
    pub(crate) ends_covering: u64,
    /// The encoded actions and action lists, in one arena for locality. A list is its length and its entries. An action
    /// is its kind, label, follow-up list, number of changes, and two words per change.
    code: Vec<u32>,
    /// The offset in `code` of the empty action list. All lookups share it, so it stays in the CPU cache.
    empty_list: Option<u32>,
    groups: Vec<Group>,
    values: Vec<u64>,
}

impl Machine {
    /// Stores a memoized action, and returns its id.
    pub fn add_move(&mut self, step: &Move<'_>) -> u32 {
        let (later, count) = (step.later.unwrap_or(NONE), step.changes.len() as u32);
        let changes = step
            .changes
            .iter()
            .flat_map(|&(part, becomes)| match becomes {
                NewValue::Value(value) => [part.into(), value],
                NewValue::Answer(question) => [1 << 8 | u32::from(part), question],
                NewValue::Then(question) => [2 << 8 | u32::from(part), question],
            });
        self.append(
            [step.kind.into(), step.label, later, count]
                .into_iter()
                .chain(changes),
        )
    }

    /// Stores a list of enabled actions, and returns its id for use as a memoized result.
    pub fn add_list(&mut self, list: &[Entry]) -> u32 {
        if let ([], Some(empty)) = (list, self.empty_list) {
            return empty;
        }
        let entries = list.iter().map(|entry| match entry {
            Entry::Move(step) => *step,
            Entry::List(question) => LIST | question,
        });
        let answer = self.append([list.len() as u32].into_iter().chain(entries));
        self.empty_list = self.empty_list.or(list.is_empty().then_some(answer));
        answer
    }

    fn append(&mut self, words: impl Iterator<Item = u32>) -> u32 {
        let start = self.code.len();
        assert!(
            start < LIST as usize,
            "the memoized steps take less than 8 GiB"
        );
        if self.code.capacity() - start < 1024 {
            // Untouched capacity is free, whereas reallocating briefly doubles the vector. On failure it grows as
            // usual.
            let _ = self.code.try_reserve_exact(15 * start + 1024);
        }
        self.code.extend(words);
        start as u32
    }

    /// Interns a bit mask of predicate values, and returns its id for use as a memoized result.
    pub fn add_values(&mut self, values: u64) -> u32 {
        let known = self.values.iter().position(|known| *known == values);
        known.unwrap_or_else(|| {
            self.values.push(values);
            self.values.len() - 1
        }) as u32
    }

    /// Groups the predicates in the mask `open` by the state components that they read. Returns each group's predicate
    /// bits and memoized function. A group whose members are unchanged keeps its memoized results.
    pub fn group(&mut self, parts: &[u64], open: u64) -> Vec<(u64, Question)> {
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

    /// Prefetches these action lists and their first actions into the CPU cache. An [`OPEN`] entry is harmless.
    pub(super) fn fetch(&self, lists: &[u32]) {
        let word = |at: u32| self.code.get(at as usize).copied().unwrap_or(NONE);
        prefetch(lists.iter().map(|list| word(word(list.wrapping_add(1)))));
    }

    /// Collects the ids of a state's enabled actions in `moves`. `known` returns the result of each lookup in
    /// [`Machine::first`], or [`OPEN`]. After a miss, a call with the same `listing` resumes.
    #[inline]
    pub(super) fn moves(
        &self,
        row: &[u32],
        known: impl Fn(usize) -> u32,
        moves: &mut Vec<u32>,
        listing: &mut Listing,
    ) -> Result<(), Box<Missing>> {
        let asked = &mut RowLookup::about(row);
        moves.truncate(listing.moves);
        while let Some(question) = self.first.get(listing.lists) {
            match known(listing.lists) {
                OPEN => self.look_up_and_gather(*question, asked, moves)?,
                list => self.gather(list, asked, moves)?,
            }
            listing.lists += 1;
            listing.moves = moves.len();
            listing.first = moves.len();
        }
        if let Some(question) = self.has_later
            && self.tables.answer(question, asked)? != 0
        {
            while listing.later < listing.first {
                let later = self.code[moves[listing.later] as usize + 2];
                if later != NONE {
                    self.look_up_and_gather(later, asked, moves)?;
                }
                listing.later += 1;
                listing.moves = moves.len();
            }
        }
        Ok(())
    }

    #[inline(always)]
    fn gather(
        &self,
        list: u32,
        asked: &mut RowLookup<'_>,
        moves: &mut Vec<u32>,
    ) -> Result<(), Box<Missing>> {
        let list = list as usize;
        for entry in &self.code[list + 1..][..self.code[list] as usize] {
            match entry & LIST {
                0 => moves.push(*entry),
                _ => self.look_up_and_gather(entry & !LIST, asked, moves)?,
            }
        }
        Ok(())
    }

    #[inline(never)]
    fn look_up_and_gather(
        &self,
        list: Question,
        asked: &mut RowLookup<'_>,
        moves: &mut Vec<u32>,
    ) -> Result<(), Box<Missing>> {
        self.gather(self.tables.answer(list, asked)?, asked, moves)
    }

    #[inline(always)]
    pub(super) fn get(&self, step: u32) -> StoredMove<'_> {
        let (head, changes) = self.code[step as usize..].split_at(4);
        StoredMove {
            kind: head[0] as u16,
            label: head[1],
            changes: &changes.as_chunks().0[..head[3] as usize],
        }
    }

    pub(super) fn bytes(&self) -> usize {
        size_of_val(&*self.code) + self.tables.bytes()
    }

    pub(super) fn groups(&self) -> &[Group] {
        &self.groups
    }

    /// Returns the bit mask of predicate values that has the id `answer`.
    pub(super) fn values(&self, answer: u32) -> u64 {
        self.values[answer as usize]
    }

    /// Returns the bit mask of the memoized predicates that hold in a state, or the first table miss.
    pub(super) fn evaluate(&self, row: &[u32]) -> Result<u64, Box<Missing>> {
        let asked = &mut RowLookup::about(row);
        let values = |group: &Group| Ok(self.values(self.tables.answer(group.question, asked)?));
        self.groups.iter().map(values).sum()
    }
}
