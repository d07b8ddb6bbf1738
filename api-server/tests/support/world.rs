//! Test data for the requests of `route_cases.rs`: all of it is there, so that whoever may do something gets it done.
//!
//! The data is shared; every world is a copy of it, so that requests to one do not affect the others.

use std::ops::Deref;
use std::time::{Duration, Instant};

use api_app::tickets::links;
use api_domain::ticket::Ticket;
use argon2::password_hash::PasswordHasher;
use argon2::password_hash::phc::PasswordHash;
use argon2::{Algorithm, Argon2, Params, Version};
use rowlock_client::organisations::MemberRole;
use rowlock_client::subject;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::cluster::Cluster;
use crate::harness::{Server, cash, changed, event_body, venue_body};
use crate::support::own_shop::OwnShop;

/// Older data is made again, since its holds expire, and its scans can be undone only for some minutes.
const MODEL_AGE_MAX: Duration = Duration::from_secs(120);

pub(crate) const PASSWORD: &str = "correct horse";
/// An address that refuses connections at once.
pub(crate) const NOBODY: &str = "http://127.0.0.1:9/";
/// Members of the organisation. Requests about a member are about Ida.
pub(crate) const MEMBERS: [(&str, MemberRole); 5] = [
    ("olga", MemberRole::Owner),
    ("max", MemberRole::Manager),
    ("sam", MemberRole::Seller),
    ("dora", MemberRole::Door),
    ("ida", MemberRole::Seller),
];
/// Users with an account, with an address at example.org.
const ACCOUNTS: [&str; 9] = [
    "alice",
    "zoe",
    "mallory",
    "founder",
    "organiser",
    "another-organiser",
    "door",
    "another-door",
    "admin",
];

/// A server with its test data.
pub(crate) struct World {
    pub(crate) server: Server,
    fixtures: Fixtures,
}

/// The bookings, the tickets, the keys and the emails are Alice's. The event is organiser's, or the organisation's.
#[derive(Clone, Default)]
pub(crate) struct Fixtures {
    pub(crate) organisation: String,
    /// True if the event is the organisation's.
    pub(crate) is_owned: bool,
    pub(crate) venue: String,
    pub(crate) event: String,
    /// Another event, with a waiting room that Alice is in.
    pub(crate) guarded: String,
    /// The first three are free.
    pub(crate) seats: Vec<String>,
    /// Two seats, not paid.
    pub(crate) held: String,
    /// Not paid, and costs nothing.
    pub(crate) free: String,
    pub(crate) paid: String,
    pub(crate) ticket: String,
    /// Token of the link that shows the ticket without a password.
    pub(crate) ticket_link: String,
    /// Code of the ticket, for the door.
    pub(crate) code: String,
    /// Paid; its ticket was used, and a bank took the money back.
    pub(crate) disputed: String,
    pub(crate) used_ticket: String,
    /// Given back, and the desk owes the money.
    pub(crate) owed: String,
    /// A payment that waits for its customer.
    pub(crate) payment: String,
    pub(crate) payment_secret: String,
    pub(crate) user_key: String,
    pub(crate) organisation_key: String,
    pub(crate) webhook: String,
    pub(crate) invitation: String,
    pub(crate) refresh_token: String,
    pub(crate) emails: EmailTokens,
    /// Another organisation's own shop, with a hold, and one that is being charged.
    pub(crate) shop: OwnShop,
    pub(crate) shop_held: String,
    pub(crate) shop_charging: String,
    /// A season of two other events, with a free seat, a hold, and a ticket that was paid at the desk.
    pub(crate) season: String,
    pub(crate) season_dates: Vec<String>,
    pub(crate) season_seat: String,
    pub(crate) season_held: String,
    pub(crate) season_paid: String,
}

/// Tokens of the links in Alice's emails.
#[derive(Clone, Default)]
pub(crate) struct EmailTokens {
    pub(crate) verification: String,
    pub(crate) reset: String,
    pub(crate) invitation: String,
}

/// Initial state of a world.
struct Model {
    cluster: Cluster,
    /// Ledger of the payment provider.
    ledger: String,
    fixtures: Fixtures,
}

type SharedModel = Mutex<Option<(Instant, Model)>>;

impl Deref for World {
    type Target = Fixtures;
    fn deref(&self) -> &Fixtures {
        &self.fixtures
    }
}

impl World {
    pub(crate) async fn new() -> Self {
        static MODEL: SharedModel = Mutex::const_new(None);
        Box::pin(Self::like(&MODEL, false)).await
    }

    pub(crate) async fn of_organisation() -> Self {
        static MODEL: SharedModel = Mutex::const_new(None);
        Box::pin(Self::like(&MODEL, true)).await
    }

    async fn like(shared: &SharedModel, is_owned: bool) -> Self {
        let mut shared = shared.lock().await;
        shared.take_if(|(made, _)| made.elapsed() > MODEL_AGE_MAX);
        if shared.is_none() {
            *shared = Some((Instant::now(), Model::build(is_owned).await));
        }

        let (_, model) = shared.as_ref().unwrap();
        let server = Server::resumed(model.cluster.copy(), &model.ledger);
        Self { server, fixtures: model.fixtures.clone() }
    }

