//! Finds the local states that a fair execution can visit infinitely often.
//!
//! The moves that a node takes infinitely often form a strongly connected subgraph. Fairness ties these subgraphs
//! together by conditions of the form "if this recurs, so does that event". As in the emptiness check of a Streett
//! automaton, each state and move with an unmet condition is removed, and the rest is split into components again.
//! Invariant: the recurring moves of a fair execution are never removed.

use std::rc::Rc;

use concord_checker::cluster::Timers;
use fixedbitset::FixedBitSet;
use foldhash::HashMap;
use foldhash::fast::RandomState;
use indexmap::{IndexMap, IndexSet};
use petgraph::algo::kosaraju_scc;
use petgraph::graph::{DiGraph, NodeIndex};

use super::Unproved;
use super::defects::{self, Defect};
use super::invariant::{Relation, common};
use super::pause::Pause;
use super::stage::Stage;
use super::system::{Fact, Input, Move, System};
use crate::cluster::Tick;
use crate::step;

/// An event at one node that fairness can require to recur.
#[derive(PartialEq, Eq, Hash)]
enum Event {
    Sends(Fact),
    Receives(Fact),
    /// A timer fires or, if it has a duration, is restarted or cancelled.
    Ends(Tick),
    /// A handler has made these choices.
    Chooses(step::Input),
}

/// A move within a stage, without a fault.
struct Edge {
    from: Fact,
    to: Fact,
    events: Vec<usize>,
    /// The events that recur if this move does.
    needs: Vec<usize>,
}

/// A strongly connected subgraph of one node. It may be a single state without a move.
struct Component {
    node: usize,
    states: Vec<Fact>,
    edges: Vec<usize>,
    events: FixedBitSet,
    needs: FixedBitSet,
}

type Tuple = [Rc<Component>];

/// One component, or several of a single state each that behave alike towards another node.
struct Group {
    component: Rc<Component>,
    states: FixedBitSet,
}

impl Group {
    /// Returns the states for which a subcomponent of the group's component stands.
    fn states_like(&self, part: &Component) -> FixedBitSet {
        match self.component.states[..] {
            [_] => self.states.clone(),
            _ => part.states.iter().copied().collect(),
        }
    }
}

pub(super) struct Fairness<'a> {
    system: &'a System,
    pause: &'a Pause,
    events: IndexSet<(usize, Event), RandomState>,
    /// The events of each node.
    owned: Vec<FixedBitSet>,
    edges: Vec<Edge>,
    /// For each state, the events that recur if it does.
    state_needs: HashMap<Fact, Vec<usize>>,
    /// The components of each node, without the moves that it cannot repeat whatever the others do.
    components: Vec<Vec<Rc<Component>>>,
    /// Whether every timer with a duration becomes due unless it is restarted.
    time_passes: bool,
}

impl<'a> Fairness<'a> {
    pub(super) fn new(
        system: &'a System,
        stage: &Stage,
        pairs: &Relation,
        pause: &'a Pause,
    ) -> Result<Self, Unproved> {
        let mut fairness = Fairness {
            system,
            pause,
            events: IndexSet::default(),
            owned: vec![FixedBitSet::new(); system.nodes()],
            edges: Vec::new(),
            state_needs: HashMap::default(),
            components: vec![Vec::new(); system.nodes()],
            time_passes: time_passes(system, pairs),
        };
        // A call that is possible infinitely often is made, which ends the stage.
        let states = system.states.iter().map(|states| {
            let mut states = pairs.present(states);
            states.retain(|state| stage.call(system, *state).is_none());
            states
        });
        let states = Vec::from_iter(states);
        if states.iter().any(Vec::is_empty) {
            return Ok(fairness);
        }
        for (node, states) in states.iter().enumerate() {
            let first_edge = fairness.edges.len();
            for state in states {
                pause.point()?;
                fairness.add_state(stage, *state, pairs);
            }
            let edges = Vec::from_iter(first_edge..fairness.edges.len());
            let mut fair = Vec::new();
            for component in fairness.split(node, states, &edges) {
                fairness.refine(&[component], &|_| true, &mut |it| {
                    fair.extend_from_slice(it)
                })?;
            }
            fairness.components[node] = fair;
        }
        Ok(fairness)
    }

