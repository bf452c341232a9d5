//! Runs a schedule on processes, supervises them, and tracks which store holds which writes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::ops::Range;
use std::path::PathBuf;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};
use std::{env, fs};

use common::proxy::Link;
use common::served::{Node, PATIENCE};
use concord::history::Outcome::{Info, Ok as Acknowledged};
use tempfile::TempDir;

use crate::oracle::{Oracle, View, WriteId, check_error_exit};
use crate::schedule::{CLONE, Fault, HOSTS, MEMBERS, Step};
use crate::systems::{Launch, NAMES, System, binary};

/// The number of unanswered writes when a process is signaled or copied.
const IN_FLIGHT: usize = 2;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// `Err` describes a violation.
type Outcome<T = ()> = Result<T, String>;

struct Process {
    node: Node,
    /// `None` while the process starts or is about to exit.
    address: Option<SocketAddr>,
    is_paused: bool,
    view: View,
}

#[derive(Default)]
struct Host {
    member: usize,
    process: Option<Process>,
    resume: bool,
    /// The writes that the store has acknowledged or shown.
    writes: BTreeSet<WriteId>,
    /// The value of `writes` when the backup was taken.
    backup: BTreeSet<WriteId>,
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
    /// The link that leads to the clone instead of its original.
    clone_link: Option<(usize, usize)>,
    oracle: Oracle,
    history: Vec<String>,
    pub(crate) injected: BTreeSet<Fault>,
    pub(crate) acknowledged: usize,
}

