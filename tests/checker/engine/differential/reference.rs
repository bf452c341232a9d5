//! A brute-force checker that uses only `==` on states and actions, and shares no code with the search.

use concord_checker::petgraph::algo::kosaraju_scc;
use concord_checker::petgraph::graph::DiGraph;
use concord_search::model::Verdict;
use stateright::Model;

/// The complete state graph of a model, computed by brute force.
pub(super) struct Space<M: Model> {
    pub(super) states: Vec<M::State>,
    pub(super) depths: Vec<usize>,
    /// For each state, its actions with their targets. A target beyond the boundary is `None`.
    pub(super) rows: Vec<Vec<(M::Action, Option<usize>)>>,
}

/// A weak or strong fairness constraint on a set of actions.
pub(super) struct Fair<A> {
    pub(super) actions: Vec<A>,
    pub(super) is_strong: bool,
}

impl<M: Model<State: Clone + PartialEq, Action: Clone + PartialEq>> Space<M> {
    pub(super) fn of(model: &M) -> Self {
        let mut space = Space {
            states: Vec::new(),
            depths: Vec::new(),
            rows: Vec::new(),
        };
        for state in model.init_states() {
            space.index(state, 0);
        }
        while let Some(state) = space.states.get(space.rows.len()).cloned() {
            let depth = space.depths[space.rows.len()] + 1;
            let step = |(action, next)| {
                (
                    action,
                    model
                        .within_boundary(&next)
                        .then(|| space.index(next, depth)),
                )
            };
            let row = model.next_steps(&state).into_iter().map(step).collect();
            space.rows.push(row);
        }
        space
    }

    fn index(&mut self, state: M::State, depth: usize) -> usize {
        self.states
            .iter()
            .rposition(|known| *known == state)
            .unwrap_or_else(|| {
                self.states.push(state);
                self.depths.push(depth);
                self.states.len() - 1
            })
    }

    /// Returns the depth of the nearest selected state.
    pub(super) fn distance(&self, selects: impl Fn(usize) -> bool) -> Option<usize> {
        (0..self.states.len())
            .find(|at| selects(*at))
            .map(|at| self.depths[at])
    }

    pub(super) fn actions(&self) -> Vec<M::Action> {
        let mut all = Vec::new();
        for (action, _) in self.rows.iter().flatten() {
            if !all.contains(action) {
                all.push(action.clone());
            }
        }
        all
    }

    pub(super) fn leads_to(
        &self,
        premise: impl Fn(usize) -> bool,
        goal: impl Fn(usize) -> bool,
        fairness: &[Fair<M::Action>],
    ) -> Verdict {
        let mut pending: Vec<_> = (0..self.states.len())
            .filter(|at| premise(*at) && !goal(*at))
            .collect();
        let (mut done, mut verdict) = (0, Verdict::Holds);
        while let Some(&state) = pending.get(done) {
            for (_, target) in &self.rows[state] {
                match *target {
                    Some(target) if goal(target) || pending.contains(&target) => {}
                    Some(target) => pending.push(target),
                    None => verdict = Verdict::Unknown,
                }
            }
            done += 1;
        }
        let ends = pending.iter().any(|at| self.rows[*at].is_empty());
        if ends || self.has_fair_cycle(&pending, fairness) {
            Verdict::Violated
        } else {
            verdict
        }
    }

    fn has_fair_cycle(&self, states: &[usize], fairness: &[Fair<M::Action>]) -> bool {
        let edges = self.inner(states).map(|(from, _, to)| (from, to));
        let components = kosaraju_scc(&DiGraph::<(), (), usize>::from_edges(edges));
        let mut components = components
            .iter()
            .filter(|nodes| states.contains(&nodes[0].index()));
        components.any(|component| {
            let mut states: Vec<_> = component.iter().map(|node| node.index()).collect();
            if self.inner(&states).next().is_none() {
                return false;
            }
            for Fair { actions, is_strong } in fairness {
                let enables =
                    |at: &usize| self.rows[*at].iter().any(|(it, _)| actions.contains(it));
                let is_due = if *is_strong {
                    states.iter().any(enables)
                } else {
                    states.iter().all(enables)
                };
                if is_due && !self.inner(&states).any(|(_, it, _)| actions.contains(it)) {
                    states.retain(|at| !enables(at));
                    return self.has_fair_cycle(&states, fairness);
                }
            }
            true
        })
    }

    /// Returns the transitions among these states.
    fn inner(&self, states: &[usize]) -> impl Iterator<Item = (usize, &M::Action, usize)> {
        let row = |&from: &usize| {
            self.rows[from]
                .iter()
                .filter_map(move |(it, to)| Some((from, it, (*to)?)))
        };
        states
            .iter()
            .flat_map(row)
            .filter(|(.., to)| states.contains(to))
    }
}
