use quote::quote;

use super::*;

fn error(items: TokenStream) -> Option<String> {
    let expanded = expand(TokenStream::new(), quote!(mod text { #items }));
    expanded.err().map(|error| error.to_string())
}

#[test]
fn impure_code_is_rejected() {
    for (items, name) in [
        ("static CALLS: u64 = 0;", "static"),
        ("fn f() { std::sync::atomic::AtomicU8::new(0); }", "sync"),
        ("fn f() { ::core::cell::Cell::new(0); }", "cell"),
        ("use std::{cmp::max, cell::Cell};", "cell"),
        ("use std::mem::size_of;", "size_of"),
        ("fn f() { use std::cmp::max; }", "use"),
        ("fn f() { assert!(crate::count()); }", "crate"),
        ("fn f() -> bool { super::is_native() }", "super"),
        ("fn f() -> u64 { rand::random() }", "rand"),
        ("fn f() { unsafe { g() } }", "unsafe"),
        ("fn f() { println!(\"x\") }", "println"),
        ("fn f() -> bool { cfg!(test) }", "cfg"),
        ("fn f() { debug_assert!(true) }", "debug_assert"),
        ("thread_local!(const X: u8 = 0);", "thread_local"),
        ("macro_rules! hidden { () => {}; }", "macro_rules"),
        ("#[memoize] fn f() {}", "memoize"),
        ("#[cfg(test)] fn f() {}", "cfg"),
        ("impl Drop for A { fn drop(&mut self) {} }", "Drop"),
        ("fn f(x: u64) -> u8 { x as u8 }", "as"),
        ("mod inner {}", "mod"),
        ("fn f(x: std::primitive::u64) {}", "primitive"),
        ("#[derive(other::PartialEq)] struct A;", "other"),
    ] {
        let items = items.parse().expect("the tokens are valid");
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
        fn g<T>(x: T) -> impl Sized + use<T> { x }
        #[derive(std::cmp::PartialEq, serde::Serialize)]
        struct A;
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
    let others = [
        quote!(x + 2),
        quote!("a b"),
        quote!([x: u64]),
        quote!((x)),
        quote!(1 + 1),
    ];
    let others = others.into_iter().map(|old| (old, 0));
    for (old, count) in others.chain([(quote!(x), 2)]) {
        let module = quote!(
            #[variant(bug, "A bug.", { #old } => { 0 })]
            mod text {
                const TEXT: &str = "ab";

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

fn expansion(items: TokenStream) -> String {
    let expanded = expand(
        TokenStream::new(),
        quote!(mod text { use prelude::*; #items }),
    );
    expanded
        .expect("the module is pure")
        .to_string()
        .replace(' ', "")
}

#[test]
fn symbolic_form_imports_no_native_variant() {
    let text = expansion(quote!(
        use crate::other::Mode::Fast;
        use self::Own::*;
    ));
    assert!(
        text.contains("usecrate::other::symbolic::Mode::Fast;"),
        "{text}"
    );
    assert!(!text.contains("symbolic::Own"), "{text}");
}

#[test]
fn type_without_a_known_instance_reserves_the_names_of_its_trait_methods() {
    let text = expansion(quote! {
        /// A type whose bound rules out the usual instance.
        pub struct Pair<T: Join>(T);
        impl<T: Join> Pair<T> { fn own(&self) {} }
        impl<T: Join> Join for Pair<T> { fn join(&self) {} fn own(&self) {} }
    });
    assert!(text.contains("fnjoin(){}"), "{text}");
    assert!(!text.contains("fnown(){}"), "{text}");
}

#[test]
fn generic_type_cannot_implement_drop_elsewhere() {
    let text = expansion(quote! { struct Lent<'a>(&'a mut u64); });
    assert!(
        text.contains("impl<'a>MustNotImplementDropforLent<'a>{}"),
        "{text}"
    );
}

#[test]
fn called_method_that_borrows_is_guarded_against_other_traits() {
    let text = expansion(quote! {
        #[derive(Ord)]
        struct Tally;
        type Alias = Tally;
        impl Alias {
            fn count(&self) { self.add(); self.max(); self.count(); self.consume() }
            fn add(&mut self) {}
            fn max(&self) {}
            fn consume(self) {}
            fn uncalled(&self) {}
        }
    });
    assert!(text.contains("fnguard(it:Alias){it.count();}"), "{text}");
    assert!(
        text.contains("fnguard(it:Alias){(&it).add();it.add();}"),
        "{text}"
    );
    assert_eq!(text.matches("fnguard(").count(), 2, "{text}");
}
