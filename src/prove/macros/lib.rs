//! The attribute `concord::prove::provable`.

mod data;
mod purity;
mod symbolic;
#[cfg(test)]
mod tests;
mod variant;

use proc_macro2::TokenStream;
use quote::{ToTokens as _, quote};
use syn::{Error, File, Item, ItemImpl, ItemMod, Result, parse2};

use variant::Variant;

/// Compiles an inline module twice: unchanged, and in a hidden submodule whose integers and maps are solver terms.
///
/// The module must import the prelude, and may use nothing that has a side effect. Every struct or enum that derives
/// `PartialEq` implements `Data`. A type that implements `StateBased`, `OpBased` or `StateMachine` implements `Provable`.
///
/// `#[variant(name, "description", { old } => { new })]` below this attribute adds the submodule `name`: a copy with a
/// seeded bug, in which `new` replaces the only occurrence of `old`.
///
/// Items in the attribute's parentheses become part of the module.
#[proc_macro_attribute]
pub fn provable(
    included: proc_macro::TokenStream,
    module: proc_macro::TokenStream,
) -> proc_macro::TokenStream {
    let expanded = expand(included.into(), module.into());
    expanded.unwrap_or_else(Error::into_compile_error).into()
}

fn expand(mut text: TokenStream, module: TokenStream) -> Result<TokenStream> {
    let mut module: ItemMod = parse2(module)?;
    let Some((_, items)) = &mut module.content else {
        let message = "#[provable] needs an inline module: `mod name { ... }`";
        return Err(Error::new_spanned(module, message));
    };
    text.extend(items.drain(..).map(Item::into_token_stream));
    let variants = module
        .attrs
        .extract_if(.., |attribute| attribute.path().is_ident("variant"));
    let variants = variants.map(|attribute| attribute.parse_args());
    let variants: Vec<Variant> = variants.collect::<Result<_>>()?;
    items.push(Item::Verbatim(both_forms(text.clone(), 0, &variants)?));
    for variant in &variants {
        let Variant {
            name, statement, ..
        } = variant;
        let copy = both_forms(variant.apply(text.clone())?, 1, &[])?;
        items.push(Item::Verbatim(quote! {
            #[doc = #statement]
            #[allow(unused, unreachable_pub, clippy::all, reason = "a copy with a seeded bug")]
            pub mod #name { #copy }
        }));
    }
    Ok(module.into_token_stream())
}

/// Returns the native items and the symbolic submodule, for a module `depth` levels below the one that the user wrote.
fn both_forms(text: TokenStream, depth: usize, variants: &[Variant]) -> Result<TokenStream> {
    let mut items = parse2::<File>(text)?.items;
    purity::check(&items)?;
    let mut data = TokenStream::new();
    let mut provable = TokenStream::new();
    for item in &mut items {
        data.extend(data::implement(item));
        match item {
            Item::Impl(item) => provable.extend(implement_provable(item, variants)),
            Item::Use(item) => symbolic::nest_import(&mut item.tree, depth),
            _ => {}
        }
    }
    let symbolic = items.iter().cloned().map(symbolic::convert);
    Ok(quote! {
        #(#items)*
        #data
        #provable

        #[doc(hidden)]
        #[allow(unused, unreachable_pub, clippy::all, reason = "the native form is linted")]
        pub mod symbolic {
            #(#symbolic)*
            #data
        }
    })
}

/// Implements `Provable` for a type that implements the trait of a proof rule.
fn implement_provable(item: &ItemImpl, variants: &[Variant]) -> Option<TokenStream> {
    let (_, path, _) = item.trait_.as_ref()?;
    let rule = match path.segments.last()?.ident.to_string().as_str() {
        _ if !item.generics.params.is_empty() => return None,
        "StateBased" => quote!(state_based),
        "OpBased" => quote!(op_based),
        "StateMachine" => quote!(state_machine),
        _ => return None,
    };
    let name = &item.self_ty;
    let variants = variants.iter().map(|variant| {
        let Variant {
            name: module,
            statement,
            ..
        } = variant;
        quote!((stringify!(#module), #statement, <#module::#name as __prove::Provable>::text()))
    });
    Some(quote! {
        impl __prove::Provable for #name {
            fn text() -> __prove::Text {
                let text = __prove::Text::#rule::<Self, symbolic::#name>();
                text.with_variants(vec![#(#variants),*])
            }
        }
    })
}
