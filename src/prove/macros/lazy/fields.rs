//! Decides which fields are lazy. A macro sees no types, so it goes by their names, and leaves out any in doubt.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::TokenStream;
use quote::ToTokens;
use syn::parse::ParseStream;
use syn::visit_mut::{self, VisitMut};
use syn::{Expr, Item, Pat, Path, Type, parse_quote};

use super::Use;
use crate::tokens::{flatten, mentions, text_of, words};
use crate::{INTEGERS, blocks, data, methods, name_of, purity, trait_of};

/// The number of lazy fields, in one record and those within it, from which a module needs the lazy form.
const MIN_LAZY_FIELDS: usize = 4;

/// The methods of `Option`, `Clone` and the prelude that take `&mut self`.
const MUTATORS: &str = "apply as_mut as_mut_slice clone_from get_or_insert get_or_insert_default get_or_insert_with \
                        insert iter_mut merge remove replace retain set take take_if update";

/// The traits of the operators that take an operand by value, without the suffix `Assign`.
const OPERATORS: &str = "Add BitAnd BitOr BitXor Div Mul Neg Not Rem Shl Shr Sub";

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
    mutators: BTreeSet<String>,
    /// The names of the types that the fields with a name have.
    field_types: BTreeMap<String, BTreeSet<String>>,
    /// The use of `self` by each inherent method, under the names of its type and itself.
    receivers: BTreeMap<(String, String), Use>,
    /// The words in the values of the constants with a name.
    constants: BTreeMap<String, BTreeSet<String>>,
    /// The names in patterns that may be those of constants.
    matched: Vec<String>,
    /// The names of the associated types.
    associated_types: BTreeSet<String>,
    /// Whether the visitor is within the value of a constant.
    is_in_constant: bool,
    /// Whether a type that is not `Copy` has an operator.
    pub(super) operators_move: bool,
    /// The parameters whose types are the module's structs.
    own_parameters: BTreeSet<String>,
    /// Whether a field can belong to a type of another provable module.
    has_imports: bool,
}

impl Fields {
    /// Returns the fields of a module if it needs the lazy form. Expands `matches!` in its items.
    pub(super) fn of(items: &mut [Item]) -> Option<Self> {
        if extends_import(items) {
            return None;
        }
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
                let types = this.field_types.entry(text_of(&field.ident)).or_default();
                types.insert(name_of(&field.ty));
            }
        }
        for block in blocks(items) {
            this.add_block(block);
        }
        // The second pass knows the mutators and the associated types that are declared after their uses.
        for _ in 0..2 {
            for item in &mut *items {
                this.visit_item_mut(item);
            }
        }
        // A pattern compares a constant by its structure, which an unread field does not have.
        while let Some(name) = this.matched.pop() {
            for word in this.constants.remove(&name).unwrap_or_default() {
                this.restrict_name(word.clone(), Kind::Copy);
                this.matched.push(word);
            }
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

    fn add_block(&mut self, block: &syn::ItemImpl) {
        let name = trait_of(block);
        let is_operator = OPERATORS
            .split(' ')
            .any(|known| known == name.trim_end_matches("Assign"));
        let is_owned = !matches!(*block.self_ty, Type::Reference(_));
        self.operators_move |= is_operator && is_owned && self.kind_of(&block.self_ty) < Kind::Copy;
        for method in methods(block).filter(|_| block.trait_.is_none()) {
            let key = (name_of(&block.self_ty), method.sig.ident.to_string());
            self.receivers.insert(key, use_of_self(&method.sig));
        }
    }

    fn add_constant(&mut self, name: &syn::Ident, value: &mut Expr) {
        self.constants
            .entry(name.to_string())
            .or_default()
            .extend(words(value));
        let outer = std::mem::replace(&mut self.is_in_constant, true);
        self.visit_expr_mut(value);
        self.is_in_constant = outer;
    }

    /// Returns how a call uses its receiver, if its method has the name of a mutator.
    pub(super) fn use_by_mutator(&self, call: &syn::ExprMethodCall) -> Option<Use> {
        let method = self.mutators.get(&call.method.to_string())?;
        // The field's own method of this name may return a new value instead.
        if let Expr::Field(access) = &*call.receiver
            && let Some(types) = self.field_types.get(&text_of(&access.member))
            && types.len() == 1
            && let Some(usage) = self
                .receivers
                .get(&(types.first()?.clone(), method.clone()))
        {
            return Some(*usage);
        }
        Some(Use::Write)
    }

    /// Returns whether some code uses a field, or the whole variable that has it.
    fn overlaps(&self, access: &syn::ExprField, code: &impl ToTokens) -> bool {
        let variable = words(&access.base).into_iter().next();
        let tokens: Vec<_> = flatten(code).iter().map(ToString::to_string).collect();
        let is_other_field =
            |name: &String| self.kinds.contains_key(name) && *name != text_of(&access.member);
        let mut uses = (0..tokens.len()).filter(|&at| tokens.get(at) == variable.as_ref());
        uses.any(|at| !matches!(&tokens[at + 1..], [dot, name, ..] if dot == "." && is_other_field(name)))
    }

    /// Returns whether a path in a literal or a pattern is known to name the variant of an enum.
    fn is_variant(&self, path: &Path) -> bool {
        path.segments.len() > 1
            && !self
                .associated_types
                .contains(&text_of(&path.segments.last()))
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
        // A join cannot copy these tuples, because they are not `Data`.
        if matches!(kind, Type::Tuple(tuple) if matches!(tuple.elems.len(), 1 | 5..)) {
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
            self.restrict_name(name, limit);
        }
    }

    fn restrict_name(&mut self, name: String, limit: Kind) {
        self.kinds.entry(name).and_modify(|it| *it = limit.min(*it));
    }
}

