//! Reads the bookings of a purchase, and the caller's rights to their events.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use api_domain::purchase::{Actor, MOVED_BOOKINGS_MAX, Progress, Purchase, Walk, Wanted};
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, try_join_all};
use rowlock_client::types::BookingId;
use rowlock_client::{Answered, Error};
use rowlock_proto::ErrorCode;

use super::find::organiser_of_event;
use super::{Permission, is_allowed_for_event};
use crate::app::App;
use crate::identity::caller::Caller;

/// Returns the purchase of an order that was just read. An order without links costs no query. If the order was read with
/// its event, so are the others.
pub fn of(app: &App, order: StoredOrder) -> BoxFuture<'_, Result<Purchase, Error>> {
    let with_events = order.related.is_some();
    complete(order, move |wanted| read_member(app, wanted, with_events).boxed())
}

/// Like [`of`], but fails soon if another date's shard does not answer, so that other orders' emails don't wait behind it.
pub(crate) fn unless_silent(
    app: &App,
    order: StoredOrder,
) -> BoxFuture<'_, Result<Purchase, Error>> {
    let with_events = order.related.is_some();
    complete(order, move |wanted| {
        let slot = match wanted {
            Wanted::Id(id) => id.slot(),
            Wanted::Reference { reference, .. } => reference.0.slot(),
        };
        let reading = read_member(app, wanted, with_events).boxed();
        app.silent_shards.read(app.inventory.shard_of(slot), reading).boxed()
    })
}

/// Reads the other bookings of an order's purchase with `read_one`.
fn complete<'a>(
    order: StoredOrder,
    read_one: impl Fn(Wanted) -> BoxFuture<'a, Result<Option<StoredOrder>, Error>> + Send + Sync + 'a,
) -> BoxFuture<'a, Result<Purchase, Error>> {
    let mut walk = Walk::new(order);

    Box::pin(async move {
        loop {
            let needed = match walk.progress() {
                Progress::Done(purchase) => return Ok(purchase),
                Progress::Needs(needed) => needed,
            };

            let reads: Vec<_> = needed.iter().copied().map(&read_one).collect();
            for (wanted, order) in needed.into_iter().zip(try_join_all(reads).await?) {
                walk.supply(wanted, order);
            }
        }
    })
}

pub fn read(app: &App, id: BookingId) -> BoxFuture<'_, Result<Purchase, Error>> {
    Box::pin(async move { of(app, app.inventory.order(id).await?.value).await })
}

/// Like [`of`], once all parts of the payment have followed their lead.
pub(crate) async fn sold(app: &App, order: StoredOrder) -> Result<Purchase, Error> {
    let purchase = of(app, order).await?;
    let open: Vec<_> = purchase.paid_together().filter_map(StoredOrder::as_open_part).collect();
    if open.is_empty() {
        return Ok(purchase);
    }

    for part in open {
        Box::pin(app.inventory.settle_parts(part)).await?;
    }
    read(app, purchase.named().id).await
}

/// Returns the root of an order's purchase; `None` if that is the order itself. It reads only the bookings on the way there,
/// so the shards of other dates may be down.
pub(crate) async fn root_of(
    app: &App,
    order: &StoredOrder,
) -> Result<Option<Box<StoredOrder>>, Error> {
    let mut earlier: Option<Box<StoredOrder>> = None;
    for _ in 0..=MOVED_BOOKINGS_MAX {
        let Some(wanted) = Wanted::towards_root(earlier.as_deref().unwrap_or(order)) else { break };
        let Some(next) = Box::pin(read_member(app, wanted, false)).await? else { break };
        earlier = Some(Box::new(next));
    }
    Ok(earlier)
}

/// Returns `None` if the booking does not exist. Any other refusal is an error, or a change would silently miss a member.
pub(super) async fn read_member(
    app: &App,
    wanted: Wanted,
    with_event: bool,
) -> Result<Option<StoredOrder>, Error> {
    let found = match wanted {
        Wanted::Id(id) if with_event => app.inventory.order_with_event(id).await,
        Wanted::Id(id) => app.inventory.order(id).await,
        Wanted::Reference { reference, .. } => app.inventory.order_by_locator(reference.0).await,
    };
    let order = match found {
        Ok(Answered { value, .. }) => value,
        Err(error) if error.code() == Some(ErrorCode::BookingNotFound) => return Ok(None),
        Err(error) => return Err(error),
    };

    let Wanted::Reference { event, .. } = wanted else { return Ok(Some(order)) };
    let is_meant = order.event != event
        && Box::pin(organiser_of_event(app, order.event)).await?
            == Box::pin(organiser_of_event(app, event)).await?;
    Ok(is_meant.then_some(order))
}

/// Returns true if only the desk can hand out the buyer's tickets of an order, so that its sellers stand for the buyer.
pub(crate) async fn is_served_by_desk(app: &App, order: &StoredOrder) -> Result<bool, Error> {
    let has_customer = Owner::of(order).customer().is_some();
    // Most orders are decided here, without reading their purchase.
    if !has_customer || buyer_email(order).is_some() {
        return Ok(!has_customer);
    }
    is_purchase_served_by_desk(app, &of(app, order.clone()).await?).await
}

/// Like [`is_served_by_desk`], for the named order of a purchase that was read already.
pub(crate) async fn is_purchase_served_by_desk(
    app: &App,
    purchase: &Purchase,
) -> Result<bool, Error> {
    let order = purchase.named();
    let Some(customer) = Owner::of(order).customer() else { return Ok(true) };
    if buyer_email(order).is_some() {
        return Ok(false);
    }
    if purchase.is_served_by_desk() {
        return Ok(true);
    }

    // Its tickets stay valid when an account is deleted, and a change of seats gives them new codes.
    Ok(order.state.was_sold() && app.inventory.account(customer).await?.value.deleted)
}

/// Describes a caller who has a right to the named booking. `is_staff` says whether they have the permission for its event.
/// If not, they act as its buyer on all dates.
pub async fn actor(
    app: &App,
    caller: &Caller,
    purchase: &Purchase,
    (permission, is_staff): (Permission, bool),
) -> Result<Actor, Problem> {
    let events: BTreeSet<_> =
        purchase.bookings().filter(|_| is_staff).map(|order| order.event).collect();

    let mut staff_of = BTreeSet::new();
    for event in events {
        if event == purchase.named().event
            || Box::pin(is_allowed_for_event(app, caller, permission, event)).await?
        {
            staff_of.insert(event);
        }
    }
    Ok(Actor { user: caller.user, by_link: caller.order.is_some(), staff_of })
}
