//! Replays catalog traces (spec section 15).

mod code;
mod codec;
mod deltas;
mod durable;
mod engine;
mod json;
mod node;
mod revision;
mod store;
mod watcher;

use std::collections::BTreeMap;
use std::io::{self, BufRead, Seek};

use code::Code;
use concord_trace::{Answer, Args, Exact, Flaw, Interpreter, Replayed, Vocabulary};
use node::{Call, Nodes};
use revision::Revision;
use serde_json::Value;
use smol_str::SmolStr;
use store::Shared;

use crate::settings::{Admission, Level, Settings};

/// Replays a trace. Memory grows with the store, its checkpoints, the engines and the pending
/// operations, not with the length of the trace.
///
/// # Errors
/// If reading `source` fails.
pub fn replay(source: impl BufRead + Seek) -> io::Result<Replayed> {
    concord_trace::replay(source, |words: &TraceConfig| Ok(Replay::new(words)))
}

/// The configuration in a trace's header, which determines how its steps are parsed (spec 15.1).
#[derive(Debug)]
struct TraceConfig {
    level: Level,
    admission: Admission,
    revision: Revision,
    /// The index of each declared node.
    nodes: BTreeMap<SmolStr, usize>,
}

/// One step of a trace.
enum Step {
    /// An operation that encodes or decodes a key or record, and needs no node or store (spec 15.2).
    Codec(codec::Call),
    /// An operation directly on the store (spec 15.3).
    Store(store::Call),
    Node {
        node: usize,
        call: Call,
    },
}

/// A reader for the members of a trace step's `args` object, which rejects unknown members.
type Fields<'a, 'b> = Exact<'a, 'b>;

/// The outcome of a replayed step: its JSON result or its error code.
type StepResult = Result<Value, Code>;

const ADMISSIONS: &[(&str, Admission)] = &[
    ("strict", Admission::Strict),
    ("permissive", Admission::Permissive),
];

impl Vocabulary for TraceConfig {
    const SYSTEM: &'static str = "catalog";
    type Step = Step;

    fn configure(config: &Args<'_>) -> Result<Self, Flaw> {
        let admission = config.choice("admission", ADMISSIONS)?;
        let level = match config.integer("level", 1..=2_u8)? {
            1 => Level::One,
            _ => Level::Two,
        };
        let revision = config.optional("revision", |args, name| args.integer(name, 1..=2_u8))?;
        let revision = match revision {
            Some(2) => Revision::Two,
            _ => Revision::One,
        };
        let nodes = read_nodes(config)?;
        Ok(Self {
            level,
            admission,
            revision,
            nodes,
        })
    }

    fn parse(&mut self, op: &str, args: &Args<'_>) -> Result<Step, Flaw> {
        if let Some(read) = codec::reader(op, self.level) {
            return args.exactly(|of| Ok(Step::Codec(read(of, self.level)?)));
        }
        if let Some(read) = store::reader(op) {
            return args.exactly(|of| Ok(Step::Store(read(of)?)));
        }
        let read = node::reader(op, self.level).ok_or_else(|| Args::unknown_op(op))?;
        args.exactly(|of| {
            let node = of.read("node", |args, name| self.node(args, name))?;
            let call = read(of, self.level)?;
            Ok(Step::Node { node, call })
        })
    }
}

impl TraceConfig {
    /// Reads a node name, and returns its index.
    fn node(&self, args: &Args<'_>, field: &str) -> Result<usize, Flaw> {
        let name = args.string(field)?;
        let place = self.nodes.get(name).copied();
        let undeclared = || format!("\"{name}\", expected a node of the header");
        place.ok_or_else(|| args.flaw(field, undeclared()))
    }
}

/// Reads the declared nodes. There must be at least one, and no duplicates.
fn read_nodes(config: &Args<'_>) -> Result<BTreeMap<SmolStr, usize>, Flaw> {
    let mut nodes = BTreeMap::new();
    for (place, name) in config.strings("nodes")?.into_iter().enumerate() {
        if nodes.insert(name.into(), place).is_some() {
            return Err(config.flaw("nodes", format!("\"{name}\" is listed twice")));
        }
    }
    match nodes.is_empty() {
        true => Err(config.flaw("nodes", "an empty list, expected a node")),
        false => Ok(nodes),
    }
}

/// The state of a trace replay: the settings, the store and the nodes.
#[derive(Debug)]
struct Replay {
    settings: Settings,
    shared: Shared,
    nodes: Nodes,
}

impl Replay {
    fn new(words: &TraceConfig) -> Self {
        let settings = Settings {
            level: words.level,
            admission: words.admission,
        };
        Self {
            settings,
            shared: Shared::default(),
            nodes: Nodes::new(words.nodes.len(), words.revision),
        }
    }
}

impl Interpreter for Replay {
    type Vocabulary = TraceConfig;

    fn perform(&mut self, step: Step) -> Result<Answer, Flaw> {
        let Self {
            settings,
            shared,
            nodes,
        } = self;
        let told = match step {
            Step::Codec(call) => call.perform(settings),
            Step::Store(call) => call(shared),
            Step::Node { node, call } => nodes.call(node, call, shared, settings),
        };
        Ok(match told {
            Ok(value) => Answer::Returns(value),
            Err(Code(code)) => Answer::Fails(code),
        })
    }
}
