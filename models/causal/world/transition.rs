//! The enabled actions of a cluster, and their effects.

use std::ops::Range;

use concord_causal::Node;
use concord_causal::process::layout::CHECKPOINT;
use concord_causal::replica::BACKLOG;
use concord_causal::replica::transfer::{Connection, MAX_WINDOW, MIN_WINDOW, Pace};
use concord_model_harness::shared::Shared;
use concord_model_harness::story;
use concord_model_harness::world::{Violation, Witnessed, require};
use concord_search::model::MarkKind;

use super::action::{Action, CLONE, HostStep, LinkStep, NETWORK, OPERATOR, host_name};
use super::calls::Operation;
use super::disk::{Fault, POWER_LOSSES};
use super::host::Host;
use super::journal::{Damage, LAYOUTS, Tear};
use super::ledger::{Ledger, MAX_MEMBERS, Messages};
use super::limits;
use super::network::{Kind, Link, Packet};
use super::process::Outcome;
use super::properties::{BOUNDED_TRANSFERS, EXCHANGE_ENDS};
use super::raw::without_causes;
use super::recovery::check_lost_files;
use super::{Cluster, FIFO_DELIVERY, REUSED_INCARNATION};

/// The number of operations on files that a checkpoint takes.
pub(super) const CHECKPOINT_OPERATIONS: u8 = 13;

/// The number of operations that a failure can be aimed at. A start also keeps evidence before its checkpoint.
pub(super) const AIMED_OPERATIONS: u8 = CHECKPOINT_OPERATIONS + 6;

/// The number of packets after which an undisturbed exchange counts as endless. The largest state needs about a tenth.
const MAX_PACKETS: usize = 1000;

/// The arrows that the arrival of a packet adds to a drawing.
#[derive(Clone, Copy, PartialEq)]
enum Arrows {
    /// The packet has a step of its own, which has reported it.
    None,
    /// The packet is one of many in a step, so it is drawn only if it completes messages.
    Contents,
}

impl Cluster {
    /// Passes on the steps that the walks can take at a host.
    pub(super) fn host_steps(&self, host: &Host, enabled: &mut dyn FnMut(HostStep)) {
        let mut offer = |step, is_enabled: bool| {
            if is_enabled {
                enabled(step);
            }
        };
        let disk = host.disk();
        offer(HostStep::Backup, !disk.is_empty());
        offer(HostStep::FailOperation, disk.fault.is_none());
        if host.process.is_some() {
            let may_submit =
                self.ledger.messages.len() < self.max_messages && host.floor().is_none();
            for operation in Operation::ALL {
                offer(HostStep::Call(operation), may_submit);
            }
            offer(HostStep::Checkpoint, true);
            offer(HostStep::InterruptCheckpoint, true);
            offer(HostStep::Close, true);
            offer(HostStep::Expire, true);
            offer(HostStep::Restart, may_submit);
            offer(HostStep::Fork, may_submit);
            offer(HostStep::Crash, true);
            offer(HostStep::FailSync, disk.fault.is_none());
            offer(HostStep::Clone, self.hosts[CLONE].is_none());
            offer(HostStep::AcceptLoss, host.floor().is_some());
            if !self.is_observed {
                return;
            }
        }
        offer(HostStep::Start, host.process.is_none());
        let living = self.each_host().filter(|(_, host)| !host.is_dead);
        let may_die = if self.is_observed {
            living.filter(|(number, _)| *number != CLONE).count() > 1
        } else {
            // The built-in goals need two hosts.
            living.count() > 2
        };
        offer(HostStep::Die, may_die);
        offer(HostStep::Restore, host.backup.is_some());
        if !disk.is_durable() {
            for mask in POWER_LOSSES {
                offer(HostStep::LosePower(mask), true);
            }
        }
        let Some((_, journal)) = disk.journal() else {
            return;
        };
        for age in 0..journal.unsynced().min(3) {
            for tear in Tear::ALL {
                offer(HostStep::Tear(age, tear), journal.is_intact());
            }
        }
        offer(HostStep::ScanCopies, journal.len() > 2 && !self.is_observed);
        offer(HostStep::LoseDisk, true);
        let mut damages = disk.journals().flat_map(|(.., journal)| &journal.damages);
        if !damages.any(|damage| damage.is_well_formed()) {
            let has_checkpoint = disk.saved(CHECKPOINT).is_some();
            offer(HostStep::LoseCheckpoint, has_checkpoint);
            let is_intact = journal.is_intact() && has_checkpoint;
            // The entries at both ends are the special cases, so a few of the others suffice.
            for age in (0..journal.len())
                .filter(|age| *age < 3 || age % 5 == 0 || age + 1 == journal.len())
            {
                for damage in Damage::ALL {
                    offer(
                        HostStep::Damage(age, damage),
                        is_intact || !damage.is_well_formed(),
                    );
                }
            }
        }
    }

