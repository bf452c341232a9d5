//! The attribute `concord::prove::provable`.

mod data;
mod hiders;
mod inventory;
mod lazy;
mod members;
mod purity;
mod queries;
mod summary;
mod symbolic;
#[cfg(test)]
mod tests;
mod tokens;
mod variant;

use proc_macro2::{Span, TokenStream};
use quote::{ToTokens as _, format_ident, quote};
use syn::{Error, File, ImplItem, ImplItemFn, Item, ItemImpl, ItemMod, Result, Type, Visibility};

use tokens::text_of;
use variant::Variant;

const INTEGERS: [&str; 8] = ["u8", "u16", "u32", "u64", "i8", "i16", "i32", "i64"];

/// Compiles an inline module twice: unchanged, and in a hidden submodule whose integers and maps are solver terms.
///
/// The module must import the prelude, and may use nothing that has a side effect. Every struct or enum that derives
/// `PartialEq` implements `Data`. A type that implements `StateBased`, `OpBased` or `StateMachine` implements `Provable`.
///
/// `#[variant(name, "description", { old } => { new })]` below this attribute adds the submodule `name`: a copy with a
/// seeded bug, in which `new` replaces the only occurrence of `old`.
///
/// Items in the attribute's parentheses, and in those of its repetitions, become part of the module.
///
/// # Compile errors
///
/// | error | cause |
/// |---|---|
/// | could not find `symbolic` in … | An import from a module that is not provable. |
/// | expected `Int<u64>`, found integer | A literal in a pattern or in an untyped `let`. Write `x == 0` or `let n: u64 = 0`. |
/// | no method or operator for `Int<u64>` | An operation that provable integers do not have. |
/// | any error that names `HiddenByOutsideMethod` | The native form of this call reaches a method outside of all provable modules. Rename that method, or write `Trait::method(value)`. |
/// | duplicate definitions or type annotations needed, at `#[provable]` or at a type | A method outside the module has the name of a trait's method, and it or its type is generic. |
/// | recursion limit reached while expanding | The module and those that it imports have more than about 60 imports of provable modules. Raise the crate's `recursion_limit`. |
/// | could not find `collect` in `macros` | The module does not import the prelude. |
/// | `allow(unused)` incompatible with previous forbid | The symbolic form allows `unused`, `unreachable_pub` and `clippy::all`. Use `deny` for their lints. |
/// | multiple applicable items in scope | A trait that is implemented outside the module has a method with the name of one of the type's own, or several instances of a generic type have an outside method of this name. |
/// | conflicting implementations of `MustNotImplementDrop` | A generic type implements `Drop` outside the module. |
/// | `assert` or another macro is ambiguous | A macro of that name is defined before the module. |
///
/// # Hidden methods
///
/// An inherent method hides a trait's method of the same name. If it is written outside of all provable modules, it does so only
/// in the native form, so a call that reaches it does not compile. Outside methods that no provable call reaches are allowed.
/// If only some instances of a generic type have one, provable code must write `Trait::method(value)` for all instances.
/// A type whose bounds `u64` may not satisfy cannot have an outside method with the name of a trait's method at all.
/// A proof ends with an error if a method of the integers of `std` hides one that it runs.
///
/// # Records with many flags
///
/// A record can have dozens of flags, options and enums if they are named `Copy` fields of a struct in the type's own module.
/// Each then doubles the paths only within a statement that reads it. This does not apply to a field that a pattern destructures
/// or an `assert!` names, to flags that are copied into an array, or to a statement that changes a local variable without a
/// declared type. A constant in a pattern destructures all of its fields, so compare it with `==` instead.
#[proc_macro_attribute]
pub fn provable(
    included: proc_macro::TokenStream,
    module: proc_macro::TokenStream,
) -> proc_macro::TokenStream {
    let expanded = expand(included.into(), module.into());
    expanded.unwrap_or_else(Error::into_compile_error).into()
}

/// Takes the next step in reading the declarations of imported modules.
#[doc(hidden)]
#[proc_macro]
pub fn collect(state: proc_macro::TokenStream) -> proc_macro::TokenStream {
    let expanded = summary::collect(state.into());
    expanded.unwrap_or_else(Error::into_compile_error).into()
}

