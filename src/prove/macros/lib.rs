//! The attribute `concord::prove::provable`.

mod data;
mod inventory;
mod lazy;
mod purity;
mod queries;
mod symbolic;
#[cfg(test)]
mod tests;
mod variant;

use proc_macro2::{Ident, TokenStream, TokenTree};
use quote::{ToTokens as _, format_ident, quote};
use syn::{Error, File, ImplItem, Item, ItemImpl, ItemMod, Result, parse2};

use inventory::Inventory;
use variant::Variant;

/// Compiles an inline module twice: unchanged, and in a hidden submodule whose integers and maps are solver terms.
///
/// The module must import the prelude, and may use nothing that has a side effect. Every struct or enum that derives
/// `PartialEq` implements `Data`. A type that implements `StateBased`, `OpBased` or `StateMachine` implements `Provable`.
///
/// `#[variant(name, "description", { old } => { new })]` below this attribute adds the submodule `name`: a copy with a
/// seeded bug, in which `new` replaces the only occurrence of `old`.
///
/// Items in the attribute's parentheses, and in those of its repetitions, become part of the module.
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
    for included in module
        .attrs
        .extract_if(.., |attribute| attribute.path().is_ident("provable"))
    {
        text.extend(included.meta.require_list()?.tokens.clone());
    }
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

/// Returns the native items and the hidden submodules, for a module `depth` levels below the one that the user wrote.
fn both_forms(text: TokenStream, depth: usize, variants: &[Variant]) -> Result<TokenStream> {
    let mut items = parse2::<File>(text)?.items;
    purity::check(&items)?;
    let mut rules = Vec::new();
    for item in &mut items {
        match item {
            Item::Impl(item) if item.generics.params.is_empty() && rule_of(item).is_some() => {
                rules.push(item.clone())
            }
            Item::Use(item) => symbolic::nest_import(&mut item.tree, depth),
            _ => {}
        }
    }
    let queries: TokenStream = rules
        .iter()
        .map(|rule| queries::implement(&rule.self_ty, &items))
        .collect();
    let complete = |items: &[Item]| {
        let data = items.iter().map(data::implement);
        quote! {
            // A macro of the same name from outside of the module is now ambiguous, instead of replacing one of these.
            #[allow(unused_imports, reason = "most modules use few macros")]
            use ::std::{assert, assert_eq, assert_ne, matches, panic, unreachable, vec};
            #(#items)*
            #(#data)*
            #queries
        }
    };
    let mut symbolic = items.clone();
    // Without the prelude, a module has neither symbolic values nor the names that generated code uses.
    let text = complete(&items).to_string().replace(' ', "");
    let has_prelude = text.contains("prelude::*") || text.contains("__prove");
    let module = has_prelude.then(|| Inventory::instrument(&mut symbolic).describe(&items));
    let symbolic: Vec<_> = symbolic.into_iter().map(symbolic::convert).collect();
    let lazy = (!rules.is_empty())
        .then(|| lazy::convert(symbolic.clone()))
        .flatten();
    let proved = if lazy.is_some() {
        quote!(__lazy)
    } else {
        quote!(symbolic)
    };
    // An alias lets each form resolve the arguments of a generic type to its own integers.
    let aliases: Vec<_> = (0..rules.len())
        .map(|at| format_ident!("__Proved{at}"))
        .collect();
    let provable = rules.iter().zip(&aliases);
    let provable =
        provable.map(|(rule, alias)| implement_provable(rule, &quote!(#proved::#alias), variants));
    let import = has_prelude.then(|| {
        quote!(
            use super::__MODULE;
        )
    });
    let forms = [(quote!(symbolic), Some(symbolic)), (quote!(__lazy), lazy)];
    let forms = forms.into_iter().filter_map(|(name, items)| {
        let items = complete(&items?);
        let types = rules.iter().map(|rule| &rule.self_ty);
        Some(quote! {
            #[doc(hidden)]
            #[allow(unused, unreachable_pub, nonstandard_style, clippy::all, reason = "the native form is linted")]
            pub mod #name { #import #items #(pub(super) type #aliases = #types;)* }
        })
    });
    let native = complete(&items);
    Ok(quote!(#native #module #(#provable)* #(#forms)*))
}

/// Implements `Provable` for a type that implements the trait of a proof rule. `form` is the type that the prover runs.
fn implement_provable(item: &ItemImpl, form: &TokenStream, variants: &[Variant]) -> TokenStream {
    let rule = rule_of(item);
    let name = &item.self_ty;
    let written = item.items.iter().filter_map(|member| match member {
        ImplItem::Fn(method) => Some(method.sig.ident.to_string()),
        _ => None,
    });
    let variants = variants.iter().map(|variant| {
        let Variant {
            name: module,
            statement,
            ..
        } = variant;
        quote!((stringify!(#module), #statement, <#module::#name as __prove::Provable>::text()))
    });
    quote! {
        impl __prove::Provable for #name {
            fn text() -> __prove::Text {
                let text = __prove::Text::#rule::<Self, #form>(&__MODULE, &[#(#written),*]);
                text.with_variants(vec![#(#variants),*])
            }
        }
    }
}

/// Returns the name of the trait that a block implements.
fn trait_of(item: &ItemImpl) -> Option<&Ident> {
    Some(&item.trait_.as_ref()?.1.segments.last()?.ident)
}

/// Returns the constructor of `Text` for the proof rule whose trait a block implements.
fn rule_of(item: &ItemImpl) -> Option<TokenStream> {
    match trait_of(item)?.to_string().as_str() {
        "StateBased" => Some(quote!(state_based)),
        "OpBased" => Some(quote!(op_based)),
        "StateMachine" => Some(quote!(state_machine)),
        _ => None,
    }
}

/// Returns whether one of the words occurs in the tokens.
fn mentions(tokens: TokenStream, words: &[&str]) -> bool {
    tokens.into_iter().any(|token| match token {
        TokenTree::Group(group) => mentions(group.stream(), words),
        TokenTree::Ident(name) => words.iter().any(|word| name == word),
        _ => false,
    })
}
