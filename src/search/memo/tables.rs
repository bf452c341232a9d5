//! Memoization tables: decision trees keyed by the state components that a computation read.
//!
//! A memoized function of a state (a *question*) has a result (its *answer*) that depends on a few components. Which
//! ones it reads may depend on the values of others, so the results form a decision tree. Each branch tests the
//! component that the computation read next.

use std::cell::Cell;

use crate::defects::{Defect, has};
use crate::numbers::{NONE, Shards};

/// A memoized function of a state, identified by the index of its decision tree.
pub type Question = u32;

/// A value of a state that a decision tree can branch on: a component, or a coarser function of components.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum View {
    /// The state component with this index.
    Part(u8),
    /// A function of one state component: the component's index, and the function's index in [`Tables::classes`].
    Class(u8, u8),
    /// The result of another memoized function. Only the first 64 views can be of this kind.
    Answer(Question),
    /// A constant, so reading it adds no branch to a decision tree.
    Nothing,
}

/// The decision trees of all memoized functions.
///
/// A tree node is one word: a result, [`OPEN`], or [`BRANCH`] with the index of a branch.
#[derive(Default)]
pub struct Tables {
    /// The state values that branches can test, indexed by the numbers passed to [`Tables::learn`].
    pub views: Vec<View>,
    pub classes: Vec<Vec<u32>>,
    roots: Vec<u32>,
    /// For each decision tree branch, the index in `views` of the value that it tests.
    tests: Vec<u8>,
    /// The children of the first [`ARRAYS`] branches, indexed by the tested value.
    arrays: Vec<Vec<u32>>,
    /// The hash table of the children of branches that have no array, keyed by branch and tested value.
    children: Shards,
}

const BRANCH: u32 = 1 << 31;
/// The tree node for a result that has not been computed yet.
pub(super) const OPEN: u32 = NONE;

/// The number of decision tree branches whose children are stored in arrays instead of the hash table. The first
/// branches are the roots, which every state visits.
const ARRAYS: usize = 64;
/// The exclusive upper bound of the values that index a branch's child array. Larger ones use the hash table.
const MAX_INDEX: u32 = 1 << 24;

/// A state to look up, as a row of component ids, with a cache of its nested lookups.
pub struct RowLookup<'a> {
    pub(crate) row: &'a [u32],
    /// The values of [`View::Answer`] views, each looked up at most once.
    known: Option<[u32; 64]>,
}

/// A cache miss: a memoized function whose result is not yet known for a row.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Missing {
    pub question: Question,
    pub row: Vec<u32>,
}

/// The buffers for a batch of table lookups, which advance together so that their CPU cache misses overlap.
#[derive(Default)]
pub(super) struct Batch {
    /// The result of each lookup, or [`OPEN`] if it is not memoized yet.
    pub(super) answers: Vec<u32>,
    active: Vec<Active>,
    derived: Vec<Derived>,
}

/// A cache for one state: the index and the value of the last two [`View::Answer`]s that were tested.
type Derived = [Option<(u8, u32)>; 2];

/// An unfinished lookup, which has reached a branch of its decision tree.
#[derive(Clone, Copy)]
struct Active {
    lookup: u32,
    row: u32,
    /// The hash table key of the tree node to visit next.
    key: u64,
}

/// The maximum load of [`Tables::children`], in percent.
const FULL: usize = 75;

/// Returns the hash table key of a branch's child for `value`. The function is injective: the factor is odd, and both
/// shifts can be undone.
#[inline]
fn key(branch: u32, value: u32) -> u64 {
    let key = u64::from(branch) << 32 | u64::from(value);
    let key = (key ^ key >> 29).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    key ^ key >> 32
}

impl<'a> RowLookup<'a> {
    /// Creates a lookup for the state that `row` encodes.
    #[inline]
    pub fn about(row: &'a [u32]) -> Self {
        RowLookup { row, known: None }
    }

    #[cold]
    fn missing(&self, question: Question) -> Box<Missing> {
        let row = self.row.to_vec();
        Box::new(Missing { question, row })
    }
}

impl Tables {
    /// Adds a memoized function with an empty decision tree.
    pub fn question(&mut self) -> Question {
        self.roots.push(OPEN);
        (self.roots.len() - 1) as u32
    }

