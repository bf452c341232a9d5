//! Fills the memoization tables by running the model on a state whose reads are recorded.

use concord_search::memo::{
    Decoder, Entry, Learner, MAX_PARTS, Machine, Missing, Move, NewValue, Question, Sample, View,
};
use concord_search::model::{Tabling, Wanted};
use concord_search::reads::{Reads, evaluate};
use foldhash::HashMap;

use super::Processes;
use super::rows::Rows;

/// The computation whose result a memoization table caches.
#[derive(Clone, Copy)]
enum Subject {
    /// The enabled actions of the process with this index, and their effects.
    Process(usize),
    /// The values of the predicates with these bits.
    Predicates(u64),
}

/// A memoized action: its kind, its fairness label, and its changes to the state's parts.
type Step = (u16, u32, Vec<(u8, NewValue)>);

struct ProcessLearner<'a, M: Processes> {
    model: &'a M,
    wanted: Wanted<'a, M>,
    infers_kinds: bool,
    rows: Rows<M>,
    subjects: HashMap<Question, Subject>,
    /// The interned action lists. Many states have equal lists, and sharing them keeps the tables in the CPU cache.
    lists: HashMap<Vec<Step>, u32>,
    /// The bit mask of the predicates that the search still needs.
    open: u64,
    /// For each predicate, the bit mask of the state's parts that it has ever read.
    footprints: Vec<u64>,
}

/// Returns the memoized form of a model, or `None` if it has no initial state, no parts or too many.
pub(super) fn memoize<'a, M: Processes>(
    model: &'a M,
    wanted: Wanted<'a, M>,
    infers_kinds: bool,
) -> Option<Tabling<'a>> {
    let rows = Rows::new(model.init_states().into_iter().next()?);
    if !(1..=MAX_PARTS).contains(&rows.width()) {
        return None;
    }
    let mut machine = Machine::default();
    machine.tables.views = (0..rows.width() as u8).map(View::Part).collect();
    let mut learner = ProcessLearner {
        model,
        footprints: vec![0; wanted.conditions.len()],
        wanted,
        rows,
        infers_kinds,
        subjects: HashMap::default(),
        lists: HashMap::default(),
        open: u64::MAX,
    };
    for process in 0..model.processes() {
        let question = machine.tables.question();
        learner.subjects.insert(question, Subject::Process(process));
        machine.first.push(question);
    }
    learner.group(&mut machine);
    Some(Tabling(Box::new(learner), machine))
}

impl<M: Processes> ProcessLearner<'_, M> {
    fn group(&mut self, machine: &mut Machine) {
        for (bits, question) in machine.group(&self.footprints, self.open) {
            self.subjects.insert(question, Subject::Predicates(bits));
        }
    }

    /// Executes a process's actions in the loaded state. Returns the id of their memoized list, and the parts that they
    /// read.
    fn process(&mut self, process: usize, machine: &mut Machine) -> (u32, Reads) {
        let (recording, mut actions, mut steps) = (self.rows.record(), Vec::new(), Vec::new());
        self.model
            .process_actions(self.rows.state(), process, &mut actions);
        recording.read_copies();
        for action in actions {
            let Some(next) = self.model.next_state(self.rows.state(), action.clone()) else {
                recording.forget_copies();
                if self.infers_kinds {
                    // Lets reports name a kind that was never taken.
                    (self.wanted.classify)(None, &action);
                }
                continue;
            };
            // The boundary's reads key this result, so the first step that leaves the boundary is a miss.
            machine.is_bounded |= !self.model.within_boundary(&next);
            let mut changes = Vec::new();
            self.rows.changes(next, &recording, |part, value| {
                changes.push((part, NewValue::Value(value)));
            });
            let (kind, label) = self.wanted.kind_and_label(None, &action, machine);
            steps.push((kind, label, changes));
        }
        let list = self.lists.entry(steps);
        (
            *list.or_insert_with_key(|steps| add_list(steps, machine)),
            recording.take_reads(),
        )
    }

    /// Evaluates the predicates in the mask `bits` on the current state. Returns the id of their interned truth values,
    /// and the state parts that they read. If a predicate reads a part for the first time, regroups the predicates by
    /// the parts that they read, and returns `None`.
    fn predicates(&mut self, bits: u64, machine: &mut Machine) -> Option<(u32, Reads)> {
        let recording = self.rows.record();
        let mut all = Reads::NONE;
        let values = evaluate(bits, &mut self.footprints, &mut |bit| {
            let value = self.wanted.conditions[bit].holds(self.model, self.rows.state());
            let reads = recording.take_reads();
            reads.order().iter().for_each(|part| all.add(*part));
            (value, reads.set)
        });
        if values.is_none() {
            self.group(machine);
        }
        Some((machine.add_values(values?), all))
    }
}

impl<M: Processes> Learner for ProcessLearner<'_, M> {
    fn width(&self) -> usize {
        self.rows.width()
    }

    fn initial(&mut self, _: &mut Machine) -> Vec<u32> {
        let mut states = self.model.init_states();
        states.retain(|state| self.model.within_boundary(state));
        states
            .into_iter()
            .flat_map(|state| self.rows.row(state))
            .collect()
    }

    fn learn(&mut self, missing: &Missing, machine: &mut Machine) {
        let Missing { question, row } = missing;
        self.rows.load(row);
        let learnt = match self.subjects[question] {
            Subject::Process(process) => Some(self.process(process, machine)),
            Subject::Predicates(bits) => self.predicates(bits, machine),
        };
        if let Some((answer, reads)) = learnt {
            machine.tables.learn(*question, row, reads.order(), answer);
        }
    }

    fn narrow(&mut self, open: u64, machine: &mut Machine) {
        self.open = open;
        self.group(machine);
    }

    fn difference(
        &mut self,
        sample: &Sample<'_>,
        open: u64,
        machine: &mut Machine,
    ) -> Option<String> {
        self.rows.load(sample.row);
        let (model, state) = (self.model, self.rows.state().clone());
        let wanted = &self.wanted;
        let difference =
            sample.predicate_difference(wanted.conditions, open, |it| it.holds(model, &state));
        let mut actions = Vec::new();
        model.actions(&state, &mut actions);
        let steps = actions
            .into_iter()
            .filter_map(|it| Some((it.clone(), model.next_state(&state, it)?)));
        difference.or_else(|| {
            sample.step_difference(steps, |action, next, row| {
                self.rows.load(row);
                (next == *self.rows.state()).then(|| wanted.kind_and_label(None, action, machine))
            })
        })
    }

    fn decoder(&self) -> &dyn Decoder {
        &self.rows
    }
}

fn add_list(steps: &[Step], machine: &mut Machine) -> u32 {
    let moves = steps.iter().map(|(kind, label, changes)| {
        Entry::Move(machine.add_move(&Move {
            kind: *kind,
            label: *label,
            changes,
            later: None,
        }))
    });
    let moves: Vec<_> = moves.collect();
    machine.add_list(&moves)
}
