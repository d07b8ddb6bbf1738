//! Dispatch: calls the rule of a command.
//!
//! For a command about an event or a booking, `found` is the event that `CommandKind::subject` names. An organiser's
//! request that sets a state runs through `apply_once`, so that a delayed duplicate changes nothing (P4,
//! `events/requests.rs`).

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::RequestKey;
use rowlock_proto::shard::hash64;
use rowlock_proto::version::ClusterVersion;
use rowlock_types::doors::DoorCommand;
use rowlock_types::money::combined::OrderShare;
use rowlock_types::money::season_records::SeasonCommand;
use rowlock_types::money::seasons::SeasonOptions;
use rowlock_types::purchases::PurchaseCommand;
use rowlock_types::risk::RiskCommand;
use rowlock_types::{
    Answer, Command, CommandKind, LifeCommand, MapChange, MoneyCommand, QueueCommand, Refusal,
    Reply, TermsCommand, User, WaitlistCommand,
};

use super::State;
use super::events::Handle;
use crate::codec;
use crate::events::context::Context;
use crate::events::reschedule::Move;
use crate::request::check_seller;

impl State {
    pub(super) fn dispatch(&mut self, found: Option<Handle>, command: &Command) -> Answer {
        let principal = command.principal;
        let key = command.key;
        let outbox = &mut self.outbox;

        match &command.kind {
            CommandKind::HoldSeats { seats, .. } => self.event_context(found)?.hold(command, seats),
            CommandKind::HoldCart { cart, .. } => {
                self.event_context(found)?.hold_with_code(command, cart, "")
            }
            CommandKind::HoldForSeason { hold, .. } => {
                let options = SeasonOptions::default();
                self.event_context(found)?.hold_for_season(command, hold, &options, None)
            }
            CommandKind::HoldForSeasonWith { hold, options, .. } => {
                self.event_context(found)?.hold_for_season(command, hold, options, None)
            }
            CommandKind::Season(season) => self.dispatch_season(found, command, season),
            CommandKind::SetSeasonTypes { booking, types } => {
                self.booking_context(found)?.set_season_types(principal, *booking, types)
            }
            CommandKind::LinkSeason { booking, parts, cards } => {
                self.booking_context(found)?.link_season(principal, *booking, parts, cards)
            }
            CommandKind::AmendSeasonHold { booking, amendment } => {
                self.booking_context(found)?.amend_season_hold(principal, *booking, amendment)
            }
            CommandKind::ReservePlaces { booking, reservation, wanted } => self
                .booking_context(found)?
                .reserve_places(principal, *booking, *reservation, wanted),
            CommandKind::EndReservation { booking, reservation } => {
                self.booking_context(found)?.end_reservation(principal, *booking, *reservation)
            }
            CommandKind::ExtendHold { booking } => {
                self.booking_context(found)?.extend_hold(principal, key, *booking)
            }
            CommandKind::ReleaseHold { booking } => {
                self.booking_context(found)?.release(principal, *booking)
            }
            CommandKind::ReleasePlaces { booking, places } => {
                self.booking_context(found)?.release_places(principal, key, *booking, places)
            }
            CommandKind::ExpireDue { max } => Ok(self.expire_due(self.outbox.clock.now_ms, *max)),
            CommandKind::BeginPayment { booking, amount } => {
                self.booking_context(found)?.begin_payment(principal, key, *booking, *amount)
            }
            CommandKind::AttachIntent { booking, attempt, intent } => {
                self.booking_context(found)?.attach_intent(principal, *booking, *attempt, intent)
            }
            CommandKind::ConfirmPayment { booking, attempt, intent } => {
                self.booking_context(found)?.confirm_payment(principal, *booking, *attempt, intent)
            }
            CommandKind::FailPayment { booking, attempt, reason } => {
                self.booking_context(found)?.fail_payment(principal, *booking, *attempt, reason)
            }
            CommandKind::RefundPlaces { booking, refund } => {
                self.booking_context(found)?.refund_places(principal, key, *booking, refund)
            }
            CommandKind::SettleRefund { booking, refund, reference } => {
                self.booking_context(found)?.settle_refund(principal, *booking, *refund, reference)
            }
            CommandKind::TransferTicket { booking, place, version, to } => self
                .booking_context(found)?
                .transfer_ticket(principal, *booking, *place, *version, *to),
            CommandKind::RedeemTicket { booking, place, version, door } => {
                self.booking_context(found)?.redeem_ticket(key, *booking, *place, *version, door)
            }
            CommandKind::UnredeemTicket { booking, place } => {
                self.booking_context(found)?.unredeem_ticket(key, *booking, *place, None)
            }
            CommandKind::Door(DoorCommand::Undo { booking, place, scan }) => {
                self.booking_context(found)?.unredeem_ticket(key, *booking, *place, Some(*scan))
            }
            CommandKind::Door(DoorCommand::Void { booking, place, reason }) => {
                self.booking_context(found)?.void_ticket(key, *booking, *place, reason)
            }
            CommandKind::Door(DoorCommand::CheckOut { booking, place, seen_ms }) => {
                self.booking_context(found)?.check_out(key, *booking, *place, *seen_ms)
            }
            CommandKind::Door(DoorCommand::Merge { scans, .. }) => {
                self.event_context(found)?.merge_scans(scans)
            }
            CommandKind::SetBuyer { booking, buyer } => {
                self.booking_context(found)?.set_buyer(principal, *booking, buyer.as_deref())
            }
            CommandKind::CorrectBuyer { booking, buyer, correction } => {
                self.booking_context(found)?.apply_once(command, |context| {
                    context.correct_buyer(principal, *booking, buyer, *correction)
                })
            }
            CommandKind::SetBuyerRules { rules, .. } => self
                .event_context(found)?
                .apply_once(command, |context| context.set_buyer_rules(*rules)),
            CommandKind::NoteAccountAddress { booking, email } => {
                self.booking_context(found)?.note_account_address(principal, *booking, email)
            }
            CommandKind::ImportOrders { orders, .. } => {
                self.event_context(found)?.import_orders(command, orders)
            }
            CommandKind::SetAttributes { holder, patch } => {
                self.set_attributes(found, command, *holder, patch)
            }
            CommandKind::RequestStep { origin, kind } => {
                self.apply_step(found, command, *origin, kind)
            }
            CommandKind::IfHeld { contents, kind } => {
                let inner = Command { principal, by: command.by, key, kind: (**kind).clone() };
                self.booking_context(found)?.check_held_for(&inner, contents.as_deref())?;
                self.dispatch(found, &inner)
            }
            CommandKind::WithSharedSeats { channels, kind } => {
                check_seller(principal)?;
                let CommandKind::Money(MoneyCommand::Exchange { booking, order }) = &**kind else {
                    return Err(rowlock_types::invalid(
                        "with_shared_seats takes only exchange-places",
                    ));
                };
                self.booking_context(found)?.exchange(principal, key, *booking, order, channels)
            }
            CommandKind::FinishRequest { request, outcome } => {
                self.finish_request(command, *request, outcome)
            }
            CommandKind::CreateEvent { event, spec } => self.create_event(*event, spec),
            CommandKind::UpdateEvent { patch, .. } => self
                .event_context(found)?
                .apply_once(command, |context| context.update_event(patch)),
            CommandKind::PublishEvent { .. } => self.event_context(found)?.publish_event(),
            CommandKind::CancelEvent { .. } => self.event_context(found)?.cancel_at_once(),
            CommandKind::BlockSeats { seats, reason, .. } => self
                .event_context(found)?
                .apply_once(command, |context| context.block_seats(seats, reason)),
            CommandKind::UnblockSeats { seats, .. } => self
                .event_context(found)?
                .apply_once(command, |context| context.unblock_seats(seats)),
            CommandKind::BlockPlaces { area, count, reason, .. } => self
                .event_context(found)?
                .apply_once(command, |context| context.block_places(*area, *count, reason)),
            CommandKind::ReplaceMap { change, .. } => self.replace_map(found, command, change),
            CommandKind::Life(lifecycle) => self.dispatch_lifecycle(found, command, lifecycle),
            CommandKind::Terms(terms) => self.dispatch_terms(found, command, terms),
            CommandKind::Queue(queue) => self.dispatch_waiting_room(found, command, queue),
            CommandKind::Waitlist(waitlist) => self.dispatch_waitlist(found, command, waitlist),
            CommandKind::Money(money) => self.dispatch_money(found, command, money),
            CommandKind::Risk(risk) => self.dispatch_risk(found, command, risk),
            CommandKind::Purchase(purchase) => {
                check_seller(principal)?;
                self.dispatch_purchase(found, purchase)
            }
            CommandKind::PutSeatMapPart { map, part, parts, data } => {
                self.venues.put_map_part(outbox, *map, *part, *parts, data)
            }
            CommandKind::PutVenue { venue, doc } => self.venues.put_venue(outbox, *venue, doc),
            CommandKind::RegisterUser { user, doc } => {
                self.directory.register_user(outbox, *user, doc, None)
            }
            CommandKind::AddUser { user, name, kind } => {
                self.directory.register_user(outbox, *user, &User::named(name), Some(kind))
            }
            CommandKind::UpdateUser { user, patch } => {
                self.directory.update_user(outbox, *user, patch)
            }
            CommandKind::Account(account) => {
                self.directory.apply_account_command(outbox, principal, account)
            }
            CommandKind::CollectAccounts { users } => {
                Ok(self.directory.collect_accounts(outbox, users))
            }
            CommandKind::Organisation(organisation) => {
                self.directory.apply_organisation_command(outbox, principal, organisation)
            }
            CommandKind::UserList(list) => {
                self.directory.apply_user_list_command(outbox, principal, list)
            }
            CommandKind::Consumer(consumer)
                if outbox.rules().recognises_repeated_consumer_commands() =>
            {
                self.consumers.apply_once(outbox, &mut self.consumer_requests, key, consumer)
            }
            CommandKind::Consumer(consumer) => self.consumers.apply(outbox, consumer),
            CommandKind::Email(email) => self.directory.emails.apply(outbox, principal, email),
            CommandKind::Operation(operation) => {
                self.directory.operations.apply(outbox, principal, operation)
            }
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

    fn replace_map(
        &mut self,
        found: Option<Handle>,
        command: &Command,
        change: &MapChange,
    ) -> Answer {
        let layout = self.layout(change.to);
        let mut context = self.event_context(found)?;
        let old_map = context.event.spec.map;

        let answer =
            context.apply_once(command, |context| context.replace_map(change, layout.clone()));
        // The maps are compared because a retry also succeeds, but changes nothing.
        if let Some(layout) = layout.filter(|_| context.event.spec.map != old_map) {
            self.events.share_layout(change.to, layout);
            self.events.release_layout(old_map);
        }
        answer
    }

    fn dispatch_lifecycle(
        &mut self,
        found: Option<Handle>,
        command: &Command,
        lifecycle: &LifeCommand,
    ) -> Answer {
        match lifecycle {
            LifeCommand::Pause { reason, .. } => {
                self.event_context(found)?.apply_once(command, |context| context.pause(reason))
            }
            LifeCommand::Resume { .. } => {
                self.event_context(found)?.apply_once(command, |context| context.resume())
            }
            LifeCommand::End { .. } => {
                self.event_context(found)?.apply_once(command, |context| context.end())
            }
            LifeCommand::SetEnd { ends_ms, .. } => {
                self.event_context(found)?.apply_once(command, |context| context.set_end(*ends_ms))
            }
            LifeCommand::SetDeskEnd { ends_ms, .. } => self
                .event_context(found)?
                .apply_once(command, |context| context.set_desk_end(*ends_ms)),
            LifeCommand::Reschedule { from_ms, to_ms, days, .. } => {
                let moved = Move { from_ms: *from_ms, to_ms: *to_ms };
                self.event_context(found)?
                    .apply_once(command, |context| context.reschedule(moved, days))
            }
            LifeCommand::SetTimes { doors_before_ms, lasts_ms, .. } => self
                .event_context(found)?
                .apply_once(command, |context| context.set_times(*doors_before_ms, *lasts_ms)),
            LifeCommand::ScheduleCancellation { grace_ms, .. } => self
                .event_context(found)?
                .apply_once(command, |context| context.schedule_cancellation(*grace_ms)),
            LifeCommand::RevokeCancellation { .. } => {
                self.event_context(found)?.apply_once(command, Context::revoke_cancellation)
            }
            LifeCommand::Tend { max } => Ok(self.process_lifecycle(*max)),
            LifeCommand::Collect { max, .. } => self.event_context(found)?.collect_garbage(*max),
        }
    }

    fn dispatch_terms(
        &mut self,
        found: Option<Handle>,
        command: &Command,
        terms: &TermsCommand,
    ) -> Answer {
        match terms {
            TermsCommand::Hold { cart, code, .. } => {
                self.event_context(found)?.hold_with_code(command, cart, code)
            }
            TermsCommand::HoldAtDesk { seller, cart, code, .. } => {
                check_seller(command.principal)?;
                self.event_context(found)?.hold_at_desk(command, *seller, cart, code)
            }
            TermsCommand::ApplyPromotion { booking, code } => {
                self.booking_context(found)?.apply_promotion(command.principal, *booking, code)
            }
            TermsCommand::WaiveFees { booking } => {
                check_seller(command.principal)?;
                self.booking_context(found)?.waive_fees(*booking)
            }
            TermsCommand::SetLimits { limits, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.set_limits(*limits)),
            TermsCommand::SetFees { fees, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.set_fees(fees, &[])),
            TermsCommand::SetTaxes { taxes, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.set_taxes(taxes, &[])),
            TermsCommand::SetWaivableFees { fees, waived, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.set_fees(fees, waived)),
            TermsCommand::SetAdditionalTaxes { taxes, additional, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.set_taxes(taxes, additional)),
            TermsCommand::SetTicketTypes { types, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.set_ticket_types(types)),
            TermsCommand::SetCapacities { capacities, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.set_capacities(capacities)),
            TermsCommand::SetRefundPolicy { policy, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.set_refund_policy(*policy)),
            TermsCommand::Reprice { prices, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.reprice(prices)),
            TermsCommand::PutChannel { channel, .. } => {
                self.event_context(found)?.change_terms_once(command, |context| {
                    context.check_ordinary_channel(&channel.name)?;
                    context.put_channel(channel)
                })
            }
            TermsCommand::KeepSeats { channel, seats, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.allocate_seats(channel, seats)),
            TermsCommand::FreeSeats { seats, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.free_seats(seats)),
            TermsCommand::ReleaseChannel { channel, .. } => {
                self.event_context(found)?.change_terms_once(command, |context| {
                    context.check_ordinary_channel(channel)?;
                    context.release_channel(channel)
                })
            }
            TermsCommand::AddCodes { channel, uses_max, codes, .. } => {
                self.event_context(found)?.change_terms_once(command, |context| {
                    context.check_ordinary_channel(channel)?;
                    context.add_codes(channel, *uses_max, codes)
                })
            }
            TermsCommand::RevokeCodes { codes, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.revoke_codes(codes)),
            TermsCommand::AddPromotion { promotion, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.add_promotion(promotion)),
            TermsCommand::ClosePromotion { code, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.close_promotion(code)),
        }
    }

    fn dispatch_waiting_room(
        &mut self,
        found: Option<Handle>,
        command: &Command,
        queue: &QueueCommand,
    ) -> Answer {
        let mut context = self.event_context(found)?;
        match queue {
            QueueCommand::Open { rules, .. } => {
                context.apply_once(command, |context| context.open_waiting_room(rules))
            }
            QueueCommand::SetAdmission { admission, .. } => {
                context.apply_once(command, |context| context.set_admission(*admission))
            }
            QueueCommand::Close { .. } => context.apply_once(command, Context::close_waiting_room),
            QueueCommand::Join { .. } => context.join_waiting_room(command.principal),
            QueueCommand::Leave { .. } => context.leave_waiting_room(command.principal),
            QueueCommand::FixPublicValue { value, .. } => context.fix_public_value(value),
            QueueCommand::Reveal { secret, .. } => context.reveal_secret(*secret),
            QueueCommand::Step { .. } => context.step_waiting_room(),
        }
    }

    fn dispatch_waitlist(
        &mut self,
        found: Option<Handle>,
        command: &Command,
        waitlist: &WaitlistCommand,
    ) -> Answer {
        let mut context = self.event_context(found)?;
        match waitlist {
            WaitlistCommand::Set { rules, .. } => {
                context.apply_once(command, |context| context.set_waitlist(*rules))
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

    fn dispatch_money(
        &mut self,
        found: Option<Handle>,
        command: &Command,
        money: &MoneyCommand,
    ) -> Answer {
        let principal = command.principal;
        let key = command.key;

        // No operation is stored before version 5, so older logs replay as they did.
        let has_operation = matches!(money, MoneyCommand::BeginOrder { booking, .. }
            if self.directory.operations.open_for(booking.0, booking.slot()).is_some());
        let mut context = self.booking_context(found)?;

        match money {
            MoneyCommand::ConfirmDirect { booking, sale } => {
                context.confirm_direct(principal, key, *booking, sale)
            }
            MoneyCommand::Exchange { booking, order } => {
                context.exchange(principal, key, *booking, order, &[])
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
            MoneyCommand::ReportRefund { booking, report } => {
                context.report_refund(principal, *booking, report)
            }
            MoneyCommand::ShiftChargeback { booking, shift } => {
                context.shift_chargeback(principal, key, *booking, shift)
            }
            MoneyCommand::BeginMove { plan, .. } => context.begin_move(principal, key, plan, 0),
            MoneyCommand::BeginReducedMove { plan, reduction, .. } => {
                context.begin_move(principal, key, plan, *reduction)
            }
            MoneyCommand::MoveOut { plan, .. } => context.move_out(principal, key, plan),
            MoneyCommand::AbandonMove { plan, .. } => context.abandon_move(principal, plan),
            MoneyCommand::SettleMove { booking, attempt, handover } => {
                context.settle_move(principal, key, (*booking, *attempt), handover.as_deref())
            }
            MoneyCommand::RefundMove { plan, .. } => context.refund_move(principal, key, plan),
            MoneyCommand::SetOwner { booking, owner } => {
                context.set_owner(principal, *booking, *owner)
            }
            MoneyCommand::ReportUnresolved { booking, attempt } => {
                context.report_unresolved(principal, *booking, *attempt)
            }
            MoneyCommand::BeginOrder { booking, shares } => {
                context.check_renewal_settled(principal, *booking, has_operation)?;
                context.begin_order(principal, key, *booking, shares)
            }
            MoneyCommand::JoinOrder { booking, lead, attempt, amount } => {
                context.join_order(principal, OrderShare::new(*booking, *amount), *lead, *attempt)
            }
            MoneyCommand::PrepareOrder { booking, attempt } => {
                context.prepare_order(principal, *booking, *attempt)
            }
            MoneyCommand::SellOrder { booking, attempt, sale } => {
                context.sell_order((principal, command.by), key, (*booking, *attempt), sale)
            }
            MoneyCommand::SettlePart { booking, lead, attempt, payment } => {
                context.settle_part(principal, key, *booking, (*lead, *attempt), payment.as_deref())
            }
            MoneyCommand::RefundPart { booking, part } => {
                context.refund_part(principal, key, *booking, *part)
            }
            MoneyCommand::KeepPaper { booking, paper } => {
                context.store_document(principal, *booking, paper)
            }
        }
    }

    fn dispatch_purchase(&mut self, found: Option<Handle>, purchase: &PurchaseCommand) -> Answer {
        let mut context = self.booking_context(found)?;
        match purchase {
            PurchaseCommand::BeginChange { booking, seen, change } => {
                context.begin_change(*booking, *seen, change)
            }
            PurchaseCommand::FollowChange { booking, epoch, action, buyer, cards } => {
                context.follow_change((*booking, *epoch), *action, buyer.as_deref(), cards)
            }
            PurchaseCommand::FinishChange { booking, epoch } => {
                context.finish_change(*booking, *epoch)
            }
            PurchaseCommand::CarryCards { booking, cards } => context.carry_cards(*booking, cards),
        }
    }

    fn dispatch_season(
        &mut self,
        found: Option<Handle>,
        command: &Command,
        season: &SeasonCommand,
    ) -> Answer {
        check_seller(command.principal)?;
        match season {
            SeasonCommand::Put { season, seen, new } => {
                self.put_season(*season, seen.as_deref(), new.as_deref())
            }
            SeasonCommand::PutDate { season, channel, .. } => self
                .event_context(found)?
                .change_terms_once(command, |context| context.put_date_season(season, *channel)),
            SeasonCommand::RemoveDate { season, .. } => self
                .event_context(found)?
                .apply_once(command, |context| Ok(context.remove_date_season(season))),
            SeasonCommand::Hold { hold, options, subscription, .. } => self
                .event_context(found)?
                .hold_for_season(command, hold, options, Some(&**subscription)),
            SeasonCommand::PutSubscription { booking, seen, new } => {
                self.booking_context(found)?.put_subscription(*booking, seen.as_deref(), new)
            }
        }
    }

    fn dispatch_risk(
        &mut self,
        found: Option<Handle>,
        command: &Command,
        risk: &RiskCommand,
    ) -> Answer {
        // Users can't review their own orders. Permission is checked first, so `NotAllowed` takes precedence over "not
        // found".
        let allowed = check_seller(command.principal);
        match risk {
            RiskCommand::SetLimits { limits, .. } => match self.event_context(found) {
                Ok(mut context) => context.apply_once(command, |context| {
                    allowed.and_then(|()| context.set_risk_limits(*limits))
                }),
                Err(not_found) => allowed.and(Err(not_found)),
            },
            RiskCommand::Note { booking, reasons, look } => {
                allowed?;
                self.booking_context(found)?.note_risk(*booking, reasons, *look)
            }
            RiskCommand::Judge { booking, fine } => {
                allowed?;
                let mut context = self.booking_context(found)?;
                let reply = context.review_order(*booking, *fine)?;
                if *fine { Ok(reply) } else { context.mark_rejection(command.key, *booking) }
            }
        }
    }

    pub(super) fn event_context(&mut self, found: Option<Handle>) -> Result<Context<'_>, Refusal> {
        self.context_at(found).ok_or_else(|| Refusal::of(ErrorCode::EventNotFound))
    }

    /// Returns the context of the event that a booking's ID names. The rule finds the booking in it.
    pub(super) fn booking_context(
        &mut self,
        found: Option<Handle>,
    ) -> Result<Context<'_>, Refusal> {
        self.context_at(found).ok_or_else(|| Refusal::of(ErrorCode::BookingNotFound))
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
        let rule = |context: &mut Self| context.record_settings(rule);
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
