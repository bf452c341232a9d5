//! The puller and the server of the stream model. Each feeds the system's real code from a real frame reader.

use concord_systems::pullsync::bits::BitVector;
use concord_systems::pullsync::exchange::Exchange;
use concord_systems::pullsync::server::{HandlerState, Ranged, Server};
use concord_systems::pullsync::space::Delivery;
use concord_systems::pullsync::store::Timer;
use concord_systems::pullsync::wire::{Kind, Message as Written, Reader, faulty};
use concord_systems::pullsync::{Address, Chunk, Disk, Message, Mode, Real, Storage as _};
use serde::Serialize;

use super::pipe::{Ending, Pipe};
use super::{PULLER, Seen, Stream, display};
use crate::rounds::Rounds;
use crate::violation::violates;

/// The frame reader and the progress of the puller or the server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Line {
    pub(super) reader: Reader,
    pub(super) stage: Stage,
}

/// The progress of the puller or the server in the exchange (spec 6, stream endings).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Stage {
    /// The puller has not sent its request yet.
    Idle,
    /// The exchange is in progress.
    Running,
    /// The side has closed its direction and waits for the other to end.
    Closing,
    /// Both directions ended after a successful exchange.
    Succeeded,
    /// The side failed and reset the stream.
    Failed,
}

impl Line {
    fn new(stage: Stage) -> Self {
        let reader = Reader::default();
        Self { reader, stage }
    }

    pub(super) const fn has_ended(&self) -> bool {
        matches!(self.stage, Stage::Succeeded | Stage::Failed)
    }
}

/// The puller or the server, driven by its frame reader. It fails if a step returns `None`.
pub(super) trait Side {
    fn line(&mut self) -> &mut Line;
    /// Returns the kind of message to read next, or `None` if the side reads no more.
    fn expects(&self) -> Option<Kind>;
    /// Handles a message and writes the response.
    fn take(&mut self, message: Message<Real>, output: &mut Pipe, model: &Stream) -> Option<()>;
    /// Cleans up the failed exchange.
    fn broken(&mut self);

    /// Receives a piece of bytes, and handles every message that it completes.
    fn receive(
        &mut self,
        piece: &[u8],
        (input, output): (&mut Pipe, &mut Pipe),
        model: &Stream,
        seen: &mut Seen,
    ) {
        self.line().reader.push(piece);
        let mut rounds = Rounds::of("the reading of one piece");
        while let Some(kind) = self.expects() {
            rounds.count();
            let Some(read) = faulty::next(&mut self.line().reader, kind, &model.frames).transpose()
            else {
                return;
            };
            let written = input.unread.pop_front();
            seen.misread |= violates!(
                "written_is_read",
                read.as_ref().ok() != written.as_ref(),
                "{} was written, but the reader {}",
                written
                    .as_ref()
                    .map_or("nothing".to_owned(), |it| display::message(model, it)),
                match &read {
                    Ok(other) => format!(
                        "returns a different message, {}",
                        display::message(model, other)
                    ),
                    Err(error) => format!("fails: {error}"),
                }
            );
            let typed = read.ok().and_then(|message| message.typed().ok());
            if typed
                .and_then(|message| self.take(message, output, model))
                .is_none()
            {
                return self.fail(input, output);
            }
        }
    }

    /// Handles the end of the input.
    fn end(
        &mut self,
        ending: Ending,
        (input, output): (&mut Pipe, &mut Pipe),
        model: &Stream,
        seen: &mut Seen,
    ) {
        let error = faulty::end(&self.line().reader, &model.frames);
        let is_cut = ending != Ending::Reset && input.is_within_frame();
        seen.cut |= is_cut;
        seen.clean_cut |= violates!(
            "cut_is_an_error",
            is_cut && error.code() == "eof",
            "the stream ends after byte {} of an incomplete frame, but the reader reports a clean end",
            input.arrived
        );
        match self.line().stage {
            Stage::Closing => {
                self.line().stage = Stage::Succeeded;
                input.stop();
            }
            _ => self.fail(input, output),
        }
    }

    /// Closes this side's output.
    fn succeed(&mut self, output: &mut Pipe) {
        self.line().stage = Stage::Closing;
        output.end(Ending::Closed);
    }

