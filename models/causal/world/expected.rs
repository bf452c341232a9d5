//! The replica of spec 6.9 on plain sets of messages, and its comparison with a real store.

use concord_causal::orset::Pair;
use concord_causal::replica::{Delivery, Store};
use concord_causal::{Name, Node, Settings};
use concord_model_harness::violation::{braced, joined};
use concord_model_harness::world::{Violation, require};

use super::calls::{MAILBOXES, TAGS};
use super::ledger::{Ledger, MAX_MEMBERS, Messages, ids_text, is_subset, last};
use super::properties::{
    CAUSAL_DELIVERY, CLOCK_IS_DELIVERED, KEEPS_MISSING, MATCHES_OR_SET, TRACKS_PEERS,
};
use crate::text::{id_text, name};

/// A replica's report of its messages to a peer.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct Report {
    pub(super) heads: Messages,
    /// The receiver's heads that the sender has.
    pub(super) confirmed: Messages,
    pub(super) incarnation: u64,
    pub(super) count: u32,
}

/// The meaning of an update.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct Change {
    pub(super) report: Option<(Node, Report)>,
    pub(super) messages: Messages,
    pub(super) snapshot: Messages,
}

impl Change {
    /// Describes the messages of the update, if it has any.
    pub(super) fn contents(&self, ledger: &Ledger) -> Option<String> {
        match (self.snapshot, self.messages) {
            (0, 0) => None,
            (0, messages) => Some(ledger.text(messages)),
            (snapshot, messages) => Some(format!(
                "a snapshot of {}",
                ledger.text(snapshot | messages)
            )),
        }
    }
}

/// The messages that a peer lacks by its report. After a fork, the core may overestimate them.
pub(super) struct Missing {
    pub(super) least: Messages,
    pub(super) most: Messages,
}

/// The state that a store must have.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct Expected {
    pub(super) delivered: Messages,
    pub(super) waiting: Messages,
    pub(super) reports: [Report; MAX_MEMBERS],
}

impl Expected {
    pub(super) fn apply(&mut self, ledger: &Ledger, change: &Change) {
        if let Some((peer, new)) = change.report {
            let old = &mut self.reports[peer.index()];
            let is_stale = new.incarnation == old.incarnation && new.count < old.count;
            if !is_stale && (new.heads, new.confirmed) != (old.heads, old.confirmed) {
                *old = new;
            }
        }
        self.delivered |= change.snapshot;
        self.waiting |= change.messages;
        for message in ledger.each(self.waiting) {
            if is_subset(message.past, self.delivered) {
                self.delivered |= message.bit;
            }
        }
        self.waiting &= !self.delivered;
    }

    pub(super) const fn messages(&self) -> (Messages, Messages) {
        (self.delivered, self.waiting)
    }

    pub(super) fn report(&self, ledger: &Ledger, incarnation: u64, peer: Node) -> Report {
        let heads = ledger.heads(self.delivered);
        Report {
            heads,
            confirmed: self.reports[peer.index()].heads & self.delivered & !ledger.widened(heads),
            incarnation,
            count: self.delivered.count_ones(),
        }
    }

    pub(super) fn is_behind(&self, peer: Node) -> bool {
        !is_subset(self.reports[peer.index()].heads, self.delivered)
    }

    /// Returns the messages of `scope` that `peer` lacks.
    pub(super) fn missing(&self, ledger: &Ledger, peer: Node, scope: Messages) -> Missing {
        let report = &self.reports[peer.index()];
        // A head of an unknown incarnation reveals nothing.
        let named = (report.heads | report.confirmed) & ledger.widened(self.delivered);
        let known = ledger.union(named, |head| head.lineage);
        let least = self.delivered & scope & !known;
        // The core's search can end at an incarnation's first message, before another branch reveals later ones.
        let ends = named | ledger.parents(known);
        let mut most = least;
        for part in ledger.split(self.delivered & ledger.widened(least)) {
            let first = 1 << part.trailing_zeros();
            if ends & first != 0 {
                most |= part & !first;
            }
        }
        Missing { least, most }
    }

