//! A byte pipe: one direction of a stream, whose frames arrive in arbitrary pieces.

use std::collections::VecDeque;

use bytes::Bytes;
use concord_systems::pullsync::wire::{self, FrameError, Message, faulty};
use serde::Serialize;

/// The frames in flight in one direction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Pipe {
    frames: VecDeque<Bytes>,
    /// The number of bytes of the first frame that have arrived.
    pub(super) arrived: usize,
    /// How the pipe ended, if it has. The reader sees a reset immediately, and other endings after the last frame.
    pub(super) ending: Option<Ending>,
    /// The original messages that were written and have not been read.
    pub(super) unread: VecDeque<Message>,
}

/// The way in which one direction of a stream ends.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Ending {
    /// The writer closed the direction.
    Closed,
    /// The network cut the direction. The writer does not notice, and the reader sees an ordinary close.
    Cut,
    /// The writer reset the stream.
    Reset,
}

impl Pipe {
    /// Writes a frame, which is lost if the direction has ended.
    pub(super) fn write(
        &mut self,
        message: Message,
        how: &wire::Strategies,
    ) -> Result<(), FrameError> {
        let frame = faulty::frame(&message, how)?;
        if self.ending.is_none() {
            self.frames.push_back(frame);
            self.unread.push_back(message);
        }
        Ok(())
    }

    /// Ends the direction, unless it ended before.
    pub(super) fn end(&mut self, ending: Ending) {
        self.ending.get_or_insert(ending);
    }

    /// Ends the direction and drops the frames in flight. Returns `None` if there are none, or after a reset.
    pub(super) fn cut(&mut self) -> Option<()> {
        if self.frames.is_empty() || self.ending == Some(Ending::Reset) {
            return None;
        }
        self.frames.clear();
        self.unread.clear();
        self.ending = Some(Ending::Cut);
        Some(())
    }

    /// Returns how the pipe ended, if the reader can already observe that.
    pub(super) fn seen_end(&self) -> Option<Ending> {
        let ending = self.ending?;
        let seen = ending == Ending::Reset || self.frames.is_empty();
        seen.then_some(ending)
    }

    /// Returns whether the reader has received an incomplete frame.
    pub(super) fn is_within_frame(&self) -> bool {
        self.arrived > 0
    }

    /// Returns the possible sizes of the next read. A read may end in any frame: after the first or last byte of the
    /// length, or after the first, second-to-last or last byte of the body.
    pub(super) fn pieces(&self) -> Vec<u32> {
        let mut start = 0;
        let mut pieces = Vec::new();
        for frame in &self.frames {
            let length = frame.iter().take_while(|byte| **byte >= 0x80).count() + 1;
            let within = [1, length, length + 1, frame.len() - 1, frame.len()];
            let within = within.into_iter().filter(|cut| *cut <= frame.len());
            pieces.extend(within.map(|cut| start + cut));
            start += frame.len();
        }
        pieces.retain(|cut| *cut > self.arrived);
        pieces.sort_unstable();
        pieces.dedup();
        let pieces = pieces.into_iter();
        pieces.map(|cut| (cut - self.arrived) as u32).collect()
    }

    /// Removes the next `bytes` bytes, and returns them with the number of frames that they complete.
    pub(super) fn take(&mut self, bytes: u32) -> Option<(Vec<u8>, usize)> {
        let mut left = bytes as usize;
        let mut piece = Vec::with_capacity(left);
        let mut whole = 0;
        while left > 0 {
            let rest = &self.frames.front()?[self.arrived..];
            let taken = left.min(rest.len());
            piece.extend_from_slice(&rest[..taken]);
            left -= taken;
            if taken == rest.len() {
                self.frames.pop_front();
                self.arrived = 0;
                whole += 1;
            } else {
                self.arrived += taken;
            }
        }
        Some((piece, whole))
    }

    /// Stops reading, which drops all present and future frames.
    pub(super) fn stop(&mut self) {
        *self = Self {
            ending: Some(Ending::Reset),
            ..Self::default()
        };
    }
}
