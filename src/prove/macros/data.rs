//! Implements `Data` and `Key` for structs and enums. A struct is treated as an enum with one variant.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::punctuated::Punctuated;
use syn::{Attribute, Data, DeriveInput, Item, Path, Token, parse_quote};

use crate::tokens::{mentions, text_of};

/// Returns the declaration of a struct or an enum.
pub(crate) fn declaration(item: &Item) -> Option<DeriveInput> {
    match item.clone() {
        Item::Struct(item) => Some(item.into()),
        Item::Enum(item) => Some(item.into()),
        _ => None,
    }
}

/// Returns the path of each derived trait.
pub(crate) fn derived(attributes: &[Attribute]) -> impl Iterator<Item = Path> {
    let lists = attributes.iter().filter(|it| it.path().is_ident("derive"));
    let parser = Punctuated::<Path, Token![,]>::parse_terminated;
    lists.flat_map(move |list| list.parse_args_with(parser).unwrap_or_default())
}

pub(crate) fn derives(declared: &DeriveInput, name: &str) -> bool {
    derived(&declared.attrs).any(|path| mentions(&path.segments.last(), &[name]))
}

/// Returns the implementations for a type that derives `PartialEq`. The prover compares values field by field, so a
/// handwritten equality would disagree with it.
pub(crate) fn implement(item: &Item) -> Option<TokenStream> {
    let declared = declaration(item).filter(|it| derives(it, "PartialEq"))?;
    let mut cases = Vec::new();
    if let Data::Struct(data) = &declared.data {
        cases.push((quote!(Self), &declared.ident, &data.fields));
    } else if let Data::Enum(data) = &declared.data {
        for syn::Variant { ident, fields, .. } in &data.variants {
            cases.push((quote!(Self::#ident), ident, fields));
        }
    }
    let fields = cases.iter().flat_map(|(_, _, fields)| fields.iter());
    let types = fields.map(|field| &field.ty);
    let order = derives(&declared, "Ord").then(
        || quote!(const DERIVES_ORD: bool = #(<#types as __prove::Data>::DERIVES_ORD &&)* true;),
    );
    let clone =
        (!derives(&declared, "Clone")).then(|| quote!(__prove::record_handwritten_clone();));
    let [mut shapes, mut encoders, mut decoders] = [const { Vec::new() }; 3];
    for (tag, (path, name, fields)) in cases.into_iter().enumerate() {
        let members: Vec<_> = fields.members().collect();
        let binding = |at| format_ident!("field{at}");
        let bindings: Vec<_> = (0..fields.len()).map(binding).collect();
        let labels = fields.iter().map(|field| text_of(&field.ident));
        let types = fields.iter().map(|field| &field.ty);
        let values = quote!([#(__prove::Data::to_value(#bindings)),*].into());
        let decoded = quote!(#path { #(#members: __prove::Data::from_value(#bindings)),* });
        let fields = quote!(::std::vec![#((#labels, <#types as __prove::Data>::shape())),*]);
        shapes.push(quote!((stringify!(#name), #fields)));
        encoders.push(quote! {
            #path { #(#members: #bindings),* } => __prove::Value::Case(#tag, #values)
        });
        decoders.push(quote!((#tag, [#(#bindings),*]) => #decoded));
    }
    let data = header(&declared, &quote!(__prove::Data));
    let key = header(&declared, &quote!(__prove::Key));
    let is_key = ["Copy", "Ord", "PartialOrd"].map(|it| derives(&declared, it)) == [true; 3];
    let key = is_key.then(|| quote!(#key {}));
    Some(quote! {
        #data {
            #order

            fn shape() -> __prove::Shape {
                let __call = __MODULE.enter(usize::MAX, &[]);
                #clone
                __prove::Shape::of_cases(::std::vec![#(#shapes),*])
            }

            fn to_value(&self) -> __prove::Value {
                match self { #(#encoders,)* }
            }

            fn from_value(value: &__prove::Value) -> Self {
                match value.case() { #(#decoders,)* _ => ::std::unreachable!("a value has its type's shape") }
            }
        }

        #key
    })
}

/// Returns `impl Trait for Name`, which requires the trait of every type parameter.
fn header(declared: &DeriveInput, bound: &TokenStream) -> TokenStream {
    let name = &declared.ident;
    let mut generics = declared.generics.clone();
    for parameter in generics.type_params_mut() {
        parameter.bounds.push(parse_quote!(#bound));
    }
    let (parameters, arguments, conditions) = generics.split_for_impl();
    quote!(impl #parameters #bound for #name #arguments #conditions)
}
