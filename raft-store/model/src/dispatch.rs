//! Advances the clock, and calls the rule of a request.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{
    Booking, BookingSnapshot, BookingState, Event, Model, Request, Response, refuse,
};

impl Model {
    pub fn new(bound_ms: u64, events: Vec<Event>) -> Self {
        Self { bound_ms, events, ..Self::default() }
    }

    /// Advances the clock, and expires every hold whose deadline has passed.
    pub fn tick(&mut self, stamp_ms: u64) {
        self.clock_ms = self.clock_ms.max(stamp_ms);
        let (now, grace_ms) = (self.clock_ms, 2 * self.bound_ms);
        self.events.iter_mut().for_each(|event| event.end_passes(now, grace_ms));
        self.events.iter_mut().for_each(|event| event.end_sale_if_due(now));
        for booking in self.events.iter_mut().flat_map(|event| &mut event.bookings) {
            if booking.state == BookingState::Held && booking.expires_ms + grace_ms <= now {
                booking.state = BookingState::Expired;
            }
        }
        let is_due = |event: &&mut Event| event.grace.is_some_and(|(_, end_ms)| end_ms <= now);
        self.events.iter_mut().filter(is_due).for_each(Event::cancel);
        self.serve_waitlists();
    }

    pub fn apply(&mut self, stamp_ms: u64, request: &Request) -> Response {
        self.tick(stamp_ms);
        let subscribed = self.subscribed_seats();
        let response = self.dispatch(request);
        self.deallocate_given_up(&subscribed);
        self.unarchive_events_with_refunds_owed();
        self.serve_waitlists();
        self.date_new_refunds_and_chargebacks();
        response
    }

    fn date_new_refunds_and_chargebacks(&mut self) {
        for booking in self.events.iter_mut().flat_map(|event| &mut event.bookings) {
            let ledger = &mut booking.ledger;
            ledger.refund_times.resize(booking.refunds.len(), self.clock_ms);
            ledger.chargeback_times.resize(ledger.chargebacks.len(), self.clock_ms);
        }
    }

