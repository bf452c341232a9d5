//! Lists the functions of a module, and probes for code outside of it that changes what its native form calls.
//!
//! An inherent method hides a trait's method with its name, and any module of the crate can add one to a native type.
//! The symbolic type would not have it, nor a trait that is implemented outside of the module.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{TokenStream, TokenTree};
use quote::{format_ident, quote};
use syn::visit_mut::{self, VisitMut};
use syn::{Block, DeriveInput, Ident, ImplItem, Item, TraitItem, parse_quote};

use crate::accessors::AccessorProbe;
use crate::tokens::{flatten, replace, text_of};
use crate::{blocks, data, is_public, methods, name_of, owner_of, rule_of, trait_of};

/// The traits that the symbolic form can derive, with their methods.
pub(crate) const DERIVES: &[(&str, &str)] = &[
    ("Clone", "clone clone_from"),
    ("Copy", ""),
    ("Debug", ""),
    ("Default", "default"),
    ("Eq", ""),
    ("Ord", "cmp max min clamp"),
    ("PartialEq", "eq ne"),
    ("PartialOrd", "partial_cmp lt le gt ge"),
];

/// The methods that the traits of the proof rules provide.
const HINTS: &str = "precondition invariant agrees leads subsumes is_equivalent effect";

/// The methods that blanket implementations give to every type.
const BLANKET: &[&str] = &["into", "try_into", "to_owned"];

/// The entries of `Module::functions`.
struct Functions(Vec<TokenStream>);

