//! Exchange of a sale's places: done on a copy of the show, without the old places.

use rowlock_proto::error_code::ErrorCode;

use super::hold::repeated;
use super::places::Where;
use super::refunds::{agreed_now, kept};
use super::refusal::{no_room, over_limit};
use super::terms::Way;
use super::{Basket, Coin, Model, Phase, SEATS_OF_A_HOLD, Said, Sale, Show, Standing, no};

const EXCHANGES_OF_A_SALE: usize = 32;
/// Ever.
const PLACES_OF_A_SALE: usize = 256;

/// Exchanges of a sale.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Moves {
    pub(super) came: Vec<(Where, u64)>,
    /// Request, its contents, and the number of the refund.
    pub(super) done: Vec<(u64, Swap, Option<u32>)>,
    /// Numbers of the places in display order; only in sales that are compared.
    pub shown: Vec<u32>,
}

impl Moves {
    pub fn any(&self) -> bool {
        !self.came.is_empty()
    }
}

/// An exchange: places that go, places that come, and the payment at the desk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Swap {
    pub give: Vec<u32>,
    pub give_seats: Vec<u32>,
    pub basket: Basket,
    pub paid: Option<(Coin, u64, String)>,
}

fn bound(code: ErrorCode, bound: u64) -> Said {
    Said::Refused(code, Vec::new(), bound)
}

fn refused<T>(code: ErrorCode, limit: u64) -> Result<T, Box<Said>> {
    Err(Box::new(bound(code, limit)))
}

impl Swap {
    fn wants(&self) -> usize {
        self.basket.wants()
    }

    /// Refuses an exchange that is invalid whatever the state is.
    fn malformed(&self) -> Option<Said> {
        if (1..self.give.len()).any(|at| self.give[..at].contains(&self.give[at])) {
            return Some(no(ErrorCode::Invalid));
        }
        if let Some(said) = repeated(&self.give_seats) {
            return Some(said);
        }
        if let Some(said) = self.basket.malformed() {
            return Some(said);
        }
        let odd = |paid: &(Coin, u64, String)| matches!(paid.0, Coin::Nothing | Coin::Gift);
        self.paid.as_ref().is_some_and(odd).then(|| no(ErrorCode::Invalid))
    }
}

impl Sale {
    /// Returns the numbers of the places to give up, or the reason for a refusal.
    pub(super) fn gives(&self, swap: &Swap) -> Result<Vec<u32>, Box<Said>> {
        let here: Vec<u32> = self.here().iter().map(|(number, ..)| *number).collect();
        let all = swap.give.is_empty() && swap.give_seats.is_empty();
        let mut going = if all { here.clone() } else { swap.give.clone() };
        if let Some(&odd) = going.iter().find(|number| !here.contains(number)) {
            return refused(ErrorCode::PlaceUnknown, odd.into());
        }
        let mut unknown = Vec::new();
        for &seat in &swap.give_seats {
            match self.here().iter().find(|(_, place, _)| *place == Where::Seat(seat)) {
                Some((number, ..)) => going.push(*number),
                None => unknown.push(seat),
            }
        }
        if !unknown.is_empty() {
            return Err(Box::new(Said::Refused(ErrorCode::SeatUnknown, unknown, 0)));
        }
        if (1..going.len()).any(|at| going[..at].contains(&going[at])) {
            return refused(ErrorCode::Invalid, 0);
        }
        let pass = |number: &u32| self.passes.get(number).cloned().unwrap_or_default();
        if let Some(&used) = going.iter().find(|number| pass(number).2.is_some()) {
            return refused(ErrorCode::TicketRedeemed, used.into());
        }
        if let Some(&void) = going.iter().find(|number| self.doors.voids.contains_key(number)) {
            return refused(ErrorCode::TicketVoid, void.into());
        }
        let rest = going.iter().skip(swap.wants());
        let mut others = rest.filter(|number| pass(number).0.is_some_and(|it| it != self.user));
        match others.next() {
            Some(&number) => refused(ErrorCode::TicketPassedOn, number.into()),
            None if self.granted().len() + swap.wants() > PLACES_OF_A_SALE => {
                refused(ErrorCode::ExchangeLimitReached, PLACES_OF_A_SALE as u64)
            }
            None if here.len() - going.len() + swap.wants() > SEATS_OF_A_HOLD => {
                refused(ErrorCode::TooManySeats, SEATS_OF_A_HOLD as u64)
            }
            None => Ok(going),
        }
    }
}