    /// Looks up a memoized function's result for a state, or returns the miss.
    #[inline(always)]
    pub fn answer(
        &self,
        question: Question,
        asked: &mut RowLookup<'_>,
    ) -> Result<u32, Box<Missing>> {
        let mut node = self.roots[question as usize];
        while node & BRANCH != 0 {
            if node == OPEN {
                return Err(asked.missing(question));
            }
            let branch = node & !BRANCH;
            node = self.child(branch, self.view(self.tests[branch as usize], asked)?);
            if node == OPEN && has(Defect::StaleAnswer) && self.child(branch, 0) & BRANCH == 0 {
                node = self.child(branch, 0);
            }
        }
        Ok(node)
    }

    /// Looks up a batch of (memoized function, index of a state in `rows`) pairs, and writes the results to `batch`.
    pub(super) fn answer_all(
        &self,
        lookups: impl Iterator<Item = (Question, u32)>,
        batch: &mut Batch,
        rows: &[u32],
        width: usize,
    ) {
        batch.answers.clear();
        batch.active.clear();
        for (lookup, (question, row)) in (0..).zip(lookups) {
            batch.answers.push(self.roots[question as usize]);
            batch.active.push(Active {
                lookup,
                row,
                key: 0,
            });
        }
        self.finish(batch, rows, width);
    }

    /// Advances the batch's unfinished lookups to the leaves of their decision trees, one level at a time.
    fn finish(&self, batch: &mut Batch, rows: &[u32], width: usize) {
        let (answers, mut active) = (&mut *batch.answers, &mut *batch.active);
        batch.derived.clear();
        batch.derived.resize(rows.len() / width, [None; 2]);
        while !active.is_empty() {
            let mut len = 0;
            for at in 0..active.len() {
                let Active { lookup, row, .. } = active[at];
                let state = &rows[row as usize * width..][..width];
                let derived = &mut batch.derived[row as usize];
                if let Some(key) = self.descend(&mut answers[lookup as usize], state, derived) {
                    active[len] = Active { lookup, row, key };
                    len += 1;
                }
            }
            let (cells, mut left) = (Cell::from_mut(&mut active[..len]).as_slice_of_cells(), 0);
            self.children.get_all(
                cells,
                |it| it.get().key,
                |it, node| {
                    answers[it.get().lookup as usize] = node;
                    cells[left].set(it.get());
                    left += usize::from((BRANCH..OPEN).contains(&node));
                },
            );
            active = &mut active[..left];
        }
    }

    /// Descends a decision tree through the branches that have child arrays. Returns the hash table key of the next
    /// node, or `None` at a leaf or a miss.
    #[inline(always)]
    fn descend(&self, node: &mut u32, row: &[u32], last: &mut Derived) -> Option<u64> {
        while (BRANCH..OPEN).contains(node) {
            let branch = *node & !BRANCH;
            let value = match self.views[usize::from(self.tests[branch as usize])] {
                View::Part(part) => row[usize::from(part)],
                View::Class(part, class) => {
                    self.classes[usize::from(class)][row[usize::from(part)] as usize]
                }
                _ => self.derived(branch, row, last),
            };
            *node = match value {
                OPEN => OPEN,
                _ if branch as usize >= ARRAYS => return Some(key(branch, value)),
                _ => self.child(branch, value),
            };
        }
        None
    }

    /// Returns the computed value that a branch tests, such as a nested lookup, or [`OPEN`] after a miss. `last` caches
    /// it.
    #[inline(never)]
    fn derived(&self, branch: u32, row: &[u32], last: &mut Derived) -> u32 {
        let view = self.tests[branch as usize];
        if let Some((_, value)) = last.iter().flatten().find(|(other, _)| *other == view) {
            return *value;
        }
        let value = self.view(view, &mut RowLookup::about(row)).unwrap_or(OPEN);
        *last = [Some((view, value)), last[0]];
        value
    }

    /// Looks up each memoized function for every state in `rows`. The results in `batch` are grouped by function.
    pub(super) fn answer_each(
        &self,
        questions: &[Question],
        batch: &mut Batch,
        rows: &[u32],
        width: usize,
    ) {
        batch.answers.clear();
        batch.active.clear();
        for question in questions {
            let (root, first) = (self.roots[*question as usize], batch.answers.len());
            let (part, array) = self.array(*question).unwrap_or_default();
            let node = |row: &[u32]| array.get(row[part] as usize).copied().unwrap_or(root);
            batch.answers.extend(rows.chunks_exact(width).map(node));
            for (row, node) in (0..).zip(&batch.answers[first..]) {
                if (BRANCH..OPEN).contains(node) {
                    let lookup = first as u32 + row;
                    batch.active.push(Active {
                        lookup,
                        row,
                        key: 0,
                    });
                }
            }
        }
        self.finish(batch, rows, width);
    }

