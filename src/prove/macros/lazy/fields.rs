//! Decides which fields are lazy. A macro sees no types, so it goes by their names, and leaves out any in doubt.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::TokenStream;
use quote::ToTokens as _;
use syn::visit_mut::{self, VisitMut};
use syn::{Expr, GenericArgument, Item, Member, Path, PathArguments, Type, parse_quote};

use crate::inventory::name_of;
use crate::{data, mentions, purity};

pub(super) const INTEGERS: &[&str] = &["u8", "u16", "u32", "u64", "i8", "i16", "i32", "i64"];

/// The number of lazy fields, in one record and those within it, from which a module needs the lazy form.
const MIN_LAZY_FIELDS: usize = 4;

/// The methods of `Option`, `Clone` and the prelude that take `&mut self`.
const MUTATORS: &str = "apply as_mut as_mut_slice clone_from get_or_insert get_or_insert_default get_or_insert_with \
                        insert iter_mut merge remove replace retain set take take_if update";

/// What is known about the type of a field. Each kind implies the earlier ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Data,
    Copy,
    Lazy,
}

/// The named fields of a module's structs.
pub(super) struct Fields {
    items: Vec<Item>,
    /// The kind that all fields with a name have, or `None` if one of them may not be `Data`.
    kinds: BTreeMap<String, Option<Kind>>,
    /// The names of the methods that take `&mut self`.
    pub(super) mutators: BTreeSet<String>,
    /// The parameters whose types are the module's own.
    own_parameters: BTreeSet<String>,
    /// Whether a field can belong to a type of another provable module.
    has_imports: bool,
}

impl Fields {
    /// Returns the fields of a module if it needs the lazy form. Expands `matches!` in its items.
    pub(super) fn of(items: &mut [Item]) -> Option<Self> {
        let is_import = |item: &Item| {
            matches!(item, Item::Use(import) if !purity::is_from_std(&import.tree)
                && !mentions(item.to_token_stream(), &["prelude"]))
        };
        let mut fields = Self {
            items: items.to_vec(),
            kinds: BTreeMap::new(),
            mutators: MUTATORS.split(' ').map(str::to_owned).collect(),
            own_parameters: BTreeSet::from(["self".to_owned()]),
            has_imports: items.iter().any(is_import),
        };
        for item in &*items {
            let Item::Struct(record) = item else { continue };
            let is_data = record.generics.params.is_empty() && derives(item, "PartialEq");
            for field in &record.fields {
                let Some(name) = &field.ident else { continue };
                let kind = is_data.then(|| fields.kind_of(&field.ty));
                let known = fields.kinds.entry(name.to_string()).or_insert(kind);
                *known = kind.min(*known);
            }
        }
        for item in &mut *items {
            fields.visit_item_mut(item);
        }
        let widths = items.iter().map(|item| fields.width(item, 0));
        (widths.max()? >= MIN_LAZY_FIELDS).then_some(fields)
    }

    pub(super) fn kind(&self, member: &Member) -> Option<Kind> {
        *self.kinds.get(&member.to_token_stream().to_string())?
    }

    /// Returns whether a path in a literal or a pattern names one of the module's structs.
    pub(super) fn is_record(&self, path: &Path) -> bool {
        let is_struct = |name| matches!(self.declared(&format!("{name}")), Some(Item::Struct(_)));
        path.get_ident()
            .is_some_and(|name| name == "Self" || is_struct(name))
    }

    fn declared(&self, name: &str) -> Option<&Item> {
        self.items.iter().find(|item| match item {
            Item::Type(alias) => alias.ident == name,
            _ => data::declaration(item)
                .is_some_and(|(own, generics, _)| own == name && generics.params.is_empty()),
        })
    }

    /// Returns the kind of a type, which is `Data` unless it is known to be more.
    pub(super) fn kind_of(&self, kind: &Type) -> Kind {
        let name = name_of(kind);
        let is_copy = |kind| self.kind_of(kind) >= Kind::Copy;
        match (kind, self.declared(&name)) {
            (Type::Reference(_), _) => Kind::Data,
            (_, Some(Item::Type(alias))) if name_of(&alias.ty) != name => self.kind_of(&alias.ty),
            (_, Some(item)) if !derives(item, "PartialEq") => Kind::Data,
            (_, Some(item @ Item::Enum(_))) if derives(item, "Copy") => Kind::Lazy,
            (_, Some(item)) if derives(item, "Copy") => Kind::Copy,
            (Type::Tuple(tuple), _) if tuple.elems.iter().all(is_copy) => Kind::Copy,
            (_, None) if INTEGERS.contains(&&*name) => Kind::Copy,
            (_, None)
                if name == "bool" || name == "Option" && argument(kind).is_some_and(is_copy) =>
            {
                Kind::Lazy
            }
            _ => Kind::Data,
        }
    }

