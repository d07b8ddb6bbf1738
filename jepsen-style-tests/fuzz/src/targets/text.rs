//! Parsers of short texts: settings, query strings, headers, ids, secrets, and the values of fields.

use std::fmt::Display;
use std::net::{IpAddr, Ipv4Addr};
use std::str::FromStr;

use api_app::auth::secrets::{
    ApiKeyToken, EmailToken, InvitationToken, OrderToken, OrganisationKeyToken, RefreshToken,
};
use api_app::brand::Colour;
use api_app::delivery::webhook_sender::parse_retry_after_s;
use api_app::limits::address::{Network, resolve_forwarded};
use api_app::limits::rate_limit::{QuotaSetting, StoreConfig};
use api_app::money::payment::refund_note::Note;
use api_app::organisations;
use api_app::pictures::Picture;
use api_app::shops::recovery::Cursor;
use api_base::i18n::Language;
use api_base::money::Decimal;
use api_base::phone::PhoneNumber;
use api_base::position::position;
use api_base::query::Query;
use api_base::secret::Secret;
use api_base::time;
use api_domain::places::AreaId;
use api_http::{bearer, cache, card_in_text, gzip};
use api_routes::orders::user_bookings;
use api_search::SearchQuery;
use http::{HeaderMap, HeaderName, HeaderValue};
use rowlock_client::plan::csv::ColumnMapping;
use rowlock_client::plan::prices::PriceRule;
use rowlock_client::plan::table::Mapping;
use rowlock_client::plan::{orders, season};
use rowlock_cluster_backup::time::At;
use rowlock_cluster_base::socket::Server;
use rowlock_cluster_import::sale::SaleRule;
use rowlock_cluster_import::venue_rule::VenueRule;
use rowlock_node::config::{ClusterId, Peers};
use rowlock_proto::log::Filter;
use rowlock_proto::lost_sales::LostSale;
use rowlock_proto::{BookingId, BookingReference, EventId, OrganisationId, SeatId};
use rowlock_tls::RevokedName;
use rowlock_tls::token::Token;

use super::{Checked, Parser, any_accepts, must, texts};

const NOW_S: u64 = 1_700_000_000;
const ZONE: &str = "Europe/Berlin";

fn parses<T: FromStr>(text: &str) -> bool {
    text.parse::<T>().is_ok()
}

pub(super) fn settings() -> Vec<Vec<u8>> {
    texts(&[
        "10.0.0.0/8",
        "fd00::/64",
        "user=100/1m",
        "redis://shop:secret@cache.example.org:6379/1",
        "info,rowlock_node=debug",
        "1=node-1:7001,2=[::1]:7002",
        "000102030405060708090a0b0c0d0e0f",
        "[::1]:9092",
        "section=Block,row=Reihe,seat=Nr",
        "date=Datum,name=Titel",
        "Stalls=80,Circle=45.50",
        "base=90,step=-10",
        "90d-before",
        "Main Hall=2000;Studio=99",
        "2026-12-21T14:02:00[Europe/Berlin]",
    ])
}

/// Reads the input as the value of each flag that has a syntax of its own.
pub(super) fn setting(input: &[u8]) -> Checked {
    const PARSERS: &[Parser] = &[
        parses::<Network>,
        parses::<QuotaSetting>,
        // This makes no connection.
        |text| StoreConfig::new(&Secret::new(text), None).is_ok(),
        parses::<Filter>,
        parses::<Peers>,
        parses::<ClusterId>,
        |text| Server::parse(text, 9_092).is_some(),
        parses::<ColumnMapping>,
        |text| Mapping::parse(text, orders::FIELDS).is_ok(),
        |text| season::parse_columns(text).is_ok(),
        parses::<PriceRule>,
        parses::<SaleRule>,
        parses::<VenueRule>,
        parses::<At>,
    ];
    Ok(any_accepts(PARSERS, input))
}

