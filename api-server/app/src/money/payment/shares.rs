//! Charges that several bookings share.

use std::cmp::Reverse;

use api_domain::movements::{self, Refund, Totals};
use api_domain::purchase::Purchase;
use api_payments::provider::SharedCharge;
use rowlock_client::Error;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, BookingId};

use super::chargeback_shifts;
use crate::access::{find, purchases};
use crate::app::App;

/// Returns the booking's refunds that go through a payment provider.
pub(super) fn provider_refunds(booking: &Booking) -> impl Iterator<Item = Refund<'_>> {
    movements::refunds(booking).filter(|refund| !refund.is_at_desk())
}

/// Returns the text that precedes a refund's number in its key.
pub(super) fn key_prefix(booking: &Booking) -> String {
    format!("{}:refund:", booking.id)
}

/// The other bookings of one booking's charge.
#[derive(Debug, Default)]
pub(super) struct Shares {
    /// The bookings that have or had a share of the charge.
    pub(super) others: Vec<Booking>,
    /// The ledger of each of `others`, in their order.
    ledgers: Vec<Ledger>,
    /// See [`Purchase::must_withhold_refunds`].
    pub(super) withholds_refunds: bool,
}

impl Shares {
    pub(super) async fn read(app: &App, booking: &Booking) -> Result<Self, Error> {
        // A booking with only its own charge needs no read.
        if booking.extras.money.is_none() {
            return Ok(Self::default());
        }
        Self::of(app, purchases::read(app, booking.id).await?).await
    }

    /// Like [`Self::read`], once the booking's owed refunds have deducted the chargebacks of other dates. If that has cut
    /// them, now or since `booking` was read, `booking` is brought up to date.
    pub(super) async fn read_for_payment(app: &App, booking: &mut Booking) -> Result<Self, Error> {
        if booking.extras.money.is_none() {
            return Ok(Self::default());
        }
        let purchase = purchases::read(app, booking.id).await?;
        let purchase = Box::pin(chargeback_shifts::shift(app, purchase)).await?;

        if !purchase.named().ledger.chargeback_shifts.is_empty() {
            booking.clone_from(&purchase.named().booking);
        }
        Self::of(app, purchase).await
    }

    async fn of(app: &App, mut purchase: Purchase) -> Result<Self, Error> {
        let id = purchase.named().id;
        let withholds_refunds = purchase.must_withhold_refunds(id);

        // A restore may have cut the links to the booking for which the charge was made.
        if let Some(first) = purchase.named().ledger.charged_for
            && purchase.booking(first).is_none()
            && let Some(found) = find::optional(app.inventory.order(first).await)?
        {
            purchase = purchases::of(app, found.value).await?;
        }

        let others = purchase.sharing_charge().filter(|order| order.id != id);
        let (others, ledgers) =
            others.map(|order| (order.booking.clone(), Ledger::clone(&order.ledger))).unzip();
        Ok(Self { others, ledgers, withholds_refunds })
    }

    /// Returns the other bookings that owe a refund which follows one that `booking` owes, the latest first.
    pub(super) fn owing_later(&self, booking: &Booking) -> Vec<Booking> {
        fn ranks(booking: &Booking) -> impl Iterator<Item = (u64, BookingId)> {
            let owed = provider_refunds(booking).filter(|refund| refund.is_owed());
            owed.map(|refund| (refund.decided_ms, booking.id))
        }
        let Some(first) = ranks(booking).min() else { return Vec::new() };

        let is_later = |other: &&Booking| ranks(other).any(|rank| rank > first);
        let mut later: Vec<_> = self.others.iter().filter(is_later).cloned().collect();
        later.sort_by_key(|other| Reverse(ranks(other).max()));
        later
    }

    /// Returns `None` if the booking has its charge to itself.
    ///
    /// Another booking's refund precedes `paying` if it was decided earlier, or is settled.
    pub(super) fn charge(
        &self,
        booking: &Booking,
        paying: Option<Refund<'_>>,
    ) -> Option<SharedCharge> {
        let others = &self.others;
        let rank = paying.map(|it| (it.decided_ms, booking.id));
        let (mut earlier_amount, mut earlier_names) = (0, Vec::new());
        for (other, ledger) in others.iter().zip(&self.ledgers) {
            for refund in provider_refunds(other)
                .filter(|it| !it.is_owed() || Some((it.decided_ms, other.id)) < rank)
            {
                earlier_amount += refund.amount;
                earlier_names.push(format!("{}{}", key_prefix(other), refund.number));
                earlier_names.extend(refund.provider_ids(ledger).map(str::to_owned));
            }
        }
        (!others.is_empty()).then(|| SharedCharge {
            own: key_prefix(booking),
            others: others.iter().map(key_prefix).collect(),
            charged_back: others
                .iter()
                .chain([booking])
                .map(|it| Totals::of(it).charged_back)
                .sum(),
            earlier_amount,
            earlier_names,
        })
    }
}
