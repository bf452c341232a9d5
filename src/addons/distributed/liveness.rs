//! Distributed liveness checking, which finds the same lassos as [`concord_search::liveness`].

use std::collections::BTreeMap;

use concord_search::bfs::Explored;
use concord_search::cycle::fair_cycle;
use concord_search::edges::Edges;
use concord_search::error::SearchError;
use concord_search::fairness::Constraints;
use concord_search::limits::Clock;
use concord_search::liveness::{Answer, Lasso, Liveness};
use concord_search::properties::Expectation;
use serde::{Deserialize, Serialize};

use super::components::{NONE, fair_components};
use super::graph::Graph;
use super::{EarlyExit, Process};

/// Checks every liveness property, if the state space is fully explored.
pub(super) fn violations(
    explored: &Explored,
    questions: &[Liveness],
    clock: &Clock<'_>,
    process: &Process,
) -> Result<Vec<Answer>, SearchError> {
    let Some(edges) = explored.edges.as_ref().filter(|_| explored.complete) else {
        return Ok(Vec::new());
    };
    let graph = &Graph {
        process,
        edges,
        clock,
    };
    let answers = questions.iter().map(|question| {
        let constraints = Constraints::new(&question.by_kind, &explored.instances);
        EarlyExit::apart(
            Question {
                graph,
                explored,
                compiled: question.compiled,
                constraints,
            }
            .violation(),
        )
    });
    answers.collect()
}

struct Question<'a> {
    graph: &'a Graph<'a>,
    explored: &'a Explored,
    compiled: Expectation,
    constraints: Constraints,
}

/// How the search for a counterexample's stem reached a state. The least value is the one that a single-process search
/// would choose.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Predecessor {
    /// Reached by transition `step` of the state `from`, whose position in the previous layer is `rank`.
    Step {
        rank: u32,
        step: u32,
        from: u32,
    },
    Start,
}

