//! The search for an explanation of a log: a model behavior that matches every line.
//!
//! It begins breadth first. A *layer* has every cut (a consistent prefix of the log) with the same number of lines,
//! each with its possible states. Only one layer is kept, so memory does not grow with the log, and all explanations
//! are counted. If that takes too much work, the search restarts [depth first](super::depth_first) and stops at the
//! first explanation.

use concord_search::limits::{Clock, Stop};
use concord_search::model::NO_SYMMETRY;
use foldhash::fast::FixedState;
use indexmap::IndexMap;

use super::order::{Cut, Order};
use super::partition::{Halt, Partition, Partitions};
use super::read::LogReader;
use super::stepper::{PathSummary, States, Stepper};
use super::{Log, LogError, Specification};

/// The number of states that the breadth-first search may expand before it switches to depth first. `VISITS_PER_LINE`
/// is added for each explained line.
const VISITS: usize = 10_000;
const VISITS_PER_LINE: usize = 64;

pub(super) type Layer = IndexMap<Cut, States, FixedState>;

/// The purpose of a search.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    Verdict,
    /// Finds the verdict, and also records the actions of one explanation.
    Path,
    /// Ignores the model's bounds, and ends once more than this number of lines are explained.
    Beyond(usize),
}

/// A search for model behaviors that explain a log, and the progress that it has made.
pub(super) struct Search<'a> {
    pub(super) stepper: Stepper<'a>,
    pub(super) order: Order<'a>,
    pub(super) goal: Goal,
    pub(super) is_symmetric: bool,
    /// The longest explained prefixes of the log, each with its possible states. Never empty.
    pub(super) layer: Layer,
    /// The number of lines in each log prefix of `layer`.
    pub(super) depth: usize,
    /// For each chain (a sequence of ordered lines), the maximum number of its lines that any behavior has explained.
    pub(super) furthest: Cut,
    /// Whether the search has counted all explanations.
    pub(super) is_exhaustive: bool,
    pub(super) stop: Option<Stop>,
}

/// The by-products of reading a log: its warnings and its number of ignored lines.
pub(super) struct Summary<'a> {
    pub(super) reading: LogReader<'a>,
    /// The number of ignored lines, if the log was read whole before the search.
    pub(super) ignored: Option<usize>,
}

impl Specification {
    /// Visits the partitions of a log until `visit` returns `false`. Returns a summary, and the limit that ended the
    /// reading, if one did.
    pub(super) fn for_each_partition<'a>(
        &self,
        log: &'a Log,
        mut visit: impl FnMut(&Partition<'_>, &Clock<'_>) -> Result<bool, LogError>,
    ) -> Result<(Summary<'a>, Option<Stop>), LogError> {
        let (reading, mut ignored) = (
            LogReader::new(log, self.model.model.reads_lines(), self.limits.memory),
            None,
        );
        let clock = Clock::for_input(&self.limits);
        let halt = Partitions::of(&reading, &clock).and_then(|partitions| {
            ignored = partitions.loaded.as_ref().map(|loaded| loaded.ignored);
            for partition in partitions.iter(&clock) {
                if !visit(&partition?, &clock)? {
                    break;
                }
            }
            Ok(())
        });
        let stop = match halt {
            Ok(()) => None,
            Err(Halt::Limit(stop)) => Some(stop),
            Err(Halt::Invalid(error)) => return Err(error),
        };
        Ok((Summary { reading, ignored }, stop))
    }
}

impl<'a> Search<'a> {
    pub(super) fn run(
        specification: &'a Specification,
        partition: &'a Partition<'a>,
        clock: &'a Clock<'a>,
        goal: Goal,
    ) -> Result<Self, LogError> {
        let max_visits = partition.reading.log.max_visits;
        let mut search = Search::new(specification, partition, clock, goal)?;
        let mut result = search.breadth_first(max_visits)?;
        if max_visits != Some(usize::MAX) && result == Err(Stop::States) {
            search = Search::new(specification, partition, clock, goal)?;
            result = search.depth_first()?;
        }
        search.stop = result.err();
        Ok(search)
    }