    /// Resets the stream.
    fn fail(&mut self, input: &mut Pipe, output: &mut Pipe) {
        self.broken();
        *self.line() = Line::new(Stage::Failed);
        output.end(Ending::Reset);
        input.stop();
    }
}

/// The pulling side of the stream, with its exchange and disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Client {
    pub(super) line: Line,
    exchange: Option<Exchange<Real>>,
    pub(super) disk: Disk<Real>,
    /// Whether the puller sent its `Want` message together with the request, before the offer.
    pub(super) early: bool,
    /// The highest bin ID that the exchange covered, once it has succeeded.
    pub(super) topmost: Option<u64>,
}

impl Client {
    pub(super) fn new(disk: Disk<Real>) -> Self {
        Self {
            line: Line::new(Stage::Idle),
            exchange: None,
            disk,
            early: false,
            topmost: None,
        }
    }

    /// Requests all chunks that the server will have. With `early`, also sends a want with all bits set.
    pub(super) fn request(&mut self, early: bool, up: &mut Pipe, model: &Stream) -> Option<()> {
        if self.line.stage != Stage::Idle {
            return None;
        }
        let (exchange, messages) = Exchange::open(0, 1, model.uploads.into(), 1).ok()?;
        let want = Message::Want {
            bit_vector: vec![0xff].into(),
        };
        for message in messages.into_iter().chain(early.then_some(want)) {
            write(up, message, model)?;
        }
        self.exchange = Some(exchange);
        self.early = early;
        self.line.stage = Stage::Running;
        Some(())
    }

    fn store(&mut self, kept: &[Chunk<Real>]) -> Option<()> {
        if !kept.is_empty() {
            self.disk.put(Mode::Sync, kept).ok()?;
        }
        Some(())
    }

    fn offered(
        &mut self,
        (topmost, hashes): (u64, &[Address]),
        up: &mut Pipe,
        model: &Stream,
    ) -> Option<()> {
        let disk = &self.disk;
        let exchange = self.exchange.as_mut()?;
        let has = |address: &Address| disk.has(address);
        let offered = exchange.offer(topmost, hashes, has, &model.how).ok()?;
        if let Some(want) = offered.want.filter(|_| !self.early) {
            let bit_vector = BitVector::to_bytes(&want);
            write(up, Message::Want { bit_vector }, model)?;
        }
        self.topmost = offered.topmost;
        Some(())
    }

    fn delivered(&mut self, delivery: Delivery<Real>, model: &Stream) -> Option<()> {
        let exchange = self.exchange.as_mut()?;
        let taken = exchange
            .delivery(
                delivery,
                |address| self.disk.has(address),
                &model.batches,
                &model.how,
            )
            .ok()?;
        if let Some(complete) = taken.complete {
            self.store(&complete.kept)?;
            self.topmost = Some(complete.topmost);
        }
        Some(())
    }
}

impl Side for Client {
    fn line(&mut self) -> &mut Line {
        &mut self.line
    }

    fn expects(&self) -> Option<Kind> {
        match (self.line.stage, &self.exchange) {
            (Stage::Running, Some(exchange)) if exchange.is_delivering() => Some(Kind::Delivery),
            (Stage::Running, Some(_)) => Some(Kind::Offer),
            _ => None,
        }
    }

    fn take(&mut self, message: Message<Real>, up: &mut Pipe, model: &Stream) -> Option<()> {
        match message {
            Message::Offer {
                topmost, hashes, ..
            } => self.offered((topmost, &hashes), up, model)?,
            Message::Delivery(delivery) => self.delivered(delivery, model)?,
            _ => return None,
        }
        if self.topmost.is_some() {
            self.succeed(up);
        }
        Some(())
    }

    /// Stores the chunks that arrived before the failure (spec 7, rule 8).
    fn broken(&mut self) {
        let kept = self
            .exchange
            .as_mut()
            .map(|exchange| exchange.broken().kept);
        self.store(&kept.unwrap_or_default())
            .expect("a disk that is a value never fails");
    }
}

/// Returns an offer without fingerprints, whose bytes would only add positions at which to cut the stream.
fn offer(topmost: u64, hashes: Vec<Address>) -> Message<Real> {
    Message::Offer {
        topmost,
        hashes,
        fingerprints: Vec::new(),
    }
}

