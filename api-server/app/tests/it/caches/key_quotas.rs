//! Tests of `src/caches/key_quotas.rs`.

use std::sync::Arc;

use rowlock_api_server_app::caches::key_quotas::KeyQuotaCache;
use rowlock_client::attributes::{AttributePatch, Attributes, Holder};

#[tokio::test]
async fn failed_read_keeps_the_last_quotas_and_pauses_reading() {
    let (cache, holder) = (KeyQuotaCache::default(), Holder::name("test", "ann"));
    let mut quotas = Attributes::default();
    quotas.apply(&AttributePatch::default().set("key", "5/1m"), 100).unwrap();
    assert!(cache.read_or_last(holder, async { Some(Arc::new(quotas)) }).await.has("key"));
    assert!(cache.read_or_last(holder, async { None }).await.has("key"));
    assert!(cache.read_or_last(holder, async { Some(Arc::default()) }).await.has("key"));
}
