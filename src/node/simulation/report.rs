//! Describes the events and the states of a live cluster, in the words of the search.

use std::time::Duration;

use concord_checker::cluster::letter;
use concord_checker::extension::{data_loss_text, link_text};
use concord_search::readable;
use concord_search::simulator::{EventKind, Frame};
use serde_json::Value;

use super::execution::{Cluster, Host, Last, Subject};
use crate::cluster::displayed_status;
use crate::connections::Describe;
use crate::json::Json;
use crate::step::{Event, Input};

impl Cluster {
    pub(super) fn describe(&self) -> Frame {
        let name = |node: u8| letter(node).to_string();
        let hosts = (0..).zip(&self.hosts);
        let pairs = (0..self.count()).flat_map(|to| (0..self.count()).map(move |from| (from, to)));
        let describe = |body: &Json| self.plan.table.describe(body);
        let in_flight = pairs.clone().flat_map(|(from, to)| {
            let packets = self.network.link(from, to).iter();
            packets.map(move |packet| link_text(&describe(&packet.body), from, to))
        });
        let in_flight = in_flight.chain(self.network.streams.in_flight(&describe));
        let cut = pairs.filter(|(from, to)| self.network.is_cut(*from, *to));
        let cut = cut.map(|(from, to)| format!("{} -/-> {}", letter(from), letter(to)));
        let unanswered = self
            .unanswered_calls()
            .map(|(node, body)| format!("call {body} at {}", letter(node)));
        let others = [
            ("in flight", in_flight.collect()),
            ("isolated", cut.collect()),
            ("unanswered", unanswered.collect()),
            (
                "history",
                readable::parts([("replies", self.operations.replies().collect())]),
            ),
        ];
        let nodes = hosts
            .clone()
            .map(|(node, host)| (name(node), describe_host(host, self.plan.machine.is_some())));
        let others = others.map(|(name, part)| (name.to_owned(), part));
        let running = hosts.filter(|(_, host)| host.is_running);
        let views =
            running.filter_map(|(node, host)| Some((name(node), host.view.clone()??.to_string())));
        let last = self.last.as_ref();
        let message = last.and_then(|last| match &last.subject {
            Subject::Message(body) => Some(describe(body)),
            Subject::Move(taken) => taken.segment_text(&describe),
            Subject::Call { .. } | Subject::None => None,
        });
        Frame {
            text: last.map_or_else(String::new, |last| self.text(last, &describe)),
            messages: Vec::from_iter(message),
            state: readable::parts(nodes.chain(others)),
            views: views.collect(),
        }
    }

    fn text(&self, last: &Last, describe: Describe<'_>) -> String {
        let event = &last.event;
        let node = letter(event.node);
        let time = Duration::from_nanos(event.time);
        let percent = f64::from(event.drift) / 1e4;
        let mut text = match (event.kind, &last.subject) {
            (_, Subject::Move(taken)) => taken.text(describe),
            (kind, Subject::Message(body)) => format!(
                "{} {}",
                kind.name(),
                link_text(&describe(body), event.peer, event.node)
            ),
            (_, Subject::Call { body, .. }) => format!("call {} at {node}", body.step_text()),
            (EventKind::Timer | EventKind::Timeout, ..) => {
                let name = event.name.as_deref().map(str::to_owned);
                format!("{} at {node}", Input::from(Event::Timer { name }))
            }
            (EventKind::Partition, ..) => {
                let [inside, outside] = [1, 0].map(|bit| {
                    let members = (0..self.count()).filter(|node| event.group >> node & 1 == bit);
                    Vec::from_iter(members.map(|node| letter(node).to_string())).join(", ")
                });
                let arrow = if event.is_one_way { "-/->" } else { "<-/->" };
                format!("partition {inside} {arrow} {outside}")
            }
            (EventKind::Heal, ..) => event.kind.name(),
            (EventKind::Crash, ..) if event.is_power_loss => {
                format!("crash {node} by a power loss")
            }
            (EventKind::Clock, ..) if self.plan.machine.is_some() => {
                let mut text = format!("start {node}");
                if event.skew > 0 {
                    text += &format!(", its date {:?} ahead", Duration::from_nanos(event.skew));
                }
                if event.drift != 0 {
                    text += &format!(", its timers off by {percent:+}%");
                }
                text
            }
            (EventKind::Clock, ..) => {
                return format!(
                    "{node} has started {time:?} ago, and its timers are off by {percent:+}%"
                );
            }
            (EventKind::BackUp, ..) => format!("back up {node}"),
            (EventKind::LoseData, ..) => {
                data_loss_text(event.node, !self.host(event.node).is_blank)
            }
            (kind, ..) => format!("{} {node}", kind.name()),
        };
        let choices = &self.host(event.node).answer.choices;
        let has_handler = !matches!(
            event.kind,
            EventKind::Lose
                | EventKind::Drop
                | EventKind::Crash
                | EventKind::BackUp
                | EventKind::Partition
                | EventKind::Heal
                | EventKind::Read
        );
        if has_handler && !choices.is_empty() && !self.log.has_ended {
            text += &format!(", choosing {choices:?}");
        }
        if self.has_timed_out {
            text += ", by a timeout";
        }
        if let Some(place) = &self.host(event.node).answer.crashed
            && event.crash_point > 0
        {
            let verb = if event.is_power_loss {
                "loses power"
            } else {
                "crashes"
            };
            text += &format!(", and {node} {verb} {place}");
        } else if event.is_unread {
            text += ", without a read";
        }
        if last.has_waited {
            text += &format!(" (at {time:?})");
        }
        text
    }
}

fn describe_host(host: &Host, is_machine: bool) -> Value {
    let status = &host.answer.status;
    let (runs, memory) = if host.is_running {
        (format!("life {}", host.starts), displayed_status(status))
    } else if host.starts == 0 && is_machine {
        ("not yet".to_owned(), Value::Null)
    } else {
        ("no".to_owned(), "(lost)".into())
    };
    let disk = status.durable.as_deref().cloned().unwrap_or_default();
    let backup = host.disk.backup().and_then(|it| it.durable.as_deref());
    readable::parts([
        ("runs", runs.into()),
        ("backup", backup.cloned().unwrap_or_default()),
        ("memory", memory),
        ("disk", disk),
    ])
}