    pub(super) fn link_actions(&self, link: &Link, actions: &mut Vec<Action>) {
        let mut offer = |step| actions.push(Action::Link(link.dialer, link.listener, step));
        if link.is_cut {
            offer(LinkStep::Heal);
        } else if let Some(packet) = &link.in_flight {
            offer(if packet.kind == Kind::Request {
                LinkStep::DeliverRequest
            } else {
                LinkStep::DeliverReply
            });
            if packet.kind != Kind::Request {
                offer(LinkStep::DeliverLateReply);
            }
            for fault in [
                LinkStep::Malformed,
                LinkStep::Duplicate,
                LinkStep::Disconnect,
                LinkStep::Cut,
            ] {
                offer(fault);
            }
        } else if self.is_due(link) {
            offer(LinkStep::Exchange);
            offer(LinkStep::Request);
        }
        if self.has_stray(link) {
            offer(LinkStep::DeliverStray);
        }
    }

    /// Returns whether a heartbeat can begin an exchange that does not just repeat the last one.
    pub(super) fn is_due(&self, link: &Link) -> bool {
        link.in_flight.is_none() && !link.is_current && self.connected(link).is_some()
    }

    /// Returns whether a link has a stray packet whose receiver is running.
    pub(super) fn has_stray(&self, link: &Link) -> bool {
        let stray = link.stray.as_ref();
        stray.is_some_and(|packet| self.process(link.receiver(packet)).is_some())
    }

