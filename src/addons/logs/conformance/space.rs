//! A cache of recently seen states and their transitions, because long logs revisit states.

use std::cell::Cell;
use std::rc::Rc;

use concord_search::model::logged::Request;
use concord_search::model::{Action, Description, State};
use foldhash::fast::FixedState;
use indexmap::IndexMap;

use super::model::{DETERMINISTIC, Label, Labels, view};
use super::pattern::View;

/// The number of states that are cached in addition to those in use. `STEPS` limits the cached transitions.
const STATES: usize = 1 << 12;
const STEPS: usize = 1 << 20;

/// The name of the bound that [`Model::within_boundary`](stateright::Model::within_boundary) sets.
const BOUNDARY: &str = "within_boundary";

pub(super) struct StateCache<'a> {
    pub(super) model: &'a Description<'a>,
    nodes: IndexMap<State, Node, FixedState>,
    pub(super) labels: Labels,
    steps: usize,
    /// Whether the model can build actions from log lines, in addition to listing its enabled actions.
    constructs: bool,
    constructed: usize,
}

struct Node {
    state: State,
    view: Option<View>,
    steps: Option<Rc<[Step]>>,
}

pub(super) struct Step {
    pub(super) action: Action,
    pub(super) label: u32,
    is_listed: bool,
    /// The name of the bound that the step exceeds, if any. `within_boundary` is checked only once the target is
    /// computed.
    pub(super) exceeds: Cell<Option<&'static str>>,
    /// The cached id of the target state: `None` if it is not computed yet, and `Some(None)` if the action is disabled.
    target: Cell<Option<Option<u32>>>,
}

impl<'a> StateCache<'a> {
    pub(super) fn new(model: &'a Description<'a>) -> Self {
        StateCache {
            model,
            nodes: IndexMap::default(),
            labels: Labels::default(),
            steps: 0,
            constructs: model.model.declared().is_some() || model.model.reads_lines(),
            constructed: 0,
        }
    }

    pub(super) fn add(&mut self, state: State) -> u32 {
        let entry = self.nodes.entry(state.clone());
        let id = entry.index() as u32;
        entry.or_insert(Node {
            state,
            view: None,
            steps: None,
        });
        id
    }

    /// Returns the id of the initial state with this index.
    pub(super) fn initial(&mut self, number: u32) -> u32 {
        self.add(self.model.initial().swap_remove(number as usize))
    }

    pub(super) fn state(&self, id: u32) -> &State {
        &self.nodes[id as usize].state
    }

    pub(super) fn view(&mut self, id: u32) -> &View {
        let node = &mut self.nodes[id as usize];
        node.view
            .get_or_insert_with(|| view(self.model, &node.state))
    }

    pub(super) fn label(&self, label: u32) -> &Label {
        &self.labels.all[label as usize]
    }

    /// Returns the steps for the actions that the model lists as enabled in a state.
    pub(super) fn listed(&mut self, id: u32) -> Rc<[Step]> {
        if let Some(steps) = &self.nodes[id as usize].steps {
            return Rc::clone(steps);
        }
        let actions = self.model.listed(self.state(id)).into_iter();
        let steps: Rc<[_]> = actions
            .map(|action| self.step(action, true, None))
            .collect();
        self.steps += steps.len();
        Rc::clone(self.nodes[id as usize].steps.insert(steps))
    }

    /// Returns the steps that the model builds from a log line in a state, or `None` if the enabled actions apply
    /// instead.
    pub(super) fn constructed(&mut self, id: u32, request: &Request<'_>) -> Option<Rc<[Step]>> {
        if !self.constructs {
            return None;
        }
        let actions = self.model.line_actions(self.state(id), request)?;
        self.constructed += actions.len();
        Some(
            actions
                .into_iter()
                .map(|(action, bound)| self.step(action, false, bound))
                .collect(),
        )
    }

    fn step(&mut self, action: Action, is_listed: bool, exceeds: Option<&'static str>) -> Step {
        Step {
            label: self.labels.number(self.model, &action),
            action,
            is_listed,
            exceeds: Cell::new(exceeds),
            target: Cell::new(None),
        }
    }

    /// Returns the id of a step's target state, even if that state is outside `within_boundary`.
    pub(super) fn target(&mut self, id: u32, step: &Step) -> Option<u32> {
        if let Some(target) = step.target.get() {
            return target;
        }
        let (model, state) = (self.model, self.state(id));
        let next = match step.is_listed.then(|| model.target(state, &step.action)) {
            None | Some(Some(State::Beyond)) => model.line_successor(state, &step.action),
            Some(next) => next.map(|next| (next, true)),
        };
        let target = next.map(|(next, is_within)| {
            step.exceeds
                .update(|bound| bound.or((!is_within).then_some(BOUNDARY)));
            self.add(next)
        });
        step.target.set(Some(target));
        target
    }

    /// Returns the ids of the action and the target state of a state's step with index `number`, which was taken
    /// before.
    pub(super) fn retake(&mut self, id: u32, number: u32) -> (u32, u32) {
        let step = &self.listed(id)[number as usize];
        (step.label, self.target(id, step).expect(DETERMINISTIC))
    }

    /// Returns whether the cache holds much more than `needed` states.
    pub(super) fn is_crowded(&self, needed: usize) -> bool {
        self.nodes.len() > 4 * needed + if self.steps > STEPS { 0 } else { STATES }
            || self.constructed > 16 * needed + STATES
    }

    /// Evicts all states except `ids`, which must be sorted and distinct. Each kept state's new id is its index in
    /// `ids`.
    pub(super) fn keep(&mut self, ids: &[u32]) {
        let old = std::mem::replace(self, StateCache::new(self.model));
        for (_, node) in (0..)
            .zip(old.nodes.into_values())
            .filter(|(id, _)| ids.binary_search(id).is_ok())
        {
            self.add(node.state);
        }
    }
}
