//! Reservations, with which a change of several bookings gets its new places on all of them or on none.
//!
//! Reserve the places for each booking. If all succeed, exchange or amend each. In either case, end each reservation.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::{BookingId, v1};
pub use rowlock_types::reservations::{RESERVING_MS_MAX, Reservation, WantedPlaces};
pub use rowlock_types::stored_texts::RESERVED_REASON;

use crate::model::principal::Principal;
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, done};

#[doc(hidden)]
impl Client {
    commands! {
        principal: impl Into<Principal>;

        /// Checks the exchange of a paid booking, or the amendment of an unpaid renewal, and keeps the places that it would
        /// gain. Only that booking can take them, until the reservation ends.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn reserve_places(id: BookingId, reservation: Reservation, wanted: WantedPlaces) -> () {
            let (reservation, wanted) = (Some(reservation.into_wire()), Some(wanted.into_wire()));
            Kind::ReservePlaces(v1::ReservePlaces { booking: id.into_wire(), reservation, wanted })
        } => done;

        /// Frees the places that the booking has not taken. From then on, the reservation can't be made again.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn end_reservation(id: BookingId, reservation: Reservation) -> () {
            let reservation = Some(reservation.into_wire());
            Kind::EndReservation(v1::EndReservation { booking: id.into_wire(), reservation })
        } => done;
    }
}
