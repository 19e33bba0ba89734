//! Seals and opens backups with the program `age`, so that all its kinds of keys and its plugins work.

use std::io::{self, Read, Write};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use crate::error::Error;

/// A running `age`, which prints its own errors.
pub(crate) struct Age(Child);

impl Age {
    /// Starts to seal what is written to the returned pipe.
    pub(crate) fn seal(
        recipients: &[String],
        out: Stdio,
    ) -> Result<(Self, impl Write + use<>), Error> {
        let recipients = recipients
            .iter()
            .flat_map(|recipient| ["--recipient", recipient]);
        let mut age = Self::start(
            Command::new("age")
                .args(recipients)
                .stdin(Stdio::piped())
                .stdout(out),
        )?;
        let pipe = age
            .0
            .stdin
            .take()
            .expect("a pipe because the command asks for one");
        Ok((age, pipe))
    }

    /// Returns the content of a sealed file. Reading fails at its end unless all of it was authentic.
    pub(crate) fn open(identity: &Path, sealed: Stdio) -> Result<impl Read + use<>, Error> {
        let mut age = Self::start(
            Command::new("age")
                .args(["--decrypt", "--identity"])
                .arg(identity)
                .stdin(sealed)
                .stdout(Stdio::piped()),
        )?;
        let pipe = age
            .0
            .stdout
            .take()
            .expect("a pipe because the command asks for one");
        Ok(Content { age, pipe })
    }

    /// Waits for the end of the program. Close its pipe first.
    pub(crate) fn finish(&mut self) -> Result<(), Error> {
        let status = self.0.wait()?;
        status
            .success()
            .then_some(())
            .ok_or_else(|| Error::Age(format!("`age` has failed ({status})")))
    }

    fn start(command: &mut Command) -> Result<Self, Error> {
        command.spawn().map(Self).map_err(|error| {
            Error::Age(format!(
                "cannot run `age`, which sealed backups need: {error}; install the package `age`"
            ))
        })
    }
}

struct Content {
    age: Age,
    pipe: ChildStdout,
}

impl Read for Content {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.pipe.read(into)?;
        if read == 0 && !into.is_empty() {
            self.age.finish().map_err(io::Error::other)?;
        }
        Ok(read)
    }
}
