//! How a node handles each input.

use std::sync::Arc;

use concord_base::machine::Machine;
use concord_merkle as merkle;

use super::message::{CallId, Input, Output};
use super::state::{Holder, Promise, Put, Question, State};
use super::strategy::{Calls, OwnRetweet, PutFailure, Repeats, ReplyParent};
use crate::disk::Change;
use crate::message::{Failure, Op, Returns, Stat};
use crate::space::Space;

impl<S: Space> Machine for State<S> {
    type Input = Input<S>;
    type Output = Output<S>;

    fn step(&mut self, input: Input<S>, outputs: &mut Vec<Output<S>>) {
        match input {
            Input::Call {
                call,
                op,
                read_fails,
            } => self.calls.push_back((call, op, read_fails)),
            Input::Flush { call } => {
                if let Some(put) = self.committed.remove(&call) {
                    self.enqueue(call, put, outputs);
                }
            }
            Input::Put {
                call,
                tweet,
                stat,
                value,
            } => {
                if self.store.is_none() {
                    outputs.push(returned(call, Err(Failure::NoCrdt)));
                } else {
                    let put = Put {
                        key: self.own_key(stat, &tweet),
                        value,
                        result: Promise::Known(Returns::Nothing),
                    };
                    self.enqueue(call, put, outputs);
                }
            }
            Input::Query {
                call,
                query,
                read_fails: fails,
            } => self.ask(call, Question { query, fails }, outputs),
            Input::Published { call, ok } => self.published(call, ok, outputs),
            Input::Store(input) => self.store_step(input, outputs),
        }
        while self.may_begin()
            && let Some((call, op, read_fails)) = self.calls.pop_front()
        {
            self.begin(call, op, read_fails, outputs);
        }
    }
}

fn returned<S: Space>(call: CallId, result: Result<Returns<S::Id>, Failure>) -> Output<S> {
    Output::Returned { call, result }
}

/// The effects of a call: its local transaction, its write to the replicated store and its result.
struct Plan<S: Space> {
    changes: Vec<Change<S::Id>>,
    /// The key and value to publish, if any.
    put: Option<(S::Key, u64)>,
    result: Promise<S::Id>,
}

impl<S: Space> State<S> {
    /// Returns whether the oldest waiting call may begin.
    fn may_begin(&self) -> bool {
        match self.strategies.calls {
            Calls::Overlap => true,
            Calls::OneAtATime => self.committed.is_empty() && self.holder.is_none(),
        }
    }

    /// Begins a call by committing its local change. Its write to the replicated store, if any, stays pending (STA-8).
    fn begin(
        &mut self,
        call: CallId,
        op: Op<S::Id>,
        read_fails: bool,
        outputs: &mut Vec<Output<S>>,
    ) {
        let plan = match self.plan(op, read_fails) {
            Ok(plan) => plan,
            Err(failure) => return outputs.push(returned(call, Err(failure))),
        };
        if !plan.changes.is_empty() {
            self.disk.local.apply(&plan.changes);
            outputs.push(Output::Commit(plan.changes));
            outputs.push(Output::Store(merkle::Output::Sync));
        }
        let Some((key, value)) = plan.put else {
            return self.fulfil(call, plan.result, outputs);
        };
        let result = match &plan.result {
            Promise::Known(result) => Ok(result.clone()),
            Promise::Asked(question) => self.answer(question),
        };
        let put = Put {
            key,
            value,
            result: plan.result,
        };
        self.committed.insert(call, put);
        outputs.push(Output::Committed { call, result });
    }

