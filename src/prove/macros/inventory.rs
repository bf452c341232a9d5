//! Lists the functions of a module, and probes for code outside of it that changes what its native form calls.
//!
//! An inherent method hides a trait's method with its name, and any module of the crate can add one to a native type.
//! The symbolic type would not have it, nor a trait that is implemented outside of the module.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{TokenStream, TokenTree};
use quote::{format_ident, quote};
use syn::visit::{self, Visit};
use syn::visit_mut::{self, VisitMut};
use syn::{Block, DeriveInput, GenericParam, Ident, ImplItem, Item, TraitItem, parse_quote};

use crate::tokens::{flatten, mentions, replace, text_of, words};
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

/// The way to tell whether proved code may use a member that a type gets from a trait.
#[derive(Clone, Copy, PartialEq)]
enum Origin {
    /// A block for the type has its body, which records its calls.
    Written,
    /// The default body in a trait records its calls, or the type's `deref` does.
    Indirect,
    /// It is a derived method or a hint. A call compiles in both forms, so only a method with as many parameters can hide it.
    Provided,
    /// Any use of its name counts.
    Unknown,
}

/// Returns the numbers of parameters that a provided method can have, including `self`.
fn parameter_counts(method: &Ident) -> &'static [usize] {
    match &*method.to_string() {
        "default" => &[0],
        "clone" | "invariant" => &[1],
        "clamp" | "leads" => &[3],
        "precondition" => &[2, 3],
        "effect" => &[3, 4, 5],
        _ => &[2],
    }
}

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

