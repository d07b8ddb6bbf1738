//! A fake of Twilio's API, and text messages that are sent through it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_base::secret::Secret;
use api_base::sms::twilio::{Config, Twilio};
use api_base::sms::{Error, Sms, SmsSender};
use axum::extract::{Form, Path, Query, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::routing::get;
use axum::{Json, Router};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimePrinter;
use serde_json::{Value, json};
use tokio::sync::Notify;

use crate::harness::{listen, pass, until};

const ACCOUNT: &str = "AC0123";
const TOKEN: &str = "token-of-the-fake";

/// Fault with the next message.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault {
    /// The message is sent, but its sender is told that something broke.
    DoneBroken,
    Busy,
    /// There is no such number.
    Refused,
    /// The message is neither listed nor answered until `Phones::resume` is notified.
    Slow,
}

type Sent = BTreeMap<String, String>;

#[derive(Clone, Debug, Default)]
pub(crate) struct Phones {
    sent: Arc<Mutex<Vec<Sent>>>,
    faults: Arc<Mutex<VecDeque<Fault>>>,
    resume: Arc<Notify>,
    url: String,
}

type Answer = (StatusCode, Json<Value>);

fn trouble(status: u16, code: u32) -> Answer {
    let body = json!({"code": code, "message": "no", "status": status});
    (StatusCode::from_u16(status).unwrap(), Json(body))
}

fn check(account: &str, headers: &HeaderMap) -> Result<(), Answer> {
    let pair = format!("Basic {}", STANDARD.encode(format!("{ACCOUNT}:{TOKEN}")));
    let good = headers.get(header::AUTHORIZATION).is_some_and(|value| value == pair.as_str());
    if good && account == ACCOUNT { Ok(()) } else { Err(trouble(401, 20003)) }
}

async fn list(
    State(phones): State<Phones>,
    Path(account): Path<String>,
    Query(query): Query<Sent>,
    headers: HeaderMap,
) -> Result<Answer, Answer> {
    check(&account, &headers)?;
    let sent = phones.sent.lock().unwrap();
    let to = sent.iter().rev().filter(|it| it["To"] == query["To"]);
    let messages: Vec<Value> = to
        .map(|it| json!({"to": it["To"], "body": it["Body"], "date_created": it["Date"]}))
        .collect();
    Ok((StatusCode::OK, Json(json!({"messages": messages, "page": 0}))))
}

async fn create(
    State(phones): State<Phones>,
    Path(account): Path<String>,
    headers: HeaderMap,
    Form(mut form): Form<Sent>,
) -> Result<Answer, Answer> {
    check(&account, &headers)?;
    let fault = phones.faults.lock().unwrap().pop_front();
    if matches!(fault, Some(Fault::Slow)) {
        phones.resume.notified().await;
    }

    let date = DateTimePrinter::new().timestamp_to_string(&Timestamp::now()).unwrap();
    form.insert("Date".to_owned(), date);
    match fault {
        Some(Fault::Busy) => return Err(trouble(429, 20429)),
        Some(Fault::Refused) => return Err(trouble(400, 21211)),
        Some(Fault::DoneBroken | Fault::Slow) | None => phones.sent.lock().unwrap().push(form),
    }
    if matches!(fault, Some(Fault::DoneBroken)) {
        return Err(trouble(500, 0));
    }
    Ok((StatusCode::CREATED, Json(json!({"sid": "SM1", "status": "queued"}))))
}

impl Phones {
    /// Serves on a free port until the test ends.
    pub(crate) async fn start() -> Self {
        let (listener, url) = listen().await;
        let phones = Self { url, ..Self::default() };
        let path = "/2010-04-01/Accounts/{account}/Messages.json";
        let router = Router::new().route(path, get(list).post(create)).with_state(phones.clone());
        tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        phones
    }

    /// A client of it, as a server has one.
    pub(crate) fn client(&self, from: &str) -> Twilio {
        let (url, account) = (self.url.clone(), ACCOUNT.to_owned());
        let token = Secret::new(TOKEN);
        Twilio::new(Config { url, account, token, from: from.to_owned() }).unwrap().without_pauses()
    }

    /// Backdates all messages that were sent.
    fn long_ago(&self) {
        for sent in self.sent.lock().unwrap().iter_mut() {
            sent.insert("Date".to_owned(), "Thu, 01 Jan 2026 12:00:00 +0000".to_owned());
        }
    }

    pub(crate) fn fail_next(&self, faults: &[Fault]) {
        self.faults.lock().unwrap().extend(faults);
    }

