//! Shrinks the script of a failure: its operations, faults and nodes.
//!
//! Delta debugging (Zeller and Hildebrandt, 2002) removes events. It stalls when later operations refer to positions
//! that a removal shifts, so seeded random mutations follow. Invariant: the current script shows a failure of the same
//! cause.
//!
//! Periodic timers make a script *rigid*: it stays long, because time passes only by their firings, and an attempt puts
//! most removed events back. Removing single events until none is left would take thousands of long attempts for a few
//! steps. So new, short walks first seek the same failure, and a script that stays rigid gets only the passes that are
//! likely to pay.
//!
//! The attempts for a livelock take few fair steps, so they can *slip* to a script that merely settles slowly. The
//! shrinker then returns to the last script before the slip, and goes on with more fair steps.

use std::iter::successors;

use rand::{RngExt as _, SeedableRng as _};

use super::run::{End, Script, System, Walker, Witness};
use super::scheduler::is_fault;
use super::{Cause, Effect, Event, EventKind, Matching, Purpose, Random};

/// The maximum number of steps that the attempts for one failure take together.
const MAX_STEPS: usize = 500_000;
/// The maximum number of fair steps of an attempt. The result is then checked against the whole limit.
const SHORT_SETTLE: usize = 200;
/// The factor by which that maximum grows after a slip.
const SETTLE_GROWTH: usize = 3;
/// The maximum number of mutations in a row that remove nothing.
const MAX_MUTATIONS: usize = 600;
/// The number of firings of timers with durations above which a script is rigid.
const MAX_TIMEOUTS: usize = 32;
/// The maximum number of short walks that seek the failure of a rigid script.
const NEW_WALKS: u64 = 32;
/// The maximum number of chunks into which a pass cuts a rigid script.
const MAX_CHUNKS: usize = 32;
/// That maximum once the attempts are [costly](Shrinker::is_costly).
const MAX_COSTLY_CHUNKS: usize = 8;
/// The number of fair steps that the counterexample of a livelock shows.
const SHOWN_STEPS: usize = 16;

/// An event of the current script as an attempt takes it, or `None` if the attempt omits it.
type Edit = Option<(Event, i8)>;

/// The caller's control of a shrinking that may take long.
pub trait Supervisor {
    /// Returns whether to make no more attempts.
    fn should_stop(&self) -> bool;

    /// Returns whether a livelock lasts for the whole limit of fair steps. The caller can record it in the same replay.
    fn confirm_livelock(&self, script: &Script) -> bool;

    /// Receives each script that is better than the earlier ones. [`complete`] turns it into a result.
    fn improved(&self, _script: &Script) {}
}

/// A supervisor that allows no attempt.
struct Stopped<'a>(&'a dyn Supervisor);

impl Supervisor for Stopped<'_> {
    fn confirm_livelock(&self, script: &Script) -> bool {
        self.0.confirm_livelock(script)
    }

    fn should_stop(&self) -> bool {
        true
    }
}

/// Returns the result of [`shrink`] without further attempts. `best` is the last script that its supervisor has received.
pub fn complete(
    system: &System<'_>,
    walk: &Script,
    witness: &Witness,
    best: Option<&Script>,
    supervisor: &dyn Supervisor,
) -> Option<Script> {
    let completed = best.and_then(|best| {
        let steps = best.events.len();
        shrink(
            system,
            best,
            &Witness {
                steps,
                ..witness.clone()
            },
            &Stopped(supervisor),
        )
    });
    // The attempts settle only briefly, so the livelock of `best` may be none.
    completed.or_else(|| shrink(system, walk, witness, &Stopped(supervisor)))
}

