//! Tests of `src/base/open_files.rs`.

use futures_util::{StreamExt as _, stream};
use nix::errno::Errno;
use rowlock_node::base::open_files::{ACCEPT_PAUSE, count, store_share, with_accept_backoff};
use tokio::time::Instant;

#[tokio::test(start_paused = true)]
async fn listener_backs_off_when_descriptors_run_out() {
    let began = Instant::now();
    let error = |errno: Errno| Err(std::io::Error::from_raw_os_error(errno as i32));
    let tries = [error(Errno::EMFILE), error(Errno::EMFILE), error(Errno::ECONNABORTED), Ok(7)];
    let taken: Vec<_> = with_accept_backoff(stream::iter(tries)).collect().await;
    assert_eq!(taken.iter().flatten().collect::<Vec<_>>(), [&7]);
    assert_eq!(began.elapsed(), 2 * ACCEPT_PAUSE);
}

#[test]
fn the_store_leaves_files_for_others() {
    assert_eq!([1_024, 4_000, 1 << 20, u64::MAX].map(store_share), [512, 2_000, 5_000, 5_000]);
    let (open, limit) = count().unwrap();
    assert!(open > 0 && open < limit, "{open} of {limit}");
}
