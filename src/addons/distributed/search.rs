//! The main loop of the distributed search, which runs layers in rounds. It is not generic over the model.
//!
//! In a round, each process expands a consecutive range of states, in process order. Owners insert fingerprints in
//! process order, which is (parent, action) order. Then each process broadcasts which successors were new.

use std::io;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Instant;

use concord_search::bfs::{Explored, SearchContext};
use concord_search::disk::{
    Disk, Entry, Expansion, Identity, Reloading, SAVE_EVERY, SavedProgress, Store, Sums, Tree,
};
use concord_search::edges::Edges;
use concord_search::error::SearchError;
use concord_search::fairness::Instance;
use concord_search::invalid::panic_message;
use concord_search::limits::{Clock, Notice, Stop};
use concord_search::notes::Notes;
use concord_search::progress::ProgressReporter;
use concord_search::signature::{Signature, Signer};
use indexmap::IndexSet;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::budget::{self, Budget, Share};
use super::owned::OwnedFingerprints;
use super::{EarlyExit, ModelPanicked, Process};

/// The number of states that a process expands at once.
const TURN: usize = 2048;

/// The number of successors that a process caches, to avoid querying their fingerprints' owners again.
const REMEMBERED: usize = 1 << 20;

/// Explores the state space, as [`explore`](concord_search::bfs::explore) does in one process. Transitions and predicate
/// values are stored at each state's [home](Process::home).
pub(super) fn explore(
    model: &mut dyn Reloading,
    signer: &mut dyn Signer,
    setting: &SearchContext<'_>,
    process: &Process,
    identity: Identity,
) -> Result<Explored, SearchError> {
    let identity = identity.of_process(process.index, process.count);
    agree_on_search(process, setting, &identity)?;
    let budget = Budget::of(process, setting);
    let mut explored = Explored::new(setting.compiled);
    let (store, standing) = match &process.disk {
        Some(disk) => {
            let (store, standing) = Store::open(disk, &identity, &mut explored, |saves| {
                agree_on_save(process, saves)
            })?;
            (Some(store), standing)
        }
        None => (None, None),
    };
    let mut search = Search {
        model,
        signer,
        setting,
        process,
        owned: OwnedFingerprints::after(store.as_ref(), explored.edges.is_some()),
        store,
        budget,
        round_length: 0,
        expansion: Expansion::after(&explored),
        ids: Vec::new(),
        instances: IndexSet::from([None]),
        index: Vec::new(),
        sums: Sums::default(),
        saved: Instant::now(),
        reports: ProgressReporter::after(&explored),
        explored,
    };
    search.explored.stop = EarlyExit::apart(search.run(standing))?.err();
    search.explored.complete &= search.explored.stop.is_none();
    search.explored.instances = search.instances.into_iter().collect();
    Ok(search.explored)
}

pub(super) fn agree_on_search(
    process: &Process,
    setting: &SearchContext<'_>,
    identity: &Identity,
) -> Result<(), SearchError> {
    let fields = identity
        .fields()?
        .into_iter()
        .filter(|(what, _)| *what != "process");
    let mut fields: Vec<_> = fields
        .map(|(what, value)| (what, value.to_string()))
        .collect();
    fields.push((
        "checkpoint",
        if process.disk.as_ref().is_some_and(Disk::is_checkpoint) {
            "on"
        } else {
            "off"
        }
        .to_owned(),
    ));
    fields.push((
        "limits of states and depth",
        format!("{:?}", (setting.limits.max_states, setting.max_depth)),
    ));
    fields.push(("fail-fast setting", setting.fails_fast.to_string()));
    let values: Vec<String> = fields.iter().map(|(_, value)| value.clone()).collect();
    for (process, theirs) in process.gather(&values)?.into_iter().enumerate() {
        if let Some(((what, expected), found)) = fields
            .iter()
            .zip(theirs)
            .find(|((_, ours), theirs)| ours != theirs)
        {
            return Err(SearchError::Unlike {
                process,
                what: (*what).to_owned(),
                found,
                expected: expected.clone(),
            });
        }
    }
    Ok(())
}

/// Returns the sequence number of the latest checkpoint that every process has. All save in the same rounds, so none is
/// ahead by more than one.
fn agree_on_save(process: &Process, saves: u64) -> Result<u64, SearchError> {
    let all = process.gather(&saves)?;
    let latest = all.iter().fold(saves, |latest, saves| latest.max(*saves));
    match all.iter().position(|saves| saves + 1 < latest) {
        Some(process) => Err(SearchError::Absent {
            process,
            why: "its part of the checkpoint is missing, or older than those of the others; nothing was changed".to_owned(),
        }),
        None => Ok(all.into_iter().fold(saves, u64::min)),
    }
}

