//! Holds seats, all or nothing, and releases holds.
//!
//! The code handles these failures:
//! - Two buyers, one seat: the second command finds an owner and is refused whole (P1, P2).
//! - The command arrives twice: its idempotency key finds the original booking or refusal (P4).
//! - A hold is due but no sweep has ended it yet: it is retired here, before its seats are checked.
//! - A refused request is retried after ten minutes: the refusal is forgotten, so the request is checked again. That is
//!   safe, because the refusal changed nothing.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, BookingLocator, RequestKey, UserId};
use rowlock_proto::shard::{hash64, mix64};
use rowlock_types::money::season_records::SeasonCommand;
use rowlock_types::money::seasons::TypedPrice;
use rowlock_types::{
    Answer, AreaLine, BookingTerms, ChangeKind, Command, CommandKind, Refusal, Reply, check_seats,
};

use super::terms::validate::HoldRequest;
use crate::events::context::Context;
use crate::events::event::{Event, REFUSAL_MEMORY_MS, Remembered};
use crate::events::keys::KeyOwner;
use crate::events::terms::window::check_sale;
use crate::events::view::view_as_granted;
use crate::request::{fingerprint, refuse, reject};
use crate::seats::booking::{Booking, Extras, Grant, Place, Places, seat_count};
use crate::seats::priced_seats::PricedSeats;

