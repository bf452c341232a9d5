//! The protocol's constants and default limits (spec 1).

/// Length of a hash, a node's overlay address and a chunk address, in bytes.
pub const HASH_SIZE: usize = 32;
/// Number of leaves in a chunk's Merkle tree.
pub const BRANCHES: usize = 128;
/// Maximum payload of a chunk, in bytes.
pub const CHUNK_SIZE: usize = HASH_SIZE * BRANCHES;
/// Length of a chunk's span, the size prefix of its payload, in bytes.
pub const SPAN_SIZE: usize = 8;
/// Length of a signature, in bytes.
pub const SIGNATURE_SIZE: usize = 65;
/// Length of a stamp, which authorizes the storage of a chunk, in bytes.
pub const STAMP_SIZE: usize = HASH_SIZE + SIGNATURE_SIZE;
/// Number of bins of a store; the greatest proximity order is one less.
pub const BINS: u8 = 32;
/// Default maximum number of hashes in an offer.
pub const MAX_PAGE: usize = 50;
/// Maximum length of a message body, in bytes.
pub const MAX_MESSAGE: usize = 128 * 1024;
/// Default maximum number of cancels per peer that are kept because they arrived before their request.
pub const PENDING_CANCELS: usize = 128;
/// Maximum number of epochs that a store keeps and reports to peers.
pub const EPOCHS: usize = 64;
/// The first ID that a bin assigns to a chunk. ID 0 means that none was assigned yet.
pub const FIRST: u64 = 1;
/// Upper bound of a live range, which stays open for future chunks.
pub const MAX: u64 = u64::MAX;
