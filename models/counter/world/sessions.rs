//! The reference for a node's knowledge of its connections: depths (CTR-25) and sources (CTR-40).

use std::sync::Arc;
use std::time::Duration;

use concord_counter::transfer::{Incarnation, Message};

use super::action::Outage;
use super::deployment::NAMES;
use super::node::Node;
use super::properties::{Outcome, ensure};
use super::reference::Versions;
use super::trials::{STRANGER, entry_message};

pub(super) type Writers = Vec<Arc<str>>;

/// The length of a bypass. A suspended transfer waits twice as long.
const PERIOD: Duration = Duration::from_secs(1);

/// One end of a connection. As in a node, the sending end has a session too, which never gets a depth.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Session {
    pub(super) connection: u64,
    pub(super) peer: usize,
    pub(super) origin: Incarnation,
    pub(super) depth: Option<u8>,
    /// The peer's own writer and then its sources, if it has reported them.
    pub(super) report: Option<Writers>,
    /// The sources whose entries this end has omitted, once it sends and has reported.
    pub(super) omitted: Option<Writers>,
    /// Whether the peer has lost one of these sources since the last pass began.
    pub(super) owes_pass: bool,
}

/// Returns the writers in a message, if it is a report.
pub(super) fn report(message: &Message) -> Option<Writers> {
    let Message::Compare(ranges) = message else {
        return None;
    };
    let own = ranges.first()?;
    let is_report = !own.first.is_empty() && own.last.is_empty();
    is_report.then(|| {
        ranges
            .iter()
            .map(|range| range.first.as_str().into())
            .collect()
    })
}

impl Node {
    pub(super) fn required(&self) -> impl Iterator<Item = usize> + use<> {
        let Self {
            index, deployment, ..
        } = *self;
        (0..NAMES.len()).filter(move |peer| deployment.requires(index, *peer))
    }

    pub(super) fn open_session(
        &mut self,
        connection: u64,
        peer: usize,
        origin: Incarnation,
    ) -> Outcome {
        self.sessions.push(Session {
            connection,
            peer,
            origin,
            depth: None,
            report: None,
            omitted: None,
            owes_pass: false,
        });
        self.replica.set_depth(NAMES[peer], connection, None);
        self.try_ending_repair()
    }

    pub(super) fn close_session(&mut self, connection: u64, peer: usize) {
        self.sessions
            .retain(|session| session.connection != connection);
        self.replica.stop_receiving(NAMES[peer], connection);
        self.note_omissions(&Versions::default(), self.incarnation);
    }

    pub(super) fn suspend_sending(&mut self, peer: usize, receiver: Incarnation, outage: Outage) {
        if outage == Outage::Long {
            // A timeout of zero lets this transfer expire, without time passing for the others.
            self.replica
                .suspend_sending(NAMES[peer], receiver, Duration::ZERO);
            self.replica.elapse(Duration::ZERO);
            self.overtaken.retain(|other| *other != receiver);
        } else {
            self.replica
                .suspend_sending(NAMES[peer], receiver, 2 * PERIOD);
            self.interrupted.push(receiver);
        }
    }

    pub(super) fn bypass(&mut self, connection: u64) {
        let origin = self.session(connection).origin;
        self.replica.bypass(origin, PERIOD);
        self.bypassed.push(origin);
    }

    pub(super) fn elapse(&mut self) {
        self.replica.elapse(PERIOD);
        self.bypassed.clear();
    }

    /// Records the sources that each peer has lost, and those to which it leaves these changes from `origin`.
    pub(super) fn note_omissions(&mut self, changes: &Versions, origin: Incarnation) {
        for index in 0..self.sessions.len() {
            let Some(mut omitted) = self.sessions[index].omitted.take() else {
                continue;
            };
            let sources = self.sources_of(self.sessions[index].origin);
            let session = &mut self.sessions[index];
            session.owes_pass |= omitted.iter().any(|writer| !sources.contains(writer));
            let has_changed = |writer: &str| {
                session.origin != origin && changes.0.keys().any(|key| key.ends_with(writer))
            };
            omitted = sources
                .into_iter()
                .filter(|writer| omitted.contains(writer) || has_changed(writer))
                .collect();
            session.omitted = Some(omitted);
        }
    }

    pub(super) fn session(&mut self, connection: u64) -> &mut Session {
        let found = self
            .sessions
            .iter_mut()
            .find(|session| session.connection == connection);
        found.expect("the connection is open")
    }

