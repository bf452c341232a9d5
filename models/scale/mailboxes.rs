//! The group, the workload and the oracle of a `causal` simulation.

use std::collections::BTreeSet;

use concord_causal::{Clock, FramedRequest, Group, Name, Node, Settings};

pub(super) const USER: Name = Name::new_inline("user");

pub(super) fn node(at: usize) -> Node {
    Node(u16::try_from(at).expect("a valid scenario fits into a group"))
}

/// Returns the settings of each member of a group in the framed profile.
pub(super) fn members(count: usize) -> impl Iterator<Item = Settings> {
    let group = Group::new((0..count).map(|at| format!("{at:04}").into()));
    let group = group.expect("a valid scenario fits into a group");
    group
        .nodes()
        .map(move |me| Settings::new(group.clone(), me))
}

pub(super) struct Mailboxes {
    requests: u64,
    /// The number of requests that each member acknowledged.
    clock: Clock,
    /// The mailboxes that remain after the acknowledged requests.
    names: BTreeSet<Name>,
}

impl Mailboxes {
    pub(super) fn new(members: usize) -> Self {
        Self {
            requests: 0,
            clock: Clock::zero(members),
            names: BTreeSet::new(),
        }
    }

    /// Returns a request to create a mailbox. Every third request instead deletes the `newest` one that its replica
    /// sees, which requires causal order. No name is created twice, so the oracle need not track concurrency.
    pub(super) fn request(&mut self, newest: Option<&Name>) -> FramedRequest {
        self.requests += 1;
        let fresh = Name::from(format!("{:05}", self.requests));
        match newest.filter(|_| self.requests.is_multiple_of(3)) {
            Some(mailbox) => FramedRequest::Delete {
                user: USER,
                mailbox: mailbox.clone(),
            },
            None => FramedRequest::Create {
                user: USER,
                mailbox: fresh.clone(),
                tag: fresh,
            },
        }
    }

    pub(super) fn acknowledge(&mut self, at: usize, request: FramedRequest) {
        self.clock.set(node(at), self.clock.get(node(at)) + 1);
        match request {
            FramedRequest::Create { mailbox, .. } => self.names.insert(mailbox),
            FramedRequest::Delete { mailbox, .. } => self.names.remove(&mailbox),
            _ => unreachable!("the workload only creates and deletes"),
        };
    }

    /// Returns whether a replica with this clock and these mailboxes holds exactly the acknowledged requests.
    pub(super) fn agrees<'a>(&self, clock: &Clock, names: impl Iterator<Item = &'a Name>) -> bool {
        *clock == self.clock && names.eq(&self.names)
    }
}
