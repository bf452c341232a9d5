//! Probes imported types for the hiders that their own modules cannot find: private methods that only the importer sees,
//! and methods that hide those of the importer's traits.

use std::collections::BTreeSet;

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::visit::{self, Visit};
use syn::{GenericArgument, Ident, Item, Type, parse_quote};

use crate::hiders::{NOT_HIDDEN, OWN_METHOD, id_of, probe, probe_module};
use crate::inventory;
use crate::tokens::text_of;

/// The finding that the type's module knows no member of this name.
const UNKNOWN_MEMBER: usize = OWN_METHOD + 1;
/// The finding that a type is generic or belongs to no provable module.
const UNTAGGED: usize = OWN_METHOD + 2;

/// Returns the probes for the `called` names, as a submodule of the stand-ins.
pub(crate) fn probes(items: &[Item], called: &BTreeSet<Ident>) -> Option<TokenStream> {
    let mut names = TypeNames::default();
    for item in items {
        names.visit_item(item);
    }
    let mut findings = Vec::new();
    for name in names.used.difference(&names.declared) {
        let declared = parse_quote!(struct #name;);
        let added = inventory::known_members(&declared, items);
        let added: Vec<_> = added.map(|member| id_of(&member)).collect();
        for member in called {
            let id = id_of(member);
            let index = findings.len();
            let is_probed = format_ident!("IS_PROBED{index}");
            let is_added = added.contains(&id);
            // A probe does not compile for a generic method, so `Absent` replaces a type that has no such member to hide.
            let finding = probe(
                &quote!(<super::super::super::#name as OrAbsent<#is_probed>>::Type),
                member,
            );
            findings.push(quote! {
                const #is_probed: bool = needs_probe(|| Member::<super::super::#name, #id>(PhantomData).__finding(), #is_added);
                impl super::__Hidden<[[(); #finding]; #id], [(); #index]> for fn(&super::super::#name) {}
            });
        }
    }
    if findings.is_empty() {
        return None;
    }
    findings.push(quote! {
        use ::std::{boxed::Box, ops, pin::Pin};

        trait OrAbsent<const IS_KEPT: bool> { type Type: ?Sized; }
        impl<T: ?Sized> OrAbsent<true> for T { type Type = T; }
        impl<T: ?Sized> OrAbsent<false> for T { type Type = Absent; }

        // The receivers make a call prefer these traits in their order.
        struct Member<T: ?Sized, const ID: usize>(PhantomData<T>);
        trait Listed<const N: usize>: Sized { fn __finding(self) -> [(); N] { [(); N] } }
        impl<T: ?Sized, const ID: usize, const N: usize> Listed<N> for Member<T, ID>
        where Pin<Box<T>>: ops::Neg<Output: ops::ShlAssign<[[(); N]; ID]>> {}
        trait Tagged { fn __finding(&self) -> [(); #UNKNOWN_MEMBER] { [(); _] } }
        impl<T: ?Sized, const ID: usize> Tagged for Member<T, ID> where Pin<Box<T>>: ops::Neg {}
        trait Untagged { fn __finding(&mut self) -> [(); #UNTAGGED] { [(); _] } }
        impl<T> Untagged for T {}

        const fn needs_probe<const N: usize>(_: fn() -> [(); N], is_added: bool) -> bool {
            N == #NOT_HIDDEN || is_added && N == #UNKNOWN_MEMBER
        }
    });
    probe_module(called, &findings)
}

/// The names that a module uses as types without arguments, and those that it declares.
#[derive(Default)]
struct TypeNames {
    used: BTreeSet<Ident>,
    declared: BTreeSet<Ident>,
}

impl Visit<'_> for TypeNames {
    fn visit_item(&mut self, item: &Item) {
        if let Item::Const(syn::ItemConst { ident, .. })
        | Item::Enum(syn::ItemEnum { ident, .. })
        | Item::Struct(syn::ItemStruct { ident, .. })
        | Item::Type(syn::ItemType { ident, .. })
        | Item::Union(syn::ItemUnion { ident, .. }) = item
        {
            self.declared.insert(ident.clone());
        }
        visit::visit_item(self, item);
    }

    fn visit_generics(&mut self, generics: &syn::Generics) {
        self.declared.extend(
            generics
                .type_params()
                .map(|parameter| parameter.ident.clone()),
        );
        self.declared.extend(
            generics
                .const_params()
                .map(|parameter| parameter.ident.clone()),
        );
        visit::visit_generics(self, generics);
    }

    fn visit_generic_argument(&mut self, argument: &GenericArgument) {
        // Only its spelling distinguishes a constant from a type here.
        if text_of(argument).contains(char::is_lowercase) {
            visit::visit_generic_argument(self, argument);
        }
    }

    fn visit_type(&mut self, kind: &Type) {
        // The path `super::Name` reaches neither a primitive type nor the prelude of `std`.
        if let Type::Path(syn::TypePath { qself: None, path }) = kind
            && let Some(name) = path.get_ident()
            && name.to_string().starts_with(char::is_uppercase)
            && name != "Self"
            && name != "String"
        {
            self.used.insert(name.clone());
        }
        visit::visit_type(self, kind);
    }
}
