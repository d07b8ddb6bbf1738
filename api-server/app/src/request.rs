//! `Idempotency-Key`: requests with the same key and body are one request, which takes effect once (P4).
//!
//! This module derives a request's keys and ids, and detects a key that is reused with another body on this server.
//! Repeats are recognised elsewhere. The router has the cluster record a request's commands (`api_http::repeats`).
//! Holds and payments do without that: the event and the provider store their keys.

use std::cell::RefCell;
use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::fmt::Display;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use api_base::problem::Problem;
use rowlock_client::Error;
use rowlock_proto::{BookingId, ErrorCode, RequestKey};
use serde::Serialize;
use serde_json::json;

use crate::hash::sha256;

/// Number of requests whose body hashes this server remembers.
const REMEMBERED_MAX: usize = 65_536;

/// Identity of a request: its subject, scope and key. The router makes it, and use cases derive all their keys from it.
#[derive(Clone, Debug)]
pub struct Request {
    /// The same for all repeats of the request, or random if it has no key.
    pub digest: [u8; 32],
    /// True if the caller sent a key, so that the request can be repeated.
    pub repeatable: bool,
    arrival: Arc<Arrival>,
}

/// One arrival of a request.
#[derive(Debug, Default)]
struct Arrival {
    subject: String,
    scope: String,
    key: Option<String>,
    nonce: u128,
    steps: AtomicU32,
}

impl Request {
    /// Only the router may call this; a test of the repository checks that.
    pub fn from_router(subject: &str, scope: String, key: Option<String>) -> Self {
        let digest = key.as_ref().map_or_else(rand::random, |key| digest(&[subject, &scope, key]));
        let arrival = Arrival {
            subject: subject.to_owned(),
            scope,
            key,
            nonce: rand::random(),
            steps: AtomicU32::new(0),
        };
        Self { digest, repeatable: arrival.key.is_some(), arrival: Arc::new(arrival) }
    }

    /// Returns a repeatable request that is identified by `number`, for tests and simulations.
    pub fn from_number(number: u128) -> Self {
        let mut digest = [0; 32];
        digest[..16].copy_from_slice(&number.to_be_bytes());
        Self {
            digest,
            repeatable: true,
            arrival: Arc::new(Arrival { nonce: number, ..Arrival::default() }),
        }
    }

    /// Returns the identity of a move, which is the same whoever resumes it.
    pub fn of_move(old: BookingId, new: BookingId) -> Self {
        Self::from_router("", format!("move of {old}"), Some(new.to_string()))
    }

    /// Returns the identity of a season's hold that nobody asks for directly: a renewal, or a further date of a lead.
    pub(crate) fn of_season(season: &str, hold: String) -> Self {
        Self::from_router("", format!("hold for {season}"), Some(hold))
    }

    /// Returns the identity that an offline scan had when it was tried online, so that the cluster sees a retry.
    pub fn of_scan(subject: &str, scan_id: &str) -> Self {
        Self::from_router(subject, "POST /tickets/redeem".to_owned(), Some(scan_id.to_owned()))
    }

    /// Returns the identity of a hold whose form was interrupted by a sign-in. Its nonce comes back in a signed link.
    pub fn of_resumed_hold(nonce: &str) -> Self {
        Self::from_router("", "POST /bookings".to_owned(), Some(format!("page-{nonce}")))
    }

    /// Returns the request that adds a friend to the index of their address, or removes them. Each happens once.
    pub(crate) fn of_friend(friend: rowlock_proto::UserId, is_added: bool) -> Self {
        Self::from_router(
            &friend.to_string(),
            "index a friend".to_owned(),
            Some(is_added.to_string()),
        )
    }

    /// Returns the request that records who has sent a ticket to a friend, before that friend is deleted.
    pub(crate) fn of_former_friend(friend: rowlock_proto::UserId) -> Self {
        Self::from_router(&friend.to_string(), "keep a friend's sender".to_owned(), None)
    }

