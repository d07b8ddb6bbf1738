//! Dispatch: finds what a command is about, and calls its rule.
//!
//! For a command about an event or a booking, the event is looked up here, once. An organiser's request that sets a
//! state runs through `apply_once`, so that a delayed duplicate changes nothing (P4, `events/requests.rs`).

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, RequestKey};
use rowlock_proto::shard::hash64;
use rowlock_proto::version::ClusterVersion;
use rowlock_types::doors::DoorCommand;
use rowlock_types::risk::RiskCommand;
use rowlock_types::{
    Answer, Command, CommandKind, LifeCommand, MoneyCommand, QueueCommand, Refusal, Reply,
    TermsCommand, WaitlistCommand,
};

use super::State;
use crate::codec;
use crate::events::context::Context;
use crate::events::reschedule::Move;
use crate::request::check_seller;

impl State {
    pub(super) fn dispatch(&mut self, command: &Command) -> Answer {
        let (principal, key) = (command.principal, command.key);
        let outbox = &mut self.outbox;
        match &command.kind {
            CommandKind::HoldSeats { event, seats } => {
                self.event_context(*event)?.hold(command, seats)
            }
            CommandKind::HoldCart { event, cart } => {
                self.event_context(*event)?.hold_with_code(command, cart, "")
            }
            CommandKind::ExtendHold { booking } => {
                self.booking_context(*booking)?.extend_hold(principal, key, *booking)
            }
            CommandKind::ReleaseHold { booking } => {
                self.booking_context(*booking)?.release(principal, *booking)
            }
            CommandKind::ReleasePlaces { booking, places } => {
                self.booking_context(*booking)?.release_places(principal, key, *booking, places)
            }
            CommandKind::ExpireDue { max } => Ok(self.expire_due(self.outbox.clock.now_ms, *max)),
            CommandKind::BeginPayment { booking, amount } => {
                self.booking_context(*booking)?.begin_payment(principal, key, *booking, *amount)
            }
            CommandKind::AttachIntent { booking, attempt, intent } => {
                self.booking_context(*booking)?.attach_intent(principal, *booking, *attempt, intent)
            }
            CommandKind::ConfirmPayment { booking, attempt, intent } => self
                .booking_context(*booking)?
                .confirm_payment(principal, *booking, *attempt, intent),
            CommandKind::FailPayment { booking, attempt, reason } => {
                self.booking_context(*booking)?.fail_payment(principal, *booking, *attempt, reason)
            }
            CommandKind::RefundPlaces { booking, refund } => {
                self.booking_context(*booking)?.refund_places(principal, key, *booking, refund)
            }
            CommandKind::SettleRefund { booking, refund, reference } => self
                .booking_context(*booking)?
                .settle_refund(principal, *booking, *refund, reference),
            CommandKind::TransferTicket { booking, place, version, to } => self
                .booking_context(*booking)?
                .transfer_ticket(principal, *booking, *place, *version, *to),
            CommandKind::RedeemTicket { booking, place, version, door } => {
                self.booking_context(*booking)?.redeem_ticket(key, *booking, *place, *version, door)
            }
            CommandKind::UnredeemTicket { booking, place } => {
                self.booking_context(*booking)?.unredeem_ticket(key, *booking, *place)
            }
            CommandKind::Door(DoorCommand::Void { booking, place, reason }) => {
                self.booking_context(*booking)?.void_ticket(key, *booking, *place, reason)
            }
            CommandKind::Door(DoorCommand::CheckOut { booking, place, seen_ms }) => {
                self.booking_context(*booking)?.check_out(key, *booking, *place, *seen_ms)
            }
            CommandKind::Door(DoorCommand::Merge { event, scans }) => {
                self.event_context(*event)?.merge_scans(scans)
            }
            CommandKind::SetBuyer { booking, buyer } => {
                self.booking_context(*booking)?.set_buyer(principal, *booking, buyer.as_deref())
            }
            CommandKind::SetBuyerRules { event, rules } => {
                self.event_context(*event)?.apply_once(command, |it| it.set_buyer_rules(*rules))
            }
            CommandKind::NoteAccountAddress { booking, email } => {
                self.booking_context(*booking)?.note_account_address(principal, *booking, email)
            }
            CommandKind::ImportOrders { event, orders } => {
                self.event_context(*event)?.import_orders(command, orders)
            }
            CommandKind::CreateEvent { event, spec } => self.create_event(*event, spec),
            CommandKind::UpdateEvent { event, patch } => {
                self.event_context(*event)?.apply_once(command, |it| it.update_event(patch))
            }
            CommandKind::PublishEvent { event } => self.event_context(*event)?.publish_event(),
            CommandKind::CancelEvent { event } => self.event_context(*event)?.cancel_at_once(),
            CommandKind::BlockSeats { event, seats, reason } => {
                self.event_context(*event)?.apply_once(command, |it| it.block_seats(seats, reason))
            }
            CommandKind::UnblockSeats { event, seats } => {
                self.event_context(*event)?.apply_once(command, |it| it.unblock_seats(seats))
            }
            CommandKind::BlockPlaces { event, area, count, reason } => self
                .event_context(*event)?
                .apply_once(command, |it| it.block_places(*area, *count, reason)),
            CommandKind::Life(lifecycle) => self.dispatch_lifecycle(command, lifecycle),
            CommandKind::Terms(terms) => self.dispatch_terms(command, terms),
            CommandKind::Queue(queue) => self.dispatch_waiting_room(command, queue),
            CommandKind::Waitlist(waitlist) => self.dispatch_waitlist(command, waitlist),
            CommandKind::Money(money) => self.dispatch_money(command, money),
            CommandKind::Risk(risk) => self.dispatch_risk(command, risk),
            CommandKind::PutSeatMapPart { map, part, parts, data } => {
                self.venues.put_map_part(outbox, *map, *part, *parts, data)
            }
            CommandKind::PutVenue { venue, doc } => self.venues.put_venue(outbox, *venue, doc),
            CommandKind::RegisterUser { user, doc } => {
                self.directory.register_user(outbox, *user, doc)
            }
            CommandKind::UpdateUser { user, patch } => {
                self.directory.update_user(outbox, *user, patch)
            }
            CommandKind::Account(account) => {
                self.directory.apply_account_command(outbox, principal, account)
            }
            CommandKind::Organisation(organisation) => {
                self.directory.apply_organisation_command(outbox, principal, organisation)
            }
            CommandKind::UserList(list) => {
                self.directory.apply_user_list_command(outbox, principal, list)
            }
            CommandKind::Consumer(consumer) => self.consumers.apply(outbox, consumer),
            CommandKind::SetClusterRecord { epoch, record } => {
                self.cluster.replace(outbox, *epoch, record)
            }
            CommandKind::RaiseVersion { version } => {
                outbox.raise_version(ClusterVersion::of(*version));
                Ok(Reply::Done)
            }
            // Replicas hash their state at this index; the command itself changes nothing.
            CommandKind::Checksum { nonce: _ } => Ok(Reply::Done),
        }
    }