impl Show {
    /// Returns the new places of a sale, once the old ones are gone.
    fn comes(
        &self,
        now: u64,
        old: &Sale,
        swap: &Swap,
        (by_house, grows): (bool, bool),
    ) -> Result<Vec<(Where, u64, String)>, Box<Said>> {
        let paid = old.standing == Standing::Confirmed;
        let way = old.bill.way.as_str();
        // A buyer whose way is over is treated as one who came through none.
        let is_over = |known: &Way| known.over || known.has_closed(now);
        let over = self.rules.ways.iter().any(|known| known.name == way && is_over(known));
        let through = if over { "" } else { way };
        let (opens_ms, closes_ms) = (self.opening(through), self.closing(through));
        let desk = old.basket.desk;
        match self.phase {
            Phase::Cancelled => return refused(ErrorCode::SaleClosed, 0),
            _ if paid && by_house => {}
            Phase::Draft => return refused(ErrorCode::EventStateConflict, 0),
            Phase::Ended => return refused(ErrorCode::SaleClosed, 0),
            Phase::Paused if !desk => return refused(ErrorCode::SalePaused, 0),
            Phase::Paused | Phase::OnSale if now < opens_ms && !desk => {
                return refused(ErrorCode::SaleNotOpen, opens_ms);
            }
            Phase::Paused | Phase::OnSale if now >= closes_ms => {
                return refused(ErrorCode::SaleClosed, closes_ms);
            }
            Phase::Paused | Phase::OnSale => {}
        }
        let basket = &Basket { desk, ..swap.basket.clone() };
        let limited = || over_limit(self, old.user, basket, swap.wants()).filter(|_| grows);
        if let Some(said) = no_room(self, basket).or_else(limited) {
            return Err(Box::new(said));
        }
        let keeps = u32::try_from(old.here().len()).unwrap_or(u32::MAX);
        let wants = u32::try_from(swap.wants()).unwrap_or(u32::MAX);
        let plain = Basket { word: String::new(), ..basket.clone() };
        if let Some(said) = self.forbidden(old.user, &plain, wants, Some((way, keeps, paid, grows)))
        {
            return Err(Box::new(said));
        }
        let mut seats = basket.seats.clone();
        if let Some(party) = &basket.party {
            seats.extend(self.best_for(party, (&basket.seats, &basket.areas), way)?);
        }
        let seats = seats.into_iter().map(Where::Seat);
        let open = basket
            .areas
            .iter()
            .flat_map(|&(area, count)| std::iter::repeat_n(Where::Area(area), count as usize));
        let named: Vec<_> = seats.chain(open).zip(self.sorts_of(basket)?).collect();
        if let Some(said) = self.no_tickets(&named) {
            return Err(Box::new(said));
        }
        let priced = |(place, sort): (Where, String)| (place, self.price_as(place, &sort), sort);
        Ok(named.into_iter().map(priced).collect())
    }
}

