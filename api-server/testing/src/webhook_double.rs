//! A webhook endpoint on loopback whose answers a test chooses.

use axum::Router;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

/// A message that came in. A missing header is empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    pub id: String,
    pub at: String,
    pub signature: String,
    pub body: String,
}

impl Call {
    /// Returns true if one of its signatures is made with this secret.
    pub fn is_signed_with(&self, secret: &str) -> bool {
        let Some(Ok(key)) = secret.strip_prefix("whsec_").map(|it| STANDARD.decode(it)) else {
            return false;
        };
        let mut mac = Hmac::<Sha256>::new_from_slice(&key).expect("HMAC takes any key");
        mac.update(format!("{}.{}.{}", self.id, self.at, self.body).as_bytes());
        let expected = format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()));
        self.signature.split(' ').any(|it| it == expected)
    }
}

/// Binds a free port. Returns the endpoint's URL, and the future that serves it.
pub async fn bind<F: Future<Output = StatusCode> + Send + 'static>(
    answer: impl Fn(Call) -> F + Clone + Send + Sync + 'static,
) -> std::io::Result<(String, impl Future<Output = ()>)> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let take = move |headers: HeaderMap, body: String| {
        let [id, at, signature] = ["webhook-id", "webhook-timestamp", "webhook-signature"]
            .map(|name| headers.get(name).and_then(|it| it.to_str().ok()).unwrap_or("").to_owned());
        answer(Call { id, at, signature, body })
    };
    let router = Router::new().route("/hook", post(take));
    Ok((format!("http://{}/hook", listener.local_addr()?), async move {
        axum::serve(listener, router).await.expect("axum retries failed accepts");
    }))
}
