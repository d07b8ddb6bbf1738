//! localstripe, a double of Stripe that others wrote, on loopback.

use std::process::Command;

use serde_json::{Value, json};

use crate::process::Process;

/// localstripe accepts any secret key, and keeps one ledger for all of them.
pub const API_KEY: &str = "sk_test_of_a_playground";

/// A running server, which is killed when this is dropped.
#[derive(Debug)]
pub struct Localstripe {
    pub url: String,
    pub http: reqwest::Client,
    _process: Process,
}

impl Localstripe {
    pub fn start(http: reqwest::Client) -> Self {
        let mut process = Process::start(&mut Command::new("../.ci/servers/localstripe"));
        let port = process.ready(|it| it.stdout.ends_with('\n')).stdout;
        Self { url: format!("http://127.0.0.1:{}", port.trim()), http, _process: process }
    }

    pub async fn post(&self, path: &str, form: &[(&str, &str)]) -> Value {
        let url = format!("{}{path}", self.url);
        let answer = self.http.post(url).bearer_auth(API_KEY).form(form).send().await.unwrap();
        answer.json().await.unwrap()
    }

    pub async fn card(&self, number: &str) -> String {
        let form = [
            ("type", "card"),
            ("card[number]", number),
            ("card[exp_month]", "12"),
            ("card[exp_year]", "2040"),
            ("card[cvc]", "123"),
        ];
        let made = self.post("/v1/payment_methods", &form).await;
        made["id"].as_str().unwrap().to_owned()
    }

    async fn list(&self, path: &str) -> Vec<Value> {
        let url = format!("{}/v1/{path}", self.url);
        let reply = self.http.get(url).bearer_auth(API_KEY).send().await.unwrap();
        let list: Value = reply.json().await.unwrap();
        assert_eq!(list["has_more"], false, "more than a page of {path}");
        list["data"].as_array().unwrap().clone()
    }

    pub async fn intents(&self) -> Vec<Value> {
        self.list("payment_intents?limit=100").await
    }

    pub async fn register(&self, url: &str, secret: &str) {
        let body = json!({"url": url, "secret": secret});
        let path = format!("{}/_config/webhooks/rowlock", self.url);
        let answer = self.http.post(path).json(&body).send().await.unwrap();
        assert_eq!(answer.status(), 200);
    }

    /// Returns the number of a booking's charges, their sum, and the sums refunded and only authorised.
    pub async fn ledger(&self, booking: &str) -> [u64; 4] {
        let [mut charges, mut charged, mut refunded, mut authorised] = [0; 4];
        for intent in self.intents().await {
            if intent["metadata"]["rowlock_booking"] != booking {
                continue;
            }
            let amount = intent["amount"].as_u64().unwrap();
            match intent["status"].as_str().unwrap() {
                "succeeded" => {
                    charges += 1;
                    charged += amount;
                    let of = format!("refunds?payment_intent={}", intent["id"].as_str().unwrap());
                    let refunds = self.list(&of).await;
                    refunded +=
                        refunds.iter().map(|it| it["amount"].as_u64().unwrap()).sum::<u64>();
                }
                "requires_capture" => authorised += amount,
                _ => {}
            }
        }
        [charges, charged, refunded, authorised]
    }
}
