//! An organisation's own shop: its right to act for its customers, and its data about their orders.
//!
//! A shop is an API key of an organisation that may sell. Its customers have no accounts. Their users are hashes of the
//! organisation and the shop's id for them, so no id can name an account or another shop's customer.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use api_domain::movements::direct_sale;
use api_domain::purchase::MOVED_BOOKINGS_MAX;
use api_payments::saga::attached_intent_id;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::types::{
    Booking, BookingId, EXTERNAL_INTENT_PREFIX, OrganisationId, Tender, UserId,
};
use rowlock_client::{Error, engine};
use rowlock_facts::attributes::keys::booking::{CUSTOMER, METADATA, REFERENCE};
use rowlock_facts::attributes::{Patch, keys, names};
use rowlock_proto::ErrorCode;
use serde_json::{Map, Value};

use super::{Permission, find, moves};
use crate::app::{App, Call};
use crate::fields::check_id;
use crate::identity::caller::{Caller, ShopCustomer};

/// Longest id of a customer or an order, and largest metadata. All three fit into a booking's attributes.
pub const ID_BYTES_MAX: usize = 128;
pub const METADATA_BYTES_MAX: usize = 640;
/// Stored before the name of a shop's provider. Programs on the client crate recover payments by name in the whole
/// cluster, and their names can't begin with this.
pub(crate) const PROVIDER_PREFIX: &str = "http/";
const CONCURRENT_READS_MAX: usize = 16;

#[derive(Clone, Copy, Debug)]
pub struct Shop {
    pub organisation: OrganisationId,
}

impl Shop {
    pub fn of(caller: &Caller) -> Result<Self, Problem> {
        match caller.organisation_role {
            Some((organisation, role)) if Permission::Sell.is_granted_to_member(role) => {
                Ok(Self { organisation })
            }
            Some(_) | None => Err(Problem::new(
                ErrorCode::NotAllowed,
                "this requires an API key of an organisation, with the role seller or manager",
            )),
        }
    }

    /// Like [`Self::of`], for a path that names the organisation by its id or as `me`.
    pub fn named(caller: &Caller, id: &str) -> Result<Self, Problem> {
        let shop = Self::of(caller)?;
        if id == "me" || id.parse() == Ok(shop.organisation) {
            Ok(shop)
        } else {
            Err(Problem::organisation_not_found())
        }
    }

    /// Returns the id of one of the organisation's events.
    pub async fn event(self, app: &App, id: &str) -> Result<rowlock_proto::EventId, Problem> {
        let event = find::optional(app.cached_event(find::event_id(id)?).await)?;
        let own = event.filter(|it| it.spec.organisation == Some(self.organisation));
        Ok(own.ok_or_else(Problem::event_not_found)?.id)
    }

    /// Returns the customer of a booking; `None` if the organisation sold it in another way.
    pub async fn customer_of(
        self,
        app: &App,
        booking: &Booking,
    ) -> Result<Option<String>, Problem> {
        if find::organiser_of_event(app, booking.event).await? != Some(self.organisation) {
            return Err(Problem::booking_not_found());
        }
        Ok(order_facts(app, booking).await?.map(|it| it.customer))
    }

    /// Returns a caller with the rights of this customer, and none of the key's.
    pub fn act_for(self, customer: &str) -> Result<Caller, Problem> {
        check_id("customer", customer, ID_BYTES_MAX)?;
        Ok(Caller {
            scopes: Some(Vec::new()),
            shop: Some(Box::new(ShopCustomer {
                organisation: self.organisation,
                id: customer.to_owned(),
            })),
            ..Caller::guest(self.user_of(customer))
        })
    }

    fn user_of(self, customer: &str) -> UserId {
        engine::Customer::new(&self.organisation.to_string(), customer).into()
    }
}

/// A shop's own data about an order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShopOrder {
    pub customer: String,
    pub reference: Option<String>,
    pub metadata: Option<Map<String, Value>>,
}

