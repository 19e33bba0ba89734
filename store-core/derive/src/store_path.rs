//! The path by which generated code reaches the store. Templates write `__store`, because a derive has no `$crate`.

use proc_macro2::{Group, Span, TokenStream, TokenTree};
use quote::quote_spanned;

/// The crate from which the program has taken the derive. It may be the program's only dependency on the store.
#[derive(Clone, Copy)]
pub(crate) enum StorePath {
    StoreCore,
    Statehouse,
}

impl StorePath {
    /// Replaces each `__store` in `code` with this path, and keeps all spans.
    pub(crate) fn fill_in(self, code: TokenStream) -> TokenStream {
        let tokens = code.into_iter().map(|token| match token {
            TokenTree::Ident(name) if name == "__store" => self.at(name.span()),
            TokenTree::Group(group) => {
                let mut filled = Group::new(group.delimiter(), self.fill_in(group.stream()));
                filled.set_span(group.span());
                TokenTree::Group(filled).into()
            }
            other => other.into(),
        });
        tokens.collect()
    }

    fn at(self, span: Span) -> TokenStream {
        match self {
            Self::StoreCore => quote_spanned!(span=> ::store_core),
            Self::Statehouse => quote_spanned!(span=> ::statehouse::store),
        }
    }
}

#[cfg(test)]
mod tests {
    /// The documentation tests of `statehouse` would not notice such a path, because they can name its dependencies.
    #[test]
    fn no_template_names_store_core() {
        for templates in [include_str!("expansion.rs"), include_str!("key.rs")] {
            assert!(!templates.contains("store_core"), "write `__store`");
        }
    }
}