/// Finds the uses of fields that the lazy form cannot convert.
impl VisitMut for Fields {
    fn visit_signature_mut(&mut self, signature: &mut syn::Signature) {
        if use_of_self(signature) == Use::Write {
            self.mutators.insert(signature.ident.to_string());
        }
        visit_mut::visit_signature_mut(self, signature);
    }

    fn visit_item_const_mut(&mut self, constant: &mut syn::ItemConst) {
        self.add_constant(&constant.ident, &mut constant.expr);
    }

    fn visit_impl_item_const_mut(&mut self, constant: &mut syn::ImplItemConst) {
        self.add_constant(&constant.ident, &mut constant.expr);
    }

    fn visit_trait_item_const_mut(&mut self, constant: &mut syn::TraitItemConst) {
        if let Some((_, value)) = &mut constant.default {
            self.add_constant(&constant.ident, value);
        }
    }

    fn visit_impl_item_type_mut(&mut self, associated: &mut syn::ImplItemType) {
        self.associated_types.insert(associated.ident.to_string());
    }

    fn visit_pat_mut(&mut self, pattern: &mut Pat) {
        if let Pat::Ident(_) | Pat::Path(_) = pattern {
            self.matched.extend(words(pattern));
        }
        visit_mut::visit_pat_mut(self, pattern);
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
            Expr::Const(block) => self.restrict(block, Kind::Copy),
            Expr::Assign(assignment) if matches!(*assignment.left, Expr::Struct(_)) => {
                self.restrict(&assignment.left, Kind::Copy);
            }
            // `DerefMut` would borrow the field before the arguments read it.
            Expr::MethodCall(call) if self.use_by_mutator(call) == Some(Use::Write) => {
                if let Expr::Field(access) = &*call.receiver
                    && self.overlaps(access, &call.args)
                {
                    self.restrict(&access.member, Kind::Copy);
                }
            }
            Expr::Field(access) => {
                // `Deref` is not `const`.
                if self.is_in_constant {
                    self.restrict(&access.member, Kind::Copy);
                }
                let base = text_of(&access.base);
                // Ranges are the only types of `std` with named fields that a provable module can use.
                let may_be_foreign =
                    self.has_imports || mentions(&access.member, &["start", "end"]);
                if may_be_foreign && base != "self" && !self.own_parameters.contains(&base) {
                    self.restrict(&access.member, Kind::Unknown);
                }
            }
            // The path may be an alias of a record.
            Expr::Struct(it) if !self.is_variant(&it.path) && !self.is_record(&it.path) => {
                self.restrict(&it.fields, Kind::Copy);
            }
            _ => {}
        }
        visit_mut::visit_expr_mut(self, expression);
    }

    fn visit_pat_struct_mut(&mut self, pattern: &mut syn::PatStruct) {
        if !self.is_variant(&pattern.path) {
            self.restrict(&pattern.fields, Kind::Copy);
        }
        visit_mut::visit_pat_struct_mut(self, pattern);
    }

    fn visit_macro_mut(&mut self, call: &mut syn::Macro) {
        self.restrict(&call.tokens, Kind::Copy);
        if mentions(call, &["matches", "match", "let"]) {
            self.matched.extend(words(&call.tokens));
        }
    }
}

fn use_of_self(signature: &syn::Signature) -> Use {
    match signature.receiver().map(crate::type_of) {
        Some(Type::Reference(reference)) if reference.mutability.is_some() => Use::Write,
        Some(Type::Reference(_)) => Use::Read,
        _ => Use::Value,
    }
}

/// Returns whether a block's header names only imported items. Its lazy copy would conflict with the symbolic one.
fn extends_import(items: &[Item]) -> bool {
    let own = items.iter().filter_map(|item| match item {
        Item::Trait(declared) => Some(declared.ident.to_string()),
        Item::Type(alias) => Some(alias.ident.to_string()),
        _ => Some(data::declaration(item)?.ident.to_string()),
    });
    let own: BTreeSet<_> = own.collect();
    blocks(items).any(|block| {
        let implemented = block.trait_.as_ref().map(|(path, _)| path);
        let header = [words(&block.self_ty), words(&implemented)].concat();
        !header.iter().any(|word| own.contains(word))
    })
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
