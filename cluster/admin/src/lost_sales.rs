//! An operator's decisions about money that no booking takes, such as a charge whose booking is lost. API servers pay
//! the refunds, since only they have the provider's keys.
//!
//! The code handles these failures:
//! - One name is wrong, or one sale was decided otherwise: nothing is changed.
//! - Two operators decide at once: an entry is replaced only if it is still as it was read.
//! - The backup has the hold, and paying that again takes the old charge: resolving a sale releases its hold.
//! - The command is interrupted or repeated: sales that have this decision already are left alone.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context as _, bail};
use rowlock_client::key::request_key;
use rowlock_client::plan::money;
use rowlock_client::restores::LostSaleState::{self, Open, Refunded, Refunding, Resolved};
use rowlock_client::restores::{LostSale, MoneyKind};
use rowlock_client::types::{Event, ShardId};
use rowlock_client::{CLUSTER, Client, Error};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::usage;
use rowlock_facts::attributes;
use rowlock_facts::attributes::keys::lost_charge::PAID_EVENT;
use rowlock_facts::attributes::names::LostCharge;
use rowlock_proto::backup::RESTORE_CONSUMER;
use rowlock_proto::lost_sales::NOTE_BYTES_MAX;
use tokio::time::Instant;

use crate::bookings;

/// The wait for refunds ends after this time without progress.
const PROGRESS_WAIT_MAX: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(250);

/// Some or all entries of the list.
#[derive(Debug)]
pub struct List {
    client: Client,
    /// False while API servers may still add to it.
    pub is_complete: bool,
    pub sales: Vec<LostSale>,
}

/// The event and the seats of a lost sale, as far as the cluster knows them.
#[derive(Clone, Debug, Default)]
pub struct Purchase {
    /// `None` if the event is lost too. A charge for several dates has only the first.
    pub event: Option<Event>,
    /// Labels of the places; empty unless the cluster has the sale's hold.
    pub places: Vec<String>,
}

impl List {
    pub async fn read(context: &Context) -> anyhow::Result<Self> {
        let client = context.connect().await?;
        let consumers = client.consumers(ShardId(0)).await?.value;
        let is_complete = !consumers.iter().any(|it| it.name.starts_with(RESTORE_CONSUMER));
        let sales = client.lost_sales(0).await.context("read the lost sales")?;
        Ok(Self { client, is_complete, sales })
    }

    /// Asks the API servers to compare the provider's payments since a time with the bookings.
    pub async fn search(mut self, since: jiff::Timestamp) -> anyhow::Result<Self> {
        let since_ms = since.as_millisecond().max(0);
        let now_ms = jiff::Timestamp::now().as_millisecond();
        if since_ms > now_ms {
            usage!("--since is in the future; give a time before the loss");
        }

        // With its own name, a repeated search does not join one that is nearly done.
        let marker = format!("{RESTORE_CONSUMER}{since_ms}-{now_ms}");
        self.client
            .register_consumer(ShardId(0), &marker, None)
            .await
            .context("request the search")?;
        self.is_complete = false;
        Ok(self)
    }

    /// Keeps the named sales, or without names all that are not settled.
    pub fn select(mut self, names: &[String]) -> anyhow::Result<Self> {
        let named = names
            .iter()
            .map(|it| find(&self.sales, it))
            .collect::<anyhow::Result<BTreeSet<_>>>()?;
        self.sales.retain(|it| {
            named.contains(&it.number) || (names.is_empty() && !it.state.is_settled())
        });
        Ok(self)
    }

    /// Keeps only the charges, since nothing else can be refunded.
    #[must_use]
    pub fn only_charges(mut self) -> Self {
        self.sales.retain(|it| it.kind == MoneyKind::Charge);
        self
    }

    /// Returns the purchase of each sale, in their order.
    pub async fn purchases(&self) -> anyhow::Result<Vec<Purchase>> {
        if self.sales.is_empty() {
            return Ok(Vec::new());
        }

        // The id of a booking contains the slot and the number of its event.
        let events = self.client.events().await.context("list the events")?;
        let events: BTreeMap<_, _> =
            events.into_iter().map(|event| ((event.id.slot(), event.event_no), event)).collect();

        let mut purchases = Vec::new();
        for sale in &self.sales {
            let locator = sale.booking.locator();
            let event = events.get(&(locator.slot(), locator.event_no()));

            // Another event may have taken that number. Not every provider names the event of a charge.
            let charge = attributes::read(&self.client, LostCharge::of(&sale.payment)).await?;
            let named = charge.get(PAID_EVENT)?;
            let is_its_event = |it: &&Event| match named {
                Some(named) => it.id == named,
                None => can_be_of_event(sale, it.created_ms, &it.spec.currency),
            };

            let event = event.filter(is_its_event).cloned();
            let places = match &event {
                Some(event) => self.held_places(sale, event).await?,
                None => Vec::new(),
            };
            purchases.push(Purchase { event, places });
        }
        Ok(purchases)
    }

    async fn held_places(&self, sale: &LostSale, event: &Event) -> anyhow::Result<Vec<String>> {
        let booking = match self.client.booking(sale.booking).await {
            Ok(found) => found.value,
            Err(Error::Refused(_)) => return Ok(Vec::new()),
            Err(error) => return Err(error).context("read the sale's hold"),
        };

        let map = self.client.seat_map_of(event).await?;
        Ok(bookings::places(&booking, &map).into_iter().map(|place| place.label).collect())
    }

    /// Returns the sales that a decision changes.
    fn due(&self, to: LostSaleState) -> anyhow::Result<Vec<&LostSale>> {
        self.sales
            .iter()
            .filter_map(|it| is_due(it, to).map(|due| due.then_some(it)).transpose())
            .collect()
    }

