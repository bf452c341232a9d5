//! Properties and variants of the `pullsync/stream` model.

use concord_systems::pullsync::{Storage as _, Strategies, wire};

use crate::checker::{Fairness, Stated};
use crate::registry::{Budget, Status, VariantOf};
use crate::violation::{always, braced, holds, leads_to};

use super::{Stage, State, Stream, display};

type Claim = crate::checker::Claim<Stream>;

pub(super) fn properties(_: &Stream) -> Vec<Stated<Stream>> {
    vec![
        always!("written_is_read", |_, state| !state.seen.misread)
            .stated(
                "Every frame that one side writes is decoded by the other side as the same \
                 message, however its bytes are split.",
            )
            .witness("frames_together"),
        always!("cut_is_an_error", |_, state| !state.seen.clean_cut)
            .stated(
                "A stream that ends in the middle of a frame is never reported as a clean end of \
                 stream.",
            )
            .witness("frame_cut"),
        always!("stored_is_what_was_sent", |model, state| {
            holds!(
                is_subset(state) && (!succeeded(state) || is_whole(state)),
                "the puller ({}) has {}, but the server has {}",
                display::stage(&state.client.line),
                display::chunks(model, &state.client.disk),
                display::chunks(model, &state.serving.disk)
            )
        })
        .stated(
            "Every chunk that the puller stores is byte-identical to the server's. After a \
             successful exchange, the puller has the whole page.",
        )
        .witness("partial_batch"),
        leads_to!("exchange_ends", has_begun, has_ended, Fairness::default())
            .stated(
                "Once a request is sent and all uploads are made, both sides eventually finish, \
                 however the bytes are split and the two directions interleave.",
            )
            .witness("early_want_answered"),
        Claim::sometimes("frames_together", |_, state| state.seen.together)
            .stated("One read completed two frames."),
        Claim::sometimes("frame_in_pieces", |_, state| {
            state.up.is_within_frame() && !state.serving.line.has_ended()
        })
        .stated("Only a part of a frame has arrived."),
        Claim::sometimes("frame_cut", |_, state| state.seen.cut)
            .stated("A stream ended in the middle of a frame."),
        Claim::sometimes("early_want_kept", |_, state| {
            state.serving.keeps_early_want()
        })
        .stated("The server buffered a want message that arrived before its offer."),
        Claim::sometimes("early_want_answered", |model, state| {
            state.client.early && has_ended(model, state) && succeeded(state)
        })
        .stated(
            "An exchange succeeded although its want message was sent together with the request.",
        ),
        Claim::sometimes("partial_batch", |_, state| {
            state.client.line.stage == Stage::Failed && state.client.disk.held().next().is_some()
        })
        .stated("An exchange failed after a chunk was delivered, and that chunk was stored."),
    ]
}

fn has_begun(_: &Stream, state: &State) -> bool {
    state.client.line.stage != Stage::Idle
}

pub(super) fn has_ended(model: &Stream, state: &State) -> bool {
    holds!(
        state.client.line.has_ended() && state.serving.line.has_ended(),
        "the puller is {} with unread {}, and the server is {} with unread {}",
        display::stage(&state.client.line),
        braced(display::unread(model, &state.down)),
        display::stage(&state.serving.line),
        braced(display::unread(model, &state.up))
    )
}

fn succeeded(state: &State) -> bool {
    matches!(state.client.line.stage, Stage::Closing | Stage::Succeeded)
}

/// Returns whether each of the puller's chunks equals the server's.
fn is_subset(state: &State) -> bool {
    let (ours, theirs) = (&state.client.disk, &state.serving.disk);
    let mut held = ours.held();
    held.all(|address| ours.chunk(address) == theirs.chunk(address))
}

/// Returns whether the puller has every chunk up to the `topmost` bin ID of its exchange.
fn is_whole(state: &State) -> bool {
    let entries = state.serving.disk.entries(0);
    let mut entries = entries.take_while(|(number, _)| Some(*number) <= state.client.topmost);
    entries.all(|(_, address)| state.client.disk.has(&address) == Ok(true))
}

/// Returns the model without seeded bugs.
pub(super) fn correct(budget: Budget) -> Stream {
    match budget {
        Budget::Quick => Stream::new(2, 1),
        Budget::Full => Stream::new(3, 2),
    }
}

type Variant = VariantOf<Stream>;

pub(super) fn variants() -> Vec<Variant> {
    use Status::Present;
    const FRAMES: wire::Strategies = wire::Strategies::UPSTREAM;
    vec![
        Variant::upstream(
            "upstream",
            &["D9", "D10", "D12"],
            &["cut_is_an_error", "written_is_read", "exchange_ends"],
            Present,
            "The upstream stream handling, with all its defects.",
            |stream| {
                stream.how = Strategies::UPSTREAM;
                stream.frames = FRAMES;
            },
        ),
        Variant::upstream(
            "cut_read_as_end",
            &["D9"],
            &["cut_is_an_error"],
            Present,
            "A stream that is cut between a frame's length and its body is reported as a clean \
             end of stream.",
            |stream| stream.frames.frame_end = FRAMES.frame_end,
        ),
        Variant::upstream(
            "oversized_frame_written",
            &["D10"],
            &["written_is_read"],
            Present,
            "The writer does not enforce the maximum frame size, so the reader refuses its frame.",
            |stream| stream.frames.oversized = FRAMES.oversized,
        ),
        Variant::upstream(
            "early_want_lost",
            &["D12"],
            &["exchange_ends"],
            Present,
            "The server replaces its buffered reader after the range request, and loses a want \
             message that was already buffered.",
            |stream| {
                stream.how.early_want = Strategies::UPSTREAM.early_want;
                stream.frames.leftover = FRAMES.leftover;
            },
        ),
        Variant::mutant(
            "body_in_one_read",
            &["stored_is_what_was_sent"],
            "The reader fills a frame's body with a single read, and pads the missing bytes with \
             zeros.",
            |stream| stream.frames.body = wire::Body::OneRead,
        ),
    ]
}
