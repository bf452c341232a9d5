//! The names that a type gets from traits, and that an inherent item outside of its module would therefore hide.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::TokenTree;
use quote::{format_ident, quote};
use syn::{DeriveInput, Ident, ImplItem, Item, ItemImpl, TraitItem};

use crate::tokens::flatten;
use crate::{blocks, data, name_of, rule_of, trait_of};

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

/// The functions that blanket implementations give to every type, or to every reference.
const BLANKET: &str = "clone from into to_owned try_from try_into";

/// The traits that give a type methods whose names are unknown here.
const OPEN_ENDED: [&str; 3] = ["Deref", "Iterator", "RangeBounds"];

/// Returns the names after a dot or a path separator.
pub(crate) fn called_names(items: &[Item]) -> BTreeSet<Ident> {
    let code = items.iter().filter(|item| !matches!(item, Item::Use(_)));
    let tokens = flatten(&quote!(#(#code)*));
    let is =
        |token: &TokenTree, mark| matches!(token, TokenTree::Punct(it) if it.as_char() == mark);
    let triples = tokens.windows(3);
    let called = triples.filter(|it| is(&it[1], '.') || is(&it[0], ':') && is(&it[1], ':'));
    let names = called.filter_map(|it| syn::parse_str(&it[2].to_string()).ok());
    names.collect()
}

/// Returns the blocks of a module that apply to one of its types.
pub(crate) fn blocks_of<'a>(declared: &DeriveInput, items: &'a [Item]) -> Vec<&'a ItemImpl> {
    let applies = |block: &&ItemImpl| {
        let owner = owner(block, items);
        declared.ident == owner || block.generics.type_params().any(|it| it.ident == owner)
    };
    blocks(items).filter(applies).collect()
}

/// Returns the name of a block's type, after resolving the module's aliases.
fn owner(block: &ItemImpl, items: &[Item]) -> String {
    let resolve = |name: String, item: &Item| match item {
        Item::Type(alias) if alias.ident == name => name_of(&alias.ty),
        _ => name,
    };
    // An alias may name one that is declared before or after it.
    let both_ways = items.iter().rev().chain(items);
    both_ways.fold(name_of(&block.self_ty), resolve)
}

/// Returns the names that a type gets from traits in its own module, each with whether that module has the body.
pub(crate) fn of_traits(
    declared: &DeriveInput,
    items: &[Item],
    called: &BTreeSet<Ident>,
) -> BTreeMap<Ident, bool> {
    let own = blocks_of(declared, items);
    let mut members = BTreeMap::new();
    let derived = DERIVES.iter().filter(|it| data::derives(declared, it.0));
    for name in derived
        .map(|it| it.1)
        .chain([BLANKET])
        .flat_map(str::split_whitespace)
    {
        members.insert(format_ident!("{name}"), false);
    }
    for block in own.iter().filter(|block| block.trait_.is_some()) {
        members.extend(implemented(block, items, called));
    }
    members
}

/// Returns the names [`of_traits`] and those of `shared`, apart from the module's own inherent items, which hide a
/// member in both forms.
pub(crate) fn hideable(
    declared: &DeriveInput,
    items: &[Item],
    called: &BTreeSet<Ident>,
    shared: &BTreeSet<Ident>,
) -> BTreeMap<Ident, bool> {
    let own = blocks_of(declared, items);
    let mut members: BTreeMap<_, _> = shared.iter().map(|name| (name.clone(), false)).collect();
    members.extend(of_traits(declared, items, called));
    // A block for only some instances leaves the name free in the others.
    let parameters = |generics: &syn::Generics| generics.type_params().count();
    let covers = |block: &ItemImpl| parameters(&block.generics) >= parameters(&declared.generics);
    for block in own.iter().filter(|it| it.trait_.is_none() && covers(it)) {
        for (name, _) in written(block) {
            members.remove(&name);
        }
    }
    members
}

/// Returns whether a module gives some instance of its type an inherent item of this name.
pub(crate) fn is_inherent(name: &Ident, declared: &DeriveInput, items: &[Item]) -> bool {
    let own = blocks_of(declared, items).into_iter();
    let mut inherent = own.filter(|it| it.trait_.is_none()).flat_map(written);
    inherent.any(|(it, _)| it == *name)
}

/// Returns the names that a module may give to the types of others: by its traits, and by its blocks for those types.
pub(crate) fn shared(items: &[Item], called: &BTreeSet<Ident>) -> BTreeSet<Ident> {
    let types: Vec<_> = items.iter().filter_map(data::declaration).collect();
    let is_foreign = |block: &&ItemImpl| types.iter().all(|it| it.ident != owner(block, items));
    let foreign = blocks(items)
        .filter(|it| it.trait_.is_some())
        .filter(is_foreign);
    let implemented = foreign.flat_map(|block| implemented(block, items, called).into_keys());
    let declared = declared_members(items).map(|(_, name)| name.clone());
    declared.chain(implemented).collect()
}

/// Returns the names that the block of a trait gives to its type, each with whether the block has the body.
fn implemented(
    block: &ItemImpl,
    items: &[Item],
    called: &BTreeSet<Ident>,
) -> BTreeMap<Ident, bool> {
    let name = trait_of(block);
    let derivable = DERIVES.iter().filter(|it| it.0 == name).map(|it| it.1);
    let known = derivable.chain(rule_of(block).map(|_| HINTS));
    let known = known
        .flat_map(str::split_whitespace)
        .map(|it| format_ident!("{it}"));
    let declared = declared_members(items).filter(|(owner, _)| **owner == name);
    let is_method = |it: &&Ident| !it.to_string().starts_with(char::is_uppercase);
    let unknown = called
        .iter()
        .filter(is_method)
        .filter(|_| OPEN_ENDED.contains(&&*name));
    let provided = known.chain(declared.map(|it| it.1).chain(unknown).cloned());
    provided
        .map(|name| (name, false))
        .chain(written(block))
        .collect()
}

/// Returns the functions and the constants of a block, each with whether it is a function.
fn written(block: &ItemImpl) -> impl Iterator<Item = (Ident, bool)> {
    block.items.iter().filter_map(|item| match item {
        ImplItem::Fn(function) => Some((function.sig.ident.clone(), true)),
        ImplItem::Const(constant) => Some((constant.ident.clone(), false)),
        _ => None,
    })
}

/// Returns the functions and the constants of the module's traits, each after the name of its trait.
pub(crate) fn declared_members(items: &[Item]) -> impl Iterator<Item = (&Ident, &Ident)> {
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
