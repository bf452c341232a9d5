//! Switches between correct and defective behavior: one per known upstream defect (spec 11) or additional seeded bug.

use concord_base::{choices, strategies};

strategies! {
    /// The correct or defective behaviors that a node uses. Production nodes use [`Strategies::CORRECT`].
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
        /// How the highest bin ID that an offer claims to cover is validated (D15, D16).
        pub topmost: Topmost,
        /// How an unverifiable stamp is handled (D17).
        pub stamps: Stamps,
        /// Whether a storage error is reported when the stream also broke (D18).
        pub put_error: PutError,
        /// When received chunks are reported (D19).
        pub hook: Hook,
        /// Whether a partly delivered page is recorded as synced (D43).
        pub partial: Partial,
        /// Whether request IDs are scoped by peer (D24).
        pub keys: Keys,
        /// Which registration an ending handler removes (D25).
        pub unregister: Unregister,
        /// How a cancel that arrives before its request is handled (D26).
        pub early_cancel: EarlyCancel,
        /// How a `Want` message that arrives before the offer is sent is handled (D12).
        pub early_want: EarlyWant,
        /// The effect of closing the node twice (D33).
        pub second_close: SecondClose,
        /// The deadline for sending a cancel (D27).
        pub cancel_deadline: CancelDeadline,
        /// Whether a cancel is sent for a stream that never opened (D28).
        pub unopened: Unopened,
        /// Whether adding a pulled range to an interval set is atomic (D35).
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
        /// How storing an already indexed chunk is handled.
        pub again: Again,
        /// How the next bin ID is chosen.
        pub numbers: Numbers,
        /// Whether a disconnected peer's handlers are cancelled.
        pub gone: Gone,
        /// How a peer's lost or restored store is detected.
        pub epochs: Epochs,
        /// How a repeated upload with another stamp is handled.
        pub restamped: Restamped,
        /// How an offer of chunks that another peer is delivering is handled (D21).
        pub overlap: Overlap,
        /// How a page with a bad record is retried.
        pub bad_page: BadPage,
    }
}

strategies! {
    /// The correct or defective behaviors of interval set insertion, search and parsing.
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
}

