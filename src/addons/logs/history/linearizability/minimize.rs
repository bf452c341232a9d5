//! Shrinks a non-linearizable history to a small counterexample.
//!
//! Every reduction weakens the history, so the remaining violation is one that the whole history has. In particular, an
//! update is left out only if the violation remains whether or not, and whenever, that update takes effect.

use std::cmp::Reverse;

use concord_search::readable::sorted_by_key;

use super::Meter;
use super::plan::Plan;
use super::program_order::{self, NODE_COST};
use super::search::{Answer, Search};
use super::ties::Ties;
use super::view::{Entry, View, without_outcome};
use crate::history::{Operation, Sequential, Violation};

/// Shrinks a non-linearizable history by checking weakened copies of it, within a budget.
pub(super) struct Reducer<'a, 'b, S> {
    spec: &'a S,
    meter: &'a mut Meter<'b>,
    /// The remaining budget for shrinking, counted in search moves plus operations checked.
    budget: usize,
    /// The maximum number of search moves for checking one weakened history.
    max_moves: usize,
    /// Whether every check of a weakened history so far reached a verdict within its budget.
    is_exact: bool,
    /// The order that a linearization must keep at equal times, if the violation depends on it.
    ties: Option<&'a Ties>,
}

impl<'a, 'b, S: Sequential> Reducer<'a, 'b, S> {
    pub(super) fn new(spec: &'a S, meter: &'a mut Meter<'b>, budget: usize) -> Self {
        Reducer {
            spec,
            meter,
            budget,
            max_moves: budget / 8,
            is_exact: true,
            ties: None,
        }
    }

    pub(super) fn keeping(mut self, ties: &'a Ties) -> Self {
        self.ties = Some(ties);
        self
    }

    fn is_spent(&mut self) -> bool {
        let is_spent = self.budget == 0 || self.meter.check().is_err();
        self.is_exact &= !is_spent;
        is_spent
    }

    fn is_refused(&mut self, view: &View<'_>) -> bool {
        if self.is_spent() {
            return false;
        }
        let (answer, moves) = match self.ties {
            Some(ties) => self.search_in_order(view, ties),
            None => self.search(view),
        };
        self.budget = self.budget.saturating_sub(moves + view.entries.len());
        self.is_exact &= answer != Answer::Undecided;
        answer == Answer::Refused
    }

    /// Returns the answer for a weakened history, and the number of moves that it took.
    fn search(&mut self, view: &View<'_>) -> (Answer, usize) {
        let before = self.meter.states;
        let answer = match Plan::new(self.spec, view).map(Search::new) {
            Ok(Some(mut search)) => search.run(self.max_moves, self.meter).ok(),
            Ok(None) => Some(Answer::Linearizable),
            Err(_) => None,
        };
        (
            answer.unwrap_or(Answer::Undecided),
            self.meter.states - before,
        )
    }

    fn search_in_order(&self, view: &View<'_>, ties: &Ties) -> (Answer, usize) {
        let budget = self.max_moves * NODE_COST;
        let mut left = budget;
        let answer = match program_order::search(self.spec, view, ties, &mut left, self.meter) {
            Ok(program_order::Answer::Linearizable) => Answer::Linearizable,
            Ok(program_order::Answer::Refused(_)) => Answer::Refused,
            Ok(program_order::Answer::Undecided) | Err(_) => Answer::Undecided,
        };
        (answer, (budget - left) / NODE_COST)
    }

