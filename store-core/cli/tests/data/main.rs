//! The subcommands, on the tables of the tutorial.

mod admin;
mod backups;
mod better_files;
mod corrections;
mod damage;
mod fields;
mod guide;
mod halts;
mod import;
mod init_reports;
mod members;
mod mistakes;
mod named_log;
mod objects;
mod plain_and_stowed;
mod plain_copies;
mod releases;
mod restore;
mod round_trip;
mod rules;
mod settings;
mod sources;
mod stowed;
mod support;
mod time_zones;
mod variables;