/// The stream's id at the server.
const STREAM: u64 = 1;

/// The serving side of the stream, with its server and disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Serving {
    pub(super) line: Line,
    server: Server<Real>,
    pub(super) disk: Disk<Real>,
}

impl Serving {
    pub(super) fn new(server: Server<Real>, disk: Disk<Real>) -> Self {
        Self {
            line: Line::new(Stage::Running),
            server,
            disk,
        }
    }

    /// Stores an uploaded chunk, and resumes a handler that waits for one.
    pub(super) fn upload(
        &mut self,
        chunk: Chunk<Real>,
        pipes: (&mut Pipe, &mut Pipe),
        model: &Stream,
    ) {
        let put = self.disk.put(Mode::Upload, &[chunk]);
        put.expect("a disk that is a value never fails");
        if let Some(HandlerState::Waiting { .. }) = self.state() {
            let ranged = self.server.poll(&self.disk, STREAM, Timer::Pending);
            let (up, down) = pipes;
            if ranged
                .ok()
                .and_then(|ranged| self.answer(ranged, down, model))
                .is_none()
            {
                self.fail(up, down);
            }
        }
    }

    /// Returns whether the server holds a `Want` message that arrived before its offer.
    pub(super) fn keeps_early_want(&self) -> bool {
        let handler = self.server.handler(&STREAM);
        handler.is_some_and(|handler| handler.early.is_some())
    }

    fn state(&self) -> Option<&HandlerState<Real>> {
        self.server.handler(&STREAM).map(|handler| &handler.state)
    }

    fn answer(&mut self, ranged: Ranged<Real>, down: &mut Pipe, model: &Stream) -> Option<()> {
        match ranged {
            Ranged::Waiting { .. } => Some(()),
            Ranged::Empty { topmost } => {
                let hashes = Vec::new();
                write(down, offer(topmost, hashes), model)?;
                self.finish(down);
                Some(())
            }
            Ranged::Offered { topmost, hashes } => {
                write(down, offer(topmost, hashes), model)?;
                let early = self.server.handler(&STREAM)?.early.clone();
                early.map_or(Some(()), |want| self.deliver(&want, down, model))
            }
        }
    }

    fn deliver(&mut self, bit_vector: &[u8], down: &mut Pipe, model: &Stream) -> Option<()> {
        let ending = self.server.want(&self.disk, STREAM, bit_vector).ok()?;
        for chunk in ending.deliveries {
            write(down, Message::Delivery(chunk.into()), model)?;
        }
        self.finish(down);
        Some(())
    }

    fn finish(&mut self, down: &mut Pipe) {
        self.server.forget(STREAM);
        self.succeed(down);
    }
}

impl Side for Serving {
    fn line(&mut self) -> &mut Line {
        &mut self.line
    }

    fn expects(&self) -> Option<Kind> {
        match (self.line.stage, self.state()) {
            (Stage::Running, None) => Some(Kind::Ruid),
            (Stage::Running, Some(HandlerState::Open)) => Some(Kind::GetRange),
            (Stage::Running, Some(HandlerState::Waiting { .. } | HandlerState::Offered { .. })) => {
                Some(Kind::Want)
            }
            _ => None,
        }
    }

    fn take(&mut self, message: Message<Real>, down: &mut Pipe, model: &Stream) -> Option<()> {
        match message {
            Message::Ruid { ruid } => {
                self.server.open(STREAM, PULLER, ruid).ok()?;
                Some(())
            }
            Message::GetRange { bin, from, to } => {
                let range = (bin, from, to);
                let ranged = self
                    .server
                    .range(&self.disk, STREAM, range, Timer::Pending)
                    .ok()?;
                self.answer(ranged, down, model)
            }
            Message::Want { bit_vector } => match self.state()? {
                HandlerState::Waiting { .. } => {
                    self.server.early_want(STREAM, bit_vector);
                    Some(())
                }
                _ => self.deliver(&bit_vector, down, model),
            },
            _ => None,
        }
    }

    fn broken(&mut self) {
        self.server.broken(STREAM);
        self.server.forget(STREAM);
    }
}

fn write(pipe: &mut Pipe, message: Message<Real>, model: &Stream) -> Option<()> {
    pipe.write(Written::untyped(message), &model.frames).ok()
}
