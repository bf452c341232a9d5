//! The names that trace steps define. A name must be defined before it is used (spec 12).

use std::collections::{BTreeMap, BTreeSet};

use concord_trace::{Args, Flaw};
use smol_str::{SmolStr, format_smolstr};

/// The prefix reserved for the handler names that `sync_interval` generates.
const AUTO: &str = "auto-";

/// The names defined so far, including those of steps that failed.
#[derive(Debug, Default)]
pub(super) struct Names {
    pub(super) sets: NameSet,
    pub(super) vectors: NameSet,
    nodes: BTreeMap<SmolStr, usize>,
    of_nodes: Vec<NodeNames>,
}

/// The handler, store copy and session names that a trace has defined for one node.
#[derive(Debug, Default)]
pub(super) struct NodeNames {
    handlers: NameSet,
    pub(super) copies: NameSet,
    pub(super) sessions: NameSet,
}

/// The names that a trace has defined for one kind of object, such as sets or handlers.
#[derive(Debug, Default)]
pub(super) struct NameSet(BTreeSet<SmolStr>);

/// Returns the handler name that `sync_interval` generates for a request ID (spec 12.8).
pub(super) fn auto(ruid: u32) -> SmolStr {
    format_smolstr!("{AUTO}{ruid}")
}

/// Returns the error for a defined name whose object was never created.
pub(super) fn not_created(field: &str, name: &str) -> Flaw {
    let message = format!("\"{name}\", but every step that should have created it has failed");
    Flaw::of(format!("args.{field}"), message)
}

/// Returns the error for a handler or session that is used in the wrong state.
pub(super) fn out_of_turn(field: &str, name: &str, state: &str) -> Flaw {
    let message = format!("\"{name}\" is {state}, which is out of turn for this operation");
    Flaw::of(format!("args.{field}"), message)
}

impl Names {
    /// Returns the index of the named node, in order of creation.
    pub(super) fn node(&self, args: &Args<'_>, field: &str) -> Result<usize, Flaw> {
        let name = args.string(field)?;
        let place = self.nodes.get(name).copied();
        place.ok_or_else(|| unknown(args, field, name))
    }

    /// Defines the name of a new node.
    pub(super) fn new_node(&mut self, args: &Args<'_>) -> Result<(), Flaw> {
        let name = args.string("node")?;
        let place = self.of_nodes.len();
        if self.nodes.contains_key(name) {
            return Err(taken(args, "node", name));
        }
        self.nodes.insert(name.into(), place);
        self.of_nodes.push(NodeNames::default());
        Ok(())
    }

    pub(super) fn of_node(&mut self, node: usize) -> &mut NodeNames {
        &mut self.of_nodes[node]
    }
}

impl NodeNames {
    /// Parses the name of a handler that an earlier step defined.
    pub(super) fn handler(&self, args: &Args<'_>) -> Result<SmolStr, Flaw> {
        self.handlers.known(args, "handler")
    }

    /// Defines the name of a new handler.
    pub(super) fn new_handler(&mut self, args: &Args<'_>) -> Result<SmolStr, Flaw> {
        let name = args.string("handler")?;
        if name.starts_with(AUTO) {
            let message = format!("\"{name}\", but only sync_interval gives such names");
            return Err(args.flaw("handler", message));
        }
        self.handlers.fresh(args, "handler")
    }

    /// Defines the handler name that `sync_interval` generates for a request ID.
    pub(super) fn auto_handler(&mut self, ruid: u32) {
        self.handlers.0.insert(auto(ruid));
    }
}

impl NameSet {
    /// Parses a name that an earlier step defined.
    pub(super) fn known(&self, args: &Args<'_>, field: &str) -> Result<SmolStr, Flaw> {
        let name = args.string(field)?;
        let given = self.0.get(name).cloned();
        given.ok_or_else(|| unknown(args, field, name))
    }

    /// Defines a name, which must be new.
    pub(super) fn fresh(&mut self, args: &Args<'_>, field: &str) -> Result<SmolStr, Flaw> {
        let name = SmolStr::new(args.string(field)?);
        match self.0.insert(name.clone()) {
            true => Ok(name),
            false => Err(taken(args, field, &name)),
        }
    }

    /// Defines a name, which may already exist.
    pub(super) fn renewed(&mut self, args: &Args<'_>, field: &str) -> Result<SmolStr, Flaw> {
        let name = SmolStr::new(args.string(field)?);
        self.0.insert(name.clone());
        Ok(name)
    }
}

fn unknown(args: &Args<'_>, field: &str, name: &str) -> Flaw {
    let message = format!("\"{name}\", expected a name that an earlier step created");
    args.flaw(field, message)
}

fn taken(args: &Args<'_>, field: &str, name: &str) -> Flaw {
    let message = format!("\"{name}\", expected a name that no earlier step created");
    args.flaw(field, message)
}
