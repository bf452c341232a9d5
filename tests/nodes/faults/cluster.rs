//! Runs a schedule on processes, supervises them, and tracks which store holds which writes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::ops::Range;
use std::path::PathBuf;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};
use std::{fs, mem};

use common::damage::inflict;
use common::proxy::Link;
use common::served::{Node, until};
use concord::history::Outcome::{Info, Ok as Acknowledged};
use tempfile::TempDir;

use crate::launch::{
    Launch, Remedy, asks_to_accept_loss, count_reports, is_overwritten, is_refusal,
};
use crate::oracle::{Oracle, View, WriteId, check_error_exit};
use crate::schedule::{CLONE, Fault, HOSTS, MEMBERS, Step};
use crate::systems::{System, is_unavailable};
use crate::{Outcome, timeout};

/// The number of unanswered writes when a process is signaled or copied.
const IN_FLIGHT: usize = 2;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) const KILLS_IN_FOLDS: &str = "kills during a fold";

struct Process {
    node: Node,
    /// `None` while the process starts or is about to exit.
    address: Option<SocketAddr>,
    is_paused: bool,
    /// The number of lines in which the process has reported damage or a discarded write.
    reports: usize,
    /// The writes that the process has acknowledged or shown since its last report.
    writes: BTreeSet<WriteId>,
    is_repairing: bool,
}

#[derive(Clone, Default)]
struct Store {
    /// The writes that the store has acknowledged or shown since its node last reported damage.
    writes: BTreeSet<WriteId>,
    was_damaged: bool,
}

/// The worst response to some writes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Response {
    Acknowledged,
    /// A failure that damage permits.
    Unavailable,
    /// Any other failure, or no response.
    Failed,
}

#[derive(Default)]
struct Host {
    member: usize,
    process: Option<Process>,
    resume: bool,
    small_cache: bool,
    /// Whether the next start has `--accept-loss`.
    accept_loss: bool,
    store: Store,
    backup: Store,
    /// The number of unprovoked exits since the last acknowledged write. Two count as a permanent refusal to run.
    exits: usize,
    starts: usize,
}

pub(crate) struct Cluster<S> {
    // Declared first, so that the processes end before their links and files.
    hosts: [Host; HOSTS],
    /// The links, keyed by dialing and dialed member. A clone uses the links of its original.
    links: BTreeMap<(usize, usize), Link>,
    folder: TempDir,
    system: S,
    blocked: BTreeSet<(usize, usize)>,
    isolated: Option<usize>,
    /// The number of bytes after which each member's connections break.
    quotas: [Option<usize>; MEMBERS],
    /// The link that leads to the clone instead of its original.
    clone_link: Option<(usize, usize)>,
    oracle: Oracle,
    history: Vec<String>,
    pub(crate) injected: BTreeSet<Fault>,
    pub(crate) acknowledged: usize,
    /// How often each reaction to damage, and a kill during a fold, occurred.
    pub(crate) reactions: BTreeMap<&'static str, usize>,
}

impl<S: System> Cluster<S> {
    pub(crate) fn new(steps: &[Step]) -> Self {
        let has_backlog = steps
            .iter()
            .any(|step| matches!(step, Step::WriteBacklog { .. }));
        let padding = if has_backlog { S::LARGE_PADDING } else { 0 };
        let folder = TempDir::new().expect("a temporary directory");
        let pairs = (0..MEMBERS).flat_map(|from| (0..MEMBERS).map(move |to| (from, to)));
        let pairs = pairs.filter(|(from, to)| from != to);
        Self {
            hosts: std::array::from_fn(|member| Host {
                member,
                ..Host::default()
            }),
            links: pairs.map(|pair| (pair, Link::default())).collect(),
            system: S::new(folder.path(), padding),
            folder,
            blocked: BTreeSet::new(),
            isolated: None,
            quotas: [None; MEMBERS],
            clone_link: None,
            oracle: Oracle::default(),
            history: Vec::new(),
            injected: BTreeSet::new(),
            acknowledged: 0,
            reactions: BTreeMap::new(),
        }
    }

    pub(crate) fn run(&mut self, steps: &[Step]) -> Outcome {
        for step in steps {
            self.supervise()?;
            self.history.push(format!("{step:?}"));
            self.injected.extend(step.fault());
            self.apply(step)?;
        }
        // Converges first without new writes, which could unblock a stalled node.
        self.converge()?;
        for host in self.live_hosts() {
            // A running node may not have read its damaged bytes yet.
            if self.hosts[host].store.was_damaged {
                self.stop(host, self.next_signal(host), 0)?;
                self.start(host)?;
            }
            self.write(host, 1)?;
        }
        self.converge()
    }

