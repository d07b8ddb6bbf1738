//! Scripts of orders for several dates (P11), whose events lie in any shards.

use futures_util::future::{join, join3};
use rowlock_client::combined::{CombinedOrder, OrderShare};
use rowlock_client::seasons::{SeasonDate, SeasonHold};
use rowlock_client::terms::Channel;
use rowlock_client::{CLUSTER, Client};
use rowlock_jepsen_workload::stage::{self, PRICE};
use rowlock_proto::{BookingState, ErrorCode, UserId};

use super::script::{Runner, STAFF, Stop, any_refusal, ask, cash, expect, refusal, refused};

/// Holds a seat at each of three new events, and begins their order.
async fn begin(it: &Runner, client: &Client) -> Result<CombinedOrder, Stop> {
    let (user, mut shares) = (UserId(it.id()), Vec::new());
    for _ in 0..3 {
        let event = it.event(client).await?;
        let hold = it.send(|key| client.hold_cart(event, stage::best(1), user, key)).await?;
        shares.push(OrderShare::new(hold.id, PRICE));
    }
    let order = CombinedOrder::new(shares[0].booking, 1, shares);
    let lead = it.send(|key| client.begin_order(order.lead, &order.shares, user, key)).await?;
    expect("begun order", lead.as_lead(), Some(&order))?;
    // With the right amounts, a late copy of this would begin a second attempt once the first has failed.
    let wrong =
        Vec::from_iter(order.shares.iter().map(|it| OrderShare::new(it.booking, PRICE + 1)));
    refused(
        it.send(|key| client.begin_order(order.lead, &wrong, user, key)).await,
        ErrorCode::PaymentInProgress,
    )?;
    Ok(order)
}

/// The payment competes with a reconciler that gives it up, and with the release of a part. All dates end alike.
pub(super) async fn contested(it: &Runner, client: &Client) -> Result<(), Stop> {
    let order = &begin(it, client).await?;
    let (lead, last, intent, dice) =
        (order.lead, order.shares[2].booking, &format!("pi_{}", order.lead), it.id());
    let pay = async {
        ask(|| async { client.join_parts(order).await.map_err(|it| it.error) }).await?;
        it.send(|key| client.attach_intent(lead, 1, intent, CLUSTER, key)).await?;
        it.send(|key| client.confirm_payment(lead, 1, intent, CLUSTER, key)).await
    };
    let give_up = async {
        // Each read lets the payment get a step further.
        for _ in 0..dice % 16 {
            ask(|| client.settle_parts(order)).await?;
        }
        it.send(|key| client.fail_payment(lead, 1, "abandoned", CLUSTER, key)).await
    };
    let release = async {
        for _ in 0..dice / 16 % 4 {
            ask(|| client.booking(last)).await?;
        }
        it.send(|key| client.release(last, CLUSTER, key)).await
    };
    let (paid, failed, released) = Box::pin(join3(pay, give_up, release)).await;
    let is_sold = refusal(paid)?.is_none();
    expect("P11: sold and failed", refusal(failed)?.is_none(), !is_sold)?;
    expect("P11: sold with a released date", refusal(released)?.is_none() && is_sold, false)?;
    expect("decided", ask(|| client.settle_parts(order)).await?, true)?;
    for share in &order.shares {
        let found = ask(|| client.booking(share.booking)).await?.value;
        let date = (found.state == BookingState::Confirmed, found.extras.charged);
        expect("P11: a date and its share", date, (is_sold, if is_sold { PRICE } else { 0 }))?;
    }
    Ok(())
}