    pub(super) fn host_step(
        &mut self,
        number: usize,
        step: HostStep,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        if step.needs_stop() && self.process(number).is_some() {
            story::outcome(&"and crashes");
            self.stop(number, MarkKind::Crash);
        }
        report_step(number, step);
        let host = &mut **self.hosts[number].as_mut().expect("the host exists");
        match step {
            HostStep::Call(operation) => {
                self.host_step(number, HostStep::CallOn(operation, self.element), witnessed)?;
            }
            HostStep::CallOn(operation, element) => {
                let outcome = self.run(number, |host, ledger| {
                    host.running().submit(ledger, operation, element, witnessed)
                })?;
                self.commit(number, &outcome, witnessed)?;
                if self.is_observed && self.process(number).is_some() {
                    let host = self.host(number);
                    host.tally.answer(outcome.commit.is_some());
                    host.acknowledged |= outcome.change.messages;
                }
            }
            HostStep::Start => self.start(number, false, witnessed)?,
            HostStep::InterruptStartAfter(count) => {
                host.disk_mut().fault = Some(Fault::After(count));
                self.start(number, false, witnessed)?;
                // A start that needs fewer operations has no fault.
                self.host(number).disk_mut().fault = None;
            }
            HostStep::InterruptCheckpoint => {
                let step = HostStep::InterruptCheckpointAfter(self.aim % CHECKPOINT_OPERATIONS);
                self.host_step(number, step, witnessed)?;
            }
            HostStep::InterruptCheckpointAfter(count) => {
                host.disk_mut().fault = Some(Fault::After(count));
                self.host_step(number, HostStep::Checkpoint, witnessed)?;
            }
            HostStep::Checkpoint => {
                self.run(number, |host, ledger| {
                    host.running().maintain(ledger, &|driver, environment| {
                        driver.checkpoint(environment)
                    })
                })?;
                self.crash_if_failed(number);
            }
            HostStep::Close | HostStep::AcceptLoss => {
                self.run(number, |host, ledger| host.close(ledger))?;
                self.crash_if_failed(number);
                if self.process(number).is_some() {
                    self.stop(number, MarkKind::Stop);
                }
                if step == HostStep::AcceptLoss {
                    self.start(number, true, witnessed)?;
                }
            }
            HostStep::Expire => self.expire(number)?,
            HostStep::Crash => self.stop(number, MarkKind::Crash),
            HostStep::Restart | HostStep::Fork => {
                self.stop(number, MarkKind::Crash);
                if step == HostStep::Fork {
                    self.host_step(number, HostStep::Restore, witnessed)?;
                }
                self.start(number, false, witnessed)?;
                if self
                    .process(number)
                    .is_some_and(|process| process.driver.floor().is_none())
                {
                    self.host_step(number, HostStep::Call(Operation::Send), witnessed)?;
                }
            }
            HostStep::FailSync => host.disk_mut().fault = Some(Fault::AfterAppend),
            HostStep::FailOperation => host.disk_mut().fault = Some(Fault::After(self.aim)),
            HostStep::FailAfter(count) => host.disk_mut().fault = Some(Fault::After(count)),
            HostStep::FailEnvironment => host.disk_mut().fault = Some(Fault::Refusal),
            HostStep::LosePower(mask) => host.disk_mut().lose_power(mask),
            HostStep::Tear(age, tear) => host
                .disk_mut()
                .alter_journal(&|journal| journal.tear(age, tear)),
            HostStep::Damage(age, damage) => {
                host.disk_mut()
                    .alter_journal(&|journal| journal.damage(age, damage));
                host.disk_mut().record_damage();
            }
            HostStep::LoseCheckpoint => host.disk_mut().lose_checkpoint(),
            HostStep::ScanCopies | HostStep::ScanAllCopies => {
                let (_, journal) = host.disk().journal().expect("the action needs a journal");
                if step == HostStep::ScanAllCopies {
                    (0..LAYOUTS).try_for_each(|layout| journal.check_copies(layout))?;
                } else {
                    journal.check_copies(journal.any_layout())?;
                }
                check_lost_files(&self.ledger, host.disk(), &host.settings)?;
            }
            HostStep::TryRareInputs => limits::check_rare_inputs()?,
            HostStep::LoseDisk => host.idle_disk = Shared::default(),
            HostStep::Backup => host.backup = Some(Shared::new(host.disk().copy())),
            HostStep::Restore => host.idle_disk = host.backup.clone().unwrap_or_default(),
            HostStep::Die => host.is_dead = true,
            HostStep::Clone => {
                self.hosts[CLONE] = Some(Shared::new(Host {
                    process: None,
                    idle_disk: Shared::new(host.disk().copy()),
                    ..host.clone()
                }));
                // The peers know only the address of the original.
                self.add_links(CLONE, number);
            }
        }
        Ok(())
    }

