//! Searches for views that explain all reads of a counter.
//!
//! Updates with equal amounts are interchangeable, so a view is a count for each amount. A view only obliges later reads
//! to see more. The search therefore takes successful updates before unknown ones, and never adds both an amount and
//! its negation. If all amounts have one magnitude, that leaves one candidate for each read, and the time is linear.
//!
//! Sessions are almost independent, so a dead end jumps back to the last read that caused it: conflict-directed
//! backjumping (Prosser, "Hybrid Algorithms for the Constraint Satisfaction Problem", 1993).

use std::collections::{BTreeMap, BTreeSet};

use super::equation::{Equation, Term};
use super::{Action, Step};
use crate::history::Eventual;
use crate::history::eventual::budget::{Budget, Cutoff};

/// The work of computing the bounds on one count of a view.
const WORK_PER_COUNT: usize = 4;

/// A count that grows over time, as its totals at ascending positions.
#[derive(Default)]
struct Tally(Vec<(u64, i128)>);

impl Tally {
    fn add(&mut self, position: u64, count: i128) {
        let total = self.0.last().map_or(0, |(_, total)| *total);
        self.0.push((position, total + count));
    }

    fn total(&self, is_included: impl Fn(u64) -> bool) -> i128 {
        let end = self.0.partition_point(|(at, _)| is_included(*at));
        self.0[..end].last().map_or(0, |(_, total)| *total)
    }
}

/// The successful updates of one session and amount.
#[derive(Default)]
struct OwnUpdates {
    by_rank: Tally,
    by_invocation: Tally,
}

/// The updates with one amount.
#[derive(Default)]
struct Class {
    invoked: Tally,
    /// The successful updates, by invocation.
    successful: Tally,
    /// The successful updates, by completion.
    completed: Tally,
    /// The successful updates of each session.
    own: BTreeMap<usize, OwnUpdates>,
    /// The reads whose views have more unknown updates of this class than any before, each with that number.
    observers: Vec<(usize, i128)>,
}

struct Read {
    step: usize,
    start: u64,
    end: u64,
    /// The sum of the updates in the read's view.
    sum: i128,
    session: Option<usize>,
    /// The read's place in its session.
    rank: u64,
    is_fresh: bool,
    /// The previous read of the session, if reads are monotonic.
    previous: Option<usize>,
}

/// The view that is chosen for a read, and what is known about the alternatives.
#[derive(Default)]
struct Choice {
    /// The number of updates of each class.
    view: Vec<i128>,
    /// The position in the enumeration of the read's views.
    ranks: Vec<i128>,
    /// The counts in earlier views that contributed to the failure of a view of this read, as a read and a class.
    conflicts: BTreeSet<(usize, usize)>,
    /// The views that fail while those counts stay. So does any larger view.
    nogoods: Vec<Vec<i128>>,
}

/// The bounds on the count of one class in a view.
struct Bounds {
    min: i128,
    max: i128,
    successful: i128,
    /// The maximum that needs no unknown update beyond those that are already observed.
    preferred: i128,
}

struct Search {
    /// The absolute amounts, in descending order. Magnitude `k` has the classes `2 * k` and, if negated, `2 * k + 1`.
    magnitudes: Vec<i128>,
    classes: Vec<Class>,
    /// The reads, in the order of completion.
    reads: Vec<Read>,
    choices: Vec<Choice>,
    /// For each read, the views that fail whatever the earlier reads saw.
    nogoods: Vec<Vec<Vec<i128>>>,
    read_your_writes: bool,
}

/// The history of one counter, as a [search](crate::history::eventual::budget::Search) problem.
pub(super) struct Problem<'a> {
    pub(super) steps: &'a [Step<'a>],
    pub(super) initial: i128,
    pub(super) options: Eventual,
    /// Whether a view may have a part of an update. This relaxation has only the magnitude 1.
    pub(super) splits_updates: bool,
}