impl Functions {
    /// Makes a function record its calls. `listed` has its label and whether it is public, and `method` its name in a trait.
    fn add(&mut self, listed: Option<(String, bool)>, method: Option<&Ident>, body: &mut Block) {
        let index = listed.as_ref().map_or(usize::MAX, |_| self.0.len());
        if let Some((name, is_public)) = listed {
            self.0.push(quote!((#name, #is_public)));
        }
        let method = method.map(Ident::to_string).into_iter();
        let method = quote!([#((::std::any::type_name::<Self>(), #method))*]);
        let enter = parse_quote!(let __call = __MODULE.enter(#index, &#method););
        body.stmts.insert(0, enter);
    }
}

impl VisitMut for Functions {
    fn visit_item_mut(&mut self, item: &mut Item) {
        if let Item::Fn(it) = item {
            let listed = (it.sig.ident.to_string(), is_public(&it.vis));
            self.add(Some(listed), None, &mut it.block);
        } else if let Item::Impl(block) = item {
            let header = block.clone();
            for member in &mut block.items {
                let ImplItem::Fn(it) = member else { continue };
                let name = format!("{}::{}", owner_of(&header), it.sig.ident);
                let method = header.trait_.as_ref().map(|_| &it.sig.ident);
                let is_visible = method.is_some() || is_public(&it.vis);
                // The methods of a rule have a proof of their own.
                let listed = rule_of(&header).is_none().then_some((name, is_visible));
                self.add(listed, method, &mut it.block);
            }
        } else if let Item::Trait(declared) = item {
            for member in &mut declared.items {
                let TraitItem::Fn(it) = member else { continue };
                let Some(body) = &mut it.default else {
                    continue;
                };
                let name = format!("{}::{}", declared.ident, it.sig.ident);
                self.add(Some((name, true)), Some(&it.sig.ident), body);
            }
        }
        visit_mut::visit_item_mut(self, item);
    }
}

/// The generated items that describe and guard a module.
pub(crate) struct Inventory {
    /// The static `__MODULE`, the probes and the guards.
    pub(crate) native: TokenStream,
    /// The stand-ins for outside accessors, which each symbolic form needs.
    pub(crate) stand_ins: TokenStream,
}

/// Returns the inventory of the native `items`, and makes the `symbolic` ones record their calls in `__MODULE`.
pub(crate) fn describe(items: &[Item], symbolic: &mut [Item]) -> Inventory {
    let mut functions = Functions(Vec::new());
    for item in symbolic {
        functions.visit_item_mut(item);
    }
    let functions = functions.0;
    let called = called_names(items);
    let mut names = BTreeSet::new();
    let [mut types, mut probes, mut guards, mut constants] = [const { Vec::new() }; 4];
    let mut stand_ins = TokenStream::new();
    let mut assumptions = Vec::new();
    for declared in items.iter().filter_map(data::declaration) {
        let name = &declared.ident;
        let members = trait_members(&declared, items, &called, &mut guards);
        types.push(quote!(stringify!(#name)));
        if text_of(&declared).contains("#[serde(") {
            assumptions.push(format!("the `serde` attributes of `{name}` lose no data"));
        }
        if declared.generics.params.is_empty() {
            for (member, is_written) in members {
                let mut found = quote!(is_inherent(super::#name::#member));
                // A call that reaches the accessor would reach the method of `Ord` in the symbolic form, and lack an argument.
                if !is_written
                    && let Some(AccessorProbe {
                        constant,
                        definition,
                        ..
                    }) = AccessorProbe::new(&declared, &member, items)
                {
                    found.extend(quote!(&& #constant == super::__prove::accessor::NONE));
                    constants.push(definition);
                }
                probes.push(quote!((stringify!(#name), stringify!(#member), #is_written, #found)));
                names.insert(member);
            }
            probes.push(quote!((stringify!(#name), "drop", true, <Probe<super::#name>>::HAS_DROP)));
        } else {
            // A generic type cannot be probed for all of its arguments. These items hide nothing, but conflict with
            // any inherent item of their name, and with an implementation of `Drop`.
            let (parameters, arguments, conditions) = declared.generics.split_for_impl();
            let mut reserved = Vec::new();
            for member in members.into_keys() {
                if let Some(probe) = AccessorProbe::new(&declared, &member, items) {
                    guards.push(probe.reservation());
                    stand_ins.extend(probe.stand_in());
                    constants.push(probe.definition);
                    names.insert(member);
                } else {
                    reserved.push(format_ident!("{member}", span = name.span()));
                }
            }
            guards.push(quote! {
                impl #parameters #name #arguments #conditions { #(fn #reserved() {})* }
                impl #parameters MustNotImplementDrop for #name #arguments #conditions {}
            });
        }
    }
    // Native integers have many inherent methods that symbolic ones lack.
    for (_, member) in declared_members(items) {
        let found = quote!(is_inherent(u8::#member) || is_inherent(i64::#member));
        probes.push(quote!(("Int", stringify!(#member), true, #found)));
        names.insert(member.clone());
    }
    // The method of one trait can hide that of another, or of a `Deref` target. No guard can detect that, because the
    // module itself may make such a call ambiguous.
    let traited = blocks(items).filter(|it| it.trait_.is_some() && rule_of(it).is_none());
    let signatures = traited.flat_map(methods).map(|method| &method.sig);
    let written = signatures.filter_map(|it| it.receiver().map(|_| &it.ident));
    let mut exposed = written.chain(declared_members(items).map(|(_, name)| name));
    if exposed.any(|name| called.contains(name) || name == "deref") {
        assumptions.push("no trait that is implemented elsewhere hides a proved method".to_owned());
    }
    let [called, names] = [called, names].map(BTreeSet::into_iter);
    let native = quote! {
        #[allow(unused, reason = "a module may have no functions")]
        static __MODULE: __prove::Module = __prove::Module {
            functions: &[#(#functions),*],
            types: &[#(#types),*],
            called: &[#(stringify!(#called)),*],
            assumptions: &[#(#assumptions),*],
            probes: __probes::all,
            overflow: || ::std::hint::black_box(255_u8) + 1,
        };

        // No other trait is in scope here, so a path finds an inherent item or else the constant of `Fallback`.
        #[no_implicit_prelude]
        #[allow(unused, warnings, clippy::all, reason = "a probe may name an unstable method of the integers")]
        mod __probes {
            use ::std::stringify;
            use super::__prove::{Absent, Probe, Unsupported as _, is_inherent};

            trait Fallback { #(const #names: Absent = Absent;)* }

            impl<T: ?::std::marker::Sized> Fallback for T {}

            #(#constants)*

            pub(super) fn all() -> ::std::vec::Vec<super::__prove::Member> {
                ::std::vec![#(#probes),*]
            }
        }

        #[allow(unused, clippy::all, reason = "generated")]
        mod __guards {
            use super::*;
            trait MustNotImplementDrop {}
            impl<__T: ::std::ops::Drop> MustNotImplementDrop for __T {}
            #(#guards)*
        }
    };
    Inventory { native, stand_ins }
}

/// Returns the names after a dot or a path separator.
fn called_names(items: &[Item]) -> BTreeSet<Ident> {
    let tokens = flatten(&quote!(#(#items)*));
    let is =
        |token: &TokenTree, mark| matches!(token, TokenTree::Punct(it) if it.as_char() == mark);
    let triples = tokens.windows(3);
    let called = triples.filter(|it| is(&it[1], '.') || is(&it[0], ':') && is(&it[1], ':'));
    let names = called.filter_map(|it| syn::parse_str(&it[2].to_string()).ok());
    names.collect()
}

/// Returns the members that a type gets from its derives and from the traits that this module implements.
pub(crate) fn known_members(declared: &DeriveInput, items: &[Item]) -> impl Iterator<Item = Ident> {
    trait_members(declared, items, &BTreeSet::new(), &mut Vec::new()).into_keys()
}

/// Returns the names that a type gets from traits, each with whether this module has its body. Adds a guard for
/// each other method that is called.
fn trait_members(
    declared: &DeriveInput,
    items: &[Item],
    called: &BTreeSet<Ident>,
    guards: &mut Vec<TokenStream>,
) -> BTreeMap<Ident, bool> {
    let resolve = |name: String, item: &Item| match item {
        Item::Type(alias) if alias.ident == name => name_of(&alias.ty),
        _ => name,
    };
    let applies = |block: &&syn::ItemImpl| {
        // An alias may name one that is declared before or after it.
        let both_ways = items.iter().rev().chain(items);
        let owner = both_ways.fold(name_of(&block.self_ty), resolve);
        declared.ident == owner || block.generics.type_params().any(|it| it.ident == owner)
    };
    let mut own: Vec<_> = blocks(items).filter(applies).collect();
    let has =
        |name: &str| data::derives(declared, name) || own.iter().any(|it| trait_of(it) == name);
    let mut members = BTreeMap::new();
    let derived = DERIVES.iter().filter(|it| has(it.0)).map(|it| it.1);
    let hints = own.iter().find_map(|it| rule_of(it)).map(|_| HINTS);
    for name in derived.chain(hints).flat_map(str::split_whitespace) {
        members.insert(format_ident!("{name}"), false);
    }
    for (_, name) in declared_members(items).filter(|(owner, _)| has(&owner.to_string())) {
        members.insert(name.clone(), false);
    }
    // These traits give a type methods whose names are unknown here.
    let is_open_ended = has("Deref") || has("Iterator");
    for name in called {
        let text = name.to_string();
        if BLANKET.contains(&&*text) || is_open_ended && text.starts_with(char::is_lowercase) {
            members.insert(name.clone(), false);
        }
    }
    // An inherent item of this module hides a member in both forms, so the inherent blocks come last.
    own.sort_by_key(|block| block.trait_.is_none());
    for block in own {
        for item in &block.items {
            let name = match item {
                ImplItem::Fn(function) => &function.sig.ident,
                ImplItem::Const(constant) => &constant.ident,
                _ => continue,
            };
            if block.trait_.is_some() {
                members.insert(name.clone(), matches!(item, ImplItem::Fn(_)));
            } else if let (None, ImplItem::Fn(method)) = (members.remove(name), item) {
                guards.extend(guard(block, &method.sig).filter(|_| called.contains(name)));
            }
        }
    }
    members
}

/// A trait's method hides an inherent one if it takes `self` by value instead of by reference, or by a shared
/// reference instead of a mutable one. Returns calls that are ambiguous if the type has such a method from elsewhere.
fn guard(block: &syn::ItemImpl, signature: &syn::Signature) -> Option<TokenStream> {
    let syn::ReceiverKind::Reference(_, _, mutability) = signature.receiver()?.kind else {
        return None;
    };
    let (parameters, _, conditions) = block.generics.split_for_impl();
    let kind = &block.self_ty;
    let name = &signature.ident;
    let shared = mutability.map(|_| quote!((&it).#name();));
    let header = quote!(fn guard #parameters (it: #kind) #conditions);
    let header = replace(&header, &|token| {
        if token.to_string() == "Self" {
            quote!(#kind)
        } else {
            token.into()
        }
    });
    Some(quote!(const _: () = {
        trait __Hides: Sized { fn #name(self) {} }
        impl<__T> __Hides for __T {}
        #header { #shared it.#name(); }
    };))
}

/// Returns the functions and the constants of the module's traits, each after the name of its trait.
fn declared_members(items: &[Item]) -> impl Iterator<Item = (&Ident, &Ident)> {
    let mut members = Vec::new();
    for item in items {
        let Item::Trait(owner) = item else { continue };
        members.extend(owner.items.iter().filter_map(|member| match member {
            TraitItem::Fn(function) => Some((&owner.ident, &function.sig.ident)),
            TraitItem::Const(constant) => Some((&owner.ident, &constant.ident)),
            _ => None,
        }));
    }
    members.into_iter()
}
