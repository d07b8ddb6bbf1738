//! Tickets and season cards in wallets, with a fake of Google's API.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_documents::tickets::apple::{AppleWallet, MEDIA_TYPE};
use api_documents::tickets::wallet::Wallet;
use axum::extract::{Form, Path, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::routing::{patch, post};
use axum::{Json, Router};
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use serde_json::{Value, json};

use crate::harness::{Server, listen};

const KEY: &str = include_str!("../../fixtures/wallet-test-key.pem");
const PUBLIC: &str = include_str!("../../fixtures/wallet-test-key.pub.pem");
/// Two self-signed certificates for `KEY`. The second stands for Apple's intermediate one.
const CERTIFICATES: &str = include_str!("../../fixtures/wallet-test-certificates.pem");
const ISSUER: &str = "3388000000012345678";
const ORIGIN: &str = "https://shop.example";
/// Google calls this the safe length of a link's token.
const TOKEN_CHARS_MAX: usize = 1_800;
const FESTIVAL_START: &str = "2099-07-01T18:00:00Z";
const FESTIVAL_END: &str = "2099-07-06T22:00:00Z";

/// Objects that were made, by kind and id.
type Made = Arc<Mutex<BTreeMap<String, Value>>>;

fn claims(token: &str, audience: &str) -> Value {
    let mut rules = Validation::new(Algorithm::RS256);
    rules.set_audience(&[audience]);
    rules.required_spec_claims.clear();
    rules.validate_exp = false;
    let public = DecodingKey::from_rsa_pem(PUBLIC.as_bytes()).unwrap();
    jsonwebtoken::decode::<Value>(token, &public, &rules).unwrap().claims
}

fn check(headers: &HeaderMap) -> Result<(), StatusCode> {
    let good = headers.get(header::AUTHORIZATION).is_some_and(|it| it == "Bearer let-me-in");
    if good { Ok(()) } else { Err(StatusCode::UNAUTHORIZED) }
}

async fn create(
    State(made): State<Made>,
    Path(kind): Path<String>,
    headers: HeaderMap,
    Json(body): Json<Value>,
) -> Result<Json<Value>, StatusCode> {
    check(&headers)?;
    let name = format!("{kind}/{}", body["id"].as_str().unwrap());
    let mut made = made.lock().unwrap();
    if made.contains_key(&name) {
        return Err(StatusCode::CONFLICT);
    }
    made.insert(name, body.clone());
    Ok(Json(body))
}

async fn change(
    State(made): State<Made>,
    Path((kind, id)): Path<(String, String)>,
    headers: HeaderMap,
    Json(body): Json<Value>,
) -> Result<Json<Value>, StatusCode> {
    check(&headers)?;
    let mut made = made.lock().unwrap();
    let known = made.get_mut(&format!("{kind}/{id}")).ok_or(StatusCode::NOT_FOUND)?;
    *known = body;
    Ok(Json(known.clone()))
}

async fn token(Form(form): Form<BTreeMap<String, String>>) -> Json<Value> {
    assert_eq!(form["grant_type"], "urn:ietf:params:oauth:grant-type:jwt-bearer");
    let url = claims_of(&form["assertion"]);
    let scope = claims(&form["assertion"], &url)["scope"].clone();
    assert_eq!(scope, "https://www.googleapis.com/auth/wallet_object.issuer");
    Json(json!({"access_token": "let-me-in", "expires_in": 3600, "token_type": "Bearer"}))
}

/// Returns the audience of a signed assertion, which is the address that was called.
fn claims_of(assertion: &str) -> String {
    let mut rules = Validation::new(Algorithm::RS256);
    rules.validate_aud = false;
    let public = DecodingKey::from_rsa_pem(PUBLIC.as_bytes()).unwrap();
    let claims = jsonwebtoken::decode::<Value>(assertion, &public, &rules).unwrap().claims;
    claims["aud"].as_str().unwrap().to_owned()
}

/// Returns a server whose passes go to the fake.
pub(crate) async fn server_with_wallet() -> (Server, Made) {
    let made = Made::default();
    let google = Router::new()
        .route("/token", post(token))
        .route("/v1/{kind}", post(create))
        .route("/v1/{kind}/{id}", patch(change))
        .with_state(Arc::clone(&made));
    let (listener, url) = listen().await;
    tokio::spawn(async move { axum::serve(listener, google).await.unwrap() });
    let account = json!({"client_email": "wallet@example.org", "private_key_id": "k1",
        "private_key": KEY, "token_uri": format!("{url}/token")});
    let wallet = Wallet::new(&account.to_string(), ISSUER, ORIGIN, &format!("{url}/v1")).unwrap();
    (Server::with(|options| options.wallet = Some(wallet)), made)
}

#[tokio::test]
async fn save_link_is_short_and_pass_follows_event_changes() {
    let (server, made) = server_with_wallet().await;
    let venue = server.venue().await;
    // A name may be this many bytes long.
    let name = "第九".repeat(42);
    let event = server.event_with(&venue, json!({"name": name})).await;
    let paid = server.buy(&event, "alice").await;
    let ticket = paid.text_at("/tickets/0/ticketId");
    let pass = format!("{ISSUER}.{ticket}.0");
    for date in ["2099-12-15T19:00:00Z", "2099-12-16T19:00:00Z"] {
        http!(server, "organiser" PATCH "/events/{event}" {"date": date} => 200);
        let link = http!(server, "alice" GET "/tickets/{ticket}/download?format=google-wallet"
            => 200);
        let saved = link.text_at("/saveUrl").strip_prefix("https://pay.google.com/gp/v/save/");
        let token = saved.unwrap();
        assert!(token.len() < TOKEN_CHARS_MAX, "{} characters", token.len());
        check!(claims(token, "google") => .payload == {"eventTicketObjects": [{"id": pass}]}, .origins == [ORIGIN]);
        let made = made.lock().unwrap();
        let object = check!(&made[&format!("eventTicketObject/{pass}")]
            => .barcode.value == paid.at("/tickets/0/code"));
        let class = &made[&format!("eventTicketClass/{}", object["classId"].as_str().unwrap())];
        check!(class => .eventName.defaultValue.value == name, .dateTime.start starts date[..10]);
    }
}

#[tokio::test]
async fn season_card_has_a_pass_for_whoever_may_see_the_card() {
    let (server, made) = server_with_wallet().await;
    let season = crate::support::seasons::Season::open(&server).await;
    let ticket = season.buy("alice", &[0, 1]).await;
    let path = format!("/bookings/{ticket}/season-pass?format=google-wallet");

    http!(server, "organiser" GET "{path}&card=1" => 409);
    http!(server, "alice" GET "{path}&card=2" => 409);
    http!(server, "alice" GET "{path}&card=1" => 200);

    let made = made.lock().unwrap();
    let (_, object) = made.iter().find(|(id, _)| id.starts_with("eventTicketObject/")).unwrap();
    check!(object => .barcode.value == ticket.at("/cards/1/code"));
}

/// Returns `pass.json`, which the archive stores uncompressed right after its name.
fn pass_json(archive: &str) -> Value {
    let (_, entry) = archive.split_once("pass.json").unwrap();
    let text = &entry[entry.find("{\"").unwrap()..];
    serde_json::Deserializer::from_str(text).into_iter::<Value>().next().unwrap().unwrap()
}

#[tokio::test]
async fn apple_pass_of_a_season_card_has_its_seat_and_its_current_code() {
    let wallet = AppleWallet::new(CERTIFICATES, KEY, Duration::ZERO).unwrap();
    let server = Server::with(|options| options.apple_wallet = Some(wallet));
    let season = crate::support::seasons::Season::open(&server).await;
    let alice = crate::support::seasons::Subscriber::new(&season, &[0, 1]).await;
    let path = format!("/bookings/{}/season-pass?format=apple-wallet&card=1", alice.booking(0));

    http!(server, "organiser" GET "{path}" => 409);
    http!(server, "bob" GET "{path}" => 404 "booking-not-found");
    let file = http!(server, "alice" GET "{path}"
        => 200, header["content-type"] == MEDIA_TYPE, has ["manifest.json", "signature"]);
    let first = pass_json(&file.text);
    check!(&first => .barcodes[0].message == alice.ticket.at("/cards/1/code"),
        .eventTicket.auxiliaryFields[*].value == ["BALCONY", "A", "2"]);

    let codes = alice.report_loss(0).await;
    let second = pass_json(&http!(server, "alice" GET "{path}" => 200).text);
    assert_eq!(second["barcodes"][0]["message"], codes[1]);
    assert_ne!(second["serialNumber"], first["serialNumber"]);
}

#[tokio::test]
async fn apple_pass_of_a_season_card_lasts_until_after_its_last_date() {
    let wallet = AppleWallet::new(CERTIFICATES, KEY, Duration::ZERO).unwrap();
    let server = Server::with(|options| options.apple_wallet = Some(wallet));
    let season = crate::support::seasons::Season::open(&server).await;
    let ticket = season.buy("alice", &[0]).await;
    let last = http!(server, anyone GET ("/events/{}", season.events[2]));

    let file =
        http!(server, "alice" GET "/bookings/{ticket}/season-pass?format=apple-wallet" => 200);

    let pass = pass_json(&file.text);
    check!(&pass => .relevantDate == null, .relevantDates len 3);
    let last_start_ms = instant(&last.json["date"]);
    assert_eq!(instant(&pass["relevantDates"][2]["date"]), last_start_ms);
    assert!(instant(&pass["expirationDate"]) >= last_start_ms + 12 * 3_600_000);
}

fn instant(time: &Value) -> u64 {
    api_base::time::parse(time.as_str().unwrap()).unwrap()
}

/// Returns the path that downloads Alice's ticket for an event that ends at `end`.
async fn download_path(server: &Server, end: &str) -> String {
    let event = server.event_with(&server.venue().await, json!({"date": FESTIVAL_START})).await;
    http!(server, "organiser" PUT "/events/{event}/times" {"endDate": end} => success);
    format!(
        "/tickets/{}/download",
        server.buy(&event, "alice").await.text_at("/tickets/0/ticketId")
    )
}

#[tokio::test]
async fn apple_pass_has_a_period_only_if_its_event_lasts_longer_than_a_day() {
    let wallet = AppleWallet::new(CERTIFICATES, KEY, Duration::ZERO).unwrap();
    let server = Server::with(|options| options.apple_wallet = Some(wallet));
    let pass_until = async |end: &str| {
        let path = download_path(&server, end).await;
        pass_json(&http!(server, "alice" GET "{path}?format=apple-wallet" => 200).text)
    };

    let evening = pass_until("2099-07-01T22:00:00Z").await;
    assert_eq!(instant(&evening["relevantDate"]), instant(&json!(FESTIVAL_START)));
    check!(&evening => .expirationDate == null);

    let festival = pass_until(FESTIVAL_END).await;
    let end_ms = instant(&json!(FESTIVAL_END));
    check!(&festival => .relevantDate == null, .relevantDates len 1);
    assert_eq!(instant(&festival["relevantDates"][0]["endDate"]), end_ms);
    assert!(instant(&festival["expirationDate"]) >= end_ms);
}

#[tokio::test]
async fn google_pass_of_a_whole_festival_has_its_end() {
    let (server, made) = server_with_wallet().await;
    let path = download_path(&server, FESTIVAL_END).await;

    http!(server, "alice" GET "{path}?format=google-wallet" => 200);

    let made = made.lock().unwrap();
    let (_, class) = made.iter().find(|(id, _)| id.starts_with("eventTicketClass/")).unwrap();
    assert_eq!(instant(&class["dateTime"]["end"]), instant(&json!(FESTIVAL_END)));
}
