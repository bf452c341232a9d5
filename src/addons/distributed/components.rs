//! Finds the fair components of a graph that is partitioned across processes.
//!
//! One-way-catch-them-young alternates two trimming passes until every remaining state is on a fair cycle: one removes
//! states without a predecessor, the other states that fairness rules out. The second would need a pass per action
//! instance, and there are thousands. Instead, Orzan's colouring by greatest ancestor isolates one strongly connected
//! component per colour, and all instances are counted at once in each.

use std::collections::{BTreeMap, BTreeSet};

use concord_search::fairness::Constraints;
use serde::{Deserialize, Serialize};

use super::EarlyExit;
use super::graph::Graph;

/// The marker for a state that has no colour because it was trimmed, or that is in no fair component.
pub(super) const NONE: u32 = u32::MAX;

/// The number of consecutive root ids whose components are checked for fairness in one message exchange.
const BATCH: u32 = 1 << 18;

/// Returns, for each local state, the root id of the fair component of `region` that contains it, or `NONE`.
pub(super) fn fair_components(
    graph: &Graph<'_>,
    region: &[bool],
    constraints: &Constraints,
) -> Result<Vec<u32>, EarlyExit> {
    let mut trimming = Trimming {
        graph,
        constraints,
        colours: region
            .iter()
            .map(|is_in| if *is_in { 0 } else { NONE })
            .collect(),
        fair: vec![NONE; region.len()],
    };
    loop {
        trimming.eliminate()?;
        if !graph.process.any(trimming.left().next().is_some())? {
            return Ok(trimming.fair);
        }
        trimming.colour()?;
        let arrivals = trimming.arrivals()?;
        let members = trimming.reaching_roots(&arrivals)?;
        let last = members
            .last()
            .map_or(0, |place| trimming.colours[*place] / BATCH);
        let mut rest = &members[..];
        for batch in 0..=graph.process.gather(&last)?.into_iter().fold(0, u32::max) {
            let these;
            (these, rest) = rest
                .split_at(rest.partition_point(|place| trimming.colours[*place] / BATCH == batch));
            trimming.judge(these, &arrivals)?;
        }
    }
}

struct Trimming<'a> {
    graph: &'a Graph<'a>,
    constraints: &'a Constraints,
    /// The colour of each local state. A cycle has one colour, so only transitions within a colour matter.
    colours: Vec<u32>,
    fair: Vec<u32>,
}

/// An incoming transition between two states of one colour, stored by the process that holds its target.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Arrival {
    place: u32,
    source: u32,
    label: u32,
}

/// Returns the transitions into the state with the local index `place`, from a sorted list.
fn at(arrivals: &[Arrival], place: usize) -> impl Iterator<Item = &Arrival> {
    let first = arrivals.partition_point(|arrival| arrival.place < place as u32);
    arrivals[first..]
        .iter()
        .take_while(move |arrival| arrival.place == place as u32)
}

