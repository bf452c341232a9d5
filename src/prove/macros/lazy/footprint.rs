//! Finds the fields that an expression writes, if it can run in a closure that captures only shared references.
//!
//! Soundness does not depend on this analysis: `joined` takes an `Fn`, so the compiler rejects a write that it misses.

use std::collections::BTreeMap;

use proc_macro2::{Ident, TokenStream};
use quote::{ToTokens as _, quote};
use syn::visit::{self, Visit};
use syn::{BinOp, Expr, Member, PatIdent, UnOp};

use super::fields::{Fields, Kind};

/// The methods of the collections that take `&self`.
const READERS: &[&str] = &["all", "any", "contains", "count", "get", "is_empty", "sum"];

/// A local variable.
pub(super) struct Variable {
    pub(super) name: Ident,
    pub(super) binding: Binding,
}

/// What is known about a variable.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Binding {
    /// It is immutable and `Copy`, as a shared reference is.
    Constant,
    /// It is mutable, `Copy` and `Data`.
    Mutable,
    Unknown,
}

impl Variable {
    /// Returns the variable that a pattern binds. A capitalized name is a variant or a constant.
    pub(super) fn of(pattern: &PatIdent) -> Option<Self> {
        let is_variable = !pattern.ident.to_string().starts_with(char::is_uppercase);
        is_variable.then(|| Self {
            name: pattern.ident.clone(),
            binding: Binding::Unknown,
        })
    }
}

/// The effect of an expression on the variables around it.
#[derive(Default)]
pub(super) struct Footprint {
    /// Each variable or field that may be written, by its text.
    pub(super) written: BTreeMap<String, TokenStream>,
    pub(super) has_lazy_field: bool,
}

impl Footprint {
    /// Returns `None` if the expression may move a variable, change one in another way, or leave its block.
    pub(super) fn of(expression: &Expr, fields: &Fields, scope: &[Variable]) -> Option<Self> {
        let mut analysis = Analysis {
            fields,
            scope,
            footprint: Self::default(),
            whole: Vec::new(),
            written_roots: Vec::new(),
            has_failed: false,
        };
        analysis.visit_expr(expression);
        // A variable as a whole would not have the written copies of its fields.
        let is_stale = analysis
            .written_roots
            .iter()
            .any(|root| analysis.whole.contains(root));
        (!analysis.has_failed && !is_stale).then_some(analysis.footprint)
    }
}

struct Analysis<'a> {
    fields: &'a Fields,
    scope: &'a [Variable],
    footprint: Footprint,
    /// The variables that are used without a field.
    whole: Vec<Ident>,
    written_roots: Vec<Ident>,
    has_failed: bool,
}

/// The way in which an expression uses a place.
#[derive(Clone, Copy)]
enum Use<'a> {
    Read,
    /// The place is moved, unless its type is `Copy`.
    Value,
    Write,
    /// The place is the receiver of this method.
    Receiver(&'a Ident),
}

