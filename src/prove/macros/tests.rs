use quote::quote;

use super::*;

fn error(items: TokenStream) -> Option<String> {
    let expanded = expand(TokenStream::new(), quote!(mod text { #items }));
    expanded.err().map(|error| error.to_string())
}

#[test]
fn impure_code_is_rejected() {
    for (items, name) in [
        (
            quote!(
                static CALLS: u64 = 0;
            ),
            "static",
        ),
        (
            quote!(
                fn f() {
                    std::sync::atomic::AtomicU8::new(0);
                }
            ),
            "sync",
        ),
        (
            quote!(
                fn f() {
                    ::core::cell::Cell::new(0);
                }
            ),
            "cell",
        ),
        (
            quote!(
                use std::{cmp::max, cell::Cell};
            ),
            "cell",
        ),
        (
            quote!(
                use std::mem::size_of;
            ),
            "size_of",
        ),
        (
            quote!(
                fn f() {
                    use std::cmp::max;
                }
            ),
            "use",
        ),
        (
            quote!(
                fn f() {
                    assert!(crate::count());
                }
            ),
            "crate",
        ),
        (
            quote!(
                fn f() -> bool {
                    super::is_native()
                }
            ),
            "super",
        ),
        (
            quote!(
                fn f() -> u64 {
                    rand::random()
                }
            ),
            "rand",
        ),
        (
            quote!(
                fn f() {
                    unsafe { g() }
                }
            ),
            "unsafe",
        ),
        (
            quote!(
                fn f() {
                    println!("x")
                }
            ),
            "println",
        ),
        (
            quote!(
                fn f() -> bool {
                    cfg!(test)
                }
            ),
            "cfg",
        ),
        (
            quote!(
                fn f() {
                    debug_assert!(true)
                }
            ),
            "debug_assert",
        ),
        (quote!(thread_local!(const X: u8 = 0);), "thread_local"),
        (
            quote!(
                macro_rules! hidden {
                    () => {};
                }
            ),
            "macro_rules",
        ),
        (
            quote!(
                #[memoize]
                fn f() {}
            ),
            "memoize",
        ),
        (
            quote!(
                #[cfg(test)]
                fn f() {}
            ),
            "cfg",
        ),
        (quote!(impl Drop for A { fn drop(&mut self) {} }), "Drop"),
        (
            quote!(
                fn f(x: u64) -> u8 {
                    x as u8
                }
            ),
            "as",
        ),
        (
            quote!(
                mod inner {}
            ),
            "mod",
        ),
        (
            quote!(
                fn f(x: std::primitive::u64) {}
            ),
            "primitive",
        ),
    ] {
        let error = error(items).unwrap_or_default();
        assert!(
            error.starts_with(&format!("a provable module cannot use `{name}`")),
            "{name}: {error}"
        );
    }
    assert!(
        error(quote!(
            use std::*;
        ))
        .is_some()
    );
    assert!(
        error(quote!(
            use std::cell as cmp;
        ))
        .is_some()
    );
}

#[test]
fn pure_code_is_accepted() {
    let items = quote! {
        use std::cmp::{self, Ordering};
        /// A comment with `static` and `unsafe`.
        #[inline]
        fn f(name: &'static str, x: u64) -> bool {
            if !(x != u64::MAX) { return !matches!(x.cmp(&1), Ordering::Less) }
            cmp::max(x, std::cmp::min(x, 1)) == [x].iter().copied().collect::<Vec<u64>>()[0]
        }
    };
    assert_eq!(error(items), None);
}

#[test]
fn variant_needs_exactly_one_occurrence() {
    for (old, count) in [(quote!(x + 2), 0), (quote!(x), 2)] {
        let module = quote!(
            #[variant(bug, "A bug.", { #old } => { 0 })]
            mod text {
                fn f(x: u64) -> u64 {
                    x + 1
                }
            }
        );
        let error = expand(TokenStream::new(), module).unwrap_err().to_string();
        assert!(
            error.ends_with(&format!("found it {count} times")),
            "{error}"
        );
    }
}

#[test]
fn variant_is_checked_for_purity() {
    let module = quote!(
        #[variant(bug, "A bug.", { 1 } => { rand::random() })]
        mod text {
            fn f() -> u64 {
                1
            }
        }
    );
    assert!(expand(TokenStream::new(), module).is_err());
}
