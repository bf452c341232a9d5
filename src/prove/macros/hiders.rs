//! Makes a call a compile error if its native form reaches a *hider*: an inherent item outside of all provable modules.
//!
//! A constant probes a native type for a hider and its receiver. If there is one, a trait gives the symbolic type a
//! *stand-in* with that name and receiver. The compiler thus considers the stand-in for exactly the calls that reach the hider.
//!
//! The generated code names only `std`, because a module may lack the prelude. Two operators that no program applies to these
//! types therefore stand for traits of our own: `Neg` maps a symbolic type to its *tag*, and `ShlAssign` attaches a finding to the tag.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use proc_macro2::{Delimiter, Group, Span, TokenStream, TokenTree};
use quote::{format_ident, quote};
use syn::ext::IdentExt as _;
use syn::{DeriveInput, Ident, Item};

use crate::tokens::{flatten, text_of};
use crate::{blocks, data, imports, inventory, is_public, methods, name_of, purity, unlinted};

/// The maximum number of parameters after `self` for which a probe recognizes the receiver.
const MAX_PARAMETERS: usize = 8;

/// The finding that a trait's member has no hider. A lower finding is an index into the receivers of [`stand_ins`].
pub(crate) const NOT_HIDDEN: usize = 4;
/// The finding that the type's own module has an inherent method of this name.
pub(crate) const OWN_METHOD: usize = 5;

/// Returns the types that other modules can use. A generic type reserves the names of its members instead.
fn exported(items: &[Item]) -> impl Iterator<Item = DeriveInput> {
    let types = items.iter().filter_map(data::declaration);
    types.filter(|declared| is_public(&declared.vis) && declared.generics.params.is_empty())
}

/// Returns the derivable trait that has a method of this name.
fn derive_of(method: &str) -> Option<Ident> {
    let mut derives = inventory::DERIVES.iter();
    let (name, _) = derives.find(|(_, methods)| methods.split(' ').any(|known| known == method))?;
    Some(format_ident!("{name}"))
}

fn tag_of(declared: &DeriveInput) -> Ident {
    format_ident!("__Tag{}", declared.ident.unraw())
}

/// Returns the number that stands for a member's name in types.
pub(crate) fn id_of(member: &Ident) -> usize {
    let mut hasher = DefaultHasher::new();
    member.unraw().to_string().hash(&mut hasher);
    // It must fit the `usize` of a 32-bit target.
    hasher.finish() as u32 as usize
}

/// Returns the symbolic items that map each exported type to its tag.
pub(crate) fn tags(items: &[Item]) -> TokenStream {
    let tags = exported(items).map(|declared| {
        let name = &declared.ident;
        let tag = tag_of(&declared);
        quote! {
            /// The tag of a provable type.
            #[non_exhaustive]
            pub struct #tag;

            impl ::std::ops::Neg for ::std::pin::Pin<::std::boxed::Box<#name>> {
                type Output = #tag;
                fn neg(self) -> #tag { #tag }
            }
        }
    });
    tags.collect()
}