impl Question<'_> {
    fn violation(&self) -> Result<Option<Lasso>, EarlyExit> {
        let graph = self.graph;
        let places = || 0..graph.places();
        let mut region: Vec<bool> = places().map(|place| self.is_start(place)).collect();
        graph.flood(
            &mut region,
            places().filter(|place| self.is_start(*place)),
            |_, place, out| graph.row(place).for_each(|edge| out.send(edge.target, ())),
            |region, place, ()| {
                self.is_inside(place) && !std::mem::replace(&mut region[place], true)
            },
        )?;
        let fair = fair_components(graph, &region, &self.constraints)?;
        let is_end = |place: usize| fair[place] != NONE || graph.edges.is_terminal(place as u32);
        let is_entry = |place: usize| region[place] && !self.meets_goal(place) && is_end(place);
        if !graph.process.any(places().any(is_entry))? {
            return Ok(None);
        }
        let (entry, ways) = self.nearest(is_entry)?;
        let cycle = match self.ask(entry, |place| fair[place])? {
            NONE => Vec::new(),
            root => self.cycle(entry, places().filter(|place| fair[*place] == root))?,
        };
        Ok(Some(Lasso {
            stem: self.stem(entry, &ways)?,
            cycle,
        }))
    }

    fn meets_goal(&self, place: usize) -> bool {
        matches!(self.compiled, Expectation::LeadsTo(_, goal) | Expectation::Stays(goal) if self.explored.bits.get(place as u32, goal))
    }

    fn is_inside(&self, place: usize) -> bool {
        matches!(self.compiled, Expectation::Stays(_)) || !self.meets_goal(place)
    }

    fn is_start(&self, place: usize) -> bool {
        self.is_inside(place)
            && match self.compiled {
                Expectation::LeadsTo(Some(from), _) => self.explored.bits.get(place as u32, from),
                _ => self.explored.is_initial(self.graph.id(place)),
            }
    }

    /// Searches breadth first for the nearest state that satisfies `is_entry`, which must exist. Returns its id, and
    /// the predecessor of each local state.
    fn nearest(
        &self,
        is_entry: impl Fn(usize) -> bool,
    ) -> Result<(u32, Vec<Option<Predecessor>>), EarlyExit> {
        let graph = self.graph;
        let mut ways = vec![None; graph.places()];
        let mut starts = (0..graph.places())
            .filter(|place| self.is_start(*place))
            .peekable();
        let mut ends = self.explored.layers.iter().skip(1);
        let mut ranks: BTreeMap<usize, u32> = BTreeMap::new();
        loop {
            let mut next: BTreeMap<usize, Predecessor> = BTreeMap::new();
            let end = ends.next().copied().unwrap_or(NONE);
            while let Some(place) = starts.next_if(|place| graph.id(*place) < end) {
                next.extend(ways[place].is_none().then_some((place, Predecessor::Start)));
            }
            graph.flood(
                &mut next,
                ranks.keys().copied(),
                |_, place, out| {
                    let (rank, from) = (ranks[&place], graph.id(place));
                    (0..).zip(graph.row(place)).for_each(|(step, edge)| {
                        out.send(edge.target, Predecessor::Step { rank, step, from })
                    });
                },
                |next, place, way| {
                    if ways[place].is_none() && self.is_inside(place) {
                        next.entry(place)
                            .and_modify(|least| *least = way.min(*least))
                            .or_insert(way);
                    }
                    false
                },
            )?;
            next.iter()
                .for_each(|(place, way)| ways[*place] = Some(*way));
            let own: Vec<_> = next
                .into_iter()
                .map(|(place, way)| (way, graph.id(place), is_entry(place)))
                .collect();
            let mut layer = graph.process.gather(&own)?.concat();
            layer.sort_unstable();
            if let Some((_, entry, _)) = layer.iter().find(|(.., is_entry)| *is_entry) {
                return Ok((*entry, ways));
            }
            ranks = (0..)
                .zip(layer)
                .filter_map(|(rank, (_, state, _))| Some((graph.place(state)?, rank)))
                .collect();
        }
    }

    fn stem(
        &self,
        mut state: u32,
        ways: &[Option<Predecessor>],
    ) -> Result<Vec<(u32, u32)>, EarlyExit> {
        let mut inside = Vec::new();
        while let Some(Predecessor::Step { step, from, .. }) =
            self.ask(state, |place| ways[place])?
        {
            inside.push((step, state));
            state = from;
        }
        let mut stem = self.explored.ancestry.path_to(state);
        stem.extend(inside.iter().rev());
        Ok(stem)
    }

    /// Returns a fair cycle through `entry`. Its component is sent to all processes, and each finds the same cycle.
    fn cycle(
        &self,
        entry: u32,
        members: impl Iterator<Item = usize>,
    ) -> Result<Vec<u32>, EarlyExit> {
        let row = |place| {
            self.graph
                .row(place)
                .map(|edge| (edge.target, edge.label))
                .collect()
        };
        let own: Vec<(u32, Vec<(u32, u32)>)> = members
            .map(|place| (self.graph.id(place), row(place)))
            .collect();
        let mut rows: Vec<_> = self
            .graph
            .process
            .gather(&own)?
            .into_iter()
            .flatten()
            .collect();
        rows.sort_unstable_by_key(|(state, _)| *state);
        let number = |state: u32| {
            rows.binary_search_by_key(&state, |(state, _)| *state)
                .map_or(NONE, |at| at as u32)
        };
        let mut edges = Edges::new();
        for (_, row) in &rows {
            let (targets, labels): (Vec<_>, Vec<_>) = row
                .iter()
                .map(|(target, label)| (number(*target), *label))
                .unzip();
            edges.push_row(&targets, &labels);
        }
        let Graph { process, clock, .. } = self.graph;
        let cycle = fair_cycle(&edges, &self.constraints, number(entry), clock, |it| {
            it != NONE
        });
        let stops = process.gather(&cycle.as_ref().err().copied())?;
        let stop = stops.into_iter().flatten().next();
        stop.map_or(cycle, Err).map_err(EarlyExit::Limit)
    }

    /// Evaluates `of` in the process that stores `state`, and returns the result in every process.
    fn ask<T: Serialize + for<'de> Deserialize<'de>>(
        &self,
        state: u32,
        of: impl Fn(usize) -> T,
    ) -> Result<T, EarlyExit> {
        let answers = self
            .graph
            .process
            .gather(&self.graph.place(state).map(of))?;
        Ok(answers
            .into_iter()
            .flatten()
            .next()
            .expect("every state has a home"))
    }
}
