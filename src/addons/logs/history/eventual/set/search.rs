//! Searches for views that explain all reads of one element of a set.
//!
//! Each view starts with only the updates that the rules require. While a result is unexplained, the search adds one
//! update that can explain it to one view, and backtracks if there is none. Any solution that extends the current views
//! has one of these updates, so the search is complete.

use std::collections::BTreeMap;

use concord_search::readable::sorted_by_key;

use super::{Action, Step};
use crate::history::Eventual;
use crate::history::eventual::budget::{Budget, Cutoff};

/// The number of words of two views that are compared or merged in one unit of work.
const WORDS_PER_WORK: usize = 32;

/// A set of updates. Bit 0 stands for the add that made the element initially present.
#[derive(Clone)]
struct Bits(Vec<u64>);

impl Bits {
    fn contains(&self, bit: usize) -> bool {
        self.0[bit / 64] >> (bit % 64) & 1 == 1
    }

    fn insert(&mut self, bit: usize) {
        self.0[bit / 64] |= 1 << (bit % 64);
    }

    fn extend(&mut self, other: &Bits) {
        for (word, other) in self.0.iter_mut().zip(&other.0) {
            *word |= other;
        }
    }

    fn intersects(&self, other: &Bits) -> bool {
        self.0.iter().zip(&other.0).any(|(a, b)| a & b != 0)
    }

    /// Returns whether this set has a member of `kind` that `other` lacks.
    fn exceeds(&self, other: &Bits, kind: &Bits) -> bool {
        let mut words = self.0.iter().zip(&other.0).zip(&kind.0);
        words.any(|((word, other), kind)| word & !other & kind != 0)
    }
}

#[derive(Clone)]
struct View {
    seen: Bits,
    /// The updates that the removes in `seen` had seen. The adds among them are cancelled.
    cancelled: Bits,
}

impl View {
    fn extend(&mut self, other: &View) {
        self.seen.extend(&other.seen);
        self.cancelled.extend(&other.cancelled);
    }
}

/// An operation on the element.
struct Node<'a> {
    item: usize,
    step: &'a Step<'a>,
    /// Whether a read found the element, or `None` for an update.
    is_present: Option<bool>,
    /// The bit of an update.
    bit: usize,
    is_successful: bool,
    /// The nodes whose views this one includes because of the session guarantees.
    parents: [Option<usize>; 2],
    /// The updates that the search has added to the view of a read.
    extras: Vec<usize>,
}

/// A remove that cancels the adds in the view of a read, which is computed after its own.
struct DeferredRemove {
    /// The bit of the remove.
    bit: usize,
    /// The index of the read in [`Search::nodes`].
    read: usize,
}

/// A way to explain a result: `read` sees one more add, or one more remove, which is not in `excluded`.
struct Repair {
    read: usize,
    needs_add: bool,
    excluded: Bits,
}

struct Search<'a> {
    /// The updates by invocation, and the reads by completion.
    nodes: Vec<Node<'a>>,
    /// The indices in `nodes` of the updates, and of the reads.
    updates: Vec<usize>,
    reads: Vec<usize>,
    adds: Bits,
    removes: Bits,
    initial: View,
    /// Whether read-your-writes holds. Otherwise an update sees only the initial add, and its view has one word.
    has_own_updates: bool,
    /// The removes that precede the previous read of their session in `nodes`.
    deferred: Vec<DeferredRemove>,
    /// The views of a prefix of `nodes`. With read-your-writes, an update's view includes the update.
    views: Vec<View>,
}

/// The history of one element, as a [search](crate::history::eventual::budget::Search) problem.
pub(super) struct Problem<'a> {
    /// The operations, each with whether it found the element if it is a read.
    pub(super) items: Vec<(&'a Step<'a>, Option<bool>)>,
    pub(super) is_initial: bool,
    pub(super) options: Eventual,
}

impl<'a> Problem<'a> {
    pub(super) fn search(
        &self,
        kept: &[bool],
        budget: &mut Budget<'_>,
    ) -> Result<Option<usize>, Cutoff> {
        budget.spend(kept.len())?;
        self.prepare(kept).run(budget)
    }

