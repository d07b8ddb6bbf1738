//! No limit is exceeded: places of an area, what one user may hold or have, uses of a promotion. And in the end all
//! sums are right.
//!
//! A caller's booking counts from the answer on until it is given back, or its time may be over. So what is counted
//! was there for sure, whatever else went on.

use std::collections::BTreeMap;

use rowlock_jepsen_base::history::BookingState;
use serde::{Deserialize, Serialize};

use super::record::{self, Call, End};
use super::refusals::BOOKING_EXPIRED;
use super::{Findings, Violation};

const CHECK: &str = "conservation";
pub const NANOS_PER_MILLI: u64 = 1_000_000;

/// Terms of sale of an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Terms {
    pub seats: u32,
    /// Places in its area.
    pub capacity: u32,
    /// Most places of one order, on hold for one user, and of one user in all.
    pub order_max: u32,
    pub held_max: u32,
    pub user_max: u32,
    /// Most uses of the promotion, in all and by one user.
    pub uses_max: u32,
    pub uses_per_user_max: u32,
    /// Most places of users with an access code, and most bookings of one code.
    #[serde(default)]
    pub channel_max: u32,
    #[serde(default)]
    pub code_uses_max: u32,
    pub price: u64,
    pub fee: u64,
    pub ttl_ms: u64,
}

/// A request.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ask {
    Open(Terms),
    Hold {
        user: String,
        /// An access code.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        code: Option<String>,
    },
    /// Puts the promotion on a hold.
    Promote {
        booking: String,
    },
    Pay {
        booking: String,
    },
    Release {
        booking: String,
    },
    /// Refunds a sold booking.
    Refund {
        booking: String,
    },
    Last,
}

impl Ask {
    /// Returns true for requests of users, and false for those that only make the record whole.
    pub const fn is_work(&self) -> bool {
        !matches!(self, Self::Open(_) | Self::Last)
    }
}

/// A booking as an answer showed it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Booking {
    pub id: String,
    pub user: String,
    pub state: BookingState,
    pub seats: u32,
    /// Places in the area.
    pub places: u32,
    pub total: u64,
    pub promoted: bool,
    /// Made with an access code.
    #[serde(default)]
    pub by_code: bool,
}

impl Booking {
    fn count(&self) -> u32 {
        self.seats + self.places
    }
}

/// Counts that the event reports.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Counts {
    pub available: u32,
    pub held: u32,
    pub sold: u32,
    pub places_held: u32,
    pub places_sold: u32,
    pub uses: u32,
    /// Uses of all access codes.
    #[serde(default)]
    pub code_uses: u32,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Response {
    Nothing,
    Booking(Booking),
    Last { counts: Counts, bookings: Vec<Booking> },
}

pub type Line = record::Line<Ask, Response, ()>;
type Event<'a> = record::Event<'a, Ask, Response, ()>;

/// Returns everything that was given out too often, and sums that are wrong.
pub fn check(lines: &[Line]) -> Vec<Violation> {
    let mut found = Vec::new();
    for (name, event) in record::by_event(lines) {
        let mut findings = Findings::new(CHECK, format!("event {name}"));
        let terms = event.calls.iter().find_map(|call| {
            let Ask::Open(terms) = call.ask else { return None };
            Some(terms)
        });
        let Some(terms) = terms else { continue };
        let spans = spans(&event, terms.ttl_ms);
        for span in &spans {
            order(span, &terms, &mut findings.tell());
            findings.explain(Some(span.from_ns), || vec![("booking", span)]);
        }
        limits(&spans, &terms, &mut findings);
        for call in &event.calls {
            if let Some(Response::Last { counts, bookings }) = call.end.done() {
                sums(counts, bookings, &terms, &mut findings.tell());
                promises(&event, bookings, &mut findings.tell());
                findings.explain(Some(call.end_ns), || vec![("bookings at the end", bookings)]);
            }
        }
        early(&event, &spans, &mut findings);
        found.extend(findings.found.into_iter().map(|it| it.with("terms", &terms)));
    }
    found
}

/// A booking that a caller has for sure, and from when to when.
#[derive(Debug)]
pub struct Span<'a> {
    booking: &'a Booking,
    code: Option<&'a str>,
    from_ns: u64,
    until_ns: u64,
    /// Earliest moment at which its hold may expire.
    due_ns: u64,
    /// The hold is certain until then.
    held_ns: u64,
    /// The promotion is certain from then on.
    promoted_ns: u64,
}

