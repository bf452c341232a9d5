//! Switches between correct and defective behavior: one per known upstream defect (spec 11) or additional seeded bug.

use serde::Serialize;

use crate::choices::choices;

/// The correct or defective behaviors that a node uses. Production nodes use [`Strategies::CORRECT`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Strategies {
    /// The behavior of interval sets (D1 to D5, D7).
    pub intervals: Intervals,
    /// How an invalid bin in a request is handled (D22).
    pub bin: BinCheck,
    /// How an invalid range in a request is handled (D23).
    pub range: RangeCheck,
    /// How a bin's cursor is computed (D30).
    pub cursor: Cursor,
    /// How a failed index scan is handled (D31).
    pub failed_scan: FailedScan,
    /// Whether cached chunks count as present (D20).
    pub presence: Presence,
    /// How chunks deleted after the offer are handled (D29).
    pub collected: Collected,
    /// How a repeated hash in an offer is handled (D13).
    pub repeats: Repeats,
    /// How a zero hash in an offer is handled (D14).
    pub zero: ZeroAddress,
    /// How an offer's topmost ID is validated (D15, D16).
    pub topmost: Topmost,
    /// How an unverifiable stamp is handled (D17).
    pub stamps: Stamps,
    /// Whether a put error after a broken stream is reported (D18).
    pub put_error: PutError,
    /// When received chunks are reported (D19).
    pub hook: Hook,
    /// Whether a partly delivered page is sealed (D43).
    pub partial: Partial,
    /// Whether ruids are scoped by peer (D24).
    pub keys: Keys,
    /// Which registration an ending handler removes (D25).
    pub unregister: Unregister,
    /// How a cancel that precedes its handler is handled (D26).
    pub early_cancel: EarlyCancel,
    /// How a want that precedes the offer is handled (D12).
    pub early_want: EarlyWant,
    /// The effect of closing the node twice (D33).
    pub second_close: SecondClose,
    /// The deadline for sending a cancel (D27).
    pub cancel_deadline: CancelDeadline,
    /// Whether a cancel is sent for a stream that never opened (D28).
    pub unopened: Unopened,
    /// Whether sealing is atomic (D35).
    pub sealing: Sealing,
    /// Whether a failed worker is restarted (D36).
    pub failed_worker: FailedWorker,
    /// Whether a dropped peer's cursors are kept (D37).
    pub returning: Returning,
    /// How a cursor list of the wrong length is handled (D38).
    pub wrong_length: WrongLength,
    /// Whether cursor fetches are concurrent (D39).
    pub fetching: Fetching,
    /// How an interval set beyond the peer's cursor is handled (D40).
    pub lost_database: LostDatabase,
    /// Whether eviction resets the interval sets (D41).
    pub eviction: Eviction,
    /// How workers choose their ranges (D42).
    pub ranges: Ranges,
    /// Where a live worker resumes after a failure (D44).
    pub live_retry: LiveRetry,
    /// How storage keys are matched to bins (D45).
    pub keys_of_bins: KeysOfBins,
    /// When writes that peers can observe are synced.
    pub syncing: Syncing,
    /// Whether delivered chunks are validated.
    pub content: Content,
    /// Whether unsolicited deliveries are accepted.
    pub solicited: Solicited,
    /// Whether offers respect the page limit.
    pub pages: Pages,
    /// How a repeated put of an indexed chunk is handled.
    pub again: Again,
    /// How the next bin ID is chosen.
    pub numbers: Numbers,
    /// Whether a disconnected peer's handlers are cancelled.
    pub gone: Gone,
    /// How a peer's lost or restored store is detected.
    pub epochs: Epochs,
    /// How a repeated upload with another stamp is handled.
    pub restamped: Restamped,
}

/// The correct or defective behaviors of interval set insertion, search and parsing.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Intervals {
    /// How a range inside an existing one is added (D1).
    pub inside: Inside,
    /// How arithmetic at `u64::MAX` behaves (D2).
    pub edge: Edge,
    /// How an inverted range is handled (D3).
    pub inverted: Inverted,
    /// The gap reported for a full set (D4).
    pub full: Full,
    /// How a gap that ends at 0 is reported (D5).
    pub zero_end: ZeroEnd,
    /// Whether parsing replaces a set atomically (D7).
    pub parse: Parse,
}

