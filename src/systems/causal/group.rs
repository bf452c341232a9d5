//! Fixed groups of nodes, and the settings of one member (spec 1).

use std::sync::Arc;

use crate::{Clock, Name, Node};

/// A fixed group of two or more members with valid, distinct names, sorted bytewise.
///
/// ```
/// use concord_causal::{Group, Node};
///
/// let group = Group::new(["b".into(), "a".into()])?;
/// assert_eq!(group.node("b"), Some(Node(1)));
/// # Ok::<(), concord_causal::GroupError>(())
/// ```
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Group {
    names: Arc<[Name]>,
}

/// Why a list of names is not a valid group.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum GroupError {
    /// There are fewer than 2 or more than 65,535 names.
    #[error("{0} members, expected 2 to 65535")]
    Size(usize),
    /// A name is empty or contains a separator.
    #[error("invalid node name {0:?}: expected a non-empty string without '|', ':', ';', CR, LF")]
    Illegal(Name),
    /// A name occurs twice.
    #[error("{0:?} is named twice")]
    Twice(Name),
}

/// Returns whether `name` is a valid node name (spec 1).
pub(super) fn is_legal(name: &str) -> bool {
    !name.is_empty() && !name.contains(['|', ':', ';', '\r', '\n'])
}

impl Group {
    /// Creates a group from names in any order.
    ///
    /// # Errors
    /// If there are too few or too many names, or one is invalid or repeated.
    pub fn new(names: impl IntoIterator<Item = Name>) -> Result<Self, GroupError> {
        let mut names: Vec<Name> = names.into_iter().collect();
        names.sort_unstable();
        if let Some(name) = names.iter().find(|name| !is_legal(name)) {
            return Err(GroupError::Illegal(name.clone()));
        }
        if let Some(two) = names.windows(2).find(|two| two[0] == two[1]) {
            return Err(GroupError::Twice(two[0].clone()));
        }
        if !(2..=usize::from(u16::MAX)).contains(&names.len()) {
            return Err(GroupError::Size(names.len()));
        }
        Ok(Self {
            names: names.into(),
        })
    }

    /// Returns the number of members.
    pub fn size(&self) -> usize {
        self.names.len()
    }

    /// Returns the member with this name. O(log n).
    pub fn node(&self, name: &str) -> Option<Node> {
        let place = self
            .names
            .binary_search_by(|member| member.as_str().cmp(name));
        place.ok().map(|place| Node(place as u16))
    }

    /// Returns the name of a member.
    ///
    /// # Panics
    /// If `node` is not a member of this group.
    pub fn name(&self, node: Node) -> &Name {
        &self.names[node.index()]
    }

    /// Returns the members' names in byte order.
    pub fn names(&self) -> &[Name] {
        &self.names
    }

    /// Returns the members, ordered by name.
    pub fn nodes(&self) -> impl Iterator<Item = Node> + use<> {
        (0..self.names.len() as u16).map(Node)
    }

    /// Returns all members except `me`.
    pub fn peers(&self, me: Node) -> impl Iterator<Item = Node> + use<> {
        self.nodes().filter(move |node| *node != me)
    }
}

/// A node's immutable configuration.
///
/// ```
/// use concord_causal::{Group, Settings};
///
/// let group = Group::new(["a".into(), "b".into()])?;
/// let me = group.node("b").expect("b is a member");
/// let settings = Settings::new(group, me);
/// assert_eq!(settings.initial.entries(), [0, 0]);
/// # Ok::<(), concord_causal::GroupError>(())
/// ```
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Settings {
    pub group: Group,
    /// This node's identity in the group.
    pub me: Node,
    /// The clock that the group started with: one entry for each member. A directory opens only with the clock with
    /// which it was created.
    pub initial: Clock,
}

impl Settings {
    /// Returns the settings of the member `me` of a group whose clock starts at zero.
    pub fn new(group: Group, me: Node) -> Self {
        let initial = Clock::zero(group.size());
        Self { group, me, initial }
    }
}
