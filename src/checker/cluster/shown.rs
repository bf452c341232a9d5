//! Renders a cluster's states and steps for counterexamples and diagrams.

use std::fmt::{self, Debug};

use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::Step;
use concord_search::counterexample::sequence::Sequence;
use concord_search::model::{Checkable as _, Lane, Mark, MarkKind};
use concord_search::readable;
use serde_json::Value;

use super::Cluster;
use super::actions::{Action, ActionOf, letter};
use super::departures::Departures;
use super::exchange::Exchange as _;
use super::extension::ProtocolExtension as _;
use super::network::Packet;
use super::protocol::Protocol;
use super::state::{Host, State};
use super::transition::packet;
use super::wording::link_text;

/// The purpose of a rendered state: display or log validation. Users' mapping files refer to the form for logs, so it
/// must not change.
#[derive(Clone, Copy)]
pub(super) enum Audience {
    People,
    Logs,
}

impl<P: Protocol> Cluster<P> {
    /// Returns the sequence diagram of a path as SVG: a line for each node, dotted while the node is stopped, an arrow
    /// for each message and answer, a mark for each local event, and the steps beside them.
    ///
    /// Each element of `path` is a state and the action taken in it; the last has none.
    #[must_use]
    pub fn sequence_diagram(&self, path: &[(State<P>, Option<Action<P>>)]) -> String {
        let (states, actions): (Vec<_>, Vec<_>) = path.iter().cloned().unzip();
        let actions: Vec<_> = actions.into_iter().flatten().collect();
        let Some(first) = states.first() else {
            return String::new();
        };
        let steps = states.iter().zip(&actions).map(|(state, action)| Step {
            action: Value::Null,
            text: self.full_text(state, action),
            state: String::new(),
        });
        let lanes = self.all_lanes(first);
        let mut explanation = Explanation::drawn(lanes, self.all_marks(&states, &actions));
        explanation.views = states.iter().map(|state| self.views(state)).collect();
        Sequence::new(&steps.collect::<Vec<_>>(), &explanation).to_svg()
    }

    /// Returns the nodes by name, the messages in flight and the history variables. Omits the remaining fault budgets,
    /// which follow from the steps.
    pub(super) fn shown(&self, state: &State<P>, audience: Audience) -> Value {
        let (history, message): (_, fn(&P, &P::Message) -> String) = match audience {
            Audience::People => (
                self.protocol.displayed_history(&state.ghost),
                P::displayed_message,
            ),
            Audience::Logs => (
                self.protocol.readable_history(&state.ghost),
                P::message_text,
            ),
        };
        let mut parts = Vec::new();
        for (node, host) in (0..).zip(&state.hosts) {
            parts.push((letter(node).to_string(), self.shown_host(host, audience)));
        }
        let packets = state.network.packets().iter();
        let packets =
            packets.map(|it| link_text(&message(&self.protocol, &it.message), it.from, it.to));
        let packets = packets.chain(self.protocol.extension().connection_messages(&state.ghost));
        let calls = self.bounds.clients.iter().zip(&state.clients);
        let open = calls
            .filter(|(_, at)| at.waiting)
            .filter_map(|(program, at)| {
                let call = program.calls.get(usize::from(at.made).checked_sub(1)?)?;
                let node = letter(program.node as u8);
                Some(format!("{} at {node}", self.protocol.call_text(call)))
            });
        let others = [
            (readable::IN_FLIGHT, packets.collect()),
            ("isolated", isolated(state).into()),
            ("unanswered", open.collect()),
            ("history", history),
        ];
        parts.extend(others.map(|(name, part)| (name.to_owned(), part)));
        readable::parts(parts)
    }

    fn shown_host(&self, host: &Host<P>, audience: Audience) -> Value {
        let disk_value = |disk: &P::Disk| match audience {
            Audience::People => self.protocol.displayed_disk(disk),
            Audience::Logs => self.protocol.readable_disk(disk),
        };
        let disk = disk_value(&host.written(&self.protocol));
        let machine = host.machine.as_ref();
        let memory = machine.map(|machine| match audience {
            Audience::People => self.protocol.displayed_memory(machine),
            Audience::Logs => self.protocol.readable_memory(machine),
        });
        let is_for_people = matches!(audience, Audience::People);
        let lost = (is_for_people && host.lives > 0).then(|| readable::LOST.into());
        let write_text = |write| match audience {
            Audience::People => self.protocol.displayed_write(write),
            Audience::Logs => readable::short(&readable::of(write)),
        };
        let runs = match machine {
            Some(_) => format!("life {}", host.lives),
            None if host.outages().is_dead => "dead".to_owned(),
            None if host.outages().has_failed => "failed".to_owned(),
            None => "no".to_owned(),
        };
        let backup = host.backup().filter(|_| self.outages.backups > 0);
        // A node whose whole state is durable has no separate memory.
        let memory = memory.or(lost).filter(|memory| *memory != disk);
        let mut shown = readable::parts([
            ("runs", runs.into()),
            ("backup", backup.map(disk_value).unwrap_or_default()),
            ("cut off from", letters(host.outages().cut_from).into()),
            (
                "not synced",
                host.unsynced().iter().map(write_text).collect(),
            ),
        ]);
        for (name, value) in [("memory", memory.unwrap_or_default()), ("disk", disk)] {
            // `Some([])` must differ from `None`.
            if !readable::is_empty(&value) || is_for_people && value.is_array() {
                shown[name] = value;
            }
        }
        shown
    }