    /// Returns a request that erases the buyer of a purchase for which nobody has asked directly.
    pub(crate) fn of_erasure(booking: BookingId) -> Self {
        Self::from_router(&booking.to_string(), "erase a buyer".to_owned(), None)
    }

    /// Returns a new request that repairs a purchase which a restore has divided.
    pub(crate) fn of_repair() -> Self {
        Self::from_router("", "repair a purchase".to_owned(), None)
    }

    /// Returns the one request with which a founder's token creates an organisation.
    pub(crate) fn of_founder(subject: &str, issued_s: u64) -> Self {
        Self::from_router(subject, "found an organisation".to_owned(), Some(issued_s.to_string()))
    }

    /// Returns the request that records a refund which a restore lost. `number` counts the booking's earlier refunds.
    pub(crate) fn of_lost_refund(booking: BookingId, number: usize) -> Self {
        Self::from_router(
            &booking.to_string(),
            api_domain::stored_texts::RESTORED_REASON.to_owned(),
            Some(number.to_string()),
        )
    }

    /// Returns the identity of an operation's steps, which is the same whoever runs them.
    pub(crate) fn of_operation(nonce: u128) -> Self {
        Self::from_router("", "operation".to_owned(), Some(nonce.to_string()))
    }

    /// Returns this request for a caller whom only its body names, such as a guest.
    #[must_use]
    pub fn for_subject(&self, subject: &str) -> Self {
        Self::from_router(subject, self.arrival.scope.clone(), self.arrival.key.clone())
    }

    /// Returns the request for one of several things, such as a row of an import.
    #[must_use]
    pub fn for_part(&self, part: impl Display) -> Self {
        let Arrival { subject, scope, key, .. } = &*self.arrival;
        Self::from_router(subject, format!("{scope}/{part}"), key.clone())
    }

    /// Returns the request for one choice on a form, which can be sent again with another.
    #[must_use]
    pub fn for_choice(&self, choice: &str) -> Self {
        let Arrival { subject, scope, key, .. } = &*self.arrival;
        Self::from_router(subject, scope.clone(), key.as_ref().map(|key| format!("{key}-{choice}")))
    }

    /// Returns the key as the caller sent it.
    pub(crate) fn sent_key(&self) -> Option<&str> {
        self.arrival.key.as_deref()
    }

    /// Returns a new key for an additional command of this attempt. A repeat gets other keys, since it may skip steps.
    /// The cluster recognises such a command by its content, so one that is computed from the state needs [`Self::key`]
    /// or `once`.
    pub fn step_key(&self) -> RequestKey {
        let step = self.arrival.steps.fetch_add(1, Ordering::Relaxed);
        RequestKey(self.arrival.nonce.wrapping_add(step.into()))
    }

    /// Returns the key of the command that carries out the request.
    pub fn key(&self) -> RequestKey {
        RequestKey(self.derive_number(0))
    }

    /// Sends a change to an event under a key that all repeats share, and that differs for each `step`.
    pub(crate) async fn once<T, F>(
        &self,
        step: &str,
        send: impl Fn(RequestKey) -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        match send(self.for_part(step).key()).await {
            Err(error) if error.code() == Some(ErrorCode::IdempotencyKeyReused) => {}
            answer => return answer,
        }

        // The command differs from that of an earlier attempt, which may have been refused.
        send(self.step_key()).await
    }

    /// Returns an identity that also depends on the body's hash, so that a different body gives a different key.
    #[must_use]
    pub fn with_body(&self, body: &[u8; 32]) -> Self {
        let digest = sha256(&[self.digest.as_slice(), body.as_slice()]);
        Self { digest, ..self.clone() }
    }

    /// Returns the id of the resource that this request creates.
    pub fn id(&self) -> u128 {
        self.derive_number(1)
    }

    /// Returns the salt for a password that this request sets. It depends on the user, since programs may send the
    /// same key for all their users.
    pub fn salt(&self, user: &[u8]) -> [u8; 16] {
        let digest = sha256(&[user]);
        self.with_body(&digest).bytes(2)
    }

