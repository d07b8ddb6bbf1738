//! Checks that each owed email and webhook message has arrived, and nothing else.
//!
//! Owns: the record's types, and the matching of arrivals with [`owed`]. Must not: use the feed or the servers' records.
//!
//! - A message may come again, but only under the same id. A webhook message then has the same body too.
//! - Apart from repeats, an endpoint gets an event's messages in order, and none before it has accepted the previous one.
//!   If it asks for several at once, that holds within a booking, and among the messages about the event itself.
//! - Each webhook message has a current timestamp, and a signature for each secret that preceded its operation.
//! - No fault excuses a missing message: an email is stored before its request is answered.

pub mod owed;

use std::collections::BTreeMap;

use api_testing::webhook_double;
use rowlock_jepsen_base::history::faults::FaultLog;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::owed::{Duty, Expected, Message, Model, Op, WITH_TICKETS};
use super::Violation;
use super::cases::Cases;
use super::record::{self, End};

const EMAILS: &str = "emails";
const WEBHOOKS: &str = "webhooks";
/// Types that an endpoint gets only if it names them.
pub const SHOP_TYPES: [&str; 3] = ["hold.expired", "payment.unresolved", "refund.owed"];
/// The tolerance that the manual recommends to receivers.
const AGE_S_MAX: u64 = 300;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Entry {
    Op {
        op: Op,
        copies: usize,
    },
    Email(Email),
    /// Its call is done if the endpoint accepted it.
    Webhook(Webhook),
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Email {
    pub id: String,
    pub to: String,
    pub subject: String,
    pub has_tickets: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Webhook {
    pub endpoint: usize,
    pub id: String,
    pub timestamp: String,
    pub signature: String,
    pub body: String,
    /// The receiver's Unix time.
    pub received_s: u64,
}

/// An operation or an arrival. The answer is a webhook's secret, or empty.
pub type Call = record::Call<Entry, String>;

pub fn check(calls: &[Call], _: &FaultLog, cases: &mut Cases) -> Vec<Violation> {
    let Findings { mut wrong, missing } = findings(calls, cases);
    wrong.extend(missing);
    for check in [EMAILS, WEBHOOKS] {
        if cases.counts().get(check).is_none_or(|it| it.checked == 0) {
            wrong.push(Violation::new("coverage", format!("no {check} were owed")));
        }
    }
    wrong
}

#[derive(Debug, Default)]
pub struct Findings {
    pub wrong: Vec<Violation>,
    /// These go away if the messages still arrive.
    pub missing: Vec<Violation>,
}

pub fn findings(calls: &[Call], cases: &mut Cases) -> Findings {
    let mut events: BTreeMap<&str, Vec<&Call>> = BTreeMap::new();
    let mut found = Findings::default();
    let mut contents = BTreeMap::new();
    for call in calls {
        events.entry(&call.of).or_default().push(call);
        let (check, id, content) = match &call.ask {
            Entry::Op { .. } => continue,
            Entry::Email(it) => (EMAILS, &it.id, &it.to),
            Entry::Webhook(it) => (WEBHOOKS, &it.id, &it.body),
        };
        if let Some(other) = contents.insert(id, content).filter(|it| *it != content) {
            let what = format!("event {}: {id} is the id for both {other} and {content}", call.of);
            found.wrong.push(Violation::new(check, what).at(call.start_ns));
        }
    }
    for (id, calls) in events {
        let mut event = Event { id, calls, model: Model::default(), endpoints: BTreeMap::new() };
        event.replay(&mut found);
        event.check_emails(cases, &mut found);
        for (&number, endpoint) in &event.endpoints {
            event.check_webhooks(number, endpoint, cases, &mut found);
        }
    }
    found
}

struct Event<'a> {
    id: &'a str,
    calls: Vec<&'a Call>,
    model: Model<'a>,
    endpoints: BTreeMap<usize, Endpoint<'a>>,
}

#[derive(Default)]
struct Endpoint<'a> {
    types: &'a [String],
    is_concurrent: bool,
    /// Each with the time of its acknowledgement.
    secrets: Vec<(u64, &'a str)>,
}

impl Endpoint<'_> {
    fn wants(&self, kind: &str) -> bool {
        self.types.iter().any(|it| it == kind)
            || (self.types.is_empty() && !SHOP_TYPES.contains(&kind))
    }

    /// True if `later` must wait until `earlier` is accepted.
    fn orders(&self, earlier: &Expected<'_>, later: &Expected<'_>) -> bool {
        let topics = topic(&earlier.message).zip(topic(&later.message));
        earlier.since_ns < later.since_ns
            && (!self.is_concurrent || topics.is_some_and(|(one, other)| one == other))
    }

    fn verifies(&self, message: &Webhook, since_ns: u64) -> bool {
        let Webhook { id, timestamp: at, signature, body, received_s, .. } = message.clone();
        let is_current = at.parse().is_ok_and(|at| received_s.abs_diff(at) < AGE_S_MAX);
        let call = webhook_double::Call { id, at, signature, body };
        let due = self.secrets.partition_point(|it| it.0 < since_ns).max(1);
        is_current
            && self
                .secrets
                .get(..due)
                .is_some_and(|due| due.iter().all(|it| call.is_signed_with(it.1)))
    }
}