    fn dispatch_lifecycle(&mut self, command: &Command, lifecycle: &LifeCommand) -> Answer {
        match lifecycle {
            LifeCommand::Pause { event, reason } => {
                self.event_context(*event)?.apply_once(command, |it| it.pause(reason))
            }
            LifeCommand::Resume { event } => {
                self.event_context(*event)?.apply_once(command, |it| it.resume())
            }
            LifeCommand::End { event } => {
                self.event_context(*event)?.apply_once(command, |it| it.end())
            }
            LifeCommand::SetEnd { event, ends_ms } => {
                self.event_context(*event)?.apply_once(command, |it| it.set_end(*ends_ms))
            }
            LifeCommand::SetDeskEnd { event, ends_ms } => {
                self.event_context(*event)?.apply_once(command, |it| it.set_desk_end(*ends_ms))
            }
            LifeCommand::Reschedule { event, from_ms, to_ms, days } => {
                let moved = Move { from_ms: *from_ms, to_ms: *to_ms };
                self.event_context(*event)?.apply_once(command, |it| it.reschedule(moved, days))
            }
            LifeCommand::SetTimes { event, doors_before_ms, lasts_ms } => self
                .event_context(*event)?
                .apply_once(command, |it| it.set_times(*doors_before_ms, *lasts_ms)),
            LifeCommand::ScheduleCancellation { event, grace_ms } => self
                .event_context(*event)?
                .apply_once(command, |it| it.schedule_cancellation(*grace_ms)),
            LifeCommand::RevokeCancellation { event } => {
                self.event_context(*event)?.apply_once(command, Context::revoke_cancellation)
            }
            LifeCommand::Tend { max } => Ok(self.process_lifecycle(*max)),
            LifeCommand::Collect { event, max } => {
                self.event_context(*event)?.collect_garbage(*max)
            }
        }
    }

