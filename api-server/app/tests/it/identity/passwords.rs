//! Tests of `src/identity/passwords.rs`.

use std::sync::mpsc;

use rowlock_api_server_app::identity::passwords::{CONCURRENCY_MAX, Passwords};
use tokio::sync::oneshot;

#[tokio::test]
async fn account_without_a_password_is_checked_against_the_decoy_and_refused() {
    let passwords = Passwords::default();
    assert!(!passwords.verify("decoy".to_owned(), Some(String::new())).await.unwrap());
    assert!(passwords.decoy.initialized());
}

/// Without this, a client that keeps asking and disconnecting could run as many hashes at once as there are
/// threads.
#[tokio::test]
async fn cancelled_caller_keeps_its_permit_until_the_hash_ends() {
    let passwords = Passwords::default();
    let mut running = Vec::new();
    for _ in 0..CONCURRENCY_MAX {
        let (begin, begun) = oneshot::channel();
        let (end, ended) = mpsc::channel::<()>();
        let job = move || {
            begin.send(()).unwrap();
            assert!(ended.recv().is_err());
        };
        tokio::select! {
            _ = passwords.run_blocking(job) => panic!("it ended by itself"),
            begun = begun => begun.unwrap(),
        }
        running.push(end);
    }
    assert_eq!(passwords.running.available_permits(), 0);
    drop(running);
    let all = u32::try_from(CONCURRENCY_MAX).unwrap();
    drop(passwords.running.acquire_many(all).await.unwrap());
}
