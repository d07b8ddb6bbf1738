//! Audit log of the commands that an operator sends on the `Exchange` stream. They are counted by kind, since an import
//! sends thousands.

use std::collections::HashMap;
use std::mem::{Discriminant, discriminant};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rowlock_proto::v1;
use rowlock_tls::{Caller, Role};
use tokio::time::Instant;
use tonic::Request;

use super::AUDIT;

/// A stream that stays open is logged this often.
const INTERVAL: Duration = Duration::from_secs(60);

/// The commands of one operator's stream. Logs them when the last owner drops it.
#[derive(Debug)]
pub(crate) struct CommandAudit {
    caller: Caller,
    counts: Mutex<Counts>,
}

#[derive(Debug)]
struct Counts {
    since: Instant,
    /// Number of commands by kind, with the kind's name.
    commands: HashMap<Discriminant<v1::command::Kind>, (String, u64)>,
    queries: u64,
    done: u64,
    refused: u64,
}

impl Counts {
    fn new() -> Self {
        let (commands, since) = (HashMap::new(), Instant::now());
        Self { since, commands, queries: 0, done: 0, refused: 0 }
    }
}

impl CommandAudit {
    /// Returns `None` unless the caller is an operator.
    pub(crate) fn of<T>(request: &Request<T>) -> Option<Arc<Self>> {
        let caller = request.extensions().get::<Caller>()?;
        let is_operator = caller.identity()?.role() == Role::Operator;
        let counts = Mutex::new(Counts::new());
        is_operator.then(|| Arc::new(Self { caller: caller.clone(), counts }))
    }

    pub(crate) fn record_call(&self, call: &v1::Call) {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        if counts.since.elapsed() >= INTERVAL {
            let counts = std::mem::replace(&mut *counts, Counts::new());
            self.log(&counts);
        }
        match &call.body {
            Some(v1::call::Body::Command(v1::Command { kind: Some(kind), .. })) => {
                let count = counts.commands.entry(discriminant(kind));
                count.or_insert_with(|| (name(kind), 0)).1 += 1;
            }
            Some(v1::call::Body::Query(_)) => counts.queries += 1,
            Some(v1::call::Body::Command(_)) | None => {}
        }
    }

    pub(crate) fn record_answers(&self, answers: &[v1::Answer]) {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        for answer in answers {
            match &answer.body {
                Some(v1::answer::Body::Reply(_)) => counts.done += 1,
                Some(v1::answer::Body::Refusal(_)) => counts.refused += 1,
                Some(v1::answer::Body::Result(_) | v1::answer::Body::Retry(_)) | None => {}
            }
        }
    }

    fn log(&self, counts: &Counts) {
        let Counts { since: _, commands, queries, done, refused } = counts;
        let mut asked: Vec<_> =
            commands.values().map(|(name, count)| format!("{name} {count}")).collect();
        asked.sort_unstable();
        let asked = asked.join(", ");
        tracing::info!(
            target: AUDIT,
            who = %self.caller, asked, queries, done, refused,
            "an operator's commands"
        );
    }
}

impl Drop for CommandAudit {
    fn drop(&mut self) {
        let counts = self.counts.get_mut().unwrap_or_else(PoisonError::into_inner);
        if !counts.commands.is_empty() || counts.queries > 0 {
            let counts = std::mem::replace(counts, Counts::new());
            self.log(&counts);
        }
    }
}

/// Returns the name of a command's kind, such as `HoldSeats`, without its fields.
fn name(kind: &v1::command::Kind) -> String {
    let text = format!("{kind:?}");
    text.split('(').next().unwrap_or_default().to_owned()
}
