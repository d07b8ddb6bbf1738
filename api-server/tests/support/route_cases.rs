//! One valid request for every endpoint, and who may send it. A route that is missing here fails the tests that go
//! through all routes: add it with its callers.

use axum::http::Method;
use serde_json::{Value, json};

use super::seasons;
use crate::harness::venue_body;
use crate::world::{NOBODY, PASSWORD, World, wish};

/// Callers that a route is for. Everybody else gets 401 without a token, and with one 403 or, if the existence of the
/// resource is secret, 404.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Audience {
    /// All, signed in or not.
    All,
    /// Callers with a token: the route works on their own data.
    SignedIn,
    /// Owner of the booking or ticket.
    Owner,
    /// Owner of such a thing: an entry on the waitlist, a key. The resource above it is no secret.
    Holder,
    /// The user to whom the email was sent.
    Addressee,
    /// Owner of the booking or ticket, and organisers.
    OwnerOrOrganiser,
    /// Organisers.
    Organiser,
    /// Sellers and organisers.
    Seller,
    /// Door staff and organisers.
    Door,
    /// Callers with the role organiser or founder in their token, whatever they are in organisations.
    Founder,
    /// Administrators of the platform.
    Admin,
    /// Members of the organisation.
    Member,
    /// Its owners.
    Leader,
    /// Owners and managers of the organisation.
    Manager,
    /// API keys of the organisation's own shop.
    Shop,
}

impl Audience {
    /// Returns a caller whom the route is for, by the name that `Server::call` takes.
    pub(crate) const fn sample_caller(self) -> &'static str {
        match self {
            Self::All
            | Self::SignedIn
            | Self::Owner
            | Self::Holder
            | Self::Addressee
            | Self::OwnerOrOrganiser => "alice",
            Self::Organiser | Self::Seller | Self::Door | Self::Founder => "organiser",
            Self::Admin | Self::Member | Self::Leader | Self::Manager => "admin",
            Self::Shop => "shop",
        }
    }
}

/// A valid request; only its sender may be wrong.
pub(crate) struct RouteCase {
    pub(crate) method: Method,
    /// As the OpenAPI document names it.
    pub(crate) path: &'static str,
    pub(crate) audience: Audience,
    body: fn(&World) -> Value,
    /// Expected statuses for permitted callers.
    pub(crate) ends: &'static [u16],
}

impl RouteCase {
    /// Receipts are issued when they are first asked for, with numbers that the organisation counts.
    pub(crate) fn issues_receipts(&self) -> bool {
        self.path.starts_with("/bookings/{bookingId}/receipt")
            || self.path.ends_with("/statement.pdf")
    }

    /// Returns the path with the world's ids in it.
    pub(crate) fn path_in(&self, world: &World) -> String {
        let ends = |end: &str| self.path.ends_with(end);
        if self.audience == Audience::Shop {
            return self
                .path
                .replace("{eventId}", &world.shop.event)
                .replace("{organisationId}", &world.shop.organisation)
                .replace(
                    "{bookingId}",
                    if ends("/attempts") { &world.shop_held } else { &world.shop_charging },
                )
                .replace("{attempt}", "1")
                .replace("{reference}", "order-1");
        }
        let booking = match self.path {
            _ if ends("/refund") || ends("/download") || ends("/chargebacks") => &world.paid,
            _ if ends("/purchase") || ends("/statement.pdf") => &world.paid,
            _ if ends("/receipt.pdf") || ends("/receipts") || ends("/resend") => &world.paid,
            _ if ends("/new-codes") || ends("/return-quote") => &world.paid,
            _ if ends("/reverse") => &world.disputed,
            _ if ends("/season") => &world.season_held,
            _ if ends("/season-cards.pdf") || ends("/season-pass") => &world.season_paid,
            _ if ends("/subscription") => &world.season_paid,
            _ if ends("/settle") => &world.owed,
            _ if ends("/confirm-direct") => &world.free,
            _ => &world.held,
        };
        let is_of_user = self.path.starts_with("/users");
        // A waiting room can only be opened for an event that has none yet.
        let opens = ends("/queue") && self.method == Method::POST;
        let guarded = self.path.contains("/queue") && !opens;
        let path = self
            .path
            .replace("{eventId}", if guarded { &world.guarded } else { &world.event })
            .replace("{bookingId}", booking)
            .replace(
                "{ticketId}",
                if ends("/unredeem") { &world.used_ticket } else { &world.ticket },
            )
            .replace("{token}", &world.ticket_link)
            .replace("{venueId}", &world.venue)
            .replace("{seasonId}", &world.season)
            .replace("{seatId}", &world.seats[0])
            .replace("{channel}", "Fans")
            .replace("{identityId}", "1")
            .replace("{operationId}", "opn-10g7c2v4m1q8x5k3n9t6r0bwzd")
            .replace("{keyId}", if is_of_user { &world.user_key } else { &world.organisation_key })
            .replace("{organisationId}", &world.organisation)
            .replace("{userId}", if is_of_user { "alice" } else { "ida" })
            .replace("{webhookId}", &world.webhook)
            .replace("{invitationId}", &world.invitation)
            .replace("{code}", "HALF")
            .replace("{paymentId}", &world.payment)
            .replace("{number}", "0")
            .replace("{reference}", "arn-7");
        // Streams end after the first message.
        let path = if path.ends_with("/stream") { format!("{path}?max=1") } else { path };
        let path =
            if path == "/reports/sales" { format!("{path}?events={}", world.event) } else { path };
        let path = match path.as_str() {
            "/pictures" if world.is_owned => {
                format!("{path}?organisationId={}", world.organisation)
            }
            "/shifts" | "/reports/treasurer" if self.method == Method::GET && world.is_owned => {
                format!("{path}?organisationId={}", world.organisation)
            }
            _ => path,
        };
        assert!(!path.contains('{'), "what stands for a part of {path}?");
        path
    }

