//! A process's connections and streams (spec 9.6). The walks and the tests of real nodes cover its repairs.

use std::num::NonZeroU64;

use concord_pullsync as pullsync;
use concord_pullsync::epoch::Epoch;
use concord_pullsync::process::{Connection, Input, Opening, Options, Output};
use concord_pullsync::{Disk, Message, Process, Settings, Small, Storage as _};

type Net = Small<2>;

const PEER: u8 = 1;
const STREAM: (u8, u32) = (0, 0);

struct Rig {
    process: Process<Net>,
    disk: Disk<Net>,
}

impl Rig {
    fn new() -> Self {
        let settings = Settings {
            overlay: 0,
            bins: 2,
            max_page: 2,
            pending_cancels: 1,
            verifier: (),
        };
        let mut disk = Disk::of(0);
        let started = Process::start(&mut disk, settings, NonZeroU64::MAX, Options::default());
        let (process, _) = started.unwrap();
        Self { process, disk }
    }

    fn step(&mut self, input: Input<Net>) -> Vec<Output<Net>> {
        let mut outputs = Vec::new();
        self.process.step(&mut self.disk, input, &mut outputs);
        outputs
    }

    /// Connects the peer's process that has begun `epoch`, and returns the requested streams.
    fn connect(&mut self, number: u64, epoch: u64) -> Vec<Opening<Net>> {
        let cursors = vec![0, 0];
        let answer = Message::ack(cursors.clone(), vec![Epoch { id: epoch, cursors }]);
        let connection = Connection::identify(PEER, number, answer).unwrap();
        let outputs = self.step(Input::Connected(connection)).into_iter();
        let opening = |output| match output {
            Output::Open(opening) => Some(opening),
            _ => None,
        };
        outputs.filter_map(opening).collect()
    }

    fn open(&mut self, opening: Opening<Net>) -> Vec<Output<Net>> {
        self.step(Input::Opened {
            opening,
            stream: STREAM,
            ruid: 1,
        })
    }
}

#[test]
fn start_begins_an_epoch() {
    let epochs = Rig::new().disk.epochs().unwrap();
    assert!(matches!(epochs[..], [Epoch { id: u64::MAX, .. }]));
}

#[test]
fn unopened_stream_is_requested_again_at_the_next_retry() {
    let mut rig = Rig::new();
    let opening = rig.connect(7, 1)[0];
    assert!(!rig.process.has_retries());
    assert_eq!(rig.step(Input::Unopened(opening)), []);
    assert!(rig.process.has_retries());
    assert_eq!(rig.step(Input::Retry), [Output::Open(opening)]);
}

#[test]
fn second_connection_to_a_process_keeps_its_streams() {
    let mut rig = Rig::new();
    let opening = rig.connect(7, 1)[0];
    assert_eq!(rig.connect(8, 1), []);
    let syn = pullsync::Output::Send {
        stream: STREAM,
        message: Message::Syn,
    };
    assert_eq!(rig.open(opening), [Output::Node(syn)]);
}

#[test]
fn stream_to_the_previous_holder_of_a_name_is_reset() {
    let mut rig = Rig::new();
    let stale = rig.connect(7, 1)[0];
    let openings = rig.connect(8, 2);
    let routes = Vec::from_iter(openings.iter().map(|it| (it.peer == PEER, it.connection)));
    assert_eq!(routes, [(true, 8), (false, 7)]);
    let reset = pullsync::Output::Reset { stream: STREAM };
    assert_eq!(rig.open(stale), [Output::Node(reset)]);
}
