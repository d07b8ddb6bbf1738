//! The build that a server reports, and data that was stored before an upgrade.

use api_domain::stored_texts;
use rowlock_client::key::{request_key, user_id_for_email};
use rowlock_client::types::{TicketId, User, UserId};
use rowlock_proto::version::ClusterVersion;

use crate::cluster::Cluster;
use crate::harness::Server;

#[tokio::test]
async fn metrics_name_the_version_and_the_commit() {
    // Only a program's `main` names a commit.
    let version = env!("CARGO_PKG_VERSION");
    let line = format!("rowlock_build_info{{version=\"{version}\",commit=\"unknown\"}} 1");
    let metrics = Server::new().metrics().await;
    assert!(metrics.lines().any(|it| it == line), "{metrics}");
}

const TICKET: TicketId = TicketId(1);
const SENDER: UserId = UserId(7);
const ADDRESS: &str = "bert@example.com";

#[tokio::test]
async fn friend_who_is_added_again_after_finalising_is_the_same_user() {
    for version in [ClusterVersion::V1, ClusterVersion::V2] {
        let cluster = Cluster::at_version(version);
        let name = stored_texts::friend_name(TICKET, 0, SENDER, ADDRESS);
        let friend = user_id_for_email(&name);
        cluster.register_user(friend, User::named(&name), friend, request_key()).await.unwrap();

        cluster.finalize().await;

        assert_eq!(cluster.add_friend(TICKET, 0, SENDER, "Bert@example.com").await, Ok(friend));
        assert_ne!(cluster.add_friend(TICKET, 1, SENDER, ADDRESS).await.unwrap(), friend);
    }
}

#[tokio::test]
async fn friend_stays_the_same_user_if_an_attempt_from_before_finalising_arrives_late() {
    let cluster = Cluster::new();
    let friend = cluster.add_friend(TICKET, 0, SENDER, ADDRESS).await.unwrap();

    let name = stored_texts::friend_name(TICKET, 0, SENDER, ADDRESS);
    let late = user_id_for_email(&name);
    cluster.register_user(late, User::named(&name), late, request_key()).await.unwrap();

    assert_eq!(cluster.add_friend(TICKET, 0, SENDER, ADDRESS).await, Ok(friend));
}
