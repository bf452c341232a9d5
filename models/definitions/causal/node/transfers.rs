//! The model `causal/transfers`: `b` catches up with `a` over connections that break, while `a` takes writes and either
//! node restarts (spec 6.12).
//!
//! The reference is the list of the messages of `a`, and the number of snapshots that `b` may need.

use std::sync::Arc;

use bytes::Bytes;
use concord_systems::causal::replica::transfer::{Connection, MAX_WINDOW, Pace, Packet, Transfers};
use concord_systems::causal::replica::{Replica, Store, UpdateError};
use concord_systems::causal::{FramedRequest, Node};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::causal::replica_settings;
use crate::checker::Checkable;
use crate::cluster::letter;
use crate::comparisons::comparison;
use crate::lockstep::{Comparison, Pair, SeededBug, compare};
use crate::registry::Precompiled;
use crate::rounds::Rounds;

/// Returns the model `causal/transfers`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    crate::lockstep::model::<CatchUp>()
}

const A: usize = 0;
const B: usize = 1;

/// The initial window, which is smaller than any message.
const WINDOW: usize = 40;

/// The maximum number of connections that a catch-up may take for each message. A message has less than three windows.
const CONNECTIONS_PER_MESSAGE: u64 = 3;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(in crate::causal) struct CatchUp {
    hosts: [Host; 2],
    /// The last request of a broken connection. It may arrive at any time, but its reply is lost.
    stray: Option<Bytes>,
    /// The number of further snapshots that `b` may need.
    snapshots_left: u8,
    has_caught_up: bool,
    #[serde(skip)]
    bug: Option<Bug>,
}

/// A node with the connection that it dials.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Host {
    replica: Replica,
    transfers: Transfers,
    connection: Connection,
    /// The request that awaits its reply.
    request: Option<Bytes>,
    /// The reply to `request`, while it is in flight.
    reply: Option<Bytes>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(in crate::causal) enum Bug {
    BreakDiscardsTransfer,
    WritesNotQueued,
    BreakUnnoticed,
}

/// A step. Its number is that of a node, or of the node that dials the connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::causal) enum Action {
    Submit,
    Deliver(usize),
    DeliverStray,
    Break(usize),
    Restart(usize),
    /// From now on only this node can dial, and each connection breaks after one piece. This ends the run.
    Finish(usize),
}

fn connection_of(dialer: usize) -> Connection {
    Connection::new(Node(u16::from(dialer == A)), WINDOW)
}

fn decode(bytes: &Bytes) -> Packet {
    Packet::from_bytes(bytes).expect("the network changes no bytes")
}

fn mailbox(seq: u64) -> String {
    format!("m{seq}")
}

impl Host {
    fn new(node: usize, replica: Replica) -> Self {
        Self {
            replica,
            transfers: Transfers::default(),
            connection: connection_of(node),
            request: None,
            reply: None,
        }
    }

    fn delivered(&self) -> u64 {
        self.replica.store().clock().get(Node(0))
    }

    fn text(&self) -> String {
        let in_flight = self.reply.as_ref().or(self.request.as_ref());
        format!(
            "incarnation {}, {} messages, {} bytes in flight",
            self.replica.incarnation(),
            self.delivered(),
            in_flight.map_or(0, Bytes::len)
        )
    }
}

impl CatchUp {
    fn submit(&mut self) {
        let a = &mut self.hosts[A];
        let request = FramedRequest::Create {
            user: "u".into(),
            mailbox: mailbox(a.delivered() + 1).into(),
            tag: "t".into(),
        };
        let (submitted, _) = a.replica.submit(&request).expect("the mailbox is new");
        if self.bug != Some(Bug::WritesNotQueued) {
            a.transfers.submitted(&a.replica, &submitted);
        }
    }

    /// Hands a packet to the node that did not send it, and returns the answer.
    fn receive(&mut self, packet: Packet, window: usize) -> Result<Option<Bytes>, String> {
        let is_for_b =
            packet.update().peer(self.hosts[A].replica.settings()) == Err(UpdateError::FromSelf);
        let host = &mut self.hosts[usize::from(is_for_b)];
        let received = host.transfers.receive(&mut host.replica, packet, window);
        let (commit, answer) = received.map_err(|error| error.to_string())?;
        if commit.is_some_and(|commit| commit.update.has_snapshot()) {
            let left = self.snapshots_left.checked_sub(1);
            self.snapshots_left =
                left.ok_or("b needed a further snapshot, although no node restarted")?;
        }
        Ok(answer.as_ref().map(Packet::to_bytes))
    }

