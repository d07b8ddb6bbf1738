//! Tests of `src/caches/key_quotas.rs`.

use rowlock_api_server_app::caches::key_quotas::KeyQuotaCache;
use rowlock_facts::attributes::AttributesOf;
use rowlock_facts::attributes::keys::key_quotas::QUOTAS;
use rowlock_facts::attributes::names::KeyQuotas;
use rowlock_proto::UserId;

#[tokio::test]
async fn failed_read_keeps_the_last_quotas_and_pauses_reading() {
    let (cache, holder) = (KeyQuotaCache::default(), KeyQuotas::of_user(UserId(1)));
    let quotas = AttributesOf::default().with(QUOTAS.of(&7), "5/1m".to_owned());
    assert!(cache.read_or_last(holder, async { Some(quotas) }).await.has(QUOTAS.of(&7)));
    assert!(cache.read_or_last(holder, async { None }).await.has(QUOTAS.of(&7)));
    assert!(
        cache
            .read_or_last(holder, async { Some(AttributesOf::default()) })
            .await
            .has(QUOTAS.of(&7))
    );
}
