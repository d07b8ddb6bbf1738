//! Shares this server's connections to the mail server among the emails that wait for one.
//!
//! Personal emails go first. While any of them wait, the others keep a quarter of the connections, so that a long
//! on-sale can't stop a mailing. With fewer than four connections, they get every fourth turn instead. Either kind gets
//! all connections that the other leaves unused.
//!
//! A mail server may allow fewer connections than the operator has set. The limit then falls with each refusal, and
//! rises again slowly.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::job::Priority;

/// Emails that are not personal keep one in so many connections, or turns.
const BULK_SHARE: usize = 4;
/// A lowered limit rises by one connection in this time. Each rise may cost a refusal.
const WIDEN_INTERVAL: Duration = Duration::from_secs(30);

/// The emails of one kind.
#[derive(Debug, Default)]
struct Line {
    sending: usize,
    waiting: VecDeque<oneshot::Sender<Connection>>,
}

#[derive(Debug)]
struct State {
    personal: Line,
    bulk: Line,
    /// Number of connections that personal emails have got since any other email got one.
    personal_turns: usize,
    /// From 1 to the configured limit.
    limit: usize,
    limit_changed: Instant,
    /// True if the mail server has refused even a single connection, so that its refusals said nothing about a limit.
    was_down: bool,
}

impl State {
    const fn line(&mut self, priority: Priority) -> &mut Line {
        match priority {
            Priority::Personal => &mut self.personal,
            Priority::Bulk | Priority::Delayed | Priority::Anonymous => &mut self.bulk,
        }
    }

    const fn sending(&self) -> usize {
        self.personal.sending + self.bulk.sending
    }

    /// Returns the kind of email that gets a connection next; `None` if all are in use.
    fn next_turn(&self) -> Option<Priority> {
        let is_below_share = match self.limit / BULK_SHARE {
            0 => self.personal_turns >= BULK_SHARE - 1,
            share => self.bulk.sending < share,
        };
        let is_bulk_owed = is_below_share && !self.bulk.waiting.is_empty();

        if self.sending() >= self.limit {
            None
        } else if is_bulk_owed || self.personal.waiting.is_empty() {
            Some(Priority::Bulk)
        } else {
            Some(Priority::Personal)
        }
    }
}

#[derive(Debug)]
pub struct Connections {
    limit_max: usize,
    state: Mutex<State>,
}

/// The right to use one connection, until this is dropped.
#[derive(Debug)]
pub struct Connection {
    all: Arc<Connections>,
    priority: Priority,
    /// Number of connections that were in use when this one was granted.
    others_at_start: usize,
}

impl Connections {
    pub fn new(limit_max: usize) -> Arc<Self> {
        let state = State {
            personal: Line::default(),
            bulk: Line::default(),
            personal_turns: 0,
            limit: limit_max,
            limit_changed: Instant::now(),
            was_down: false,
        };
        Arc::new(Self { limit_max, state: Mutex::new(state) })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of emails of this kind that wait for a connection.
    #[doc(hidden)]
    pub fn waiting(&self, priority: Priority) -> usize {
        self.lock().line(priority).waiting.iter().filter(|grant| !grant.is_closed()).count()
    }

    /// Waits for a connection. Emails of one kind get theirs in the order in which they asked. Safe to cancel.
    pub async fn acquire(self: &Arc<Self>, priority: Priority) -> Connection {
        let (grant, granted) = oneshot::channel();
        self.lock().line(priority).waiting.push_back(grant);
        self.grant_free();
        granted.await.expect("an email that still waits leaves its line only with a connection")
    }

    fn grant_free(self: &Arc<Self>) {
        while let Some((grant, connection)) = self.next_grant() {
            // If the email has just stopped waiting, the drop passes its connection on. So the lock must not be held here.
            drop(grant.send(connection));
        }
    }

    fn next_grant(self: &Arc<Self>) -> Option<(oneshot::Sender<Connection>, Connection)> {
        let mut state = self.lock();
        loop {
            let priority = state.next_turn()?;
            let grant = state.line(priority).waiting.pop_front()?;
            if !grant.is_closed() {
                let others_at_start = state.sending();
                state.line(priority).sending += 1;
                state.personal_turns = match priority {
                    Priority::Personal => state.personal_turns.saturating_add(1),
                    Priority::Bulk | Priority::Delayed | Priority::Anonymous => 0,
                };
                return Some((
                    grant,
                    Connection { all: Arc::clone(self), priority, others_at_start },
                ));
            }
        }
    }
}

impl Connection {
    /// Lowers the limit, after the mail server has refused this connection. Returns false if it was the only one, so that
    /// the server must be down.
    pub fn narrow(&self) -> bool {
        let mut state = self.all.lock();

        // The connections that caused the refusal may have become idle since.
        let others = self.others_at_start.max(state.sending() - 1);
        if others == 0 {
            state.was_down = true;
            return false;
        }

        state.limit = others.min(state.limit - 1).max(1);
        state.limit_changed = Instant::now();
        tracing::debug!(limit = state.limit, "the mail server allows fewer connections");
        true
    }

    /// Raises a lowered limit as far as is due, after the mail server has accepted an email.
    pub fn widen(&self) {
        let mut state = self.all.lock();

        let steps = match std::mem::take(&mut state.was_down) {
            true => usize::MAX,
            false => {
                let intervals = state.limit_changed.elapsed().as_secs() / WIDEN_INTERVAL.as_secs();
                usize::try_from(intervals).unwrap_or(usize::MAX)
            }
        };
        if steps > 0 {
            state.limit = state.limit.saturating_add(steps).min(self.all.limit_max);
            state.limit_changed = Instant::now();
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.all.lock().line(self.priority).sending -= 1;
        self.all.grant_free();
    }
}
