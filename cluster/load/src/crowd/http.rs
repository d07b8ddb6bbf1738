//! Requests of one person, repeated while the servers are busy, as a browser's user would.

use std::time::Duration;

use reqwest::{Method, Response, StatusCode};
use rowlock_client::key;
use serde_json::Value;

use super::now_ms;

const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// A person's client of one API server.
#[derive(Clone, Debug)]
pub struct Caller {
    pub http: reqwest::Client,
    /// Base URL of the API.
    pub base: String,
    pub token: String,
    /// Time after which nothing is tried again.
    pub until_ms: u64,
}

impl Caller {
    /// Sends a request. Returns `None` if the servers gave no answer in time.
    pub async fn ask(&self, method: Method, path: &str, body: Option<&Value>) -> Option<Response> {
        // One key for all tries, so that the request takes effect only once.
        let key = key::request_key().to_string();
        loop {
            let url = format!("{}{path}", self.base);
            let request = self.http.request(method.clone(), url).bearer_auth(&self.token);
            let request = request.header("Idempotency-Key", &key);
            let request = match body {
                Some(body) => request.json(body),
                None => request,
            };
            let mut pause = PAUSE;
            if let Ok(answer) = request.send().await {
                let busy = [StatusCode::SERVICE_UNAVAILABLE, StatusCode::TOO_MANY_REQUESTS];
                if !busy.contains(&answer.status()) {
                    return Some(answer);
                }
                let after = answer.headers().get("retry-after").and_then(|it| it.to_str().ok());
                let after = after.and_then(|it| it.parse().ok()).map_or(PAUSE, Duration::from_secs);
                pause = after.clamp(PAUSE, PAUSE_MAX);
            }
            if now_ms() >= self.until_ms {
                return None;
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// The same for an answer in JSON, with its status.
    pub async fn json(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Option<(u16, Value)> {
        let answer = self.ask(method, path, body).await?;
        let status = answer.status().as_u16();
        Some((status, answer.json().await.unwrap_or_default()))
    }
}
