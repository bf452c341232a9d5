//! The words for a cluster's steps, messages and chunks.

use concord_checker::cluster::letter;
use concord_model_harness::violation::joined;
use concord_pullsync::{Chunk, Message, Mode};

use super::Cluster;
use super::action::{Action, Call, Lane};
use super::network::{Packet, lane, opener, other_end};
use super::space::{FOREIGN_BATCH, Names, PAYLOAD, batch, is_valid};
use super::versions::Summary;
use crate::names::chunks;

/// Names a message as the protocol does, and says what it carries.
pub(super) fn show_message(message: &Message<Names>) -> String {
    match message {
        Message::Syn => "syn".to_owned(),
        Message::Ack { cursors } | Message::AckWithEpochs { cursors, .. } => {
            format!("ack with the cursors {cursors:?}")
        }
        Message::Ruid { ruid } => format!("ruid {ruid}"),
        Message::GetRange { bin, from, to } => {
            format!("get_range for {} in bin {bin}", show_range(*from, *to))
        }
        Message::Offer {
            topmost, hashes, ..
        } if hashes.is_empty() => format!("empty offer up to ID {topmost}"),
        Message::Offer {
            topmost, hashes, ..
        } => format!("offer of {} up to ID {topmost}", chunks(hashes)),
        Message::Want { bit_vector } => {
            match bit_vector.iter().map(|byte| byte.count_ones()).sum() {
                0 => "want of no chunk".to_owned(),
                1 => "want of 1 chunk".to_owned(),
                count @ 2_u32.. => format!("want of {count} chunks"),
            }
        }
        Message::Delivery(delivery) => {
            let chunk = chunks(delivery.address);
            match delivery.data {
                PAYLOAD => format!("delivery of {chunk}"),
                data if is_valid(data) => format!("delivery of {chunk} with payload {data}"),
                _ => format!("delivery of {chunk} with invalid data"),
            }
        }
        Message::Cancel { ruid } => format!("cancel of ruid {ruid}"),
    }
}

pub(super) fn show_messages(messages: &[Message<Names>]) -> String {
    format!("[{}]", joined(messages.iter().map(show_message), ", "))
}

pub(super) fn show_range(from: u64, to: u64) -> String {
    match to {
        u64::MAX => format!("the IDs from {from}"),
        _ => format!("the IDs {from} to {to}"),
    }
}

/// Lists chunks with their payloads and stamps.
pub(super) fn show_versions(chunks: &[Chunk<Names>]) -> String {
    let versions = chunks.iter().map(|chunk| {
        let version = Summary::new(chunk.data, [chunk.stamp]);
        format!("#{} ({version})", chunk.address)
    });
    joined(versions, ", ")
}

/// Lists the entries of a bin.
pub(super) fn show_entries(entries: impl Iterator<Item = (u64, u8)>) -> String {
    let entries = entries.map(|(id, address)| format!("ID {id}: #{address}"));
    format!("{{{}}}", joined(entries, ", "))
}

/// Names a stream from the side of one of its ends.
pub(super) fn show_stream(stream: u32, node: u8) -> String {
    let direction = if opener(stream) == node { "to" } else { "from" };
    let peer = letter(other_end(stream, node));
    format!("stream {direction} {peer} ({})", lane(stream))
}

impl Packet {
    /// Describes the step in which this packet arrives.
    pub(super) fn arrival(&self, from: u8, to: u8) -> String {
        let (from, to) = (letter(from), letter(to));
        match self {
            Packet::Open(_) => format!("{from} opens a stream to {to} ({})", self.lane()),
            _ => format!("{to} receives {from}'s {}", self.label()),
        }
    }
}