    /// Delivers the next packet on a connection. An idle connection begins an exchange.
    fn deliver(&mut self, dialer: usize) -> Comparison {
        let host = &mut self.hosts[dialer];
        let begin = || (host.transfers.request(&host.replica, &host.connection)).to_bytes();
        let request = decode(host.request.get_or_insert_with(begin));
        if let Some(reply) = host.reply.take() {
            let reply = decode(&reply);
            host.connection.record(&request, &reply, Pace::Fast);
            let window = host.connection.window();
            self.hosts[dialer].request = self.receive(reply, window)?;
        } else {
            self.hosts[dialer].reply = self.receive(request, MAX_WINDOW)?;
        }
        Ok(())
    }

    fn disconnect(&mut self, dialer: usize) {
        let host = &mut self.hosts[dialer];
        if host.request.is_some() {
            self.stray = host.request.take();
        }
        host.reply = None;
        host.connection = connection_of(dialer);
        if self.bug != Some(Bug::BreakUnnoticed) {
            host.transfers.disconnected(host.connection.peer());
        }
        if self.bug == Some(Bug::BreakDiscardsTransfer) {
            self.hosts[B].transfers = Transfers::default();
        }
    }

    fn restart(&mut self, node: usize, store: Store) {
        self.disconnect(B);
        self.disconnect(A);
        let old = &self.hosts[node].replica;
        let settings = Arc::new(old.settings().clone());
        self.hosts[node] = Host::new(node, Replica::new(settings, store, old.incarnation() + 1));
        // A restart loses the messages behind a snapshot, or lets a stray request replace the peer's report.
        self.snapshots_left += 1;
    }

    fn finish(&mut self, dialer: usize) -> Comparison {
        self.disconnect(1 - dialer);
        let written = self.hosts[A].delivered();
        // The first piece of `b`'s connection is in the first reply, and that of `a`'s in the second request.
        let packets = if dialer == A { 3 } else { 2 };
        for _ in 0..CONNECTIONS_PER_MESSAGE * written {
            if self.hosts[B].delivered() == written {
                break;
            }
            self.disconnect(dialer);
            for _ in 0..packets {
                self.deliver(dialer)?;
            }
        }
        compare!(
            "the number of messages at b",
            self.hosts[B].delivered(),
            written
        );
        Ok(())
    }

    /// Checks that `b` has exactly the mailboxes of the messages that it has delivered.
    fn compare_set(&self) -> Comparison {
        let b = &self.hosts[B];
        let mut count = 0;
        for (pair, dots) in b.replica.store().set(&"u".into()).iter() {
            for id in dots.keys() {
                compare!("a mailbox at b", pair.value.as_str(), mailbox(id.seq));
                count += 1;
            }
        }
        compare!("the number of mailboxes at b", count, b.delivered());
        Ok(())
    }

    /// Brings a new group into one of [`Pair::SETUPS`].
    fn prepare(&mut self, setup: &str) -> Comparison {
        let empty = self.hosts[B].replica.store().clone();
        self.submit();
        self.submit();
        if setup.starts_with("snapshot") {
            // `a` drops the messages once `b` has confirmed them, and `b` then loses its disk.
            let mut rounds = Rounds::of("the transfer of the first two messages");
            while self.hosts[A].replica.store().logged().next().is_some() {
                rounds.count();
                self.deliver(A)?;
            }
            self.restart(B, empty);
        }
        // One piece arrives, and the next one is in flight.
        if setup.ends_with("requests") {
            (0..4).try_for_each(|_| self.deliver(A))
        } else {
            (0..3).try_for_each(|_| self.deliver(B))
        }
    }
}

impl Pair for CatchUp {
    type Strategies = Option<Bug>;
    type Action = Action;

