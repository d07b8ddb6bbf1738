//! RFC 9457: problem documents, the bodies of all responses with a status of 400 or above.
//!
//! A problem is made from an [`ErrorCode`], a sentence for people, and the data that a program needs to handle the
//! case. The cluster's three kinds of errors stay apart here too: a refusal has its own code, an unknown outcome says
//! that it is unknown, and everything else is "unavailable".

use api_domain::places::AreaId;
use api_domain::ticket;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use rowlock_client::timing::{Timing, record_cluster_error};
use rowlock_client::types::Booking;
use rowlock_client::{Error, Position, Refusal, UnavailableCode};
use rowlock_proto::{ErrorCode, EventId, SeatId};
use serde_json::{Map, Value, json};

use crate::money::{Amount, decimal};
use crate::position::with_position;
use crate::time;

pub const MEDIA_TYPE: &str = "application/problem+json";
/// Largest number of seats that one problem names.
const SEATS_NAMED_MAX: usize = 100;
/// A detail may quote the request, and is copied several times on its way out.
const DETAIL_BYTES_MAX: usize = 8 << 10;
const RETRY_AFTER_S: u32 = 1;
/// Longer, since a person has to make room, or holds have to end.
const SHORTAGE_RETRY_AFTER_S: u64 = 10;

#[derive(Clone, Debug)]
pub struct Problem {
    pub code: ErrorCode,
    pub detail: String,
    extras: Map<String, Value>,
    retry_after_s: Option<u32>,
    /// Position in its shard's history at which the cluster refused, if it did.
    at: Option<Box<Position>>,
}

impl Problem {
    pub fn new(code: ErrorCode, detail: impl Into<String>) -> Self {
        let retry_after_s = match code.http_status() {
            429 | 503 => Some(RETRY_AFTER_S),
            _ => None,
        };

        let mut detail: String = detail.into();
        if detail.len() > DETAIL_BYTES_MAX {
            detail = format!("{}…", &detail[..detail.floor_char_boundary(DETAIL_BYTES_MAX)]);
        }
        Self { code, detail, extras: Map::new(), retry_after_s, at: None }
    }

    pub const fn code(&self) -> ErrorCode {
        self.code
    }

    pub fn invalid(detail: impl Into<String>) -> Self {
        Self::new(ErrorCode::Invalid, detail)
    }

    /// Returns the problem for an invalid value in the request field `name`.
    pub fn field(name: &str, what: impl std::fmt::Display) -> Self {
        Self::invalid(format!("{name} {what}")).with("field", json!(name))
    }

    pub fn malformed(detail: impl Into<String>) -> Self {
        Self::new(ErrorCode::Malformed, detail)
    }

    pub fn page_not_found() -> Self {
        Self::new(ErrorCode::NotFound, "page not found")
    }

    pub fn event_not_found() -> Self {
        Self::new(ErrorCode::EventNotFound, "there is no event with this id")
    }

    pub fn booking_not_found() -> Self {
        Self::new(ErrorCode::BookingNotFound, "you have no booking with this id")
    }

    pub fn venue_not_found() -> Self {
        Self::new(ErrorCode::VenueNotFound, "there is no venue with this id")
    }

    pub fn ticket_not_found() -> Self {
        Self::new(ErrorCode::TicketNotFound, "you have no ticket with this id")
    }

    pub fn organisation_not_found() -> Self {
        let what = "this organisation does not exist, or you are not a member";
        Self::new(ErrorCode::OrganisationNotFound, what)
    }

    pub fn key_reused() -> Self {
        Self::new(
            ErrorCode::IdempotencyKeyReused,
            "this Idempotency-Key was used for a request with another body",
        )
    }

    pub fn internal() -> Self {
        Self::new(ErrorCode::Internal, "an internal error occurred and was logged")
    }

    #[must_use]
    pub fn with(mut self, name: &str, value: Value) -> Self {
        self.extras.insert(name.to_owned(), value);
        self
    }

    /// Returns the JSON text of an extension member that was added by `with`; empty if there is none.
    pub fn extra(&self, name: &str) -> String {
        self.extras.get(name).map(Value::to_string).unwrap_or_default()
    }

    #[must_use]
    pub fn retry_after(mut self, seconds: u64) -> Self {
        self.retry_after_s = Some(u32::try_from(seconds).unwrap_or(u32::MAX));
        self
    }

