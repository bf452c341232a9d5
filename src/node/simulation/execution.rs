//! One execution of a cluster of live nodes, with the network, the faults and the clocks of the search.
//!
//! Invariant: the virtual time never passes the deadline of a timer or, under a maximum delay, of a message.
//! That includes a timer that has used up its `timer_firings`, which would otherwise seem to be late.

use std::cell::RefCell;
use std::num::NonZeroU32;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use concord_search::invalid::abort_check;
use concord_search::simulator::run::Script;
use concord_search::simulator::{
    Candidate, Effect, Event, EventKind, Execution, Frame, Log, Matching, Pending, Purpose, Random,
    Scheduler, Setup, find_operation,
};
use foldhash::{HashMap, HashSet};

use super::backup::DiskHistory;
use super::chatter::Chatter;
use super::clients::Client;
use super::clock::Clock;
use super::fast_forward::Waits;
use super::network::{Network, Outputs, Packet};
use super::schedule::DEFAULT_PERIODS;
use super::{Budgets, Instance, Moment, Plan, Wanted, Workload, transcript};
use crate::activity::{self, SideEffect};
use crate::cluster::{Call, with_fresh};
use crate::connections::{Move, UNDECLARED};
use crate::consistency::Level;
use crate::json::{Json, stable_hash};
use crate::operations::Operations;
use crate::scenario::stem;
use crate::sightings::Sightings;
use crate::step::{self, Answer, FORGOTTEN_IDS, Timer};

/// The virtual time in nanoseconds at which the clocks stop, after 292 years. Later deadlines could overflow.
pub(super) const MAX_TIME: u64 = i64::MAX.cast_unsigned();

/// The numbers of timeouts for which a walk watches that its liveness properties keep holding. Views may agree only
/// now and then, but a long watch in every walk would cost more than the walks.
const CALM_TIMEOUTS: [usize; 8] = [0, 0, 0, 0, 8, 8, 8, MAX_CALM_TIMEOUTS];
pub(super) const MAX_CALM_TIMEOUTS: usize = 128;

pub(super) struct Cluster {
    pub(super) plan: Arc<Plan>,
    pub(super) properties: Vec<&'static str>,
    pub(super) hosts: Vec<Host>,
    pub(super) network: Network,
    pub(super) budgets: Budgets,
    /// The virtual time in nanoseconds.
    pub(super) now: u64,
    /// The time that has passed between the last two steps.
    pub(super) last_wait: u64,
    /// The unit of latencies while no timer has a duration.
    pub(super) default_period: Duration,
    /// The value of [`Setup::seed`].
    pub(super) seed: u32,
    pub(super) step: u32,
    /// Whether the current event is a reset that is due to silence.
    pub(super) has_timed_out: bool,
    /// Whether no event has happened, other than the setting of clocks.
    pub(super) is_new: bool,
    pub(super) operations: Operations,
    pub(super) sightings: Sightings,
    /// The characters that calls have used for `"$fresh"`.
    pub(super) used_fresh: HashSet<char>,
    /// Whether a crash has abandoned a call that may or may not take effect.
    pub(super) has_unknown_outcome: bool,
    /// The number of fair deliveries that may follow before a timer or a call gets its turn.
    pub(super) turn: Option<usize>,
    /// The number of fair events so far.
    pub(super) fair_steps: usize,
    /// The number of fair timeouts in a row before which all liveness properties have held.
    pub(super) calm_timeouts: usize,
    /// The number of those after which the system counts as settled.
    pub(super) max_calm_timeouts: usize,
    pub(super) chatter: Chatter,
    pub(super) waits: Waits,
    /// The length of the history when its consistency was last checked.
    pub(super) checked_records: usize,
    /// The levels whose check of the history a limit has ended.
    pub(super) unchecked_levels: RefCell<Vec<Level>>,
    pub(super) log: Log,
    /// The last event with its input, if the execution is recorded.
    pub(super) last: Option<Last>,
    pub(super) purpose: Purpose,
}

/// The details of an event that its text needs.
pub(super) struct Last {
    pub(super) event: Event,
    pub(super) subject: Subject,
    pub(super) has_waited: bool,
}

