//! Viewstamped Replication (Liskov and Cowling, 2012), with the state on disk and whole logs in messages.
//!
//! Invariant: of the committed logs of two nodes, one is a prefix of the other.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::protocol::{Bug, MAJORITY, NODES, Protocol, Step, Timer};

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Body {
    /// The sender's last normal view and its log.
    DoViewChange(usize, Vec<u32>),
    /// The primary's log, which starts a view or answers `GetState`.
    NewState(Vec<u32>),
    /// The length of the primary's log, its last entry, and the number of committed entries.
    Prepare(usize, Option<u32>, usize),
    /// The length of the backup's log.
    PrepareOk(usize),
    GetState,
}

#[derive(Default)]
pub(crate) struct Viewstamped {
    view: usize,
    /// The last view whose log this node has. It is below `view` during a view change.
    normal_view: usize,
    log: Vec<u32>,
    /// A copy of the entries that were executed.
    committed: Vec<u32>,
    /// The last normal view and the log of each node that has joined the view change.
    joined: BTreeMap<usize, (usize, Vec<u32>)>,
    is_primary: bool,
}

impl Viewstamped {
    fn enter(&mut self, view: usize) {
        self.view = view;
        self.joined.clear();
        self.is_primary = false;
    }

    fn change_view(&mut self, view: usize, step: &mut Step<Self>) {
        self.enter(view);
        step.resets_timeout = true;
        step.send_to_all(&(view, Body::DoViewChange(self.normal_view, self.log.clone())));
    }

    fn start_view(&mut self, step: &mut Step<Self>) {
        let logs = std::mem::take(&mut self.joined).into_values();
        let best = logs.max_by_key(|(view, log)| (*view, log.len()));
        self.log = best.expect("a majority has joined").1;
        self.normal_view = self.view;
        self.is_primary = true;
        step.send_to_peers(&(self.view, Body::NewState(self.log.clone())));
    }

    fn prepare(&self, step: &mut Step<Self>) {
        let body = Body::Prepare(
            self.log.len(),
            self.log.last().copied(),
            self.committed.len(),
        );
        step.send_to_peers(&(self.view, body));
    }

    fn commit(&mut self, length: usize) {
        let entries = self.log.iter().take(length).skip(self.committed.len());
        self.committed.extend(entries);
    }
}

impl Protocol for Viewstamped {
    const NAME: &str = "Viewstamped Replication";

    /// The sender's view and the body.
    type Message = (usize, Body);
    type View = Vec<u32>;

    fn call(&mut self, value: u32, step: &mut Step<Self>) {
        if self.is_primary {
            self.log.push(value);
            self.prepare(step);
        }
        step.reply(None);
    }

    fn receive(&mut self, from: usize, (view, body): (usize, Body), step: &mut Step<Self>) {
        match body {
            _ if view < self.view => return,
            _ if view == self.view => {}
            Body::DoViewChange(..) => self.change_view(view, step),
            Body::Prepare(..) if step.has(Bug::TruncatesBeforeTransfer) => {
                self.enter(view);
                self.normal_view = view;
                self.log.truncate(self.committed.len());
            }
            _ => self.enter(view),
        }
        let is_normal = self.normal_view == view;
        match body {
            Body::DoViewChange(normal_view, log) if !is_normal && view % NODES == step.node => {
                self.joined.insert(from, (normal_view, log));
                if self.joined.len() == MAJORITY {
                    self.start_view(step);
                }
            }
            Body::NewState(log) if !is_normal || log.len() > self.log.len() => {
                self.normal_view = view;
                self.log = log;
                step.resets_timeout = true;
                step.send(from, (view, Body::PrepareOk(self.log.len())));
            }
            Body::Prepare(length, entry, committed) => {
                step.resets_timeout = true;
                if !is_normal || length > self.log.len() + 1 {
                    return step.send(from, (view, Body::GetState));
                }
                self.log.extend(entry.filter(|_| length > self.log.len()));
                self.commit(committed);
                step.send(from, (view, Body::PrepareOk(self.log.len())));
            }
            // The primary and one backup are a majority.
            Body::PrepareOk(length) if self.is_primary => self.commit(length),
            Body::GetState if self.is_primary => {
                step.send(from, (view, Body::NewState(self.log.clone())));
            }
            _ => {}
        }
    }

    fn fire(&mut self, timer: Timer, step: &mut Step<Self>) {
        match timer {
            Timer::Timeout => self.change_view(self.view + 1, step),
            Timer::Tick => self.prepare(step),
        }
    }

    fn restart(&mut self, _: &mut Step<Self>) {
        self.enter(self.view);
    }

    fn is_set(&self, timer: Timer) -> bool {
        self.is_primary == (timer == Timer::Tick)
    }

    fn wants_call(&self) -> bool {
        self.is_primary && self.log.len() < 4
    }

    fn view(&self) -> Vec<u32> {
        self.committed.clone()
    }

    fn agree(one: &Vec<u32>, other: &Vec<u32>) -> bool {
        one.starts_with(other) || other.starts_with(one)
    }
}
