//! An operator for virtual machines, on a single store and a mock hypervisor. This file is a user who tries it out.
//!
//! `cargo run -p store-service --example operator` starts it. The guide "Reconcilers" explains it.

mod checks;
mod hypervisor;
mod operator;

use std::time::Duration;

use statehouse::prelude::*;
use statehouse::service::StoreRefusal::{Exists, InUse, MissingTarget, NotFound};
use tokio::time::{sleep, timeout};

use checks::{assert_agreement, settled};
use hypervisor::Hypervisor;
use operator::{Denied, Machine, Request, Volume};

#[tokio::main]
async fn main() -> Result<(), Failure> {
    timeout(Duration::from_mins(1), play()).await?
}

async fn play() -> Result<(), Failure> {
    let (store, hypervisor) = (Store::new(Loopback::new())?, Hypervisor::default());
    let (status, task) = operator::start(&store, &hypervisor);
    let commands = Commands::new(&store);
    let send = async |request: Request| commands.send(&RequestId::random(), &request).await;
    let refuse = async |request| match send(request).await {
        Err(CommandError::Refused(Denied::Store(refusal))) => refusal,
        other => panic!("the store has not refused the request: {other:?}"),
    };
    let create = |host: &str| Request::Create {
        name: "web".into(),
        host: host.into(),
    };
    let remove_h1 = || Request::RemoveHost("h1".into());

    assert!(matches!(refuse(create("h1")).await, MissingTarget { key, .. } if key == "h1"));
    send(Request::AddHost("h1".into())).await?;
    send(Request::AddHost("h2".into())).await?;
    send(create("h1")).await?;
    assert_agreement(&settled(&store, &status).await?, &hypervisor);
    println!("web was refused until its host existed; now it runs on h1");

    let (name, machine) = ("data".into(), "web".into());
    send(Request::AddVolume { name, machine }).await?;
    assert_agreement(&settled(&store, &status).await?, &hypervisor);
    println!("a new volume has woken the machine, and is attached");

    hypervisor.hosts().unreachable.insert("h1".into());
    let (name, host) = ("web".into(), "h2".into());
    send(Request::Move { name, host }).await?;
    while status.stats().failing == 0 {
        sleep(Duration::from_millis(5)).await;
    }
    assert!(matches!(refuse(remove_h1()).await, InUse { by, .. } if by == "machine"));
    println!("h1 does not answer, so web does not move yet, and h1 cannot be removed");

    hypervisor.hosts().unreachable.clear();
    assert_agreement(&settled(&store, &status).await?, &hypervisor);
    send(remove_h1()).await?;
    assert!(matches!(refuse(remove_h1()).await, NotFound { key, .. } if key == "h1"));
    println!("h1 is back: web has stopped there and started on h2, and h1 is removed");

    task.abort();
    assert!(task.await.is_err_and(|error| error.is_cancelled()));
    send(Request::Delete("web".into())).await?;
    assert!(matches!(refuse(create("h2")).await, Exists { key, .. } if key == "web"));
    println!("web was deleted while no operator ran, so it stays, and keeps its name");

    let (status, _task) = operator::start(&store, &hypervisor);
    let view = settled(&store, &status).await?;
    assert_agreement(&view, &hypervisor);
    assert!(view.is_empty::<Machine>() && view.is_empty::<Volume>());
    println!("the next operator has stopped web, and deleted it with its volume");
    Ok(())
}
