//! Tests of members and clusters through the public interface. They are one program, so that generic code is compiled once.

mod addresses;
mod backup_files;
mod backups;
mod cluster;
mod commands;
mod conformance;
mod damage;
mod disk_use;
mod encryption;
mod expiry;
mod fencing;
mod first_members;
mod full_disk;
mod ledger;
mod no_state;
mod old_copy;
mod processes;
mod recovery;
mod removal;
mod replacement;
mod slow_connections;
mod stale_answers;
mod state_transfer;
mod support;
mod tls;
mod upgrade;
