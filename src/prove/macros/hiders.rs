//! Makes a call a compile error if its native form reaches a *hider*: a method that only the native type has, because
//! it is written outside of all provable modules.
//!
//! The calling module probes for hiders itself, so it finds the private ones that its calls can see. For each, a trait
//! gives the symbolic type a *stand-in* with the same name and receiver. The compiler thus considers the stand-in for
//! exactly the calls that reach the hider, and finds them ambiguous or their arguments wrong.
//!
//! The generated code names only `std`, because a module may lack the prelude.

use std::collections::BTreeSet;

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::{Attribute, DeriveInput, GenericParam, Ident, Item, ItemTrait, TraitItem, parse_quote};

use crate::members::{self, called_names};
use crate::summary::Summary;
use crate::symbolic::nest_visibility;
use crate::tokens::{mentions, text_of, words};
use crate::{data, is_public};

/// The maximum number of parameters after `self` for which a probe recognizes the receiver.
const MAX_PARAMETERS: usize = 8;

/// The bounds that `u64` satisfies in both forms.
const INTEGER_TRAITS: &str = "Clone Copy Data Default Eq Key Ord PartialEq PartialOrd Sized";

/// A trait that outside code can implement for a native type.
struct Implementable {
    /// The derive that rules out an outside implementation, if there is one.
    derive: Option<&'static str>,
    /// Brings the names `Native` and `Symbolic` of the trait's two forms into scope.
    imports: TokenStream,
    /// The name and the receiver of each method.
    methods: Vec<(Ident, TokenStream)>,
    /// What turns a type into each one for which the trait can be implemented.
    references: Vec<TokenStream>,
}

