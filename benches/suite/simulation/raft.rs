//! Raft's elections and log replication (Ongaro and Ousterhout, 2014).
//!
//! Invariants: a term has at most one leader, a leader has the entries committed up to its term, and committed entries
//! are equal at all nodes.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::protocol::{Bug, MAJORITY, NODES, Protocol, Step, Timer};

/// A term and a client's value.
type Entry = (u32, u32);

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Body {
    /// The term of the candidate's last entry, and the length of its log.
    RequestVote(u32, usize),
    Vote(bool),
    Append(Append),
    /// The length of the matching prefix, or `None` for a rejection.
    Appended(Option<usize>),
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Append {
    /// The number of entries before the new ones.
    start: usize,
    previous_term: u32,
    entries: Vec<Entry>,
    committed: usize,
}

#[derive(Default)]
enum Role {
    #[default]
    Follower,
    Candidate(BTreeSet<usize>),
    Leader {
        next: [usize; NODES],
        matched: [usize; NODES],
    },
}

#[derive(Default)]
pub(crate) struct Raft {
    term: u32,
    vote: Option<usize>,
    log: Vec<Entry>,
    role: Role,
    committed: usize,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct View {
    term: u32,
    is_leader: bool,
    committed: usize,
    log: Vec<Entry>,
}

impl Raft {
    fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader { .. })
    }

    /// Returns the term of the last entry in the prefix of this length.
    fn last_term(&self, length: usize) -> u32 {
        self.log[..length].last().map_or(0, |(term, _)| *term)
    }

    fn replicate(&self, step: &mut Step<Self>) {
        let Role::Leader { next, .. } = self.role else {
            return;
        };
        for peer in step.peers() {
            let start = next[peer].min(self.log.len());
            let append = Append {
                start,
                previous_term: self.last_term(start),
                entries: self.log[start..].to_vec(),
                committed: self.committed,
            };
            step.send(peer, (self.term, Body::Append(append)));
        }
    }

    fn campaign(&mut self, step: &mut Step<Self>) {
        self.term += 1;
        self.vote = Some(step.node);
        self.role = Role::Candidate([step.node].into());
        let length = self.log.len();
        step.send_to_peers(&(self.term, Body::RequestVote(self.last_term(length), length)));
    }

    /// Votes for a candidate of the current term, if that is allowed.
    fn grant(&mut self, candidate: usize, last: (u32, usize), step: &Step<Self>) -> bool {
        let length = self.log.len();
        let is_up_to_date = if step.has(Bug::LongestLogWins) {
            last.1 >= length
        } else {
            last >= (self.last_term(length), length) || step.has(Bug::NoLogCheck)
        };
        is_up_to_date && *self.vote.get_or_insert(candidate) == candidate
    }

    fn count_vote(&mut self, voter: usize, step: &mut Step<Self>) {
        let Role::Candidate(voters) = &mut self.role else {
            return;
        };
        voters.insert(voter);
        if voters.len() >= MAJORITY {
            self.role = Role::Leader {
                next: [self.log.len(); NODES],
                matched: [0; NODES],
            };
            self.replicate(step);
        }
    }

    /// Follows the leader of the current term. Returns the length of the matching prefix, unless the logs differ.
    fn append(&mut self, append: Append, step: &Step<Self>) -> Option<usize> {
        self.role = Role::Follower;
        let start = append.start;
        let fits = start <= self.log.len()
            && (self.last_term(start) == append.previous_term
                || step.has(Bug::NoPreviousTermCheck));
        if !fits {
            return None;
        }
        let pairs = self.log[start..].iter().zip(&append.entries);
        let known = pairs.take_while(|(old, new)| old.0 == new.0).count();
        if step.has(Bug::AlwaysTruncates) {
            self.log.splice(start.., append.entries.iter().copied());
        } else if known < append.entries.len() {
            self.log.truncate(start + known);
            self.log.extend(&append.entries[known..]);
        }
        let end = start + append.entries.len();
        let committed = self.committed.max(append.committed.min(end));
        self.committed = committed.min(self.log.len());
        Some(end)
    }

    fn acknowledge(&mut self, follower: usize, length: Option<usize>, step: &Step<Self>) {
        let Role::Leader { next, matched } = &mut self.role else {
            return;
        };
        if let Some(length) = length {
            matched[follower] = matched[follower].max(length);
            next[follower] = matched[follower];
        } else {
            next[follower] = next[follower].saturating_sub(1);
        }
        let mut lengths = *matched;
        lengths[step.node] = self.log.len();
        lengths.sort_unstable();
        let replicated = lengths[NODES - MAJORITY];
        if self.last_term(replicated) == self.term || step.has(Bug::CommitsOldTerm) {
            self.committed = self.committed.max(replicated);
        }
    }
}

impl Protocol for Raft {
    const NAME: &str = "Raft";

    /// The sender's term and the body.
    type Message = (u32, Body);
    type View = View;

    fn call(&mut self, value: u32, step: &mut Step<Self>) {
        if self.is_leader() {
            self.log.push((self.term, value));
        }
        step.reply(None);
    }

    fn receive(&mut self, from: usize, (term, body): (u32, Body), step: &mut Step<Self>) {
        if term > self.term {
            self.term = term;
            self.vote = None;
            self.role = Role::Follower;
        }
        let is_current = term == self.term;
        match body {
            Body::RequestVote(last_term, length) => {
                let is_granted = is_current && self.grant(from, (last_term, length), step);
                step.resets_timeout = is_granted;
                step.send(from, (self.term, Body::Vote(is_granted)));
            }
            Body::Vote(true) if is_current || step.has(Bug::OldVoteCounts) => {
                self.count_vote(from, step);
            }
            Body::Append(append) => {
                let length = is_current.then(|| self.append(append, step)).flatten();
                step.resets_timeout = is_current;
                step.send(from, (self.term, Body::Appended(length)));
            }
            Body::Appended(length) if is_current => self.acknowledge(from, length, step),
            Body::Vote(_) | Body::Appended(_) => {}
        }
    }

    fn fire(&mut self, timer: Timer, step: &mut Step<Self>) {
        match timer {
            Timer::Timeout => self.campaign(step),
            Timer::Tick => self.replicate(step),
        }
    }

    fn restart(&mut self, step: &mut Step<Self>) {
        self.role = Role::Follower;
        self.committed = 0;
        self.vote.take_if(|_| step.has(Bug::VoteNotSaved));
    }

    fn is_set(&self, timer: Timer) -> bool {
        self.is_leader() == (timer == Timer::Tick)
    }

    fn wants_call(&self) -> bool {
        self.is_leader() && self.log.len() < 4
    }

    fn view(&self) -> View {
        View {
            term: self.term,
            is_leader: self.is_leader(),
            committed: self.committed,
            log: self.log.clone(),
        }
    }

    fn agree(one: &View, other: &View) -> bool {
        let committed = &one.log[..one.committed];
        let shares_term = one.is_leader && other.is_leader && one.term == other.term;
        let must_have_all = other.is_leader && other.term >= one.term;
        let shared = &committed[..one.committed.min(other.committed)];
        let required = if must_have_all { committed } else { shared };
        !shares_term && other.log.starts_with(required)
    }
}
