//! The store's transition function: handles each input, and fetches and merges announced blocks.

use std::collections::VecDeque;
use std::sync::Arc;

use concord_base::machine::Machine;
use concord_base::map::SortedSet;

use super::message::{Exchanged, Fetched, Input, Output, Patience};
use super::state::{Exchange, Stage, Store, Task, Walk};
use super::strategy::{FirstFetch, Interruption, Unreadable, WalkRoot};
use crate::block::{Block, Disk, Entry, Ids, Write};

impl<I: Ids> Machine for Store<I> {
    type Input = Input<I>;
    type Output = Output<I>;

    fn step(&mut self, input: Input<I>, outputs: &mut Vec<Output<I>>) {
        let mut out = Effects::new(outputs);
        match input {
            Input::Put { key, value } => self.put(key, value, VecDeque::new(), &mut out),
            Input::PutAll(writes) => {
                let mut rest = VecDeque::from(writes);
                let (key, value) = rest.pop_front().expect("a group is not empty");
                self.put(key, value, rest, &mut out);
            }
            Input::Stored(address) => {
                let put = self.put.take().expect("Stored answers the Store of a Put");
                match address {
                    Some(address) => self.stored(address, put, &mut out),
                    None => out.after(Output::Put(None)),
                }
            }
            Input::Announced(blocks) => {
                for block in &blocks {
                    self.seen.insert(*block, ());
                }
                self.queue.push_back(Task::Announcement(blocks));
            }
            Input::Fetched { address, outcome } => self.fetched(address, outcome, &mut out),
            Input::Repair => self.queue.push_back(Task::Repair),
            Input::Reannounce => {
                let heads = self.unannounced();
                self.seen = SortedSet::new();
                if !heads.is_empty() {
                    out.after(Output::Announce(heads));
                }
            }
        }
        self.advance(&mut out);
        self.forget_seen();
        out.finish();
    }
}

/// A collector that orders the outputs of one step: the writes, an [`Output::Sync`] if there were any, then the rest.
/// No result is therefore observable before it is durable.
pub(super) struct Effects<'a, I: Ids> {
    outputs: &'a mut Vec<Output<I>>,
    rest: Vec<Output<I>>,
    wrote: bool,
}

impl<'a, I: Ids> Effects<'a, I> {
    fn new(outputs: &'a mut Vec<Output<I>>) -> Self {
        Self {
            outputs,
            rest: Vec::new(),
            wrote: false,
        }
    }

    pub(super) fn after(&mut self, output: Output<I>) {
        self.rest.push(output);
    }

    fn finish(self) {
        if self.wrote {
            self.outputs.push(Output::Sync);
        }
        self.outputs.extend(self.rest);
    }
}

/// Whether a block is available locally or has been requested.
enum Availability {
    Here,
    Asked,
}

impl<I: Ids> Store<I> {
    pub(super) fn write(&mut self, write: Write<I>, out: &mut Effects<'_, I>) {
        self.disk.apply(&write);
        out.outputs.push(Output::Write(write));
        out.wrote = true;
    }

    /// Returns the write that merges `block`, if it changes an entry (CTR-16).
    pub(super) fn merge(&self, block: &Block<I>) -> Option<Write<I>> {
        let outranks = block.outranks(self.disk.entries.get(&block.key));
        outranks.then(|| {
            let entry = Entry {
                priority: block.height,
                value: block.value.clone(),
            };
            Write::Entry(block.key.clone(), entry)
        })
    }

    /// Forgets announcements of processed blocks that are not heads, since these are never re-announced.
    fn forget_seen(&mut self) {
        let Disk {
            heads, processed, ..
        } = &self.disk;
        let matters = |block: &I::Address| heads.contains(block) || !processed.contains(block);
        if !self.seen.keys().all(matters) {
            let seen = self.seen.keys().copied();
            self.seen = seen.filter(matters).map(|block| (block, ())).collect();
        }
    }

    /// Processes queued announcements and repairs, until a fetch is outstanding or the queue is empty.
    fn advance(&mut self, out: &mut Effects<'_, I>) {
        loop {
            let Some(exchange) = self.exchange.take().or_else(|| self.begin()) else {
                return;
            };
            if exchange.fetching.is_some() {
                self.exchange = Some(exchange);
                return;
            }
            self.exchange = self.step_exchange(exchange, out);
        }
    }

