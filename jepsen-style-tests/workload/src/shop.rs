//! One interface for callers' requests: to the cluster by the client crate, or to any API server over HTTP.
//!
//! Owns: the same calls for both, and the conversion of HTTP answers to the client's types. Must not: record, or
//! check.
//!
//! Invariants:
//! - A user is the same at both: its id is the subject of its token.
//! - An outcome that a server does not state clearly is unknown.
//! - There are no payments here: another workload tests the provider.

use std::sync::Arc;

use api_app::tokens::Role;
use futures_util::future::BoxFuture;
use hyper::Method;
use rowlock_client::queue::QueuePlace;
use rowlock_client::types::{Best, Booking, BookingState, Cart};
use rowlock_client::user_lists::UserList;
use rowlock_client::waitlist::{Waiter, Wish};
use rowlock_client::{Answered, Client, Error, Position, Refusal, key};
use rowlock_jepsen_base::history;
use rowlock_jepsen_checker::deadline::Way;
use rowlock_jepsen_checker::record::End;
use rowlock_proto::{BookingId, ErrorCode, EventId, RequestKey, UserId};
use serde_json::{Value, json};

use super::web::{Answer, Ask, Web, words};

/// One caller in this many uses HTTP.
const HTTP_EVERY: usize = 4;
/// Rows that are read of a user's list, newest first.
const PAGE: u32 = 100;

/// See the module.
#[derive(Clone, Debug)]
pub(super) enum Shop {
    Cluster(Client),
    Http(Arc<Web>),
}

/// The best available seats, places in an area, or both.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Wanted<'a> {
    pub(super) seats: u32,
    pub(super) places: u32,
    /// An access code.
    pub(super) code: Option<&'a str>,
}

impl Wanted<'_> {
    fn cart(self) -> Cart {
        let best = Best { quantity: self.seats, ..Best::default() };
        Cart {
            best: (self.seats > 0).then_some(best),
            areas: if self.places > 0 { vec![(0, self.places)] } else { Vec::new() },
            ..Cart::default()
        }
    }
}

/// An answer, or why there is none.
type Call<'a, T> = BoxFuture<'a, Result<Answered<T>, Error>>;

/// Request to a server: method, path and body.
type Request = (Method, String, Option<Value>);

/// Sends one request of a user. `read` returns `None` for an answer that lacks what was asked for.
fn ask<T: Send + 'static>(
    web: &Web,
    user: UserId,
    key: RequestKey,
    (method, path, body): Request,
    read: fn(&Value, UserId) -> Option<T>,
) -> Call<'_, T> {
    Box::pin(async move {
        let (subject, key) = (user.to_string(), key.to_string());
        let ask = Ask { method, path, subject: &subject, role: Role::Customer, key, body };
        let response = heard(web.ask(&ask).await)?;
        let value = read(&response.value, user).ok_or(Error::Unknown)?;
        Ok(Answered { value, at: response.at })
    })
}

/// Like [`ask`], for a request that changes nothing.
fn look<T: Send + 'static>(
    web: &Web,
    user: UserId,
    path: String,
    read: fn(&Value, UserId) -> Option<T>,
) -> Call<'_, T> {
    ask(web, user, key::request_key(), (Method::GET, path, None), read)
}

/// Converts an answer to the client's types.
pub fn heard(answer: Answer) -> Result<Answered<Value>, Error> {
    let at = answer.at.map(position);
    match answer.end {
        End::Done(value) => at.map(|at| Answered { value, at }).ok_or(Error::Unknown),
        End::Refused(text) => {
            let code = ErrorCode::ALL.iter().find(|code| code.as_str() == text);
            let refused = |&code: &ErrorCode| {
                let (seats, detail, at) = (Vec::new(), String::new(), at.map(Box::new));
                Error::Refused(Refusal { code, seats, limit: 0, detail, at })
            };
            Err(code.map_or(Error::Unknown, refused))
        }
        End::Undecided => {
            Err(Error::Unavailable { reason: "an API server refused the request".to_owned() })
        }
        End::Unknown => Err(Error::Unknown),
    }
}

