//! A member of a foca cluster. `releases.rs` includes this file once for each release.

use std::time::Duration;

use concord::node::{Context, Key, Node};

use super::foca::{self, Codec, Config, Foca, NoCustomBroadcast, PostcardCodec, Timer};
use super::{Id, SeedableRng, SmallRng};

pub struct Swim(Foca<Id, PostcardCodec, SmallRng, NoCustomBroadcast>);

impl foca::Runtime<Id> for Context<Swim> {
    fn notify(&mut self, _: foca::Notification<Id>) {}

    fn send_to(&mut self, to: Id, packet: &[u8]) {
        self.send(to.0, packet.to_vec());
    }

    fn submit_after(&mut self, timer: Timer<Id>, after: Duration) {
        self.add_timer(timer, after);
    }
}

impl Node for Swim {
    type Call = ();
    type Reply = ();
    type Message = Vec<u8>;
    type Timer = Timer<Id>;
    type View = (Id, Vec<foca::Member<Id>>);

    fn start(context: &mut Context<Self>) -> Self {
        let mut config = Config::simple();
        config.notify_down_members = true;
        let random = SmallRng::seed_from_u64(0);
        let mut foca = Foca::new(Id(context.node(), 0), config, random, PostcardCodec);
        if context.node() > 0 {
            foca.announce(Id(0, 0), context).unwrap();
        }
        Swim(foca)
    }

    fn receive(&mut self, _: usize, packet: Vec<u8>, context: &mut Context<Self>) {
        self.0.handle_data(&packet, context).unwrap();
    }

    fn timer(&mut self, timer: Timer<Id>, context: &mut Context<Self>) {
        self.0.handle_timer(timer, context).unwrap();
    }

    fn view(&self) -> Self::View {
        (*self.0.identity(), self.0.iter_members().cloned().collect())
    }

    fn key(&self) -> Option<Key> {
        Some(Key::inputs())
    }

    fn describe(packet: &Vec<u8>) -> Option<String> {
        let header: foca::Header<Id> = PostcardCodec.decode_header(&packet[..]).ok()?;
        Some(format!("{:?} as {:?}", header.message, header.src))
    }
}
