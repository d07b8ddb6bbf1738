//! Attributes as API servers see them: cached, and changed by any of them.

use std::time::Duration;

use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::organisations::MemberRole;
use rowlock_client::types::EventId;
use rowlock_facts::attributes::{self, Holder, Key, Patch, keys};
use serde_json::json;

use crate::harness::Server;

async fn check_cache_and_restore<H: Holder>(server: &Server, holder: H, key: Key<H, String>) {
    let app = &server.app;
    let set = |text: &str| Patch::default().set(key.clone(), text.to_owned());
    assert!(app.attributes(holder).await.unwrap().is_empty());

    app.set_attributes(holder, set("own"), CLUSTER, request_key()).await.unwrap();
    assert_eq!(app.attributes(holder).await.unwrap().text(key.clone()), Some("own"));

    let other = server.cluster.server_client();
    attributes::write(&other, holder, set("other"), CLUSTER, request_key()).await.unwrap();
    let learnt = async {
        while app.attributes(holder).await.unwrap().text(key.clone()) != Some("other") {
            tokio::task::yield_now().await;
        }
    };
    // The deadline is before the cached entry expires.
    tokio::time::timeout(Duration::from_secs(45), learnt).await.unwrap();

    let restored = server.cluster.restored().await.server_client();
    assert_eq!(attributes::read(&restored, holder).await.unwrap().text(key), Some("other"));
}

#[tokio::test]
async fn cached_attributes_follow_changes_of_other_servers_and_survive_a_restore() {
    let (server, venue) = Server::with_venue().await;
    let event = server.event_with(&venue, json!({})).await;
    let owner = (server.add_user("olga").await, MemberRole::Owner);
    let organisation = server.cluster.add_organisation(7, &[owner]).await;
    server.until("/events/search", |found| found.text.contains(&event)).await;

    let season = keys::event::SEASONS.of(&"ssn-a".to_owned());
    check_cache_and_restore(&server, event.parse::<EventId>().unwrap(), season).await;
    check_cache_and_restore(&server, organisation, keys::organisation::ABOUT).await;
}