/// The results that a process broadcasts at the end of a round.
#[derive(Default, Serialize, Deserialize)]
struct Findings {
    children: Vec<Child>,
    /// The predicate values of each new state, for liveness checking. `instances` has the action instances that have no
    /// shared fairness label yet.
    bits: Vec<u64>,
    instances: Vec<Option<Instance>>,
    /// For each property, the index in `children` of the new state that decides it.
    found: Vec<Option<usize>>,
    actions: Vec<u64>,
    cut: u64,
    /// The sums of the fingerprints of the expanded states and of the new states.
    sums: Sums,
    notes: Notes,
    stop: Option<Stop>,
    wants_save: bool,
    share: Share,
    /// The error if the process's files are unusable, which invalidates the round.
    disk_failure: Option<String>,
}

/// A newly found state: its parent, the transition that reached it, and the process that owns its fingerprint.
#[derive(Serialize, Deserialize)]
struct Child {
    family: u32,
    step: u32,
    owner: u8,
}

/// The reason why a process could not expand its share of a round's states.
#[derive(Serialize, Deserialize)]
enum ExpandError {
    Unstable,
    Panicked(String),
}

/// Calls the model, and turns a panic or `None` into an error. `None` means that a replayed step no longer exists.
fn attempt<T>(call: impl FnOnce() -> Option<T>) -> Result<T, ExpandError> {
    let result = catch_unwind(AssertUnwindSafe(call));
    let result = result.map_err(|panic| ExpandError::Panicked(panic_message(&*panic)))?;
    result.ok_or(ExpandError::Unstable)
}

/// Returns the result of every process. If one failed, all return the same error.
fn gather_all<T: Serialize + DeserializeOwned>(
    process: &Process,
    own: &Result<T, ExpandError>,
) -> Result<Vec<T>, SearchError> {
    match process.gather(own)?.into_iter().collect() {
        Ok(all) => Ok(all),
        Err(ExpandError::Unstable) => Err(SearchError::Unstable),
        Err(ExpandError::Panicked(message)) => resume_unwind(Box::new(ModelPanicked(message))),
    }
}

struct Search<'a> {
    model: &'a mut dyn Reloading,
    signer: &'a mut dyn Signer,
    setting: &'a SearchContext<'a>,
    process: &'a Process,
    store: Option<Store<'a>>,
    budget: Option<Budget>,
    /// The number of states that all processes together expand in the next round.
    round_length: u32,
    explored: Explored,
    expansion: Expansion,
    /// The state id for each index of the table of recent successors. Used only for liveness checking.
    ids: Vec<u32>,
    owned: OwnedFingerprints,
    /// The action instances, indexed by the labels that all processes share.
    instances: IndexSet<Option<Instance>>,
    /// The rank index for parent lookups in the spanning tree.
    index: Vec<u32>,
    sums: Sums,
    saved: Instant,
    reports: ProgressReporter,
}

