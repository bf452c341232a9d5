//! The enabled actions of a cluster, and their effects.

use concord_systems::causal::replica::Update;

use super::Cluster;
use super::action::{Action, CLONE, HostStep, LinkStep};
use super::calls::Operation;
use super::host::{Disk, Host};
use super::journal::{Damage, Tear};
use super::limits;
use super::network::{Kind, Link, Packet};
use super::process::{Outcome, rejected};
use crate::sampled::{Violation, Witnessed};
use crate::shared::Shared;

impl Cluster {
    pub(super) fn host_actions(&self, number: usize, host: &Host, actions: &mut Vec<Action>) {
        let mut offer = |step, is_enabled: bool| {
            if is_enabled {
                actions.push(Action::Host(number, step));
            }
        };
        // A vector clock cannot name the branches of a fork, so spec 6.10 gives a mixed group no such guarantee.
        let may_fork = self.old_member.is_none();
        offer(HostStep::Backup, may_fork && host.disk.is_some());
        if host.process.is_some() {
            let may_submit =
                self.ledger.messages.len() < self.max_messages && host.floor().is_none();
            for operation in Operation::ALL {
                offer(HostStep::Call(operation), may_submit);
            }
            offer(HostStep::OldGreeting, self.old_member.is_some());
            offer(
                HostStep::OldMessage,
                self.old_member.is_some() && may_submit,
            );
            offer(HostStep::Checkpoint, true);
            offer(HostStep::Restart, may_submit);
            offer(HostStep::Fork, may_submit && may_fork);
            offer(HostStep::Crash, true);
            offer(HostStep::FailSync, !host.is_failing);
            offer(HostStep::Clone, may_fork && self.hosts[CLONE].is_none());
            offer(HostStep::AcceptLoss, host.floor().is_some());
            return;
        }
        offer(HostStep::Start, true);
        offer(
            HostStep::Die,
            self.each_host().filter(|(_, host)| !host.is_dead).count() > 2,
        );
        offer(HostStep::Restore, host.backup.is_some());
        let Some(Disk {
            journal,
            is_checkpoint_lost,
            ..
        }) = host.disk.as_deref()
        else {
            return;
        };
        for age in 0..journal.unsynced().min(3) {
            for tear in Tear::ALL {
                offer(HostStep::Tear(age, tear), journal.is_intact());
            }
        }
        offer(HostStep::ScanCopies, journal.len() > 2);
        offer(HostStep::LoseDisk, may_fork);
        if may_fork && !journal.damages.iter().any(|damage| damage.is_well_formed()) {
            offer(HostStep::LoseCheckpoint, !is_checkpoint_lost);
            let is_intact = journal.is_intact() && !is_checkpoint_lost;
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
            for fault in [
                LinkStep::Malformed,
                LinkStep::Duplicate,
                LinkStep::Disconnect,
                LinkStep::Cut,
            ] {
                offer(fault);
            }
        } else if !link.is_current && self.connected(link).is_some() {
            offer(LinkStep::Exchange);
            offer(LinkStep::Request);
        }
        if link
            .stray
            .as_ref()
            .is_some_and(|packet| self.process(link.receiver(packet)).is_some())
        {
            offer(LinkStep::DeliverStray);
        }
    }

