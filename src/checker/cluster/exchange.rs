//! The queries and publications of a [`Protocol`] that exchanges content-addressed blocks.

use super::protocol::Protocol;

/// The two ways of communicating, besides messages, for whose outcome a node waits.
///
/// A *query* goes to no particular peer, and any peer with the data may answer it, as in a fetch by content address. A
/// *publication* is a broadcast that can fail. The node gets their outcomes as [`Event::Answered`](super::Event::Answered)
/// and [`Event::Published`](super::Event::Published).
///
/// A protocol with queries or publications implements this trait, and returns `self` from [`Protocol::exchange`].
pub trait Exchange<P: Protocol> {
    /// Returns the machine's outstanding queries. Defaults to none.
    fn queries(&self, _machine: &P::Machine) -> Vec<P::Query> {
        Vec::new()
    }

    /// Returns whether an outstanding query may time out.
    fn may_give_up(&self, _machine: &P::Machine, _query: &P::Query) -> bool {
        true
    }

    /// Returns a running machine's answer to a peer's query. Defaults to no answer.
    fn answer(&self, _machine: &P::Machine, _query: &P::Query) -> Option<P::Answer> {
        None
    }

    /// Returns a damaged form of `answer`, or `None` if such damage is not modeled.
    fn corrupt(&self, _answer: P::Answer) -> Option<P::Answer> {
        None
    }

    /// Returns the broadcasts whose outcome the machine is waiting for, each with its ticket. Defaults to none.
    fn publications(&self, _machine: &P::Machine) -> Vec<(u32, P::Message)> {
        Vec::new()
    }

    /// Returns whether any machine ever makes a query. This determines which action kinds are declared.
    fn has_queries(&self) -> bool {
        true
    }

    /// Returns whether any machine ever waits for a publication. This determines which action kinds are declared.
    fn has_publications(&self) -> bool {
        true
    }

    /// Formats a query for display.
    fn query_text(&self, query: &P::Query) -> String {
        format!("{query:?}")
    }

    /// Formats a publication's ticket for display.
    fn ticket_text(&self, ticket: u32) -> String {
        format!("#{ticket}")
    }
}

/// The exchange of a protocol that has only messages.
impl<P: Protocol> Exchange<P> for () {
    fn has_queries(&self) -> bool {
        false
    }

    fn has_publications(&self) -> bool {
        false
    }
}