impl Context<'_> {
    /// Holds the seats that the request names.
    pub(crate) fn hold(&mut self, command: &Command, seats: &[u32]) -> Answer {
        // P4: a retry gets its first answer before any check, since its own hold may have taken the seats.
        let fingerprint = seats_fingerprint(seats);
        if let Some(answer) = self.remembered_answer(command, fingerprint) {
            return answer;
        }

        let user = command.principal;
        check_seats(seats)?;
        // This refusal is not remembered: a retry succeeds once the user has a pass.
        self.check_pass(user)?;

        // Waiting users have the first claim on free places, and due holds must not count against this request.
        self.serve_waitlist_first()?;
        self.retire_due_owners(seats);
        self.retire_due_over_limit(user, seat_count(seats))?;
        self.retire_for_buyer(user, seats)?;

        // P2: the hold gets all requested seats, or none.
        match check_hold(self.event, (self.outbox.clock.now_ms, self.days_cutoff_ms()), user, seats)
        {
            Ok((terms, types)) => {
                self.grant_hold(command, fingerprint, (seats, &[], &types), terms)
            }
            Err(refusal) => {
                self.refuse_hold(command, fingerprint, self.overloaded_if_holds_due(refusal))
            }
        }
    }

    /// Creates a hold on the given places, and answers with it. The caller has checked that each of them is free.
    pub(crate) fn grant_hold(
        &mut self,
        command: &Command,
        fingerprint: u64,
        places: Granted<'_>,
        terms: BookingTerms,
    ) -> Answer {
        let id = self.create_hold(command, fingerprint, places, terms)?;
        self.outbox.answer(|| Ok(granted_reply(self.event, self.event.find_booking(id)?)))
    }

    /// Creates a hold on the given places, and returns its ID. The caller has checked that each of them is free.
    pub(crate) fn create_hold(
        &mut self,
        command: &Command,
        fingerprint: u64,
        (seats, areas, types): Granted<'_>,
        terms: BookingTerms,
    ) -> Result<BookingId, Refusal> {
        let id = next_booking_id(self, command.principal, command.key)
            .ok_or_else(|| Refusal::of(ErrorCode::BookingLimitReached))?;

        let user = command.principal;
        let key = command.key;
        let seq = id.locator().seq();
        let index = self.outbox.index;
        let created_ms = self.outbox.clock.now_ms;
        let mut expires_ms = self.event.hold_expiry_ms(&command.kind, created_ms);

        let area_counts: Vec<(u16, u32)> =
            areas.iter().map(|line| (line.area, line.count)).collect();
        let (seats, areas) = if let CommandKind::HoldForSeason { hold, .. }
        | CommandKind::HoldForSeasonWith { hold, .. }
        | CommandKind::Season(SeasonCommand::Hold { hold, .. }) =
            &command.kind
        {
            if hold.until_ms != 0 {
                expires_ms = hold.until_ms;
            }
            if let CommandKind::HoldForSeasonWith { options, .. }
            | CommandKind::Season(SeasonCommand::Hold { options, .. }) = &command.kind
                && !options.types.is_empty()
            {
                price_each_place(seats, areas, &options.types)
            } else {
                price_by_category(self.event, seats, areas, &hold.prices)
            }
        } else {
            self.event.price_places(seats, areas, types)
        };

        let grant = Grant { id, user, seats, key, fingerprint, index, created_ms, expires_ms };
        let mut booking = Booking::new(grant);
        let event = self.event.id;
        if terms != BookingTerms::default() {
            booking.terms = terms;
            self.touch_terms(seq);
        }
        if !areas.is_empty() || !types.is_empty() {
            booking.extras =
                Some(Box::new(Extras { areas, types: types.to_vec(), ..Extras::default() }));
            self.touch_extras(seq);
        }

        let Places { seats, .. } = self.add_hold(booking);
        self.touch_seats(&seats);
        self.touch_booking(seq);
        if !area_counts.is_empty() {
            let state = BookingState::Held;
            self.outbox.note(ChangeKind::PlacesChanged {
                event,
                booking: id,
                areas: area_counts,
                state,
            });
        }
        self.outbox.note(ChangeKind::SeatsHeld { event, booking: id, user, seats, expires_ms });

        Ok(id)
    }

    /// Refuses a hold and remembers the refusal for retries of the request (P4).
    pub(crate) fn refuse_hold(
        &mut self,
        command: &Command,
        fingerprint: u64,
        mut refusal: Refusal,
    ) -> Answer {
        // Overload is temporary, so it is not remembered: a retry must be evaluated again.
        if refusal.code == ErrorCode::Overloaded {
            return Err(refusal);
        }

        let user = command.principal;
        let key = command.key;
        let index = self.outbox.index;
        let at_ms = self.outbox.clock.now_ms;
        let (gone, kept) = self.event.remember_refusal(user, at_ms, || {
            // If no caller reads the answer, as on a follower, the refusal is moved to save a copy.
            let refusal = if self.outbox.wants_answer {
                refusal.clone()
            } else {
                let placeholder = Refusal::of(refusal.code);
                std::mem::replace(&mut refusal, placeholder)
            };
            Remembered { user, key, fingerprint, index, at_ms, refusal }
        });

        self.touch_refusals(gone, kept);
        self.refusals_changed();
        Err(refusal)
    }

    /// Returns the first answer to the command's idempotency key, if one is remembered (P4).
    pub(crate) fn remembered_answer(
        &mut self,
        command: &Command,
        fingerprint: u64,
    ) -> Option<Answer> {
        let owner = self.event.key_owner((command.principal, command.key))?;
        let reused = || Some(refuse(ErrorCode::IdempotencyKeyReused));

        match owner {
            KeyOwner::Booking(seq) => {
                let booking = self.event.booking(seq)?;
                if booking.fingerprint != fingerprint {
                    return reused();
                }

                self.outbox.first_index = booking.index;
                Some(self.outbox.answer(|| Ok(granted_reply(self.event, booking))))
            }
            KeyOwner::Refusal(number) => {
                let position =
                    usize::try_from(number.checked_sub(self.event.refusals_from)?).ok()?;
                let remembered = self.event.refusals.get(position)?;
                if remembered.at_ms.saturating_add(REFUSAL_MEMORY_MS) < self.outbox.clock.now_ms {
                    return None;
                }
                if remembered.fingerprint != fingerprint {
                    return reused();
                }

                self.outbox.first_index = remembered.index;
                Some(self.outbox.answer(|| Err(remembered.refusal.clone())))
            }
        }
    }

    pub(crate) fn release(&mut self, principal: UserId, id: BookingId) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let seq = booking.seq();

        match booking.state() {
            BookingState::Released => Ok(Reply::Done),
            BookingState::Expired => refuse(ErrorCode::BookingExpired),
            BookingState::Paying
            | BookingState::Capturing
            | BookingState::Confirmed
            | BookingState::RefundDue
            | BookingState::Refunded => refuse(ErrorCode::BookingStateConflict),
            BookingState::Held if booking.is_due(self.outbox.clock) => {
                // Readers already see this hold as expired, so it can't end as released.
                self.end_single_hold(seq, BookingState::Expired);
                refuse(ErrorCode::BookingExpired)
            }
            BookingState::Held => {
                self.end_single_hold(seq, BookingState::Released);
                Ok(Reply::Done)
            }
        }
    }

    /// Retires the user's due holds if `more` places would put the user over the event's limit.
    pub(crate) fn retire_due_over_limit(&mut self, user: UserId, more: u32) -> Result<(), Refusal> {
        if self.is_any_due() && exceeds_user_limit(self.event, user, more) {
            self.retire_due_of_user(user)?;
        }
        Ok(())
    }
}