    pub(super) fn link_step(
        &mut self,
        index: usize,
        step: LinkStep,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let link = self.links[index].clone();
        let in_flight = || link.in_flight.as_deref().expect("an update is in flight");
        match step {
            LinkStep::Request => {
                self.request(index)?;
                self.links[index].report_sent(&self.ledger);
            }
            LinkStep::Exchange | LinkStep::SlowExchange => {
                story::event(MarkKind::Local, &host_name(link.dialer));
                self.request(index)?;
                let mut packets = 0;
                while self.links[index].in_flight.is_some() {
                    require!(
                        EXCHANGE_ENDS,
                        packets < MAX_PACKETS,
                        "the exchange should end, but still goes on after {packets} packets"
                    );
                    self.advance(index, Pace::Fast, Arrows::Contents, witnessed)?;
                    packets += 1;
                    if step == LinkStep::SlowExchange && packets % 2 == 0 {
                        for end in [link.dialer, link.listener] {
                            if self.process(end).is_some() {
                                self.expire(end)?;
                            }
                        }
                    }
                }
            }
            LinkStep::WeakExchange => self.exchange_weakly(index, witnessed)?,
            LinkStep::DeliverRequest | LinkStep::DeliverReply | LinkStep::DeliverLateReply => {
                let is_late = step == LinkStep::DeliverLateReply;
                let pace = if is_late { Pace::Slow } else { Pace::Fast };
                link.report_arrival(&self.ledger, in_flight());
                self.advance(index, pace, Arrows::None, witnessed)?;
                self.links[index].report_sent(&self.ledger);
            }
            LinkStep::DeliverStray => {
                self.links[index].stray = None;
                let packet = link.stray.as_ref().expect("an update has strayed");
                link.report_arrival(&self.ledger, packet);
                if self
                    .process(packet.sender().index())
                    .map(|it| it.replica().incarnation())
                    != packet.sent.update().incarnation()
                {
                    // The report of an earlier process replaces that of the running one.
                    self.allow_snapshot(0..MAX_MEMBERS);
                }
                let answer = self.deliver(&link, packet, Arrows::None, witnessed)?;
                if let Some(answer) = answer.filter(|_| story::is_told()) {
                    let [from, to] = [link.sender(&answer), link.receiver(&answer)].map(host_name);
                    story::at_once(MarkKind::Lost, &from, &to, &answer.text(&self.ledger));
                }
                if packet.kind != Kind::Request {
                    // The dialer's next request is lost with its connection.
                    self.report_disconnection(&link);
                }
            }
            LinkStep::Malformed => {
                let [from, to] = [link.sender(in_flight()), link.receiver(in_flight())];
                story::event(MarkKind::Fault, &NETWORK);
                story::at_once(
                    MarkKind::Damaged,
                    &host_name(from),
                    &host_name(to),
                    &"malformed copies",
                );
                let host = self.host(to);
                limits::check_malformed(host.running().replica(), &in_flight().wire)?;
                limits::check_packet(&host.running().driver, in_flight())?;
                witnessed.record("update_rejected", true);
            }
            LinkStep::Duplicate => {
                story::event(MarkKind::Fault, &NETWORK);
                link.report_loss(&self.ledger, link.stray.as_deref());
                self.links[index].stray = link.in_flight;
            }
            LinkStep::Lose => {
                story::event(MarkKind::Fault, &NETWORK);
                link.report_loss(&self.ledger, link.in_flight.as_deref());
                self.lose(index);
            }
            LinkStep::Disconnect | LinkStep::Cut | LinkStep::Heal => {
                let kind = if step == LinkStep::Heal {
                    MarkKind::Local
                } else {
                    MarkKind::Fault
                };
                story::event(kind, &NETWORK);
                self.disconnect(index);
                self.links[index].is_cut = step == LinkStep::Cut;
            }
        }
        Ok(())
    }

    /// Puts the first request of an exchange in flight.
    fn request(&mut self, index: usize) -> Result<(), Violation> {
        let link = &mut self.links[index];
        let dialer = link.dialer;
        let new = Connection::new(link.peer(), self.min_window).with_max_window(self.max_window);
        let connection = *link.connection.get_or_insert(new);
        let request = self.run(dialer, |host, ledger| {
            host.running().request(ledger, &connection)
        })?;
        let link = &mut self.links[index];
        link.in_flight = Some(Shared::new(request));
        link.request = link.in_flight.clone();
        link.is_current = true;
        self.count_packet(dialer);
        Ok(())
    }

    fn lose(&mut self, index: usize) {
        self.links[index].in_flight = None;
        self.disconnect(index);
    }

