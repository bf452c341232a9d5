//! Local writes (CTR-17), alone or in groups.

use std::collections::VecDeque;
use std::sync::Arc;

use super::message::Output;
use super::state::{Put, Store};
use super::step::Effects;
use super::strategy::LocalWrite;
use crate::block::{Block, Ids, Write};

impl<I: Ids> Store<I> {
    /// Begins a group of local writes by building its first block, whose parents are all current heads.
    pub(super) fn put(
        &mut self,
        key: I::Key,
        value: I::Value,
        rest: VecDeque<(I::Key, I::Value)>,
        out: &mut Effects<'_, I>,
    ) {
        assert!(
            self.put.is_none(),
            "one write at a time: the caller holds the lock"
        );
        let block = Arc::new(self.draft(key, value));
        out.after(Output::Store(Arc::clone(&block)));
        let stored = Vec::new();
        self.put = Some(Put {
            block,
            stored,
            rest,
        });
    }

    /// Continues a put after one of its blocks was stored (CTR-17 step 2). Nothing is merged until the last block of
    /// the group is stored. Unmerged blocks are invisible, so a crash within a group has no effect.
    pub(super) fn stored(
        &mut self,
        address: I::Address,
        mut put: Put<I>,
        out: &mut Effects<'_, I>,
    ) {
        self.disk.blocks.insert(address, Arc::clone(&put.block));
        let Some((key, value)) = put.rest.pop_front() else {
            self.attach(&put.stored, &(address, put.block), out);
            return out.after(Output::Put(Some(address)));
        };
        let next = Arc::new(Block {
            height: 1 + put.block.height,
            parents: vec![address],
            key,
            value,
        });
        out.after(Output::Store(Arc::clone(&next)));
        let block = std::mem::replace(&mut put.block, next);
        put.stored.push((address, block));
        self.put = Some(put);
    }

    /// Merges a group of stored blocks (CTR-17 steps 3 to 5). Only the last becomes a head, since it descends from the
    /// others.
    fn attach(
        &mut self,
        earlier: &[(I::Address, Arc<Block<I>>)],
        last: &(I::Address, Arc<Block<I>>),
        out: &mut Effects<'_, I>,
    ) {
        let mut steps = Vec::with_capacity(2 * earlier.len() + 3);
        for (address, block) in earlier.iter().chain([last]) {
            steps.extend(self.merge(block));
            steps.push(Write::Processed(*address));
        }
        let (_, first) = earlier.first().unwrap_or(last);
        steps.push(Write::Heads {
            remove: first.parents.clone(),
            add: (last.0, last.1.height),
        });
        match self.strategies.local_write {
            LocalWrite::Atomic => self.write(Write::Batch(steps), out),
            LocalWrite::Stepwise => steps.into_iter().for_each(|step| self.write(step, out)),
        }
    }

    /// Builds the block for a write of `value` under `key` (CTR-17 step 1). O(heads).
    fn draft(&self, key: I::Key, value: I::Value) -> Block<I> {
        let base = self.disk.heads.values().copied().max();
        Block {
            height: 1 + base.unwrap_or(0),
            parents: self.disk.heads.keys().copied().collect(),
            key,
            value,
        }
    }
}
