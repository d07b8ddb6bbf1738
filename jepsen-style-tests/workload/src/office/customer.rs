//! One booking, from the hold to the door: whatever can happen to it on the way.

use rand::RngExt as _;
use rowlock_client::Error;
use rowlock_client::doors::Scan;
use rowlock_client::types::{
    Booking, Cart, ChargebackOrder, Confirmed, DirectSale, ExchangeOrder, Exchanged, Named,
    RefundDecided, Tender,
};
use rowlock_jepsen_checker::office::Claim;
use rowlock_proto::{ErrorCode, EventId, UserId};

use super::{ACCESS, AREA, Caller, PROMOTION, STAFF, plain};
use crate::pay::pay;
use crate::stage::best;

/// Pause before a customer's next change.
const THINK_MS: std::ops::Range<u64> = 10..300;
const DOOR: &str = "north";
/// The cluster recognises a repeated request by its key.
const KNOWN: bool = true;
/// The cluster does not recognise a repeated request, and does it again if it can.
const FORGOTTEN: bool = false;

/// Returns the numbers of the places that the booking still has.
fn numbers(booking: &Booking) -> Vec<u32> {
    let extras = &booking.extras;
    if !extras.numbers.is_empty() {
        return extras.numbers.clone();
    }
    let in_areas: u32 = extras.areas.iter().map(|line| line.count).sum();
    let count = booking.seats.len() + usize::try_from(in_areas).unwrap_or(0);
    (0..).filter(|number| !extras.gone.contains(number)).take(count).collect()
}

fn decided(decided: RefundDecided) -> Exchanged {
    Exchanged { booking: decided.booking, refund: Some(decided.refund) }
}

impl Caller {
    pub(super) async fn serve(&mut self, event: EventId) -> Result<(), Error> {
        let user = UserId(self.random.random());
        let mut booking = self.hold(event, user).await?;
        for _ in 0..self.random.random_range(0..3) {
            self.rest(THINK_MS).await;
            // If a change is refused, the booking stays as it is.
            if let Ok(changed) = self.change_hold(&booking).await {
                booking = changed;
            }
        }
        let Some(mut booking) = self.sell(&booking).await? else { return Ok(()) };
        self.shared.events.use_up(1);
        for _ in 0..self.random.random_range(0..5) {
            self.rest(THINK_MS).await;
            if let Ok(changed) = self.change_sold(&booking).await {
                booking = changed;
            }
        }
        Ok(())
    }

    async fn hold(&mut self, event: EventId, user: UserId) -> Result<Booking, Error> {
        let (seats, places) = (self.random.random_range(0..=3), self.random.random_range(0..=2));
        let mut cart = if seats > 0 { best(seats) } else { Cart::default() };
        if places > 0 || seats == 0 {
            cart.areas.push((AREA, places.max(1)));
        }
        let (by_code, cart) = (self.random.random_bool(0.15), &cart);
        let held = self.change(event, ("hold", KNOWN), |client, key| async move {
            plain(if by_code {
                client.hold_with_code(event, cart.clone(), ACCESS, user, key).await
            } else {
                client.hold_cart(event, cart.clone(), user, key).await
            })
        });
        Ok(held.await?.booking)
    }

    async fn change_hold(&mut self, held: &Booking) -> Result<Booking, Error> {
        let (event, id, user) = (held.event, held.id, held.user);
        let first: Vec<u32> = numbers(held).into_iter().take(1).collect();
        let first = &first;
        let changed = match self.random.random_range(0..4) {
            0 => {
                self.change(event, ("extend-hold", KNOWN), |client, key| async move {
                    plain(client.extend_hold(id, user, key).await)
                })
                .await
            }
            1 => {
                self.change(event, ("release-places", FORGOTTEN), |client, key| async move {
                    plain(client.release_places(id, first, user, key).await)
                })
                .await
            }
            2 => {
                self.change(event, ("apply-promotion", FORGOTTEN), |client, key| async move {
                    plain(client.apply_promotion(id, PROMOTION, user, key).await)
                })
                .await
            }
            _ => self.exchange(held).await,
        };
        Ok(changed?.booking)
    }

    /// Exchanges the first place for another one. A higher price is paid at the desk.
    async fn exchange(&mut self, booking: &Booking) -> Result<Exchanged, Error> {
        let (event, id, user) = (booking.event, booking.id, booking.user);
        let give = numbers(booking).into_iter().take(1).collect();
        let order = ExchangeOrder { give, take: best(1), ..ExchangeOrder::default() };
        let asked = &order;
        let exchanged = self.change(event, ("exchange-places", KNOWN), |client, key| async move {
            client.exchange_places(id, event, asked.clone(), user, key).await
        });
        let missing = match exchanged.await {
            Err(Error::Refused(refusal)) if refusal.code == ErrorCode::ExchangeDearer => {
                refusal.limit
            }
            response => return response,
        };
        let (reference, reason) = (id.to_string(), String::new());
        let sale = DirectSale { tender: Tender::Card, amount: missing, reference, reason };
        let order = &ExchangeOrder { paid: Some(sale), ..order };
        self.change(event, ("exchange-places", KNOWN), |client, key| async move {
            client.exchange_places(id, event, order.clone(), Self::seller(), key).await
        })
        .await
    }

