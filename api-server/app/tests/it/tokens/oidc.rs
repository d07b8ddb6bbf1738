//! Tests of `src/tokens/oidc.rs`.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ed25519_dalek::SigningKey;
use futures_util::future::BoxFuture;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rowlock_api_server_app::tokens::oidc::{
    DocumentFetcher, Error, Issuers, Profile, unverified_claims,
};
use rowlock_api_server_app::tokens::{Invalid, PKCS8_HEAD};
use serde_json::{Value, json};

const ISSUER: &str = "https://id.example/realm";

#[derive(Debug, Default)]
struct Web {
    documents: Mutex<BTreeMap<String, Value>>,
    asked: AtomicU32,
}

impl DocumentFetcher for Web {
    fn get<'a>(&'a self, url: &'a str) -> BoxFuture<'a, Result<Vec<u8>, String>> {
        self.asked.fetch_add(1, Ordering::Relaxed);
        let found = self.documents.lock().unwrap().get(url).map(ToString::to_string);
        Box::pin(async move { found.map(String::into_bytes).ok_or("404".to_owned()) })
    }
}

fn key(seed: u8) -> SigningKey {
    SigningKey::from_bytes(&[seed; 32])
}

fn jwk(kid: &str, seed: u8) -> Value {
    let x = URL_SAFE_NO_PAD.encode(key(seed).verifying_key().as_bytes());
    json!({"kty": "OKP", "crv": "Ed25519", "use": "sig", "alg": "EdDSA", "kid": kid, "x": x})
}

fn web_with_keys(keys: &Value) -> Arc<Web> {
    let web = Web::default();
    let configuration = format!("{ISSUER}/.well-known/openid-configuration");
    // Azure AD B2C has a query in the address of its keys.
    let jwks = "https://id.example/keys?p=b2c_1_sign_in";
    web.documents
        .lock()
        .unwrap()
        .insert(configuration, json!({"issuer": ISSUER, "jwks_uri": jwks}));
    web.documents.lock().unwrap().insert(jwks.to_owned(), json!({"keys": keys}));
    Arc::new(web)
}

fn issuers(web: &Arc<Web>) -> Issuers {
    let documents: Arc<dyn DocumentFetcher> = Arc::<Web>::clone(web);
    Issuers::new(&[ISSUER.to_owned()], vec!["shop".to_owned()], documents).unwrap()
}

fn token(kid: &str, seed: u8, changes: &Value) -> String {
    let now = api_base::time::now_ms() / 1_000;
    let mut claims = json!({"iss": ISSUER, "aud": "shop", "sub": "ann", "exp": now + 60});
    for (name, value) in changes.as_object().unwrap() {
        claims[name] = value.clone();
    }
    let mut header = Header::new(Algorithm::EdDSA);
    header.kid = Some(kid.to_owned()).filter(|kid| !kid.is_empty());
    let mut der = PKCS8_HEAD.to_vec();
    der.extend_from_slice(key(seed).as_bytes());
    jsonwebtoken::encode(&header, &claims, &EncodingKey::from_ed_der(&der)).unwrap()
}

#[tokio::test]
async fn a_token_of_a_known_issuer_names_its_user() {
    let web = web_with_keys(&json!([jwk("a", 1)]));
    let issuers = issuers(&web);
    for _ in 0..3 {
        let user = issuers.verify(&token("a", 1, &json!({}))).await.unwrap();
        assert_eq!(user.subject, "https://id.example/realm#ann");
        assert_eq!(user.profile, Profile::default());
    }
    let extra_claims = json!({"given_name": "Ann", "family_name": 7, "email": "ann@id.example", "email_verified": true});
    let Profile { first_name, last_name, email, email_verified, .. } =
        issuers.verify(&token("a", 1, &extra_claims)).await.unwrap().profile;
    assert_eq!((first_name.as_str(), last_name.as_str()), ("Ann", ""));
    assert_eq!((email.as_deref(), email_verified), (Some("ann@id.example"), Some(true)));
    assert_eq!(web.asked.load(Ordering::Relaxed), 2, "keys are kept");
}

#[tokio::test]
async fn token_without_kid_is_accepted_if_the_issuer_has_one_key() {
    let mut nameless = jwk("", 1);
    nameless.as_object_mut().unwrap().remove("kid");
    let two = json!([jwk("a", 1), jwk("b", 2)]);
    for (keys, good) in [(json!([nameless]), true), (json!([jwk("a", 1)]), true), (two, false)] {
        let issuers = issuers(&web_with_keys(&keys));
        assert_eq!(issuers.verify(&token("", 1, &json!({}))).await.is_ok(), good, "{keys}");
        assert_eq!(issuers.verify(&token("", 3, &json!({}))).await, Err(Invalid::Forged));
    }
}

