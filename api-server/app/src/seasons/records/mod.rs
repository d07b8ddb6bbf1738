//! The stored records of seasons and subscriptions.
//!
//! From cluster version 5 on, they are typed records, which the core's rules read. Earlier releases stored attributes.
//!
//! Invariants:
//! - Only this module knows those attributes. All other code sees the typed records, also before finalising.
//! - A typed record is preferred to the attributes, which are not updated once it exists.
//! - A date has a season's `DateSeason` only once all leads of that season on the date have their `Subscription`.

pub(crate) mod dates;
pub mod facts;
pub(crate) mod migration;
pub(crate) mod offer_email;
pub mod subscription;

use rowlock_client::seasons::ConcessionPrice;
use rowlock_facts::attributes::values::Concession;

/// Returns concessions as the typed records have them.
pub(crate) fn typed_concessions(concessions: &[Concession]) -> Vec<ConcessionPrice> {
    let typed =
        |it: &Concession| ConcessionPrice { name: it.name.clone(), prices: it.prices.clone() };
    concessions.iter().map(typed).collect()
}

/// Returns concessions as attributes and the goals of operations have them.
pub(crate) fn plain_concessions(concessions: &[ConcessionPrice]) -> Vec<Concession> {
    let plain =
        |it: &ConcessionPrice| Concession { name: it.name.clone(), prices: it.prices.clone() };
    concessions.iter().map(plain).collect()
}