    /// Checks the delivered and the waiting messages, and all state that derives from them.
    pub(super) fn check_messages(&self, ledger: &Ledger, store: &Store) -> Result<(), Violation> {
        let delivered = ledger.filter(Messages::MAX, |message| store.contains(message.id));
        let causes = ledger.union(delivered, |message| message.past);
        require!(
            CAUSAL_DELIVERY,
            is_subset(causes, delivered),
            "the delivered messages are {}, but must include their causes {}",
            ledger.text(delivered),
            ledger.text(causes & !delivered)
        );
        let waiting = Vec::from_iter(store.waiting());
        require!(
            CAUSAL_DELIVERY,
            delivered == self.delivered && ledger.matches(self.waiting, &waiting),
            "{} are delivered and {} are waiting, expected {} delivered and {} waiting",
            ledger.text(delivered),
            ids_text(&waiting),
            ledger.text(self.delivered),
            ledger.text(self.waiting)
        );
        let mut numbers = [0_u128; MAX_MEMBERS];
        for message in ledger.each(delivered) {
            numbers[message.id.member.index()] |= 1 << message.id.seq;
        }
        let clock = ledger.clock(delivered);
        let is_linear = numbers.map(|seqs| u64::from(seqs.count_ones())) == clock;
        require!(
            CLOCK_IS_DELIVERED,
            clock.starts_with(store.clock().entries())
                && ledger.matches(ledger.heads(delivered), store.heads())
                && store.heads().is_sorted()
                && store.is_linear() == is_linear,
            "the delivered messages {} give the clock {:?} and the heads {} with {}, but the store has {:?} and {} with {}",
            ledger.text(delivered),
            &clock[..store.clock().entries().len()],
            ledger.text(ledger.heads(delivered)),
            if is_linear { "no fork" } else { "a fork" },
            store.clock().entries(),
            ids_text(store.heads()),
            if store.is_linear() {
                "no fork"
            } else {
                "a fork"
            }
        );
        self.check_sets(ledger, store)
    }

    fn check_sets(&self, ledger: &Ledger, store: &Store) -> Result<(), Violation> {
        let surviving = ledger.surviving(self.delivered);
        let mut elements = 0;
        for (index, (user, mailbox)) in MAILBOXES.into_iter().enumerate() {
            let set = store.set(&Name::new_static(user));
            let present = ledger.mailbox(surviving, index);
            elements += present.len();
            for (element, contents) in &present {
                let pair = Pair {
                    value: Name::new_static(mailbox),
                    tag: Name::new_static(TAGS[element.tag]),
                };
                let adds = surviving & ledger.adds_of(*element);
                let dots = set
                    .iter()
                    .find(|(other, _)| **other == pair)
                    .map(|(_, dots)| dots);
                let has_adds = dots.is_some_and(|dots| {
                    dots.len() == adds.count_ones() as usize
                        && ledger
                            .each(adds)
                            .all(|add| dots.get(&add.id) == Some(&add.contents))
                });
                require!(
                    MATCHES_OR_SET,
                    has_adds && set.contents(&pair) == Some(contents),
                    "{element} has the adds {} and the contents {:?}, expected {} and {:?}",
                    braced(
                        dots.into_iter()
                            .flat_map(|dots| dots.keys().copied().map(id_text))
                    ),
                    set.contents(&pair).and_then(Option::as_ref),
                    ledger.text(adds),
                    contents
                );
            }
            let mails = present.iter().filter(|(_, contents)| contents.is_some());
            let listed = set
                .with_contents()
                .filter(|(pair, _)| pair.value == mailbox);
            require!(
                MATCHES_OR_SET,
                set.values().filter(|value| *value == mailbox).count() == present.len().min(1)
                    && set
                        .tags_with_contents(mailbox)
                        .eq(mails.map(|(element, _)| TAGS[element.tag]))
                    && listed
                        .map(|(_, contents)| contents)
                        .eq(present.iter().map(|(_, contents)| *contents)),
                "the queries of {user}/{mailbox} do not list its {} elements",
                present.len()
            );
        }
        let sizes = || store.sets().values().map(|set| set.len());
        require!(
            MATCHES_OR_SET,
            sizes().sum::<usize>() == elements && sizes().all(|size| size > 0),
            "the sets have the sizes {:?}, expected {elements} elements and no empty set",
            Vec::from_iter(sizes())
        );
        Ok(())
    }