    /// Returns the quota of each connection that a quota has broken.
    pub(crate) fn breaks(&self) -> Vec<usize> {
        self.links.values().flat_map(Link::breaks).collect()
    }

    pub(crate) fn has_refusal(&self) -> bool {
        self.hosts.iter().any(|host| host.exits > 1)
    }

    /// Returns the executed steps, and the end of the standard error of each host's last process.
    pub(crate) fn report(&self) -> String {
        let mut report = format!("history: {}\n", self.history.join("; "));
        for host in 0..HOSTS {
            let stderr = fs::read_to_string(self.stderr(host)).unwrap_or_default();
            let lines: Vec<_> = stderr.lines().collect();
            for line in &lines[lines.len().saturating_sub(8)..] {
                writeln!(report, "host {host}: {line}").expect("a string takes any text");
            }
        }
        report
    }

    /// Applies a step. The parts that need a process are skipped if the node has refused to run.
    fn apply(&mut self, step: &Step) -> Outcome {
        match *step {
            Step::Start {
                host,
                resume,
                small_cache,
            } => {
                self.hosts[host].resume = resume;
                self.hosts[host].small_cache = small_cache;
                self.start(host)?;
            }
            Step::LateStart(host) => self.start(host)?,
            Step::Write { host, count } => self.write(host, count)?,
            Step::Observe { millis } => {
                let deadline = Instant::now() + Duration::from_millis(millis);
                loop {
                    let views = self.observe()?;
                    let agreement = self.oracle.check_convergence(&views, &BTreeSet::new());
                    if agreement.is_ok() || Instant::now() >= deadline {
                        break;
                    }
                    sleep(POLL_INTERVAL);
                }
            }
            Step::Terminate(host) => self.stop(host, "-TERM", IN_FLIGHT)?,
            Step::Kill(host) => self.stop(host, "-KILL", IN_FLIGHT)?,
            Step::Pause(host) => self.set_paused(host, true),
            Step::Continue(host) => self.set_paused(host, false),
            Step::FillDisk(host) => self.fill_disk(host)?,
            Step::Backup(host) => self.hosts[host].backup = self.snapshot(host, &backup(host))?,
            Step::Restore(host) => {
                self.discard_store(host)?;
                self.copy(&backup(host), &store(host));
                self.hosts[host].store = self.hosts[host].backup.clone();
            }
            Step::LoseDisks(ref hosts) => {
                for host in hosts {
                    self.discard_store(*host)?;
                }
            }
            Step::Die(host) => {
                self.clone_link.take_if(|_| host == CLONE);
                self.stop(host, "-KILL", IN_FLIGHT)?;
            }
            Step::Block { from, to } => {
                self.blocked.remove(&(to, from));
                self.blocked.insert((from, to));
            }
            Step::Isolate(member) => self.isolated = Some(member),
            Step::Rejoin(_) => self.isolated = None,
            Step::SetQuota { member, quota } => self.quotas[member] = quota,
            Step::AwaitBreak { quota } => until(|| {
                let has_broken = self.breaks().contains(&quota);
                has_broken
                    .then_some(())
                    .ok_or(format!("no connection has carried {quota} bytes"))
            }),
            Step::WriteBacklog { host, bytes } => self.write(host, bytes / S::LARGE_PADDING + 1)?,
            Step::Clone { of, dialed_by } => {
                self.hosts[CLONE].store = self.snapshot(of, &store(CLONE))?;
                self.hosts[CLONE].member = of;
                self.hosts[CLONE].exits = 0;
                self.clone_link = dialed_by.map(|from| (from, of));
                if let Some(link) = self.clone_link {
                    // A connection to the original would keep the member from dialing the clone.
                    self.links[&link].reset(None);
                }
            }
            Step::Damage { host, seed, .. } => self.damage(host, seed),
        }
        self.route();
        Ok(())
    }

    fn damage(&mut self, host: usize, seed: u64) {
        let path = self.folder.path().join(self.launch(host).path::<S>());
        let mut damage = None;
        match self.running(host) {
            Some(process) => process.node.freeze(|| damage = inflict(&path, seed)),
            None => damage = inflict(&path, seed),
        }
        if let Some(damage) = damage {
            self.hosts[host].store.was_damaged = true;
            self.history.push(damage.to_string());
            self.count("damages");
        }
    }

