//! Finds the possible mutations in a source file.

use std::collections::BTreeSet;
use std::ops::Range;

use proc_macro2::{LineColumn, Span};
use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{Attribute, BinOp, Expr, Item, Lit, Pat, Stmt, Type, UnOp};

use crate::functions;

/// A possible mutation and its location.
#[derive(Clone, Debug)]
pub(crate) struct Mutation {
    /// The enclosing function, such as `State::grant`.
    pub(crate) function: String,
    /// A description of the change, such as `replace < with <=`.
    pub(crate) change: String,
    /// The line number, counted from 1.
    pub(crate) line: usize,
    /// The column number, counted from 1.
    pub(crate) column: usize,
    /// The byte range of the source that `form` replaces.
    pub(crate) range: Range<usize>,
    pub(crate) form: Vec<Piece>,
}

/// A piece of a mutation's replacement code.
#[derive(Clone, Debug)]
pub(crate) enum Piece {
    Text(String),
    /// An expression that is true while the mutant is enabled.
    Switch,
    /// This byte range of the original source, including any nested mutants.
    Source(Range<usize>),
}

/// Returns the names of integer constants. Their uses can be mutated, but their definitions cannot.
pub(crate) fn constants(file: &syn::File) -> BTreeSet<String> {
    struct Constants(BTreeSet<String>);
    impl Constants {
        fn add(&mut self, name: &syn::Ident, kind: &Type) {
            const INTEGERS: &[&str] = &[
                "u8", "u16", "u32", "u64", "u128", "usize", "i8", "i16", "i32", "i64", "isize",
            ];
            if let Type::Path(kind) = kind
                && INTEGERS.iter().any(|name| kind.path.is_ident(name))
            {
                self.0.insert(name.to_string());
            }
        }
    }
    impl<'ast> Visit<'ast> for Constants {
        fn visit_item_const(&mut self, item: &'ast syn::ItemConst) {
            self.add(&item.ident, &item.ty);
        }
        fn visit_item_macro(&mut self, item: &'ast syn::ItemMacro) {
            if let Ok(module) = item.mac.parse_body::<syn::ItemMod>() {
                visit::visit_item_mod(self, &module);
            }
        }
        fn visit_impl_item_const(&mut self, item: &'ast syn::ImplItemConst) {
            self.add(&item.ident, &item.ty);
        }
    }
    let mut constants = Constants(BTreeSet::new());
    constants.visit_file(file);
    constants.0
}

/// Returns every possible mutation of `file`, whose text is `source`.
pub(crate) fn find(source: &str, file: &syn::File, constants: &BTreeSet<String>) -> Vec<Mutation> {
    let mut places = Vec::new();
    functions::each(file, &mut |function| {
        let mut finder = Finder {
            source,
            constants,
            function: &function.name,
            places: &mut places,
        };
        finder.visit_block(function.block);
    });
    places
}

/// Returns a range of the source for display, on one line and truncated.
pub(crate) fn shown(source: &str, range: Range<usize>) -> String {
    const MOST: usize = 60;
    let words: Vec<_> = source[range].split_whitespace().collect();
    let text = words.join(" ");
    match text.char_indices().nth(MOST) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// Finds the mutations of one function.
struct Finder<'a> {
    source: &'a str,
    constants: &'a BTreeSet<String>,
    function: &'a str,
    places: &'a mut Vec<Mutation>,
}