impl Problem<'_> {
    pub(super) fn search(
        &self,
        kept: &[bool],
        budget: &mut Budget<'_>,
    ) -> Result<Option<usize>, Cutoff> {
        budget.spend(kept.len())?;
        self.prepare(kept).run(budget)
    }

    /// Returns an amount as a magnitude and a number of updates.
    fn split(&self, amount: i128) -> (i128, i128) {
        if self.splits_updates || amount == 0 {
            (1, amount.abs())
        } else {
            (amount.abs(), 1)
        }
    }

    fn prepare(&self, kept: &[bool]) -> Search {
        let steps = &self.steps[..kept.len()];
        let mut magnitudes = BTreeSet::from([1]);
        for step in steps {
            if let Action::Add(amount) = step.action {
                magnitudes.insert(self.split(amount).0);
            }
        }
        let magnitudes = Vec::from_iter(magnitudes.into_iter().rev());
        let mut classes = Vec::from_iter((0..2 * magnitudes.len()).map(|_| Class::default()));
        let mut reads = Vec::new();
        let mut completions = Vec::new();
        let mut last_reads = BTreeMap::new();
        for (index, step) in steps.iter().enumerate() {
            let start = step.operation.invoked.position;
            let end = step.operation.end();
            match step.action {
                Action::Add(amount) => {
                    let (magnitude, count) = self.split(amount);
                    let rank = magnitudes.partition_point(|other| *other > magnitude);
                    let id = 2 * rank + usize::from(amount < 0);
                    let class = &mut classes[id];
                    class.invoked.add(start, count);
                    if kept[index] {
                        class.successful.add(start, count);
                        completions.push((end, id, count));
                        if let Some(id) = step.session {
                            let own = class.own.entry(id).or_default();
                            own.by_rank.add(step.rank as u64, count);
                            own.by_invocation.add(start, count);
                        }
                    }
                }
                Action::Read(value) if kept[index] => {
                    let monotonic = step.session.filter(|_| self.options.monotonic_reads);
                    reads.push(Read {
                        step: index,
                        start,
                        end,
                        sum: value - self.initial,
                        session: step.session,
                        rank: step.rank as u64,
                        is_fresh: step.is_fresh,
                        previous: monotonic.and_then(|id| last_reads.insert(id, reads.len())),
                    });
                }
                Action::Read(_) => {}
            }
        }
        completions.sort_unstable();
        for (end, id, count) in completions {
            classes[id].completed.add(end, count);
        }
        Search {
            magnitudes,
            classes,
            nogoods: vec![Vec::new(); reads.len()],
            reads,
            choices: Vec::new(),
            read_your_writes: self.options.read_your_writes,
        }
    }
}

impl Search {
    fn run(mut self, budget: &mut Budget<'_>) -> Result<Option<usize>, Cutoff> {
        let mut choice = Choice::default();
        let mut furthest = 0;
        while self.choices.len() < self.reads.len() {
            furthest = furthest.max(self.choices.len());
            if self.choose(&mut choice, budget)? {
                self.choices.push(std::mem::take(&mut choice));
                continue;
            }
            budget.backtrack()?;
            let mut conflicts = choice.conflicts;
            let Some(&(cause, _)) = conflicts.last() else {
                return Ok(Some(self.reads[furthest].step));
            };
            self.choices.truncate(cause + 1);
            choice = self.choices.swap_remove(cause);
            let mut nogood = vec![0; self.classes.len()];
            for (_, id) in conflicts.split_off(&(cause, 0)) {
                nogood[id] = choice.view[id];
            }
            if conflicts.is_empty() {
                self.nogoods[cause].push(nogood);
            } else {
                choice.nogoods.push(nogood);
            }
            budget.spend(choice.conflicts.len())?;
            conflicts.extend(choice.conflicts);
            choice.conflicts = conflicts;
            for Class { observers, .. } in &mut self.classes {
                observers.truncate(observers.partition_point(|(read, _)| *read < cause));
            }
        }
        Ok(None)
    }

