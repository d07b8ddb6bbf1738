//! Descriptive data of events, venues, organisations, bookings and names, as a small map from keys to texts.

use rowlock_proto::v1;
use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Ask;
use rowlock_proto::v1::query_reply::Kind as Found;
pub use rowlock_types::attributes::{AttributePatch, Attributes, Holder};

use crate::model::error::Error;
use crate::model::principal::Principal;
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, case, done};

/// Key of the attribute with which `rowlock-api` leaves the sale of an event to the organiser's own shop.
pub const SOLD_BY_API: &str = rowlock_types::attributes::SOLD_BY_API;

impl Client {
    commands! {
        principal: impl Into<Principal>;

        /// Changes a holder's attributes.
        ///
        /// A key has 1 to 64 bytes of `a-z 0-9 . - _`, and a value at most 8,192 bytes. A holder has at most 64 keys,
        /// and 32,768 bytes in all; a booking has 1,024 bytes.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn set_attributes(holder: Holder, patch: AttributePatch) -> () {
            let set = v1::SetAttributes { holder: holder.into_wire(), patch: patch.into_wire() };
            Kind::SetAttributes(set)
        } => done;
    }

    /// Returns a holder's attributes. An unknown holder has none.
    pub async fn attributes(&self, holder: Holder) -> Result<Attributes, Error> {
        let query = v1::GetAttributes { holder: holder.into_wire(), season_records: false };
        let query = Ask::GetAttributes(query);
        Ok(self.read(holder.slot(), query, case!(Found::Attributes)).await?.value)
    }
}
