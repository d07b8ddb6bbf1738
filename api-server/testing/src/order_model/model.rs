//! The expected state of an order. It shares no code with the server.
//!
//! Amounts are cents. The one tax is 25 %, and all prices are chosen so that nothing is rounded.

pub(super) const RETURN_FEE: i64 = 100;
/// The discount of [`Promotion::Fixed`]. Every ticket costs more.
pub(super) const FIXED_DISCOUNT: i64 = 400;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Promotion {
    /// A tenth off each ticket.
    Tenth,
    /// One amount off the whole order.
    Fixed,
}

impl Promotion {
    pub(super) const fn code(self) -> &'static str {
        match self {
            Self::Tenth => "TENTH",
            Self::Fixed => "FIXED",
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Origin {
    #[default]
    Guest,
    Account,
    Desk,
    Imported,
    /// Sold by an organisation's own shop, which names the buyer's address.
    Shop,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Tax {
    #[default]
    None,
    Included,
    Added,
}

/// The terms of a date. An order keeps those under which it was sold.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Terms {
    pub(super) fee: i64,
    pub(super) tax: Tax,
    pub(super) allows_returns: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Sale {
    #[default]
    Open,
    Paused,
    Ended,
    Cancelled,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Date {
    pub(super) id: String,
    pub(super) seats: Vec<String>,
    pub(super) area: String,
    /// The day in December 2099.
    pub(super) day: u32,
    pub(super) seat_price: i64,
    pub(super) terms: Terms,
    pub(super) forbids_transfers: bool,
    pub(super) sale: Sale,
    /// True during the grace period of a cancellation.
    pub(super) is_cancelling: bool,
}

impl Date {
    pub(super) const fn price(&self, kind: Kind) -> i64 {
        let full = if kind.is_standing { 2_400 } else { self.seat_price };
        if kind.is_child { full / 2 } else { full }
    }

    pub(super) fn is_selling(&self) -> bool {
        self.sale == Sale::Open && !self.is_cancelling
    }
}

/// Seats sort first, as in an order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Kind {
    pub(super) is_standing: bool,
    pub(super) is_child: bool,
}

impl Kind {
    pub(super) const fn ticket_type(self) -> &'static str {
        if self.is_child { "Child" } else { "Adult" }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Holder {
    #[default]
    Buyer,
    /// Somebody without an account.
    Friend,
    /// Somebody with one.
    Bob,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Ticket {
    pub(super) id: String,
    pub(super) kind: Kind,
    pub(super) price: i64,
    pub(super) holder: Holder,
    /// The code that its holder was shown, and its picture.
    pub(super) code: Option<(String, String)>,
    /// Codes that must no longer admit.
    pub(super) old_codes: Vec<String>,
    pub(super) is_gone: bool,
    pub(super) is_void: bool,
    pub(super) is_inside: bool,
    pub(super) has_left: bool,
}

impl Ticket {
    pub(super) const fn is_used(&self) -> bool {
        self.is_inside || self.has_left
    }

    pub(super) fn can_be_given_up(&self) -> bool {
        !self.is_used() && !self.is_void && self.holder == Holder::Buyer
    }

    pub(super) fn give_to(&mut self, holder: Holder) {
        self.holder = holder;
        self.old_codes.extend(self.code.take().map(|it| it.0));
    }
}

#[derive(Clone, Debug)]
pub(super) struct Chargeback {
    pub(super) reference: String,
    pub(super) amount: i64,
    pub(super) voids: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct ModelOrder {
    pub(super) id: String,
    pub(super) reference: String,
    pub(super) date: usize,
    pub(super) terms: Terms,
    /// By the number of their place.
    pub(super) tickets: Vec<Ticket>,
    pub(super) address: Option<String>,
    /// The tokens of the links in the last emails.
    pub(super) link: Option<String>,
    pub(super) friend_links: Vec<String>,
    pub(super) ended_links: Vec<String>,
    pub(super) is_imported: bool,
    pub(super) is_under_review: bool,
    pub(super) promotion: Option<Promotion>,
    pub(super) is_paid_at_desk: bool,
    pub(super) moved_from: Option<usize>,
    /// The code of each place's season card.
    pub(super) cards: Vec<String>,

    /// All payments, carried ones included.
    pub(super) paid: i64,
    pub(super) carried_in: i64,
    pub(super) carried_out: i64,
    /// The order's share of the card's charge, less what went back to the card.
    pub(super) on_card: i64,
    pub(super) refunded: i64,
    /// The parts of `refunded` that the desk still owes, and that a move without `carryPayment` has set off.
    pub(super) owed: i64,
    pub(super) credited: i64,
    pub(super) reduction: i64,
    pub(super) chargebacks: Vec<Chargeback>,
    /// Refunds that were not made, since the bank had paid the buyer.
    pub(super) set_off: i64,
    /// The tickets that were refunded, or moved without `carryPayment`.
    pub(super) returned: Vec<Kind>,
}

impl ModelOrder {
    pub(super) fn live(&self) -> impl Iterator<Item = &Ticket> {
        self.tickets.iter().filter(|it| !it.is_gone)
    }

    pub(super) fn places(&self) -> Vec<usize> {
        (0..self.tickets.len()).filter(|&place| !self.tickets[place].is_gone).collect()
    }

    fn with_added_tax(&self, amount: i64) -> i64 {
        if self.terms.tax == Tax::Added { amount * 5 / 4 } else { amount }
    }

    /// Returns the discount that a promotion gives on the order's tickets.
    fn discount_of(&self, promotion: Option<Promotion>) -> i64 {
        let prices: i64 = self.live().map(|it| it.price).sum();
        match promotion {
            None => 0,
            Some(Promotion::Tenth) => prices / 10,
            Some(Promotion::Fixed) => prices.min(FIXED_DISCOUNT),
        }
    }

    pub(super) fn total(&self) -> i64 {
        let prices: i64 = self.live().map(|it| it.price + self.terms.fee).sum();
        (self.with_added_tax(prices - self.discount_of(self.promotion)) - self.reduction).max(0)
    }

    /// Gives this hold the discount that `places` take away from `old`, and no more.
    pub(super) fn take_discount(&mut self, old: &Self, places: &[usize]) {
        let mut rest = old.clone();
        rest.give_up(places);
        let granted = old.discount_of(old.promotion) - rest.discount_of(old.promotion);

        let is_fixed = old.promotion == Some(Promotion::Fixed);
        if is_fixed && granted == 0 {
            self.promotion = None;
        }
        if self.promotion.is_none() && (is_fixed || self.tickets.len() == 1) {
            self.reduction = self.with_added_tax(granted.min(self.discount_of(old.promotion)));
        }
    }

    pub(super) fn tax(&self) -> i64 {
        if self.terms.tax == Tax::None { 0 } else { self.total() / 5 }
    }

    pub(super) fn charged_back(&self) -> i64 {
        self.chargebacks.iter().map(|it| it.amount).sum()
    }

    /// The bank has taken the whole price, beyond what it has paid in place of refunds, or staff have asked for it.
    fn is_voided_by_chargeback(&self) -> bool {
        let is_whole =
            self.charged_back() > 0 && self.charged_back() - self.set_off >= self.total();
        is_whole || self.chargebacks.iter().any(|it| it.voids)
    }

    pub(super) fn status(&self, ticket: &Ticket) -> &'static str {
        if ticket.is_gone || ticket.is_void || self.is_voided_by_chargeback() {
            "VOID"
        } else if self.is_under_review {
            "UNDER_REVIEW"
        } else if ticket.is_inside {
            "REDEEMED"
        } else {
            "VALID"
        }
    }

    pub(super) fn is_valid(&self, ticket: &Ticket) -> bool {
        matches!(self.status(ticket), "VALID" | "REDEEMED")
    }

    pub(super) fn can_be_sent(&self, ticket: &Ticket) -> bool {
        self.is_valid(ticket) && !ticket.is_used()
    }

    /// Removes places, and returns their value.
    pub(super) fn give_up(&mut self, places: &[usize]) -> i64 {
        let before = self.total();
        places.iter().for_each(|&place| self.tickets[place].is_gone = true);
        before - self.total()
    }

    pub(super) fn return_places(&mut self, places: &[usize]) -> i64 {
        self.returned.extend(places.iter().map(|&place| self.tickets[place].kind));
        self.give_up(places)
    }

    pub(super) fn refund(&mut self, value: i64, is_in_cash: bool) {
        let set_off = value.min(self.charged_back() - self.set_off);
        let amount = value - set_off;
        self.set_off += set_off;
        self.refunded += amount;
        if !is_in_cash {
            let to_card = (self.on_card - self.charged_back()).clamp(0, amount);
            self.on_card -= to_card;
            self.owed += amount - to_card;
        }
    }

    pub(super) fn charge_back(&mut self, chargeback: Chargeback) {
        self.chargebacks.push(chargeback);
        let cut = self.owed.min(self.charged_back() - self.set_off);
        self.owed -= cut;
        self.refunded -= cut;
        self.set_off += cut;
    }

    pub(super) fn reverse(&mut self, reference: &str) {
        self.chargebacks.retain(|it| it.reference != reference);
        let due = (self.set_off - self.charged_back()).max(0);
        self.set_off -= due;
        self.refund(due, false);
    }

    /// Returns the places of the buyer's unused tickets.
    pub(super) fn renewable(&self) -> Vec<usize> {
        let is_renewable = |it: &Ticket| it.holder == Holder::Buyer && self.can_be_sent(it);
        self.places().into_iter().filter(|&place| is_renewable(&self.tickets[place])).collect()
    }

    /// Replaces the codes that `new_holder` returns a holder for, also those of visitors who are inside or have left.
    pub(super) fn replace_codes(&mut self, new_holder: impl Fn(Holder) -> Option<Holder>) {
        for ticket in self.tickets.iter_mut().filter(|it| !it.is_gone && !it.is_void) {
            if let Some(holder) = new_holder(ticket.holder) {
                ticket.give_to(holder);
            }
        }
    }

    pub(super) fn end_link(&mut self) {
        self.ended_links.extend(self.link.take());
    }
}