fn spans<'a>(event: &Event<'a>, ttl_ms: u64) -> Vec<Span<'a>> {
    let mut spans: BTreeMap<&str, Span<'a>> = BTreeMap::new();
    for call in &event.calls {
        if let (Ask::Hold { code, .. }, Some(Response::Booking(booking))) =
            (&call.ask, call.end.done())
        {
            let code = code.as_deref();
            let due_ns = call.start_ns + ttl_ms * NANOS_PER_MILLI;
            let (from_ns, promoted_ns) = (call.end_ns, u64::MAX);
            let (until_ns, held_ns) = (due_ns, due_ns);
            let span = Span { booking, code, from_ns, until_ns, due_ns, held_ns, promoted_ns };
            spans.insert(&booking.id, span);
        }
    }
    // Payments come first, since they make a booking permanent. A later refund ends that.
    for call in &event.calls {
        let (Ask::Pay { booking } | Ask::Promote { booking }) = &call.ask else { continue };
        let Some(span) = spans.get_mut(booking.as_str()) else { continue };
        match (&call.ask, call.end.done()) {
            (Ask::Pay { .. }, done) => {
                span.held_ns = span.held_ns.min(call.start_ns);
                if done.is_some() {
                    span.until_ns = u64::MAX;
                }
            }
            (_, Some(_)) => span.promoted_ns = span.promoted_ns.min(call.end_ns),
            (_, None) => {}
        }
    }
    for call in &event.calls {
        let (Ask::Release { booking } | Ask::Refund { booking }) = &call.ask else { continue };
        if let Some(span) = spans.get_mut(booking.as_str()) {
            span.until_ns = span.until_ns.min(call.start_ns);
            span.held_ns = span.held_ns.min(call.start_ns);
        }
    }
    spans.into_values().collect()
}

fn order(span: &Span<'_>, terms: &Terms, tell: &mut impl FnMut(String)) {
    let (count, total) = (span.booking.count(), span.booking.total);
    if count > terms.order_max {
        tell(format!(
            "an order may have {} places at most, but got {:?}",
            terms.order_max, span.booking
        ));
    }
    if total != u64::from(count) * (terms.price + terms.fee) {
        tell(format!("wrong total for {count} places: {:?}", span.booking));
    }
}