    /// Validates a call, and returns its effects (spec section 3).
    fn plan(&self, op: Op<S::Id>, read_fails: bool) -> Result<Plan<S>, Failure> {
        let local = &self.disk.local;
        match op {
            Op::Like { tweet, user } => {
                check_like::<S>(&tweet, &user)?;
                let like = (tweet, user);
                if local.likes.contains(&like) {
                    let put = self.missing_put(&like.0);
                    return Ok(idle(put, Promise::likes_of(like.0, read_fails)));
                }
                let (tweet, user) = like;
                let count = self.up(Stat::Likes, &tweet);
                Ok(Plan {
                    changes: vec![
                        Change::Like(tweet.clone(), user),
                        Change::Counter(Stat::Likes, tweet.clone(), count),
                    ],
                    put: self.publish(Stat::Likes, &tweet, count),
                    result: self.like_result(tweet, count, read_fails),
                })
            }
            Op::Unlike { tweet, user } => {
                check_like::<S>(&tweet, &user)?;
                let like = (tweet, user);
                if !local.likes.contains(&like) {
                    let put = self.missing_put(&like.0);
                    return Ok(idle(put, Promise::likes_of(like.0, read_fails)));
                }
                let (tweet, user) = like;
                let count = self.down(Stat::Likes, &tweet);
                Ok(Plan {
                    changes: vec![
                        Change::Unlike(tweet.clone(), user),
                        Change::Counter(Stat::Likes, tweet.clone(), count),
                    ],
                    put: self.publish(Stat::Likes, &tweet, count),
                    result: self.like_result(tweet, count, read_fails),
                })
            }
            Op::Retweet { tweet, author, by } => {
                let by = by.ok_or(Failure::RetweetByUnknown)?;
                let prefixed = self.strategies.own_retweet == OwnRetweet::Prefixed;
                let stored = if prefixed && author == by {
                    S::own_retweet(&tweet)
                } else {
                    tweet.clone()
                };
                let result = Promise::Known(Returns::Stored(stored.clone()));
                let entry = (by, stored);
                if self.strategies.repeats == Repeats::Ignored && local.retweets.contains(&entry) {
                    return Ok(idle(None, result));
                }
                let (by, stored) = entry;
                let count = self.up(Stat::Retweets, &tweet);
                Ok(Plan {
                    put: self.publish(Stat::Retweets, &tweet, count),
                    changes: vec![
                        Change::Retweet(by, stored),
                        Change::Counter(Stat::Retweets, tweet, count),
                    ],
                    result,
                })
            }
            Op::Unretweet { tweet, by } => {
                if S::is_empty(&tweet) || S::is_empty(&by) {
                    return Err(Failure::EmptyTweetOrUserId);
                }
                let entry = (by, tweet);
                if !local.retweets.contains(&entry) {
                    return Err(Failure::NotFound);
                }
                let (by, tweet) = entry;
                let mut changes = vec![Change::Unretweet(by, tweet.clone())];
                let mut put = None;
                if local.counter(Stat::Retweets, &tweet).is_some() {
                    let count = self.down(Stat::Retweets, &tweet);
                    put = self.publish(Stat::Retweets, &tweet, count);
                    changes.push(Change::Counter(Stat::Retweets, tweet, count));
                }
                let result = Promise::Known(Returns::Nothing);
                Ok(Plan {
                    changes,
                    put,
                    result,
                })
            }
            Op::Reply { root, parent, id } => {
                if S::is_empty(&root) {
                    return Err(Failure::EmptyRoot);
                }
                // Upstream crashes on a parent that is present but empty (T-11).
                let parent = parent.filter(|parent| !S::is_empty(parent));
                let parent = parent.ok_or(Failure::EmptyParent)?;
                if id == root {
                    return Err(Failure::TweetNotReply);
                }
                let reply = (root, id);
                if self.strategies.repeats == Repeats::Ignored && local.replies.contains(&reply) {
                    return Ok(idle(None, Promise::Known(Returns::Nothing)));
                }
                let (root, id) = reply;
                let remembered = match self.strategies.reply_parent {
                    ReplyParent::Given => None,
                    ReplyParent::Stored => Some(parent.clone()),
                };
                let change = Change::Reply(root, id, remembered);
                let count = self.up(Stat::Replies, &parent);
                Ok(self.count_reply(change, parent, count))
            }
            Op::DeleteReply { root, parent, id } => {
                if [&root, &parent, &id].into_iter().any(S::is_empty) {
                    return Err(Failure::EmptyReplyIds);
                }
                let reply = (root, id);
                let stored = local.replies.get(&reply).ok_or(Failure::NotFound)?;
                let parent = match self.strategies.reply_parent {
                    ReplyParent::Given => parent,
                    ReplyParent::Stored => stored.clone().unwrap_or(parent),
                };
                let (root, id) = reply;
                let change = Change::DeleteReply(root, id);
                let count = self.down(Stat::Replies, &parent);
                Ok(self.count_reply(change, parent, count))
            }
            Op::View { tweet } => {
                if S::is_empty(&tweet) {
                    return Err(Failure::EmptyTweetId);
                }
                let count = self.up(Stat::Views, &tweet);
                Ok(Plan {
                    put: self.publish(Stat::Views, &tweet, count),
                    changes: vec![Change::Counter(Stat::Views, tweet, count)],
                    result: Promise::Known(Returns::Nothing),
                })
            }
            Op::DeleteTweet { tweet, user } => self.plan(Op::Unlike { tweet, user }, read_fails),
        }
    }

    fn count_reply(&self, change: Change<S::Id>, parent: S::Id, count: u64) -> Plan<S> {
        Plan {
            put: self.publish(Stat::Replies, &parent, count),
            changes: vec![change, Change::Counter(Stat::Replies, parent, count)],
            result: Promise::Known(Returns::Nothing),
        }
    }

    /// Returns a local counter plus one (STA-8).
    fn up(&self, stat: Stat, id: &S::Id) -> u64 {
        let count = self.disk.local.counter(stat, id).unwrap_or(0);
        count.wrapping_add(1)
    }

    /// Returns a local counter minus one (STA-8).
    fn down(&self, stat: Stat, id: &S::Id) -> u64 {
        let count = self.disk.local.counter(stat, id).unwrap_or(0);
        count.saturating_sub(1)
    }

    /// Returns the key and value that publish a local counter in the replicated store, or `None` without a store.
    fn publish(&self, stat: Stat, id: &S::Id, count: u64) -> Option<(S::Key, u64)> {
        self.store.as_ref()?;
        Some((self.own_key(stat, id), count))
    }

