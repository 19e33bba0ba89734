//! A relay for each pair of members. A partition holds bytes back, and delivers them when it ends.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, Mutex};

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::watch;

type Target = Arc<Mutex<Option<SocketAddr>>>;

pub(super) struct Network {
    /// For each member, the relays to all members.
    pub(super) routes: [[String; 3]; 3],
    /// Where each member listens now.
    pub(super) targets: [Target; 3],
    cut: watch::Sender<Option<usize>>,
    _runtime: Runtime,
}

impl Network {
    pub(super) fn start() -> Self {
        let (runtime, cut) = (Runtime::new().unwrap(), watch::Sender::new(None));
        let targets: [Target; 3] = Default::default();
        let route = |from, to: usize| {
            let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
            let address = listener.local_addr().unwrap().to_string();
            let (target, cut) = (Arc::clone(&targets[to]), cut.subscribe());
            runtime.spawn(async move {
                while let Ok((near, _)) = listener.accept().await {
                    tokio::spawn(relay(
                        near,
                        *target.lock().unwrap(),
                        [from, to],
                        cut.clone(),
                    ));
                }
            });
            address
        };
        let routes = [0, 1, 2].map(|from| [0, 1, 2].map(|to| route(from, to)));
        Self {
            routes,
            targets,
            cut,
            _runtime: runtime,
        }
    }

    pub(super) fn cut_off(&self, member: Option<usize>) {
        self.cut.send_replace(member);
    }
}

async fn relay(
    mut near: TcpStream,
    target: Option<SocketAddr>,
    ends: [usize; 2],
    mut cut: watch::Receiver<Option<usize>>,
) -> Option<()> {
    let mut far = TcpStream::connect(target?).await.ok()?;
    near.set_nodelay(true).and(far.set_nodelay(true)).ok()?;
    let mut copying = pin!(copy_bidirectional(&mut near, &mut far));
    loop {
        let is_open = cut
            .borrow_and_update()
            .is_none_or(|member| !ends.contains(&member));
        tokio::select! {
            _ = &mut copying, if is_open => return None,
            changed = cut.changed() => changed.ok()?,
        }
    }
}
