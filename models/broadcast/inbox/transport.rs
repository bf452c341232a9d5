//! The transports of `broadcast/inbox`.

use std::sync::OnceLock;

use concord_broadcast::PubSub;

/// The topic of BRC-1.
const TOPIC: &str = "/warpnet/stats/1.0.0";

type Handler<T> = Box<dyn Fn(T) + Send + Sync>;

/// A transport that passes each publication back to its only subscriber.
#[derive(Default)]
pub(super) struct Echo(OnceLock<(Handler<u32>, Handler<u64>)>);

impl Echo {
    pub(super) fn lose(&self, count: u64) {
        let (_, on_loss) = self.0.get().expect("the broadcaster has subscribed");
        on_loss(count);
    }
}

impl PubSub<u32> for Echo {
    type Error = &'static str;

    fn subscribe(&self, topic: &str, handler: Handler<u32>) -> Result<(), Self::Error> {
        self.subscribe_with_losses(topic, handler, Box::new(drop))
    }

    fn subscribe_with_losses(
        &self,
        topic: &str,
        handler: Handler<u32>,
        on_loss: Handler<u64>,
    ) -> Result<(), Self::Error> {
        if topic != TOPIC {
            return Err("an unknown topic");
        }
        let subscribed = self.0.set((handler, on_loss));
        subscribed.map_err(|_| "a second subscriber")
    }

    fn publish(&self, topic: &str, message: u32) -> Result<(), Self::Error> {
        let subscriber = self.0.get().filter(|_| topic == TOPIC);
        let (handler, _) = subscriber.ok_or("no subscriber")?;
        handler(message);
        Ok(())
    }
}

/// An [`Echo`] with the default of [`PubSub::subscribe_with_losses`].
pub(super) struct Lossless<'a>(pub(super) &'a Echo);

impl PubSub<u32> for Lossless<'_> {
    type Error = &'static str;

    fn subscribe(&self, topic: &str, handler: Handler<u32>) -> Result<(), Self::Error> {
        self.0.subscribe(topic, handler)
    }

    fn publish(&self, topic: &str, message: u32) -> Result<(), Self::Error> {
        self.0.publish(topic, message)
    }
}
