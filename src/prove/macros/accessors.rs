//! Lets a type have an accessor outside of its module, although a method of `Ord` has that name.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::{DeriveInput, GenericParam, Ident, Item};

use crate::tokens::{mentions, text_of, words};
use crate::{INTEGERS, data, name_of};

/// The names that an accessor may have.
const NAMES: [&str; 2] = ["max", "min"];

/// The probe for an accessor of a type, or of some of its instances.
pub(crate) struct AccessorProbe<'a> {
    declared: &'a DeriveInput,
    member: &'a Ident,
    /// The name of the constant that holds the accessor's kind of receiver.
    pub(crate) constant: Ident,
    /// The definition of the constant, for the module `__probes`.
    pub(crate) definition: TokenStream,
}

impl<'a> AccessorProbe<'a> {
    /// Returns the probe, if an accessor may have this name and integers satisfy the bounds of the type.
    pub(crate) fn new(
        declared: &'a DeriveInput,
        member: &'a Ident,
        items: &[Item],
    ) -> Option<Self> {
        let is_ordered_data =
            data::derives(declared, "Ord") && data::derives(declared, "PartialEq");
        let is_accessor_name = NAMES.iter().any(|name| member == name);
        if !is_ordered_data || !is_accessor_name || declared.generics.where_clause.is_some() {
            return None;
        }
        let mut parameters = Vec::new();
        for parameter in &declared.generics.params {
            match parameter {
                GenericParam::Type(syn::TypeParam { ident, bounds, .. }) => {
                    let paths = words(bounds)
                        .into_iter()
                        .map(|bound| integer_trait(&bound, items));
                    let paths = paths.collect::<Option<Vec<_>>>()?;
                    parameters.push(quote!(#ident: #(#paths)+*));
                }
                GenericParam::Const(syn::ConstParam { ident, ty, .. })
                    if text_of(ty) == "usize" =>
                {
                    parameters.push(quote!(const #ident: usize));
                }
                _ => return None,
            }
        }
        let name = &declared.ident;
        let (_, arguments, _) = declared.generics.split_for_impl();
        // This path is resolved for the parameters. The arguments only serve to evaluate the function.
        let of_all = receiver_of(&quote!(super::#name #arguments), member);
        let any_arguments = integer_arguments(declared, "u64");
        let instances = instances(declared, items);
        let of_instances = instances
            .iter()
            .map(|instance| receiver_of(instance, member));
        let constant = format_ident!("{}_of_{}", member, name);
        let definition = quote! {
            pub(super) const #constant: usize = {
                use super::__prove::accessor::{AnyMember as _, Borrowing as _, NONE, Owning as _, PARTIAL, result_of};
                const fn probe<#(#parameters),*>() -> usize { #of_all }
                match probe::<#any_arguments>() {
                    #(NONE if #of_instances != NONE => PARTIAL,)*
                    receiver => receiver,
                }
            };
        };
        Some(Self {
            declared,
            member,
            constant,
            definition,
        })
    }

    /// Returns a native block that reserves the name unless the accessor exists.
    pub(crate) fn reservation(&self) -> TokenStream {
        let member = format_ident!("{}", self.member, span = self.declared.ident.span());
        self.block_if(&quote!(NONE), &quote!(fn #member() {}))
    }

    /// Returns symbolic blocks with a method that hides the same calls as the accessor, and makes them compile errors.
    pub(crate) fn stand_in(&self) -> TokenStream {
        let member = self.member;
        let blocker = quote!(_: __prove::accessor::HiddenByOutsideAccessor);
        let owned = self.block_if(&quote!(OWNED), &quote!(pub fn #member(self, #blocker) {}));
        let borrowed = self.block_if(
            &quote!(BORROWED),
            &quote!(pub fn #member(&self, #blocker) {}),
        );
        let partial = self.block_if(
            &quote!(PARTIAL),
            &quote!(pub fn #member(&self, #blocker) {}),
        );
        let marks = self.marks();
        quote!(#owned #borrowed #partial #marks)
    }

    /// Returns symbolic blocks that subject a type to [`ambiguous_methods`] if only some instances have the accessor.
    /// Another instance may then have a method of this name with any receiver, which one stand-in cannot imitate.
    fn marks(&self) -> TokenStream {
        let name = &self.declared.ident;
        let (parameters, arguments, _) = self.declared.generics.split_for_impl();
        let marker = marker(&self.member.to_string());
        let condition = self.condition(&quote!(PARTIAL));
        let receivers = [
            quote!(#name #arguments),
            quote!(::std::boxed::Box<#name #arguments>),
        ];
        quote! {
            #(impl #parameters ::std::convert::AsRef<#marker> for #receivers where #condition {
                fn as_ref(&self) -> &#marker { &[] }
            })*
        }
    }

    /// Returns an inherent block that applies only if the probe has found this kind of receiver.
    fn block_if(&self, receiver: &TokenStream, function: &TokenStream) -> TokenStream {
        let name = &self.declared.ident;
        let (parameters, arguments, _) = self.declared.generics.split_for_impl();
        let condition = self.condition(receiver);
        quote!(impl #parameters #name #arguments where #condition { #function })
    }

    fn condition(&self, receiver: &TokenStream) -> TokenStream {
        let constant = &self.constant;
        quote!(Self: __prove::accessor::IfEqual<{ super::__probes::#constant }, { __prove::accessor::#receiver }>)
    }
}

/// Returns traits for the symbolic form of a module, which make its calls of `max` or `min` on a marked type ambiguous.
pub(crate) fn ambiguous_methods(text: &TokenStream) -> TokenStream {
    let called = NAMES.into_iter().filter(|name| mentions(text, &[name]));
    let traits = called.map(|name| {
        let method = format_ident!("{name}");
        let hidden = format_ident!("HiddenByOutside{}", name.to_uppercase());
        let marker = marker(name);
        quote! {
            trait #hidden: ::std::marker::Sized { fn #method(self, _: ::std::convert::Infallible) {} }
            impl<__T: ::std::convert::AsRef<#marker>> #hidden for __T {}
        }
    });
    traits.collect()
}

/// Returns the target of the `AsRef` that marks a type with an accessor of this name. References inherit that trait, and
/// a module without the prelude can name only the items of `std`.
fn marker(name: &str) -> TokenStream {
    let index = NAMES.iter().position(|known| *known == name);
    quote!([[::std::convert::Infallible; #index]; 0])
}

/// Returns the constant expression for the kind of receiver that a member of a type has.
fn receiver_of(kind: &TokenStream, member: &Ident) -> TokenStream {
    quote!(result_of(|| (<#kind>::#member, ::std::marker::PhantomData::<&#kind>).receiver()))
}

/// Returns the instances of a generic type that are probed: one for each integer type, and the module's aliases.
fn instances(declared: &DeriveInput, items: &[Item]) -> Vec<TokenStream> {
    let name = &declared.ident;
    let mut instances = Vec::new();
    if declared.generics.params.is_empty() {
        return instances;
    }
    for integer in INTEGERS {
        let arguments = integer_arguments(declared, integer);
        instances.push(quote!(super::#name<#arguments>));
    }
    for item in items {
        if let Item::Type(syn::ItemType {
            ident,
            generics,
            ty,
            ..
        }) = item
            && generics.params.is_empty()
            && *name == name_of(ty)
        {
            instances.push(quote!(super::#ident));
        }
    }
    instances
}

/// Returns arguments for a type's parameters: this integer type for each type, and 1 for each constant.
fn integer_arguments(declared: &DeriveInput, integer: &str) -> TokenStream {
    let integer = format_ident!("{integer}");
    let arguments = declared
        .generics
        .params
        .iter()
        .map(|parameter| match parameter {
            GenericParam::Const(_) => quote!(1),
            _ => quote!(#integer),
        });
    quote!(#(#arguments),*)
}

/// Returns the path of a bound's trait from the module `__probes`, if `u64` is known to implement it.
fn integer_trait(bound: &str, items: &[Item]) -> Option<TokenStream> {
    let is_shadowed = items.iter().any(|item| match item {
        Item::Trait(declared) => declared.ident == bound,
        Item::Use(import) => mentions(import, &[bound]),
        _ => false,
    });
    let module = match bound {
        _ if is_shadowed => return None,
        "Data" | "Key" => quote!(super::__prove),
        "Clone" | "Copy" | "Default" | "Eq" | "Ord" | "PartialEq" | "PartialOrd" => {
            quote!(::std::prelude::v1)
        }
        _ => return None,
    };
    let name = format_ident!("{bound}");
    Some(quote!(#module::#name))
}
