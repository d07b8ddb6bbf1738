//! Cache of attributes, so that a page needs no read of them. Empty maps are cached too.

use std::collections::HashMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use rowlock_client::attributes::{Attributes, Holder};
use rowlock_client::organisations::OrganisationChange;
use rowlock_client::types::ChangeKind;
use rowlock_client::{Client, Error};
use tokio::time::Instant;

use super::single_flight::SingleFlight;

/// Lifetime of cached attributes. The change feed evicts them sooner, unless it has a gap.
const TTL: Duration = Duration::from_secs(60);
/// Lifetime of a name's attributes, whose changes are not in the feed.
const NAME_TTL: Duration = Duration::from_secs(5);
/// Limit of the bytes that are stored before all entries are evicted.
const BYTES_MAX: usize = 16 << 20;
/// Memory of an entry besides its texts.
const ENTRY_BYTES: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct AttributeCache {
    entries: RwLock<Entries>,
    reads: SingleFlight<Holder>,
}

#[derive(Debug, Default)]
struct Entries {
    /// Each holder's attributes, and the time at which they expire.
    by_holder: HashMap<Holder, (Arc<Attributes>, Instant)>,
    /// Bytes stored since all entries were last evicted.
    bytes: usize,
    /// Number of invalidations so far.
    invalidations: u64,
}

impl AttributeCache {
    pub(crate) async fn get(
        &self,
        inventory: &Client,
        holder: Holder,
    ) -> Result<Arc<Attributes>, Error> {
        match self.cached(holder) {
            Some(attributes) => Ok(attributes),
            // Boxed, so that a hit has a small future.
            None => Box::pin(self.read(inventory, holder)).await,
        }
    }

    fn cached(&self, holder: Holder) -> Option<Arc<Attributes>> {
        let entries = self.entries.read().unwrap_or_else(PoisonError::into_inner);
        let (attributes, expires) = entries.by_holder.get(&holder)?;
        (Instant::now() < *expires).then(|| Arc::clone(attributes))
    }

    async fn read(&self, inventory: &Client, holder: Holder) -> Result<Arc<Attributes>, Error> {
        let ttl = match holder {
            Holder::Booking(_) => return inventory.attributes(holder).await.map(Arc::new),
            Holder::Name(_) => NAME_TTL,
            Holder::Event(_) | Holder::Venue(_) | Holder::Organisation(_) => TTL,
        };
        let _flight = self.reads.lead_or_wait(holder).await;
        if let Some(attributes) = self.cached(holder) {
            return Ok(attributes);
        }
        let invalidations =
            self.entries.read().unwrap_or_else(PoisonError::into_inner).invalidations;
        let expires = Instant::now() + ttl;
        let attributes = Arc::new(inventory.attributes(holder).await?);
        let mut entries = self.entries.write().unwrap_or_else(PoisonError::into_inner);
        // The result may predate a change that was seen during the read.
        if entries.invalidations == invalidations {
            if entries.bytes >= BYTES_MAX {
                entries.by_holder.clear();
                entries.bytes = 0;
            }
            entries.bytes += ENTRY_BYTES + attributes.bytes();
            entries.by_holder.insert(holder, (Arc::clone(&attributes), expires));
        }
        Ok(attributes)
    }

    pub(crate) fn invalidate(&self, holder: Holder) {
        // Every purchase may set a booking's attributes, which must not keep others from being cached.
        if !matches!(holder, Holder::Booking(_)) {
            let mut entries = self.entries.write().unwrap_or_else(PoisonError::into_inner);
            entries.by_holder.remove(&holder);
            entries.invalidations += 1;
        }
    }

    pub(crate) fn observe(&self, change: &ChangeKind) {
        self.invalidate(match change {
            ChangeKind::EventChanged { event, .. } => Holder::Event(*event),
            ChangeKind::VenuePut { venue } => Holder::Venue(*venue),
            ChangeKind::Organisation(OrganisationChange::Changed { organisation }) => {
                Holder::Organisation(*organisation)
            }
            _ => return,
        });
    }
}
