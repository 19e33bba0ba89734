//! A position in the source of a template, with functions to skip blanks, words and literals.

use super::NAME;

/// A piece of the source, with the position that errors report.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span<'s> {
    /// For a chain of fields, Go reports the second dot, so this is not always the start of the text.
    pub(super) at: usize,
    pub(super) text: &'s str,
}

pub(super) struct Cursor<'s> {
    source: &'s str,
    at: usize,
}

impl<'s> Cursor<'s> {
    pub(super) fn new(source: &'s str) -> Self {
        Self { source, at: 0 }
    }

    pub(super) fn at(&self) -> usize {
        self.at
    }

    /// Moves back to an earlier position.
    pub(super) fn back_to(&mut self, at: usize) {
        self.at = at;
    }

    pub(super) fn rest(&self) -> &'s str {
        &self.source[self.at..]
    }

    pub(super) fn since(&self, start: usize) -> &'s str {
        &self.source[start..self.at]
    }

    pub(super) fn peek(&self) -> Option<char> {
        self.rest().chars().next()
    }

    /// Skips this many bytes. They must end at a character boundary.
    pub(super) fn advance(&mut self, bytes: usize) {
        self.at += bytes;
    }

    pub(super) fn eat(&mut self, token: &str) -> bool {
        let is_there = self.rest().starts_with(token);
        if is_there {
            self.at += token.len();
        }
        is_there
    }

    pub(super) fn eat_while(&mut self, is_wanted: impl Fn(char) -> bool) -> &'s str {
        let rest = self.rest();
        let length = rest.find(|c| !is_wanted(c)).unwrap_or(rest.len());
        self.at += length;
        &rest[..length]
    }

    pub(super) fn skip_blanks(&mut self) {
        self.eat_while(is_blank);
    }

    /// Returns whether the character before the cursor is a blank.
    pub(super) fn is_after_blank(&self) -> bool {
        self.source[..self.at].ends_with(is_blank)
    }

    /// Returns a syntax error in Go's format.
    pub(super) fn error(&self, text: &str) -> String {
        let line = 1 + self.source[..self.at].matches('\n').count();
        format!("template: {NAME}:{line}: {text}")
    }
}

pub(super) fn is_blank(character: char) -> bool {
    matches!(character, ' ' | '\t' | '\r' | '\n')
}

pub(super) fn is_word(character: char) -> bool {
    character == '_' || character.is_alphanumeric()
}

/// Returns an error during expansion in Go's format: with line, column and the affected piece.
pub(super) fn run_error(source: &str, template: &str, span: Span<'_>, text: &str) -> String {
    let before = &source[..span.at];
    let line = 1 + before.matches('\n').count();
    let column = span.at - before.rfind('\n').map_or(0, |end| end + 1);
    format!(
        "template: {NAME}:{line}:{column}: executing {} at <{}>: {text}",
        crate::go::quoted(template),
        span.text
    )
}
