//! Lets a type have an accessor outside of its module, although a method of `Ord` has that name.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::{DeriveInput, GenericParam, Ident, Item};

use crate::data;
use crate::tokens::{mentions, text_of, words};

/// The probe for an accessor that all instances of a type have. No instance can then have a private item of its name.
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
        let is_accessor_name = member == "max" || member == "min";
        if !is_ordered_data || !is_accessor_name || declared.generics.where_clause.is_some() {
            return None;
        }
        // The path is resolved for the parameters. The instance only serves to evaluate the function.
        let [mut parameters, mut instance] = [const { Vec::new() }; 2];
        for parameter in &declared.generics.params {
            match parameter {
                GenericParam::Type(syn::TypeParam { ident, bounds, .. }) => {
                    let paths = words(bounds)
                        .into_iter()
                        .map(|bound| integer_trait(&bound, items));
                    let paths = paths.collect::<Option<Vec<_>>>()?;
                    parameters.push(quote!(#ident: #(#paths)+*));
                    instance.push(quote!(u64));
                }
                GenericParam::Const(syn::ConstParam { ident, ty, .. })
                    if text_of(ty) == "usize" =>
                {
                    parameters.push(quote!(const #ident: usize));
                    instance.push(quote!(1));
                }
                _ => return None,
            }
        }
        let name = &declared.ident;
        let (_, arguments, _) = declared.generics.split_for_impl();
        let kind = quote!(super::#name #arguments);
        let constant = format_ident!("{}_of_{}", member, name);
        let definition = quote! {
            pub(super) const #constant: usize = {
                use super::__prove::accessor::{AnyMember as _, Borrowing as _, Owning as _, result_of};
                const fn probe<#(#parameters),*>() -> usize {
                    result_of(|| (<#kind>::#member, ::std::marker::PhantomData::<&#kind>).receiver())
                }
                probe::<#(#instance),*>()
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
        quote!(#owned #borrowed)
    }

    /// Returns an inherent block that applies only if the probe has found this kind of receiver.
    fn block_if(&self, receiver: &TokenStream, function: &TokenStream) -> TokenStream {
        let (name, constant) = (&self.declared.ident, &self.constant);
        let (parameters, arguments, _) = self.declared.generics.split_for_impl();
        quote! {
            impl #parameters #name #arguments
            where Self: __prove::accessor::IfEqual<{ super::__probes::#constant }, { __prove::accessor::#receiver }>
            { #function }
        }
    }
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