impl Model {
    pub(super) fn exchange(
        &mut self,
        (event, number): (usize, u32),
        user: u64,
        key: u64,
        swap: &Swap,
    ) -> Said {
        let now = self.clock_ms;
        let Some(sale) = self.find(event, number, user).map(|sale| sale.clone()) else {
            return no(ErrorCode::BookingNotFound);
        };
        if let Some((_, asked, back)) = sale.moves.done.iter().find(|done| done.0 == key) {
            if asked != swap {
                return no(ErrorCode::IdempotencyKeyReused);
            }
            let seen = self.seen(event, number);
            return back.map_or(Said::Booking(seen.clone()), |back| Said::Back(seen, back));
        }
        if let Some(said) = swap.malformed() {
            return said;
        }
        match sale.standing {
            Standing::Held | Standing::Confirmed => {}
            Standing::Expired => return no(ErrorCode::BookingExpired),
            Standing::Paying | Standing::Capturing => return no(ErrorCode::PaymentInProgress),
            Standing::Released | Standing::RefundDue | Standing::Refunded => {
                return no(ErrorCode::BookingStateConflict);
            }
        }
        if sale.till.standing() > 0 {
            return no(ErrorCode::BookingDisputed);
        }
        if sale.moves.done.len() == EXCHANGES_OF_A_SALE {
            return bound(ErrorCode::ExchangeLimitReached, EXCHANGES_OF_A_SALE as u64);
        }
        if (swap.paid.is_some() || sale.is_gift()) && user != 0 {
            return no(ErrorCode::NotAllowed);
        }
        let going = match sale.gives(swap) {
            Ok(going) => going,
            Err(said) => return *said,
        };
        let more = swap.wants() > going.len() && user != 0;
        if more && sale.basket.desk {
            return no(ErrorCode::NotAllowed);
        }
        if more && self.shows[event].is_kept_out(sale.user) {
            return no(ErrorCode::QueuePassNeeded);
        }
        let at = number as usize - 1;
        let mut show = self.shows[event].clone();
        show.sales[at].gone.extend(&going);
        let grows = swap.wants() > going.len();
        let named = match show.comes(now, &show.sales[at], swap, (user == 0, grows)) {
            Ok(came) => came,
            Err(said) => return *said,
        };
        let came: Vec<(Where, u64)> = named.iter().map(|it| (it.0, it.1)).collect();
        let mut after = show.sales[at].clone();
        after.bill.kinds.extend(came.iter().map(|&(place, _)| show.kind_of(place)));
        after.bill.sorts.extend(named.into_iter().map(|it| it.2));
        after.moves.came.extend(&came);
        let paid = sale.standing == Standing::Confirmed;
        let by_house = paid && user == 0;
        let too_many = show.too_many(&sale.named(&[]), &after.named(&[]));
        if let Some(said) = too_many.filter(|_| !by_house) {
            return said;
        }
        let (was, is) = (sale.total(), after.total());
        let missing = if paid { is.saturating_sub(was) } else { 0 };
        match &swap.paid {
            None if missing > 0 => return bound(ErrorCode::ExchangeDearer, missing),
            Some((_, amount, _)) if *amount != missing || missing == 0 => {
                return bound(ErrorCode::AmountMismatch, missing);
            }
            None | Some(_) => after.till.desk.extend(swap.paid.clone()),
        }
        if paid
            && user != 0
            && let Some(said) = sale.outgrown(&after)
        {
            return said;
        }
        // A buyer can't take a passed-on place back by giving its new holder a cheaper one.
        let passed_on = |number: &u32| {
            let owner = sale.passes.get(number).and_then(|pass| pass.0);
            owner.is_some_and(|owner| owner != sale.user)
        };
        for (&number, &(_, price)) in going.iter().zip(&came) {
            if !by_house && passed_on(&number) && price < sale.granted()[number as usize].1 {
                return bound(ErrorCode::TicketPassedOn, number.into());
            }
        }
        let mut house_keeps = 0;
        if paid && was > is && user != 0 {
            // Places that are taken again are not given back.
            let mut again: Vec<Where> = came.iter().map(|(place, _)| *place).collect();
            let mut back = Vec::new();
            for &number in &going {
                let here = sale.here();
                let place = here.iter().find(|(its, ..)| *its == number).map(|it| it.1);
                match again.iter().position(|it| Some(*it) == place) {
                    Some(at) => drop(again.remove(at)),
                    None => back.push(number),
                }
            }
            if let Some(number) = back.iter().copied().find(passed_on) {
                return bound(ErrorCode::TicketPassedOn, number.into());
            }
            let agreed = match agreed_now(now, self.shows[event].date_ms, &sale) {
                Ok(agreed) => agreed,
                Err(said) => return *said,
            };
            house_keeps = kept(agreed, was - is, back.len().max(1));
        }
        let first = sale.granted().len();
        for (number, place) in (first..).take(came.len()).zip(&going) {
            let holder = sale.passes.get(place).and_then(|pass| pass.0);
            if let Some(holder) = holder.filter(|&holder| holder != sale.user) {
                let number = u32::try_from(number).unwrap_or(u32::MAX);
                after.passes.insert(number, (Some(holder), 1, None));
            }
        }
        let mut back = None;
        after.till.house_keeps += house_keeps;
        if paid && was - house_keeps > is {
            back = u32::try_from(after.back.len()).ok();
            after.levy_back(&sale.levied(&[]), &after.levied(&[]));
            after.give_back(key, was - house_keeps - is);
        }
        if !paid {
            after.intent.clear();
            after.lose_deal();
        }
        after.moves.done.push((key, swap.clone(), back));
        self.shows[event].sales[at] = after;
        let seen = self.seen(event, number);
        back.map_or(Said::Booking(seen.clone()), |back| Said::Back(seen, back))
    }
}