impl Finder<'_> {
    fn add(&mut self, at: LineColumn, range: Range<usize>, change: String, form: Vec<Piece>) {
        self.places.push(Mutation {
            function: self.function.to_owned(),
            change,
            line: at.line,
            column: at.column + 1,
            range,
            form,
        });
    }

    fn shown(&self, range: Range<usize>) -> String {
        shown(self.source, range)
    }

    /// Adds a mutation of the form `if switch { changed } else { original }`.
    fn replace(&mut self, at: Span, whole: Span, change: String, changed: Vec<Piece>) {
        let range = whole.byte_range();
        let mut form = vec![text("(if "), Piece::Switch, text(" { ")];
        form.extend(changed);
        form.push(text(" } else { "));
        form.push(Piece::Source(range.clone()));
        form.push(text(" })"));
        self.add(at.start(), range, change, form);
    }

    /// Adds a mutation that joins the switch and a condition with `operator`: ` && ` after a negated switch makes the
    /// condition false, ` || ` makes it true, and ` != ` negates it.
    fn condition(&mut self, condition: &Expr, change: String, before: &str, operator: &str) {
        let range = condition.span().byte_range();
        let form = vec![
            text(&format!("({before}")),
            Piece::Switch,
            text(&format!("{operator}(")),
            Piece::Source(range.clone()),
            text("))"),
        ];
        self.add(condition.span().start(), range, change, form);
    }

    /// Adds a mutation that inserts `before`, the negated switch and `after` at a byte offset.
    fn insert(&mut self, at: LineColumn, byte: usize, change: String, before: &str, after: &str) {
        let form = vec![text(before), Piece::Switch, text(after)];
        self.add(at, byte..byte, change, form);
    }

    /// Adds the mutations of an `if` or `while` condition.
    fn branch(&mut self, condition: &Expr) {
        let shown = self.shown(condition.span().byte_range());
        let change = format!("replace condition {shown} with false");
        if has_let(condition) {
            let span = condition.span();
            return self.insert(span.start(), span.byte_range().start, change, "!", " && ");
        }
        self.condition(condition, change, "!", " && ");
        // Operators have their own mutations.
        if !matches!(condition, Expr::Binary(_) | Expr::Unary(_)) {
            let change = format!("replace condition {shown} with !({shown})");
            self.condition(condition, change, "", " != ");
        }
    }

    fn arm(&mut self, arm: &syn::Arm, is_caught_below: bool) {
        let (pattern, guard) = match &arm.pat {
            Pat::Guard(guarded) => (&*guarded.pat, Some(&*guarded.guard)),
            pattern => (pattern, None),
        };
        let pattern = self.shown(pattern.span().byte_range());
        let change = format!("delete match arm {pattern}");
        match guard {
            Some(guard) if has_let(guard) => {}
            Some(guard) => {
                self.condition(guard, change, "!", " && ");
                let shown = self.shown(guard.span().byte_range());
                let change = format!("replace match guard {shown} with true");
                self.condition(guard, change, "", " || ");
            }
            None if is_caught_below => {
                let span = arm.pat.span();
                self.insert(span.start(), span.byte_range().end, change, " if !", "");
            }
            None => {
                let Expr::Block(body) = &*arm.body else {
                    return;
                };
                let gives_nothing = match body.block.stmts.last() {
                    Some(Stmt::Expr(last, Some(_))) => !diverges(last),
                    _ => false,
                };
                if gives_nothing {
                    self.leave_out(arm.pat.span(), body.span(), change, "{ ", " }");
                }
            }
        }
    }

    fn leave_out(&mut self, at: Span, whole: Span, change: String, before: &str, after: &str) {
        let range = whole.byte_range();
        let form = vec![
            text(&format!("{before}if !")),
            Piece::Switch,
            text(" { "),
            Piece::Source(range.clone()),
            text(&format!(" }}{after}")),
        ];
        self.add(at.start(), range, change, form);
    }
}