/// The thing that an event has handled.
pub(super) enum Subject {
    None,
    Call { body: Json, has_sent: bool },
    Message(Json),
    Move(Move),
}

/// The messages and replies of a step, in an order that does not depend on the run.
///
/// A node may emit them in any order that no other node can observe, such as that of a hash map.
struct SortedOutputs<'a> {
    sends: Vec<&'a (u8, Json)>,
    replies: Vec<&'a (u32, Json)>,
}

impl<'a> SortedOutputs<'a> {
    fn of(answer: &'a Answer, is_fifo: bool) -> Self {
        let mut sends = Vec::from_iter(&answer.sends);
        if is_fifo {
            // The sort is stable, so each link keeps its order.
            sends.sort_by_key(|(to, _)| *to);
        } else {
            sends.sort();
        }
        let mut replies = Vec::from_iter(answer.replies.iter().flatten());
        replies.sort_by_key(|(id, _)| *id);
        SortedOutputs { sends, replies }
    }
}

pub(super) struct Host {
    instance: Box<dyn Instance>,
    /// The node's last answer.
    pub(super) answer: Rc<Answer>,
    /// The node's view, or `None` if it was not read since the last step.
    pub(super) view: Option<Option<Json>>,
    /// The first view that the node has reported.
    first_view: Option<Json>,
    /// The virtual time that the node has last been told.
    known_time: u64,
    pub(super) is_running: bool,
    /// Whether the node is down after a power loss.
    pub(super) has_lost_power: bool,
    /// Whether the next start is that of a new node.
    pub(super) is_blank: bool,
    /// The origin of the disk. It is recorded only while a backup can still be taken.
    pub(super) disk: DiskHistory,
    /// The number of fresh ids that the node has drawn, which no fault erases.
    fresh_ids: u32,
    pub(super) starts: usize,
    /// The number of times that the bounded timers with each stem have fired since the start.
    firings: HashMap<String, u8>,
    pub(super) clock: Clock,
    pub(super) clients: Vec<Client>,
    /// The number of the node's last step. A crash may have kept its messages from leaving.
    last_step: u32,
}

impl Host {
    /// Returns the timer that an event fires. Names often count a node's timers, and shrinking shifts those numbers.
    fn find_timer(&self, event: &Event, matching: Matching) -> Option<&Timer> {
        let name = event.name.as_deref();
        let exact = self
            .timers()
            .iter()
            .find(|timer| timer.name.as_deref() == name);
        if exact.is_some() || matching == Matching::Exact || event.kind != EventKind::Timeout {
            return exact;
        }
        let name = name.map(str::to_owned);
        let alike = self
            .clock
            .deadlines()
            .iter()
            .filter(|(timer, _)| stem(&timer.name) == stem(&name));
        alike
            .min_by_key(|(_, deadline)| *deadline)
            .map(|(timer, _)| timer)
    }

    fn open_call_count(&self) -> usize {
        self.clients
            .iter()
            .flat_map(|client| &client.open_call)
            .count()
    }

    pub(super) fn timers(&self) -> &[Timer] {
        if self.is_running {
            &self.answer.status.timers
        } else {
            &[]
        }
    }
}

impl Cluster {
    pub(super) fn start(plan: Arc<Plan>, setup: Setup<'_>) -> Self {
        let host = |node| Host {
            instance: plan.instance(node, setup.nodes, setup.purpose),
            answer: Rc::default(),
            view: None,
            first_view: None,
            known_time: 0,
            is_running: false,
            has_lost_power: false,
            is_blank: true,
            disk: DiskHistory::default(),
            fresh_ids: 0,
            starts: 0,
            firings: HashMap::default(),
            clock: Clock::default(),
            clients: Client::all_of(&plan, node),
            last_step: 0,
        };
        let mut cluster = Cluster {
            properties: setup.scope.properties.clone(),
            hosts: (0..setup.nodes).map(host).collect(),
            network: Network::new(setup.nodes),
            budgets: plan.faults,
            now: 0,
            last_wait: 0,
            // The lower bits of the seed select the length of the watch.
            default_period: DEFAULT_PERIODS[(setup.seed >> 8) as usize % DEFAULT_PERIODS.len()],
            seed: setup.seed,
            step: 0,
            has_timed_out: false,
            is_new: true,
            operations: Operations::default(),
            sightings: Sightings::default(),
            used_fresh: HashSet::default(),
            has_unknown_outcome: false,
            turn: None,
            fair_steps: 0,
            calm_timeouts: 0,
            max_calm_timeouts: match setup.purpose {
                // A replay may judge a fix, and a longer watch hides no failure of a shorter one.
                Purpose::Recording => MAX_CALM_TIMEOUTS,
                _ => CALM_TIMEOUTS[setup.seed as usize % CALM_TIMEOUTS.len()],
            },
            chatter: Chatter::default(),
            waits: Waits::default(),
            checked_records: 0,
            unchecked_levels: RefCell::default(),
            log: Log::default(),
            last: None,
            purpose: setup.purpose,
            plan,
        };
        if !cluster.is_booting() {
            cluster.start_remaining();
        }
        cluster
    }

