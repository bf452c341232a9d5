//! Stateright's own searches on the same model, as a baseline for tests and benchmarks.

use std::collections::BTreeMap;
use std::sync::Arc;

use stateright::{Checker, Model, Property};

use super::schema::Schema;
use super::{
    Checkable, Condition, Definition, Kind, Predicate, PropertyInfo, Searchable, Settings, Verdict,
    is_within,
};

/// The result of stateright's own search of a model, used as a baseline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The number of unique states.
    pub states: usize,
    /// The number of generated states, including the initial ones.
    pub generated: usize,
    /// The number of states on the longest shortest path, including the initial state.
    pub depth: usize,
    /// The verdict on each `always` and `sometimes` property. Liveness is omitted, because stateright's `eventually`
    /// misses violations on cycles and joins.
    pub verdicts: BTreeMap<&'static str, Verdict>,
}

/// Runs stateright's breadth-first search on one thread, where its counts are reproducible.
pub fn peer<M: Checkable>(model: M) -> Peer {
    peer_with(model, 1)
}

/// Runs stateright's breadth-first search. With several threads, [`Peer::generated`] and [`Peer::depth`] can vary.
pub fn peer_with<M: Checkable>(model: M, threads: usize) -> Peer {
    Baseline::of(Arc::new(model), &Definition::declared())
        .search(Traversal::BreadthFirst { threads })
}

/// Runs stateright's depth-first search. [`Peer::depth`] is the length of the deepest path that it took.
pub fn peer_depth_first<M: Checkable>(model: M) -> Peer {
    Baseline::of(Arc::new(model), &Definition::declared()).search(Traversal::DepthFirst)
}

/// The search order of a baseline run of stateright.
#[derive(Clone, Copy)]
pub enum Traversal {
    BreadthFirst { threads: usize },
    DepthFirst,
}

/// A wrapper that presents a model and its safety properties to stateright's checker.
pub struct Baseline<M: Model> {
    model: Arc<M>,
    properties: Vec<(PropertyInfo, Condition<M>)>,
    boundary: Option<Condition<M>>,
}

impl<M: Searchable> Baseline<M> {
    /// Wraps a model with the safety properties and the boundary of its definition.
    pub fn of(model: Arc<M>, definition: &Definition<M>) -> Self {
        let mut schema = Schema::default();
        let conditions = definition.resolve(&model, &Settings::default(), &mut schema);
        let owners = schema.properties.into_iter();
        let owners = owners.flat_map(|p| (0..p.kind.predicates()).map(move |_| p));
        let mut properties: Vec<_> = owners.zip(conditions).collect();
        properties.retain(|(property, _)| !property.kind.is_liveness() && !property.is_transition);
        Baseline {
            model,
            properties,
            boundary: definition.boundary.clone(),
        }
    }

    /// Runs stateright's search in this order.
    pub fn search(self, traversal: Traversal) -> Peer {
        let checker = self.checker();
        match traversal {
            Traversal::BreadthFirst { threads } => {
                Self::results(&checker.threads(threads).spawn_bfs().join())
            }
            Traversal::DepthFirst => Self::results(&checker.spawn_dfs().join()),
        }
    }

    fn results(checker: &impl Checker<Self>) -> Peer {
        let discoveries = checker.discoveries();
        let verdicts = checker.model().properties.iter().map(|(property, _)| {
            let verdict = match (property.kind, discoveries.contains_key(property.doc.name)) {
                (Kind::Sometimes, true) => Verdict::Reached,
                (Kind::Sometimes, false) => Verdict::Unreached,
                (_, true) => Verdict::Violated,
                (_, false) => Verdict::Holds,
            };
            (property.doc.name, verdict)
        });
        Peer {
            states: checker.unique_state_count(),
            generated: checker.state_count(),
            depth: checker.max_depth(),
            verdicts: verdicts.collect(),
        }
    }

    /// Evaluates the property at `INDEX`. The index is a const parameter because stateright takes plain function
    /// pointers.
    fn holds<const INDEX: usize>(&self, state: &M::State) -> bool {
        self.properties[INDEX].1.holds(&self.model, state)
    }
}

impl<M: Searchable> Model for Baseline<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        self.model.init_states()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        self.model.actions(state, actions);
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        self.model.next_state(state, action)
    }

    fn within_boundary(&self, state: &M::State) -> bool {
        is_within(self.boundary.as_ref(), &*self.model, state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        macro_rules! indexed {
            ($($index:literal)*) => { [$(Self::holds::<$index> as Predicate<Self>),*] };
        }
        let conditions = indexed!(
            0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31
            32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 58 59 60
            61 62 63
        );
        // Stateright stops once every property has a discovery; this one never gets any.
        let mut properties = vec![Property::always("every state is within reach", |_, _| true)];
        for ((property, _), condition) in self.properties.iter().zip(conditions) {
            properties.push(match property.kind {
                Kind::Sometimes => Property::sometimes(property.doc.name, condition),
                _ => Property::always(property.doc.name, condition),
            });
        }
        properties
    }
}