    /// Turns "unavailable" into "outcome unknown" once a part of the request has taken effect. Otherwise the caller
    /// would assume that nothing happened.
    ///
    /// The router does this for the commands of the request's attempt. Call it only for what the router can't see: an
    /// effect outside the cluster, in another task or of an earlier request, or a problem inside a success or a page.
    #[must_use]
    pub fn after_side_effect(self) -> Self {
        if !is_outage(self.code) {
            return self;
        }
        Self::new(
            ErrorCode::UnknownOutcome,
            "the request may have taken effect; send it again with the same Idempotency-Key until it succeeds or is refused",
        )
    }

    pub fn status(&self) -> StatusCode {
        StatusCode::from_u16(self.code.http_status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    /// Returns the problem for an error about seats of `event`, with the seat ids of the API.
    pub fn of_event(error: Error, event: EventId) -> Self {
        match error {
            Error::Refused(refusal) => Self::refused(refusal, Some(event)),
            error => Self::from(error),
        }
    }

    /// Returns the problem for an error about places of a booking.
    pub fn of_booking(error: Error, booking: &Booking) -> Self {
        let Error::Refused(mut refusal) = error else { return Self::from(error) };
        let (code, limit, at) = (refusal.code, refusal.limit, refusal.at.take());
        let problem = match code {
            ErrorCode::ExchangeDearer => {
                let difference = Amount::new(limit, &booking.currency);
                Self::refused(refusal, Some(booking.event)).with("difference", json!(difference))
            }
            ErrorCode::AmountMismatch => {
                let total = decimal(limit, &booking.currency);
                let what = format!("the booking costs {total} {}", booking.currency);
                let problem = Self::new(code, what).with("currency", json!(booking.currency));
                problem
                    .with("totalAmount", json!(Amount::new(limit, &booking.currency)))
                    .with("totalMinor", json!(limit))
            }
            ErrorCode::RefundTooMuch => {
                let left = decimal(limit, &booking.currency);
                let what = format!("at most {left} {} can still be refunded", booking.currency);
                Self::new(code, what)
                    .with("refundable", json!(Amount::new(limit, &booking.currency)))
                    .with("refundableMinor", json!(limit))
            }
            ErrorCode::ChargebackTooMuch => {
                let (left, currency) = (decimal(limit, &booking.currency), &booking.currency);
                let what = format!(
                    "only {left} {currency} of the payment can still be charged back; record at most that"
                );
                Self::new(code, what).with("disputable", json!(Amount::new(limit, currency)))
            }
            ErrorCode::RefundLimitReached => {
                Self::new(code, format!("a booking can have at most {limit} refunds by amount"))
            }
            // Here `limit` is the number of the place, not the time of the redemption.
            ErrorCode::TicketRedeemed => {
                Self::new(code, default_detail(code, limit)).with("place", json!(limit))
            }
            ErrorCode::TicketVoid | ErrorCode::TicketPassedOn => {
                Self::refused(refusal, Some(booking.event)).with("place", json!(limit))
            }
            _ => Self::refused(refusal, Some(booking.event)),
        };
        Self { at, ..problem }
    }

    fn refused(mut refusal: Refusal, event: Option<EventId>) -> Self {
        let at = refusal.at.take();
        Self { at, ..Self::describe_refusal(refusal, event) }
    }

    fn describe_refusal(refusal: Refusal, event: Option<EventId>) -> Self {
        let Refusal { code, seats, limit, detail, .. } = refusal;
        if code == ErrorCode::TicketRedeemed && detail.is_empty() {
            // Refunds and exchanges name the place instead of the admission.
            let message = format!("the ticket of place {limit} was already used for entry");
            return Self::new(code, message).with("place", json!(limit));
        }
        if code == ErrorCode::TicketRedeemed {
            // `detail` is the name of the door.
            let at = time::rfc3339(limit);
            let message = format!("the ticket was used at {at}, at the door {detail:?}");
            return Self::new(code, message)
                .with("redeemedAt", json!(at))
                .with("door", json!(detail));
        }
        if detail_is_name(code) && !detail.is_empty() {
            let message = format!("{}: {detail:?}", default_detail(code, limit));
            let problem = Self::new(code, message).with("name", json!(detail));
            return match code {
                ErrorCode::PromotionDoesNotFit => problem.with("minPlaces", json!(limit)),
                ErrorCode::TicketTypeLimit => problem.with("maxPerBooking", json!(limit)),
                ErrorCode::CapacityReached => problem.with("available", json!(limit)),
                ErrorCode::CapacityInUse => problem.with("minPlaces", json!(limit)),
                _ => problem,
            };
        }
        let shown = if detail.is_empty() { default_detail(code, limit) } else { detail };
        let mut problem = Self::new(code, shown);
        if let (Some(event), false) = (event, seats.is_empty()) {
            let named = seats.iter().take(SEATS_NAMED_MAX);
            let ids: Vec<_> = named.map(|&seat| SeatId::new(event, seat).to_string()).collect();
            problem = problem.with("seatIds", json!(ids));
        }
        match code {
            ErrorCode::SaleNotOpen | ErrorCode::QueueNotOpen => {
                problem.with("opensAt", json!(time::rfc3339(limit)))
            }
            ErrorCode::SaleClosed if limit != 0 => {
                problem.with("closedAt", json!(time::rfc3339(limit)))
            }
            ErrorCode::ReturnTooLate => problem.with("until", json!(time::rfc3339(limit))),
            ErrorCode::CancellationPending => {
                problem.with("cancelsAt", json!(time::rfc3339(limit)))
            }
            ErrorCode::TicketNotToday if limit != 0 => {
                problem.with("validFrom", json!(time::rfc3339(limit)))
            }
            ErrorCode::LimitExceeded => problem.with("maxSeatsPerUser", json!(limit)),
            ErrorCode::NotEnoughSeats => problem.with("available", json!(limit)),
            ErrorCode::PlaceUnknown => problem.with("place", json!(limit)),
            ErrorCode::AreaUnknown => match event.zip(u32::try_from(limit).ok()) {
                Some((event, area)) => {
                    problem.with("areaId", json!(AreaId::new(event, area).to_string()))
                }
                None => problem,
            },
            ErrorCode::NotTogether => problem.with("sideBySide", json!(limit)),
            ErrorCode::QuotaKept => problem.with("available", json!(limit)),
            ErrorCode::OrganisationFull => problem.with("most", json!(limit)),
            ErrorCode::OrderLimitExceeded => problem.with("maxPlacesPerOrder", json!(limit)),
            ErrorCode::HeldLimitExceeded => problem.with("maxHeldPlaces", json!(limit)),
            ErrorCode::TooManyLapsedHolds => problem.with("maxLapsedHolds", json!(limit)),
            ErrorCode::ChannelFull => problem.with("maxPlaces", json!(limit)),
            ErrorCode::AccessCodeUsedUp | ErrorCode::PromotionUsedUp => {
                problem.with("maxUses", json!(limit))
            }
            _ => problem,
        }
    }
}

/// Returns true if the `detail` of a refusal with this code is just a name, such as that of a channel or a promotion.
const fn detail_is_name(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::ChannelNotFound
            | ErrorCode::ChannelExists
            | ErrorCode::ChannelClosed
            | ErrorCode::CodeExists
            | ErrorCode::AccessCodeUnknown
            | ErrorCode::PromotionUnknown
            | ErrorCode::PromotionNotNow
            | ErrorCode::PromotionDoesNotFit
            | ErrorCode::TicketTypeUnknown
            | ErrorCode::TicketTypeLimit
            | ErrorCode::TicketTypeExpired
            | ErrorCode::CapacityReached
            | ErrorCode::CapacityInUse
    )
}

/// Returns the text for a refusal that came without a detail.
fn default_detail(code: ErrorCode, limit: u64) -> String {
    match code {
        ErrorCode::SeatTaken => "the seats named in seatIds are held or sold".to_owned(),
        ErrorCode::SeatUnknown => "the event has no seats with the ids in seatIds".to_owned(),
        ErrorCode::SaleNotOpen => format!("the sale opens at {}", time::rfc3339(limit)),
        ErrorCode::QueueNotOpen => format!("the waiting room opens at {}", time::rfc3339(limit)),
        ErrorCode::SaleClosed if limit != 0 => {
            format!("the sale closed at {}", time::rfc3339(limit))
        }
        ErrorCode::CancellationPending => format!(
            "the event will be cancelled at {}; to change the grace period, take the cancellation back first",
            time::rfc3339(limit)
        ),
        ErrorCode::CancellationFinal => {
            "the event is cancelled and its buyers are being refunded, which can't be taken back"
                .to_owned()
        }
        ErrorCode::ReturnTooLate => {
            format!("the deadline for returns was {}", time::rfc3339(limit))
        }
        ErrorCode::LimitExceeded => {
            format!("one person can have up to {limit} tickets for this event")
        }
        ErrorCode::NotEnoughSeats => format!("only {limit} matching seats are available"),
        ErrorCode::PlaceUnknown => format!("the booking has no place {limit}"),
        ErrorCode::ExchangeDearer => {
            "the new places cost more than the old ones; see `difference`".to_owned()
        }
        ErrorCode::TicketPassedOn => {
            format!("the ticket of place {limit} was transferred to another user")
        }
        ErrorCode::TicketRedeemed => format!("the ticket of place {limit} was used"),
        ErrorCode::TicketNotToday if limit != 0 => {
            format!("the ticket is not valid before {}", time::rfc3339(limit))
        }
        ErrorCode::NotTogether => format!("at most {limit} adjacent seats are available"),
        ErrorCode::SeatKept => {
            "the seats in seatIds are allocated to another sales channel".to_owned()
        }
        ErrorCode::SingleSeatLeft => {
            "this selection would leave single empty seats, listed in seatIds".to_owned()
        }
        ErrorCode::QuotaKept => {
            format!("only {limit} places are left; the rest are allocated to other channels")
        }
        ErrorCode::OrderLimitExceeded => format!("one order can have up to {limit} tickets"),
        ErrorCode::HeldLimitExceeded => {
            format!("one person can hold up to {limit} places at one time")
        }
        ErrorCode::TooManyLapsedHolds => {
            format!("you have reached the limit of {limit} holds that ended unpaid")
        }
        ErrorCode::OrganisationFull => {
            format!("the organisation has reached its limit of {limit}; remove one first")
        }
        ErrorCode::ChannelFull => {
            format!("this access code's channel is limited to {limit} places")
        }
        ErrorCode::AccessCodeUsedUp => format!("the access code is limited to {limit} bookings"),
        ErrorCode::PromotionUsedUp => format!("the promotion is limited to {limit} bookings"),
        ErrorCode::PromotionDoesNotFit => {
            format!("the promotion requires at least {limit} eligible places")
        }
        ErrorCode::TicketTypeLimit => {
            format!("the booking can have up to {limit} tickets of this type")
        }
        ErrorCode::CapacityReached => match limit {
            0 => "no tickets are left".to_owned(),
            1 => "only one ticket is left".to_owned(),
            _ => format!("only {limit} tickets are left"),
        },
        ErrorCode::TicketTypeExpired => "the last day of this ticket type is over".to_owned(),
        ErrorCode::CapacityInUse => format!("{limit} tickets are held or sold"),
        ErrorCode::IdempotencyKeyReused => {
            "this Idempotency-Key was used for a request with another body".to_owned()
        }
        code => {
            let title = code.title();
            let mut characters = title.chars();
            let first = characters.next().map(|character| character.to_lowercase().to_string());
            first.unwrap_or_default() + characters.as_str()
        }
    }
}

impl From<ticket::Refusal> for Problem {
    /// Returns the problem that the cluster's own refusal would lead to.
    fn from(refusal: ticket::Refusal) -> Self {
        use ticket::Refusal as Why;
        let code = refusal.code();
        let describe = |limit, detail| {
            Self::refused(Refusal { code, seats: Vec::new(), limit, detail, at: None }, None)
        };
        match refusal {
            Why::NotHeld => Self::ticket_not_found(),
            Why::NoTickets => Self::new(code, "the booking has no valid tickets"),
            Why::Void => Self::new(code, "the ticket is void"),
            Why::PaidInTestMode => Self::new(code, "the ticket was paid in test mode"),
            Why::TransfersOff => Self::new(
                code,
                "the organiser does not allow tickets for this event to be sent to others",
            ),
            Why::UnderReview => Self::new(
                code,
                "the ticket is not valid until the organiser has reviewed the order",
            ),
            Why::Transferred => Self::new(code, "the ticket was transferred to somebody else"),
            Why::Disputed => Self::new(code, "the booking has a chargeback that was not reversed"),
            Why::Used { at_ms, door } => describe(at_ms, door),
            Why::TooLate { deadline_ms } => describe(deadline_ms, String::new()),
            Why::NotCaptured
            | Why::NotToday
            | Why::EventCancelled
            | Why::CancellationPending
            | Why::NotReturnable => describe(0, String::new()),
        }
    }
}

/// Returns the text of a 503. The server can't know whether an earlier try is still in a leader's log.
fn not_done(cause: &str) -> String {
    format!(
        "{cause}; this try was not carried out, but an earlier one with an unknown outcome still may be: repeat the \
         request with the same Idempotency-Key until it succeeds or is refused"
    )
}

impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        match error {
            Error::Refused(refusal) => Self::refused(refusal, None),
            Error::Unknown => Self::new(
                ErrorCode::UnknownOutcome,
                "the outcome of the request is unknown; send it again with the same Idempotency-Key until it succeeds or is refused",
            ),
            Error::Unavailable { .. } if error.is_disk_low() => Self::new(
                ErrorCode::DiskLow,
                not_done(
                    "the cluster is short of disk space and refuses new sales and accounts for now",
                ),
            )
            .retry_after(SHORTAGE_RETRY_AFTER_S),
            Error::Unavailable { .. }
                if error.unavailable_code() == Some(UnavailableCode::MemoryLow) =>
            {
                let cause =
                    "the cluster is short of memory and refuses new sales and accounts for now";
                Self::new(ErrorCode::Overloaded, not_done(cause))
                    .retry_after(SHORTAGE_RETRY_AFTER_S)
            }
            Error::Unavailable { .. }
                if error.unavailable_code() == Some(UnavailableCode::Overloaded) =>
            {
                Self::new(ErrorCode::Overloaded, not_done("the cluster is too busy"))
            }
            Error::Unavailable { reason } => {
                // In an outage every request gets here, so the reason goes into the request's own, limited line.
                tracing::debug!(reason, "the cluster can't answer");
                record_cluster_error(reason);
                Self::new(ErrorCode::Unavailable, not_done("the cluster can't answer now"))
            }
        }
    }
}

