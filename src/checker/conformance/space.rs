//! The states that were met lately, with what was computed of them: long logs come back to the same ones.

use foldhash::fast::FixedState;
use indexmap::IndexMap;
use serde_json::Value;

use super::model::{DETERMINISTIC, Label, Labels};
use crate::model::{Action, Description, State};

/// States and steps that are remembered beside those that are needed.
const STATES: usize = 1 << 12;
const STEPS: usize = 1 << 20;

pub(super) struct Space<'a> {
    pub(super) model: &'a Description<'a>,
    nodes: IndexMap<State, Node, FixedState>,
    pub(super) labels: Labels,
    steps: usize,
}

struct Node {
    state: State,
    view: Option<Value>,
    steps: Option<Box<[Step]>>,
}

struct Step {
    action: Action,
    label: u32,
    /// Once it is computed: where it leads, if anywhere.
    target: Option<Option<u32>>,
}

impl<'a> Space<'a> {
    pub(super) fn new(model: &'a Description<'a>) -> Self {
        Space {
            model,
            nodes: IndexMap::default(),
            labels: Labels::default(),
            steps: 0,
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

    /// The initial state of this number.
    pub(super) fn initial(&mut self, number: u32) -> u32 {
        self.add(self.model.initial().swap_remove(number as usize))
    }

    pub(super) fn view(&mut self, id: u32) -> &Value {
        let node = &mut self.nodes[id as usize];
        node.view
            .get_or_insert_with(|| self.model.view(&node.state))
    }

    /// The label of each action that a state lists.
    pub(super) fn listed(&mut self, id: u32) -> impl Iterator<Item = u32> {
        self.steps_of(id).iter().map(|step| step.label)
    }

    pub(super) fn label(&self, label: u32) -> &Label {
        &self.labels.all[label as usize]
    }

    /// Where the action of this number leads.
    pub(super) fn target(&mut self, id: u32, number: u32) -> Option<u32> {
        if let Some(target) = self.steps_of(id)[number as usize].target {
            return target;
        }
        let node = &self.nodes[id as usize];
        let next = self
            .model
            .successor(&node.state, &node.steps.as_ref()?[number as usize].action);
        let target = next.map(|next| self.add(next));
        self.steps_of(id)[number as usize].target = Some(target);
        target
    }

    /// The label and the target of a step that was taken before.
    pub(super) fn retake(&mut self, id: u32, number: u32) -> (u32, u32) {
        (
            self.steps_of(id)[number as usize].label,
            self.target(id, number).expect(DETERMINISTIC),
        )
    }

    fn steps_of(&mut self, id: u32) -> &mut [Step] {
        let node = &mut self.nodes[id as usize];
        node.steps.get_or_insert_with(|| {
            let actions = self.model.listed(&node.state);
            self.steps += actions.len();
            let step = |action| Step {
                label: self.labels.number(self.model, &action),
                action,
                target: None,
            };
            actions.into_iter().map(step).collect()
        })
    }

    /// Whether it has much more than so many states that are needed.
    pub(super) fn is_crowded(&self, needed: usize) -> bool {
        self.nodes.len() > 4 * needed + if self.steps > STEPS { 0 } else { STATES }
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
