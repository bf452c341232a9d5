//! The choice between the real and the simplified network, the bound on timers, and the restrictions of each.

use std::sync::atomic::Ordering;

use concord_search::fingerprint::hash;
use concord_search::model::{Bound, Deepening};
use concord_search::restriction::Restriction;

use super::Cluster;
use super::actions::{Action, ActionOf, letter};
use super::bounds::{Links, Order, Publications, Timers};
use super::exchange::Exchange as _;
use super::extension::ProtocolExtension as _;
use super::network::Timer;
use super::protocol::Protocol;
use super::state::State;

/// The name of the bound on the messages of one timer on one link.
pub(super) const TIMER_MESSAGES: &str = "timer_messages";

/// The network of a cluster.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Environment {
    pub(super) is_real: bool,
    /// The maximum number of a timer's messages on one link before it waits, or 0 for no maximum.
    pub(super) timer_messages: u8,
    /// Whether a passing search is repeated in part with one more message.
    deepens: bool,
}

impl Environment {
    pub(super) fn timer_bound(&mut self) -> Bound<'_> {
        Bound::by(|count| {
            self.timer_messages = u8::try_from(count).map_err(|error| error.to_string())?;
            self.deepens = false;
            Ok(())
        })
    }
}

impl<P: Protocol> Cluster<P> {
    /// Runs the cluster on a real network:
    ///
    /// - Equal messages stay apart.
    /// - A crash during a step sends any subset of its messages and replies. A data loss is such a crash.
    /// - A partition cuts the links between any two groups of nodes, in one direction or both.
    /// - Messages on a cut link, or to a stopped node, can be dropped at no cost to the budgets.
    /// - A timer waits while a link holds one of its messages, or of the messages that they caused. A passing search is
    ///   repeated with two such messages, for up to a million states.
    #[must_use]
    pub const fn with_real_network(mut self) -> Self {
        if !self.environment.is_real {
            self.environment = Environment {
                is_real: true,
                timer_messages: 1,
                deepens: true,
            };
        }
        self
    }

    /// Selects [the real network](Cluster::with_real_network), and one complete search in which a timer waits while a
    /// link holds `count` of its messages. With 0 it never waits, and [`Protocol::coalesces`] applies.
    #[must_use]
    pub const fn with_timer_messages(mut self, count: u8) -> Self {
        self.environment = Environment {
            is_real: true,
            timer_messages: count,
            deepens: false,
        };
        self
    }

    pub(super) const fn is_real(&self) -> bool {
        self.environment.is_real
    }

    /// Returns the first node whose step is unfinished. No other action can occur until it is finished.
    pub(super) fn busy_node(&self, state: &State<P>) -> Option<u8> {
        if !self.protocol.extension().has_unfinished_steps() {
            return None;
        }
        let mut hosts = state.hosts.iter();
        let node = hosts.position(|host| host.is_busy(&self.protocol))?;
        Some(node as u8)
    }

    /// Returns the timer to which the messages of an action's step belong.
    pub(super) fn owner(&self, state: &State<P>, action: &Action<P>) -> Option<Timer> {
        if self.environment.timer_messages == 0 {
            return None;
        }
        match action {
            ActionOf::Tick { node, tick } if self.protocol.is_timer(tick) => {
                Some(timer::<P>(*node, tick))
            }
            ActionOf::Tick { node, .. } => state.hosts[usize::from(*node)].owner(),
            ActionOf::Deliver { to, from, message }
            | ActionOf::Duplicate { to, from, message }
            | ActionOf::Damage {
                to, from, message, ..
            } => state.network.owner(*to, *from, message),
            _ => None,
        }
    }

    /// Returns whether a timer waits because a link holds the maximum number of its messages.
    pub(super) fn is_throttled(&self, state: &State<P>, node: u8, tick: &P::Tick) -> bool {
        let max = self.environment.timer_messages;
        max > 0
            && !state.is_scripted()
            && ((state.network.throttled(max)).contains(&timer::<P>(node, tick))
                || self
                    .protocol
                    .extension()
                    .connections_throttle(state, node, tick, max))
    }

    /// Returns whether a timer can fire in spite of its messages, as a preemption. An explicit bound on them stays strict.
    pub(super) const fn preemptions_bound_timers(&self) -> bool {
        self.preemptions.is_some() && self.environment.deepens
    }

