//! Prints a counterexample as a Rust test that calls the type directly.

use super::action::{Action, Kind, MessageName};
use super::properties::{CONVERGES, Divergence, NO_PANIC, divergence};
use super::state::State;
use crate::cluster::letter;

/// The source code of the helper functions in a generated test. They read the value after every input, as the checker
/// does, because a read can fill a cache that the violation depends on.
const HELPERS: &str = r#"    use concord::crdt::Replicated;

    fn value<R: Replicated>(replica: &R) -> R::Value {
        replica.value()
    }
    fn apply<R: Replicated>(replica: &mut R, fresh: char, op: &str) -> Option<R::Message> {
        replica.value();
        let mut ops = replica.ops(fresh).into_iter();
        let op = ops.find(|it| format!("{it:?}") == op);
        replica.apply(&op.expect("the operation is possible"))
    }
    fn receive<R: Replicated>(replica: &mut R, message: &Option<R::Message>) {
        replica.value();
        message.iter().for_each(|message| replica.receive(message));
    }
"#;

/// The helper functions of a test whose statements include each read. A transaction has any number of messages.
const HELPERS_WITHOUT_READS: &str = r#"    use concord::crdt::Replicated;

    fn value<R: Replicated>(replica: &R) -> R::Value {
        replica.value()
    }
    fn apply<R: Replicated>(replica: &mut R, fresh: char, op: &str) -> Option<R::Message> {
        let mut ops = replica.ops(fresh).into_iter();
        let op = ops.find(|it| format!("{it:?}") == op);
        replica.apply(&op.expect("the operation is possible"))
    }
    fn receive<'a, R: Replicated<Message: 'a>>(
        replica: &mut R,
        all: impl IntoIterator<Item = &'a R::Message>,
    ) {
        all.into_iter().for_each(|message| replica.receive(message));
    }
"#;

/// The source code of a generated test, into which the replica's constructor is inserted later.
#[derive(Clone)]
pub(super) struct TestCode {
    name: String,
    replicas: u8,
    helpers: &'static str,
    statements: Vec<String>,
}

impl TestCode {
    pub(super) fn new(property: &str, last: &State, actions: &[Action]) -> Self {
        let statement = |action| statement(last, action);
        let mut statements = Vec::from_iter(actions.iter().map(statement));
        let read = |replica| format!("value(&{})", letter(replica));
        match (property, divergence(last)) {
            (CONVERGES, Some(Divergence::Between(a, b))) => {
                statements.push(format!("assert_eq!({}, {});", read(a), read(b)));
            }
            (CONVERGES, Some(Divergence::Within(replica))) => {
                let before = format!("let before = {};", read(replica));
                statements.insert(actions.len() - 1, before);
                statements.push(format!("assert_eq!({}, before);", read(replica)));
            }
            (NO_PANIC, _) => {
                for replica in last
                    .replicas()
                    .filter(|r| last.history(*r).panic().is_some())
                {
                    let number = last.history(replica).inputs.applied + 1;
                    statements.push(format!("{};", read(replica)));
                    if usize::from(number) <= last.bounds().operations {
                        let (name, fresh) = (letter(replica), last.bounds().fresh(replica, number));
                        statements.push(format!("Replicated::ops(&{name}, {fresh:?});"));
                    }
                }
            }
            _ => {
                for replica in last.replicas() {
                    if let Some((_, why)) = last.history(replica).violated().first() {
                        let (value, wrong) = (read(replica), last.text(replica));
                        statements.push(format!("let read = format!(\"{{:?}}\", {value});"));
                        statements.push(format!("assert_ne!(read, {wrong:?}, \"{{}}\", {why:?});"));
                    }
                }
            }
        }
        TestCode {
            helpers: HELPERS,
            ..TestCode::with_reads(property, last.replicas().end, statements)
        }
    }

    /// Creates a test from statements that include every read.
    pub(super) fn with_reads(property: &str, replicas: u8, statements: Vec<String>) -> Self {
        let identifier = |c: char| if c.is_ascii_alphanumeric() { c } else { '_' };
        TestCode {
            name: property.chars().map(identifier).collect(),
            replicas,
            helpers: HELPERS_WITHOUT_READS,
            statements,
        }
    }

    pub(super) fn render(&self, constructor: &str) -> String {
        let replicas = (0..self.replicas).map(|r| format!("let mut {} = new({r});", letter(r)));
        let lines = [format!("let new = {constructor};")].into_iter();
        let lines = lines.chain(replicas).chain(self.statements.iter().cloned());
        let body: String = lines.map(|line| format!("    {line}\n")).collect();
        let (name, lint) = (&self.name, r#"#[allow(unused, reason = "generated")]"#);
        format!(
            "#[test]\n{lint}\nfn replay_{name}() {{\n{}\n{body}}}\n",
            self.helpers
        )
    }
}

fn statement(last: &State, action: &Action) -> String {
    let text = |name: Option<MessageName>| name.map_or_else(String::new, |it| it.to_string());
    let (sent, received) = (text(action.sends), text(action.receives));
    let (replica, peer) = (letter(action.replica), letter(action.peer.unwrap_or(0)));
    match action.kind {
        Kind::Apply => {
            let number = action.sends.map_or(1, |name| name.number as u8);
            let fresh = last.bounds().fresh(action.replica, number);
            let op = action.op.as_ref().map_or("", |(_, text)| text);
            format!("let {sent} = apply(&mut {replica}, {fresh:?}, {op:?});")
        }
        Kind::Receive | Kind::Duplicate | Kind::Merge => {
            format!("receive(&mut {replica}, &{received});")
        }
        Kind::SendState => format!("let {sent} = Some(state(&{replica}));"),
        Kind::SendDelta => format!("let {sent} = Some(delta(&mut {replica}, &{peer}));"),
        Kind::Request => format!("let {sent} = request(&mut {replica});"),
        Kind::Reply => format!("let {sent} = Some(reply(&mut {replica}, &{received}));"),
        Kind::Session => format!("session(&mut {replica}, &mut {peer});"),
        Kind::Reload => format!("{replica} = reload({replica});"),
    }
}