    fn dispatch_terms(&mut self, command: &Command, terms: &TermsCommand) -> Answer {
        match terms {
            TermsCommand::Hold { event, cart, code } => {
                self.event_context(*event)?.hold_with_code(command, cart, code)
            }
            TermsCommand::HoldAtDesk { event, seller, cart, code } => {
                check_seller(command.principal)?;
                self.event_context(*event)?.hold_at_desk(command, *seller, cart, code)
            }
            TermsCommand::ApplyPromotion { booking, code } => {
                self.booking_context(*booking)?.apply_promotion(command.principal, *booking, code)
            }
            TermsCommand::SetLimits { event, limits } => {
                self.event_context(*event)?.change_terms_once(command, |it| it.set_limits(*limits))
            }
            TermsCommand::SetFees { event, fees } => {
                self.event_context(*event)?.change_terms_once(command, |it| it.set_fees(fees, &[]))
            }
            TermsCommand::SetTaxes { event, taxes } => self
                .event_context(*event)?
                .change_terms_once(command, |it| it.set_taxes(taxes, &[])),
            TermsCommand::SetWaivableFees { event, fees, waived } => self
                .event_context(*event)?
                .change_terms_once(command, |it| it.set_fees(fees, waived)),
            TermsCommand::SetAdditionalTaxes { event, taxes, additional } => self
                .event_context(*event)?
                .change_terms_once(command, |it| it.set_taxes(taxes, additional)),
            TermsCommand::SetTicketTypes { event, types } => self
                .event_context(*event)?
                .change_terms_once(command, |it| it.set_ticket_types(types)),
            TermsCommand::SetCapacities { event, capacities } => self
                .event_context(*event)?
                .change_terms_once(command, |it| it.set_capacities(capacities)),
            TermsCommand::SetRefundPolicy { event, policy } => self
                .event_context(*event)?
                .change_terms_once(command, |it| it.set_refund_policy(*policy)),
            TermsCommand::Reprice { event, prices } => {
                self.event_context(*event)?.change_terms_once(command, |it| it.reprice(prices))
            }
            TermsCommand::PutChannel { event, channel } => {
                self.event_context(*event)?.change_terms_once(command, |it| it.put_channel(channel))
            }
            TermsCommand::KeepSeats { event, channel, seats } => self
                .event_context(*event)?
                .change_terms_once(command, |it| it.allocate_seats(channel, seats)),
            TermsCommand::FreeSeats { event, seats } => {
                self.event_context(*event)?.change_terms_once(command, |it| it.free_seats(seats))
            }
            TermsCommand::ReleaseChannel { event, channel } => self
                .event_context(*event)?
                .change_terms_once(command, |it| it.release_channel(channel)),
            TermsCommand::AddCodes { event, channel, uses_max, codes } => self
                .event_context(*event)?
                .change_terms_once(command, |it| it.add_codes(channel, *uses_max, codes)),
            TermsCommand::RevokeCodes { event, codes } => {
                self.event_context(*event)?.change_terms_once(command, |it| it.revoke_codes(codes))
            }
            TermsCommand::AddPromotion { event, promotion } => self
                .event_context(*event)?
                .change_terms_once(command, |it| it.add_promotion(promotion)),
            TermsCommand::ClosePromotion { event, code } => self
                .event_context(*event)?
                .change_terms_once(command, |it| it.close_promotion(code)),
        }
    }

    fn dispatch_waiting_room(&mut self, command: &Command, queue: &QueueCommand) -> Answer {
        let mut context = self.event_context(queue.event())?;
        match queue {
            QueueCommand::Open { rules, .. } => {
                context.apply_once(command, |it| it.open_waiting_room(rules))
            }
            QueueCommand::SetAdmission { admission, .. } => {
                context.apply_once(command, |it| it.set_admission(*admission))
            }
            QueueCommand::Close { .. } => context.apply_once(command, Context::close_waiting_room),
            QueueCommand::Join { .. } => context.join_waiting_room(command.principal),
            QueueCommand::Leave { .. } => context.leave_waiting_room(command.principal),
            QueueCommand::FixPublicValue { value, .. } => context.fix_public_value(value),
            QueueCommand::Reveal { secret, .. } => context.reveal_secret(*secret),
            QueueCommand::Step { .. } => context.step_waiting_room(),
        }
    }