/// Expands to the items in the attribute `unlinted`, as if this derive had written them.
#[doc(hidden)]
#[proc_macro_derive(Unlinted, attributes(unlinted))]
pub fn derive_unlinted(carrier: proc_macro::TokenStream) -> proc_macro::TokenStream {
    let carrier = syn::parse_macro_input!(carrier as syn::DeriveInput);
    let lists = carrier
        .attrs
        .iter()
        .flat_map(|attribute| attribute.meta.require_list());
    let items = lists
        .filter(|list| list.path.is_ident("unlinted"))
        .map(|list| &list.tokens);
    let items = tokens::replace(&quote!(#(#items)*), &|mut token| {
        // The new span has the edition of this crate, in which `gen` is a keyword.
        if token.to_string() == "gen" {
            return quote!(r#gen);
        }
        token.set_span(Span::call_site().located_at(token.span()));
        token.into()
    });
    items.into()
}

/// Hides generated items from lints. An `allow` is an error in a crate that forbids its lint, and only the output of a
/// derive may use deprecated items without one. The items lose their hygiene, so they must not contain the user's statements.
/// `macros` is the path of a module that has the derive.
fn unlinted(macros: &TokenStream, items: &TokenStream) -> TokenStream {
    quote! {
        #[derive(#macros::Unlinted)]
        #[unlinted(#items)]
        #[allow(unused, reason = "it only carries the attribute")]
        struct __Unlinted;
    }
}

fn expand(mut text: TokenStream, module: TokenStream) -> Result<TokenStream> {
    let mut module: ItemMod = syn::parse2(module)?;
    let Some((_, items)) = &mut module.content else {
        let message = "#[provable] needs an inline module: `mod name { ... }`";
        return Err(Error::new_spanned(module, message));
    };
    let mut variants: Vec<Variant> = Vec::new();
    for attribute in std::mem::take(&mut module.attrs) {
        match &*text_of(attribute.path()) {
            "provable" => text.extend(attribute.meta.require_list()?.tokens.clone()),
            "variant" => variants.push(attribute.parse_args()?),
            _ => module.attrs.push(attribute),
        }
    }
    text.extend(items.drain(..).map(Item::into_token_stream));
    items.push(Item::Verbatim(all_forms(text.clone(), 0, &variants)?));
    for variant @ Variant { name, summary, .. } in &variants {
        let copy = all_forms(variant.apply(text.clone())?, 1, &[])?;
        items.push(Item::Verbatim(quote! {
            #[doc = #summary]
            #[allow(unused, unreachable_pub, clippy::all, reason = "a copy with a seeded bug")]
            pub mod #name { #copy }
        }));
    }
    Ok(module.into_token_stream())
}

/// Returns the native items and the hidden submodules, for a module `depth` levels below the one that the user wrote.
fn all_forms(text: TokenStream, depth: usize, variants: &[Variant]) -> Result<TokenStream> {
    let mut items = syn::parse2::<File>(text)?.items;
    purity::check(&items)?;
    for item in &mut items {
        if let Item::Use(import) = item {
            symbolic::nest_import(&mut import.tree, depth);
        }
    }
    let is_rule = |block: &&ItemImpl| block.generics.params.is_empty() && rule_of(block).is_some();
    let rules: Vec<_> = blocks(&items).filter(is_rule).collect();
    let text = quote!(#(#items)*);
    let macros = purity::MACROS
        .split(", ")
        .filter(|name| tokens::mentions(&text, &[name]));
    let macros: Vec<_> = macros.map(|name| format_ident!("{name}")).collect();
    let queries: TokenStream = rules
        .iter()
        .map(|rule| queries::implement(rule, &items))
        .collect();
    let complete = |form: &[Item]| {
        let data = form.iter().map(data::implement);
        quote! {
            // A macro of the same name from outside of the module is now ambiguous, instead of replacing one of these.
            #(#[allow(unused_imports, reason = "the name may not be that of a macro")] use ::std::#macros;)*
            #(#form)* #(#data)*
        }
    };
    let mut output = complete(&items);
    let mut symbolic = items.clone();
    let mut generated = None;
    // Without the prelude, a module has neither symbolic values nor the names that generated code uses.
    if text_of(&text).contains("prelude::*")
        || tokens::mentions(&quote!(#output #queries), &["__prove"])
    {
        let inventory = inventory::describe(&items, &mut symbolic, depth == 0);
        output.extend(unlinted(&quote!(__prove), &quote!(#inventory #queries)));
        let additions = unlinted(&quote!(__prove), &queries);
        generated = Some(quote! { use super::__MODULE; #additions });
    }
    let symbolic: Vec<_> = symbolic.into_iter().map(symbolic::convert).collect();
    let lazy = rules.first().and_then(|_| lazy::convert(symbolic.clone()));
    let proved = lazy.as_ref().map_or(quote!(symbolic), |_| quote!(__lazy));
    // An alias lets each form resolve the arguments of a generic type to its own integers.
    let mut aliases = Vec::new();
    for (at, rule @ ItemImpl { self_ty, .. }) in rules.iter().enumerate() {
        let alias = format_ident!("__Proved{at}");
        aliases.push(quote!(pub(super) type #alias = #self_ty;));
        output.extend(implement_provable(rule, &quote!(#proved::#alias), variants));
    }
    let (summary, stand_ins) = summary::export(&items)?;
    output.extend(summary);
    let names = hiders::names(&items);
    // No variant is shipped, and the lazy form has the calls of the symbolic one, so neither needs stand-ins.
    let stand_ins = (depth == 0).then_some(stand_ins);
    for (name, form, guards) in [
        (quote!(symbolic), Some(symbolic), quote!(#names #stand_ins)),
        (quote!(__lazy), lazy, quote!()),
    ] {
        output.extend(form.as_deref().map(complete).map(|form| {
            quote! {
                #[doc(hidden)]
                #[allow(unused, unreachable_pub, clippy::all, reason = "the native form is linted")]
                pub mod #name { #generated #guards #form #(#aliases)* }
            }
        }));
    }
    Ok(output)
}

/// Implements `Provable` for the type of a rule's block. `form` is the type that the prover runs.
fn implement_provable(block: &ItemImpl, form: &TokenStream, variants: &[Variant]) -> TokenStream {
    let state = &block.self_ty;
    let rule = format_ident!("{}", trait_of(block));
    let written = methods(block).map(|method| method.sig.ident.to_string());
    let variants = variants.iter().map(|Variant { name, summary, .. }| {
        quote!((stringify!(#name), #summary, <#name::#state as __prove::Provable>::text()))
    });
    quote! {
        impl __prove::Provable for #state {
            fn text() -> __prove::Text {
                __prove::Text {
                    rule: __prove::Rule::#rule,
                    module: &__MODULE,
                    written: &[#(#written),*],
                    forms: [<Self as __prove::Form>::form, <#form as __prove::Form>::form],
                    variants: ::std::vec![#(#variants),*],
                }
            }
        }
    }
}

fn blocks(items: &[Item]) -> impl Iterator<Item = &ItemImpl> {
    items.iter().filter_map(|item| match item {
        Item::Impl(block) => Some(block),
        _ => None,
    })
}

fn methods(block: &ItemImpl) -> impl Iterator<Item = &ImplItemFn> {
    block.items.iter().filter_map(|member| match member {
        ImplItem::Fn(method) => Some(method),
        _ => None,
    })
}

fn is_public(visibility: &Visibility) -> bool {
    !matches!(visibility, Visibility::Inherited)
}

/// Returns the name of a type without its path, references and arguments.
fn name_of(kind: &Type) -> String {
    match kind {
        Type::Path(path) => text_of(&path.path.segments.last().map(|last| &last.ident)),
        Type::Reference(reference) => name_of(&reference.elem),
        Type::Group(group) => name_of(&group.elem),
        _ => text_of(kind),
    }
}

/// Returns the type of `self` in a method.
fn type_of(receiver: &syn::Receiver) -> syn::Type {
    match &receiver.kind {
        syn::ReceiverKind::Reference(_, lifetime, mutability) => {
            syn::parse_quote!(&#lifetime #mutability Self)
        }
        syn::ReceiverKind::Typed(_, kind) => (**kind).clone(),
        _ => syn::parse_quote!(Self),
    }
}

/// Returns the name of the trait that a block implements, which is empty for an inherent block.
fn trait_of(block: &ItemImpl) -> String {
    let last = block.trait_.as_ref().and_then(|it| it.0.segments.last());
    text_of(&last.map(|last| &last.ident))
}

/// Returns the name under which reports list the functions of a block.
fn owner_of(block: &ItemImpl) -> String {
    match block.trait_ {
        Some(_) => format!("<{} as {}>", name_of(&block.self_ty), trait_of(block)),
        None => name_of(&block.self_ty),
    }
}

/// Returns the function that lists the methods of the proof rule whose trait a block implements.
fn rule_of(block: &ItemImpl) -> Option<TokenStream> {
    match &*trait_of(block) {
        "StateBased" => Some(quote!(state_based)),
        "OpBased" => Some(quote!(op_based)),
        "StateMachine" => Some(quote!(state_machine)),
        _ => None,
    }
}
