//! Charges that several bookings share.

use api_domain::movements::{self, Refund, Totals};
use api_domain::purchase::Purchase;
use api_payments::provider::SharedCharge;
use rowlock_client::Error;
use rowlock_client::types::Booking;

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
    /// See [`Purchase::must_withhold_refunds`].
    pub(super) withholds_refunds: bool,
}

impl Shares {
    pub(super) async fn read(app: &App, booking: &Booking) -> Result<Self, Error> {
        // A booking with only its own charge needs no read.
        if booking.extras.money.is_none() {
            return Ok(Self::default());
        }
        let mut purchase: Purchase = purchases::read(app, booking.id).await?;
        let withholds_refunds = purchase.must_withhold_refunds();

        // A restore may have cut the links to the booking for which the charge was made.
        if let Some(first) = purchase.named().ledger.charged_for
            && purchase.booking(first).is_none()
            && let Some(found) = find::optional(app.inventory.order(first).await)?
        {
            purchase = purchases::of(app, found.value).await?;
        }

        let others = purchase.sharing_charge().filter(|order| order.id != booking.id);
        Ok(Self { others: others.map(|order| order.booking.clone()).collect(), withholds_refunds })
    }

    /// Returns `None` if the booking has its charge to itself.
    ///
    /// Another booking's refund precedes `paying` if it was decided earlier, or is settled: the clocks of two shards differ.
    /// If two are decided and paid within that difference, both may deduct a manual refund, and so pay too little.
    pub(super) fn charge(
        &self,
        booking: &Booking,
        paying: Option<Refund<'_>>,
    ) -> Option<SharedCharge> {
        let others = &self.others;
        let rank = paying.map(|it| (it.decided_ms, booking.id));
        let (mut earlier_amount, mut earlier_names) = (0, Vec::new());
        for other in others {
            for refund in provider_refunds(other)
                .filter(|it| !it.is_owed() || Some((it.decided_ms, other.id)) < rank)
            {
                earlier_amount += refund.amount;
                earlier_names.push(format!("{}{}", key_prefix(other), refund.number));
                earlier_names.extend(refund.provider_ids().map(str::to_owned));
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