    /// Returns the number of lazy fields of a struct, including those of the structs within it.
    fn width(&self, item: &Item, depth: usize) -> usize {
        let Item::Struct(record) = item else { return 0 };
        let widths = record
            .fields
            .iter()
            .zip(record.fields.members())
            .map(|(field, member)| {
                match self.declared(&name_of(&field.ty)) {
                    _ if self.kind(&member) == Some(Kind::Lazy) => 1,
                    // The compiler has not yet rejected a struct that contains itself.
                    Some(inner) if depth < MIN_LAZY_FIELDS => self.width(inner, depth + 1),
                    _ => 0,
                }
            });
        widths.sum()
    }

    /// Makes the fields with these names at most `limit`.
    fn restrict(&mut self, names: &TokenStream, limit: Option<Kind>) {
        for (name, kind) in &mut self.kinds {
            if mentions(names.clone(), &[name]) {
                *kind = limit.min(*kind);
            }
        }
    }
}

/// Finds the uses of fields that the lazy form cannot convert.
impl VisitMut for Fields {
    fn visit_signature_mut(&mut self, signature: &mut syn::Signature) {
        for parameter in &signature.inputs {
            match parameter {
                syn::FnArg::Receiver(receiver) if receiver.mutability.is_some() => {
                    self.mutators.insert(signature.ident.to_string());
                }
                syn::FnArg::Typed(typed) => {
                    let name = name_of(&typed.ty);
                    if name == "Self" || matches!(self.declared(&name), Some(Item::Struct(_))) {
                        self.own_parameters
                            .insert(typed.pat.to_token_stream().to_string());
                    }
                }
                syn::FnArg::Receiver(_) => {}
            }
        }
        visit_mut::visit_signature_mut(self, signature);
    }

    fn visit_expr_mut(&mut self, expression: &mut Expr) {
        match expression {
            Expr::Macro(call) if call.mac.path.is_ident("matches") => {
                if let Ok((value, arm)) = call.mac.parse_body_with(parse_matches) {
                    *expression = parse_quote!((match (#value) { #arm => true, _ => false }));
                }
            }
            Expr::Field(access) => {
                let name = access.member.to_token_stream();
                let is_own = self
                    .own_parameters
                    .contains(&access.base.to_token_stream().to_string());
                // Ranges are the only types of `std` with named fields that a provable module can use.
                if !is_own && (self.has_imports || mentions(name.clone(), &["start", "end"])) {
                    self.restrict(&name, None);
                }
            }
            // A path of several segments is a variant. Another name may be an alias of a record.
            Expr::Struct(literal)
                if literal.path.get_ident().is_some() && !self.is_record(&literal.path) =>
            {
                self.restrict(&literal.fields.to_token_stream(), Some(Kind::Copy));
            }
            _ => {}
        }
        visit_mut::visit_expr_mut(self, expression);
    }

    fn visit_pat_struct_mut(&mut self, pattern: &mut syn::PatStruct) {
        if pattern.path.get_ident().is_some() {
            self.restrict(&pattern.fields.to_token_stream(), Some(Kind::Copy));
        }
        visit_mut::visit_pat_struct_mut(self, pattern);
    }

    fn visit_macro_mut(&mut self, call: &mut syn::Macro) {
        self.restrict(&call.tokens, Some(Kind::Copy));
    }
}

/// Parses the arguments of `matches!`: a value, and a pattern with its guard.
fn parse_matches(input: syn::parse::ParseStream<'_>) -> syn::Result<(Expr, TokenStream)> {
    let value = input.parse()?;
    input.parse::<syn::Token![,]>()?;
    let mut arm: Vec<_> = input.parse::<TokenStream>()?.into_iter().collect();
    arm.pop_if(|last| last.to_string() == ",");
    Ok((value, arm.into_iter().collect()))
}

fn derives(item: &Item, name: &str) -> bool {
    data::declaration(item)
        .is_some_and(|(.., derives)| derives.iter().any(|derived| derived == name))
}

/// Returns the first argument of a generic type.
fn argument(kind: &Type) -> Option<&Type> {
    if let Type::Path(path) = kind
        && let PathArguments::AngleBracketed(arguments) = &path.path.segments.last()?.arguments
        && let GenericArgument::Type(argument) = arguments.args.first()?
    {
        return Some(argument);
    }
    None
}
