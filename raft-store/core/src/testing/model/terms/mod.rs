//! Terms of sale of a show. A sale has copies of its terms, not their numbers.

mod best_available;
mod capacities;
mod kept;
mod price;
mod ticket_types;

use rowlock_proto::error_code::ErrorCode;

pub use self::capacities::Cap;
use self::ticket_types::Named;
pub use self::ticket_types::{Levied, Levy, On, Sort};
use super::{Agreed, Basket, Model, Phase, Said, Sale, Show, Standing, Where, no};

/// Terms of a show.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    /// Places of an order, places on hold, holds that end unpaid; 0: any number.
    pub order_max: u32,
    pub held_max: u32,
    pub lapsed_max: u32,
    pub no_singles: bool,
    pub fees: Vec<Extra>,
    pub levies: Vec<Levy>,
    /// All ticket types there ever were, and the names of those on sale.
    pub sorts: Vec<Sort>,
    pub offered: Vec<String>,
    pub caps: Vec<Cap>,
    /// Refund policy; `None`: nothing may be given back.
    pub agreed: Option<Agreed>,
    pub deals: Vec<Deal>,
    pub ways: Vec<Way>,
    pub words: Vec<Word>,
    /// Seats that are kept, and the way that each is kept for.
    pub kept: Vec<(u32, String)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sum {
    Each(u64),
    Once(u64),
    /// Hundredths of a percent.
    Share(u64),
}

