//! The requests around backups and restores: writes next to each bound, and the reads and sales in a restored cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rowlock_client::attributes::{AttributePatch, Holder};
use rowlock_client::combined::OrderShare;
use rowlock_client::types::{Booking, DirectSale, Tender};
use rowlock_client::{CLUSTER, Client, Error};
use rowlock_jepsen_base::history::Value;
use rowlock_jepsen_base::history::recorder::Clock;
use rowlock_jepsen_checker::restore::{Answer, Line, Sample};
use rowlock_jepsen_workload::cart::booking_value;
use rowlock_jepsen_workload::retry::insist;
use rowlock_jepsen_workload::{pay, stage};
use rowlock_proto::backup::REVISIONS_SKIPPED;
use rowlock_proto::{ErrorCode, EventId, RequestKey, ShardId, UserId};
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;

const ANSWER_MAX: Duration = Duration::from_secs(120);
const HOLD_TTL_MS: u64 = 600_000;
const PAGE: u32 = 500;
/// Events of a shard that are sampled before a backup.
const SAMPLES: usize = 12;
/// Seats of each shard's event. The first is sold before any backup, and the second by each restored cluster.
const SEATS: u32 = 64;
/// Is sold by the API server of a restored cluster. Each later seat is for the order for two dates of one round.
pub(super) const API_SEAT: u32 = 2;

fn deadline() -> Instant {
    Instant::now() + ANSWER_MAX
}

/// The requests to one shard of the old cluster.
#[derive(Debug)]
pub(super) struct Markers {
    shard: ShardId,
    /// The event's first seat, sold before any backup.
    sale: Booking,
    answers: Vec<Answer>,
    samples: Vec<(EventId, Sample)>,
}

impl Markers {
    /// Publishes an event in each shard, and sells a seat of it.
    pub(super) async fn open_all(client: &Client, random: &mut StdRng) -> Result<Vec<Self>, Error> {
        let opened = (0..client.shard_count()).map(ShardId).map(|shard| {
            let event = stage::id_in(client, shard, || random.random());
            let buyer = UserId(random.random());
            async move {
                stage::publish_with_ttl(client, &stage::plain_map(SEATS), HOLD_TTL_MS, event.0)
                    .await?;
                let sale = buy(client, event, 0, buyer).await?;
                Ok(Self { shard, sale, answers: Vec::new(), samples: Vec::new() })
            }
        });
        try_join_all(opened).await
    }

    pub(super) const fn event(&self) -> EventId {
        self.sale.event
    }

    /// Sells a seat of this shard's event and one of `other`'s, as one order for cash. Returns its lead and its part, or
    /// `None` if it is refused: during a long fault, an API server may abort it as abandoned.
    pub(super) async fn sell_with(
        &self,
        other: &Self,
        client: &Client,
        round: u64,
        buyer: UserId,
    ) -> Result<Option<[Booking; 2]>, Error> {
        let seat = API_SEAT + 1 + u32::try_from(round).unwrap_or(SEATS);
        match Box::pin(buy_two_dates(client, [self.event(), other.event()], seat, buyer)).await {
            Err(error @ Error::Refused(_)) => {
                tracing::warn!(%error, round, "the order that a restore was to divide was refused");
                Ok(None)
            }
            bought => bought.map(Some),
        }
    }

    /// Makes a change, and returns its time by the log's clock.
    pub(super) async fn write(
        &mut self,
        client: &Client,
        clock: Clock,
        key: u128,
    ) -> Result<u64, Error> {
        let (begun_ns, holder) = (Some(clock.now_ns()), Holder::Event(self.sale.event));
        let (patch, key) =
            (AttributePatch::default().set("marker", key.to_string()), RequestKey(key));
        let write = || client.set_attributes(holder, patch.clone(), UserId(1), key);
        let at = insist(deadline(), write).await?.at;
        self.answers.push(Answer { begun_ns, end_ns: clock.now_ns(), revision: at.revision });
        Ok(at.log_time_ms)
    }

    /// Replaces the samples with those of some events of any workload.
    pub(super) async fn sample(
        &mut self,
        client: &Client,
        mut random: StdRng,
    ) -> Result<(), Error> {
        let listed = insist(deadline(), || client.event_ids_of(self.shard, None, PAGE)).await?;
        let mut events = listed.value.items;
        events.shuffle(&mut random);
        self.samples.clear();
        for event in events.into_iter().take(SAMPLES) {
            self.samples.extend(sample(client, event).await?.map(|sample| (event, sample)));
        }
        Ok(())
    }