    const NAME: &str = "causal/transfers";
    const STATEMENT: &str = comparison!(
        "A replica catches up over connections that each carry less than one \
        message, whichever node dials. It applies only whole parts, and writes during a transfer \
        cost no further snapshot."
    );
    const WITNESS: (&str, &str) = (
        "caught_up",
        "A replica caught up with a peer that restarted and took a write during the transfer.",
    );
    const VARIANTS: &[SeededBug<Self::Strategies>] = &[
        SeededBug {
            name: "break_discards_transfer",
            statement: "The receiver discards an incomplete part when a connection breaks.",
            seed: |bug| *bug = Some(Bug::BreakDiscardsTransfer),
        },
        SeededBug {
            name: "writes_not_queued",
            statement: "The messages that are written while a snapshot travels are not kept for its receiver.",
            seed: |bug| *bug = Some(Bug::WritesNotQueued),
        },
        SeededBug {
            name: "break_unnoticed",
            statement: "A transfer stays with the sender's broken connection, although the receiver's works.",
            seed: |bug| *bug = Some(Bug::BreakUnnoticed),
        },
    ];
    const SETUPS: &[&str] = &[
        "backlog in requests",
        "backlog in replies",
        "snapshot in requests",
        "snapshot in replies",
    ];
    const KINDS: &[&str] = &["submit", "deliver", "break", "restart", "finish"];
    const STEPS: u8 = 4;
    const RESTRICTIONS: &[&str] = &[
        "only the first of two nodes writes",
        "at most one request of a broken connection is in flight",
    ];

    fn new(setup: &str, bug: Option<Bug>) -> Self {
        let settings = replica_settings(2);
        let host = |node: usize| {
            let store = Store::new(&settings[node]);
            Host::new(node, Replica::new(Arc::clone(&settings[node]), store, 1))
        };
        let mut model = Self {
            hosts: [host(A), host(B)],
            stray: None,
            snapshots_left: 0,
            has_caught_up: false,
            bug,
        };
        model.prepare(setup).expect("no fault has occurred yet");
        model
    }

    fn actions(&self) -> Vec<Action> {
        use Action::{Break, Deliver, DeliverStray, Finish, Restart, Submit};
        if self.has_caught_up {
            return Vec::new();
        }
        let mut actions = vec![Submit];
        for node in [A, B] {
            actions.extend([Deliver(node), Break(node), Restart(node), Finish(node)]);
        }
        if self.stray.is_some() {
            actions.push(DeliverStray);
        }
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Submit => "submit",
            Action::Deliver(_) | Action::DeliverStray => "deliver",
            Action::Break(_) => "break",
            Action::Restart(_) => "restart",
            Action::Finish(_) => "finish",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        match action {
            Action::Submit => self.submit(),
            Action::Deliver(dialer) => self.deliver(dialer)?,
            Action::DeliverStray => {
                if let Some(request) = self.stray.take() {
                    self.receive(decode(&request), MAX_WINDOW)?;
                }
            }
            Action::Break(dialer) => self.disconnect(dialer),
            Action::Restart(node) => self.restart(node, self.hosts[node].replica.store().clone()),
            Action::Finish(dialer) => {
                self.finish(dialer)?;
                self.has_caught_up = true;
            }
        }
        self.compare_set()
    }

    fn is_witness(&self) -> bool {
        let a = &self.hosts[A];
        self.has_caught_up && a.replica.incarnation() > 1 && a.delivered() > 2
    }

    fn describe_setup(setup: &str) -> String {
        format!("start while a sends a {setup}")
    }

    fn describe(action: &Action) -> String {
        let (text, node) = match *action {
            Action::Submit => ("submit a message at", A),
            Action::Deliver(node) => ("deliver a packet on the connection of", node),
            Action::DeliverStray => return "deliver a request of a broken connection".to_owned(),
            Action::Break(node) => ("break the connection of", node),
            Action::Restart(node) => ("restart", node),
            Action::Finish(node) => ("catch up with one piece on each connection of", node),
        };
        format!("{text} {}", letter(node as u8))
    }

    fn displayed(&self) -> Value {
        json!({"a": self.hosts[A].text(), "b": self.hosts[B].text()})
    }
}
