//! Results that are looked up by what was read to compute them.
//!
//! A state is a row of numbers, one for each part. A *question* about states has an answer that depends
//! on a few parts, and which parts these are may depend on the values of others. So the answers to a
//! question form a tree: at each branch one part is looked at, the one that was read next when the
//! answer was computed. Who asks again follows the branches that his state has, and computes nothing.

use crate::search::defects::{Defect, has};
use crate::search::numbers::{NONE, Numbers};

/// A question: the root of its tree.
pub(crate) type Question = u32;

/// What can be read of a state: a part, or something that follows from parts and has fewer values.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum View {
    /// The part with this index.
    Part(u8),
    /// What follows from one part: the class of its value in the [`Tables::classes`] of this index.
    Class(u8, u8),
    /// The answer to a question.
    Answer(Question),
    /// Always the same.
    Nothing,
}

/// Answers, and what steps do.
#[derive(Default)]
pub(crate) struct Tables {
    /// What readers call by number.
    pub(crate) views: Vec<View>,
    /// Of each value of a part, what follows from it.
    pub(crate) classes: Vec<Vec<u32>>,
    nodes: Vec<u32>,
    /// The node behind each branch, by node and value.
    branches: Numbers,
}

/// A node that looks at a view, whose number stands in the other bits; else the node is an answer.
const BRANCH: u32 = 1 << 31;
/// A node to which nobody came before.
const OPEN: u32 = u32::MAX;

/// A state while questions about it are answered.
pub(crate) struct Asked<'a> {
    pub(crate) row: &'a [u32],
    /// Answers that are looked at like parts, by view: found at most once.
    known: [u32; KNOWN],
}

const KNOWN: usize = 64;
const UNKNOWN: u32 = u32::MAX;

/// An answer that is missing, to be learnt.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Missing {
    pub(crate) question: Question,
    /// The state that it was asked about.
    pub(crate) row: Vec<u32>,
}

/// Of a hundred slots for branches so many are taken at most: they are looked up often, and few.
const FULL: usize = 50;

/// The key of a branch. No two have the same: the factor is odd, and what is shifted can be shifted back.
fn branch(node: u32, value: u32) -> u64 {
    let key = u64::from(node) << 32 | u64::from(value);
    let key = (key ^ key >> 29).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    key ^ key >> 32
}

impl<'a> Asked<'a> {
    pub(crate) fn about(row: &'a [u32]) -> Self {
        Asked {
            row,
            known: [UNKNOWN; KNOWN],
        }
    }

    #[cold]
    fn missing(&self, question: Question) -> Missing {
        let row = self.row.to_vec();
        Missing { question, row }
    }
}

impl Tables {
    /// A new question. Questions are never many: answers are.
    pub(crate) fn question(&mut self) -> Question {
        self.nodes.push(OPEN);
        (self.nodes.len() - 1) as u32
    }

    /// The answer to a question about a state.
    pub(crate) fn answer(&self, question: Question, asked: &mut Asked<'_>) -> Result<u32, Missing> {
        let mut at = question;
        loop {
            let node = self.nodes[at as usize];
            if node & BRANCH == 0 {
                return Ok(node);
            }
            if node == OPEN {
                return Err(asked.missing(question));
            }
            let value = self.view((node & !BRANCH) as u8, asked)?;
            let next = self.branches.get(branch(at, value));
            if next == NONE && has(Defect::StaleAnswer) {
                let stale = self.branches.get(branch(at, 0));
                if stale != NONE && self.nodes[stale as usize] & BRANCH == 0 {
                    return Ok(self.nodes[stale as usize]);
                }
            }
            at = next;
            if at == NONE {
                return Err(asked.missing(question));
            }
        }
    }

    fn view(&self, number: u8, asked: &mut Asked<'_>) -> Result<u32, Missing> {
        Ok(match self.views[usize::from(number)] {
            View::Part(part) => asked.row[usize::from(part)],
            View::Class(part, class) => {
                self.classes[usize::from(class)][asked.row[usize::from(part)] as usize]
            }
            View::Answer(question) => {
                let known = asked.known[usize::from(number)];
                if known != UNKNOWN {
                    return Ok(known);
                }
                let answer = self.answer(question, asked)?;
                asked.known[usize::from(number)] = answer;
                answer
            }
            View::Nothing => 0,
        })
    }

    /// Notes an answer that was missing, and the numbers of the views that were read to compute it, in
    /// their order. Panics if something else was read than for a state that agreed so far: then what
    /// was computed depends on something that is not noted.
    pub(crate) fn learn(&mut self, question: Question, row: &[u32], reads: &[u8], answer: u32) {
        assert!(answer & BRANCH == 0, "answers are numbers of 31 bits");
        let mut asked = Asked::about(row);
        let mut at = question;
        // Where the bounds leave a view one value, nobody need look.
        for read in reads.iter().copied() {
            if self.views[usize::from(read)] == View::Nothing {
                continue;
            }
            let node = &mut self.nodes[at as usize];
            let looks = BRANCH | u32::from(read);
            assert!(
                *node == OPEN || *node == looks,
                "a question was answered by other reads than before, though all that it had read is the same",
            );
            *node = looks;
            let value = self.view(read, &mut asked);
            let value = value.expect("who computed with it has learnt it");
            let next = self.nodes.len() as u32;
            at = self.branches.get_or_insert(branch(at, value), next, FULL);
            if at == next {
                self.nodes.push(OPEN);
            }
        }
        let node = &mut self.nodes[at as usize];
        assert!(
            *node == OPEN || *node == answer,
            "a question has two answers, though all that was read is the same",
        );
        *node = answer;
    }
}
