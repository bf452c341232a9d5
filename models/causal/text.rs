//! Formats the names of nodes and messages.

use concord_causal::{MessageId, Node};
use concord_checker::cluster::letter;

/// Returns a node's letter.
pub(super) fn name(node: Node) -> char {
    letter(node.0 as u8)
}

/// Formats a message's id as `a1@7`, where 7 is the incarnation.
pub(crate) fn id_text(id: MessageId) -> String {
    format!("{}{}@{}", name(id.member), id.seq, id.incarnation)
}
