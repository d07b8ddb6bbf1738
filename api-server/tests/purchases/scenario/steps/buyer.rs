//! Steps that concern the buyer's address, access and personal data.

use api_app::orders::personal_data;
use api_oracle::Night;
use serde_json::json;

use crate::cell::Channel;
use crate::scenario::calendar::{DAY_MS, RETENTION_DAYS};
use crate::scenario::{BUYER_NAME, Scenario, Step};
use crate::server::{PASSWORD, Request};

impl Scenario<'_> {
    pub(crate) async fn correct_address(&mut self, night: Night) -> Step {
        let address = self.address("buyer.corrected");
        let buyer = json!({"name": BUYER_NAME, "email": address});
        let changed = self.change(self.staff_on(night, "PUT /bookings/{}/buyer").with(buyer)).await;
        self.check_out_visitor().await?;
        changed?;

        self.oracle.people.correct_address(&address);
        self.finish_step_with_links().await;
        Ok(())
    }

    pub(crate) async fn renew_codes(&mut self, night: Night) -> Step {
        let route = "POST /bookings/{}/new-codes";
        let request = match self.cell.channel {
            Channel::Guest | Channel::Account | Channel::OwnShop => self.buyer_on(night, route)?,
            // A renewal with an address belongs to its subscriber, wherever it was paid.
            Channel::Desk if self.cell.is_renewal() => self.buyer_on(night, route)?,
            Channel::Desk | Channel::DeskNoEmail | Channel::Import => self.staff_on(night, route),
        };
        self.change(request).await?;
        self.check_out_visitor().await?;

        // In the earlier state nobody has lost anything, so that the operation alone is judged.
        if self.is_under_test {
            self.oracle.people.end_all_credentials();
        }
        self.finish_step_with_links().await;
        Ok(())
    }

    pub(crate) async fn resend(&mut self, night: Night) -> Step {
        self.change(self.staff_on(night, "POST /bookings/{}/resend")).await?;
        self.finish_step_with_links().await;
        Ok(())
    }

    /// Finishes a step whose email must lead the buyer to all their tickets.
    pub(super) async fn finish_step_with_links(&mut self) {
        self.finish_step().await;
        if self.is_under_test {
            self.report.add(self.oracle.check_email_links(&self.emails));
        }
    }

    pub(crate) async fn erase(&mut self, night: Night) -> Step {
        let route = "DELETE /bookings/{}/buyer";
        let request = match self.account_token.take() {
            Some(token) => {
                Request::new(&token, "DELETE /users/me", &[]).with(json!({"password": PASSWORD}))
            }
            None if self.cell.channel == Channel::Guest => self.buyer_on(night, route)?,
            None => self.staff_on(night, route),
        };
        self.change(request).await?;

        self.oracle.is_erased = true;
        self.finish_step().await;
        Ok(())
    }

    pub(crate) async fn export(&mut self, night: Night) -> Step {
        self.list_bookings(Request::new(&self.buyer_token(night)?, "GET /users/me/export", &[]))
            .await
    }

    pub(crate) async fn list_bookings(&mut self, request: Request) -> Step {
        let listed = self.accept(request).await?.texts("/bookings/*/bookingId");
        let nights =
            listed.iter().map(|id| self.night_of_booking(id).expect("a booking of this purchase"));
        self.report.add(self.oracle.check_export(&nights.collect()));
        Ok(())
    }

    pub(crate) async fn run_retention(&mut self, day: u64) -> Step {
        self.advance_to(day);
        let before_ms = self.server.node.clock_ms() - RETENTION_DAYS * DAY_MS;
        Box::pin(personal_data::expire(&self.server.app, before_ms, &mut self.server.old_events))
            .await
            .unwrap();
        self.report.log.push(format!("retention job, keeping {RETENTION_DAYS} days"));

        self.oracle.end_retention();
        self.finish_step().await;
        Ok(())
    }
}