    /// Returns the pairs of local states that can recur together, judged by these two nodes alone.
    pub(super) fn recurrent_pairs(&self, pairs: &Relation) -> Result<Relation, Unproved> {
        let mut recurrent = Relation::default();
        let mut components = self.components.clone();
        for second in 0..components.len() {
            for first in 0..second {
                let groups = self.groups([&components[first], &components[second]]);
                for left in &groups[0] {
                    let mut partners = FixedBitSet::new();
                    (left.states.ones()).for_each(|state| partners.union_with(pairs.row(state)));
                    let rights = groups[1].iter();
                    for right in rights.filter(|right| !right.states.is_disjoint(&partners)) {
                        let tuple = [left, right].map(|group| Rc::clone(&group.component));
                        self.refine(&tuple, &|_| true, &mut |fair| {
                            let others = right.states_like(&fair[1]);
                            for state in left.states_like(&fair[0]).ones() {
                                recurrent.add(state, &common(&others, pairs.row(state)));
                            }
                        })?;
                    }
                }
                for (node, other) in [(first, second), (second, first)] {
                    let others = &self.system.states[other];
                    let has_partner = |state: &Fact| !recurrent.row(*state).is_disjoint(others);
                    components[node].retain(|component| component.states.iter().any(has_partner));
                }
            }
        }
        for state in components.iter().flatten().flat_map(|it| &it.states) {
            recurrent.add(*state, &FixedBitSet::from_iter([*state]));
        }
        Ok(recurrent)
    }

    /// Groups the components of two nodes by the events that either needs from these two.
    fn groups(&self, nodes: [&Tuple; 2]) -> [Vec<Group>; 2] {
        let mut needed = FixedBitSet::new();
        let mut owned = FixedBitSet::new();
        for component in nodes.into_iter().flatten() {
            needed.union_with(&component.needs);
            owned.union_with(&self.owned[component.node]);
        }
        needed.intersect_with(&owned);
        let project = |events: &[usize]| {
            Vec::from_iter(
                events
                    .iter()
                    .copied()
                    .filter(|event| needed.contains(*event)),
            )
        };
        nodes.map(|components| {
            let mut groups = IndexMap::<_, Group, RandomState>::default();
            for component in components {
                let state = component.states[0];
                let edges = component.edges.iter().map(|edge| &self.edges[*edge]);
                let edges = edges.map(|edge| (project(&edge.events), project(&edge.needs)));
                let key = (
                    (component.states.len() > 1).then_some(state),
                    &self.state_needs[&state],
                    Vec::from_iter(edges.filter(|(events, _)| !events.is_empty())),
                );
                let group = groups.entry(key).or_insert_with(|| Group {
                    component: Rc::clone(component),
                    states: FixedBitSet::new(),
                });
                group.states.extend(component.states.iter().copied());
            }
            groups.into_values().collect()
        })
    }

    /// Returns whether one state of each node can recur together, judged by all nodes.
    pub(super) fn may_recur(&self, states: &[Fact]) -> Result<bool, Unproved> {
        let is_wanted = |component: &Component| component.states.contains(&states[component.node]);
        let components = self.components.iter().flatten();
        let tuple = Vec::from_iter(components.filter(|it| is_wanted(it)).cloned());
        let mut is_found = false;
        self.refine(&tuple, &is_wanted, &mut |_| is_found = true)?;
        Ok(is_found)
    }

    /// Passes to `found` each tuple of wanted subcomponents that meet each other's needs. Other nodes meet any need.
    fn refine(
        &self,
        tuple: &Tuple,
        is_wanted: &dyn Fn(&Component) -> bool,
        found: &mut dyn FnMut(&Tuple),
    ) -> Result<(), Unproved> {
        let mut tuples = vec![tuple.to_vec()];
        while let Some(tuple) = tuples.pop() {
            self.pause.point()?;
            let mut missing = FixedBitSet::new();
            (tuple.iter()).for_each(|component| missing.union_with(&self.owned[component.node]));
            (tuple.iter()).for_each(|component| missing.difference_with(&component.events));
            let Some(index) = tuple.iter().position(|it| !it.needs.is_disjoint(&missing)) else {
                found(&tuple);
                continue;
            };
            let is_met = |needs: &[usize]| !needs.iter().any(|event| missing.contains(*event));
            let mut states = tuple[index].states.clone();
            states.retain(|state| is_met(&self.state_needs[state]));
            let mut edges = tuple[index].edges.clone();
            edges.retain(|edge| is_met(&self.edges[*edge].needs));
            for component in self.split(tuple[index].node, &states, &edges) {
                if is_wanted(&component) {
                    let mut refined = tuple.clone();
                    refined[index] = component;
                    tuples.push(refined);
                }
            }
        }
        Ok(())
    }

