//! Finds an event's bookings with their buyers, for its sellers.

use std::collections::{BTreeMap, BTreeSet};

use api_base::phone::PhoneNumber;
use api_base::problem::Problem;
use api_base::words::SearchWords;
use api_domain::movements::{self, Owed};
use api_domain::status::BookingStatus;
use futures_util::stream::{self, StreamExt};
use rowlock_client::Error;
use rowlock_client::types::{Booking, BookingId, BookingState, EventId, UserId};
use rowlock_client::user_lists::LISTINGS_MAX;

use crate::access::booking_pages::{PAGE_BOOKINGS, read_page};
use crate::access::shop;
use crate::app::App;
use crate::seasons::holds::may_be_of_season;
use crate::tickets::people::PersonView;

/// Maximum pages of bookings that one search request scans.
const SEARCH_PAGES_MAX: usize = 5;
/// Maximum concurrent reads of buyers.
const CONCURRENT_READS_MAX: usize = 16;

#[derive(Debug)]
pub struct OrderSearch {
    /// If set, the search is for the bookings that have this seat, and has no words.
    seat: Option<u32>,
    words: SearchWords,
    /// The same search, read as a phone number and the words beside it.
    phone: Option<(PhoneNumber, SearchWords)>,
    /// If true, the search is only among the bookings that are owed a refund.
    only_owed: bool,
}

impl OrderSearch {
    pub fn new(typed: &str) -> Self {
        let (words, digits): (Vec<&str>, Vec<&str>) =
            typed.split_whitespace().partition(|word| word.contains(char::is_alphabetic));
        let phone = PhoneNumber::parse(&digits.concat());
        let phone = phone.map(|number| (number, SearchWords::new(&words.join(" "))));
        Self { seat: None, words: SearchWords::new(typed), phone, only_owed: false }
    }

    pub fn of_seat(seat: u32) -> Self {
        Self { seat: Some(seat), ..Self::new("") }
    }

    #[must_use]
    pub fn among_owed(self) -> Self {
        Self { only_owed: true, ..self }
    }

    /// Returns false if the booking can't match, whoever its buyer is.
    fn may_match(&self, booking: &Booking) -> bool {
        self.seat.is_none_or(|seat| booking.seats.contains(&seat))
            && (!self.only_owed || Owed::of(booking).total > 0)
    }

    fn matches(&self, booking: &Booking, buyer: &PersonView) -> bool {
        if self.seat.is_some() {
            return self.may_match(booking);
        }
        let PersonView { name, email, phone, address, account_phone, .. } = buyer;
        let texts: Vec<&str> =
            [name, email, phone, address].into_iter().filter_map(Option::as_deref).collect();
        let reference = booking.id.reference().to_string();
        let receipts = movements::payments(booking).filter_map(|payment| payment.receipt);
        let mut codes: Vec<&str> = receipts.map(|receipt| receipt.reference.as_str()).collect();
        codes.push(&reference);
        codes.extend(
            [&buyer.customer, &buyer.order_reference].into_iter().filter_map(Option::as_deref),
        );
        if self.words.matches(&texts, &codes) {
            return true;
        }
        let Some((typed, words)) = &self.phone else { return false };
        let stored = |number: &Option<String>| PhoneNumber::parse(number.as_deref()?);
        // Sellers are not shown an account's number. If parts of it matched, they could guess it digit by digit.
        let has_number = stored(phone).is_some_and(|number| typed.is_part_of(&number))
            || stored(account_phone).is_some_and(|number| typed.is_same_as(&number));
        has_number && words.matches(&texts, &codes)
    }
}

