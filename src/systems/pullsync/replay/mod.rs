//! Trace replay for `pullsync` (spec 12).
//!
//! Unless a trace's header asks for versions, its nodes follow upstream's design, which has none. Unless it asks for bin 0,
//! they leave that bin alone, as upstream does. Only this module runs that design.

mod code;
mod codec;
mod epoch;
mod json;
mod names;
mod node;
mod pull;
mod serve;
mod session;
mod store;
mod sync;
mod unversioned;
mod value;

use std::io::{self, BufRead, Seek};

use codec::Codec;
use concord_base::map::from_insertions;
use concord_trace::{Answer, Args, Flaw, Interpreter, Replayed, Vocabulary};
use json::address;
use names::Names;
use node::{Call, Read, Replica};
use serde_json::Value;
use sync::ExchangeCall;
use value::Values;

use crate::Batches;
use crate::limits::BINS;
use crate::space::Address;

/// Replays a trace on the core. Memory grows with the nodes' contents and the number of names, not with the
/// trace's length.
///
/// # Errors
/// If reading `source` fails.
pub fn replay(source: impl BufRead + Seek) -> io::Result<Replayed> {
    concord_trace::replay(source, |words: &StepParser| Ok(Replay::new(words.settings)))
}

/// The trace parser's state: the header's configuration, and the names defined so far.
#[derive(Debug)]
struct StepParser {
    settings: Settings,
    names: Names,
}

/// The configuration in a trace's header, which applies to all nodes (spec 12).
#[derive(Clone, Copy, Debug)]
struct Settings {
    max_page: usize,
    bins: u8,
    pending_cancels: usize,
    /// Whether the nodes merge versions (spec 3.4).
    has_versions: bool,
    /// Whether the nodes pull bin 0 (spec 9.1).
    pulls_bin_zero: bool,
}

/// One step of a trace.
enum Step {
    Codec(Codec),
    Value(value::Call),
    NewNode { overlay: Address, batches: Batches },
    Node { node: usize, call: Call },
    Exchange(ExchangeCall),
}

impl Vocabulary for StepParser {
    const SYSTEM: &'static str = "pullsync";
    type Step = Step;

    fn configure(config: &Args<'_>) -> Result<Self, Flaw> {
        let settings = Settings {
            max_page: json::size(config.integer("max_page", 1..=u64::MAX)?),
            bins: config.integer("bins", 1..=BINS)?,
            pending_cancels: json::size(config.u64("pending_cancels")?),
            has_versions: config
                .optional_choice("versions", &[("merged", ())])?
                .is_some(),
            pulls_bin_zero: config
                .optional_choice("bin_zero", &[("pulled", ())])?
                .is_some(),
        };
        let names = Names::default();
        Ok(Self { settings, names })
    }

    fn parse(&mut self, op: &str, args: &Args<'_>) -> Result<Step, Flaw> {
        let Self { names, .. } = self;
        match op {
            "node_new" => {
                names.new_node(args)?;
                let overlay = address(args, "overlay")?;
                let batches = from_insertions(args.arrays("batches")?);
                let batches = Batches(std::sync::Arc::new(batches));
                return Ok(Step::NewNode { overlay, batches });
            }
            "get_cursors" => {
                names.node(args, "node")?;
                let node = names.node(args, "server")?;
                let call = Box::new(store::cursors);
                return Ok(Step::Node { node, call });
            }
            "sync_interval" => return ExchangeCall::read(args, names).map(Step::Exchange),
            _ => {}
        }
        if let Some(codec) = Codec::read(op, args)? {
            return Ok(Step::Codec(codec));
        }
        if let Some(call) = value::read(op, args, names)? {
            return Ok(Step::Value(call));
        }
        let read = reader(op).ok_or_else(|| Args::unknown_op(op))?;
        let node = names.node(args, "node")?;
        let call = read(args, names.of_node(node))?;
        Ok(Step::Node { node, call })
    }
}

/// Returns the parser for `op`, if it is an operation on one node.
fn reader(op: &str) -> Option<Read> {
    let read = store::reader(op).or_else(|| epoch::reader(op));
    let read = read.or_else(|| serve::reader(op));
    read.or_else(|| session::reader(op))
        .or_else(|| pull::reader(op))
}

/// The trace interpreter, which runs the core.
#[derive(Debug)]
struct Replay {
    settings: Settings,
    values: Values,
    /// The nodes in order of creation. Steps refer to them by index.
    nodes: Vec<Replica>,
}

impl Replay {
    fn new(settings: Settings) -> Self {
        Self {
            settings,
            values: Values::default(),
            nodes: Vec::new(),
        }
    }
}

impl Interpreter for Replay {
    type Vocabulary = StepParser;

    fn perform(&mut self, step: Step) -> Result<Answer, Flaw> {
        match step {
            Step::Codec(codec) => Ok(codec.perform()),
            Step::Value(call) => call(&mut self.values),
            Step::NewNode { overlay, batches } => {
                let node = Replica::new(overlay, batches, self.settings);
                self.nodes.push(node);
                Ok(Answer::Returns(Value::Null))
            }
            Step::Node { node, call } => call(&mut self.nodes[node]),
            Step::Exchange(exchange) => exchange.perform(&mut self.nodes),
        }
    }
}
