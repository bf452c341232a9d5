//! The bytes of real nodes, which the cluster replaces by one-byte names: messages, addresses, signatures and stamps.
//!
//! Each step checks fixed samples of one part of the specification. They reach the code that the cluster does not run,
//! and `tests/pullsync` has further ones.

mod chunks;
mod wire;

use concord_checker::registry::Precompiled;
use concord_model_harness::lockstep::{self, Comparison, Pair, SeededBug};
use concord_search::model::Checkable;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// A part of the specification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Part {
    BitVectors,
    Bodies,
    Frames,
    LargestMessages,
    ContentAddresses,
    Signatures,
    Overlays,
    Stamps,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
struct Formats {
    checked: Option<Part>,
}

impl Pair for Formats {
    type Strategies = ();
    type Action = Part;

    const NAME: &'static str = "pullsync/formats";
    const STATEMENT: &'static str = "Messages, addresses, signatures and stamps are written, read and refused as the \
        specification says.";
    const WITNESS: (&'static str, &'static str) =
        ("frames_read", "Frames were read after each possible cut.");
    const VARIANTS: &'static [SeededBug<()>] = &[];
    const SETUPS: &'static [&'static str] = &["without any state"];
    const KINDS: &'static [&'static str] = &["check"];
    const STEPS: u8 = 1;
    const RESTRICTIONS: &'static [&'static str] =
        &["the inputs are a fixed list of samples, so this is no search"];

    fn new(_: &str, (): ()) -> Result<Self, String> {
        Ok(Formats { checked: None })
    }

    fn actions(&self) -> Vec<Part> {
        use Part::*;
        vec![
            BitVectors,
            Bodies,
            Frames,
            LargestMessages,
            ContentAddresses,
            Signatures,
            Overlays,
            Stamps,
        ]
    }

    fn kind(_: &Part) -> &'static str {
        "check"
    }

    fn step(&mut self, part: Part) -> Comparison {
        self.checked = Some(part);
        match part {
            Part::BitVectors => wire::bit_vectors(),
            Part::Bodies => wire::bodies(),
            Part::Frames => wire::frames(),
            Part::LargestMessages => wire::largest_messages(),
            Part::ContentAddresses => chunks::content_addresses(),
            Part::Signatures => chunks::signatures(),
            Part::Overlays => chunks::overlays(),
            Part::Stamps => chunks::stamps(),
        }
    }

    fn is_witness(&self) -> bool {
        self.checked == Some(Part::Frames)
    }

    fn describe(part: &Part) -> String {
        let part = match part {
            Part::BitVectors => "bit vectors",
            Part::Bodies => "the bodies of messages",
            Part::Frames => "frames",
            Part::LargestMessages => "the largest messages",
            Part::ContentAddresses => "content addresses",
            Part::Signatures => "single-owner chunks",
            Part::Overlays => "proximities and aliases",
            Part::Stamps => "stamps and fingerprints",
        };
        format!("check {part}")
    }

    fn displayed(&self) -> Value {
        json!({ "checked": self.checked })
    }
}

/// Returns the model `pullsync/formats`.
pub(crate) fn model() -> Precompiled<impl Checkable> {
    lockstep::model::<Formats>()
}
