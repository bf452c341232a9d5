//! Lets a module read the declarations of all provable modules that it imports, directly or not.
//!
//! An attribute sees only the tokens of its own module. So each module exports a *summary*: a macro that appends its
//! declarations to its input, and passes them to the procedural macro `collect`. That macro invokes the next summary,
//! until none is left.

use std::sync::atomic::{AtomicUsize, Ordering};

use proc_macro2::{TokenStream, TokenTree};
use quote::{format_ident, quote};
use syn::visit_mut::VisitMut;
use syn::{Attribute, Block, File, Item, Result, UseTree, parse_quote};

use crate::tokens::text_of;
use crate::{hiders, purity, symbolic, unlinted};

/// The number of modules so far. Exported macros share the root of their crate, so each needs a name of its own.
static MODULES: AtomicUsize = AtomicUsize::new(0);

/// The declarations of a module.
pub(crate) struct Summary {
    /// The path of the module's `__summary`, starting at that of the importer.
    pub(crate) path: TokenStream,
    pub(crate) items: Vec<Item>,
}

/// Returns the native module `__summary`, and the symbolic items that guard the module's calls.
pub(crate) fn export(items: &[Item]) -> Result<(TokenStream, TokenStream)> {
    let name = format_ident!("__provable{}", MODULES.fetch_add(1, Ordering::Relaxed));
    let mut declarations = items.to_vec();
    declarations.retain(|item| !matches!(item, Item::Fn(_) | Item::Const(_)));
    for item in &mut declarations {
        Stripper.visit_item_mut(item);
    }
    // The name tells apart two modules with the same declarations.
    let summary = quote!({ struct #name; #(#declarations)* });
    let imports = imports(items);
    let aliases: Vec<_> = (0..imports.len()).map(alias).collect();
    let native = quote! {
        #[doc(hidden)]
        #[allow(unused, unreachable_pub, warnings, clippy::all, reason = "generated")]
        pub mod __summary {
            #[doc(hidden)]
            #[macro_export]
            macro_rules! #name {
                ($($state:tt)*) => { self::__summary::macros::collect! { $($state)* #summary } };
            }
            pub use #name as append;
            pub use super::symbolic;
            #(pub use #imports::__summary as #aliases;)*

            // They come from the prelude, which this module may import only through another.
            pub mod macros { #(pub use super::#aliases::macros::*;)* }
        }
    };
    let calls = hiders::calls(items);
    let guards = collect(quote!({ #calls } {} { self::__summary } #summary))?;
    let symbolic = quote! {
        mod __stand_ins { use super::super::__summary; #guards }
        use self::__stand_ins::*;
        pub(super) use self::__stand_ins::__UNPROBED;
    };
    Ok((native, symbolic))
}

/// Returns an invocation of the next summary, or the stand-ins if all have been read.
///
/// The state is a sequence of groups: the importer's calls, the paths that are left, and each path with its summary.
pub(crate) fn collect(state: TokenStream) -> Result<TokenStream> {
    let state = groups(state);
    let [calls, pending, visited @ ..] = &state[..] else {
        return Err(syn::Error::new_spanned(
            quote!(),
            "only #[provable] calls this macro",
        ));
    };
    let mut pending = groups(pending.clone());
    // The prelude appends no summary to its path.
    let (mut visited, unanswered) = visited.as_chunks::<2>();
    if let ([earlier @ .., [path, summary]], []) = (visited, unanswered) {
        if earlier
            .iter()
            .any(|[_, it]| text_of(it) == text_of(summary))
        {
            visited = earlier;
        } else {
            let imports = imports(&syn::parse2::<File>(summary.clone())?.items);
            // A crate allows only 128 nested macros, so none is spent on the usual path of the prelude.
            let is_provable = |at: &usize| !text_of(&imports[*at]).ends_with("prove::prelude");
            let aliases = (0..imports.len()).filter(is_provable).map(alias);
            pending.extend(aliases.map(|alias| quote!(#path::#alias)));
        }
    }
    if let Some(next) = pending.pop().filter(|_| !calls.is_empty()) {
        let visited = visited.as_flattened();
        return Ok(
            quote!(#next::append! { { #calls } { #({ #pending })* } #({ #visited })* { #next } }),
        );
    }
    let mut summaries = Vec::new();
    for [path, summary] in visited {
        summaries.push(Summary {
            path: path.clone(),
            items: syn::parse2::<File>(summary.clone())?.items,
        });
    }
    let stand_ins = hiders::stand_ins(calls, &summaries);
    if calls.is_empty() || imports(&summaries[0].items).is_empty() {
        return Ok(stand_ins);
    }
    // A probe may name a deprecated method.
    Ok(unlinted(&quote!(self::__summary::macros), &stand_ins))
}

/// Returns the contents of each group.
fn groups(tokens: TokenStream) -> Vec<TokenStream> {
    let groups = tokens.into_iter().filter_map(|token| match token {
        TokenTree::Group(group) => Some(group.stream()),
        _ => None,
    });
    groups.collect()
}

fn alias(import: usize) -> syn::Ident {
    format_ident!("import{import}")
}

/// Returns the path of each module outside of `std` that the items import from, as a submodule would write it.
fn imports(items: &[Item]) -> Vec<TokenStream> {
    let mut paths = Vec::new();
    for item in items {
        if let Item::Use(import) = item
            && purity::after_std(&import.tree).is_none()
        {
            let mut tree = import.tree.clone();
            symbolic::nest_import(&mut tree, 1);
            add_modules(&tree, &[], &mut paths);
        }
    }
    paths
}

fn add_modules(tree: &UseTree, module: &[&syn::Ident], paths: &mut Vec<TokenStream>) {
    match tree {
        UseTree::Path(path) if !path.ident.to_string().starts_with(char::is_uppercase) => {
            add_modules(&path.tree, &[module, &[&path.ident]].concat(), paths);
        }
        UseTree::Group(group) => {
            for tree in &group.items {
                add_modules(tree, module, paths);
            }
        }
        _ => {
            let path = quote!(#(#module)::*);
            let is_local = module.iter().all(|name| *name == "self");
            if !is_local && paths.iter().all(|it| text_of(it) != text_of(&path)) {
                paths.push(path);
            }
        }
    }
}

/// Removes the bodies and the documentation, which no importer reads.
struct Stripper;

impl VisitMut for Stripper {
    fn visit_block_mut(&mut self, block: &mut Block) {
        *block = parse_quote!({});
    }

    fn visit_attributes_mut(&mut self, attributes: &mut Vec<Attribute>) {
        attributes.retain(|it| !it.path().is_ident("doc"));
    }
}
