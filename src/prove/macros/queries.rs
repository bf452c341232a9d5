//! Lists the functions that a proof calls: the methods of a rule, and the *queries*, which other modules can call without
//! changing a state.

use proc_macro2::TokenStream;
use quote::quote;
use syn::visit::{self, Visit};
use syn::{Attribute, Expr, FnArg, ImplItemFn, Item, ItemImpl, Lit, Meta, ReceiverKind, Type};

use crate::tokens::{text_of, words};
use crate::{blocks, is_public, methods, owner_of, rule_of, trait_of};

/// Implements `Form` for the type of a rule's block. The code is valid in every form.
pub(crate) fn implement(rule: &ItemImpl, items: &[Item]) -> TokenStream {
    let state = &rule.self_ty;
    let mut queries = Vec::new();
    let own = blocks(items).filter(|block| text_of(&block.self_ty) == text_of(state));
    for block in own.filter(|block| block.generics.params.is_empty()) {
        // The traits of `std` have contracts of their own, such as the panics of `Index`.
        let declares = |item: &Item| matches!(item, Item::Trait(it) if it.ident == trait_of(block) && is_public(&it.vis));
        let path = match &block.trait_ {
            None => quote!(Self),
            Some((path, _)) if items.iter().any(declares) => quote!(<Self as #path>),
            _ => continue,
        };
        for method in methods(block).filter(|it| block.trait_.is_some() || is_public(&it.vis)) {
            queries.extend(query(&owner_of(block), &path, method));
        }
    }
    let functions = rule_of(rule);
    quote! {
        #[allow(unused, clippy::all, reason = "generated")]
        impl __prove::Form for #state {
            fn form() -> __prove::Functions {
                use __prove::Unsupported as _;
                (__prove::#functions::<Self>(), ::std::vec![#(#queries),*])
            }
        }
    }
}

/// Returns the code that builds a method's `Function`, if it is a query that a proof can call with arbitrary arguments.
fn query(owner: &str, path: &TokenStream, method: &ImplItemFn) -> Option<TokenStream> {
    let signature = &method.sig;
    let receiver = signature.receiver()?;
    let changes_state = matches!(receiver.kind, ReceiverKind::Reference(_, _, Some(_)));
    let mut types = OpaqueTypes::default();
    types.visit_signature(signature);
    let is_opaque = types.is_found
        || signature.asyncness.is_some()
        || !matches!(
            receiver.kind,
            ReceiverKind::Value | ReceiverKind::Reference(..)
        )
        || signature.generics.where_clause.is_some()
        || !signature.generics.params.is_empty();
    if changes_state || is_opaque || method.attrs.iter().any(documents_panics) {
        return None;
    }
    let state = crate::type_of(receiver);
    let mut parameters = Vec::new();
    let mut arguments = Vec::new();
    for (at, parameter) in signature.inputs.iter().enumerate() {
        let (label, kind) = match parameter {
            FnArg::Receiver(_) => ("state".to_owned(), &state),
            FnArg::Typed(typed) => (words(&typed.pat).join(" "), &*typed.ty),
        };
        let (borrow, kind) = match kind {
            Type::Reference(shared) if shared.mutability.is_none() => (quote!(&), &*shared.elem),
            _ => (quote!(), kind),
        };
        parameters.push(quote!((#label, <__prove::Probe<#kind>>::shape()?)));
        arguments.push(quote!(#borrow *<__prove::Probe<#kind>>::decode(&values[#at])));
    }
    let method = &signature.ident;
    let name = format!("{owner}::{method}");
    // The closure returns `None` if the type of a parameter is not `Data`.
    Some(quote!((|| ::std::option::Option::Some(__prove::Function {
        name: #name,
        parameters: ::std::vec![#(#parameters),*],
        result: <() as __prove::Data>::shape(),
        call: |values| {
            let _ = #path::#method(#(#arguments),*);
            __prove::Data::to_value(&())
        },
    }))()))
}

/// Returns whether an attribute is documentation with the heading `Panics`.
fn documents_panics(attribute: &Attribute) -> bool {
    if let Meta::NameValue(pair) = &attribute.meta
        && pair.path.is_ident("doc")
        && let Expr::Lit(syn::ExprLit {
            lit: Lit::Str(text),
            ..
        }) = &pair.value
    {
        return text
            .value()
            .split('#')
            .skip(1)
            .any(|heading| heading.trim_start().starts_with("Panics"));
    }
    false
}

/// Finds the types in a signature that keep a proof from covering its function.
#[derive(Default)]
struct OpaqueTypes {
    is_in_parameter: bool,
    is_found: bool,
}

impl Visit<'_> for OpaqueTypes {
    fn visit_fn_arg(&mut self, parameter: &FnArg) {
        self.is_in_parameter = true;
        visit::visit_fn_arg(self, parameter);
        self.is_in_parameter = false;
    }

    fn visit_type(&mut self, kind: &Type) {
        self.is_found |= match kind {
            // A proof cannot make up a function or an iterator, and a returned one would not run.
            Type::FnPtr(_) | Type::ImplTrait(_) | Type::TraitObject(_) => true,
            // An associated type cannot be named outside of its trait.
            Type::Path(syn::TypePath { qself, path, .. }) if self.is_in_parameter => {
                qself.is_some() || path.segments.len() > 1 && path.segments[0].ident == "Self"
            }
            _ => false,
        };
        visit::visit_type(self, kind);
    }

    fn visit_lifetime(&mut self, lifetime: &syn::Lifetime) {
        // An argument lives only as long as the call.
        self.is_found |= self.is_in_parameter && lifetime.ident == "static";
    }
}