    /// Sells a hold at the desk, or through a provider. `None`: it was given back, or left to expire.
    async fn sell(&mut self, held: &Booking) -> Result<Option<Booking>, Error> {
        let (event, id, user) = (held.event, held.id, held.user);
        let tender = match self.random.random_range(0..100) {
            0..20 => {
                let released = ("release", Claim::Nothing);
                self.order(event, released, |client, key| async move {
                    client.release(id, user, key).await
                })
                .await?;
                return Ok(None);
            }
            20..30 => return Ok(None),
            30..50 => {
                let paid = self.change(event, ("pay", FORGOTTEN), |client, key| async move {
                    let paid = pay(&client, held, user, key).await;
                    plain(paid.map(|answered| {
                        answered.map(|paid| match paid {
                            Confirmed::Sold(booking) | Confirmed::RefundDue(booking) => booking,
                        })
                    }))
                });
                return Ok(Some(paid.await?.booking));
            }
            50..65 => Tender::Cash,
            65..80 => Tender::Card,
            80..90 => Tender::Invoice,
            _ => Tender::Complimentary,
        };
        let amount = if tender == Tender::Complimentary { 0 } else { held.total };
        let (reference, reason) = (id.to_string(), "at the desk".to_owned());
        let sale = &DirectSale { tender, amount, reference, reason };
        let sold = self.change(event, ("confirm-direct", KNOWN), |client, key| async move {
            plain(client.confirm_direct(id, sale.clone(), Self::seller(), key).await)
        });
        Ok(Some(sold.await?.booking))
    }

    async fn change_sold(&mut self, sold: &Booking) -> Result<Booking, Error> {
        let (event, id, user) = (sold.event, sold.id, sold.user);
        let first: Vec<u32> = numbers(sold).into_iter().take(1).collect();
        let first = Named { places: &first, seats: &[] };
        let changed = match self.random.random_range(0..10) {
            0..3 => self.exchange(sold).await,
            3 => {
                self.change(event, ("return-places", KNOWN), |client, key| async move {
                    let returned = client.return_places(id, first, "", user, key).await;
                    returned.map(|answered| answered.map(decided))
                })
                .await
            }
            4 => {
                let block = self.random.random_bool(0.5);
                self.change(event, ("refund-places", KNOWN), |client, key| async move {
                    let seller = Self::seller();
                    let back = client.refund_places(id, first, "ill", block, seller, key).await;
                    back.map(|answered| answered.map(decided))
                })
                .await
            }
            5 => {
                self.change(event, ("settle-refund", FORGOTTEN), |client, key| async move {
                    plain(client.settle_refund(id, 0, "by hand", Self::seller(), key).await)
                })
                .await
            }
            6 => return self.dispute(sold).await,
            _ => return self.let_in(sold).await,
        };
        Ok(changed?.booking)
    }

    /// A bank takes money back, and may return some of it.
    async fn dispute(&mut self, sold: &Booking) -> Result<Booking, Error> {
        let (event, id) = (sold.event, sold.id);
        let (amount, void) =
            (self.random.random_range(1..=sold.total.max(1)), self.random.random_bool(0.5));
        let (reference, reason) = (format!("case {}", self.key()), "disputed".to_owned());
        let order = &ChargebackOrder { reference, amount, reason, void };
        let mut booking = self
            .change(event, ("mark-chargeback", KNOWN), |client, key| async move {
                plain(client.mark_chargeback(id, order.clone(), Self::seller(), key).await)
            })
            .await?
            .booking;
        self.rest(THINK_MS).await;
        if self.random.random_bool(0.6) {
            let won = self.change(event, ("reverse-chargeback", KNOWN), |client, key| async move {
                let reference = &order.reference;
                plain(client.reverse_chargeback(id, reference, Self::seller(), key).await)
            });
            booking = won.await?.booking;
        }
        Ok(booking)
    }

    /// A ticket at a door: voided, admitted, sent out again, or scanned while the door was offline.
    async fn let_in(&mut self, sold: &Booking) -> Result<Booking, Error> {
        let (event, id) = (sold.event, sold.id);
        let place = numbers(sold).first().copied().unwrap_or(0);
        if self.random.random_bool(0.25) {
            let claim = Claim::Void { booking: id.to_string(), place };
            return self
                .order(event, ("void-ticket", claim), |client, key| async move {
                    client.void_ticket(id, place, "lost", STAFF, key).await
                })
                .await;
        }
        if self.random.random_bool(0.3) {
            let scan = Scan {
                key: self.key(),
                booking: id,
                place,
                version: 0,
                door: "south".to_owned(),
                seen_ms: 1,
            };
            let scan = &scan;
            self.order(event, ("merge-scans", Claim::Nothing), |client, key| async move {
                client.merge_scans(event, vec![scan.clone()], STAFF, key).await
            })
            .await?;
        }
        let redeem = ("redeem-ticket", FORGOTTEN);
        let inside = self.change(event, redeem, |client, key| async move {
            plain(client.redeem_ticket(id, place, 0, DOOR, STAFF, key).await)
        });
        let inside = inside.await;
        if self.random.random_bool(0.5) {
            return Ok(inside?.booking);
        }
        let out = self.change(event, ("unredeem-ticket", FORGOTTEN), |client, key| async move {
            plain(client.unredeem_ticket(id, place, STAFF, key).await)
        });
        Ok(out.await?.booking)
    }
}
