//! Converts bookings and responses of the inventory and the model to one form, so that they can be compared.

use rowlock_types::imports::{IMPORTED as REAL_IMPORTED, ImportOutcome};
use rowlock_types::terms::TaxLine as RealTaxLine;
use rowlock_types::{ChangeKind, QueueChange, TermsChange, WaitlistChange};

use super::*;

/// Returns true if the shard may make this change by itself while it applies any command.
pub(super) fn is_side_effect(change: &ChangeKind) -> bool {
    let offers = |change: &WaitlistChange| {
        matches!(change, WaitlistChange::Offered { .. } | WaitlistChange::PassedOver { .. })
    };
    match change {
        ChangeKind::HoldsExpired { .. }
        | ChangeKind::SeatsReturned(_)
        | ChangeKind::SeatsHeld { .. }
        | ChangeKind::PlacesChanged { .. } => true,
        ChangeKind::Waitlist(change) => offers(change),
        ChangeKind::Terms { change, .. } => matches!(change, TermsChange::ChannelReleased { .. }),
        ChangeKind::Queue { change, .. } => matches!(change, QueueChange::EntriesClosed { .. }),
        _ => false,
    }
}

/// Returns a booking as queries expose it: with only its current places, and without request keys.
pub(super) fn normalise(booking: &Booking) -> Booking {
    let mut normal = Booking {
        key: 0,
        past_requests: PastRequests::default(),
        cart: Cart { desk: booking.cart.desk, ..seats_only_cart(Vec::new()) },
        seats: Vec::new(),
        prices: Vec::new(),
        areas: Vec::new(),
        exchanges: Exchanges::default(),
        deleted_address: booking.deleted_address.as_ref().map(|_| String::new()),
        extended_from_ms: u64::from(booking.extended_from_ms != 0),
        ledger: Ledger {
            reduction: booking.full_total(&[]) - booking.total(),
            ..payments::normalise(&booking.ledger)
        },
        refunds: booking
            .refunds
            .iter()
            .map(|(_, amount, name)| (0, *amount, name.clone()))
            .collect(),
        ..booking.clone()
    };
    let (discount, fees) = booking.discount_and_fees();
    let code = booking
        .terms
        .promotion
        .as_ref()
        .map(|promotion| promotion.code.clone())
        .unwrap_or_default();
    let (channel, refund_policy) = (booking.terms.channel.clone(), booking.terms.refund_policy);
    let (displayed, tax_lines) = ((discount, fees, code), booking.tax_lines(&[]));
    normal.terms =
        BookingTerms { channel, refund_policy, displayed, tax_lines, ..BookingTerms::default() };
    normal.check_ins.merged.clear();
    normal.check_ins.undone.clear();
    normal.check_ins.visits.clear();
    normal.check_ins.voids.values_mut().for_each(|key| *key = 0);
    for ticket in normal.tickets.values_mut() {
        if let Some((_, _, key)) = &mut ticket.2 {
            *key = 0;
        }
    }
    let mut lawn = Vec::new();
    let mut numbers = Vec::new();
    for (number, place, price) in booking.places() {
        match place {
            Place::Seat(seat) => {
                normal.seats.push(seat);
                normal.prices.push(price);
                numbers.push(number);
            }
            Place::Area(area) => lawn.push((area, price, number)),
        }
    }
    lawn.sort_unstable();
    for (area, price, number) in lawn {
        numbers.push(number);
        match normal.areas.last_mut().filter(|last| (last.0, last.2) == (area, price)) {
            Some((_, count, _)) => *count += 1,
            None => normal.areas.push((area, 1, price)),
        }
    }
    let ticket_types = &booking.terms.ticket_types;
    let has_types = booking
        .all_places()
        .iter()
        .zip(ticket_types)
        .any(|(_, ticket_type)| !ticket_type.is_empty());
    if has_types {
        normal.terms.ticket_types =
            numbers.iter().map(|&it| ticket_types[it as usize].clone()).collect();
    }
    if has_types || booking.exchanges.any() {
        normal.exchanges.display_order = numbers;
    }
    normal
}

pub(super) fn normalise_response(response: Response) -> Response {
    let normalise =
        |(event_no, number, booking): BookingSnapshot| (event_no, number, normalise(&booking));
    match response {
        Response::Booking(snapshot) => Response::Booking(normalise(snapshot)),
        Response::PaymentBegun(snapshot, attempt) => {
            Response::PaymentBegun(normalise(snapshot), attempt)
        }
        Response::RefundDue(snapshot) => Response::RefundDue(normalise(snapshot)),
        Response::Refund(snapshot, refund) => Response::Refund(normalise(snapshot), refund),
        Response::Done
        | Response::Consumer(_)
        | Response::Scans(_)
        | Response::Imported(_)
        | Response::WaitlistEntry(_)
        | Response::LoginAlive(_)
        | Response::Processed(..)
        | Response::Refused(..)
        | Response::QueuePosition(_)
        | Response::Admitted(_) => response,
    }
}

fn from_user(user: UserId) -> u64 {
    if user == REAL_IMPORTED { IMPORTED } else { u64::try_from(user.0).unwrap() }
}

fn from_import(outcome: ImportOutcome) -> Result<bool, Box<Response>> {
    match outcome.refusal {
        Some(refusal) => Err(Box::new(from_answer(Err(refusal)))),
        None => Ok(outcome.repeat),
    }
}

