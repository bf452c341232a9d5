//! Two members of foca that have declared each other down.

use std::collections::VecDeque;
use std::time::Duration;

use rand_0_8::{SeedableRng, rngs::SmallRng};
use serde::{Deserialize, Serialize};

use super::Observation;

const MAX_PACKETS: usize = 100_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Id {
    address: usize,
    generation: u32,
}

macro_rules! mutual_down {
    ($release:ident) => {
        pub mod $release {
            use ::$release::{Config, Foca, Identity, Member, Notification};
            use ::$release::{PostcardCodec, Runtime, Timer};

            use super::*;

            impl Identity for Id {
                fn renew(&self) -> Option<Self> {
                    let generation = self.generation + 1;
                    Some(Id {
                        generation,
                        ..*self
                    })
                }

                fn has_same_prefix(&self, other: &Self) -> bool {
                    self.address == other.address
                }
            }

            #[derive(Default)]
            struct Host {
                now: Duration,
                timers: Vec<(Duration, Timer<Id>)>,
                packets: VecDeque<(usize, Vec<u8>)>,
            }

            impl Runtime<Id> for Host {
                fn notify(&mut self, _: Notification<Id>) {}

                fn send_to(&mut self, to: Id, packet: &[u8]) {
                    self.packets.push_back((to.address, packet.to_vec()));
                }

                fn submit_after(&mut self, timer: Timer<Id>, after: Duration) {
                    self.timers.push((self.now + after, timer));
                    self.timers.sort_by_key(|(deadline, _)| *deadline);
                }
            }

            /// Loses all packets until each member declares the other down, and then delivers all of them.
            pub fn mutual_down() -> Observation {
                let id = |address| Id {
                    address,
                    generation: 0,
                };
                let mut network = Host::default();
                let mut members = [0, 1].map(|address| {
                    let mut config = Config::simple();
                    config.notify_down_members = true;
                    let random = SmallRng::seed_from_u64(0);
                    let mut foca = Foca::new(id(address), config, random, PostcardCodec);
                    let mut host = Host::default();
                    let peer = Member::alive(id(1 - address));
                    foca.apply_many([peer].into_iter(), &mut host).unwrap();
                    while foca.num_members() > 0 {
                        host.packets.clear();
                        let (deadline, timer) = host.timers.remove(0);
                        host.now = deadline;
                        foca.handle_timer(timer, &mut host).unwrap();
                    }
                    network.packets.append(&mut host.packets);
                    foca
                });
                let mut delivered = 0;
                while delivered < MAX_PACKETS
                    && let Some((to, packet)) = network.packets.pop_front()
                {
                    members[to].handle_data(&packet, &mut network).unwrap();
                    delivered += 1;
                }
                let left = network.packets.len();
                Observation {
                    text: format!("after {delivered} deliveries, {left} packets are in flight"),
                    is_violation: left > 0,
                }
            }
        }
    };
}

mutual_down!(foca_0_11);
mutual_down!(foca_0_12);
