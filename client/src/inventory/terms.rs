//! Terms of sale of an event: limits, fees, taxes, ticket types, capacities, promotions, and channels with the places
//! allocated to them.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::terms_command::Kind as Ask;
use rowlock_proto::{BookingId, EventId, RequestKey, UserId, v1};
pub use rowlock_types::terms::{Day, FeeKind as Sum, Limits, TicketType, TypePrice};

use crate::model::error::Error;
use crate::model::principal::Principal;
pub use crate::model::types::changes::TermsChange;
use crate::model::types::{Answered, Booking, Cart, RefundPolicy};
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, booking, case, done};

/// A fee on top of the prices of the places.
#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = Fee)]
pub struct Fee {
    pub name: String,
    #[wire(name = kind)]
    pub sum: Sum,
    /// Indexes into the map's categories; none: all.
    pub categories: Vec<u32>,
}

/// A promotion code and its discount. It never changes.
#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = Promotion)]
pub struct Promotion {
    pub code: String,
    pub discount: Sum,
    pub categories: Vec<u32>,
    /// Largest number of live bookings that may use it, in total and for one user; 0: any number.
    pub uses_max: u32,
    pub uses_per_user_max: u32,
    /// Smallest number of places in a booking that may use it.
    pub places_min: u32,
    /// Start and end of the period in which it can be applied; 0: no limit.
    pub from_ms: u64,
    pub until_ms: u64,
    pub closed: bool,
}

/// A sales channel: a presale, a sponsor, the box office.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = Channel)]
pub struct Channel {
    pub name: String,
    /// Start and end of sales through the channel; 0: those of the event.
    pub opens_ms: u64,
    pub closes_ms: u64,
    /// Largest number of places that may be held or sold through it at one time; 0: any number.
    pub places_max: u32,
    /// Places that are allocated to it: category and count.
    pub quotas: Vec<(u32, u32)>,
    /// It is closed, and the places allocated to it went back to all.
    pub released: bool,
}

/// An access code, and the live bookings that have it.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = CodeUse)]
pub struct AccessCode {
    pub code: String,
    pub channel: String,
    /// 0: any number.
    pub uses_max: u32,
    pub uses: u32,
    pub revoked: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = EventTerms)]
#[non_exhaustive]
pub struct EventTerms {
    pub limits: Limits,
    /// Fees in force.
    pub fees: Vec<Fee>,
    pub taxes: Vec<Tax>,
    pub price_rules: PriceRules,
    /// Ticket types on sale, in order, with the price of a place of each category.
    pub ticket_types: Vec<(TicketType, Vec<u64>)>,
    /// Capacities, each with the number of tickets that are held or sold.
    pub capacities: Vec<(Capacity, u32)>,
    pub refund_policy: Option<RefundPolicy>,
    /// Promotions, each with the number of live bookings that use it.
    pub promotions: Vec<(Promotion, u32)>,
    /// Channels, each with the number of places that are held or sold through it, and the seats that are allocated to
    /// it by name.
    pub channels: Vec<(Channel, u32, Vec<u32>)>,
    /// A page of the access codes, and whether there are more.
    pub codes: Vec<AccessCode>,
    pub more_codes: bool,
}

/// A tax rate, and the categories and fees that it applies to. If several apply, the first counts.
#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = Tax)]
pub struct Tax {
    pub name: String,
    /// Thousandths of a percent.
    pub rate: u32,
    /// True if prices and fees include the tax; otherwise, it is added.
    pub included: bool,
    /// Indexes into the map's categories, and names of fees. If both are empty, the tax applies to everything.
    pub categories: Vec<u32>,
    pub fees: Vec<String>,
}

/// A limit on the tickets of some types: a hall has a capacity for each day, and passes count on several days.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = Capacity)]
pub struct Capacity {
    pub name: String,
    /// Tickets that may be held or sold at one time.
    pub places: u32,
    /// Names of the types that count towards it.
    pub ticket_types: Vec<String>,
    /// Day on which each of these tickets is valid once; `None`: this capacity sets no day.
    pub day: Option<Day>,
}

impl EventTerms {
    /// Tickets of a type that are left; `None`: as many as there are places.
    pub fn tickets_left(&self, ticket_type: &str) -> Option<u32> {
        let its = self.capacities_of(ticket_type);
        its.map(|(capacity, tickets)| capacity.places.saturating_sub(*tickets)).min()
    }

    /// Returns the days on which tickets of a type are valid; if there are none, they are valid once, on any day.
    pub fn days_of(&self, ticket_type: &str) -> Vec<Day> {
        let mut days: Vec<Day> =
            self.capacities_of(ticket_type).filter_map(|(capacity, _)| capacity.day).collect();
        days.sort_unstable_by_key(|day| day.from_ms);
        days
    }