    /// Starts the nodes that have never run.
    fn start_remaining(&mut self) {
        for node in 0..self.count() {
            if self.host(node).starts == 0 && !self.log.has_ended {
                self.start_first(Event::new(EventKind::Clock, node));
            }
        }
        self.check_views();
    }

    /// Starts a node for the first time. Its seed and the ids of its messages do not depend on whether the event is a
    /// step, so that shrinking can remove that step.
    fn start_first(&mut self, mut event: Event) {
        if self.plan.machine.is_some() {
            self.host_mut(event.node).clock =
                Clock::starting(self.now, event.drift, self.first_date(&event));
        }
        event.seed = self.seed.wrapping_add(event.node.into());
        let step = std::mem::take(&mut self.step);
        self.restart(&event);
        self.step = step;
    }

    pub(super) fn count(&self) -> u8 {
        self.hosts.len() as u8
    }

    pub(super) fn host(&self, node: u8) -> &Host {
        &self.hosts[usize::from(node)]
    }

    fn host_mut(&mut self, node: u8) -> &mut Host {
        &mut self.hosts[usize::from(node)]
    }

    /// Returns whether a link is intact and its receiver runs.
    pub(super) fn delivers(&self, from: u8, to: u8) -> bool {
        !self.network.is_cut(from, to) && self.host(to).is_running
    }

    /// Returns whether a crash of the sender may have kept a message from leaving.
    pub(super) fn may_be_unsent(&self, from: u8, packet: &Packet) -> bool {
        let sender = self.host(from);
        !sender.is_running && packet.stamp.id.step == sender.last_step
    }

    /// Returns the earliest deadline of any timer or message.
    pub(super) fn deadline(&self) -> Option<u64> {
        let timers = self.hosts.iter().flat_map(|host| host.clock.deadlines());
        let messages = self.network.oldest().filter_map(|(.., it)| it.deadline);
        timers.map(|(_, deadline)| *deadline).chain(messages).min()
    }

    /// Returns whether a timer has fired as often as the scenario allows.
    pub(super) fn is_exhausted(&self, node: u8, timer: &Timer) -> bool {
        let max = self.plan.scenario.max_firings(node, &timer.name);
        let fired = || self.host(node).firings.get(stem(&timer.name)).copied();
        max.is_some_and(|max| fired().unwrap_or(0) >= max)
    }

    /// Returns whether a timer that is set can fire now, given the earliest [deadline](Cluster::deadline).
    pub(super) fn can_fire(&self, node: u8, timer: &Timer, earliest: Option<u64>) -> bool {
        let deadline = self.host(node).clock.deadline_of(timer);
        deadline.is_none_or(|deadline| Some(deadline) == earliest && deadline <= MAX_TIME)
            && !self.is_exhausted(node, timer)
            && (!self.plan.scenario.slow_timers || self.network.is_quiet())
    }

    /// Gives an input to a node, or only reads it, and carries out the effects. Returns whether it has sent a message.
    fn handle(&mut self, event: &Event, input: Option<step::Event>) -> bool {
        let is_start = matches!(
            input,
            Some(step::Event::Start | step::Event::Restart { .. })
        );
        let answer = self.call(event, input.as_ref(), is_start);
        if let Some(failure) = &answer.failure {
            self.fail(event.node, failure);
            return false;
        }
        let sorted = SortedOutputs::of(&answer, self.plan.scenario.is_fifo());
        let effect = self.observe(event, is_start, &answer, &sorted);
        let Some(input) = &input else {
            return false;
        };
        self.apply(event, input, &answer, &sorted, effect);
        !(answer.sends.is_empty() && answer.commands.is_empty())
    }