    pub(crate) fn body_in(&self, world: &World) -> Option<Value> {
        Some((self.body)(world)).filter(|body| !body.is_null())
    }
}

fn account(email: &str) -> Value {
    json!({"email": email, "password": PASSWORD})
}

/// Returns the requests of all routes that the OpenAPI document lists.
pub(crate) fn route_cases() -> Vec<RouteCase> {
    use Audience::{
        Addressee, Admin, All, Door, Founder, Holder, Leader, Manager, Member, Organiser, Owner,
        OwnerOrOrganiser, Seller, Shop, SignedIn,
    };
    const GET: Method = Method::GET;
    const POST: Method = Method::POST;
    const PUT: Method = Method::PUT;
    const PATCH: Method = Method::PATCH;
    const DELETE: Method = Method::DELETE;
    let case =
        |method, path, audience, ends, body| RouteCase { method, path, audience, body, ends };
    let none: fn(&World) -> Value = |_| Value::Null;
    let free_seat: fn(&World) -> Value = |world| json!({"seatIds": [world.seats[2]]});
    let intent: fn(&World) -> Value = |_| json!({"intent": "pay-1"});
    vec![
        case(GET, "/openapi.json", All, &[200], none),
        case(GET, "/openapi-engine.json", All, &[200], none),
        case(POST, "/auth/register", All, &[201], |_| account("ann@example.org")),
        case(POST, "/auth/login", All, &[200], |_| account("alice@example.org")),
        case(
            POST,
            "/auth/refresh",
            All,
            &[200],
            |world| json!({"refreshToken": world.refresh_token}),
        ),
        // The server has no issuer for sign-in.
        case(
            POST,
            "/auth/oidc/start",
            All,
            &[404],
            |_| json!({"redirectUri": "https://app.example/"}),
        ),
        case(
            POST,
            "/auth/oidc/finish",
            All,
            &[404],
            |_| json!({"redirectUri": "https://app.example/", "attempt": "a", "state": "b", "code": "c"}),
        ),
        case(POST, "/auth/logout", SignedIn, &[204], none),
        case(
            POST,
            "/auth/verify-email",
            All,
            &[204],
            |world| json!({"token": world.emails.verification}),
        ),
        case(POST, "/auth/password-reset", All, &[202], |_| json!({"email": "ann@example.org"})),
        case(
            POST,
            "/auth/password-reset/confirm",
            All,
            &[204],
            |world| json!({"token": world.emails.reset, "password": "battery staple"}),
        ),
        case(POST, "/auth/booking-links", All, &[202], |_| json!({"email": "ann@example.org"})),
        case(GET, "/users/me", SignedIn, &[200], none),
        case(PATCH, "/users/me", SignedIn, &[200], |_| json!({"firstName": "Ann"})),
        case(DELETE, "/users/me", SignedIn, &[204], |_| json!({"password": PASSWORD})),
        case(
            POST,
            "/users/me/password",
            SignedIn,
            &[200],
            |_| json!({"currentPassword": PASSWORD, "password": "battery staple"}),
        ),
        case(POST, "/users/me/verification", SignedIn, &[202], none),
        // The server has no carrier for text messages.
        case(POST, "/users/me/phone-code", SignedIn, &[404], none),
        case(GET, "/users/me/api-keys", SignedIn, &[200], none),
        case(
            POST,
            "/users/me/api-keys",
            SignedIn,
            &[201],
            |_| json!({"name": "till", "scopes": ["bookings:read"]}),
        ),
        case(DELETE, "/users/me/api-keys/{keyId}", Holder, &[204], none),
        case(GET, "/users/{userId}/api-keys", Admin, &[200], none),
        case(DELETE, "/users/{userId}/api-keys/{keyId}", Admin, &[204], none),
        case(
            PUT,
            "/users/{userId}/api-keys/{keyId}/quota",
            Admin,
            &[200],
            |_| json!({"requests": 500, "seconds": 60}),
        ),
        case(DELETE, "/users/{userId}/api-keys/{keyId}/quota", Admin, &[204], none),
        case(GET, "/users/me/bookings", SignedIn, &[200], none),
        case(GET, "/users/me/guest-bookings", SignedIn, &[200], none),
        case(GET, "/users/me/identities", SignedIn, &[200], none),
        case(DELETE, "/users/me/identities/{identityId}", SignedIn, &[204], none),
        case(GET, "/users/me/export", SignedIn, &[200], none),
        case(GET, "/users/me/organisations", SignedIn, &[200], none),
        case(GET, "/organisations", Admin, &[200], none),
        case(POST, "/organisations", Founder, &[201], |_| json!({"name": "Apex"})),
        case(GET, "/organisations/{organisationId}", Member, &[200], none),
        case(PATCH, "/organisations/{organisationId}", Leader, &[200], |_| json!({"name": "Apex"})),
        case(GET, "/organisations/{organisationId}/brand", All, &[200], none),
        case(
            PATCH,
            "/organisations/{organisationId}/brand",
            Leader,
            &[200],
            |_| json!({"slug": "apex"}),
        ),
        // The body is no picture, which only those learn who may upload.
        case(PUT, "/organisations/{organisationId}/logo", Leader, &[415], none),
        case(DELETE, "/organisations/{organisationId}/logo", Leader, &[200], none),
        case(POST, "/pictures", Organiser, &[415], none),
        case(GET, "/organisations/{organisationId}/members", Leader, &[200], none),
        case(
            PUT,
            "/organisations/{organisationId}/members/{userId}",
            Leader,
            &[200],
            |_| json!({"role": "manager"}),
        ),
        case(DELETE, "/organisations/{organisationId}/members/{userId}", Leader, &[204], none),
        case(GET, "/organisations/{organisationId}/invitations", Leader, &[200], none),
        case(
            POST,
            "/organisations/{organisationId}/invitations",
            Leader,
            &[201],
            |_| json!({"email": "eve@example.org", "role": "seller"}),
        ),
        case(
            DELETE,
            "/organisations/{organisationId}/invitations/{invitationId}",
            Leader,
            &[204],
            none,
        ),
        case(GET, "/organisations/{organisationId}/events", Member, &[200], none),
        case(GET, "/organisations/{organisationId}/operations", Member, &[200], none),
        case(GET, "/operations", SignedIn, &[200], none),
        case(GET, "/operations/{operationId}", SignedIn, &[404], none),
        case(
            PUT,
            "/organisations/{organisationId}/api-key-policy",
            Leader,
            &[200],
            |_| json!({"requirePassword": true}),
        ),
        case(GET, "/organisations/{organisationId}/api-keys", Leader, &[200], none),
        case(
            POST,
            "/organisations/{organisationId}/api-keys",
            Leader,
            &[201],
            |_| json!({"name": "till", "role": "seller", "scopes": ["bookings:write"]}),
        ),
        case(DELETE, "/organisations/{organisationId}/api-keys/{keyId}", Leader, &[204], none),
        case(
            PUT,
            "/organisations/{organisationId}/api-keys/{keyId}/quota",
            Admin,
            &[200],
            |_| json!({"requests": 500, "seconds": 60}),
        ),
        case(DELETE, "/organisations/{organisationId}/api-keys/{keyId}/quota", Admin, &[204], none),
        case(GET, "/organisations/{organisationId}/webhooks", Manager, &[200], none),
        case(
            POST,
            "/organisations/{organisationId}/webhooks",
            Manager,
            &[201],
            |_| json!({"url": NOBODY, "types": ["ticket.redeemed"]}),
        ),
        case(GET, "/organisations/{organisationId}/webhooks/{webhookId}", Manager, &[200], none),
        case(
            PATCH,
            "/organisations/{organisationId}/webhooks/{webhookId}",
            Manager,
            &[200],
            |_| json!({"enabled": false}),
        ),
        case(DELETE, "/organisations/{organisationId}/webhooks/{webhookId}", Manager, &[204], none),
        case(
            POST,
            "/organisations/{organisationId}/webhooks/{webhookId}/rotate-secret",
            Manager,
            &[200],
            none,
        ),
        case(
            POST,
            "/organisations/{organisationId}/webhooks/{webhookId}/test",
            Manager,
            &[200],
            none,
        ),
        case(
            POST,
            "/invitations/accept",
            Addressee,
            &[200],
            |world| json!({"token": world.emails.invitation}),
        ),
        case(GET, "/venues", SignedIn, &[200], none),
        case(POST, "/venues", Organiser, &[201], |world| world.owned(venue_body())),
        case(GET, "/venues/{venueId}", All, &[200], none),
        case(
            PATCH,
            "/venues/{venueId}",
            Organiser,
            &[200],
            |_| json!({"address": "2 Main Street"}),
        ),
        case(GET, "/venues/{venueId}/seat-map", All, &[200], none),
        case(PUT, "/venues/{venueId}/seat-map", Organiser, &[200], |_| {
            let mut hall = crate::world::hall();
            hall["seatMap"]["categories"][0]["color"] = json!("#123456");
            json!({"seatMap": hall["seatMap"], "seatMapCompanion": hall["seatMapCompanion"]})
        }),
        case(GET, "/events/{eventId}/seat-map", All, &[200], none),
        case(PUT, "/events/{eventId}/seat-map", Organiser, &[204], |_| {
            let mut plan = crate::world::hall()["seatMap"].take();
            plan["zones"][1]["name"] = json!("STALLS");
            json!({"seatMap": plan, "renames": [{"old": ["FLOOR"], "new": ["STALLS"]}]})
        }),
        case(GET, "/events/search", All, &[200], none),
        case(POST, "/seasons", Organiser, &[201], |world| {
            seasons::body(&[world.event.clone(), world.guarded.clone()])
        }),
        case(GET, "/seasons", All, &[200], none),
        case(GET, "/seasons/{seasonId}", All, &[200], none),
        case(PATCH, "/seasons/{seasonId}", Organiser, &[200], |_| json!({"paused": true})),
        case(GET, "/seasons/{seasonId}/seats", All, &[200], none),
        case(
            POST,
            "/seasons/{seasonId}/bookings",
            SignedIn,
            &[201],
            |world| json!({"seatIds": [world.season_seat]}),
        ),
        case(
            POST,
            "/seasons/{seasonId}/desk-bookings",
            Seller,
            &[201],
            |world| json!({"seatIds": [world.season_seat]}),
        ),
        case(GET, "/seasons/{seasonId}/subscribers", Seller, &[200], none),
        case(GET, "/seasons/{seasonId}/subscriptions", Seller, &[200], none),
        case(GET, "/bookings/{bookingId}/subscription", Seller, &[200], none),
        case(PUT, "/bookings/{bookingId}/subscription", Seller, &[200], |_| json!({"places": []})),
        case(
            POST,
            "/seasons/{seasonId}/read-subscribers",
            Organiser,
            &[200],
            |_| json!({"table": "name,row,seat\nAnn,A,1"}),
        ),
        case(
            POST,
            "/seasons/{seasonId}/renewals",
            Organiser,
            &[200],
            |world| json!({"renewUntil": seasons::in_days(&world.server, 10), "subscribers": [seasons::subscriber("ann", &[1])]}),
        ),
        case(
            POST,
            "/seasons/{seasonId}/renewal-lists",
            Organiser,
            &[202],
            |world| json!({"renewUntil": seasons::in_days(&world.server, 10), "subscribers": [seasons::subscriber("ann", &[1])]}),
        ),
        case(GET, "/seasons/{seasonId}/renewal-lists", Seller, &[200], none),
        // The world's season has no renewals. `seasons/renewal_changes.rs` has the changes that succeed.
        case(
            PATCH,
            "/seasons/{seasonId}/renewals",
            Organiser,
            &[409],
            |world| json!({"renewUntil": seasons::in_days(&world.server, 10)}),
        ),
        case(POST, "/seasons/{seasonId}/reminders", Seller, &[409], |_| json!({})),
        case(GET, "/bookings/{bookingId}/renewal", Seller, &[409], none),
        case(PATCH, "/bookings/{bookingId}/renewal", OwnerOrOrganiser, &[409], |_| json!({})),
        case(DELETE, "/seasons/{seasonId}", Organiser, &[204, 409], none),
        case(GET, "/bookings/{bookingId}/season", OwnerOrOrganiser, &[200], none),
        case(DELETE, "/bookings/{bookingId}/season", OwnerOrOrganiser, &[204], none),
        case(GET, "/bookings/{bookingId}/season-cards.pdf", OwnerOrOrganiser, &[200], none),
        case(GET, "/bookings/{bookingId}/season-pass", OwnerOrOrganiser, &[422], none),
        // Users who work with no events get an empty list.
        case(GET, "/events", SignedIn, &[200], none),
        case(POST, "/events", Organiser, &[201], World::event_body),
        case(
            POST,
            "/events/import",
            Organiser,
            &[200],
            |world| json!({"events": [world.event_body()]}),
        ),
        case(GET, "/events/{eventId}", All, &[200], none),
        case(PATCH, "/events/{eventId}", Organiser, &[200], |_| json!({"name": "Another"})),
        case(POST, "/events/{eventId}/publish", Organiser, &[200], none),
        case(GET, "/events/{eventId}/dates", All, &[200], none),
        case(GET, "/events/{eventId}/dates/fields", Organiser, &[200], none),
        case(
            POST,
            "/events/{eventId}/dates",
            Organiser,
            &[200],
            |_| json!({"dates": ["2099-12-16T19:00"]}),
        ),
        case(
            POST,
            "/events/{eventId}/dates/apply",
            Organiser,
            &[200],
            |_| json!({"parts": ["prices"]}),
        ),
        case(
            POST,
            "/events/{eventId}/copy",
            Organiser,
            &[201],
            |_| json!({"date": "2099-12-16T19:00:00Z"}),
        ),
        case(POST, "/events/{eventId}/cancel", Organiser, &[200], |_| json!({"graceSeconds": 60})),
        case(POST, "/events/{eventId}/uncancel", Organiser, &[200], none),
        case(POST, "/events/{eventId}/pause", Organiser, &[200], |_| json!({"reason": "storm"})),
        // The event is not paused. One that is neither a draft nor over is on sale already.
        case(POST, "/events/{eventId}/resume", Organiser, &[200], none),
        case(POST, "/events/{eventId}/end", Organiser, &[200], none),
        case(
            PUT,
            "/events/{eventId}/sale-end",
            Organiser,
            &[200],
            |_| json!({"saleEndDate": null}),
        ),
        case(PUT, "/events/{eventId}/times", Organiser, &[200], |_| json!({"endDate": null})),
        case(GET, "/events/{eventId}/bookings", Seller, &[200], none),
        case(POST, "/events/{eventId}/bookings", Seller, &[201], free_seat),
        case(
            POST,
            "/events/{eventId}/read-guests",
            Seller,
            &[200],
            |_| json!({"table": "name\nAnn"}),
        ),
        case(GET, "/events/{eventId}/seats/{seatId}/history", Seller, &[200], none),
        // The hall has no such seat, which only those learn who may import.
        case(
            POST,
            "/events/{eventId}/bookings/import",
            Organiser,
            &[422],
            |_| json!({"orderList": "order,section,row,seat,price,barcode\n1,Roof,A,1,5,77\n"}),
        ),
        case(GET, "/events/{eventId}/refunds", Organiser, &[200], none),
        case(GET, "/events/{eventId}/seats", All, &[200], none),
        case(GET, "/events/{eventId}/seats/state", All, &[200], none),
        case(GET, "/events/{eventId}/seats/stream", All, &[200], none),
        // This request is no WebSocket handshake.
        case(GET, "/events/{eventId}/seats/socket", All, &[400], none),
        case(GET, "/events/{eventId}/money", Organiser, &[200], none),
        case(GET, "/events/{eventId}/admissions", Door, &[200], none),
        case(GET, "/events/{eventId}/door-list", Door, &[200], none),
        case(
            POST,
            "/events/{eventId}/messages",
            Organiser,
            &[200],
            |_| json!({"subject": "Rain", "text": "Bring a coat.", "dryRun": true}),
        ),
        case(POST, "/events/{eventId}/scans", Door, &[200], |world| {
            json!({"scans": [{"scanId": "s-1", "code": world.code, "door": "North",
                    "scannedAt": "2026-11-01T18:00:00Z"}]})
        }),
        case(GET, "/events/{eventId}/terms", Organiser, &[200], none),
        case(PUT, "/events/{eventId}/limits", Organiser, &[200], |_| json!({})),
        case(PUT, "/events/{eventId}/fees", Organiser, &[200], |_| json!({"fees": []})),
        case(PUT, "/events/{eventId}/taxes", Organiser, &[200], |_| json!({"taxes": []})),
        case(
            PUT,
            "/events/{eventId}/ticket-types",
            Organiser,
            &[200],
            |_| json!({"ticketTypes": []}),
        ),
        case(PUT, "/events/{eventId}/capacities", Organiser, &[200], |_| json!({"capacities": []})),
        case(GET, "/events/{eventId}/prices", All, &[200], none),
        case(GET, "/events/{eventId}/quote", All, &[200], none),
        case(
            PUT,
            "/events/{eventId}/refund-policy",
            Organiser,
            &[200],
            |_| json!({"hoursBefore": 48}),
        ),
        case(DELETE, "/events/{eventId}/refund-policy", Organiser, &[204], none),
        case(
            PUT,
            "/events/{eventId}/prices",
            Organiser,
            &[200],
            |_| json!({"prices": {"Balcony": 1, "Floor": 2}}),
        ),
        case(
            POST,
            "/events/{eventId}/promotions",
            Organiser,
            &[201],
            |_| json!({"code": "TENTH", "percent": 10}),
        ),
        case(DELETE, "/events/{eventId}/promotions/{code}", Organiser, &[204], none),
        case(PUT, "/events/{eventId}/channels/{channel}", Organiser, &[200], |_| json!({})),
        case(DELETE, "/events/{eventId}/channels/{channel}", Organiser, &[204], none),
        case(POST, "/events/{eventId}/channels/{channel}/seats", Organiser, &[204], free_seat),
        case(
            POST,
            "/events/{eventId}/channels/{channel}/codes",
            Organiser,
            &[204],
            |_| json!({"codes": ["fan-2"]}),
        ),
        case(POST, "/events/{eventId}/free-seats", Organiser, &[204], free_seat),
        case(GET, "/events/{eventId}/blocked", Organiser, &[200], none),
        case(
            POST,
            "/events/{eventId}/block-seats",
            Organiser,
            &[204],
            |world| json!({"seatIds": [world.seats[2]], "reason": "camera"}),
        ),
        case(POST, "/events/{eventId}/unblock-seats", Organiser, &[204], free_seat),
        // The hall has no areas.
        case(
            PUT,
            "/events/{eventId}/blocked-places",
            Organiser,
            &[422],
            |_| json!({"areaId": "area-x", "quantity": 1, "reason": "stage"}),
        ),
        case(
            POST,
            "/events/{eventId}/revoke-codes",
            Organiser,
            &[204],
            |_| json!({"codes": ["fan-1"]}),
        ),
        case(GET, "/events/{eventId}/risk", Organiser, &[200], none),
        case(PUT, "/events/{eventId}/risk", Organiser, &[200], |_| json!({"lookFrom": 50})),
        case(GET, "/events/{eventId}/risk/orders", Organiser, &[200], none),
        // The booking has no signs of fraud to review.
        case(POST, "/bookings/{bookingId}/judgement", Organiser, &[409], |_| json!({"fine": true})),
        case(POST, "/events/{eventId}/queue", Organiser, &[201], |_| json!({})),
        case(GET, "/events/{eventId}/queue", All, &[200], none),
        case(DELETE, "/events/{eventId}/queue", Organiser, &[204], none),
        case(
            PUT,
            "/events/{eventId}/queue/admission",
            Organiser,
            &[200],
            |_| json!({"maxShopping": 9}),
        ),
        // There is no draw.
        case(
            PUT,
            "/events/{eventId}/queue/public-value",
            Organiser,
            &[409],
            |_| json!({"publicValue": "00ff"}),
        ),
        case(
            POST,
            "/events/{eventId}/queue/reveal",
            Organiser,
            &[409],
            |_| json!({"secret": "00".repeat(32)}),
        ),
        case(POST, "/events/{eventId}/queue/place", SignedIn, &[201], none),
        case(GET, "/events/{eventId}/queue/place", Holder, &[200], none),
        case(DELETE, "/events/{eventId}/queue/place", Holder, &[204], none),
        case(GET, "/events/{eventId}/queue/stream", Holder, &[200], none),
        // This request is no WebSocket handshake.
        case(GET, "/events/{eventId}/queue/socket", SignedIn, &[400], none),
        case(POST, "/events/{eventId}/waitlist", SignedIn, &[201], |_| wish()),
        case(GET, "/events/{eventId}/waitlist", Holder, &[200], none),
        case(DELETE, "/events/{eventId}/waitlist", Holder, &[204], none),
        case(
            PUT,
            "/events/{eventId}/waitlist",
            Organiser,
            &[200],
            |_| json!({"open": true, "offerSeconds": 60}),
        ),
        case(POST, "/events/{eventId}/waitlist/accept", Holder, &[200], none),
        case(GET, "/events/{eventId}/waitlist/entries", Organiser, &[200], none),
        case(
            POST,
            "/bookings",
            SignedIn,
            &[201],
            |world| json!({"eventId": world.event, "seatIds": [world.seats[2]]}),
        ),
        case(GET, "/bookings/{bookingId}", OwnerOrOrganiser, &[200], none),
        case(DELETE, "/bookings/{bookingId}", Owner, &[204], none),
        case(
            PUT,
            "/bookings/{bookingId}/buyer",
            OwnerOrOrganiser,
            &[200],
            |_| json!({"name": "Bea Berg", "phone": "+46 70 123 45 67"}),
        ),
        case(POST, "/bookings/{bookingId}/resend", OwnerOrOrganiser, &[202, 409], none),
        case(DELETE, "/bookings/{bookingId}/buyer", OwnerOrOrganiser, &[204], none),
        case(
            POST,
            "/bookings/{bookingId}/chargebacks",
            Organiser,
            &[200],
            |_| json!({"reference": "arn-7", "amount": 80, "reason": "fraudulent"}),
        ),
        case(
            POST,
            "/bookings/{bookingId}/chargebacks/{reference}/reverse",
            Organiser,
            &[200],
            none,
        ),
        case(
            POST,
            "/bookings/{bookingId}/confirm-direct",
            OwnerOrOrganiser,
            &[200],
            |_| json!({"tender": "free"}),
        ),
        case(GET, "/bookings/{bookingId}/download", Owner, &[200], none),
        case(GET, "/bookings/{bookingId}/return-quote", OwnerOrOrganiser, &[200, 409], none),
        case(POST, "/bookings/{bookingId}/new-codes", Owner, &[200], none),
        case(GET, "/bookings/{bookingId}/purchase", OwnerOrOrganiser, &[200], none),
        case(GET, "/bookings/{bookingId}/statement.pdf", OwnerOrOrganiser, &[200], none),
        case(GET, "/bookings/{bookingId}/receipt.pdf", OwnerOrOrganiser, &[200], none),
        case(GET, "/bookings/{bookingId}/receipts", OwnerOrOrganiser, &[200], none),
        case(POST, "/bookings/{bookingId}/exchange", OwnerOrOrganiser, &[200], free_seat),
        // The world has no desk hold for another date.
        case(
            POST,
            "/bookings/{bookingId}/move",
            Seller,
            &[422],
            |world| json!({"toBookingId": world.free}),
        ),
        case(POST, "/bookings/{bookingId}/extend", Owner, &[200], none),
        case(POST, "/bookings/{bookingId}/release", Owner, &[200], |_| json!({"places": [0]})),
        case(
            POST,
            "/bookings/{bookingId}/payment",
            Owner,
            &[200],
            |_| json!({"paymentMethodId": "pm_card_visa", "amount": 160}),
        ),
        case(POST, "/bookings/{bookingId}/promotion", Owner, &[200], |_| json!({"code": "HALF"})),
        case(DELETE, "/bookings/{bookingId}/promotion", Owner, &[200], none),
        case(
            POST,
            "/bookings/{bookingId}/refund",
            OwnerOrOrganiser,
            &[200],
            |_| json!({"reason": "rain"}),
        ),
        case(
            POST,
            "/bookings/{bookingId}/refunds/{number}/settle",
            Organiser,
            &[200],
            |_| json!({"reference": "till-7"}),
        ),
        case(
            POST,
            "/tickets/redeem",
            Door,
            &[200],
            |world| json!({"code": world.code, "door": "North"}),
        ),
        case(
            POST,
            "/tickets/leave",
            Door,
            &[200],
            |world| json!({"ticketId": world.used_ticket, "door": "North"}),
        ),
        case(GET, "/tickets/{ticketId}", Owner, &[200], none),
        case(POST, "/tickets/{ticketId}/void", Organiser, &[200], |_| json!({"reason": "stolen"})),
        case(GET, "/ticket-links/{token}", All, &[200], none),
        case(GET, "/ticket-links/{token}/download", All, &[200], none),
        case(GET, "/tickets/{ticketId}/download", Owner, &[200], none),
        case(POST, "/tickets/{ticketId}/transfer", Owner, &[200], |_| json!({"userId": "zoe"})),
        case(
            POST,
            "/tickets/{ticketId}/send",
            Owner,
            &[200],
            |_| json!({"email": "ben@example.org"}),
        ),
        case(POST, "/tickets/{ticketId}/take-back", Owner, &[200], none),
        case(GET, "/events/{eventId}/transfers", All, &[200], none),
        case(PUT, "/events/{eventId}/transfers", Organiser, &[200], |_| json!({"allowed": false})),
        case(POST, "/tickets/{ticketId}/unredeem", Door, &[200], none),
        // Any caller with the secret can answer for the bank.
        case(
            POST,
            "/payments/{paymentId}/authenticate",
            SignedIn,
            &[200],
            |world| json!({"clientSecret": world.payment_secret, "success": true}),
        ),
        case(POST, "/events/{eventId}/holds", Shop, &[201], |_| super::own_shop::order(3)),
        case(
            POST,
            "/bookings/{bookingId}/attempts",
            Shop,
            &[201],
            |_| json!({"amountMinor": 8000}),
        ),
        case(
            POST,
            "/bookings/{bookingId}/checkout",
            Shop,
            &[200],
            |_| json!({"goal": "recover", "provider": "shop"}),
        ),
        case(PUT, "/bookings/{bookingId}/attempts/{attempt}/intent", Shop, &[200], intent),
        case(POST, "/bookings/{bookingId}/attempts/{attempt}/authorize", Shop, &[200], intent),
        case(POST, "/bookings/{bookingId}/attempts/{attempt}/confirm", Shop, &[200], intent),
        case(
            POST,
            "/bookings/{bookingId}/attempts/{attempt}/fail",
            Shop,
            &[200],
            |_| json!({"reason": "no funds"}),
        ),
        case(GET, "/events/{eventId}/attempts", Shop, &[200], none),
        case(GET, "/organisations/{organisationId}/attempts", Shop, &[200], none),
        case(GET, "/organisations/{organisationId}/late-charges", Shop, &[200], none),
        case(GET, "/organisations/{organisationId}/owed-refunds", Shop, &[200], none),
        case(GET, "/organisations/{organisationId}/orders/{reference}", Shop, &[200], none),
        case(GET, "/reports/sales", Organiser, &[200], none),
        case(GET, "/reports/treasurer", Organiser, &[200], none),
        case(GET, "/shifts", Seller, &[200], none),
        case(POST, "/shifts", Seller, &[201], |world| {
            world.owned(json!({"currency": "USD", "cashFloat": 100}))
        }),
        // There is no shift to close.
        case(POST, "/shifts/close", Seller, &[409], |world| {
            world.owned(json!({"currency": "USD", "counted": 100}))
        }),
        // The sandbox sends no webhooks.
        case(POST, "/webhooks/paypal", All, &[404], |_| json!({"event_type": "x"})),
        // The provider's signature is missing.
        case(POST, "/webhooks/stripe", All, &[400], |_| json!({"type": "x"})),
    ]
}
