//! Tests of `src/money/payment/after_restore.rs`.

use rowlock_api_server_app::money::payment::after_restore::{Cursor, Progress};
use rowlock_client::types::EventId;

#[test]
fn progress_fits_the_name_of_a_holder_and_is_read_back() {
    let bookings = |after| Cursor::Bookings { shard: 4_095, after, seq: u32::MAX };
    let provider = Cursor::Provider(format!("stripe:c:{}", "x".repeat(55)));
    for next in [Cursor::default(), provider, bookings(None), bookings(Some(EventId(7)))] {
        let progress = Progress { compared: u32::MAX, recorded: u32::MAX, unresolved: 3, next };
        let holder = format!("api-0123abcd {progress}");
        assert!(holder.len() <= 128, "{holder}");
        assert_eq!(Progress::of_holder(&holder), Some(progress));
    }
    assert_eq!(Progress::of_holder("somebody"), None);
}
