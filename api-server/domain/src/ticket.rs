//! A ticket, and what may be done with it.

use std::collections::BTreeMap;

use rowlock_client::doors::TicketVisit;
use rowlock_client::returns::RefundPolicy;
use rowlock_client::terms::{Day, EventTerms};
use rowlock_client::types::{Booking, BookingState, Event, EventState, TicketId, UserId};
use rowlock_proto::ErrorCode;

use crate::movements::{is_voided_by_chargeback, standing_chargebacks};
use crate::now::Now;
use crate::places::{BookedPlace, places, ticket_item};
use crate::status::TicketStatus;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Showing its code: on a page, in an email, a PDF or a wallet. Used tickets are shown, since visitors come back.
    Show,
    /// Coming in at a door now.
    Admit,
    /// Giving it another holder, or a new code, as far as the cluster decides that.
    Send,
    /// Sending it by its holder's choice, which the organiser may forbid. It needs [`Context::with_transfers`].
    Transfer,
    /// Giving it back for a refund, by the buyer and under the refund policy.
    Return,
    /// Replacing it with one for another date, by a seller.
    Move,
}

/// The reason why a ticket does not allow an action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// There is no such ticket, or somebody else holds it.
    NotHeld,
    /// The order is not paid, is refunded, or has its tickets withheld.
    NoTickets,
    NotCaptured,
    Void,
    /// It was paid in test mode, and the server takes real money now.
    PaidInTestMode,
    /// The organiser has turned transfers off.
    TransfersOff,
    UnderReview,
    /// Somebody came in with it, even if they have left since.
    Used {
        at_ms: u64,
        door: String,
    },
    NotToday,
    /// The buyer has sent it to somebody else.
    Transferred,
    /// A chargeback stands against the order.
    Disputed,
    EventCancelled,
    /// The event's cancellation is in its grace period.
    CancellationPending,
    NotReturnable,
    TooLate {
        deadline_ms: u64,
    },
}

impl Refusal {
    /// Returns the code with which the cluster refuses, or the API for a rule of its own.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::NotHeld => ErrorCode::TicketNotFound,
            Self::NoTickets => ErrorCode::BookingStateConflict,
            Self::NotCaptured => ErrorCode::PaymentNotCaptured,
            Self::Void | Self::PaidInTestMode => ErrorCode::TicketVoid,
            Self::TransfersOff => ErrorCode::NotAllowed,
            Self::UnderReview => ErrorCode::OrderUnderReview,
            Self::Used { .. } => ErrorCode::TicketRedeemed,
            Self::NotToday => ErrorCode::TicketNotToday,
            Self::Transferred => ErrorCode::TicketPassedOn,
            Self::Disputed => ErrorCode::BookingDisputed,
            Self::EventCancelled => ErrorCode::EventStateConflict,
            Self::CancellationPending => ErrorCode::SalePaused,
            Self::NotReturnable => ErrorCode::NotReturnable,
            Self::TooLate { .. } => ErrorCode::ReturnTooLate,
        }
    }
}

fn refuse_if(is_refused: bool, refusal: Refusal) -> Result<(), Refusal> {
    if is_refused { Err(refusal) } else { Ok(()) }
}

/// A server takes either test payments or real money.
#[derive(Clone, Copy, Debug)]
pub enum PaymentMode {
    Test,
    Live {
        /// Recognises the intent of a test payment, whose form only the providers know.
        is_test_payment: fn(&str) -> bool,
    },
}

impl PaymentMode {
    /// Refuses a test ticket in live mode. A scanned code says itself whether it is one.
    pub fn check(self, booking: &Booking, has_test_code: bool) -> Result<(), Refusal> {
        match self {
            Self::Test => Ok(()),
            Self::Live { is_test_payment } => refuse_if(
                has_test_code || is_test_payment(&booking.intent),
                Refusal::PaidInTestMode,
            ),
        }
    }
}

/// The facts outside their bookings on which tickets of one event depend.
#[derive(Clone, Debug)]
pub struct Context {
    now: Now,
    starts_ms: u64,
    is_cancelled: bool,
    is_cancellation_pending: bool,
    payment_mode: PaymentMode,
    /// False until the rule was read, so that a caller who forgets it can't get around it.
    allows_transfers: bool,
    /// The last finished visit of each ticket.
    visits: BTreeMap<TicketId, TicketVisit>,
    /// The valid days by ticket type.
    days: BTreeMap<String, Vec<Day>>,
}

static NO_CONTEXT: Context = Context::NONE;

impl Context {
    /// For bookings that have no tickets, and for answers that must not fail or wait for another read.
    pub const NONE: Self = Self {
        now: Now::new(0, 0),
        starts_ms: 0,
        is_cancelled: false,
        is_cancellation_pending: false,
        payment_mode: PaymentMode::Test,
        allows_transfers: false,
        visits: BTreeMap::new(),
        days: BTreeMap::new(),
    };

