//! Writes a renewal of the kind that stored data has: a hold on the first date, and a channel that keeps its seats on the
//! others.

use api_app::auth::orders::current_token;
use api_app::request::Request;
use api_app::seasons::Season;
use api_app::seasons::records::facts;
use api_oracle::{Credential, Person};
use rowlock_client::key::request_key;
use rowlock_client::seasons::{SeasonChannel, SeasonDate, SeasonFacts, SeasonHold};
use rowlock_client::types::{Buyer, RequestKey};
use rowlock_client::{CLUSTER, subject};
use serde_json::{Value, json};

use super::calendar::RENEWAL_DEADLINE_DAY;
use super::{Scenario, text};

/// Seats 1 and 2 come first in the hall's map.
const SEAT_INDEXES: [u32; 2] = [0, 1];

/// Returns the hold with its stored user and key, by which a later offer recognises it.
fn lead_hold(season: &Season, buyer: Buyer, until_ms: u64) -> (SeasonHold, RequestKey) {
    let mut date = SeasonDate::default();
    (date.season, date.renewal, date.seats) = (season.id.clone(), true, SEAT_INDEXES.to_vec());

    let person = if buyer.email.is_empty() { &buyer.name } else { &buyer.email };
    let identity = json!(["", person, date.seats, date.standing]).to_string();
    let request = Request::from_router("", format!("hold for {}", season.id), Some(identity));
    let user = subject::user_id(&format!("guest {}", hex::encode(request.bytes(4))));

    let mut hold = SeasonHold::new(user, season.name.clone(), season.shares(season.next()), date);
    (hold.until_ms, hold.buyer) = (until_ms, Some(buyer));
    (hold, request.key())
}

impl Scenario<'_> {
    /// Nobody opens the offer, since that would hold its other dates before the operation.
    pub(super) async fn offer_first_date(&mut self, subscriber: &Value) {
        let app = &self.server.app;
        let season = Box::pin(Season::read(app, &self.season)).await.unwrap().value;
        let until_ms = self.time_ms(RENEWAL_DEADLINE_DAY);
        Box::pin(self.keep_seats_until(&season, until_ms)).await;

        let buyer = Buyer {
            name: text(&subscriber["name"]).to_owned(),
            email: subscriber["email"].as_str().unwrap_or_default().to_owned(),
            ..Buyer::default()
        };
        let (hold, hold_key) = lead_hold(&season, buyer, until_ms);
        let held = app.inventory.hold_for_season(season.next().id, hold, CLUSTER, hold_key);
        let lead = Box::pin(held).await.unwrap().value;
        self.bookings.insert(0, lead.id.to_string());
        self.report.log.push("a stored offer holds night 0".to_owned());

        // The email counts as sent. Writing it again would hold the other dates too.
        if let Some(link) = current_token(app, &lead) {
            self.oracle.people.receive(Person::Buyer, Credential::OrderLink(link));
        }
        self.server.skip_emails().await;
    }

    async fn keep_seats_until(&self, season: &Season, until_ms: u64) {
        let app = &self.server.app;
        for date in &season.dates {
            let name = &season.name;
            let stored = app.inventory.date_seasons(date.id).await.unwrap().value.remove(0);
            let channel = SeasonChannel::KeepUntil { closes_ms: until_ms };
            let put =
                app.inventory.put_date_season(date.id, stored, channel, CLUSTER, request_key());
            put.await.unwrap();

            let keep =
                app.inventory.keep_seats(date.id, name, &SEAT_INDEXES, CLUSTER, request_key());
            keep.await.unwrap();
        }

        let first = season.next().id;
        let record_deadline = |facts: &mut SeasonFacts| {
            facts.renewal_date = Some(first);
            (facts.renew_until_ms, facts.kept_until_ms) = (until_ms, until_ms);
        };
        facts::update(app, &season.id, CLUSTER.into(), record_deadline).await.unwrap();
    }

    /// Runs one round of the background work that holds the other dates of such an offer.
    pub(super) async fn complete_offer(&mut self) {
        self.server.finish_operations().await;
        self.report.log.push("background work on renewals".to_owned());
    }
}
