//! Constructs a fair cycle within a fair strongly connected component.

use std::collections::{BTreeSet, HashMap, VecDeque};

use super::edges::{Edge, Edges};
use super::fairness::Constraints;
use super::limits::{Clock, Stop};

/// Returns a fair cycle from `entry` back to it, through states that are `within` the component. Each step is the index
/// of a transition among those of its source state.
///
/// The walk goes to the nearest transition that satisfies a pending fairness constraint until none is pending, then
/// back to `entry`. The way back may enable further constraints, but a satisfied one stays satisfied.
pub fn fair_cycle(
    edges: &Edges,
    constraints: &Constraints,
    entry: u32,
    clock: &Clock<'_>,
    within: impl Fn(u32) -> bool,
) -> Result<Vec<u32>, Stop> {
    let enabled = constraints.enabled(edges.row(entry));
    let (strong, weak) = enabled.partition(|it| constraints.is_strong(*it));
    let mut walk = Walk {
        edges,
        constraints,
        weak,
        strong,
        taken: vec![false; constraints.len()],
        visited: BTreeSet::from([entry]),
        at: entry,
        steps: Vec::new(),
    };
    loop {
        let is_fair = walk.weak.is_empty() && walk.strong.is_empty();
        if is_fair && walk.at == entry && !walk.steps.is_empty() {
            return Ok(walk.steps);
        }
        let way = nearest(edges, walk.at, clock, &within, |edge| match is_fair {
            true => edge.target == entry,
            false => walk.is_advanced_by(edge),
        });
        walk.follow(way?);
    }
}

struct Walk<'a> {
    edges: &'a Edges,
    constraints: &'a Constraints,
    /// The weak fairness constraints that were enabled in every state of the walk so far, and not taken.
    weak: BTreeSet<u32>,
    /// The strong fairness constraints that were enabled in some state of the walk so far, and not taken.
    strong: BTreeSet<u32>,
    taken: Vec<bool>,
    visited: BTreeSet<u32>,
    at: u32,
    steps: Vec<u32>,
}

impl Walk<'_> {
    /// Returns whether a transition satisfies a pending fairness constraint, or disables a pending weak one.
    fn is_advanced_by(&self, edge: Edge) -> bool {
        let is_pending = |it| self.weak.contains(&it) || self.strong.contains(&it);
        let may_disable = !self.weak.is_empty() && !self.visited.contains(&edge.target);
        self.constraints.of(edge.label).any(is_pending)
            || may_disable && !self.weak.is_subset(&self.enabled(edge.target))
    }

    fn follow(&mut self, way: Vec<(u32, Edge)>) {
        for (step, edge) in way {
            for constraint in self.constraints.of(edge.label) {
                self.taken[constraint as usize] = true;
                self.weak.remove(&constraint);
                self.strong.remove(&constraint);
            }
            self.at = edge.target;
            self.steps.push(step);
            if self.visited.insert(self.at) {
                let enabled = self.enabled(self.at);
                self.weak.retain(|it| enabled.contains(it));
                let is_due =
                    |it: &u32| self.constraints.is_strong(*it) && !self.taken[*it as usize];
                self.strong.extend(enabled.into_iter().filter(is_due));
            }
        }
    }

    fn enabled(&self, state: u32) -> BTreeSet<u32> {
        self.constraints.enabled(self.edges.row(state)).collect()
    }
}

/// Returns a shortest nonempty path whose last transition satisfies `goal`. Each transition comes with its index among
/// those of its source state.
fn nearest(
    edges: &Edges,
    from: u32,
    clock: &Clock<'_>,
    within: impl Fn(u32) -> bool,
    goal: impl Fn(Edge) -> bool,
) -> Result<Vec<(u32, Edge)>, Stop> {
    // The step by which each state was reached, and where that step began.
    let mut reached: HashMap<u32, (u32, (u32, Edge))> = HashMap::new();
    let mut queue = VecDeque::from([from]);
    while let Some(state) = queue.pop_front() {
        clock.check()?;
        for (step, edge) in (0..).zip(edges.row(state)) {
            if !within(edge.target) {
                continue;
            }
            if goal(edge) {
                let mut way = vec![(step, edge)];
                let mut at = state;
                while at != from {
                    let (previous, step) = reached[&at];
                    way.push(step);
                    at = previous;
                }
                way.reverse();
                return Ok(way);
            }
            if edge.target != from && !reached.contains_key(&edge.target) {
                reached.insert(edge.target, (state, (step, edge)));
                queue.push_back(edge.target);
            }
        }
    }
    unreachable!("a fair component is strongly connected, and satisfies every constraint")
}
