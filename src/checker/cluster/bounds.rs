//! The bounds of a cluster: its size, its clients and its fault budgets.

use concord_search::model::{self, Bound, Bounds, PREEMPTIONS};
use serde::Serialize;
use serde_json::{Value, json};

use super::Cluster;
use super::environment::TIMER_MESSAGES;
use super::exchange::Exchange as _;
use super::extension::ProtocolExtension as _;
use super::link_fault::DROP;
use super::outage::{BACK_UP, CUT_LINK, DIE};
use super::protocol::Protocol;
use super::structural::structural;

/// The size of a cluster, its workload and its fault budgets.
pub struct ClusterBounds<P: Protocol> {
    /// Number of nodes, at most 8.
    pub replicas: usize,
    /// Whether all nodes are running in the initial state, with the effects of their start executed and synced.
    /// Otherwise all are stopped and have empty disks.
    pub started: bool,
    /// The order in which messages arrive.
    pub order: Order,
    /// Whether the deliveries of different pairs of nodes interleave.
    pub links: Links,
    /// The condition under which timers may fire.
    pub timers: Timers,
    /// Whether a publication (a broadcast whose outcome the node awaits) completes in a separate action.
    pub publications: Publications,
    /// Whether peers answer each other's queries.
    pub exchange: bool,
    pub clients: Vec<ClientProgram<P>>,
    /// The fault budgets.
    pub faults: Faults,
    /// The action kinds that cannot occur under these bounds. The model does not declare them, and builds with debug
    /// assertions check that they never occur. Once a bound is changed by name, as by `--bound`, they are allowed.
    pub never: &'static [&'static str],
}

/// The workload of one client, which makes its calls in order and waits for each reply.
pub struct ClientProgram<P: Protocol> {
    /// The node that the client calls.
    pub node: usize,
    /// The client's calls in order, at most 255.
    pub calls: Vec<P::Call>,
}

/// The order in which messages arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Order {
    /// Messages arrive in any order. The simplified network merges identical messages in flight; for a
    /// [`Replica`](super::Replica), only retransmissions.
    #[default]
    Unordered,
    /// Each stream of a link ([`Protocol::stream`]) delivers in the order of sending, and identical messages are not
    /// merged. On the simplified network, a protocol that resends on a timer then has an infinite state space.
    Fifo,
}

/// Whether the deliveries of different pairs of nodes interleave.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Links {
    /// Any pair of nodes may deliver at any time.
    #[default]
    Concurrent,
    /// Only the first pair of nodes with a deliverable message may deliver, lowest node first. This omits the
    /// interleavings of deliveries of different pairs; any other action can still occur between two deliveries.
    InTurn,
}

/// The condition under which timers may fire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Timers {
    /// A timer may fire at any time.
    #[default]
    Anytime,
    /// A timer fires only while no message from its node is in flight. This bounds the messages of a periodic timer:
    /// older messages meet newer ones only through duplication and publications.
    AfterOwnDelivery,
    /// A timer fires only while no message is in flight, as if periods were much longer than network delays.
    AfterDelivery,
}

/// Whether a publication (a broadcast whose outcome the node awaits) completes in a separate action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Publications {
    /// A publication completes or fails in a separate action.
    #[default]
    Awaited,
    /// A publication always succeeds, within the step that starts it. This omits only the node's other steps between
    /// start and completion, since the message can still be delayed arbitrarily.
    AtOnce,
}

