//! Variants: copies of a module in which some tokens are replaced.

use proc_macro2::{Group, Span, TokenStream, TokenTree};
use syn::parse::{Parse, ParseStream};
use syn::{Error, Ident, LitStr, Result, Token};

use crate::tokens::text_of;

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
        let old = self.old.stream().into_iter();
        let old: Vec<_> = old.map(|token| text_of(&token)).collect();
        let tokens: Vec<_> = text.into_iter().collect();
        let mut rest = &tokens[..];
        let mut replaced = TokenStream::new();
        while let [first, others @ ..] = rest {
            let start = rest.iter().take(old.len()).map(text_of);
            if !old.is_empty() && start.eq(old.iter().map(String::as_str)) {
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