    /// Gives a new resource the same owner as the event.
    pub(crate) fn owned(&self, body: Value) -> Value {
        let owner = json!({"organisationId": self.organisation});
        if self.is_owned { changed(body, &owner) } else { body }
    }

    pub(crate) fn event_body(&self) -> Value {
        self.owned(event_body(&self.venue))
    }
}

impl Model {
    async fn build(is_owned: bool) -> Self {
        let server = Server::new();
        let builder =
            Builder { server: &server, who: if is_owned { "admin" } else { "organiser" } };
        let mut fixtures = Fixtures { is_owned, ..Fixtures::default() };
        builder.people(&mut fixtures).await;
        builder.event(&mut fixtures).await;
        builder.bookings(&mut fixtures).await;
        builder.offer(&fixtures).await;
        builder.season(&mut fixtures).await;
        fixtures.shop = OwnShop::open(&server, json!({})).await;
        fixtures.shop_held = fixtures.shop.hold(&server, 1).await.id();
        fixtures.shop_charging = fixtures.shop.charging(&server, 2).await.id();
        let ledger = std::fs::read_to_string(server.ledger()).unwrap();
        Self { cluster: server.cluster.copy(), ledger, fixtures }
    }
}

struct Builder<'a> {
    server: &'a Server,
    /// The organiser.
    who: &'static str,
}

