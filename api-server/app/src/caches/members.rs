//! Cache of organisations and their members, at most a few seconds old.

use std::collections::HashMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use rowlock_client::organisations::Organisation;
use rowlock_client::types::OrganisationId;
use rowlock_client::{Client, Error};
use tokio::time::Instant;

/// Lifetime of a cached organisation. A member who is removed or gets another role keeps the old rights for this long
/// on the other servers.
const TTL: Duration = Duration::from_secs(5);
/// Size of the cache. When the cache is full, all organisations are evicted, and read again when they are needed.
const ORGANISATIONS_MAX: usize = 4_096;

/// A cached organisation (`None` if it doesn't exist), and the time at which its read began.
type Entry = (Option<Arc<Organisation>>, Instant);

#[derive(Debug, Default)]
pub struct OrganisationCache(RwLock<Entries>);

#[derive(Debug, Default)]
struct Entries {
    by_id: HashMap<OrganisationId, Entry>,
    /// Number of invalidations so far.
    invalidations: u64,
}

impl OrganisationCache {
    /// Returns the organisation as it was at most [`TTL`] ago.
    pub async fn get(
        &self,
        inventory: &Client,
        id: OrganisationId,
    ) -> Result<Option<Arc<Organisation>>, Error> {
        self.get_since(inventory, id, None).await
    }

    /// Like [`Self::get`], but the result has every change that was made before `since`.
    pub(crate) async fn get_since(
        &self,
        inventory: &Client,
        id: OrganisationId,
        since: Option<Instant>,
    ) -> Result<Option<Arc<Organisation>>, Error> {
        let (cached, invalidations) = {
            let entries = self.0.read().unwrap_or_else(PoisonError::into_inner);
            (entries.by_id.get(&id).cloned(), entries.invalidations)
        };
        if let Some((organisation, read)) = cached
            && read.elapsed() < TTL
            && Some(read) > since
        {
            return Ok(organisation);
        }
        // Take the time before sending the request, since the answer may be delayed on its way.
        let read = Instant::now();
        let organisation = match inventory.organisation(id).await {
            Ok(found) => Some(Arc::new(found.value)),
            Err(Error::Refused(_)) => None,
            Err(error) => return Err(error),
        };
        let mut entries = self.0.write().unwrap_or_else(PoisonError::into_inner);
        // The result is not cached if this server changed an organisation during the read. The result may predate that
        // change, and caching it could restore a removed member.
        if entries.invalidations == invalidations {
            if entries.by_id.len() >= ORGANISATIONS_MAX {
                entries.by_id.clear();
            }
            entries.by_id.insert(id, (organisation.clone(), read));
        }
        Ok(organisation)
    }

    /// Evicts an organisation that this server has changed, so that the next request reads it again.
    pub fn invalidate(&self, id: OrganisationId) {
        let mut entries = self.0.write().unwrap_or_else(PoisonError::into_inner);
        entries.by_id.remove(&id);
        entries.invalidations += 1;
    }
}