    fn prepare(&self, kept: &[bool]) -> Search<'a> {
        let items = &self.items[..kept.len()];
        let count = items.iter().filter(|(step, _)| !step.is_read).count();
        let empty = Bits(vec![0; count / 64 + 1]);
        let mut search = Search {
            nodes: Vec::new(),
            updates: Vec::new(),
            reads: Vec::new(),
            has_own_updates: self.options.read_your_writes,
            adds: empty.clone(),
            removes: empty.clone(),
            initial: View {
                seen: empty.clone(),
                cancelled: empty,
            },
            deferred: Vec::new(),
            views: Vec::new(),
        };
        if self.is_initial {
            search.adds.insert(0);
            search.initial.seen.insert(0);
        }
        for (item, &(step, is_present)) in items.iter().enumerate() {
            if step.is_read && !kept[item] {
                continue;
            }
            let index = search.nodes.len();
            let bit = search.updates.len() + 1;
            match step.action {
                Action::Add(_) => search.adds.insert(bit),
                Action::Remove(_) => search.removes.insert(bit),
                Action::Contains(..) | Action::Read(_) => search.reads.push(index),
            }
            search.updates.extend((!step.is_read).then_some(index));
            search.nodes.push(Node {
                item,
                step,
                is_present,
                bit,
                is_successful: kept[item],
                parents: [None; 2],
                extras: Vec::new(),
            });
        }
        search.link_sessions(self.options);
        search
    }
}

