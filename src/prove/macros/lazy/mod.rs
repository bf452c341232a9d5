//! Derives the *lazy* form from the symbolic one, for modules whose records have many flags, options and enums.
//!
//! In the symbolic form, each such field is ordinary Rust, so its cases multiply the paths before any code runs. In the
//! lazy form it is a `Lazy`, which branches only when it is read, and the paths join again after each statement. Other
//! modules import the symbolic form, whose fields keep their types.

mod fields;
mod footprint;

use proc_macro2::Ident;
use quote::{format_ident, quote};
use syn::visit_mut::{self, VisitMut};
use syn::{BinOp, Block, Expr, FnArg, Item, Member, Pat, Stmt, Type, parse_quote};

use fields::{Fields, INTEGERS, Kind};
use footprint::{Binding, Footprint, Variable};

/// Returns the lazy form of symbolic items, if one of their records needs it.
pub(crate) fn convert(mut items: Vec<Item>) -> Option<Vec<Item>> {
    let fields = Fields::of(&mut items)?;
    let mut converter = Converter {
        fields: &fields,
        scope: Vec::new(),
        is_in_function: false,
        copies: 0,
    };
    for item in &mut items {
        converter.visit_item_mut(item);
    }
    Some(items)
}

struct Converter<'a> {
    fields: &'a Fields,
    /// The local variables in scope, innermost last.
    scope: Vec<Variable>,
    is_in_function: bool,
    /// The number of variables that were generated, which keeps their names distinct.
    copies: usize,
}

