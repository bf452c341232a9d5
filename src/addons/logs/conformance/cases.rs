//! Generates test cases: schedules that drive a system, with the expected state after each step.

use std::collections::HashSet;

use indexmap::IndexMap;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::graph::StateGraph;
use super::model::{IndexPath, trail};
use super::space::StateCache;
use super::{Coverage, Specification};

/// The maximum number of steps that are appended to a test case to cover further goals. Short cases are easier to
/// debug.
const EXTENSION: usize = 20;

/// The coverage criterion for generated test cases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cover {
    Kinds,
    /// Covers every action kind, and every pair of kinds that can be consecutive.
    KindPairs,
    Actions,
    /// Covers every action, and every pair of actions that can be consecutive.
    ActionPairs,
}

/// An iterator over test cases. Each is a list of lines, one for the initial state and one per step, that forms a
/// conforming [`Log`](super::Log).
pub struct Cases<'a> {
    model: String,
    space: StateCache<'a>,
    paths: Box<dyn Iterator<Item = IndexPath> + 'a>,
    made: usize,
}

impl Specification {
    /// Returns test cases that meet the coverage criterion, shortest first, and their coverage.
    #[must_use]
    pub fn cases(&self, cover: Cover) -> (Cases<'_>, Coverage) {
        let graph = StateGraph::of(self);
        let mut paths: Vec<IndexPath> = covering(&graph, cover)
            .iter()
            .map(|path| graph.numbers(path))
            .collect();
        paths.sort_by(|a, b| (a.len(), a).cmp(&(b.len(), b)));
        let coverage = self.coverage(graph, paths.iter().map(|path| trail(&self.model, path)));
        (
            Cases {
                paths: Box::new(paths.into_iter()),
                ..Cases::none(self)
            },
            coverage,
        )
    }
}

/// Returns paths that meet the coverage criterion. Takes the deepest goals first, since their paths cover many others.
fn covering(graph: &StateGraph, cover: Cover) -> Vec<Vec<usize>> {
    let (_, kinds) = graph.kinds();
    let has_pairs = matches!(cover, Cover::KindPairs | Cover::ActionPairs);
    let class = |step: usize| match (cover, graph.steps[step].label) {
        (Cover::Kinds | Cover::KindPairs, label) => kinds[label as usize],
        (_, label) => label,
    };
    // A step alone, or with the one that follows it.
    let goal = |first, second: Option<usize>| (class(first), second.map(class));
    let pairs = has_pairs
        .then(|| graph.pairs().into_values())
        .into_iter()
        .flatten();
    let mut goals = IndexMap::new();
    for (first, second) in (0..graph.steps.len())
        .map(|step| (step, None))
        .chain(pairs.map(|[first, second]| (first, Some(second))))
    {
        goals.entry(goal(first, second)).or_insert((first, second));
    }
    let (mut covered, mut paths) = (HashSet::new(), Vec::new());
    for (wanted, (first, second)) in goals.into_iter().rev() {
        if covered.contains(&wanted) {
            continue;
        }
        let mut path = graph.path_through(first);
        path.extend(second);
        covered.extend(path.iter().map(|step| goal(*step, None)));
        covered.extend(path.windows(2).map(|pair| goal(pair[0], Some(pair[1]))));
        for _ in 0..EXTENSION {
            let last = path[path.len() - 1];
            let is_new = |next: &usize| {
                covered.insert(goal(*next, None))
                    | (has_pairs && covered.insert(goal(last, Some(*next))))
            };
            let Some(next) = graph.row(graph.steps[last].target).find(is_new) else {
                break;
            };
            path.push(next);
        }
        paths.push(path);
    }
    paths
}

impl<'a> Cases<'a> {
    /// Creates an empty set of test cases, to which walks can be added without searching the model.
    #[must_use]
    pub fn none(specification: &'a Specification) -> Self {
        Cases {
            model: specification.name(),
            space: StateCache::new(&specification.model),
            paths: Box::new(std::iter::empty()),
            made: 0,
        }
    }

    /// Adds `walks` random walks of at most `depth` steps. Equal seeds produce equal walks.
    #[must_use]
    pub fn and_walks(self, seed: u64, walks: usize, depth: usize) -> Self {
        let (model, mut random) = (self.space.model, ChaCha8Rng::seed_from_u64(seed));
        let walk = move || {
            let mut initial = model.initial();
            let first =
                (!initial.is_empty()).then(|| random.random_range(0..initial.len() as u32))?;
            let (mut state, mut path) = (initial.swap_remove(first as usize), vec![first]);
            while path.len() <= depth {
                let mut actions: Vec<_> = (0..).zip(model.listed(&state)).collect();
                actions.shuffle(&mut random);
                let Some((number, next)) = actions
                    .iter()
                    .find_map(|(number, action)| Some((*number, model.successor(&state, action)?)))
                else {
                    break;
                };
                path.push(number);
                state = next;
            }
            Some(path)
        };
        Cases {
            paths: Box::new(self.paths.chain(std::iter::from_fn(walk).take(walks))),
            ..self
        }
    }
}

impl Iterator for Cases<'_> {
    type Item = Vec<Value>;

    fn next(&mut self) -> Option<Vec<Value>> {
        let (path, space) = (self.paths.next()?, &mut self.space);
        if space.is_crowded(0) {
            space.keep(&[]);
        }
        self.made += 1;
        let mut state = space.initial(path[0]);
        let mut lines = vec![json!({
            "schema": "concord.case/1", "model": self.model, "case": self.made, "steps": path.len() - 1, "state": space.view(state).value,
        })];
        for number in &path[1..] {
            let (label, target) = space.retake(state, *number);
            let label = space.label(label);
            let mut line =
                json!({ "kind": label.kind, "args": label.args.value, "text": label.text });
            line["after"] = space.view(target).value.clone();
            lines.push(line);
            state = target;
        }
        Some(lines)
    }
}
