//! Tests of `src/delivery/webhook_sender/mod.rs`.

use api_base::outbound::Outbound;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ed25519_dalek::SigningKey;
use http::{HeaderMap, header};
use rowlock_api_server_app::delivery::webhook_sender::message::Message;
use rowlock_api_server_app::delivery::webhook_sender::{
    RETRY_AFTER_S_MAX, Sender, Target, hmac_sha256, parse_retry_after_s,
};
use rowlock_client::types::OrganisationId;
use rowlock_client::webhooks::Endpoint;

fn sender(seeds: &[u8], outbound: Outbound, allow_http: bool) -> Sender {
    let keys: Vec<_> = seeds.iter().map(|seed| SigningKey::from_bytes(&[*seed; 32])).collect();
    Sender::new(&keys, outbound, allow_http)
}

fn target(secrets: Vec<(u128, u64)>) -> Target {
    let url = "https://example.org/hook".to_owned();
    let endpoint = Endpoint { edition: 1, url, kinds: Vec::new(), enabled: true, secrets };
    Target { organisation: OrganisationId(7), webhook: 8, endpoint }
}

/// The secret, message and signature are taken from the specification.
#[test]
fn signature_matches_the_standard_webhooks_example() {
    let secret = STANDARD.decode("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
    let body = br#"{"test": 2432232314}"#;
    let parts: [&[u8]; 5] = [b"msg_p5jXN8AQM9LWM0D4loKWxJek", b".", b"1614265330", b".", body];
    let expected = "g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=";
    assert_eq!(STANDARD.encode(hmac_sha256(&secret, &parts)), expected);
}

#[test]
fn retry_after_is_parsed_as_seconds_or_a_date() {
    let pause = |text: &str| {
        let mut headers = HeaderMap::new();
        headers.insert(header::RETRY_AFTER, text.parse().unwrap());
        parse_retry_after_s(&headers, 1_445_412_480 - 90)
    };
    assert_eq!(pause("120"), Some(120));
    assert_eq!(pause("Wed, 21 Oct 2015 07:28:00 GMT"), Some(90));
    assert_eq!(pause("Wed, 21 Oct 2009 07:28:00 GMT"), Some(0));
    assert_eq!(pause("99999999999"), Some(RETRY_AFTER_S_MAX));
    assert_eq!(pause("soon"), None);
    assert_eq!(parse_retry_after_s(&HeaderMap::new(), 0), None);
}

#[test]
fn message_is_signed_with_each_valid_secret_and_key() {
    let message = Message::test(0);
    let outbound = Outbound::new(false).unwrap();
    let (one, both) = (sender(&[1], outbound.clone(), true), sender(&[2, 1], outbound, true));
    let signed = |by: &Sender, secrets| {
        let signatures = by.signature_header(&target(secrets), &message, 10);
        signatures.split(' ').map(str::to_owned).collect::<Vec<_>>()
    };
    let old = signed(&one, vec![(1, 0)]);
    let during = signed(&one, vec![(1, 10_001), (2, 0)]);
    assert_eq!((old.len(), during.len()), (1, 2));
    assert_eq!(during[1], old[0]);
    assert_eq!(signed(&one, vec![(1, 10_000), (2, 0)]), during[..1]);
    assert_eq!(signed(&both, vec![(1, 0)])[1], old[0]);
    let secrets = [&one, &both].map(|by| by.secret_text(&target(vec![(1, 0)])));
    assert_ne!(secrets[0], secrets[1]);
}

#[test]
fn only_public_addresses_with_tls_are_endpoints() {
    let strict = sender(&[1], Outbound::public_only(false).unwrap(), false);
    assert!(strict.check("https://example.org/hook?key=1").is_ok());
    for wrong in [
        "",
        "example.org",
        "/hook",
        "http://example.org",
        "ftp://example.org",
        "https://",
        "https://user:word@example.org",
        "https://127.0.0.1/",
        "https://[::1]:8443/",
        "https://169.254.169.254/latest",
        "https://exa mple.org",
    ] {
        assert!(strict.check(wrong).is_err(), "{wrong}");
    }
    let open = sender(&[1], Outbound::new(false).unwrap(), true);
    assert!(open.check("http://127.0.0.1:9/").is_ok());
}