pub(crate) fn price_by_category(
    event: &Event,
    seats: &[u32],
    areas: &[AreaLine],
    prices: &[u64],
) -> (PricedSeats, Vec<AreaLine>) {
    let price = |place| {
        event
            .category(place)
            .and_then(|category| prices.get(usize::from(category)))
            .copied()
            .unwrap_or(0)
    };
    let lines = areas.iter().map(|line| AreaLine { price: price(Place::Area(line.area)), ..*line });
    (PricedSeats::new(seats, seats.iter().map(|&seat| price(Place::Seat(seat)))), lines.collect())
}

/// Gives the seats, and then the places in areas, the prices that are listed for them.
pub(crate) fn price_each_place(
    seats: &[u32],
    areas: &[AreaLine],
    listed: &[TypedPrice],
) -> (PricedSeats, Vec<AreaLine>) {
    let prices = listed.iter().map(|place| place.price);
    let seated = PricedSeats::new(seats, prices.clone().take(seats.len()));

    let standing = areas.iter().flat_map(|line| (0..line.count).map(move |_| line.area));
    let mut lines: Vec<AreaLine> = Vec::new();
    for (area, price) in standing.zip(prices.skip(seats.len())) {
        match lines.last_mut().filter(|line| (line.area, line.price) == (area, price)) {
            Some(line) => line.count += 1,
            None => lines.push(AreaLine { area, count: 1, price }),
        }
    }
    (seated, lines)
}

fn granted_reply(event: &Event, booking: &Booking) -> Reply {
    Reply::Booking(Box::new(view_as_granted(event, booking)))
}

fn exceeds_user_limit(event: &Event, user: UserId, more: u32) -> bool {
    let limit = event.spec.max_seats_per_user;
    if limit == 0 {
        return false;
    }

    let owned = event.per_user.get(user).map_or(0, |counts| counts.seats);
    owned.saturating_add(more) > limit
}

/// The places of a new hold: seats, places in areas, and one ticket type number per place. The list of types is empty
/// if the event has none.
pub(crate) type Granted<'a> = (&'a [u32], &'a [AreaLine], &'a [u8]);

/// Returns the fingerprint of a request for specific seats.
pub(crate) fn seats_fingerprint(seats: &[u32]) -> u64 {
    fingerprint(1, seats.iter().map(|&seat| u64::from(seat)))
}

/// Refuses unless `user` may have all of `seats` now. Returns the terms, and the ticket types.
fn check_hold(
    event: &Event,
    (clock_ms, cutoff_ms): (u64, u64),
    user: UserId,
    seats: &[u32],
) -> Result<(BookingTerms, Vec<u8>), Refusal> {
    let under = check_sale(event, clock_ms, "")?;
    check_seats_free(event, seats)?;

    let count = seat_count(seats);
    check_user_limit(event, user, count)?;
    event.check_terms(&HoldRequest { user, under, seats, areas: &[], count, stays: None })?;
    Ok((under, event.check_new_types(&[], seats, &[], cutoff_ms)?))
}

/// Refuses unless all of `seats` exist and are free.
pub(crate) fn check_seats_free(event: &Event, seats: &[u32]) -> Result<(), Refusal> {
    if seats.iter().all(|&seat| event.is_free(seat)) {
        return Ok(());
    }

    let unknown: Vec<u32> =
        seats.iter().copied().filter(|&seat| event.owner(seat).is_none()).collect();
    if !unknown.is_empty() {
        return Err(Refusal { seats: unknown, ..Refusal::of(ErrorCode::SeatUnknown) });
    }

    let taken: Vec<u32> = seats.iter().copied().filter(|&seat| !event.is_free(seat)).collect();
    reject(Refusal { seats: taken, ..Refusal::of(ErrorCode::SeatTaken) })
}

/// Refuses if `more` places would put `user` over the limit.
pub(crate) fn check_user_limit(event: &Event, user: UserId, more: u32) -> Result<(), Refusal> {
    if exceeds_user_limit(event, user, more) {
        let limit = u64::from(event.spec.max_seats_per_user);
        return Err(Refusal { limit, ..Refusal::of(ErrorCode::LimitExceeded) });
    }
    Ok(())
}

/// Returns the ID of the event's next booking; `None` if it has no booking numbers left.
pub(crate) fn next_booking_id(
    context: &mut Context<'_>,
    user: UserId,
    key: RequestKey,
) -> Option<BookingId> {
    let seq = context.next_seq();
    let locator = BookingLocator::new(context.event.slot, context.event.event_no, seq)?;

    // The tag is derived from the caller's random idempotency key, so other users can't guess it.
    let low = hash64(&key.to_bytes()) ^ mix64(hash64(&user.to_bytes()));
    let tag = u128::from(mix64(low)) | (u128::from(mix64(low ^ u64::from(seq))) << 64);
    Some(BookingId::new(locator, tag))
}
