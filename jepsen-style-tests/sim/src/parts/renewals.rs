//! Scripts of renewals. An offered seat stays payable until its deadline, and is on no other booking.
//!
//! The ledger checks in the feed that no seat has two owners, and that no offer ends before its deadline.

use std::time::Duration;

use futures_util::future::join;
use rowlock_client::combined::{CombinedOrder, OrderShare};
use rowlock_client::reservations::{Reservation, WantedPlaces};
use rowlock_client::seasons::{
    DateSeason, SeasonAmendment, SeasonChannel, SeasonDate, SeasonFacts, SeasonHold,
    SeasonHoldFilter, SeasonOptions, Subscription, TypedPrice,
};
use rowlock_client::terms::Channel;
use rowlock_client::types::Buyer;
use rowlock_client::{CLUSTER, Client};
use rowlock_jepsen_workload::driver::RunningWorkload;
use rowlock_jepsen_workload::stage::PRICE;
use rowlock_proto::{BookingId, BookingState, ErrorCode, EventId, UserId};

use super::Part;
use super::people::People;
use super::script::{
    self, HOLD_TTL_MS, Runner, STAFF, Script, Stop, any_refusal, ask, cash, expect, refusal,
    refused,
};

const SEASON: &str = "Season";
const SHARE: u64 = PRICE / 2;
const EXTENSION_MS: u64 = 60_000;
/// The time until the deadline of an offer that is to lapse.
const SHORT_OFFER_MS: u64 = 2_000;

pub(super) fn open(people: People) -> RunningWorkload {
    let amended: Script = |runner, client| Box::pin(amend_and_pay(runner, client));
    let lapsing: Script = |runner, client| Box::pin(lapse(runner, client));
    let reserving: Script = |runner, client| Box::pin(reserve(runner, client));
    let subscribing: Script = |runner, client| Box::pin(subscribe(runner, client));
    let scripts = [amended, amended, lapsing, reserving, subscribing];
    script::start(people, Part::Renewals, 0x7265_6e65_0000_0000, &scripts)
}

/// Publishes a date of the season. Also returns the season's share for each category.
async fn publish_date(runner: &Runner, client: &Client) -> Result<(EventId, Vec<u64>), Stop> {
    let event = runner.event(client).await?;
    let channel = Channel { name: SEASON.to_owned(), ..Channel::default() };
    runner.send(|key| client.put_channel(event, channel.clone(), STAFF, key)).await?;

    let categories = ask(|| client.event(event)).await?.value.spec.prices.len();
    Ok((event, vec![SHARE; categories]))
}

/// Returns the offer of seat 0 on one date.
fn offer(user: UserId, prices: &[u64], lead: Option<BookingId>, until_ms: u64) -> SeasonHold {
    let mut date = SeasonDate::default();
    SEASON.clone_into(&mut date.season);
    (date.renewal, date.lead, date.seats) = (true, lead, vec![0]);

    let mut hold = SeasonHold::new(user, SEASON.to_owned(), prices.to_vec(), date);
    hold.until_ms = until_ms;
    hold
}

/// Offers the first date at the full price, and corrects that. Returns the lead and its deadline.
async fn offer_lead(
    runner: &Runner,
    client: &Client,
    event: EventId,
    hold: &SeasonHold,
) -> Result<(BookingId, u64), Stop> {
    let priced = |price| vec![TypedPrice::new(String::new(), price)];
    let mut options = SeasonOptions::default();
    options.types = priced(PRICE);
    let hold_as = |by: UserId, key| {
        client.hold_for_season_with(event, hold.clone(), options.clone(), by, key)
    };

    let held = runner.send(|key| hold_as(CLUSTER, key)).await?;
    let lead = held.id;
    any_refusal(runner.send(|key| hold_as(hold.user, key)).await)?;
    any_refusal(runner.send(|key| client.set_season_types(lead, priced(1), hold.user, key)).await)?;
    runner.send(|key| client.set_season_types(lead, priced(SHARE), CLUSTER, key)).await?;
    Ok((lead, held.expires_ms))
}

