//! The mail server of a run's API servers.
//!
//! Owns: the emails that it accepted, and its own faults. Must not: know which emails are owed.
//!
//! Invariant: no reply blames a recipient for good, so the sender may drop no email.

use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_testing::smtp_double::{self, CLOSE, END, Step};
use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_jepsen_base::history::recorder::Clock;
use rowlock_jepsen_base::sync::lock;
use tokio::task::JoinSet;

/// Only emails to this domain meet faults.
pub const UNRELIABLE_DOMAIN: &str = "@delivery.example";
/// Long enough that some emails move to the cluster's queue.
const OUTAGE_MS: Range<u64> = 500..4_000;

/// An accepted email.
#[derive(Clone, Debug)]
pub struct Email {
    pub to: String,
    /// Headers and body.
    pub text: String,
    pub at_ns: u64,
}

/// See the module.
#[derive(Debug)]
pub struct MailServer {
    pub url: String,
    state: Arc<Mutex<State>>,
    _serving: JoinSet<()>,
}

#[derive(Debug)]
struct State {
    clock: Clock,
    random: StdRng,
    faults_end: Duration,
    outage_end: Duration,
    emails: Vec<Email>,
}

impl MailServer {
    pub async fn start(
        clock: Clock,
        random: StdRng,
        faults_end: Duration,
    ) -> std::io::Result<Self> {
        let state =
            State { clock, random, faults_end, outage_end: Duration::ZERO, emails: Vec::new() };
        let state = Arc::new(Mutex::new(state));
        let shared = Arc::clone(&state);
        let (url, serve) = smtp_double::bind(move |step| lock(&shared).reply(step)).await?;
        Ok(Self { url, state, _serving: JoinSet::from_iter([serve]) })
    }

    /// Returns the emails to some addresses, oldest first.
    pub fn emails_to(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<Email> {
        lock(&self.state).emails.iter().filter(|it| is_wanted(&it.to)).cloned().collect()
    }

    /// Like [`Self::emails_to`], and forgets them.
    pub fn take(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<Email> {
        lock(&self.state).emails.extract_if(.., |it| is_wanted(&it.to)).collect()
    }
}

impl State {
    fn reply(&mut self, step: &Step<'_>) -> &'static str {
        let now = self.clock.elapsed();
        let mut reply = step.accept();
        if now < self.faults_end && step.address.ends_with(UNRELIABLE_DOMAIN) {
            match (step.verb, self.random.random_range(0..100)) {
                _ if now < self.outage_end => return "421 4.3.2 Service not available",
                ("RCPT", 0..6) => return "450 4.2.1 Mailbox busy",
                ("RCPT", 6..8) => {
                    self.outage_end =
                        now + Duration::from_millis(self.random.random_range(OUTAGE_MS));
                }
                ("DATA" | END, 0..2) => return CLOSE,
                (END, 2..4) => return "550 5.4.5 Daily user sending quota exceeded",
                // The email is accepted, but its sender never learns that.
                (END, 4..8) => reply = CLOSE,
                _ => {}
            }
        }
        if step.verb == END {
            let (to, text) = (step.address.to_owned(), step.content.to_owned());
            self.emails.push(Email { to, text, at_ns: self.clock.now_ns() });
        }
        reply
    }
}
