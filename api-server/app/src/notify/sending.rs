//! Hands one notification to its transport, unless that was done before.

use api_base::email::Email;
use api_base::sms::{self, SmsSender, to_e164};
use api_base::ticket_days::DaysByType;
use api_domain::owner::{Contact, Owner, StoredOrder};
use api_domain::purchase::has_links;
use rowlock_client::Error;
use rowlock_client::types::{Event, UserEntry, UserId};

use super::notice::{Notice, Written, attributes_of};
use super::templates::Notification;
use super::trigger::Trigger;
use super::{Notifier, none_if_missing, unavailable};
use crate::brand::language::order_language;
use crate::delivery::email_queue::{Job, Priority, Recheck};

impl Notifier {
    /// Sends or queues a notice, unless that was done before.
    pub(super) async fn email_person(
        &self,
        order: &StoredOrder,
        event: &Event,
        mut notice: Notice,
    ) -> Result<(), Error> {
        let name = notice.trigger.dedup_key(order, notice.recipient);
        if self.was_sent(&name) {
            return Ok(());
        }

        notice.is_admitted = self.lock_sent_keys().admitted.remove(&name);
        let sent = Box::pin(self.email_notice(&mut notice, order, event)).await;
        if sent.is_ok() {
            self.lock_sent_keys().insert(name);
        } else if notice.is_admitted {
            self.lock_sent_keys().admitted.insert(name);
        }
        sent
    }

    async fn email_notice(
        &self,
        notice: &mut Notice,
        order: &StoredOrder,
        event: &Event,
    ) -> Result<(), Error> {
        let app = &self.app;
        let reads_other_dates =
            matches!(notice.trigger, Trigger::Disputed { .. } | Trigger::Reinstated { .. })
                && has_links(order, &order.ledger);

        let mut written = match Box::pin(notice.write(app, order, event)).await {
            // Another date's shard may be down. In the feed, the emails of all later buyers would wait for it too.
            Err(error) if reads_other_dates => {
                let job = notice.job(order, self.priority);
                return app.email_queue.enqueue(&app.inventory, job).await.map_err(|_| error);
            }
            written => written?,
        };

        if matches!(written, Written::OverBudget) {
            let job = notice.job(order, Priority::Delayed);
            let Err(problem) = app.email_queue.delay(&app.inventory, job).await else {
                self.lock_sent_keys().delayed += 1;
                return Ok(());
            };

            // A request reports the failure, and a mailing waits in its lane. But all buyers' tickets would wait behind
            // an email of the personal lane until midnight, so the budget gives way to that one.
            if !self.follows_feed || self.priority != Priority::Personal {
                return Err(unavailable(problem.code().as_str()));
            }
            notice.is_admitted = true;
            written = Box::pin(notice.write(app, order, event)).await?;
        }

        if let Written::Email(email) = written {
            let job = notice.job(order, self.priority);
            Box::pin(self.send_email(*email, job, notice.recheck(app))).await?;
        }
        Ok(())
    }

    /// Sends an email, or queues `job` in its place. After an error, the feed delivers its change again.
    pub(super) async fn send_email(
        &self,
        email: Email,
        job: Job,
        recheck: Recheck,
    ) -> Result<(), Error> {
        let (queue, inventory) = (&self.app.email_queue, &self.app.inventory);
        if self.follows_feed {
            let sent = queue.send_from_feed(inventory, email, job, recheck).await;
            return sent.map_err(unavailable);
        }

        let submitted = queue.submit_as(inventory, email, job, recheck).await;
        submitted.map_err(|problem| unavailable(problem.code().as_str()))
    }

    /// Sends an SMS if the recipient has an account, and wants one.
    pub(super) async fn sms_user(
        &self,
        sms_sender: &dyn SmsSender,
        trigger: Trigger,
        (order, event): (&StoredOrder, &Event),
        recipient: UserId,
    ) -> Result<(), Error> {
        let name = trigger.dedup_key(order, recipient);
        if !self.was_sent(&name)
            && let Contact::User(id) = Owner::of(order).contact(order, recipient)
            && let Some(user) = none_if_missing(self.app.inventory.user(id).await)?
        {
            self.send_sms(sms_sender, trigger, (order, event), &user).await?;
        }
        self.lock_sent_keys().insert(name);
        Ok(())
    }

    async fn send_sms(
        &self,
        sms_sender: &dyn SmsSender,
        trigger: Trigger,
        (booking, event): (&StoredOrder, &Event),
        user: &UserEntry,
    ) -> Result<(), Error> {
        let wants_sms = self.app.inventory.account(user.id).await?.value.texts;
        let Some(number) = to_e164(&user.user.phone).filter(|_| wants_sms) else { return Ok(()) };
        let language = order_language(&self.app, event, booking, attributes_of(booking)).await;
        let days = DaysByType::read(&self.app.inventory, booking).await?;
        let (order, base_url) = ((booking, event), &self.app.public_url);
        let notification = Notification::new(&self.app, trigger, order, user.id, base_url);
        let Some(text) = language.sync_scope(|| notification.sms(number, &days)) else {
            return Ok(());
        };
        match sms_sender.send(text).await {
            Ok(()) => Ok(()),
            Err(error @ (sms::Error::Refused(_) | sms::Error::DailyLimit)) => {
                tracing::warn!(booking = %booking.id, %error, "an SMS was dropped");
                Ok(())
            }
            Err(error @ sms::Error::Temporary(_)) => Err(unavailable(error)),
        }
    }
}
