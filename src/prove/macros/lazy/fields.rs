//! Decides which fields are lazy. A macro sees no types, so it goes by their names, and leaves out any in doubt.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::TokenStream;
use quote::ToTokens;
use syn::parse::ParseStream;
use syn::visit_mut::{self, VisitMut};
use syn::{Expr, Item, Path, Type, parse_quote};

use crate::tokens::{mentions, text_of, words};
use crate::{data, name_of, purity};

pub(super) const INTEGERS: [&str; 8] = ["u8", "u16", "u32", "u64", "i8", "i16", "i32", "i64"];

/// The number of lazy fields, in one record and those within it, from which a module needs the lazy form.
const MIN_LAZY_FIELDS: usize = 4;

/// The methods of `Option`, `Clone` and the prelude that take `&mut self`.
const MUTATORS: &str = "apply as_mut as_mut_slice clone_from get_or_insert get_or_insert_default get_or_insert_with \
                        insert iter_mut merge remove replace retain set take take_if update";

/// The strongest known property of a field's type. Each kind implies the earlier ones.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    #[default]
    Unknown,
    Data,
    Copy,
    Lazy,
}

/// The named fields of a module's structs.
#[derive(Default)]
pub(super) struct Fields {
    /// The kind that all fields with a name have.
    kinds: BTreeMap<String, Kind>,
    /// The kind of each type that is `Copy`.
    types: BTreeMap<String, Kind>,
    /// The number of lazy fields of each struct, including those of the structs within it.
    records: BTreeMap<String, usize>,
    /// The names of the methods that take `&mut self`.
    pub(super) mutators: BTreeSet<String>,
    /// The parameters whose types are the module's structs.
    own_parameters: BTreeSet<String>,
    /// Whether a field can belong to a type of another provable module.
    has_imports: bool,
}

impl Fields {
    /// Returns the fields of a module if it needs the lazy form. Expands `matches!` in its items.
    pub(super) fn of(items: &mut [Item]) -> Option<Self> {
        let mut this = Self::default();
        this.mutators.extend(MUTATORS.split(' ').map(str::to_owned));
        let integers = INTEGERS.map(|name| (name.to_owned(), Kind::Copy));
        let tagged = ["bool", "Option"].map(|name| (name.to_owned(), Kind::Lazy));
        this.types.extend(integers.into_iter().chain(tagged));
        // A type can name one that is declared after it.
        for item in items.iter().chain(&*items) {
            this.add_type(item);
        }
        for item in &*items {
            let Item::Struct(record) = item else { continue };
            for field in record.fields.iter().filter(|it| it.ident.is_some()) {
                let kind = derives(item, "PartialEq").then(|| this.kind_of(&field.ty));
                let kind = kind.unwrap_or(Kind::Unknown);
                let known = this.kinds.entry(text_of(&field.ident)).or_insert(kind);
                *known = kind.min(*known);
            }
        }
        for item in items {
            this.visit_item_mut(item);
        }
        (*this.records.values().max()? >= MIN_LAZY_FIELDS).then_some(this)
    }

    fn add_type(&mut self, item: &Item) {
        let (name, kind) = match item {
            Item::Type(alias) => (&alias.ident, self.kind_of(&alias.ty)),
            Item::Enum(declared) => (&declared.ident, Kind::Lazy),
            Item::Struct(syn::ItemStruct { ident, fields, .. }) => {
                let widths = fields.iter().map(|it| match self.kind_of(&it.ty) {
                    Kind::Lazy if it.ident.is_some() => 1,
                    _ => *self.records.get(&text_of(&it.ty)).unwrap_or(&0),
                });
                self.records.insert(text_of(ident), widths.sum());
                (ident, Kind::Copy)
            }
            Item::Use(import) if purity::after_std(&import.tree).is_none() => {
                self.has_imports |= !mentions(item, &["prelude"]);
                return;
            }
            _ => return,
        };
        if matches!(item, Item::Type(_)) || derives(item, "PartialEq") && derives(item, "Copy") {
            self.types.insert(text_of(name), kind);
        }
    }

