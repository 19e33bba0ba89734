//! A slower disk and a slower network, the same for each system.

use std::env;
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, exit};
use std::sync::mpsc;
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

/// Set in the process that runs under strace.
const IS_TRACED: &str = "CLUSTER_BENCH_IS_TRACED";

/// Starts this program again under strace, which delays each flush of it and of its children.
pub(crate) fn delay_flushes(by: Duration) {
    if by.is_zero() || env::var_os(IS_TRACED).is_some() {
        return;
    }
    let error = Command::new("strace")
        .args([
            "-f",
            "--seccomp-bpf",
            "-qq",
            "-o",
            "/dev/null",
            "--trace=fsync,fdatasync",
        ])
        .arg(format!(
            "--inject=fsync,fdatasync:delay_enter={}",
            by.as_micros()
        ))
        .args(env::args_os())
        .env(IS_TRACED, "1")
        .exec();
    eprintln!("error: `--flush-ms` needs strace: {error}");
    exit(1);
}

/// Returns two addresses for each of three members: where it listens, and where the others reach it with a delay.
pub(crate) fn addresses(round_trip: Duration) -> [[SocketAddr; 2]; 3] {
    let bind = |()| TcpListener::bind("127.0.0.1:0").unwrap();
    [[(); 2]; 3].map(|pair| pair.map(bind)).map(|[own, proxy]| {
        let both @ [own, _] = [&own, &proxy].map(|it| it.local_addr().unwrap());
        if round_trip.is_zero() {
            return [own; 2];
        }
        spawn(move || {
            for near in proxy.incoming().flatten() {
                if let Ok(far) = TcpStream::connect(own) {
                    copy(
                        near.try_clone().unwrap(),
                        far.try_clone().unwrap(),
                        round_trip / 2,
                    );
                    copy(far, near, round_trip / 2);
                }
            }
        });
        both
    })
}

/// Copies one direction, without a limit on the bandwidth. It uses threads, because tokio's timers round up to milliseconds.
fn copy(mut from: TcpStream, mut to: TcpStream, delay: Duration) {
    to.set_nodelay(true).unwrap();
    let (sender, under_way) = mpsc::channel();
    spawn(move || {
        let mut buffer = vec![0; 1 << 18];
        while let Ok(len @ 1..) = from.read(&mut buffer) {
            _ = sender.send((Instant::now(), buffer[..len].to_vec()));
        }
    });
    spawn(move || {
        _ = under_way.iter().try_for_each(|(sent, bytes)| {
            sleep(delay.saturating_sub(sent.elapsed()));
            to.write_all(&bytes)
        });
        _ = to.shutdown(Shutdown::Both);
    });
}
