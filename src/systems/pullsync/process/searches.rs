//! Runs a repair: one [`Search`] on each connection, until every configured peer was searched (spec 9.7).

use super::repair::{Candidate, LostChunks, PageState, Search};
use super::{Connection, NodeInput, NodeOutput, Opener, Opening, Output, Process, Step, Store};
use crate::error::{Reason, StoreError};
use crate::message::Message;
use crate::space::{Chunk, Space};
use crate::store::Mode;
use crate::version::without_deleted;

/// The search of the peer on one connection.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Searching<S: Space> {
    pub(super) search: Search<S>,
    /// The request for the stream of each page.
    opening: Opening<S>,
    configured: Option<usize>,
    stream: StreamState<S>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum StreamState<S: Space> {
    /// The page has failed, and is requested again at the next retry.
    Waiting,
    Opening,
    Open(S::Stream),
}

impl<S: Space> Searching<S> {
    pub(super) fn is_waiting(&self) -> bool {
        self.stream == StreamState::Waiting
    }
}

impl<S: Space> Process<S> {
    /// Returns the search that has opened a stream, with its connection.
    pub(super) fn search_on(&self, stream: &S::Stream) -> Option<(u64, &Searching<S>)> {
        let mut searches = self.searches.iter();
        let found = searches.find(|(_, searching)| searching.stream == StreamState::Open(*stream));
        found.map(|(connection, searching)| (*connection, searching))
    }
}

impl<S: Space, T: Store<S>> Step<'_, S, T> {
    pub(super) fn begin_search(&mut self, connection: Connection<S>) {
        if self.process.node.server().is_closed() {
            return;
        }
        let searching = Searching {
            search: Search::new(connection.cursors),
            opening: Opening {
                peer: connection.peer,
                connection: connection.number,
                opener: Opener::Repair,
                incarnation: connection.incarnation,
            },
            configured: connection.configured,
            stream: StreamState::Waiting,
        };
        self.request_page(searching);
    }

    /// Asks for the stream of a search's next page. Ends the search if no page is left, or if the repair has ended.
    fn request_page(&mut self, mut searching: Searching<S>) {
        if !self.store.is_repairing() {
            return;
        }
        let connection = searching.opening.connection;
        if searching.search.next_request().is_some() {
            self.outputs.push(Output::Open(searching.opening));
            return self.keep(searching, StreamState::Opening);
        }
        self.outputs.push(Output::Searched { connection });
        if let Some(configured) = searching.configured {
            self.note_searched(configured);
        }
    }

    fn keep(&mut self, searching: Searching<S>, stream: StreamState<S>) {
        let connection = searching.opening.connection;
        self.process.searches.insert(
            connection,
            Searching {
                stream,
                ..searching
            },
        );
    }

    /// Notes that a configured peer has no more lost chunks, and ends the repair after the last one.
    pub(super) fn note_searched(&mut self, configured: usize) {
        let unsearched = &mut self.process.unsearched;
        let is_last = *unsearched == [configured];
        unsearched.retain(|other| *other != configured);
        if is_last {
            match self.store.end_repair(LostChunks::Keep) {
                Ok(missing) => self.outputs.extend(missing.map(Output::Repaired)),
                Err(error) => self.fail(error),
            }
        }
    }

    pub(super) fn search_opened(&mut self, connection: u64, stream: S::Stream, ruid: u32) {
        let Some(searching) = self.process.searches.get_mut(&connection) else {
            return self.emit(NodeOutput::Reset { stream });
        };
        searching.stream = StreamState::Open(stream);
        let request = searching.search.next_request();
        for message in [Message::Ruid { ruid }].into_iter().chain(request) {
            self.emit(NodeOutput::Send { stream, message });
        }
    }

    pub(super) fn search_unopened(&mut self, connection: u64) {
        if let Some(searching) = self.process.searches.get_mut(&connection) {
            searching.stream = StreamState::Waiting;
        }
    }

    /// Passes a message or the end of a stream to the search that has opened the stream.
    pub(super) fn continue_search(
        &mut self,
        connection: u64,
        stream: S::Stream,
        received: Result<Message<S>, Reason>,
    ) {
        let Some(mut searching) = self.process.searches.remove(&connection) else {
            return;
        };
        match self.receive(&mut searching.search, stream, received) {
            Ok(PageState::Running) => return self.keep(searching, StreamState::Open(stream)),
            Ok(PageState::Complete(chunks)) => match self.store_found(chunks) {
                // The search moves on only now, because it never returns to a page.
                Ok(()) => {
                    self.emit(NodeOutput::Finish { stream });
                    searching.search.advance();
                    return self.request_page(searching);
                }
                Err(error) => self.fail(error),
            },
            Ok(PageState::Failed) => {}
            Err(error) => self.fail(error),
        }
        self.emit(NodeOutput::Reset { stream });
        self.keep(searching, StreamState::Waiting);
    }

    fn receive(
        &mut self,
        search: &mut Search<S>,
        stream: S::Stream,
        received: Result<Message<S>, Reason>,
    ) -> Result<PageState<S>, StoreError> {
        let store = &*self.store;
        let is_missed = |chunk: Candidate<S>| -> Result<bool, StoreError> {
            Ok(!store.has(&chunk.address)? && store.misses(&chunk)?)
        };
        let settings = self.process.node.settings();
        let progress = search.receive(settings, self.process.depth(), received, is_missed)?;
        if let Some(message) = progress.reply {
            self.emit(NodeOutput::Send { stream, message });
        }
        Ok(progress.page)
    }

    /// Stores chunks through the node, which wakes the handlers that wait for them.
    fn store_found(&mut self, chunks: Vec<Chunk<S>>) -> Result<(), StoreError> {
        let chunks = without_deleted(&*self.store, &chunks)?;
        if chunks.is_empty() {
            return Ok(());
        }
        let mut result = Ok(());
        let mode = Mode::Sync;
        for output in self.step_node(NodeInput::Put { mode, chunks }) {
            match output {
                NodeOutput::Placed(placed) => result = placed.map(drop),
                other => self.emit(other),
            }
        }
        result
    }

    /// Ends the search on a connection, without counting its peer as searched.
    pub(super) fn drop_search(&mut self, connection: u64) {
        if let Some(searching) = self.process.searches.remove(&connection)
            && let StreamState::Open(stream) = searching.stream
        {
            self.emit(NodeOutput::Reset { stream });
        }
    }

    /// Fails the running pages of a peer, because the caller is about to drop their streams.
    pub(super) fn interrupt_searches(&mut self, peer: S::Peer) {
        self.process.searches.change_each(|searching| {
            if searching.opening.peer == peer
                && let StreamState::Open(stream) = searching.stream
            {
                self.outputs
                    .push(Output::Node(NodeOutput::Reset { stream }));
                searching.stream = StreamState::Waiting;
            }
        });
    }

    /// Requests the failed pages again.
    pub(super) fn resume_searches(&mut self) {
        for connection in Vec::from_iter(self.process.searches()) {
            let searches = &mut self.process.searches;
            if searches.get(&connection).is_some_and(Searching::is_waiting)
                && let Some(searching) = searches.remove(&connection)
            {
                self.request_page(searching);
            }
        }
    }

    fn fail(&mut self, error: StoreError) {
        self.emit(NodeOutput::Failed(error.into()));
    }
}
