//! Tests of `admin/src/diagnosis/stalled_archives.rs`.

use std::time::Duration;

use rowlock_cluster_admin::diagnosis::stalled_archives::{Covered, stalled};
use tokio::time::Instant;

#[tokio::test(start_paused = true)]
async fn only_an_archive_without_new_reports_is_stalled() {
    let began = Instant::now();
    assert_eq!((stalled(async || Covered::new()).await, began.elapsed()), (None, Duration::ZERO));
    let running = || ("a".to_owned(), (began.elapsed().as_secs_f64() / 5.0).floor());
    assert_eq!(stalled(async || [running()].into()).await, None);
    let both = async || [running(), ("b".to_owned(), 1.0)].into();
    assert_eq!(stalled(both).await.unwrap(), "b");
}