pub(super) fn join_tokens() -> Vec<Vec<u8>> {
    let block = |label: &str| format!("-----BEGIN {label}-----\nAAAA\n-----END {label}-----\n");
    let head = "cluster=00ff\nnode=4\nlisten=node-4:7001\njoin=node-1:7001,node-2:7001\n";
    let pem = [block("CERTIFICATE"), block("PRIVATE KEY"), block("CERTIFICATE")].concat();
    vec![head.as_bytes().to_vec(), format!("{head}{pem}").into_bytes()]
}

/// Reads the input as a join token, and as a list of revoked names. Both are text around PEM blocks.
pub(super) fn join_token(input: &[u8]) -> Checked {
    const PARSERS: &[Parser] =
        &[parses::<Token>, |text| RevokedName::all_in(text).is_ok_and(|names| !names.is_empty())];
    Ok(any_accepts(PARSERS, input))
}

pub(super) fn query_strings() -> Vec<Vec<u8>> {
    texts(&[
        "q=dvo%C5%99%C3%A1k+live&city=new-york&category=music&page=2&limit=20",
        "date_from=2027-12-01&date_to=2027-12-31T23:00:00Z&price_min=1&price_max=200.50&sort=price",
        "near=52.52,13.405&radius_km=100&sort=distance&facets=true",
        "group=run&cursor=&organisation=",
    ])
}

pub(super) fn query_string(input: &[u8]) -> Checked {
    let Ok(text) = std::str::from_utf8(input) else { return Ok(false) };
    let Ok(query) = Query::parse(text) else { return Ok(false) };
    Ok(SearchQuery::parse(&query, NOW_S * 1_000).is_ok())
}

pub(super) fn header_lists() -> Vec<Vec<u8>> {
    texts(&[
        "x-forwarded-for: 203.0.113.7, [2001:db8::1], 10.0.0.2:4711",
        "authorization: Bearer abc\naccept-encoding: br, gzip;q=0.5\nif-none-match: W/\"7\", \"8\"",
        "cookie: a=b; c=d\naccept-language: fr-CH, de-AT;q=0.9, *;q=0.1",
        "retry-after: Tue, 24 Nov 2026 19:30:00 GMT",
        "rowlock-shard: 3\nrowlock-term: 2\nrowlock-index: 70\nrowlock-revision: 1000\n\
         rowlock-log-time: 2026-11-24T19:30:00Z\nrowlock-age-ms: 40",
    ])
}

/// Reads the input as headers, one on each line.
pub(super) fn header_list(input: &[u8]) -> Checked {
    let mut headers = HeaderMap::new();
    for line in String::from_utf8_lossy(input).lines().take(100) {
        let Some((name, value)) = line.split_once(": ") else { continue };
        if let (Ok(name), Ok(value)) = (HeaderName::from_str(name), HeaderValue::from_str(value)) {
            headers.append(name, value);
        }
    }

    let proxies = ["10.0.0.0/8".parse::<Network>().map_err(|_| "invalid network".to_owned())?];
    let proxy = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
    let stranger = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
    let claimed = resolve_forwarded(stranger, &headers, &proxies);
    must(claimed == stranger, "a client that is not a proxy chose its own address")?;

    let understood = [
        resolve_forwarded(proxy, &headers, &proxies) != proxy,
        bearer::bearer_token(&headers).is_some(),
        gzip::is_accepted(&headers),
        cache::matches_etag(&headers, "\"7\""),
        Language::from_headers(&headers).is_some(),
        parse_retry_after_s(&headers, NOW_S).is_some(),
        position(&headers).is_some(),
    ];
    Ok(understood.contains(&true))
}

pub(super) fn ids() -> Vec<Vec<u8>> {
    let event = EventId(u128::MAX / 3);
    let (seat, area) = (SeatId::new(event, 11).to_string(), AreaId::new(event, 2).to_string());
    let ids = [event.to_string(), seat, area, "BKG-0123456789AB".to_owned()];
    ids.map(String::into_bytes).into()
}

