//! Derives the *lazy* form from the symbolic one, for modules whose records have many flags, options and enums.
//!
//! In the symbolic form, each such field is ordinary Rust, so its cases multiply the paths before any code runs. In the
//! lazy form it is a `Lazy`, which branches only when it is read, and the paths join again after each statement. Other
//! modules import the symbolic form, whose fields keep their types.
//!
//! A statement is joined only if all that it writes is known. `joined` takes an `Fn`, so the compiler rejects a write
//! that the analysis misses.

mod fields;

use std::collections::BTreeSet;

use proc_macro2::{Ident, TokenStream};
use quote::{format_ident, quote};
use syn::visit_mut::{self, VisitMut};
use syn::{BinOp, Block, Expr, Item, Pat, Stmt, Type, parse_quote};

use crate::INTEGERS;
use crate::tokens::{text_of, words};
use fields::{Fields, Kind};

/// The methods of the collections that take `&self`.
const READERS: &[&str] = &["all", "any", "contains", "count", "get", "is_empty", "sum"];

/// Returns the lazy form of symbolic items, if one of their records needs it.
pub(crate) fn convert(mut items: Vec<Item>) -> Option<Vec<Item>> {
    let fields = Fields::of(&mut items)?;
    let mut converter = Converter {
        fields,
        ..Converter::default()
    };
    for item in &mut items {
        converter.visit_item_mut(item);
    }
    Some(items)
}

#[derive(Default)]
struct Converter {
    fields: Fields,
    /// The local variables in scope, innermost last.
    scope: Vec<(Ident, Binding)>,
    /// The effects so far, each with the index in `scope` of its variable.
    effects: Vec<(usize, Effect)>,
    /// The number of variables that were generated, which keeps their names distinct.
    copies: usize,
}

/// The mutability of a variable, if its type is known to be `Copy`.
#[derive(Clone, Copy)]
enum Binding {
    /// It is immutable and `Copy`, as a shared reference is.
    Constant,
    /// It is mutable, `Copy` and `Data`.
    Mutable,
    Unknown,
}

/// The way in which an expression is used.
#[derive(Clone, Copy, PartialEq)]
enum Use {
    Read,
    /// It is moved, unless its type is `Copy`.
    Value,
    Write,
    /// It is the receiver of a method that may do any of these.
    Unknown,
}

/// A use of a variable that matters to the joins around it.
enum Effect {
    /// The variable or one of its fields is written.
    Write(TokenStream),
    /// The variable is read as a whole, which would miss the written copies of its fields.
    Whole,
    /// The code cannot run in a closure that captures only shared references.
    Obstacle,
}

impl Converter {
    /// Converts an expression, and returns the places outside of it that it writes, or `None` if it cannot be joined.
    fn convert(&mut self, expression: &mut Expr, usage: Use) -> Option<Vec<TokenStream>> {
        let outer = self.scope.len();
        let earlier = self.effects.len();
        self.visit_use(expression, usage);
        let effects = self.effects[earlier..].iter().filter(|it| it.0 < outer);
        let mut seen = BTreeSet::new();
        let mut written = Vec::new();
        for (variable, effect) in effects.clone() {
            let is_whole =
                |other: &(usize, Effect)| matches!(other, (it, Effect::Whole) if it == variable);
            match effect {
                Effect::Obstacle => return None,
                Effect::Write(_) if effects.clone().any(is_whole) => return None,
                Effect::Write(place) if seen.insert(text_of(place)) => written.push(place.clone()),
                _ => {}
            }
        }
        // Without variables, nothing is symbolic, and the code may be that of a constant.
        (outer > 0).then_some(written)
    }

