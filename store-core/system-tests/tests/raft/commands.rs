//! Commands, the leader's work and statistics on three members.

use std::assert_matches;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::join_all;
use proposer::ForwardError;
use serde::{Deserialize, Serialize};
use store_core::{Query, Read as _, Store, Stowed, WriteTx};
use store_service::{
    CommandError, CommandOptions, Commands, ExecuteError, Reconciler, RequestId, TypedCommand,
    while_leading,
};

use crate::ledger::*;
use crate::support::*;

#[tokio::test]
async fn every_member_takes_commands_and_reads_their_results() {
    let cluster = Cluster::<Ledger>::start(Store::new);
    let members = cluster.members();
    let commands: Vec<_> = members.iter().map(commands).collect();
    // More than the leader works on at once, with large ones and a panic among them.
    let calls = (0..1_200).map(async |number: usize| {
        let text = match number {
            7 => "panic".to_owned(),
            _ => "x".repeat(if number < 6 { 1_000_000 } else { 1 }),
        };
        let place = if number < 30 { number % 3 } else { 2 };
        let (id, command) = (RequestId::random(), Append(text));
        let mut sent = commands[place].send(&id, &command).await;
        // An election may lose the first answer to the command that fails.
        while matches!(sent, Err(CommandError::Unknown(_))) {
            sent = commands[place].send(&id, &command).await;
        }
        match sent {
            Ok(done) => assert!(members[place].store.view().version() >= done.version),
            Err(error) => assert!(
                number == 7 && matches!(&error, CommandError::Failed { cause } if cause == "it panicked: as ordered"),
                "{error}"
            ),
        }
    });
    join_all(calls).await;

    let (id, once) = (RequestId::random(), Append("once".to_owned()));
    let all = join_all(commands.iter().map(|member| member.send(&id, &once))).await;
    for (place, member) in members.iter().enumerate() {
        assert_eq!(all[place], all[0]);
        assert_eq!(member.store.view().len::<Line>(), 1_200);
        assert_eq!(
            commands[place].send(&id, &Append(String::new())).await,
            Err(CommandError::IdReused)
        );
    }
}

#[tokio::test]
async fn a_stowed_value_goes_through_a_follower_and_returns_in_the_reply() {
    #[derive(Serialize, Deserialize)]
    struct Echo(Stowed<Vec<String>>);

    impl TypedCommand for Echo {
        type Schema = Ledger;
        type Reply = Stowed<Vec<String>>;
        type Error = String;

        fn execute(
            &self,
            _: &mut WriteTx<'_, Ledger>,
        ) -> Result<Self::Reply, ExecuteError<String>> {
            Ok(self.0.clone())
        }
    }

    let cluster = Cluster::<Ledger>::start(Store::new);
    let commands = |member: &Node<Ledger>| {
        let mut options = CommandOptions::default();
        options.timeout = PATIENCE;
        Commands::<Echo>::with_options(&member.store, options)
    };
    let (id, words) = (RequestId::random(), vec!["stowed".to_owned()]);
    let all: Vec<_> = cluster.members().iter().map(commands).collect();
    // All but the first get the reply from the receipt.
    for member in &all {
        let done = member.send(&id, &Echo(Stowed::new(&words).unwrap())).await;
        assert_eq!(done.unwrap().value.get().unwrap(), words);
    }
}

#[test]
fn a_leader_without_commands_says_so() {
    let cluster = Cluster::<Ledger>::start(Store::new);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    let expected =
        ForwardError::Undelivered("the program of the leader takes no commands".to_owned());
    until("the answer of the leader", || {
        let answer = cluster
            .follower()
            .store
            .cluster()
            .unwrap()
            .forward(Vec::new());
        (runtime.block_on(answer).unwrap_err() == expected).then_some(())
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn work_moves_away_from_a_leader_that_is_cut_off() {
    let cluster = Cluster::<Ledger>::start(Store::new);
    let members = [ONE, TWO, THREE].map(|id| cluster.member(id));
    let commands = members.each_ref().map(commands);
    let (id, command) = (RequestId::random(), Append("first".to_owned()));
    let first = commands[0].send(&id, &command).await.unwrap();
    let newest_term = Arc::new(AtomicU64::new(0));
    let reconcilers = members.each_ref().map(|member| {
        let (store, newest) = (member.store.clone(), Arc::clone(&newest_term));
        let reconciler = Reconciler::new(&store, Query::<Line>::all());
        let status = reconciler.status();
        tokio::spawn(reconciler.run(|_| pending()));
        tokio::spawn(async move {
            while_leading(&store, |term| {
                newest.fetch_max(term.get(), Ordering::SeqCst);
                pending()
            })
            .await
        });
        status
    });
    let works = |place: &usize| reconcilers[*place].stats().running > 0;
    let (old, term) = until("a run", || {
        let place = (0..3).find(works)?;
        Some((place, members[place].raft.leading_term()?))
    });

    cluster.cut_off(members[old].id);
    until("the end of that run", || (!works(&old)).then_some(()));
    let new = until("a full pass of the next leader", || (0..3).find(works));
    until("work in a later term", || {
        (newest_term.load(Ordering::SeqCst) > term.get()).then_some(())
    });
    assert_eq!(commands[new].send(&id, &command).await, Ok(first));
    let stats = until("the lag of the old leader", || {
        Some(members[new].store.cluster()?.stats())
            .filter(|stats| stats.members[old].lag > 0 && stats.members[new].lag == 0)
    });
    assert!(
        stats.term > term && (1..=stats.term.get()).contains(&stats.elections),
        "{stats:?}"
    );

    cluster.reconnect(members[old].id);
    assert_eq!(commands[old].send(&id, &command).await, Ok(first));
    members[old].store.close();
    assert_matches!(
        commands[old].send_without_id(&command).await,
        Err(CommandError::Unavailable(_))
    );
}