    /// Runs a node's code on an input, or only asks for its status, and returns its answer.
    fn call(&mut self, event: &Event, input: Option<&step::Event>, is_start: bool) -> Rc<Answer> {
        let node = event.node;
        let wanted = Wanted {
            view: !event.is_unread,
            ops: matches!(self.plan.workload, Workload::Free(Call::Offered, _)),
            state: self.purpose == Purpose::Recording,
        };
        let date = self.plan.machine.map(|_| self.date(node));
        let host = &mut self.hosts[usize::from(node)];
        let mut moment = None;
        // A mere read needs the time only if the view depends on it.
        if input.is_some() || host.answer.view_reads_clock {
            host.known_time = self.now;
            let time = host.clock.read(self.now);
            moment = Some(Moment {
                time,
                seed: event.seed,
                // A node that starts has forgotten how many ids it has drawn, and must not draw them again.
                fresh_ids: if is_start { host.fresh_ids } else { 0 },
                id_seed: self.plan.id_order.seed(self.seed),
                machine: self.plan.machine,
                date: date.filter(|date| *date != time),
                crash_point: NonZeroU32::new(event.crash_point),
                has_lost_power: std::mem::take(&mut host.has_lost_power),
                has_timed_out: self.has_timed_out,
            });
        }
        // A live node cannot be copied, so a backup is restored by repeating its steps on a new one.
        if self.budgets.left(EventKind::BackUp) != Some(0) {
            host.disk.record(input.cloned(), moment, wanted);
        }
        let answer = host.instance.step(input.cloned(), moment, wanted);
        // If a replay differs from its walk, the transcript shows where.
        if self.purpose == Purpose::Walk {
            transcript::append(&mut self.log.transcript, self.step, node, &answer);
        }
        answer
    }

    /// Validates a node's answer, and records it for the properties and for replays. Returns its effect on the view.
    fn observe(
        &mut self,
        event: &Event,
        is_start: bool,
        answer: &Rc<Answer>,
        sorted: &SortedOutputs<'_>,
    ) -> SideEffect {
        let node = event.node;
        let status = &answer.status;
        let host = &mut self.hosts[usize::from(node)];
        if answer.crashed.is_some() && event.crash_point == 0 {
            abort_check("the node's answer has `crashed`, but its input has no `crash`");
        }
        if status.fresh_ids < host.fresh_ids {
            abort_check(FORGOTTEN_IDS);
        }
        // The report names the order of fresh ids as a restriction if any walk has drawn one. All threads share that flag,
        // so only a node's first id takes its lock.
        if host.fresh_ids == 0 && status.fresh_ids > 0 {
            self.plan.table.memo().has_live_ids = true;
        }
        host.fresh_ids = status.fresh_ids;
        host.answer = Rc::clone(answer);
        let effect = self.observe_view(event, is_start, answer);
        // Every replay must reproduce this hash, or else the node is nondeterministic.
        let outputs = (
            node,
            &self.host(node).view,
            &sorted.sends,
            &answer.commands,
            &sorted.replies,
            &status.timers,
            &status.durable,
        );
        let hash = stable_hash(&outputs);
        self.log.outputs.push((self.step, hash));
        effect
    }

    /// Replaces a node's view by that of its answer, and returns whether it is known to have changed.
    fn observe_view(&mut self, event: &Event, is_start: bool, answer: &Answer) -> SideEffect {
        let node = event.node;
        let host = &mut self.hosts[usize::from(node)];
        let old_view = host.view.take().flatten();
        // No client can read a node that has crashed within its step.
        let is_read = !event.is_unread && answer.crashed.is_none();
        host.view = is_read.then(|| answer.status.view.clone());
        let new_view = host.view.as_ref().and_then(Option::as_ref);
        if let Some(data_type) = self.plan.sighted_type {
            // A restart shows its view anew, because a data loss has ended the earlier sightings.
            let before = old_view.as_ref().filter(|_| !is_start);
            (self.sightings).record(data_type, &self.operations, node, before, new_view);
        }
        // A check in which no view ever changes has exercised too little to pass.
        if let Some(view) = &host.view {
            activity::record_view(
                &mut self.log.activity,
                host.first_view.as_ref().or(view.as_ref()),
                view.as_ref(),
            );
            if host.first_view.is_none() {
                host.first_view.clone_from(view);
            }
        }
        SideEffect::of_views(old_view.as_ref(), new_view)
    }