impl Converter<'_> {
    fn footprint(&self, expression: &Expr) -> Option<Footprint> {
        Footprint::of(expression, self.fields, &self.scope).filter(|_| self.is_in_function)
    }

    /// Converts an expression whose type is `Data`, and joins its paths if it only reads.
    fn join_value(&mut self, value: &mut Expr, wrap: fn(&Expr) -> Expr) {
        let footprint = self.footprint(value);
        self.visit_expr_mut(value);
        *value = wrap(value);
        if footprint.is_some_and(|it| it.has_lazy_field && it.written.is_empty()) {
            *value = parse_quote!(__prove::joined(|| #value));
        }
    }

    /// Converts a statement, and joins its paths: it runs on copies of the places that it writes, and returns them.
    fn join_statement(&mut self, statement: &mut Expr) {
        let written = self
            .footprint(statement)
            .map(|it| it.written)
            .unwrap_or_default();
        self.visit_expr_mut(statement);
        if written.is_empty() {
            return;
        }
        let mut body = Vec::new();
        let mut results = quote!(());
        let mut places = quote!(());
        for (text, place) in &written {
            let copy = format_ident!("__copy{}", self.copies);
            self.copies += 1;
            Substitution { text, copy: &copy }.visit_expr_mut(statement);
            body.push(quote!(let mut #copy = __prove::copy(&#place);));
            results = quote!((#copy, #results));
            places = quote!((#place, #places));
        }
        *statement =
            parse_quote!({ #places = __prove::joined(|| { #(#body)* #statement; #results }); });
    }

    fn visit_function(&mut self, signature: &syn::Signature, body: &mut Block) {
        let outer = std::mem::take(&mut self.scope);
        let was_in_function = std::mem::replace(&mut self.is_in_function, true);
        for parameter in &signature.inputs {
            match parameter {
                FnArg::Receiver(receiver) => {
                    let is_mutable = receiver.reference.is_none() && receiver.mutability.is_some();
                    self.declare(receiver.self_token.into(), is_mutable, &receiver.ty);
                }
                FnArg::Typed(typed) => self.bind(&typed.pat, &typed.ty),
            }
        }
        self.visit_block_mut(body);
        self.scope = outer;
        self.is_in_function = was_in_function;
    }

    /// Adds the variables of a pattern of this type to the scope.
    fn bind(&mut self, pattern: &Pat, kind: &Type) {
        match pattern {
            Pat::Ident(name) if name.by_ref.is_none() => {
                self.declare(name.ident.clone(), name.mutability.is_some(), kind)
            }
            _ => self.visit_pat_mut(&mut pattern.clone()),
        }
    }

    fn declare(&mut self, name: Ident, is_mutable: bool, kind: &Type) {
        let is_value =
            self.fields.kind_of(kind) >= Kind::Copy || quote!(#kind).to_string() == "Self :: Id";
        let binding = match kind {
            Type::Reference(reference) if reference.mutability.is_none() && !is_mutable => {
                Binding::Constant
            }
            _ if is_value && is_mutable => Binding::Mutable,
            _ if is_value => Binding::Constant,
            _ => Binding::Unknown,
        };
        self.scope.push(Variable { name, binding });
    }

    fn is_lazy(&self, member: &Member) -> bool {
        self.fields.kind(member) == Some(Kind::Lazy)
    }
}

impl VisitMut for Converter<'_> {
    fn visit_item_struct_mut(&mut self, item: &mut syn::ItemStruct) {
        for field in &mut item.fields {
            if field
                .ident
                .clone()
                .is_some_and(|name| self.is_lazy(&name.into()))
            {
                let kind = &field.ty;
                field.ty = parse_quote!(__prove::Lazy<#kind>);
            }
        }
    }

    fn visit_item_fn_mut(&mut self, function: &mut syn::ItemFn) {
        self.visit_function(&function.sig, &mut function.block);
    }

    fn visit_impl_item_fn_mut(&mut self, function: &mut syn::ImplItemFn) {
        self.visit_function(&function.sig, &mut function.block);
    }

    fn visit_local_mut(&mut self, local: &mut syn::Local) {
        // The new variables are not in scope in their initializer.
        let Some(init) = &mut local.init else {
            return self.visit_pat_mut(&mut local.pat);
        };
        self.visit_local_init_mut(init);
        match (&local.pat, &*init.expr) {
            (Pat::Type(typed), _) => self.bind(&typed.pat, &typed.ty),
            (
                pattern,
                Expr::Lit(syn::ExprLit {
                    lit: syn::Lit::Bool(_),
                    ..
                }),
            ) => self.bind(pattern, &parse_quote!(bool)),
            _ => self.visit_pat_mut(&mut local.pat),
        }
    }

    fn visit_pat_ident_mut(&mut self, pattern: &mut syn::PatIdent) {
        self.scope.extend(Variable::of(pattern));
        visit_mut::visit_pat_ident_mut(self, pattern);
    }

    fn visit_block_mut(&mut self, block: &mut Block) {
        let outer = self.scope.len();
        let count = block.stmts.len();
        for (at, statement) in block.stmts.iter_mut().enumerate() {
            let before = self.scope.len();
            match statement {
                // The last expression is the value of the block.
                Stmt::Expr(expression, semicolon) if semicolon.is_some() || at + 1 < count => {
                    self.join_statement(expression);
                    self.scope.truncate(before);
                }
                _ => self.visit_stmt_mut(statement),
            }
        }
        self.scope.truncate(outer);
    }

    fn visit_expr_mut(&mut self, expression: &mut Expr) {
        match expression {
            Expr::Field(access) if self.is_lazy(&access.member) => {
                self.visit_expr_mut(&mut access.base);
                *expression = parse_quote!((*#access));
            }
            Expr::Struct(literal) if self.fields.is_record(&literal.path) => {
                for field in &mut literal.fields {
                    if self.is_lazy(&field.member) {
                        field.colon_token = Some(Default::default());
                        self.join_value(
                            &mut field.expr,
                            |value| parse_quote!(__prove::Lazy::Known(#value)),
                        );
                    } else {
                        self.visit_expr_mut(&mut field.expr);
                    }
                }
                if let Some(rest) = &mut literal.rest {
                    self.visit_expr_mut(rest);
                }
            }
            Expr::Binary(chain) if matches!(chain.op, BinOp::And(_) | BinOp::Or(_)) => {
                for operand in [&mut *chain.left, &mut *chain.right] {
                    // A join runs again on each path of the enclosing one, so a chain must not nest them.
                    match operand {
                        Expr::Binary(syn::ExprBinary {
                            op: BinOp::And(_) | BinOp::Or(_),
                            ..
                        })
                        | Expr::Let(_) => {
                            self.visit_expr_mut(operand);
                        }
                        _ => self.join_value(operand, Expr::clone),
                    }
                }
            }
            Expr::Call(call) if is_conversion(&call.func) => {
                let footprint = self.footprint(&Expr::Call(call.clone()));
                visit_mut::visit_expr_call_mut(self, call);
                if footprint.is_some_and(|it| it.has_lazy_field && it.written.is_empty()) {
                    *expression = parse_quote!(__prove::joined(|| #call));
                }
            }
            _ => visit_mut::visit_expr_mut(self, expression),
        }
    }
}

/// Returns whether a function is `u64::from` or one of its kind, with which flags are counted.
fn is_conversion(function: &Expr) -> bool {
    let text = quote!(#function).to_string();
    text.strip_suffix(" :: from")
        .is_some_and(|name| INTEGERS.contains(&name))
}

/// Replaces the variable or the field with this text by `copy`.
struct Substitution<'a> {
    text: &'a str,
    copy: &'a Ident,
}

impl VisitMut for Substitution<'_> {
    fn visit_expr_mut(&mut self, expression: &mut Expr) {
        let is_place = matches!(expression, Expr::Field(_) | Expr::Path(_));
        if is_place && quote!(#expression).to_string() == self.text {
            let copy = self.copy;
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
