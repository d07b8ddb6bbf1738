//! A stand-in for the keys of an OpenID Connect issuer.

use std::sync::Arc;

use api_app::tokens::oidc::{DocumentFetcher, Issuers};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ed25519_dalek::SigningKey;
use futures_util::future::BoxFuture;
use serde_json::json;

pub(crate) const ISSUER: &str = "https://id.example";
pub(crate) const SEED: [u8; 32] = [3; 32];

#[derive(Debug)]
pub(crate) struct Web;

impl DocumentFetcher for Web {
    fn get<'a>(&'a self, url: &'a str) -> BoxFuture<'a, Result<Vec<u8>, String>> {
        let x = URL_SAFE_NO_PAD.encode(SigningKey::from_bytes(&SEED).verifying_key().as_bytes());
        let document = match url {
            "https://id.example/.well-known/openid-configuration" => {
                json!({"issuer": ISSUER, "jwks_uri": "https://id.example/keys?p=sign-in"})
            }
            "https://id.example/keys?p=sign-in" => {
                json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "k1", "x": x}]})
            }
            _ => return Box::pin(async { Err("404".to_owned()) }),
        };
        Box::pin(async move { Ok(document.to_string().into_bytes()) })
    }
}

pub(crate) fn issuers() -> Issuers {
    Issuers::new(&[ISSUER.to_owned()], vec!["shop".to_owned()], Arc::new(Web)).unwrap()
}