impl<S: System> Cluster<S> {
    pub(crate) fn new() -> Self {
        let folder = TempDir::new().expect("a temporary directory");
        let pairs = (0..MEMBERS).flat_map(|from| (0..MEMBERS).map(move |to| (from, to)));
        let pairs = pairs.filter(|(from, to)| from != to);
        Self {
            hosts: std::array::from_fn(|member| Host {
                member,
                ..Host::default()
            }),
            links: pairs.map(|pair| (pair, Link::default())).collect(),
            system: S::new(folder.path()),
            folder,
            blocked: BTreeSet::new(),
            isolated: None,
            clone_link: None,
            oracle: Oracle::default(),
            history: Vec::new(),
            injected: BTreeSet::new(),
            acknowledged: 0,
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
        for host in 0..HOSTS {
            self.write(host, 1)?;
        }
        self.converge()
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
            Step::Start { host, resume } => {
                self.hosts[host].resume = resume;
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
                self.hosts[host].writes = self.hosts[host].backup.clone();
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
            Step::Clone { of, dialed_by } => {
                self.hosts[CLONE].writes = self.snapshot(of, &store(CLONE))?;
                self.hosts[CLONE].member = of;
                self.hosts[CLONE].exits = 0;
                self.clone_link = dialed_by.map(|from| (from, of));
                if let Some(link) = self.clone_link {
                    // A connection to the original would keep the member from dialing the clone.
                    self.links[&link].reset(None);
                }
            }
        }
        self.route();
        Ok(())
    }

    fn stderr(&self, host: usize) -> PathBuf {
        let name = format!("stderr-{host}-{}", self.hosts[host].starts);
        self.folder.path().join(name)
    }

    /// Returns the name of a host's current process in the history.
    fn process_name(&self, host: usize) -> String {
        format!("{host}.{}", self.hosts[host].starts)
    }

    /// Returns the process of a host if it can answer requests.
    fn running(&mut self, host: usize) -> Option<&mut Process> {
        let process = self.hosts[host].process.as_mut();
        process.filter(|process| !process.is_paused)
    }

    fn start(&mut self, host: usize) -> Outcome {
        let Host { member, resume, .. } = self.hosts[host];
        let links = self.links.iter().filter(|((from, _), _)| *from == member);
        let launch = Launch {
            member,
            store: store(host),
            peers: links.map(|((_, to), link)| (*to, link.address())).collect(),
            resume,
        };
        fs::create_dir_all(self.folder.path().join(&launch.store)).expect("a new directory");
        // With SIGXFSZ ignored, a write beyond the file size limit returns an error.
        let mut command = Command::new("sh");
        command.args(["-c", "trap '' XFSZ; exec \"$0\" \"$@\""]);
        command.arg(binary()).current_dir(&self.folder);
        command.args([S::NAME, "node", "--listen", "127.0.0.1:0"]);
        S::configure(&launch, &mut command);
        self.hosts[host].starts += 1;
        let mut node = Node::start_piped(NAMES[member], command, self.stderr(host));
        let address = node.try_hear().map(|line| {
            let address = line["ready"]["listen"].as_str().map(str::parse);
            address.and_then(Result::ok).expect("a listening address")
        });
        self.hosts[host].process = Some(Process {
            node,
            address,
            is_paused: false,
            view: View::default(),
        });
        self.route();
        match address {
            Some(_) => Ok(()),
            None => self.handle_exit(host),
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
        let Some(process) = &mut self.hosts[host].process else {
            return Ok(());
        };
        process.node.send(signal);
        if is_paused && signal != "-KILL" {
            process.node.send("-CONT");
        }
        let status = process.node.wait();
        if signal != "-KILL" && !status.success() {
            check_error_exit(status, &process.node.complaints()).map_err(blame(host))?;
            self.check_may_refuse(host)?;
        }
        self.collect(host, writes);
        self.hosts[host].process = None;
        Ok(())
    }

    /// Stops a process, by SIGKILL and SIGTERM in turn, and deletes its store.
    fn discard_store(&mut self, host: usize) -> Outcome {
        let signal = ["-KILL", "-TERM"][self.hosts[host].starts % 2];
        self.stop(host, signal, 0)?;
        fs::remove_dir_all(self.folder.path().join(store(host))).expect("the store exists");
        fs::create_dir(self.folder.path().join(store(host))).expect("a new directory");
        self.hosts[host].writes.clear();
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
        if self.collect(host, writes) {
            return Err(format!("host {host} acknowledged a write on a full disk"));
        }
        self.reap(host)?;
        self.start(host)
    }

    /// Waits for a process that has failed, and checks how it exits.
    fn reap(&mut self, host: usize) -> Outcome {
        self.unroute(host);
        let mut node = self.hosts[host].process.take().expect("it has run").node;
        let status = node.wait();
        let stderr = node.complaints();
        let reason = stderr.lines().find(|line| line.starts_with("error: "));
        self.history.push(format!("host {host} exited: {reason:?}"));
        check_error_exit(status, &stderr).map_err(blame(host))
    }

    /// Checks that a node has a reason to refuse: some store was lost, restored or cloned.
    fn check_may_refuse(&self, host: usize) -> Outcome {
        use Fault::{Clone, LostDisk, LostDisks, Restore};
        let reasons = BTreeSet::from([Clone, LostDisk, LostDisks, Restore]);
        match self.injected.is_disjoint(&reasons) {
            true => Err(format!("host {host} failed although all stores are intact")),
            false => Ok(()),
        }
    }

    /// Restarts a process that failed without provocation, as a supervisor would, unless it failed at its last start too.
    fn handle_exit(&mut self, host: usize) -> Outcome {
        self.reap(host)?;
        self.check_may_refuse(host)?;
        self.hosts[host].exits += 1;
        match self.hosts[host].exits {
            1 => self.start(host),
            _ => Ok(()),
        }
    }

    fn supervise(&mut self) -> Outcome {
        for host in 0..HOSTS {
            let process = self.hosts[host].process.as_mut();
            if process.is_some_and(|process| process.node.has_exited()) {
                self.handle_exit(host)?;
            }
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

    /// Reads the responses to writes, and returns whether all were acknowledged.
    fn collect(&mut self, host: usize, writes: Range<WriteId>) -> bool {
        let host = &mut self.hosts[host];
        let mut acknowledged = Vec::new();
        for id in writes.clone() {
            let response = host.process.as_mut().and_then(|it| it.node.try_hear());
            if response.is_some_and(|response| response.get("returns").is_some()) {
                acknowledged.push(id);
                host.exits = 0;
                self.oracle.complete(id, Acknowledged);
            } else {
                self.oracle.complete(id, Info);
            }
        }
        host.writes.extend(&acknowledged);
        self.acknowledged += acknowledged.len();
        if !writes.is_empty() {
            let entry = format!("sent {writes:?}, acknowledged {acknowledged:?}");
            self.history.push(entry);
        }
        acknowledged.len() == writes.len()
    }

    /// Waits for writes. A node that does not acknowledge them must exit.
    fn finish(&mut self, host: usize, writes: Range<WriteId>) -> Outcome {
        match self.collect(host, writes) {
            true => Ok(()),
            false => self.handle_exit(host),
        }
    }

    fn write(&mut self, host: usize, count: usize) -> Outcome {
        let writes = self.send(host, count);
        self.finish(host, writes)
    }

    /// Copies a store at one instant, and returns the writes that the copy is known to hold.
    fn snapshot(&mut self, host: usize, to: &str) -> Outcome<BTreeSet<WriteId>> {
        let known = self.hosts[host].writes.clone();
        let writes = self.send(host, IN_FLIGHT);
        match &self.hosts[host].process {
            Some(process) => process.node.freeze(|| self.copy(&store(host), to)),
            None => self.copy(&store(host), to),
        }
        self.finish(host, writes)?;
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
            while let Some(process) = &mut self.hosts[host].process
                && !process.is_paused
            {
                let read = self
                    .system
                    .read(&mut process.node, self.oracle.sent(), &process.view);
                let Some(view) = read else {
                    self.handle_exit(host)?;
                    continue;
                };
                process.view = view.clone();
                self.oracle.read(&self.process_name(host), &view);
                self.hosts[host].writes.extend(view.counts.keys());
                views.insert(host, view);
                break;
            }
        }
        self.oracle.check_safety()?;
        Ok(views)
    }

    /// Waits until all live nodes agree, and have every write that the store of a live node is known to hold.
    fn converge(&mut self) -> Outcome {
        let timeout = env::var("CONCORD_TIMEOUT").map_or(PATIENCE, |seconds| {
            Duration::from_secs(seconds.parse().expect("CONCORD_TIMEOUT is a number"))
        });
        let start = Instant::now();
        loop {
            self.connect()?;
            let views = self.observe()?;
            let required = views.keys().flat_map(|host| &self.hosts[*host].writes);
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