    pub fn new(
        event: &Event,
        is_cancellation_pending: bool,
        payment_mode: PaymentMode,
        visits: Vec<TicketVisit>,
        now: Now,
    ) -> Self {
        let by_ticket = |it: TicketVisit| (it.booking.ticket(ticket_item(it.place)), it);
        Self {
            now,
            starts_ms: event.spec.date_ms,
            is_cancelled: event.state == EventState::Cancelled,
            is_cancellation_pending,
            payment_mode,
            allows_transfers: false,
            visits: visits.into_iter().map(by_ticket).collect(),
            days: BTreeMap::new(),
        }
    }

    /// Adds the organiser's rule for transfers.
    #[must_use]
    pub fn with_transfers(self, allows_transfers: bool) -> Self {
        Self { allows_transfers, ..self }
    }

    pub const fn now(&self) -> Now {
        self.now
    }

    /// Notes the days on which the tickets of a type are valid.
    pub fn add_days(&mut self, terms: &EventTerms, ticket_type: &str) {
        self.days.insert(ticket_type.to_owned(), terms.days_of(ticket_type));
    }
}

/// The time and the door at which a visitor came in.
#[derive(Clone, Copy, Debug)]
pub struct Admission<'a> {
    pub at_ms: u64,
    pub door: &'a str,
}

fn refuse_used(admission: Option<Admission<'_>>) -> Result<(), Refusal> {
    admission.map_or(Ok(()), |it| Err(Refusal::Used { at_ms: it.at_ms, door: it.door.to_owned() }))
}

/// The ticket for one place of a booking.
#[derive(Clone, Copy, Debug)]
pub struct Ticket<'a> {
    pub booking: &'a Booking,
    pub place: BookedPlace<'a>,
    context: &'a Context,
}

impl<'a> From<Ticket<'a>> for BookedPlace<'a> {
    fn from(ticket: Ticket<'a>) -> Self {
        ticket.place
    }
}

impl<'a> Ticket<'a> {
    pub fn all(booking: &'a Booking, context: &'a Context) -> impl Iterator<Item = Self> {
        places(booking).map(move |place| Self { booking, place, context })
    }

    /// Returns the tickets as far as the booking alone describes them. That gives their holders and codes, and their
    /// status unless the event was cancelled a moment ago. Actions other than [`Action::Show`] need a [`Context`].
    pub fn as_stored(booking: &'a Booking) -> impl Iterator<Item = Self> {
        Self::all(booking, &NO_CONTEXT)
    }

    /// Like [`Self::as_stored`], for one ticket of a confirmed booking.
    pub fn find_stored(booking: &'a Booking, id: TicketId) -> Option<Self> {
        Self::as_stored(booking).find(|ticket| ticket.is_issued() && ticket.id() == id)
    }

    /// Returns the same ticket in a context that has more facts.
    #[must_use]
    pub const fn in_context(self, context: &'a Context) -> Self {
        Self { context, ..self }
    }

    pub fn id(&self) -> TicketId {
        self.booking.id.ticket(ticket_item(self.place.number))
    }

    pub fn holder(&self) -> UserId {
        self.place.holder(self.booking)
    }

    pub fn is_with_buyer(&self) -> bool {
        self.holder() == self.booking.user
    }

    /// Checks an action in the cluster's order, so that the reason is the cluster's too. Rules for the places that a
    /// return leaves behind, such as a promotion's minimum, depend on the whole choice and are left to the cluster.
    pub fn can(&self, action: Action) -> Result<(), Refusal> {
        let Self { booking, context, .. } = self;
        let is_disputed = || standing_chargebacks(booking).next().is_some();
        match action {
            Action::Show => {
                let is_capturing = booking.state == BookingState::Capturing;
                refuse_if(is_capturing && !context.is_cancelled, Refusal::NotCaptured)?;
                refuse_if(self.is_void(), Refusal::Void)?;
                refuse_if(are_tickets_withheld(booking), Refusal::UnderReview)
            }
            Action::Admit => {
                self.can_be_scanned()?;
                refuse_if(!self.is_for_today(), Refusal::NotToday)?;
                refuse_used(self.admission().filter(|it| !self.has_day_after(it)))
            }
            Action::Send => {
                self.can(Action::Show)?;
                refuse_used(self.uses().find(|it| !self.has_day_after(it)))
            }
            Action::Transfer => {
                self.can(Action::Send)?;
                refuse_if(!context.allows_transfers, Refusal::TransfersOff)
            }
            Action::Return => {
                refuse_if(!self.is_issued(), Refusal::NoTickets)?;
                refuse_if(context.is_cancelled, Refusal::EventCancelled)?;
                refuse_if(context.is_cancellation_pending, Refusal::CancellationPending)?;
                refuse_if(is_disputed(), Refusal::Disputed)?;
                let policy = booking.extras.refund_policy.ok_or(Refusal::NotReturnable)?;
                let deadline_ms = return_deadline_ms(&policy, context.starts_ms);
                refuse_if(context.now.has_reached(deadline_ms), Refusal::TooLate { deadline_ms })?;
                self.can_be_given_up()
            }
            // Stricter than the cluster's refund: a ticket that doesn't admit its buyer must not become one that does.
            Action::Move => {
                refuse_if(!self.is_issued() || are_tickets_withheld(booking), Refusal::NoTickets)?;
                refuse_if(is_disputed(), Refusal::Disputed)?;
                self.can_be_given_up()?;
                context.payment_mode.check(booking, false)
            }
        }
    }