    pub(super) fn note_message(&mut self, connection: u64, message: &Message) -> &Session {
        let session = self.session(connection);
        if let Message::Merge { depth, .. } = message {
            session.depth = depth.or(session.depth);
        } else if let Some(report) = report(message) {
            session.report = Some(report);
        }
        session
    }

    pub(super) fn depth(&self) -> u8 {
        let mut least = self.replica.config().max_depth;
        for peer in self
            .required()
            .chain(self.sessions.iter().map(|session| session.peer))
        {
            let sessions = self.sessions.iter().filter(|session| session.peer == peer);
            let reported = sessions.filter_map(|session| session.depth).max();
            least = least.min(reported.map_or(0, |depth| depth.saturating_add(1)));
        }
        least
    }

    /// Returns whether the node is complete, after checking that the core agrees.
    pub(super) fn check_completeness(&self) -> Outcome<bool> {
        let depth = self.depth();
        let is_complete = self.replica.is_complete();
        ensure!(
            COMPLETE_HAS_ALL,
            is_complete == (depth == self.replica.config().max_depth),
            "{} considers itself {} at depth {depth}, but completeness is depth {}",
            self.name(),
            if is_complete {
                "complete"
            } else {
                "incomplete"
            },
            self.replica.config().max_depth
        );
        Ok(is_complete)
    }

    pub(super) fn try_ending_repair(&mut self) -> Outcome {
        if self.replica.is_repairing() && self.end_repair()? {
            let may_end = self.check_completeness()? && self.required().next().is_some();
            ensure!(
                READS_SURVIVE_DAMAGE,
                may_end,
                "{} ends its repair before a configured peer has made it complete",
                self.name()
            );
        }
        Ok(())
    }

    /// Returns whether a report for `peer` names this node's writer and exactly its sources.
    pub(super) fn is_current_report(&self, report: &Writers, peer: Incarnation) -> bool {
        let direct = self
            .sessions
            .iter()
            .filter(|session| session.origin != peer && session.depth.is_some())
            .filter(|session| !self.bypassed.contains(&session.origin));
        let sources = Vec::from_iter(direct.filter_map(|session| session.report.as_ref()?.first()));
        report[0] == self.writer
            && report[1..].iter().all(|source| sources.contains(&source))
            && sources.iter().all(|source| report[1..].contains(source))
    }

    /// Lets a copy of the replica omit a change during its pass to `peer`, which then loses all sources. The pass may be
    /// past that change, so another must follow. A walk alone seldom has this order of events.
    pub(super) fn try_losing_sources(&self, peer: Incarnation, sources: &Writers) -> Outcome {
        let Some(source) = sources.last().filter(|_| !self.interrupted.contains(&peer)) else {
            return Ok(());
        };
        let mut replica = self.replica.clone();
        let change = entry_message(&format!("/STATS/incr/new{source}"), 1);
        replica.receive(STRANGER, change, &self.storage)?;
        for session in self
            .sessions
            .iter()
            .filter(|session| session.origin == peer)
        {
            replica.stop_receiving(NAMES[session.peer], session.connection);
        }
        let all_equal = vec![false; self.published.0.len() + 1];
        let mut has_new_pass = false;
        // The rest of the pass and of the queue takes at most three messages per entry.
        for _ in 0..3 * all_equal.len() {
            replica.replied(peer, &all_equal);
            let Some(message) = replica.next_message(peer, &self.storage)? else {
                break;
            };
            has_new_pass |= matches!(&message, Message::Compare(ranges) if ranges[0].first.is_empty() && ranges[0].len == 0);
        }
        ensure!(
            SENDS_EVERY_CHANGE,
            has_new_pass,
            "{} should compare all entries again if its peer lost the source {source} now, but would not",
            self.name()
        );
        Ok(())
    }

    /// Returns the writers that all current reports of `peer` name as its sources.
    pub(super) fn sources_of(&self, peer: Incarnation) -> Writers {
        let sessions = self
            .sessions
            .iter()
            .filter(|session| session.origin == peer);
        let mut reports = sessions.filter_map(|session| session.report.as_ref()?.get(1..));
        let mut sources = reports.next().unwrap_or_default().to_vec();
        for report in reports {
            sources.retain(|source| report.contains(source));
        }
        sources
    }
}