    /// Takes [`LinkStep::WeakExchange`], until both ends have the same messages.
    fn exchange_weakly(
        &mut self,
        index: usize,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let Link {
            dialer, listener, ..
        } = self.links[index];
        story::event(MarkKind::Fault, &NETWORK);
        story::event(MarkKind::Local, &host_name(dialer));
        for other in 0..self.links.len() {
            if self.links[other].joins(dialer) && self.links[other].joins(listener) {
                self.disconnect(other);
            }
        }
        // Each message may travel twice, in a snapshot and behind it, and its last piece may be short.
        let windows = self.ledger.bytes(Messages::MAX) / self.min_window;
        let max_connections = 2 * (windows + self.ledger.messages.len() + 1);
        let mut connections = 0;
        while self.is_unfinished(&self.links[index]) {
            require!(
                EXCHANGE_ENDS,
                connections < max_connections,
                "the exchange should end, but still goes on after {connections} connections"
            );
            self.request(index)?;
            // The listener's first piece is in the first reply, and the dialer's in the second request.
            for _ in 0..3 {
                if self.links[index].in_flight.is_some() {
                    self.advance(index, Pace::Fast, Arrows::Contents, witnessed)?;
                }
            }
            self.lose(index);
            connections += 1;
        }
        witnessed.record("weak_link_crossed", connections > 1);
        Ok(())
    }

    /// Returns whether the ends of a link are connected, and have delivered different messages.
    pub(super) fn is_unfinished(&self, link: &Link) -> bool {
        self.connected(link).is_some_and(|[dialer, listener]| {
            dialer.expected.delivered != listener.expected.delivered
        })
    }

    /// Replaces the packet in flight on a link by its answer. A slow round trip shrinks the window.
    fn advance(
        &mut self,
        index: usize,
        pace: Pace,
        arrows: Arrows,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let windows = (self.min_window, self.max_window);
        let link = &mut self.links[index];
        let packet = link.in_flight.take().expect("a packet is in flight");
        link.record_arrival(&packet, pace, windows)?;
        let link = link.clone();
        let answer = self
            .deliver(&link, &packet, arrows, witnessed)?
            .map(Shared::new);
        // Messages may have waited for a transfer on the other connection, so the next heartbeat can still matter.
        let is_unfinished = answer.is_none() && self.is_unfinished(&link);
        let link = &mut self.links[index];
        link.is_current &= !is_unfinished;
        if packet.kind != Kind::Request {
            link.request.clone_from(&answer);
        }
        link.in_flight = answer;
        Ok(())
    }

    fn start(
        &mut self,
        number: usize,
        ends_repair: bool,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        // A restart of either end can make a transfer start over.
        self.allow_snapshot(0..MAX_MEMBERS);
        let member = self.host(number).settings.me;
        let starts = &mut self.starts[member.index()];
        // Like random incarnations, these are distinct but not ascending.
        let incarnation = (*starts ^ 0b101) + 1;
        *starts += u64::from(self.variant != Some(REUSED_INCARNATION.name));
        self.run(number, |host, ledger| {
            let result = host.start(ledger, incarnation, ends_repair, witnessed);
            if host.process.is_some() {
                story::event(MarkKind::Start, &host_name(number));
                story::outcome(&format_args!("and runs as incarnation {incarnation}"));
            } else {
                story::event(MarkKind::Fault, &host_name(number));
            }
            result
        })?;
        self.crash_if_failed(number);
        Ok(())
    }

    fn host(&mut self, number: usize) -> &mut Host {
        self.hosts[number].as_mut().expect("the host exists")
    }

