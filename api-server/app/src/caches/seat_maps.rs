//! Cache of serialised seat maps. Each is rendered once: a map of 200,000 seats keeps a core busy, and anybody may
//! request it.

use std::collections::HashMap;

use api_base::problem::Problem;
use bytes::Bytes;
use tokio::sync::Mutex;

/// Limit of the cache in bytes. When the cache is full, all maps are evicted, and rendered again when they are needed.
const CACHE_BYTES_MAX: usize = 256 << 20;

#[derive(Debug, Default)]
pub struct SeatMapCache(Mutex<Entries>);

#[derive(Debug, Default)]
struct Entries {
    by_tag: HashMap<String, Bytes>,
    /// Size of all maps together.
    bytes: usize,
}

impl SeatMapCache {
    /// Returns the map with this key, calling `render` if it is not cached.
    pub async fn get(
        &self,
        tag: &str,
        render: impl FnOnce() -> serde_json::Result<Vec<u8>> + Send + 'static,
    ) -> Result<Bytes, Problem> {
        // Locked while the map is rendered, so that concurrent requests for the same map find it in the cache.
        let mut entries = self.0.lock().await;
        if let Some(cached) = entries.by_tag.get(tag) {
            return Ok(cached.clone());
        }
        let map = tokio::task::spawn_blocking(render).await.map_err(|_| Problem::internal())?;
        let map = Bytes::from(map.map_err(|error| {
            tracing::error!(%error, "encoding a seat map failed");
            Problem::internal()
        })?);
        if entries.bytes + map.len() > CACHE_BYTES_MAX {
            *entries = Entries::default();
        }
        entries.bytes += map.len();
        entries.by_tag.insert(tag.to_owned(), map.clone());
        Ok(map)
    }
}