    /// Carries out a node's step: sets its timers, sends its messages and replies, and stops it if it has crashed.
    fn apply(
        &mut self,
        event: &Event,
        input: &step::Event,
        answer: &Answer,
        sorted: &SortedOutputs<'_>,
        effect: SideEffect,
    ) {
        activity::record_step(&mut self.log.activity, input, answer);
        // The report names each timer that the scenario bounds but no node sets.
        if self.plan.scenario.bounded_timers().next().is_some() {
            activity::record_timers(&mut self.log.activity, &answer.status.timers);
        }
        let host = &mut self.hosts[usize::from(event.node)];
        host.last_step = self.step;
        host.clock.update_timers(self.now, answer);
        let outputs = Outputs {
            event: input,
            sends: &sorted.sends,
            commands: &answer.commands,
        };
        self.send(event.node, &outputs);
        let has_crashed = answer.crashed.is_some();
        // A node without a list of replies completes each call in the step that receives it.
        if let step::Event::Call { id, .. } = input
            && answer.replies.is_none()
            && !has_crashed
        {
            self.reply(*id, &Json::new(()), effect);
        }
        for (id, body) in &sorted.replies {
            self.reply(*id, body, effect);
        }
        // The crash comes last, because the answer has only the outputs that preceded it.
        if has_crashed {
            self.budgets.spend(EventKind::Crash);
            self.crash(event);
        }
    }

    /// Reads each view again that depends on a clock which has advanced. Returns whether one has changed.
    fn refresh_views(&mut self) -> bool {
        let mut has_changed = false;
        for node in 0..self.count() {
            let host = self.host(node);
            let is_stale = host.answer.view_reads_clock && host.known_time < self.now;
            if is_stale && host.is_running && !self.log.has_ended {
                let old_view = host.view.clone();
                self.handle(&Event::new(EventKind::Read, node), None);
                has_changed |= self.host(node).view != old_view;
            }
        }
        has_changed
    }

    fn send(&mut self, from: u8, outputs: &Outputs<'_>) {
        if !self.plan.has_connections && !outputs.commands.is_empty() {
            abort_check(UNDECLARED);
        }
        let max_delay = self.plan.scenario.timing().max_delay;
        let deadline = max_delay.map(|delay| self.now.saturating_add(delay.as_nanos() as u64));
        if let Err(why) = self.network.send(from, self.step, outputs, deadline) {
            abort_check(why);
        }
        self.check_premises(|premise| !premise.is_lasting());
    }

    fn reply(&mut self, id: u32, body: &Json, effect: SideEffect) {
        for client in self.hosts.iter_mut().flat_map(|host| &mut host.clients) {
            if let Some((_, call)) = client.open_call.take_if(|(open, _)| *open == id) {
                activity::record_reply(&mut self.log.activity, &call, body, effect);
            }
        }
        if self.plan.records_operations {
            self.operations.complete(id, body);
        }
    }

    fn restart(&mut self, event: &Event) {
        let now = self.now;
        let host = self.host_mut(event.node);
        host.is_running = true;
        host.starts += 1;
        let input = if std::mem::take(&mut host.is_blank) {
            host.clock.reset(now);
            step::Event::Start
        } else {
            step::Event::Restart { durable: None }
        };
        self.handle(event, Some(input));
    }

    fn crash(&mut self, event: &Event) {
        let node = event.node;
        if event.is_power_loss {
            self.network.streams.lose_power(node);
        } else {
            self.network.streams.crash(node);
        }
        let host = &mut self.hosts[usize::from(node)];
        host.is_running = false;
        host.has_lost_power = event.is_power_loss;
        host.clock.stop_timers();
        host.firings.clear();
        for client in &mut host.clients {
            if let Some((id, _)) = client.open_call.take() {
                self.has_unknown_outcome = true;
                self.operations.abandon(&[id]);
            }
        }
        if event.kind == EventKind::LoseData {
            self.lose_data(node);
        }
    }

