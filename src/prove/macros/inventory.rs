//! Lists the functions of a module, and the outside code of its types that a proof has to name.

use std::collections::BTreeSet;

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::visit_mut::{self, VisitMut};
use syn::{Block, Expr, Ident, ImplItem, Item, TraitItem, parse_quote};

use crate::members::{self, called_names, declared_members};
use crate::tokens::{replace, text_of};
use crate::{blocks, data, hiders, is_public, methods, owner_of, rule_of};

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
        Loops.visit_block_mut(body);
    }
}

/// Makes each loop of a function count its iterations, so that an endless one ends the proof.
struct Loops;

impl VisitMut for Loops {
    fn visit_expr_mut(&mut self, expression: &mut Expr) {
        match expression {
            Expr::Const(_) => return,
            Expr::ForLoop(syn::ExprForLoop { body, .. })
            | Expr::Loop(syn::ExprLoop { body, .. })
            | Expr::While(syn::ExprWhile { body, .. }) => {
                body.stmts.insert(0, parse_quote!(__prove::iterate();));
            }
            _ => {}
        }
        visit_mut::visit_expr_mut(self, expression);
    }

    /// A nested function has its own turn, and a constant cannot count.
    fn visit_item_mut(&mut self, _: &mut Item) {}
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

/// Returns the static `__MODULE` that describes the native `items`, and makes the `symbolic` ones record their calls in it.
pub(crate) fn describe(items: &[Item], symbolic: &mut [Item], is_shipped: bool) -> TokenStream {
    let mut functions = Functions(Vec::new());
    for item in symbolic {
        functions.visit_item_mut(item);
    }
    let functions = functions.0;
    let called = called_names(items);
    let mut names = BTreeSet::new();
    let [mut reservations, mut probes, mut guards] = [const { Vec::new() }; 3];
    let mut assumptions = Vec::new();
    for declared in items.iter().filter_map(data::declaration) {
        let name = &declared.ident;
        let (parameters, arguments, conditions) = declared.generics.split_for_impl();
        if text_of(&declared).contains("#[serde(") {
            assumptions.push(format!("the `serde` attributes of `{name}` lose no data"));
        }
        // The module's own traits would make a guard ambiguous.
        let of_traits = members::of_traits(&declared, items, &called);
        let needs_guard = |name: &Ident| called.contains(name) && !of_traits.contains_key(name);
        let own = members::blocks_of(&declared, items);
        for block in own.into_iter().filter(|block| block.trait_.is_none()) {
            let guarded = methods(block).filter(|it| needs_guard(&it.sig.ident));
            guards.extend(guarded.filter_map(|method| guard(block, &method.sig)));
        }
        if is_public(&declared.vis) && hiders::instance(&declared, items).is_none() {
            // No instance of this type is known, so it cannot be probed. These private functions hide nothing, but
            // conflict with any inherent item of their name.
            let reserved = of_traits
                .keys()
                .filter(|it| !members::is_inherent(it, &declared, items));
            let reserved: Vec<_> = reserved
                .map(|it| format_ident!("{it}", span = name.span()))
                .collect();
            guards.push(
                quote!(impl #parameters #name #arguments #conditions { #(fn #reserved() {})* }),
            );
            reservations.push(quote!((stringify!(#name), &[#(stringify!(#reserved)),*])));
        } else if declared.generics.params.is_empty() {
            let members = members::hideable(&declared, items, &called, &BTreeSet::new());
            for (member, _) in members.into_iter().filter(|(_, is_written)| *is_written) {
                let found = quote!(is_inherent(super::#name::#member));
                probes.push(quote!((stringify!(#name), stringify!(#member), #found)));
                names.insert(member);
            }
        }
        if declared.generics.params.is_empty() {
            probes.push(quote!((stringify!(#name), "drop", <Probe<super::#name>>::HAS_DROP)));
        } else {
            guards.push(
                quote!(impl #parameters MustNotImplementDrop for #name #arguments #conditions {}),
            );
        }
    }
    // Native integers have many inherent methods that symbolic ones lack.
    for (_, member) in declared_members(items) {
        let found = quote!(is_inherent(u8::#member) || is_inherent(i64::#member));
        probes.push(quote!(("Int", stringify!(#member), #found)));
        names.insert(member.clone());
    }
    // The method of one trait can hide that of another, or of a `Deref` target. `hiders` finds only the outside
    // implementations of some traits.
    let traited = blocks(items).filter(|it| it.trait_.is_some() && rule_of(it).is_none());
    let signatures = traited.flat_map(methods).map(|method| &method.sig);
    let written = signatures.filter_map(|it| it.receiver().map(|_| &it.ident));
    let mut exposed = written.chain(declared_members(items).map(|(_, name)| name));
    if exposed.any(|name| called.contains(name) || name == "deref") {
        assumptions.push("no trait that is implemented elsewhere hides a proved method".to_owned());
    }
    let unprobed = if is_shipped {
        quote!(self::symbolic::__UNPROBED)
    } else {
        quote!(&[])
    };
    let [called, names] = [called, names].map(BTreeSet::into_iter);
    quote! {
        #[allow(unused, reason = "a module may have no functions")]
        static __MODULE: __prove::Module = __prove::Module {
            functions: &[#(#functions),*],
            reservations: &[#(#reservations),*],
            unprobed: #unprobed,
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
