//! Transfers that continue after a break (spec 6.12), in larger groups and at larger sizes than their models have.

use bytes::Bytes;
use concord_causal::replica::transfer::{
    Connection, MAX_WINDOW, MIN_WINDOW, Pace, Packet, Transfers,
};
use concord_causal::replica::{BACKLOG, Replica, Store, UpdateError};
use concord_causal::{FramedRequest, Node};

use super::group::settings;
use super::{create, exchange, start};

/// The size of the mails of [`source`].
const STATE_BYTES: usize = 200_000;

/// A quota of connections that is far below [`STATE_BYTES`].
const QUOTA: usize = 16 << 10;

#[derive(Clone)]
struct Host {
    replica: Replica,
    transfers: Transfers,
    /// The number of snapshots that changed the replica.
    snapshots: usize,
}

impl Host {
    fn new(replica: Replica) -> Self {
        Self {
            replica,
            transfers: Transfers::default(),
            snapshots: 0,
        }
    }

    fn empty(name: &str, incarnation: u64) -> Self {
        Self::new(start(name, None, incarnation))
    }

    fn submit(&mut self, request: &FramedRequest) {
        if let Ok((submitted, _)) = self.replica.submit(request) {
            self.transfers.submitted(&self.replica, &submitted);
        }
    }

    fn append(&mut self, size: usize) {
        let count: u64 = self.replica.store().clock().entries().iter().sum();
        self.submit(&FramedRequest::Append {
            user: "u".into(),
            mailbox: "M".into(),
            tag: count.to_string().into(),
            content: vec![count as u8; size].into(),
        });
    }

    fn receive(&mut self, packet: &Packet, window: usize) -> Option<Packet> {
        let packet = Packet::from_bytes(&packet.to_bytes()).unwrap();
        let received = self.transfers.receive(&mut self.replica, packet, window);
        let (commit, answer) = received.unwrap();
        self.snapshots += usize::from(commit.is_some_and(|commit| commit.update.has_snapshot()));
        answer
    }

    fn equals(&self, other: &Self) -> bool {
        let [ours, theirs] = [self, other].map(|host| host.replica.store());
        ours.heads() == theirs.heads() && ours.sets() == theirs.sets()
    }

    /// Runs an exchange on a new connection that breaks after `quota` bytes. Returns the bytes that it carried.
    fn dial_with(&mut self, listener: &mut Self, quota: usize, window: usize) -> usize {
        let mut connection = Connection::new(listener.replica.settings().me, window);
        let mut next = Some(self.transfers.request(&self.replica, &connection));
        let mut carried = 0;
        while let Some(request) = next {
            carried += request.to_bytes().len();
            if carried > quota {
                break;
            }
            let reply = listener.receive(&request, MAX_WINDOW).unwrap();
            carried += reply.to_bytes().len();
            if carried > quota {
                break;
            }
            connection.record(&request, &reply, Pace::Fast);
            next = self.receive(&reply, connection.window());
        }
        self.transfers.disconnected(connection.peer());
        carried.min(quota)
    }

    fn dial(&mut self, listener: &mut Self, quota: usize) -> usize {
        self.dial_with(listener, quota, MIN_WINDOW)
    }
}

/// Returns `a` with a backlog for both peers.
fn source(backlog: usize) -> Host {
    let settings = settings("a");
    let store = Store::new(&settings).with_backlog(backlog);
    let mut a = Host::new(Replica::new(settings, store, 1));
    a.submit(&create("M"));
    for _ in 0..20 {
        a.append(STATE_BYTES / 20);
    }
    a
}

/// Returns `a` and `c`, which have equal states and can only send a snapshot to `b`.
fn snapshot_sources() -> [Host; 2] {
    let mut a = source(STATE_BYTES / 2);
    let mut c = Host::empty("c", 1);
    exchange(&mut a.replica, &mut c.replica);
    [a, c]
}

#[test]
fn snapshot_is_sent_once_while_two_members_keep_writing() {
    let [mut a, mut c] = snapshot_sources();
    let mut b = Host::empty("b", 1);
    let mut carried = 0;
    while !b.equals(&a) {
        a.append(100);
        c.append(100);
        c.dial(&mut a, QUOTA);
        carried += b.dial(&mut a, QUOTA) + a.dial(&mut b, QUOTA);
        assert!(carried < 2 * STATE_BYTES);
    }
    assert_eq!(b.snapshots, 1);
}

#[test]
fn writes_beyond_the_maximum_backlog_cost_a_second_snapshot() {
    let [mut a, _] = snapshot_sources();
    let mut b = Host::empty("b", 1);
    b.dial(&mut a, QUOTA);
    for _ in 0..4 {
        a.append(STATE_BYTES / 4);
    }
    b.dial(&mut a, 10 * STATE_BYTES);
    assert!(b.equals(&a));
    assert_eq!(b.snapshots, 2);
}

