//! A minimal pullsync node built on the test crate's copy of the shell, and the actions of its peers.

use std::num::NonZeroU64;
use std::pin::pin;

use bytes::Bytes;

use crate::pullsync::message::Protocol;
use crate::pullsync::process::{Connection, Options};
use crate::pullsync::shell::{Action, Driver, Reader, Refused, Shell, Stopped, Writer};
use crate::pullsync::{Chunk, Disk, Message, Mode, Process, Settings, SmallData, Storage};
use crate::tasks::finish;

/// A space with two bins: bin 0, which is below the depth, and the bin under test.
pub(crate) type SmallSpace = crate::pullsync::Small<2>;
pub(crate) type SmallShell = Shell<SmallSpace, Disk<SmallSpace>>;
pub(crate) type SmallReader = Reader<SmallSpace, Disk<SmallSpace>>;
pub(crate) type SmallWriter = Writer<SmallSpace, Disk<SmallSpace>>;
pub(crate) type SmallDriver = Driver<SmallSpace, Disk<SmallSpace>>;
pub(crate) type SmallAction = Action<SmallSpace>;

pub(crate) const BIN: u8 = 1;
pub(crate) const LIVE: u64 = u64::MAX;
/// The fingerprint of every valid chunk of a small space.
pub(crate) const VALID_FINGERPRINT: u64 = 2;

/// Returns a node that holds the first `chunks` chunks of the bin.
pub(crate) fn node(max_page: usize, chunks: u8) -> (SmallShell, SmallDriver) {
    let settings = Settings {
        overlay: 0,
        bins: BIN + 1,
        max_page,
        pending_cancels: 128,
        verifier: (),
    };
    let mut disk = Disk::of(0);
    let held: Vec<_> = (0..chunks).map(chunk).collect();
    disk.put(Mode::Upload, &held).expect("it does not fail");
    let options = Options {
        depth: BIN,
        ..Options::default()
    };
    let started = Process::start(&mut disk, settings, NonZeroU64::MIN, options);
    let (process, _) = started.expect("it does not fail");
    Shell::new(process, disk)
}

/// Reports the only connection of a node, which has the number 0.
pub(crate) fn connect(shell: &SmallShell, peer: u8) -> Result<(), Refused> {
    let answer = Message::Ack {
        cursors: Vec::new(),
    };
    shell.connected(Connection::identify(peer, 0, answer).expect("it is an answer"))
}

/// A chunk of the bin.
pub(crate) fn chunk(number: u8) -> Chunk<SmallSpace> {
    Chunk {
        address: (BIN << 4) + number,
        data: SmallData::Valid,
        stamp: true,
    }
}

pub(crate) fn range(from: u64, to: u64) -> Message<SmallSpace> {
    let bin = BIN.into();
    Message::GetRange { bin, from, to }
}

/// Returns a `Want` for the first chunk of an offer.
pub(crate) fn want() -> Message<SmallSpace> {
    let bit_vector = Bytes::from_static(&[1]);
    Message::Want { bit_vector }
}

pub(crate) fn give(reader: &mut SmallReader, message: Message<SmallSpace>) -> Result<(), Stopped> {
    finish(pin!(reader.message(message))).0
}

/// Acts as a peer that opens a handler and requests a range.
pub(crate) fn open(
    reader: &mut SmallReader,
    ruid: u32,
    range: Message<SmallSpace>,
) -> Result<(), Stopped> {
    give(reader, Message::Ruid { ruid })?;
    give(reader, range)
}

/// Accepts a cancel stream from `peer`.
pub(crate) fn canceler(shell: &SmallShell, peer: u8, stream: u32) -> (SmallReader, SmallWriter) {
    let accepted = shell.accepted(peer, (peer, stream), Protocol::Cancel);
    accepted.expect("the node is open")
}

/// Acts as a peer that cancels a ruid.
pub(crate) fn cancel((mut reader, mut writer): (SmallReader, SmallWriter), ruid: u32) {
    give(&mut reader, Message::Cancel { ruid }).expect("the stream is open");
    assert_eq!(actions(&mut writer), [Action::Finish]);
}

/// Collects a stream's actions up to the final one.
pub(crate) fn actions(writer: &mut SmallWriter) -> Vec<SmallAction> {
    let mut actions = Vec::new();
    while let (Some(action), _) = finish(writer.action()) {
        let last = matches!(action, Action::Finish | Action::Reset);
        actions.push(action);
        if last {
            break;
        }
    }
    actions
}