impl Event<'_> {
    fn violation(&self, check: &'static str, at_ns: u64, what: &str) -> Violation {
        let state = self
            .model
            .expected
            .iter()
            .map(|it| (format!("{:?}", it.duty), format!("{:?}", it.message)));
        Violation::new(check, format!("event {}: {what}", self.id)).at(at_ns).with_state(state)
    }

    fn replay(&mut self, found: &mut Findings) {
        for &call in &self.calls {
            let (op, copies) = match &call.ask {
                Entry::Op { op, copies } => (op, *copies),
                Entry::Email(_) => continue,
                Entry::Webhook(it) => {
                    self.endpoints.entry(it.endpoint).or_default();
                    continue;
                }
            };
            match (op, &call.end) {
                (Op::Subscribe { endpoint, types, is_concurrent }, End::Done(secret)) => {
                    self.endpoints.insert(
                        *endpoint,
                        Endpoint {
                            types,
                            is_concurrent: *is_concurrent,
                            secrets: vec![(call.end_ns, secret)],
                        },
                    );
                }
                (Op::Rotate { endpoint }, End::Done(secret)) => {
                    self.endpoints
                        .entry(*endpoint)
                        .or_default()
                        .secrets
                        .push((call.end_ns, secret));
                }
                // During an upgrade, an organiser's message has to wait until the cluster is finalised.
                (Op::Announce, End::Refused(code)) if code == "upgrade-not-finalized" => {}
                // Faults can end a payment's attempt. All other operations are valid.
                (_, End::Done(_)) | (Op::Pay(_) | Op::Stall(_), End::Refused(_)) => {}
                (_, end) => found.wrong.push(self.violation(
                    "delivery",
                    call.end_ns,
                    &format!("{op:?} ended as {end:?}"),
                )),
            }
            let duty = if call.end.done().is_some() { Duty::Owed } else { Duty::Allowed };
            self.model.apply(op, duty, copies, call.start_ns);
        }
    }

    fn check_emails(&self, cases: &mut Cases, found: &mut Findings) {
        let mut open: Vec<_> = self
            .model
            .expected
            .iter()
            .filter(|it| matches!(it.message, Message::Email { .. }))
            .collect();
        // Of equal emails, the one that is owed is matched first.
        open.sort_by_key(|it| it.duty);
        cases.count(EMAILS, "emails", open.iter().filter(|it| it.duty == Duty::Owed).count());
        let mut seen = Vec::new();
        for call in &self.calls {
            let Entry::Email(email) = &call.ask else { continue };
            if seen.contains(&email) {
                continue;
            }
            seen.push(email);
            let is_it = |it: &&Expected<'_>| {
                it.since_ns < call.start_ns
                    && matches!(it.message, Message::Email { to, subject } if to == email.to && subject == email.subject)
            };
            let what = match open.iter().position(is_it).map(|place| open.remove(place)) {
                None => "was not owed, or has come under another id before",
                Some(_) if email.has_tickets == WITH_TICKETS.contains(&&*email.subject) => continue,
                Some(_) if email.has_tickets => "must not have tickets",
                Some(_) => "lacks its tickets",
            };
            found.wrong.push(self.violation(EMAILS, call.start_ns, &format!("{email:?} {what}")));
        }
        for it in open.iter().filter(|it| it.duty == Duty::Owed) {
            found.missing.push(self.violation(
                EMAILS,
                it.since_ns,
                &format!("{:?} never arrived", it.message),
            ));
        }
    }

    fn check_webhooks(
        &self,
        number: usize,
        endpoint: &Endpoint<'_>,
        cases: &mut Cases,
        found: &mut Findings,
    ) {
        let is_wanted = |it: &&Expected<'_>| matches!(it.message, Message::Webhook { kind, .. } if endpoint.wants(kind));
        let expected: Vec<_> = self.model.expected.iter().filter(is_wanted).collect();
        // A new endpoint may also get earlier messages that had not been sent yet.
        let is_owed = |it: &Expected<'_>| {
            it.duty == Duty::Owed
                && endpoint.secrets.first().is_some_and(|first| first.0 < it.since_ns)
        };
        let mut open: BTreeMap<_, _> =
            expected.iter().enumerate().filter(|(_, it)| is_owed(it)).collect();
        cases.count(WEBHOOKS, "messages", open.len());
        let mut ids = BTreeMap::new();
        let mut wrong = None;
        for call in &self.calls {
            let message = match &call.ask {
                Entry::Webhook(it) if it.endpoint == number => it,
                Entry::Webhook(_) | Entry::Op { .. } | Entry::Email(_) => continue,
            };
            let body: Value = serde_json::from_str(&message.body).unwrap_or_default();
            let place = expected
                .iter()
                .position(|it| it.since_ns < call.start_ns && describes(&it.message, &body));
            if let (Some(place), End::Done(_)) = (place, &call.end) {
                open.remove(&place);
            }
            let what = match place.map(|place| (place, expected[place].since_ns)) {
                None => "was not owed",
                Some((_, since_ns)) if !endpoint.verifies(message, since_ns) => {
                    "lacks a valid signature"
                }
                Some((place, _)) if *ids.entry(place).or_insert(&message.id) != &message.id => {
                    "has come under another id before"
                }
                Some((place, _))
                    if open.values().any(|it| endpoint.orders(it, expected[place])) =>
                {
                    "has overtaken an earlier message"
                }
                Some(_) => continue,
            };
            wrong.get_or_insert_with(|| {
                self.violation(
                    WEBHOOKS,
                    call.start_ns,
                    &format!("{body} at endpoint {number} {what}"),
                )
            });
        }
        found.wrong.extend(wrong);
        found.missing.extend(open.values().next().map(|it| {
            let what = format!(
                "{:?} and {} more never arrived at endpoint {number}",
                it.message,
                open.len() - 1
            );
            self.violation(WEBHOOKS, it.since_ns, &what)
        }));
    }
}

/// Returns what a webhook message is about, if the model knows: the id of a booking, or the event.
fn topic<'a>(message: &'a Message<'_>) -> Option<&'a str> {
    let Message::Webhook { kind, data } = message else { return None };
    data["bookingId"].as_str().or_else(|| kind.starts_with("event.").then_some("event"))
}

fn describes(message: &Message<'_>, body: &Value) -> bool {
    let Message::Webhook { kind, data: Value::Object(data) } = message else { return false };
    body["type"] == *kind && data.iter().all(|(name, value)| body["data"][name] == *value)
}