choices! {
    /// The effect of adding a range that lies inside an existing one.
    Inside {
        /// The set is unchanged (spec 4).
        Merged,
        /// Both ranges are stored (D1).
        Kept,
    }
    /// The arithmetic that finds the neighbours of a range ending at `u64::MAX`.
    Edge {
        /// Addition saturates (spec 4).
        Saturating,
        /// Addition wraps to 0 (D2).
        Wrapping,
    }
    /// The effect of adding an inverted range.
    Inverted {
        /// The range is rejected (spec 4).
        Refused,
        /// The range is stored (D3).
        Stored,
    }
    /// The gap reported for a set that contains every number.
    Full {
        /// No gap (spec 4).
        Nothing,
        /// A gap that starts at 0 (D4).
        FromZero,
    }
    /// The interpretation of a gap that ends at 0.
    ZeroEnd {
        /// The gap is bounded by 0 (spec 4).
        Bound,
        /// The gap is unbounded (D5).
        Unbounded,
    }
    /// How parsing replaces an existing set.
    Parse {
        /// Atomically: an error leaves the set unchanged (spec 4).
        Whole,
        /// Range by range, so parts of the old set may remain (D7).
        Piecewise,
    }
    /// The handling of a requested bin outside 0..=31.
    BinCheck {
        /// The request is rejected (spec 3.1).
        Refused,
        /// The bin is truncated to eight bits (D22).
        Truncated,
    }
    /// The handling of a requested range that is inverted or ends at 0.
    RangeCheck {
        /// The request is rejected (spec 3.1).
        Refused,
        /// An inverted range yields an empty page, and an end of 0 means unbounded (D23).
        Served,
    }
    /// The definition of a bin's cursor.
    Cursor {
        /// The highest ID ever assigned (spec 3).
        EverAssigned,
        /// The highest ID of an undeleted entry (D30).
        Surviving,
    }
    /// The result of a failed scan of the pull index.
    FailedScan {
        /// The error is reported (spec 3.1).
        Reported,
        /// The page is reported as complete up to the end of the range (D31).
        Complete,
    }
    /// The chunks that a puller considers present.
    Presence {
        /// Only chunks in the pull index (spec 3).
        Index,
        /// All chunks whose data is stored, including cached ones (D20).
        Data,
    }
    /// The handling of wanted chunks that were deleted after the offer.
    Collected {
        /// The remaining chunks are delivered (spec 8.1).
        LeftOut,
        /// No chunk is delivered (D29).
        NothingDelivered,
    }
    /// The handling of a hash that occurs twice in an offer.
    Repeats {
        /// The chunk is requested once (spec 7).
        Once,
        /// The chunk is requested twice (D13).
        EachTime,
    }
    /// The handling of a zero hash in an offer.
    ZeroAddress {
        /// The offer is rejected (spec 7).
        Refused,
        /// The chunk is requested (D14).
        Wanted,
    }
    /// The accepted values of an offer's topmost ID.
    Topmost {
        /// Any value in the requested range, except `u64::MAX` (spec 7).
        Checked,
        /// Any value except `u64::MAX` (D15).
        Unchecked,
        /// Any value, including `u64::MAX` (D15, D16).
        MaxAllowed,
    }
    /// The handling of a delivered chunk whose stamp fails verification.
    Stamps {
        /// The chunk is skipped (spec 7).
        LeftOut,
        /// The exchange fails (D17).
        Fatal,
        /// The exchange fails if the chunk is the page's last (D17, after upstream's first repair).
        FatalIfLast,
    }
    /// The error reported when a put fails after the stream broke.
    PutError {
        /// The put error is reported (spec 7).
        Reported,
        /// The read error is reported, which hides the put error (D18).
        Hidden,
    }
    /// When the hook for received chunks is called.
    Hook {
        /// After the chunks are stored (spec 7).
        AfterPut,
        /// When a chunk is accepted, before it is stored (D19).
        BeforePut,
    }
    /// The handling of a page that was only partly delivered.
    Partial {
        /// The delivered chunks are stored, and no range is sealed (spec 7).
        Unsealed,
        /// The delivered chunks are stored, and the whole page is sealed (D43).
        Sealed,
    }
    /// The scope within which a ruid identifies a handler.
    Keys {
        /// Each peer has its own ruids (spec 8.1).
        PerPeer,
        /// All peers share one table of ruids (D24).
        Shared,
    }
    /// The registration that an ending handler removes.
    Unregister {
        /// Only the handler's own registration (spec 8.1).
        Own,
        /// Any registration under the handler's key (D25).
        Key,
    }
    /// The handling of a cancel that matches no handler.
    EarlyCancel {
        /// The cancel is kept as pending (spec 8.3).
        Pending,
        /// The cancel is dropped (D26).
        Forgotten,
    }
    /// The handling of a want that arrives before the offer is sent.
    EarlyWant {
        /// The want is kept (spec 6).
        Kept,
        /// The want is lost (D12).
        Lost,
    }
    /// The effect of closing a node twice.
    SecondClose {
        /// The second close has no effect (spec 8.4).
        Harmless,
        /// The second close crashes the node (D33).
        Fatal,
    }
    /// The deadline under which a cancel is sent.
    CancelDeadline {
        /// The cancel has its own deadline (spec 7).
        Own,
        /// The cancel shares the exchange's deadline, so it is not sent after a timeout (D27).
        OfExchange,
    }
    /// The handling of a stream that could not be opened.
    Unopened {
        /// No cancel is sent (spec 7).
        NothingCanceled,
        /// A cancel is sent for ruid 0 (D28).
        ZeroCanceled,
    }
    /// How a range is sealed.
    Sealing {
        /// The interval set is read, extended and written atomically (spec 9.4).
        OneStep,
        /// The interval set is read when the exchange begins, so concurrent seals are lost (D35).
        ReadEarly,
    }
    /// The handling of a failed worker.
    FailedWorker {
        /// The worker restarts at the next topology change (spec 9.1).
        StartedAgain,
        /// The worker is not restarted while its bin is active (D36).
        LeftAlone,
    }
    /// The handling of a dropped peer's cursors.
    Returning {
        /// The cursors are discarded (spec 9.1).
        Forgotten,
        /// The stale cursors are reused when the peer returns (D37).
        Kept,
    }
    /// The handling of a cursor list of the wrong length.
    WrongLength {
        /// The list is discarded (spec 9.2).
        Discarded,
        /// The list is kept, and the bins beyond it are never started (D38).
        Kept,
    }
    /// How cursors are fetched.
    Fetching {
        /// From all peers at once (9.1).
        Concurrent,
        /// From one peer at a time (D39).
        OneByOne,
    }
    /// The handling of an interval set that extends beyond the peer's cursor.
    LostDatabase {
        /// The set is deleted (spec 9.2).
        Reset,
        /// The set is kept (D40).
        Kept,
    }
    /// The handling of interval sets that cover evicted chunks.
    Eviction {
        /// The sets are deleted (spec 9.5).
        Reset,
        /// The sets are kept (D41).
        Kept,
    }
    /// The ranges with which workers start.
    Ranges {
        /// Workers start at the first missing ID (spec 9.3).
        Missing,
        /// The historical worker requests up to the cursor, and the live worker after it, including sealed IDs (D42).
        ByCursor,
    }
    /// Where a live worker resumes after a failure.
    LiveRetry {
        /// At the first missing ID above the cursor (spec 9.3).
        Missing,
        /// At ID 1 (D44).
        One,
    }
    /// How the storage keys of interval sets are matched to a bin.
    KeysOfBins {
        /// By the whole key (spec 4).
        Whole,
        /// By prefix, so bin 1 also matches bins 10 to 19 (D45).
        Prefix,
    }
    /// When a put or a deletion is synced.
    Syncing {
        /// Before any peer can observe the change.
        BeforeTold,
        Later,
    }
    /// The handling of a delivered chunk whose data does not match its address.
    Content {
        /// The exchange fails (spec 7).
        Checked,
        /// The invalid chunk is stored.
        Unchecked,
    }
    /// The handling of a delivered chunk that was not requested.
    Solicited {
        /// The exchange fails (spec 7).
        Checked,
        /// The chunk is stored in place of the next requested one.
        Unchecked,
    }
    /// Whether offers respect the page limit.
    Pages {
        /// Offers stay within the limit (spec 3.1).
        Limited,
        /// Offers may exceed the limit by one hash.
        OneMore,
    }
    /// The effect of putting a chunk that is already indexed.
    Again {
        /// The chunk is unchanged (spec 3).
        LeftAlone,
        /// The chunk gets an additional ID.
        Numbered,
    }
    /// The bin ID that is assigned next.
    Numbers {
        /// One above the highest ID ever assigned (spec 3).
        AfterHighest,
        /// One above the highest ID of an undeleted entry.
        AfterSurviving,
    }
    /// How a peer's lost or restored store is detected.
    Epochs {
        /// The peer's epochs show up to which ID the interval sets are still valid (spec 9.2).
        Followed,
        /// Only an interval set beyond the peer's cursor reveals the loss.
        Ignored,
    }
    /// The effect of uploading an indexed chunk with another stamp.
    Restamped {
        /// The chunk gets the new stamp and the next ID of its bin (spec 3).
        Numbered,
        /// The chunk gets the new stamp, but keeps its ID.
        InPlace,
        /// The chunk keeps its old stamp.
        Ignored,
    }
    /// The handling of a disconnected peer's handlers.
    Gone {
        /// The handlers are cancelled (spec 8.4).
        Canceled,
        /// The handlers keep running.
        LeftRunning,
    }
}