    pub(super) fn all_lanes(&self, initial: &State<P>) -> Vec<Lane> {
        let lanes = (0..).zip(&initial.hosts).map(|(node, host)| Lane {
            name: letter(node).to_string(),
            runs: host.machine.is_some(),
        });
        lanes.collect()
    }

    pub(super) fn all_marks(&self, states: &[State<P>], actions: &[Action<P>]) -> Vec<Vec<Mark>> {
        let mut all = Vec::new();
        let mut packets = Departures::new();
        let mut segments = Departures::new();
        for (step, (action, pair)) in actions.iter().zip(states.windows(2)).enumerate() {
            packets.update(step, pair[0].network.packets().iter().cloned());
            segments.update(
                step,
                self.protocol
                    .extension()
                    .connection_messages(&pair[0].ghost),
            );
            let mut marks = Vec::new();
            self.mark(&pair[0], action, &mut marks);
            if let Some(arrow) = marks.iter_mut().find(|mark| mark.from.is_some()) {
                arrow.sent = self.departure(action, &mut packets, &mut segments);
            }
            // A lost disk differs from the earlier one, but not by a write.
            let loses_disk = matches!(
                action,
                ActionOf::LoseData { .. } | ActionOf::LoseDataDuring { .. } | ActionOf::Die { .. }
            );
            let hosts = (0..).zip(pair[0].hosts.iter().zip(&pair[1].hosts));
            for (node, (before, after)) in hosts {
                let writes = before != after
                    && !loses_disk
                    && before.written(&self.protocol) != after.written(&self.protocol);
                if writes {
                    let write = Mark::new(MarkKind::Write, letter(node));
                    let is_end =
                        |mark: &Mark| matches!(mark.kind, MarkKind::Stop | MarkKind::Crash);
                    let end = marks
                        .iter()
                        .position(|mark| mark.lane == write.lane && is_end(mark));
                    marks.insert(end.unwrap_or(marks.len()), write);
                }
            }
            all.push(marks);
        }
        all
    }

    /// Returns the step that sent the message of an action, and forgets the copy that the action takes from the network.
    fn departure(
        &self,
        action: &Action<P>,
        packets: &mut Departures<Packet<P::Message>>,
        segments: &mut Departures<String>,
    ) -> Option<usize> {
        match action.step() {
            ActionOf::Deliver { to, from, message }
            | ActionOf::Lose { to, from, message }
            | ActionOf::Damage {
                to, from, message, ..
            } => packets.take(&packet(*to, *from, message), 0),
            ActionOf::LoseCopy {
                to,
                from,
                message,
                copy,
            }
            | ActionOf::Drop {
                to,
                from,
                message,
                copy,
            } => packets.take(&packet(*to, *from, message), (*copy).into()),
            ActionOf::Duplicate { to, from, message } => {
                packets.oldest(&packet(*to, *from, message))
            }
            ActionOf::Tick { tick, .. } => {
                segments.take(&self.protocol.extension().connection_message(tick)?, 0)
            }
            _ => None,
        }
    }