/// A subscriber moves to another seat, which a rival wants on the second date, and pays.
async fn amend_and_pay(runner: &Runner, client: &Client) -> Result<(), Stop> {
    let (user, rival, dice) = (UserId(runner.id()), UserId(runner.id()), runner.id());
    let (first, prices) = publish_date(runner, client).await?;
    let (second, _) = publish_date(runner, client).await?;

    let lead_hold = offer(user, &prices, None, 0);
    let (lead, until_ms) = Box::pin(offer_lead(runner, client, first, &lead_hold)).await?;
    let part_hold = offer(user, &prices, Some(lead), until_ms);
    let part = runner
        .send(|key| client.hold_for_season(second, part_hold.clone(), CLUSTER, key))
        .await?
        .id;
    runner.send(|key| client.link_season(lead, vec![part], Vec::new(), CLUSTER, key)).await?;
    refused(runner.send(|key| client.hold(second, &[0], rival, key)).await, ErrorCode::SeatTaken)?;

    let amend = |booking: BookingId, seen: u32, seat: u32, by: UserId| {
        let mut amendment = SeasonAmendment::default();
        (amendment.seen_seats, amendment.seats) = (vec![seen], vec![seat]);
        (amendment.held_seats, amendment.until_ms) = (vec![seat], until_ms + EXTENSION_MS);
        amendment.prices.clone_from(&prices);
        runner.send(move |key| client.amend_season_hold(booking, amendment.clone(), by, key))
    };
    any_refusal(amend(lead, 0, 3, user).await)?;
    amend(lead, 0, 1, CLUSTER).await?;

    let single = async {
        for _ in 0..dice % 2 {
            ask(|| client.booking(lead)).await?;
        }
        runner.send(|key| client.hold(second, &[1], rival, key)).await
    };
    let (amended, single) = Box::pin(join(amend(part, 0, 1, CLUSTER), single)).await;
    let seat = if refusal(single)?.is_none() {
        refused(amended, ErrorCode::SeatTaken)?;
        // Back on seat 0, the lead would accept a late copy of its first amendment.
        amend(lead, 1, 2, CLUSTER).await?;
        amend(part, 0, 2, CLUSTER).await?;
        2
    } else {
        amended?;
        1
    };

    runner.send(|key| client.link_season(lead, vec![part], Vec::new(), CLUSTER, key)).await?;
    Box::pin(pay(runner, client, [lead, part], seat)).await
}

async fn pay(
    runner: &Runner,
    client: &Client,
    [lead, part]: [BookingId; 2],
    seat: u32,
) -> Result<(), Stop> {
    let order =
        &CombinedOrder::new(lead, 1, [lead, part].map(|id| OrderShare::new(id, SHARE)).into());
    runner.send(|key| client.begin_order(lead, &order.shares, CLUSTER, key)).await?;
    runner.send(|key| client.join_order(part, lead, 1, SHARE, CLUSTER, key)).await?;
    runner.send(|key| client.prepare_order(lead, 1, CLUSTER, key)).await?;
    runner.send(|key| client.sell_order(lead, 1, cash(2 * SHARE), CLUSTER, key)).await?;
    ask(|| client.settle_parts(order)).await?;

    for id in [lead, part] {
        let sold = ask(|| client.booking(id)).await?.value;
        let found = (sold.state, sold.seats, sold.total);
        expect("P11: a renewed date", found, (BookingState::Confirmed, vec![seat], SHARE))?;
    }
    Ok(())
}

/// A change reserves a seat for a renewal, and then takes it or gives up. A rival gets it only in the second case.
async fn reserve(runner: &Runner, client: &Client) -> Result<(), Stop> {
    let (user, rival) = (UserId(runner.id()), UserId(runner.id()));
    let (event, prices) = publish_date(runner, client).await?;
    let hold = offer(user, &prices, None, 0);
    let (lead, until_ms) = Box::pin(offer_lead(runner, client, event, &hold)).await?;

    let reservation = Reservation { id: runner.id(), begun_ms: until_ms - HOLD_TTL_MS };
    let wanted = WantedPlaces { seats: vec![1], ..WantedPlaces::default() };
    let reserve = || {
        runner.send(|key| client.reserve_places(lead, reservation, wanted.clone(), CLUSTER, key))
    };
    let take_seat = || runner.send(|key| client.hold(event, &[1], rival, key));
    reserve().await?;
    refused(take_seat().await, ErrorCode::SeatTaken)?;

    let is_decided = runner.id().is_multiple_of(2);
    if is_decided {
        let mut amendment = SeasonAmendment::default();
        (amendment.seen_seats, amendment.seats, amendment.held_seats) = (vec![0], vec![1], vec![1]);
        (amendment.prices, amendment.until_ms) = (prices, until_ms + EXTENSION_MS);
        runner.send(|key| client.amend_season_hold(lead, amendment.clone(), CLUSTER, key)).await?;
    }
    runner.send(|key| client.end_reservation(lead, reservation, CLUSTER, key)).await?;
    refused(reserve().await, ErrorCode::BookingStateConflict)?;

    let expected = is_decided.then_some(ErrorCode::SeatTaken);
    expect("P1: a seat after its reservation", refusal(take_seat().await)?, expected)
}

/// Two servers change a season at once. Exactly one succeeds, and the record is its own.
async fn create_season(runner: &Runner, client: &Client, id: &str) -> Result<(), Stop> {
    let priced = |price| Some(SeasonFacts { prices: vec![price], ..SeasonFacts::default() });
    runner.send(|key| client.put_season(id, None, priced(1), CLUSTER, key)).await?;

    let change = |price| {
        runner.send(move |key| client.put_season(id, priced(1), priced(price), CLUSTER, key))
    };
    let (first, second) = Box::pin(join(change(2), change(3))).await;
    let (winner, lost) = match (refusal(first)?, refusal(second)?) {
        (None, lost) => (2, lost),
        (lost, _) => (3, lost),
    };
    expect("the slower change", lost, Some(ErrorCode::AlreadyExists))?;
    expect("a season", ask(|| client.season(id)).await?.value, priced(winner))
}