choices! {
    /// The effect of adding a range that lies inside an existing one.
    Inside {
        /// Adding a range inside an existing one leaves the interval set unchanged (spec 4).
        Merged,
        /// A range added inside an existing one is stored separately, so the two overlap (D1).
        Kept,
    }
    /// The arithmetic that finds the neighbours of a range ending at `u64::MAX`.
    Edge {
        /// Range ends saturate at `u64::MAX`, so adjacent and overlapping ranges are merged (spec 4).
        Saturating,
        /// Range ends wrap from `u64::MAX` to 0, so ranges can stay unmerged or out of order (D2).
        Wrapping,
    }
    /// The effect of adding an inverted range.
    Inverted {
        /// An interval set rejects a range whose start is above its end (spec 4).
        Refused,
        /// An interval set stores a range whose start is above its end (D3).
        Stored,
    }
    /// The gap reported for a set that contains every number.
    Full {
        /// An interval set that is full up to `u64::MAX` reports no gap (spec 4).
        Nothing,
        /// An interval set that is full up to `u64::MAX` reports a gap that starts at 0 (D4).
        FromZero,
    }
    /// The interpretation of a gap that ends at 0.
    ZeroEnd {
        /// A gap that ends at 0 is reported with 0 as its end (spec 4).
        Bound,
        /// A gap that ends at 0 is reported as unbounded (D5).
        Unbounded,
    }
    /// How parsing replaces an existing interval set.
    Parse {
        /// Parsing replaces the interval set atomically, so an error leaves it unchanged (spec 4).
        Whole,
        /// Parsing replaces the interval set range by range, so parts of the old set may remain (D7).
        Piecewise,
    }
    /// The handling of a requested bin outside 0..=31.
    BinCheck {
        /// A request for a bin outside 0..=31 is rejected (spec 3.1).
        Refused,
        /// A requested bin outside 0..=31 is truncated to eight bits and served (D22).
        Truncated,
    }
    /// The handling of a requested range that is inverted or ends at 0.
    RangeCheck {
        /// A request for a range that is inverted or ends at 0 is rejected (spec 3.1).
        Refused,
        /// An inverted range yields an empty page, and an end of 0 means unbounded (D23).
        Served,
    }
    /// The definition of a bin's cursor, the latest bin ID that is reported to peers.
    Cursor {
        /// A bin's cursor is the highest ID ever assigned in it (spec 3).
        EverAssigned,
        /// A bin's cursor is the highest ID of its undeleted entries, so it can decrease (D30).
        Surviving,
    }
    /// The result of a failed scan of the pull index.
    FailedScan {
        /// A failed index scan is reported as an error (spec 3.1).
        Reported,
        /// A failed index scan yields an empty page that claims to cover the whole range (D31).
        Complete,
    }
    /// The chunks that a puller considers present.
    Presence {
        /// Only chunks in the pull index count as present, so cached chunks are still pulled (spec 3).
        Index,
        /// Cached chunks count as present too, so they are never pulled and indexed (D20).
        Data,
    }
    /// The handling of wanted chunks that were deleted after the offer.
    Collected {
        /// Chunks deleted after the offer are skipped, and the other requested chunks are delivered (spec 8.1).
        LeftOut,
        /// No chunk is delivered if any requested chunk was deleted after the offer (D29).
        NothingDelivered,
    }
    /// The handling of a hash that occurs twice in an offer.
    Repeats {
        /// A chunk whose hash is repeated in an offer is requested once (spec 7).
        Once,
        /// A chunk whose hash is repeated in an offer is requested once per occurrence (D13).
        EachTime,
    }
    /// The handling of a zero hash in an offer.
    ZeroAddress {
        /// An offer that contains an all-zero hash is rejected (spec 7).
        Refused,
        /// An all-zero hash in an offer is requested like any other (D14).
        Wanted,
    }
    /// The validation of an offer's topmost ID, the highest bin ID that it claims to cover.
    Topmost {
        /// An offer's topmost ID must be in the requested range, and not `u64::MAX` (spec 7).
        Checked,
        /// An offer's topmost ID may be any value except `u64::MAX` (D15).
        Unchecked,
        /// An offer's topmost ID may be any value, including `u64::MAX` (D15, D16).
        MaxAllowed,
    }
    /// The handling of a delivered chunk whose stamp fails verification.
    Stamps {
        /// A chunk with an unverifiable stamp is skipped, and the exchange continues (spec 7).
        LeftOut,
        /// A chunk with an unverifiable stamp fails the exchange (D17).
        Fatal,
        /// An unverifiable stamp fails the exchange only on the page's last chunk (D17, after upstream's first repair).
        FatalIfLast,
    }
    /// The error reported when a stream breaks and storing the chunks received so far fails too.
    PutError {
        /// If the stream breaks and storing its chunks fails too, the storage error is reported (spec 7).
        Reported,
        /// If the stream breaks and storing its chunks fails too, the read error hides the storage error (D18).
        Hidden,
    }
    /// When pulled chunks are reported as received.
    Hook {
        /// Chunks are reported as received after they are stored (spec 7).
        AfterPut,
        /// A chunk is reported as received once it is accepted, before it is stored (D19).
        BeforePut,
    }
    /// The handling of a page that was only partly delivered.
    Partial {
        /// The chunks of a partly delivered page are stored, but its range is not recorded as synced (spec 7).
        Unsealed,
        /// The chunks of a partly delivered page are stored, and its whole range is recorded as synced (D43).
        Sealed,
    }
    /// The scope within which a request ID (ruid) identifies a handler.
    Keys {
        /// Handlers are registered by peer and request ID, so the IDs of different peers cannot collide (spec 8.1).
        PerPeer,
        /// Handlers are registered by request ID alone, so the IDs of different peers can collide (D24).
        Shared,
    }
    /// The registration that an ending handler removes.
    Unregister {
        /// An ending handler removes only its own registration (spec 8.1).
        Own,
        /// An ending handler removes any registration under its key, even that of a newer handler (D25).
        Key,
    }
    /// The handling of a cancel that matches no handler.
    EarlyCancel {
        /// A cancel that matches no handler is kept, and applies when the handler registers (spec 8.3).
        Pending,
        /// A cancel that matches no handler is dropped (D26).
        Forgotten,
    }
    /// The handling of a `Want` message that arrives before the offer is sent.
    EarlyWant {
        /// A `Want` message that arrives before the offer is sent is kept until then (spec 6).
        Kept,
        /// A `Want` message that arrives before the offer is sent is lost (D12).
        Lost,
    }
    /// The effect of closing a node twice.
    SecondClose {
        /// Closing a node a second time has no effect (spec 8.4).
        Harmless,
        /// Closing a node a second time crashes it (D33).
        Fatal,
    }
    /// The deadline under which a cancel is sent.
    CancelDeadline {
        /// A cancel has its own deadline, so it is sent even after the exchange timed out (spec 7).
        Own,
        /// The cancel shares the exchange's deadline, so it is not sent after a timeout (D27).
        OfExchange,
    }
    /// The handling of a stream that could not be opened.
    Unopened {
        /// No cancel is sent for a stream that could not be opened (spec 7).
        NothingCanceled,
        /// A cancel for request ID 0 is sent for a stream that could not be opened (D28).
        ZeroCanceled,
    }
    /// How a pulled range is sealed, that is, added to the peer's interval set.
    Sealing {
        /// The interval set is read, extended and written atomically (spec 9.4).
        OneStep,
        /// The interval set is read at an exchange's start and written at its end, so concurrent updates are lost
        /// (D35).
        ReadEarly,
    }
    /// The handling of a failed worker.
    FailedWorker {
        /// A failed worker restarts at the next topology change (spec 9.1).
        StartedAgain,
        /// A failed worker is not restarted while its bin is active (D36).
        LeftAlone,
    }
    /// The handling of a dropped peer's cursors.
    Returning {
        /// A dropped peer's cursors are discarded, and fetched again when it returns (spec 9.1).
        Forgotten,
        /// A dropped peer's stale cursors are reused when it returns (D37).
        Kept,
    }
    /// The handling of a cursor list of the wrong length.
    WrongLength {
        /// A cursor list of the wrong length is discarded (spec 9.2).
        Discarded,
        /// A cursor list of the wrong length is kept, and the bins beyond its end are never pulled (D38).
        Kept,
    }
    /// Whether the cursors of several peers are fetched concurrently.
    Fetching {
        /// Cursors are fetched from all peers concurrently (spec 9.1).
        Concurrent,
        /// Cursors are fetched from one peer at a time, so a silent peer stalls the others (D39).
        OneByOne,
    }
    /// The handling of an interval set that extends beyond the peer's cursor.
    LostDatabase {
        /// An interval set that extends beyond the peer's cursor is deleted, because the peer lost data (spec 9.2).
        Reset,
        /// An interval set that extends beyond the peer's cursor is kept, and hides the peer's new chunks (D40).
        Kept,
    }
    /// The handling of interval sets that cover evicted chunks.
    Eviction {
        /// Interval sets that cover evicted chunks are deleted, so the chunks can be pulled again (spec 9.5).
        Reset,
        /// Interval sets that cover evicted chunks are kept, so the chunks are not pulled again (D41).
        Kept,
    }
    /// How workers choose the ranges that they request.
    Ranges {
        /// Workers start at the first bin ID that is missing from the interval set (spec 9.3).
        Missing,
        /// The historical worker requests all IDs up to the cursor, and the live worker all after it, including those
        /// already synced (D42).
        ByCursor,
    }
    /// Where a live worker resumes after a failure.
    LiveRetry {
        /// A failed live worker resumes at the first missing ID above the cursor (spec 9.3).
        Missing,
        /// A failed live worker resumes at bin ID 1 (D44).
        One,
    }
    /// How the storage keys of interval sets are matched to a bin.
    KeysOfBins {
        /// The storage keys of interval sets are compared in full (spec 4).
        Whole,
        /// The storage keys of interval sets are matched by prefix, so bin 1 also matches bins 10 to 19 (D45).
        Prefix,
    }
    /// When storing or deleting chunks is made durable.
    Syncing {
        /// A write is made durable before any peer can observe it.
        BeforeTold,
        /// Writes are not synced in their step, so a crash can lose one that a peer has seen.
        Later,
    }
    /// The handling of a delivered chunk whose data does not match its address.
    Content {
        /// A delivered chunk whose data does not match its address fails the exchange (spec 7).
        Checked,
        /// A delivered chunk is stored even if its data does not match its address.
        Unchecked,
    }
    /// The handling of a delivered chunk that was not requested.
    Solicited {
        /// A delivered chunk that was not requested fails the exchange (spec 7).
        Checked,
        /// A delivered chunk that was not requested is stored in place of the next requested one.
        Unchecked,
    }
    /// Whether offers respect the page limit.
    Pages {
        /// An offer has at most the configured maximum number of hashes (spec 3.1).
        Limited,
        /// An offer may exceed the configured maximum number of hashes by one.
        OneMore,
    }
    /// The effect of storing a chunk that is already indexed.
    Again {
        /// Storing an already indexed chunk again changes nothing (spec 3).
        LeftAlone,
        /// Storing an already indexed chunk again gives it an additional bin ID.
        Numbered,
    }
    /// The bin ID that is assigned next.
    Numbers {
        /// The next bin ID is one above the highest ever assigned, so IDs are never reused (spec 3).
        AfterHighest,
        /// The next bin ID is one above the highest undeleted entry, so IDs can be reused.
        AfterSurviving,
    }
    /// How a peer's lost or restored store is detected.
    Epochs {
        /// The peer's epochs show up to which ID the interval sets are still valid (spec 9.2).
        Followed,
        /// Epochs are ignored, so a peer's lost store is detected only if an interval set exceeds its cursor.
        Ignored,
    }
    /// The effect of uploading an indexed chunk with another stamp.
    Restamped {
        /// A chunk uploaded again with another stamp gets that stamp and the next ID of its bin (spec 3).
        Numbered,
        /// A chunk uploaded again with another stamp gets that stamp, but keeps its bin ID.
        InPlace,
        /// A chunk uploaded again with another stamp keeps its old stamp.
        Ignored,
    }
    /// The handling of an offer whose chunks another peer is delivering.
    Overlap {
        /// The chunks are left to the other peer (spec 7.1).
        Deferred,
        /// The chunks are fetched from both peers (D21).
        Fetched,
    }
    /// The retry of a page that has a record which the server cannot deliver.
    BadPage {
        /// The page is bisected, so that the other records are pulled (spec 9.4).
        Bisected,
        /// The page is retried as a whole, so the worker never gets past it.
        Retried,
    }
    /// The handling of a disconnected peer's handlers.
    Gone {
        /// A disconnected peer's handlers are cancelled (spec 8.4).
        Canceled,
        /// A disconnected peer's handlers keep running.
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
        overlap: Overlap::Deferred,
        bad_page: BadPage::Bisected,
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
        overlap: Overlap::Fetched,
        ..Self::CORRECT
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