impl Cluster {
    /// Describes an action with the chunks, the packet or the stream that it concerns in this state.
    pub(super) fn describe_action(&self, action: Action) -> Option<String> {
        let (node, peer) = action.nodes()?;
        let is_connected = self.link(node, peer).is_connected;
        let oldest = |lane: Lane| {
            let mut packets = self.link(node, peer).packets.iter();
            packets.find(|packet| packet.lane() == lane)
        };
        let (name, peer) = (letter(node), letter(peer));
        Some(match action {
            Action::Call(_, call) => format!("{name} {}", self.describe_call(node, call)?),
            Action::Deliver(from, to, lane) => oldest(lane)?.arrival(from, to),
            Action::Timeout(.., lane) => match oldest(lane)? {
                Packet::Open(_) => {
                    format!("{name} times out while it opens a stream to {peer} ({lane})")
                }
                packet => format!(
                    "{peer} times out, because {name}'s {} is lost",
                    packet.label()
                ),
            },
            // Only openings outlive a connection, and one of its nodes may be down.
            Action::Flush(..) if !is_connected => {
                format!("{name} opens no stream to {peer}, because their connection is gone")
            }
            Action::Settle(..) if !is_connected => {
                format!("no stream of {name} and {peer} opens, because their connection is gone")
            }
            Action::Idle(_) => {
                let stream = show_stream(self.timer(node)?, node);
                format!("{name}'s idle timer fires on the {stream}")
            }
            Action::Expire(_) => {
                let (stream, _) = self.host(node).core().exchanges().last()?;
                format!("{name} times out on the {}", show_stream(*stream, node))
            }
            _ => return None,
        })
    }

    fn describe_call(&self, node: u8, call: Call) -> Option<String> {
        let host = self.host(node);
        let next = |count| chunks(self.next_addresses(count));
        // Several picks can be the same chunk, and their texts must differ.
        let picked = |pick| format!("its {pick} chunk #{}", host.pick(pick).address);
        let again = |pick| {
            let address = host.pick(pick).address;
            format!("receives upload #{address} (its {pick} chunk) again")
        };
        let latest = self.latest_chunk.max(1);
        Some(match call {
            Call::Upload(1) => format!("receives upload {}", next(1)),
            Call::Upload(count) => format!("receives the uploads {}", next(count)),
            Call::UploadForeign => format!(
                "receives the uploads {} with stamps of batch {FOREIGN_BATCH}",
                next(2)
            ),
            Call::UploadInvalid => format!("receives upload {} with invalid data", next(1)),
            Call::UploadZero => "receives upload #0 with the zero address".to_owned(),
            Call::UploadPaidTwice => format!(
                "receives upload {} with stamps of the batches 0 and {FOREIGN_BATCH}",
                next(1)
            ),
            Call::PutLatest(Mode::Upload) => {
                format!("receives upload #{latest} twice, with a stamp of batch 1")
            }
            Call::PutLatest(Mode::Sync) => format!("stores #{latest} as if it had pulled it"),
            Call::PutLatest(Mode::Cache) => format!("caches #{latest}"),
            Call::Restamp(pick) => format!(
                "{}, with a stamp of batch {}",
                again(pick),
                batch(host.restamped(pick).stamp)
            ),
            Call::Republish(pick, publication) => {
                let payload = host.republished(pick, publication).data;
                format!("{}, with payload {payload} and {publication}", again(pick))
            }
            Call::Revert(pick) => format!(
                "deletes {}, and receives it again with payload {PAYLOAD}",
                picked(pick)
            ),
            Call::Delete(pick) => format!("deletes {}", picked(pick)),
            Call::UploadSeries(series) => format!(
                "receives one upload of {}",
                show_versions(&self.series(series))
            ),
            Call::DeleteLost => format!("deletes its lost chunk #{}", host.lost_chunk()?),
            Call::Evict => {
                let mut addresses = host.eviction_picks().to_vec();
                addresses.dedup();
                format!("asks its peers whether it may evict {}", chunks(addresses))
            }
            Call::Damage(pick, damage) => format!("now reads {} as {damage}", picked(pick)),
            Call::Mend => format!("reads #{} intact again", host.store.damage?.0),
            Call::Mistake => format!(
                "receives the uploads {}, is backed up while it runs, and deletes {}",
                next(4),
                next(1)
            ),
            Call::Depth(_) | Call::Close | Call::Snapshot => return None,
        })
    }
}
