//! Tests of `src/events/search.rs`.

use std::sync::{Arc, mpsc};

use rowlock_api_server_app::events::search::run_with_permit;
use tokio::sync::{Semaphore, oneshot};

#[tokio::test]
async fn search_keeps_its_permit_after_client_disconnects() {
    let permits = Arc::new(Semaphore::new(1));
    let (begin, begun) = oneshot::channel();
    let (end, ended) = mpsc::channel::<()>();
    let job = move || {
        begin.send(()).unwrap();
        assert!(ended.recv().is_err());
    };
    tokio::select! {
        _ = run_with_permit(&permits, job) => panic!("it ended by itself"),
        begun = begun => begun.unwrap(),
    }
    assert_eq!(permits.available_permits(), 0);
    drop(end);
    run_with_permit(&permits, || ()).await.unwrap();
}