    fn count(&mut self, reaction: &'static str) {
        *self.reactions.entry(reaction).or_default() += 1;
    }

    fn is_intact(&self) -> bool {
        !self.reactions.contains_key("damages")
    }

    /// Returns whether a process has reported damage since the last call. Only that permits its store to lose writes.
    fn note_reports(&mut self, host: usize) -> Outcome<bool> {
        let Host { process, store, .. } = &mut self.hosts[host];
        let Some(process) = process else {
            return Ok(false);
        };
        let stderr = process.node.complaints();
        let reports = count_reports(&stderr);
        if mem::replace(&mut process.reports, reports) == reports {
            return Ok(false);
        }
        if store.was_damaged {
            process.writes.clear();
            store.writes.clear();
        } else if stderr.contains(": damaged") {
            return Err(format!("host {host} reported damage in an intact store"));
        }
        self.history.push(format!("host {host} reported damage"));
        self.count("reports");
        Ok(true)
    }

    fn stderr(&self, host: usize) -> PathBuf {
        let name = format!("stderr-{host}-{}", self.hosts[host].starts);
        self.folder.path().join(name)
    }

    /// Returns the name of a host's current process in the history.
    fn process_name(&self, host: usize) -> String {
        let Host {
            process,
            store,
            starts,
            ..
        } = &self.hosts[host];
        let process = process.as_ref().filter(|_| store.was_damaged);
        let reports = process.map_or(0, |process| process.reports);
        format!("{host}.{starts}.{reports}")
    }

    /// Returns the process of a host if it can answer requests.
    fn running(&mut self, host: usize) -> Option<&mut Process> {
        let process = self.hosts[host].process.as_mut();
        process.filter(|process| !process.is_paused)
    }

    fn launch(&self, host: usize) -> Launch {
        let Host {
            member,
            resume,
            small_cache,
            accept_loss,
            ..
        } = self.hosts[host];
        let links = self.links.iter().filter(|((from, _), _)| *from == member);
        Launch {
            member,
            store: store(host),
            peers: links.map(|((_, to), link)| (*to, link.address())).collect(),
            resume,
            small_cache,
            accept_loss,
            resp: host != 1 || self.hosts[host].starts.is_multiple_of(2),
        }
    }

    fn start(&mut self, host: usize) -> Outcome {
        self.hosts[host].starts += 1;
        let launch = self.launch(host);
        let (node, address) = launch.spawn::<S>(self.folder.path(), self.stderr(host));
        self.hosts[host].process = Some(Process {
            node,
            address,
            is_paused: false,
            reports: 0,
            writes: BTreeSet::new(),
            is_repairing: false,
        });
        self.route();
        if address.is_some() {
            self.hosts[host].accept_loss = false;
            self.note_reports(host).map(drop)
        } else if self.hosts[host].store.was_damaged {
            self.reap(host)?;
            self.handle_refusal(host)
        } else {
            self.handle_exit(host)
        }
    }

    /// Stops forwarding new connections to a process that is about to exit, because another may then get its port.
    fn unroute(&mut self, host: usize) {
        if let Some(process) = &mut self.hosts[host].process {
            process.address = None;
        }
        self.route();
    }

    fn stop(&mut self, host: usize, signal: &str, in_flight: usize) -> Outcome {
        self.unroute(host);
        let is_paused = self.running(host).is_none();
        let writes = self.send(host, in_flight);
        let may_fold = S::FOLDS && self.hosts[host].small_cache && !writes.is_empty();
        let Some(process) = &mut self.hosts[host].process else {
            return Ok(());
        };
        if signal == "-KILL" && may_fold && process.node.kill_in_thread("fold", POLL_INTERVAL) {
            *self.reactions.entry(KILLS_IN_FOLDS).or_default() += 1;
        }
        process.node.send(signal);
        if is_paused && signal != "-KILL" {
            process.node.send("-CONT");
        }
        let status = process.node.wait();
        if signal != "-KILL" && !status.success() {
            let stderr = process.node.complaints();
            check_error_exit(status, &stderr).map_err(blame(host))?;
            // The last commit may read damaged bytes.
            let has_noticed = count_reports(&stderr) > 0 || is_overwritten(&stderr);
            if !self.hosts[host].store.was_damaged || !has_noticed {
                self.check_may_refuse(host)?;
            }
        }
        self.collect(host, writes);
        self.note_reports(host)?;
        self.hosts[host].process = None;
        Ok(())
    }

