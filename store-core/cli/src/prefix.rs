//! The prefix of the variables, and the names of the settings in messages.

/// It is empty unless the program has chosen one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Prefix(pub(crate) String);

impl Prefix {
    pub(crate) fn variable(&self, flag: &str) -> String {
        format!("{}{}", self.0, flag.to_uppercase().replace('-', "_"))
    }

    /// Names a setting as the subject of a sentence.
    pub(crate) fn both(&self, flag: &str) -> String {
        format!("`--{flag}` ({})", self.variable(flag))
    }

    /// Names a setting in advice.
    pub(crate) fn either(&self, flag: &str) -> String {
        format!("`--{flag}` or {}", self.variable(flag))
    }
}
