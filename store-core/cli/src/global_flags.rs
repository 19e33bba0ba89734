//! Keeps the flags of our subcommands apart from the global flags of the program that mounts them.

use clap::{Arg, Command};

/// Puts the name of a subcommand before the name of one of its flags, if the program has a global flag of that name, which must keep its
/// meaning. `flags` has the ID and the usual name of each.
pub(crate) fn avoid(mut command: Command, flags: &[(&'static str, &str)]) -> Command {
    let prefix = format!("{}-", command.get_name());
    for &(id, name) in flags {
        let has_name = |arg: &Arg, name: &str| {
            let aliases = arg.get_all_aliases().unwrap_or_default();
            arg.get_id() != id && (arg.get_long() == Some(name) || aliases.contains(&name))
        };
        let mut name = name.to_owned();
        while command.get_arguments().any(|arg| has_name(arg, &name)) {
            name.insert_str(0, &prefix);
        }
        command = command.mut_arg(id, |arg| arg.long(name));
    }
    command
}
