//! A member of a foca cluster for long walks. It keeps joining, and follows the library's notifications.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::time::Duration;

use concord::Check;
use concord::node::{Context, Model, Node, Nodes, Scenario};
use foca::{
    AccumulatingRuntime, Codec, Config, Foca, NoCustomBroadcast, OwnedNotification, PeriodicParams,
    PostcardCodec,
};
use rand::{SeedableRng, rngs::SmallRng};
use serde::Deserialize;

use super::releases::Id;

const JOIN_PERIOD: Duration = Duration::from_secs(4);

/// A part of foca's interface that the glue uses. `simulated-protocols.md` describes each.
#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Feature {
    Periodic,
    Renew,
}

#[derive(Clone, Debug, PartialEq)]
enum Timer {
    Join,
    Foca(foca::Timer<Id>),
}

struct Member {
    foca: Foca<Id, PostcardCodec, SmallRng, NoCustomBroadcast>,
    /// The active members according to the notifications.
    notified: BTreeSet<Id>,
}

fn config(features: &[Feature]) -> Config {
    let every = |seconds| {
        features
            .contains(&Feature::Periodic)
            .then_some(PeriodicParams {
                frequency: Duration::from_secs(seconds),
                num_members: NonZeroUsize::MIN,
            })
    };
    Config {
        notify_down_members: true,
        periodic_gossip: every(2),
        periodic_announce: every(5),
        periodic_announce_to_down_members: every(7),
        ..Config::simple()
    }
}

impl Member {
    fn open(id: Id, context: &mut Context<Self>) -> Self {
        let config = config(context.config::<Vec<Feature>>());
        let random = SmallRng::seed_from_u64(context.choose(100) as u64);
        let mut member = Member {
            foca: Foca::new(id, config, random, PostcardCodec),
            notified: BTreeSet::new(),
        };
        member.timer(Timer::Join, context);
        member
    }

    /// Announces this member to a random address that none of its active members has.
    fn join(&mut self, runtime: &mut AccumulatingRuntime<Id>, context: &mut Context<Self>) {
        let is_missing = |peer: &usize| self.notified.iter().all(|id| id.0 != *peer);
        let missing = Vec::from_iter(context.peers().filter(is_missing));
        if !missing.is_empty() {
            let peer = missing[context.choose(missing.len())];
            self.foca.announce(Id(peer, 0), runtime).unwrap();
        }
        context.set_timer(Timer::Join, JOIN_PERIOD);
    }

    fn advance(&mut self, mut runtime: AccumulatingRuntime<Id>, context: &mut Context<Self>) {
        while let Some((to, packet)) = runtime.to_send() {
            context.send(to.0, packet.to_vec());
        }
        while let Some((after, timer)) = runtime.to_schedule() {
            context.add_timer(Timer::Foca(timer), after);
        }
        while let Some(notification) = runtime.to_notify() {
            self.follow(notification);
        }
        let active = BTreeSet::from_iter(self.foca.iter_members().map(|member| *member.id()));
        context.assert(
            active == self.notified,
            "the notifications differ from the active members",
        );
        let is_own = |id: &Id| id.0 == self.foca.identity().0;
        context.assert(
            !active.iter().any(is_own),
            "a member has this node's address",
        );
    }

    fn follow(&mut self, notification: OwnedNotification<Id>) {
        match notification {
            OwnedNotification::MemberUp(id) => _ = self.notified.insert(id),
            OwnedNotification::MemberDown(id) => _ = self.notified.remove(&id),
            OwnedNotification::Rename(old, new) if self.notified.remove(&old) => {
                _ = self.notified.insert(new)
            }
            _ => {}
        }
    }
}

impl Node for Member {
    type Call = ();
    type Reply = ();
    type Message = Vec<u8>;
    type Timer = Timer;
    type View = (Id, BTreeSet<Id>);

    fn start(context: &mut Context<Self>) -> Self {
        Member::open(Id(context.node(), 0), context)
    }

    fn restart(self, context: &mut Context<Self>) -> Self {
        let Id(address, generation) = *self.foca.identity();
        let renews = context.config::<Vec<Feature>>().contains(&Feature::Renew);
        Member::open(Id(address, generation + u8::from(renews)), context)
    }

    fn receive(&mut self, _: usize, packet: Vec<u8>, context: &mut Context<Self>) {
        let mut runtime = AccumulatingRuntime::new();
        self.foca.handle_data(&packet, &mut runtime).unwrap();
        self.advance(runtime, context);
    }

    fn timer(&mut self, timer: Timer, context: &mut Context<Self>) {
        let mut runtime = AccumulatingRuntime::new();
        match timer {
            Timer::Join => self.join(&mut runtime, context),
            Timer::Foca(timer) => self.foca.handle_timer(timer, &mut runtime).unwrap(),
        }
        self.advance(runtime, context);
    }

    fn view(&self) -> Self::View {
        (*self.foca.identity(), self.notified.clone())
    }

    fn describe(packet: &Vec<u8>) -> Option<String> {
        let header: foca::Header<Id> = PostcardCodec.decode_header(&packet[..]).ok()?;
        Some(format!(
            "{:?} as {:?} to {:?}",
            header.message, header.src, header.dst
        ))
    }
}

/// Returns the check that the members come to know each other's current identities.
pub fn check(scenario: Scenario, features: Vec<Feature>) -> Check<Model> {
    Nodes::<Member>::replayed(scenario.calls(0).converges(false))
        .config(features)
        .eventually_always("membership", |views| {
            let running = || views.iter().flatten();
            running()
                .all(|(own, members)| running().all(|(id, _)| id == own || members.contains(id)))
        })
        .sometimes("rejoins", |views| {
            views.iter().flatten().any(|(id, _)| id.1 > 0)
        })
        .check()
}
