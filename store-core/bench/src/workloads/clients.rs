//! Runs the clients of a loaded system, each on a thread of its own.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::clock::float;
use crate::transactions::VALID;

const DURATION: Duration = Duration::from_secs(6);

/// Makes one durable transaction, or one read, with each call.
pub(super) type Client = Box<dyn FnMut() -> Result<()> + Send>;
/// A system with its data. Each call connects a client.
pub(super) type Loaded = Box<dyn Fn() -> Result<Client>>;

/// Returns a system whose clients need no connection of their own.
pub(super) fn sharing(transaction: impl Fn() -> Result<()> + Clone + Send + 'static) -> Loaded {
    Box::new(move || Ok(Box::new(transaction.clone())))
}

/// Returns the transactions a second of all clients together.
pub(super) fn rate(system: &Loaded, clients: usize) -> Result<f64> {
    let clients = (0..clients).map(|_| system()).collect::<Result<Vec<_>>>()?;
    let start = Instant::now();
    let work = move |mut client: Client| -> Result<usize> {
        let mut count = 0;
        while start.elapsed() < DURATION {
            client()?;
            count += 1;
        }
        Ok(count)
    };
    let spawn = |client| thread::spawn(move || work(client));
    let threads: Vec<_> = clients.into_iter().map(spawn).collect();
    let counts = threads
        .into_iter()
        .map(|thread| thread.join().expect(VALID));
    Ok(float(counts.sum::<Result<usize>>()?) / start.elapsed().as_secs_f64())
}