    pub async fn decide(mut self, to: LostSaleState, note: &str) -> anyhow::Result<Self> {
        if note.len() > NOTE_BYTES_MAX {
            usage!("--note must be at most {NOTE_BYTES_MAX} bytes long");
        }
        let now_ms = u64::try_from(jiff::Timestamp::now().as_millisecond())?;
        for sale in self.due(to)? {
            if to == Resolved && sale.kind == MoneyKind::Charge {
                match self.client.release(sale.booking, CLUSTER, request_key()).await {
                    // Most bookings are lost with their holds.
                    Ok(_) | Err(Error::Refused(_)) => {}
                    Err(error) => return Err(error).context("release the sale's hold"),
                }
            }
            let mut sale = sale.clone();
            while is_due(&sale, to)
                .context("a sale has just changed; see `rowctl lost-sale list --all`")?
                && !self.client.put_lost_sale(Some(&sale), &sale.changed(to, note, now_ms)).await?
            {
                sale = self
                    .client
                    .lost_sales(sale.number)
                    .await?
                    .into_iter()
                    .next()
                    .context("read the sale again")?;
            }
        }
        self.refresh().await?;
        Ok(self)
    }

    async fn refresh(&mut self) -> anyhow::Result<()> {
        let numbers: BTreeSet<u32> = self.sales.iter().map(|it| it.number).collect();
        self.sales = self.client.lost_sales(0).await?;
        self.sales.retain(|it| numbers.contains(&it.number));
        Ok(())
    }

    /// Asks for the refunds, and waits while API servers pay them.
    pub async fn refund(self, context: &Context, yes: bool) -> anyhow::Result<Self> {
        let due = self.due(Refunding)?;
        if !due.is_empty() {
            let warning = format!(
                "this refunds {}, and can't be undone. Charges of any other cluster with the same provider account \
                 are listed too, also of the old one if it still sells",
                total(&due)
            );
            context.reporter.confirm(&warning, "Refund?", yes)?;
        }
        let mut list = self.decide(Refunding, "").await?;
        let progress = context.reporter.progress("refunds");
        progress.set_length(list.sales.len() as u64);
        let (mut before, mut since) = (0, Instant::now());
        loop {
            let done = list.sales.iter().filter(|it| it.state != Refunding).count();
            if done != before {
                (before, since) = (done, Instant::now());
                progress.set_position(done as u64);
            }
            if done == list.sales.len() || since.elapsed() > PROGRESS_WAIT_MAX {
                progress.finish_and_clear();
                return Ok(list);
            }
            tokio::time::sleep(POLL).await;
            list.refresh().await?;
        }
    }
}

/// Returns false if an event has only got the number of the sale's lost event.
pub fn can_be_of_event(sale: &LostSale, created_ms: u64, currency: &str) -> bool {
    created_ms <= sale.changed_ms && currency.eq_ignore_ascii_case(&sale.currency)
}

/// Returns the id that names an entry: the provider's id of a charge, refund or dispute, or the key of a late charge.
pub fn id_of(sale: &LostSale) -> &str {
    if sale.kind == MoneyKind::Charge { &sale.payment } else { &sale.reference }
}

/// Returns the number of the one entry with this id, payment, booking id or reference.
pub fn find(sales: &[LostSale], name: &str) -> anyhow::Result<u32> {
    let (id, reference) = (name.parse().ok(), name.parse().ok());
    let is_named = |it: &&LostSale| {
        id_of(it) == name
            || it.payment == name
            || id == Some(it.booking)
            || reference == Some(it.booking.reference())
    };
    let mut found = Vec::from_iter(sales.iter().filter(is_named));

    // A payment or booking stands for its charge, and a refund that has failed for that failure.
    let is_meant = |it: &&LostSale| {
        it.kind == MoneyKind::Charge || (it.kind == MoneyKind::FailedRefund && it.reference == name)
    };
    if found.iter().any(is_meant) {
        found.retain(is_meant);
    }

    let [sale] = found.as_slice() else {
        if found.is_empty() {
            usage!("{name:?} names no lost sale; see `rowctl lost-sale list --all`");
        }
        usage!("{name} has several entries; name one by its payment, refund or dispute");
    };
    Ok(sale.number)
}

/// Returns false if the sale has this decision already, and fails if it has another.
pub fn is_due(sale: &LostSale, to: LostSaleState) -> anyhow::Result<bool> {
    let payment = id_of(sale);
    if to == Refunding && sale.kind == MoneyKind::LateCharge {
        bail!(
            "{payment} was charged by an own shop, and only that can refund it; run the shop's recovery"
        );
    }
    if to == Refunding && sale.kind != MoneyKind::Charge {
        let kind = sale.kind.as_str();
        bail!(
            "{payment} is a {kind}, not a charge; settle it, and run `rowctl lost-sale resolve {payment}`"
        );
    }

    match (sale.state, to) {
        (Open, Refunding | Resolved) | (Resolved, Open) => Ok(true),
        (from, _) if from == to || (from, to) == (Refunded, Refunding) => Ok(false),
        (Resolved, _) => bail!(
            "{payment} is resolved; to refund it, first run `rowctl lost-sale reopen {payment}`"
        ),
        (from, _) => bail!("{payment} is {}, which can't be changed; leave it out", from.as_str()),
    }
}

pub fn amount(minor: u64, currency: &str) -> String {
    format!("{} {currency}", money::format(minor, currency))
}

/// Returns the sum in each currency.
pub fn total(sales: &[&LostSale]) -> String {
    let mut sums = BTreeMap::<&str, u64>::new();
    for sale in sales {
        *sums.entry(&sale.currency).or_default() += sale.amount;
    }
    Vec::from_iter(sums.into_iter().map(|(currency, sum)| amount(sum, currency))).join(" and ")
}
