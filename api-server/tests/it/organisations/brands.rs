//! An organisation's own shop: pictures, colours, names, link previews and notices.

use std::time::Duration;

use api_app::brand::Name;
use image::{ImageFormat, Rgba, RgbaImage};
use rowlock_client::key::request_key;
use rowlock_client::subject;
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::brand_name::CLAIM;
use rowlock_facts::attributes::values::NameClaim;
use rowlock_location::Location;
use serde_json::{Value, json};

use crate::harness::{Reply, Server, pass};
use crate::support::brands::{SVG, encoded, found, halves, set_as};

async fn event_of(server: &Server, organisation: &str, mut changes: Value) -> String {
    let venue = server.venue_with(json!({"organisationId": organisation})).await;
    changes["organisationId"] = json!(organisation);
    server.event_with(&venue, changes).await
}

async fn set(server: &Server, organisation: &str, change: Value) -> Reply {
    set_as(server, "organiser", organisation, change).await
}

async fn poster(server: &Server, file: Vec<u8>) -> Reply {
    http!(server, "organiser" POST "/pictures" raw file)
}

async fn page(server: &Server, host: &str, path: &str) -> Reply {
    http!(server, anyone GET root path ["host": host])
}

async fn stored(server: &Server, url: &str) -> Vec<u8> {
    let name = url.rsplit('/').next().unwrap();
    server.app.pictures.file(name).await.unwrap().unwrap().to_vec()
}

#[tokio::test]
async fn photo_is_turned_upright_and_loses_its_metadata() {
    let server = Server::new();
    let mut photo = halves(64, 32, ImageFormat::Jpeg);
    // EXIF with one entry, "turn clockwise", and a secret after it.
    let exif = b"Exif\0\0MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0my home";
    let length = u8::try_from(exif.len() + 2).unwrap();
    photo.splice(2..2, [0xff, 0xe1, 0, length].into_iter().chain(*exif));
    let made = check!(poster(&server, photo.clone()).await => .width == 32, .height == 64);
    let file = stored(&server, made.text_at("/url")).await;
    assert!(!file.windows(4).any(|it| it == b"Exif" || it == b"home"));
    let pixels = image::load_from_memory(&file).unwrap().into_rgb8();
    assert!(pixels[(16, 4)][1] < 60 && pixels[(16, 60)][1] > 160, "the left half is on top");
    check!(poster(&server, photo).await => json == made.json);
}

#[tokio::test]
async fn poster_is_scaled_down_and_served_by_every_server_of_the_store() {
    let dir = tempfile::tempdir().unwrap();
    let [first, second] = [(); 2]
        .map(|()| Server::with(|it| it.pictures = Some(Location::open(dir.path()).unwrap())));
    let made = poster(&first, halves(2_000, 50, ImageFormat::WebP)).await;
    for (field, width) in [("/url", 1_600), ("/cardUrl", 720)] {
        let path = made.text_at(field).strip_prefix("https://shop.example").unwrap();
        check!(page(&second, "shop.example", path).await
            => header["content-type"] == "image/jpeg", header["cache-control"] has "immutable");
        assert_eq!(image::load_from_memory(&stored(&second, path).await).unwrap().width(), width);
    }
    std::fs::write(dir.path().join("notes.txt"), "not a picture").unwrap();
    check!(page(&second, "shop.example", "/pictures/notes.txt").await => 404);
}

#[tokio::test]
async fn huge_foreign_and_broken_files_are_refused_and_store_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::with(|it| it.pictures = Some(Location::open(dir.path()).unwrap()));
    let jpeg = halves(64, 64, ImageFormat::Jpeg);
    // The header promises 10,000 × 10,000 pixels, so a refusal for its size comes from the header alone.
    let mut huge = jpeg.clone();
    let frame = huge.windows(2).position(|it| it == [0xff, 0xc0]).unwrap();
    huge[frame + 5..frame + 9].copy_from_slice(&[0x27, 0x10, 0x27, 0x10]);
    check!(poster(&server, huge).await => 413 "too-large", has "10000 × 10000");
    check!(poster(&server, SVG.into()).await => 415 "unsupported-media-type", has "SVG");
    for other in [&b""[..], b"GIF89a\x01\0\x01\0", b"%PDF-1.7"] {
        check!(poster(&server, other.to_vec()).await => 415 "unsupported-media-type");
    }
    for whole in [jpeg, halves(64, 64, ImageFormat::Png)] {
        check!(poster(&server, whole[..whole.len() - 40].to_vec()).await => 422 "invalid");
    }
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    let without = Server::with(|it| it.pictures = None);
    check!(poster(&without, SVG.into()).await => has "--pictures");
}

