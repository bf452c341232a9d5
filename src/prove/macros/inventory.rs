//! Lists the functions of a module, and probes for code outside of it that changes what its native form calls.
//!
//! An inherent method hides a trait's method with its name, and any module of the crate can add one to a native type.
//! The symbolic type would not have it.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{TokenStream, TokenTree};
use quote::{ToTokens as _, format_ident, quote};
use syn::visit_mut::{self, VisitMut};
use syn::{Block, Generics, Ident, ImplItem, Item, TraitItem, Type, Visibility, parse_quote};

use crate::{data, rule_of, trait_of};

/// The methods that a type gets from a trait without the module defining them.
const PROVIDED: &[(&str, &str)] = &[
    ("Clone", "clone clone_from"),
    ("Default", "default"),
    ("PartialEq", "eq ne"),
    ("PartialOrd", "partial_cmp lt le gt ge"),
    ("Ord", "cmp max min clamp"),
    ("StateBased", HINTS),
    ("OpBased", HINTS),
    ("StateMachine", HINTS),
];

const HINTS: &str = "precondition invariant agrees leads subsumes is_equivalent effect";

/// The methods that blanket implementations give to every type.
const BLANKET: &[&str] = &["into", "try_into", "to_owned"];

/// The traits that give a type methods whose names are unknown here.
const OPEN_ENDED: &[&str] = &["Deref", "Iterator"];

/// The functions of a module, and the names that it uses.
#[derive(Default)]
pub(crate) struct Inventory {
    /// The entries of `Module::functions`.
    functions: Vec<TokenStream>,
    /// The names after a dot or a path separator.
    called: BTreeSet<String>,
    /// The type or the trait whose items are visited.
    owner: Option<Owner>,
}

struct Owner {
    name: String,
    is_trait: bool,
    /// The methods of a proof rule have a proof of their own.
    is_rule: bool,
}

impl Inventory {
    /// Makes each function of the symbolic form record its calls, and lists it.
    pub(crate) fn instrument(items: &mut [Item]) -> Self {
        let mut inventory = Self::default();
        for item in items {
            inventory.add_called(item.to_token_stream());
            inventory.visit_item_mut(item);
        }
        inventory
    }

    fn add_called(&mut self, tokens: TokenStream) {
        let mut before = String::new();
        for token in tokens {
            match &token {
                TokenTree::Group(group) => self.add_called(group.stream()),
                TokenTree::Ident(name) if before.ends_with('.') || before.ends_with("::") => {
                    self.called.insert(name.to_string());
                }
                _ => {}
            }
            match token {
                TokenTree::Punct(punct) => before.push(punct.as_char()),
                _ => before.clear(),
            }
        }
    }

