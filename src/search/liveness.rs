//! Checks liveness under fairness on the explored graph.
//!
//! `eventually(P)` is violated by a path of not-P states from an initial state to a fair cycle of not-P states, or to a
//! terminal not-P state. `leads_to(P, Q)` is violated by such a path of not-Q states from a reachable state with P and
//! not Q. Both are one search: from the *start* states, staying *inside* a region. `eventually_always(P)` is violated
//! by a fair cycle that contains a not-P state.
//!
//! Fairness constraints apply per action instance. An instance is enabled in a state if any outgoing transition has it,
//! even one that leaves the region. A self-loop counts as enabled, as taken, and as a cycle.

use super::bfs::Explored;
use super::components::{NONE, Partition};
use super::cycle::fair_cycle;
use super::edges::Edges;
use super::fairness::{Constraints, Strength};
use super::limits::{Clock, Stop};
use super::pool::ThreadPool;
use super::properties::Expectation;

/// A liveness property with its fairness assumptions.
pub struct Liveness {
    pub compiled: Expectation,
    /// The fairness assumed for each declared action kind.
    pub by_kind: Vec<Option<Strength>>,
}

/// A counterexample to a liveness property: a path (the stem) to a fair cycle or to a terminal state.
pub struct Lasso {
    /// The path from an initial state to the cycle's entry or to a terminal state, in the format of
    /// [`Ancestry::path_to`].
    ///
    /// [`Ancestry::path_to`]: crate::ancestry::Ancestry::path_to
    pub stem: Vec<(u32, u32)>,
    /// The cycle, as the index of each transition among those of its source state. Empty if the stem ends in a terminal
    /// state.
    pub cycle: Vec<u32>,
}

/// The result of checking a liveness property: a violation if there is one, or the limit that ended the check.
pub type Answer = Result<Option<Lasso>, Stop>;

/// Checks every liveness property with [`violation`].
pub fn violations(
    explored: &Explored,
    questions: &[Liveness],
    clock: &Clock<'_>,
    pool: ThreadPool,
) -> Vec<Answer> {
    let needs = explored.states() * BYTES;
    // Each check needs its own memory, so under a memory limit they run one at a time.
    let together = if clock.memory().is_limited() {
        1
    } else {
        pool.threads()
    };
    let mut answers = Vec::with_capacity(questions.len());
    for questions in questions.chunks(together) {
        let stop = clock.memory().stop_before(needs * questions.len());
        answers.extend(pool.share(questions.iter().collect(), |question| {
            match stop.or_else(|| clock.stop()) {
                Some(stop) => Err(stop),
                None => violation(explored, question, clock),
            }
        }));
    }
    answers
}

/// Returns a violation of a liveness property with a shortest stem, if the explored graph contains one.
fn violation(
    explored: &Explored,
    question: &Liveness,
    clock: &Clock<'_>,
) -> Result<Option<Lasso>, Stop> {
    let edges = explored
        .edges
        .as_ref()
        .expect("a search for liveness stores its edges");
    let bit = |state: u32, bit: u32| explored.bits.get(state, bit);
    let initial = |state| explored.is_initial(state);
    // The region of an `eventually_always` is the whole graph. Without a state that misses the goal, its components
    // need not be computed.
    if let Expectation::Stays(goal) = question.compiled
        && (0..edges.rows()).all(|state| bit(state, goal))
    {
        return Ok(None);
    }
    let (region, goal) = match question.compiled {
        Expectation::LeadsTo(None, to) => {
            let inside = |state| !bit(state, to);
            (Region::reach(explored, edges, initial, inside), to)
        }
        Expectation::LeadsTo(Some(from), to) => {
            let (start, inside) = (|state| bit(state, from), |state| !bit(state, to));
            (Region::reach(explored, edges, start, inside), to)
        }
        Expectation::Stays(goal) => (Region::reach(explored, edges, initial, |_| true), goal),
        Expectation::Always(_) | Expectation::Sometimes(_) => {
            unreachable!("safety is checked during the search")
        }
    };
    let constraints = Constraints::new(&question.by_kind, &explored.instances);
    let fair = FairComponents::find(&region, edges, &constraints, clock)?;
    // The region is ordered by distance, so the first match has the shortest stem.
    let entry = region
        .order
        .iter()
        // Only the region of an `eventually_always` has states that meet the goal. A violation cannot end in them.
        .find(|state| !bit(**state, goal) && (edges.is_terminal(**state) || fair.holds(**state)));
    let Some(&entry) = entry else {
        return Ok(None);
    };
    let within = |state| fair.partition.is_in(state, fair.partition.set(entry));
    Ok(Some(Lasso {
        stem: region.stem(explored, edges, entry),
        cycle: if edges.is_terminal(entry) {
            Vec::new()
        } else {
            fair_cycle(edges, &constraints, entry, clock, within)?
        },
    }))
}