    /// Starts the next queued announcement or repair, if there is one.
    fn begin(&mut self) -> Option<Exchange<I>> {
        let stage = match self.queue.pop_front()? {
            Task::Announcement(blocks) if self.disk.heads.is_empty() => {
                Stage::Seed { blocks, next: 0 }
            }
            Task::Announcement(blocks) => Stage::Walk { blocks, next: 0 },
            Task::Repair => Stage::Repair {
                queue: self.disk.heads.keys().map(|head| (*head, *head)).collect(),
                visited: self.disk.heads.keys().map(|head| (*head, ())).collect(),
            },
        };
        Some(Exchange {
            stage,
            walk: None,
            fetching: None,
            merged: SortedSet::new(),
            missing: SortedSet::new(),
            marked: false,
            hole: false,
        })
    }

    /// Advances an announcement or repair by one step. Returns `None` once it has ended.
    fn step_exchange(
        &mut self,
        mut exchange: Exchange<I>,
        out: &mut Effects<'_, I>,
    ) -> Option<Exchange<I>> {
        if let Some(walk) = exchange.walk.take() {
            self.walk(walk, &mut exchange, out);
            return Some(exchange);
        }
        match &mut exchange.stage {
            Stage::Seed { blocks, next } => match blocks.get(*next).copied() {
                Some(block) => match self.obtain(block, &mut exchange, out) {
                    Availability::Here => self.seeded(block, &mut exchange, out),
                    Availability::Asked => {}
                },
                None => {
                    let blocks = std::mem::take(blocks);
                    exchange.stage = Stage::Walk { blocks, next: 0 };
                }
            },
            Stage::Walk { blocks, next } => match blocks.get(*next).copied() {
                Some(block) if self.disk.processed.contains(&block) => *next += 1,
                Some(block) => match self.obtain(block, &mut exchange, out) {
                    Availability::Here => self.announced(block, &mut exchange, out),
                    Availability::Asked => {}
                },
                None => return self.end(exchange, out),
            },
            Stage::Repair { queue, .. } => match queue.front().copied() {
                Some((block, root)) => match self.obtain(block, &mut exchange, out) {
                    Availability::Here => self.visited(block, root, &mut exchange, out),
                    Availability::Asked => {}
                },
                None => {
                    if self.disk.dirty {
                        self.write(Write::Dirty(false), out);
                    }
                    exchange.marked = false;
                    return self.end(exchange, out);
                }
            },
        }
        Some(exchange)
    }

    /// Ends an announcement or repair, and outputs its result.
    fn end(&mut self, exchange: Exchange<I>, out: &mut Effects<'_, I>) -> Option<Exchange<I>> {
        if exchange.marked && !exchange.hole {
            self.write(Write::Dirty(false), out);
        }
        out.after(Output::Exchanged(Exchanged {
            dirty: self.disk.dirty,
            merged: exchange.merged.keys().copied().collect(),
            missing: exchange.missing.keys().copied().collect(),
        }));
        None
    }

    /// Looks for a block locally, and otherwise requests it from the peers.
    fn obtain(
        &self,
        address: I::Address,
        exchange: &mut Exchange<I>,
        out: &mut Effects<'_, I>,
    ) -> Availability {
        // The content of a merged block may have been released.
        if self.disk.blocks.contains(&address) || self.disk.processed.contains(&address) {
            return Availability::Here;
        }
        exchange.fetching = Some(address);
        out.after(Output::Fetch {
            address,
            patience: self.patience_of(exchange),
        });
        Availability::Asked
    }

    /// Returns whether the outstanding fetch can time out. It always can, except with `FirstFetch::Endless`.
    pub fn patience(&self) -> Patience {
        let exchange = self.exchange.as_ref();
        exchange.map_or(Patience::Limited, |exchange| self.patience_of(exchange))
    }

