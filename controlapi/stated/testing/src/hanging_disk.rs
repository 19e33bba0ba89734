//! A disk whose flushes hang on request.

use std::fs;
use std::process::Command;
use std::sync::Arc;

use tempfile::TempDir;

/// A library that replaces the flushes of the C library. They wait while the file `HANG` exists.
const SOURCE: &str = r#"
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>
static void hang(void) { while (access(getenv("HANG"), F_OK) == 0) usleep(20000); }
int fsync(int fd) { hang(); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { hang(); return syscall(SYS_fdatasync, fd); }
"#;

/// Controls the flushes of the programs that [use](Self::attach) it.
#[derive(Debug)]
pub struct HangingDisk(TempDir);

impl HangingDisk {
    /// Returns a disk that works.
    pub fn new() -> Arc<Self> {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("hang.c"), SOURCE).unwrap();
        let mut compile = Command::new("cc");
        compile.args(["-shared", "-fPIC", "-o", "hang.so", "hang.c"]);
        assert!(compile.current_dir(&directory).status().unwrap().success());
        Arc::new(Self(directory))
    }

    /// Lets a program use this disk.
    pub fn attach(&self, command: &mut Command) {
        command.env("LD_PRELOAD", self.0.path().join("hang.so"));
        command.env("HANG", self.0.path().join("hangs"));
    }

    /// Holds back all flushes.
    pub fn hang(&self) {
        fs::write(self.0.path().join("hangs"), "").unwrap();
    }

    /// Lets them complete.
    pub fn resume(&self) {
        fs::remove_file(self.0.path().join("hangs")).unwrap();
    }
}
