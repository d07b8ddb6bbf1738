//! Writes the list of money that no booking takes, for a person to settle. `rowlock_proto::lost_sales` has its states.
//!
//! Owns: the entries, and finding those of [`charges`] and [`refunds`]. Must not: move money.
//!
//! The code handles these failures:
//! - Money is found twice, or by two servers: an entry is appended only by a server that has read all before it.
//! - Somebody changes an entry meanwhile: it is replaced only if it is still as it was read.
//! - The upgrade is not finalised: only charges are listed. The rest is logged, and the first daily comparison finds it.

pub(super) mod charges;
pub(super) mod refunds;

use api_base::problem::Problem;
use api_base::time;
use api_payments::provider;
use rowlock_client::Error;
use rowlock_client::restores::LostSaleState::{self, Booked, Open, Refunded};
use rowlock_client::restores::{LostSale, MoneyKind};
use rowlock_client::types::Booking;
use rowlock_proto::lost_sales::page_name;
use rowlock_proto::{ErrorCode, Slot};

use crate::app::App;
use crate::operations;

pub(crate) const NO_ROOM_NOTE: &str =
    "no booking can record this money as a chargeback, so the totals of reports lack it";

/// The way in which a server has learnt of a change at the provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Webhook,
    Comparison,
    /// The comparison of the days before the list was kept. Staff may have settled this money, so none may be paid again.
    History,
}

/// Returns the slot of the list.
pub(super) fn slot() -> Slot {
    Slot::of(&page_name(0))
}

/// Returns a new entry about the payment of a booking.
pub(crate) fn entry_of(booking: &Booking, amount: u64) -> LostSale {
    // A desk sale has no provider's id, and that of another program may have spaces.
    let payment = match booking.intent.as_str() {
        "" => booking.id.reference().to_string(),
        intent => intent.replace(char::is_whitespace, "_"),
    };
    LostSale::open(&payment, booking.id, amount, &booking.currency, time::now_ms())
}

/// Returns the provider's response; `None` if the provider has no such object.
pub(super) fn none_if_missing<T>(answer: Result<T, provider::Error>) -> Result<Option<T>, Problem> {
    use provider::Error::{
        Down, NoIntent, NoResponse, Pending, Postponed, Refused, RefusedForGood,
    };
    match answer {
        Ok(value) => Ok(Some(value)),
        Err(NoIntent(_) | Refused(_) | RefusedForGood(_) | Pending(_)) => Ok(None),
        Err(error @ (NoResponse(_) | Down(_) | Postponed(_))) => {
            tracing::warn!(%error, "reading an object from the payment provider failed");
            let what = "the payment provider is not responding; retry the request";
            Err(Problem::new(ErrorCode::PaymentProviderDown, what))
        }
    }
}

/// The first entries of the list. Their states may be out of date, but not the money that they are about.
#[derive(Debug, Default)]
pub(crate) struct List {
    entries: Vec<LostSale>,
}

impl List {
    fn next_number(&self) -> u32 {
        self.entries.last().map_or(0, |last| last.number + 1)
    }

    /// Returns the current entry about the same money as `like`.
    pub(super) async fn find(
        &mut self,
        app: &App,
        like: &LostSale,
    ) -> Result<Option<LostSale>, Error> {
        if let Some(known) = self.entries.iter().find(|known| known.is_same(like)) {
            return read(app, known.number).await;
        }

        let newer = app.inventory.lost_sales(self.next_number()).await?;
        let found = newer.iter().find(|known| known.is_same(like)).cloned();
        self.entries.extend(newer);
        Ok(found)
    }

    /// Appends an entry, unless the list has that money.
    pub(super) async fn add(&mut self, app: &App, mut entry: LostSale) -> Result<(), Error> {
        let may_be_listed =
            entry.kind == MoneyKind::Charge || operations::is_available(app, slot()).await?;
        if !may_be_listed {
            log(&entry, "money fits no booking, and can be listed only after the upgrade");
            return Ok(());
        }

        while self.find(app, &entry).await?.is_none() {
            entry.number = self.next_number();
            if !app.inventory.put_lost_sale(None, &entry).await? {
                continue;
            }
            if entry.state == Open {
                log(&entry, "money fits no booking; see `rowctl lost-sale list`");
            }
            break;
        }
        Ok(())
    }

    /// Brings the list to the amount of a refund or dispute that is unmatched now, which may be 0.
    pub(crate) async fn follow(
        &mut self,
        app: &App,
        now: LostSale,
        note: &str,
    ) -> Result<(), Error> {
        loop {
            let Some(old) = self.find(app, &now).await? else {
                if now.amount == 0 {
                    return Ok(());
                }
                return self.add(app, now.changed(Open, note, now.changed_ms)).await;
            };

            // A person's decision covers the amount that they have seen.
            let is_settled_by_person = old.state.is_settled() && old.state != Booked;
            let is_unchanged = match now.amount {
                0 => old.state.is_settled(),
                amount if is_settled_by_person => amount <= old.amount,
                amount => (old.state, old.amount) == (Open, amount),
            };
            if is_unchanged {
                return Ok(());
            }

            let mut new = old.changed(Booked, "", now.changed_ms);
            if now.amount > 0 {
                new = old.changed(Open, note, now.changed_ms);
                new.amount = now.amount;
            }
            if app.inventory.put_lost_sale(Some(&old), &new).await? {
                return Ok(());
            }
        }
    }
}

fn log(entry: &LostSale, message: &str) {
    tracing::error!(kind = entry.kind.as_str(), intent = entry.payment, reference = entry.reference,
        booking = %entry.booking, amount = entry.amount, currency = entry.currency, "{message}");
}

pub(super) async fn read(app: &App, number: u32) -> Result<Option<LostSale>, Error> {
    Ok(app.inventory.lost_sales(number).await?.into_iter().next())
}

/// Stores an outcome, and returns the time of the change. Only a paid refund overwrites somebody else's change.
pub(super) async fn store(
    app: &App,
    sale: &LostSale,
    state: LostSaleState,
    note: &str,
) -> Result<u64, Error> {
    let mut old = sale.clone();
    loop {
        let new = old.changed(state, note, time::now_ms());
        if (old.state, &old.note) == (state, &new.note) {
            return Ok(old.changed_ms);
        }
        if app.inventory.put_lost_sale(Some(&old), &new).await? {
            tracing::info!(
                intent = new.payment,
                state = state.as_str(),
                note,
                "a lost sale has changed"
            );
            return Ok(new.changed_ms);
        }
        match read(app, sale.number).await? {
            Some(now) if state == Refunded && now.state != Refunded => old = now,
            Some(_) | None => return Ok(old.changed_ms),
        }
    }
}
