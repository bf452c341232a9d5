//! The native checks that accompany every proof: a bounded search on small values, and random walks on extreme ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use concord_checker::{Check, Checked};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use crate::execution::{Action, Choices, Execution, State};
use crate::property::Property;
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
/// The property of the search, which stands for all others.
const NO_VIOLATION: Property = "no_violation";

/// An execution that violates a property.
pub(crate) struct Found {
    pub(crate) ids: Vec<Value>,
    pub(crate) script: Vec<Action>,
    pub(crate) property: Property,
}

/// The result of the random walks.
#[derive(Default)]
pub(crate) struct Walks {
    pub(crate) steps: usize,
    /// The tags of the operations that were applied.
    pub(crate) applied: BTreeSet<usize>,
    pub(crate) found: Option<Found>,
}

impl Program {
    /// Returns the ids of the replicas of a search. There are fewer if their type has few values.
    pub(crate) fn small_ids(&self) -> Vec<Value> {
        (0..self.max_replicas(REPLICAS))
            .map_while(|index| self.id.nth(index))
            .collect()
    }

    fn random_ids(&self, count: usize, spread: Spread, random: &mut ChaCha8Rng) -> Vec<Value> {
        let ids = self.id.distinct(count, spread, random);
        match &ids[..] {
            [only] if self.is_anonymous() => vec![only.clone(); self.max_replicas(count)],
            _ => ids,
        }
    }

    fn max_replicas(&self, wanted: usize) -> usize {
        if self.rule == Rule::StateMachine {
            1
        } else {
            wanted
        }
    }
}

impl Execution {
    /// Returns the model of the bounded search.
    pub(crate) fn bounded(program: &Arc<Program>) -> Self {
        let mut ops = program.op.small_values(8, 3);
        // A single replica leaves room for more operations.
        if program.rule == Rule::StateMachine {
            ops.extend(program.op.small_values(24, 3));
            ops.extend(program.op.small_values(40, 8));
        }
        let ops = BTreeSet::from_iter(ops)
            .iter()
            .map(|op| program.op.to_json(op))
            .collect();
        Self {
            program: Arc::clone(program),
            ids: program.small_ids(),
            choices: Choices::Operations(ops, watch::flag()),
            property: NO_VIOLATION,
        }
    }

    /// Returns the violation of a script, without the steps that it does not need.
    pub(crate) fn shrink(&self, script: &[Action]) -> Option<Found> {
        let (mut script, mut property) = self.violation(script)?;
        for at in (0..script.len()).rev() {
            if at < script.len()
                && let Some(shorter) = self.violation(&without(&script, at, self.program.rule))
            {
                (script, property) = shorter;
            }
        }
        Some(Found {
            ids: self.ids.clone(),
            script,
            property,
        })
    }
}

/// Removes a step, and renumbers the later messages of its replica.
fn without(script: &[Action], at: usize, rule: Rule) -> Vec<Action> {
    let sender = |action: &Action| match *action {
        Action::Apply { replica, .. } => Some(replica),
        Action::Receive { replica, .. } => (rule == Rule::StateBased).then_some(replica),
    };
    let mut shorter = script.to_vec();
    let removed = sender(&shorter.remove(at));
    let earlier = script[..at]
        .iter()
        .filter(|action| sender(action) == removed)
        .count();
    for action in &mut shorter[at..] {
        if let Action::Receive { author, number, .. } = action
            && Some(*author) == removed
            && *number > earlier
        {
            *number -= 1;
        }
    }
    shorter
}

/// Searches breadth-first, up to the first violation.
pub(crate) fn search(model: &Execution, max_states: usize) -> (Checked<Execution>, Option<Found>) {
    let checked = Check::declared(model.clone())
        .threads(1)
        .max_states(max_states)
        .fail_fast()
        .run();
    let script = checked
        .path(model.property)
        .map(|path| Vec::from_iter(path.steps.iter().map(|(action, _)| action.clone())));
    let found = script.and_then(|script| model.shrink(&script));
    (checked, found)
}

/// Takes random walks until one violates a property.
pub(crate) fn walk(program: &Arc<Program>, count: usize, random: &mut ChaCha8Rng) -> Walks {
    let mut walks = Walks::default();
    for (index, replicas) in WALK_REPLICAS.into_iter().cycle().take(count).enumerate() {
        let spread = if index % 3 == 0 {
            Spread::Below(replicas + 2)
        } else {
            Spread::Extreme
        };
        let model = Execution::scripted(
            program,
            program.random_ids(replicas, spread, random),
            Vec::new(),
        );
        let mut state = model.start();
        let mut script = Vec::new();
        while state.failure.is_none() && script.len() < STEPS_PER_REPLICA * replicas {
            watch::poll();
            let step = (0..ATTEMPTS).find_map(|attempt| {
                // The last third of a walk prefers deliveries, so that replicas catch up.
                let is_quiet = 3 * script.len() > 2 * STEPS_PER_REPLICA * replicas
                    && attempt < ATTEMPTS / 2
                    && model.ids.len() > 1;
                let (action, tag) = random_action(&model, &state, spread, is_quiet, random);
                Some((model.take(&state, &action)?, action, tag))
            });
            let Some((next, action, tag)) = step else {
                break;
            };
            state = next;
            script.push(action);
            walks.applied.extend(tag);
        }
        walks.steps += script.len();
        if state.failure.is_some() {
            walks.found = model.shrink(&script);
            break;
        }
    }
    walks
}

/// Returns an action that may be possible, and the tag of its operation.
fn random_action(
    model: &Execution,
    state: &State,
    spread: Spread,
    is_quiet: bool,
    random: &mut ChaCha8Rng,
) -> (Action, Option<usize>) {
    let program = &model.program;
    let [replica, author] = [(); 2].map(|()| random.random_range(0..model.ids.len()));
    if !is_quiet && (replica == author || random.random_ratio(1, 4)) {
        let op = program.op.random(2, spread, random);
        return (
            Action::Apply {
                replica,
                op: program.op.to_json(&op),
            },
            Some(op.case().0),
        );
    }
    let count = |holder: usize| {
        state.world.replicas[holder].clock[author]
            .int()
            .unwrap_or(0) as usize
    };
    let number = match program.rule {
        Rule::OpBased => count(replica) + 1,
        _ if random.random_ratio(3, 4) => count(author),
        _ => random.random_range(0..=count(author)),
    };
    (
        Action::Receive {
            replica,
            author,
            number,
        },
        None,
    )
}
