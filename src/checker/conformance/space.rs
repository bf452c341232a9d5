//! A cache of recently seen states and their transitions, because long logs revisit states.

use std::cell::Cell;
use std::rc::Rc;

use foldhash::fast::FixedState;
use indexmap::IndexMap;

use super::model::{DETERMINISTIC, Label, Labels};
use super::pattern::View;
use crate::model::logged::Request;
use crate::model::{Action, Description, State};

/// The number of states and steps that are cached in addition to those in use.
const STATES: usize = 1 << 12;
const STEPS: usize = 1 << 20;

/// The name of the bound that [`Model::within_boundary`](stateright::Model::within_boundary) sets.
const BOUNDARY: &str = "within_boundary";

pub(super) struct Space<'a> {
    pub(super) model: &'a Description<'a>,
    nodes: IndexMap<State, Node, FixedState>,
    pub(super) labels: Labels,
    steps: usize,
    /// Whether log lines can construct actions.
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
    /// The bound that the step exceeds. Crossing the boundary is known only once the target is computed.
    pub(super) exceeds: Cell<Option<&'static str>>,
    /// The cached target: the outer `None` means not computed yet, and the inner one disabled.
    target: Cell<Option<Option<u32>>>,
}

impl<'a> Space<'a> {
    pub(super) fn new(model: &'a Description<'a>) -> Self {
        Space {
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
            .get_or_insert_with(|| self.model.view(&node.state))
    }

    pub(super) fn label(&self, label: u32) -> &Label {
        &self.labels.all[label as usize]
    }

    /// Returns the actions that a state lists.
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

    /// Returns the actions that a line constructs in a state, or `None` if the listed ones apply.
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

    /// Returns the target of a step, even if that is beyond the boundary.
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

    /// Returns the label and the target of a listed step that was taken before.
    pub(super) fn retake(&mut self, id: u32, number: u32) -> (u32, u32) {
        let step = &self.listed(id)[number as usize];
        (step.label, self.target(id, step).expect(DETERMINISTIC))
    }

    /// Returns whether the cache holds much more than `needed` states.
    pub(super) fn is_crowded(&self, needed: usize) -> bool {
        self.nodes.len() > 4 * needed + if self.steps > STEPS { 0 } else { STATES }
            || self.constructed > 16 * needed + STATES
    }

    /// Forgets all but these states, whose ids become their positions. They are sorted and distinct.
    pub(super) fn keep(&mut self, ids: &[u32]) {
        let old = std::mem::replace(self, Space::new(self.model));
        for (_, node) in (0..)
            .zip(old.nodes.into_values())
            .filter(|(id, _)| ids.binary_search(id).is_ok())
        {
            self.add(node.state);
        }
    }
}