    fn capacities_of(&self, ticket_type: &str) -> impl Iterator<Item = &(Capacity, u32)> {
        let counts = move |it: &Capacity| it.ticket_types.iter().any(|name| name == ticket_type);
        self.capacities.iter().filter(move |(capacity, _)| counts(capacity))
    }
}

/// Options of an event's taxes and fees, as ascending indexes into them.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire)]
#[wire(message = PriceRules, or_default)]
#[non_exhaustive]
pub struct PriceRules {
    /// Taxes that are charged besides the first other tax that fits.
    pub additional_taxes: Vec<u32>,
    /// Fees that are not charged for places that cost nothing.
    pub waived_fees: Vec<u32>,
}

impl Client {
    commands! {
        principal: UserId;

        /// Replaces the limits per order and user, for holds from now on.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn set_limits(event: EventId, limits: Limits) -> () {
            let ask = v1::SetLimits { event: event.into_wire(), limits: limits.into_wire() };
            terms_command(Ask::SetLimits(ask))
        } => done;

        /// Sets the fees from now on; existing bookings keep theirs.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn set_fees(event: EventId, fees: Vec<Fee>) -> () {
            let fees = fees.into_wire();
            let ask = v1::SetFees { event: event.into_wire(), fees };
            terms_command(Ask::SetFees(ask))
        } => done;

        /// Sets a price for each category of the map. Places that are held or sold keep their price.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn reprice(event: EventId, prices: Vec<u64>) -> () {
            let ask = v1::Reprice { event: event.into_wire(), prices };
            terms_command(Ask::Reprice(ask))
        } => done;

        /// Adds a channel, or moves the times of one.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn put_channel(event: EventId, channel: Channel) -> () {
            let channel = channel.into_wire();
            let ask = v1::PutChannel { event: event.into_wire(), channel };
            terms_command(Ask::PutChannel(ask))
        } => done;

        /// Keeps free seats for a channel, all or none.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn keep_seats(event: EventId, channel: &str, seats: &[u32]) -> () {
            let channel = channel.to_owned();
            let seats = seats.to_vec();
            let ask = v1::KeepSeats { event: event.into_wire(), channel, seats };
            terms_command(Ask::KeepSeats(ask))
        } => done;

        /// Returns kept seats to general sale.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn free_seats(event: EventId, seats: &[u32]) -> () {
            let ask = v1::FreeSeats { event: event.into_wire(), seats: seats.to_vec() };
            terms_command(Ask::FreeSeats(ask))
        } => done;

        /// Closes a channel for good, and returns everything allocated to it to general sale.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn release_channel(event: EventId, channel: &str) -> () {
            let channel = channel.to_owned();
            let ask = v1::ReleaseChannel { event: event.into_wire(), channel };
            terms_command(Ask::ReleaseChannel(ask))
        } => done;

        /// Adds access codes for a channel, each for this number of live bookings; 0: any number.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn add_codes(event: EventId, channel: &str, uses_max: u32, codes: Vec<String>) -> () {
            let channel = channel.to_owned();
            let ask = v1::AddCodes { event: event.into_wire(), channel, uses_max, codes };
            terms_command(Ask::AddCodes(ask))
        } => done;

        /// Revokes access codes: they can't be used for further holds. Existing holds and sales stay.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn revoke_codes(event: EventId, codes: Vec<String>) -> () {
            let ask = v1::RevokeCodes { event: event.into_wire(), codes };
            terms_command(Ask::RevokeCodes(ask))
        } => done;

        /// Adds a promotion code. It can be closed, but not changed.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn add_promotion(event: EventId, promotion: Promotion) -> () {
            let promotion = promotion.into_wire();
            let ask = v1::AddPromotion { event: event.into_wire(), promotion };
            terms_command(Ask::AddPromotion(ask))
        } => done;

        /// Closes a promotion: no more bookings get it; those that have it keep it.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn close_promotion(event: EventId, code: &str) -> () {
            let ask = v1::ClosePromotion { event: event.into_wire(), code: code.to_owned() };
            terms_command(Ask::ClosePromotion(ask))
        } => done;

        /// Applies a promotion to a live hold, in place of an earlier one. An empty code removes it.
        ///
        /// Rights: the cluster accepts only the booking's user and `CLUSTER`.
        pub async fn apply_promotion(id: BookingId, code: &str) -> Booking {
            let ask = v1::ApplyPromotion { booking: id.into_wire(), code: code.to_owned() };
            terms_command(Ask::ApplyPromotion(ask))
        } => booking;

        /// Holds several kinds of places, all or none, for somebody with an access code.
        ///
        /// Rights: acts for `principal`, whom the caller must have authenticated.
        #[doc(hidden)]
        pub async fn hold_with_code(event: EventId, cart: Cart, code: &str) -> Booking {
            let cart = Some(cart.in_event(event));
            let ask = Ask::Hold(v1::HoldWithCode { cart, code: code.to_owned() });
            terms_command(ask)
        } => booking;

        /// Sets the taxes from now on; existing bookings keep theirs.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn set_taxes(event: EventId, taxes: Vec<Tax>) -> () {
            let taxes = taxes.into_wire();
            let ask = v1::SetTaxes { event: event.into_wire(), taxes };
            terms_command(Ask::SetTaxes(ask))
        } => done;

        /// Sets the ticket types on sale from now on, in this order; places for which no type is named are of the
        /// first. Places that are held or sold keep their type.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn set_ticket_types(event: EventId, types: Vec<TicketType>) -> () {
            let types = types.into_wire();
            let ask = v1::SetTicketTypes { event: event.into_wire(), types };
            terms_command(Ask::SetTicketTypes(ask))
        } => done;

        /// Limits how many tickets of some types may be held or sold together from now on. Refused if more already are.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn set_capacities(event: EventId, capacities: Vec<Capacity>) -> () {
            let capacities = capacities.into_wire();
            let ask = v1::SetCapacities { event: event.into_wire(), capacities };
            terms_command(Ask::SetCapacities(ask))
        } => done;
    }

    /// The terms of an event, with access codes from number `after_code` on.
    pub async fn terms(
        &self,
        event: EventId,
        after_code: u32,
        limit: u32,
    ) -> Result<Answered<EventTerms>, Error> {
        let query = v1::GetTerms { event: event.into_wire(), after_code, limit, summary: false };
        self.read(event.slot(), Query::GetTerms(query), case!(Found::EventTerms)).await
    }

    /// Like [`Client::set_taxes`]. The taxes at the ascending indexes `additional` are charged besides the first other
    /// tax that fits.
    ///
    /// Rights: the cluster checks none; the caller must.
    #[doc(hidden)]
    pub async fn set_additional_taxes(
        &self,
        event: EventId,
        taxes: Vec<Tax>,
        additional: Vec<u32>,
        principal: UserId,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        if additional.is_empty() {
            return self.set_taxes(event, taxes, principal, key).await;
        }
        let taxes = taxes.into_wire();
        let ask = v1::SetAdditionalTaxes { event: event.into_wire(), taxes, additional };
        self.write(event.slot(), principal, key, terms_command(Ask::SetAdditionalTaxes(ask)), done)
            .await
    }

    /// Like [`Client::set_fees`]. The fees at the ascending indexes `waived` are not charged for places that cost
    /// nothing.
    ///
    /// Rights: the cluster checks none; the caller must.
    #[doc(hidden)]
    pub async fn set_waivable_fees(
        &self,
        event: EventId,
        fees: Vec<Fee>,
        waived: Vec<u32>,
        principal: UserId,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        if waived.is_empty() {
            return self.set_fees(event, fees, principal, key).await;
        }
        let ask = v1::SetWaivableFees { event: event.into_wire(), fees: fees.into_wire(), waived };
        self.write(event.slot(), principal, key, terms_command(Ask::SetWaivableFees(ask)), done)
            .await
    }

    /// Takes all fees off a live hold that was made at the desk; its taxes stay. The caller must have checked that
    /// `seller` may sell. Safe to repeat.
    ///
    /// Rights: acts as `CLUSTER`; the caller checks who is asking.
    #[doc(hidden)]
    pub async fn waive_fees(
        &self,
        id: BookingId,
        seller: UserId,
        key: RequestKey,
    ) -> Result<Answered<Booking>, Error> {
        let ask = Ask::WaiveFees(v1::WaiveFees { booking: id.into_wire() });
        let kind = terms_command(ask);
        self.write(id.slot(), Principal::seller(seller), key, kind, booking).await
    }

    /// Like [`Client::terms`], without the access codes and without the seats that are allocated to each channel. Use
    /// it for prices, fees and ticket types: the seats of a large season make the full terms slow to read.
    #[doc(hidden)]
    pub async fn terms_summary(&self, event: EventId) -> Result<Answered<EventTerms>, Error> {
        let query =
            v1::GetTerms { event: event.into_wire(), after_code: 0, limit: 0, summary: true };
        self.read(event.slot(), Query::GetTerms(query), case!(Found::EventTerms)).await
    }
}

pub(crate) const fn terms_command(ask: Ask) -> Kind {
    Kind::Terms(v1::TermsCommand { kind: Some(ask) })
}
