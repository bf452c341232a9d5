//! Prints a counterexample as a Rust test that calls the type directly.

use crate::cluster::letter;

/// The helper functions of a generated test. A transaction has any number of messages.
const HELPERS: &str = r#"    use concord::crdt::Replicated;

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
    statements: Vec<String>,
}

impl TestCode {
    /// Creates a test from statements that include every read, because a read can fill a cache that the violation
    /// depends on.
    pub(super) fn new(property: &str, replicas: u8, statements: Vec<String>) -> Self {
        let identifier = |c: char| if c.is_ascii_alphanumeric() { c } else { '_' };
        TestCode {
            name: property.chars().map(identifier).collect(),
            replicas,
            statements,
        }
    }

    pub(super) fn render(&self, constructor: &str) -> String {
        let replicas = (0..self.replicas).map(|r| format!("let mut {} = new({r});", letter(r)));
        let lines = [format!("let new = {constructor};")].into_iter();
        let lines = lines.chain(replicas).chain(self.statements.iter().cloned());
        let body: String = lines.map(|line| format!("    {line}\n")).collect();
        let (name, lint) = (&self.name, r#"#[allow(unused, reason = "generated")]"#);
        format!("#[test]\n{lint}\nfn replay_{name}() {{\n{HELPERS}\n{body}}}\n")
    }
}
