//! Repeats a counterexample on a network that merges no messages.
//!
//! That network holds *surplus* copies, which the search has merged. A retransmission usually changes nothing when it
//! arrives after its original, and then the counterexample is real.

use concord_checker::cluster::{Action, ActionOf, Cluster, Packet, letter};
use concord_checker::stateright::Model as _;
use concord_search::model::{Checkable as _, PREEMPTIONS, SCRIPT, set_bound};

use super::State;
use crate::Model;
use crate::cluster::{Adapter, Message};

/// The maximum number of surplus copies that are removed after one step. Their responses could go on forever.
const MAX_REMOVALS: usize = 256;
/// The number of times that a cycle is taken. A copy that is left in one round can block a FIFO link in the next.
const ROUNDS: usize = 3;

/// Describes the merged message without which a path is no counterexample, if there is one.
pub(super) fn reliance(
    model: &Model,
    states: &[State],
    actions: &[Action<Adapter>],
    cycle_start: Option<usize>,
) -> Option<String> {
    let mut packets = states.iter().flat_map(|state| state.network.packets());
    if model.protocol.is_simplified
        || !model.protocol.merges
        || !packets.any(|packet| packet.message.is_repeated)
    {
        return None;
    }
    let mut replay = Replay {
        model: unmerged(model),
        state: states[0].clone(),
    };
    let stem_length = cycle_start.unwrap_or(actions.len());
    let cycle = stem_length..actions.len();
    for step in (0..stem_length).chain(cycle.clone().cycle().take(ROUNDS * cycle.len())) {
        if !replay.take(&actions[step]) {
            replay.remove_surplus(&states[step], true);
            if !replay.take(&actions[step]) {
                let copy = replay.surplus(&states[step]).next();
                return Some(explanation(model, copy));
            }
        }
        replay.remove_surplus(&states[step + 1], false);
    }
    // Any message can be late in a finite path, but a fair one must deliver it.
    cycle_start?;
    let last = &states[actions.len()];
    replay.remove_surplus(last, true);
    let is_delivered = |packet: &&Packet<Message>| {
        let mut actions = actions[cycle.clone()].iter();
        actions.any(|action| delivered(action).as_ref() == Some(*packet))
    };
    let copy = replay.surplus(last).find(|packet| !is_delivered(packet))?;
    Some(explanation(model, Some(copy)))
}

fn explanation(model: &Model, copy: Option<&Packet<Message>>) -> String {
    let subject = copy.map_or_else(
        || "a message".to_owned(),
        |Packet { to, from, message }| {
            let text = crate::json::excerpt(&model.protocol.table.describe(&message.body));
            format!("{text} {} -> {}", letter(*from), letter(*to))
        },
    );
    format!(
        "this path exists only because the search has merged copies of {subject}, and a real one may remain; bound \
         their timer with `timer_firings` instead"
    )
}

/// Returns the model with the same bounds, but without merges.
fn unmerged(model: &Model) -> Model {
    let adapter = Adapter {
        merges: false,
        timer_coverage: Default::default(),
        ..model.protocol.clone()
    };
    let mut copy = Cluster::new(adapter, model.bounds.clone(), |_| Vec::new()).with_real_network();
    let defaults = copy.bounds();
    for (name, value) in &model.bounds() {
        // The surplus copies need further steps, which a schedule could rule out.
        if defaults.get(name) != Some(value)
            && ![PREEMPTIONS, SCRIPT].contains(&name.as_str())
            && let Some(value) = value.as_u64()
        {
            set_bound(&mut copy, name, value).expect("the original has this bound");
        }
    }
    copy
}

fn delivered(action: &Action<Adapter>) -> Option<Packet<Message>> {
    let ActionOf::Deliver { to, from, message } = action.clone() else {
        return None;
    };
    Some(Packet { to, from, message })
}

/// Returns the message that an action removes without delivering it and without spending a budget.
fn dropped(action: &Action<Adapter>) -> Option<Packet<Message>> {
    let ActionOf::Drop {
        to, from, message, ..
    } = action.clone()
    else {
        return None;
    };
    Some(Packet { to, from, message })
}

fn copies(state: &State, packet: &Packet<Message>) -> usize {
    let packets = state.network.packets().iter();
    packets.filter(|other| *other == packet).count()
}

/// An execution without merges.
struct Replay {
    model: Model,
    state: State,
}

impl Replay {
    /// Takes an action, and returns whether it was enabled.
    fn take(&mut self, action: &Action<Adapter>) -> bool {
        let Some(next) = self.model.next_state(&self.state, action.clone()) else {
            return false;
        };
        self.state = next;
        true
    }

    /// Returns the messages of which more copies are in flight than in the corresponding state of the search.
    fn surplus<'a>(&'a self, merged: &'a State) -> impl Iterator<Item = &'a Packet<Message>> {
        let packets = self.state.network.packets().iter();
        packets.filter(|packet| copies(&self.state, packet) > copies(merged, packet))
    }

    /// Drops surplus copies, or delivers them if that changes no node. Unless `is_urgent`, a delivery waits for that of
    /// the original, because it may restart a timer.
    fn remove_surplus(&mut self, merged: &State, is_urgent: bool) {
        for _ in 0..MAX_REMOVALS {
            let surplus: Vec<_> = self.surplus(merged).cloned().collect();
            if surplus.is_empty() {
                return;
            }
            let is_removal = |action: &Action<Adapter>| match delivered(action) {
                Some(packet) => {
                    surplus.contains(&packet) && (is_urgent || copies(merged, &packet) == 0)
                }
                None => dropped(action).is_some_and(|it| surplus.contains(&it)),
            };
            let mut actions = Vec::new();
            self.model.actions(&self.state, &mut actions);
            // On a FIFO link, the surplus copy is the newest one, whose drop is listed last.
            let harmless = actions
                .into_iter()
                .rev()
                .filter(is_removal)
                .filter_map(|action| self.model.next_state(&self.state, action))
                .find(|next| next.hosts == self.state.hosts && next.clients == self.state.clients);
            let Some(next) = harmless else {
                return;
            };
            self.state = next;
        }
    }
}