    /// Replaces the disk of a crashed node by its backup, or else by an empty one.
    fn lose_data(&mut self, node: u8) {
        self.operations.end_session(node);
        self.sightings.forget(node);
        let instance = self.plan.instance(node, self.count(), self.purpose);
        let host = self.host_mut(node);
        host.instance = instance;
        let backup = host.disk.restore(&mut *host.instance);
        host.is_blank = backup.is_none();
        let mut answer = Answer::default();
        answer.status.durable = backup.and_then(|backup| backup.durable);
        host.answer = Rc::new(answer);
    }

    /// Returns the body of a client's next call, and updates the text of the event that makes it.
    fn call_body(
        &self,
        client: &Client,
        call: &Call,
        event: &mut Event,
        matching: Matching,
    ) -> Option<Json> {
        let body = match call {
            // An expected view may name the letters that the search gives to listed calls.
            Call::Body(body) if matches!(self.plan.workload, Workload::Listed(_)) => {
                return Some(with_fresh(body, client.next_id()));
            }
            Call::Body(body) => body,
            Call::Offered => {
                let ops = &self.host(event.node).answer.status.ops;
                let text = |index: usize| ops[index].text().to_owned();
                let body =
                    &ops[find_operation(event.name.as_deref()?, matching, ops.len(), &text)?];
                event.name = Some(body.text().into());
                body
            }
        };
        Some(
            event
                .fresh
                .map_or_else(|| body.clone(), |fresh| body.with_fresh(fresh)),
        )
    }

    /// Lets a client make a call. Returns whether its node has sent a message.
    fn start_call(&mut self, client: usize, event: &Event, body: Json) -> bool {
        let node = event.node;
        let client = &mut self.host_mut(node).clients[client];
        let id = client.next_id();
        client.calls += 1;
        client.open_call = Some((id, body.clone()));
        self.log.operations += 1;
        self.used_fresh.extend(event.fresh);
        if self.plan.records_operations {
            let session = self.plan.records_sessions.then_some(node);
            self.operations.invoke(id, body.clone(), session);
        }
        self.handle(event, Some(step::Event::Call { id, body }))
    }

    fn fire(&mut self, event: &Event, timer: &Timer) {
        let is_bounded = self
            .plan
            .scenario
            .max_firings(event.node, &timer.name)
            .is_some();
        let host = self.host_mut(event.node);
        host.clock.stop_timer(timer);
        if is_bounded {
            *host
                .firings
                .entry(stem(&timer.name).to_owned())
                .or_default() += 1;
        }
        let name = timer.name.clone();
        self.handle(event, Some(step::Event::Timer { name }));
        if self.calm_timeouts > 0 && self.awaits_silence() {
            self.chatter
                .record_firing(is_bounded, !self.network.is_quiet());
        }
    }

    /// Returns the index of an event's message on its link, if the event can happen to it.
    fn position(&self, event: &Event) -> Option<usize> {
        let Event {
            kind, node, peer, ..
        } = *event;
        let link = self.network.link(peer, node);
        let index = link
            .binary_search_by_key(event.messages.first()?, |packet| packet.stamp.id)
            .ok()?;
        let is_fifo = self.plan.scenario.is_fifo();
        let is_unsent =
            || self.may_be_unsent(peer, &link[index]) && (!is_fifo || index + 1 == link.len());
        let is_enabled = match kind {
            EventKind::Lose => true,
            EventKind::Drop => !self.delivers(peer, node) || is_unsent(),
            _ => self.delivers(peer, node) && (!is_fifo || index == 0),
        };
        is_enabled.then_some(index)
    }

    /// Lets time pass until the event's time or the earliest deadline, whichever comes first.
    fn advance(&mut self, event: &mut Event) {
        let latest = self.deadline().unwrap_or(MAX_TIME).min(MAX_TIME);
        event.time = event.time.max(self.now).min(latest);
        self.last_wait = event.time.saturating_sub(self.now);
        self.now = event.time;
        self.step += 1;
        self.is_new = false;
    }