    fn add_function(&mut self, name: &Ident, visibility: &Visibility, body: &mut Block) {
        let index = self.functions.len();
        let is_public = !matches!(visibility, Visibility::Inherited);
        let label = self.owner.as_ref().map_or_else(
            || name.to_string(),
            |owner| format!("{}::{name}", owner.name),
        );
        self.functions.push(match &self.owner {
            Some(owner) if owner.is_rule => quote!((#label, ::std::option::Option::None)),
            Some(owner) if owner.is_trait => quote!((#label, ::std::option::Option::Some(true))),
            _ => quote!((#label, ::std::option::Option::Some(#is_public))),
        });
        let receiver = match &self.owner {
            Some(owner) if owner.is_trait => quote!(::std::any::type_name::<Self>()),
            _ => quote!(""),
        };
        let record = parse_quote!(let __call = __MODULE.enter(#index, #receiver););
        body.stmts.insert(0, record);
    }

    /// Returns the static `__MODULE` of the native form, with the items that it needs.
    pub(crate) fn describe(&self, items: &[Item]) -> TokenStream {
        let mut names = BTreeSet::new();
        let mut probes = Vec::new();
        let mut guards = Vec::new();
        let mut types = Vec::new();
        for (name, generics, derives) in items.iter().filter_map(data::declaration) {
            let members = self.members(name, derives, items);
            types.push(name.to_string());
            if generics.params.is_empty() {
                probes.extend(members.iter().map(|(member, is_written)| {
                    quote!((stringify!(#name), stringify!(#member), #is_written, is_inherent(super::#name::#member)))
                }));
                probes.push(
                    quote!((stringify!(#name), "drop", true, <Probe<super::#name>>::HAS_DROP)),
                );
                names.extend(members.into_keys());
            } else {
                guards.push(guard(name, generics, members.keys()));
            }
        }
        // Native integers have many inherent methods that symbolic ones lack.
        for member in items.iter().flat_map(declared_members) {
            probes.push(quote! {
                ("Int", stringify!(#member), true, is_inherent(u8::#member) || is_inherent(i64::#member))
            });
            names.insert(member.clone());
        }
        let names = names.iter();
        let functions = &self.functions;
        let called = &self.called;
        let assumptions = assumptions(items);
        quote! {
            #[allow(unused, reason = "a module may have no functions")]
            static __MODULE: __prove::Module = __prove::Module {
                functions: &[#(#functions),*],
                types: &[#(#types),*],
                called: &[#(#called),*],
                assumptions: &[#(#assumptions),*],
                probes: __probes::all,
                overflow: || ::std::hint::black_box(255_u8) + 1,
            };

            // No other trait is in scope here, so a path finds an inherent item or else the constant of `Fallback`.
            #[no_implicit_prelude]
            #[allow(unused, deprecated, non_upper_case_globals, unstable_name_collisions, clippy::all, reason = "generated")]
            mod __probes {
                use ::std::stringify;
                use super::__prove::{Absent, Probe, Unsupported as _, is_inherent};

                trait Fallback { #(const #names: Absent = Absent;)* }

                impl<T> Fallback for T {}

                pub(super) fn all() -> ::std::vec::Vec<(&'static str, &'static str, bool, bool)> {
                    ::std::vec![#(#probes),*]
                }
            }

            #[allow(unused, non_snake_case, clippy::all, reason = "generated")]
            mod __guards {
                use super::*;

                #(#guards)*
            }
        }
    }

    /// Returns the names that a type gets from traits, each with whether this module has its body.
    fn members(&self, name: &Ident, derives: Vec<Ident>, items: &[Item]) -> BTreeMap<Ident, bool> {
        let blocks = items.iter().filter_map(|item| match item {
            Item::Impl(block) => Some(block),
            _ => None,
        });
        let (inherent, implemented): (Vec<_>, Vec<_>) = blocks
            .filter(|block| {
                let owner = name_of(&block.self_ty);
                *name == owner || block.generics.type_params().any(|any| any.ident == owner)
            })
            .partition(|block| block.trait_.is_none());
        let mut traits = derives;
        traits.extend(
            implemented
                .iter()
                .filter_map(|block| trait_of(block))
                .cloned(),
        );
        let has = |wanted: &str| traits.iter().any(|name| name == wanted);

        let is_open_ended = OPEN_ENDED.iter().copied().any(has);
        let called = self.called.iter().map(String::as_str);
        let called = called.filter(|name| {
            is_open_ended && name.starts_with(char::is_lowercase) || BLANKET.contains(name)
        });
        let provided = PROVIDED.iter().filter(|(name, _)| has(name));
        let unwritten = called.chain(provided.flat_map(|(_, names)| names.split(' ')));
        let unwritten = unwritten.filter_map(|name| syn::parse_str(name).ok());
        let mut members: BTreeMap<Ident, bool> = unwritten.map(|name| (name, false)).collect();
        for item in items {
            if matches!(item, Item::Trait(item) if traits.contains(&item.ident)) {
                members.extend(declared_members(item).map(|name| (name.clone(), false)));
            }
        }
        for item in implemented.iter().flat_map(|block| &block.items) {
            members.extend(
                member_of(item).map(|name| (name.clone(), matches!(item, ImplItem::Fn(_)))),
            );
        }
        for item in inherent.iter().flat_map(|block| &block.items) {
            members.retain(|name, _| Some(name) != member_of(item));
        }
        members
    }
}

impl VisitMut for Inventory {
    fn visit_item_mut(&mut self, item: &mut Item) {
        let owner = match &*item {
            Item::Impl(block) => Some(Owner {
                name: owner_of(block),
                is_trait: block.trait_.is_some(),
                is_rule: rule_of(block).is_some(),
            }),
            Item::Trait(item) => Some(Owner {
                name: item.ident.to_string(),
                is_trait: true,
                is_rule: false,
            }),
            _ => None,
        };
        let outer = std::mem::replace(&mut self.owner, owner);
        if let Item::Fn(function) = item {
            self.add_function(&function.sig.ident, &function.vis, &mut function.block);
        }
        visit_mut::visit_item_mut(self, item);
        self.owner = outer;
    }

    fn visit_impl_item_fn_mut(&mut self, function: &mut syn::ImplItemFn) {
        self.add_function(&function.sig.ident, &function.vis, &mut function.block);
        self.visit_block_mut(&mut function.block);
    }

    fn visit_trait_item_fn_mut(&mut self, function: &mut syn::TraitItemFn) {
        if let Some(body) = &mut function.default {
            self.add_function(&function.sig.ident, &Visibility::Inherited, body);
            self.visit_block_mut(body);
        }
    }
}

/// A generic type cannot be probed for all of its arguments. These private functions hide nothing, but conflict with any
/// inherent item of their name.
fn guard<'a>(
    name: &Ident,
    generics: &Generics,
    members: impl Iterator<Item = &'a Ident>,
) -> TokenStream {
    let (parameters, arguments, conditions) = generics.split_for_impl();
    let members = members.map(|member| format_ident!("{member}", span = name.span()));
    quote!(impl #parameters #name #arguments #conditions { #(fn #members() {})* })
}

/// Returns what a proof must assume about this text, because nothing can check it.
fn assumptions(items: &[Item]) -> impl Iterator<Item = String> {
    items.iter().filter_map(|item| match item {
        Item::Impl(block) if trait_of(block)? == "Deref" => Some(format!(
            "no trait that is implemented for `{}` elsewhere hides a method of its `Deref` target",
            name_of(&block.self_ty)
        )),
        Item::Struct(syn::ItemStruct { ident, .. }) | Item::Enum(syn::ItemEnum { ident, .. }) => {
            let text = item.to_token_stream().to_string().replace(' ', "");
            let assumption = || format!("the `serde` attributes of `{ident}` lose no data");
            text.contains("#[serde(").then(assumption)
        }
        _ => None,
    })
}

/// Returns the name under which reports list the functions of a block.
pub(crate) fn owner_of(block: &syn::ItemImpl) -> String {
    let name = name_of(&block.self_ty);
    match trait_of(block) {
        Some(implemented) => format!("<{name} as {implemented}>"),
        None => name,
    }
}

/// Returns the name of a type without its path, references and arguments.
pub(crate) fn name_of(kind: &Type) -> String {
    match kind {
        Type::Path(path) => {
            let last = path.path.segments.last();
            last.map_or_else(String::new, |last| last.ident.to_string())
        }
        Type::Reference(syn::TypeReference { elem, .. })
        | Type::Group(syn::TypeGroup { elem, .. }) => name_of(elem),
        _ => kind.to_token_stream().to_string(),
    }
}

fn member_of(item: &ImplItem) -> Option<&Ident> {
    match item {
        ImplItem::Fn(function) => Some(&function.sig.ident),
        ImplItem::Const(constant) => Some(&constant.ident),
        _ => None,
    }
}

/// Returns the functions and constants of a trait. Other items have none.
fn declared_members(item: &Item) -> impl Iterator<Item = &Ident> {
    let members = match item {
        Item::Trait(item) => &item.items[..],
        _ => &[],
    };
    members.iter().filter_map(|member| match member {
        TraitItem::Fn(function) => Some(&function.sig.ident),
        TraitItem::Const(constant) => Some(&constant.ident),
        _ => None,
    })
}