#[test]
fn backlog_continues_after_both_nodes_restart() {
    let mut a = source(BACKLOG);
    let mut b = Host::empty("b", 1);
    b.dial(&mut a, STATE_BYTES / 4);
    let mut a = Host::new(start("a", Some(a.replica.store()), 2));
    let mut b = Host::new(start("b", Some(b.replica.store()), 2));
    b.dial(&mut a, STATE_BYTES);
    assert!(b.equals(&a));
}

#[test]
fn unchanged_snapshot_continues_after_its_sender_restarts() {
    let [mut a, _] = snapshot_sources();
    let mut b = Host::empty("b", 1);
    a.dial(&mut b, STATE_BYTES / 2);
    let mut a = Host::new(start("a", Some(a.replica.store()), 2));
    a.dial(&mut b, STATE_BYTES);
    assert!(b.equals(&a));
}

#[test]
fn transfer_ends_once_another_peer_has_supplied_its_contents() {
    let [mut a, mut c] = snapshot_sources();
    let mut b = Host::empty("b", 1);
    b.dial(&mut a, QUOTA);
    b.dial(&mut c, 2 * STATE_BYTES);
    assert!(b.dial(&mut a, QUOTA) < MIN_WINDOW);
}

#[test]
fn reply_does_not_repeat_the_piece_of_a_request_in_flight() {
    let [mut a, _] = snapshot_sources();
    let mut b = Host::empty("b", 1);
    let connection = Connection::new(b.replica.settings().me, MIN_WINDOW);
    let reply = b.receive(&a.transfers.request(&a.replica, &connection), MAX_WINDOW);
    let in_flight = a.receive(&reply.unwrap(), MIN_WINDOW).unwrap();
    assert!(in_flight.to_bytes().len() > MIN_WINDOW);
    assert!(b.dial(&mut a, QUOTA) < MIN_WINDOW);
}

#[test]
fn window_grows_with_fast_pieces_and_shrinks_with_slow_ones() {
    let [mut a, _] = snapshot_sources();
    let mut b = Host::empty("b", 1);
    let mut connection = Connection::new(a.replica.settings().me, MIN_WINDOW);
    let mut request = b.transfers.request(&b.replica, &connection);
    for (round, window) in [1280, 1600, 2000, 2500, 1250, 1024].into_iter().enumerate() {
        let reply = a.receive(&request, MAX_WINDOW).unwrap();
        assert!(connection.record(
            &request,
            &reply,
            if round < 4 { Pace::Fast } else { Pace::Slow }
        ));
        assert_eq!(connection.window(), window);
        request = b.receive(&reply, window).unwrap();
    }
}

#[test]
fn transfers_of_two_clones_do_not_displace_each_other() {
    let mut clones = [1, 2].map(|incarnation| Host::empty("a", incarnation));
    for clone in &mut clones {
        clone.submit(&create("M"));
        clone.append(3 * QUOTA);
    }
    let mut b = Host::empty("b", 1);
    for round in 0..30 {
        clones[round % 2].dial(&mut b, QUOTA);
    }
    assert!(clones.iter().all(|clone| clone.equals(&b)));
}

#[test]
fn only_the_transfers_of_a_silent_peer_expire() {
    let [mut a, _] = snapshot_sources();
    let mut b = Host::empty("b", 1);
    for _ in 0..2 {
        b.dial(&mut a, QUOTA);
        a.transfers.expire();
        assert!(a.transfers != Transfers::default());
    }
    a.transfers.expire();
    assert!(a.transfers == Transfers::default());
}

#[test]
fn update_of_a_release_without_transfers_is_refused() {
    let update = start("b", None, 1).probe(Node(0));
    assert_eq!(
        Packet::from_bytes(&update.to_bytes()),
        Err(UpdateError::EarlierRelease)
    );
}

#[test]
fn fuzz_packets() {
    let mut a = Host::empty("a", 1);
    a.submit(&create("M"));
    let mut b = Host::empty("b", 1);
    let connection = Connection::new(a.replica.settings().me, 32);
    let mut next = Some(b.transfers.request(&b.replica, &connection));
    while let Some(packet) = next {
        let host = if packet.update().is_request() {
            &mut a
        } else {
            &mut b
        };
        fuzzer::Fuzzer::new([packet.to_bytes()])
            .rounds(300)
            .run(|bytes| {
                let Ok(packet) = Packet::from_bytes(&Bytes::copy_from_slice(bytes)) else {
                    return false;
                };
                assert_eq!(Packet::from_bytes(&packet.to_bytes()).as_ref(), Ok(&packet));
                let mut copy = host.clone();
                let received = copy
                    .transfers
                    .receive(&mut copy.replica, packet, MAX_WINDOW);
                assert!(received.is_ok() || copy.replica == host.replica);
                received.is_ok()
            });
        next = host.receive(&packet, connection.window());
    }
    assert!(b.equals(&a));
}