/// The ids of 128 bits share their parser, so `EventId` stands for all.
pub(super) fn id(input: &[u8]) -> Checked {
    let Ok(text) = std::str::from_utf8(input) else { return Ok(false) };
    let accepted = [
        round_trips::<EventId>(text)?,
        round_trips::<SeatId>(text)?,
        round_trips::<AreaId>(text)?,
        round_trips::<BookingReference>(text)?,
    ];
    Ok(accepted.contains(&true))
}

fn round_trips<T: FromStr + Display>(text: &str) -> Checked {
    let rewrite = |text: &str| text.parse::<T>().ok().map(|id| id.to_string());
    let Some(written) = rewrite(text) else { return Ok(false) };
    must(rewrite(&written).as_ref() == Some(&written), "an id changed when it was read again")?;
    Ok(true)
}

pub(super) fn secrets() -> Vec<Vec<u8>> {
    // In Base64, 64 bytes take 86 characters, and 48 bytes take 64.
    let kinds =
        [("rwr1", 86), ("rwk1", 86), ("rwo1", 86), ("rwi1", 86), ("rwl1", 64), ("rwb1", 64)];
    kinds.map(|(prefix, length)| format!("{prefix}.{}", "A".repeat(length)).into_bytes()).into()
}

/// A text is at most one kind of secret, and a secret has only one text.
pub(super) fn secret(input: &[u8]) -> Checked {
    let Ok(text) = std::str::from_utf8(input) else { return Ok(false) };
    let readings = [
        RefreshToken::parse(text).map(|token| token.text()),
        ApiKeyToken::parse(text).map(|token| token.text()),
        OrganisationKeyToken::parse(text).map(|token| token.text()),
        InvitationToken::parse(text).map(|token| token.text()),
        EmailToken::parse(text).map(|token| token.text()),
        OrderToken::parse(text).map(|token| token.text()),
    ];
    let written: Vec<String> = readings.into_iter().flatten().collect();
    must(written.len() <= 1, "a text is two kinds of secret")?;
    must(written.iter().all(|again| again == text), "a secret has two texts")?;
    Ok(!written.is_empty())
}

pub(super) fn fields() -> Vec<Vec<u8>> {
    let (event, booking) = (EventId(9), BookingId(7));
    texts(&[
        "2027-03-27",
        "2027-03-27T19:30",
        "2027-03-27T19:30:00+01:00",
        "+49 (0)30 1234-567",
        "79.50",
        "1.5e2",
        "#2288cc",
        "card 4242 4242 4242 4242",
        "0,2/4",
        &format!("{event}.{booking}"),
        &format!("1700000000000.{booking}"),
        &format!("2.{}", OrganisationId(5)),
        "000102030405060708090a0b0c0d0e0f-1200x630.jpg",
        &format!("open pi_1 {booking} 7950 EUR 1700000000000 a note"),
    ])
}

/// Reads the input as each kind of value that a request, a provider or a stored attribute has as text.
pub(super) fn field(input: &[u8]) -> Checked {
    const PARSERS: &[Parser] = &[
        |text| time::parse_bound(text, true).is_some(),
        |text| time::parse_local(text, ZONE).is_some(),
        |text| time::admission_window(text, ZONE).is_some(),
        |text| PhoneNumber::parse(text).is_some(),
        |text| Decimal::from_text(text).minor("EUR").is_ok(),
        |text| Decimal::from_text(text).rate().is_ok(),
        |text| Colour::parse(text).is_some(),
        card_in_text,
        |text| Note::parse(text).is_some(),
        parses::<Cursor>,
        |text| user_bookings::parse_cursor(text).is_ok(),
        |text| organisations::parse_cursor(text, 3).is_ok(),
        |text| Picture::parse(text).is_some(),
        |text| LostSale::decode("0", text).is_some(),
    ];
    Ok(any_accepts(PARSERS, input))
}
