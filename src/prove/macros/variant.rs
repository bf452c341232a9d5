//! Variants: copies of a module in which some tokens are replaced.

use proc_macro2::{Group, Span, TokenStream, TokenTree};
use syn::parse::{Parse, ParseStream};
use syn::{Error, Ident, LitStr, Result, Token};

/// The arguments of `#[variant(name, "description", { old } => { new })]`.
pub(crate) struct Variant {
    pub(crate) name: Ident,
    pub(crate) summary: LitStr,
    old: Group,
    new: Group,
}

impl Parse for Variant {
    fn parse(input: ParseStream<'_>) -> Result<Self> {
        let name = input.parse()?;
        input.parse::<Token![,]>()?;
        let summary = input.parse()?;
        input.parse::<Token![,]>()?;
        let old = input.parse()?;
        input.parse::<Token![=>]>()?;
        let new = input.parse()?;
        Ok(Self {
            name,
            summary,
            old,
            new,
        })
    }
}

impl Variant {
    /// Returns the text with the replacement. Fails unless the old tokens occur exactly once.
    pub(crate) fn apply(&self, text: TokenStream) -> Result<TokenStream> {
        let mut count = 0;
        let replaced = self.replace(text, &mut count);
        if count != 1 {
            let message = format!("expected this code once in the module, found it {count} times");
            return Err(Error::new(self.old.span(), message));
        }
        Ok(replaced)
    }

    fn replace(&self, text: TokenStream, count: &mut usize) -> TokenStream {
        let old: Vec<_> = self.old.stream().into_iter().collect();
        let tokens: Vec<_> = text.into_iter().collect();
        let mut rest = &tokens[..];
        let mut replaced = TokenStream::new();
        while let [first, others @ ..] = rest {
            if !old.is_empty() && starts_with(rest, &old) {
                *count += 1;
                replaced.extend(resolved_at(self.new.stream(), first.span()));
                rest = &rest[old.len()..];
            } else {
                replaced.extend([map_group(first.clone(), |it| self.replace(it, count))]);
                rest = others;
            }
        }
        replaced
    }
}

/// Returns whether `tokens` begin with `start`, apart from their spans and spacing.
fn starts_with(tokens: &[TokenTree], start: &[TokenTree]) -> bool {
    let is_same = |pair: (&TokenTree, &TokenTree)| match pair {
        (TokenTree::Group(a), TokenTree::Group(b)) => {
            let [x, y] = [a, b].map(|group| group.stream().into_iter().collect::<Vec<_>>());
            a.delimiter() == b.delimiter() && x.len() == y.len() && starts_with(&x, &y)
        }
        (TokenTree::Group(_), _) | (_, TokenTree::Group(_)) => false,
        (a, b) => a.to_string() == b.to_string(),
    };
    tokens.len() >= start.len() && tokens.iter().zip(start).all(is_same)
}

/// Lets tokens refer to the local variables at `span`, which hygiene would hide if the text comes from a macro.
fn resolved_at(tokens: TokenStream, span: Span) -> TokenStream {
    let resolved = tokens.into_iter().map(|mut token| {
        token.set_span(token.span().resolved_at(span));
        map_group(token, |inner| resolved_at(inner, span))
    });
    resolved.collect()
}

fn map_group(token: TokenTree, map: impl FnOnce(TokenStream) -> TokenStream) -> TokenTree {
    let TokenTree::Group(group) = token else {
        return token;
    };
    let mut mapped = Group::new(group.delimiter(), map(group.stream()));
    mapped.set_span(group.span());
    mapped.into()
}
