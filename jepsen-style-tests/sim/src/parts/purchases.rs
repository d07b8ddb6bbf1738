//! Season tickets whose buyer and codes are changed at once, while one of their dates is moved.
//!
//! The callers send what API servers would. Some give up after their decision, and leave the change to whoever finds it.
//! In the end all bookings must have the new buyer, only the last card may admit, and nothing may be pending.

use futures_util::future::join3;
use rowlock_client::buyers::Order;
use rowlock_client::combined::{CombinedOrder, OrderShare};
use rowlock_client::moves::MovePlan;
use rowlock_client::purchases::{ChangeAction, ChangePart, ChangeTarget, NewCard, PendingChange};
use rowlock_client::seasons::{SeasonDate, SeasonHold};
use rowlock_client::terms::Channel;
use rowlock_client::types::Buyer;
use rowlock_client::{CLUSTER, Client};
use rowlock_jepsen_workload::driver::RunningWorkload;
use rowlock_jepsen_workload::stage::{self, PRICE};
use rowlock_proto::{BookingId, ErrorCode, RequestKey, UserId};

use super::people::People;
use super::script::{self, Runner, STAFF, Script, Stop, ask, cash, expect, refusal, refused};
use super::{Part, buyer_changes};

const CHANNEL: &str = "Season";
const WRONG_ADDRESS: &str = "wrong@example.org";
const RIGHT_ADDRESS: &str = "right@example.org";

pub(super) fn open(people: People) -> RunningWorkload {
    let competing: Script = |runner, client| Box::pin(change_during_move(runner, client));
    let in_turn: Script = |runner, client| Box::pin(buyer_changes::flagged_order(runner, client));
    script::start(people, Part::Purchases, 0x6361_7264_0000_0000, &[competing, competing, in_turn])
}

fn buyer(email: &str) -> Buyer {
    Buyer { email: email.to_owned(), ..Buyer::default() }
}

fn card(version: u32) -> NewCard {
    NewCard::new(0, version, u128::from(version).to_be_bytes())
}

/// Returns the versions of the recorded cards that have not ended.
fn valid_cards(order: &Order) -> Vec<u32> {
    order.purchase.cards.iter().filter(|card| !card.ended).map(|card| card.version).collect()
}

/// New codes compete with a corrected address, and with the move of the second date.
async fn change_during_move(runner: &Runner, client: &Client) -> Result<(), Stop> {
    let purchase = Box::pin(Purchase::open(runner, client)).await?;
    Box::pin(purchase.check_only_sellers_may_change()).await?;

    let correction = match runner.id() % 4 {
        0 => ChangeAction::SetBuyerAndRenew,
        1 => ChangeAction::SetBuyerAndRecall,
        _ => ChangeAction::SetBuyer,
    };
    let late_move = async {
        // Each read lets the changes get a step further.
        for _ in 0..runner.id() % 24 {
            purchase.read(purchase.part).await?;
        }
        purchase.finish_move().await
    };
    let (renewed, corrected, moved) = Box::pin(join3(
        purchase.change(ChangeAction::NewCodes),
        purchase.change(correction),
        late_move,
    ))
    .await;
    renewed.and(corrected).and(moved)?;

    Box::pin(purchase.reconcile()).await?;
    Box::pin(purchase.check_end()).await
}

/// A sold season ticket of two dates, and the hold that waits for the move of its second date.
struct Purchase<'a> {
    runner: &'a Runner,
    client: &'a Client,
    root: BookingId,
    part: BookingId,
    moved: BookingId,
    plan: MovePlan,
}

