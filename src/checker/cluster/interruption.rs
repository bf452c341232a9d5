//! The points at which a fault can interrupt a step, and the outputs that have left by then.

use std::borrow::Cow;

use concord_search::invalid::refuse;

use super::Cluster;
use super::actions::{Action, ActionOf};
use super::bounds::Order;
use super::protocol::{Effect, Protocol};
use super::state::{Host, Writes};
use super::transition::Step;

/// The maximum number of subsets of one step's outputs.
const MAX_SUBSETS: usize = 1 << 16;

/// A message with its receiver, or `None` for a reply.
type Output<'a, P> = Option<(usize, &'a <P as Protocol>::Message)>;

/// A fault that can occur during a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Fault {
    /// A crash at the point with this name.
    Crash(&'static str),
    /// A crash that also erases the disk.
    DataLoss,
    /// A backup, after which the step goes on.
    Backup,
}

/// The point at which a fault interrupts a step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Interruption {
    /// The number of effects that are executed before the crash.
    pub(super) effects: usize,
    /// The number of unsynced writes that survive, oldest first.
    pub(super) kept: usize,
    pub(super) fault: Fault,
    /// The messages and replies among the executed effects that have not left, numbered from 1 in ascending order.
    pub(super) unsent: Vec<usize>,
}

impl Interruption {
    pub(super) const fn new(effects: usize, kept: usize, fault: Fault) -> Self {
        Interruption {
            effects,
            kept,
            fault,
            unsent: Vec::new(),
        }
    }

    /// Returns the action that interrupts the step of `action` at this point.
    pub(super) fn of<C, M, Q, T>(&self, action: ActionOf<C, M, Q, T>) -> ActionOf<C, M, Q, T> {
        let action = Box::new(action);
        let effects = self.effects as u8;
        let kept = self.kept as u8;
        let unsent = self.unsent.clone();
        match self.fault {
            Fault::Crash(point) => ActionOf::CrashDuring {
                action,
                effects,
                kept,
                point: point.into(),
                unsent,
            },
            Fault::DataLoss => ActionOf::LoseDataDuring {
                action,
                effects,
                unsent,
            },
            Fault::Backup => ActionOf::BackUpDuring {
                action,
                effects,
                kept,
            },
        }
    }
}

impl<P: Protocol> Cluster<P> {
    /// Returns the points at which a crash may interrupt a step on the simplified network.
    ///
    /// There is a point after each write, with all writes so far on the disk, and a point before a sync, with earlier
    /// messages sent but the unsynced writes lost.
    pub(super) fn atomic_interruptions(&self, host: &Host<P>, step: &Step<P>) -> Vec<Interruption> {
        let mut interruptions = Vec::new();
        let mut sent = false;
        for (done, effect) in step.effects.iter().enumerate() {
            let (effects, kept) = match effect {
                Effect::Write(_) => {
                    let writes = Writes::of(host, &step.effects[..=done]);
                    (done + 1, writes.unsynced()..writes.unsynced() + 1)
                }
                Effect::Sync if sent => {
                    (done, 0..Writes::of(host, &step.effects[..done]).unsynced())
                }
                Effect::Sync => continue,
                Effect::Send { .. } | Effect::Broadcast(_) | Effect::Reply { .. } => {
                    sent = true;
                    continue;
                }
            };
            let writes = Writes::of(host, &step.effects[..effects]);
            let point = |kept| self.crash_at(&writes, effects, kept);
            interruptions.extend(kept.map(point));
        }
        interruptions
    }

    /// Returns the crashes during a step on the real network, or the data losses if `erases`.
    pub(super) fn real_interruptions(
        &self,
        host: &Host<P>,
        step: &Step<P>,
        erases: bool,
    ) -> Vec<Interruption> {
        let mut all = Vec::new();
        for point in self.disk_outcomes(host, step, erases) {
            let queues = self.queues(step, point.effects);
            let sizes = queues.iter().map(|queue| queue.len() + 1);
            let subsets = sizes.fold(1, usize::saturating_mul);
            if subsets > MAX_SUBSETS {
                refuse(format_args!(
                    "a crash can leave more than {MAX_SUBSETS} subsets of one step's messages; send fewer at once, \
                     use FIFO order, or allow no crashes and data losses"
                ));
            }
            for mut subset in 0..subsets {
                let mut unsent = Vec::new();
                for queue in &queues {
                    unsent.extend(&queue[subset % (queue.len() + 1)..]);
                    subset /= queue.len() + 1;
                }
                unsent.sort_unstable();
                let interruption = Interruption {
                    unsent,
                    ..point.clone()
                };
                if !self.is_redundant(host, step, &interruption, &queues) {
                    all.push(interruption);
                }
            }
        }
        all
    }