/// Returns the arguments of one instance of a type, if it can be probed. Any other type reserves names instead.
pub(crate) fn instance(declared: &DeriveInput, items: &[Item]) -> Option<TokenStream> {
    let is_satisfied = |bound: &String| {
        let is_shadowed = items.iter().any(|item| match item {
            Item::Trait(declared) => declared.ident == bound,
            Item::Use(import) => mentions(import, &[bound]),
            _ => false,
        });
        !is_shadowed && INTEGER_TRAITS.split(' ').any(|known| known == bound)
    };
    let arguments = declared.generics.params.iter().map(|it| match it {
        GenericParam::Lifetime(_) => Some(quote!('static)),
        GenericParam::Type(it) => words(&it.bounds)
            .iter()
            .all(is_satisfied)
            .then(|| quote!(u64)),
        GenericParam::Const(it) => (text_of(&it.ty) == "usize").then(|| quote!(1)),
    });
    let arguments: Vec<_> = arguments.collect::<Option<_>>()?;
    let is_nameable = declared.generics.where_clause.is_none() && !is_deprecated(&declared.attrs);
    is_nameable.then(|| quote!(<#(#arguments),*>))
}

/// Naming a deprecated item is an error in a crate that forbids the lint.
fn is_deprecated(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|it| it.path().is_ident("deprecated"))
}

/// Returns the types that outside code can name and that can be probed, each with the arguments of an instance.
fn probed_types(items: &[Item]) -> impl Iterator<Item = (DeriveInput, TokenStream)> {
    let types = items.iter().filter_map(data::declaration);
    let exported = types.filter(|declared| is_public(&declared.vis));
    exported.filter_map(|declared| instance(&declared, items).map(|it| (declared, it)))
}

/// Returns the names of the types that outside code can name, but that cannot be probed.
fn unprobed_types(items: &[Item]) -> impl Iterator<Item = String> {
    let types = items.iter().filter_map(data::declaration);
    let unprobed = types.filter(|it| is_public(&it.vis) && instance(it, items).is_none());
    unprobed.map(|declared| declared.ident.to_string())
}

fn probed_traits(items: &[Item]) -> impl Iterator<Item = &ItemTrait> {
    items.iter().filter_map(|item| match item {
        Item::Trait(it) if it.generics.params.is_empty() && !is_deprecated(&it.attrs) => Some(it),
        _ => None,
    })
}

/// Returns the symbolic items through which any module can name both forms of each type and trait.
///
/// Each has a submodule, whose names are as visible as the item. A glob import then finds nothing for a module that
/// cannot use the item, where an import by name would not compile.
pub(crate) fn names(items: &[Item]) -> TokenStream {
    let types = probed_types(items)
        .enumerate()
        .map(|(at, (declared, arguments))| {
            let module = format_ident!("__type{at}");
            let marker = format_ident!("__IsType{at}");
            let name = &declared.ident;
            let visibility = nest_visibility(&declared.vis, 2);
            let (parameters, own, _) = declared.generics.split_for_impl();
            let symbolic = format_ident!("__Instance{at}");
            quote! {
                /// Marks every instance of the symbolic type.
                pub trait #marker {}
                impl #parameters #marker for #name #own {}
                /// The symbolic form of `Instance`.
                pub type #symbolic = #name #arguments;
                pub mod #module {
                    #visibility use super::super::#name as Type;
                    #visibility type Instance = Type #arguments;
                }
            }
        });
    let traits = probed_traits(items).enumerate().map(|(at, declared)| {
        let module = format_ident!("__trait{at}");
        let name = &declared.ident;
        let visibility = if is_public(&declared.vis) {
            nest_visibility(&declared.vis, 2)
        } else {
            parse_quote!(pub(super))
        };
        quote!(pub mod #module { #visibility use super::{#name as Symbolic, super::#name as Native}; })
    });
    types.chain(traits).collect()
}

/// Returns the names that a module calls. A name is in brackets if the module also writes `<_>::name`.
pub(crate) fn calls(items: &[Item]) -> TokenStream {
    let text = text_of(&quote!(#(#items)*)).replace("::<_>", "");
    let calls = called_names(items).into_iter().map(|name| {
        if text.contains(&format!("<_>::{name}")) {
            quote!([#name])
        } else {
            quote!(#name)
        }
    });
    calls.collect()
}

/// Returns the probes and the stand-ins for a module's [`calls`], given its own summary and those of its imports.
pub(crate) fn stand_ins(calls: &TokenStream, modules: &[Summary]) -> TokenStream {
    // Parsing gives each name the span of this macro, so that no lint applies to the generated items.
    let names = words(calls).into_iter();
    let called: BTreeSet<Ident> = names.flat_map(|name| syn::parse_str(&name)).collect();
    let mut shared = BTreeSet::new();
    for module in modules {
        shared.extend(members::shared(&module.items, &called));
    }
    let traits = implementable(modules);
    let mut guards = Guards {
        calls: text_of(calls),
        ..Guards::default()
    };
    for Summary { path, items } in modules {
        for (at, (declared, _)) in probed_types(items).enumerate() {
            let members = members::hideable(&declared, items, &called, &shared);
            for name in called.iter().filter(|name| members.contains_key(name)) {
                guards.add_inherent(path, at, name);
            }
            let is_derived =
                |it: &Implementable| it.derive.is_some_and(|it| data::derives(&declared, it));
            for implementable in traits.iter().filter(|it| !is_derived(it)) {
                let methods = implementable.methods.iter();
                for (name, receiver) in methods.filter(|(name, _)| called.contains(name)) {
                    guards.add_implemented(path, at, implementable, name, receiver);
                }
            }
        }
    }
    let mut items = guards.into_items();
    let unprobed = modules.iter().flat_map(|it| unprobed_types(&it.items));
    items.extend(quote!(pub(crate) const __UNPROBED: &[&str] = &[#(#unprobed),*];));
    items
}

/// Returns the traits of the modules, and those that the symbolic form can derive.
fn implementable(modules: &[Summary]) -> Vec<Implementable> {
    let mut traits = Vec::new();
    for (derive, receiver, methods) in [
        ("Clone", quote!(&self), "clone to_owned"),
        ("PartialEq", quote!(&self), "eq ne"),
        ("PartialOrd", quote!(&self), "partial_cmp lt le gt ge"),
        ("Ord", quote!(&self), "cmp"),
        ("Ord", quote!(self), "max min clamp"),
    ] {
        let methods = methods
            .split(' ')
            .map(|it| (format_ident!("{it}"), receiver.clone()));
        let name = format_ident!("{derive}");
        traits.push(Implementable {
            derive: Some(derive),
            imports: quote!(use ::std::prelude::v1::{#name as Native, #name as Symbolic};),
            methods: methods.collect(),
            references: vec![quote!()],
        });
    }
    for Summary { path, items } in modules {
        for (at, declared) in probed_traits(items).enumerate() {
            let module = format_ident!("__trait{at}");
            let methods = declared.items.iter().filter_map(|member| {
                let TraitItem::Fn(method) = member else {
                    return None;
                };
                let receiver = crate::type_of(method.sig.receiver()?);
                let receiver = match receiver {
                    syn::Type::Reference(syn::TypeReference { mutability, .. }) => {
                        quote!(&#mutability self)
                    }
                    _ => quote!(self),
                };
                Some((method.sig.ident.clone(), receiver))
            });
            traits.push(Implementable {
                derive: None,
                imports: quote!(use #path::symbolic::#module::*;),
                methods: methods.collect(),
                references: vec![quote!(), quote!(&), quote!(&mut)],
            });
        }
    }
    traits
}

/// The generated items. A type is given by the path of its module's summary, and its index in [`probed_types`].
#[derive(Default)]
struct Guards {
    calls: String,
    /// The names that are probed as inherent items.
    names: BTreeSet<Ident>,
    probes: Vec<TokenStream>,
    stand_ins: Vec<TokenStream>,
}

impl Guards {
    /// Guards against an inherent item. The probe's result is an index into `receivers`, 4 for no item, or 5 for one
    /// that it does not recognize, which therefore gets every stand-in.
    fn add_inherent(&mut self, path: &TokenStream, at: usize, name: &Ident) {
        // `Type` has no arguments, so the path finds an item of any instance.
        let probe = quote!(result_of(|| (Type::#name, PhantomData::<&Instance>).__receiver()));
        let found = self.add_probe(path, at, &probe);
        self.names.insert(name.clone());
        // The last one also stands for an item without a receiver, which only a path reaches.
        let receivers = [
            quote!(self),
            quote!(&self),
            quote!(&mut self),
            quote!(self: Box<Self>),
        ];
        for (index, receiver) in receivers.iter().enumerate() {
            let is_hidden = quote!(#found == #index || #found == 5);
            self.add_stand_in(path, at, &quote!(), name, receiver, &is_hidden);
        }
    }

    /// Guards against a method of a trait that only the native type implements, or only a reference to it.
    fn add_implemented(
        &mut self,
        path: &TokenStream,
        at: usize,
        implementable: &Implementable,
        name: &Ident,
        receiver: &TokenStream,
    ) {
        let imports = &implementable.imports;
        let symbolic = format_ident!("__Instance{at}");
        for reference in &implementable.references {
            let probe = quote! {
                #imports
                struct Probe<T: ?Sized>(PhantomData<T>);
                impl<T: ?Sized + Native> Probe<T> { const IS_NATIVE: bool = true; }
                impl<T: ?Sized + Symbolic> Probe<T> { const IS_SYMBOLIC: bool = true; }
                (<Probe<#reference Instance>>::IS_NATIVE && !<Probe<#reference #path::symbolic::#symbolic>>::IS_SYMBOLIC) as usize
            };
            let found = self.add_probe(path, at, &probe);
            self.add_stand_in(path, at, reference, name, receiver, &quote!(#found == 1));
        }
    }

    /// Adds a constant that has the names of a type in scope, and returns its path.
    fn add_probe(&mut self, path: &TokenStream, at: usize, probe: &TokenStream) -> TokenStream {
        let constant = format_ident!("FOUND{}", self.probes.len());
        let module = format_ident!("__type{at}");
        self.probes.push(quote! {
            pub(super) const #constant: usize = { use #path::symbolic::#module::*; #probe };
        });
        quote!(__probes::#constant)
    }

    fn add_stand_in(
        &mut self,
        path: &TokenStream,
        at: usize,
        reference: &TokenStream,
        name: &Ident,
        receiver: &TokenStream,
        is_hidden: &TokenStream,
    ) {
        // Every trait applies to an unknown type, so a stand-in would make `<_>::default()` ambiguous.
        if self.calls.contains(&format!("[{name}]")) {
            let message = format!("HiddenByOutsideMethod: `{name}`");
            self.stand_ins.push(quote!(
                const _: () = ::std::assert!(!(#is_hidden), #message);
            ));
            return;
        }
        let stand_in = format_ident!("HiddenByOutsideMethod{}", self.stand_ins.len());
        let marker = format_ident!("__IsType{at}");
        self.stand_ins.push(quote! {
            pub(super) trait #stand_in: Sized { fn #name(#receiver, _: HiddenByOutsideMethod) {} }
            impl<T: #path::symbolic::#marker + If<{ #is_hidden }>> #stand_in for #reference T {}
        });
    }

    fn into_items(self) -> TokenStream {
        let Self {
            names,
            probes,
            stand_ins,
            ..
        } = self;
        if probes.is_empty() {
            return quote!();
        }
        let names = names.iter();
        let arities = (0..=MAX_PARAMETERS).map(|count| {
            let rest = (0..count).map(|at| format_ident!("P{at}"));
            let rest = quote!(#(#rest,)*);
            quote!(impl<F: FnOnce(T, #rest) -> R, T, R, #rest> Takes<T, (#rest)> for F {})
        });
        quote! {
            pub(super) enum HiddenByOutsideMethod {}

            trait If<const CONDITION: bool> {}
            impl<T> If<true> for T {}

            #(#stand_ins)*

            // No other trait is in scope here, so a path finds an inherent item or else the constant of `Fallback`.
            #[no_implicit_prelude]
            #[allow(warnings, reason = "a hider may be deprecated")]
            mod __probes {
                use ::std::{marker::{PhantomData, Sized}, ops::FnOnce};

                use super::__summary;

                // These take the place of the types and the traits that this module cannot use.
                struct Type;
                type Instance = Type;
                trait Native {}
                trait Symbolic {}

                struct Absent<T: ?Sized>(PhantomData<T>);
                trait Fallback {
                    const IS_NATIVE: bool = false;
                    const IS_SYMBOLIC: bool = false;
                    #(const #names: Absent<Self> = Absent(PhantomData);)*
                }
                impl<T: ?Sized> Fallback for T {}

                trait Takes<First, Rest> {}
                #(#arities)*

                // A constant cannot call a trait's method, so the result is the length of the returned array.
                const fn result_of<const N: usize>(_: fn() -> [(); N]) -> usize { N }

                trait Known<const N: usize, Rest>: Sized { fn __receiver(self) -> [(); N] { [(); N] } }
                impl<T, Rest, F: Takes<T, Rest>> Known<0, Rest> for (F, PhantomData<&T>) {}
                impl<'a, T: ?Sized, Rest, F: Takes<&'a T, Rest>> Known<1, Rest> for (F, PhantomData<&'a T>) {}
                impl<'a, T: ?Sized, Rest, F: Takes<&'a mut T, Rest>> Known<2, Rest> for (F, PhantomData<&'a T>) {}
                impl<T, R, F: FnOnce() -> R> Known<3, ()> for (F, T) {}
                impl<T: ?Sized> Known<4, ()> for (Absent<T>, PhantomData<&T>) {}

                // This method borrows, so a call prefers that of `Known`.
                trait Other { fn __receiver(&self) -> [(); 5] { [(); 5] } }
                impl<T> Other for T {}

                #(#probes)*
            }
        }
    }
}
