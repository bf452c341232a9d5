//! A node's handling of incoming streams: range requests, cursor requests and cancels (spec 8).

use bytes::Bytes;
use concord_base::map::SortedSet;

use super::{Host, Node};
use crate::error::{HandlerError, Reason};
use crate::message::{Message, Output};
use crate::server::{HandlerState, Ranged};
use crate::space::Space;
use crate::store::{Storage as _, Timer};
use crate::version::{delivery_of, fingerprints};

impl<S: Space> Node<S> {
    /// Registers the stream's handler (spec 8.1, step 1).
    pub(super) fn register(&mut self, host: &mut impl Host<S>, stream: S::Stream, ruid: u32) {
        let Some((peer, _)) = self.accepted.remove(&stream) else {
            return;
        };
        match self.server.open(stream, peer, ruid) {
            Ok(opened) => {
                if let Some(replaced) = opened.replaced {
                    self.discard(host, replaced);
                }
                if opened.canceled {
                    self.discard(host, stream);
                }
            }
            Err(_) => self.discard(host, stream),
        }
    }

    /// Collects a page for the requested range, and offers it if it is complete (spec 8.1, steps 2 to 4).
    pub(super) fn serve_range(
        &mut self,
        host: &mut impl Host<S>,
        stream: S::Stream,
        range: (i32, u64, u64),
    ) {
        let ranged = self
            .server
            .range(host.storage(), stream, range, Timer::Pending);
        self.answer(host, stream, ranged, 0);
    }

    /// Polls a waiting handler's page, and offers it if complete (spec 3.1).
    pub(super) fn look_again(&mut self, host: &mut impl Host<S>, stream: S::Stream, timer: Timer) {
        let handler = self.server.handler(&stream);
        let Some(HandlerState::Waiting { found, .. }) = handler.map(|handler| &handler.state)
        else {
            return;
        };
        let found = *found;
        let ranged = self.server.poll(host.storage(), stream, timer);
        self.answer(host, stream, ranged, found);
    }

    /// Sends the offer if the page is complete. Otherwise restarts the idle timer if it grew beyond `before` entries.
    fn answer(
        &mut self,
        host: &mut impl Host<S>,
        stream: S::Stream,
        ranged: Result<Ranged<S>, HandlerError>,
        before: usize,
    ) {
        match ranged {
            Ok(Ranged::Waiting { found }) if found > before => host.emit(Output::Arm { stream }),
            Ok(Ranged::Waiting { .. }) => {}
            Ok(Ranged::Offered { topmost, hashes }) => {
                let Ok(fingerprints) = fingerprints(host.storage(), &hashes) else {
                    return self.fail(host, stream);
                };
                let message = Message::Offer {
                    topmost,
                    hashes,
                    fingerprints,
                };
                host.emit(Output::Send { stream, message });
                let handler = self.server.handler(&stream);
                if let Some(early) = handler.and_then(|handler| handler.early.clone()) {
                    self.deliver(host, stream, &early);
                }
            }
            Ok(Ranged::Empty { topmost }) => {
                let message = Message::Offer {
                    topmost,
                    hashes: Vec::new(),
                    fingerprints: Vec::new(),
                };
                host.emit(Output::Send { stream, message });
                self.finish(host, stream);
            }
            Err(_) => self.discard(host, stream),
        }
    }

    /// Delivers the chunks that a `Want` message selects, or keeps it until the offer is sent (spec 8.1, step 5).
    pub(super) fn take_want(
        &mut self,
        host: &mut impl Host<S>,
        stream: S::Stream,
        bit_vector: Bytes,
    ) {
        let handler = self.server.handler(&stream);
        match handler.map(|handler| &handler.state) {
            Some(HandlerState::Waiting { .. }) => self.server.early_want(stream, bit_vector),
            _ => self.deliver(host, stream, &bit_vector),
        }
    }

    /// Sends the wanted chunks, and closes the stream (spec 8.1, steps 6 and 7).
    fn deliver(&mut self, host: &mut impl Host<S>, stream: S::Stream, bit_vector: &[u8]) {
        let Ok(ending) = self.server.want(host.storage(), stream, bit_vector) else {
            return self.discard(host, stream);
        };
        for chunk in ending.deliveries {
            let Ok(delivery) = delivery_of(host.storage(), chunk) else {
                return self.fail(host, stream);
            };
            // A failed write would reset the stream at every retry. The puller gets past a chunk that is left out.
            if S::fits(&delivery) {
                let message = Message::Delivery(delivery);
                host.emit(Output::Send { stream, message });
            }
        }
        self.finish(host, stream);
    }

    /// Replies with the store's cursors and epochs (spec 8.2).
    pub(super) fn tell_cursors(&mut self, host: &mut impl Host<S>, stream: S::Stream) {
        self.accepted.remove(&stream);
        let storage = host.storage();
        let (Ok(cursors), Ok(epochs)) = (storage.cursors(), storage.epochs()) else {
            return host.emit(Output::Reset { stream });
        };
        let message = Message::ack(cursors, epochs);
        host.emit(Output::Send { stream, message });
        host.emit(Output::Finish { stream });
    }

    /// Cancels the peer's handler for `ruid`, or records a pending cancel (spec 8.3).
    pub(super) fn cancel(&mut self, host: &mut impl Host<S>, stream: S::Stream, ruid: u32) {
        let Some((peer, _)) = self.accepted.remove(&stream) else {
            return;
        };
        if let Some(handler) = self.server.cancel(peer, ruid).canceled {
            self.discard(host, handler);
        }
        host.emit(Output::Finish { stream });
    }

    /// Ends the handler of a stream whose input ended, and returns whether it did. A handler that already has its
    /// `Want` message continues after a clean end of input.
    pub(super) fn stop_serving(&mut self, stream: S::Stream, reason: Reason) -> bool {
        let Some(handler) = self.server.handler(&stream) else {
            return false;
        };
        if reason == Reason::Eof && handler.early.is_some() {
            return false;
        }
        self.server.broken(stream);
        self.server.forget(stream);
        true
    }

    /// Returns the streams whose handlers wait for entries in these bins.
    pub(super) fn waiting_in(&self, bins: &SortedSet<u8>) -> Vec<S::Stream> {
        let waits = |state: &HandlerState<S>| match state {
            HandlerState::Waiting { bin, .. } => {
                u8::try_from(*bin).is_ok_and(|bin| bins.contains(&bin))
            }
            _ => false,
        };
        let handlers = self.server.handlers();
        let waiting = handlers.filter(|(_, handler)| waits(&handler.state));
        waiting.map(|(stream, _)| *stream).collect()
    }

    /// Removes a successful handler, and closes its stream.
    fn finish(&mut self, host: &mut impl Host<S>, stream: S::Stream) {
        self.server.forget(stream);
        host.emit(Output::Finish { stream });
    }

    /// Ends a handler that may still be running, and resets its stream.
    fn fail(&mut self, host: &mut impl Host<S>, stream: S::Stream) {
        self.server.broken(stream);
        self.discard(host, stream);
    }

    /// Removes a failed or cancelled handler, and resets its stream.
    pub(super) fn discard(&mut self, host: &mut impl Host<S>, stream: S::Stream) {
        self.server.forget(stream);
        host.emit(Output::Reset { stream });
    }
}