    fn patience_of(&self, exchange: &Exchange<I>) -> Patience {
        let is_first = matches!(exchange.stage, Stage::Seed { .. });
        if is_first && self.strategies.first_fetch == FirstFetch::Endless {
            Patience::Endless
        } else {
            Patience::Limited
        }
    }

    /// Handles the result of a fetch. A result that was not requested is ignored.
    fn fetched(&mut self, address: I::Address, outcome: Fetched<I>, out: &mut Effects<'_, I>) {
        let Some(mut exchange) = self.exchange.take() else {
            return;
        };
        if exchange.fetching == Some(address) {
            exchange.fetching = None;
            match outcome {
                Fetched::Block(block) => {
                    self.mark(&mut exchange, out);
                    self.write(Write::Block(address, block), out);
                }
                Fetched::Unreadable if self.strategies.unreadable == Unreadable::Reserved => {
                    // Upstream leaves an unreadable parent marked as requested, and does not miss it (C-15).
                    if let Some(walk) = &mut exchange.walk {
                        walk.pass_parent();
                        self.stuck.insert(address, ());
                    } else {
                        exchange.go_on_without(address);
                    }
                }
                Fetched::Unavailable | Fetched::Unreadable => exchange.go_on_without(address),
            }
        }
        self.exchange = Some(exchange);
    }

    /// Sets the dirty flag before the first write of an announcement or repair, so that a crash leads to a repair.
    fn mark(&mut self, exchange: &mut Exchange<I>, out: &mut Effects<'_, I>) {
        if self.strategies.interruption == Interruption::MarkedDirty && !self.disk.dirty {
            self.write(Write::Dirty(true), out);
            exchange.marked = true;
        }
    }

    /// Makes an announced block, which is stored locally, a head of a replica that had none (CTR-18 step 1).
    fn seeded(&mut self, block: I::Address, exchange: &mut Exchange<I>, out: &mut Effects<'_, I>) {
        self.mark(exchange, out);
        self.make_head(block, None, out);
        if let Stage::Seed { next, .. } = &mut exchange.stage {
            *next += 1;
        }
    }

    /// Starts a DAG traversal from an announced block that is stored locally but not yet merged (CTR-18 step 2).
    fn announced(
        &mut self,
        block: I::Address,
        exchange: &mut Exchange<I>,
        out: &mut Effects<'_, I>,
    ) {
        self.mark(exchange, out);
        self.begin_walk(block, block, exchange, out);
        if let Stage::Walk { next, .. } = &mut exchange.stage {
            *next += 1;
        }
    }

    /// Visits a locally stored block during a repair: queues its parents, and starts merging it if necessary (CTR-20).
    fn visited(
        &mut self,
        block: I::Address,
        root: I::Address,
        exchange: &mut Exchange<I>,
        out: &mut Effects<'_, I>,
    ) {
        if let Stage::Repair { queue, visited } = &mut exchange.stage {
            queue.pop_front();
            let parents = self.disk.blocks.get(&block).map(|b| b.parents.as_slice());
            for parent in parents.unwrap_or_default() {
                if visited.insert(*parent, ()).is_none() {
                    queue.push_back((*parent, root));
                }
            }
        }
        if !self.disk.processed.contains(&block) {
            self.mark(exchange, out);
            self.begin_walk(block, root, exchange, out);
        }
    }

    fn begin_walk(
        &mut self,
        start: I::Address,
        root: I::Address,
        exchange: &mut Exchange<I>,
        out: &mut Effects<'_, I>,
    ) {
        // A merged root that is not a head is covered by a later write.
        let Disk {
            heads, processed, ..
        } = &self.disk;
        let is_covered = processed.contains(&root) && !heads.contains(&root);
        if self.strategies.walk_root != WalkRoot::OnContact && !is_covered {
            self.make_head(root, None, out);
        }
        exchange.walk = Some(Walk {
            root,
            list: VecDeque::from([start]),
            reserved: SortedSet::new(),
            current: None,
            awaited: false,
        });
    }

