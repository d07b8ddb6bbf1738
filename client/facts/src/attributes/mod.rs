//! Typed access to attributes, which the cluster stores as texts (decision 0065).
//!
//! Invariants:
//! - Only the table in [`keys`] can make a [`Key`], and a key fits only one kind of [`Holder`].
//! - A value that can't be decoded fails like the read itself. Only methods named `…_or_log` go on without it.

mod encoding;
mod key;
pub mod keys;
mod map;
pub mod names;
mod patch;
mod row;
#[cfg(test)]
mod tests;
pub mod values;

use rowlock_client::{Client, Error, Principal};
use rowlock_proto::RequestKey;

pub use self::key::{Family, Holder, Key};
pub use self::map::AttributesOf;
pub use self::patch::Patch;
pub use self::row::{Copying, Erasure, Restoring, Row};

/// Reads a holder's attributes from the cluster. An unknown holder has none.
pub async fn read<H: Holder>(client: &Client, holder: H) -> Result<AttributesOf<H>, Error> {
    client.attributes(holder.stored()).await.map(AttributesOf::from_stored)
}

/// Applies a patch. The caller must have checked that `principal` may do so.
pub async fn write<H: Holder>(
    client: &Client,
    holder: H,
    patch: Patch<H>,
    principal: impl Into<Principal>,
    key: RequestKey,
) -> Result<(), Error> {
    client.set_attributes(holder.stored(), patch.stored, principal, key).await.map(drop)
}
