//! Rejects code that could have a side effect, or could tell the native form from the symbolic one.
//!
//! The prover calls a closure over a map once, for an arbitrary key. That is sound only if the closure is pure. The
//! bound `Fn` rules out `&mut`, and this check rules out every way to name a static or a type with interior mutability.

use proc_macro2::{Ident, Spacing, TokenStream, TokenTree};
use quote::ToTokens as _;
use syn::{Error, Item, Path, Result, UseTree};

use crate::{data, symbolic};

/// The modules of `std` that a provable module may use.
const MODULES: &[&str] = &[
    "array", "cmp", "convert", "hint", "iter", "mem", "ops", "slice",
];

const PRIMITIVES: &[&str] = &[
    "bool", "i8", "i16", "i32", "i64", "i128", "u8", "u16", "u32", "u64", "usize",
];

const MACROS: &[&str] = &[
    "assert",
    "assert_eq",
    "assert_ne",
    "matches",
    "panic",
    "unreachable",
    "vec",
];

/// Other attributes could be macros, which add code after this check.
const ATTRIBUTES: &[&str] = &[
    "allow",
    "cold",
    "default",
    "deprecated",
    "derive",
    "doc",
    "expect",
    "inline",
    "must_use",
    "non_exhaustive",
    "serde",
];

/// The keywords after which `!` is a negation.
const KEYWORDS: &[&str] = &["break", "else", "if", "in", "match", "return", "while"];

/// Fails at the first impure code.
pub(crate) fn check(items: &[Item]) -> Result<()> {
    items.iter().try_for_each(|item| match item {
        Item::Use(item) if is_from_std(&item.tree) => check_import(&item.tree, 0),
        // The symbolic form imports from the submodule `symbolic`, which only provable modules have.
        Item::Use(_) => Ok(()),
        Item::Struct(syn::ItemStruct { attrs, .. }) | Item::Enum(syn::ItemEnum { attrs, .. }) => {
            data::derive_paths(attrs).try_for_each(|path| check_derive(&path))?;
            check_tokens(item.to_token_stream())
        }
        _ => check_tokens(item.to_token_stream()),
    })
}

/// The symbolic form derives the traits of `std`, so the native one must not use another macro of the same name.
fn check_derive(path: &Path) -> Result<()> {
    match &Vec::from_iter(path.segments.iter().map(|segment| &segment.ident))[..] {
        [first, .., last] if !is_std(first) && is_one_of(last, symbolic::DERIVES) => {
            Err(refusal(first, &format!("derive the `{last}` of `std`")))
        }
        _ => Ok(()),
    }
}

pub(crate) fn is_from_std(tree: &UseTree) -> bool {
    matches!(tree, UseTree::Path(path) if is_std(&path.ident))
}

fn is_std(name: &Ident) -> bool {
    name == "std" || name == "core"
}

/// Checks the part of an import from `std` that begins at this segment.
fn check_import(tree: &UseTree, segment: usize) -> Result<()> {
    let name = match tree {
        UseTree::Group(group) => {
            return group
                .items
                .iter()
                .try_for_each(|tree| check_import(tree, segment));
        }
        UseTree::Glob(_) | UseTree::Rename(_) => {
            return Err(Error::new_spanned(
                tree,
                "a provable module imports from `std` by name",
            ));
        }
        UseTree::Name(leaf) => &leaf.ident,
        UseTree::Path(path) => {
            check_import(&path.tree, segment + 1)?;
            &path.ident
        }
    };
    if segment == 1 {
        check_module(name)
    } else {
        check_name(name)
    }
}

fn check_module(name: &Ident) -> Result<()> {
    if is_one_of(name, MODULES) {
        return Ok(());
    }
    Err(refusal(
        name,
        &format!("of `std`, it may use only {}", MODULES.join(", ")),
    ))
}

fn check_name(name: &Ident) -> Result<()> {
    let reason = match name.to_string().as_str() {
        "static" | "unsafe" | "extern" | "Drop" => "it could have a side effect",
        "as" => "use `From` or `TryFrom`",
        "mod" | "use" => "import at the top of the module",
        "size_of" | "size_of_val" | "align_of" | "align_of_val" | "needs_drop" | "addr"
        | "as_ptr" => "memory layout differs in the symbolic form",
        "u128" | "f32" | "f64" => {
            "use integers of up to 64 bits, or `i128` for intermediate results"
        }
        _ => return Ok(()),
    };
    Err(refusal(name, reason))
}

fn check_tokens(tokens: TokenStream) -> Result<()> {
    let tokens = Vec::from_iter(tokens);
    for (at, token) in tokens.iter().enumerate() {
        let before = punctuation(tokens[..at].iter().rev());
        match token {
            TokenTree::Group(group) if before.starts_with('#') || before.starts_with("!#") => {
                if let Some(TokenTree::Ident(name)) = group.stream().into_iter().next()
                    && !is_one_of(&name, ATTRIBUTES)
                {
                    return Err(refusal(&name, "this attribute could change the code"));
                }
            }
            TokenTree::Group(group) => check_tokens(group.stream())?,
            TokenTree::Ident(_) if before.starts_with('\'') => {}
            TokenTree::Ident(name) => check_word(name, &tokens[at + 1..])?,
            _ => {}
        }
    }
    Ok(())
}

/// Checks an identifier or a keyword, given the tokens that follow it.
fn check_word(name: &Ident, rest: &[TokenTree]) -> Result<()> {
    // `use<..>` lists the parameters that an opaque type captures.
    if name != "use" || !punctuation(rest.iter()).starts_with('<') {
        check_name(name)?;
    }
    match rest {
        [
            TokenTree::Punct(bang),
            TokenTree::Group(_) | TokenTree::Ident(_),
            ..,
        ] if bang.as_char() == '!' && !is_one_of(name, KEYWORDS) && !is_one_of(name, MACROS) => {
            Err(refusal(
                name,
                &format!("the only macros are {}", MACROS.join(", ")),
            ))
        }
        [TokenTree::Punct(first), _, TokenTree::Ident(next), ..]
            if first.spacing() == Spacing::Joint && punctuation(rest.iter()) == "::" =>
        {
            let is_type = name.to_string().starts_with(char::is_uppercase);
            if is_std(name) {
                check_module(next)
            } else if is_type || is_one_of(name, PRIMITIVES) || is_one_of(name, MODULES) {
                Ok(())
            } else {
                Err(refusal(
                    name,
                    "import the item from another provable module with `use`",
                ))
            }
        }
        _ => Ok(()),
    }
}

/// Returns the leading punctuation characters.
fn punctuation<'a>(tokens: impl Iterator<Item = &'a TokenTree>) -> String {
    let characters = tokens.map_while(|token| match token {
        TokenTree::Punct(punct) => Some(punct.as_char()),
        _ => None,
    });
    characters.collect()
}

fn is_one_of(name: &Ident, names: &[&str]) -> bool {
    names.iter().any(|known| name == known)
}

fn refusal(name: &Ident, reason: &str) -> Error {
    Error::new(
        name.span(),
        format!("a provable module cannot use `{name}`: {reason}"),
    )
}