    fn new(
        specification: &'a Specification,
        partition: &'a Partition<'a>,
        clock: &'a Clock<'a>,
        goal: Goal,
    ) -> Result<Self, LogError> {
        let (model, hidden) = (&specification.model, &partition.reading.log.rules.hidden);
        let mut stepper = Stepper::new(model, hidden, clock, specification.limits.max_states, goal);
        stepper.max_visits = specification.max_visits;
        let order = Order::of(partition, model)?;
        let (furthest, is_symmetric) = (vec![0; order.nodes()], partition.reading.log.is_symmetric);
        if is_symmetric
            && model
                .initial()
                .iter()
                .any(|state| model.representative(state).is_none())
        {
            return Err(LogError::new(specification.name(), NO_SYMMETRY));
        }
        let initial = stepper.states(
            model
                .initial()
                .into_iter()
                .zip((0..).map(PathSummary::initial)),
        );
        Ok(Search {
            stepper,
            order,
            goal,
            is_symmetric,
            layer: Layer::from_iter([(furthest.clone(), initial)]),
            depth: 0,
            furthest,
            is_exhaustive: true,
            stop: None,
        })
    }

    /// Returns whether a search with [`Goal::Beyond`] has explained more lines than that goal's number.
    pub(super) fn is_beyond(&self) -> bool {
        matches!(self.goal, Goal::Beyond(depth) if self.depth > depth)
    }

    fn breadth_first(&mut self, max_visits: Option<usize>) -> Result<Result<(), Stop>, LogError> {
        let total = self.stepper.max_visits;
        while !self.is_beyond() {
            self.order.slide(self.layer.keys())?;
            let budget = max_visits.unwrap_or(VISITS + VISITS_PER_LINE * self.depth);
            self.stepper.max_visits = total.min(budget);
            let next = self.next_layer();
            self.stepper.max_visits = total;
            match next {
                Ok(next) if !next.is_empty() => (self.layer, self.depth) = (next, self.depth + 1),
                last => return Ok(last.map(drop)),
            }
            if self.stepper.space.is_crowded(self.stepper.width) {
                self.forget();
            }
        }
        Ok(Ok(()))
    }

    fn next_layer(&mut self) -> Result<Layer, Stop> {
        let (mut layer, mut width) = (Layer::default(), 0);
        for (cut, states) in &self.layer {
            let mut with_hidden = None;
            for (node, line) in self.order.enabled(cut) {
                let mut further = cut.clone();
                further[node] += 1;
                let next = layer.entry(further).or_insert_with(|| {
                    States::with_capacity_and_hasher(states.len(), FixedState::default())
                });
                width -= next.len();
                if line.has_constraint() && with_hidden.is_none() {
                    with_hidden = Some(self.stepper.with_hidden(states, self.stepper.hidden.most)?);
                }
                let states = with_hidden
                    .as_deref()
                    .filter(|_| line.has_constraint())
                    .unwrap_or(states);
                (self.stepper).step(
                    states,
                    line.constraint().as_deref(),
                    Some(&line.place),
                    next,
                )?;
                width += next.len();
                self.stepper.measure(width)?;
                if !next.is_empty() {
                    self.furthest[node] = self.furthest[node].max(cut[node] + 1);
                }
            }
        }
        layer.retain(|_, states| !states.is_empty());
        Ok(layer)
    }

    fn forget(&mut self) {
        let mut kept: Vec<u32> = self
            .layer
            .values()
            .flat_map(|states| states.keys().copied())
            .collect();
        kept.sort_unstable();
        kept.dedup();
        self.stepper.space.keep(&kept);
        for states in self.layer.values_mut() {
            *states = states
                .drain(..)
                .map(|(state, ways)| (kept.partition_point(|kept| *kept < state) as u32, ways))
                .collect();
        }
    }

    /// Returns the log prefix to report and, unless all lines are explained, the node whose next line is refused.
    /// Prefers a line that no behavior has explained; a line that waits for another is the least likely cause.
    pub(super) fn end(&self) -> (&Cut, Option<usize>) {
        let lines = self.layer.keys().flat_map(|cut| {
            self.order
                .next(cut)
                .map(move |(node, _, wait)| (cut, node, wait.is_some()))
        });
        match lines.min_by_key(|(cut, node, waits)| (*waits, cut[*node] < self.furthest[*node])) {
            Some((cut, node, _)) => (cut, Some(node)),
            None => (&self.furthest, None),
        }
    }

    /// Returns the explanation of the reported log prefix that has the fewest hidden steps, or `None` if the model has
    /// no initial state.
    pub(super) fn simplest(&self) -> Option<&PathSummary> {
        self.layer[self.end().0]
            .values()
            .min_by_key(|ways| ways.hidden)
    }
}