impl Trimming<'_> {
    fn left(&self) -> impl DoubleEndedIterator<Item = usize> {
        (0..self.colours.len()).filter(|place| self.colours[*place] != NONE)
    }

    /// Repeatedly trims the states that have no predecessor.
    fn eliminate(&mut self) -> Result<(), EarlyExit> {
        let mut predecessors = vec![0_u32; self.colours.len()];
        let count = |predecessors: &mut Vec<u32>, active: Vec<usize>, change: i32| {
            self.graph.flood(
                predecessors,
                active,
                |_, place, out| {
                    self.graph
                        .row(place)
                        .for_each(|edge| out.send(edge.target, self.colours[place]))
                },
                |predecessors, place, colour| {
                    colour == self.colours[place] && {
                        predecessors[place] = predecessors[place].wrapping_add_signed(change);
                        predecessors[place] == 0
                    }
                },
            )
        };
        count(&mut predecessors, self.left().collect(), 1)?;
        let first = self
            .left()
            .filter(|place| predecessors[*place] == 0)
            .collect();
        count(&mut predecessors, first, -1)?;
        let states = self.colours.iter_mut().zip(predecessors);
        states
            .filter(|(_, predecessors)| *predecessors == 0)
            .for_each(|(colour, _)| *colour = NONE);
        Ok(())
    }

    /// Colours each state with the greatest id that reaches it. Ids grow along most transitions, so most colours are
    /// small.
    fn colour(&mut self) -> Result<(), EarlyExit> {
        // Each colour is paired with whether it must still be sent to the successors.
        let mut greatest = vec![(NONE, true); self.colours.len()];
        self.left()
            .for_each(|place| greatest[place].0 = self.graph.id(place));
        self.graph.flood(
            &mut greatest,
            self.left().rev(),
            |greatest, place, out| {
                greatest[place].1 = false;
                for edge in self
                    .graph
                    .row(place)
                    .filter(|edge| edge.target < greatest[place].0)
                {
                    out.send(edge.target, (self.colours[place], greatest[place].0));
                }
            },
            |greatest, place, (colour, id)| {
                colour == self.colours[place]
                    && id > greatest[place].0
                    && !std::mem::replace(&mut greatest[place], (id, true)).1
            },
        )?;
        self.colours = greatest.into_iter().map(|(id, _)| id).collect();
        Ok(())
    }

    fn arrivals(&self) -> Result<Vec<Arrival>, EarlyExit> {
        let mut arrivals = Vec::new();
        self.graph.flood(
            &mut arrivals,
            self.left(),
            |_, place, out| {
                for edge in self
                    .graph
                    .row(place)
                    .filter(|edge| edge.target <= self.colours[place])
                {
                    out.send(
                        edge.target,
                        (self.colours[place], self.graph.id(place), edge.label),
                    );
                }
            },
            |arrivals, place, (colour, source, label)| {
                if colour == self.colours[place] {
                    arrivals.push(Arrival {
                        place: place as u32,
                        source,
                        label,
                    });
                }
                false
            },
        )?;
        arrivals.sort_unstable();
        Ok(arrivals)
    }

    /// Returns the local states that reach their colour's root, and so are in its component, sorted by colour.
    fn reaching_roots(&self, arrivals: &[Arrival]) -> Result<Vec<usize>, EarlyExit> {
        let is_root = |place: usize| self.colours[place] == self.graph.id(place);
        let mut reaches: Vec<bool> = (0..self.colours.len()).map(is_root).collect();
        self.graph.flood(
            &mut reaches,
            self.left().filter(|place| is_root(*place)),
            |_, place, out| at(arrivals, place).for_each(|arrival| out.send(arrival.source, ())),
            |reaches, place, ()| !std::mem::replace(&mut reaches[place], true),
        )?;
        let mut members: Vec<usize> = self.left().filter(|place| reaches[*place]).collect();
        members.sort_by_key(|place| self.colours[*place]);
        Ok(members)
    }

    /// Checks each strongly connected component for fairness, in the process that holds its root. Trims the states that
    /// are then known to be on a fair cycle or on none.
    fn judge(&mut self, members: &[usize], arrivals: &[Arrival]) -> Result<(), EarlyExit> {
        let process = self.graph.process;
        let (mut parts, mut tallies) = (process.lists(), process.lists());
        for part in members.chunk_by(|a, b| self.colours[*a] == self.colours[*b]) {
            let root = self.colours[part[0]];
            parts[process.home(root)].push(part);
            tallies[process.home(root)].push((root, self.tally(part, arrivals)));
        }
        let (mut wholes, mut roots) = (BTreeMap::<u32, Tally>::new(), process.lists());
        for (tallies, roots) in process.exchange(&tallies)?.into_iter().zip(&mut roots) {
            for (root, tally) in tallies {
                wholes.entry(root).or_default().add(tally);
                roots.push(root);
            }
        }
        let judged = roots.iter().map(|roots| {
            roots
                .iter()
                .map(|root| wholes[root].judge(self.constraints))
                .collect()
        });
        let judged: Vec<Vec<ComponentVerdict>> = process.exchange(&judged.collect::<Vec<_>>())?;
        for (part, judgement) in parts.iter().flatten().zip(judged.iter().flatten()) {
            for &place in *part {
                match judgement {
                    ComponentVerdict::Fair => self.fair[place] = self.colours[place],
                    ComponentVerdict::Without(due) if self.enabled(place).is_disjoint(due) => {
                        continue;
                    }
                    ComponentVerdict::Without(_) | ComponentVerdict::Unfair => {}
                }
                self.colours[place] = NONE;
            }
        }
        Ok(())
    }

    fn enabled(&self, place: usize) -> BTreeSet<u32> {
        self.constraints.enabled(self.graph.row(place)).collect()
    }

    fn tally(&self, part: &[usize], arrivals: &[Arrival]) -> Tally {
        let mut tally = Tally {
            states: part.len(),
            ..Tally::default()
        };
        for &place in part {
            // A state of the same colour that leads into the component is part of it.
            for arrival in at(arrivals, place) {
                tally.is_cyclic = true;
                tally.taken.extend(self.constraints.of(arrival.label));
            }
            for constraint in self.enabled(place) {
                *tally.enabled.entry(constraint).or_default() += 1;
            }
        }
        tally
    }
}

/// The fairness constraints that are enabled and taken in a component, or in one process's part of it.
#[derive(Default, Serialize, Deserialize)]
struct Tally {
    states: usize,
    /// For each fairness constraint, the number of the component's states in which it is enabled.
    enabled: BTreeMap<u32, usize>,
    /// The fairness constraints that transitions within the component satisfy.
    taken: BTreeSet<u32>,
    is_cyclic: bool,
}

#[derive(Serialize, Deserialize)]
enum ComponentVerdict {
    Fair,
    Unfair,
    /// A fair cycle must avoid the states in which any of these strong fairness constraints is enabled.
    Without(BTreeSet<u32>),
}

impl Tally {
    fn add(&mut self, other: Tally) {
        self.states += other.states;
        self.is_cyclic |= other.is_cyclic;
        self.taken.extend(other.taken);
        for (constraint, states) in other.enabled {
            *self.enabled.entry(constraint).or_default() += states;
        }
    }

    fn judge(&self, constraints: &Constraints) -> ComponentVerdict {
        let untaken = || {
            self.enabled
                .iter()
                .filter(|(constraint, _)| !self.taken.contains(constraint))
        };
        if !self.is_cyclic || untaken().any(|(_, states)| *states == self.states) {
            return ComponentVerdict::Unfair;
        }
        let starved = untaken()
            .map(|(constraint, _)| *constraint)
            .filter(|constraint| constraints.is_strong(*constraint));
        match starved.collect::<BTreeSet<_>>() {
            due if due.is_empty() => ComponentVerdict::Fair,
            due => ComponentVerdict::Without(due),
        }
    }
}
