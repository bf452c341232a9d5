//! Generates a sequence of writes and faults from a seed.

use common::sized;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

pub(crate) const MEMBERS: usize = 3;

/// A host has one store and at most one process. Hosts 0 to 2 are the members, and this host runs a clone of one.
pub(crate) const CLONE: usize = MEMBERS;
pub(crate) const HOSTS: usize = MEMBERS + 1;

/// The number of random choices in a schedule.
pub(crate) const ROUNDS: usize = 14;

/// The order of magnitude of the traffic after which a connection breaks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Magnitude {
    Bytes,
    Kilobytes,
    Megabytes,
}

impl Magnitude {
    pub(crate) const ALL: [Self; 3] = [Self::Bytes, Self::Kilobytes, Self::Megabytes];

    pub(crate) fn of(quota: usize) -> Self {
        Self::ALL[quota.ilog(1024) as usize]
    }

    /// Returns a quota whose logarithm is about uniform.
    fn draw(self, rng: &mut ChaCha8Rng) -> usize {
        let exponent: u32 = rng.random_range(match self {
            Self::Bytes => 0..10,
            Self::Kilobytes => 10..12,
            Self::Megabytes => 20..sized(21, 22),
        });
        rng.random_range(1 << exponent..2 << exponent)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Fault {
    LateStart,
    Terminate,
    Kill,
    Pause,
    FullDisk,
    Restore,
    LostDisk,
    LostDisks,
    Death,
    OneWayLink,
    Partition,
    Clone,
    RunningDamage,
    StoppedDamage,
}

impl Fault {
    pub(crate) const ALL: [Self; 14] = [
        Self::LateStart,
        Self::Terminate,
        Self::Kill,
        Self::Pause,
        Self::FullDisk,
        Self::Restore,
        Self::LostDisk,
        Self::LostDisks,
        Self::Death,
        Self::OneWayLink,
        Self::Partition,
        Self::Clone,
        Self::RunningDamage,
        Self::StoppedDamage,
    ];
}

/// A step of a schedule. Numbers are hosts unless they have a name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Step {
    /// Starts a process, with `--resume` and a small `--cache` if the system has these flags.
    Start {
        host: usize,
        resume: bool,
        small_cache: bool,
    },
    /// Starts a member for the first time, after the others have written.
    LateStart(usize),
    Write {
        host: usize,
        count: usize,
    },
    /// Reads all running nodes until they agree, for at most this time.
    Observe {
        millis: u64,
    },
    /// Sends SIGTERM while writes are in flight.
    Terminate(usize),
    /// Sends SIGKILL while writes are in flight.
    Kill(usize),
    /// Sends SIGSTOP.
    Pause(usize),
    /// Sends SIGCONT.
    Continue(usize),
    /// Makes all file writes fail until the process exits, then restarts it.
    FillDisk(usize),
    /// Copies the store of a frozen process while writes are in flight.
    Backup(usize),
    /// Stops the process, and replaces its store with the backup.
    Restore(usize),
    /// Stops the processes, and deletes their stores.
    LoseDisks(Vec<usize>),
    /// Kills the process, which never starts again.
    Die(usize),
    /// Stops one member from dialing another.
    Block {
        from: usize,
        to: usize,
    },
    /// Blocks all links of a member.
    Isolate(usize),
    /// Unblocks all links of a member.
    Rejoin(usize),
    /// Makes the connections of a member break after this many bytes in one direction, or no longer.
    SetQuota {
        member: usize,
        quota: Option<usize>,
    },
    /// Waits until a connection has broken at this quota.
    AwaitBreak {
        quota: usize,
    },
    /// Writes more than this many bytes. In a schedule with this step, all writes are large.
    WriteBacklog {
        host: usize,
        bytes: usize,
    },
    /// Copies the store of a member to the host [`CLONE`]. The member `dialed_by` then dials the clone instead.
    Clone {
        of: usize,
        dialed_by: Option<usize>,
    },
    /// Damages a file of the store.
    Damage {
        host: usize,
        seed: u64,
        is_stopped: bool,
    },
}

impl Step {
    pub(crate) fn fault(&self) -> Option<Fault> {
        Some(match self {
            Self::LateStart(_) => Fault::LateStart,
            Self::Terminate(_) => Fault::Terminate,
            Self::Kill(_) => Fault::Kill,
            Self::Pause(_) => Fault::Pause,
            Self::FillDisk(_) => Fault::FullDisk,
            Self::Restore(_) => Fault::Restore,
            Self::LoseDisks(hosts) if hosts.len() == 1 => Fault::LostDisk,
            Self::LoseDisks(_) => Fault::LostDisks,
            Self::Die(host) if *host != CLONE => Fault::Death,
            Self::Block { .. } => Fault::OneWayLink,
            Self::Isolate(_) => Fault::Partition,
            Self::Clone { .. } => Fault::Clone,
            Self::Damage { is_stopped, .. } if *is_stopped => Fault::StoppedDamage,
            Self::Damage { .. } => Fault::RunningDamage,
            _ => return None,
        })
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Unborn,
    Running,
    Paused,
    Down,
    Dead,
}

struct Generator {
    rng: ChaCha8Rng,
    steps: Vec<Step>,
    states: [State; HOSTS],
    has_backup: [bool; HOSTS],
    isolated: Option<usize>,
}

/// Returns a schedule at whose end every host runs or is dead. At most one member dies.
pub(crate) fn generate(seed: u64) -> Vec<Step> {
    let mut generator = Generator::new(seed);
    // One member starts late in half of the schedules.
    let late = generator.rng.random_range(0..2 * MEMBERS);
    for host in (0..MEMBERS).filter(|host| *host != late) {
        generator.start(host);
    }
    generator.add_rounds(ROUNDS);
    generator.insert_quotas();
    generator.steps
}

/// Returns a schedule in which a member catches up over connections that break at each of the ascending `magnitudes`.
/// Then come `rounds` random faults. A quota of megabytes stays to the end, so the nodes must converge in spite of it.
pub(crate) fn generate_catch_up(seed: u64, magnitudes: &[Magnitude], rounds: usize) -> Vec<Step> {
    let mut generator = Generator::new(seed);
    let source = generator.rng.random_range(0..MEMBERS);
    let member = generator.other_member(source);
    // With one link and no third member, a single connection must carry the backlog, and so is sure to break.
    let mut ends = [source, member];
    ends.shuffle(&mut generator.rng);
    generator.steps.push(Step::Block {
        from: ends[0],
        to: ends[1],
    });
    generator.start(source);
    generator.start(member);
    for magnitude in magnitudes {
        let quota = magnitude.draw(&mut generator.rng);
        generator.steps.extend([
            Step::Isolate(member),
            Step::WriteBacklog {
                host: source,
                bytes: quota + quota / 8,
            },
            Step::SetQuota {
                member,
                quota: Some(quota),
            },
            Step::Rejoin(member),
            Step::AwaitBreak { quota },
        ]);
    }
    // A smaller quota may not even admit a handshake and one write.
    if !magnitudes.contains(&Magnitude::Megabytes) {
        generator.steps.push(Step::SetQuota {
            member,
            quota: None,
        });
    }
    generator.add_rounds(rounds);
    generator.steps
}

impl Generator {
    fn new(seed: u64) -> Self {
        Self {
            rng: ChaCha8Rng::seed_from_u64(seed),
            steps: Vec::new(),
            states: [State::Unborn, State::Unborn, State::Unborn, State::Dead],
            has_backup: [false; HOSTS],
            isolated: None,
        }
    }