/// Returns the static `__MODULE` for the native `items`, and makes the `symbolic` ones record their calls in it.
pub(crate) fn describe(items: &[Item], symbolic: &mut [Item]) -> TokenStream {
    let mut functions = Functions(Vec::new());
    for item in symbolic {
        functions.visit_item_mut(item);
    }
    let functions = functions.0;
    let called = called_names(items);
    let mut names = BTreeSet::new();
    let [mut types, mut generic_types, mut probes, mut guards] = [const { Vec::new() }; 4];
    let mut assumptions = Vec::new();
    for declared in items.iter().filter_map(data::declaration) {
        let name = &declared.ident;
        let members = trait_members(&declared, items, &called, &mut guards);
        types.push(quote!(stringify!(#name)));
        if text_of(&declared).contains("#[serde(") {
            assumptions.push(format!("the `serde` attributes of `{name}` lose no data"));
        }
        let (parameters, arguments, conditions) = declared.generics.split_for_impl();
        let mut probed = quote!(super::#name);
        let is_generic = !declared.generics.params.is_empty();
        if is_generic {
            generic_types.push(quote!(stringify!(#name)));
            guards.push(
                quote!(impl #parameters MustNotImplementDrop for #name #arguments #conditions {}),
            );
            let Some(instance) = instance_of(&declared, items) else {
                // These items hide nothing, but conflict with any inherent item of their name.
                let located = |it| format_ident!("{it}", span = name.span());
                let members = members.into_keys().map(located);
                guards.push(
                    quote!(impl #parameters #name #arguments #conditions { #(fn #members() {})* }),
                );
                continue;
            };
            let alias = format_ident!("__Instance{}", name);
            guards.push(quote!(pub(super) type #alias = #instance;));
            probed = quote!(super::__guards::#alias);
        }
        for (member, origin) in members {
            probes.push(probe(name, &probed, &member, origin));
            names.insert(member);
        }
        if !is_generic {
            probes.push(quote!((stringify!(#name), "drop", true, <Probe<#probed>>::HAS_DROP)));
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
    quote! {
        #[allow(unused, reason = "a module may have no functions")]
        static __MODULE: __prove::Source = __prove::Source {
            module: __prove::Module {
                functions: &[#(#functions),*],
                types: &[#(#types),*],
                called: &[#(stringify!(#called)),*],
                assumptions: &[#(#assumptions),*],
                probes: __probes::all,
                overflow: || ::std::hint::black_box(255_u8) + 1,
            },
            path: ::std::module_path!(),
            generic_types: &[#(#generic_types),*],
        };

        // No other trait is in scope here, so a path finds an inherent item or else the constant of `Fallback`.
        #[no_implicit_prelude]
        #[allow(unused, warnings, clippy::all, reason = "a probe may name an unstable method of the integers")]
        mod __probes {
            use ::std::{marker::{PhantomData, Sized}, stringify};
            use super::__prove::{Absent, Callable as _, Probe, Uncallable as _, Unsupported as _};
            use super::__prove::{has_reached, is_inherent, unify};

            trait Fallback { #(const #names: (Absent, PhantomData<Self>) = (Absent, PhantomData);)* }

            impl<T: ?Sized> Fallback for T {}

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
    }
}

/// Returns the code that builds a `Member`. `probed` is the type `name`, or one of its instances.
fn probe(name: &Ident, probed: &TokenStream, member: &Ident, origin: Origin) -> TokenStream {
    let names = quote!(stringify!(#name), stringify!(#member));
    let counts = parameter_counts(member);
    let may_hide = match origin {
        Origin::Written | Origin::Unknown => quote!(true),
        Origin::Indirect => quote!(has_reached(#names)),
        Origin::Provided => {
            quote!(has_reached(#names) || #probed::#member.may_take(&[#(#counts),*]))
        }
    };
    let is_written = origin == Origin::Written;
    quote!({
        // The first path is resolved before the arguments of its type are inferred, so it finds a member of any instance.
        let mut members = (super::#name::#member, #probed::#member);
        unify(&mut members.0, &mut members.1);
        (#names, #is_written, is_inherent(members.1) && (#may_hide))
    })
}

/// Returns an instance of a generic type: the first that the module names, or else data whose arguments are integers.
fn instance_of(declared: &DeriveInput, items: &[Item]) -> Option<TokenStream> {
    let name = &declared.ident;
    let mut search = InstanceSearch { name, found: None };
    for item in items {
        match item {
            Item::Type(alias) if alias.generics.params.is_empty() => search.visit_type(&alias.ty),
            Item::Impl(block) if block.generics.params.is_empty() => {
                search.visit_type(&block.self_ty)
            }
            Item::Struct(record) if record.generics.params.is_empty() => search.visit_item(item),
            Item::Enum(choice) if choice.generics.params.is_empty() => search.visit_item(item),
            _ => {}
        }
    }
    let generics = &declared.generics;
    let holds_for_integers = |bound: &String| {
        ["Data", "Key"].contains(&&**bound) || DERIVES.iter().any(|(known, _)| known == bound)
    };
    let arguments = generics.params.iter().map(|parameter| match parameter {
        GenericParam::Type(kind) if words(&kind.bounds).iter().all(holds_for_integers) => {
            Some(quote!(u64))
        }
        GenericParam::Const(length) if text_of(&length.ty) == "usize" => Some(quote!(1)),
        _ => None,
    });
    let is_plain = data::derives(declared, "PartialEq") && generics.where_clause.is_none();
    let arguments = arguments.collect::<Option<Vec<_>>>().filter(|_| is_plain);
    // An alias cannot elide a lifetime.
    let named = search
        .found
        .filter(|_| generics.lifetimes().next().is_none());
    named.or(arguments.map(|arguments| quote!(#name<#(#arguments),*>)))
}

/// Finds the first instance of a generic type that an alias can name.
struct InstanceSearch<'a> {
    name: &'a Ident,
    found: Option<TokenStream>,
}

impl Visit<'_> for InstanceSearch<'_> {
    fn visit_type_path(&mut self, kind: &syn::TypePath) {
        let is_closed = !mentions(kind, &["Self"]) && !text_of(kind).contains(['&', '\'']);
        if is_closed && kind.path.segments[0].ident == *self.name {
            self.found.get_or_insert(quote!(#kind));
        }
        visit::visit_type_path(self, kind);
    }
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

/// Returns the names that a type gets from traits, and adds a guard for each other method that is called.
fn trait_members(
    declared: &DeriveInput,
    items: &[Item],
    called: &BTreeSet<Ident>,
    guards: &mut Vec<TokenStream>,
) -> BTreeMap<Ident, Origin> {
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
        members.insert(format_ident!("{name}"), Origin::Provided);
    }
    for (_, name) in declared_members(items).filter(|(owner, _)| has(&owner.to_string())) {
        // Nothing records the use of a constant.
        let is_constant = |member: &TraitItem| matches!(member, TraitItem::Const(constant) if constant.ident == *name);
        if items
            .iter()
            .any(|item| matches!(item, Item::Trait(owner) if owner.items.iter().any(is_constant)))
        {
            members.insert(name.clone(), Origin::Unknown);
        }
        members.entry(name.clone()).or_insert(Origin::Indirect);
    }
    // `Iterator` and `Deref` give a type methods whose names are unknown here.
    for name in called {
        let text = name.to_string();
        let is_method = text.starts_with(char::is_lowercase);
        if BLANKET.contains(&&*text) || is_method && has("Iterator") {
            members.insert(name.clone(), Origin::Unknown);
        } else if is_method && has("Deref") {
            // The type may get one of these from a trait instead of its target, and then nothing records the call.
            let lists = DERIVES
                .iter()
                .map(|(_, methods)| *methods)
                .chain([HINTS, "clone_into from try_from"]);
            let is_unrecorded = lists
                .flat_map(str::split_whitespace)
                .any(|known| known == text);
            let origin = if is_unrecorded {
                Origin::Unknown
            } else {
                Origin::Indirect
            };
            members.entry(name.clone()).or_insert(origin);
        }
    }
    let is_generic = !declared.generics.params.is_empty();
    let mut hidden = BTreeSet::new();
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
                let origin = match (item, members.get(name)) {
                    // Another instance of the type may still have the provided method.
                    (ImplItem::Fn(_), Some(Origin::Provided)) if is_generic => Origin::Provided,
                    (ImplItem::Fn(_), _) => Origin::Written,
                    _ => Origin::Unknown,
                };
                members.insert(name.clone(), origin);
            } else if members.remove(name).is_some() {
                hidden.insert(name);
            } else if let ImplItem::Fn(method) = item
                && !hidden.contains(name)
            {
                guards.extend(guard(block, &method.sig).filter(|_| called.contains(name)));
            }
        }
    }
    members
}

/// A trait's method hides an inherent one if it takes `self` by value instead of by reference, or by a shared
/// reference instead of a mutable one. Returns calls that are ambiguous if the type has such a method from elsewhere.
fn guard(block: &syn::ItemImpl, signature: &syn::Signature) -> Option<TokenStream> {
    let receiver = signature.receiver().filter(|it| it.reference.is_some())?;
    let (parameters, _, conditions) = block.generics.split_for_impl();
    let kind = &block.self_ty;
    let name = &signature.ident;
    let shared = receiver.mutability.map(|_| quote!((&it).#name();));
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
