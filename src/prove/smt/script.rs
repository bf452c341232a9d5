//! Writes assertions in SMT-LIB 2.6, and reads the values of a model.

use std::collections::BTreeMap;

use crate::symbolic::term::{HashMap, Head, Term};

/// Returns the commands that check whether the assertions are satisfiable, and then ask for the `wanted` inputs.
pub(super) fn write(assertions: &[Term], wanted: &[Term]) -> String {
    let mut script = Script::default();
    for term in assertions.iter().chain(wanted) {
        script.define(*term);
    }
    let mut text = String::from("(set-option :produce-models true)\n(set-logic ALL)\n");
    text.extend(script.declarations.into_values());
    text += "(assert\n";
    // One `let` for each height keeps the nesting shallow, and is faster to read than `define-fun`.
    for layer in &script.layers {
        text += &format!("(let ({layer})\n");
    }
    text += "(and true true\n";
    text.extend(script.ranges);
    text.extend(assertions.iter().map(|term| name(*term) + "\n"));
    text += &")".repeat(script.layers.len() + 2);
    text += "\n(check-sat)\n";
    if !wanted.is_empty() {
        text += &format!("(get-value ({}))\n", names(wanted));
    }
    text
}

/// Returns the numbers in the answer to `get-value`.
pub(super) fn read_values(answer: &str) -> Vec<i128> {
    let answer = answer.replace("(- ", "(-");
    let words = answer.split(['(', ')', ' ', '\n', '\r']);
    words.filter_map(|word| word.parse().ok()).collect()
}

#[derive(Default)]
struct Script {
    declarations: BTreeMap<String, String>,
    /// The bindings of the terms of each height.
    layers: Vec<String>,
    /// The range of each input at each of its arguments.
    ranges: Vec<String>,
    heights: HashMap<Term, usize>,
}

impl Script {
    /// Binds a term and its subterms to their names, and returns its height.
    fn define(&mut self, term: Term) -> usize {
        let Some((head, operands)) = term.node() else {
            return 0;
        };
        if let Some(height) = self.heights.get(&term) {
            return *height;
        }
        let own = name(term);
        if let Head::Input(input) = head {
            let [min, max] = [input.range.0, input.range.1].map(|end| name(Term::Int(end)));
            self.ranges.push(format!("(<= {min} {own} {max})\n"));
        }
        let operator = match head {
            Head::All(_) => return self.declare_constant(term, "Bool"),
            Head::Sum { .. } => return self.declare_constant(term, "Int"),
            Head::Input(_) if operands.is_empty() => return self.declare_constant(term, "Int"),
            Head::Input(input) => &self.declare(format!("f{}", input.id), operands.len(), "Int"),
            Head::Bound(_) | Head::Free(_) => unreachable!("an assertion is closed"),
            Head::Not => "not",
            Head::And => "and",
            Head::Ite => "ite",
            Head::Equal => "=",
            Head::Less => "<",
            Head::Add => "+",
            Head::Sub => "-",
            Head::Mul => "*",
            Head::Div => "div",
        };
        let heights = operands.iter().map(|operand| self.define(*operand));
        let layer = heights.max().unwrap_or(0);
        if layer == self.layers.len() {
            self.layers.push(String::new());
        }
        self.layers[layer] += &format!("\n({own} ({operator} {}))", names(&operands));
        self.heights.insert(term, layer + 1);
        layer + 1
    }

    fn declare_constant(&mut self, term: Term, sort: &str) -> usize {
        self.declare(name(term), 0, sort);
        self.heights.insert(term, 0);
        0
    }

    fn declare(&mut self, name: String, arity: usize, sort: &str) -> String {
        let parameters = vec!["Int"; arity].join(" ");
        let declaration = format!("(declare-fun {name} ({parameters}) {sort})\n");
        self.declarations.insert(name.clone(), declaration);
        name
    }
}

fn name(term: Term) -> String {
    match term {
        Term::Int(value) if value < 0 => format!("(- {})", value.unsigned_abs()),
        Term::Int(value) => value.to_string(),
        Term::Bool(value) => value.to_string(),
        Term::Node(index) => format!("t{index}"),
    }
}

fn names(terms: &[Term]) -> String {
    Vec::from_iter(terms.iter().map(|term| name(*term))).join(" ")
}
