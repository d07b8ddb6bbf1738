//! Tells a user that a waitlist has passed them over. Offers are bookings, and are announced like any other.

use rowlock_client::Error;
use rowlock_client::waitlist::WaitStanding;

use super::trigger::PassedOver;
use super::{Notifier, Transport, none_if_missing, templates};
use crate::brand::language::email_language;
use crate::delivery::email_queue::Job;

impl Notifier {
    /// Notifies a user who was passed over on a waitlist. This is sent by email only.
    pub(super) async fn notify_passed_over(&self, skipped: PassedOver) -> Result<(), Error> {
        if !matches!(self.transport, Transport::Email) || self.was_sent(&skipped.dedup_key()) {
            return Ok(());
        }
        let Some(user) = none_if_missing(self.app.inventory.user(skipped.user).await)? else {
            return Ok(());
        };
        let waiter = none_if_missing(self.app.inventory.waiter(skipped.event, skipped.user).await)?;
        // A user who has rejoined the waitlist since needs no notification.
        let is_last =
            |entry, standing| entry == skipped.entry && standing == WaitStanding::PassedOver;
        if !waiter.is_some_and(|waiter| is_last(waiter.entry, waiter.standing)) {
            return Ok(());
        }
        let Some(event) = none_if_missing(self.app.inventory.event(skipped.event).await)? else {
            return Ok(());
        };
        let (to, brand) = (user.user.email, self.app.brand(event.spec.organisation).await);
        let language = email_language(&self.app, &event).await;
        let message = language.sync_scope(|| templates::passed_over(skipped, &event, to, &brand));

        let job = Job::email(message.clone(), self.priority, None);
        Box::pin(self.send_email(message, job, None)).await?;
        self.lock_sent_keys().insert(skipped.dedup_key());
        Ok(())
    }
}
