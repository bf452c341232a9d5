//! Questions about the tokens of any piece of code.

use proc_macro2::{Group, TokenStream, TokenTree};
use quote::ToTokens;

/// Returns all tokens in order. The contents of a group follow the group.
pub(crate) fn flatten(code: &impl ToTokens) -> Vec<TokenTree> {
    let mut tokens = Vec::new();
    for token in code.to_token_stream() {
        tokens.push(token.clone());
        if let TokenTree::Group(group) = token {
            tokens.extend(flatten(&group.stream()));
        }
    }
    tokens
}

/// Replaces each token that is not a group. The groups get the span of the running macro.
pub(crate) fn replace(
    code: &impl ToTokens,
    change: &impl Fn(TokenTree) -> TokenStream,
) -> TokenStream {
    let replaced = code.to_token_stream().into_iter().map(|token| match token {
        TokenTree::Group(group) => {
            Group::new(group.delimiter(), replace(&group.stream(), change)).into_token_stream()
        }
        _ => change(token),
    });
    replaced.collect()
}

/// Returns the identifiers and the keywords.
pub(crate) fn words(code: &impl ToTokens) -> Vec<String> {
    let tokens = flatten(code).into_iter();
    let words = tokens.filter(|token| matches!(token, TokenTree::Ident(_)));
    words.map(|word| word.to_string()).collect()
}

/// Returns whether the code has one of these words.
pub(crate) fn mentions(code: &impl ToTokens, wanted: &[&str]) -> bool {
    words(code).iter().any(|word| wanted.contains(&&**word))
}

/// Returns the text without white space.
pub(crate) fn text_of(code: &impl ToTokens) -> String {
    let text = code.to_token_stream().to_string();
    text.split_whitespace().collect()
}