#[tokio::test]
async fn logo_can_be_seen_on_white_and_be_removed() {
    let server = Server::new();
    let organisation = found(&server, "Quay").await;
    // Returns the brightness of the transparent corner in print.
    let corner = async |ink: u8| {
        let dot = |x, y| Rgba([ink, ink, ink, if x > 16 && y > 16 { 255 } else { 0 }]);
        let logo = encoded(RgbaImage::from_fn(32, 32, dot), ImageFormat::Png);
        http!(server, "organiser" PUT "/organisations/{organisation}/logo" raw logo => 200);
        let brand = server.app.brand(organisation.parse().ok()).await;
        let printed = server.app.pictures.logo_for_print(&brand.logo).await.unwrap();
        image::load_from_memory(&printed.jpeg).unwrap().into_rgb8()[(0, 0)][0]
    };
    assert!(corner(0).await > 240 && corner(255).await < 60);
    http!(server, "organiser" DELETE "/organisations/{organisation}/logo" => 200, .logoUrl == null);
}

#[tokio::test]
async fn bad_setting_is_refused_and_changes_nothing() {
    let server = Server::new();
    let organisation = found(&server, "Quay").await;
    check!(set(&server, &organisation, json!({"colour": "yellow", "slug": "quay"})).await
        => 422 "invalid");
    for (field, value) in [
        ("colour", "red;}"),
        ("headerColour", "#12345"),
        ("slug", "a/b"),
        ("slug", organisation.as_str()),
        ("host", "https://quay.example"),
        ("host", "127.0.0.1"),
        ("website", "javascript:alert(1)"),
        ("about", "a\0b"),
    ] {
        check!(set_as(&server, "admin", &organisation, json!({field: value})).await => 422 "invalid", .field == field);
    }
    check!(set(&server, &organisation, json!({"colour": "#ffcc00"})).await
        => .colour == "#ffcc00", .pageUrl == format!("https://shop.example/o/{organisation}"));
    http!(server, anyone GET root "/o/{organisation}" => has "--fill: #ffcc00; --fill-ink: #000");
}

#[tokio::test]
async fn name_belongs_to_one_organisation_until_it_gives_it_up() {
    let server = Server::with(|it| it.other_hosts = vec!["Old.Example".to_owned()]);
    let (quay, apex) = (found(&server, "Quay").await, found(&server, "Apex").await);
    let wanted = json!({"host": "tickets.quay.example"});
    let both = tokio::join!(
        set_as(&server, "admin", &quay, wanted.clone()),
        set_as(&server, "admin", &apex, wanted.clone())
    );
    let mut statuses = [both.0.status, both.1.status];
    statuses.sort();
    assert_eq!(statuses, [200, 409]);
    let (winner, loser) = if both.0.status == 200 { (quay, apex) } else { (apex, quay) };
    for host in ["TICKETS.quay.example.", "shop.example", "old.example"] {
        check!(set_as(&server, "admin", &loser, json!({"slug": "stage", "host": host})).await
            => 409 "already-exists", .field == "host");
    }
    // The refused changes have not kept their short name.
    check!(set(&server, &winner, json!({"slug": "Stage", "host": ""})).await => 200);
    check!(set(&server, &loser, json!({"slug": "stage"})).await => 409 "already-exists");
    check!(set_as(&server, "admin", &loser, wanted).await => 200);
}