    /// Returns a seed for long-lived secrets. An attacker who steals the servers' keys can't derive it without the
    /// Idempotency-Key, which is stored nowhere.
    pub fn seed(&self) -> [u8; 32] {
        sha256(&[self.digest.as_slice(), b"seed".as_slice()])
    }

    /// Derives sixteen bytes that are unique to this request and `purpose`.
    pub fn bytes(&self, purpose: u8) -> [u8; 16] {
        self.derive_number(purpose).to_be_bytes()
    }

    fn derive_number(&self, purpose: u8) -> u128 {
        first_128_bits(&sha256(&[self.digest.as_slice(), [purpose].as_slice()]))
    }
}

fn first_128_bits(hash: &[u8; 32]) -> u128 {
    let mut head = [0; 16];
    head.copy_from_slice(&hash[..16]);
    u128::from_be_bytes(head)
}

pub fn digest(parts: &[&str]) -> [u8; 32] {
    let mut bytes: Vec<u8> = Vec::with_capacity(256);
    bytes.extend_from_slice(b"rowlock request:");
    for part in parts {
        // The length keeps ("ab", "c") apart from ("a", "bc").
        bytes.extend_from_slice(&(part.len() as u64).to_be_bytes());
        bytes.extend_from_slice(part.as_bytes());
    }
    sha256(&[bytes.as_slice()])
}

/// The body hashes of the latest requests, by idempotency key.
#[derive(Debug, Default)]
pub struct RecentRequests(Mutex<Remembered>);

/// Digests and hashes are cut to 128 bits, as the cluster's keys are.
#[derive(Debug, Default)]
struct Remembered {
    bodies: HashMap<u128, u128>,
    order: VecDeque<u128>,
}

tokio::task_local! {
    /// The keys that the current request has added to `RecentRequests`.
    static ADDED: RefCell<Vec<u128>>;
}

impl RecentRequests {
    /// Serves a request, and forgets its body if `forgets_body` holds for the response. For example, the key's first
    /// request may have gone to another server, and its repeats must not be refused here.
    pub async fn serve<T>(
        &self,
        work: impl Future<Output = T>,
        forgets_body: impl FnOnce(&T) -> bool,
    ) -> T {
        let work = async { (work.await, ADDED.with(RefCell::take)) };
        let (response, added) = ADDED.scope(RefCell::default(), work).await;

        if !added.is_empty() && forgets_body(&response) {
            let mut memory = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            for digest in added {
                memory.bodies.remove(&digest);
                if let Some(place) = memory.order.iter().rposition(|known| *known == digest) {
                    memory.order.remove(place);
                }
            }
        }
        response
    }

    /// Like [`Self::check`], but compares what a body says, however its JSON was written. It is only for requests that
    /// the cluster recognises by their key: those that it knows by their body's hash would take effect twice.
    pub fn check_value(&self, request: &Request, body: &impl Serialize) -> Result<(), Problem> {
        let mut value = json!(body);
        value.sort_all_objects();
        self.check(request, sha256(&[value.to_string().as_bytes()]))
    }

    /// Refuses a key that was used with another body before.
    pub fn check(&self, request: &Request, body: [u8; 32]) -> Result<(), Problem> {
        if !request.repeatable {
            return Ok(());
        }

        let digest = first_128_bits(&request.digest);
        let body = first_128_bits(&body);

        let mut memory = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match memory.bodies.entry(digest) {
            Entry::Occupied(before) if *before.get() != body => return Err(Problem::key_reused()),
            Entry::Occupied(_) => return Ok(()),
            Entry::Vacant(new) => new.insert(body),
        };

        if memory.order.len() >= REMEMBERED_MAX
            && let Some(oldest) = memory.order.pop_front()
        {
            memory.bodies.remove(&oldest);
        }
        memory.order.push_back(digest);

        // Outside `serve` the task-local is not set, and the body simply stays remembered.
        ADDED.try_with(|added| added.borrow_mut().push(digest)).ok();
        Ok(())
    }
}
