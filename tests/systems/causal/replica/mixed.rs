//! Groups of replicas and members of the earlier design (spec 6.10).

use common::{seed, sized};
use concord_systems::causal::incarnation::{Incarnations, Member};
use concord_systems::causal::replica::{Bridge, Incompatible, LegacyRequest, Replica, Store};
use concord_systems::causal::{FramedRequest, Input, Node, Output, Request};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{NAMES, create, exchange, random_request, start};
use crate::members::{ask, catch_up, fresh, mailboxes, settings};

#[expect(clippy::large_enum_variant, reason = "a group has three nodes")]
enum Release {
    Old(Box<Member>),
    New(Replica),
}

use Release::{New, Old};

impl Release {
    fn submit(&mut self, request: FramedRequest) -> bool {
        match self {
            Old(member) => {
                let answer = ask(member, Input::Submit(Request::Framed(request)));
                matches!(answer, Output::Submitted(Ok(_)))
            }
            New(replica) => replica.submit(&request).is_ok(),
        }
    }

    /// Starts the current release on this node's directory.
    fn upgrade(&mut self, incarnation: u64) {
        let (me, store) = match self {
            Old(member) => {
                let store = Store::migrate(member.state(), &member.incarnations().met);
                (member.state().settings().me, store.unwrap())
            }
            New(replica) => (replica.settings().me, replica.store().clone()),
        };
        *self = New(start(NAMES[me.index()], Some(&store), incarnation));
    }

    fn mailboxes(&self) -> Vec<String> {
        match self {
            Old(member) => mailboxes(member),
            New(replica) => replica
                .store()
                .set(&"u".into())
                .values()
                .map(ToString::to_string)
                .collect(),
        }
    }

    fn store(&self) -> &Store {
        match self {
            Old(_) => panic!("the node is not upgraded"),
            New(replica) => replica.store(),
        }
    }
}

/// Runs one connection until it is idle.
fn dial(group: &mut [Release; 3], from: usize, to: usize) -> Result<(), Incompatible> {
    let peer = Node(to as u16);
    match group.get_disjoint_mut([from, to]).unwrap() {
        [New(from), New(to)] => drop(exchange(from, to)),
        [Old(from), Old(to)] => {
            from.disconnected(peer);
            catch_up(from, to);
        }
        [Old(from), New(to)] => {
            from.disconnected(peer);
            if !from.must_greet(peer) {
                return Ok(());
            }
            let greeting = from.greeting(peer);
            let (_, welcome) = to.greeted(&greeting)?;
            from.welcomed(peer, Some(&welcome)).unwrap();
            if let Output::Flushed(Ok(flushed)) = ask(from, Input::Flush { peer })
                && to.accepts_bulks(&greeting)
            {
                for bulk in &flushed.wire {
                    to.receive_bulk(bulk)?;
                }
                ask(
                    from,
                    Input::Ack {
                        peer,
                        seq: flushed.upto,
                    },
                );
            }
        }
        [New(from), Old(to)] => {
            let mut bridge = Bridge::new(peer);
            while let Some(request) = bridge.next(from, 300)? {
                if let LegacyRequest::Greeting(greeting) = request {
                    let (welcome, _) = to.greeted(&greeting).unwrap();
                    bridge.welcomed(from, &greeting, Some(&welcome))?;
                    if welcome.empty_handed {
                        break;
                    }
                } else if let LegacyRequest::Bulk { frames, last } = request {
                    assert!(to.is_speaking(from.settings().me, from.incarnation()));
                    let received = ask(to, Input::Receive { wire: frames });
                    assert!(matches!(received, Output::Received(Ok(_))), "{received:?}");
                    bridge.confirmed(from, last)?;
                }
            }
            ask(to, Input::Apply { limit: None });
        }
    }
    Ok(())
}

fn settle(group: &mut [Release; 3]) -> Result<(), Incompatible> {
    let links = [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)];
    let results = links
        .repeat(3)
        .into_iter()
        .map(|(from, to)| dial(group, from, to));
    results.collect::<Vec<_>>().into_iter().collect()
}

fn old(at: usize, incarnation: u64) -> Release {
    Old(fresh(NAMES[at], incarnation).into())
}

/// Node `a` runs the current release. Each node has written one message that all have.
fn mixed_group() -> [Release; 3] {
    let mut group = [New(start("a", None, 1)), old(1, 2), old(2, 3)];
    for (node, name) in group.iter_mut().zip(NAMES) {
        assert!(node.submit(create(name)));
    }
    settle(&mut group).unwrap();
    group
}

#[track_caller]
fn assert_all_hold(group: &[Release; 3], names: &[&str]) {
    for node in group {
        assert_eq!(node.mailboxes(), names);
    }
}