impl Intervals {
    /// The behavior that the specification requires.
    pub const CORRECT: Self = Self {
        inside: Inside::Merged,
        edge: Edge::Saturating,
        inverted: Inverted::Refused,
        full: Full::Nothing,
        zero_end: ZeroEnd::Bound,
        parse: Parse::Whole,
    };

    /// Upstream's behavior, with all its interval set defects.
    pub const UPSTREAM: Self = Self {
        inside: Inside::Kept,
        edge: Edge::Wrapping,
        inverted: Inverted::Stored,
        full: Full::FromZero,
        zero_end: ZeroEnd::Unbounded,
        parse: Parse::Piecewise,
    };
}

impl Default for Intervals {
    fn default() -> Self {
        Self::CORRECT
    }
}

impl Strategies {
    /// The behavior that the specification requires.
    pub const CORRECT: Self = Self {
        intervals: Intervals::CORRECT,
        bin: BinCheck::Refused,
        range: RangeCheck::Refused,
        cursor: Cursor::EverAssigned,
        failed_scan: FailedScan::Reported,
        presence: Presence::Index,
        collected: Collected::LeftOut,
        repeats: Repeats::Once,
        zero: ZeroAddress::Refused,
        topmost: Topmost::Checked,
        stamps: Stamps::LeftOut,
        put_error: PutError::Reported,
        hook: Hook::AfterPut,
        partial: Partial::Unsealed,
        keys: Keys::PerPeer,
        unregister: Unregister::Own,
        early_cancel: EarlyCancel::Pending,
        early_want: EarlyWant::Kept,
        second_close: SecondClose::Harmless,
        cancel_deadline: CancelDeadline::Own,
        unopened: Unopened::NothingCanceled,
        sealing: Sealing::OneStep,
        failed_worker: FailedWorker::StartedAgain,
        returning: Returning::Forgotten,
        wrong_length: WrongLength::Discarded,
        fetching: Fetching::Concurrent,
        lost_database: LostDatabase::Reset,
        eviction: Eviction::Reset,
        ranges: Ranges::Missing,
        live_retry: LiveRetry::Missing,
        keys_of_bins: KeysOfBins::Whole,
        syncing: Syncing::BeforeTold,
        content: Content::Checked,
        solicited: Solicited::Checked,
        pages: Pages::Limited,
        again: Again::LeftAlone,
        numbers: Numbers::AfterHighest,
        gone: Gone::Canceled,
        epochs: Epochs::Followed,
        restamped: Restamped::Numbered,
    };

