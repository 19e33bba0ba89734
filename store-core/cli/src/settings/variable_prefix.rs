//! Lets a program choose the prefix of the variables.

use clap::{Arg, ArgMatches, Args as _, Command};

use crate::prefix::Prefix;
use crate::settings::StoreSettings;
use crate::settings::values::variable;

/// The ID of a hidden flag, whose only value takes the prefix from the command to the parsed settings.
const ID: &str = "store_variable_prefix";

/// Gives the variables of [`StoreSettings`] a prefix, so that your program can have a `DATABASE_URL` or an `ADDRESS` of its own.
///
/// Import this trait, and write `#[command(variable_prefix = "JOBS_")]` before the struct that has the settings. `DATA_DIR` is then
/// `JOBS_DATA_DIR`, also in `--help` and in errors, and the settings read no variable without the prefix. The flags stay as they are.
pub trait VariablePrefix: sealed::Sealed {
    /// Puts `prefix` before each variable of the settings.
    ///
    /// # Panics
    /// If this command does not have the settings itself.
    #[must_use]
    fn variable_prefix(self, prefix: &str) -> Self;
}

mod sealed {
    pub trait Sealed {}

    impl Sealed for clap::Command {}
}

impl VariablePrefix for Command {
    fn variable_prefix(self, prefix: &str) -> Self {
        let has_settings =
            (self.get_groups()).any(|it| Some(it.get_id()) == StoreSettings::group_id().as_ref());
        assert!(
            has_settings,
            "`variable_prefix` belongs before the struct that flattens `StoreSettings`"
        );
        let settings = StoreSettings::augment_args(Self::new("settings"));
        let prefix = Prefix(prefix.to_owned());
        let renamed = self.mut_args(|arg| {
            let mut own = settings.get_arguments();
            let own = own.find(|it| it.get_id() == arg.get_id());
            match own
                .and_then(Arg::get_long)
                .map(|flag| variable(prefix.variable(flag)))
            {
                Some(Some(name)) => arg.env(name),
                Some(None) => arg.env(None),
                None => arg,
            }
        });
        let carrier = Arg::new(ID).long("store-variable-prefix").hide(true);
        renamed.arg(
            carrier
                .value_parser([prefix.0.clone()])
                .default_value(prefix.0),
        )
    }
}

/// Returns the prefix of the command that has parsed these arguments.
pub(super) fn prefix_of(matches: &ArgMatches) -> Prefix {
    let prefix = matches.try_get_one::<String>(ID).ok().flatten();
    Prefix(prefix.cloned().unwrap_or_default())
}