    /// Returns SIGKILL and SIGTERM in turn.
    fn next_signal(&self, host: usize) -> &'static str {
        ["-KILL", "-TERM"][self.hosts[host].starts % 2]
    }

    /// Stops a process, and deletes its store.
    fn discard_store(&mut self, host: usize) -> Outcome {
        self.stop(host, self.next_signal(host), 0)?;
        fs::remove_dir_all(self.folder.path().join(store(host))).expect("the store exists");
        fs::create_dir(self.folder.path().join(store(host))).expect("a new directory");
        self.hosts[host].store = Store::default();
        self.hosts[host].exits = 0;
        Ok(())
    }

    fn set_paused(&mut self, host: usize, is_paused: bool) {
        if let Some(process) = &mut self.hosts[host].process {
            process.is_paused = is_paused;
            match is_paused {
                true => process.node.pause(),
                false => process.node.send("-CONT"),
            }
        }
    }

    fn fill_disk(&mut self, host: usize) -> Outcome {
        self.unroute(host);
        let Some(process) = self.running(host) else {
            return Ok(());
        };
        let mut prlimit = Command::new("prlimit");
        prlimit.args(["--fsize=0", "--pid", &process.node.id().to_string()]);
        assert!(prlimit.status().expect("prlimit is installed").success());
        let writes = self.send(host, 1);
        match self.collect(host, writes) {
            Response::Acknowledged => {
                return Err(format!("host {host} acknowledged a write on a full disk"));
            }
            Response::Unavailable => self.stop(host, "-KILL", 0)?,
            Response::Failed => drop(self.reap(host)?),
        }
        self.start(host)
    }

    /// Waits for a process that has failed, checks how it exits, and returns its standard error.
    fn reap(&mut self, host: usize) -> Outcome<String> {
        self.unroute(host);
        let node = &mut self.hosts[host].process.as_mut().expect("it has run").node;
        let status = node.wait();
        let stderr = node.complaints();
        self.note_reports(host)?;
        self.hosts[host].process = None;
        let reason = stderr.lines().find(|line| line.starts_with("error: "));
        self.history.push(format!("host {host} exited: {reason:?}"));
        check_error_exit(status, &stderr).map_err(blame(host))?;
        Ok(stderr)
    }

    /// Checks that a node has a reason to refuse: some store was lost, restored or cloned.
    fn check_may_refuse(&self, host: usize) -> Outcome {
        use Fault::{Clone, LostDisk, LostDisks, Restore};
        let reasons = BTreeSet::from([Clone, LostDisk, LostDisks, Restore]);
        match self.injected.is_disjoint(&reasons) {
            true => Err(format!(
                "host {host} failed although no store was lost or copied"
            )),
            false => Ok(()),
        }
    }

    /// Restarts a process that failed without provocation, as a supervisor would, unless it failed at its last start too.
    fn handle_exit(&mut self, host: usize) -> Outcome {
        let stderr = self.reap(host)?;
        if self.hosts[host].store.was_damaged && is_overwritten(&stderr) {
            return self.start(host);
        }
        if self.hosts[host].store.was_damaged && is_refusal(&stderr) {
            return self.handle_refusal(host);
        }
        self.check_may_refuse(host)?;
        self.hosts[host].exits += 1;
        match self.hosts[host].exits {
            1 => self.start(host),
            _ => Ok(()),
        }
    }

    /// Acts as an operator whose node has refused its damaged store.
    fn handle_refusal(&mut self, host: usize) -> Outcome {
        let launch = self.launch(host);
        let remedy = launch.check_refusal::<S>(self.folder.path(), self.stderr(host));
        match remedy.map_err(blame(host))? {
            Remedy::Retry => self.count("refusals ended by a peer"),
            Remedy::AcceptLoss => {
                self.count("refusals ended by --accept-loss");
                self.hosts[host].accept_loss = true;
            }
            Remedy::NewStore => {
                self.count("refusals ended by a new store");
                self.discard_store(host)?;
            }
        }
        self.start(host)
    }

    /// Lets repairs finish: unblocks the links of repairing nodes, or accepts a loss that no peer can make up for.
    fn assist_repairs(&mut self) -> Outcome {
        for host in self.live_hosts() {
            let Some(process) = self.running(host).filter(|process| process.is_repairing) else {
                continue;
            };
            let is_hopeless = asks_to_accept_loss(&process.node.complaints());
            let member = self.hosts[host].member;
            let is_gone = |peer: usize| peer != member && self.hosts[peer].process.is_none();
            if is_hopeless || (0..MEMBERS).any(is_gone) {
                self.history.push(format!("host {host} accepts its loss"));
                self.count("repairs ended by --accept-loss");
                self.stop(host, self.next_signal(host), 0)?;
                self.hosts[host].accept_loss = true;
                self.start(host)?;
            } else {
                self.blocked
                    .retain(|(from, to)| ![*from, *to].contains(&member));
                self.route();
            }
        }
        Ok(())
    }

    fn supervise(&mut self) -> Outcome {
        for host in 0..HOSTS {
            let process = self.hosts[host].process.as_mut();
            if process.is_some_and(|process| process.node.has_exited()) {
                self.handle_exit(host)?;
            }
            self.note_reports(host)?;
        }
        Ok(())
    }

    /// Sends writes without waiting for the responses.
    fn send(&mut self, host: usize, count: usize) -> Range<WriteId> {
        let (first, name) = (self.oracle.sent(), self.process_name(host));
        for id in first..first + count {
            let process = self.hosts[host].process.as_mut();
            let Some(process) = process.filter(|process| !process.is_paused) else {
                break;
            };
            let (op, args) = self.system.write(id);
            self.oracle.send(&name);
            // If the process has exited, `collect` finds no response.
            let _ = process.node.try_tell(op, &args);
        }
        first..self.oracle.sent()
    }

    /// Reads the responses to writes, and returns the worst.
    fn collect(&mut self, host: usize, writes: Range<WriteId>) -> Response {
        let Host {
            process,
            store,
            exits,
            ..
        } = &mut self.hosts[host];
        let mut worst = Response::Acknowledged;
        let Some(process) = process.as_mut().filter(|_| !writes.is_empty()) else {
            return worst;
        };
        let mut acknowledged = Vec::new();
        for id in writes.clone() {
            let response = process.node.try_hear().unwrap_or_default();
            if response.get("returns").is_some() {
                acknowledged.push(id);
                *exits = 0;
                self.oracle.complete(id, Acknowledged);
                continue;
            }
            self.oracle.complete(id, Info);
            if store.was_damaged && is_unavailable(&response) {
                worst = worst.max(Response::Unavailable);
            } else {
                worst = Response::Failed;
            }
        }
        process.writes.extend(&acknowledged);
        store.writes.extend(&acknowledged);
        self.acknowledged += acknowledged.len();
        let entry = format!("sent {writes:?}, acknowledged {acknowledged:?}");
        self.history.push(entry);
        worst
    }

    /// Waits for writes. A node that fails them must exit, unless its store was damaged.
    fn finish(&mut self, host: usize, writes: Range<WriteId>) -> Outcome {
        match self.collect(host, writes) {
            Response::Acknowledged | Response::Unavailable => Ok(()),
            Response::Failed => self.handle_exit(host),
        }
    }

    fn write(&mut self, host: usize, count: usize) -> Outcome {
        let writes = self.send(host, count);
        self.finish(host, writes)
    }

    /// Copies a store at one instant, and returns what is known about the copy.
    fn snapshot(&mut self, host: usize, to: &str) -> Outcome<Store> {
        let mut known = self.hosts[host].store.clone();
        let writes = self.send(host, IN_FLIGHT);
        match &self.hosts[host].process {
            Some(process) => process.node.freeze(|| self.copy(&store(host), to)),
            None => self.copy(&store(host), to),
        }
        self.finish(host, writes)?;
        // The node may have rebuilt its store just before the copy.
        self.note_reports(host)?;
        known.writes = &known.writes & &self.hosts[host].store.writes;
        Ok(known)
    }

    /// Replaces the directory `to` with a copy of `from`.
    fn copy(&self, from: &str, to: &str) {
        let [from, to] = [from, to].map(|name| self.folder.path().join(name));
        if to.exists() {
            fs::remove_dir_all(&to).expect("the directory can be removed");
        }
        let status = Command::new("cp").arg("-R").args([from, to]).status();
        assert!(status.expect("cp is installed").success());
    }

    /// Returns the host that a link leads to, or `None` if the link is blocked.
    fn target(&self, link: (usize, usize)) -> Option<usize> {
        let is_cut = [Some(link.0), Some(link.1)].contains(&self.isolated);
        let is_open = !is_cut && !self.blocked.contains(&link);
        is_open.then_some(match self.clone_link == Some(link) {
            true => CLONE,
            false => link.1,
        })
    }

    /// Updates all links. Open connections survive unless their link is blocked.
    fn route(&self) {
        for (pair, link) in &self.links {
            let quotas = [self.quotas[pair.0], self.quotas[pair.1]];
            link.set_quota(quotas.into_iter().flatten().min());
            match self.target(*pair) {
                Some(host) => {
                    let process = self.hosts[host].process.as_ref();
                    link.set_target(process.and_then(|process| process.address));
                }
                None => link.reset(None),
            }
        }
    }

    fn live_hosts(&self) -> Vec<usize> {
        let hosts = (0..HOSTS).filter(|host| self.hosts[*host].process.is_some());
        hosts.collect()
    }

    /// Returns whether the live hosts form a connected graph, with an edge wherever one can dial the other.
    fn is_connected(&self) -> bool {
        let dials = |from: usize, to: usize| {
            let link = (self.hosts[from].member, self.hosts[to].member);
            link.0 != link.1 && self.target(link) == Some(to)
        };
        let mut unreached = self.live_hosts();
        let mut frontier = Vec::from_iter(unreached.pop());
        while let Some(host) = frontier.pop() {
            let is_neighbor = |other: &mut usize| dials(host, *other) || dials(*other, host);
            frontier.extend(unreached.extract_if(.., is_neighbor));
        }
        unreached.is_empty()
    }

    /// Unblocks links until the live hosts are connected. All other one-way links stay.
    fn connect(&mut self) -> Outcome {
        while !self.is_connected() {
            match self.blocked.pop_first() {
                Some(link) => self.history.push(format!("unblocked {link:?}")),
                // After refusals, only a member and its clone may be left. They never dial each other.
                None => self.apply(&Step::Die(CLONE))?,
            }
            self.route();
        }
        Ok(())
    }

    /// Reads all running nodes, and checks safety.
    fn observe(&mut self) -> Outcome<BTreeMap<usize, View>> {
        let mut views = BTreeMap::new();
        for host in 0..HOSTS {
            views.extend(self.read(host)?.map(|view| (host, view)));
        }
        self.oracle.check_safety()?;
        Ok(views)
    }

    /// Reads a node, and records the result. Returns `None` if the node does not run.
    fn read(&mut self, host: usize) -> Outcome<Option<View>> {
        let sent = self.oracle.sent();
        let is_intact = self.is_intact();
        while let Some(process) = &mut self.hosts[host].process
            && !process.is_paused
        {
            let Ok(mut view) = self.system.read(&mut process.node, sent, is_intact) else {
                self.handle_exit(host)?;
                continue;
            };
            if self.note_reports(host)? {
                // The node has rebuilt its store, maybe between two requests of this read.
                view.check_values(sent).map_err(blame(host))?;
                continue;
            }
            let name = self.process_name(host);
            let Host { process, store, .. } = &mut self.hosts[host];
            if view.is_repairing && !store.was_damaged {
                return Err(format!("host {host} is repairing an intact store"));
            }
            let process = process.as_mut().expect("it has answered");
            process.is_repairing = view.is_repairing;
            process.writes.extend(view.counts.keys());
            store.writes.extend(view.counts.keys());
            // A node that does not answer has not forgotten.
            let withheld = &view.unknown & &process.writes;
            view.counts.extend(withheld.into_iter().map(|id| (id, 1)));
            self.oracle.read(&name, &view);
            return Ok(Some(view));
        }
        Ok(None)
    }

    /// Waits until all live nodes agree, and have every write that the store of a live node is known to hold.
    fn converge(&mut self) -> Outcome {
        let timeout = timeout();
        let start = Instant::now();
        loop {
            self.connect()?;
            self.assist_repairs()?;
            let views = self.observe()?;
            let required = views
                .keys()
                .flat_map(|host| &self.hosts[*host].store.writes);
            match self
                .oracle
                .check_convergence(&views, &required.copied().collect())
            {
                Ok(()) if views.is_empty() => return Err("all nodes refuse to run".to_owned()),
                Ok(()) => return Ok(()),
                Err(found) if start.elapsed() > timeout => {
                    return Err(format!("after {timeout:?}, {found}"));
                }
                Err(_) => sleep(2 * POLL_INTERVAL),
            }
        }
    }
}

fn store(host: usize) -> String {
    format!("store-{host}")
}

fn backup(host: usize) -> String {
    format!("backup-{host}")
}

fn blame(host: usize) -> impl Fn(String) -> String {
    move |violation| format!("host {host} {violation}")
}