    /// The behavior of the upstream version that the specification describes, with all its defects.
    pub const UPSTREAM: Self = Self {
        intervals: Intervals::UPSTREAM,
        bin: BinCheck::Truncated,
        range: RangeCheck::Served,
        cursor: Cursor::Surviving,
        failed_scan: FailedScan::Complete,
        presence: Presence::Data,
        collected: Collected::NothingDelivered,
        repeats: Repeats::EachTime,
        zero: ZeroAddress::Wanted,
        topmost: Topmost::MaxAllowed,
        stamps: Stamps::Fatal,
        put_error: PutError::Hidden,
        hook: Hook::BeforePut,
        keys: Keys::Shared,
        unregister: Unregister::Key,
        early_cancel: EarlyCancel::Forgotten,
        early_want: EarlyWant::Lost,
        second_close: SecondClose::Fatal,
        cancel_deadline: CancelDeadline::OfExchange,
        unopened: Unopened::ZeroCanceled,
        sealing: Sealing::ReadEarly,
        failed_worker: FailedWorker::LeftAlone,
        returning: Returning::Kept,
        wrong_length: WrongLength::Kept,
        fetching: Fetching::OneByOne,
        lost_database: LostDatabase::Kept,
        eviction: Eviction::Kept,
        ranges: Ranges::ByCursor,
        keys_of_bins: KeysOfBins::Prefix,
        ..Self::CORRECT
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
