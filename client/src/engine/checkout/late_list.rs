//! Records late charges, which no order has. The shop's own list has those whose refunds are not paid yet, so that
//! `recover` finds them. The list of unmatched money keeps every one, for operators and reports.
//!
//! A shop's list is stored in pages, each as the attributes of one holder. An entry's name is `ORDER.ATTEMPT`, and its
//! value is `PROVIDER PAYMENT`. Another holder has the number of pages, once there are several.
//!
//! The code handles these failures:
//! - Another process fills the page first: the entry goes to the next one that has room.
//! - Two processes put one charge on different pages: it is read once, and removed from both.
//! - The list of unmatched money can't be written: the charge stays on the shop's list, so `recover` writes it later.
//! - A shop reports charges of attempts that an order never had, which only a restore can explain: they share one entry
//!   of unmatched money, so that one order can't fill that list. It shows one unrefunded charge at a time.

use std::collections::BTreeMap;

use rowlock_proto::lost_sales::{LostSale, LostSaleState, MoneyKind};
use rowlock_types::attributes::KEYS_MAX;

use super::{Checkout, unmatched};
use crate::engine::connect::Engine;
use crate::engine::error::{Error, Raw};
use crate::engine::provider::{intent, payment_key};
use crate::inventory::attributes::{AttributePatch, Attributes, Holder};
use crate::model::key::request_key;
use crate::model::types::{BookingId, ErrorCode, OrganisationId, UserId};
use crate::transport::client::Client;

// The kind of the holders and the name of the count are a stored format.
const KIND: &str = "late-charges";
const PAGES: &str = "pages";

const OPEN_NOTE: &str = "an own shop has yet to refund it; if its recovery keeps failing, have it refund the charge in \
    its provider's dashboard";

/// One shop's list.
#[derive(Clone, Debug)]
pub struct LateCharges(String);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LateCharge {
    pub order: BookingId,
    pub provider: String,
    pub payment: String,
}

impl LateCharges {
    /// Returns the list of an organisation's shop over HTTP.
    pub fn of_organisation(organisation: OrganisationId) -> Self {
        Self(format!("organisation/{organisation}"))
    }

    /// Returns the list of a Rust shop, whose provider's name is unique in the cluster.
    pub(in crate::engine) fn of_provider(name: &str) -> Self {
        Self(format!("provider/{name}"))
    }

    pub async fn read(&self, engine: &Engine) -> Result<Vec<LateCharge>, Error> {
        let pages = engine.read(|| Box::pin(self.pages(&engine.client))).await?;
        let entries = BTreeMap::from_iter(pages.iter().flat_map(Attributes::iter));

        let parse = |(name, value): (&str, &str)| {
            let order = name.split_once('.')?.0.parse().ok()?;
            let (provider, payment) = value.split_once(' ')?;
            Some(LateCharge { order, provider: provider.to_owned(), payment: payment.to_owned() })
        };
        Ok(entries.into_iter().filter_map(parse).collect())
    }

    fn page_holder(&self, number: usize) -> Holder {
        match number {
            0 => Holder::name(KIND, &self.0),
            _ => Holder::name(KIND, &format!("{}/{number}", self.0)),
        }
    }

    fn count_holder(&self) -> Holder {
        Holder::name(KIND, &format!("{}/{PAGES}", self.0))
    }

    async fn pages(&self, client: &Client) -> Raw<Vec<Attributes>> {
        let stored = client.attributes(self.count_holder()).await?;
        let count = stored.get(PAGES).and_then(|it| it.parse().ok()).unwrap_or(1_usize);

        let mut pages = Vec::new();
        for number in 0..count {
            pages.push(client.attributes(self.page_holder(number)).await?);
        }
        Ok(pages)
    }

    async fn add(&self, client: &Client, user: UserId, name: &str, value: &str) -> Raw<()> {
        let has_room = |page: &Attributes| page.iter().count() < KEYS_MAX;
        loop {
            let pages = self.pages(client).await?;
            if pages.iter().any(|page| page.has(name)) {
                return Ok(());
            }

            let Some(number) = pages.iter().position(has_room) else {
                self.append_page(client, user, pages.len()).await?;
                continue;
            };

            let (holder, patch) = (self.page_holder(number), AttributePatch::default());
            let stored = client.set_attributes(holder, patch.set(name, value), user, request_key());
            let Err(error) = stored.await else { return Ok(()) };

            // A full page is refused like a bad text, but only another process's change can have filled it.
            let is_invalid = error.code() == Some(ErrorCode::Invalid);
            if !is_invalid || pages.get(number) == Some(&client.attributes(holder).await?) {
                return Err(error);
            }
        }
    }

