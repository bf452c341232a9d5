//! Announcements as messages, and blocks as questions and answers.

use std::collections::HashMap;

use sha2::{Digest, Sha256};

use super::Shared;
use crate::counter::exchange::Source;
use crate::counter::network::Address;
use crate::peers::Peers;

/// Most blocks in one answer.
const MOST_BLOCKS: u16 = 512;

/// Bytes from which no further block is added to an answer.
const MOST_BYTES: usize = 1 << 20;

/// An announcement as it travels: who announces, in as many bytes as the first one says, and the addresses.
pub(super) fn announcement(name: &str, blocks: &[Address]) -> Vec<u8> {
    let length = u8::try_from(name.len()).expect("a node has a name of up to 255 bytes");
    [&[length], name.as_bytes(), blocks.as_flattened()].concat()
}

/// Who announces which blocks; none if it is no announcement.
pub(super) fn announced(message: &[u8]) -> Option<(&str, Vec<Address>)> {
    let (length, rest) = message.split_first()?;
    let (name, blocks) = rest.split_at_checked((*length).into())?;
    let (blocks, rest) = blocks.as_chunks();
    let name = str::from_utf8(name).ok()?;
    rest.is_empty().then(|| (name, blocks.to_vec()))
}

impl Shared {
    /// A question is the address of a block, and how many may come: that one and some below it. The answer has each
    /// behind its length.
    pub(super) fn serve_blocks(&self, question: &[u8]) -> Option<Vec<u8>> {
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

/// The blocks of an answer.
fn blocks(mut answer: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = answer.split_first_chunk()?;
        let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
        let (block, rest) = rest.split_at_checked(length)?;
        answer = rest;
        Some(block)
    })
}

/// Gets the blocks of one exchange from peers.
pub(super) struct Fetcher<'a> {
    peers: &'a Peers,
    /// Who announced, if that is known: asked first.
    sender: &'a str,
    /// Blocks that came along, by their addresses.
    ahead: HashMap<Address, Vec<u8>>,
    /// How many to ask for next: who lacks one gets one, who lacks thousands needs few answers.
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
        peers.sort_by_key(|peer| *peer != self.sender);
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
    fn an_announcement_comes_back_and_nothing_else_is_one() {
        let blocks = [[1; 32], [2; 32]];
        let message = announcement("node a", &blocks);
        assert_eq!(announced(&message), Some(("node a", blocks.to_vec())));
        assert_eq!(announced(&message[..message.len() - 1]), None);
        assert_eq!(announced(&[200, 1]), None);
        assert_eq!(announced(&[]), None);
    }

    #[test]
    fn an_answer_that_is_cut_gives_the_blocks_before() {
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