    /// Returns whether the scenario allows an event. A saved one may come from a scenario with more faults.
    fn allows(&self, event: &Event) -> bool {
        let is_faulty = match event.kind {
            EventKind::Crash | EventKind::LoseData | EventKind::BackUp => {
                self.is_faulty(1 << event.node)
            }
            EventKind::Lose | EventKind::Duplicate => {
                self.is_faulty(1 << event.node | 1 << event.peer)
            }
            EventKind::Partition => self.groups().any(|group| group == event.group),
            _ => return true,
        };
        is_faulty && self.budgets.left(event.kind) != Some(0)
    }

    /// Takes an event, or returns `None` if it is not enabled.
    fn try_take(&mut self, event: &mut Event, matching: Matching) -> Option<Subject> {
        if let Some(taken) = self.find_move(event, matching) {
            self.advance(event);
            self.has_timed_out = self.times_out(event, &taken);
            self.network.streams.take(&taken);
            if let Some(input) = taken.input() {
                self.handle(event, Some(input));
            }
            return Some(Subject::Move(taken));
        }
        let Event {
            kind, node, peer, ..
        } = *event;
        let host = self.host(node);
        match kind {
            _ if !self.allows(event) => return None,
            EventKind::Call => {
                let (client, call) = self.selected_call(event)?;
                let body = self.call_body(&host.clients[client], call, event, matching)?;
                self.advance(event);
                let has_sent = self.start_call(client, event, body.clone());
                return Some(Subject::Call { body, has_sent });
            }
            EventKind::Deliver | EventKind::Duplicate | EventKind::Lose | EventKind::Drop => {
                let index = self.position(event)?;
                self.advance(event);
                let body = self.network.link(peer, node)[index].body.clone();
                if kind != EventKind::Duplicate {
                    self.network.remove(peer, node, index);
                }
                if matches!(kind, EventKind::Deliver | EventKind::Duplicate) {
                    let body = body.clone();
                    self.handle(event, Some(step::Event::Receive { from: peer, body }));
                }
                return Some(Subject::Message(body));
            }
            EventKind::Timer | EventKind::Timeout => {
                let earliest = self.deadline();
                let timer = host
                    .find_timer(event, matching)
                    .filter(|timer| self.can_fire(node, timer, earliest))?
                    .clone();
                event.name = timer.name.as_deref().map(Into::into);
                // A timer with a duration fires at its deadline, and `advance` lowers this time to the earliest one.
                if timer.duration.is_some() {
                    event.time = u64::MAX;
                }
                self.advance(event);
                self.fire(event, &timer);
            }
            EventKind::Crash | EventKind::LoseData
                if host.is_running || kind == EventKind::LoseData && !host.is_blank =>
            {
                self.advance(event);
                self.crash(event);
            }
            EventKind::BackUp if host.is_running => {
                self.advance(event);
                let host = self.host_mut(node);
                host.disk.back_up(host.answer.status.durable.clone());
            }
            EventKind::Start if !host.is_running => {
                self.advance(event);
                self.restart(event);
            }
            // The view may be known already: a replay that checks more properties than its walk skips no read.
            EventKind::Read if host.is_running => {
                self.advance(event);
                self.handle(event, None);
            }
            EventKind::Partition => {
                self.network.partition(event.group, event.is_one_way);
                // Repeating a partition is a step, but cutting nothing in an intact network is not.
                if !self.network.has_cuts() {
                    return None;
                }
                self.advance(event);
            }
            EventKind::Heal if self.network.has_cuts() => {
                self.advance(event);
                self.network.heal();
            }
            EventKind::Clock if host.starts == 0 => {
                self.advance(event);
                self.start_first(event.clone());
            }
            EventKind::Clock if self.is_new && !host.clock.is_set() => {
                self.step += 1;
                let messages = self.network.deadlines_mut(node);
                let clock = &mut self.hosts[usize::from(node)].clock;
                event.time = clock.set(event.drift, event.time, messages);
            }
            _ => return None,
        }
        Some(Subject::None)
    }
}

impl Execution for Cluster {
    fn boot(&mut self) {
        if self.is_booting() {
            self.start_remaining();
        }
    }