impl Analysis<'_> {
    fn access(&mut self, place: &Expr, usage: Use<'_>) {
        let mut members = Vec::new();
        let mut root = place;
        while let Expr::Field(access) = root {
            members.insert(0, &access.member);
            root = &access.base;
        }
        let kind = members.last().and_then(|last| self.fields.kind(last));
        self.footprint.has_lazy_field |= kind == Some(Kind::Lazy);
        let is_named =
            |it: &&Variable| matches!(root, Expr::Path(path) if path.path.is_ident(&it.name));
        let Some(variable) = self.scope.iter().rfind(is_named) else {
            return self.access_within(root, usage);
        };
        if members.is_empty() && variable.binding == Binding::Unknown {
            self.whole.push(variable.name.clone());
        }
        let is_copy = kind >= Some(Kind::Copy);
        match usage {
            _ if variable.binding == Binding::Constant => {}
            Use::Read | Use::Value if variable.binding == Binding::Mutable => {}
            _ if variable.binding == Binding::Mutable => self.write(variable, None),
            Use::Read => {}
            Use::Value => self.has_failed |= !is_copy,
            Use::Receiver(method) if !self.fields.mutators.contains(&method.to_string()) => {
                // All mutators of a `Copy` field are known. Those of an imported type are not.
                self.has_failed |= !is_copy && !READERS.iter().any(|name| method == name);
            }
            Use::Receiver(_) | Use::Write => match members.first() {
                Some(&first) if self.fields.kind(first).is_some() => {
                    self.write(variable, Some(first))
                }
                _ => self.has_failed = true,
            },
        }
    }

    fn write(&mut self, Variable { name, .. }: &Variable, field: Option<&Member>) {
        let place = field.map_or_else(|| quote!(#name), |field| quote!(#name.#field));
        self.written_roots.push(name.clone());
        self.footprint.written.insert(place.to_string(), place);
    }

    /// Continues with an expression that is not a variable or one of its fields.
    fn access_within(&mut self, expression: &Expr, usage: Use<'_>) {
        // Nothing can be moved out of a reference or a slice.
        let borrowed = if matches!(usage, Use::Value) {
            Use::Read
        } else {
            usage
        };
        match expression {
            Expr::Paren(inner) => self.access(&inner.expr, usage),
            Expr::Unary(unary) if matches!(unary.op, UnOp::Deref(_)) => {
                self.access(&unary.expr, borrowed)
            }
            Expr::Index(index) => {
                self.access(&index.expr, borrowed);
                self.visit_expr(&index.index);
            }
            Expr::Assign(assignment)
                if !matches!(
                    *assignment.left,
                    Expr::Field(_) | Expr::Path(_) | Expr::Unary(_)
                ) =>
            {
                self.has_failed = true;
            }
            Expr::Assign(assignment) => {
                self.access(&assignment.left, Use::Write);
                self.visit_expr(&assignment.right);
            }
            Expr::Binary(binary) => {
                let is_comparison = matches!(
                    binary.op,
                    BinOp::Eq(_) | BinOp::Ne(_) | BinOp::Le(_) | BinOp::Ge(_)
                );
                let is_assignment =
                    !is_comparison && binary.op.to_token_stream().to_string().ends_with('=');
                self.access(
                    &binary.left,
                    if is_assignment { Use::Write } else { Use::Read },
                );
                self.access(&binary.right, Use::Read);
            }
            Expr::Unary(unary) => self.access(&unary.expr, Use::Read),
            Expr::Reference(reference) if reference.mutability.is_some() => {
                self.access(&reference.expr, Use::Write)
            }
            Expr::Reference(reference) => self.access(&reference.expr, Use::Read),
            Expr::MethodCall(call) => {
                self.access(&call.receiver, Use::Receiver(&call.method));
                call.args
                    .iter()
                    .for_each(|argument| self.visit_expr(argument));
            }
            Expr::If(choice) => {
                self.access(&choice.cond, Use::Read);
                self.visit_block(&choice.then_branch);
                choice
                    .else_branch
                    .iter()
                    .for_each(|(_, other)| self.visit_expr(other));
            }
            Expr::Return(_) | Expr::Try(_) | Expr::Break(_) | Expr::Continue(_) => {
                self.has_failed = true
            }
            _ => visit::visit_expr(self, expression),
        }
    }
}

impl Visit<'_> for Analysis<'_> {
    fn visit_expr(&mut self, expression: &Expr) {
        self.access(expression, Use::Value);
    }

    fn visit_pat_ident(&mut self, pattern: &PatIdent) {
        let shadows = self.scope.iter().any(|outer| outer.name == pattern.ident);
        self.has_failed |= shadows || pattern.by_ref.is_some() && pattern.mutability.is_some();
        visit::visit_pat_ident(self, pattern);
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        self.has_failed |= !call.tokens.is_empty();
    }
}
