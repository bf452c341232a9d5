//! Lists the functions that a proof calls: the methods of a rule, and the *queries*, which other modules can call without
//! changing a state.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{FnArg, ImplItemFn, Item, ItemImpl, Type};

use crate::tokens::{mentions, text_of, words};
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
            Some((_, path, _)) if items.iter().any(declares) => quote!(<Self as #path>),
            _ => continue,
        };
        for method in methods(block).filter(|it| block.trait_.is_some() || is_public(&it.vis)) {
            queries.extend(query(&owner_of(block), &path, method));
        }
    }
    let functions = rule_of(rule);
    quote! {
        #[allow(unused, deprecated, clippy::all, reason = "generated")]
        impl __prove::Form for #state {
            fn form() -> __prove::Functions {
                use __prove::Unsupported as _;
                (__prove::#functions::<Self>(), vec![#(#queries),*])
            }
        }
    }
}

/// Returns the code that builds a method's `Function`, if it is a query that a proof can call with arbitrary arguments.
fn query(owner: &str, path: &TokenStream, method: &ImplItemFn) -> Option<TokenStream> {
    let signature = &method.sig;
    let receiver = signature.receiver()?;
    let changes_state = receiver.reference.is_some() && receiver.mutability.is_some();
    // A returned function or iterator would not run, and an associated type cannot be named outside of its trait.
    let is_opaque = mentions(&signature.output, &["fn"])
        || mentions(signature, &["impl", "dyn", "async", "where"])
        || text_of(&signature.inputs).contains("Self::")
        || receiver.colon_token.is_some()
        || !signature.generics.params.is_empty();
    let mut attributes = method.attrs.iter();
    if changes_state || is_opaque || attributes.any(|it| text_of(it).contains("#Panics")) {
        return None;
    }
    let mut parameters = Vec::new();
    let mut arguments = Vec::new();
    for (at, parameter) in signature.inputs.iter().enumerate() {
        let (label, kind) = match parameter {
            FnArg::Receiver(receiver) => ("state".to_owned(), &*receiver.ty),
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
        parameters: vec![#(#parameters),*],
        result: <() as __prove::Data>::shape(),
        call: |values| {
            let _ = #path::#method(#(#arguments),*);
            __prove::Data::to_value(&())
        },
    }))()))
}