/// A message that an old member delivered must be recognized after the member's upgrade.
#[test]
fn a_rolling_upgrade_delivers_each_message_once() {
    for seed in (seed()..).take(sized(15, 150, 20_000) as usize) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut group = [0, 1, 2].map(|at| old(at, 1 + at as u64));
        let mut submitted = [0; 3];
        for incarnation in 10..90 {
            let at = rng.random_range(0..3);
            match rng.random_range(0..20) {
                0 => group[at].upgrade(incarnation),
                1..10 => submitted[at] += u64::from(group[at].submit(random_request(&mut rng))),
                _ => {
                    let dialed = dial(&mut group, at, (at + rng.random_range(1..3)) % 3);
                    assert_eq!(dialed, Ok(()), "seed {seed}");
                }
            }
        }
        assert_eq!(settle(&mut group), Ok(()), "seed {seed}");
        group.iter_mut().for_each(|node| node.upgrade(100));
        for store in group.iter().map(Release::store) {
            assert_eq!(store.clock().entries(), submitted, "seed {seed}");
            assert_eq!(store.heads(), group[0].store().heads(), "seed {seed}");
            assert_eq!(store.sets(), group[0].store().sets(), "seed {seed}");
        }
    }
}

#[test]
fn an_old_member_recovers_a_lost_directory() {
    let mut group = mixed_group();
    group[1] = old(1, 9);
    assert!(group[1].submit(create("later")));
    settle(&mut group).unwrap();
    assert_all_hold(&group, &["a", "b", "c", "later"]);
    group[1].upgrade(10);
    assert_eq!(group[1].store().heads(), group[0].store().heads());
}

#[test]
fn a_replica_recovers_a_lost_directory_from_old_members() {
    let mut group = mixed_group();
    group[0] = New(start("a", None, 9));
    dial(&mut group, 0, 1).unwrap();
    assert!(group[0].submit(create("later")));
    settle(&mut group).unwrap();
    assert_all_hold(&group, &["a", "b", "c", "later"]);
}

#[test]
fn a_fork_is_withheld_from_old_members_until_they_are_upgraded() {
    let mut group = mixed_group();
    group[0] = New(start("a", None, 9));
    assert!(group[0].submit(create("later")));
    assert_eq!(dial(&mut group, 0, 1), Err(Incompatible::Forked));
    // The next incarnation merges the two heads, but the numbers stay ambiguous.
    group[0].upgrade(10);
    assert!(group[0].submit(create("merged")));
    assert_eq!(dial(&mut group, 0, 1), Err(Incompatible::Forked));
    assert_eq!(group[1].mailboxes(), NAMES);
    group[1..].iter_mut().for_each(|node| node.upgrade(12));
    settle(&mut group).unwrap();
    assert_all_hold(&group, &["a", "b", "c", "later", "merged"]);
    assert_eq!(group[2].store().clock().entries(), [3, 1, 1]);
}

/// `c` has not met the old member `b`, whose message reaches it through `a` before the greeting does.
#[test]
fn a_relayed_message_does_not_make_an_old_member_behind() {
    for is_migrated in [false, true] {
        let mut group = [New(start("a", None, 1)), old(1, 2), old(2, 3)];
        if is_migrated {
            assert!(group[2].submit(create("c")));
        }
        group[2].upgrade(4);
        let Old(b) = &group[1] else { unreachable!() };
        let greeting = b.greeting(Node(2));
        assert!(group[1].submit(create("b")));
        dial(&mut group, 1, 0).unwrap();
        dial(&mut group, 2, 0).unwrap();
        let New(c) = &mut group[2] else {
            unreachable!()
        };
        assert_eq!(c.store().clock().get(Node(1)), 1);
        assert!(!c.greeted(&greeting).unwrap().1.behind);
    }
}

/// Storage format 1 kept no incarnations, so only the messages of `b` show that it lost its directory.
#[test]
fn messages_from_before_greetings_reveal_a_lost_directory() {
    let [mut b, mut c] = [fresh("b", 2), fresh("c", 3)];
    ask(&mut b, Input::Submit(Request::Framed(create("b"))));
    catch_up(&mut b, &mut c);
    let mut c = start("c", Some(&Store::migrate(c.state(), &[]).unwrap()), 4);
    let intact = Member::new(b.state().clone(), Incarnations::new(3), 5);
    for (member, behind) in [(fresh("b", 6), true), (intact, false)] {
        let (_, welcome) = c.greeted(&member.greeting(Node(2))).unwrap();
        assert_eq!(welcome.behind, behind);
    }
}

/// The models start from [`Store::new`], and nodes from a migrated empty directory.
#[test]
fn an_empty_directory_migrates_to_a_new_store() {
    let member = fresh("a", 1);
    let store = Store::migrate(member.state(), &member.incarnations().met);
    assert_eq!(store.unwrap(), Store::new(&settings("a")));
}