    /// Returns the strongly connected components of a subgraph.
    fn split(&self, node: usize, states: &[Fact], edges: &[usize]) -> Vec<Rc<Component>> {
        let ends = |edge: &usize| {
            let Edge { from, to, .. } = &self.edges[*edge];
            Some((
                states.binary_search(from).ok()?,
                states.binary_search(to).ok()?,
            ))
        };
        let mut graph = DiGraph::<(), (), usize>::default();
        states.iter().for_each(|_| _ = graph.add_node(()));
        for (from, to) in edges
            .iter()
            .filter_map(ends)
            .filter(|(from, to)| from != to)
        {
            graph.add_edge(NodeIndex::new(from), NodeIndex::new(to), ());
        }
        let mut numbers = vec![0; states.len()];
        let mut components = Vec::new();
        for mut members in kosaraju_scc(&graph) {
            members.sort_unstable();
            members
                .iter()
                .for_each(|member| numbers[member.index()] = components.len());
            let mut component = Component {
                node,
                states: Vec::from_iter(members.iter().map(|member| states[member.index()])),
                edges: Vec::new(),
                events: FixedBitSet::new(),
                needs: FixedBitSet::new(),
            };
            let needs = component
                .states
                .iter()
                .flat_map(|state| &self.state_needs[state]);
            component.needs.extend(needs.copied());
            components.push(component);
        }
        for edge in edges {
            if let Some((from, to)) = ends(edge)
                && numbers[from] == numbers[to]
                && (from == to || !defects::has(Defect::NoCycles))
            {
                let component = &mut components[numbers[from]];
                component.edges.push(*edge);
                component
                    .events
                    .extend(self.edges[*edge].events.iter().copied());
                component
                    .needs
                    .extend(self.edges[*edge].needs.iter().copied());
            }
        }
        components.into_iter().map(Rc::new).collect()
    }

    fn event(&mut self, node: usize, event: Event) -> usize {
        let (index, _) = self.events.insert_full((node, event));
        self.owned[node].grow_and_insert(index);
        index
    }

    fn add_state(&mut self, stage: &Stage, state: Fact, pairs: &Relation) {
        let system = self.system;
        let node = system.local(state).node;
        let ticks = system.ticks(state);
        let mut needs = Vec::new();
        for tick in &ticks {
            // A timer that waits for an empty network may wait forever.
            if system.bounds.timers == Timers::Anytime
                && (self.time_passes || matches!(tick, Tick::Timer(_)))
            {
                needs.push(self.event(node, Event::Ends(tick.clone())));
            }
        }
        self.state_needs.insert(state, needs);
        let messages = common(&system.inboxes[node], pairs.row(state));
        let timers = (0..ticks.len()).map(Input::Timer);
        for input in timers.chain(messages.ones().map(Input::Receive)) {
            // The invariant excludes any input whose moves are unknown.
            for result in system
                .known_moves(state, input)
                .into_iter()
                .flat_map(|it| &**it)
            {
                if stage.after(system, state, input, result)[0] != *stage {
                    continue;
                }
                let mut edge = self.edge(node, state, result);
                match input {
                    Input::Timer(index) => {
                        edge.events
                            .push(self.event(node, Event::Ends(ticks[index].clone())));
                    }
                    Input::Receive(message) => {
                        let (sender, _) = system.link(message);
                        edge.events.push(self.event(node, Event::Receives(message)));
                        edge.needs.push(self.event(sender, Event::Sends(message)));
                    }
                    Input::Call(_) | Input::Crash | Input::DataLoss => {}
                }
                self.edges.push(edge);
            }
        }
    }

    /// Returns the edge of a move, with the events and needs that follow from its results.
    fn edge(&mut self, node: usize, from: Fact, result: &Move) -> Edge {
        let system = self.system;
        let mut events = Vec::new();
        let mut needs = Vec::new();
        for message in &result.sends {
            let (_, recipient) = system.link(*message);
            events.push(self.event(node, Event::Sends(*message)));
            needs.push(self.event(recipient, Event::Receives(*message)));
        }
        for timer in system.local(from).timers() {
            let resets = if defects::has(Defect::RestartedTimersFire) {
                &[]
            } else {
                &result.resets[..]
            };
            if timer.is_ended(system.local(result.after).timers(), resets) {
                events.push(self.event(node, Event::Ends(Tick::Timeout(timer.name.clone()))));
            }
        }
        if let Some((input, options)) = result.choices.as_deref() {
            for (index, options) in options.iter().enumerate() {
                let mut chooses = |option| {
                    let mut input = input.clone();
                    input.choices.splice(index.., [option]);
                    self.event(node, Event::Chooses(input))
                };
                events.push(chooses(input.choices[index]));
                needs.extend((0..*options).map(chooses));
            }
        }
        Edge {
            from,
            to: result.after,
            events,
            needs,
        }
    }
}

/// Returns whether nothing can stop the time: no deadline is 0, and no timer with a duration uses up its firings.
fn time_passes(system: &System, pairs: &Relation) -> bool {
    let mut states = system
        .states
        .iter()
        .flat_map(|states| pairs.present(states));
    let max_delay = system.adapter.scenario.timing().max_delay;
    !max_delay.is_some_and(|delay| delay.is_zero())
        && states.all(|state| {
            system.local(state).timers().iter().all(|timer| {
                let can_fire = || {
                    system
                        .ticks(state)
                        .contains(&Tick::Timeout(timer.name.clone()))
                };
                (timer.duration).is_none_or(|duration| !duration.is_zero() && can_fire())
            })
        })
}
