//! Spreads the feeds of many clients over a shard's replicas, and keeps them spread.
//!
//! Each client has a *preferred* replica of each shard, by its position in the fleet. The leader is one of them: with
//! three replicas, two followers alone would each serve one and a half times their share.
//!
//! A feed leaves its replica when that fails, and nothing else would bring it back. So each feed is reviewed every ten
//! seconds, in the background:
//!
//! | what can go wrong | what happens |
//! |---|---|
//! | the preferred replica is down, cut off, or still catching up | it fails the probe, and the feed stays where it is |
//! | it was replaced, and no call has noticed | the review compares the map with that of the feed's node |
//! | it has no older changes, because it began with a snapshot | only watchers that have caught up start a review |
//! | it fails right after the probe | the feed moves on, as after any failure |

use rowlock_proto::NodeId;

use crate::transport::client::Client;
use crate::transport::connection::Health;
use crate::transport::probe;
use crate::transport::shard_map::{Node, ShardMap};
use crate::transport::shared_feed::{FeedKey, Review};

impl Client {
    /// Returns the node at which to open a feed. `failed` is the node at which the watcher's last one failed.
    pub(crate) fn feed_node<'a>(
        &self,
        map: &'a ShardMap,
        key: FeedKey,
        failed: Option<NodeId>,
    ) -> Option<&'a Node> {
        let mut nodes = map.feed_replicas(key.shard, self.fleet_position())?;
        let index_of = |id: NodeId| nodes.iter().position(|node| node.id == id);

        // The node of the other watchers' feed is known to work, whereas the preferred one may be silent.
        let first = match failed {
            Some(failed) => index_of(failed).map(|index| index + 1),
            None => self.shared_feeds().node(key).and_then(index_of),
        };
        nodes.rotate_left(first.unwrap_or(0));

        let connected = nodes.iter().find(|node| node.connection.health() == Health::Up);
        connected.or(nodes.first()).copied()
    }

    /// Moves a feed to the preferred replica, if it is elsewhere and that replica is up to date.
    pub(crate) async fn review_feed(self, review: Review) {
        self.update_replicas(review.node).await;

        let map = self.shard_map();
        let nodes = map.feed_replicas(review.shard, self.fleet_position()).unwrap_or_default();
        let (Some(&preferred), Some(slot)) = (nodes.first(), map.slot_of(review.shard)) else {
            return;
        };

        if preferred.id != review.node && probe::is_current(preferred, slot).await {
            review.move_feed();
        }
    }
}