impl ShopOrder {
    /// Returns the patch that stores the data with a booking that has none yet.
    pub(crate) fn patch(&self) -> Patch<BookingId> {
        Patch::default()
            .only_if(CUSTOMER, None)
            .set(CUSTOMER, self.customer.clone())
            .set_or_remove(REFERENCE, self.reference.clone())
            .set_or_remove(METADATA, self.metadata.clone())
    }
}

/// True if a provider that this server does not know has the booking's latest payment.
pub fn is_paid_externally(booking: &Booking) -> bool {
    booking.intent.starts_with(EXTERNAL_INTENT_PREFIX)
}

/// True if the booking's latest payment is with one of this server's providers.
pub(crate) fn is_paid_here(booking: &Booking) -> bool {
    attached_intent_id(&booking.intent).is_some() && !is_paid_externally(booking)
}

/// Returns a provider's name as its shop gave it.
pub(crate) fn provider_name(stored: &str) -> String {
    stored.strip_prefix(PROVIDER_PREFIX).unwrap_or(stored).to_owned()
}

/// Stores the id of a customer who has joined a waitlist. The cluster makes the offer, and knows only its hash.
pub(crate) async fn note_waiting(Call { app, caller, request }: &Call) -> Result<(), Problem> {
    let Some(customer) = &caller.shop else { return Ok(()) };
    let patch = Patch::default().set(keys::shop_customer::ID, customer.id.clone());
    let stored = Box::pin(app.set_attributes(
        names::ShopCustomer::of(caller.user),
        patch,
        caller.user,
        request.step_key(),
    ));
    Ok(stored.await?)
}

/// Returns `None` unless the order is that of a shop's customer. A moved order has the data of the first one.
pub async fn order_facts(app: &App, booking: &Booking) -> Result<Option<ShopOrder>, Error> {
    let Some(organisation) = find::organiser_of_event(app, booking.event).await? else {
        return Ok(None);
    };
    let mut earlier = None;
    for _ in 0..MOVED_BOOKINGS_MAX {
        let current = earlier.as_ref().unwrap_or(booking);
        if let Some(facts) = Box::pin(stored_facts(app, current)).await? {
            let is_own = Shop { organisation }.user_of(&facts.customer) == booking.user;
            return Ok(is_own.then_some(facts));
        }
        // Each move is recorded with its orders' money.
        if current.extras.money.is_none() {
            break;
        }
        let order = Box::pin(app.inventory.order(current.id)).await?.value;
        let Some(old) = Box::pin(moves::predecessor(app, &order, &order.ledger)).await? else {
            break;
        };
        earlier = Some(old.order.booking);
    }
    Ok(None)
}

/// Returns the data that is stored for this very booking. A waitlist's offer has only its customer.
async fn stored_facts(app: &App, booking: &Booking) -> Result<Option<ShopOrder>, Error> {
    if booking.extras.waiter.is_some() {
        let stored = app.fresh_attributes(names::ShopCustomer::of(booking.user)).await?;
        let customer = stored.get(keys::shop_customer::ID)?;
        return Ok(customer.map(|customer| ShopOrder {
            customer,
            reference: None,
            metadata: None,
        }));
    }

    let stored = app.fresh_attributes(booking.id).await?;
    let Some(customer) = stored.get(CUSTOMER)? else { return Ok(None) };
    Ok(Some(ShopOrder {
        customer,
        reference: stored.get(REFERENCE)?,
        metadata: stored.get(METADATA)?,
    }))
}

/// Like [`order_facts`], for lists. Orders that were paid here or at the desk are skipped, and so cost no read.
pub(crate) async fn facts_of_all(
    app: &App,
    bookings: &[Booking],
) -> Result<BTreeMap<BookingId, ShopOrder>, Error> {
    let mut reads = Vec::new();
    for booking in bookings {
        if !is_paid_here(booking) && direct_sale(booking).is_none_or(|it| it.tender == Tender::Free)
        {
            reads.push(async move {
                Ok::<_, Error>(
                    Box::pin(order_facts(app, booking)).await?.map(|it| (booking.id, it)),
                )
            });
        }
    }
    let found: Vec<_> = stream::iter(reads).buffered(CONCURRENT_READS_MAX).try_collect().await?;
    Ok(found.into_iter().flatten().collect())
}
