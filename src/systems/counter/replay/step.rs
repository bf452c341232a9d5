//! How a counter replica handles each input.

use concord_base::machine::Machine;
use concord_merkle as merkle;

use super::faulty;
use super::message::{CallId, Failure, Input, Output, QueryEnd};
use super::space::Space;
use super::state::{Pending, Publication, Read, State, Writer};
use super::strategy::{ClosedReads, PublishFailure, Snapshot};

impl<S: Space> Machine for State<S> {
    type Input = Input<S>;
    type Output = Output<S>;

    fn step(&mut self, input: Input<S>, outputs: &mut Vec<Output<S>>) {
        match input {
            Input::Bump {
                call,
                direction,
                key,
            } => {
                let write = Pending::Bump {
                    direction,
                    key,
                    total: 0,
                };
                self.enqueue(Writer { call, write }, outputs);
            }
            Input::RawPut { call, key, value } => {
                let write = Pending::Raw { key, value };
                self.enqueue(Writer { call, write }, outputs);
            }
            Input::Read { call, key } => {
                if self.closed && self.strategies.closed_reads == ClosedReads::Refused {
                    return outputs.push(returned(call, Err(Failure::Closed)));
                }
                self.reads.insert(call, Read { key, incr: None });
                outputs.push(Output::Query { call });
            }
            Input::Queried { call, end } => self.queried(call, end, outputs),
            Input::Published { call, ok } => self.published(call, ok, outputs),
            Input::Store(input) => self.store_step(input, outputs),
            Input::Close => {
                self.closed = true;
                for writer in std::mem::take(&mut self.waiting) {
                    outputs.push(returned(writer.call, Err(Failure::Closed)));
                }
            }
        }
    }
}

pub(super) fn returned<S: Space>(call: CallId, result: Result<Option<u64>, Failure>) -> Output<S> {
    Output::Returned { call, result }
}

impl<S: Space> State<S> {
    fn enqueue(&mut self, writer: Writer<S>, outputs: &mut Vec<Output<S>>) {
        if self.closed {
            return outputs.push(returned(writer.call, Err(Failure::Closed)));
        }
        self.waiting.push_back(writer);
        self.grant(outputs);
    }

    /// Starts the write of the call that has waited longest, if the write mutex is free (CTR-8 step 1).
    fn grant(&mut self, outputs: &mut Vec<Output<S>>) {
        if self.holder.is_some() || self.closed {
            return;
        }
        let Some(mut writer) = self.waiting.pop_front() else {
            return;
        };
        let input = match &mut writer.write {
            Pending::Raw { key, value } => merkle::Input::Put {
                key: key.clone(),
                value: value.clone(),
            },
            Pending::Bump {
                direction,
                key,
                total,
            } => {
                *total = self.total(*direction, key).wrapping_add(1);
                merkle::Input::Put {
                    key: S::full(*direction, key, &self.node, &self.generation),
                    value: S::encode(*total),
                }
            }
        };
        self.holder = Some(writer);
        self.store_step(input, outputs);
    }

    /// Steps the store with an input, and handles its outputs.
    fn store_step(&mut self, input: merkle::Input<S>, outputs: &mut Vec<Output<S>>) {
        let mut stored = Vec::new();
        self.store.step(input, &mut stored);
        for output in stored {
            match output {
                merkle::Output::Put(block) => self.put_done(block, outputs),
                output => outputs.push(Output::Store(output)),
            }
        }
    }

    /// Handles the end of a put (CTR-17). `block` is `None` if it could not be stored.
    fn put_done(&mut self, block: Option<S::Address>, outputs: &mut Vec<Output<S>>) {
        let holder = self.holder.take();
        let Writer { call, write } = holder.expect("a put is made by the holder of the mutex");
        let Some(block) = block else {
            outputs.push(returned(call, Err(Failure::WriteFailed)));
            return self.grant(outputs);
        };
        if self.strategies.publish_failure == PublishFailure::KeepsTotal {
            self.remember(&write);
        }
        faulty::keep_mutex(self, call, &write);
        self.publishing.insert(call, Publication { block, write });
        outputs.push(Output::Publish { call, block });
        self.grant(outputs);
    }

    /// Caches the total that an increment or decrement wrote (CTR-8 step 3).
    pub(super) fn remember(&mut self, write: &Pending<S>) {
        if let Pending::Bump {
            direction,
            key,
            total,
            ..
        } = write
        {
            self.totals.insert((*direction, key.clone()), *total);
        }
    }

    /// Ends the call that waited for a block's announcement. Ignores a call that has no announcement in progress.
    fn published(&mut self, call: CallId, ok: bool, outputs: &mut Vec<Output<S>>) {
        let Some(publication) = self.publishing.remove(&call) else {
            return;
        };
        faulty::published(self, &publication.write, ok);
        let result = ok.then_some(None).ok_or(Failure::PublishFailed);
        outputs.push(returned(call, result));
        self.grant(outputs);
    }

    /// Handles the result of a read's store query (CTR-9). Ignores a call that has no read in progress.
    fn queried(&mut self, call: CallId, end: QueryEnd, outputs: &mut Vec<Output<S>>) {
        let Some(read) = self.reads.remove(&call) else {
            return;
        };
        let how = self.strategies;
        let result = match end {
            QueryEnd::Complete if how.snapshot == Snapshot::Shared => Ok(self.value(&read.key)),
            QueryEnd::Cut(_) if how.closed_reads == ClosedReads::Refused => Err(Failure::Closed),
            QueryEnd::Failed => Err(Failure::QueryFailed),
            _ => return faulty::queried(self, call, read, end, outputs),
        };
        outputs.push(returned(call, result.map(Some)));
    }
}