    pub fn allows(&self, action: Action) -> bool {
        self.can(action).is_ok()
    }

    /// The part of [`Action::Admit`] that depends on neither the day nor earlier scans.
    pub(crate) fn can_be_scanned(&self) -> Result<(), Refusal> {
        self.context.payment_mode.check(self.booking, false)?;
        self.can(Action::Show)
    }

    fn can_be_given_up(&self) -> Result<(), Refusal> {
        refuse_used(self.uses().next())?;
        refuse_if(self.is_void_for_good(), Refusal::Void)?;
        refuse_if(!self.is_with_buyer(), Refusal::Transferred)
    }

    pub fn status_for(&self, viewer: UserId) -> TicketStatus {
        match self.can(Action::Show) {
            _ if self.holder() != viewer => TicketStatus::Transferred,
            Err(Refusal::UnderReview) => TicketStatus::UnderReview,
            Err(_) => TicketStatus::Void,
            Ok(()) if self.admission().is_some() => TicketStatus::Redeemed,
            Ok(()) => TicketStatus::Valid,
        }
    }

    /// True from the sale until the order is refunded.
    pub fn is_issued(&self) -> bool {
        self.booking.state == BookingState::Confirmed
    }

    /// True if doors refuse the ticket as void.
    pub fn is_void(&self) -> bool {
        !self.is_issued()
            || self.context.is_cancelled
            || self.is_void_for_good()
            || is_voided_by_chargeback(self.booking)
    }

    fn is_void_for_good(&self) -> bool {
        self.booking.extras.voids.iter().any(|void| void.place == self.place.number)
    }

    /// True if the API's JSON has the code. It promises programs that a ticket keeps it during a chargeback.
    pub fn has_code(&self) -> bool {
        self.is_issued()
            && !self.context.is_cancelled
            && !self.is_void_for_good()
            && !are_tickets_withheld(self.booking)
    }

    /// Returns the last admission, unless the visitor was checked out or it was undone.
    pub fn admission(&self) -> Option<Admission<'a>> {
        let (at_ms, door) = self.place.ticket?.redeemed.as_ref()?;
        Some(Admission { at_ms: *at_ms, door })
    }

    fn visit(&self) -> Option<&'a TicketVisit> {
        self.context.visits.get(&self.id())
    }

    /// Returns the admissions that are on record, the latest first.
    pub fn uses(&self) -> impl Iterator<Item = Admission<'a>> {
        let finished = self.visit().map(|it| Admission { at_ms: it.entered_ms, door: &it.door });
        self.admission().into_iter().chain(finished)
    }

    /// True if somebody came in with the ticket, even if they have left since.
    pub fn is_used(&self) -> bool {
        self.uses().next().is_some()
    }

    /// True if the visitor was not checked out, and their day is not over.
    pub fn is_inside(&self) -> bool {
        self.is_for_today() && self.admission().is_some_and(|it| !self.has_day_after(&it))
    }

    /// Returns when the visitor was checked out, unless they have come back.
    pub fn left_ms(&self) -> Option<u64> {
        self.visit().map(|it| it.left_ms).filter(|&ms| ms != 0 && self.admission().is_none())
    }

    /// Returns the days on which the ticket admits once each. Without any, it admits once on any day.
    pub fn days(&self) -> &'a [Day] {
        self.context.days.get(self.place.ticket_type).map_or(&[], Vec::as_slice)
    }

    /// Returns the start of the ticket's current day.
    fn today_ms(&self) -> Option<u64> {
        let is_now = |day: &&Day| (day.from_ms..day.until_ms).contains(&self.context.now.ms());
        self.days().iter().filter(is_now).map(|day| day.from_ms).max()
    }

    fn is_for_today(&self) -> bool {
        self.days().is_empty() || self.today_ms().is_some()
    }

    /// True if the day of an admission is over, and the ticket has another one, now or later.
    fn has_day_after(&self, admission: &Admission<'_>) -> bool {
        match self.today_ms() {
            Some(from_ms) => admission.at_ms < from_ms,
            None => self.days().iter().any(|day| !self.context.now.has_reached(day.from_ms)),
        }
    }
}

/// Returns the holder of a place's ticket, also after the place has left the booking.
pub fn last_holder(booking: &Booking, place: u32) -> UserId {
    let ticket = booking.extras.tickets.iter().find(|ticket| ticket.place == place);
    ticket.and_then(|ticket| ticket.holder).unwrap_or(booking.user)
}

/// Returns true if the tickets are withheld, because the order's risk review is pending or has rejected it.
pub fn are_tickets_withheld(booking: &Booking) -> bool {
    booking.extras.risk.as_ref().is_some_and(|note| note.bars_tickets())
}

/// Returns the time until which buyers can return tickets for an event that begins at `starts_ms`.
pub const fn return_deadline_ms(policy: &RefundPolicy, starts_ms: u64) -> u64 {
    starts_ms.saturating_sub(policy.notice_ms)
}