impl<'ast> Visit<'ast> for Finder<'_> {
    // A nested function gets a finder of its own.
    fn visit_item(&mut self, _: &'ast Item) {}

    // Expressions in patterns and types are evaluated at compile time.
    fn visit_pat(&mut self, pattern: &'ast Pat) {
        if let Pat::Guard(guarded) = pattern {
            self.visit_expr(&guarded.guard);
        }
    }
    fn visit_type(&mut self, _: &'ast Type) {}
    fn visit_path(&mut self, _: &'ast syn::Path) {}
    fn visit_attribute(&mut self, _: &'ast Attribute) {}
    fn visit_expr_const(&mut self, _: &'ast syn::ExprConst) {}
    fn visit_angle_bracketed_generic_arguments(
        &mut self,
        _: &'ast syn::AngleBracketedGenericArguments,
    ) {
    }

    fn visit_expr_repeat(&mut self, repeat: &'ast syn::ExprRepeat) {
        self.visit_expr(&repeat.expr);
    }

    /// A capacity changes no result, so its argument gets no mutants, as in `cargo-mutants`.
    fn visit_expr_call(&mut self, call: &'ast syn::ExprCall) {
        let Expr::Path(function) = &*call.func else {
            return visit::visit_expr_call(self, call);
        };
        let name = function.path.segments.last();
        if name.is_none_or(|name| name.ident != "with_capacity") {
            visit::visit_expr_call(self, call);
        }
    }

    fn visit_expr_binary(&mut self, binary: &'ast syn::ExprBinary) {
        if let Some((old, new)) = operators(&binary.op)
            && !(has_let(&binary.left) || has_let(&binary.right))
        {
            let changed = vec![
                text("("),
                Piece::Source(binary.left.span().byte_range()),
                text(&format!(") {new} (")),
                Piece::Source(binary.right.span().byte_range()),
                text(")"),
            ];
            let change = format!("replace {old} with {new}");
            self.replace(binary.op.span(), binary.span(), change, changed);
        }
        visit::visit_expr_binary(self, binary);
    }

    fn visit_expr_unary(&mut self, unary: &'ast syn::ExprUnary) {
        if let UnOp::Not(not) = &unary.op {
            let operand = Piece::Source(unary.expr.span().byte_range());
            self.replace(
                not.span(),
                unary.span(),
                "delete !".to_owned(),
                vec![operand],
            );
        }
        visit::visit_expr_unary(self, unary);
    }

    fn visit_expr_lit(&mut self, literal: &'ast syn::ExprLit) {
        let (old, new) = match &literal.lit {
            Lit::Bool(bool) => (bool.value.to_string(), (!bool.value).to_string()),
            Lit::Int(int) => {
                let Ok(value) = int.base10_parse::<u128>() else {
                    return;
                };
                // Decrement, so that the value still fits its type.
                let new = if value == 0 { 1 } else { value - 1 };
                (int.to_string(), format!("{new}{}", int.suffix()))
            }
            _ => return,
        };
        let change = format!("replace {old} with {new}");
        self.replace(literal.span(), literal.span(), change, vec![text(&new)]);
    }

    fn visit_expr_path(&mut self, path: &'ast syn::ExprPath) {
        let name = path.path.segments.last().map(|last| last.ident.to_string());
        if name.is_some_and(|name| self.constants.contains(&name)) {
            let new = format!("{} + 1", &self.source[path.span().byte_range()]);
            let change = format!(
                "replace {} with {new}",
                self.shown(path.span().byte_range())
            );
            self.replace(path.span(), path.span(), change, vec![text(&new)]);
        }
    }

    fn visit_expr_if(&mut self, expression: &'ast syn::ExprIf) {
        self.branch(&expression.cond);
        visit::visit_expr_if(self, expression);
    }

    fn visit_expr_while(&mut self, expression: &'ast syn::ExprWhile) {
        self.branch(&expression.cond);
        visit::visit_expr_while(self, expression);
    }

    fn visit_expr_match(&mut self, expression: &'ast syn::ExprMatch) {
        let catches_all = |arm: &syn::Arm| is_catch_all(&arm.pat);
        let last = expression.arms.iter().position(catches_all);
        for (at, arm) in expression.arms.iter().enumerate() {
            self.arm(arm, last.is_some_and(|last| at < last));
        }
        visit::visit_expr_match(self, expression);
    }

    fn visit_stmt(&mut self, statement: &'ast Stmt) {
        let is_deletable = match statement {
            Stmt::Expr(Expr::ForLoop(_), _) => true,
            Stmt::Expr(Expr::Binary(binary), Some(_)) => is_assignment(&binary.op),
            Stmt::Expr(expression, Some(_)) => {
                let inner = match expression {
                    Expr::Try(inner) => &*inner.expr,
                    inner => inner,
                };
                matches!(inner, Expr::Assign(_) | Expr::Call(_) | Expr::MethodCall(_))
            }
            _ => false,
        };
        if is_deletable {
            let span = statement.span();
            let change = format!("delete {}", self.shown(span.byte_range()));
            self.leave_out(span, span, change, "", "");
        }
        visit::visit_stmt(self, statement);
    }
}

pub(crate) fn text(text: &str) -> Piece {
    Piece::Text(text.to_owned())
}

/// Returns an operator's text and its replacement, which is the operator most easily confused with it.
fn operators(operator: &BinOp) -> Option<(&'static str, &'static str)> {
    Some(match operator {
        BinOp::Eq(_) => ("==", "!="),
        BinOp::Ne(_) => ("!=", "=="),
        BinOp::Lt(_) => ("<", "<="),
        BinOp::Le(_) => ("<=", "<"),
        BinOp::Gt(_) => (">", ">="),
        BinOp::Ge(_) => (">=", ">"),
        BinOp::And(_) => ("&&", "||"),
        BinOp::Or(_) => ("||", "&&"),
        BinOp::Add(_) => ("+", "-"),
        BinOp::Sub(_) => ("-", "+"),
        BinOp::Mul(_) => ("*", "+"),
        BinOp::Div(_) => ("/", "*"),
        BinOp::Rem(_) => ("%", "/"),
        BinOp::BitAnd(_) => ("&", "|"),
        BinOp::BitOr(_) => ("|", "&"),
        BinOp::BitXor(_) => ("^", "|"),
        BinOp::Shl(_) => ("<<", ">>"),
        BinOp::Shr(_) => (">>", "<<"),
        BinOp::AddAssign(_) => ("+=", "-="),
        BinOp::SubAssign(_) => ("-=", "+="),
        BinOp::MulAssign(_) => ("*=", "+="),
        BinOp::BitAndAssign(_) => ("&=", "|="),
        BinOp::BitOrAssign(_) => ("|=", "&="),
        BinOp::BitXorAssign(_) => ("^=", "|="),
        _ => return None,
    })
}

fn is_assignment(operator: &BinOp) -> bool {
    operators(operator)
        .is_some_and(|(old, _)| old.ends_with('=') && !matches!(old, "==" | "!=" | "<=" | ">="))
}

/// Returns whether a condition contains `let`, and therefore cannot be parenthesized.
fn has_let(condition: &Expr) -> bool {
    match condition {
        Expr::Let(_) => true,
        Expr::Binary(binary) => has_let(&binary.left) || has_let(&binary.right),
        _ => false,
    }
}

fn diverges(expression: &Expr) -> bool {
    matches!(
        expression,
        Expr::Return(_) | Expr::Break(_) | Expr::Continue(_)
    )
}

fn is_catch_all(pattern: &Pat) -> bool {
    match pattern {
        Pat::Wild(_) => true,
        Pat::Ident(name) => {
            let name = name.ident.to_string();
            name.starts_with(|first: char| first.is_lowercase() || first == '_')
        }
        _ => false,
    }
}
