//! Finds the branches of a source file, and the code that records when each one is taken.

use std::collections::BTreeMap;
use std::ops::Range;

use proc_macro2::Span;
use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{Block, Expr, Stmt};

use crate::functions;
use crate::places::{Mutation, Piece, shown, text};

/// The body of a function or of a loop, a side of an `if` or of a `let`-`else`, or a match arm.
pub(crate) struct Branch {
    /// A name that is unique in its file, and that outlasts most edits, such as `State::grant: else of if is_open`.
    pub(crate) name: String,
    /// The bytes of the branch, which include those of the branches within it.
    pub(crate) scope: Range<usize>,
    /// A mutation that only tests its switch, which records that it is reached.
    pub(crate) probe: Mutation,
}

/// Returns the branches of `file`, whose text is `source`, with each before those within it. A branch that only panics
/// is left out, because no correct execution takes it.
pub(crate) fn find(source: &str, file: &syn::File) -> Vec<Branch> {
    let mut branches = Vec::new();
    functions::each(file, &mut |function| {
        let mut finder = Finder {
            source,
            function: &function.name,
            branches: &mut branches,
        };
        finder.block(String::new(), function.block);
        finder.visit_block(function.block);
    });
    let mut counts = BTreeMap::<String, usize>::new();
    for Branch { name, .. } in &mut branches {
        let count = counts.entry(name.clone()).or_default();
        *count += 1;
        if *count > 1 {
            *name += &format!(" ({count})");
        }
    }
    branches
}

struct Finder<'a> {
    source: &'a str,
    function: &'a str,
    branches: &'a mut Vec<Branch>,
}

impl Finder<'_> {
    fn add(
        &mut self,
        label: String,
        at: Span,
        scope: Range<usize>,
        range: Range<usize>,
        form: Vec<Piece>,
    ) {
        let separator = if label.is_empty() { "" } else { ": " };
        self.branches.push(Branch {
            name: format!("{}{separator}{label}", self.function),
            scope,
            probe: Mutation {
                function: self.function.to_owned(),
                change: label,
                line: at.start().line,
                column: at.start().column + 1,
                range,
                form,
            },
        });
    }

    fn block(&mut self, label: String, block: &Block) {
        if !only_panics(block) {
            let scope = block.span().byte_range();
            let inside = scope.start + 1;
            self.add(
                label,
                block.span(),
                scope,
                inside..inside,
                vec![Piece::Switch, text(";")],
            );
        }
    }

    fn body(&mut self, label: String, body: &Expr) {
        match body {
            Expr::Block(body) => self.block(label, &body.block),
            Expr::Macro(call) if is_panic(&call.mac) => {}
            _ => {
                let range = body.span().byte_range();
                let form = vec![
                    text("{ "),
                    Piece::Switch,
                    text("; "),
                    Piece::Source(range.clone()),
                    text(" }"),
                ];
                self.add(label, body.span(), range.clone(), range, form);
            }
        }
    }

    fn shown(&self, code: &impl Spanned) -> String {
        shown(self.source, code.span().byte_range())
    }
}

impl<'ast> Visit<'ast> for Finder<'_> {
    // A nested function gets a finder of its own.
    fn visit_item(&mut self, _: &'ast syn::Item) {}
    fn visit_expr_const(&mut self, _: &'ast syn::ExprConst) {}

    fn visit_expr_if(&mut self, it: &'ast syn::ExprIf) {
        let condition = self.shown(&it.cond);
        self.block(format!("if {condition}"), &it.then_branch);
        let label = format!("else of if {condition}");
        match &it.else_branch {
            Some((_, otherwise)) => self.body(label, otherwise),
            None => {
                let end = it.span().byte_range().end;
                let form = vec![text(" else { "), Piece::Switch, text("; }")];
                self.add(label, it.span(), end..end, end..end, form);
            }
        }
        visit::visit_expr_if(self, it);
    }

    fn visit_arm(&mut self, arm: &'ast syn::Arm) {
        self.body(format!("{} =>", self.shown(&arm.pat)), &arm.body);
        visit::visit_arm(self, arm);
    }

    fn visit_local(&mut self, local: &'ast syn::Local) {
        if let Some((_, otherwise)) = local.init.as_ref().and_then(|init| init.diverge.as_ref()) {
            self.body(format!("else of let {}", self.shown(&local.pat)), otherwise);
        }
        visit::visit_local(self, local);
    }

    fn visit_expr_for_loop(&mut self, it: &'ast syn::ExprForLoop) {
        self.block(format!("for {}", self.shown(&it.pat)), &it.body);
        visit::visit_expr_for_loop(self, it);
    }

    fn visit_expr_while(&mut self, it: &'ast syn::ExprWhile) {
        self.block(format!("while {}", self.shown(&it.cond)), &it.body);
        visit::visit_expr_while(self, it);
    }
}

fn only_panics(block: &Block) -> bool {
    match &block.stmts[..] {
        [Stmt::Macro(call)] => is_panic(&call.mac),
        [Stmt::Expr(Expr::Macro(call), _)] => is_panic(&call.mac),
        _ => false,
    }
}

fn is_panic(call: &syn::Macro) -> bool {
    call.path.is_ident("unreachable") || call.path.is_ident("panic")
}
