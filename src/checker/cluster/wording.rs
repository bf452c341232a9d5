//! The texts of a cluster's actions.
//!
//! A *label* needs no state, and names the action's kind as logs and fairness constraints do. State graphs and test
//! cases show it, and the counterexamples of earlier releases are matched by it. Counterexamples spell the faults and the
//! queries out, because a kind such as `crash_mark` tells nothing to a reader who does not know the model.

use concord_search::readable::counted;

use super::Cluster;
use super::actions::{Action, ActionOf, letter};
use super::exchange::Exchange as _;
use super::extension::ProtocolExtension as _;
use super::interruption::{Fault, Interruption};
use super::protocol::{Effect, Protocol};
use super::state::{Host, State, Writes};
use super::transition::Step;

impl<P: Protocol> Cluster<P> {
    /// Returns the label of an action, which names its kind.
    pub(super) fn text(&self, action: &Action<P>) -> String {
        let kind = self.kind(action);
        let protocol = &self.protocol;
        match action {
            ActionOf::Heal { .. } if self.is_real() => kind.to_owned(),
            ActionOf::Start { node }
            | ActionOf::LoseData { node }
            | ActionOf::Close { node }
            | ActionOf::Partition { node }
            | ActionOf::Heal { node }
            | ActionOf::Die { node } => at_rest_text(kind, *node, 0),
            ActionOf::Call { client, call } => {
                let node = self.node_of(*client) as u8;
                format!("{} at {}", protocol.call_text(call), letter(node))
            }
            ActionOf::Deliver { to, from, message }
            | ActionOf::Duplicate { to, from, message }
            | ActionOf::Lose { to, from, message }
            | ActionOf::Damage {
                to,
                from,
                damaged: message,
                ..
            } => {
                let message = protocol.displayed_message(message);
                format!("{kind} {}", link_text(&message, *from, *to))
            }
            ActionOf::Answer { node, query, from }
            | ActionOf::CorruptAnswer { node, query, from } => {
                let query = protocol.exchange().query_text(query);
                format!("{kind} {}", link_text(&query, *from, *node))
            }
            ActionOf::GiveUp { node, query } | ActionOf::FailQuery { node, query } => {
                format!(
                    "{kind} {} at {}",
                    protocol.exchange().query_text(query),
                    letter(*node)
                )
            }
            ActionOf::Publish { node, ticket } | ActionOf::FailPublish { node, ticket } => {
                let ticket = protocol.exchange().ticket_text(*ticket);
                format!("{kind} {ticket} of {}", letter(*node))
            }
            ActionOf::Tick { node, tick } => match protocol.extension().connection_step(tick) {
                Some((text, _)) => text,
                None => format!("{} at {}", protocol.tick_text(tick), letter(*node)),
            },
            ActionOf::Crash { node, kept } | ActionOf::BackUp { node, kept } => {
                at_rest_text(kind, *node, *kept)
            }
            ActionOf::CrashDuring { action, unsent, .. }
            | ActionOf::LoseDataDuring { action, unsent, .. } => {
                let mut text = format!("{}, cut short: {kind}", self.text(action));
                if !unsent.is_empty() {
                    let numbers = Vec::from_iter(unsent.iter().map(usize::to_string));
                    text += &format!(", unsent outputs {}", numbers.join(" "));
                }
                text
            }
            ActionOf::BackUpDuring { action, .. } => {
                format!("{}, between two writes: {kind}", self.text(action))
            }
            ActionOf::CutLink { to, from } => link_text(kind, *from, *to),
            ActionOf::Drop {
                to,
                from,
                message,
                copy,
            }
            | ActionOf::LoseCopy {
                to,
                from,
                message,
                copy,
            } => {
                let link = link_text(&protocol.displayed_message(message), *from, *to);
                match copy {
                    0 => format!("{kind} {link}"),
                    _ => format!("{kind} {link}, copy {}", u16::from(*copy) + 1),
                }
            }
            ActionOf::PartitionGroups {
                group,
                is_symmetric,
            } => self.partition_text(*group, *is_symmetric),
        }
    }

    /// Returns the text of a step in a counterexample.
    pub(super) fn full_text(&self, state: &State<P>, action: &Action<P>) -> String {
        self.step_text(state, action)
            .unwrap_or_else(|| self.text(action))
    }