    /// Raises the number of pages from `count`, unless another process has done so.
    async fn append_page(&self, client: &Client, user: UserId, count: usize) -> Raw<()> {
        let old = (count > 1).then(|| count.to_string());
        let patch = AttributePatch::default()
            .only_if(PAGES, old.as_deref())
            .set(PAGES, (count + 1).to_string());

        match client.set_attributes(self.count_holder(), patch, user, request_key()).await {
            Err(error) if error.code() != Some(ErrorCode::AlreadyExists) => Err(error),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    async fn remove(&self, client: &Client, user: UserId, name: &str) -> Raw<()> {
        let pages = self.pages(client).await?;
        for (number, page) in pages.iter().enumerate() {
            if page.has(name) {
                let patch = AttributePatch::default().set_or_remove(name, None::<&str>);
                client.set_attributes(self.page_holder(number), patch, user, request_key()).await?;
            }
        }
        Ok(())
    }
}

// Errors are only logged, so that they can't block the refund.
impl Checkout {
    /// Adds the current payment to the shop's list, or removes it.
    pub(super) async fn list_late_charge(&self, is_listed: bool) {
        let (order, list) = (&self.order, &self.late_charges);
        let (engine, user) = (&order.scope.engine, order.details.user);
        let name = format!("{}.{}", order.id, self.progress.attempt);

        let stored = if is_listed {
            let value = format!("{} {}", self.provider, self.payment());
            engine.read(|| Box::pin(list.add(&engine.client, user, &name, &value))).await
        } else {
            engine.read(|| Box::pin(list.remove(&engine.client, user, &name))).await
        };
        if let Err(error) = stored {
            tracing::warn!(order = %order.id, %error, "updating the list of late charges failed");
        }
    }

    /// Takes the current payment off the shop's list, once the list of unmatched money has its last `state`.
    pub(super) async fn close_late_charge(&self, state: LostSaleState, currency: &str) {
        let is_reported = self.report_late_charge(state, self.progress.amount, currency).await;
        Box::pin(self.list_late_charge(!is_reported)).await;
    }

    /// Gives the current payment this state in the list of unmatched money. Returns false after an error.
    pub(super) async fn report_late_charge(
        &self,
        state: LostSaleState,
        amount: u64,
        currency: &str,
    ) -> bool {
        // The key names the entry, because a customer can send the payment's id in many spellings.
        let is_known_attempt = self.progress.attempt <= self.order.details.attempt;
        let key = if is_known_attempt {
            payment_key(self.order.id, self.progress.attempt)
        } else {
            format!("{}:lost", self.order.id)
        };
        let intent = intent(&self.provider, &self.payment());
        let entry = unmatched::entry(&self.order, &intent, amount, currency)
            .about(MoneyKind::LateCharge, &key);

        let is_same = |it: &LostSale| it.kind == entry.kind && it.reference == entry.reference;
        let change = |known: Option<&LostSale>| match known {
            Some(other) if !is_known_attempt && other.payment != entry.payment => {
                replaced_entry(other, &entry, state)
            }
            _ => changed_entry(known, &entry, state),
        };
        let stored = Box::pin(unmatched::update(&self.order, is_same, change)).await;
        if let Err(error) = &stored {
            tracing::warn!(order = %self.order.id, %error, "listing a late charge as unmatched money failed");
        }
        stored.is_ok()
    }
}

/// Returns the entry to store for a charge that is in `state` now; `None` if the list needs no change.
fn changed_entry(
    known: Option<&LostSale>,
    now: &LostSale,
    state: LostSaleState,
) -> Option<LostSale> {
    use LostSaleState::{Booked, Open, Resolved};

    let is_current = match known {
        None => state == Booked,
        // An operator's decision stands until the shop has refunded the charge after all.
        Some(known) if known.state == Resolved => state == Open,
        Some(known) => (known.state, known.amount) == (state, now.amount),
    };

    let note = if state == Open { OPEN_NOTE } else { "" };
    let mut new = known.unwrap_or(now).changed(state, note, now.changed_ms);
    new.amount = now.amount;
    (!is_current).then_some(new)
}

/// Returns the entry that takes the place of another charge's; `None` unless only the new one needs a person.
fn replaced_entry(other: &LostSale, now: &LostSale, state: LostSaleState) -> Option<LostSale> {
    let mut new = now.changed(state, OPEN_NOTE, other.changed_ms.max(now.changed_ms));
    new.number = other.number;
    (other.state.is_settled() && !state.is_settled()).then_some(new)
}