    pub(super) fn host_step(
        &mut self,
        number: usize,
        step: HostStep,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        // The old member learns the messages of all running replicas.
        let running = (0..CLONE).filter_map(|host| self.process(host));
        let seen = running.fold(0, |all, process| all | process.expected.delivered);
        let host = &mut **self.hosts[number].as_mut().expect("the host exists");
        match step {
            HostStep::Call(operation) => {
                let outcome = host
                    .running()
                    .submit(&mut self.ledger, operation, self.element)?;
                self.commit(number, &outcome, witnessed)?;
            }
            HostStep::OldGreeting | HostStep::OldMessage => {
                let sender = self.old_member.expect("the group is mixed");
                let outcome = match step {
                    HostStep::OldGreeting => host.running().greet(sender)?,
                    _ => {
                        host.running()
                            .receive_old(&mut self.ledger, sender, seen, self.element)?
                    }
                };
                self.commit(number, &outcome, witnessed)?;
            }
            HostStep::Start => {
                let starts = &mut self.starts[host.settings.me.index()];
                // Like random incarnations, these are distinct but not ascending.
                let incarnation = (*starts ^ 0b101) + 1;
                *starts += 1;
                host.start(&self.ledger, incarnation, self.defect, witnessed)?;
            }
            HostStep::Checkpoint => host.checkpoint(&self.ledger, host.floor().cloned())?,
            HostStep::AcceptLoss => host.checkpoint(&self.ledger, None)?,
            HostStep::Crash => self.crash(number),
            HostStep::Restart | HostStep::Fork => {
                if step == HostStep::Fork {
                    host.disk = host.backup.clone();
                }
                self.crash(number);
                self.host_step(number, HostStep::Start, witnessed)?;
                if self.host(number).floor().is_none() {
                    self.host_step(number, HostStep::Call(Operation::Send), witnessed)?;
                }
            }
            HostStep::FailSync => host.is_failing = true,
            HostStep::Tear(age, tear) => host.files().journal.tear(age, tear),
            HostStep::Damage(age, damage) => host.files().journal.damage(age, damage),
            HostStep::LoseCheckpoint => host.files().is_checkpoint_lost = true,
            HostStep::ScanCopies => host.files().journal.check_copies()?,
            HostStep::LoseDisk => host.disk = None,
            HostStep::Backup => host.backup = host.disk.clone(),
            HostStep::Restore => host.disk = host.backup.clone(),
            HostStep::Die => host.is_dead = true,
            HostStep::Clone => {
                self.hosts[CLONE] = Some(Shared::new(Host {
                    process: None,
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
                let [dialer, listener] = self.connected(&link).expect("both hosts run");
                let request =
                    dialer.request(&self.ledger, listener.replica.settings().me, link.is_open)?;
                self.links[index].in_flight = Some(Shared::new(request));
                self.links[index].is_current = true;
            }
            LinkStep::Exchange => {
                self.link_step(index, LinkStep::Request, witnessed)?;
                // An undisturbed exchange has at most two round trips. A longer one goes on in single steps.
                for _ in 0..4 {
                    self.advance(index, witnessed)?;
                }
            }
            LinkStep::DeliverRequest | LinkStep::DeliverReply => self.advance(index, witnessed)?,
            LinkStep::DeliverStray => {
                self.links[index].stray = None;
                let packet = link.stray.as_ref().expect("an update has strayed");
                self.deliver(link.receiver(packet), packet, witnessed)?;
            }
            LinkStep::Malformed => {
                let host = self.host(link.receiver(in_flight()));
                limits::check_malformed(&host.running().replica, &in_flight().wire)?;
                limits::check_overflow(&host.settings)?;
            }
            LinkStep::Duplicate => self.links[index].stray = link.in_flight,
            LinkStep::Disconnect | LinkStep::Cut | LinkStep::Heal => {
                self.links[index].disconnect();
                self.links[index].is_cut = step == LinkStep::Cut;
            }
        }
        Ok(())
    }

    /// Replaces the update in flight on a link, if there is one, by its answer.
    fn advance(&mut self, index: usize, witnessed: &mut Witnessed) -> Result<(), Violation> {
        let link = &mut self.links[index];
        if let Some(packet) = link.in_flight.take() {
            link.is_open |= packet.kind != Kind::Request;
            let receiver = link.receiver(&packet);
            self.links[index].in_flight =
                self.deliver(receiver, &packet, witnessed)?.map(Shared::new);
        }
        Ok(())
    }

    fn host(&mut self, number: usize) -> &mut Host {
        self.hosts[number].as_mut().expect("the host exists")
    }

    /// Hands a packet to its receiver, and returns the answer.
    fn deliver(
        &mut self,
        receiver: usize,
        packet: &Packet,
        witnessed: &mut Witnessed,
    ) -> Result<Option<Packet>, Violation> {
        let (peer, _) = packet.change.report.expect("every packet has a report");
        let process = self.host(receiver).running();
        let update = Update::from_bytes(&packet.wire).map_err(rejected)?;
        let (commit, answer) = process.replica.receive(update).map_err(rejected)?;
        process.heard |= 1 << peer.0;
        self.commit(
            receiver,
            &Outcome {
                commit,
                change: packet.change,
            },
            witnessed,
        )?;
        match self.process(receiver) {
            Some(process) => process.answer(&self.ledger, peer, packet.kind, answer),
            None => Ok(None),
        }
    }

    fn commit(
        &mut self,
        number: usize,
        outcome: &Outcome,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let host = self.hosts[number].as_mut().expect("the host exists");
        host.commit(&self.ledger, outcome, witnessed)?;
        let Some(commit) = &outcome.commit else {
            return host.continue_repair(&self.ledger, witnessed);
        };
        if host.is_failing {
            self.crash(number);
            return Ok(());
        }
        host.continue_repair(&self.ledger, witnessed)?;
        // New messages concern every peer, but a report only the processes of its sender.
        let sender = outcome.change.report.map(|(peer, _)| peer.index());
        for link in self.links.iter_mut().filter(|link| link.joins(number)) {
            if commit.needs_sync
                || link.joins(CLONE)
                || sender.is_some_and(|sender| link.joins(sender))
            {
                link.is_current = false;
            }
        }
        Ok(())
    }

    fn crash(&mut self, number: usize) {
        let host = self.host(number);
        (host.process, host.is_failing) = (None, false);
        for link in self.links.iter_mut().filter(|link| link.joins(number)) {
            link.disconnect();
        }
    }
}