    fn dispatch_waitlist(&mut self, command: &Command, waitlist: &WaitlistCommand) -> Answer {
        let mut context = self.event_context(waitlist.event())?;
        match waitlist {
            WaitlistCommand::Set { rules, .. } => {
                context.apply_once(command, |it| it.set_waitlist(*rules))
            }
            WaitlistCommand::Join { wish, .. } => {
                let entry = context.join_waitlist(command.principal, command.key, wish)?;
                context.waiter_answer(entry)
            }
            WaitlistCommand::Leave { entry, .. } => {
                context.leave_waitlist(command.principal, *entry)?;
                context.waiter_answer(*entry)
            }
            WaitlistCommand::Accept { entry, .. } => {
                context.accept_offer(command.principal, *entry)
            }
        }
    }

    fn dispatch_money(&mut self, command: &Command, money: &MoneyCommand) -> Answer {
        let (principal, key) = (command.principal, command.key);
        let mut context = self.booking_context(money.booking())?;
        match money {
            MoneyCommand::ConfirmDirect { booking, sale } => {
                context.confirm_direct(principal, key, *booking, sale)
            }
            MoneyCommand::Exchange { booking, order } => {
                context.exchange(principal, key, *booking, order)
            }
            MoneyCommand::ReturnPlaces { booking, order } => {
                context.return_places(principal, key, *booking, order)
            }
            MoneyCommand::CommitAuthorized { booking, attempt, intent } => {
                context.commit_authorized(principal, *booking, *attempt, intent)
            }
            MoneyCommand::MarkChargeback { booking, order } => {
                context.mark_chargeback(principal, *booking, order)
            }
            MoneyCommand::ReverseChargeback { booking, reference } => {
                context.reverse_chargeback(principal, key, *booking, reference)
            }
            MoneyCommand::RecordRefund { booking, refund } => {
                context.record_lost_refund(principal, key, *booking, refund)
            }
            MoneyCommand::RefundBooking { booking, order } => {
                context.refund_booking(principal, key, *booking, order)
            }
            MoneyCommand::SettleAtDesk { booking, refund, paid } => {
                context.settle_at_desk(principal, *booking, *refund, paid)
            }
            MoneyCommand::KeepPaper { booking, paper } => {
                context.store_document(principal, *booking, paper)
            }
        }
    }

    fn dispatch_risk(&mut self, command: &Command, risk: &RiskCommand) -> Answer {
        // Users can't review their own orders. Permission is checked first, so `NotAllowed` takes precedence over "not
        // found".
        let allowed = check_seller(command.principal);
        match risk {
            RiskCommand::SetLimits { event, limits } => match self.event_context(*event) {
                Ok(mut context) => context
                    .apply_once(command, |it| allowed.and_then(|()| it.set_risk_limits(*limits))),
                Err(not_found) => allowed.and(Err(not_found)),
            },
            RiskCommand::Note { booking, reasons, look } => {
                allowed?;
                self.booking_context(*booking)?.note_risk(*booking, reasons, *look)
            }
            RiskCommand::Judge { booking, fine } => {
                allowed?;
                self.booking_context(*booking)?.review_order(*booking, *fine)
            }
        }
    }

    fn event_context(&mut self, id: EventId) -> Result<Context<'_>, Refusal> {
        self.context(id).ok_or_else(|| Refusal::of(ErrorCode::EventNotFound))
    }

    /// Looks up the event that a booking's ID names. The rule finds the booking in it.
    fn booking_context(&mut self, id: BookingId) -> Result<Context<'_>, Refusal> {
        let context = self.event_of(id.locator()).and_then(|event| self.context(event));
        context.ok_or_else(|| Refusal::of(ErrorCode::BookingNotFound))
    }
}

impl Context<'_> {
    /// Runs the rule of an organiser's request at most once for its key. Key 0 marks an internal command, which always
    /// runs.
    pub(crate) fn apply_once(
        &mut self,
        command: &Command,
        rule: impl FnOnce(&mut Self) -> Answer,
    ) -> Answer {
        if command.key == RequestKey(0) {
            return rule(self);
        }
        // The hash is a stable fingerprint, because a command has exactly one encoding, which never changes.
        self.run_once(hash64(&codec::encode_batch(0, std::iter::once(command))), rule)
    }

    /// Runs a rule that changes the terms, using `apply_once`. Drops the terms if they end up empty.
    fn change_terms_once(
        &mut self,
        command: &Command,
        rule: impl FnOnce(&mut Self) -> Answer,
    ) -> Answer {
        self.apply_once(command, |context| {
            let answer = rule(context);
            context.drop_empty_terms();
            answer
        })
    }
}