    /// Returns the state component that a decision tree's root tests, and the root's child array, if it has one.
    fn array(&self, question: Question) -> Option<(usize, &[u32])> {
        let branch = self.roots[question as usize].checked_sub(BRANCH)? as usize;
        let array = self.arrays.get(branch)?;
        match self.views[usize::from(self.tests[branch])] {
            View::Part(part) => Some((part.into(), array)),
            _ => None,
        }
    }

    #[inline(always)]
    fn child(&self, branch: u32, value: u32) -> u32 {
        match self.arrays.get(branch as usize) {
            Some(array) if value < MAX_INDEX => array.get(value as usize).copied().unwrap_or(OPEN),
            _ => {
                let key = key(branch, value);
                self.children.of(key).get(key)
            }
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let arrays = self.arrays.iter().chain(&self.classes);
        let words = arrays.map(Vec::len).sum::<usize>() + self.roots.len();
        words * size_of::<u32>() + self.tests.len() + self.children.bytes()
    }

    #[inline(always)]
    fn view(&self, number: u8, asked: &mut RowLookup<'_>) -> Result<u32, Box<Missing>> {
        Ok(match self.views[usize::from(number)] {
            View::Part(part) => asked.row[usize::from(part)],
            View::Class(part, class) => {
                self.classes[usize::from(class)][asked.row[usize::from(part)] as usize]
            }
            View::Answer(question) => self.nested(number.into(), question, asked)?,
            View::Nothing => 0,
        })
    }

    #[inline(never)]
    fn nested(
        &self,
        view: usize,
        question: Question,
        asked: &mut RowLookup<'_>,
    ) -> Result<u32, Box<Missing>> {
        if let Some(known) = asked.known.as_ref().filter(|known| known[view] != OPEN) {
            return Ok(known[view]);
        }
        let answer = self.answer(question, asked)?;
        asked.known.get_or_insert([OPEN; 64])[view] = answer;
        Ok(answer)
    }

    /// Memoizes a result for the state `row`, keyed by the values that its computation read, in the order of `reads`.
    ///
    /// Panics if a state that agreed on all earlier reads led to a different read or result, since the computation then
    /// depends on something that is not recorded.
    pub fn learn(&mut self, question: Question, row: &[u32], reads: &[u8], answer: u32) {
        assert!(
            answer & BRANCH == 0,
            "a memoized result must fit into 31 bits"
        );
        let (mut asked, mut parent) = (RowLookup::about(row), None);
        for read in reads.iter().copied() {
            if self.views[usize::from(read)] == View::Nothing {
                continue;
            }
            let new = self.tests.len() as u32;
            let node = self.settle(question, parent, BRANCH | new);
            let branch = node & !BRANCH;
            if node == BRANCH | new {
                self.tests.push(read);
                self.arrays.resize(self.tests.len().min(ARRAYS), Vec::new());
            }
            assert!(
                node & BRANCH != 0 && self.tests[branch as usize] == read,
                "a memoized computation read a different part than before, although its earlier reads were equal",
            );
            let value = self.view(read, &mut asked);
            parent = Some((branch, value.expect("a view that was read is known")));
        }
        assert!(
            self.settle(question, parent, answer) == answer,
            "a memoized computation returned two different results for equal reads",
        );
    }

    /// Returns a branch's child for a value or, without a parent, the tree's root. If that is [`OPEN`], sets it to
    /// `node` first.
    fn settle(&mut self, question: Question, parent: Option<(u32, u32)>, node: u32) -> u32 {
        let slot = match parent {
            None => &mut self.roots[question as usize],
            Some((branch, value)) => match self.arrays.get_mut(branch as usize) {
                Some(array) if value < MAX_INDEX => {
                    array.resize(array.len().max(value as usize + 1), OPEN);
                    &mut array[value as usize]
                }
                _ => {
                    let key = key(branch, value);
                    return self.children.of_mut(key).get_or_insert(key, node, FULL);
                }
            },
        };
        if *slot == OPEN {
            *slot = node;
        }
        *slot
    }
}
