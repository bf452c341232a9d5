//! Simulates a crash within an operation (spec 6.5) and the recovery, without rereading the disk.

use std::num::NonZeroU64;
use std::sync::Arc;

use concord_base::machine::Machine as _;

use super::wire::Transfer;
use crate::replay::reference::crash::CrashPoint;
use crate::replay::reference::delivery::Found;
use crate::replay::reference::log::{Log, framed_record};
use crate::replay::reference::state::State;
use crate::replay::{Change, Input, Write};

impl State {
    /// Crashes at `point` of an operation and recovers. Returns the number of torn bytes removed from the logs.
    ///
    /// The result equals [`State::recover`] on the disk with the surviving writes. Valid only for correct strategies.
    pub(crate) fn interrupt(&mut self, point: CrashPoint, input: Input) -> usize {
        let reaches = |limit: Option<NonZeroU64>, nth| limit.is_none_or(|limit| limit >= nth);
        match (point, input) {
            (CrashPoint::SendTorn { bytes }, Input::Submit(request)) => {
                let draft = self.payload(&request);
                let Ok(draft) = draft.and_then(|payload| self.draft(payload)) else {
                    return 0;
                };
                let length = framed_record(self.settings.profile, &draft.record).len();
                if let Some(torn) = usize::try_from(bytes).ok().filter(|torn| *torn < length) {
                    return torn;
                }
                self.submit(&request, &mut Vec::new());
                0
            }
            (CrashPoint::ReceiveTorn { bytes }, Input::Receive { wire }) => {
                let transfer = self.settings.transfer(&wire);
                transfer.map_or(0, |transfer| self.store_torn(transfer, bytes))
            }
            (CrashPoint::ApplyBeforeState { nth }, Input::Apply { limit })
                if reaches(limit, nth) =>
            {
                self.apply_up_to(nth, false);
                0
            }
            (CrashPoint::ApplyAfterState { nth }, Input::Apply { limit })
                if reaches(limit, nth) =>
            {
                self.apply_up_to(nth, true);
                0
            }
            // All writes survive, or recovery redoes the lost ones.
            (_, input) => {
                self.step(input, &mut Vec::new());
                0
            }
        }
    }

    /// Stores the complete records in the first `bytes` bytes of a transfer. Returns the length of the torn tail.
    fn store_torn(&mut self, mut transfer: Transfer, bytes: u64) -> usize {
        let length = transfer.append.len();
        let kept = usize::try_from(bytes).map_or(length, |bytes| bytes.min(length));
        let survivors = Log::read(self.settings.profile, transfer.append.slice(..kept));
        let torn = survivors.tail().len();
        transfer.append.truncate(kept - torn);
        transfer.messages.truncate(survivors.len());
        if !transfer.messages.is_empty() {
            self.store(transfer, &mut Vec::new());
        }
        torn
    }

    /// Simulates a crash at delivery `nth`: performs the earlier deliveries, and leaves that message in the receive
    /// log. It is applied to the state record only if `is_written`.
    fn apply_up_to(&mut self, nth: NonZeroU64, is_written: bool) {
        let outputs = &mut Vec::new();
        match NonZeroU64::new(nth.get() - 1) {
            Some(before) => self.apply(Some(before), outputs),
            None => self.rewind(),
        }
        while let Some(found) = self.found() {
            match found {
                Found::Duplicate { id } => self.write(Write::Purge { id }, outputs),
                Found::Apply { id, entry } => {
                    if is_written {
                        let sender = entry.message.sender;
                        let seq = entry.message.seq();
                        self.change(Change::Delivered(Arc::clone(&entry.message)), outputs);
                        self.pending.delivered(sender, seq);
                    }
                    // The scan has taken the entry from the pending ones, but its record is still in the receive log.
                    return self.pending.insert(id, entry);
                }
            }
        }
    }
}