    /// Runs an operation of a host, reports whether it has synced a write, and names the host in a violation.
    fn run<T>(
        &mut self,
        number: usize,
        operation: impl FnOnce(&mut Host, &mut Shared<Ledger>) -> Result<T, Violation>,
    ) -> Result<T, Violation> {
        let host = &mut **self.hosts[number].as_mut().expect("the host exists");
        // A disk does not know its host, so it cannot report its own syncs.
        let before = story::is_told().then(|| host.disk().synced());
        let result = operation(host, &mut self.ledger);
        if before.is_some_and(|before| before != host.disk().synced()) {
            story::event(MarkKind::Write, &host_name(number));
        }
        result.map_err(|mut violation| {
            violation.text = format!("at {}, {}", host_name(number), violation.text);
            violation
        })
    }

    /// Hands a packet to its receiver, and returns the answer.
    fn deliver(
        &mut self,
        link: &Link,
        packet: &Packet,
        arrows: Arrows,
        witnessed: &mut Witnessed,
    ) -> Result<Option<Packet>, Violation> {
        let receiver = link.receiver(packet);
        let altered = (self.variant == Some(FIFO_DELIVERY.name))
            .then(|| self.without_missing_causes(receiver, packet));
        let packet = altered.as_ref().unwrap_or(packet);
        let window = match packet.kind {
            Kind::Request => MAX_WINDOW,
            _ => link
                .connection
                .map_or(self.min_window, |connection| connection.window()),
        };
        if arrows == Arrows::Contents {
            story::inner(|| {
                let [from, to] = [link.sender(packet), receiver].map(host_name);
                format!("{to} receives {from}'s {}", packet.text(&self.ledger))
            });
        }
        let (outcome, answer) = self.run(receiver, |host, ledger| {
            let (outcome, answer) = host.running().receive(ledger, packet, window, witnessed)?;
            if arrows == Arrows::Contents
                && story::is_told()
                && let Some(contents) = outcome.change.contents(ledger)
            {
                let [from, to] = [link.sender(packet), receiver].map(host_name);
                story::at_once(MarkKind::Message, &from, &to, &contents);
            }
            Ok((outcome, answer))
        })?;
        if outcome
            .commit
            .as_ref()
            .is_some_and(|commit| commit.update.has_snapshot())
        {
            self.count_snapshot(receiver, packet.sender())?;
        }
        self.commit(receiver, &outcome, witnessed)?;
        let Some(process) = self.process(receiver) else {
            return Ok(None);
        };
        let answer = process.answer(&self.ledger, packet, answer)?;
        if answer.is_some() {
            self.count_packet(receiver);
        }
        Ok(answer)
    }

    fn count_packet(&mut self, sender: usize) {
        if self.is_observed {
            self.host(sender).tally.sent += 1;
        }
    }

    /// Implements [`FIFO_DELIVERY`]: a message loses those of its causes at other members that it would wait for.
    fn without_missing_causes(&self, receiver: usize, packet: &Packet) -> Packet {
        let process = self.process(receiver).expect("the receiver runs");
        let mut after = process.expected;
        after.apply(&self.ledger, &packet.change);
        let clock = self.ledger.clock(after.delivered);
        let group = &process.replica().settings().group;
        Packet {
            wire: without_causes(&packet.wire, group, &clock),
            ..packet.clone()
        }
    }

    /// Runs the timer that discards the transfers of silent peers. Only a transfer with such a peer may start over.
    fn expire(&mut self, number: usize) -> Result<(), Violation> {
        if self.run(number, |host, _| host.running().expire())? {
            self.allow_snapshot(0..MAX_MEMBERS);
        }
        Ok(())
    }

    /// Returns whether [`Self::count_snapshot`] applies. With a clone or a full log, any write can cost a snapshot.
    ///
    /// The count splits states, so larger groups have it only where a snapshot takes several pieces.
    fn counts_snapshots(&self) -> bool {
        let members = if self.min_window < MIN_WINDOW {
            CLONE
        } else {
            2
        };
        let mut hosts = self.each_host();
        hosts.all(|(number, host)| number < members && host.parameters.backlog == BACKLOG)
    }

