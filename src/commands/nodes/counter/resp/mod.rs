//! Serves a counter node's clients over the Redis protocol: see `docs/spec/redis.md`.

mod commands;
mod keys;
mod names;
mod prefetch;
mod savepoint;
mod scan;
mod session;
mod settings;
mod transaction;

use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context as _, Result, anyhow};
use clap::Args;

use super::requests::CounterHandler;
use crate::adapters::Durability;
use crate::adapters::resp::Server;
use crate::commands::nodes::Certificates;
use crate::commands::nodes::serving::{Clients, DAMAGED, Handler as _};
use crate::commands::nodes::supervisor::Supervisor;
use commands::Service;
use session::Session;
use settings::Settings;

/// The options of the socket for clients.
#[derive(Args)]
pub(super) struct Resp {
    /// Serve Redis clients at this address; port 0 picks a free port. The end of the input then does not stop the node.
    #[arg(long, value_name = "ADDRESS")]
    resp: Option<String>,

    /// Maximum number of connections to --resp. A further client gets an error. If `ulimit -n` is too low, the node
    /// lowers this maximum with a warning. A limit of 1,024 suffices for 900 clients and four peers.
    // The default leaves room for peers within the usual limit of 1,024 open files.
    #[arg(long, value_name = "N", default_value_t = 900, requires = "resp")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    max_clients: u32,
}

impl Resp {
    /// Returns the configured maximum number of clients, which is 0 without a socket.
    pub(super) fn max_clients(&self) -> usize {
        self.resp.as_ref().map_or(0, |_| self.max_clients as usize)
    }

    /// Opens the socket, if there is one.
    pub(super) fn listen(
        &self,
        certificates: &Certificates,
        durability: Durability,
        cache_bytes: usize,
        max_clients: usize,
    ) -> Result<Option<Clients<CounterHandler>>> {
        let Some(address) = &self.resp else {
            return Ok(None);
        };
        let identity = certificates.identity()?;
        let server = Server::bind(address, identity.as_ref(), max_clients)
            .map_err(|error| anyhow!("{address}: cannot listen: {error}; nothing was changed"))?;
        let service = Service::new(Settings {
            durability,
            cache_bytes,
            max_clients: max_clients as u32,
        });
        Ok(Some(Clients {
            name: "resp",
            address: server.address()?,
            serve: Box::new(move |node| serve(server, service, &node)),
        }))
    }
}

/// Serves rounds of requests, each with one commit, until the node ends or fails.
fn serve(
    mut server: Server<Session>,
    mut service: Service,
    node: &Arc<Supervisor<CounterHandler>>,
) -> Result<()> {
    loop {
        server.wait().context("cannot wait for clients")?;
        let mut guard = node.handler();
        let Some(handler) = guard.as_mut().filter(|_| !node.is_shutting_down()) else {
            return Ok(());
        };
        service.begin_round(server.clients(), Instant::now());
        server.perform(&mut |session, arguments, replies| {
            service.perform(handler, session, arguments, replies)
        });
        let flushed = handler.flush();
        let failure = service.take_fatal().or(flushed.err());
        // Once the lock is free, another thread may start the node again.
        let is_damaged = node.health.is_stopped();
        drop(guard);
        // The last commit of a shutdown may not cover these requests, so they must not be acknowledged.
        if node.is_shutting_down() {
            return Ok(());
        }
        match failure {
            None => server.send(),
            Some(_) if is_damaged => {
                node.health.count_failed_commit();
                server.fail(&format!("DAMAGED {DAMAGED}"));
                server.send();
            }
            Some(failure) => {
                server.fail(&format!("IOERR {}", failure.message));
                server.send();
                return Err(anyhow!(failure.message));
            }
        }
    }
}
