//! A box office: a change that staff and customers were told is done is in effect at that place in the log, and stays
//! so until somebody changes it.
//!
//! Owns: the record's format, and the effect that each request promises. Must not: know what else the cluster does.
//! `hall` adds up the change feed; `end` compares the result with the last reads, and these with one another;
//! `lifecycles` checks states that only go forward.
//!
//! Copies of a request may arrive late. The cluster recognises most requests by their keys: these have one effect, and
//! are checked at its place in the log, whatever came after. The others take effect each time they arrive, and are
//! checked where they were answered.

mod end;
mod hall;
mod lifecycles;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub use self::end::{Booking, Counts, Last, Money};
use super::record::{self, Call, End};
use super::{Findings, Violation};

const CHECK: &str = "office";

/// Lifecycle state of an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Lifecycle {
    Draft,
    Published,
    Paused,
    Ended,
    Cancelled,
}

/// State that holds once a request is done.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Claim {
    #[default]
    Nothing,
    Blocked {
        seats: Vec<u32>,
        reason: String,
    },
    Unblocked {
        seats: Vec<u32>,
    },
    PlacesBlocked {
        area: u32,
        count: u32,
        reason: String,
    },
    Is(Lifecycle),
    Prices(Vec<u64>),
    /// A promotion, an access code or a channel is closed for good.
    Closed(String),
    /// For good.
    Void {
        booking: String,
        place: u32,
    },
    /// An account or an organisation took a step in a life cycle that only goes forward.
    Became {
        who: String,
        what: String,
    },
}

/// A request, however often it is sent.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Request {
    pub what: String,
    pub key: String,
    /// True if the cluster recognises it by its key: it has one effect, and copies get the same answer.
    #[serde(default)]
    pub known: bool,
    #[serde(default)]
    pub claim: Claim,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ask {
    /// An event goes on sale at these prices.
    Open {
        prices: Vec<u64>,
    },
    Do(Request),
    Last,
}

impl Ask {
    /// Returns true for requests of people, and false for those that only complete the record.
    pub const fn is_work(&self) -> bool {
        matches!(self, Self::Do(_))
    }
}

/// A booking as shown by the answer to a change of it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Held {
    pub id: String,
    /// Number of the refund that the change led to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refund: Option<u32>,
    /// All seats that it owns. `None`: it surely owns none, or the answer shows an earlier state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seats: Option<Vec<u32>>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Response {
    Nothing,
    /// It was done before.
    Again,
    Booking(Held),
    /// An event when all is over.
    Last(Box<Last>),
    /// An account or an organisation when all is over: the last step of each of its life cycles.
    Lives(BTreeMap<String, String>),
}

/// A change of an event, as the feed has it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Change {
    pub revision: u64,
    /// Key of the request that caused it. `None`: nobody asked for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    pub what: What,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum What {
    Is(Lifecycle),
    Held { booking: String, seats: Vec<u32> },
    Sold { booking: String, seats: Vec<u32> },
    Back { booking: String, seats: Vec<u32> },
    Blocked { seats: Vec<u32>, reason: String },
    Unblocked { seats: Vec<u32> },
    PlacesBlocked { area: u32, count: u32, reason: String },
    Void { booking: String, place: u32 },
    In { booking: String, place: u32 },
    Out { booking: String, place: u32 },
    Other,
}

pub type Line = record::Line<Ask, Response, Change>;
type Event<'a> = record::Event<'a, Ask, Response, Change>;

/// A call of one request.
#[derive(Clone, Copy)]
struct Sent<'a> {
    call: &'a Call<Ask, Response>,
    request: &'a Request,
}

fn sent<'a>(event: &Event<'a>) -> Vec<Sent<'a>> {
    let calls = event.calls.iter();
    calls
        .filter_map(|&call| {
            let Ask::Do(request) = &call.ask else { return None };
            Some(Sent { call, request })
        })
        .collect()
}

/// Returns everything that contradicts what people were told.
pub fn check(lines: &[Line]) -> Vec<Violation> {
    let mut found = Vec::new();
    for (name, event) in record::by_event(lines) {
        let mut findings = Findings::new(CHECK, name.to_owned());
        let sent = sent(&event);
        repeats(&event, &sent, &mut findings.tell());
        findings.explain(None, Vec::new);
        hall::verify(&event, &sent, &mut findings);
        lifecycles::verify(&event, &sent, &mut findings.tell());
        found.extend(findings.found);
    }
    found
}

/// Checks P4 for requests that the cluster recognises.
fn repeats(event: &Event<'_>, sent: &[Sent<'_>], tell: &mut impl FnMut(String)) {
    let mut entries: BTreeMap<&str, BTreeSet<u64>> = BTreeMap::new();
    for seen in &event.seen {
        if let Some(key) = &seen.change.key {
            entries.entry(key).or_default().insert(seen.index);
        }
    }
    let mut requests: BTreeMap<&str, Vec<Sent<'_>>> = BTreeMap::new();
    for &one in sent.iter().filter(|one| one.request.known) {
        requests.entry(&one.request.key).or_default().push(one);
    }
    for (key, copies) in requests {
        let effects = entries.get(key);
        if let Some(effects) = effects.filter(|effects| effects.len() > 1) {
            tell(format!(
                "P4: one request took effect in log entries {effects:?}: {:?}",
                copies[0].call
            ));
        }
        one_answer(&copies, effects.and_then(BTreeSet::first).copied(), tell);
    }
}

/// Checks that all copies of a request get the same answer once it has taken effect.
fn one_answer(copies: &[Sent<'_>], effect: Option<u64>, tell: &mut impl FnMut(String)) {
    let name = |response: &Response| match response {
        Response::Booking(held) => Some((held.id.clone(), held.refund)),
        Response::Nothing | Response::Again | Response::Last(_) | Response::Lives(_) => None,
    };
    let mut first = None;
    for Sent { call, .. } in copies {
        let index = call.at.map_or(u64::MAX, |at| at.index);
        match &call.end {
            End::Done(response) => {
                // A request for what was so already has no effect, then or later.
                let needs_one = matches!(response, Response::Booking(_));
                if effect.map_or(needs_one, |effect| effect > index) {
                    tell(format!("P3: an acknowledged request is not in the feed: {call:?}"));
                }
                if *first.get_or_insert_with(|| name(response)) != name(response) {
                    tell(format!(
                        "P4: one request has two answers: {:?}, {call:?}",
                        copies[0].call
                    ));
                }
            }
            End::Refused(_) if call.at.is_some() && effect.is_some_and(|effect| effect < index) => {
                tell(format!("P4: a repeated request was refused after it was done: {call:?}"));
            }
            End::Refused(_) | End::Undecided | End::Unknown => {}
        }
    }
}