#[tokio::test]
async fn only_an_administrator_sets_a_host_name_and_an_owner_may_keep_or_remove_it() {
    let server = Server::new();
    let quay = found(&server, "Quay").await;
    let wanted = json!({"host": "quay.shop.example"});
    check!(set(&server, &quay, json!({"slug": "quay", "host": "quay.example"})).await
        => 403 "not-allowed", has "ask the operator");
    check!(page(&server, "shop.example", "/o/quay").await => 404);
    check!(set_as(&server, "admin", &quay, wanted.clone()).await => 200);
    check!(set(&server, &quay, json!({"host": "quay.example"})).await => 403 "not-allowed");
    check!(set(&server, &quay, wanted.clone()).await => .host == "quay.shop.example");
    check!(set(&server, &quay, json!({"host": ""})).await => 200, .host == null);
    check!(set(&server, &quay, wanted).await => 403 "not-allowed");
}

#[tokio::test]
async fn posters_and_logos_share_the_daily_budget_of_their_organisation() {
    let server = Server::new();
    let (quay, apex) = (found(&server, "Quay").await, found(&server, "Apex").await);
    for _ in 0..200 {
        http!(server, "organiser" POST "/pictures?organisationId={quay}" raw SVG => 415);
    }
    http!(server, "organiser" POST "/pictures?organisationId={quay}" raw SVG => 429 "rate-limited");
    http!(server, "organiser" PUT "/organisations/{quay}/logo" raw SVG => 429 "rate-limited");
    http!(server, "organiser" POST "/pictures?organisationId={apex}" raw SVG => 415);
}

#[tokio::test]
async fn only_requests_for_pictures_that_miss_the_cache_are_limited() {
    let server = Server::rate_limited();
    let made = poster(&server, halves(30, 20, ImageFormat::Png)).await;
    let known = made.text_at("/url").strip_prefix("https://shop.example").unwrap();
    check!(page(&server, "shop.example", known).await => 200);
    let (unknown, mut misses) = (format!("/pictures/{}-1x1.jpg", "0".repeat(32)), 1);
    while page(&server, "shop.example", &unknown).await.status != 429 {
        misses += 1;
        assert!(misses < 20_000, "nothing is limited");
    }
    assert!(misses >= 300, "{misses}");
    check!(page(&server, "shop.example", known).await => 200);
    check!(page(&server, "shop.example", "/sign-in").await => 200);
}

#[tokio::test]
async fn claim_of_an_interrupted_change_leads_nowhere_and_expires() {
    let server = Server::new();
    let (quay, apex) = (found(&server, "Quay").await, found(&server, "Apex").await);
    let claim = async |since_ms: u64| {
        let patch = Patch::default()
            .set(CLAIM, NameClaim { organisation: quay.parse().unwrap(), since_ms });
        let set = server.app.set_attributes(
            Name::Slug.holder("stage"),
            patch,
            subject::user_id("x"),
            request_key(),
        );
        set.await.unwrap();
    };
    claim(api_base::time::now_ms()).await;
    check!(page(&server, "shop.example", "/o/stage").await => 404);
    check!(set(&server, &apex, json!({"slug": "stage"})).await => 409 "already-exists");
    claim(0).await;
    check!(set(&server, &quay, json!({"slug": "stage"})).await => 200);
    // A claim that is in use never expires.
    claim(0).await;
    check!(set(&server, &apex, json!({"slug": "stage"})).await => 409 "already-exists");
    check!(set(&server, &quay, json!({"slug": ""})).await => 200);
    claim(0).await;
    check!(set(&server, &apex, json!({"slug": "stage"})).await => 200);
}