/// Returns a small script with the failure of a witness, or `None` if that does not recur. A script that ends in a
/// suspected livelock has a last event [`EventKind::Settle`].
pub fn shrink(
    system: &System<'_>,
    walk: &Script,
    witness: &Witness,
    supervisor: &dyn Supervisor,
) -> Option<Script> {
    let original = prefix(walk, witness);
    let full = system.profile.settle_steps;
    let mut shrinker = Shrinker {
        system,
        cause: &witness.failure.cause,
        script: original.clone(),
        shortest: original.clone(),
        history: vec![original.clone()],
        verified: original.events.len(),
        has_slipped: false,
        settle_steps: None,
        is_liveness: witness.is_liveness,
        hidden_calls: usize::MAX,
        steps: 0,
        spent: 0,
        allowance: system.simulator.work().walk_steps as usize,
        put_back: Vec::new(),
        examined: usize::MAX,
        supervisor,
    };
    if witness.is_liveness {
        return shrinker.shrink_liveness();
    }
    shrinker.settle_steps = Some(SHORT_SETTLE.min(full));
    shrinker.redraw(SHORT_SETTLE.min(full));
    shrinker.minimize();
    let Replay {
        whole, scripted, ..
    } = shrinker.confirm(full).or_else(|| {
        shrinker.script = original;
        shrinker.confirm(full)
    })?;
    // The fair steps have lengthened the script, and only many further attempts could make up for that.
    let is_longer = shrinker.shortest.events.len() < whole.events.len();
    shrinker.script = if is_longer && (supervisor.should_stop() || shrinker.is_costly()) {
        shrinker.shortest.clone()
    } else {
        whole
    };
    shrinker.settle_steps = None;
    shrinker.steps = 0;
    shrinker.examined = usize::MAX;
    shrinker.remove_events(scripted);
    shrinker.simplify();
    shrinker.remove_events(scripted);
    shrinker.remove_nodes();
    Some(shrinker.script)
}

/// Returns the part of a walk from which a witness is shrunk.
fn prefix(walk: &Script, witness: &Witness) -> Script {
    let last_call = walk.events.iter().rposition(is_call);
    let calls_end = last_call
        .filter(|_| witness.is_liveness)
        .map_or(0, |index| index + 1);
    walk.with_events(&walk.events[..witness.steps.max(calls_end)])
}

struct Shrinker<'a> {
    system: &'a System<'a>,
    cause: &'a Cause,
    script: Script,
    /// The shortest script so far that violates an invariant without further fair steps.
    shortest: Script,
    /// The ever shorter scripts that have seemed to violate a liveness property, beginning with the walk's.
    history: Vec<Script>,
    /// The length of the last script that was checked for a slip.
    verified: usize,
    /// Whether the current script is known to settle, given more fair steps.
    has_slipped: bool,
    /// The maximum number of fair steps after the script, or `None` if it must fail without them.
    settle_steps: Option<usize>,
    is_liveness: bool,
    /// The number of calls among the fair steps of a livelock. It must not grow, because a report omits most of those.
    hidden_calls: usize,
    /// The number of steps of the attempts that count against [`MAX_STEPS`].
    steps: usize,
    /// The number of steps of all attempts and new walks.
    spent: usize,
    /// The number of steps that the system takes in a few seconds. A clock would make the result vary.
    allowance: usize,
    /// The overdue events that the last attempt has taken.
    put_back: Vec<Event>,
    /// The length of the script at the start of the last round of removals.
    examined: usize,
    supervisor: &'a dyn Supervisor,
}

/// An attempt that has shown the failure.
struct Replay {
    /// The events that were taken, including the fair ones.
    whole: Script,
    /// The number of events before the fair ones.
    scripted: usize,
    end: End,
}