    /// Returns the point at which an action interrupts its step, or `None` if the step has no such point.
    pub(super) fn interruption_by(
        &self,
        host: &Host<P>,
        step: &Step<P>,
        action: &Action<P>,
    ) -> Option<Interruption> {
        let (points, unsent) = match action {
            ActionOf::BackUpDuring { .. } => (Self::backups_during(host, step), &[][..]),
            ActionOf::LoseDataDuring { unsent, .. } if self.is_real() => {
                (self.disk_outcomes(host, step, true), &unsent[..])
            }
            ActionOf::CrashDuring { unsent, .. } if self.is_real() => {
                (self.disk_outcomes(host, step, false), &unsent[..])
            }
            &ActionOf::CrashDuring { effects, kept, .. } => {
                let writes = Writes::of(host, step.effects.get(..effects.into())?);
                let kept = writes.unsynced().min(kept.into());
                (vec![self.crash_at(&writes, effects.into(), kept)], &[][..])
            }
            _ => return None,
        };
        let with_unsent = |point| Interruption {
            unsent: unsent.to_vec(),
            ..point
        };
        let mut points = points.into_iter().map(with_unsent);
        let point = points.find(|point| point.of(action.step().clone()) == *action)?;
        if unsent.is_empty() {
            return Some(point);
        }
        let suffix = |queue: &Vec<usize>| {
            let outputs = queue.iter().rev();
            outputs.take_while(|output| unsent.contains(output)).count()
        };
        let queues = self.queues(step, point.effects);
        let is_valid = queues.iter().map(suffix).sum::<usize>() == unsent.len();
        is_valid.then_some(point)
    }

    /// Returns the crash after the first `effects` effects, which have made these `writes`.
    fn crash_at(&self, writes: &Writes<'_, P>, effects: usize, kept: usize) -> Interruption {
        let point = writes.point(&self.protocol, kept);
        Interruption::new(effects, kept, Fault::Crash(point))
    }

    /// Returns one point for each number of writes that can survive: the last point of the step at which it can.
    fn disk_outcomes(&self, host: &Host<P>, step: &Step<P>, erases: bool) -> Vec<Interruption> {
        let end = step.effects.len();
        if erases {
            return vec![Interruption::new(end, 0, Fault::DataLoss)];
        }
        let mut points = Vec::new();
        let is_sync = |index: &usize| matches!(step.effects[*index], Effect::Sync);
        for effects in (0..end).filter(is_sync).chain([end]) {
            let writes = Writes::of(host, &step.effects[..effects]);
            // Later points cover the case in which a sync finds all writes on the disk.
            let outcomes = writes.unsynced() + usize::from(effects == end);
            let point = |kept| self.crash_at(&writes, effects, kept);
            points.extend((0..outcomes).map(point));
        }
        points
    }

    /// Returns whether a crash before or after the step has the same outcome as an interruption.
    fn is_redundant(
        &self,
        host: &Host<P>,
        step: &Step<P>,
        interruption: &Interruption,
        queues: &[Vec<usize>],
    ) -> bool {
        let writes = Writes::of(host, &step.effects[..interruption.effects]);
        let has_written = writes.synced + interruption.kept > writes.earlier;
        if queues.is_empty() {
            // A step without outputs keeps its crash points, which are action kinds.
            return !has_written || interruption.fault == Fault::DataLoss;
        }
        interruption.effects == step.effects.len() && interruption.unsent.is_empty()
    }

    /// Groups the outputs of the first `effects` effects into queues, of which only a prefix can have left: the
    /// streams of ordered links, the equal messages of unordered ones, and single replies.
    fn queues(&self, step: &Step<P>, effects: usize) -> Vec<Vec<usize>> {
        let mut queues: Vec<(Output<'_, P>, Vec<usize>)> = Vec::new();
        let outputs = (step.effects[..effects].iter()).flat_map(|it| self.outputs(step.node, it));
        for (number, output) in (1..).zip(outputs) {
            let shares_queue = |other: Output<'_, P>| {
                let Some(((to, message), (other_to, other))) = output.zip(other) else {
                    return false;
                };
                to == other_to
                    && match self.bounds.order {
                        Order::Unordered => message == other,
                        Order::Fifo => self.protocol.stream(message) == self.protocol.stream(other),
                    }
            };
            match queues.iter_mut().find(|(first, _)| shares_queue(*first)) {
                Some((_, queue)) => queue.push(number),
                None => queues.push((output, vec![number])),
            }
        }
        queues.into_iter().map(|(_, queue)| queue).collect()
    }

    pub(super) fn outputs<'a>(&self, node: usize, effect: &'a Effect<P>) -> Vec<Output<'a, P>> {
        match effect {
            Effect::Send { to, message } => vec![Some((*to, message))],
            Effect::Broadcast(message) => {
                let others = (0..self.bounds.replicas).filter(|to| *to != node);
                others.map(|to| Some((to, message))).collect()
            }
            Effect::Reply { .. } => vec![None],
            Effect::Write(_) | Effect::Sync => Vec::new(),
        }
    }

    /// Returns the effects of a step that are executed despite an interruption.
    pub(super) fn executed<'a>(
        &self,
        step: &'a Step<P>,
        interruption: &Interruption,
    ) -> Cow<'a, [Effect<P>]> {
        if interruption.fault == Fault::Backup {
            return Cow::Borrowed(&step.effects);
        }
        let effects = &step.effects[..interruption.effects];
        if interruption.unsent.is_empty() {
            return Cow::Borrowed(effects);
        }
        let mut executed = Vec::new();
        let mut number = 0;
        for effect in effects {
            let mut outputs = self.outputs(step.node, effect);
            let all = outputs.len();
            outputs.retain(|_| {
                number += 1;
                !interruption.unsent.contains(&number)
            });
            if outputs.len() == all {
                executed.push(effect.clone());
                continue;
            }
            executed.extend(outputs.into_iter().flatten().map(|(to, message)| {
                let message = message.clone();
                Effect::Send { to, message }
            }));
        }
        Cow::Owned(executed)
    }
}