impl Problem {
    /// Returns the problem as an RFC 9457 document.
    pub fn document(&self) -> Value {
        let mut body = Map::new();
        body.insert("type".to_owned(), json!(format!("urn:rowlock:problem:{}", self.code)));
        body.insert("title".to_owned(), json!(self.code.title()));
        body.insert("status".to_owned(), json!(self.status().as_u16()));
        body.insert("detail".to_owned(), json!(self.detail));
        body.insert("code".to_owned(), json!(self.code.as_str()));
        body.extend(self.extras.clone());
        Value::Object(body)
    }
}

impl From<Problem> for Response {
    fn from(problem: Problem) -> Self {
        problem.into_response()
    }
}

/// Awaits background work, and describes its problem for the log. A problem's own text is for callers: it may quote their
/// input, and leaves out why the cluster could not answer.
pub async fn with_cause<T>(work: impl Future<Output = Result<T, Problem>>) -> Result<T, String> {
    let timing = Timing::starting_at(tokio::time::Instant::now());
    let result = timing.clone().scope(work).await;

    result.map_err(|problem| match timing.waited().cluster_error {
        Some(reason) if is_outage(problem.code) => format!("{}: {reason}", problem.code),
        Some(_) | None => problem.code.to_string(),
    })
}

/// True if this code says that the request could not be served now, and had no effect.
pub const fn is_outage(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::Unavailable | ErrorCode::Overloaded | ErrorCode::DiskLow)
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let status = self.status();
        let mut response = (status, self.document().to_string()).into_response();
        response.extensions_mut().insert(self.code());
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if let Some(seconds) = self.retry_after_s {
            headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(
                header::WWW_AUTHENTICATE,
                HeaderValue::from_static("Bearer realm=\"rowlock\""),
            );
        }
        match self.at {
            Some(at) => with_position(response, *at),
            None => response,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::position::position;

    #[test]
    fn refusal_response_has_position_headers() {
        let at = Position {
            shard: 3,
            term: 2,
            index: 70,
            offset: 0,
            revision: 1_000,
            log_time_ms: 1_790_000_000_123,
            first_index: 0,
            age_ms: None,
        };
        let (code, seats, detail) = (ErrorCode::SeatTaken, vec![4], String::new());
        let refusal = Refusal { code, seats, limit: 0, detail, at: Some(Box::new(at)) };
        let problem = Problem::of_event(Error::Refused(refusal), EventId(1));
        assert_eq!(position(problem.into_response().headers()), Some(at));
    }
}