/// The desk sells an order, each step in its turn. One part is never settled, as if a restore had lost it.
pub(super) async fn at_desk(it: &Runner, client: &Client) -> Result<(), Stop> {
    let order = begin(it, client).await?;
    let [lead, part, lost] = [0, 1, 2].map(|at| order.shares[at].booking);
    let sell = |amount| it.send(move |key| client.sell_order(lead, 1, cash(amount), CLUSTER, key));
    // Late copies of these two must be refused also once the order is prepared.
    refused(sell(2 * PRICE).await, ErrorCode::PaymentFenced)?;
    refused(
        it.send(|key| client.attach_intent(lead, 2, "early", CLUSTER, key)).await,
        ErrorCode::PaymentFenced,
    )?;
    refused(
        it.send(|key| client.join_order(part, lead, 1, 1, CLUSTER, key)).await,
        ErrorCode::AmountMismatch,
    )?;
    it.send(|key| client.join_order(part, lead, 1, PRICE, CLUSTER, key)).await?;
    refused(
        it.send(|key| client.fail_payment(part, 1, "abandoned", CLUSTER, key)).await,
        ErrorCode::PaymentFenced,
    )?;
    any_refusal(it.send(|key| client.prepare_order(lead, 2, CLUSTER, key)).await)?;
    it.send(|key| client.prepare_order(lead, 1, CLUSTER, key)).await?;
    refused(sell(PRICE).await, ErrorCode::AmountMismatch)?;
    let sold = sell(3 * PRICE).await?;
    let payment = &sold.as_lead().and_then(|it| it.payment.clone());
    let settle = |attempt| {
        it.send(move |key| client.settle_part(part, lead, attempt, payment.clone(), CLUSTER, key))
    };
    refused(settle(2).await, ErrorCode::PaymentFenced)?;
    let event = settle(1).await?.event;
    expect("P11: a part's cash", ask(|| client.event_money(event)).await?.value.cash, PRICE)?;
    any_refusal(it.send(|key| client.refund_part(lead, lost, STAFF, key)).await)?;
    it.send(|key| client.refund_part(lead, lost, CLUSTER, key)).await?;
    expect("P6: owed", ask(|| client.event_money(sold.event)).await?.value.owed, PRICE)
}

/// A season ticket competes with a single ticket for its seat on the second date.
pub(super) async fn season(it: &Runner, client: &Client) -> Result<(), Stop> {
    const SHARE: u64 = PRICE / 2;
    let (user, rival, dice) = (UserId(it.id()), UserId(it.id()), it.id());
    let (first, second) = (it.event(client).await?, it.event(client).await?);
    let channel = &Channel { name: "Season".to_owned(), ..Channel::default() };
    for event in [first, second] {
        it.send(|key| client.put_channel(event, channel.clone(), STAFF, key)).await?;
    }
    let categories = ask(|| client.event(first)).await?.value.spec.prices.len();
    let hold = |event, lead| {
        let mut date = SeasonDate::default();
        (date.season, date.lead, date.seats, date.cards) =
            (channel.name.clone(), lead, vec![0], vec![[1; 16]]);
        let hold = SeasonHold::new(user, channel.name.clone(), vec![SHARE; categories], date);
        it.send(move |key| client.hold_for_season(event, hold.clone(), CLUSTER, key))
    };
    let lead = hold(first, None).await?.id;
    refused(
        it.send(|key| client.begin_payment(lead, SHARE, user, key)).await,
        ErrorCode::SeasonIndivisible,
    )?;
    let single = async {
        for _ in 0..dice % 2 {
            ask(|| client.booking(lead)).await?;
        }
        it.send(|key| client.hold(second, &[0], rival, key)).await
    };
    let (part, single) = Box::pin(join(hold(second, Some(lead)), single)).await;
    if refusal(single)?.is_none() {
        return refused(part, ErrorCode::SeatTaken);
    }
    let part = part?.id;
    any_refusal(it.send(|key| client.link_season(lead, vec![part], Vec::new(), user, key)).await)?;
    it.send(|key| client.link_season(lead, vec![part], Vec::new(), CLUSTER, key)).await?;
    let order =
        &CombinedOrder::new(lead, 1, [lead, part].map(|it| OrderShare::new(it, SHARE)).into());
    it.send(|key| client.begin_order(lead, &order.shares, user, key)).await?;
    it.send(|key| client.join_order(part, lead, 1, SHARE, CLUSTER, key)).await?;
    it.send(|key| client.prepare_order(lead, 1, CLUSTER, key)).await?;
    it.send(|key| client.sell_order(lead, 1, cash(2 * SHARE), CLUSTER, key)).await?;
    ask(|| client.settle_parts(order)).await?;
    for (event, booking) in [(first, lead), (second, part)] {
        expect("P11: a date's share", ask(|| client.event_money(event)).await?.value.cash, SHARE)?;
        let found = ask(|| client.orders_with_barcodes(event, vec![[1; 16]])).await?.value;
        expect(
            "the card's booking",
            Vec::from_iter(found.iter().map(|it| it.booking)),
            vec![booking],
        )?;
    }
    Ok(())
}