    /// Returns the kind of the fields with this name.
    pub(super) fn kind(&self, name: &impl ToTokens) -> Kind {
        self.kinds.get(&text_of(name)).copied().unwrap_or_default()
    }

    /// Returns the kind of a type, which is `Data` unless it is known to be more.
    pub(super) fn kind_of(&self, kind: &Type) -> Kind {
        let of_name = |name: &String| self.types.get(name).copied().unwrap_or(Kind::Data);
        let names = words(kind);
        if text_of(kind).contains(['&', '[']) || names.iter().any(|it| of_name(it) == Kind::Data) {
            return Kind::Data;
        }
        let outermost = names.first().filter(|_| !matches!(kind, Type::Tuple(_)));
        outermost.map_or(Kind::Copy, of_name)
    }

    /// Returns whether a path in a literal or a pattern names one of the module's structs.
    pub(super) fn is_record(&self, path: &Path) -> bool {
        path.is_ident("Self") || self.records.contains_key(&text_of(path))
    }

    /// Limits the kinds of the fields whose names occur in some code.
    fn restrict(&mut self, code: &impl ToTokens, limit: Kind) {
        for name in words(code) {
            self.kinds.entry(name).and_modify(|it| *it = limit.min(*it));
        }
    }
}

/// Finds the uses of fields that the lazy form cannot convert.
impl VisitMut for Fields {
    fn visit_signature_mut(&mut self, signature: &mut syn::Signature) {
        if signature.receiver().and_then(|it| it.mutability).is_some() {
            self.mutators.insert(signature.ident.to_string());
        }
        visit_mut::visit_signature_mut(self, signature);
    }

    fn visit_pat_type_mut(&mut self, typed: &mut syn::PatType) {
        let name = name_of(&typed.ty);
        if name == "Self" || self.records.contains_key(&name) {
            self.own_parameters.insert(text_of(&typed.pat));
        }
        self.visit_pat_mut(&mut typed.pat);
    }

    fn visit_expr_mut(&mut self, expression: &mut Expr) {
        match expression {
            Expr::Macro(call) if call.mac.path.is_ident("matches") => {
                if let Ok(expanded) = call.mac.parse_body_with(expand_matches) {
                    *expression = expanded;
                }
            }
            Expr::Field(access) => {
                let base = text_of(&access.base);
                // Ranges are the only types of `std` with named fields that a provable module can use.
                let may_be_foreign =
                    self.has_imports || mentions(&access.member, &["start", "end"]);
                if may_be_foreign && base != "self" && !self.own_parameters.contains(&base) {
                    self.restrict(&access.member, Kind::Unknown);
                }
            }
            // A path of several segments is a variant. Another name may be an alias of a record.
            Expr::Struct(it) if it.path.segments.len() == 1 && !self.is_record(&it.path) => {
                self.restrict(&it.fields, Kind::Copy);
            }
            _ => {}
        }
        visit_mut::visit_expr_mut(self, expression);
    }

    fn visit_pat_struct_mut(&mut self, pattern: &mut syn::PatStruct) {
        if pattern.path.segments.len() == 1 {
            self.restrict(&pattern.fields, Kind::Copy);
        }
        visit_mut::visit_pat_struct_mut(self, pattern);
    }

    fn visit_macro_mut(&mut self, call: &mut syn::Macro) {
        self.restrict(&call.tokens, Kind::Copy);
    }
}

/// Returns whether an item is a type without parameters that derives this trait.
fn derives(item: &Item, name: &str) -> bool {
    data::declaration(item)
        .is_some_and(|it| it.generics.params.is_empty() && data::derives(&it, name))
}

/// Turns the arguments of `matches!` into a `match`.
fn expand_matches(input: ParseStream<'_>) -> syn::Result<Expr> {
    let value: Expr = input.parse()?;
    input.parse::<syn::Token![,]>()?;
    let mut arm: Vec<_> = input.parse::<TokenStream>()?.into_iter().collect();
    arm.pop_if(|last| last.to_string() == ",");
    Ok(parse_quote!((match (#value) { #(#arm)* => true, _ => false })))
}