/// The maximum bytes per state for checking one property: a [`Region`], its [`Partition`], and Tarjan's stack.
pub(crate) const BYTES: usize = 48;

/// The predecessor value of a state that the breadth-first search of a [`Region`] has not visited.
const UNSEEN: u32 = u32::MAX;
/// The predecessor value of a state at which the breadth-first search of a [`Region`] started.
const START: u32 = u32::MAX - 1;

/// The states in which a counterexample to a liveness property can stay, ordered by distance from the initial states.
struct Region {
    order: Vec<u32>,
    /// The predecessor of each state in the region's breadth-first search, or [`UNSEEN`], or [`START`].
    from: Vec<u32>,
}

impl Region {
    /// Searches breadth-first from every `start` state that is `inside`, along transitions that stay inside. Each start
    /// enters at its own depth, so that complete paths are shortest.
    fn reach(
        explored: &Explored,
        edges: &Edges,
        start: impl Fn(u32) -> bool,
        inside: impl Fn(u32) -> bool,
    ) -> Self {
        let expanded = edges.rows();
        let mut region = Region {
            order: Vec::new(),
            from: vec![UNSEEN; expanded as usize],
        };
        let mut begun = 0;
        // A path that stays inside can be longer than the graph is deep, so the loop goes on beyond the last layer.
        for depth in 0.. {
            let until = region.order.len();
            for at in begun..until {
                let state = region.order[at];
                for edge in edges.row(state) {
                    let target = edge.target;
                    // An unexpanded state has unknown successors, so it is left out.
                    if target < expanded && inside(target) {
                        region.visit(target, state);
                    }
                }
            }
            begun = until;
            if let Some(first) = explored.layers.get(depth) {
                let end = explored.layers.get(depth + 1).copied();
                for state in *first..end.unwrap_or(expanded).min(expanded) {
                    if start(state) && inside(state) {
                        region.visit(state, START);
                    }
                }
            } else if region.order.len() == until {
                break;
            }
        }
        region
    }

    fn visit(&mut self, state: u32, from: u32) {
        let slot = &mut self.from[state as usize];
        if *slot == UNSEEN {
            *slot = from;
            self.order.push(state);
        }
    }

    /// Returns a shortest path from an initial state through a start state to `state`.
    fn stem(&self, explored: &Explored, edges: &Edges, state: u32) -> Vec<(u32, u32)> {
        let mut inside = Vec::new();
        let mut at = state;
        while self.from[at as usize] != START {
            let from = self.from[at as usize];
            let mut steps = (0..).zip(edges.row(from));
            let step = steps.find(|(_, edge)| edge.target == at);
            let (step, _) = step.expect("the walk took a step that was kept");
            inside.push((step, at));
            at = from;
        }
        let mut stem = explored.ancestry.path_to(at);
        stem.extend(inside.iter().rev());
        stem
    }
}

/// The fair strongly connected components of a region: the maximal state sets in which a fair path can cycle forever.
struct FairComponents {
    partition: Partition,
    fair: Vec<bool>,
}

impl FairComponents {
    fn find(
        region: &Region,
        edges: &Edges,
        constraints: &Constraints,
        clock: &Clock<'_>,
    ) -> Result<Self, Stop> {
        let mut partition = Partition::new(edges.rows());
        let mut tally = Tally::new(constraints);
        let mut fair = Vec::new();
        partition.gather(&region.order);
        let mut undivided = vec![region.order.clone()];
        while let Some(states) = undivided.pop() {
            clock.check()?;
            let mut stop = None;
            let cut = || {
                stop = clock.stop();
                stop.is_some()
            };
            partition.divide(&states, edges, cut, |partition, component| {
                match tally.judge(partition, edges, &component) {
                    ComponentVerdict::Fair => fair.push(partition.set(component[0])),
                    ComponentVerdict::Unfair => {}
                    ComponentVerdict::Without(rest) => undivided.push(rest),
                }
            });
            if let Some(stop) = stop {
                return Err(stop);
            }
        }
        let sets = fair.iter().max().map_or(0, |most| *most as usize + 1);
        let mut is_fair = vec![false; sets];
        for set in fair {
            is_fair[set as usize] = true;
        }
        Ok(FairComponents {
            partition,
            fair: is_fair,
        })
    }

