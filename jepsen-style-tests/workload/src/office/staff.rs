//! Changes that the organiser's staff make while the event is sold.

use rand::RngExt as _;
use rowlock_client::Error;
use rowlock_jepsen_checker::office::{Claim, Lifecycle};
use rowlock_proto::EventId;

use super::{ACCESS, AREA, CHANNEL, Caller, PROMOTION, SEATS, SOLD_MAX, STAFF};

/// Length of a pause of the sale.
const PAUSE_MS: std::ops::Range<u64> = 50..400;
const PRICES: std::ops::Range<u64> = 1_500..4_000;

impl Caller {
    pub(super) async fn manage(&mut self, event: EventId) -> Result<(), Error> {
        match self.random.random_range(0..100) {
            0..30 => self.block(event).await,
            30..50 => self.unblock(event).await,
            50..65 => self.block_places(event).await,
            65..73 => self.pause(event).await,
            73..83 => {
                let price = self.random.random_range(PRICES);
                let claim = Claim::Prices(vec![price]);
                self.admin_command(event, ("reprice", claim), |client, key| async move {
                    client.reprice(event, vec![price], STAFF, key).await
                })
                .await
            }
            83..93 => self.keep(event).await,
            93..98 => self.close(event).await,
            _ => self.end(event).await,
        }
    }

    fn seats(&mut self) -> Vec<u32> {
        let first = self.random.random_range(0..SEATS);
        (first..SEATS).take(self.random.random_range(1..=3)).collect()
    }

    async fn block(&mut self, event: EventId) -> Result<(), Error> {
        // The reason is unique.
        let (seats, reason) = (&self.seats(), &format!("camera {}", self.key()));
        let claim = Claim::Blocked { seats: seats.clone(), reason: reason.clone() };
        self.admin_command(event, ("block-seats", claim), |client, key| async move {
            client.block_seats(event, seats, reason, STAFF, key).await
        })
        .await
    }

    async fn unblock(&mut self, event: EventId) -> Result<(), Error> {
        let seats = &self.seats();
        let claim = Claim::Unblocked { seats: seats.clone() };
        self.admin_command(event, ("unblock-seats", claim), |client, key| async move {
            client.unblock_seats(event, seats, STAFF, key).await
        })
        .await
    }

    async fn block_places(&mut self, event: EventId) -> Result<(), Error> {
        let count = self.random.random_range(0..=3);
        let reason = if self.random.random_bool(0.5) { "stage" } else { "house" };
        let claim = Claim::PlacesBlocked { area: AREA, count, reason: reason.to_owned() };
        self.admin_command(event, ("block-places", claim), |client, key| async move {
            client.block_places(event, AREA, count, reason, STAFF, key).await
        })
        .await
    }

    async fn pause(&mut self, event: EventId) -> Result<(), Error> {
        let paused = ("pause-sales", Claim::Is(Lifecycle::Paused));
        let paused = self.admin_command(event, paused, |client, key| async move {
            client.pause_sales(event, "a fire drill", STAFF, key).await
        });
        // Resumed whatever the outcome: no other caller would do it.
        drop(paused.await);
        self.rest(PAUSE_MS).await;
        let resumed = ("resume-sales", Claim::Is(Lifecycle::Published));
        self.admin_command(event, resumed, |client, key| async move {
            client.resume_sales(event, STAFF, key).await
        })
        .await
    }

    /// Reserves seats for buyers with an access code, or frees them for everybody.
    async fn keep(&mut self, event: EventId) -> Result<(), Error> {
        let seats = &self.seats();
        if self.random.random_bool(0.5) {
            self.admin_command(event, ("keep-seats", Claim::Nothing), |client, key| async move {
                client.keep_seats(event, CHANNEL, seats, STAFF, key).await
            })
            .await
        } else {
            self.admin_command(event, ("free-seats", Claim::Nothing), |client, key| async move {
                client.free_seats(event, seats, STAFF, key).await
            })
            .await
        }
    }

    /// For good.
    async fn close(&mut self, event: EventId) -> Result<(), Error> {
        let closed = |name: &str| Claim::Closed(name.to_owned());
        match self.random.random_range(0..3) {
            0 => {
                let claim = closed(PROMOTION);
                self.admin_command(event, ("close-promotion", claim), |client, key| async move {
                    client.close_promotion(event, PROMOTION, STAFF, key).await
                })
                .await
            }
            1 => {
                let claim = closed(ACCESS);
                self.admin_command(event, ("revoke-codes", claim), |client, key| async move {
                    client.revoke_codes(event, vec![ACCESS.to_owned()], STAFF, key).await
                })
                .await
            }
            _ => {
                let claim = closed(CHANNEL);
                self.admin_command(event, ("release-channel", claim), |client, key| async move {
                    client.release_channel(event, CHANNEL, STAFF, key).await
                })
                .await
            }
        }
    }

    /// Ends the sale or cancels the event, after which another one is opened.
    async fn end(&mut self, event: EventId) -> Result<(), Error> {
        if self.random.random_bool(0.5) {
            let ended = ("end-sales", Claim::Is(Lifecycle::Ended));
            self.admin_command(event, ended, |client, key| async move {
                client.end_sales(event, STAFF, key).await
            })
            .await?;
        } else {
            let cancelled = ("cancel-event", Claim::Is(Lifecycle::Cancelled));
            self.admin_command(event, cancelled, |client, key| async move {
                client.cancel_event(event, STAFF, key).await
            })
            .await?;
        }
        self.shared.events.use_up(SOLD_MAX);
        Ok(())
    }
}