    pub(super) fn deepenings(&self) -> Vec<Deepening> {
        let own = self.protocol.extension().deepenings();
        let deepens = self.environment.deepens && self.preemptions.is_none();
        let timers = deepens.then(|| Deepening {
            bound: TIMER_MESSAGES,
            to: u64::from(self.environment.timer_messages) + 1,
            max_states: 1_000_000,
            kinds: self.protocol.extension().timer_names(&self.protocol),
            is_refinement: false,
        });
        own.into_iter().chain(timers).collect()
    }

    /// Describes a timer that is set in a cycle but can never fire there, because its messages circulate.
    pub(super) fn starved_timer(
        &self,
        states: &[State<P>],
        actions: &[Action<P>],
    ) -> Option<String> {
        let steps = states.iter().zip(actions);
        let owners: Vec<_> = steps
            .filter_map(|(state, it)| self.owner(state, it))
            .collect();
        let mut set = Vec::new();
        for state in states {
            for (node, machine) in state.machines() {
                let ticks = self.protocol.ticks(machine).into_iter();
                set.extend(ticks.map(|tick| (node as u8, tick, state)));
            }
        }
        let (node, tick, _) = set.iter().find(|(node, tick, _)| {
            let mut same = set.iter().filter(|it| (it.0, &it.1) == (*node, tick));
            owners.contains(&timer::<P>(*node, tick))
                && same.all(|(.., state)| self.is_throttled(state, *node, tick))
        })?;
        Some(format!(
            "in this cycle only the bound `{TIMER_MESSAGES}` keeps {} at {} from firing",
            self.protocol.tick_text(tick),
            letter(*node)
        ))
    }

    /// Returns the ways in which the cluster is gentler than a real one, given which action kinds `occurred`.
    pub(super) fn network_restrictions(&self, occurred: &dyn Fn(&str) -> bool) -> Vec<Restriction> {
        let bounds = &self.bounds;
        let has_timers = self
            .protocol
            .extension()
            .timer_names(&self.protocol)
            .into_iter()
            .any(occurred);
        let is_simplified = !self.is_real() && occurred("deliver");
        let crashes = bounds.faults.crashes > 0;
        let max = self.environment.timer_messages;
        // A resumed search may not repeat a merge.
        let may_merge = is_simplified
            && bounds.order == Order::Unordered
            && self.protocol.extension().retransmissions().is_none();
        // A start that sends nothing has the outcomes of a crash right after it.
        let has_atomic_start = self.is_real()
            && self.initial().network.packets().iter().any(|packet| {
                let sender = usize::from(packet.from);
                self.may_crash_at_first_start(sender) && self.before_first_start(sender).is_none()
            });
        let restrictions = [
            (
                has_timers && max > 0 && !self.preemptions_bound_timers(),
                Restriction::TimerMessages { max },
            ),
            (
                has_timers && bounds.timers == Timers::AfterOwnDelivery,
                "timers wait for their node's messages".into(),
            ),
            (
                has_timers && bounds.timers == Timers::AfterDelivery,
                "timers wait for all messages".into(),
            ),
            (
                may_merge || self.has_merged.load(Ordering::Relaxed),
                Restriction::MergedMessages,
            ),
            (
                bounds.links == Links::InTurn && bounds.replicas > 2,
                "links deliver in turn".into(),
            ),
            (
                bounds.publications == Publications::AtOnce
                    && self.protocol.exchange().has_publications(),
                "atomic publications".into(),
            ),
            (is_simplified && crashes, Restriction::AtomicSends),
            (
                is_simplified && occurred("partition"),
                Restriction::SingleNodePartitions,
            ),
            (
                is_simplified && (crashes || occurred("partition")),
                Restriction::LosslessFaults,
            ),
            (self.is_real() && crashes, Restriction::AtomicWrites),
            (has_atomic_start, Restriction::AtomicStart),
        ];
        let applying = restrictions.into_iter().filter(|(applies, _)| *applies);
        let preemptions = self.preemptions.map(|max| Restriction::Preemptions { max });
        let script = self
            .script
            .is_used()
            .then(|| "every execution begins with the script".into());
        let applying = applying.map(|(_, restriction)| restriction);
        applying.chain(script).chain(preemptions).collect()
    }
}

fn timer<P: Protocol>(node: u8, tick: &P::Tick) -> Timer {
    let id = hash(tick);
    Timer { node, id }
}
