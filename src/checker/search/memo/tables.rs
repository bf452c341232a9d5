//! Memoized results, keyed by the parts that were read to compute them.
//!
//! A *question* about a state has an answer that depends on a few parts, and which parts these are may depend on the
//! values of others. The answers therefore form a decision tree. Each branch tests the part that was read next when the
//! answer was computed.

use crate::search::defects::{Defect, has};
use crate::search::numbers::{NONE, Numbers};

/// The index of a decision tree.
pub(crate) type Question = u32;

/// Something that can be read of a state: a part, or a function of parts that has fewer values.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum View {
    /// The part with this index.
    Part(u8),
    /// A function of one part, tabulated in the [`Tables::classes`] of the second index.
    Class(u8, u8),
    /// The answer to a question. Only the first 64 views can be of this kind.
    Answer(Question),
    /// A constant.
    Nothing,
}

/// The decision trees of all questions.
///
/// A node is one word: an answer, [`OPEN`], or [`BRANCH`] with the number of a branch.
#[derive(Default)]
pub(crate) struct Tables {
    /// The views, by the numbers that [`Tables::learn`] is given.
    pub(crate) views: Vec<View>,
    pub(crate) classes: Vec<Vec<u32>>,
    roots: Vec<u32>,
    /// The number of the view that each branch tests.
    tests: Vec<u8>,
    /// The children of the first branches, by value.
    arrays: Vec<Vec<u32>>,
    /// The children of all other branches, by branch and value.
    children: Numbers,
}

const BRANCH: u32 = 1 << 31;
/// A node whose answer is not known.
const OPEN: u32 = NONE;

/// The first branches are the roots of the questions that every state is asked, so they are worth an array each.
const ARRAYS: usize = 64;
/// Greater values are no indices of an array.
const MAX_INDEX: u32 = 1 << 24;

/// A state while questions about it are answered.
pub(crate) struct Asked<'a> {
    pub(crate) row: &'a [u32],
    /// The values of [`View::Answer`] views, each looked up at most once.
    known: Option<[u32; 64]>,
}

/// A question whose answer is not known for a state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Missing {
    pub(crate) question: Question,
    pub(crate) row: Vec<u32>,
}

/// The maximum load of [`Tables::children`], in percent.
const FULL: usize = 60;

/// Returns the key of a child. The function is injective: the factor is odd, and both shifts can be undone.
#[inline]
fn key(branch: u32, value: u32) -> u64 {
    let key = u64::from(branch) << 32 | u64::from(value);
    let key = (key ^ key >> 29).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    key ^ key >> 32
}

impl<'a> Asked<'a> {
    #[inline]
    pub(crate) fn about(row: &'a [u32]) -> Self {
        Asked { row, known: None }
    }

    #[cold]
    fn missing(&self, question: Question) -> Box<Missing> {
        let row = self.row.to_vec();
        Box::new(Missing { question, row })
    }
}

impl Tables {
    /// Adds a question.
    pub(crate) fn question(&mut self) -> Question {
        self.roots.push(OPEN);
        (self.roots.len() - 1) as u32
    }

    /// Looks up the answer to a question about a state.
    #[inline(always)]
    pub(crate) fn answer(
        &self,
        question: Question,
        asked: &mut Asked<'_>,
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

    #[inline(always)]
    fn child(&self, branch: u32, value: u32) -> u32 {
        match self.arrays.get(branch as usize) {
            Some(array) if value < MAX_INDEX => array.get(value as usize).copied().unwrap_or(OPEN),
            _ => self.children.get(key(branch, value)),
        }
    }

    #[inline(always)]
    fn view(&self, number: u8, asked: &mut Asked<'_>) -> Result<u32, Box<Missing>> {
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
        asked: &mut Asked<'_>,
    ) -> Result<u32, Box<Missing>> {
        if let Some(known) = asked.known.as_ref().filter(|known| known[view] != OPEN) {
            return Ok(known[view]);
        }
        let answer = self.answer(question, asked)?;
        asked.known.get_or_insert([OPEN; 64])[view] = answer;
        Ok(answer)
    }

    /// Records a missing answer, with the numbers of the views that were read to compute it, in order.
    ///
    /// Panics if a state that agreed in all earlier reads led to another read or answer, since the computation then
    /// depends on something that is not recorded.
    pub(crate) fn learn(&mut self, question: Question, row: &[u32], reads: &[u8], answer: u32) {
        assert!(answer & BRANCH == 0, "answers are numbers of 31 bits");
        let (mut asked, mut parent) = (Asked::about(row), None);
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
                "a question was answered by other reads than before, though all that it had read is the same",
            );
            let value = self.view(read, &mut asked);
            parent = Some((branch, value.expect("a view that was read is known")));
        }
        assert!(
            self.settle(question, parent, answer) == answer,
            "a question has two answers, though all that was read is the same",
        );
    }

    /// Returns the child of a branch for a value, or else the root. An open node becomes `node`.
    fn settle(&mut self, question: Question, parent: Option<(u32, u32)>, node: u32) -> u32 {
        let slot = match parent {
            None => &mut self.roots[question as usize],
            Some((branch, value)) => match self.arrays.get_mut(branch as usize) {
                Some(array) if value < MAX_INDEX => {
                    array.resize(array.len().max(value as usize + 1), OPEN);
                    &mut array[value as usize]
                }
                _ => return self.children.get_or_insert(key(branch, value), node, FULL),
            },
        };
        if *slot == OPEN {
            *slot = node;
        }
        *slot
    }
}