#[tokio::test]
async fn own_host_name_shows_only_its_organisation() {
    const HOST: &str = "tickets.quay.example";
    let server = Server::new();
    let (quay, apex) = (found(&server, "Quay <b>").await, found(&server, "Apex").await);
    set_as(&server, "admin", &quay, json!({"host": HOST, "slug": "quay", "about": "\"Plays\""}))
        .await;
    let own = event_of(&server, &quay, json!({"name": "The Tempest"})).await;
    let other = event_of(&server, &apex, json!({"name": "Hamlet"})).await;
    server.until("/events/search", |it| it.text.contains(&own) && it.text.contains(&other)).await;
    for (host, path) in [("Tickets.Quay.example:443", "/"), ("shop.example", "/o/quay")] {
        check!(page(&server, host, path).await => has "The Tempest", lacks ["Hamlet", "Quay <b>", "Rowlock"],
            has r#"og:description" content="&quot;Plays&quot;""#,
            has r#"canonical" href="https://tickets.quay.example/""#);
    }
    check!(page(&server, HOST, "/sign-in").await => has "· Quay &lt;b&gt;</title>");
    http!(server, anyone GET root "/lost" ["host": HOST, "accept": "text/html"] => has "Page not found · Quay");
    check!(page(&server, HOST, &format!("/events/{other}")).await
        => header["location"] == format!("https://shop.example/events/{other}"));
    check!(page(&server, "unknown.example", "/").await => has "Hamlet");

    // A link keeps the brand on the buyer's own pages, and can't change it anywhere else.
    let my_tickets = format!("/bookings?shop={apex}");
    check!(page(&server, "shop.example", &format!("/o/{apex}")).await => has my_tickets);
    http!(server, anyone GET root my_tickets ["host": "shop.example"] => has "· Apex</title>");
    http!(server, anyone GET root "/?shop={apex}" ["host": "shop.example"] => has "· Rowlock</title>");
    http!(server, anyone GET root my_tickets ["host": HOST] => has "· Quay &lt;b&gt;</title>");

    // A payment provider returns the buyer to the installation, which has none of their cookies.
    let booking = server.book(&own, "alice").await;
    let path = format!("/paid?booking={}", booking.text_at("/bookingId"));
    check!(page(&server, "shop.example", &path).await => header["location"] == format!("https://{HOST}{path}"));
    check!(page(&server, HOST, &path).await => header["location"] starts "/sign-in");

    set(&server, &quay, json!({"host": ""})).await;
    pass(Duration::from_secs(6)).await;
    check!(page(&server, HOST, "/").await => has "Hamlet");
}

#[tokio::test]
async fn large_white_logo_on_transparent_black_gets_a_dark_ground() {
    let server = Server::new();
    let organisation = found(&server, "Quay").await;
    for width in [900, 1_500, 2_000] {
        let stripes = |x, _| Rgba([if x > 100 && x % 23 < 11 { 255 } else { 0 }; 4]);
        let logo = encoded(RgbaImage::from_fn(width, 20, stripes), ImageFormat::Png);
        let brand =
            http!(server, "organiser" PUT "/organisations/{organisation}/logo" raw logo => 200);
        let logo = image::load_from_memory(&stored(&server, brand.text_at("/logoUrl")).await);
        assert_eq!(logo.unwrap().into_rgba8()[(0, 0)].0, [0x1b, 0x1a, 0x21, 0xff], "{width}");
    }
}

async fn check_colour(file: &[u8], expected: [u8; 3]) {
    let server = Server::new();
    let made = check!(poster(&server, file.to_vec()).await => 201);
    let picture = image::load_from_memory(&stored(&server, made.text_at("/url")).await);
    let seen = picture.unwrap().into_rgb8()[(0, 0)].0;
    assert!(seen.iter().zip(expected).all(|(seen, it)| seen.abs_diff(it) <= 12), "{seen:?}");
}

#[tokio::test]
async fn poster_with_a_colour_profile_is_converted_to_srgb() {
    check_colour(include_bytes!("../../fixtures/pictures/display-p3-green.png"), [0, 160, 80])
        .await;
}

#[tokio::test]
async fn poster_in_cmyk_gets_the_colours_of_its_print() {
    check_colour(include_bytes!("../../fixtures/pictures/cmyk-cyan.jpg"), [0, 170, 235]).await;
    check_colour(
        include_bytes!("../../fixtures/pictures/cmyk-green-with-profile.jpg"),
        [40, 120, 60],
    )
    .await;
}