    /// Appends the marks of an action that is taken in `state`.
    fn mark(&self, state: &State<P>, action: &Action<P>, marks: &mut Vec<Mark>) {
        let lane = |node: &u8| letter(*node).to_string();
        let travels = |kind, to: &u8, from: &u8, message: &P::Message| {
            Mark::new(kind, lane(to))
                .from(lane(from))
                .saying(self.protocol.displayed_message(message))
        };
        let at = |kind, node: &u8| Mark::new(kind, lane(node));
        let mark = match action {
            ActionOf::Deliver { to, from, message } => {
                travels(MarkKind::Message, to, from, message)
            }
            ActionOf::Duplicate { to, from, message } => {
                travels(MarkKind::Repeated, to, from, message)
            }
            ActionOf::Lose { to, from, message }
            | ActionOf::LoseCopy {
                to, from, message, ..
            }
            | ActionOf::Drop {
                to, from, message, ..
            } => travels(MarkKind::Lost, to, from, message),
            ActionOf::Damage {
                to, from, damaged, ..
            } => travels(MarkKind::Damaged, to, from, damaged),
            ActionOf::Answer { node, from, query } => at(MarkKind::Answer, node)
                .from(lane(from))
                .saying(self.protocol.exchange().query_text(query)),
            ActionOf::CorruptAnswer { node, from, query } => at(MarkKind::Damaged, node)
                .from(lane(from))
                .saying(self.protocol.exchange().query_text(query)),
            ActionOf::Start { node } => at(MarkKind::Start, node),
            ActionOf::Call { client, .. } => {
                let node = self.node_of(*client) as u8;
                at(MarkKind::Local, &node)
            }
            ActionOf::Tick { node, tick } => {
                match self.protocol.extension().connection_step(tick) {
                    Some((_, mark)) => mark,
                    None => at(MarkKind::Local, node),
                }
            }
            ActionOf::GiveUp { node, .. }
            | ActionOf::Publish { node, .. }
            | ActionOf::Heal { node }
            | ActionOf::BackUp { node, .. } => at(MarkKind::Local, node),
            ActionOf::Close { node } => at(MarkKind::Stop, node),
            ActionOf::LoseData { node } if state.hosts[usize::from(*node)].runs() => {
                marks.push(at(MarkKind::Crash, node));
                at(MarkKind::Fault, node)
            }
            ActionOf::FailQuery { node, .. }
            | ActionOf::FailPublish { node, .. }
            | ActionOf::Partition { node }
            | ActionOf::LoseData { node }
            | ActionOf::Die { node }
            | ActionOf::CutLink { to: node, .. } => at(MarkKind::Fault, node),
            // Such a partition belongs to no single node, so it is shown in the first lane.
            ActionOf::PartitionGroups { .. } => at(MarkKind::Fault, &0),
            ActionOf::Crash { node, .. } => at(MarkKind::Crash, node),
            ActionOf::CrashDuring { action: step, .. }
            | ActionOf::LoseDataDuring { action: step, .. }
            | ActionOf::BackUpDuring { action: step, .. } => {
                self.mark(state, step, marks);
                let Some(node) = self.actor(step) else { return };
                let node = &(node as u8);
                match action {
                    ActionOf::BackUpDuring { .. } => at(MarkKind::Local, node),
                    ActionOf::LoseDataDuring { .. } => {
                        marks.push(at(MarkKind::Crash, node));
                        at(MarkKind::Fault, node)
                    }
                    _ => at(MarkKind::Crash, node),
                }
            }
        };
        marks.push(mark);
    }
}

/// Returns the names of the isolated nodes or, on the real network, the cut links.
fn isolated<P: Protocol>(state: &State<P>) -> Vec<String> {
    let cuts = state.network.cut_links();
    let cuts = cuts.map(|(from, to)| format!("{} -/-> {}", letter(from), letter(to)));
    let cuts: Vec<_> = cuts.collect();
    if cuts.is_empty() {
        letters(state.isolated)
    } else {
        cuts
    }
}

/// Returns the names of the nodes in a bit mask.
fn letters(nodes: u8) -> Vec<String> {
    let nodes = (0..8).filter(|node| nodes >> node & 1 == 1);
    nodes.map(|node| letter(node).into()).collect()
}

/// The alternate form (`{:#?}`) lists the nodes by name, the messages in flight and the history variables.
impl<P: Protocol> Debug for State<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !f.alternate() {
            let mut state = f.debug_struct("State");
            state.field("hosts", &self.hosts);
            state.field("network", &self.network);
            state.field("clients", &self.clients);
            state.field("left", &self.left);
            state.field("isolated", &self.isolated);
            state.field("struck", &self.struck);
            return state.field("ghost", &self.ghost).finish();
        }
        let mut parts = f.debug_map();
        for (node, host) in (0..).zip(&self.hosts) {
            parts.entry(&format_args!("{}", letter(node)), host);
        }
        let packets = self.network.packets().iter();
        let packets = packets.map(|Packet { to, from, message }| {
            Plain(link_text(&format!("{message:?}"), *from, *to))
        });
        let isolated = isolated(self).into_iter().map(Plain);
        parts.entry(&format_args!("in flight"), &packets.collect::<Vec<_>>());
        parts.entry(&format_args!("isolated"), &isolated.collect::<Vec<_>>());
        parts.entry(&format_args!("history"), &self.ghost);
        parts.finish()
    }
}

/// The alternate form (`{:#?}`) of a running node without unsynced writes shows only its state machine.
impl<P: Protocol> Debug for Host<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.machine, f.alternate() && self.unsynced().is_empty()) {
            (Some(machine), true) => machine.fmt(f),
            (None, true) => {
                let mut stopped = f.debug_tuple("stopped");
                if let Some(disk) = self.stored_disk() {
                    stopped.field(disk);
                }
                stopped.finish()
            }
            (machine, false) => {
                let mut host = f.debug_struct("Host");
                host.field("machine", machine).field("lives", &self.lives);
                host.field("stored", self.stored()).finish()
            }
        }
    }
}

/// A string whose `Debug` text has no quotes.
struct Plain(String);

impl Debug for Plain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