    /// Returns the store write to retry for an earlier like or unlike, if its failure is detectable and may be retried.
    fn missing_put(&self, tweet: &S::Id) -> Option<(S::Key, u64)> {
        if self.strategies.put_failure != PutFailure::Repeatable || self.store.is_none() {
            return None;
        }
        let count = self.disk.local.counter(Stat::Likes, tweet)?;
        let key = self.own_key(Stat::Likes, tweet);
        (self.entry(&key) != Some(count)).then_some((key, count))
    }

    /// Queues a write to the replicated store until it gets the write lock (STA-4).
    fn enqueue(&mut self, call: CallId, put: Put<S>, outputs: &mut Vec<Output<S>>) {
        self.puts.push_back((call, put));
        self.grant(outputs);
    }

    /// Gives the write lock, if it is free, to the store write that has waited longest.
    fn grant(&mut self, outputs: &mut Vec<Output<S>>) {
        if self.holder.is_some() {
            return;
        }
        let Some((call, put)) = self.puts.pop_front() else {
            return;
        };
        self.holder = Some(Holder {
            call,
            result: put.result,
            block: None,
        });
        let value = S::encode(put.value);
        let key = put.key;
        self.store_step(merkle::Input::Put { key, value }, outputs);
    }

    /// Steps the store with an input, and handles its outputs.
    fn store_step(&mut self, input: merkle::Input<S>, outputs: &mut Vec<Output<S>>) {
        let Some(store) = &mut self.store else {
            return;
        };
        let new = match &input {
            merkle::Input::Stored(address) => *address,
            _ => None,
        };
        let mut stored = Vec::new();
        store.step(input, &mut stored);
        // The driver wrote the block before it answered.
        if let Some(address) = new
            && let Some(block) = store.disk().blocks.get(&address)
        {
            self.disk.store.blocks.insert(address, Arc::clone(block));
        }
        for output in stored {
            match output {
                merkle::Output::Put(block) => self.put_done(block, outputs),
                merkle::Output::Write(write) => {
                    self.disk.store.apply(&write);
                    outputs.push(Output::Store(merkle::Output::Write(write)));
                }
                output => outputs.push(Output::Store(output)),
            }
        }
    }

    /// Requests the announcement of a newly stored block, or fails the write if `block` is `None` (CTR-17).
    fn put_done(&mut self, block: Option<S::Address>, outputs: &mut Vec<Output<S>>) {
        let holder = self.holder.as_mut();
        let holder = holder.expect("a put is made by the holder of the lock");
        match block {
            None => self.release(Err(Failure::WriteFailed), outputs),
            Some(block) => {
                holder.block = Some(block);
                let call = holder.call;
                outputs.push(Output::Publish { call, block });
            }
        }
    }

    /// Releases the write lock after a call's block was announced, or failed to be. Ignores any other call.
    fn published(&mut self, call: CallId, ok: bool, outputs: &mut Vec<Output<S>>) {
        if self.publication().is_some_and(|(of, _)| of == call) {
            let outcome = if ok {
                Ok(())
            } else {
                Err(Failure::PublishFailed)
            };
            self.release(outcome, outputs);
        }
    }

    /// Ends the store write that holds the write lock, and resumes the queries and writes that waited for it.
    fn release(&mut self, outcome: Result<(), Failure>, outputs: &mut Vec<Output<S>>) {
        let holder = self.holder.take();
        let Holder { call, result, .. } = holder.expect("only the holder of the lock releases it");
        match outcome {
            Ok(()) => self.fulfil(call, result, outputs),
            Err(failure) => outputs.push(returned(call, Err(failure))),
        }
        for (call, question) in std::mem::take(&mut self.queries) {
            self.ask(call, question, outputs);
        }
        self.grant(outputs);
    }

    /// Ends a call by computing its result.
    fn fulfil(&mut self, call: CallId, result: Promise<S::Id>, outputs: &mut Vec<Output<S>>) {
        match result {
            Promise::Known(result) => outputs.push(returned(call, Ok(result))),
            Promise::Asked(question) => self.ask(call, question, outputs),
        }
    }

    /// Answers a query, or queues it while a store write holds the write lock (STA-5).
    fn ask(&mut self, call: CallId, question: Question<S::Id>, outputs: &mut Vec<Output<S>>) {
        if self.holder.is_some() {
            self.queries.push_back((call, question));
        } else {
            outputs.push(returned(call, self.answer(&question)));
        }
    }
}

/// Returns the plan of a call that changes nothing locally.
fn idle<S: Space>(put: Option<(S::Key, u64)>, result: Promise<S::Id>) -> Plan<S> {
    Plan {
        changes: Vec::new(),
        put,
        result,
    }
}

/// Validates the ids of a like or an unlike (STA-10, STA-11).
fn check_like<S: Space>(tweet: &S::Id, user: &S::Id) -> Result<(), Failure> {
    if S::is_empty(tweet) {
        return Err(Failure::EmptyTweetId);
    }
    if S::is_empty(user) {
        return Err(Failure::EmptyUserId);
    }
    Ok(())
}
