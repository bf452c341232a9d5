//! Rejects code that could have a side effect, or could tell the native form from the symbolic one.
//!
//! The prover calls a closure over a map once, for an arbitrary key. That is sound only if the closure is pure. The
//! bound `Fn` rules out `&mut`, and this check rules out every way to name a static or a type with interior mutability.

use proc_macro2::{Ident, TokenStream, TokenTree};
use quote::ToTokens as _;
use syn::{Error, Item, Path, Result, UseTree};

use crate::data;
use crate::members::DERIVES;
use crate::tokens::flatten;

const STD: &str = "core, std";

/// The modules of `std` that a provable module may use.
const MODULES: &str = "array, cmp, convert, hint, iter, mem, ops, slice";

const PRIMITIVES: &str = "bool, i8, i16, i32, i64, i128, u8, u16, u32, u64, usize";

/// The macros of `std` that a provable module may use.
pub(crate) const MACROS: &str = "assert, assert_eq, assert_ne, matches, panic, unreachable, vec";

/// Other attributes could be macros, which add code after this check.
const ATTRIBUTES: &str = "allow, cold, default, deprecated, derive, doc, expect, inline, must_use, non_exhaustive, serde";

/// The keywords after which `!` is a negation.
const KEYWORDS: &str = "break, else, if, in, match, return, while";

/// Fails at the first impure code.
pub(crate) fn check(items: &[Item]) -> Result<()> {
    for item in items {
        if let Some(declared) = data::declaration(item) {
            data::derived(&declared.attrs).try_for_each(|path| check_derive(&path))?;
        }
        match item {
            Item::Use(item) => after_std(&item.tree).map_or(Ok(()), check_import)?,
            _ => check_tokens(item.to_token_stream())?,
        }
    }
    Ok(())
}

/// The symbolic form derives the traits of `std`, so the native one must not use another macro of the same name.
fn check_derive(path: &Path) -> Result<()> {
    let names: Vec<_> = path.segments.iter().map(|it| &it.ident).collect();
    let has_methods = |name: &Ident| {
        DERIVES
            .iter()
            .any(|(known, methods)| name == known && !methods.is_empty())
    };
    match &names[..] {
        [first, .., last] if !is_one_of(first, STD) && has_methods(last) => {
            Err(refusal(first, &format!("derive the `{last}` of `std`")))
        }
        _ => Ok(()),
    }
}

/// Returns the rest of an import from `std`. Any other import needs no check: the symbolic form takes it from the
/// submodule `symbolic`, which only provable modules have.
pub(crate) fn after_std(tree: &UseTree) -> Option<&UseTree> {
    match tree {
        UseTree::Path(path) if is_one_of(&path.ident, STD) => Some(&path.tree),
        _ => None,
    }
}

fn check_import(tree: &UseTree) -> Result<()> {
    if let UseTree::Group(group) = tree {
        return group.items.iter().try_for_each(check_import);
    }
    for (at, token) in flatten(tree).iter().enumerate() {
        match token {
            _ if ["*", "as"].contains(&&*token.to_string()) => {
                let message = "a provable module imports from `std` by name";
                return Err(Error::new_spanned(tree, message));
            }
            TokenTree::Ident(name) if at == 0 => check_module(name)?,
            TokenTree::Ident(name) => check_name(name)?,
            _ => {}
        }
    }
    Ok(())
}

fn check_module(name: &Ident) -> Result<()> {
    if is_one_of(name, MODULES) {
        return Ok(());
    }
    let reason = format!("of `std`, it may use only {MODULES}");
    Err(refusal(name, &reason))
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
                    let reason = format!("the only attributes are {ATTRIBUTES}");
                    return Err(refusal(&name, &reason));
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
    let is_type = name.to_string().starts_with(char::is_uppercase) || is_one_of(name, PRIMITIVES);
    let reason = match (&*punctuation(rest.iter()), rest) {
        ("!", _) if is_one_of(name, KEYWORDS) || is_one_of(name, MACROS) => {
            return Ok(());
        }
        ("!", [_, TokenTree::Group(_) | TokenTree::Ident(_), ..]) => {
            &format!("the only macros are {MACROS}")
        }
        ("::", [_, _, TokenTree::Ident(next), ..]) if is_one_of(name, STD) => {
            return check_module(next);
        }
        ("::", [_, _, TokenTree::Ident(_), ..]) if !is_type && !is_one_of(name, MODULES) => {
            "import the item from another provable module with `use`"
        }
        _ => return Ok(()),
    };
    Err(refusal(name, reason))
}

/// Returns the leading punctuation characters.
fn punctuation<'a>(tokens: impl Iterator<Item = &'a TokenTree>) -> String {
    let characters = tokens.map_while(|token| match token {
        TokenTree::Punct(punct) => Some(punct.as_char()),
        _ => None,
    });
    characters.collect()
}

fn is_one_of(name: &Ident, names: &str) -> bool {
    names.split(", ").any(|known| name == known)
}

fn refusal(name: &Ident, reason: &str) -> Error {
    let message = format!("a provable module cannot use `{name}`: {reason}");
    Error::new(name.span(), message)
}