/// A fee; of one category, or of all.
pub type Extra = (Sum, Option<usize>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deal {
    pub code: String,
    pub off: Sum,
    pub category: Option<usize>,
    pub uses: u32,
    pub uses_each: u32,
    pub least: u32,
    pub until_ms: u64,
    pub closed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Way {
    pub name: String,
    pub opens_ms: u64,
    /// 0: at the date of the show. Otherwise the places kept for it are free from then on.
    pub closes_ms: u64,
    pub most: u32,
    pub quotas: Vec<(usize, u32)>,
    pub over: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Word {
    pub word: String,
    pub way: String,
    pub uses: u32,
    pub void: bool,
}

/// Terms that a sale was made under.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Bill {
    /// Category of each place that was granted.
    pub kinds: Vec<usize>,
    /// Ticket type of each place. An empty name: it has none.
    pub sorts: Vec<String>,
    pub fees: Vec<Extra>,
    pub levies: Vec<Levy>,
    pub agreed: Option<Agreed>,
    pub deal: Option<Deal>,
    pub way: String,
    pub word: String,
    /// Discount, fees and deal for display; only in sales that are compared.
    pub shown: (u64, u64, String),
    pub levied: Vec<Levied>,
}

#[derive(Clone, Debug)]
pub enum TermsAsk {
    Limits { order: u32, held: u32, lapsed: u32, no_singles: bool },
    Fees(Vec<Extra>),
    Levies(Vec<Levy>),
    Sorts(Vec<Sort>),
    Caps(Vec<Cap>),
    Agree(Option<Agreed>),
    Prices(Vec<u64>),
    Way(Way),
    Keep { way: String, seats: Vec<u32> },
    Free { seats: Vec<u32> },
    Release { way: String },
    Words { way: String, uses: u32, words: Vec<String> },
    Revoke { word: String },
    Deal(Deal),
    CloseDeal { code: String },
    Apply { number: u32, user: u64, code: String },
}

fn count_of(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

/// Purpose that places are asked for.
#[derive(Clone, Copy)]
pub(super) enum Whereto {
    New,
    /// An existing sale that keeps some of its places, and is paid or not.
    More {
        keeps: u32,
        paid: bool,
        /// True if it then has more places than before.
        grows: bool,
    },
    /// The waitlist: the user's current holds may be over by the time of an offer.
    Waits,
}

impl Show {
    fn live(&self) -> impl Iterator<Item = &Sale> {
        self.sales.iter().filter(|sale| sale.owns())
    }

    /// Returns true if a seat is kept for another way.
    pub(super) fn is_kept(&self, seat: u32, way: &str) -> bool {
        self.rules.kept.iter().any(|(of, by)| *of == seat && by != way)
    }

    pub(super) fn kind_of(&self, place: Where) -> usize {
        match place {
            Where::Seat(seat) => self.seats[seat as usize],
            Where::Area(area) => self.areas[usize::from(area)].0,
        }
    }

    pub(super) fn is_named(&self, place: Where) -> bool {
        matches!(place, Where::Seat(seat) if self.rules.kept.iter().any(|(of, _)| *of == seat))
    }

    /// Returns the places of a category that are left for this way; `None`: none are promised to others.
    fn left_for(&self, kind: usize, way: &str) -> Option<u32> {
        let mut promised = 0;
        for other in self.rules.ways.iter().filter(|other| other.name != way) {
            let quota: u32 =
                other.quotas.iter().filter(|(of, _)| *of == kind).map(|(_, count)| count).sum();
            let through = self.live().filter(|sale| sale.bill.way == other.name);
            let used = through
                .flat_map(Sale::here)
                .filter(|&(_, place, _)| self.kind_of(place) == kind && !self.is_named(place));
            promised += quota.saturating_sub(count_of(used.count()));
        }
        (promised > 0).then(|| self.unnamed(kind).saturating_sub(promised))
    }

    /// Free places of a category that are not kept by name.
    fn unnamed(&self, kind: usize) -> u32 {
        let seats = (0..count_of(self.seats.len())).map(Where::Seat);
        let free = seats.filter(|&seat| {
            self.kind_of(seat) == kind && self.is_free(seat, 1) && !self.is_named(seat)
        });
        let mut free = count_of(free.count());
        for (area, &(of, room)) in (0_u16..).zip(&self.areas) {
            free += if of == kind { room - self.taken(area) } else { 0 };
        }
        free
    }

    /// Returns the categories that a party of this size may not search.
    pub(super) fn closed_kinds(&self, way: &str, size: u32) -> Vec<usize> {
        let closed = |kind: &usize| {
            let mut own = self.rules.kept.iter().filter(|(seat, by)| {
                let seat = Where::Seat(*seat);
                by == way && self.kind_of(seat) == *kind && self.is_free(seat, 1)
            });
            self.left_for(*kind, way).is_some_and(|left| left < size) && own.next().is_none()
        };
        (0..self.prices.len()).filter(closed).collect()
    }

    /// Refuses more places than this way may have.
    pub(super) fn over_quota(
        &self,
        seats: &[u32],
        areas: &[(u16, u32)],
        way: &str,
    ) -> Option<Said> {
        for kind in 0..self.prices.len() {
            let wanted = self.against_quotas(kind, seats, areas);
            if let Some(left) = self.left_for(kind, way).filter(|left| wanted > *left) {
                return Some(Said::Refused(ErrorCode::QuotaKept, Vec::new(), left.into()));
            }
        }
        None
    }

    /// Counts the places of a category that count against quotas.
    fn against_quotas(&self, kind: usize, seats: &[u32], areas: &[(u16, u32)]) -> u32 {
        let of = |place: Where| self.kind_of(place) == kind && !self.is_named(place);
        let named = seats.iter().filter(|&&seat| of(Where::Seat(seat))).count();
        let open = areas.iter().filter(|(area, _)| of(Where::Area(*area)));
        count_of(named) + open.map(|(_, it)| it).sum::<u32>()
    }

    /// Returns the way that an access code opens.
    pub(super) fn way_of(&self, word: &str) -> Option<String> {
        if word.is_empty() {
            return Some(String::new());
        }
        let known = self.rules.words.iter().find(|known| known.word == word && !known.void);
        known.map(|known| known.way.clone())
    }

    pub(super) fn opening(&self, way: &str) -> u64 {
        let known = self.rules.ways.iter().find(|known| known.name == way);
        known.map(|known| known.opens_ms).filter(|&at| at != 0).unwrap_or(self.opens_ms)
    }

    /// Refuses a way or an access code that is used up.
    fn used_up(&self, way: &str, word: &str, wants: u32) -> Option<Said> {
        let over = |code, most: u32| Some(Said::Refused(code, Vec::new(), most.into()));
        if let Some(known) = self.rules.words.iter().find(|known| known.word == word) {
            let uses = self.live().filter(|sale| sale.bill.word == word).count();
            if known.uses != 0 && uses >= known.uses as usize {
                return over(ErrorCode::AccessCodeUsedUp, known.uses);
            }
        }
        if let Some(known) = self.rules.ways.iter().find(|known| known.name == way) {
            let through = self.live().filter(|sale| sale.bill.way == way);
            let places: usize = through.map(|sale| sale.here().len()).sum();
            if known.most != 0 && places + wants as usize > known.most as usize {
                return over(ErrorCode::ChannelFull, known.most);
            }
        }
        None
    }

    fn deal_used_up(&self, deal: &Deal, of: &Sale) -> Option<u32> {
        let with = self
            .live()
            .filter(|sale| sale.bill.deal.as_ref().is_some_and(|its| its.code == deal.code));
        let with: Vec<&Sale> = with.collect();
        let own = with.iter().filter(|sale| sale.user == of.user && !sale.basket.desk).count();
        if deal.uses != 0 && with.len() >= deal.uses as usize {
            return Some(deal.uses);
        }
        let each = if of.basket.desk { 0 } else { deal.uses_each };
        (each != 0 && own >= each as usize).then_some(each)
    }

    /// Refuses a hold that the terms forbid, or a change of the sale `old`: its way, the places that it keeps, whether
    /// it is paid, and whether it grows.
    pub(super) fn forbidden(
        &self,
        user: u64,
        basket: &Basket,
        wants: u32,
        old: Option<(&str, u32, bool, bool)>,
    ) -> Option<Said> {
        let rules = &self.rules;
        let (way, keeps, paid, grows) = match old {
            Some((way, keeps, paid, grows)) => (way.to_owned(), keeps, paid, grows),
            None => (self.way_of(&basket.word)?, 0, false, true),
        };
        let seats = &basket.seats;
        let kept: Vec<u32> =
            seats.iter().copied().filter(|&seat| self.is_kept(seat, &way)).collect();
        if !kept.is_empty() {
            return Some(Said::Refused(ErrorCode::SeatKept, kept, 0));
        }
        // At the desk, as for a paid sale, the limit of an order is the only one that applies.
        let paid = paid || basket.desk;
        let new = old.is_none() && !basket.desk;
        self.past_limits(
            user,
            wants,
            if new { Whereto::New } else { Whereto::More { keeps, paid, grows } },
        )
        .or_else(|| self.used_up(&way, &basket.word, wants))
        .or_else(|| self.over_quota(seats, &basket.areas, &way))
        .or_else(|| {
            let singles =
                if rules.no_singles { self.singles(seats, &way, &[]) } else { Vec::new() };
            let refused = Said::Refused(ErrorCode::SingleSeatLeft, singles.clone(), 0);
            (!singles.is_empty()).then_some(refused)
        })
    }

    /// Refuses a user so many places more if that passes a limit of an order, of places on hold, or of holds let go.
    pub(super) fn past_limits(&self, user: u64, wants: u32, of: Whereto) -> Option<Said> {
        let rules = &self.rules;
        let keeps = match of {
            // The sale was within the limits, or they were set later.
            Whereto::More { grows: false, .. } => return None,
            Whereto::More { keeps, .. } => keeps,
            Whereto::New | Whereto::Waits => 0,
        };
        let over = |code, most: u32, count: u32| {
            (most != 0 && count > most).then(|| Said::Refused(code, Vec::new(), most.into()))
        };
        let own = || self.sales.iter().filter(|sale| sale.user == user && !sale.basket.desk);
        let held = own().filter(|sale| {
            matches!(sale.standing, Standing::Held | Standing::Paying | Standing::Capturing)
        });
        let held: usize = held.map(|sale| sale.here().len()).sum();
        let lapsed = own()
            .filter(|sale| matches!(sale.standing, Standing::Released | Standing::Expired))
            .filter(|sale| !sale.gone_for_good)
            .count();
        over(ErrorCode::OrderLimitExceeded, rules.order_max, keeps + wants)
            .or_else(|| {
                let held = match of {
                    Whereto::More { paid: true, .. } => 0,
                    Whereto::More { .. } | Whereto::New => count_of(held) + wants,
                    Whereto::Waits => wants,
                };
                over(ErrorCode::HeldLimitExceeded, rules.held_max, held)
            })
            .or_else(|| {
                let more = matches!(of, Whereto::More { .. });
                let lapsed = if more { 0 } else { count_of(lapsed) + 1 };
                over(ErrorCode::TooManyLapsedHolds, rules.lapsed_max, lapsed)
            })
    }

    /// Refuses a sale that would keep only some of its seats, if that needlessly leaves single ones.
    pub(super) fn torn(&self, had: &[u32], stay: &[u32], way: &str) -> Option<Said> {
        let mut singles =
            if self.rules.no_singles { self.singles(stay, way, had) } else { Vec::new() };
        singles.retain(|seat| had.contains(seat));
        let refused = Said::Refused(ErrorCode::SingleSeatLeft, singles.clone(), 0);
        (!singles.is_empty()).then_some(refused)
    }

    /// Returns the single seats that a choice would needlessly leave over. The buyer has `own` already.
    fn singles(&self, seats: &[u32], way: &str, own: &[u32]) -> Vec<u32> {
        let all = 0..count_of(self.seats.len());
        let is_free = |seat: u32| {
            let free = self.is_free(Where::Seat(seat), 1) && !self.is_kept(seat, way);
            free || own.contains(&seat)
        };
        let side = |seat: u32, other: Option<u32>| {
            other.filter(|&other| {
                let same = |at: u32| self.spots.get(at as usize).map(|spot| spot.stretch);
                same(other).is_some() && same(other) == same(seat) && is_free(other)
            })
        };
        // All free neighbours of a seat, and their neighbours.
        let run = |seat: u32| {
            let mut run = vec![seat];
            while let Some(more) = run
                .iter()
                .flat_map(|&at| [side(at, at.checked_sub(1)), side(at, Some(at + 1))])
                .flatten()
                .find(|other| !run.contains(other))
            {
                run.push(more);
            }
            run
        };
        let alone = all.filter(|&seat| {
            let run = run(seat);
            let left = run.iter().filter(|at| !seats.contains(at)).count();
            let next = [side(seat, seat.checked_sub(1)), side(seat, Some(seat + 1))];
            is_free(seat)
                && !seats.contains(&seat)
                && run.len() > left
                && left > 1
                && next.into_iter().flatten().all(|other| seats.contains(&other))
        });
        alone.collect()
    }

    /// Returns true if a sale that was gone may come back.
    pub(super) fn may_come_back(&self, sale: &Sale) -> bool {
        let Bill { way, word, deal, .. } = &sale.bill;
        let (mut seats, mut areas) = (Vec::new(), Vec::new());
        for (_, place, _) in sale.here() {
            match place {
                Where::Seat(seat) => seats.push(seat),
                Where::Area(area) => areas.push((area, 1)),
            }
        }
        let wants = count_of(sale.here().len());
        !seats.iter().any(|&seat| self.is_kept(seat, way))
            && self.used_up(way, word, wants).is_none()
            && self.over_quota(&seats, &areas, way).is_none()
            && self.no_tickets(&sale.named(&[])).is_none()
            && deal.as_ref().is_none_or(|deal| self.deal_used_up(deal, sale).is_none())
    }
}

impl Model {
    pub(super) fn terms(&mut self, event: usize, ask: &TermsAsk) -> Said {
        if let TermsAsk::Apply { number, user, code } = ask {
            return self.apply_deal(event, *number, *user, code);
        }
        let now_ms = self.clock_ms;
        let Some(show) = self.shows.get_mut(event) else { return no(ErrorCode::EventNotFound) };
        if matches!(show.phase, Phase::Cancelled | Phase::Ended) {
            return no(ErrorCode::EventStateConflict);
        }
        match show.set_terms(ask, now_ms) {
            Ok(()) => Said::Done,
            Err(said) => *said,
        }
    }

    fn apply_deal(&mut self, event: usize, number: u32, user: u64, code: &str) -> Said {
        let now_ms = self.clock_ms;
        let Some(sale) = self.find(event, number, user).map(|sale| sale.clone()) else {
            return no(ErrorCode::BookingNotFound);
        };
        match sale.standing {
            Standing::Held => {}
            Standing::Expired => return no(ErrorCode::BookingExpired),
            _ => return no(ErrorCode::BookingStateConflict),
        }
        let show = &self.shows[event];
        let deal = show.rules.deals.iter().find(|deal| deal.code == code).cloned();
        let same = sale.bill.deal.as_ref().is_some_and(|its| its.code == code);
        match &deal {
            None if code.is_empty() => {}
            None => return no(ErrorCode::PromotionUnknown),
            Some(_) if same => {}
            Some(deal) => {
                if deal.closed || (deal.until_ms != 0 && deal.until_ms <= now_ms) {
                    return no(ErrorCode::PromotionNotNow);
                }
                if sale.fitting(deal) < deal.least.max(1) {
                    let least = deal.least.max(1).into();
                    return Said::Refused(ErrorCode::PromotionDoesNotFit, Vec::new(), least);
                }
                if let Some(most) = show.deal_used_up(deal, &sale) {
                    return Said::Refused(ErrorCode::PromotionUsedUp, Vec::new(), most.into());
                }
            }
        }
        let sale = self.find(event, number, user).expect("was found before");
        if !(same || code.is_empty() && sale.bill.deal.is_none()) {
            sale.intent.clear();
        }
        sale.bill.deal = deal;
        Said::Booking(self.seen(event, number))
    }
}

impl Show {
    fn set_terms(&mut self, ask: &TermsAsk, now_ms: u64) -> Result<(), Box<Said>> {
        let rules = &mut self.rules;
        let open = |rules: &Rules, name: &str| match rules.ways.iter().find(|it| it.name == name) {
            None => Err(Box::new(no(ErrorCode::ChannelNotFound))),
            Some(way) if way.over => Err(Box::new(no(ErrorCode::ChannelClosed))),
            Some(_) => Ok(()),
        };
        match ask.clone() {
            TermsAsk::Limits { order, held, lapsed, no_singles } => {
                (rules.order_max, rules.held_max) = (order, held);
                (rules.lapsed_max, rules.no_singles) = (lapsed, no_singles);
            }
            TermsAsk::Fees(fees) => rules.fees = fees,
            TermsAsk::Levies(levies) => rules.levies = levies,
            TermsAsk::Sorts(sorts) => {
                rules.offered = sorts.iter().map(|sort| sort.name.clone()).collect();
                for sort in sorts {
                    match rules.sorts.iter_mut().find(|known| known.name == sort.name) {
                        Some(known) => *known = sort,
                        None => rules.sorts.push(sort),
                    }
                }
            }
            TermsAsk::Caps(caps) => return self.set_caps(caps),
            TermsAsk::Agree(agreed) => rules.agreed = agreed,
            TermsAsk::Prices(prices) => self.prices = prices,
            TermsAsk::Way(way) => match rules.ways.iter_mut().find(|it| it.name == way.name) {
                None => rules.ways.push(way),
                // Its quotas are gone: nobody knows any more how large they were to be.
                Some(known) if known.over && known.has_closed(now_ms) => {
                    let quotas = known.quotas.clone();
                    if (Way { over: true, quotas, ..way }) != *known {
                        return Err(Box::new(no(ErrorCode::ChannelExists)));
                    }
                }
                Some(known) => {
                    let (opens_ms, closes_ms) = (way.opens_ms, way.closes_ms);
                    let moved = Way { opens_ms, closes_ms, ..known.clone() };
                    if moved != way {
                        return Err(Box::new(no(ErrorCode::ChannelExists)));
                    }
                    *known = moved;
                }
            },
            TermsAsk::Keep { way, seats } => {
                open(rules, &way)?;
                if rules.ways.iter().any(|known| known.name == way && known.has_closed(now_ms)) {
                    return Err(Box::new(no(ErrorCode::ChannelClosed)));
                }
                let rest = |pick: &dyn Fn(u32) -> bool| -> Vec<u32> {
                    seats.iter().copied().filter(|&seat| pick(seat)).collect()
                };
                let unknown = rest(&|seat| self.seats.len() <= seat as usize);
                let others = rest(&|seat| self.is_kept(seat, &way));
                let taken =
                    rest(&|seat| !self.is_named(Where::Seat(seat)) && self.owner(seat).is_some());
                for (code, seats) in [
                    (ErrorCode::SeatUnknown, unknown),
                    (ErrorCode::SeatKept, others),
                    (ErrorCode::SeatTaken, taken),
                ] {
                    if !seats.is_empty() {
                        return Err(Box::new(Said::Refused(code, seats, 0)));
                    }
                }
                for seat in seats {
                    if !self.rules.kept.contains(&(seat, way.clone())) {
                        self.rules.kept.push((seat, way.clone()));
                    }
                }
            }
            TermsAsk::Free { seats } => {
                let there = self.seats.len();
                let unknown = seats.iter().copied().filter(|&seat| seat as usize >= there);
                let unknown: Vec<u32> = unknown.collect();
                if !unknown.is_empty() {
                    return Err(Box::new(Said::Refused(ErrorCode::SeatUnknown, unknown, 0)));
                }
                rules.kept.retain(|(seat, _)| !seats.contains(seat));
            }
            TermsAsk::Release { way: name } => {
                let Some(way) = rules.ways.iter_mut().find(|way| way.name == name) else {
                    return Err(Box::new(no(ErrorCode::ChannelNotFound)));
                };
                way.over = true;
                way.quotas.clear();
                rules.kept.retain(|(_, by)| *by != name);
            }
            TermsAsk::Words { way, uses, words } => {
                open(rules, &way)?;
                for word in &words {
                    let known = rules.words.iter().find(|known| known.word == *word);
                    if known.is_some_and(|it| it.way != way || it.uses != uses) {
                        return Err(Box::new(no(ErrorCode::CodeExists)));
                    }
                }
                for word in words {
                    if !rules.words.iter().any(|known| known.word == word) {
                        rules.words.push(Word { word, way: way.clone(), uses, void: false });
                    }
                }
            }
            TermsAsk::Revoke { word } => {
                match rules.words.iter_mut().find(|known| known.word == word) {
                    None => return Err(Box::new(no(ErrorCode::AccessCodeUnknown))),
                    Some(known) => known.void = true,
                }
            }
            TermsAsk::Deal(deal) => {
                match rules.deals.iter().find(|known| known.code == deal.code) {
                    None => rules.deals.push(deal),
                    Some(known) if Deal { closed: known.closed, ..deal.clone() } == *known => {}
                    Some(_) => return Err(Box::new(no(ErrorCode::CodeExists))),
                }
            }
            TermsAsk::CloseDeal { code } => {
                match rules.deals.iter_mut().find(|known| known.code == code) {
                    None => return Err(Box::new(no(ErrorCode::PromotionUnknown))),
                    Some(known) => known.closed = true,
                }
            }
            TermsAsk::Apply { .. } => {}
        }
        Ok(())
    }
}