/// Offers a renewal with a reference, and declines it after its buyer was erased.
async fn offer_and_erase(
    runner: &Runner,
    client: &Client,
    event: EventId,
    hold: &SeasonHold,
) -> Result<(), Stop> {
    let offered = Subscription { reference: "A-1".to_owned(), ..Subscription::default() };
    let hold_lead = |key| {
        let options = SeasonOptions::default();
        client.hold_subscription(event, hold.clone(), options, offered.clone(), CLUSTER, key)
    };
    let lead = runner.send(hold_lead).await?.id;

    let (season, persons) = (hold.date.season.clone(), vec![offered.reference.clone()]);
    let filter = SeasonHoldFilter { season, persons, ..SeasonHoldFilter::default() };
    let (found, _) = ask(|| client.season_holds(event, &filter, 0, 0)).await?.value;
    let found = Vec::from_iter(found.into_iter().map(|it| (it.order.id, it.subscription)));
    expect("a subscriber's leads", found, vec![(lead, Some(offered.clone()))])?;

    runner.send(|_| client.set_buyer(lead, None, hold.user)).await?;
    let declined = Subscription { is_declined: true, ..offered.clone() };
    let decline = |seen: Subscription| {
        let new = declined.clone();
        runner.send(move |key| {
            client.put_subscription(lead, Some(seen.clone()), new.clone(), CLUSTER, key)
        })
    };
    refused(decline(offered.clone()).await, ErrorCode::AlreadyExists)?;
    decline(Subscription::default()).await?;

    let erased = Subscription { is_declined: true, ..Subscription::default() };
    expect("an erased subscription", ask(|| client.subscription(lead)).await?.value, Some(erased))
}

/// A season is created, gets a subscriber, and is closed and removed.
async fn subscribe(runner: &Runner, client: &Client) -> Result<(), Stop> {
    let id = format!("ssn-{:x}", runner.id());
    Box::pin(create_season(runner, client, &id)).await?;

    let event = runner.event(client).await?;
    let season = |is_closed| DateSeason {
        season: id.clone(),
        channel: SEASON.to_owned(),
        concessions: Vec::new(),
        is_closed,
    };
    let put = |season: DateSeason, channel: SeasonChannel| {
        runner.send(move |key| client.put_date_season(event, season.clone(), channel, CLUSTER, key))
    };
    refused(put(season(true), SeasonChannel::Release).await, ErrorCode::ChannelNotFound)?;
    put(season(false), SeasonChannel::KeepUntil { closes_ms: 0 }).await?;

    let categories = ask(|| client.event(event)).await?.value.spec.prices.len();
    let mut hold = offer(UserId(runner.id()), &vec![SHARE; categories], None, 0);
    hold.date.season.clone_from(&id);
    hold.buyer = Some(Buyer { name: "Ann".to_owned(), ..Buyer::default() });
    Box::pin(offer_and_erase(runner, client, event, &hold)).await?;

    put(season(true), SeasonChannel::Unchanged).await?;
    (hold.user, hold.date.seats) = (UserId(runner.id()), vec![1]);
    let hold_another = |key| {
        let (options, subscription) = (SeasonOptions::default(), Subscription::default());
        client.hold_subscription(event, hold.clone(), options, subscription, CLUSTER, key)
    };
    refused(runner.send(hold_another).await, ErrorCode::SalePaused)?;

    any_refusal(runner.send(|key| client.remove_date_season(event, &id, STAFF, key)).await)?;
    runner.send(|key| client.remove_date_season(event, &id, CLUSTER, key)).await?;
    expect("a date's seasons", ask(|| client.date_seasons(event)).await?.value, Vec::new())
}

/// A rival asks for an offered seat around its deadline, and gets it only once the offer has lapsed.
async fn lapse(runner: &Runner, client: &Client) -> Result<(), Stop> {
    let (user, rival) = (UserId(runner.id()), UserId(runner.id()));
    let (event, prices) = publish_date(runner, client).await?;

    // The expiry of an ordinary hold tells the shard's time.
    let other = runner.send(|key| client.hold(event, &[9], rival, key)).await?;
    let hold = offer(user, &prices, None, other.expires_ms - HOLD_TTL_MS + SHORT_OFFER_MS);
    let offered =
        runner.send(|key| client.hold_for_season(event, hold.clone(), CLUSTER, key)).await;
    let lead = match offered {
        // A fault has delayed the offer past its deadline.
        Err(error) if error.code() == Some(ErrorCode::BookingExpired) => return Ok(()),
        offered => offered?.id,
    };

    let pause_ms = if runner.id().is_multiple_of(2) { SHORT_OFFER_MS } else { 2 * SHORT_OFFER_MS };
    tokio::time::sleep(Duration::from_millis(pause_ms)).await;
    if let Some(code) = refusal(runner.send(|key| client.hold(event, &[0], rival, key)).await)? {
        return expect("refusal", code, ErrorCode::SeatTaken);
    }
    let state = ask(|| client.booking(lead)).await?.value.state;
    expect("P5: an offer whose seat is taken", state, BookingState::Expired)
}