    /// Adds rounds of writes and faults, and then recovers every host that is not dead.
    fn add_rounds(&mut self, rounds: usize) {
        // Every full schedule has damage, whatever faults it draws.
        let damage_round = self.rng.random_range(0..ROUNDS);
        for round in 0..rounds {
            self.work();
            if round == damage_round {
                self.damage_stopped();
            }
            while self.inject().is_none() {}
            for host in 0..HOSTS {
                let odds = match self.states[host] {
                    State::Unborn => 5,
                    _ => 2,
                };
                if self.rng.random_ratio(1, odds) {
                    self.recover(host);
                }
            }
            if self.rng.random_ratio(1, 3) {
                self.rejoin();
            }
        }
        self.work();
        (0..HOSTS).for_each(|host| self.recover(host));
        self.rejoin();
    }

    /// Gives each member a period in which its connections break early, whatever else happens meanwhile.
    fn insert_quotas(&mut self) {
        for member in 0..MEMBERS {
            // These schedules write too little to exceed megabytes.
            let magnitude = [Magnitude::Bytes, Magnitude::Kilobytes][self.rng.random_range(0..2)];
            let quota = Some(magnitude.draw(&mut self.rng));
            let len = self.steps.len() / 6;
            let start = self.rng.random_range(0..self.steps.len() - len);
            self.steps.insert(
                start + len,
                Step::SetQuota {
                    member,
                    quota: None,
                },
            );
            self.steps.insert(start, Step::SetQuota { member, quota });
        }
    }

    fn hosts(&self, states: &[State]) -> Vec<usize> {
        let hosts = (0..HOSTS).filter(|host| states.contains(&self.states[*host]));
        hosts.collect()
    }

    fn pick(&mut self, states: &[State]) -> Option<usize> {
        self.hosts(states).choose(&mut self.rng).copied()
    }

    fn other_member(&mut self, member: usize) -> usize {
        (member + self.rng.random_range(1..MEMBERS)) % MEMBERS
    }

    fn push(&mut self, step: Step, host: usize, state: State) {
        self.steps.push(step);
        self.states[host] = state;
    }

