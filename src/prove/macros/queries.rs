//! Lists the queries of a provable type: the methods that other modules can call without changing a state.

use proc_macro2::TokenStream;
use quote::{ToTokens as _, quote};
use syn::{FnArg, ImplItem, ImplItemFn, Item, Type, Visibility};

use crate::inventory::owner_of;
use crate::{mentions, trait_of};

/// Implements `Queries` for a type. The code is valid in both forms.
pub(crate) fn implement(state: &Type, items: &[Item]) -> TokenStream {
    let mut queries = Vec::new();
    for item in items {
        let Item::Impl(block) = item else { continue };
        // The traits of `std` have contracts of their own, such as the panics of `Index`.
        let is_public_trait = |item: &Item| matches!(item, Item::Trait(own) if Some(&own.ident) == trait_of(block) && is_public(&own.vis));
        let is_own = quote!(#state).to_string() == block.self_ty.to_token_stream().to_string()
            && block.generics.params.is_empty();
        let path = match &block.trait_ {
            None if is_own => quote!(Self),
            Some((_, path, _)) if is_own && items.iter().any(is_public_trait) => {
                quote!(<Self as #path>)
            }
            _ => continue,
        };
        for member in &block.items {
            if let ImplItem::Fn(method) = member
                && (block.trait_.is_some() || is_public(&method.vis))
                && method
                    .sig
                    .receiver()
                    .is_some_and(|it| it.reference.is_none() || it.mutability.is_none())
            {
                let name = format!("{}::{}", owner_of(block), method.sig.ident);
                let function = function(&name, &path, method)
                    .unwrap_or_else(|| quote!(::std::option::Option::None));
                queries.push(quote!((#name, #function)));
            }
        }
    }
    quote! {
        #[allow(unused, deprecated, clippy::all, reason = "generated")]
        impl __prove::Queries for #state {
            fn all_queries() -> __prove::QueryList {
                use __prove::Unsupported as _;
                vec![#(#queries),*]
            }
        }
    }
}

fn is_public(visibility: &Visibility) -> bool {
    !matches!(visibility, Visibility::Inherited)
}

/// Returns the code that builds a query's `Function`, unless a proof cannot call it with arbitrary arguments.
fn function(name: &str, path: &TokenStream, method: &ImplItemFn) -> Option<TokenStream> {
    let signature = &method.sig;
    let receiver = signature.receiver()?;
    // A returned function or iterator would not run, and an associated type cannot be named outside of its trait.
    let is_opaque = mentions(signature.output.to_token_stream(), &["fn"])
        || mentions(
            signature.to_token_stream(),
            &["impl", "dyn", "async", "where"],
        )
        || signature
            .inputs
            .to_token_stream()
            .to_string()
            .contains("Self ::");
    let mut attributes = method.attrs.iter();
    let has_contract = attributes.any(|it| it.to_token_stream().to_string().contains("# Panics"));
    if is_opaque
        || has_contract
        || receiver.colon_token.is_some()
        || !signature.generics.params.is_empty()
    {
        return None;
    }
    let mut parameters = Vec::new();
    let mut arguments = Vec::new();
    for (at, parameter) in signature.inputs.iter().enumerate() {
        let (label, kind) = match parameter {
            FnArg::Receiver(receiver) => ("state".to_owned(), &*receiver.ty),
            FnArg::Typed(typed) => (typed.pat.to_token_stream().to_string(), &*typed.ty),
        };
        let (borrow, kind) = match kind {
            Type::Reference(shared) if shared.mutability.is_none() => (quote!(&), &*shared.elem),
            _ => (quote!(), kind),
        };
        parameters.push(quote!((#label, <__prove::Probe<#kind>>::shape())));
        arguments.push(quote!(#borrow *<__prove::Probe<#kind>>::decode(&values[#at])));
    }
    let method = &signature.ident;
    Some(quote! {
        __prove::Function::query(#name, vec![#(#parameters),*], |values| {
            let _ = #path::#method(#(#arguments),*);
            __prove::Data::to_value(&())
        })
    })
}
