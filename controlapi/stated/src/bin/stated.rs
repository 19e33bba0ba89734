//! `stated`, the server: sets up the allocator, reads the settings, and runs.

use std::hint::black_box;
use std::process::ExitCode;
use std::thread;
use std::time::Duration;

use mimalloc::MiMalloc;
use stated::internal::{RunError, Settings, run};

/// Gives memory back after large deletions, and takes less time per request than the allocator of glibc.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    #[cfg(target_os = "linux")]
    refuse_unasked_huge_pages();
    let settings = Settings::read(std::env::args_os()).unwrap_or_else(|error| error.exit());
    match start(&settings) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // The text already contains its causes, so printing the chain would repeat them.
            let own = error.downcast_ref::<RunError>();
            let text = own.map_or(error.to_string(), |own| settings.explain(own));
            eprintln!("stated: {text}");
            own.map_or(ExitCode::FAILURE, RunError::exit_code)
        }
    }
}

/// Large tables ask for huge pages, and the allocator does not. Some systems use them for all memory, which then stays after deletions.
#[cfg(target_os = "linux")]
fn refuse_unasked_huge_pages() {
    let policy = std::fs::read_to_string("/sys/kernel/mm/transparent_hugepage/enabled");
    if !policy.is_ok_and(|policy| policy.contains("[madvise]")) {
        // An error only costs memory.
        let _ = rustix::thread::disable_transparent_huge_pages(true);
    }
}

fn start(settings: &Settings) -> anyhow::Result<()> {
    proposer::internal::threads::builder("purge")
        .spawn(purge)
        .map_err(proposer::internal::threads::not_started)?;
    Ok(run(settings)?)
}

/// Makes the allocator return free memory to the system. It does that only when it frees a page, which an idle server never causes.
fn purge() {
    loop {
        thread::sleep(Duration::from_secs(2));
        // A block of this size has a page of its own. It is never written.
        drop(black_box(Vec::<u8>::with_capacity(1 << 20)));
    }
}