    /// Checks that `deliveries` leads from the messages `before` to the delivered ones, in a causal order.
    pub(super) fn check_order(
        &self,
        ledger: &Ledger,
        before: Messages,
        deliveries: &[Delivery],
    ) -> Result<(), Violation> {
        let new = self.delivered & !before;
        let mut done = before;
        for delivery in deliveries {
            // A delivery names no incarnation, so it can match several messages after a fork.
            done |= ledger.filter(new, |message| {
                (message.id.member, message.id.seq, message.is_opaque)
                    == (delivery.sender, delivery.seq, delivery.opaque)
                    && is_subset(message.past, done)
            });
        }
        require!(
            CAUSAL_DELIVERY,
            done == self.delivered && deliveries.len() == new.count_ones() as usize,
            "the deliveries [{}] are no causal order of {}",
            joined(
                deliveries
                    .iter()
                    .map(|it| format!("{}{}", name(it.sender), it.seq)),
                ", "
            ),
            ledger.text(new)
        );
        Ok(())
    }

    /// Checks the store's answers about a peer.
    pub(super) fn check_peer(
        &self,
        ledger: &Ledger,
        settings: &Settings,
        store: &Store,
        log: Messages,
        peer: Node,
    ) -> Result<(), Violation> {
        let heads = self.reports[peer.index()].heads;
        require!(
            TRACKS_PEERS,
            ledger.matches(heads, store.heads_of(peer))
                && store.is_behind(peer) == self.is_behind(peer),
            "{} has reported the heads {}, but the store has {} for it, and finds itself {}",
            name(peer),
            ledger.text(heads),
            ids_text(store.heads_of(peer)),
            if store.is_behind(peer) {
                "behind"
            } else {
                "up to date"
            }
        );
        let own = self.delivered & ledger.by_member[settings.me.index()];
        let Missing { least, most } = self.missing(ledger, peer, own);
        let acked = store.acked(settings, peer);
        let is_late = store.is_late(settings, peer);
        require!(
            TRACKS_PEERS,
            least != most
                || (acked == u64::from((own & !least).count_ones())
                    && is_late != is_subset(least, log)),
            "{} lacks {} of {}, but the store counts {acked} as confirmed, and {} a snapshot for it",
            name(peer),
            ledger.text(least),
            ledger.text(own),
            if is_late { "plans" } else { "does not plan" }
        );
        Ok(())
    }

    /// Checks a trimmed log.
    pub(super) fn check_log(
        &self,
        ledger: &Ledger,
        settings: &Settings,
        trim: &Trim<'_>,
    ) -> Result<(), Violation> {
        let mut required = 0;
        let mut allowed = 0;
        for peer in settings.group.peers(settings.me) {
            let Missing { least, most } = self.missing(ledger, peer, Messages::MAX);
            // A peer has no use for the messages after a gap.
            required |= least & !ledger.widened(most & !trim.before);
            allowed |= most & !ledger.widened(least & !trim.before);
            let became_late = is_subset(least, trim.before) && !is_subset(least, trim.after);
            require!(
                KEEPS_MISSING,
                least != most || trim.late.contains(&peer) == became_late,
                "{} lacks {} and the log keeps {}, but the peers that are said to need a snapshot are {}",
                name(peer),
                ledger.text(least),
                ledger.text(trim.after),
                braced(trim.late.iter().copied().map(name))
            );
        }
        // The latest message of each incarnation is exempt from the maximum.
        let latest: Messages = ledger.split(self.delivered).map(last).sum();
        if ledger.bytes(trim.before) > trim.backlog {
            required &= latest;
        }
        if ledger.bytes(trim.after) > trim.backlog {
            allowed &= latest;
        }
        for part in ledger.split(trim.after) {
            // Only the oldest messages may go.
            required |=
                self.delivered & ledger.widened(part) & (Messages::MAX << part.trailing_zeros());
        }
        require!(
            KEEPS_MISSING,
            is_subset(required, trim.after) && is_subset(trim.after, allowed),
            "the log keeps {}, expected at least {} and at most {}",
            ledger.text(trim.after),
            ledger.text(required),
            ledger.text(allowed)
        );
        Ok(())
    }
}

/// The observed trimming of a log.
pub(super) struct Trim<'a> {
    pub(super) before: Messages,
    pub(super) after: Messages,
    pub(super) backlog: usize,
    /// The peers whose backlog was reported to overflow.
    pub(super) late: &'a [Node],
}