    /// Looks for a violation in increasingly long suffixes that end with the suspect operation. Refuting the whole
    /// history would mean trying every linearization of all earlier operations.
    pub(super) fn localize<'v>(&mut self, view: &View<'v>, suspect: usize) -> Option<View<'v>> {
        let (spec, mut entries) = (self.spec, view.entries.iter());
        let last = entries.find(|entry| entry.operation == suspect)?;
        let prefix = view.until(last);
        let mut overwrites = prefix.overwrites_before(spec, last);
        let mut skipped = 0;
        while !self.is_spent() {
            let overwrite = overwrites.nth(skipped);
            let stretch = overwrite.map_or_else(|| prefix.clone(), |at| prefix.since(spec, &at));
            let entries = stretch.entries.iter().copied();
            let alone = entries.filter(|e| e.operation == suspect || !view.is_read(spec, e));
            for candidate in [stretch.with(alone), stretch] {
                if self.is_refused(&candidate) {
                    return Some(candidate);
                }
            }
            overwrite?;
            skipped = skipped * 3 + 2;
        }
        None
    }

    /// Shrinks the non-linearizable history `refused`, a weakened form of `whole`, to a violation. `suspect` is the
    /// operation that the search could not linearize.
    pub(super) fn minimize(
        mut self,
        whole: &View<'_>,
        refused: View<'_>,
        suspect: usize,
    ) -> Violation {
        let view = self.localize(&refused, suspect).unwrap_or(refused);
        self.is_exact = true;

        let ends = view.entries.iter().filter(|entry| entry.deadline.is_some());
        let ends = sorted_by_key(ends.copied(), |entry| Reverse(entry.completion()));
        let cuts = self.count_refused(&ends[1..], |last| view.until(last));
        let (culprit, is_earliest) = (ends[cuts], self.is_exact);
        let entries = self.causes(whole, view.until(&culprit), &culprit);
        let entries = sorted_by_key(entries, |entry| (entry.start, entry.operation));
        let shown = |entry: &Entry| match &whole.operations[entry.operation] {
            operation if operation.deadline() == entry.deadline => operation.clone(),
            operation => without_outcome(operation),
        };
        let operations: Vec<_> = entries.iter().map(shown).collect();
        let is_culprit = |entry: &Entry| entry.operation == culprit.operation;
        let culprit = entries.iter().position(is_culprit).unwrap_or_default();
        Violation {
            message: message(&operations, culprit, is_earliest),
            key: operations[culprit].key.clone(),
            operations,
            culprit,
            minimal: self.is_exact,
            pattern: None,
            chain: Vec::new(),
        }
    }

    /// Returns the operations that show why `culprit`, the last operation of a non-linearizable history, is impossible.
    fn causes(&mut self, whole: &View<'_>, mut view: View<'_>, culprit: &Entry) -> Vec<Entry> {
        let spec = self.spec;
        let goal = view.call(spec, culprit).ok().flatten();
        let contributes = |entry: &Entry| match (whole.call(spec, entry), &goal) {
            (Ok(Some(update)), Some(goal)) => spec.contributes(&update, goal),
            (update, _) => !matches!(update, Ok(None)),
        };
        let mut others = whole.entries.iter().rev().filter(|entry| {
            entry.operation != culprit.operation && Some(entry.start) <= culprit.deadline
        });
        let has_source = others.any(|entry| contributes(entry) && !whole.is_read(spec, entry));
        if !has_source && self.is_refused(&view.with([*culprit].into_iter())) {
            return vec![*culprit];
        }

        let mut starts: Vec<_> = view.overwrites_before(spec, culprit).collect();
        starts.reverse();
        let cuts = self.count_refused(&starts, |overwrite| view.since(spec, overwrite));
        if let Some(overwrite) = starts[..cuts].last() {
            view = view.since(spec, overwrite);
        }
        self.relax(&mut view, culprit, |entry| whole.is_read(spec, entry));
        self.relax(&mut view, culprit, |entry| !contributes(entry));
        let mut entries = self.relevant(&view, culprit);
        // The last overwrite proves the violation alone, but readers look for the origin of a stale value.
        if let Some(base) = &view.base {
            let origin = whole.overwrites_before(spec, base).find(contributes);
            let period = origin.map_or(0, |origin| origin.start)..base.start;
            entries.extend(whole.entries.iter().filter(|entry| {
                entry.deadline.is_some_and(|end| period.contains(&end))
                    && whole.effect(spec, entry).is_total()
                    && contributes(entry)
            }));
        }
        entries
    }

    /// Returns, by binary search, how many of these increasingly deep cuts leave the history non-linearizable.
    fn count_refused<'v>(&mut self, cuts: &[Entry], cut: impl Fn(&Entry) -> View<'v>) -> usize {
        let (mut low, mut high) = (0, cuts.len());
        // The view is usually tight already, so the shallowest cut is tried first.
        let mut next = 0;
        while low < high {
            match self.is_refused(&cut(&cuts[next])) {
                true => low = next + 1,
                false => high = next,
            }
            next = low.midpoint(high);
        }
        low
    }

    /// Treats the outcomes of as many selected operations as possible as unknown, while the history stays
    /// non-linearizable. Uses bisection.
    fn relax(&mut self, view: &mut View<'_>, culprit: &Entry, select: impl Fn(&Entry) -> bool) {
        let is_candidate = |entry: &Entry| {
            let mut fixed = view.base.iter().chain([culprit]);
            entry.deadline.is_some()
                && fixed.all(|it| it.operation != entry.operation)
                && select(entry)
        };
        let indices = 0..view.entries.len();
        let candidates: Vec<_> = indices
            .filter(|&i| is_candidate(&view.entries[i]))
            .collect();
        let mut chunks = vec![&candidates[..]];
        while let Some(chunk) = chunks.pop() {
            if chunk.is_empty() || self.is_spent() {
                return;
            }
            let mut weaker = view.clone();
            for &index in chunk {
                weaker.entries[index].deadline = None;
            }
            if self.is_refused(&weaker) {
                *view = weaker;
            } else if chunk.len() > 1 {
                let (earlier, later) = chunk.split_at(chunk.len() / 2);
                chunks.extend([later, earlier]);
            }
        }
    }

    /// Returns the operations to show: the successful ones, and those with unknown outcomes that may explain their
    /// results, directly or indirectly.
    fn relevant(&mut self, view: &View<'_>, culprit: &Entry) -> Vec<Entry> {
        let (mut kept, mut others) = (Vec::new(), Vec::new());
        for entry in &view.entries {
            let restored = view.restored(self.spec, entry, culprit);
            match view.call(self.spec, &restored) {
                Ok(Some(call)) if entry.deadline.is_some() => kept.push((restored, call)),
                Ok(Some(call)) if !view.is_read(self.spec, &restored) => {
                    others.push((restored, call))
                }
                _ => {}
            }
        }
        let mut next = 0;
        while let Some((entry, goal)) = kept.get(next) {
            next += 1;
            if self.spec.effect(goal).is_total() {
                continue;
            }
            let is_spent = self.is_spent();
            let found = others.extract_if(.., |(other, update)| {
                let is_in_time = entry.deadline.is_none_or(|end| other.start <= end);
                is_spent || is_in_time && self.spec.contributes(update, goal)
            });
            let found: Vec<_> = found.collect();
            kept.extend(found);
        }
        kept.into_iter().map(|(entry, _)| entry).collect()
    }
}

fn message(operations: &[Operation], culprit: usize, is_earliest: bool) -> String {
    let operation = &operations[culprit];
    let why = match operations.len() - 1 {
        _ if !is_earliest => "the error lies in it or in an earlier operation".to_owned(),
        0 => "neither the initial state nor any update explains it".to_owned(),
        1 => format!("it contradicts {}", operations[1 - culprit]),
        others => {
            format!("no order of the {others} other operations that respects real time explains it")
        }
    };
    format!(
        "{operation} of process {} is not linearizable: {why}",
        operation.process
    )
}