impl Search<'_> {
    fn link_sessions(&mut self, options: Eventual) {
        let mut order = Vec::new();
        for (index, node) in self.nodes.iter().enumerate() {
            if let Some(session) = node.step.session.filter(|_| node.is_successful) {
                order.push((node.step.rank, session, index));
            }
        }
        // The last update and the last read of each session.
        let mut sessions = BTreeMap::<usize, [Option<usize>; 2]>::new();
        for (_, session, index) in sorted_by_key(order, |(rank, ..)| *rank) {
            let node = &mut self.nodes[index];
            let last = sessions.entry(session).or_default();
            let update = last[0].filter(|_| options.read_your_writes);
            let read = last[1].filter(|_| options.monotonic_reads);
            node.parents = [update, read.filter(|read| *read < index)];
            if let Some(read) = read.filter(|read| *read > index)
                && options.read_your_writes
                && node.step.cancels()
            {
                let bit = node.bit;
                self.deferred.push(DeferredRemove { bit, read });
            }
            last[usize::from(node.step.is_read)] = Some(index);
        }
    }

    fn run(mut self, budget: &mut Budget<'_>) -> Result<Option<usize>, Cutoff> {
        // The reads that were given an extra update, each with the rank of that update among the candidates.
        let mut decisions = Vec::new();
        let mut rank = 0;
        let mut furthest = 0;
        while let Some(node) = self.nodes.get(self.views.len()) {
            let index = self.views.len();
            furthest = furthest.max(node.item);
            let view = self.view(node, budget)?;
            self.views.push(view);
            let Some(is_present) = node.is_present else {
                continue;
            };
            let earlier = &self.reads[..self.reads.partition_point(|read| *read < index)];
            budget.spend(earlier.len() * (4 + self.adds.0.len()) / WORDS_PER_WORK)?;
            budget.spend(self.deferred.len() * self.adds.0.len() / WORDS_PER_WORK)?;
            let repairs = self.repairs(index, is_present, earlier);
            if repairs.is_empty() {
                continue;
            }
            budget.spend(self.updates.len() / 8)?;
            let read = if let Some((read, update)) = self.candidate(&repairs, rank) {
                self.nodes[read].extras.push(update);
                decisions.push((read, rank));
                rank = 0;
                read
            } else if let Some((read, tried)) = decisions.pop() {
                budget.backtrack()?;
                self.nodes[read].extras.pop();
                // The views are recomputed up to the result that the decision repaired.
                rank = tried + 1;
                read
            } else {
                return Ok(Some(furthest));
            };
            self.views.truncate(read);
        }
        Ok(None)
    }

    /// Returns the smallest view of the next node.
    fn view(&self, node: &Node<'_>, budget: &mut Budget<'_>) -> Result<View, Cutoff> {
        if node.is_present.is_none() && !self.has_own_updates {
            budget.spend(4)?;
            return Ok(View {
                seen: Bits(vec![self.initial.seen.0[0]]),
                cancelled: Bits(Vec::new()),
            });
        }
        // This also bounds the memory, at 4 bytes for each unit of work.
        budget.spend(4 * self.adds.0.len() + node.extras.len())?;
        let mut view = self.initial.clone();
        for parent in node.parents.into_iter().flatten() {
            view.extend(&self.views[parent]);
        }
        for update in &node.extras {
            self.include(&mut view, *update);
        }
        if node.step.is_fresh {
            for (index, other) in self.nodes[..self.views.len()].iter().enumerate() {
                budget.spend(1 + self.views[index].seen.0.len() / WORDS_PER_WORK)?;
                match other.is_present {
                    _ if !other.is_successful => {}
                    _ if !other.step.operation.precedes(node.step.operation) => {}
                    Some(_) => view.extend(&self.views[index]),
                    None => self.include(&mut view, index),
                }
            }
        }
        if node.is_present.is_none() {
            view.seen.insert(node.bit);
            if node.is_successful && node.step.cancels() {
                view.cancelled.extend(&view.seen);
            }
        }
        Ok(view)
    }

    fn include(&self, view: &mut View, update: usize) {
        let node = &self.nodes[update];
        view.seen.insert(node.bit);
        if node.is_successful && node.step.cancels() {
            view.cancelled.extend(&self.views[update].seen);
        }
    }

    /// Returns the updates that the removes in the view of a read had seen, as far as the views so far show.
    fn cancelled(&self, read: usize) -> Bits {
        let view = &self.views[read];
        let mut cancelled = view.cancelled.clone();
        for remove in &self.deferred {
            if let Some(earlier) = self.views.get(remove.read)
                && view.seen.contains(remove.bit)
            {
                cancelled.extend(&earlier.seen);
            }
        }
        cancelled
    }

    /// Returns the alternative repairs for the first rule that a read's view breaks, or none if it explains the result.
    fn repairs(&self, read: usize, is_present: bool, earlier: &[usize]) -> Vec<Repair> {
        let seen = &self.views[read].seen;
        let repair = |read, needs_add, excluded: &Bits| Repair {
            read,
            needs_add,
            excluded: excluded.clone(),
        };
        // The view of this read may complete that of a remove, which the reads of the same instant can see.
        let end = |read: usize| self.nodes[read].step.operation.end();
        let completes_remove = self.deferred.iter().any(|remove| remove.read == read);
        let simultaneous = earlier.iter().copied().rev();
        let affected =
            simultaneous.take_while(|other| completes_remove && end(*other) == end(read));
        for other in affected.chain([read]) {
            if self.nodes[other].is_present == Some(true) {
                let cancelled = self.cancelled(other);
                if !self.views[other].seen.exceeds(&cancelled, &self.adds) {
                    return vec![repair(other, true, &cancelled)];
                }
            }
        }
        if !is_present && seen.intersects(&self.adds) && !seen.intersects(&self.removes) {
            return vec![repair(read, false, seen)];
        }
        for &other in earlier.iter().rev() {
            let view = &self.views[other];
            let (with, without) = match (is_present, self.nodes[other].is_present) {
                (true, Some(false)) => (seen, &view.seen),
                (false, Some(true)) => (&view.seen, seen),
                _ => continue,
            };
            if !with.exceeds(without, &self.adds) && !without.exceeds(with, &self.removes) {
                return vec![
                    repair(read, is_present, &view.seen),
                    repair(other, !is_present, seen),
                ];
            }
        }
        Vec::new()
    }

    /// Returns the read and the update of the candidate with this `rank`. Successful updates go first, because final
    /// reads see them anyway, and old ones go before new ones, which later reads may need.
    fn candidate(&self, repairs: &[Repair], rank: usize) -> Option<(usize, usize)> {
        let groups = repairs
            .iter()
            .flat_map(|repair| [(repair, true), (repair, false)]);
        let mut candidates = groups.flat_map(|(repair, is_successful)| {
            let invoked = self.updates.iter().take_while(|at| **at < repair.read);
            let useful = invoked.filter(move |at| {
                let update = &self.nodes[**at];
                update.is_successful == is_successful
                    && !(is_successful && update.step.follows(self.nodes[repair.read].step))
                    && self.adds.contains(update.bit) == repair.needs_add
                    && !repair.excluded.contains(update.bit)
            });
            useful.map(|update| (repair.read, *update))
        });
        candidates.nth(rank)
    }
}