async fn hold_date(
    runner: &Runner,
    client: &Client,
    user: UserId,
    lead: Option<BookingId>,
) -> Result<BookingId, Stop> {
    let event = runner.event(client).await?;
    let channel = Channel { name: CHANNEL.to_owned(), ..Channel::default() };
    runner.send(|key| client.put_channel(event, channel.clone(), STAFF, key)).await?;
    runner.send(|key| client.keep_seats(event, CHANNEL, &[0], STAFF, key)).await?;
    let categories = ask(|| client.event(event)).await?.value.spec.prices.len();

    let mut date = SeasonDate::default();
    CHANNEL.clone_into(&mut date.season);
    (date.lead, date.seats, date.cards) = (lead, vec![0], vec![card(0).hash]);
    let mut hold = SeasonHold::new(user, CHANNEL.to_owned(), vec![PRICE; categories], date);
    hold.buyer = Some(buyer(WRONG_ADDRESS));
    Ok(runner.send(|key| client.hold_for_season(event, hold.clone(), CLUSTER, key)).await?.id)
}

impl<'a> Purchase<'a> {
    async fn open(runner: &'a Runner, client: &'a Client) -> Result<Self, Stop> {
        let user = UserId(runner.id());
        let root = hold_date(runner, client, user, None).await?;
        let part = hold_date(runner, client, user, Some(root)).await?;
        runner.send(|key| client.link_season(root, vec![part], Vec::new(), CLUSTER, key)).await?;

        let shares = [root, part].map(|booking| OrderShare::new(booking, PRICE));
        let order = CombinedOrder::new(root, 1, shares.into());
        runner.send(|key| client.begin_order(root, &order.shares, user, key)).await?;
        runner.send(|key| client.join_order(part, root, 1, PRICE, CLUSTER, key)).await?;
        runner.send(|key| client.prepare_order(root, 1, CLUSTER, key)).await?;
        runner.send(|key| client.sell_order(root, 1, cash(2 * PRICE), CLUSTER, key)).await?;
        ask(|| client.settle_parts(&order)).await?;

        let event = runner.event(client).await?;
        let moved =
            runner.send(|key| client.hold_at_desk(event, stage::best(1), "", STAFF, key)).await?.id;
        let mut plan = MovePlan::new(part, moved, 1, STAFF);
        (plan.value, plan.carried) = (PRICE, PRICE);
        runner.send(|key| client.begin_move(moved, plan.clone(), CLUSTER, key)).await?;
        Ok(Self { runner, client, root, part, moved, plan })
    }

    async fn read(&self, id: BookingId) -> Result<Order, Stop> {
        Ok(ask(|| self.client.order(id)).await?.value)
    }

    /// Returns a change that lists the dates of the sale. The moved booking follows like its origin.
    fn new_change(&self, epoch: u32, action: ChangeAction) -> PendingChange {
        let key = RequestKey(self.runner.id());
        let mut change = PendingChange::new(self.root, epoch, key, self.part, STAFF);
        change.new_buyer = action.sets_buyer().then(|| buyer(RIGHT_ADDRESS));
        change.targets = [self.root, self.part].map(|id| ChangeTarget::new(id, action)).into();
        change
    }

    async fn check_only_sellers_may_change(&self) -> Result<(), Stop> {
        let &Self { runner, client, root, part, moved, .. } = self;
        let change = self.new_change(1, ChangeAction::NewCodes);
        let new_codes = ChangePart::new(1, ChangeAction::NewCodes);

        for answer in [
            runner.send(|key| client.begin_change(root, 0, change.clone(), STAFF, key)).await,
            runner.send(|key| client.follow_change(part, new_codes.clone(), STAFF, key)).await,
            runner.send(|key| client.finish_change(root, 1, STAFF, key)).await,
            runner.send(|key| client.carry_cards(moved, vec![card(9)], STAFF, key)).await,
        ] {
            refused(answer, ErrorCode::NotAllowed)?;
        }
        Ok(())
    }

    /// Decides a change. Every second caller then gives up, as if its server had died.
    async fn change(&self, action: ChangeAction) -> Result<(), Stop> {
        let &Self { runner, client, root, .. } = self;
        let change = loop {
            let seen = self.read(root).await?;
            if let Some(pending) = &seen.pending_change {
                Box::pin(self.finish_change(pending)).await?;
                continue;
            }

            let seen = seen.purchase.epoch;
            let change = self.new_change(seen + 1, action);
            let begun =
                runner.send(|key| client.begin_change(root, seen, change.clone(), CLUSTER, key));
            match refusal(begun.await)? {
                None => break change,
                Some(code) => expect("refusal of a change", code, ErrorCode::PaymentFenced)?,
            }
        };

        if runner.id().is_multiple_of(2) {
            Box::pin(self.finish_change(&change)).await?;
        }
        Ok(())
    }

