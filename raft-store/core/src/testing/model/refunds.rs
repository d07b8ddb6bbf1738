//! Places that customers give back, as was agreed when they bought.

use rowlock_proto::error_code::ErrorCode;

use super::booking::Undo;
use super::{Basket, Model, Phase, Said, Sale, Standing, Sum, Swap, no};

/// Refund policy: how long before the show it ends, and the fee.
pub type Agreed = (u64, Sum);

/// Returns the agreed refund policy, if it is not too late for it.
pub(super) fn agreed_now(now: u64, date_ms: u64, sale: &Sale) -> Result<Agreed, Box<Said>> {
    let Some(agreed) = sale.bill.agreed else { return Err(Box::new(no(ErrorCode::NotReturnable))) };
    let until_ms = date_ms.saturating_sub(agreed.0);
    if now >= until_ms {
        return Err(Box::new(Said::Refused(ErrorCode::ReturnTooLate, Vec::new(), until_ms)));
    }
    Ok(agreed)
}

pub(super) fn kept((_, sum): Agreed, price: u64, places: usize) -> u64 {
    let kept = match sum {
        Sum::Each(fee) => fee * places as u64,
        Sum::Once(fee) => fee,
        Sum::Share(share) => (price * share + 5_000) / 10_000,
    };
    kept.min(price)
}

impl Model {
    pub(super) fn hand_back(
        &mut self,
        (event, number): (usize, u32),
        user: u64,
        key: u64,
        places: &[u32],
    ) -> Said {
        let now = self.clock_ms;
        let show = self.shows.get(event).map(|show| (show.phase, show.date_ms));
        let Some(sale) = self.find(event, number, user) else {
            return no(ErrorCode::BookingNotFound);
        };
        let undo = Undo::Refund { places: places.to_vec(), why: "", block: false };
        if let Some(before) = sale.back.iter().position(|(request, ..)| *request == key) {
            if sale.asked.has(key, &undo) == Some(false) {
                return no(ErrorCode::IdempotencyKeyReused);
            }
            let seen = self.seen(event, number);
            return Said::Back(seen, u32::try_from(before).unwrap_or(u32::MAX));
        }
        let (phase, date_ms) = show.expect("its booking was found");
        if sale.standing != Standing::Confirmed {
            return no(ErrorCode::BookingStateConflict);
        }
        if phase == Phase::Cancelled {
            return no(ErrorCode::EventStateConflict);
        }
        if sale.till.standing() > 0 {
            return no(ErrorCode::BookingDisputed);
        }
        let agreed = match agreed_now(now, date_ms, sale) {
            Ok(agreed) => agreed,
            Err(said) => return *said,
        };
        let (seats, areas, word) = (Vec::new(), Vec::new(), String::new());
        let sorts = Vec::new();
        let nothing = Basket { plain: true, seats, party: None, areas, sorts, word, desk: false };
        let swap =
            Swap { give: places.to_vec(), give_seats: Vec::new(), basket: nothing, paid: None };
        let going = match sale.gives(&swap) {
            Ok(going) => going,
            Err(said) => return *said,
        };
        let all = going.len() == sale.here().len();
        let mut after = sale.clone();
        after.gone.extend(&going);
        if let Some(said) = sale.outgrown(&after).filter(|_| !all) {
            return said;
        }
        let (before, left) = (sale.named(&[]), after.named(&[]));
        if let Some(said) = self.shows[event].too_many(&before, &left).filter(|_| !all) {
            return said;
        }
        let sale = self.find(event, number, user).expect("was found before");
        let price = sale.total() - if all { 0 } else { sale.total_without(&going) };
        let fee = kept(agreed, price, going.len());
        let refund = u32::try_from(sale.back.len()).unwrap_or(u32::MAX);
        let left = if all { Vec::new() } else { sale.levied(&going) };
        sale.levy_back(&sale.levied(&[]), &left);
        if all {
            sale.standing = Standing::Refunded;
        } else {
            sale.gone.extend(&going);
        }
        sale.give_back(key, price - fee);
        sale.asked.keep(key, undo);
        sale.till.house_keeps += fee;
        let seen = self.seen(event, number);
        Said::Back(seen, refund)
    }
}