pub(super) fn from_view(view: BookingView) -> BookingSnapshot {
    let state = match view.state {
        RealBookingState::Held => BookingState::Held,
        RealBookingState::Paying => BookingState::Paying,
        RealBookingState::Confirmed => BookingState::Confirmed,
        RealBookingState::Released => BookingState::Released,
        RealBookingState::Expired => BookingState::Expired,
        RealBookingState::RefundDue => BookingState::RefundDue,
        RealBookingState::Refunded => BookingState::Refunded,
        RealBookingState::Capturing => BookingState::Capturing,
    };
    let areas: u64 = view.areas.iter().map(|line| line.price * u64::from(line.count)).sum();
    let complimentary = view
        .money
        .as_ref()
        .is_some_and(|money| money.direct && money.receipts[0].tender == RealTender::Complimentary);
    let listed = view.prices.iter().sum::<u64>() + areas;
    let on_top: i64 = view.taxes.iter().filter(|it| !it.included).map(|it| it.tax).sum();
    let total = listed - view.discount + view.fees + on_top.cast_unsigned();
    // After a refund of an amount, the taxes on top are those of the lowered price.
    let reduction = view.ledger.as_ref().map_or(0, |ledger| ledger.reduction);
    if reduction == 0 {
        assert_eq!(view.total, if complimentary { 0 } else { total });
    }
    let tax_lines = |lines: &[RealTaxLine]| -> Vec<TaxLine> {
        let line = |it: &RealTaxLine| (it.rate.into(), !it.included, it.gross, it.tax);
        lines.iter().map(line).collect()
    };
    let refunds = (0..).zip(&view.refunds).filter(|(_, refund)| !refund.taxes.is_empty());
    let refund_taxes = refunds.map(|(number, refund)| (number, tax_lines(&refund.taxes))).collect();
    let displayed = (view.discount, view.fees, view.promotion);
    let from_ticket = |(place, ticket): (u32, RealTicket)| {
        let scan = ticket.redeemed.map(|it| (it.door, it.at_ms, 0));
        let holder = ticket.holder.map(from_user);
        (place, (holder, ticket.version, scan))
    };
    let event_no = usize::try_from(view.event.0 - event_id(0).0).unwrap();
    let mut booking = Booking {
        user: from_user(view.user),
        key: 0,
        state,
        seats: view.seats,
        prices: view.prices,
        created_ms: view.created_ms,
        expires_ms: view.expires_ms,
        payment_until_ms: view.payment_deadline_ms,
        attempt: view.attempt,
        intent: view.intent,
        confirmed_ms: view.confirmed_ms,
        decline_reason: view.decline_reason,
        areas: view.areas.iter().map(|line| (line.area, line.count, line.price)).collect(),
        removed: view.gone.into_iter().collect(),
        extended_from_ms: view.extended.into(),
        refunds: view.refunds.into_iter().map(|it| (0, it.amount, it.reference)).collect(),
        tickets: view.tickets.into_iter().map(from_ticket).collect(),
        check_ins: CheckIns {
            voids: view.voids.into_iter().map(|(place, _)| (place, 0)).collect(),
            ..CheckIns::default()
        },
        ledger: Ledger { refund_taxes, reduction, ..payments::from_view(view.money, view.charged) },
        exchanges: Exchanges { display_order: view.numbers, ..Exchanges::default() },
        terms: BookingTerms {
            channel: view.channel,
            refund_policy: view.refund_policy.map(terms::refund_policy),
            displayed,
            ticket_types: view.types,
            tax_lines: tax_lines(&view.taxes),
            ..BookingTerms::default()
        },
        collected: false,
        cart: Cart { desk: view.desk, ..seats_only_cart(Vec::new()) },
        past_requests: PastRequests::default(),
        address: view.buyer.map(|it| it.email),
        deleted_address: view
            .access
            .as_ref()
            .is_some_and(|it| it.address_deleted)
            .then(String::new),
        link_version: view.access.map_or(0, |it| it.link_version),
        purchase: purchases::from_view(view.purchase, view.pending_change),
    };
    if let Some(ledger) = view.ledger {
        moves::add_from_view(&mut booking, view.booking, *ledger);
    }
    (event_no, view.booking.locator().seq(), booking)
}

pub(super) fn from_answer(answer: Answer) -> Response {
    match answer {
        Ok(Reply::Done) => Response::Done,
        Ok(Reply::Booking(view)) => Response::Booking(from_view(*view)),
        Ok(Reply::PaymentBegun { booking, attempt }) => {
            Response::PaymentBegun(from_view(*booking), attempt)
        }
        Ok(Reply::RefundDue(view)) => Response::RefundDue(from_view(*view)),
        Ok(Reply::Refund { booking, refund }) => Response::Refund(from_view(*booking), refund),
        Ok(Reply::Queue(reply)) => waiting_rooms::from_reply(reply),
        Ok(Reply::Tended { steps, more }) => Response::Processed(steps, more),
        Ok(Reply::Consumer(view)) => Response::Consumer(consumers::consumer(&view)),
        Ok(Reply::Scans(outcomes)) => doors::from_outcomes(outcomes),
        Ok(Reply::Session { alive }) => Response::LoginAlive(alive),
        Ok(Reply::Waiter(view)) => Response::WaitlistEntry(waitlists::entry_view(*view)),
        Ok(Reply::Imported(outcomes)) => {
            Response::Imported(outcomes.into_iter().map(from_import).collect())
        }
        Ok(Reply::Expired { retired, more }) => Response::Processed(retired, more),
        Err(refusal) => Response::Refused(refusal.code, refusal.seats, refusal.limit),
    }
}
