//! The steps of each earlier state and of each operation.

use api_oracle::{Night, Person, Seat};
use serde_json::json;

use super::calendar::{END_DAY, MIDWAY_DAY, SPARE_NIGHT};
use super::sale::SEAT_NUMBERS;
use super::{PRICE, Scenario, Step};
use crate::cell::{MOVED_NIGHT, Operation, State};

impl Scenario<'_> {
    pub(super) async fn play(&mut self) -> Step {
        Box::pin(self.buy()).await?;
        Box::pin(self.reach_state()).await?;

        self.is_under_test = true;
        Box::pin(self.operate()).await?;

        // Whatever was done to an offer, it stays payable until its deadline.
        let keeps_offer = !matches!(
            self.cell.operation,
            Operation::Decline | Operation::Erase | Operation::RenewOneSeat
        );
        if self.cell.is_open_renewal() && keeps_offer {
            self.advance_to(self.deadline_day() - 1);
            self.pay(&SEAT_NUMBERS).await?;
        }
        Ok(())
    }

    async fn reach_state(&mut self) -> Step {
        let night = self.cell.changed_night();
        let seat = Seat { night, number: 2 };
        let is_single = self.cell.is_single();

        match self.cell.state {
            State::Fresh | State::Challenged | State::Concession => Ok(()),
            State::Completed => {
                self.complete_offer().await;
                Ok(())
            }
            State::Used if is_single => self.admit(&[seat]).await,
            State::Used => self.admit(&self.oracle.seats_on(0)).await,
            State::SteppedOut => self.step_out(seat).await,
            State::Inside => self.scan_by_name(seat, "POST /tickets/redeem").await,
            State::Archived => {
                self.advance_to(MIDWAY_DAY);
                Ok(())
            }
            State::Sent => self.send_to_friend(seat).await,
            State::AllSent => {
                // With a second night, a change of several dates could write to the friend twice.
                if !is_single {
                    self.send_to_friend(Seat { night: night + 1, number: 1 }).await?;
                }
                self.send_to_friend(Seat { night, number: 1 }).await?;
                self.send_to_friend(seat).await
            }
            State::TakenBack => {
                self.send_to_friend(seat).await?;
                self.take_back(seat).await
            }
            State::Recoded => self.renew_codes(night).await,
            State::Exchanged => self.exchange(seat, 3).await,
            State::Moved if is_single => self.move_seats(&[seat], MOVED_NIGHT).await,
            State::Moved => self.move_seats(&self.oracle.seats_on(night), MOVED_NIGHT).await,
            State::SeatRefunded => self.refund_seats(&[seat]).await,
            State::Compensated => self.refund_goodwill(night).await,
            State::Disputed => self.dispute(night, 2 * PRICE).await,
            State::HalfDisputed => self.dispute(night, PRICE).await,
        }
    }

    async fn operate(&mut self) -> Step {
        let night = self.cell.entry_night();
        let own_seats = self.own_seats(night);

        match self.cell.operation {
            Operation::CorrectAddress => self.correct_address(night).await,
            Operation::CorrectWhileVoid => {
                let amount = self.charge_back(night).await?;
                self.correct_address(night).await?;
                self.reverse_chargeback(night, amount).await
            }
            Operation::NewCodes => self.renew_codes(night).await,
            Operation::Resend => self.resend(night).await,
            Operation::Erase => self.erase(night).await,
            Operation::Export => self.export(night).await,
            Operation::RetainMidway => self.run_retention(MIDWAY_DAY).await,
            Operation::RetainToEnd => self.run_retention(END_DAY).await,
            Operation::List => {
                self.list_bookings(self.staff_on(night, "GET /bookings/{}/purchase")).await
            }
            Operation::Statement => self.read_statement(night).await,
            Operation::RefundDate => self.refund_seats(&own_seats).await,
            Operation::RefundRemaining => self.refund_remaining(night, None).await,
            Operation::RefundSeatRemaining => self.refund_remaining(night, Some(1)).await,
            Operation::Goodwill => self.refund_goodwill(night).await,
            Operation::GoodwillRemaining => self.refund_goodwill_on_remaining(night).await,
            Operation::Exchange => self.exchange(own_seats[0], 4).await,
            Operation::ExchangeRemaining => {
                self.exchange_remaining(Seat { night, number: 1 }, 4).await
            }
            Operation::SetSubscription => {
                self.keep_subscribed(night, 1).await?;
                self.keep_subscribed(night, 0).await
            }
            Operation::Move => self.move_seats(&own_seats, SPARE_NIGHT).await,
            Operation::CancelDate => self.cancel(night).await,
            Operation::Chargeback => {
                let amount = self.charge_back(night).await?;
                self.reverse_chargeback(night, amount).await
            }
            Operation::Send => {
                self.send_to_friend(own_seats[0]).await?;
                self.take_back(own_seats[0]).await
            }
            Operation::Void => self.void(own_seats[0]).await,
            // The payment follows, as after other operations on an offer.
            Operation::Renew => Ok(()),
            Operation::RenewOneSeat => {
                let change = self.buyer_on(night, "PATCH /bookings/{}/renewal")?;
                let place = json!({"section": "BALCONY", "row": "A", "seatNumber": "1"});
                self.change(change.with(json!({"places": [place]}))).await?;
                self.pay(&[1]).await
            }
            Operation::Substitute => self.substitute().await,
            Operation::CorrectPrice => self.correct_price().await,
            Operation::Reprice => self.reprice().await,
            Operation::Extend => self.extend(self.staff_on(0, "PATCH /bookings/{}/renewal")).await,
            Operation::ExtendAll => {
                self.extend(self.staff("PATCH /seasons/{}/renewals", &[&self.season])).await
            }
            Operation::OfferAgain => self.offer_again().await,
            Operation::OfferLate => self.offer_late().await,
            Operation::ChangePlan => self.change_plan().await,
            Operation::RemoveSeat => self.remove_seat().await,
            Operation::Decline => {
                self.change(self.staff_on(night, "DELETE /bookings/{}/season")).await?;
                self.finish_step().await;
                Ok(())
            }
        }
    }

    fn own_seats(&self, night: Night) -> Vec<Seat> {
        let mut seats = self.oracle.seats_of(Person::Buyer);
        seats.retain(|seat| seat.night == night);
        seats
    }
}