    /// Returns whether a state is in a fair component.
    fn holds(&self, state: u32) -> bool {
        let set = self.partition.set(state) as usize;
        self.fair.get(set).copied().unwrap_or(false)
    }
}

enum ComponentVerdict {
    /// The component has a fair cycle, which visits all of its states.
    Fair,
    /// No path that stays in the component is fair.
    Unfair,
    /// Any fair cycle of the component lies within these states, which must be split into components again.
    Without(Vec<u32>),
}

/// Counts, per fairness constraint, in how many states of a component it is enabled, and whether it is taken.
struct Tally<'a> {
    constraints: &'a Constraints,
    /// The number of states that enable each constraint.
    enabled: Vec<u32>,
    /// Whether a transition within the component takes each constraint.
    taken: Vec<bool>,
    /// The last state that enabled each constraint, so that several transitions of one state count once.
    last_state: Vec<u32>,
    /// The constraints that the component enables. Only these are reset, so a small component costs little.
    touched: Vec<u32>,
}

impl<'a> Tally<'a> {
    fn new(constraints: &'a Constraints) -> Self {
        Tally {
            constraints,
            enabled: vec![0; constraints.len()],
            taken: vec![false; constraints.len()],
            last_state: vec![UNSEEN; constraints.len()],
            touched: Vec::new(),
        }
    }

    /// Returns whether a strongly connected component is fair. Removes from `partition` the states that strong fairness
    /// excludes.
    fn judge(
        &mut self,
        partition: &mut Partition,
        edges: &Edges,
        states: &[u32],
    ) -> ComponentVerdict {
        let set = partition.set(states[0]);
        if let [state] = *states
            && self.must_leave(edges, state)
        {
            return ComponentVerdict::Unfair;
        }
        self.count(partition, edges, states, set);
        let is_untaken = |it: u32| !self.taken[it as usize];
        let is_due = |it: u32| is_untaken(it) && self.constraints.is_strong(it);
        let starves =
            |it: &u32| is_untaken(*it) && self.enabled[*it as usize] as usize == states.len();
        let judgement = if self.touched.iter().any(starves) {
            // A constraint that every state enables and no transition takes makes every part of the component unfair.
            ComponentVerdict::Unfair
        } else if self.touched.iter().copied().any(is_due) {
            // A fair cycle cannot visit a state that enables an untaken strong constraint, but it may avoid them all.
            let mut rest = Vec::new();
            for state in states {
                if self.constraints.enabled(edges.row(*state)).any(is_due) {
                    partition.remove(*state);
                } else {
                    rest.push(*state);
                }
            }
            ComponentVerdict::Without(rest)
        } else {
            ComponentVerdict::Fair
        };
        self.clear();
        judgement
    }

    /// Returns whether a state has no self-loop, or enables a fairness constraint while its self-loops take none. With
    /// stuttering, nearly every component is such a state, and needs no count.
    fn must_leave(&self, edges: &Edges, state: u32) -> bool {
        let mut has_loop = false;
        let mut enables_constraint = false;
        for edge in edges.row(state) {
            let is_constrained = self.constraints.of(edge.label).next().is_some();
            if edge.target == state && is_constrained {
                return false;
            }
            has_loop |= edge.target == state;
            enables_constraint |= is_constrained;
        }
        !has_loop || enables_constraint
    }

    fn count(&mut self, partition: &Partition, edges: &Edges, states: &[u32], set: u32) {
        for state in states {
            for edge in edges.row(*state) {
                for constraint in self.constraints.of(edge.label) {
                    let at = constraint as usize;
                    if self.last_state[at] != *state {
                        self.last_state[at] = *state;
                        if self.enabled[at] == 0 {
                            self.touched.push(constraint);
                        }
                        self.enabled[at] += 1;
                    }
                    // A transition that leaves the component enables its constraint, but no cycle can take it.
                    self.taken[at] |= partition.is_in(edge.target, set);
                }
            }
        }
    }

    fn clear(&mut self) {
        for constraint in self.touched.drain(..) {
            let at = constraint as usize;
            self.enabled[at] = 0;
            self.taken[at] = false;
            self.last_state[at] = UNSEEN;
        }
    }
}

// A state outside all sets is in no fair component, because no set gets the number `NONE`.
const _: () = assert!(NONE == 0);