impl Shrinker<'_> {
    /// Shrinks the violation of a liveness property, with as few fair steps in each attempt as it needs.
    fn shrink_liveness(&mut self) -> Option<Script> {
        let full = self.system.profile.settle_steps;
        let limits = successors(Some(SHORT_SETTLE), |limit| limit.checked_mul(SETTLE_GROWTH));
        for limit in limits.take_while(|limit| *limit < full).chain([full]) {
            // A limit that does not expose the last slip would repeat it.
            if self.has_slipped && limit < full && self.fails_within(limit) {
                continue;
            }
            self.backtrack(limit);
            self.settle_steps = Some(limit);
            self.redraw(limit);
            self.minimize();
            if self.has_slipped {
                continue;
            }
            let Some(replay) = self.confirm(limit) else {
                continue;
            };
            let mut script = replay.whole;
            if !matches!(replay.end, End::CutOff(_)) {
                return Some(script);
            }
            script.events.truncate(replay.scripted);
            script.events.push(Event::new(EventKind::Settle, 0));
            if limit == full || self.supervisor.confirm_livelock(&script) {
                return Some(script);
            }
            self.has_slipped = true;
        }
        None
    }

    /// Returns whether the current script shows the failure under another limit of fair steps.
    fn fails_within(&mut self, limit: usize) -> bool {
        let usual = self.settle_steps.replace(limit);
        let replay = self.replay(self.script.nodes, &self.edits());
        self.settle_steps = usual;
        replay.is_some()
    }

    /// Bisects the history for the last script that fails under this limit, and makes it the current one.
    fn backtrack(&mut self, limit: usize) {
        let mut failing = 0_usize;
        while failing + 1 < self.history.len() && !self.supervisor.should_stop() {
            let middle = failing.midpoint(self.history.len());
            self.script = self.history[middle].clone();
            if self.fails_within(limit) {
                failing = middle;
            } else {
                self.history.truncate(middle);
            }
        }
        self.history.truncate(failing + 1);
        self.script = self.history[failing].clone();
        self.verified = self.script.events.len();
        self.has_slipped = false;
    }

    /// Makes a script that shows the failure the current one.
    fn accept(&mut self, script: Script) {
        let length = script.events.len();
        let is_shorter = length < self.script.events.len();
        self.script = script;
        let Some(limit) = self.settle_steps.filter(|_| self.is_liveness) else {
            return;
        };
        // A script collapses after a slip, so a check at each halving notices one early.
        let full = self.system.profile.settle_steps;
        if 2 * length < self.verified && limit < full {
            self.verified = length;
            self.has_slipped = !self.fails_within(limit.saturating_mul(SETTLE_GROWTH).min(full));
        }
        if !self.has_slipped {
            self.supervisor.improved(&self.script);
            if is_shorter {
                self.history.push(self.script.clone());
            }
        }
    }

    fn should_stop(&self) -> bool {
        self.has_slipped || self.supervisor.should_stop()
    }

    /// Returns whether the script is still rigid after the allowance. It then loses only large chunks, calls and faults.
    fn is_costly(&self) -> bool {
        self.spent > self.allowance && self.is_rigid()
    }

    /// Replaces a rigid script with a shorter walk that shows the same failure, if a few new ones include such a walk.
    fn redraw(&mut self, settle_steps: usize) {
        let seed = self.script.seed.into();
        for number in 0..NEW_WALKS {
            if !self.is_rigid() || self.spent > self.allowance / 2 || self.should_stop() {
                return;
            }
            let walker = Walker {
                seed,
                steps: Some(self.script.events.len() / 4),
                settle_steps,
                keeps_going: true,
                is_cancelled: &|| false,
            };
            let Some(walk) = self.system.walk(walker, number) else {
                continue;
            };
            self.spent += walk.script.events.len();
            let mut witnesses = walk.witnesses.iter();
            let witness = witnesses.find(|it| it.failure.cause == *self.cause);
            let script = witness.map(|it| prefix(&walk.script, it));
            if let Some(script) = script.filter(|it| it.events.len() < self.script.events.len()) {
                self.accept(script);
            }
        }
    }

    fn minimize(&mut self) {
        self.hidden_calls = usize::MAX;
        self.examined = usize::MAX;
        self.attempt(self.script.nodes, &self.edits());
        self.remove_events(0);
        self.remove_nodes();
        self.mutate();
        self.remove_events(0);
        self.remove_nodes();
        self.simplify();
    }

    fn is_rigid(&self) -> bool {
        let events = self.script.events.iter();
        events.filter(|it| it.kind == EventKind::Timeout).count() > MAX_TIMEOUTS
    }

    /// Returns whether the script has lost a third of its events since the start of the last round of removals.
    fn has_collapsed(&self) -> bool {
        self.script.events.len() <= self.examined - self.examined / 3
    }

    /// Replays the script with this limit of fair steps. That of a livelock first gets the steps that a report shows.
    fn confirm(&mut self, limit: usize) -> Option<Replay> {
        let nodes = self.script.nodes;
        let edits = self.edits();
        self.settle_steps = Some(limit.min(SHORT_SETTLE));
        let short = self.is_liveness.then(|| self.replay(nodes, &edits));
        self.settle_steps = Some(limit);
        if let Some(Replay {
            whole,
            scripted,
            end: End::CutOff(_),
        }) = short.flatten()
        {
            let shown = whole.events.into_iter().take(scripted + SHOWN_STEPS);
            let shown: Vec<_> = shown.map(|event| Some((event, 0))).collect();
            if let Some(replay) = self.replay(nodes, &shown) {
                return Some(replay);
            }
        }
        self.replay(nodes, &edits)
    }

    fn edits(&self) -> Vec<Edit> {
        let events = self.script.events.iter();
        events.map(|event| Some((event.clone(), 0))).collect()
    }

    /// Takes the events that are still enabled, until the failure shows.
    fn replay(&mut self, nodes: u8, edits: &[Edit]) -> Option<Replay> {
        let empty = Script {
            nodes,
            ..self.script.with_events(&[])
        };
        let mut run = self.system.start(&empty, Purpose::Attempt);
        // The new number of each step of the current script.
        let mut numbers = vec![Some(0)];
        self.put_back.clear();
        for edit in edits {
            let log = run.execution.log();
            if log.has_ended || log.has(self.cause) {
                break;
            }
            let effect = edit.clone().map(|(mut event, shift)| {
                let had_messages = !event.messages.is_empty();
                event.messages.retain_mut(|message| {
                    let number = numbers.get(message.step as usize).copied().flatten();
                    let Some(number) = number else {
                        return false;
                    };
                    message.step = number;
                    true
                });
                if had_messages && event.messages.is_empty() {
                    return Effect::Disabled;
                }
                // Time cannot pass a deadline, nor a segment the one before it, so the removal of one step would
                // otherwise disable all later ones.
                while run.script.events.len() < edits.len()
                    && let Some(overdue) = run.execution.overdue(&event)
                {
                    self.put_back.push(overdue.clone());
                    if run.take(overdue, Matching::Exact) == Effect::Disabled {
                        break;
                    }
                }
                run.take(event, Matching::Nearest(shift))
            });
            let is_taken = effect.is_some_and(|effect| effect != Effect::Disabled);
            numbers.push(is_taken.then_some(run.script.events.len() as u32));
        }
        run.execution.boot();
        let scripted = run.script.events.len();
        run.execution.check(true);
        let mut end = End::Abandoned;
        if let Some(limit) = self.settle_steps {
            end = run.settle(limit, &mut |run| {
                let log = run.execution.log();
                !log.has(self.cause) && (self.is_liveness || !log.has_met_goals)
            });
            run.execution.check(true);
        }
        if self.is_liveness {
            run.check_liveness(end);
        }
        self.steps += run.script.events.len() + 1;
        self.spent += run.script.events.len();
        run.execution.log().has(self.cause).then_some(Replay {
            whole: run.script,
            scripted,
            end,
        })
    }

    /// Makes the result of an attempt the current script, if it shows the failure.
    fn attempt(&mut self, nodes: u8, edits: &[Edit]) -> bool {
        if self.steps > MAX_STEPS || self.should_stop() {
            return false;
        }
        let Some(mut replay) = self.replay(nodes, edits) else {
            return false;
        };
        // Overdue events can make an attempt longer than its edits.
        if replay.scripted > self.script.events.len() {
            return false;
        }
        if !self.is_liveness && replay.whole.events.len() < self.shortest.events.len() {
            self.shortest = replay.whole.clone();
            self.supervisor.improved(&self.shortest);
        }
        let fair = replay.whole.events.split_off(replay.scripted);
        if self.is_liveness && matches!(replay.end, End::CutOff(_)) {
            let calls = fair.iter().filter(|event| is_call(event)).count();
            if calls > self.hidden_calls {
                return false;
            }
            self.hidden_calls = calls;
        }
        self.accept(replay.whole);
        true
    }

    /// Removes the events that `selects` accepts, if that keeps the failure.
    fn remove(&mut self, selects: impl Fn(usize, &Event) -> bool) -> bool {
        let events = self.script.events.iter().enumerate();
        let kept =
            events.map(|(index, event)| (!selects(index, event)).then(|| (event.clone(), 0)));
        let edits = Vec::from_iter(kept);
        edits.contains(&None) && self.attempt(self.script.nodes, &edits)
    }

    /// Removes events until no single one can be removed. A rigid script keeps its first `reduced` events, and gets
    /// another round only while it collapses.
    fn remove_events(&mut self, reduced: usize) {
        if self.is_rigid() && !self.has_collapsed() {
            return;
        }
        let first = if self.is_rigid() { reduced } else { 0 };
        let mut kinds = Vec::from_iter(self.script.events.iter().map(|event| event.kind));
        kinds.sort_unstable_by_key(|kind| *kind as usize);
        kinds.dedup();
        for kind in kinds {
            self.remove(|index, event| index >= first && event.kind == kind);
        }
        loop {
            self.examined = self.script.events.len();
            let count = self.examined.saturating_sub(first);
            let sizes = successors(Some(count.div_ceil(2)), |size| Some(size / 2));
            for size in sizes.take_while(|size| *size > 2) {
                let max = if self.is_costly() {
                    MAX_COSTLY_CHUNKS
                } else {
                    MAX_CHUNKS
                };
                if !self.is_rigid() || self.script.events.len() / size <= max {
                    self.remove_chunks(first, size);
                }
            }
            // Large chunks are cheaper to try again than single events.
            if !(self.is_rigid() && self.has_collapsed()) {
                self.remove_chunks(first, 2);
                self.remove_chunks(first, 1);
            }
            let is_stuck = self.script.events.len() == self.examined;
            if is_stuck || self.is_rigid() && !self.has_collapsed() {
                return;
            }
        }
    }

    /// Tries to remove each chunk of `size` events, from the last one to the index `first`. Pairs overlap.
    fn remove_chunks(&mut self, first: usize, size: usize) {
        let stride = if size > 2 { size } else { 1 };
        let source = |event: &Event| (event.kind, event.node, event.peer);
        // If an attempt puts a firing or a segment back, it would do the same with the earlier ones of that source.
        let mut futile = Vec::new();
        let mut end = self.script.events.len();
        while end > first {
            let gap = end.saturating_sub(size).max(first)..end;
            let sources = Vec::from_iter(self.script.events[gap.clone()].iter().map(source));
            end = end.saturating_sub(stride);
            if size <= 2 && self.is_rigid() && sources.iter().any(|it| futile.contains(it)) {
                continue;
            }
            let is_promising = size > 2 || size == 1 && is_input(&self.script.events[gap.start]);
            if !is_promising && self.is_costly() {
                continue;
            }
            if self.remove(|index, _| gap.contains(&index)) {
                end = gap.start.min(self.script.events.len());
            }
            let put_back = self.put_back.iter().map(source);
            futile.extend(put_back.filter(|it| sources.contains(it)));
        }
    }

    /// Removes each node that the failure does not need, and renumbers the later ones.
    fn remove_nodes(&mut self) {
        for node in (0..self.script.nodes).rev() {
            if self.script.nodes > self.system.profile.min_nodes {
                let events = self.script.events.iter();
                let edits = Vec::from_iter(events.map(|event| Some((without(event, node)?, 0))));
                self.attempt(self.script.nodes - 1, &edits);
            }
        }
    }

    /// Removes operations while it changes the arguments or the authors of others.
    fn mutate(&mut self) {
        let mut random = Random::seed_from_u64(0);
        let mut failures = 0;
        loop {
            let operations = operations(&self.script);
            if failures >= MAX_MUTATIONS.min(3 * operations.len().pow(2)) || self.is_costly() {
                return;
            }
            let mut edits = self.edits();
            let mut pick = || operations[random.random_range(0..operations.len())];
            let picked = [pick(), pick(), pick()];
            let removed = [0, 1, 1, 1, 2, 2, 3][random.random_range(0..7)];
            for index in &operations {
                if let Some((event, shift)) = &mut edits[*index] {
                    if *index >= picked[0] && random.random_ratio(1, 6) {
                        *shift = [-1, -1, 1][random.random_range(0..3)];
                    }
                    if random.random_ratio(1, 8 * operations.len() as u32) {
                        event.node = random.random_range(0..self.script.nodes);
                    }
                }
            }
            picked[..removed]
                .iter()
                .for_each(|index| edits[*index] = None);
            let is_accepted = self.attempt(self.script.nodes, &edits);
            failures = if is_accepted && removed > 0 {
                0
            } else {
                failures + 1
            };
        }
    }

    /// Restores the reads, and removes the faults within steps, delays and random seeds, that the failure does not depend on.
    fn simplify(&mut self) {
        let simplifications: [fn(&mut Event); 6] = [
            |event| event.crash_point = 0,
            |event| event.is_power_loss = false,
            |event| event.skew = 0,
            |event| event.is_unread = false,
            |event| event.time = 0,
            |event| event.seed = 0,
        ];
        let is_rigid = self.is_rigid();
        for simplify in simplifications {
            let mut apply = |selects: &dyn Fn(usize) -> bool| {
                let mut edits = self.edits();
                for (index, edit) in edits.iter_mut().enumerate() {
                    edit.iter_mut()
                        .filter(|_| selects(index))
                        .for_each(|(event, _)| simplify(event));
                }
                let is_done = edits == self.edits() || self.attempt(self.script.nodes, &edits);
                (is_done, edits.len())
            };
            if let (false, count) = apply(&|_| true)
                && !is_rigid
            {
                (0..count).for_each(|only| _ = apply(&|index| index == only));
            }
        }
    }
}