    /// Number and words of what was sent, oldest first.
    pub(crate) fn sent(&self) -> Vec<(String, String)> {
        let sent = self.sent.lock().unwrap();
        sent.iter().map(|it| (it["To"].clone(), it["Body"].clone())).collect()
    }
}

fn text(link: &str) -> Sms {
    let (to, words) = ("+46701234567".to_owned(), "Your tickets for Tosca & more:".to_owned());
    Sms { to, text: words, link: link.to_owned() }
}

#[tokio::test]
async fn sms_is_sent_once_whatever_the_response() {
    let phones = Phones::start().await;
    let twilio = phones.client("+46700000000");
    phones.fail_next(&[Fault::Busy, Fault::DoneBroken]);
    twilio.send(text("https://shop.example/1")).await.unwrap();
    // Another server, which does not know of the first message.
    phones.client("+46700000000").send(text("https://shop.example/1")).await.unwrap();
    let words = "Your tickets for Tosca & more: https://shop.example/1".to_owned();
    assert_eq!(phones.sent(), [("+46701234567".to_owned(), words)]);
    // A message with another link is another message, though that link begins like the first.
    twilio.send(text("https://shop.example/12")).await.unwrap();
    assert_eq!(phones.sent().len(), 2);
}

#[tokio::test]
async fn slow_carrier_gets_an_sms_once_and_holds_up_no_other() {
    let phones = Phones::start().await;
    let twilio = phones.client("+46700000000");
    phones.fail_next(&[Fault::Slow]);

    let wait = async {
        until("the first message", async || phones.faults.lock().unwrap().is_empty()).await;
        pass(Duration::from_secs(25)).await;
    };
    let (sent, ()) = tokio::join!(twilio.send(text("https://shop.example/1")), wait);
    sent.unwrap();
    twilio.send(text("https://shop.example/2")).await.unwrap();
    assert_eq!(phones.sent().len(), 1, "the first is still under way, and was not repeated");

    phones.resume.notify_one();
    until("the slow message", async || phones.sent().len() == 2).await;
}

#[tokio::test]
async fn invalid_number_is_dropped_and_busy_carrier_is_retried() {
    let phones = Phones::start().await;
    let twilio = phones.client("MG0123");
    phones.fail_next(&[Fault::Refused]);
    let refused = twilio.send(text("https://shop.example/1")).await.unwrap_err();
    assert!(matches!(&refused, Error::Refused(told) if told.contains("21211")), "{refused}");
    phones.fail_next(&[Fault::Busy; 4]);
    let later = twilio.send(text("https://shop.example/1")).await.unwrap_err();
    assert!(matches!(later, Error::Temporary(_)), "{later}");
    twilio.send(text("https://shop.example/1")).await.unwrap();
    assert_eq!(phones.sent.lock().unwrap()[0]["MessagingServiceSid"], "MG0123");
}

#[tokio::test]
async fn sms_is_sent_only_to_allowed_countries() {
    let phones = Phones::start().await;
    let twilio = phones.client("Rowlock").with_countries(vec!["+49".to_owned(), "+46".to_owned()]);
    let dear = Sms { to: "+8821612345".to_owned(), ..text("https://shop.example/1") };
    let refused = twilio.send(dear).await.unwrap_err();
    assert!(matches!(refused, Error::Refused(_)), "{refused}");
    twilio.send(text("https://shop.example/1")).await.unwrap();
    assert_eq!(phones.sent().len(), 1);
}

#[tokio::test]
async fn sms_per_number_is_limited_per_day() {
    let phones = Phones::start().await;
    let twilio = phones.client("Rowlock");
    let link = |number: usize| text(&format!("https://shop.example/{number}"));
    for number in 0..20 {
        twilio.send(link(number)).await.unwrap();
    }
    // The limit holds whichever server asks.
    let enough = phones.client("Rowlock").send(link(20)).await.unwrap_err();
    assert!(matches!(enough, Error::DailyLimit), "{enough}");
    twilio.send(link(7)).await.expect("it has that one");
    let other = Sms { to: "+46707654321".to_owned(), ..link(20) };
    twilio.send(other).await.unwrap();
    phones.long_ago();
    twilio.send(link(20)).await.unwrap();
    assert_eq!(phones.sent().len(), 22);
}

#[test]
fn the_token_is_not_printed() {
    let phones = Phones { url: "http://127.0.0.1:1".to_owned(), ..Phones::default() };
    let shown = format!("{:?} {:?}", phones.client("+46700000000"), text("x"));
    let pair = STANDARD.encode(format!("{ACCOUNT}:{TOKEN}"));
    check!(shown => lacks [TOKEN, pair, "+4670123"]);
}