    /// Advances `choice` to the next view of the first read that has none. Returns whether there is one.
    fn choose(&mut self, choice: &mut Choice, budget: &mut Budget<'_>) -> Result<bool, Cutoff> {
        budget.spend(WORK_PER_COUNT * self.classes.len())?;
        let index = self.choices.len();
        let read = &self.reads[index];
        let mut causes = Vec::new();
        let bounds = (0..self.classes.len()).map(|id| self.bounds(read, id, &mut causes));
        let bounds = Vec::from_iter(bounds);
        let equation = self.equation(read, &bounds);
        choice.ranks.resize(self.magnitudes.len(), 0);
        while let Some(additions) = equation.next_solution(&mut choice.ranks, budget)? {
            let additions = additions.iter().flat_map(|net| [*net, -net]);
            let counts = bounds.iter().zip(additions);
            choice.view = Vec::from_iter(counts.map(|(bounds, more)| bounds.min + more.max(0)));
            budget.spend(self.nogoods[index].len() + choice.nogoods.len())?;
            let mut nogoods = self.nogoods[index].iter().chain(&choice.nogoods);
            let is_within =
                |nogood: &Vec<i128>| nogood.iter().zip(&choice.view).all(|(a, b)| a <= b);
            if nogoods.any(is_within) {
                continue;
            }
            for (id, Class { observers, .. }) in self.classes.iter_mut().enumerate() {
                let unknown = choice.view[id] - bounds[id].successful;
                if unknown > observers.last().map_or(0, |(_, count)| *count) {
                    observers.push((index, unknown));
                }
            }
            return Ok(true);
        }
        choice.conflicts.extend(causes);
        Ok(false)
    }

    /// Returns how many updates of class `id` a read may see. If an earlier view sets the minimum, adds that count to
    /// `causes`.
    fn bounds(&self, read: &Read, id: usize, causes: &mut Vec<(usize, usize)>) -> Bounds {
        let class = &self.classes[id];
        let session = read.session.and_then(|session| class.own.get(&session));
        let earlier = |read: &Read| session.map_or(0, |own| own.by_rank.total(|at| at < read.rank));
        let own = |read: &Read| earlier(read) * i128::from(self.read_your_writes);
        // The session may invoke further updates at the instant at which this read completes.
        let invoked = session.map_or(0, |own| own.by_invocation.total(|at| at <= read.end));
        let later = invoked - earlier(read);
        let mut min = own(read);
        let mut cause = None;
        if read.is_fresh {
            min = class.completed.total(|at| at < read.start);
            let precedes = |(other, _): &(usize, i128)| self.reads[*other].end < read.start;
            let earlier = &class.observers[..class.observers.partition_point(precedes)];
            if let Some((observer, unknown)) = earlier.last() {
                min += unknown;
                cause = Some(*observer);
            }
        }
        if let Some(previous) = read.previous {
            let inherited =
                self.choices[previous].view[id] + own(read) - own(&self.reads[previous]);
            if inherited > min {
                min = inherited;
                cause = Some(previous);
            }
        }
        causes.extend(cause.map(|read| (read, id)));
        let max = class.invoked.total(|at| at <= read.end) - later;
        let successful = class.successful.total(|at| at <= read.end) - later;
        let observed = class.observers.last().map_or(0, |(_, count)| *count);
        Bounds {
            min,
            max,
            successful,
            preferred: (successful + observed).clamp(min, max),
        }
    }

    /// Returns the equation for the updates that a read sees beyond its minimum, with a variable for each magnitude.
    fn equation(&self, read: &Read, bounds: &[Bounds]) -> Equation {
        let mut sum = read.sum;
        let mut terms = Vec::with_capacity(self.magnitudes.len());
        for (rank, &magnitude) in self.magnitudes.iter().enumerate() {
            let up = &bounds[2 * rank];
            let down = &bounds[2 * rank + 1];
            sum -= magnitude * (up.min - down.min);
            terms.push(Term {
                coefficient: magnitude,
                low: down.min - down.max,
                high: up.max - up.min,
                preferred: (down.min - down.preferred, up.preferred - up.min),
            });
        }
        Equation::new(terms, sum)
    }
}
