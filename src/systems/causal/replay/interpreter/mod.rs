//! The interpreter of traces (spec 11).

mod call;
mod codec;
mod json;
mod node;
mod replica;
pub mod together;

use std::io::{self, BufRead, Seek};

use call::{Call, Reader};
use codec::Codec;
use concord_trace::{Answer, Args, Flaw, Interpreter, Replayed, Vocabulary};
use json::name;
use node::Nodes;
pub use node::held;

use crate::replay::Profile;
use crate::{Clock, Group, Name, Node};

/// Replays a trace. A node runs as the reference core until its first `start` step, and then as a replica.
///
/// # Errors
/// If reading `source` fails.
pub fn replay(source: impl BufRead + Seek) -> io::Result<Replayed> {
    concord_trace::replay(source, |words: &Words| Ok(Replay(Nodes::new(words))))
}

/// The parser of `causal` trace steps, configured with a profile and a group (spec 11.1).
#[derive(Clone, Debug)]
struct Words {
    profile: Profile,
    group: Group,
    /// The initial clock of each member, in member order.
    clocks: Vec<Clock>,
}

/// One step of a trace.
#[derive(Debug)]
struct Step(Op);

#[derive(Debug)]
enum Op {
    Codec(Codec),
    Node {
        /// The node that takes the step, or `None` if it is not in the group.
        node: Option<Node>,
        call: Call,
    },
    Converged,
}

/// The maximum size of a trace's group. Every member has a clock entry and a log for each other one, so a header of some
/// hundred kilobytes would fill any memory.
const MAX_MEMBERS: usize = 1_024;

const PROFILES: &[(&str, Profile)] = &[("text", Profile::Text), ("framed", Profile::Framed)];

impl Vocabulary for Words {
    const SYSTEM: &'static str = "causal";
    type Step = Step;

    fn configure(config: &Args<'_>) -> Result<Self, Flaw> {
        let profile = config.choice("profile", PROFILES)?;
        let names = config.strings("nodes")?.into_iter().map(Name::new);
        let group = Group::new(names).map_err(|error| config.flaw("nodes", error.to_string()))?;
        if group.size() > MAX_MEMBERS {
            let message = format!("{} members, expected at most {MAX_MEMBERS}", group.size());
            return Err(config.flaw("nodes", message));
        }
        let clocks = read_clocks(config, profile, &group)?;
        Ok(Self {
            profile,
            group,
            clocks,
        })
    }

    fn parse(&mut self, op: &str, args: &Args<'_>) -> Result<Step, Flaw> {
        if let Some(codec) = Codec::read(op, args, self.profile)? {
            return Ok(Step(Op::Codec(codec)));
        }
        if op == "converged" {
            return Ok(Step(Op::Converged));
        }
        let reader = Reader::of(op, self.profile).ok_or_else(|| Args::unknown_op(op))?;
        let node = self.group.node(&name(args, "node")?);
        let call = reader.read(self, args)?;
        Ok(Step(Op::Node { node, call }))
    }
}

/// Parses the initial clocks. Omitted entries are 0.
fn read_clocks(config: &Args<'_>, profile: Profile, group: &Group) -> Result<Vec<Clock>, Flaw> {
    let mut clocks = vec![Clock::zero(group.size()); group.size()];
    let Some(given) = config.optional_object("clocks")? else {
        return Ok(clocks);
    };
    let member = |name: &str| {
        let wanted = "expected a member of the group";
        let node = group.node(name);
        node.ok_or_else(|| config.flaw("clocks", format!("\"{name}\", {wanted}")))
    };
    for (owner, entries) in given.all_objects()? {
        let clock = &mut clocks[member(owner)?.index()];
        for (name, value) in entries.all_integers(json::clock_range(profile, 0))? {
            clock.set(member(name)?, value.unsigned_abs());
        }
    }
    Ok(clocks)
}

/// The trace interpreter, which runs the correct implementation.
#[derive(Debug)]
struct Replay(Nodes);

impl Interpreter for Replay {
    type Vocabulary = Words;

    fn perform(&mut self, Step(op): Step) -> Result<Answer, Flaw> {
        let Self(nodes) = self;
        Ok(match op {
            Op::Codec(codec) => codec.perform(),
            Op::Node { node: None, .. } => Answer::Fails("unknown_node"),
            Op::Node {
                node: Some(node),
                call,
            } => nodes.call(node, call),
            Op::Converged => nodes.converged(),
        })
    }
}