#[tokio::test]
async fn token_with_wrong_claims_or_key_is_rejected() {
    let web = web_with_keys(&json!([jwk("a", 1), {"kty": "oct", "k": "c2VjcmV0", "kid": "s"}]));
    let issuers = issuers(&web);
    let now = api_base::time::now_ms() / 1_000;
    let long = "x".repeat(300);
    for changes in [
        json!({"aud": "another"}),
        json!({"aud": null}),
        json!({"iss": "https://evil.example"}),
        json!({"iss": format!("{ISSUER}/")}),
        json!({"sub": ""}),
        json!({"sub": long}),
        json!({"sub": null}),
        json!({"exp": null}),
        json!({"nbf": now + 600}),
    ] {
        let verdict = issuers.verify(&token("a", 1, &changes)).await;
        assert_eq!(verdict, Err(Invalid::Forged), "{changes}");
    }
    let expired = issuers.verify(&token("a", 1, &json!({"exp": now - 60}))).await;
    assert_eq!(expired, Err(Invalid::Expired));
    assert_eq!(issuers.verify(&token("a", 2, &json!({}))).await, Err(Invalid::Forged));
    assert_eq!(issuers.verify(&token("b", 1, &json!({}))).await, Err(Invalid::Forged));
}

/// A public key must not be accepted as a secret, nor a missing signature as a valid one.
#[tokio::test]
async fn token_with_a_disallowed_algorithm_is_rejected() {
    let issuers =
        issuers(&web_with_keys(&json!([jwk("a", 1), {"kty": "oct", "k": "c2VjcmV0", "kid": "s"}])));
    let good = token("a", 1, &json!({}));
    let payload = good.split('.').nth(1).unwrap();
    let claims: Value = unverified_claims(&good).unwrap();
    let public = key(1).verifying_key().to_bytes();
    for (kid, secret) in [("a", public.as_slice()), ("s", b"secret")] {
        let mut header = Header::new(Algorithm::HS256);
        header.kid = Some(kid.to_owned());
        let key = EncodingKey::from_secret(secret).unwrap();
        let forged = jsonwebtoken::encode(&header, &claims, &key);
        assert_eq!(issuers.verify(&forged.unwrap()).await, Err(Invalid::Forged), "{kid}");
    }
    let none = URL_SAFE_NO_PAD.encode(r#"{"alg":"none","kid":"a"}"#);
    let verdict = issuers.verify(&format!("{none}.{payload}.")).await;
    assert_eq!(verdict, Err(Invalid::Forged));
    let critical = URL_SAFE_NO_PAD.encode(r#"{"alg":"EdDSA","kid":"a","crit":["b64"]}"#);
    let signature = good.rsplit('.').next().unwrap();
    let verdict = issuers.verify(&format!("{critical}.{payload}.{signature}")).await;
    assert_eq!(verdict, Err(Invalid::Forged));
}

#[tokio::test]
async fn unknown_kids_do_not_cause_repeated_fetches() {
    let web = web_with_keys(&json!([jwk("a", 1)]));
    let issuers = issuers(&web);
    for number in 0..50 {
        let strange = token(&format!("k{number}"), 1, &json!({}));
        assert_eq!(issuers.verify(&strange).await, Err(Invalid::Forged));
    }
    assert_eq!(web.asked.load(Ordering::Relaxed), 2);
    // An issuer that is down isn't asked often either, and its known keys stay valid.
    web.documents.lock().unwrap().clear();
    assert!(issuers.verify(&token("a", 1, &json!({}))).await.is_ok());
}

#[test]
fn issuers_require_a_valid_url_and_an_audience() {
    let documents: Arc<dyn DocumentFetcher> = Arc::new(Web::default());
    let make = |issuer: &str, audiences: Vec<String>| {
        Issuers::new(&[issuer.to_owned()], audiences, Arc::clone(&documents))
    };
    let shop = || vec!["shop".to_owned()];
    assert!(make("https://id.example", shop()).is_ok());
    assert!(make("http://127.0.0.1:9000/realm", shop()).is_ok());
    assert!(matches!(make("https://id.example", Vec::new()), Err(Error::NoAudience)));
    for wrong in ["", "id.example", "http://id.example", "https://", "https://id.example?x"] {
        assert!(matches!(make(wrong, shop()), Err(Error::Address(_))), "{wrong}");
    }
}