/// Defines [`Faults`] together with the methods that must cover every budget.
macro_rules! faults {
    ($($(#[$doc:meta])* $name:ident,)+) => {
        /// The fault budgets: the maximum number of faults of each kind. In a state, the number that remain.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default, Serialize)]
        pub struct Faults {
            $($(#[$doc])* pub $name: u8,)+
        }

        impl Faults {
            /// Returns each budget with its name in reports.
            #[must_use]
            pub const fn named(&self) -> [(&'static str, u8); 10] {
                [$((stringify!($name), self.$name)),+]
            }

            /// Returns the amounts spent from these budgets, given the remaining budgets `left`.
            #[must_use]
            pub const fn spent(&self, left: &Self) -> Self {
                Self { $($name: self.$name - left.$name),+ }
            }

            fn setters(&mut self) -> Vec<(&'static str, Bound<'_>)> {
                vec![$((stringify!($name), Bound::number(&mut self.$name))),+]
            }

            fn with(&self, other: &Self, each: impl Fn(u8, u8) -> Option<u8>) -> Option<Self> {
                Some(Self { $($name: each(self.$name, other.$name)?),+ })
            }
        }
    };
}

faults! {
    /// The maximum number of node crashes.
    crashes,
    /// The maximum number of times that a node loses its disk. On the simplified network, it must be stopped.
    data_losses,
    /// The maximum number of graceful shutdowns.
    closes,
    /// The maximum number of lost messages.
    losses,
    /// The maximum number of messages that arrive damaged.
    damages,
    /// The maximum number of duplicated messages: deliveries that leave a copy in flight.
    duplicates,
    /// The maximum number of partitions. On the simplified network, each isolates one node from all others.
    partitions,
    /// The maximum number of queries that fail although a peer could answer.
    failed_queries,
    /// The maximum number of queries whose answer is damaged.
    corrupt_answers,
    /// The maximum number of failed publications.
    failed_publications,
}

impl<P: Protocol> ClusterBounds<P> {
    /// Returns the bounds that can be set by name. Raising `calls` repeats each client's calls in turn.
    pub(super) fn changeable<'a>(
        &'a mut self,
        protocol: &'a P,
        are_identical: bool,
    ) -> Vec<(&'static str, Bound<'a>)> {
        let least = self
            .clients
            .iter()
            .fold(1, |least, client| least.max(client.node as u64 + 1));
        let clients = &mut self.clients;
        let repeat = move |call: &P::Call, round| match are_identical {
            true => call.clone(),
            false => protocol.repeated_call(call, round),
        };
        let mut changeable = vec![(
            "calls",
            Bound::by(move |calls| set_calls(clients, calls, repeat)),
        )];
        changeable.extend(self.faults.setters());
        let replicas = &mut self.replicas;
        let set_replicas = move |count| {
            if !(least..=8).contains(&count) {
                return Err(format!("{least} to 8"));
            }
            *replicas = count as usize;
            Ok(())
        };
        changeable.extend(
            protocol
                .is_resizable()
                .then(|| ("replicas", Bound::by(set_replicas))),
        );
        changeable
    }
}

/// Distributes `calls` calls over the clients in round-robin order. A client repeats its program when it runs out.
fn set_calls<P: Protocol>(
    clients: &mut [ClientProgram<P>],
    calls: u64,
    repeat: impl Fn(&P::Call, usize) -> P::Call,
) -> Result<(), String> {
    let programs: Vec<Vec<P::Call>> = clients.iter().map(|client| client.calls.clone()).collect();
    let busy: Vec<usize> = (0..clients.len())
        .filter(|at| !programs[*at].is_empty())
        .collect();
    let most = 255 * busy.len() as u64;
    if calls > most {
        return Err(format!("at most {most}"));
    }
    let mut made: u64 = programs.iter().map(|calls| calls.len() as u64).sum();
    while made > calls {
        let longest = clients.iter_mut().max_by_key(|client| client.calls.len());
        longest.expect("somebody calls").calls.pop();
        made -= 1;
    }
    while made < calls {
        let shortest = busy
            .iter()
            .copied()
            .min_by_key(|at| clients[*at].calls.len());
        let at = shortest.expect("somebody calls");
        let (calls, program) = (&mut clients[at].calls, &programs[at]);
        let (round, next) = (calls.len() / program.len(), calls.len() % program.len());
        calls.push(repeat(&program[next], round));
        made += 1;
    }
    Ok(())
}

/// Returns the node that a client calls. Log validation adds one client per node, numbered after the clients that have
/// programs.
pub(super) fn node_of<P: Protocol>(programs: &[ClientProgram<P>], client: usize) -> usize {
    (programs.get(client)).map_or_else(|| client - programs.len(), |program| program.node)
}

impl<P: Protocol> ClientProgram<P> {
    /// Creates one client program for each pair of a node and its calls.
    pub fn of(programs: &[(usize, &[P::Call])]) -> Vec<Self> {
        let programs = programs.iter().map(|(node, calls)| Self {
            node: *node,
            calls: calls.to_vec(),
        });
        programs.collect()
    }
}

structural!(ClusterBounds {
    replicas,
    started,
    order,
    links,
    timers,
    publications,
    exchange,
    clients,
    faults,
    never,
});
structural!(ClientProgram { node, calls });

impl<P: Protocol> Default for ClusterBounds<P> {
    /// Returns bounds with two stopped nodes that answer queries, no clients and no faults.
    fn default() -> Self {
        Self {
            replicas: 2,
            started: false,
            order: Order::Unordered,
            links: Links::Concurrent,
            timers: Timers::Anytime,
            publications: Publications::Awaited,
            exchange: true,
            clients: Vec::new(),
            faults: Faults::default(),
            never: &[],
        }
    }
}

impl Faults {
    /// Returns these budgets, each capped at 1.
    #[inline]
    pub(super) fn open(&self) -> Self {
        self.with(self, |left, _| Some(left.min(1)))
            .expect("each budget has a smaller one")
    }

    /// Returns these budgets, with each exhausted one raised to 1.
    pub(super) fn at_least_one(&self) -> Self {
        self.with(self, |left, _| Some(left.max(1)))
            .unwrap_or(*self)
    }

    /// Returns the element-wise minimum of two sets of fault budgets.
    pub(super) fn at_most(&self, other: &Self) -> Self {
        self.with(other, |one, other| Some(one.min(other)))
            .unwrap_or(*self)
    }

    /// Returns only the budgets of message faults.
    #[inline]
    pub(super) fn of_messages(&self) -> Self {
        Self {
            losses: self.losses,
            damages: self.damages,
            duplicates: self.duplicates,
            ..Self::default()
        }
    }

    /// Returns only the budgets of node, query and publication faults.
    pub(super) fn of_nodes(&self) -> Self {
        Self {
            losses: 0,
            damages: 0,
            duplicates: 0,
            ..*self
        }
    }

    /// Returns the budgets that remain after spending `cost`, or `None` if one is exceeded.
    #[inline]
    pub(super) fn less(&self, cost: &Self) -> Option<Self> {
        self.with(cost, u8::checked_sub)
    }
}

impl<P: Protocol> Cluster<P> {
    /// Returns the cluster's bounds as names and values for reports.
    pub(super) fn printed_bounds(&self) -> Bounds {
        let bounds = &self.bounds;
        let calls: usize = bounds.clients.iter().map(|c| c.calls.len()).sum();
        let mut printed = vec![
            ("replicas", bounds.replicas.into()),
            ("clients", bounds.clients.len().into()),
            (
                "calls",
                self.protocol
                    .extension()
                    .max_calls()
                    .unwrap_or(calls)
                    .into(),
            ),
            ("started", bounds.started.into()),
            ("order", json!(bounds.order)),
            ("links", json!(bounds.links)),
            ("timers", json!(bounds.timers)),
            ("publications", json!(bounds.publications)),
            ("exchange", bounds.exchange.into()),
        ];
        let mut outages = self.outages;
        printed.extend(
            bounds
                .faults
                .named()
                .map(|(name, budget)| (name, budget.into())),
        );
        printed.extend(
            outages
                .named()
                .map(|(name, budget)| (name, (*budget).into())),
        );
        if self.is_real() {
            printed.push(("network", "real".into()));
        }
        if self.is_real() && !self.preemptions_bound_timers() {
            printed.push((TIMER_MESSAGES, self.environment.timer_messages.into()));
        }
        printed.extend(self.preemptions.map(|count| (PREEMPTIONS, count.into())));
        printed.extend(self.script.printed_bounds());
        printed.extend(self.protocol.bounds());
        model::bounds::<Value>(printed)
    }

    /// Returns the crash points that are possible under the bounds.
    pub fn declared_crash_points(&self) -> Vec<&'static str> {
        let possible =
            |point: &&&str| self.bounds.faults.crashes > 0 && !self.bounds.never.contains(point);
        self.crash_points.iter().filter(possible).copied().collect()
    }

    /// Returns the name of each nonzero fault budget, with the action kinds that spend it.
    pub(super) fn fault_kinds(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        let mut outages = self.outages;
        let outages = outages.named().map(|(name, budget)| (name, *budget));
        let budgets = self.bounds.faults.named().into_iter().chain(outages);
        let requested = budgets.filter(|(_, budget)| *budget > 0);
        let kinds = |name| {
            Some(match name {
                "crashes" => [&["crash"], &*self.crash_points].concat(),
                "data_losses" => vec!["lose_data"],
                "closes" => vec!["close"],
                "losses" => vec!["lose"],
                "damages" => self.protocol.damage_names(),
                "duplicates" => vec!["duplicate"],
                "partitions" => vec!["partition"],
                "failed_queries" => vec!["fail_query"],
                "corrupt_answers" => vec!["corrupt_answer"],
                "failed_publications" => vec!["fail_publish"],
                "backups" => vec![BACK_UP],
                "deaths" => vec![DIE],
                "one_way_links" => vec![CUT_LINK],
                _ => return None,
            })
        };
        requested
            .filter_map(|(name, _)| Some((name, kinds(name)?)))
            .collect()
    }

    /// Returns the action kinds that must not occur.
    pub(super) const fn excluded_kinds(&self) -> &'static [&'static str] {
        match self.has_changed_bounds {
            true => &[],
            false => self.bounds.never,
        }
    }

    /// Returns the action kinds that are possible under the bounds.
    pub(super) fn declared_kinds(&self) -> Vec<&'static str> {
        let ClusterBounds {
            replicas, faults, ..
        } = self.bounds;
        let peers = replicas > 1;
        let queries = self.protocol.exchange().has_queries();
        let answers = queries && peers && self.bounds.exchange;
        let publications = self.protocol.exchange().has_publications()
            && self.bounds.publications == Publications::Awaited;
        let is_real = self.is_real();
        let stops = faults.crashes > 0 || faults.closes > 0 || is_real && faults.data_losses > 0;
        let messages = peers || is_real;
        let has_stopped_nodes = !self.bounds.started || stops || self.outages.restarts > 0;

        let calls = self
            .program_calls()
            .map(|call| self.protocol.call_name(call));
        let kinds: [(bool, &[&str]); 22] = [
            (has_stopped_nodes, &["start"]),
            (true, &Vec::from_iter(calls)),
            (messages, &["deliver"]),
            (messages && faults.duplicates > 0, &["duplicate"]),
            (messages && faults.losses > 0, &["lose"]),
            (is_real, &[DROP]),
            (peers && faults.damages > 0, &self.protocol.damage_names()),
            (answers, &["answer"]),
            (answers && faults.corrupt_answers > 0, &["corrupt_answer"]),
            (queries, &["give_up"]),
            (answers && faults.failed_queries > 0, &["fail_query"]),
            (publications, &["publish"]),
            (
                publications && faults.failed_publications > 0,
                &["fail_publish"],
            ),
            (true, &self.protocol.tick_names()),
            (faults.crashes > 0, &["crash"]),
            (faults.crashes > 0, &self.crash_points),
            (stops && faults.data_losses > 0, &["lose_data"]),
            (faults.closes > 0, &["close"]),
            (peers && faults.partitions > 0, &["partition", "heal"]),
            (
                faults.data_losses > 0 && self.outages.backups > 0,
                &[BACK_UP],
            ),
            (has_stopped_nodes && self.outages.deaths > 0, &[DIE]),
            (peers && self.outages.one_way_links > 0, &[CUT_LINK]),
        ];
        possible_kinds(&kinds, self.excluded_kinds())
    }
}

/// Returns the distinct kinds of the groups whose flag is set, except the `excluded` ones.
fn possible_kinds(groups: &[(bool, &[&'static str])], excluded: &[&str]) -> Vec<&'static str> {
    let mut kinds = Vec::new();
    for kind in groups
        .iter()
        .filter(|group| group.0)
        .flat_map(|group| group.1)
    {
        if !kinds.contains(kind) && !excluded.contains(kind) {
            kinds.push(*kind);
        }
    }
    kinds
}