/// Converts a position. Servers name neither the place of an answer within its log entry, nor the first answer that it
/// repeats.
fn position(at: history::Position) -> Position {
    let history::Position { shard, term, index, revision, log_time_ms } = at;
    Position { shard, term, index, revision, log_time_ms, ..Position::default() }
}

const fn nothing(_: &Value, _: UserId) -> Option<()> {
    Some(())
}

fn waitlist(event: EventId) -> String {
    format!("/events/{event}/waitlist")
}

fn sold(list: UserList) -> Vec<BookingId> {
    let rows = list.items.into_iter().filter(|row| row.state == BookingState::Confirmed);
    rows.map(|row| row.booking).collect()
}

impl Shop {
    /// Returns the interface that the caller with this number uses.
    pub(super) fn of(number: usize, client: &Client, web: Option<&Arc<Web>>) -> Self {
        match web.filter(|_| number.is_multiple_of(HTTP_EVERY)) {
            Some(web) => Self::Http(Arc::clone(web)),
            None => Self::Cluster(client.clone()),
        }
    }

    /// Returns whether requests go to the cluster or over HTTP.
    pub(super) const fn way(&self) -> Way {
        match self {
            Self::Cluster(_) => Way::Cluster,
            Self::Http(_) => Way::Http,
        }
    }

