//! The native checks that accompany every proof: a bounded search on small values, and random walks on extreme ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use concord_checker::{Check, Checked};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use crate::execution::{Action, Choices, Execution, State};
use crate::shape::Spread;
use crate::text::{Program, Rule};
use crate::value::Value;
use crate::watch;

/// The number of replicas of a search, by the checker or by the solver.
pub(crate) const REPLICAS: usize = 3;
/// The number of replicas of each walk. The largest exceeds what the checker supports.
const WALK_REPLICAS: [usize; 8] = [2, 3, 2, 3, 4, 2, 3, 12];
const STEPS_PER_REPLICA: usize = 14;
/// The number of random actions that a step of a walk tries.
const ATTEMPTS: usize = 20;

pub(crate) const NONDETERMINISTIC: &str =
    "the code is not deterministic: a violation does not replay";

/// The result of the random walks.
#[derive(Default)]
pub(crate) struct Walks {
    pub(crate) steps: usize,
    /// The tags of the operations that were applied.
    pub(crate) applied: BTreeSet<usize>,
    /// Whether some replica has left the initial state.
    pub(crate) has_changed_state: bool,
    /// An execution that violates a property.
    pub(crate) found: Option<Execution>,
}

impl Program {
    /// Returns the ids of the replicas of a search. There are fewer if their type has few values.
    pub(crate) fn small_ids(&self) -> Vec<Value> {
        let is_replicated = self.rule != Rule::StateMachine;
        let indices = 0..if is_replicated { REPLICAS } else { 1 };
        indices.map_while(|index| self.id.nth(index)).collect()
    }
}

impl Execution {
    /// Returns the model of the bounded search.
    pub(crate) fn bounded(program: &Arc<Program>) -> Self {
        let mut ops: BTreeSet<_> = program.op.small_values(8, 3).into_iter().collect();
        // A single replica leaves room for more operations.
        if program.rule == Rule::StateMachine {
            ops.extend(program.op.small_values(24, 3));
            ops.extend(program.op.small_values(40, 8));
        }
        let ops = ops.iter().map(|op| program.op.to_json(op)).collect();
        Self {
            choices: Choices::Operations(ops, watch::flag()),
            ..Self::scripted(program, program.small_ids(), Vec::new())
        }
    }

    /// Returns the violation of a script, without the steps that it does not need.
    pub(crate) fn shrink(&self, script: &[Action]) -> Option<Self> {
        let (mut found, _) = self.violation(script)?;
        for at in (0..found.script().len()).rev() {
            let shorter = found.without(at).and_then(|it| self.violation(&it));
            found = shorter.map_or(found, |(shorter, _)| shorter);
        }
        Some(found)
    }

    /// Removes a step of the script, and renumbers the later messages of its replica.
    fn without(&self, at: usize) -> Option<Vec<Action>> {
        let sender = |action: &Action| match *action {
            Action::Apply { replica, .. } => Some(replica),
            Action::Receive(it) => (self.program.rule == Rule::StateBased).then_some(it.replica),
        };
        let mut script = self.script().to_vec();
        let removed = sender(script.get(at)?);
        script.remove(at);
        let earlier = script[..at].iter().filter(|it| sender(it) == removed);
        let earlier = earlier.count();
        for action in &mut script[at..] {
            if let Action::Receive(delivery) = action
                && Some(delivery.author) == removed
                && delivery.number > earlier
            {
                delivery.number -= 1;
            }
        }
        Some(script)
    }

    /// Searches breadth-first, up to the first violation.
    pub(crate) fn search(
        &self,
        max_states: usize,
    ) -> Result<(Checked<Self>, Option<Self>), String> {
        let check = Check::declared(self.clone()).threads(1);
        let checked = check.max_states(max_states).fail_fast().run();
        if let Some(why) = checked.error() {
            return Err(why.to_owned());
        }
        let found = checked.path(self.property).map(|path| {
            let script: Vec<_> = path.steps.iter().map(|step| step.0.clone()).collect();
            self.shrink(&script).ok_or(NONDETERMINISTIC)
        });
        let found = found.transpose()?;
        Ok((checked, found))
    }
}

/// Takes random walks until one violates a property.
pub(crate) fn walk(
    program: &Arc<Program>,
    count: usize,
    random: &mut ChaCha8Rng,
) -> Result<Walks, String> {
    let mut walks = Walks::default();
    for (index, replicas) in WALK_REPLICAS.into_iter().cycle().take(count).enumerate() {
        let spread = match index % 3 {
            0 => Spread::Below(replicas + 2),
            _ => Spread::Extreme,
        };
        let mut ids = program.id.distinct(replicas, spread, random);
        if program.is_anonymous() && program.rule != Rule::StateMachine {
            ids.resize(replicas, ids[0].clone());
        }
        let model = Execution::scripted(program, ids, Vec::new());
        let mut state = model.start();
        let mut script = Vec::new();
        while state.failure.is_none() && script.len() < STEPS_PER_REPLICA * replicas {
            watch::poll();
            // The last third of a walk prefers deliveries, so that replicas catch up.
            let is_late = 3 * script.len() > 2 * STEPS_PER_REPLICA * replicas;
            let step = (0..ATTEMPTS).find_map(|attempt| {
                let is_quiet = is_late && attempt < ATTEMPTS / 2 && model.ids.len() > 1;
                let (action, tag) = random_action(&model, &state, spread, is_quiet, random);
                Some((model.take(&state, &action)?, action, tag))
            });
            let Some((next, action, tag)) = step else {
                break;
            };
            let mut replicas = state.world.replicas.iter().zip(&next.world.replicas);
            walks.has_changed_state |= replicas.any(|(old, new)| old.value != new.value);
            state = next;
            script.push(action);
            walks.applied.extend(tag);
        }
        walks.steps += script.len();
        if state.failure.is_some() {
            walks.found = Some(model.shrink(&script).ok_or(NONDETERMINISTIC)?);
            break;
        }
    }
    Ok(walks)
}

/// Returns an action that may be possible, and the tag of its operation.
fn random_action(
    Execution { program, ids, .. }: &Execution,
    state: &State,
    spread: Spread,
    is_quiet: bool,
    random: &mut ChaCha8Rng,
) -> (Action, Option<usize>) {
    let [replica, author] = [(); 2].map(|()| random.random_range(0..ids.len()));
    if !is_quiet && (replica == author || random.random_ratio(1, 4)) {
        let value = program.op.random(2, spread, random);
        let op = program.op.to_json(&value);
        return (Action::Apply { replica, op }, Some(value.case().0));
    }
    let number = match program.rule {
        Rule::OpBased => state.count(replica, author) + 1,
        _ if random.random_ratio(3, 4) => state.count(author, author),
        _ => random.random_range(0..=state.count(author, author)),
    };
    (Action::receive(replica, author, number), None)
}