    /// Returns the text of a step in a counterexample, unless that is its label.
    pub(super) fn step_text(&self, state: &State<P>, action: &Action<P>) -> Option<String> {
        let protocol = &self.protocol;
        let request = |query| format!("the request for {}", protocol.exchange().query_text(query));
        let publication = |node: u8, ticket: u32| {
            let mut pending = protocol
                .exchange()
                .publications(state.machine(node.into())?)
                .into_iter();
            let (_, message) = pending.find(|(pending, _)| *pending == ticket)?;
            let message = protocol.displayed_message(&message);
            Some(format!("{message} at {}", letter(node)))
        };
        let unsynced = |kept: u8| match kept {
            0 => String::new(),
            _ => format!(", keeping {}", counted(kept.into(), "unsynced write")),
        };
        Some(match action {
            ActionOf::Crash { node, kept } => format!("crash {}{}", letter(*node), unsynced(*kept)),
            ActionOf::BackUp { node, kept } => {
                format!("back up {}{}", letter(*node), unsynced(*kept))
            }
            ActionOf::LoseData { node } => {
                data_loss_text(*node, state.hosts[usize::from(*node)].backup().is_some())
            }
            ActionOf::Close { node } => format!("shut down {}", letter(*node)),
            ActionOf::Die { node } => format!("take {} down for good", letter(*node)),
            ActionOf::CutLink { to, from } => link_text("cut the link", *from, *to) + " for good",
            ActionOf::Answer { node, query, from } => {
                format!("answer {}", link_text(&request(query), *from, *node))
            }
            ActionOf::CorruptAnswer { node, query, from } => {
                let link = link_text(&request(query), *from, *node);
                format!("answer {link}, with damaged data")
            }
            ActionOf::GiveUp { node, query } => {
                let node = letter(*node);
                format!(
                    "time out {} at {node}, which no peer can answer",
                    request(query)
                )
            }
            ActionOf::FailQuery { node, query } => {
                format!("fail {} at {}", request(query), letter(*node))
            }
            ActionOf::Publish { node, ticket } => {
                format!("publish {}", publication(*node, *ticket)?)
            }
            ActionOf::FailPublish { node, ticket } => {
                format!("fail to publish {}", publication(*node, *ticket)?)
            }
            ActionOf::CrashDuring { action: inner, .. }
            | ActionOf::LoseDataDuring { action: inner, .. }
            | ActionOf::BackUpDuring { action: inner, .. } => {
                let step = self.step(state, inner)?;
                let host = &state.hosts[step.node];
                let interruption = self.interruption_by(host, &step, action)?;
                format!(
                    "{}, and {} {}{}",
                    self.full_text(state, inner),
                    letter(step.node as u8),
                    self.fault_text(host, &step, &interruption),
                    self.unsent_text(&step, &interruption)
                )
            }
            _ => return None,
        })
    }

    /// Returns what happens to a node within its step, such as `crashes after its write`.
    fn fault_text(&self, host: &Host<P>, step: &Step<P>, interruption: &Interruption) -> String {
        let text = match interruption.fault {
            Fault::Backup => "is backed up between two writes",
            Fault::DataLoss if host.backup().is_some() => "is restored from its backup",
            Fault::DataLoss => "loses its disk",
            Fault::Crash(_) => {
                let writes = Writes::of(host, &step.effects[..interruption.effects]);
                if let Some(write) = writes.last_durable(interruption.kept) {
                    return format!("crashes after {}", self.protocol.write_text(write));
                }
                let mut effects = step.effects.iter();
                if effects.any(|effect| matches!(effect, Effect::Write(_))) {
                    "crashes before its write is durable"
                } else {
                    "crashes"
                }
            }
        };
        text.to_owned()
    }

    /// Returns the clause that names the outputs which have not left, if there are any.
    fn unsent_text(&self, step: &Step<P>, interruption: &Interruption) -> String {
        let effects = step.effects[..interruption.effects].iter();
        let outputs = effects.flat_map(|effect| self.outputs(step.node, effect));
        let mut unsent = Vec::new();
        for (number, output) in (1..).zip(outputs) {
            if interruption.unsent.contains(&number) {
                unsent.push(match output {
                    Some((to, message)) => {
                        let message = self.protocol.displayed_message(message);
                        format!("{message} to {}", letter(to as u8))
                    }
                    None => "its reply".to_owned(),
                });
            }
        }
        if unsent.is_empty() {
            return String::new();
        }
        format!(", without sending {}", unsent.join(" or "))
    }
}

/// Describes an action of a node between steps, which keeps `kept` unsynced writes.
fn at_rest_text(kind: &str, node: u8, kept: u8) -> String {
    match kept {
        0 => format!("{kind} {}", letter(node)),
        _ => format!("{kind} {}, {kept} unsynced kept", letter(node)),
    }
}

/// Describes the loss of a node's disk between steps.
#[must_use]
pub fn data_loss_text(node: u8, has_backup: bool) -> String {
    if has_backup {
        format!("restore {} from its backup", letter(node))
    } else {
        format!("erase the disk of {}", letter(node))
    }
}

/// Describes something that travels from one node to another.
#[must_use]
pub fn link_text(subject: &str, from: u8, to: u8) -> String {
    format!("{subject} {} -> {}", letter(from), letter(to))
}