/// Returns the native items that probe the exported types on behalf of all other modules.
pub(crate) fn probes(items: &[Item]) -> Option<TokenStream> {
    let mut members = BTreeSet::new();
    let mut findings = Vec::new();
    for declared in exported(items) {
        let name = &declared.ident;
        let tag = tag_of(&declared);
        let attach = |member: &Ident, finding: TokenStream| {
            let id = id_of(member);
            quote! {
                impl ::std::ops::ShlAssign<[[(); #finding]; #id]> for super::symbolic::#tag {
                    fn shl_assign(&mut self, _: [[(); #finding]; #id]) {}
                }
            }
        };
        for member in inventory::known_members(&declared, items) {
            let constant = format_ident!("RECEIVER{}", findings.len());
            let probe = probe(&quote!(super::#name), &member);
            findings.push(quote!(const #constant: usize = #probe;));
            findings.push(attach(&member, quote!(#constant)));
            members.insert(member);
        }
        let own = blocks(items)
            .filter(|block| block.trait_.is_none() && *name == name_of(&block.self_ty));
        for method in own.flat_map(methods) {
            findings.push(attach(&method.sig.ident, quote!(#OWN_METHOD)));
        }
    }
    probe_module(&members, &findings)
}

/// Returns the constant expression for the finding about a member of a native type. A constant cannot call a trait's
/// method, so the finding is the length of the returned array.
pub(crate) fn probe(kind: &TokenStream, member: &Ident) -> TokenStream {
    quote!(result_of(|| (<#kind>::#member, PhantomData::<&#kind>).__receiver()))
}

/// Returns a module with these items, if there are any. They can [`probe`] for the `members`.
pub(crate) fn probe_module(
    members: &BTreeSet<Ident>,
    findings: &[TokenStream],
) -> Option<TokenStream> {
    if findings.is_empty() {
        return None;
    }
    // With the span of the macro, the names of these constants are not linted.
    let members = members
        .iter()
        .map(|member| Ident::new_raw(&member.unraw().to_string(), Span::call_site()));
    let arities = (0..=MAX_PARAMETERS).map(|count| {
        let rest = (0..count).map(|at| format_ident!("P{at}"));
        let rest = quote!(#(#rest,)*);
        quote!(impl<F: ::std::ops::FnOnce(T, #rest) -> R, T, R, #rest> Takes<T, (#rest)> for F {})
    });
    Some(quote! {
        // No other trait is in scope here, so a path finds an inherent item or else the constant of `Fallback`.
        #[no_implicit_prelude]
        #[allow(unused, warnings, clippy::all, reason = "a hider may be deprecated")]
        mod __hiders {
            use ::std::marker::{PhantomData, Sized};

            struct Absent;
            trait Fallback { #(const #members: Absent = Absent;)* }
            impl<T: ?Sized> Fallback for T {}

            trait Takes<First, Rest> {}
            #(#arities)*

            trait Known<const N: usize, Rest>: Sized { fn __receiver(self) -> [(); N] { [(); N] } }
            impl<T, Rest, F: Takes<T, Rest>> Known<0, Rest> for (F, PhantomData<&T>) {}
            impl<'a, T: ?Sized, Rest, F: Takes<&'a T, Rest>> Known<1, Rest> for (F, PhantomData<&'a T>) {}
            impl<'a, T: ?Sized, Rest, F: Takes<&'a mut T, Rest>> Known<2, Rest> for (F, PhantomData<&'a T>) {}
            impl<T> Known<#NOT_HIDDEN, ()> for (Absent, T) {}

            // This method borrows, so a call prefers that of `Known`.
            trait Other { fn __receiver(&self) -> [(); 3] { [(); 3] } }
            impl<T> Other for T {}

            const fn result_of<const N: usize>(_: fn() -> [(); N]) -> usize { N }

            #(#findings)*
        }
    })
}

/// Adds checks of its calls to the symbolic `form` of a module, unless a proof can check them all.
pub(crate) fn guard_calls(items: &[Item], form: TokenStream, has_prelude: bool) -> TokenStream {
    let is_provable =
        |tree| purity::after_std(tree).is_none() && !text_of(tree).ends_with("prelude::*");
    let has_import = items
        .iter()
        .any(|item| matches!(item, Item::Use(import) if is_provable(&import.tree)));
    if has_prelude && !has_import {
        return form;
    }
    let mut called = called_functions(items);
    let probes = has_prelude
        .then(|| imports::probes(items, &called))
        .flatten();
    // A handwritten method records its calls, so a proof objects only to those that it reaches. That needs the prelude.
    let uses_tag = |name: &Ident| !has_prelude || derive_of(&name.unraw().to_string()).is_some();
    called.retain(|name| probes.is_some() || uses_tag(name));
    let probes = probes.as_ref().map(unlinted).into_iter();
    let stand_ins = stand_ins(&called, &uses_tag);
    let form = name_traits(form);
    quote! {
        #form
        mod __stand_ins { #stand_ins #(use super::__prove; #probes)* }
        use self::__stand_ins::*;
    }
}

/// Returns the names of the methods and associated functions that a module may call, and that can have a stand-in.
fn called_functions(items: &[Item]) -> BTreeSet<Ident> {
    let items = items.iter().filter(|item| !matches!(item, Item::Use(_)));
    let code = name_traits(quote!(#(#items)*));
    let text = text_of(&code).replace("::<_>", "");
    let mut tokens = flatten(&code);
    // A window of four must reach the last token.
    tokens.extend(quote!(;));
    let mut called = BTreeSet::new();
    for window in tokens.windows(4) {
        let TokenTree::Ident(name) = &window[2] else {
            continue;
        };
        let has_arguments = matches!(&window[3], TokenTree::Group(group) if group.delimiter() == Delimiter::Parenthesis);
        let is_method =
            is_spelled(&window[1..2], ".") && (has_arguments || is_spelled(&window[3..], ":"));
        if (is_method || is_spelled(&window[..2], "::"))
            && !name.to_string().starts_with(char::is_uppercase)
            && syn::parse2::<Ident>(quote!(#name)).is_ok()
            && !text.contains(&format!("<_>::{name}"))
        {
            called.insert(Ident::new_raw(&name.unraw().to_string(), Span::call_site()));
        }
    }
    called
}

/// Returns whether each token is the corresponding character of the text.
fn is_spelled(tokens: &[TokenTree], text: &str) -> bool {
    tokens.len() == text.len()
        && tokens
            .iter()
            .zip(text.chars())
            .all(|(token, character)| match token {
                TokenTree::Punct(punct) => punct.as_char() == character,
                TokenTree::Ident(name) => character == '_' && name == "_",
                _ => false,
            })
}

/// Turns `<_>::default` into `<_ as Default>::default`, for all derivable traits. Every trait applies to an unknown type, so a
/// stand-in would make the first path ambiguous.
fn name_traits(code: TokenStream) -> TokenStream {
    let mut tokens = Vec::new();
    for mut token in code {
        let ends_with =
            |text: &str| is_spelled(&tokens[tokens.len().saturating_sub(text.len())..], text);
        if let TokenTree::Group(group) = &mut token {
            let span = group.span();
            *group = Group::new(group.delimiter(), name_traits(group.stream()));
            group.set_span(span);
        } else if ends_with("<_>::")
            && !ends_with("::<_>::")
            && let Some(name) = derive_of(&token.to_string())
        {
            tokens.truncate(tokens.len() - ">::".len());
            tokens.extend(quote!(as ::std::prelude::v1::#name>::));
        }
        tokens.push(token);
    }
    tokens.into_iter().collect()
}

/// Returns the stand-ins. A call that considers one is ambiguous, or has the wrong arguments.
///
/// `fn(&T)` implements `__Hidden` once for each probe of `T`. Unlike `T` itself, that type may omit a lifetime.
fn stand_ins(called: &BTreeSet<Ident>, uses_tag: &dyn Fn(&Ident) -> bool) -> TokenStream {
    // The last one also stands for an item without a receiver, which only a path reaches.
    let receivers = [
        quote!(self),
        quote!(&self),
        quote!(&mut self),
        quote!(self: Box<Self>),
    ];
    let mut traits = Vec::new();
    for member in called {
        let id = id_of(member);
        if uses_tag(member) {
            traits.push(quote! {
                impl<T, Finding> __Hidden<[Finding; #id], ()> for fn(&T)
                where Pin<Box<T>>: Neg<Output: ShlAssign<[Finding; #id]>> {}
            });
        }
        for (index, receiver) in receivers.iter().enumerate() {
            let name = format_ident!("HiddenByOutsideMethod{}", traits.len());
            traits.push(quote! {
                pub(super) trait #name<Probe>: Sized { fn #member(#receiver, _: HiddenByOutsideMethod) {} }
                impl<T, Probe> #name<Probe> for T where fn(&T): __Hidden<[[(); #index]; #id], Probe> {}
            });
        }
    }
    quote! {
        use ::std::{boxed::Box, marker::Sized, ops::{Neg, ShlAssign}, pin::Pin};

        pub(super) enum HiddenByOutsideMethod {}

        trait __Hidden<Finding, Probe> {}

        #(#traits)*
    }
}
