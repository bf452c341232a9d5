//! The node's transition function (spec 6).

mod apply;
#[cfg(feature = "trace")]
mod crash;
pub(super) mod faulty;
mod recover;
mod send;
pub(crate) mod take_over;
mod wire;

use bytes::Bytes;
use concord_base::machine::Machine;
use wire::{Admitted, Transfer};

use super::log::LogName;
use super::state::{Halt, State};
use crate::replay::{
    AckError, Change, Entry, FlushError, Input, Output, ReceiveError, Received, Refusal, Stopped,
    SubmitError, Write,
};

impl Machine for State {
    type Input = Input;
    type Output = Output;

    fn step(&mut self, input: Input, outputs: &mut Vec<Output>) {
        if self.halt.is_some() {
            return outputs.push(refusal(&input));
        }
        match input {
            Input::Submit(request) => self.submit(&request, outputs),
            Input::Flush { peer } => self.flush(peer, outputs),
            Input::Ack { peer, seq } => self.ack(peer, seq, outputs),
            Input::Receive { wire } => self.receive(&wire, outputs),
            Input::Apply { limit } => self.apply(limit, outputs),
            Input::Shutdown => self.shutdown(outputs),
        }
    }
}

/// Returns the answer of a node that is down (spec 6.7).
const fn refusal(input: &Input) -> Output {
    match input {
        Input::Submit(_) => Output::Submitted(Err(SubmitError::NodeDown)),
        Input::Flush { .. } => Output::Flushed(Err(FlushError::NodeDown)),
        Input::Ack { .. } => Output::Acked(Err(AckError::NodeDown)),
        Input::Receive { .. } => Output::Received(Err(ReceiveError::NodeDown)),
        Input::Apply { .. } => Output::Applied(Err(Refusal)),
        Input::Shutdown => Output::Stopped(Err(Refusal)),
    }
}

impl State {
    /// Validates a whole transfer, then stores it, then confirms it (spec 6.3).
    fn receive(&mut self, wire: &Bytes, outputs: &mut Vec<Output>) {
        let transfer = match self.settings.transfer(wire) {
            Ok(transfer) => transfer,
            Err(error) => return outputs.push(Output::Received(Err(error))),
        };
        let stored = transfer.messages.len();
        if !transfer.append.is_empty() {
            self.store(transfer, outputs);
            outputs.push(Output::Sync);
        }
        outputs.push(Output::Received(Ok(Received {
            stored,
            log: self.disk.receive_log.len(),
        })));
    }

    /// Appends a transfer to the receive log and indexes it.
    fn store(&mut self, transfer: Transfer, outputs: &mut Vec<Output>) {
        let glues = !self.disk.receive_log.tail().is_empty();
        let ids = self.append(LogName::Receive, transfer.append, outputs);
        if glues || ids.end - ids.start != transfer.messages.len() as u64 {
            faulty::index_again(self, ids);
        } else {
            for (id, admitted) in ids.zip(transfer.messages) {
                self.index(id, admitted);
            }
        }
    }

    /// Indexes a record of the receive log.
    fn index(&mut self, id: u64, admitted: Admitted) {
        let message = match admitted {
            Admitted::Message(message) => message,
            Admitted::Never => return self.obstacles.never(id),
            Admitted::Undecodable => return self.obstacles.undecodable(id),
        };
        let Some(record) = self.disk.receive_log.get(id) else {
            return;
        };
        self.pending.insert(id, Entry { record, message });
    }

    /// Stops the node gracefully (spec 6.7).
    fn shutdown(&mut self, outputs: &mut Vec<Output>) {
        self.halt = Some(Halt::Stopped);
        outputs.push(Output::Stopped(Ok(Stopped {
            log: self.disk.receive_log.len(),
            send_log: self.disk.send_log.len(),
        })));
    }

    /// Emits a write and applies it to the in-memory disk.
    fn write(&mut self, write: Write, outputs: &mut Vec<Output>) {
        self.disk.apply(&write, &self.settings);
        outputs.push(Output::Write(write));
    }

    /// Emits an append and applies it to the in-memory log. Returns the numbers of the new records.
    fn append(
        &mut self,
        log: LogName,
        bytes: Bytes,
        outputs: &mut Vec<Output>,
    ) -> std::ops::Range<u64> {
        let ids = self.disk.log_mut(log).append(&bytes);
        outputs.push(Output::Write(Write::Append { log, bytes }));
        ids
    }

    /// Emits a change and applies it to the in-memory state record. Halts the node and returns false if a faulty
    /// strategy makes the effect fatal (D29).
    fn change(&mut self, change: Change, outputs: &mut Vec<Output>) -> bool {
        let settings = &*self.settings;
        faulty::tear_clock_file(&self.disk, settings, &change, outputs);
        if !self.disk.record.change(&change, &settings.strategies) {
            self.halt = Some(Halt::Died);
            return false;
        }
        faulty::save_clock_file(&mut self.disk, settings);
        outputs.push(Output::Write(Write::Change(change)));
        true
    }
}