    /// Lets each running process need one more snapshot from each of these members.
    fn allow_snapshot(&mut self, senders: Range<usize>) {
        if self.counts_snapshots() {
            for host in self.hosts.iter_mut().flatten() {
                if let Some(process) = &mut host.process {
                    for spare in &mut process.spare_snapshots[senders.clone()] {
                        *spare = spare.saturating_add(1);
                    }
                }
            }
        }
    }

    /// Checks that a fault explains the snapshot of `sender` that a host has just joined.
    fn count_snapshot(&mut self, number: usize, sender: Node) -> Result<(), Violation> {
        // The host has no records of these messages, so it can only pass them on in a snapshot.
        self.allow_snapshot(number..(number + 1).min(CLONE));
        // A sender can overestimate the messages that a peer lacks if that peer writes, or if the history has forked.
        if !self.counts_snapshots() || self.ledger.by_member[number] != 0 {
            return Ok(());
        }
        let process = self.host(number).running();
        let spare = &mut process.spare_snapshots[sender.index()];
        require!(
            BOUNDED_TRANSFERS,
            *spare > 0 || !process.driver.replica().store().is_linear(),
            "{} needs a further snapshot, although no node has restarted or been silent",
            host_name(number)
        );
        *spare = spare.saturating_sub(1);
        Ok(())
    }

    fn commit(
        &mut self,
        number: usize,
        outcome: &Outcome,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let (has_new_messages, has_changed) = self.run(number, |host, ledger| {
            let before = host.running().expected;
            host.commit(ledger, outcome, witnessed)?;
            let after = &host.running().expected;
            let has_changed = outcome.commit.is_some() || *after != before;
            Ok((after.messages() != before.messages(), has_changed))
        })?;
        self.crash_if_failed(number);
        // New messages concern every peer, but a report only the processes of its sender.
        let sender = outcome.change.report.map(|(peer, _)| peer.index());
        for link in self.links.iter_mut().filter(|link| link.joins(number)) {
            let joins_sender = link.joins(CLONE) || sender.is_some_and(|it| link.joins(it));
            if has_new_messages || (has_changed && joins_sender) {
                link.is_current = false;
            }
        }
        Ok(())
    }

    fn crash_if_failed(&mut self, number: usize) {
        if self
            .process(number)
            .is_some_and(|process| process.has_failed)
        {
            story::outcome(&format_args!(
                "but {} crashes because a write fails",
                host_name(number)
            ));
            self.stop(number, MarkKind::Crash);
        }
    }

    fn stop(&mut self, number: usize, kind: MarkKind) {
        story::event(kind, &host_name(number));
        self.host(number).kill();
        for index in 0..self.links.len() {
            if self.links[index].joins(number) {
                self.disconnect(index);
            }
        }
    }

    fn disconnect(&mut self, index: usize) {
        if self.links[index].request.is_some() {
            self.report_disconnection(&self.links[index].clone());
        }
        let link = &mut self.links[index];
        if link.in_flight.is_some() {
            // The packet in flight replaces the stray one.
            link.report_loss(&self.ledger, link.stray.as_deref());
        }
        link.disconnect();
    }

    /// Lets the dialer of a link know that its connection has ended.
    fn report_disconnection(&mut self, link: &Link) {
        if let Some(process) = &mut self.host(link.dialer).process {
            process.driver.transfers.disconnected(link.peer());
        }
    }
}

/// Reports the event of a host's step, unless the step only starts, stops or writes, which the code for those reports.
fn report_step(host: usize, step: HostStep) {
    use HostStep::*;
    let host = host_name(host);
    match step {
        CallOn(..) | Expire => story::event(MarkKind::Local, &host),
        Backup => story::event(MarkKind::Write, &OPERATOR),
        Clone | ScanCopies | ScanAllCopies | TryRareInputs => {
            story::event(MarkKind::Local, &OPERATOR)
        }
        FailSync | FailOperation | FailAfter(_) | FailEnvironment => {
            story::event(MarkKind::Fault, &host);
        }
        _ if step.needs_stop() => story::event(MarkKind::Fault, &host),
        _ => {}
    }
}
