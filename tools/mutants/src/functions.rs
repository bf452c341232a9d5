//! Lists the functions of a source file that can hold a run-time switch.

use syn::visit::{self, Visit};
use syn::{Attribute, Item, Type, Visibility};

/// A function that is neither `const`, a test, part of a trace nor an implementation of `Debug` or `Display`.
pub(crate) struct Function<'a> {
    /// The name with its owner's, such as `State::grant`.
    pub(crate) name: String,
    /// The type or the trait that it belongs to.
    pub(crate) owner: Option<&'a str>,
    /// Whether it is `pub`, or implements a trait.
    pub(crate) is_public: bool,
    pub(crate) is_async: bool,
    pub(crate) block: &'a syn::Block,
}

/// Visits the functions of a file, including those in `provable!`. Other macros are not expanded.
pub(crate) fn each(file: &syn::File, found: &mut dyn FnMut(Function<'_>)) {
    let mut walker = Walker {
        owner: None,
        is_trait: false,
        found,
    };
    walker.visit_file(file);
}

struct Walker<'a> {
    owner: Option<String>,
    /// Whether the visited methods implement a trait.
    is_trait: bool,
    found: &'a mut dyn FnMut(Function<'_>),
}

impl Walker<'_> {
    fn function(
        &mut self,
        attributes: &[Attribute],
        visibility: &Visibility,
        signature: &syn::Signature,
        block: &syn::Block,
    ) {
        if signature.constness.is_some() || is_beside_core(attributes) {
            return;
        }
        let owner = self.owner.as_deref();
        let prefix = owner.map_or_default(|owner| format!("{owner}::"));
        (self.found)(Function {
            name: format!("{prefix}{}", signature.ident),
            owner,
            is_public: self.is_trait || matches!(visibility, Visibility::Public(_)),
            is_async: signature.asyncness.is_some(),
            block,
        });
        let is_trait = std::mem::take(&mut self.is_trait);
        self.visit_block(block);
        self.is_trait = is_trait;
    }

    fn within(&mut self, owner: Option<String>, is_trait: bool, visit: impl FnOnce(&mut Self)) {
        let outer_owner = std::mem::replace(&mut self.owner, owner);
        let was_trait = std::mem::replace(&mut self.is_trait, is_trait);
        visit(self);
        self.owner = outer_owner;
        self.is_trait = was_trait;
    }
}

impl<'ast> Visit<'ast> for Walker<'_> {
    fn visit_item(&mut self, item: &'ast Item) {
        match item {
            Item::Fn(item) => self.function(&item.attrs, &item.vis, &item.sig, &item.block),
            Item::Impl(item) if !is_for_people(item) => {
                self.within(type_name(&item.self_ty), item.trait_.is_some(), |walker| {
                    visit::visit_item_impl(walker, item);
                });
            }
            Item::Trait(item) => self.within(Some(item.ident.to_string()), true, |walker| {
                visit::visit_item_trait(walker, item);
            }),
            Item::Mod(item) if !is_beside_core(&item.attrs) => visit::visit_item_mod(self, item),
            Item::Macro(item) if item.mac.path.is_ident("provable") => {
                if let Ok(module) = item.mac.parse_body::<syn::ItemMod>() {
                    visit::visit_item_mod(self, &module);
                }
            }
            // Constants, types and other macros have no run-time code.
            _ => {}
        }
    }

    fn visit_impl_item(&mut self, item: &'ast syn::ImplItem) {
        if let syn::ImplItem::Fn(item) = item {
            self.function(&item.attrs, &item.vis, &item.sig, &item.block);
        }
    }

    fn visit_trait_item(&mut self, item: &'ast syn::TraitItem) {
        if let syn::TraitItem::Fn(item) = item
            && let Some(block) = &item.default
        {
            self.function(&item.attrs, &Visibility::Inherited, &item.sig, block);
        }
    }
}

/// Returns the name of a type, or of the type that it refers to.
fn type_name(kind: &Type) -> Option<String> {
    match kind {
        Type::Path(path) => Some(path.path.segments.last()?.ident.to_string()),
        Type::Reference(reference) => type_name(&reference.elem),
        _ => None,
    }
}

/// Returns whether these attributes restrict an item to tests or to the replay of traces.
fn is_beside_core(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| match &attribute.meta {
        syn::Meta::List(list) => {
            let condition = list.tokens.to_string();
            list.path.is_ident("cfg") && (condition.contains("test") || condition.contains("trace"))
        }
        meta => meta.path().is_ident("test"),
    })
}

/// Returns whether `item` implements `Debug` or `Display`, which are not part of a core's behavior.
fn is_for_people(item: &syn::ItemImpl) -> bool {
    let name = item
        .trait_
        .as_ref()
        .and_then(|(path, _)| path.segments.last());
    name.is_some_and(|name| name.ident == "Debug" || name.ident == "Display")
}
