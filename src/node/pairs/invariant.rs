//! Computes which pairs of facts can hold together.
//!
//! This is the h² reachability analysis of planning (Haslum and Geffner, "Admissible Heuristics for Optimal Planning",
//! 2000), once for each stage. Invariant: every two facts of a reachable state are a pair of that state's stage.

use std::collections::BTreeMap;

use fixedbitset::FixedBitSet;
use foldhash::fast::RandomState;
use indexmap::IndexSet;

use super::Unproved;
use super::defects::{self, Defect};
use super::pause::Pause;
use super::stage::Stage;
use super::system::{Fact, Input, Move, System};

/// The maximum size of all stages together.
const MAX_BYTES: usize = 1 << 30;

static EMPTY: FixedBitSet = FixedBitSet::new();

/// A symmetric relation on facts. A fact that can hold at all is paired with itself.
#[derive(Default)]
pub(super) struct Relation {
    rows: Vec<FixedBitSet>,
    /// The facts that are paired with themselves.
    present: FixedBitSet,
    /// The facts whose rows have grown since this was last cleared.
    changed: FixedBitSet,
}

/// The pairs of each reachable stage.
pub(super) type Invariant = BTreeMap<Stage, Relation>;

/// Checks the properties in one stage.
type CheckStage<'a> = dyn FnMut(&System, &Stage, &Relation) -> Result<(), Unproved> + 'a;

impl Relation {
    /// Returns the facts that can hold together with a fact.
    pub(super) fn row(&self, fact: Fact) -> &FixedBitSet {
        self.rows.get(fact).unwrap_or(&EMPTY)
    }

    /// Returns those of `facts` that can hold.
    pub(super) fn present(&self, facts: &FixedBitSet) -> Vec<Fact> {
        common(facts, &self.present).ones().collect()
    }

    /// Pairs a fact with each of `others`.
    pub(super) fn add(&mut self, fact: Fact, others: &FixedBitSet) {
        if others.is_subset(self.row(fact)) {
            return;
        }
        let mut new = others.clone();
        new.difference_with(self.row(fact));
        let count = self.rows.len().max(fact + 1).max(new.len());
        self.rows.resize(count, FixedBitSet::new());
        self.rows[fact].union_with(&new);
        for other in new.ones() {
            self.rows[other].grow_and_insert(fact);
        }
        if new.contains(fact) {
            self.present.grow_and_insert(fact);
        }
        self.changed.union_with(&new);
        self.changed.grow_and_insert(fact);
    }

    /// Pairs the facts that a move creates with each other, and with the facts in its frame.
    fn apply(&mut self, result: &Move, mut frame: FixedBitSet) {
        frame.grow_and_insert(result.after);
        if defects::has(Defect::UnpairedSends) {
            self.add(result.after, &frame);
            frame.remove(result.after);
        }
        (result.sends.iter()).for_each(|message| frame.grow_and_insert(*message));
        let after = (!defects::has(Defect::UnpairedSends)).then_some(&result.after);
        for fact in after.into_iter().chain(&result.sends) {
            self.add(*fact, &frame);
        }
    }

    fn bytes(&self) -> usize {
        let rows = self.rows.iter();
        rows.map(|row| size_of_val(row) + row.len() / 8).sum()
    }
}

/// Returns the intersection of two sets.
pub(super) fn common(first: &FixedBitSet, second: &FixedBitSet) -> FixedBitSet {
    let mut common = first.clone();
    common.intersect_with(second);
    common
}

/// Computes the least invariant, stage by stage. `check` gets each stage once its pairs are final.
pub(super) fn compute(
    system: &mut System,
    pause: &Pause,
    check: &mut CheckStage<'_>,
) -> Result<Invariant, Unproved> {
    let mut invariant = Invariant::new();
    let mut later = Invariant::from([(Stage::default(), initial(system)?)]);
    let mut bytes = 0;
    while let Some((stage, pairs)) = later.pop_first() {
        let mut closure = Closure {
            system,
            pause,
            stage,
            pairs,
            exits: IndexSet::default(),
        };
        closure.run(MAX_BYTES.saturating_sub(bytes))?;
        check(closure.system, &stage, &closure.pairs)?;
        closure.leave(&mut later)?;
        bytes += closure.pairs.bytes();
        invariant.insert(stage, closure.pairs);
    }
    Ok(invariant)
}

fn initial(system: &mut System) -> Result<Relation, Unproved> {
    let mut pairs = Relation::default();
    for node in 0..system.nodes() {
        let earlier = pairs.present.clone();
        for mut start in system.starts(node)? {
            start
                .sends
                .retain(|_| !defects::has(Defect::NoStartMessages));
            pairs.apply(&start, earlier.clone());
        }
    }
    Ok(pairs)
}

