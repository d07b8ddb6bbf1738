//! Tests of `src/load.rs`.

use std::collections::BTreeMap;
use std::sync::Mutex;

use indicatif::ProgressBar;
use rowlock_client::types::{ErrorCode, EventSpec, EventState, Venue};
use rowlock_client::{Error, Refusal};
use rowlock_cluster_import::draft::{EventDraft, VenueDetails, VenueDraft, event_id};
use rowlock_cluster_import::load::{
    Loaded, TRIES_MAX, Target, VenueLoaded, load, load_venue, repeat,
};
use rowlock_cluster_import::{Refused, hall};
use rowlock_proto::{EventId, VenueId};

/// A cluster in memory, which fails when a test wants it.
#[derive(Default)]
struct Fake {
    venues: Mutex<BTreeMap<VenueId, Venue>>,
    events: Mutex<BTreeMap<EventId, EventState>>,
    /// Number of writes that are done and then answered as unknown.
    unknown: Mutex<usize>,
    /// Publishing is not possible.
    down: bool,
}

impl Fake {
    fn answer(&self) -> Result<(), Error> {
        let mut unknown = self.unknown.lock().expect("no test panics with the lock");
        if *unknown == 0 {
            return Ok(());
        }
        *unknown -= 1;
        Err(Error::Unknown)
    }
}

impl Target for Fake {
    async fn venue(&self, id: VenueId) -> Result<Option<Venue>, Error> {
        Ok(self.venues.lock().expect("a lock").get(&id).cloned())
    }
    async fn put_venue(&self, draft: &VenueDraft) -> Result<(), Error> {
        self.venues.lock().expect("a lock").insert(draft.id, draft.doc.clone());
        self.answer()
    }
    async fn event_state(&self, id: EventId) -> Result<Option<EventState>, Error> {
        Ok(self.events.lock().expect("a lock").get(&id).copied())
    }
    async fn create_event(&self, id: EventId, spec: &EventSpec, _: &[u8]) -> Result<(), Error> {
        if spec.name == "bad" {
            let (seats, detail) = (Vec::new(), "no such name".to_owned());
            let refusal = Refusal { code: ErrorCode::Invalid, seats, limit: 0, detail, at: None };
            return Err(Error::Refused(refusal));
        }
        self.events.lock().expect("a lock").insert(id, EventState::Draft);
        self.answer()
    }
    async fn publish_event(&self, id: EventId) -> Result<(), Error> {
        if self.down {
            return Err(Error::Unavailable { reason: "down".to_owned() });
        }
        self.events.lock().expect("a lock").insert(id, EventState::Published);
        self.answer()
    }
}

fn venue() -> VenueDraft {
    let details = VenueDetails { name: "Hall".to_owned(), ..VenueDetails::default() };
    VenueDraft::new(details, hall::draw(30).expect("a hall")).expect("a valid map")
}

fn event(venue: &VenueDraft, number: usize, name: &str) -> EventDraft {
    let spec = EventSpec {
        name: name.to_owned(),
        description: String::new(),
        category: String::new(),
        venue: venue.id,
        venue_name: String::new(),
        city: String::new(),
        country: String::new(),
        date_ms: 1,
        sale_start_ms: 0,
        currency: "EUR".to_owned(),
        prices: vec![1],
        image_url: String::new(),
        hold_ttl_ms: 1,
        max_seats_per_user: 0,
        map: venue.doc.map,
        position_e6: None,
        time_zone: String::new(),
        organisation: None,
    };
    let id = event_id("test", "t", number, venue.id);
    EventDraft { id, spec, map_bytes: venue.map_bytes.clone() }
}

async fn run(target: &Fake, publish: bool) -> Result<Loaded, Error> {
    let venue = venue();
    let events = [event(&venue, 0, "one"), event(&venue, 1, "two"), event(&venue, 2, "bad")];
    load(target, std::iter::once(&venue), &events, publish, &ProgressBar::hidden()).await
}

#[tokio::test]
async fn repeated_import_creates_no_duplicates() {
    let fake = Fake::default();
    let first = run(&fake, true).await.expect("it serves");
    assert_eq!((first.venues_created, first.events_created, first.published), (1, 2, 2));
    let refused: Vec<_> = first.refused.iter().map(Refused::to_string).collect();
    assert_eq!(refused, ["event 'bad': invalid: no such name"]);
    let second = run(&fake, true).await.expect("it serves");
    assert_eq!((second.venues_created, second.events_created, second.published), (0, 0, 0));
    assert_eq!((second.venues_there, second.events_there), (1, 2));
}

#[tokio::test]
async fn a_venue_that_moved_is_updated_and_not_new() {
    let fake = Fake::default();
    let mut draft = venue();
    assert_eq!(load_venue(&fake, &draft).await, Ok(VenueLoaded::Created));
    assert_eq!(load_venue(&fake, &draft).await, Ok(VenueLoaded::Unchanged));
    draft.doc.city = "Graz".to_owned();
    assert_eq!(load_venue(&fake, &draft).await, Ok(VenueLoaded::Updated));
}

#[tokio::test]
async fn interrupted_import_is_completed_by_the_next() {
    let mut fake = Fake { down: true, ..Fake::default() };
    run(&fake, true).await.expect_err("publishing is not possible");
    fake.down = false;
    let next = run(&fake, true).await.expect("it serves");
    assert_eq!((next.events_created + next.events_there, next.published), (2, 2));
}

#[tokio::test]
async fn unknown_outcomes_are_retried() {
    let fake = Fake { unknown: Mutex::new(TRIES_MAX - 1), ..Fake::default() };
    assert_eq!(run(&fake, false).await.expect("it serves").events_created, 2);
    let fake = Fake { unknown: Mutex::new(TRIES_MAX), ..Fake::default() };
    assert_eq!(run(&fake, false).await, Err(Error::Unknown));
}

#[test]
fn events_less_than_an_hour_apart_in_one_hall_clash() {
    let events = [(0, "a"), (60, "b"), (119, "c")].map(|(minutes, name)| {
        let mut draft = event(&venue(), minutes, name);
        draft.spec.date_ms = minutes as u64 * 60_000;
        draft
    });
    assert_eq!(
        rowlock_cluster_import::clashes::find(&events, &[]),
        [[&events[1].spec, &events[2].spec]]
    );
}

#[tokio::test]
async fn outage_after_an_unknown_outcome_stays_unknown() {
    let first = Mutex::new(Some(Error::Unknown));
    let down = || Error::Unavailable { reason: "no majority".to_owned() };
    let step =
        || std::future::ready(Err::<(), _>(first.lock().unwrap().take().unwrap_or_else(down)));
    assert_eq!(repeat(step).await, Err(Error::Unknown));
}
