//! Makes a call a compile error if its native form reaches a *hider*: an inherent item outside of all provable modules.
//!
//! A constant probes a native type for a hider and its receiver. If there is one, a trait gives the symbolic type a
//! *stand-in* with that name and receiver. The compiler thus considers the stand-in for exactly the calls that reach the hider.
//!
//! The generated code names only `std`, because a module may lack the prelude. Two operators that no program applies to these
//! types therefore stand for traits of our own: `Neg` maps a symbolic type to its *tag*, and `ShlAssign` attaches a finding to the tag.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::ext::IdentExt as _;
use syn::{DeriveInput, Ident, Item};

use crate::tokens::{mentions, text_of};
use crate::{data, inventory, is_public, purity};

/// The maximum number of parameters after `self` for which a probe recognizes the receiver.
const MAX_PARAMETERS: usize = 8;

/// Returns the types that other modules can use. A generic type reserves the names of its members instead.
fn exported(items: &[Item]) -> impl Iterator<Item = DeriveInput> {
    let types = items.iter().filter_map(data::declaration);
    types.filter(|declared| is_public(&declared.vis) && declared.generics.params.is_empty())
}

/// Returns the names of the methods that derives provide. A handwritten method records its own calls during a proof.
fn derived_members() -> impl Iterator<Item = &'static str> {
    inventory::DERIVES
        .iter()
        .flat_map(|(_, members)| members.split_whitespace())
}

fn tag_of(declared: &DeriveInput) -> Ident {
    format_ident!("__Tag{}", declared.ident.unraw())
}

/// Returns the number that stands for a member's name in types.
fn id_of(member: &Ident) -> usize {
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
///
/// The result of a probe is an index into the receivers of [`stand_ins`], or 4 if there is no hider. A constant cannot
/// call a trait's method, so the result is the length of the returned array.
pub(crate) fn probes(items: &[Item]) -> Option<TokenStream> {
    let mut members = BTreeSet::new();
    let mut findings = Vec::new();
    for declared in exported(items) {
        let name = &declared.ident;
        let tag = tag_of(&declared);
        let known = inventory::known_members(&declared, items);
        for member in known.filter(|member| derived_members().any(|derived| member == derived)) {
            let constant = format_ident!("RECEIVER{}", findings.len());
            let id = id_of(&member);
            findings.push(quote! {
                const #constant: usize = result_of(|| (super::#name::#member, PhantomData::<&super::#name>).__receiver());

                impl ::std::ops::ShlAssign<[[(); #constant]; #id]> for super::symbolic::#tag {
                    fn shl_assign(&mut self, _: [[(); #constant]; #id]) {}
                }
            });
            members.insert(member);
        }
    }
    if findings.is_empty() {
        return None;
    }
    let members = members.iter();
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
            impl<T> Known<4, ()> for (Absent, T) {}

            // This method borrows, so a call prefers that of `Known`.
            trait Other { fn __receiver(&self) -> [(); 3] { [(); 3] } }
            impl<T> Other for T {}

            const fn result_of<const N: usize>(_: fn() -> [(); N]) -> usize { N }

                            #(#findings)*
        }
    })
}

/// Returns the symbolic items that check a module's calls, if it imports from another provable module.
pub(crate) fn guard_calls(items: &[Item]) -> Option<TokenStream> {
    let is_provable =
        |tree| purity::after_std(tree).is_none() && !text_of(tree).ends_with("prelude::*");
    if !items
        .iter()
        .any(|item| matches!(item, Item::Use(import) if is_provable(&import.tree)))
    {
        return None;
    }
    let code = quote!(#(#items)*);
    // Every trait applies to an unknown type, so a stand-in would make `<_>::default()` ambiguous.
    let text = text_of(&code).replace("::<_>", "");
    let called = derived_members()
        .filter(|name| mentions(&code, &[name]) && !text.contains(&format!("<_>::{name}")));
    let stand_ins = stand_ins(&called.map(|name| format_ident!("{name}")).collect());
    Some(quote! {
        mod __stand_ins { #stand_ins }
        use self::__stand_ins::*;
    })
}

/// Returns the stand-ins. A call that considers one is ambiguous, or has the wrong arguments.
fn stand_ins(called: &BTreeSet<Ident>) -> TokenStream {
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
        for (index, receiver) in receivers.iter().enumerate() {
            let name = format_ident!("HiddenByOutsideMethod{}", traits.len());
            traits.push(quote! {
                pub(super) trait #name: Sized { fn #member(#receiver, _: HiddenByOutsideMethod) {} }
                impl<T: __Hidden<[[(); #index]; #id]>> #name for T {}
            });
        }
    }
    quote! {
        use ::std::{boxed::Box, marker::Sized, ops::{Neg, ShlAssign}, pin::Pin};

        pub(super) enum HiddenByOutsideMethod {}


        trait __Hidden<Finding> {}
        impl<T, Finding> __Hidden<Finding> for T
        where Pin<Box<T>>: Neg<Output: ShlAssign<Finding>> {}

        #(#traits)*
    }
}