/// Start, end and amount of what counts.
type Measure = fn(&Span<'_>) -> (u64, u64, u32);

fn limits(spans: &[Span<'_>], terms: &Terms, findings: &mut Findings) {
    let mut verify = |what: String, most: u32, spans: &[&Span<'_>], measure: Measure| {
        let (at_once, at_ns) = most_at_once(spans.iter().map(|span| measure(span)));
        if at_once > u64::from(most) {
            let mut counted = spans.to_vec();
            counted.retain(|span| {
                let (from_ns, until_ns, count) = measure(span);
                count > 0 && (from_ns..until_ns).contains(&at_ns)
            });
            findings.tell()(format!("{at_once} {what} at one time; the limit is {most}"));
            findings.explain(Some(at_ns), || vec![("bookings at that time", &counted)]);
        }
    };
    let places: Measure = |span| (span.from_ns, span.until_ns, span.booking.places);
    let uses: Measure = |span| (span.promoted_ns, span.until_ns, 1);
    let booked: Measure = |span| (span.from_ns, span.until_ns, 1);
    let held: Measure = |span| (span.from_ns, span.held_ns, span.booking.count());
    let all: Measure = |span| (span.from_ns, span.until_ns, span.booking.count());
    let every: Vec<&Span<'_>> = spans.iter().collect();
    verify("places of the area".to_owned(), terms.capacity, &every, places);
    verify("uses of the promotion".to_owned(), terms.uses_max, &every, uses);
    let by_code: Vec<&Span<'_>> = spans.iter().filter(|span| span.code.is_some()).collect();
    verify("places by access codes".to_owned(), terms.channel_max, &by_code, all);
    let mut codes: BTreeMap<&str, Vec<&Span<'_>>> = BTreeMap::new();
    for span in by_code {
        codes.entry(span.code.unwrap_or_default()).or_default().push(span);
    }
    for (code, spans) in codes {
        verify(format!("bookings by code {code}"), terms.code_uses_max, &spans, booked);
    }
    let mut users: BTreeMap<&str, Vec<&Span<'_>>> = BTreeMap::new();
    for span in spans {
        users.entry(&span.booking.user).or_default().push(span);
    }
    for (user, spans) in users {
        verify(format!("places on hold of {user}"), terms.held_max, &spans, held);
        verify(format!("places of {user}"), terms.user_max, &spans, all);
        verify(format!("uses of {user}"), terms.uses_per_user_max, &spans, uses);
    }
}

/// Returns the largest sum at any one time, and that time. At the same moment, ends count before beginnings.
fn most_at_once(spans: impl Iterator<Item = (u64, u64, u32)>) -> (u64, u64) {
    let spans = spans.filter(|(from_ns, until_ns, _)| from_ns < until_ns);
    let mut edges: Vec<(u64, bool, u32)> = spans
        .flat_map(|(from_ns, until_ns, count)| [(from_ns, true, count), (until_ns, false, count)])
        .collect();
    edges.sort_unstable();
    let (mut now, mut most, mut most_ns) = (0, 0, 0);
    for (at_ns, comes, count) in edges {
        now = if comes { now + u64::from(count) } else { now - u64::from(count) };
        if now > most {
            (most, most_ns) = (now, at_ns);
        }
    }
    (most, most_ns)
}

fn sums(counts: &Counts, bookings: &[Booking], terms: &Terms, tell: &mut impl FnMut(String)) {
    let held = |booking: &&Booking| {
        use BookingState::{Capturing, Held, Paying};
        matches!(booking.state, Held | Paying | Capturing)
    };
    let sold = |booking: &&Booking| booking.state == BookingState::Confirmed;
    let live = |booking: &&Booking| held(booking) || sold(booking);
    let sum = |some: Vec<&Booking>| {
        some.iter().fold((0, 0), |(seats, places), it| (seats + it.seats, places + it.places))
    };
    let (seats_held, places_held) = sum(bookings.iter().filter(held).collect());
    let (seats_sold, places_sold) = sum(bookings.iter().filter(sold).collect());
    let of = |is_one: fn(&Booking) -> bool| {
        let count = bookings.iter().filter(|booking| is_one(booking) && live(booking)).count();
        u32::try_from(count).unwrap_or(u32::MAX)
    };
    let ours = Counts {
        available: terms.seats.saturating_sub(seats_held + seats_sold),
        held: seats_held,
        sold: seats_sold,
        places_held,
        places_sold,
        uses: of(|booking| booking.promoted),
        code_uses: of(|booking| booking.by_code),
    };
    if ours != *counts {
        tell(format!("the event counts {counts:?}, but its bookings add up to {ours:?}"));
    }
    for booking in bookings.iter().filter(sold) {
        let places = u64::from(booking.count());
        // The promotion takes half off, and nothing off the fees.
        let share = if booking.promoted { terms.price / 2 } else { terms.price };
        if booking.total != places * (share + terms.fee) {
            tell(format!("a booking was sold for the wrong total: {booking:?}"));
        }
    }
}

/// Reports holds that were refused as expired before their time was over.
pub fn early(event: &Event<'_>, spans: &[Span<'_>], findings: &mut Findings) {
    let due: BTreeMap<&str, u64> =
        spans.iter().map(|span| (span.booking.id.as_str(), span.due_ns)).collect();
    for call in event.calls.iter().filter(|call| call.end.is_refused_as(BOOKING_EXPIRED)) {
        let due_ns = about(call).and_then(|booking| due.get(booking));
        if due_ns.is_some_and(|&due_ns| call.end_ns < due_ns) {
            findings.tell()(format!("a hold expired early: {call:?}"));
            findings.explain(Some(call.end_ns), || vec![("earliest expiry, ns", &due_ns)]);
        }
    }
}

/// The booking that a call is about.
fn about(call: &Call<Ask, Response>) -> Option<&str> {
    match &call.ask {
        Ask::Promote { booking }
        | Ask::Pay { booking }
        | Ask::Release { booking }
        | Ask::Refund { booking } => Some(booking),
        Ask::Open(_) | Ask::Hold { .. } | Ask::Last => None,
    }
}

/// Checks that acknowledged results last to the end, that bookings are given back only if somebody asked for it, and
/// sold only if somebody may have paid.
fn promises(event: &Event<'_>, bookings: &[Booking], tell: &mut impl FnMut(String)) {
    let last: BTreeMap<&str, BookingState> =
        bookings.iter().map(|booking| (booking.id.as_str(), booking.state)).collect();
    let has = |id: &str, is_one: fn(&Call<Ask, Response>) -> bool| {
        event.calls.iter().any(|call| about(call) == Some(id) && is_one(call))
    };
    // A refund has several steps: a step that was never proposed may come after one that was done.
    let is_refund = |call: &Call<Ask, Response>| {
        matches!(call.ask, Ask::Refund { .. }) && !matches!(call.end, End::Refused(_))
    };
    let is_payment =
        |call: &Call<Ask, Response>| matches!(call.ask, Ask::Pay { .. }) && call.end.may_be_paid();
    for call in &event.calls {
        if let Some(Response::Booking(booking)) = call.end.done()
            && !last.contains_key(booking.id.as_str())
        {
            tell(format!("an acknowledged booking is not on record at the end: {booking:?}"));
        }
    }
    for call in event.calls.iter().filter(|call| call.end.done().is_some()) {
        let (booking, kept): (_, &[BookingState]) = match &call.ask {
            Ask::Pay { booking } if has(booking, is_refund) => {
                (booking, &[BookingState::Confirmed, BookingState::Refunded])
            }
            Ask::Pay { booking } => (booking, &[BookingState::Confirmed]),
            Ask::Release { booking } => (booking, &[BookingState::Released]),
            Ask::Refund { booking } => (booking, &[BookingState::Refunded]),
            Ask::Open(_) | Ask::Hold { .. } | Ask::Promote { .. } | Ask::Last => continue,
        };
        let state = last.get(booking.as_str());
        if !state.is_some_and(|state| kept.contains(state)) {
            tell(format!(
                "a request succeeded, but the state is {state:?} at the end: {:?}",
                call.ask
            ));
        }
    }
    let sold = bookings.iter().filter(|booking| booking.state == BookingState::Confirmed);
    for booking in sold.filter(|booking| !has(&booking.id, is_payment)) {
        tell(format!("a booking is sold without a payment: {booking:?}"));
    }
}