    /// Converts an expression whose type is `Data`, and joins its paths if it only reads.
    fn join_value(&mut self, value: &mut Expr, usage: Use) {
        // A value without variables has one path, and a `'static` reference to it may rely on its being constant.
        let is_variable = |word: &String| self.scope.iter().any(|(name, _)| name == word);
        let has_variable = words(value).iter().any(is_variable);
        if self.convert(value, usage).is_some_and(|it| it.is_empty()) && has_variable {
            *value = parse_quote!(__prove::joined(|| #value));
        }
    }

    /// Converts a statement, and joins its paths: it runs on copies of the places that it writes, and returns them.
    fn join_statement(&mut self, statement: &mut Expr) {
        let mut body = Vec::new();
        let mut results = quote!(());
        let mut places = quote!(());
        for place in self.convert(statement, Use::Value).unwrap_or_default() {
            let copy = format_ident!("__copy{}", self.copies);
            self.copies += 1;
            Substitution(text_of(&place), &copy).visit_expr_mut(statement);
            body.push(quote!(let mut #copy = __prove::copy(&#place);));
            results = quote!((#copy, #results));
            places = quote!((#place, #places));
        }
        if !body.is_empty() {
            let joined = quote!(__prove::joined(|| { #(#body)* #statement; #results }));
            *statement = parse_quote!({ #places = #joined; });
        }
    }

    fn visit_use(&mut self, expression: &mut Expr, usage: Use) {
        let outer = self.scope.len();
        let kind = self.kind(expression);
        // A `Copy` field is not moved, and nothing can be moved out of a reference or a slice.
        let is_borrowed = matches!(expression, Expr::Unary(_) | Expr::Index(_));
        let usage = match usage {
            Use::Value if is_borrowed || kind >= Kind::Copy => Use::Read,
            _ => usage,
        };
        if let Expr::Return(_) | Expr::Try(_) | Expr::Break(_) | Expr::Continue(_) = expression {
            self.effects.push((0, Effect::Obstacle));
        }
        match expression {
            _ if self.record(expression, usage) => {}
            Expr::Field(access) => self.visit_use(&mut access.base, usage),
            Expr::Paren(inner) => self.visit_use(&mut inner.expr, usage),
            Expr::Const(_) => {}
            Expr::Unary(unary) if self.fields.operators_move && text_of(&unary.op) != "*" => {
                self.visit_expr_mut(&mut unary.expr);
            }
            Expr::Unary(unary) => self.visit_use(&mut unary.expr, usage),
            Expr::Reference(it) if it.mutability.is_none() => {
                self.visit_use(&mut it.expr, Use::Read)
            }
            Expr::Reference(it) => self.visit_use(&mut it.expr, Use::Write),
            Expr::Index(index) => {
                self.visit_use(&mut index.expr, usage);
                self.visit_expr_mut(&mut index.index);
            }
            Expr::Assign(assignment) => {
                self.visit_use(&mut assignment.left, Use::Write);
                self.visit_expr_mut(&mut assignment.right);
            }
            Expr::Binary(binary) => self.visit_operands(binary),
            Expr::MethodCall(call) => self.visit_call(call),
            Expr::If(choice) => {
                self.visit_use(&mut choice.cond, Use::Read);
                self.visit_block_mut(&mut choice.then_branch);
                if let Some((_, other)) = &mut choice.else_branch {
                    self.visit_expr_mut(other);
                }
            }
            Expr::Struct(it) if self.fields.is_record(&it.path) => self.visit_record(it),
            _ => {
                // An assignment can destructure a tuple, an array or a struct.
                if usage == Use::Write {
                    self.effects.push((0, Effect::Obstacle));
                }
                visit_mut::visit_expr_mut(self, expression);
            }
        }
        // Only a condition binds variables for the code after it.
        if !matches!(expression, Expr::Let(_) | Expr::Binary(_)) {
            self.scope.truncate(outer);
        }
        if kind == Kind::Lazy {
            *expression = parse_quote!((*#expression));
        }
    }

    fn visit_call(&mut self, call: &mut syn::ExprMethodCall) {
        let method = call.method.to_string();
        let usage = match self.kind(&call.receiver) {
            // All mutators of a `Copy` field are known. Those of an imported type are not.
            Kind::Copy | Kind::Lazy => Use::Read,
            Kind::Data if READERS.contains(&&*method) => Use::Read,
            _ => Use::Unknown,
        };
        let usage = self.fields.use_by_mutator(call).unwrap_or(usage);
        self.visit_use(&mut call.receiver, usage);
        for argument in &mut call.args {
            self.visit_expr_mut(argument);
        }
    }

    fn visit_operands(&mut self, binary: &mut syn::ExprBinary) {
        let is_logical = |op: &BinOp| matches!(op, BinOp::And(_) | BinOp::Or(_));
        let operator = text_of(&binary.op);
        let is_comparison = ["==", "!=", "<", "<=", ">", ">="].contains(&&*operator);
        let is_assignment = operator.ends_with('=') && !is_comparison;
        let may_move = self.fields.operators_move && !is_comparison && !is_logical(&binary.op);
        let right = if may_move { Use::Value } else { Use::Read };
        let left = if is_assignment { Use::Write } else { right };
        for (operand, usage) in [(&mut *binary.left, left), (&mut *binary.right, right)] {
            match operand {
                // A join runs again on each path of the enclosing one, so a chain must not nest them.
                Expr::Binary(inner) if is_logical(&inner.op) => self.visit_use(operand, usage),
                Expr::Let(_) => self.visit_use(operand, usage),
                Expr::Call(call) if is_conversion(&call.func) => self.join_value(operand, usage),
                _ if is_logical(&binary.op) => self.join_value(operand, usage),
                _ => self.visit_use(operand, usage),
            }
        }
    }

    fn visit_record(&mut self, literal: &mut syn::ExprStruct) {
        for field in &mut literal.fields {
            if self.fields.kind(&field.member) == Kind::Lazy {
                let value = &field.expr;
                field.expr = parse_quote!(__prove::Lazy::Known(#value));
                field.colon_token = Some(Default::default());
                self.join_value(&mut field.expr, Use::Value);
            } else {
                self.visit_expr_mut(&mut field.expr);
            }
        }
        if let Some(rest) = &mut literal.rest {
            self.visit_expr_mut(rest);
        }
    }

    /// Returns the kind of the field that an expression accesses.
    fn kind(&self, expression: &Expr) -> Kind {
        match expression {
            Expr::Field(access) => self.fields.kind(&access.member),
            _ => Kind::Unknown,
        }
    }

    /// Records the use of a variable or of one of its fields. Returns false for any other expression.
    fn record(&mut self, place: &Expr, usage: Use) -> bool {
        let root = match place {
            Expr::Field(access) => &*access.base,
            _ => place,
        };
        let is_root =
            |(name, _): &(Ident, _)| matches!(root, Expr::Path(it) if it.path.is_ident(name));
        let Some(variable) = self.scope.iter().rposition(is_root) else {
            return false;
        };
        let effect = match (self.scope[variable].1, usage) {
            (Binding::Constant, _) | (Binding::Mutable, Use::Read | Use::Value) => return true,
            (Binding::Mutable, _) => Effect::Write(quote!(#root)),
            (Binding::Unknown, Use::Read) if matches!(place, Expr::Field(_)) => return true,
            (Binding::Unknown, Use::Read) => Effect::Whole,
            (Binding::Unknown, Use::Write) if self.kind(place) >= Kind::Data => {
                Effect::Write(quote!(#place))
            }
            _ => Effect::Obstacle,
        };
        self.effects.push((variable, effect));
        true
    }

    /// Adds the variables of a pattern of this type to the scope.
    fn bind(&mut self, pattern: &mut Pat, kind: &Type) {
        self.visit_pat_mut(pattern);
        let is_value = self.fields.kind_of(kind) >= Kind::Copy || text_of(kind) == "Self::Id";
        let is_shared = matches!(kind, Type::Reference(it) if it.mutability.is_none());
        if let (Pat::Ident(name), Some((last, binding))) = (pattern, self.scope.last_mut())
            && *last == name.ident
        {
            *binding = match name.mutability {
                None if is_value || is_shared => Binding::Constant,
                Some(_) if is_value => Binding::Mutable,
                _ => Binding::Unknown,
            };
        }
    }
}

impl VisitMut for Converter {
    fn visit_item_mut(&mut self, item: &mut Item) {
        let outer = std::mem::take(&mut self.scope);
        match item {
            Item::Struct(record) => {
                for syn::Field { ident, ty, .. } in &mut record.fields {
                    if self.fields.kind(ident) == Kind::Lazy {
                        *ty = parse_quote!(__prove::Lazy<#ty>);
                    }
                }
            }
            _ => visit_mut::visit_item_mut(self, item),
        }
        self.scope = outer;
    }

    fn visit_impl_item_mut(&mut self, member: &mut syn::ImplItem) {
        self.scope.clear();
        visit_mut::visit_impl_item_mut(self, member);
    }

    fn visit_receiver_mut(&mut self, receiver: &mut syn::Receiver) {
        let mutability = match receiver.kind {
            syn::ReceiverKind::Reference(_, _, mutability) => mutability,
            _ => receiver.mutability,
        };
        let kind = crate::type_of(receiver);
        self.bind(&mut parse_quote!(#mutability self), &kind);
    }

    fn visit_pat_type_mut(&mut self, typed: &mut syn::PatType) {
        self.bind(&mut typed.pat, &typed.ty);
    }

    fn visit_local_mut(&mut self, local: &mut syn::Local) {
        // The new variables are not in scope in their initializer.
        if let Some(init) = &mut local.init {
            self.visit_local_init_mut(init);
        }
        let value = local.init.as_ref().map(|init| text_of(&init.expr));
        match (&mut local.pat, value.as_deref()) {
            // A variable without a value cannot be copied.
            (Pat::Type(typed), None) => self.visit_pat_mut(&mut typed.pat),
            (pattern, Some("true" | "false")) => self.bind(pattern, &parse_quote!(bool)),
            (pattern, _) => self.visit_pat_mut(pattern),
        }
    }

    fn visit_pat_ident_mut(&mut self, pattern: &mut syn::PatIdent) {
        // A substitution could not tell the two variables apart.
        let shadowed = self.scope.iter().rposition(|it| it.0 == pattern.ident);
        let borrowed = pattern.by_ref.and(pattern.mutability).map(|_| 0);
        if let Some(variable) = borrowed.or(shadowed) {
            self.effects.push((variable, Effect::Obstacle));
        }
        visit_mut::visit_pat_ident_mut(self, pattern);
        // A capitalized name is a variant or a constant.
        if !text_of(&pattern.ident).starts_with(char::is_uppercase) {
            self.scope.push((pattern.ident.clone(), Binding::Unknown));
        }
    }

    fn visit_block_mut(&mut self, block: &mut Block) {
        let outer = self.scope.len();
        let count = block.stmts.len();
        for (at, statement) in block.stmts.iter_mut().enumerate() {
            match statement {
                // The last expression is the value of the block.
                Stmt::Expr(expression, semicolon) if semicolon.is_some() || at + 1 < count => {
                    self.join_statement(expression);
                }
                _ => self.visit_stmt_mut(statement),
            }
        }
        self.scope.truncate(outer);
    }

    fn visit_expr_mut(&mut self, expression: &mut Expr) {
        self.visit_use(expression, Use::Value);
    }

    fn visit_macro_mut(&mut self, call: &mut syn::Macro) {
        if !call.tokens.is_empty() {
            self.effects.push((0, Effect::Obstacle));
        }
    }
}

/// Returns whether a function is `u64::from` or one of its kind, with which flags are counted.
fn is_conversion(function: &Expr) -> bool {
    let names = INTEGERS.map(|name| format!("{name}::from"));
    names.contains(&text_of(function))
}

/// Replaces the variable or the field with this text by a variable.
struct Substitution<'a>(String, &'a Ident);

impl VisitMut for Substitution<'_> {
    fn visit_expr_mut(&mut self, expression: &mut Expr) {
        if matches!(expression, Expr::Field(_) | Expr::Path(_)) && text_of(expression) == self.0 {
            let copy = self.1;
            *expression = parse_quote!(#copy);
        } else {
            visit_mut::visit_expr_mut(self, expression);
        }
    }

    fn visit_field_value_mut(&mut self, field: &mut syn::FieldValue) {
        // A shorthand would still name the variable.
        field.colon_token = Some(Default::default());
        self.visit_expr_mut(&mut field.expr);
    }
}
