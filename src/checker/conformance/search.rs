//! The states that a system can be in, line by line.
//!
//! A layer has every cut through the logs with the same number of lines, each with its states. Only one layer is kept.

use std::borrow::Cow;
use std::rc::Rc;

use foldhash::fast::FixedState;
use indexmap::IndexMap;
use indexmap::map::Entry;

use super::event::{Constraint, Hidden};
use super::model::Numbers;
use super::order::{Cut, Order};
use super::pattern::matches;
use super::space::Space;
use super::{Log, LogError, Specification};
use crate::model::{Description, State};
use crate::search::limits::{Clock, Limits, Stop};

/// States that are stepped from between two looks at the limits.
const LOOK_EVERY: usize = 1024;

/// By their ids in a [`Space`].
pub(super) type States = IndexMap<u32, Ways, FixedState>;

/// How the system can have come to a state.
#[derive(Clone)]
pub(super) struct Ways {
    /// Saturates.
    pub(super) count: u64,
    /// The fewest hidden steps of any, and such a one if paths are kept.
    pub(super) hidden: usize,
    last: Option<Rc<Link>>,
}

struct Link {
    number: u32,
    before: Option<Rc<Link>>,
}

/// Recursion would overflow the stack.
impl Drop for Link {
    fn drop(&mut self) {
        while let Some(mut before) = self.before.take().and_then(Rc::into_inner) {
            self.before = before.before.take();
        }
    }
}

impl Ways {
    pub(super) fn path(&self) -> Numbers {
        let links = std::iter::successors(self.last.as_deref(), |link| link.before.as_deref());
        let mut numbers: Numbers = links.map(|link| link.number).collect();
        numbers.reverse();
        numbers
    }
}

fn join(states: &mut States, state: u32, ways: Ways) {
    match states.entry(state) {
        Entry::Vacant(new) => _ = new.insert(ways),
        Entry::Occupied(known) => {
            let known = known.into_mut();
            known.count = known.count.saturating_add(ways.count);
            if ways.hidden < known.hidden {
                (known.hidden, known.last) = (ways.hidden, ways.last);
            }
        }
    }
}

/// Takes the steps of sets of states.
pub(super) struct Stepper<'a> {
    pub(super) space: Space<'a>,
    hidden: &'a Hidden,
    clock: Clock<'a>,
    max_states: usize,
    /// The most states of a set or a layer.
    pub(super) width: usize,
    visits: usize,
    /// For each label, the last constraint that was asked about it by its number, and the answer.
    answers: Vec<(u64, bool)>,
    constraints: u64,
}

impl<'a> Stepper<'a> {
    pub(super) fn new(model: &'a Description<'a>, hidden: &'a Hidden, limits: &'a Limits) -> Self {
        Stepper {
            space: Space::new(model),
            hidden,
            clock: Clock::start(limits),
            max_states: limits.max_states.unwrap_or(Specification::DEFAULT_WIDTH),
            width: 0,
            visits: 0,
            answers: Vec::new(),
            constraints: 0,
        }
    }

    pub(super) fn begin(&mut self, states: Vec<State>, keeps_paths: bool) -> States {
        let ways = |number| Ways {
            count: 1,
            hidden: 0,
            last: keeps_paths.then(|| {
                Rc::new(Link {
                    number,
                    before: None,
                })
            }),
        };
        (0..)
            .zip(states)
            .map(|(number, state)| (self.space.add(state), ways(number)))
            .collect()
    }

