//! Organisers and buyers whose operations owe emails and webhook messages, and the endpoints that receive them.
//!
//! Owns: `history.delivery.jsonl`, the endpoints' faults, and the wait for late messages. Must not: say what is owed.
//!
//! Invariant: an endpoint refuses a message at most once, since the pauses between further retries outlast a run.

mod sale;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use api_testing::mime::Part;
use api_testing::webhook_double;
use hyper::StatusCode;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_client::Client;
use rowlock_client::types::ShardId;
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::cases::Cases;
pub(super) use rowlock_jepsen_checker::delivery::check;
use rowlock_jepsen_checker::delivery::{Call, Email, Entry, Webhook, findings};
use rowlock_jepsen_checker::record::{End, Line};
use serde_json::Value;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::Services;
use crate::driver::{self, Driver, Failed, Pace, RunningWorkload, WorkloadEnv};
use crate::web::mail_server::UNRELIABLE_DOMAIN;
use crate::web::organiser::{REPEAT_MAX, REPEAT_PAUSE, text};

pub(super) const ABOUT: &str =
    "sales whose emails and webhooks must reach receivers that fail at times";
const ORGANISERS: usize = 2;
/// A killed server keeps the retries' lease for a minute, and its successor looks every 30 seconds.
const ARRIVAL_MAX: Duration = Duration::from_secs(240);
/// Longer than the dispatcher waits for an endpoint.
const STALL: Duration = Duration::from_secs(4);

struct Receivers {
    services: Services,
    /// The two endpoints, which all organisations share.
    urls: [OnceLock<String>; 2],
    /// A copy of the record.
    calls: Mutex<Vec<Call>>,
    seen: Mutex<BTreeSet<(usize, String)>>,
    random: Mutex<StdRng>,
}

type Shared = driver::Shared<Receivers>;

pub(super) async fn start(
    env: &WorkloadEnv,
    services: &Services,
) -> Result<RunningWorkload, Failed> {
    let (urls, calls, seen) = Default::default();
    let random = Mutex::new(env.random(0x686f_6f6b));
    let receivers = Receivers { services: services.clone(), urls, calls, seen, random };
    let mut driver = Driver::new(env, env.record("delivery")?, 0x6465_6c69_7665, receivers);
    let mut endpoints = JoinSet::new();
    for (number, slot) in driver.shared.state.urls.iter().enumerate() {
        let shared = Arc::clone(&driver.shared);
        let (url, serve) =
            webhook_double::bind(move |call| Arc::clone(&shared).receive(number, call)).await?;
        slot.get_or_init(|| url);
        endpoints.spawn(serve);
    }
    let registered = tokio::time::timeout(REPEAT_MAX, until_consumers_exist(env.client(0))).await;
    registered.map_err(|_| Failed::Other("no API server follows the feed".to_owned()))?;
    driver.spawn(ORGANISERS, &Pace::After(500..2_000), |caller| Box::pin(sale::run(caller)));
    Ok(driver.ending_with(|shared, _, _| async move {
        shared.until_all_arrived().await;
        drop(endpoints);
        Ok(())
    }))
}

/// Nothing is owed for changes from before the first server has registered these consumers.
async fn until_consumers_exist(client: &Client) {
    for shard in (0..client.shard_count()).map(ShardId) {
        for name in ["letters", "webhooks"] {
            while !client
                .consumers(shard)
                .await
                .is_ok_and(|all| all.value.iter().any(|it| it.name == name))
            {
                sleep(REPEAT_PAUSE).await;
            }
        }
    }
}

impl Shared {
    fn note(&self, call: Call) {
        let mut calls = lock(&self.state.calls);
        self.record.write(&Line::<_, _, ()>::Call(call.clone()));
        calls.push(call);
    }

    async fn receive(self: Arc<Self>, endpoint: usize, call: webhook_double::Call) -> StatusCode {
        let webhook_double::Call { id, at: timestamp, signature, body } = call;
        // Retries have the second half of the run to catch up.
        let may_fail = lock(&self.state.seen).insert((endpoint, id.clone()))
            && self.env.clock.elapsed() < self.env.until / 2;
        let (status, delay) = match lock(&self.state.random).random_range(0..24) {
            0 if may_fail => (StatusCode::INTERNAL_SERVER_ERROR, Duration::ZERO),
            1 if may_fail => (StatusCode::NOT_FOUND, Duration::ZERO),
            2 if may_fail => (StatusCode::GATEWAY_TIMEOUT, STALL),
            _ => (StatusCode::NO_CONTENT, Duration::ZERO),
        };
        let event =
            text(&serde_json::from_str::<Value>(&body).unwrap_or_default()["data"]["eventId"]);
        let (now_ns, received_s) = (self.env.clock.now_ns(), api_base::time::now_ms() / 1_000);
        let entry =
            Entry::Webhook(Webhook { endpoint, id, timestamp, signature, body, received_s });
        let end = if status.is_success() {
            End::Done(String::new())
        } else {
            End::Refused(status.to_string())
        };
        self.note(Call { start_ns: now_ns, end_ns: now_ns, ..Call::new(event, entry, end) });
        sleep(delay).await;
        status
    }

    /// Records the new emails. An address begins with the id of its event.
    fn collect_emails(&self) {
        for email in self.state.services.mail.take(|to| to.ends_with(UNRELIABLE_DOMAIN)) {
            let parsed = Part::parse(&email.text);
            let [id, subject] =
                ["Message-ID", "Subject"].map(|it| parsed.header(it).trim().to_owned());
            let has_tickets = !parsed.all("application/pdf").is_empty();
            let entry = Entry::Email(Email { id, to: email.to.clone(), subject, has_tickets });
            let call = Call::new(
                email.to.split('.').next().unwrap_or_default(),
                entry,
                End::Done(String::new()),
            );
            self.note(Call { start_ns: email.at_ns, end_ns: email.at_ns, ..call });
        }
    }

    async fn until_all_arrived(&self) {
        self.state.services.psp.fail_randomly(0, &[]);
        let began = Instant::now();
        while began.elapsed() < ARRIVAL_MAX {
            sleep(Duration::from_secs(2)).await;
            self.collect_emails();
            if findings(&lock(&self.state.calls), &mut Cases::default()).missing.is_empty() {
                break;
            }
        }
    }
}
