//! `CONFIG GET` and `INFO`, which report the node's settings and state under the names that Redis has for them.

use std::time::Duration;

use super::commands::{Refusal, Service};
use super::keys::matches;
use super::session::{REDIS_VERSION, short};
use crate::adapters::Durability;
use crate::adapters::counter::Status;
use crate::adapters::resp::{MAX_BUFFERED_BYTES, Replies};

/// The flags of the node that its clients can read.
pub(super) struct Settings {
    pub(super) durability: Durability,
    pub(super) cache_bytes: usize,
    pub(super) max_clients: u32,
}

impl Settings {
    /// Returns the argument of `--durability`.
    fn durability(&self) -> String {
        match self.durability {
            Durability::EachIncrement => "each".to_owned(),
            Durability::Every(period) => format!("every={}", period.as_millis()),
            Durability::OnDemand => "on-demand".to_owned(),
        }
    }

    /// Returns the strongest policy of Redis whose promise the node keeps.
    fn appendfsync(&self) -> &'static str {
        match self.durability {
            Durability::EachIncrement => "always",
            Durability::Every(period) if period <= Duration::from_secs(1) => "everysec",
            Durability::Every(_) | Durability::OnDemand => "no",
        }
    }

    /// Replies with the settings that match a pattern.
    pub(super) fn get(&self, patterns: &[&[u8]], replies: &mut Replies) -> Result<(), Refusal> {
        let settings = [
            ("appendfsync", self.appendfsync()),
            ("appendonly", "yes"),
            ("databases", "1"),
            ("durability", &self.durability()),
            ("maxclients", &self.max_clients.to_string()),
            ("maxmemory", &self.cache_bytes.to_string()),
            ("maxmemory-clients", &MAX_BUFFERED_BYTES.to_string()),
            ("maxmemory-policy", "noeviction"),
            ("save", ""),
            ("timeout", "0"),
        ];
        for pattern in patterns {
            short(pattern)?;
        }
        let mut found = Vec::new();
        for (name, value) in settings {
            if let Some(name) = patterns
                .iter()
                .find_map(|pattern| matched_name(pattern, name.as_bytes()))
            {
                found.push((name, value));
            }
        }
        replies.map(found.len());
        for (name, value) in found {
            replies.bulk(name);
            replies.bulk(value);
        }
        Ok(())
    }
}

/// Returns a setting's name if it matches the pattern. As in Redis, a pattern without wildcards keeps its own case.
fn matched_name<'a>(pattern: &'a [u8], name: &'a [u8]) -> Option<&'a [u8]> {
    if pattern.iter().any(|byte| b"*?[".contains(byte)) {
        matches(&pattern.to_ascii_lowercase(), name).then_some(name)
    } else {
        pattern.eq_ignore_ascii_case(name).then_some(pattern)
    }
}

/// Returns the requested sections of `INFO`, by default all.
pub(super) fn info(service: &Service, status: &Status, requested: &[&[u8]]) -> String {
    let settings = &service.settings;
    let sections = [
        (
            "Server",
            format!(
                "redis_version:{REDIS_VERSION}\nredis_mode:standalone\nserver_name:concord\nconcord_version:{}\n\
                 process_id:{}\nuptime_in_seconds:{}\n",
                env!("CARGO_PKG_VERSION"),
                std::process::id(),
                service.started.elapsed().as_secs(),
            ),
        ),
        (
            "Clients",
            format!(
                "connected_clients:{}\nmaxclients:{}\n",
                service.clients, settings.max_clients
            ),
        ),
        (
            "Memory",
            format!(
                "maxmemory:{}\nmaxmemory_policy:noeviction\n",
                settings.cache_bytes
            ),
        ),
        (
            "Persistence",
            // A node answers only once its store is open. Clients wait for `loading:0` before their first command, so
            // it must not depend on peers.
            format!(
                "loading:0\naof_enabled:1\ndurability:{}\n",
                settings.durability()
            ),
        ),
        (
            "Stats",
            format!("total_commands_processed:{}\n", service.commands),
        ),
        (
            "Replication",
            format!(
                "role:master\nconnected_peers:{}\ncomplete:{}\nrepairing:{}\n",
                status.peers.len(),
                u8::from(status.is_complete),
                u8::from(status.is_repairing),
            ),
        ),
        ("Cluster", "cluster_enabled:0\n".to_owned()),
    ];
    let is_requested = |section: &str| {
        let names = [section, "all", "default", "everything"];
        let is_named = |given: &&[u8]| {
            names
                .iter()
                .any(|name| name.as_bytes().eq_ignore_ascii_case(given))
        };
        requested.is_empty() || requested.iter().any(is_named)
    };
    let sections = sections.iter().filter(|(name, _)| is_requested(name));
    let texts = sections.map(|(name, fields)| format!("# {name}\n{fields}"));
    Vec::from_iter(texts).join("\n").replace('\n', "\r\n")
}
