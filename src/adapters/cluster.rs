//! Cluster names, which keep nodes of different deployments from replicating with each other.

use thiserror::Error;

/// The maximum length of a cluster name, in bytes.
const MAX_LEN: usize = 64;

/// The name of a cluster: 1 to 64 ASCII letters, digits, `.`, `_` or `-`.
///
/// A node stores its cluster's name, and replicates only with peers that have the same one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterName(String);

/// An invalid or conflicting cluster name.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum ClusterError {
    /// The text is not a valid name.
    #[error(
        "invalid cluster name {0:?}: expected 1 to {MAX_LEN} ASCII letters, digits, `.`, `_` or `-`"
    )]
    Invalid(String),
    /// The store belongs to another cluster than the node was started for.
    #[error("the store belongs to cluster {stored:?}, not to {given:?}; nothing was changed")]
    Store { stored: String, given: String },
    /// A peer belongs to another cluster, or only one of the two nodes has a cluster name.
    #[error(
        "refused a peer {}: this node is {}",
        membership(theirs),
        membership(ours)
    )]
    Peer {
        ours: Option<String>,
        theirs: Option<String>,
    },
}

fn membership(name: &Option<String>) -> String {
    match name {
        Some(name) => format!("in cluster {name:?}"),
        None => "without a cluster name".to_owned(),
    }
}

impl std::str::FromStr for ClusterName {
    type Err = ClusterError;

    fn from_str(text: &str) -> Result<Self, ClusterError> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        if (1..=MAX_LEN).contains(&text.len()) && text.bytes().all(is_allowed) {
            Ok(Self(text.to_owned()))
        } else {
            Err(ClusterError::Invalid(text.to_owned()))
        }
    }
}

impl ClusterName {
    /// Returns the name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the name under which a node runs. A stored name stays in effect if none is given.
    pub(crate) fn resolve(
        stored: Option<Self>,
        given: Option<&Self>,
    ) -> Result<Option<Self>, ClusterError> {
        match (stored, given) {
            (Some(stored), Some(given)) if stored != *given => Err(ClusterError::Store {
                stored: stored.0,
                given: given.0.clone(),
            }),
            (stored, given) => Ok(stored.or(given.cloned())),
        }
    }

    /// Checks the name that a peer sent in its handshake, which is empty if it has none.
    pub(crate) fn admit(ours: Option<&Self>, theirs: &[u8]) -> Result<(), ClusterError> {
        if ours.map_or("", Self::as_str).as_bytes() == theirs {
            return Ok(());
        }
        let theirs = String::from_utf8_lossy(&theirs[..theirs.len().min(MAX_LEN)]);
        Err(ClusterError::Peer {
            ours: ours.map(|ours| ours.0.clone()),
            theirs: (!theirs.is_empty()).then(|| theirs.into_owned()),
        })
    }
}
