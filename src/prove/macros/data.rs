//! Implements `Data` and `Key` for structs and enums. A struct is treated as an enum with one variant.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::punctuated::Punctuated;
use syn::{Attribute, Fields, Generics, Ident, Item, Path, Token, parse_quote};

/// Returns the path of each derived trait.
pub(crate) fn derive_paths(attributes: &[Attribute]) -> impl Iterator<Item = Path> {
    let lists = attributes
        .iter()
        .filter(|attribute| attribute.path().is_ident("derive"));
    let lists = lists.filter_map(|list| {
        list.parse_args_with(Punctuated::<Path, Token![,]>::parse_terminated)
            .ok()
    });
    lists.flatten()
}

/// Returns the last segment of each derived trait's path.
pub(crate) fn derives(attributes: &[Attribute]) -> Vec<Ident> {
    derive_paths(attributes)
        .filter_map(|path| Some(path.segments.last()?.ident.clone()))
        .collect()
}

/// Returns the name, the parameters and the derived traits of a struct or an enum.
pub(crate) fn declaration(item: &Item) -> Option<(&Ident, &Generics, Vec<Ident>)> {
    match item {
        Item::Struct(item) => Some((&item.ident, &item.generics, derives(&item.attrs))),
        Item::Enum(item) => Some((&item.ident, &item.generics, derives(&item.attrs))),
        _ => None,
    }
}

/// Returns the implementations for a type that derives `PartialEq`. The prover compares values field by field, so a
/// handwritten equality or order would disagree with it.
pub(crate) fn implement(item: &Item) -> TokenStream {
    let Some((name, generics, derived)) = declaration(item) else {
        return TokenStream::new();
    };
    let cases = match item {
        Item::Struct(item) => vec![(quote!(Self), name, &item.fields)],
        Item::Enum(item) => {
            let cases = item.variants.iter().map(|variant| {
                let name = &variant.ident;
                (quote!(Self::#name), name, &variant.fields)
            });
            cases.collect()
        }
        _ => Vec::new(),
    };
    let has = |name: &str| derived.iter().any(|derived| derived == name);
    if !has("PartialEq") {
        return TokenStream::new();
    }
    let cases = Vec::from_iter(cases.into_iter().enumerate().map(Case::new));
    let shapes = cases.iter().map(|case| &case.shape);
    let encoders = cases.iter().map(|case| &case.encoder);
    let decoders = cases.iter().map(|case| &case.decoder);
    let data = header(name, generics, &quote!(__prove::Data));
    let is_key = has("Copy") && has("Ord") && has("PartialOrd");
    let key = is_key.then(|| header(name, generics, &quote!(__prove::Key)));
    let key = key.iter();
    quote! {
        #data {
            fn shape() -> __prove::Shape {
                let __call = __MODULE.enter(usize::MAX, "");
                __prove::Shape::of_cases(vec![#(#shapes),*])
            }

            fn to_value(&self) -> __prove::Value {
                match self { #(#encoders,)* }
            }

            fn from_value(value: &__prove::Value) -> Self {
                match value.case() { #(#decoders,)* _ => unreachable!("a value has its type's shape") }
            }
        }

        #(#key {})*
    }
}

/// Returns `impl Trait for Name`, which requires the trait of every type parameter.
fn header(name: &Ident, generics: &Generics, bound: &TokenStream) -> TokenStream {
    let mut generics = generics.clone();
    for parameter in generics.type_params_mut() {
        parameter.bounds.push(parse_quote!(#bound));
    }
    let (parameters, arguments, conditions) = generics.split_for_impl();
    quote!(impl #parameters #bound for #name #arguments #conditions)
}

/// The code for one variant.
struct Case {
    shape: TokenStream,
    encoder: TokenStream,
    decoder: TokenStream,
}

impl Case {
    fn new((tag, (path, name, fields)): (usize, (TokenStream, &Ident, &Fields))) -> Self {
        let members = Vec::from_iter(fields.members());
        let bindings = Vec::from_iter((0..fields.len()).map(|at| format_ident!("field{at}")));
        let types = fields.iter().map(|field| &field.ty);
        let labels = fields.iter().map(|field| {
            field
                .ident
                .as_ref()
                .map_or_else(String::new, Ident::to_string)
        });
        Self {
            shape: quote!((
                stringify!(#name),
                vec![#((#labels, <#types as __prove::Data>::shape())),*]
            )),
            encoder: quote! {
                #path { #(#members: #bindings),* } => __prove::Value::Case(#tag, [#(__prove::Data::to_value(#bindings)),*].into())
            },
            decoder: quote! {
                (#tag, [#(#bindings),*]) => #path { #(#members: __prove::Data::from_value(#bindings)),* }
            },
        }
    }
}