    /// These states, and those that hidden steps lead to.
    pub(super) fn with_hidden<'s>(&mut self, states: &'s States) -> Result<Cow<'s, States>, Stop> {
        let (mut all, mut last) = (Cow::Borrowed(states), Cow::Borrowed(states));
        let hidden = Constraint {
            kinds: self.hidden.kinds.clone(),
            ..Constraint::default()
        };
        for _ in 0..self.hidden.most {
            if hidden.kinds.is_empty() || last.is_empty() {
                break;
            }
            let mut next = States::default();
            self.step(&last, &hidden, &mut next)?;
            for (state, ways) in &mut next {
                ways.hidden += 1;
                join(all.to_mut(), *state, ways.clone());
            }
            self.measure(all.len())?;
            last = Cow::Owned(next);
        }
        Ok(all)
    }

    /// Adds to `next` where the system can be once `constraint` is met.
    pub(super) fn step(
        &mut self,
        states: &States,
        constraint: &Constraint,
        next: &mut States,
    ) -> Result<(), Stop> {
        self.constraints += 1;
        let mut labels = Vec::new();
        for (&state, ways) in states {
            if self.visits.is_multiple_of(LOOK_EVERY) {
                self.clock.stop_growing().map_or(Ok(()), Err)?;
            }
            self.visits += 1;
            if constraint
                .before
                .as_ref()
                .is_some_and(|before| !matches(before, self.space.view(state)))
            {
                continue;
            }
            if constraint.kinds.is_empty() {
                join(next, state, ways.clone());
                continue;
            }
            labels.clear();
            labels.extend(self.space.listed(state));
            for (number, label) in (0..).zip(&labels) {
                if self.allows(constraint, *label)
                    && let Some(target) = self.space.target(state, number)
                    && constraint
                        .after
                        .as_ref()
                        .is_none_or(|after| matches(after, self.space.view(target)))
                {
                    let last = ways.last.is_some().then(|| {
                        Rc::new(Link {
                            number,
                            before: ways.last.clone(),
                        })
                    });
                    join(next, target, Ways { last, ..*ways });
                }
            }
            self.measure(next.len())?;
        }
        Ok(())
    }

    fn allows(&mut self, constraint: &Constraint, label: u32) -> bool {
        if self.answers.len() <= label as usize {
            self.answers.resize(label as usize + 1, (0, false));
        }
        let answer = &mut self.answers[label as usize];
        if answer.0 != self.constraints {
            *answer = (self.constraints, constraint.allows(self.space.label(label)));
        }
        answer.1
    }

    fn measure(&mut self, states: usize) -> Result<(), Stop> {
        self.width = self.width.max(states);
        if states > self.max_states {
            Err(Stop::States)
        } else {
            Ok(())
        }
    }
}

type Layer = IndexMap<Cut, States, FixedState>;

/// A search that has explained as many lines as can be.
pub(super) struct Search<'a> {
    pub(super) stepper: Stepper<'a>,
    pub(super) order: Order<'a>,
    /// The last one, which has a cut.
    pub(super) layer: Layer,
    /// The most lines of each node in any cut so far.
    pub(super) furthest: Cut,
    pub(super) stop: Option<Stop>,
}

impl<'a> Search<'a> {
    pub(super) fn run(
        specification: &'a Specification,
        log: &'a Log,
        keeps_paths: bool,
    ) -> Result<Self, LogError> {
        let model = &specification.model;
        let mut stepper = Stepper::new(model, &log.rules.hidden, &specification.limits);
        let order = Order::of(log, model)?;
        let furthest = vec![0; order.nodes()];
        let layer = Layer::from_iter([(
            furthest.clone(),
            stepper.begin(model.initial(), keeps_paths),
        )]);
        let mut search = Search {
            stepper,
            order,
            layer,
            furthest,
            stop: None,
        };
        loop {
            search.order.slide(search.layer.keys())?;
            match search.next_layer() {
                Ok(next) if !next.is_empty() => search.layer = next,
                last => {
                    return Ok(Search {
                        stop: last.err(),
                        ..search
                    });
                }
            }
            if search.stepper.space.is_crowded(search.stepper.width) {
                search.forget();
            }
        }
    }

    fn next_layer(&mut self) -> Result<Layer, Stop> {
        let (mut layer, mut width) = (Layer::default(), 0);
        for (cut, states) in &self.layer {
            let mut with_hidden = None;
            for (node, line, _) in self.order.next(cut).filter(|(.., wait)| wait.is_none()) {
                let mut further = cut.clone();
                further[node] += 1;
                let next = layer.entry(further).or_insert_with(|| {
                    States::with_capacity_and_hasher(states.len(), FixedState::default())
                });
                width -= next.len();
                match (&line.event.constraint, &mut with_hidden) {
                    (None, _) => states
                        .iter()
                        .for_each(|(state, ways)| join(next, *state, ways.clone())),
                    (Some(constraint), with_hidden) => {
                        let states = match with_hidden {
                            Some(states) => states,
                            None => with_hidden.insert(self.stepper.with_hidden(states)?),
                        };
                        self.stepper.step(states, constraint, next)?;
                    }
                }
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

    /// The cut to show, and the node whose line ends it unless all are explained. A line that no behaviour has passed is
    /// the likeliest to be at fault, and one that waits for another the least likely.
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

    /// The way to that cut with the fewest hidden steps; none if the model has no initial state.
    pub(super) fn simplest(&self) -> Option<&Ways> {
        self.layer[self.end().0]
            .values()
            .min_by_key(|ways| ways.hidden)
    }
}
