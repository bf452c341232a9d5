//! A fair cycle in a component that has one.

use std::collections::{BTreeSet, HashMap, VecDeque};

use super::edges::{Constraint, Edge, Edges, PLAIN};

/// The steps of a fair cycle from `entry` back to it, each by its number among those of its state; all
/// states are `within` the component.
///
/// Starts with a walk of no steps and leads it to the nearest place that discharges some open duty,
/// until none is open, then home. The way home may open new ones; each is open at most once more,
/// since what was taken stays taken.
pub(crate) fn fair_cycle(
    edges: &Edges,
    constraints: &[Constraint],
    entry: u32,
    within: impl Fn(u32) -> bool,
) -> Vec<u32> {
    let mut walk = Walk {
        edges,
        constraints,
        weak: enabled(edges, constraints, entry, Constraint::Weak),
        strong: enabled(edges, constraints, entry, Constraint::Strong),
        taken: BTreeSet::new(),
        at: entry,
        steps: Vec::new(),
    };
    loop {
        while walk.is_owing() {
            let way = nearest(edges, walk.at, &within, |edge| walk.is_discharged_by(edge));
            walk.follow(way.expect("a fair component discharges every duty"));
        }
        if walk.at == entry && !walk.steps.is_empty() {
            return walk.steps;
        }
        let home = nearest(edges, walk.at, &within, |edge| edge.target == entry);
        walk.follow(home.expect("a component is strongly connected"));
        if !walk.is_owing() {
            return walk.steps;
        }
    }
}

struct Walk<'a> {
    edges: &'a Edges,
    constraints: &'a [Constraint],
    /// Weakly fair labels enabled in every state so far.
    weak: BTreeSet<u32>,
    /// Strongly fair labels enabled in some state so far.
    strong: BTreeSet<u32>,
    taken: BTreeSet<u32>,
    at: u32,
    steps: Vec<u32>,
}

impl Walk<'_> {
    fn is_owing(&self) -> bool {
        self.weak
            .iter()
            .chain(&self.strong)
            .any(|label| !self.taken.contains(label))
    }

    /// Whether a step discharges an open duty: by taking it, or by leading where it is not enabled.
    fn is_discharged_by(&self, edge: Edge) -> bool {
        let label = edge.label;
        let is_open = !self.taken.contains(&label);
        if is_open && (self.weak.contains(&label) || self.strong.contains(&label)) {
            return true;
        }
        let mut open = self.weak.difference(&self.taken);
        open.any(|label| {
            let mut row = self.edges.row(edge.target);
            row.all(|enabled| enabled.label != *label)
        })
    }

    fn follow(&mut self, way: Vec<(u32, Edge)>) {
        for (step, edge) in way {
            self.taken.insert(edge.label);
            self.at = edge.target;
            self.steps.push(step);
            let weak = enabled(self.edges, self.constraints, self.at, Constraint::Weak);
            self.weak.retain(|label| weak.contains(label));
            self.strong.extend(enabled(
                self.edges,
                self.constraints,
                self.at,
                Constraint::Strong,
            ));
        }
    }
}

/// The labels of one duty that are enabled in `state`.
fn enabled(
    edges: &Edges,
    constraints: &[Constraint],
    state: u32,
    constraint: Constraint,
) -> BTreeSet<u32> {
    let labels = edges.row(state).map(|edge| edge.label);
    labels
        .filter(|label| *label != PLAIN && constraints[*label as usize] == constraint)
        .collect()
}

/// The steps of a shortest walk, of at least one step, that ends with one that is a `goal`; each with
/// its number among those of its state.
fn nearest(
    edges: &Edges,
    from: u32,
    within: impl Fn(u32) -> bool,
    goal: impl Fn(Edge) -> bool,
) -> Option<Vec<(u32, Edge)>> {
    // The step by which each state was reached, and where that step began.
    let mut reached: HashMap<u32, (u32, (u32, Edge))> = HashMap::new();
    let mut queue = VecDeque::from([from]);
    while let Some(state) = queue.pop_front() {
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
                return Some(way);
            }
            if edge.target != from && !reached.contains_key(&edge.target) {
                reached.insert(edge.target, (state, (step, edge)));
                queue.push_back(edge.target);
            }
        }
    }
    None
}