    /// Reads what the `new` cluster has of this shard, and of its events among `carts`.
    pub(super) async fn read(
        &self,
        old: &Client,
        new: &Client,
        carts: &[EventId],
    ) -> anyhow::Result<Line> {
        let restores = insist(deadline(), || new.restores(self.sale.event)).await;
        let restores = restores.context("read an event from before the backup")?.value;
        // A division continues all shards after the furthest, so the first lost revision has to be searched for.
        let bits = (0..REVISIONS_SKIPPED.ilog2()).rev().map(|bit| 1 << bit);
        let revision =
            bits.fold(0, |kept, bit| if restores.is_lost(kept + bit) { kept } else { kept + bit });
        let (mut found, mut samples) = (BTreeMap::new(), Vec::new());
        for &event in carts.iter().filter(|it| old.shard_of(it.slot()) == self.shard) {
            let values = bookings(new, event).await?.into_iter().map(|booking| {
                let mut value = Value::default();
                booking_value(&booking, &mut value);
                value
            });
            found.insert(event.to_string(), values.collect());
        }
        for (event, before) in &self.samples {
            samples.push((before.clone(), sample(new, *event).await?));
        }
        let (shard, markers) = (self.shard.0, self.answers.clone());
        Ok(Line { shard, revision, markers, bookings: found, samples, ..Line::default() })
    }

    /// Checks that a restored cluster remembers the first sale and its request, and sells only a free seat.
    pub(super) async fn sell(&self, new: &Client) -> anyhow::Result<()> {
        let Booking { event, user, id, .. } = self.sale;
        let repeated = insist(deadline(), || new.hold(event, &[0], user, RequestKey(user.0))).await;
        ensure!(
            repeated.as_ref().is_ok_and(|it| it.value.id == id),
            "the repeated hold of booking {id} got {repeated:?}"
        );
        let again = buy(new, event, 0, UserId(!user.0)).await;
        ensure!(
            matches!(&again, Err(Error::Refused(it)) if it.code == ErrorCode::SeatTaken),
            "a second buyer of a sold seat got {again:?}"
        );
        buy(new, event, 1, UserId(user.0.reverse_bits())).await.context("sell a free seat")?;
        Ok(())
    }
}

async fn buy(client: &Client, event: EventId, seat: u32, buyer: UserId) -> Result<Booking, Error> {
    let (seats, key) = ([seat], RequestKey(buyer.0));
    let held = insist(deadline(), || client.hold(event, &seats, buyer, key)).await?.value;
    Ok(insist(deadline(), || pay::buy_or_find(client, &held, buyer, key)).await?.value)
}

async fn buy_two_dates(
    client: &Client,
    [first, second]: [EventId; 2],
    seat: u32,
    buyer: UserId,
) -> Result<[Booking; 2], Error> {
    let seats = [seat];
    let key = |step: u128| RequestKey(buyer.0 ^ step);
    let lead = insist(deadline(), || client.hold(first, &seats, buyer, key(1))).await?.value;
    let part = insist(deadline(), || client.hold(second, &seats, buyer, key(2))).await?.value;

    let shares = [OrderShare::new(lead.id, lead.total), OrderShare::new(part.id, part.total)];
    let begin = || client.begin_order(lead.id, &shares, CLUSTER, key(3));
    let attempt = insist(deadline(), begin).await?.value.attempt;
    let join = || client.join_order(part.id, lead.id, attempt, part.total, CLUSTER, key(4));
    insist(deadline(), join).await?;
    insist(deadline(), || client.prepare_order(lead.id, attempt, CLUSTER, key(5))).await?;

    let sale = DirectSale {
        tender: Tender::Cash,
        amount: OrderShare::sum(&shares),
        reference: "two dates".to_owned(),
        reason: String::new(),
    };
    let sell = || client.sell_order(lead.id, attempt, sale.clone(), CLUSTER, key(6));
    let sold = insist(deadline(), sell).await?.value;
    if let Some(order) = sold.as_lead() {
        insist(deadline(), || Box::pin(client.settle_parts(order))).await?;
    }
    Ok([lead, part])
}

fn if_found<T>(answer: Result<T, Error>) -> Result<Option<T>, Error> {
    match answer {
        Err(Error::Refused(refusal)) if refusal.code == ErrorCode::EventNotFound => Ok(None),
        answer => answer.map(Some),
    }
}

/// Returns all bookings of an event, or none if it does not exist.
pub(super) async fn bookings(client: &Client, event: EventId) -> Result<Vec<Booking>, Error> {
    let mut all: Vec<Booking> = Vec::new();
    loop {
        let after = all.last().map_or(0, |last| last.id.locator().seq());
        let page = insist(deadline(), || client.bookings(event, after, PAGE)).await;
        let Some(page) = if_found(page)? else { return Ok(all) };
        all.extend(page.value.items);
        if !page.value.more {
            return Ok(all);
        }
    }
}

/// Returns `None` if the event does not exist.
async fn sample(client: &Client, event: EventId) -> Result<Option<Sample>, Error> {
    let head = || insist(deadline(), || client.audit_head(event));
    let Some(before) = if_found(head().await)? else { return Ok(None) };
    let mut hash = Sha256::new().chain_update(before.value.0.head);
    for booking in bookings(client, event).await?.iter().filter(|it| it.state.was_sold()) {
        let Booking { id, user, state, seats, total, intent, extras, .. } = booking;
        let sale = (id, user, state, seats, total, intent, &extras.tickets, &extras.refunds);
        hash.update(format!("{sale:?}"));
    }
    let after = head().await?;
    let (changes, digest) = (after.value.0.changes, hex::encode(hash.finalize()));
    let digest = (before.value.0.changes == changes).then_some(digest);
    Ok(Some(Sample { event: event.to_string(), revision: after.at.revision, changes, digest }))
}