/// The computation of one stage.
struct Closure<'a> {
    system: &'a mut System,
    pause: &'a Pause,
    stage: Stage,
    pairs: Relation,
    /// The inputs with a move to a later stage.
    exits: IndexSet<(Fact, Input), RandomState>,
}

impl Closure<'_> {
    /// Adds the pairs that follow from the moves within the stage.
    fn run(&mut self, max_bytes: usize) -> Result<(), Unproved> {
        while !self.pairs.changed.is_clear() {
            let changed = std::mem::take(&mut self.pairs.changed);
            for node in 0..self.system.nodes() {
                for state in self.pairs.present(&self.system.states[node]) {
                    self.pause.point()?;
                    for input in self.due_inputs(state, &changed) {
                        self.follow(state, input)?;
                    }
                }
            }
            if self.pairs.bytes() > max_bytes {
                return Err("it needs more memory".to_owned());
            }
        }
        Ok(())
    }

    /// Returns the inputs of a local state whose frames may have grown.
    fn due_inputs(&self, state: Fact, changed: &FixedBitSet) -> Vec<Input> {
        let system = &*self.system;
        let node = system.local(state).node;
        let mut messages = common(&system.inboxes[node], self.pairs.row(state));
        let mut inputs = Vec::new();
        if changed.contains(state) {
            inputs.extend((0..system.ticks(state).len()).map(Input::Timer));
            inputs.extend(self.stage.call(system, state));
            inputs.extend(self.stage.faults(system, node));
        } else {
            messages.intersect_with(changed);
        }
        inputs.extend(messages.ones().map(Input::Receive));
        inputs.retain(|input| match input {
            Input::Receive(message) if defects::has(Defect::NoOwnMessages) => {
                system.link(*message).0 != node
            }
            Input::DataLoss => !defects::has(Defect::NoDataLosses),
            _ => true,
        });
        inputs
    }

    /// Returns the facts that can hold before and after a move of this input, or `None` if no state enables it.
    fn frame(&self, state: Fact, input: Input) -> Option<FixedBitSet> {
        let mut frame = self.pairs.row(state).clone();
        if let Input::Receive(message) = input {
            frame.intersect_with(self.pairs.row(message));
            frame.set(message, !defects::has(Defect::ConsumedMessage));
        }
        let has_all_nodes = (self.system.states.iter()).all(|states| !states.is_disjoint(&frame));
        frame.remove(state);
        has_all_nodes.then_some(frame)
    }

    fn follow(&mut self, state: Fact, input: Input) -> Result<(), Unproved> {
        // Most deliveries have no effect.
        let is_idle = |it: &Move| it.after == state && it.sends.is_empty() && it.replies.is_empty();
        if let (Input::Receive(_), Some(moves)) = (input, self.system.known_moves(state, input))
            && moves.iter().all(is_idle)
        {
            return Ok(());
        }
        let Some(frame) = self.frame(state, input) else {
            return Ok(());
        };
        self.pause.point()?;
        let moves = self.system.moves(state, input)?;
        let skipped = usize::from(moves.len() > 1 && defects::has(Defect::SkippedChoice));
        for result in &moves[skipped..] {
            for stage in self.stage.after(self.system, state, input, result) {
                if stage == self.stage {
                    self.pairs.apply(result, frame.clone());
                } else {
                    self.exits.insert((state, input));
                }
            }
        }
        if defects::has(Defect::SingleRound) {
            self.pairs.changed.clear();
        }
        Ok(())
    }

    /// Adds the pairs that follow from the other moves to their stages.
    fn leave(&mut self, later: &mut Invariant) -> Result<(), Unproved> {
        // The frames of the moves from each node to each stage.
        let mut kept = BTreeMap::<_, FixedBitSet>::new();
        for &(state, input) in &self.exits {
            self.pause.point()?;
            let node = self.system.local(state).node;
            let mut frame = self.frame(state, input).expect("frames only grow");
            if defects::has(Defect::StagesDropMessages) {
                (self.system.inboxes.iter()).for_each(|messages| frame.difference_with(messages));
            }
            for result in &*self.system.moves(state, input)? {
                let stages = self.stage.after(self.system, state, input, result);
                for stage in stages.into_iter().filter(|stage| *stage != self.stage) {
                    later.entry(stage).or_default().apply(result, frame.clone());
                    kept.entry((stage, node)).or_default().union_with(&frame);
                }
            }
        }
        for ((stage, _), kept) in kept {
            let later = later.entry(stage).or_default();
            // These pairs are symmetric, so whole rows can be copied.
            for fact in kept.ones() {
                later.rows[fact].union_with(&common(self.pairs.row(fact), &kept));
            }
            later.present.union_with(&kept);
        }
        Ok(())
    }
}
