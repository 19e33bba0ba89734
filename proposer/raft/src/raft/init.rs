//! The caller's half of an [`init`](crate::member::init), which `store-cli` offers as a subcommand.

use std::io::{self, Read};
use std::sync::atomic::Ordering;
use std::thread::sleep;

use proposer::RequestError;

use crate::member::init::Init;
use crate::raft::Raft;

impl Raft {
    /// Founds the cluster of the listed members, with the state of a backup or empty, and blocks until a majority has that state.
    ///
    /// Asks `go_on` before each wait, with what it waits for, and with `None` just before it founds. If the answer is false, the call fails.
    #[doc(hidden)]
    pub fn init(
        &self,
        backup: Option<&mut dyn Read>,
        go_on: &mut dyn FnMut(Option<&str>) -> bool,
    ) -> io::Result<()> {
        let ended = |error| io::Error::other(format!("{error}; its log says why"));
        let member = self
            .request(async |member| Ok(member))
            .wait()
            .map_err(ended)?;
        let mut init = Init::read(&member, backup)?;
        drop(member);
        loop {
            let search =
                self.request(async move |member| Ok((init.find_missing(&member).await, init)));
            let missing;
            (missing, init) = search.wait().map_err(ended)?;
            let Some(missing) = missing? else { break };
            if !go_on(Some(&missing)) {
                return Err(io::Error::other(format!(
                    "nothing was created, because {missing} does not answer; start all listed members, and repeat the command"
                )));
            }
            sleep(self.shared.options.election_timeout / 4);
        }
        if !go_on(None) {
            return Err(io::ErrorKind::Interrupted.into());
        }
        let founding = self.request(async move |member| Ok(init.found(&member).await));
        founding.wait().map_err(ended)??;
        loop {
            match self.catch_up().wait() {
                Ok(()) => return Ok(()),
                Err(RequestError::TimedOut { .. })
                    if go_on(Some("a majority to receive the state")) => {}
                Err(error) => {
                    return Err(io::Error::other(format!(
                        "the cluster was created, but is not ready: {error}. Keep the directories, and look at `status`"
                    )));
                }
            }
        }
    }

    /// If the member was opened for an `init`, returns what an operator can do while it has no cluster.
    #[doc(hidden)]
    #[must_use]
    pub fn advice_before_init(&self) -> Option<String> {
        self.process.check().ok()?;
        let awaits_init = self.shared.awaits_init.load(Ordering::Relaxed);
        awaits_init.then(|| self.shared.without_cluster())
    }
}
