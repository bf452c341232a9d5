//! A member of a `foca` cluster, whose packets and timers the program controls.

use std::num::NonZeroUsize;
use std::time::Duration;

use foca::{
    AccumulatingRuntime, Config, Foca, Identity, Member, NoCustomBroadcast, PeriodicParams,
    PostcardCodec, Timer,
};
use rand::{SeedableRng, rngs::SmallRng};
use serde::{Deserialize, Serialize};

/// An identity. A member that is declared down rejoins under the next generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Id {
    pub address: usize,
    pub generation: u32,
}

impl Id {
    /// Returns the first identity at an address.
    pub fn first(address: usize) -> Self {
        Id {
            address,
            generation: 0,
        }
    }
}

impl Identity for Id {
    type Addr = usize;

    fn renew(&self) -> Option<Self> {
        Some(Id {
            address: self.address,
            generation: self.generation + 1,
        })
    }

    fn addr(&self) -> usize {
        self.address
    }

    fn win_addr_conflict(&self, other: &Self) -> bool {
        self.generation > other.generation
    }
}

pub struct Node {
    pub foca: Foca<Id, PostcardCodec, SmallRng, NoCustomBroadcast>,
    /// Collects the packets to send and the timers to set.
    pub runtime: AccumulatingRuntime<Id>,
}

impl Node {
    /// Returns a member that already knows these `members`.
    pub fn new(id: Id, members: impl IntoIterator<Item = Member<Id>>) -> Self {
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
        let broadcasts_them = false;
        foca.apply_many(members.into_iter(), broadcasts_them, &mut runtime)
            .unwrap();
        Node { foca, runtime }
    }

    /// Delivers the pending packets that are for the address of `peer`, and loses the others.
    pub fn send(&mut self, peer: &mut Node) {
        while let Some((to, packet)) = self.runtime.to_send() {
            if to.address == peer.foca.identity().address {
                peer.foca.handle_data(&packet, &mut peer.runtime).unwrap();
            }
        }
    }

    /// Removes and returns the timers that are set.
    pub fn take_timers(&mut self) -> Vec<Timer<Id>> {
        let mut timers = Vec::new();
        while let Some((_delay, timer)) = self.runtime.to_schedule() {
            timers.push(timer);
        }
        timers
    }

    pub fn fire(&mut self, timer: Timer<Id>) {
        self.foca.handle_timer(timer, &mut self.runtime).unwrap();
    }
}