    /// Updates the heads when the traversal from `root` reaches a known block. If that block is a head, `root` replaces
    /// it.
    fn reach(&mut self, root: I::Address, head: Option<I::Address>, out: &mut Effects<'_, I>) {
        match self.strategies.walk_root {
            WalkRoot::OnContact => self.make_head(root, head, out),
            // The root has been a head since the walk began, unless a write replaced it.
            WalkRoot::First if self.disk.heads.contains(&root) => self.make_head(root, head, out),
            WalkRoot::First => {}
        }
    }

    /// Makes `root` a head, and removes the head `instead` if one is given. Writes nothing if the heads would not
    /// change.
    fn make_head(
        &mut self,
        root: I::Address,
        instead: Option<I::Address>,
        out: &mut Effects<'_, I>,
    ) {
        if instead.is_none() && self.disk.heads.contains(&root) {
            return;
        }
        let height = self.disk.blocks.get(&root).map(|block| block.height);
        let height = height.expect("a root is stored before it is walked from");
        self.write(
            Write::Heads {
                remove: instead.into_iter().collect(),
                add: (root, height),
            },
            out,
        );
    }

    /// Takes one step of a DAG traversal (CTR-19): merges the next block, or visits the next parent.
    fn walk(&mut self, mut walk: Walk<I>, exchange: &mut Exchange<I>, out: &mut Effects<'_, I>) {
        let Some((address, next)) = walk.current else {
            let Some(address) = walk.list.pop_front() else {
                if exchange.hole && !self.disk.dirty {
                    self.write(Write::Dirty(true), out);
                }
                return;
            };
            let block = self.local(address);
            if let Some(write) = self.merge(&block) {
                self.write(write, out);
            }
            if !self.disk.processed.contains(&address) {
                self.write(Write::Processed(address), out);
                exchange.merged.insert(address, ());
            }
            if block.parents.is_empty() {
                self.reach(walk.root, None, out);
            }
            walk.current = Some((address, 0));
            exchange.walk = Some(walk);
            return;
        };
        match self.local(address).parents.get(next).copied() {
            None => walk.current = None,
            Some(parent) => {
                if self.look(parent, &mut walk, exchange, out) {
                    walk.current = Some((address, next + 1));
                }
            }
        }
        exchange.walk = Some(walk);
    }

    /// Visits one parent block in a DAG traversal (CTR-19 step 3). Returns `false` while the block is being fetched.
    fn look(
        &mut self,
        parent: I::Address,
        walk: &mut Walk<I>,
        exchange: &mut Exchange<I>,
        out: &mut Effects<'_, I>,
    ) -> bool {
        if !walk.awaited {
            let processed = self.disk.processed.contains(&parent);
            if self.disk.heads.contains(&parent) {
                self.reach(walk.root, Some(parent), out);
                if processed {
                    return true;
                }
            }
            if processed || walk.reserved.contains(&parent) || self.stuck.contains(&parent) {
                self.reach(walk.root, None, out);
                return true;
            }
            walk.reserved.insert(parent, ());
            walk.awaited = true;
        }
        match self.obtain(parent, exchange, out) {
            Availability::Asked => false,
            Availability::Here => {
                walk.awaited = false;
                walk.list.push_back(parent);
                true
            }
        }
    }

    fn local(&self, address: I::Address) -> Arc<Block<I>> {
        let block = self.disk.blocks.get(&address);
        Arc::clone(block.expect("the work list holds stored blocks only"))
    }
}

impl<I: Ids> Exchange<I> {
    /// Records a requested block as missing, and continues without it.
    fn go_on_without(&mut self, address: I::Address) {
        self.missing.insert(address, ());
        if let Some(walk) = &mut self.walk {
            walk.pass_parent();
            self.hole = true;
            return;
        }
        match &mut self.stage {
            Stage::Seed { next, .. } | Stage::Walk { next, .. } => *next += 1,
            // End the repair with the dirty flag still set. Emptying the queue would clear it.
            Stage::Repair { .. } => {
                self.hole = true;
                self.stage = Stage::Walk {
                    blocks: Vec::new(),
                    next: 0,
                };
            }
        }
    }
}

impl<I: Ids> Walk<I> {
    /// Skips the parent whose block was being fetched.
    fn pass_parent(&mut self) {
        self.awaited = false;
        if let Some((_, next)) = &mut self.current {
            *next += 1;
        }
    }
}