impl Builder<'_> {
    /// Returns the token of the link to `page`, in the newest of so many emails.
    async fn letter(&self, count: usize, page: &str) -> String {
        let emails = self.server.until_emails(count).await;
        let start = format!("https://shop.example/{page}?token=");
        let mut links = emails.iter().filter_map(|message| message.split_once(&start));
        let (_, rest) = links.next().expect("a letter with such a link");
        rest.split_whitespace().next().unwrap().to_owned()
    }

    async fn people(&self, fixtures: &mut Fixtures) {
        let server = self.server;
        let cluster = &server.cluster;
        // The weakest possible parameters: the hash is checked hundreds of times.
        let params = Params::new(8, 1, 1, None).unwrap();
        let weak = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
        let hash: PasswordHash =
            weak.hash_password_with_salt(PASSWORD.as_bytes(), &[7; 16]).unwrap();
        let hash = hash.to_string();
        for name in ACCOUNTS {
            cluster.add_user(name, &hash).await;
        }
        let member = |&(name, role): &(&str, MemberRole)| (subject::user_id(name), role);
        let organisation =
            cluster.add_organisation(70, &MEMBERS.iter().map(member).collect::<Vec<_>>()).await;
        cluster.add_organisation(71, &[(subject::user_id("rival"), MemberRole::Owner)]).await;
        fixtures.organisation = organisation.to_string();

        let login = json!({"email": "alice@example.org", "password": PASSWORD});
        let session = http!(server, anyone POST "/auth/login" with login => success);
        fixtures.refresh_token = session.text_at("/refreshToken").to_owned();
        let key = json!({"name": "till", "scopes": ["bookings:read"]});
        fixtures.user_key =
            http!(server, "alice" POST "/users/me/api-keys" with key => success).id();
        let base = format!("/organisations/{organisation}");
        let key = json!({"name": "till", "role": "seller", "scopes": ["bookings:write"]});
        fixtures.organisation_key =
            http!(server, "admin" POST "{base}/api-keys" with key => success).id();
        fixtures.webhook =
            http!(server, "admin" POST "{base}/webhooks" {"url": NOBODY} => success).id();

        http!(server, "alice" POST "/users/me/verification" => success);
        fixtures.emails.verification = self.letter(2, "verify-email").await;
        http!(server, anyone POST "/auth/password-reset" {"email": "alice@example.org"} => success);
        fixtures.emails.reset = self.letter(3, "reset-password").await;
        let invitation = json!({"email": "alice@example.org", "role": "seller"});
        let invited = http!(server, "admin" POST "{base}/invitations" with invitation => success);
        fixtures.invitation = invited.id();
        fixtures.emails.invitation = self.letter(4, "join").await;
    }

    async fn event(&self, fixtures: &mut Fixtures) {
        let owner = match fixtures.is_owned {
            true => json!({"organisationId": fixtures.organisation}),
            false => json!({}),
        };
        let Self { server, who } = *self;
        fixtures.venue =
            http!(server, who POST "/venues" with changed(hall(), &owner) => success).id();
        fixtures.guarded = server.event_by(who, &fixtures.venue, owner.clone()).await;
        http!(server, who POST ("/events/{}/queue", fixtures.guarded) {} => success);
        http!(server, "alice" POST ("/events/{}/queue/place", fixtures.guarded) => success);
        fixtures.event = self.server.event_by(self.who, &fixtures.venue, owner).await;
        fixtures.seats = self.server.seats(&fixtures.event).await;
        let base = format!("/events/{}", fixtures.event);
        http!(server, who PUT "{base}/refund-policy" {"hoursBefore": 1} => success);
        http!(server, who POST "{base}/promotions" {"code": "HALF", "percent": 50} => success);
        http!(server, who POST "{base}/promotions" {"code": "GIFT", "percent": 100} => success);
        http!(server, who PUT "{base}/channels/Fans" {} => success);
        http!(server, who POST "{base}/channels/Fans/codes" {"codes": ["fan-1"]} => success);
    }

    async fn season(&self, fixtures: &mut Fixtures) {
        let Self { server, who } = *self;
        let own = json!({"organisationId": fixtures.is_owned.then_some(&fixtures.organisation)});
        for _ in 0..2 {
            fixtures.season_dates.push(server.event_by(who, &fixtures.venue, own.clone()).await);
        }
        let season = http!(server, who POST "/seasons" with super::seasons::body(&fixtures.season_dates) => 201);
        let seats = server.seats(season.text_at("/dates/0/eventId")).await;
        let hold = async |seat: usize| {
            http!(server, "alice" POST "/seasons/{season}/bookings" {"seatIds": [seats[seat]]} => 201).id()
        };
        (fixtures.season_held, fixtures.season_paid) = (hold(2).await, hold(3).await);
        http!(server, who POST ("/bookings/{}/confirm-direct", fixtures.season_paid) with cash(100) => 200);
        (fixtures.season, fixtures.season_seat) = (season.id(), seats[1].clone());
    }

    async fn bookings(&self, fixtures: &mut Fixtures) {
        let Self { server, who } = *self;
        let mut seats = fixtures.seats[3..].iter();
        let mut book = async |count: usize| {
            let seats: Vec<_> = seats.by_ref().take(count).collect();
            http!(server, "alice" POST "/bookings" {"eventId": fixtures.event, "seatIds": seats} => success)
        };
        let (held, free) = (book(2).await.id(), book(1).await.id());
        // Sellers correct the details that a customer has given.
        http!(self.server, "alice" PUT "/bookings/{held}/buyer" {"name": "Alice"});
        let paid = self.server.pay(&book(1).await, "alice").await;
        let disputed = self.server.pay(&book(1).await, "alice").await;
        let (owed, asked) = (book(1).await.id(), book(1).await.id());

        http!(server, "alice" POST "/bookings/{free}/promotion" {"code": "GIFT"} => success);
        (fixtures.held, fixtures.free, fixtures.paid) = (held, free, paid.id());
        fixtures.ticket = paid.text_at("/tickets/0/ticketId").to_owned();
        fixtures.code = paid.text_at("/tickets/0/code").to_owned();
        let order = self.server.cluster.booking_now(fixtures.paid.parse().unwrap()).await;
        let tickets: Vec<_> = Ticket::as_stored(&order).collect();
        fixtures.ticket_link = links::token(&self.server.app, order.id, &tickets);

        fixtures.disputed = disputed.id();
        fixtures.used_ticket = disputed.text_at("/tickets/0/ticketId").to_owned();
        http!(server, who POST "/tickets/redeem" {"code": disputed.at("/tickets/0/code"), "door": "North"} => success);
        let taken = json!({"reference": "arn-7", "amount": 80, "reason": "fraudulent"});
        http!(server, who POST "/bookings/{disputed}/chargebacks" with taken => success);

        http!(server, who POST "/bookings/{owed}/confirm-direct" with cash(80) => success);
        http!(server, who POST "/bookings/{owed}/refund" {"reason": "rain"} => success);
        fixtures.owed = owed;

        let card = json!({"paymentMethodId": "pm_card_threeDSecure2Required", "amount": 80});
        let asked = http!(server, "alice" POST "/bookings/{asked}/payment" with card => success);
        fixtures.payment = asked.text_at("/paymentId").to_owned();
        fixtures.payment_secret = asked.text_at("/action/clientSecret").to_owned();
    }

    /// The floor is sold out; Alice waits for a place, and one is given back.
    async fn offer(&self, fixtures: &Fixtures) {
        let best = json!({"quantity": 2, "categories": ["Floor"]});
        let body = json!({"eventId": fixtures.event, "bestAvailable": best});
        let floor = http!(self.server, "carol" POST "/bookings" with body => success);
        http!(self.server, "alice" POST ("/events/{}/waitlist", fixtures.event) with wish() => success);
        http!(self.server, "carol" POST "/bookings/{floor}/release" {"places": [0]} => success);
    }
}

/// Places that Alice waits for.
pub(crate) fn wish() -> Value {
    json!({"quantity": 1, "categories": ["Floor"]})
}

/// The small hall, with ten seats more in the first row of the balcony.
pub(crate) fn hall() -> Value {
    let mut body = venue_body();
    let row = body.pointer_mut("/seatMap/zones/0/rows/0/seats").and_then(Value::as_array_mut);
    row.unwrap().extend((4..=13).map(|number| {
        json!({"seat_number": number.to_string(), "seat_guid": format!("b{number}"),
            "position": {"x": number * 50, "y": 0}, "category": "Balcony"})
    }));
    body["seatMap"]["size"]["width"] = json!(700);
    body
}