    async fn finish_change(&self, change: &PendingChange) -> Result<(), Stop> {
        let &Self { runner, client, root, .. } = self;
        loop {
            let behind = self.bookings_behind(change).await?;
            if behind.is_empty() {
                break;
            }

            for (id, action) in behind {
                let mut part = ChangePart::new(change.epoch, action);
                part.buyer.clone_from(&change.new_buyer);
                part.cards = vec![card(change.epoch)];
                runner.send(|key| client.follow_change(id, part.clone(), CLUSTER, key)).await?;
            }
        }

        runner.send(|key| client.finish_change(root, change.epoch, CLUSTER, key)).await?;
        Ok(())
    }

    /// Reads the purchase, and finishes its move if that is decided. Returns the bookings that have yet to follow.
    async fn bookings_behind(
        &self,
        change: &PendingChange,
    ) -> Result<Vec<(BookingId, ChangeAction)>, Stop> {
        let action = change.action_for(self.part).unwrap_or(ChangeAction::Skip);
        let (root, part) = (self.read(self.root).await?, self.read(self.part).await?);
        let departed_at = part.purchase.departure_of(self.moved).map(|departure| departure.epoch);

        let mut bookings = vec![(root, action), (part, action)];
        if let Some(departed_at) = departed_at {
            Box::pin(self.finish_move()).await?;
            let action = if departed_at < change.epoch { action } else { ChangeAction::Skip };
            bookings.push((self.read(self.moved).await?, action));
        }

        let behind = bookings.into_iter().filter(|(order, _)| order.purchase.epoch < change.epoch);
        Ok(behind.map(|(order, action)| (order.id, action)).collect())
    }

    async fn finish_move(&self) -> Result<(), Stop> {
        let &Self { runner, client, part, moved, .. } = self;
        let hold = self.read(moved).await?;
        if hold.pending_move().is_none() {
            return Ok(());
        }

        let old = runner.send(|key| client.move_out(part, self.plan.clone(), CLUSTER, key)).await?;
        let cards: Vec<_> = valid_cards(&old).into_iter().map(card).collect();
        runner.send(|key| client.carry_cards(moved, cards.clone(), CLUSTER, key)).await?;
        runner.send(|key| client.settle_move(moved, 1, old.handover(&hold), CLUSTER, key)).await?;
        Ok(())
    }

    async fn is_listed_as_pending(&self) -> Result<bool, Stop> {
        let shard = self.client.shard_of(self.root.locator().slot());
        Ok(ask(|| self.client.pending_changes(shard)).await?.value.contains(&self.root))
    }

    /// Finishes the change that its caller has given up, if the shard lists one.
    async fn reconcile(&self) -> Result<(), Stop> {
        let pending = self.read(self.root).await?.pending_change;
        expect("listed as pending", self.is_listed_as_pending().await?, pending.is_some())?;
        match pending {
            Some(change) => self.finish_change(&change).await,
            None => Ok(()),
        }
    }

    async fn check_end(&self) -> Result<(), Stop> {
        const CHANGES: u32 = 2;
        expect("listed as pending", self.is_listed_as_pending().await?, false)?;

        for id in [self.root, self.part, self.moved] {
            let order = self.read(id).await?;
            expect("buyer", order.extras.buyer.as_deref(), Some(&buyer(RIGHT_ADDRESS)))?;
            expect("valid cards", valid_cards(&order), vec![CHANGES])?;

            let found =
                ask(|| self.client.orders_with_cards(order.event, vec![card(CHANGES).hash]));
            let found = found.await?.value;
            expect("the card's booking", found.iter().map(|order| order.id).collect(), vec![id])?;
        }
        Ok(())
    }
}
