//! Checks who may buy a new season ticket, and holds its lead.

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::seasons::{SeasonDate, SeasonHold};
use rowlock_client::types::{BookingState, Buyer, Cart, Event};
use rowlock_client::{Answered, Error};
use rowlock_proto::ErrorCode;

use super::buyers::{GuestPlaces, cart_size, require_eligible};
use crate::app::Call;
use crate::money::risk_checks;
use crate::places::SEATS_MAX;
use crate::seasons::holds::{SeasonTicket, complete, ended, hold_date};
use crate::seasons::stock::Plans;
use crate::seasons::{Season, SeasonStatus, concessions};

/// Returns the record of a new season ticket for these places.
pub(super) fn record_of(season: &Season, cart: &Cart) -> Result<SeasonDate, Problem> {
    match cart_size(cart) as usize {
        0 => return Err(Problem::new(ErrorCode::NoSeats, "choose at least one place")),
        1..=SEATS_MAX => {}
        _ => {
            return Err(Problem::new(
                ErrorCode::TooManySeats,
                format!("a season ticket has at most {SEATS_MAX} places"),
            ));
        }
    }
    let mut record = SeasonDate::default();
    (record.season, record.seats) = (season.id.clone(), cart.seats.clone());
    record.standing = cart
        .areas
        .iter()
        .flat_map(|&(area, count)| std::iter::repeat_n(area, count as usize))
        .collect();
    record.standing.sort_unstable();
    Ok(record)
}

/// Returns the cart's concessions in the order of its record, which sorts the standing places by area.
pub(super) fn types_of(season: &Season, cart: &Cart) -> Result<Vec<String>, Problem> {
    concessions::check(season, &cart.types)?;
    Ok(unchecked_types_of(cart))
}

/// Like [`types_of`], but returns any names that the cart has.
pub(super) fn unchecked_types_of(cart: &Cart) -> Vec<String> {
    let mut names = cart.types.iter().cloned().chain(std::iter::repeat(String::new()));
    let mut types = Vec::from_iter(names.by_ref().take(cart.seats.len()));

    let areas =
        cart.areas.iter().flat_map(|&(area, count)| std::iter::repeat_n(area, count as usize));
    let mut standing = Vec::from_iter(areas.zip(names));
    standing.sort_by_key(|(area, _)| *area);
    types.extend(standing.into_iter().map(|(_, name)| name));
    types
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sold {
    Online,
    AtDesk,
}

async fn check_sale(
    Call { app, caller, request }: &Call,
    season: &Season,
    cart: &Cart,
    sold: Sold,
) -> Result<GuestPlaces, Problem> {
    match season.status() {
        SeasonStatus::OnSale | SeasonStatus::Upcoming | SeasonStatus::Paused
            if sold == Sold::AtDesk =>
        {
            return Ok(GuestPlaces::default());
        }
        SeasonStatus::OnSale => {}
        SeasonStatus::Ended => return Err(ended()),
        SeasonStatus::Upcoming => {
            let detail =
                format!("the sale of season tickets opens at {}", time::rfc3339(season.opens_ms));
            return Err(Problem::new(ErrorCode::SaleNotOpen, detail));
        }
        SeasonStatus::Draft | SeasonStatus::Paused | SeasonStatus::Interrupted => {
            return Err(Problem::new(
                ErrorCode::SalePaused,
                "the sale of season tickets is paused",
            ));
        }
    }
    for date in Vec::from_iter(season.remaining()) {
        require_eligible(app, caller, date.id).await?;
    }
    risk_checks::before_hold(app, caller, season.next().id).await?;
    GuestPlaces::reserve(app, caller, (season.next().id, None), request.key(), cart_size(cart))
        .await
}

/// P4: returns the date on which this request has its lead already, which may no longer be the next one.
async fn date_of_repeat<'a>(call: &Call, season: &'a Season) -> Result<Option<&'a Event>, Error> {
    let Call { app, caller, request } = call;
    if !request.repeatable {
        return Ok(None);
    }
    for date in &season.dates {
        if app.inventory.has_hold(date.id, caller.user, request.key()).await?.value {
            return Ok(Some(date));
        }
        if season.includes(date) {
            break;
        }
    }
    Ok(None)
}

/// Holds the cart on all remaining dates for the caller, or on none.
pub async fn hold(
    call: &Call,
    season: &Season,
    cart: &Cart,
    buyer: Option<Buyer>,
    sold: Sold,
) -> Result<Answered<SeasonTicket>, Problem> {
    let Call { app, caller, request } = call;
    let season = &match sold {
        Sold::Online => season.clone(),
        Sold::AtDesk => season.at_desk(app).await?,
    };
    let (record, types) = (record_of(season, cart)?, types_of(season, cart)?);
    let (next, reserved) = match date_of_repeat(call, season).await? {
        Some(date) => (date, GuestPlaces::default()),
        None => {
            season.check_not_being_deleted()?;
            Plans::read(app, season).await?.check(&record)?;
            (season.next(), Box::pin(check_sale(call, season, cart, sold)).await?)
        }
    };
    let mut hold = SeasonHold::new(caller.user, season.name.clone(), season.shares(next), record);
    (hold.desk, hold.buyer) = (sold == Sold::AtDesk, buyer);
    let principal = caller.principal(true);
    let held =
        Box::pin(hold_date(app, (season, next), (hold, &types), principal, request.key())).await;
    let held = held.map_err(|error| Problem::of_event(error, next.id));
    reserved.settle(app, held.as_ref().map(|it| &it.value.booking));
    let Answered { value: lead, at } = held?;
    let value = if lead.ledger.season.as_ref().is_some_and(|it| !it.parts.is_empty()) {
        let found = Box::pin(SeasonTicket::read(app, &lead)).await;
        found.ok().flatten().ok_or(Error::Unknown)?
    } else if lead.state == BookingState::Held {
        Box::pin(complete(app, season, &lead)).await?
    } else {
        return Err(Problem::new(
            ErrorCode::SeatTaken,
            "the places could not be held on all dates",
        ));
    };
    Ok(Answered { value, at })
}