impl Search<'_> {
    fn run(&mut self, standing: Option<SavedProgress>) -> Result<(), EarlyExit> {
        if let Some(standing) = standing {
            // An unverified checkpoint decides nothing.
            self.resume(standing)
                .inspect_err(|_| self.explored.found.fill(None))?;
        }
        let expanded = EarlyExit::apart(self.expand_layers())?;
        self.save()?;
        let is_at_depth = expanded.is_ok() && self.explored.ends_at(self.setting.max_depth);
        if self.explored.complete || is_at_depth {
            self.agree_on_signature(Some(self.setting.clock))?;
        }
        // Each process has taken only some of the steps, but all must report the same omissions.
        for facts in self.process.gather(&self.setting.notes.export_facts())? {
            self.setting.notes.import_facts(facts);
        }
        expanded.map_err(EarlyExit::Limit)
    }

    fn expand_layers(&mut self) -> Result<(), EarlyExit> {
        if self.explored.ancestry.families() == 0 {
            self.round(1, true, |search| {
                if search.process.index == 0 {
                    search
                        .expansion
                        .begin(search.model.frontier(), search.setting.compiled);
                }
                Some(0)
            })?;
        }
        let memory = budget::memory(self.setting.limits);
        while let Some((layer, is_whole)) = self
            .setting
            .next_layer(&mut self.explored, self.model.frontier())
        {
            let is_kept = is_whole && self.model.is_worth_keeping(layer.len(), memory);
            self.model.enter(layer.start, is_kept);
            self.explored.ancestry.index(&mut self.index);
            let mut first = layer.start;
            while first < layer.end {
                let end = first.saturating_add(self.round_length).min(layer.end);
                self.round(end + 1, end == layer.end, |search| {
                    search.expand(first..end, is_kept)
                })?;
                let queue = self.explored.states() - end as usize;
                self.reports.tell(&self.explored, queue, self.setting);
                first = end;
            }
        }
        Ok(())
    }

    /// Returns the model's signature over the explored states. Fails if another process computes a different one.
    fn agree_on_signature(&mut self, clock: Option<&Clock<'_>>) -> Result<Signature, EarlyExit> {
        let own = attempt(|| Some(self.signer.sign(&self.explored, clock)));
        let all: Result<Vec<_>, _> = gather_all(self.process, &own)?.into_iter().collect();
        let all = all.map_err(EarlyExit::Limit)?;
        let own = all[self.process.index];
        match all.iter().position(|theirs| *theirs != own) {
            None => Ok(own),
            Some(process) => Err(EarlyExit::Failed(SearchError::Unlike {
                process,
                what: Signature::NAME.to_owned(),
                found: all[process].to_string(),
                expected: own.to_string(),
            })),
        }
    }

    fn resume(&mut self, mut standing: SavedProgress) -> Result<(), EarlyExit> {
        self.instances
            .extend(standing.instances.take().unwrap_or_default());
        self.sums = standing.sums;
        let saved = standing.signature;
        standing.restore(&mut self.explored, self.setting);
        let own = self.agree_on_signature(Some(self.setting.clock))?;
        self.store
            .iter()
            .try_for_each(|store| store.verify(saved, own))?;
        self.round_length = Share::round_length(self.process.gather(&self.share())?.into_iter());
        let notice = Notice::Resumed {
            states: self.explored.states(),
            depth: self.explored.depth(),
        };
        self.setting.tell(notice, &mut self.explored);
        Ok(())
    }

    /// Expands this process's share of `states`, and returns the sum of their fingerprints.
    fn expand(&mut self, states: Range<u32>, is_kept: bool) -> Option<u64> {
        let border = |process| states.start + (states.len() * process / self.process.count) as u32;
        let own = border(self.process.index)..border(self.process.index + 1);
        self.make_room();
        self.expansion.families = own.start + 1;
        self.expansion.found.clone_from(&self.explored.found);
        self.expansion.actions.fill(0);
        self.expansion.cut = 0;
        let tree = Tree {
            ancestry: &self.explored.ancestry,
            index: &self.index,
            positions: &[],
        };
        if is_kept {
            self.model.load(states.start..own.start, &tree)?;
        }
        let mut sum = 0_u64;
        for first in own.clone().step_by(TURN) {
            let states = (own.end - first).min(TURN as u32);
            sum = sum.wrapping_add(self.expansion.expand(
                self.model,
                &tree,
                states,
                self.setting.compiled,
            )?);
        }
        if is_kept {
            self.model.load(own.end..states.end, &tree)?;
        }
        Some(sum)
    }

    /// Empties the in-memory fingerprint tables that are full, between two rounds.
    fn make_room(&mut self) {
        let entries = self.owned.in_memory() + self.expansion.table.len();
        let is_full = |budget: &Budget| budget.is_full(entries, &self.explored);
        let spills = self.budget.as_ref().is_some_and(is_full);
        if spills {
            self.owned =
                OwnedFingerprints::after(self.store.as_ref(), self.explored.edges.is_some());
        }
        if spills || self.expansion.table.len() >= REMEMBERED {
            self.expansion = Expansion::after(&self.explored);
            self.ids.clear();
            self.model.spilled();
        }
    }

    fn share(&self) -> Share {
        let share = |budget: &Budget| budget.share(self.owned.spilled(), &self.explored);
        self.budget.as_ref().map(share).unwrap_or_default()
    }

    /// Returns the time, memory or interrupt limit that this process has reached, if any.
    fn stop(&self) -> Option<Stop> {
        let clock = self.setting.clock;
        clock.stop().or_else(|| match self.budget {
            Some(_) => clock.memory().is_exceeded().then_some(Stop::Memory),
            None => clock.memory().stop(),
        })
    }

    /// Ends the search if any process reports a disk failure. As in a single process, that counts as reaching a limit.
    fn check_disks<'f>(
        &mut self,
        failures: impl Iterator<Item = &'f Option<String>>,
    ) -> Result<(), EarlyExit> {
        let mut failures = failures.enumerate();
        let Some((process, why)) = failures.find_map(|(at, why)| Some((at, why.as_ref()?))) else {
            return Ok(());
        };
        // No process saves again, so the last complete checkpoint stays.
        self.store = None;
        let notice = Notice::DiskFailed(format!("process {process}: {why}"));
        self.setting.tell(notice, &mut self.explored);
        Err(EarlyExit::Limit(Stop::Memory))
    }

    /// Runs one round: expands states, deduplicates their successors across processes, and merges the results.
    /// Afterwards, `families` parents have all their children.
    fn round(
        &mut self,
        families: u32,
        ends_layer: bool,
        expand: impl FnOnce(&mut Self) -> Option<u64>,
    ) -> Result<(), EarlyExit> {
        let expanded = attempt(|| expand(self));
        let (are_new, looked_up) = self.ask_owners()?;
        let findings = expanded.map(|sum| Findings {
            disk_failure: looked_up.err().map(|error| error.to_string()),
            ..self.findings(&are_new, sum)
        });
        let all = gather_all(self.process, &findings)?;
        self.check_disks(all.iter().map(|findings| &findings.disk_failure))?;
        self.round_length = Share::round_length(all.iter().map(|findings| findings.share));
        let new: usize = all.iter().map(|findings| findings.children.len()).sum();
        if self.explored.states() + new > self.setting.limits.state_limit() {
            return Err(EarlyExit::Limit(Stop::States));
        }
        let mut owned = Vec::new();
        all.iter()
            .for_each(|findings| self.take(findings, &mut owned));
        self.owned.commit(owned, self.store.as_mut());
        self.end_families(families);
        if let Some((_, rows)) = self.expansion.take_graph() {
            self.send_home(&rows)?;
        }
        self.expansion.candidates.clear();
        self.expansion.positions.clear();
        if ends_layer {
            if self.sums.current != 0 {
                return Err(SearchError::Unstable.into());
            }
            self.sums.current = std::mem::take(&mut self.sums.next);
        }
        if let Some(stop) = all.iter().find_map(|findings| findings.stop) {
            return Err(EarlyExit::Limit(stop));
        }
        if ends_layer && all.iter().any(|findings| findings.wants_save) {
            self.save()?;
        }
        Ok(())
    }

    /// Asks each successor's owner process whether it is new, and answers the other processes' queries. Returns the
    /// answers, and the result of reading this process's file.
    fn ask_owners(&mut self) -> Result<(Vec<bool>, io::Result<()>), SearchError> {
        let mut questions = self.process.lists();
        for candidate in &self.expansion.candidates {
            questions[self.process.owner(candidate.fingerprint)].push(candidate.fingerprint);
        }
        self.owned.insert(self.process.exchange(&questions)?);
        let look_up = |store| self.owned.look_up(store, self.setting.pool);
        let looked_up = self.store.as_mut().map_or(Ok(()), look_up);
        let answers = self.process.exchange(&self.owned.are_new())?;
        Ok((self.by_candidate(answers), looked_up))
    }

    /// Merges the per-process answers to fingerprint queries into one list, in the order of the queried successors.
    fn by_candidate<T>(&self, answers: Vec<Vec<T>>) -> Vec<T> {
        let mut answers: Vec<_> = answers.into_iter().map(Vec::into_iter).collect();
        let owners = self
            .expansion
            .candidates
            .iter()
            .map(|candidate| self.process.owner(candidate.fingerprint));
        owners
            .map(|owner| answers[owner].next().expect("each question is answered"))
            .collect()
    }

    fn findings(&mut self, are_new: &[bool], expanded: u64) -> Findings {
        let Expansion {
            table,
            candidates,
            actions,
            found,
            graph,
            ..
        } = &self.expansion;
        let found = found.iter().zip(&self.explored.found).map(|(now, before)| {
            let at = now.filter(|_| before.is_none())? as usize - (table.len() - candidates.len());
            // If the state is not new, a process with a lower index has found it.
            are_new[at].then(|| are_new[..at].iter().filter(|is_new| **is_new).count())
        });
        let mut findings = Findings {
            instances: self.model.frontier().instances(),
            found: found.collect(),
            actions: actions.clone(),
            cut: self.expansion.cut,
            notes: self.setting.notes.lock().clone(),
            stop: self.stop(),
            share: self.share(),
            wants_save: self.saved.elapsed() >= SAVE_EVERY,
            ..Findings::default()
        };
        findings
            .instances
            .retain(|instance| !self.instances.contains(instance));
        findings.sums.current = expanded;
        for (at, new) in candidates.iter().enumerate().filter(|(at, _)| are_new[*at]) {
            let owner = self.process.owner(new.fingerprint) as u8;
            findings.children.push(Child {
                family: new.place,
                step: new.step,
                owner,
            });
            findings
                .bits
                .extend(graph.as_ref().map(|(bits, _)| bits[at]));
            findings.sums.next = findings.sums.next.wrapping_add(new.fingerprint.low);
        }
        findings
    }

    /// Merges one process's results of a round. Appends to `owned` the ids of the new states whose fingerprints this
    /// process owns.
    fn take(&mut self, findings: &Findings, owned: &mut Vec<u32>) {
        let first = self.explored.states();
        for (at, child) in findings.children.iter().enumerate() {
            let (id, bits) = ((first + at) as u32, findings.bits.get(at));
            self.end_families(child.family);
            self.add(Entry::Child(child.step));
            if let Some(bits) = bits.filter(|_| self.process.home(id) == self.process.index) {
                self.add(Entry::Bits(*bits));
            }
            if usize::from(child.owner) == self.process.index {
                owned.push(id);
            }
        }
        for (before, child) in self.explored.found.iter_mut().zip(&findings.found) {
            *before = before.or(child.map(|at| (first + at) as u32));
        }
        for (all, of_these) in self.explored.actions.iter_mut().zip(&findings.actions) {
            *all += of_these;
            self.explored.transitions += of_these;
        }
        self.explored.cut += findings.cut;
        self.instances.extend(findings.instances.iter().cloned());
        self.setting.notes.lock().merge(&findings.notes);
        self.sums.current = self.sums.current.wrapping_sub(findings.sums.current);
        self.sums.next = self.sums.next.wrapping_add(findings.sums.next);
    }

    /// Fetches the successors' state ids from their owners, and sends each expanded state's transitions to the process
    /// that stores them for liveness checking.
    fn send_home(&mut self, rows: &Edges) -> Result<(), SearchError> {
        let ids = self.by_candidate(self.process.exchange(&self.owned.ids())?);
        self.ids.extend(ids);
        let instances = self.model.frontier().instances().into_iter();
        let labels: Vec<u32> = instances
            .map(|instance| self.instances.insert_full(instance).0 as u32)
            .collect();
        let mut homes: Vec<Vec<(Vec<u32>, Vec<u32>)>> = self.process.lists();
        for row in 0..rows.rows() {
            let state = self.expansion.expanded() - rows.rows() + row;
            let steps = rows
                .row(row)
                .map(|edge| (self.ids[edge.target as usize], labels[edge.label as usize]));
            homes[self.process.home(state)].push(steps.unzip());
        }
        for (targets, labels) in self.process.exchange(&homes)?.iter().flatten() {
            self.add(Entry::Row { targets, labels });
        }
        Ok(())
    }

    fn end_families(&mut self, families: u32) {
        for _ in self.explored.ancestry.families()..families {
            self.add(Entry::EndOfFamily);
        }
    }

    fn add(&mut self, entry: Entry<'_>) {
        match &mut self.store {
            Some(store) => store.add(entry, &mut self.explored),
            None => entry.apply(&mut self.explored),
        }
    }

    fn save(&mut self) -> Result<(), EarlyExit> {
        let is_checkpoint = self.store.as_ref().is_some_and(Store::is_checkpoint);
        if !is_checkpoint || self.explored.ancestry.families() == 0 {
            return Ok(());
        }
        let signature = self.agree_on_signature(None)?;
        let instances = self.instances.iter().cloned().collect();
        let standing = SavedProgress::of(
            &self.explored,
            instances,
            self.sums,
            signature,
            self.setting,
        );
        let save =
            |store: &mut Store<'_>| store.written().and_then(|()| store.save(standing)).err();
        let failure = self.store.as_mut().and_then(save);
        self.saved = Instant::now();
        // No process saves again before all have saved.
        let failures = self
            .process
            .gather(&failure.map(|error| error.to_string()))?;
        self.check_disks(failures.iter())
    }
}
