//! The wire format of announcements, and the requests and responses that fetch blocks.

use std::collections::HashMap;

use sha2::{Digest, Sha256};

use super::exchange::Source;
use crate::counter::network::Address;
use crate::counter::node::Shared;
use crate::peers::Peers;

/// The maximum number of blocks in one response.
const MOST_BLOCKS: u16 = 512;

/// The response size, in bytes, at which no more blocks are added.
const MOST_BYTES: usize = 1 << 20;

/// Encodes an announcement: one length byte, the sender's name, then the addresses.
pub(crate) fn announcement(name: &str, blocks: &[Address]) -> Vec<u8> {
    let length = u8::try_from(name.len()).expect("a node has a name of up to 255 bytes");
    [&[length], name.as_bytes(), blocks.as_flattened()].concat()
}

/// Decodes an announcement into its sender and addresses. Returns `None` if it is malformed.
pub(super) fn announced(message: &[u8]) -> Option<(&str, Vec<Address>)> {
    let (length, rest) = message.split_first()?;
    let (name, blocks) = rest.split_at_checked((*length).into())?;
    let (blocks, rest) = blocks.as_chunks();
    let name = str::from_utf8(name).ok()?;
    rest.is_empty().then(|| (name, blocks.to_vec()))
}

impl Shared {
    /// Answers a block request, which is an address and a maximum count. The response holds that block and some of its
    /// ancestors, each prefixed by its length.
    pub(crate) fn serve_blocks(&self, question: &[u8]) -> Option<Vec<u8>> {
        let (address, most) = question.split_first_chunk()?;
        let most = u16::from_be_bytes(most.try_into().ok()?).min(MOST_BLOCKS);
        let blocks = self.counter.blocks_below(address, most.into());
        if blocks.is_empty() {
            self.note_unknown_block();
        }
        let mut answer = Vec::new();
        for block in &blocks {
            if answer.len() >= MOST_BYTES {
                break;
            }
            answer.extend(u32::try_from(block.len()).ok()?.to_be_bytes());
            answer.extend(block);
        }
        (!blocks.is_empty()).then_some(answer)
    }
}

/// Splits a response into its blocks.
fn blocks(mut answer: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = answer.split_first_chunk()?;
        let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
        let (block, rest) = rest.split_at_checked(length)?;
        answer = rest;
        Some(block)
    })
}

/// A block source that fetches from peers, with prefetching, during one announcement or repair.
pub(super) struct Fetcher<'a> {
    peers: &'a Peers,
    /// The peer that announced the blocks, if known. It is asked first.
    sender: &'a str,
    /// Prefetched blocks, by address.
    ahead: HashMap<Address, Vec<u8>>,
    /// The number of blocks to ask for in the next request. It doubles, so a small gap fetches little and a large one
    /// needs few round trips.
    most: u16,
}

impl<'a> Fetcher<'a> {
    pub(super) fn new(peers: &'a Peers, sender: &'a str) -> Self {
        Self {
            peers,
            sender,
            ahead: HashMap::new(),
            most: 1,
        }
    }
}

impl Source for Fetcher<'_> {
    fn at_hand(&mut self, address: &Address) -> Option<Vec<u8>> {
        self.ahead.remove(address)
    }

    fn fetch(&mut self, address: &Address) -> Option<Vec<u8>> {
        let question = [&address[..], &self.most.to_be_bytes()].concat();
        self.most = (2 * self.most).min(MOST_BLOCKS);
        let mut peers = self.peers.heard();
        if let Some(sender) = peers.iter().position(|peer| *peer == self.sender) {
            peers[..=sender].rotate_right(1);
        }
        peers.into_iter().find_map(|peer| {
            let answer = self.peers.ask(peer, &question)?;
            let found = blocks(&answer).map(|block| (Sha256::digest(block).into(), block.to_vec()));
            self.ahead.extend(found);
            self.ahead.remove(address)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn announcement_round_trips_and_malformed_input_is_rejected() {
        let blocks = [[1; 32], [2; 32]];
        let message = announcement("node a", &blocks);
        assert_eq!(announced(&message), Some(("node a", blocks.to_vec())));
        assert_eq!(announced(&message[..message.len() - 1]), None);
        assert_eq!(announced(&[200, 1]), None);
        assert_eq!(announced(&[]), None);
    }

    #[test]
    fn truncated_response_yields_its_complete_blocks() {
        let answer = [0, 0, 0, 2, 7, 8, 0, 0, 0, 9, 1];
        assert_eq!(blocks(&answer).collect::<Vec<_>>(), [[7, 8]]);
        assert_eq!(blocks(&[]).count(), 0);
    }

    #[test]
    fn fuzz_announcements() {
        crate::fuzzer([announcement("nodé", &[[1; 32], [2; 32]])]).run(|bytes| {
            announced(bytes)
                .map(|(name, blocks)| assert_eq!(announcement(name, &blocks), bytes))
                .is_some()
        });
    }

    #[test]
    fn fuzz_answers() {
        crate::fuzzer([b"\0\0\0\x03one\0\0\0\0\0\0\0\x05three"]).run(|bytes| {
            let framed = blocks(bytes).map(|block| crate::codec::pair(block, &[]));
            let encoded: Vec<u8> = framed.flatten().collect();
            assert!(bytes.starts_with(&encoded));
            encoded == bytes
        });
    }
}
