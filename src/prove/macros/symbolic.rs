//! Converts items to their symbolic form. The symbolic prelude shadows the integer types, so little else changes.

use quote::{ToTokens as _, quote};
use syn::punctuated::Punctuated;
use syn::spanned::Spanned as _;
use syn::visit_mut::{self, VisitMut};
use syn::{
    Block, Expr, Item, Lit, Stmt, Token, Type, UseTree, Visibility, parse_quote,
    parse_quote_spanned,
};

use crate::members::DERIVES;
use crate::tokens::text_of;
use crate::{data, purity};

/// Returns the symbolic form of an item.
pub(crate) fn convert(mut item: Item) -> Item {
    match &mut item {
        Item::Use(item) => {
            nest_import(&mut item.tree, 1);
            if purity::after_std(&item.tree).is_none() {
                import_symbolic(&mut item.tree, true);
            }
        }
        Item::Struct(syn::ItemStruct { attrs, vis, .. })
        | Item::Enum(syn::ItemEnum { attrs, vis, .. }) => {
            let names = data::derived(attrs).filter_map(|mut path| path.segments.pop());
            let derives: Vec<_> = names.filter(|name| is_kept(&name.ident)).collect();
            attrs.retain(is_lint_level);
            attrs.push(parse_quote!(#[derive(#(#derives),*)]));
            *vis = parse_quote!(pub);
        }
        Item::Const(syn::ItemConst { vis, .. })
        | Item::Fn(syn::ItemFn { vis, .. })
        | Item::Type(syn::ItemType { vis, .. }) => {
            *vis = parse_quote!(pub);
        }
        _ => {}
    }
    Converter.visit_item_mut(&mut item);
    item
}

/// Returns whether the symbolic form keeps a derive.
fn is_kept(derive: &syn::Ident) -> bool {
    DERIVES.iter().any(|(name, _)| derive == name)
}

fn is_lint_level(attribute: &syn::Attribute) -> bool {
    attribute.path().is_ident("allow") || attribute.path().is_ident("expect")
}

/// Adjusts a relative import for a module that is `depth` levels deeper.
pub(crate) fn nest_import(tree: &mut UseTree, depth: usize) {
    if matches!(tree, UseTree::Path(path) if path.ident == "super") {
        for _ in 0..depth {
            *tree = parse_quote!(super::#tree);
        }
    }
}

/// Returns the visibility with which an item that is `depth` levels deeper reaches the same modules.
pub(crate) fn nest_visibility(visibility: &Visibility, depth: usize) -> Visibility {
    match visibility {
        Visibility::Restricted(scope) if !text_of(&scope.path).starts_with("crate") => {
            let up = std::iter::repeat_n(quote!(super), depth);
            let rest = scope.path.segments.iter().filter(|it| it.ident != "self");
            parse_quote!(pub(in #(#up)::* #(::#rest)*))
        }
        _ => visibility.clone(),
    }
}

/// Turns `use module::Item` into `use module::symbolic::Item`. `is_local` says that the path has named no other module yet.
fn import_symbolic(tree: &mut UseTree, is_local: bool) {
    match tree {
        UseTree::Path(path) if !path.ident.to_string().starts_with(char::is_uppercase) => {
            import_symbolic(&mut path.tree, is_local && path.ident == "self");
        }
        // These are the variants of an enum that is already in scope.
        UseTree::Path(_) if is_local => {}
        UseTree::Group(group) => {
            for tree in &mut group.items {
                import_symbolic(tree, is_local);
            }
        }
        _ => *tree = parse_quote!(symbolic::#tree),
    }
}

/// Lets integer literals become symbolic where the context fixes their type.
///
/// Operands, indices and untyped bindings stay native. Symbolic operators accept them, and a conversion would leave
/// `usize` arithmetic ambiguous.
struct Converter;

impl Converter {
    /// Converts an expression, unless it is a literal. Then only the conditions that choose its value are converted.
    fn visit_operand(&mut self, operand: &mut Expr) {
        let Some(conditions) = literal(operand) else {
            return self.visit_expr_mut(operand);
        };
        for condition in conditions {
            self.visit_expr_mut(condition);
        }
    }

    /// Trait methods are not `const`, so a constant needs the inherent constructor.
    fn visit_constant(&mut self, kind: &Type, value: &mut Expr) {
        if literal(value).is_some() && text_of(kind) != "usize" {
            *value = parse_quote_spanned!(value.span()=> <#kind>::new(#value));
        }
    }
}

impl VisitMut for Converter {
    fn visit_expr_mut(&mut self, expression: &mut Expr) {
        let is_literal = literal(expression).is_some();
        match expression {
            Expr::Tuple(_) | Expr::If(_) | Expr::Block(_) | Expr::Paren(_) => {
                visit_mut::visit_expr_mut(self, expression)
            }
            _ if is_literal => {
                self.visit_operand(expression);
                *expression =
                    parse_quote_spanned!(expression.span()=> __prove::literal(#expression));
            }
            Expr::Binary(binary) => {
                self.visit_operand(&mut binary.left);
                self.visit_operand(&mut binary.right);
            }
            Expr::Index(index) => {
                self.visit_expr_mut(&mut index.expr);
                self.visit_operand(&mut index.index);
            }
            Expr::Range(range) => {
                let ends = range.start.iter_mut().chain(&mut range.end);
                ends.for_each(|end| self.visit_operand(end));
            }
            Expr::Repeat(repeat) => self.visit_expr_mut(&mut repeat.expr),
            _ => visit_mut::visit_expr_mut(self, expression),
        }
    }

    fn visit_local_mut(&mut self, local: &mut syn::Local) {
        match &mut local.init {
            Some(init) if init.diverge.is_none() && !matches!(local.pat, syn::Pat::Type(_)) => {
                self.visit_operand(&mut init.expr)
            }
            _ => visit_mut::visit_local_mut(self, local),
        }
    }

    fn visit_macro_mut(&mut self, call: &mut syn::Macro) {
        let parser = Punctuated::<Expr, Token![,]>::parse_terminated;
        let Ok(mut arguments) = call.parse_body_with(parser) else {
            return;
        };
        for argument in &mut arguments {
            match &*text_of(&call.path) {
                "matches" => {}
                "vec" => self.visit_expr_mut(argument),
                _ => self.visit_operand(argument),
            }
        }
        call.tokens = arguments.into_token_stream();
    }

    fn visit_item_const_mut(&mut self, item: &mut syn::ItemConst) {
        self.visit_constant(&item.ty, &mut item.expr);
    }

    fn visit_impl_item_const_mut(&mut self, item: &mut syn::ImplItemConst) {
        self.visit_constant(&item.ty, &mut item.expr);
    }

    fn visit_signature_mut(&mut self, signature: &mut syn::Signature) {
        signature.constness = None;
    }

    /// A call skips the methods that it cannot see, so both forms must reach the same modules.
    fn visit_visibility_mut(&mut self, visibility: &mut Visibility) {
        *visibility = nest_visibility(visibility, 1);
    }

    fn visit_field_mut(&mut self, field: &mut syn::Field) {
        field.attrs.retain(is_lint_level);
        self.visit_attributes_mut(&mut field.attrs);
        self.visit_visibility_mut(&mut field.vis);
    }

    fn visit_variant_mut(&mut self, variant: &mut syn::Variant) {
        variant
            .attrs
            .retain(|it| it.path().is_ident("default") || is_lint_level(it));
        self.visit_attributes_mut(&mut variant.attrs);
        self.visit_fields_mut(&mut variant.fields);
    }

    /// A lint that the native form expects may or may not occur in this one.
    fn visit_attribute_mut(&mut self, attribute: &mut syn::Attribute) {
        if let syn::Meta::List(list) = &mut attribute.meta
            && list.path.is_ident("expect")
        {
            list.path = parse_quote!(allow);
            attribute.pound_token = Default::default();
            attribute.bracket_token = Default::default();
        }
    }

    fn visit_pat_mut(&mut self, pattern: &mut syn::Pat) {
        if let syn::Pat::Guard(guarded) = pattern {
            self.visit_expr_mut(&mut guarded.guard);
        }
    }
    fn visit_type_mut(&mut self, _: &mut Type) {}
    fn visit_path_mut(&mut self, _: &mut syn::Path) {}
}

/// If the value of an expression consists only of integer literals without a suffix, returns the conditions in it.
fn literal(expression: &mut Expr) -> Option<Vec<&mut Expr>> {
    let mut conditions = Vec::new();
    let parts = match expression {
        Expr::Lit(it) if matches!(&it.lit, Lit::Int(int) if int.suffix().is_empty()) => vec![],
        Expr::If(choice) => {
            conditions.push(&mut *choice.cond);
            let other = &mut *choice.else_branch.as_mut()?.1;
            vec![only_value(&mut choice.then_branch)?, other]
        }
        Expr::Block(block) => vec![only_value(&mut block.block)?],
        Expr::Paren(inner) => vec![&mut *inner.expr],
        Expr::Unary(unary) if text_of(&unary.op) == "-" => vec![&mut *unary.expr],
        Expr::Binary(binary) if ["+", "-", "*", "<<"].contains(&&*text_of(&binary.op)) => {
            vec![&mut *binary.left, &mut *binary.right]
        }
        Expr::Tuple(tuple) if !tuple.elems.is_empty() => tuple.elems.iter_mut().collect(),
        _ => return None,
    };
    for part in parts {
        conditions.extend(literal(part)?);
    }
    Some(conditions)
}

fn only_value(block: &mut Block) -> Option<&mut Expr> {
    match &mut block.stmts[..] {
        [Stmt::Expr(value, None)] => Some(value),
        _ => None,
    }
}