    fn candidates(&self, candidates: &mut Vec<Candidate>) {
        self.add_candidates(candidates);
    }

    fn draw(&mut self, candidate: &Candidate, scheduler: &mut Scheduler) -> Event {
        self.draw_event(candidate, scheduler)
    }

    fn fair_event(&mut self, random: &mut Random) -> Option<Event> {
        self.next_fair_event(random)
    }

    fn seems_settled(&self) -> bool {
        self.calm_timeouts > 0 && !self.chatter.seems_endless()
            || self.unmet_goals().next().is_none()
    }

    fn take(&mut self, event: &mut Event, matching: Matching) -> Effect {
        event.is_unread &= !self.reads_every_view();
        if !self.may_crash_during(event) {
            event.crash_point = 0;
        }
        event.is_power_loss &=
            self.may_lose_power() && (event.crash_point > 0 || event.kind == EventKind::Crash);
        self.has_timed_out = false;
        let was_booting = self.is_booting();
        let before = self.now;
        let old_view = self.host(event.node).view.clone();
        let was_running = self.host(event.node).is_running;
        let open_calls = self.host(event.node).open_call_count();
        let Some(subject) = self.try_take(event, matching) else {
            return Effect::Disabled;
        };
        self.budgets.spend(event.kind);
        let host = self.host(event.node);
        // The step may have had too few crash points.
        if host.is_running {
            event.crash_point = 0;
            event.is_power_loss = false;
        }
        let has_changed = host.view != old_view || host.is_running != was_running || was_booting;
        let has_sent = matches!(subject, Subject::Call { has_sent: true, .. });
        let is_visible = has_changed || has_sent || host.view.is_none();
        let has_progressed = match (&old_view, &host.view) {
            (Some(Some(_)), Some(Some(_))) => has_changed,
            _ => host.open_call_count() < open_calls,
        };
        if self.purpose == Purpose::Recording {
            let event = event.clone();
            let has_waited = self.now > before;
            self.last = Some(Last {
                event,
                subject,
                has_waited,
            });
        }
        let has_new_views = self.refresh_views() || has_changed;
        if has_new_views && !self.is_booting() {
            self.check_views();
        }
        if has_progressed && was_running && self.host(event.node).is_running {
            Effect::Progress
        } else if is_visible {
            Effect::Visible
        } else {
            Effect::Invisible
        }
    }

    fn overdue(&self, event: &Event) -> Option<Event> {
        if event.kind != EventKind::Timeout {
            return self.blocking_delivery(event);
        }
        let host = self.hosts.get(usize::from(event.node))?;
        let wanted = host
            .clock
            .deadline_of(host.find_timer(event, Matching::Nearest(0))?)?;
        let earliest = self.deadline().filter(|earliest| *earliest < wanted)?;
        for (node, host) in (0..).zip(&self.hosts) {
            if let Some((timer, _)) = host
                .clock
                .deadlines()
                .iter()
                .find(|(_, deadline)| *deadline == earliest)
            {
                return Some(Event {
                    name: timer.name.as_deref().map(Into::into),
                    ..Event::new(EventKind::Timeout, node)
                });
            }
            let mut oldest = self.network.oldest();
            if let Some((from, _, stamp)) =
                oldest.find(|(_, to, stamp)| *to == node && stamp.deadline == Some(earliest))
            {
                return Some(Event::with_message(
                    EventKind::Deliver,
                    node,
                    from,
                    stamp.id,
                ));
            }
        }
        None
    }

    fn pending(&self) -> Vec<Pending> {
        self.pending_events()
    }

    fn backlog(&self) -> usize {
        self.network.backlog() + self.calls_left().unwrap_or(0) + 2 * self.hosts.len()
    }

    fn check(&mut self, is_final: bool) {
        if !self.is_booting() {
            self.check_calls(is_final);
        }
    }

    fn check_liveness(&mut self, script: &Script, limit: Option<usize>) {
        self.check_goals(script, limit);
    }

    fn log(&self) -> &Log {
        &self.log
    }

    fn explain_difference(&self, earlier: &Log, step: usize) -> Option<String> {
        transcript::explain(&self.plan, [earlier, &self.log], step)
    }

    fn frame(&self) -> Frame {
        self.describe()
    }
}
