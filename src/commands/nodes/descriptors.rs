//! Divides the process's file descriptors among a node's listeners, after reserving those that the node itself needs.

use crate::adapters::resp::MAX_REFUSED;

/// The descriptors for the store and its repair, the trace, the listening sockets, the pollers, and one connection of
/// each listener that waits for room.
const RESERVED: usize = 28;

/// The descriptors of a connection with a peer: its socket, and a copy with which another thread shuts it down.
const PER_LINK: usize = 2;

/// The maximum number of connections from peers.
const MAX_LINKS: usize = 256;

/// The maximum number of connections to the metrics endpoint.
const MAX_SCRAPES: usize = 64;

/// The minimum number of connections to the metrics endpoint, and from peers that are not configured.
const MIN_CONNECTIONS: usize = 4;

/// The number of free descriptors for each further connection beyond [`MIN_CONNECTIONS`]. A node with four peers thus
/// keeps its default of 900 clients within the usual limit of 1,024.
const FREE_PER_CONNECTION: usize = 64;

/// The connections that a node is configured for.
pub(super) struct Demand {
    /// The maximum number of connections that the node opens to its peers. They open as many to the node.
    pub(super) links: usize,
    /// The maximum number of Redis clients.
    pub(super) clients: usize,
}

/// The maximum number of connections of each listener.
#[derive(Clone, Copy)]
pub(super) struct Shares {
    pub(super) links: usize,
    pub(super) scrapes: usize,
    pub(super) clients: usize,
}

impl Demand {
    /// Returns the shares that fit the limit of open files, and warns if they do not meet the demand. Raises the soft
    /// limit first if the node owns the process.
    pub(super) fn fit(&self, owns_process: bool) -> Shares {
        // The process may have inherited more than its standard streams.
        let open = std::fs::read_dir("/dev/fd").map_or(3, Iterator::count);
        let reserved = open + RESERVED + PER_LINK * self.links;
        let full = self.divide(usize::MAX).descriptors();
        let wanted = reserved + full.max(MAX_SCRAPES * FREE_PER_CONNECTION);
        let limit = open_file_limit(owns_process.then_some(wanted));
        let shares = self.divide(limit.saturating_sub(reserved));
        if reserved + shares.descriptors() > limit {
            diagnose!(
                "warning: the limit of {limit} open files leaves the store no reserve; raise `ulimit -n` to {wanted}"
            );
        }
        if shares.clients < self.clients {
            diagnose!(
                "warning: the limit of {limit} open files lowers --max-clients to {}; raise `ulimit -n` to {wanted}",
                shares.clients
            );
        }
        shares
    }

    /// Divides `free` descriptors. The shares exceed them only if the node could not work with less.
    fn divide(&self, free: usize) -> Shares {
        let scrapes = (free / FREE_PER_CONNECTION).clamp(MIN_CONNECTIONS, MAX_SCRAPES);
        let mut shares = Shares {
            links: (self.links + MIN_CONNECTIONS).max(scrapes),
            scrapes,
            clients: self.clients.min(1),
        };
        let rest = free.saturating_sub(shares.descriptors());
        shares.clients += rest.min(self.clients - shares.clients);
        let rest = free.saturating_sub(shares.descriptors());
        shares.links += (rest / PER_LINK).min(MAX_LINKS.saturating_sub(shares.links));
        shares
    }
}

impl Shares {
    fn descriptors(self) -> usize {
        let refused = if self.clients > 0 { MAX_REFUSED } else { 0 };
        PER_LINK * self.links + self.scrapes + self.clients + refused
    }
}

/// Returns the soft limit of open files, after raising it towards `wanted` as far as the hard limit allows.
#[cfg(unix)]
fn open_file_limit(wanted: Option<usize>) -> usize {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raised = maximum.unwrap_or(u64::MAX).min(wanted.unwrap_or(0) as u64);
    if current.is_some_and(|current| current < raised) {
        let current = Some(raised);
        // If the system refuses, the node fits the limit that it has.
        let _ = setrlimit(Resource::Nofile, Rlimit { current, maximum });
    }
    let current = getrlimit(Resource::Nofile).current;
    usize::try_from(current.unwrap_or(u64::MAX)).unwrap_or(usize::MAX)
}

/// Returns no limit: sockets and files share none on this platform.
#[cfg(not(unix))]
fn open_file_limit(_: Option<usize>) -> usize {
    usize::MAX
}
