//! Findings in foca 2 that follow a change of identity.

use std::num::NonZeroUsize;
use std::time::Duration;

use foca::{
    AccumulatingRuntime, Config, Foca, Identity, Member, NoCustomBroadcast, PeriodicParams,
    PostcardCodec, Timer,
};
use rand::{SeedableRng, rngs::SmallRng};
use serde::{Deserialize, Serialize};

use super::Observation;

/// An address and a generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Id(usize, u32);

impl Identity for Id {
    type Addr = usize;

    fn renew(&self) -> Option<Self> {
        Some(Id(self.0, self.1 + 1))
    }

    fn addr(&self) -> usize {
        self.0
    }

    fn win_addr_conflict(&self, other: &Self) -> bool {
        self.1 > other.1
    }
}

struct Node {
    foca: Foca<Id, PostcardCodec, SmallRng, NoCustomBroadcast>,
    runtime: AccumulatingRuntime<Id>,
}

impl Node {
    fn new(id: Id, members: impl IntoIterator<Item = Member<Id>>) -> Self {
        let config = Config {
            notify_down_members: true,
            periodic_announce_to_down_members: Some(PeriodicParams {
                frequency: Duration::from_secs(7),
                num_members: NonZeroUsize::MIN,
            }),
            ..Config::simple()
        };
        let mut foca = Foca::new(id, config, SmallRng::seed_from_u64(0), PostcardCodec);
        let mut runtime = AccumulatingRuntime::new();
        foca.apply_many(members.into_iter(), false, &mut runtime)
            .unwrap();
        Node { foca, runtime }
    }

    /// Gives the pending packets to their receiver if it is `peer`, and loses the others.
    fn send(&mut self, peer: &mut Node) {
        while let Some((to, packet)) = self.runtime.to_send() {
            if to.0 == peer.foca.identity().0 {
                peer.foca.handle_data(&packet, &mut peer.runtime).unwrap();
            }
        }
    }

    fn timers(&mut self) -> Vec<Timer<Id>> {
        std::iter::from_fn(|| Some(self.runtime.to_schedule()?.1)).collect()
    }

    /// Fires the pending timers, and returns the number of new ones.
    fn fire(&mut self) -> usize {
        for timer in self.timers() {
            self.foca.handle_timer(timer, &mut self.runtime).unwrap();
        }
        self.timers().len()
    }
}

/// A third member tells this many of two members that they are down, and then stops. The two exchange their packets.
pub fn concurrent_renewals(count: usize) -> Observation {
    let ids = [0, 1, 2].map(|address| Id(address, 0));
    let mut third = Node::new(ids[2], [ids[0], ids[1]].map(Member::down));
    let mut nodes =
        [0, 1].map(|index| Node::new(ids[index], [ids[1 - index], ids[2]].map(Member::alive)));
    for node in &mut nodes[..count] {
        node.foca.gossip(&mut node.runtime).unwrap();
        node.send(&mut third);
        third.send(node);
    }
    let [one, other] = &mut nodes;
    for _ in 0..3 {
        one.send(other);
        other.send(one);
    }
    let timers = one.fire() + other.fire();
    let current = *one.foca.identity();
    let known = Vec::from_iter(
        other
            .foca
            .iter_members()
            .map(|member| *member.id())
            .filter(|id| id.0 == 0),
    );
    Observation {
        text: format!(
            "`{current:?}` is known to its peer as `{known:?}`, and the two have {timers} timers left"
        ),
        is_violation: known != [current] && timers == 0,
    }
}

/// The member `Id(0, 1)` hears that the first identity at this address is down, and then announces itself to down members.
pub fn announcement_to_down(address: usize) -> Observation {
    let mut node = Node::new(
        Id(0, 1),
        [Member::alive(Id(1, 0)), Member::down(Id(address, 0))],
    );
    let mut timers = node.timers().into_iter();
    let timer = timers.find(|timer| matches!(timer, Timer::PeriodicAnnounceDown(_)));
    node.foca
        .handle_timer(timer.unwrap(), &mut node.runtime)
        .unwrap();
    let (to, packet) = node.runtime.to_send().unwrap();
    let mut receiver = if to.0 == 0 { node } else { Node::new(to, []) };
    let result = receiver.foca.handle_data(&packet, &mut receiver.runtime);
    Observation {
        text: format!(
            "the packet goes to the address {}, where `handle_data` returns `{result:?}`",
            to.0
        ),
        is_violation: result.is_err(),
    }
}
