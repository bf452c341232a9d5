//! Variants: copies of a module in which some tokens are replaced.

use proc_macro2::{Group, Span, TokenStream, TokenTree};
use syn::parse::{Parse, ParseStream};
use syn::{Error, Ident, LitStr, Result, Token};

/// The arguments of `#[variant(name, "description", { old } => { new })]`.
pub(crate) struct Variant {
    pub(crate) name: Ident,
    pub(crate) statement: LitStr,
    old: Group,
    new: Group,
}

impl Parse for Variant {
    fn parse(input: ParseStream<'_>) -> Result<Self> {
        let name = input.parse()?;
        input.parse::<Token![,]>()?;
        let statement = input.parse()?;
        input.parse::<Token![,]>()?;
        let old = input.parse()?;
        input.parse::<Token![=>]>()?;
        let new = input.parse()?;
        Ok(Self {
            name,
            statement,
            old,
            new,
        })
    }
}

impl Variant {
    /// Returns the text with the replacement. Fails unless the old tokens occur exactly once.
    pub(crate) fn apply(&self, text: TokenStream) -> Result<TokenStream> {
        let mut count = 0;
        let replaced = self.replace(text, &Vec::from_iter(self.old.stream()), &mut count);
        if count != 1 {
            let message = format!("expected this code once in the module, found it {count} times");
            return Err(Error::new(self.old.span(), message));
        }
        Ok(replaced)
    }

    fn replace(&self, text: TokenStream, old: &[TokenTree], count: &mut usize) -> TokenStream {
        let tokens = Vec::from_iter(text);
        let mut rest = &tokens[..];
        let mut replaced = TokenStream::new();
        while let [first, others @ ..] = rest {
            if !old.is_empty()
                && rest
                    .get(..old.len())
                    .is_some_and(|start| are_equal(start, old))
            {
                *count += 1;
                replaced.extend(resolved_at(self.new.stream(), first.span()));
                rest = &rest[old.len()..];
            } else {
                replaced.extend([map_group(first.clone(), |inner| {
                    self.replace(inner, old, count)
                })]);
                rest = others;
            }
        }
        replaced
    }
}

fn are_equal(left: &[TokenTree], right: &[TokenTree]) -> bool {
    let is_equal = |pair: (&TokenTree, &TokenTree)| match pair {
        (TokenTree::Group(left), TokenTree::Group(right)) => {
            left.delimiter() == right.delimiter()
                && are_equal(
                    &Vec::from_iter(left.stream()),
                    &Vec::from_iter(right.stream()),
                )
        }
        (left, right) => left.to_string() == right.to_string(),
    };
    left.len() == right.len() && left.iter().zip(right).all(is_equal)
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