    fn start(&mut self, host: usize) {
        let resume = self.rng.random();
        let small_cache = self.rng.random_ratio(3, 4);
        let step = Step::Start {
            host,
            resume,
            small_cache,
        };
        self.push(step, host, State::Running);
    }

    fn damage(&mut self, host: usize) {
        self.steps.push(Step::Damage {
            host,
            seed: self.rng.random::<u32>().into(),
            is_stopped: self.states[host] == State::Down,
        });
    }

    /// Stops a host if necessary, and damages its store.
    fn damage_stopped(&mut self) -> Option<()> {
        let host = self.pick(&[State::Running, State::Paused, State::Down])?;
        match self.states[host] {
            State::Down => {}
            State::Running if self.rng.random() => {
                self.push(Step::Terminate(host), host, State::Down);
            }
            _ => self.push(Step::Kill(host), host, State::Down),
        }
        self.damage(host);
        Some(())
    }

    fn recover(&mut self, host: usize) {
        match self.states[host] {
            State::Unborn => self.push(Step::LateStart(host), host, State::Running),
            State::Paused => self.push(Step::Continue(host), host, State::Running),
            State::Down => self.start(host),
            State::Running | State::Dead => {}
        }
    }

    fn rejoin(&mut self) {
        self.steps.extend(self.isolated.take().map(Step::Rejoin));
    }

    /// Adds writes and backups. Only sometimes do the writes get time to replicate before the next fault.
    fn work(&mut self) {
        for host in self.hosts(&[State::Running]) {
            let count = self.rng.random_range(0..3);
            if count > 0 {
                self.steps.push(Step::Write { host, count });
            }
            if self.rng.random_ratio(1, 8) {
                self.steps.push(Step::Backup(host));
                self.has_backup[host] = true;
            }
        }
        let millis = [0, 0, 100, 800][self.rng.random_range(0..4)];
        self.steps.push(Step::Observe { millis });
    }

    /// Adds a random fault, or returns `None` if the chosen fault is impossible in this state.
    fn inject(&mut self) -> Option<()> {
        use State::{Dead, Down, Paused, Running};
        let has_store = [Running, Paused, Down];
        match *Fault::ALL.choose(&mut self.rng)? {
            Fault::LateStart => return None,
            Fault::Terminate => {
                let host = self.pick(&[Running])?;
                self.push(Step::Terminate(host), host, Down);
            }
            Fault::Kill => {
                let host = self.pick(&[Running, Paused])?;
                self.push(Step::Kill(host), host, Down);
            }
            Fault::Pause => {
                let host = self.pick(&[Running])?;
                self.push(Step::Pause(host), host, Paused);
            }
            Fault::FullDisk => {
                let host = self.pick(&[Running])?;
                self.steps.push(Step::FillDisk(host));
            }
            Fault::Restore => {
                let mut hosts = self.hosts(&has_store);
                hosts.retain(|host| self.has_backup[*host]);
                let host = *hosts.choose(&mut self.rng)?;
                self.push(Step::Restore(host), host, Down);
            }
            fault @ (Fault::LostDisk | Fault::LostDisks) => {
                let count = match fault {
                    Fault::LostDisk => 1,
                    _ => self.rng.random_range(2..=MEMBERS),
                };
                let hosts = self.hosts(&has_store);
                // Losing all stores would leave the oracle nothing to require.
                (count < hosts.len()).then_some(())?;
                let lost: Vec<usize> = hosts.sample(&mut self.rng, count).copied().collect();
                lost.iter().for_each(|host| self.states[*host] = Down);
                self.steps.push(Step::LoseDisks(lost));
            }
            Fault::Death => {
                let host = self.pick(&has_store)?;
                (host == CLONE || !self.states[..MEMBERS].contains(&Dead)).then_some(())?;
                self.push(Step::Die(host), host, Dead);
            }
            Fault::OneWayLink => {
                let from = self.rng.random_range(0..MEMBERS);
                let to = self.other_member(from);
                self.steps.push(Step::Block { from, to });
            }
            Fault::Partition => {
                self.rejoin();
                let member = self.rng.random_range(0..MEMBERS);
                self.isolated = Some(member);
                self.steps.push(Step::Isolate(member));
            }
            Fault::Clone => {
                (self.states[CLONE] == Dead).then_some(())?;
                let of = self.pick(&[Running])?;
                let other = self.other_member(of);
                let dialed_by = self.rng.random_ratio(1, 2).then_some(other);
                self.steps.push(Step::Clone { of, dialed_by });
                self.has_backup[CLONE] = false;
                self.start(CLONE);
            }
            Fault::RunningDamage => {
                let host = self.pick(&[Running, Paused])?;
                self.damage(host);
            }
            Fault::StoppedDamage => self.damage_stopped()?,
        }
        Some(())
    }
}