/// Pairs each booking with its buyer.
pub async fn with_buyers(
    app: &App,
    bookings: Vec<Booking>,
) -> Result<Vec<(Booking, PersonView)>, Problem> {
    // Reads each buyer once, however many bookings they have.
    let unnamed = bookings.iter().filter(|booking| booking.extras.buyer.is_none());
    let users: BTreeSet<UserId> = unnamed.map(|booking| booking.user).collect();
    let reads = users.into_iter().map(|user| async move {
        let buyer = PersonView::of(app, user).await;
        buyer.map(|buyer| (user, buyer))
    });
    let read: Vec<Result<_, Error>> =
        stream::iter(reads).buffered(CONCURRENT_READS_MAX).collect().await;
    let buyers: BTreeMap<UserId, PersonView> = read.into_iter().collect::<Result<_, _>>()?;
    let mut of_shop = shop::facts_of_all(app, &bookings).await?;
    let with_buyer = |booking: Booking| {
        let buyer = PersonView::of_buyer(&booking);
        let mut buyer = buyer.or_else(|| buyers.get(&booking.user).cloned())?;
        if let Some(facts) = of_shop.remove(&booking.id) {
            (buyer.customer, buyer.order_reference) = (Some(facts.customer), facts.reference);
        }
        Some((buyer, booking))
    };
    let bookings = bookings.into_iter().filter_map(with_buyer);
    Ok(bookings.map(|(buyer, booking)| (booking, buyer)).collect())
}

/// Returns those of an event's bookings whose last places were moved to another date.
pub async fn moved_among(
    app: &App,
    bookings: &[(Booking, PersonView)],
) -> Result<Vec<BookingId>, Error> {
    let ids: Vec<_> = bookings
        .iter()
        .filter(|it| it.0.state == BookingState::Refunded)
        .map(|it| it.0.id)
        .collect();
    let mut moved = Vec::new();
    for ids in ids.chunks(LISTINGS_MAX) {
        for order in app.inventory.orders_by_id(ids).await?.value {
            let last = movements::refunds(&order).last();
            moved.extend(last.and_then(|it| it.counterpart(&order.ledger)).map(|_| order.id));
        }
    }
    Ok(moved)
}

/// Returns the lead of each of an event's bookings that is paid together with other dates.
pub async fn leads_of(
    app: &App,
    bookings: &[(Booking, PersonView)],
) -> Result<BTreeMap<BookingId, BookingId>, Error> {
    let ids =
        Vec::from_iter(bookings.iter().filter(|it| it.0.extras.money.is_some()).map(|it| it.0.id));
    let mut leads = BTreeMap::new();
    for ids in ids.chunks(LISTINGS_MAX) {
        let orders = app.inventory.orders_by_id(ids).await?.value;
        leads.extend(
            orders.iter().filter_map(|it| Some((it.id, it.ledger.combined.as_ref()?.lead))),
        );
    }
    Ok(leads)
}

/// Returns the lead of each of an event's bookings that is a date of a season ticket, paid or not.
pub async fn season_leads_of(
    app: &App,
    bookings: &[(Booking, PersonView)],
) -> Result<BTreeMap<BookingId, BookingId>, Error> {
    let ids =
        Vec::from_iter(bookings.iter().filter(|it| may_be_of_season(&it.0)).map(|it| it.0.id));
    let mut leads = BTreeMap::new();
    for ids in ids.chunks(LISTINGS_MAX) {
        for order in app.inventory.orders_by_id(ids).await?.value {
            if let Some(record) = &order.ledger.season {
                leads.insert(order.id, record.lead.unwrap_or(order.id));
            }
        }
    }
    Ok(leads)
}

/// Returns up to `max` bookings after sequence number `after` that `search` finds, and
/// the number to continue after. Large events take several requests to search.
pub async fn search_bookings(
    app: &App,
    event: EventId,
    status_filter: Option<BookingStatus>,
    search: &OrderSearch,
    mut after: u32,
    max: usize,
) -> Result<(Vec<(Booking, PersonView)>, Option<u32>), Problem> {
    let mut found = Vec::new();
    for _ in 0..SEARCH_PAGES_MAX {
        let mut part = read_page(app, event, status_filter, after, PAGE_BOOKINGS).await?;
        part.bookings.retain(|booking| search.may_match(booking));
        for (booking, buyer) in with_buyers(app, part.bookings).await? {
            let seq = booking.id.locator().seq();
            if search.matches(&booking, &buyer) {
                found.push((booking, buyer));
                if found.len() >= max {
                    return Ok((found, Some(seq)));
                }
            }
        }
        let Some(next) = part.next else { return Ok((found, None)) };
        after = next;
    }
    Ok((found, Some(after)))
}