fn is_call(event: &Event) -> bool {
    event.kind == EventKind::Call
}

fn is_input(event: &Event) -> bool {
    is_call(event)
        || is_fault(event.kind)
        || event.kind == EventKind::BackUp
        || event.crash_point > 0
}

/// Returns the indices of the events that select one of several operations.
fn operations(script: &Script) -> Vec<usize> {
    let is_operation = |event: &Event| {
        matches!(event.kind, EventKind::Apply | EventKind::Call) && event.name.is_some()
    };
    let indices = 0..script.events.len();
    indices
        .filter(|index| is_operation(&script.events[*index]))
        .collect()
}

/// Returns an event in a cluster that lacks a node, or `None` if it needs that node.
fn without(event: &Event, node: u8) -> Option<Event> {
    use EventKind::{Heal, Partition, SendDelta, Session};
    let has_node = !matches!(event.kind, Partition | Heal);
    let has_peer = !event.messages.is_empty() || matches!(event.kind, SendDelta | Session);
    if has_node && event.node == node || has_peer && event.peer == node {
        return None;
    }
    let lower = (1 << node) - 1;
    Some(Event {
        node: event.node - u8::from(event.node > node),
        peer: event.peer - u8::from(event.peer > node),
        group: event.group & lower | event.group >> 1 & !lower,
        ..event.clone()
    })
}