    pub(crate) fn dispatch(&mut self, request: &Request) -> Response {
        match request {
            Request::Door(request) => self.apply_door(request),
            Request::Payment(request) => self.apply_payment(request),
            Request::Seller { booking, user, action } => self.apply_seller(*booking, *user, action),
            Request::Terms { event_no, request } => self.apply_terms(*event_no, request),
            Request::Idempotent { key, request } => self.apply_idempotent(*key, request),
            Request::Step { id, is_replay, key, request, .. } => {
                self.apply_step(*id, *is_replay, *key, request)
            }
            Request::Finish { id } => {
                self.journal_entry(*id).is_finished = true;
                Response::Done
            }
            Request::Publish { event_no } => self.publish(*event_no),
            Request::Cancel { event_no } => match self.events.get_mut(*event_no) {
                None => refuse(ErrorCode::EventNotFound),
                Some(event) => {
                    event.cancel();
                    Response::Done
                }
            },
            Request::Lifecycle { event_no, action } => self.apply_lifecycle(*event_no, action),
            Request::ProcessLifecycle { max } => self.process_lifecycle(*max),
            Request::CollectGarbage { event_no, max } => self.collect_garbage(*event_no, *max),
            Request::Reprice { event_no, prices } => self.reprice(*event_no, prices),
            Request::UpdateEvent { event_no, to } => self.update_event(*event_no, to),
            Request::Hold { event_no, user, key, cart } => self.hold(*event_no, *user, *key, cart),
            Request::HoldForSeason { event_no, sender, hold } => {
                self.hold_for_season(*event_no, *sender, hold)
            }
            Request::Import { event_no, user, orders } => self.import(*event_no, *user, orders),
            Request::Block { event_no, seats } => self.block(*event_no, seats),
            Request::Unblock { event_no, seats } => self.unblock(*event_no, seats),
            Request::ChangePlan { event_no, from, to, removed } => {
                self.events[*event_no].change_plan(from, to, removed)
            }
            Request::BlockPlaces { event_no, area, count, reason } => {
                self.block_places(*event_no, *area, *count, reason)
            }
            Request::Extend { event_no, number, user, key } => {
                self.extend(*event_no, *number, *user, *key)
            }
            Request::ReleasePlaces { event_no, number, user, key, places } => {
                self.release_places((*event_no, *number), *user, *key, places)
            }
            Request::Refund { event_no, number, user, key, places, block } => {
                self.refund(*event_no, *number, *user, *key, places, *block)
            }
            Request::SettleRefund { event_no, number, user, refund, name } => {
                self.settle_refund(*event_no, *number, *user, *refund, name)
            }
            Request::Transfer { event_no, number, user, place, version, to } => {
                self.transfer(*event_no, *number, *user, *place, *version, *to)
            }
            Request::Scan { event_no, number, key, place, version, door } => {
                self.scan(*event_no, *number, *key, *place, *version, door)
            }
            Request::Unscan { event_no, number, key, place } => {
                self.unscan(*event_no, *number, *key, *place)
            }
            Request::Release { event_no, number, user } => {
                match self.find_booking(*event_no, *number, *user) {
                    None => refuse(ErrorCode::BookingNotFound),
                    Some(booking) => match booking.state {
                        BookingState::Held | BookingState::Released => {
                            booking.state = BookingState::Released;
                            Response::Done
                        }
                        BookingState::Expired => refuse(ErrorCode::BookingExpired),
                        BookingState::Paying
                        | BookingState::Capturing
                        | BookingState::Confirmed
                        | BookingState::RefundDue
                        | BookingState::Refunded => refuse(ErrorCode::BookingStateConflict),
                    },
                }
            }
            Request::BeginPayment { event_no, number, user, key, amount } => {
                self.begin_payment(*event_no, *number, *user, *key, *amount)
            }
            Request::AttachIntent { event_no, number, user, attempt, intent } => {
                match self.find_booking(*event_no, *number, *user) {
                    None => refuse(ErrorCode::BookingNotFound),
                    Some(booking)
                        if matches!(
                            booking.state,
                            BookingState::Paying | BookingState::Capturing
                        ) && booking.attempt == *attempt
                            && booking.pending_move().is_none()
                            && booking.order_takes_intent(intent)
                            && (booking.intent.is_empty() || booking.intent == *intent) =>
                    {
                        booking.intent.clone_from(intent);
                        Response::Done
                    }
                    Some(_) => refuse(ErrorCode::PaymentFenced),
                }
            }
            Request::ConfirmPayment { event_no, number, user, attempt, intent } => {
                self.confirm_payment(*event_no, *number, *user, *attempt, intent)
            }
            Request::WaitingRoom { event_no, request } => {
                self.apply_waiting_room(*event_no, request)
            }
            Request::Consumer(request) => self.apply_consumer(request),
            Request::Email(request) => self.apply_email(*request),
            Request::UserList(request) => self.apply_user_list(request),
            Request::Account(request) => self.apply_account(request),
            Request::Organisation(request) => self.apply_organisation(request),
            Request::Waitlist { event_no, request } => self.apply_waitlist(*event_no, request),
            Request::FailPayment { event_no, number, user, attempt, reason } => {
                self.fail_payment(*event_no, *number, *user, *attempt, reason)
            }
        }
    }

    pub(super) fn find_booking(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
    ) -> Option<&mut Booking> {
        let index = usize::try_from(number).ok()?.checked_sub(1)?;
        // User 0 is the cluster itself and may act for anyone.
        let booking = self.events.get_mut(event_no)?.bookings.get_mut(index)?;
        (!booking.collected && (booking.user == user || user == 0)).then_some(booking)
    }

    pub(super) fn snapshot(&mut self, event_no: usize, number: u32) -> BookingSnapshot {
        let booking = self.find_booking(event_no, number, 0).expect("was found before").clone();
        (event_no, number, booking)
    }
}