    pub(super) fn hold<'a>(
        &'a self,
        event: EventId,
        wanted: Wanted<'a>,
        user: UserId,
        key: RequestKey,
    ) -> Call<'a, Booking> {
        match (self, wanted.code) {
            (Self::Cluster(client), None) => {
                Box::pin(client.hold_cart(event, wanted.cart(), user, key))
            }
            (Self::Cluster(client), Some(code)) => {
                Box::pin(client.hold_with_code(event, wanted.cart(), code, user, key))
            }
            (Self::Http(web), code) => {
                let order = words::order(event, wanted.seats, wanted.places, code);
                let request = (Method::POST, "/bookings".to_owned(), Some(order));
                ask(web, user, key, request, words::booking)
            }
        }
    }

    pub(super) fn booking(&self, id: BookingId, user: UserId) -> Call<'_, Booking> {
        match self {
            Self::Cluster(client) => Box::pin(client.booking(id)),
            Self::Http(web) => look(web, user, format!("/bookings/{id}"), words::booking),
        }
    }

    pub(super) fn apply_promotion<'a>(
        &'a self,
        id: BookingId,
        code: &'a str,
        user: UserId,
        key: RequestKey,
    ) -> Call<'a, Booking> {
        match self {
            Self::Cluster(client) => Box::pin(client.apply_promotion(id, code, user, key)),
            Self::Http(web) => {
                let (path, body) = (format!("/bookings/{id}/promotion"), json!({"code": code}));
                ask(web, user, key, (Method::POST, path, Some(body)), words::booking)
            }
        }
    }

    pub(super) fn release(&self, id: BookingId, user: UserId, key: RequestKey) -> Call<'_, ()> {
        match self {
            Self::Cluster(client) => Box::pin(client.release(id, user, key)),
            Self::Http(web) => {
                ask(web, user, key, (Method::DELETE, format!("/bookings/{id}"), None), nothing)
            }
        }
    }

    /// Transfers the first ticket of a booking, whose code has this version.
    pub(super) fn transfer(
        &self,
        (id, version): (BookingId, u32),
        to: UserId,
        user: UserId,
        key: RequestKey,
    ) -> Call<'_, ()> {
        match self {
            Self::Cluster(client) => Box::pin(async move {
                let passed = client.transfer_ticket(id, 0, version, to, user, key).await;
                passed.map(|passed| passed.map(drop))
            }),
            Self::Http(web) => {
                let path = format!("/tickets/{}/transfer", id.ticket(0));
                let body = json!({"userId": to.to_string()});
                ask(web, user, key, (Method::POST, path, Some(body)), nothing)
            }
        }
    }

    /// Returns the sold bookings among the newest rows of the user's own list.
    pub(super) fn sold(&self, user: UserId) -> Call<'_, Vec<BookingId>> {
        match self {
            Self::Cluster(client) => Box::pin(async move {
                let page = client.user_list(user, None, 0, PAGE).await;
                page.map(|page| page.map(sold))
            }),
            Self::Http(web) => {
                look(web, user, format!("/users/me/bookings?limit={PAGE}"), words::sold)
            }
        }
    }

    pub(super) fn join_queue(
        &self,
        event: EventId,
        user: UserId,
        key: RequestKey,
    ) -> Call<'_, QueuePlace> {
        match self {
            Self::Cluster(client) => Box::pin(client.join_queue(event, user, key)),
            Self::Http(web) => {
                let request = (Method::POST, format!("/events/{event}/queue/place"), None);
                ask(web, user, key, request, words::place)
            }
        }
    }

    pub(super) fn queue_place(&self, event: EventId, user: UserId) -> Call<'_, QueuePlace> {
        match self {
            Self::Cluster(client) => Box::pin(client.queue_place(event, user, false)),
            Self::Http(web) => {
                look(web, user, format!("/events/{event}/queue/place"), words::place)
            }
        }
    }

    /// Leaves the queue. Returns the place that was given up, if the answer names it.
    pub(super) fn leave_queue(
        &self,
        event: EventId,
        user: UserId,
        key: RequestKey,
    ) -> Call<'_, Option<QueuePlace>> {
        match self {
            Self::Cluster(client) => Box::pin(async move {
                client.leave_queue(event, user, key).await.map(|left| left.map(Some))
            }),
            Self::Http(web) => {
                let request = (Method::DELETE, format!("/events/{event}/queue/place"), None);
                ask(web, user, key, request, |_, _| Some(None))
            }
        }
    }

    pub(super) fn join_waitlist(
        &self,
        event: EventId,
        quantity: u32,
        user: UserId,
        key: RequestKey,
    ) -> Call<'_, Waiter> {
        match self {
            Self::Cluster(client) => {
                let wish = Wish { quantity, ..Wish::default() };
                Box::pin(client.join_waitlist(event, wish, user, key))
            }
            Self::Http(web) => {
                let (path, body) = (waitlist(event), json!({"quantity": quantity}));
                ask(web, user, key, (Method::POST, path, Some(body)), words::waiter)
            }
        }
    }

    pub(super) fn waiter(&self, event: EventId, user: UserId) -> Call<'_, Waiter> {
        match self {
            Self::Cluster(client) => Box::pin(client.waiter(event, user)),
            Self::Http(web) => look(web, user, waitlist(event), words::waiter),
        }
    }

    /// `entry` is the user's latest: over HTTP no other can be given up.
    pub(super) fn leave_waitlist(
        &self,
        event: EventId,
        entry: u32,
        user: UserId,
        key: RequestKey,
    ) -> Call<'_, ()> {
        match self {
            Self::Cluster(client) => Box::pin(async move {
                client.leave_waitlist(event, entry, user, key).await.map(|left| left.map(drop))
            }),
            Self::Http(web) => {
                ask(web, user, key, (Method::DELETE, waitlist(event), None), nothing)
            }
        }
    }

    /// Accepts the offer to `entry`, the user's latest.
    pub(super) fn accept_offer(
        &self,
        event: EventId,
        entry: u32,
        user: UserId,
        key: RequestKey,
    ) -> Call<'_, Booking> {
        match self {
            Self::Cluster(client) => Box::pin(client.accept_offer(event, entry, user, key)),
            Self::Http(web) => {
                let request = (Method::POST, waitlist(event) + "/accept", None);
                ask(web, user, key, request, words::booking)
            }
        }
    }
}
