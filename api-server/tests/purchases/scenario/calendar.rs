//! A scenario's events and its clock. Days count from the scenario's start.

use api_oracle::{Cents, Night, Seat};
use api_testing::bodies::{changed, event_body};
use rowlock_client::types::EventId;
use serde_json::json;

use super::concession::{CONCESSION, CONCESSION_PRICE};
use super::{PRICE, Scenario, Step, dollars};
use crate::cell::Product;

pub(super) const DAY_MS: u64 = 86_400_000;
/// The day of each night. The last two are only the targets of moves.
const NIGHT_DAYS: [u64; 5] = [20, 70, 71, 72, 73];
pub(super) const SPARE_NIGHT: Night = 4;
pub(super) const RENEWAL_DEADLINE_DAY: u64 = 10;
/// The deadline of an offer that was extended, or made late.
pub(super) const LATER_DEADLINE_DAY: u64 = 15;
pub(super) const RETENTION_DAYS: u64 = 30;
/// The first night is archived and past its retention period, and the others are still to come.
pub(super) const MIDWAY_DAY: u64 = 58;
pub(super) const END_DAY: u64 = 110;

pub(super) struct Event {
    pub(super) id: String,
    seats: Vec<String>,
}

impl Scenario<'_> {
    pub(super) fn time_ms(&self, day: u64) -> u64 {
        self.start_ms / 60_000 * 60_000 + day * DAY_MS
    }

    pub(super) fn date(&self, day: u64) -> String {
        api_base::time::rfc3339(self.time_ms(day))
    }

    pub(super) fn advance_to(&mut self, day: u64) {
        let node = &self.server.node;
        node.advance(self.start_ms + day * DAY_MS - node.clock_ms());

        self.oracle.next_night = NIGHT_DAYS.partition_point(|night_day| *night_day < day);
        self.report.log.push(format!("day {day}"));
    }

    pub(super) fn seat_id(&self, seat: Seat) -> &str {
        &self.events[&seat.night].seats[seat.number - 1]
    }

    pub(super) fn seat_ids(&self, seats: &[Seat]) -> Vec<&str> {
        seats.iter().map(|seat| self.seat_id(*seat)).collect()
    }

    pub(super) fn night_of_event(&self, id: &str) -> Night {
        *self.events.iter().find(|(_, event)| event.id == id).expect(id).0
    }

    pub(super) async fn create_night(&mut self, night: Night) {
        let id = self.create_event(NIGHT_DAYS[night], night.try_into().unwrap()).await;
        self.offer_concession_on(&id, night).await;
        let hall = self.server.require(self.staff("GET /events/{}/seats", &[&id])).await;
        self.events.insert(night, Event { id, seats: hall.texts("/seats/*/id") });
    }

    /// An event's id decides its shard, so this creates drafts until one is on the wanted shard.
    async fn create_event(&self, day: u64, shard: u32) -> String {
        let theatre = &self.server.theatre;
        let prices = json!({"Balcony": dollars(PRICE), "Floor": 1});
        let details = json!({"name": "Play", "date": self.date(day), "organisationId": theatre.organisation, "prices": prices});
        let body = changed(event_body(&self.venue), &details);

        let inventory = &self.server.app.inventory;
        loop {
            let id =
                self.server.require(self.staff("POST /events", &[]).with(body.clone())).await.id();
            let slot = id.parse::<EventId>().unwrap().slot();
            if inventory.shard_of(slot).0 == shard % inventory.shard_count() {
                self.server.require(self.staff("POST /events/{}/publish", &[&id])).await;
                return id;
            }
        }
    }

    pub(super) async fn create_season(&mut self) -> Step {
        let is_late = self.cell.product == Product::LateSeason;
        let mut events: Vec<String> = self.events.values().map(|event| event.id.clone()).collect();
        if is_late {
            let missed = self.create_event(1, 0).await;
            self.offer_concession_on(&missed, 0).await;
            self.server.old_events.insert(missed.parse().unwrap());
            events.insert(0, missed);
        }

        let count = u32::try_from(events.len()).unwrap();
        let prices = |each: Cents| json!({"Balcony": dollars(each * count), "Floor": 4});
        let mut season = json!({"name": "Sundays", "eventIds": events, "prices": prices(PRICE)});
        if self.cell.has_concession() {
            season["concessions"] = json!({CONCESSION: prices(CONCESSION_PRICE)});
        }
        self.season = self.accept(self.staff("POST /seasons", &[]).with(season)).await?.id();

        if is_late {
            self.advance_to(2);
        }
        Ok(())
    }
}
