//! Exports the text of functions to `concord-proofs`, so that no system needs a dependency on the prover.

/// Declares the items of a module in place, and exports their text as a macro with the module's name.
///
/// The exported macro inserts the text into a module of the caller, under the attribute `provable`. That module
/// supplies every other name that the text uses. `a!(b; module)` inserts the texts of both `a` and `b`.
#[macro_export]
macro_rules! provable {
    (mod $name:ident { $($text:tt)* }) => {
        $($text)*

        #[doc(hidden)]
        #[macro_export]
        macro_rules! $name {
            ($other:path; $module:item) => {
                $other!(#[provable($($text)*)] $module);
            };
            ($module:item) => {
                #[provable($($text)*)]
                $module
            };
        }
    };
}
