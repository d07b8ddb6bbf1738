//! The log of a server on standard error, with a filter that can change while the server runs.
//!
//! Invariants:
//! - A change is never stored: a restart returns to the configured filter.
//! - A later change replaces an earlier one with its timer, so an old timer never ends a new change.

use std::io::IsTerminal as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rowlock_proto::log::{self, Filter};
use tokio::task::AbortHandle;
use tokio::time::Instant;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Layer, Registry, fmt, reload};

const DEFAULT: &str = "info";

/// Handle that changes the filter. Clones share it.
#[derive(Clone, Debug)]
pub struct Level(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    handle: reload::Handle<EnvFilter, Registry>,
    base: &'static str,
    configured: String,
    change: Mutex<Option<Change>>,
}

#[derive(Debug)]
struct Change {
    filter: Filter,
    /// End of the change, and the task that waits for it.
    timer: Option<(Instant, AbortHandle)>,
}

/// The filter in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Current {
    pub filter: String,
    /// The filter that the process was started with.
    pub configured: String,
    /// Time until the configured filter returns by itself.
    pub left: Option<Duration>,
}

/// Starts the log with the filter from the environment. The directives of `base` apply unless a filter names their
/// targets. `also` gets the same events as standard error. A server calls [`crate::stderr::start_queue`] first.
pub fn start(base: &'static str, also: impl Layer<Registry> + Send + Sync) -> Level {
    let (filter, level) = Level::new(base, log::filter(|name| std::env::var(name).ok()));
    let stderr = fmt::layer()
        .with_writer(|| crate::stderr::Writer)
        .with_ansi(std::io::stderr().is_terminal())
        // Otherwise a line that does not fit on a full disk would be reported on standard error, which panics.
        .log_internal_errors(false);
    tracing_subscriber::registry().with(filtered(also, filter)).with(stderr).init();
    level
}

/// The filter must be the outer layer of the two. `tracing-subscriber` would otherwise ignore its highest level, and ask
/// it at each pass of a disabled call site instead of once.
fn filtered(
    layer: impl Layer<Registry>,
    filter: reload::Layer<EnvFilter, Registry>,
) -> impl Layer<Registry> {
    layer.and_then(filter)
}

/// Of two directives for one target, the later one wins.
fn directives(base: &str, wanted: &str) -> String {
    if base.is_empty() { wanted.to_owned() } else { format!("{base},{wanted}") }
}

impl Level {
    /// Returns a filter for a subscriber, and its handle. An invalid `configured` filter counts as none.
    pub fn new(
        base: &'static str,
        configured: Option<String>,
    ) -> (reload::Layer<EnvFilter, Registry>, Self) {
        let configured = configured.filter(|it| EnvFilter::try_new(directives(base, it)).is_ok());
        let configured = configured.unwrap_or_else(|| DEFAULT.to_owned());
        let (filter, handle) = reload::Layer::new(EnvFilter::new(directives(base, &configured)));
        (filter, Self(Arc::new(Shared { handle, base, configured, change: Mutex::default() })))
    }

    /// Uses `filter` for `duration`, or else until the next change. Must be called on a Tokio runtime.
    pub fn set(&self, filter: Filter, duration: Option<Duration>) {
        let mut change = self.lock();
        let timer = duration.map(|duration| {
            let (until, level) = (Instant::now() + duration, self.clone());
            let task = tokio::spawn(async move {
                tokio::time::sleep_until(until).await;
                level.expire(until);
            });
            (until, task.abort_handle())
        });
        self.replace(&mut change, Some(Change { filter, timer }));
    }

    /// Returns to the configured filter.
    pub fn reset(&self) {
        self.replace(&mut self.lock(), None);
    }

    pub fn current(&self) -> Current {
        let (change, configured) = (self.lock(), self.0.configured.clone());
        let timer = change.as_ref().and_then(|change| change.timer.as_ref());
        Current {
            filter: change.as_ref().map_or_else(|| configured.clone(), |it| it.filter.to_string()),
            left: timer.map(|(until, _)| until.saturating_duration_since(Instant::now())),
            configured,
        }
    }

    /// Ends the change that lasts until `until`. An aborted timer may still get here on another thread.
    fn expire(&self, until: Instant) {
        let mut change = self.lock();
        let timer = change.as_ref().and_then(|change| change.timer.as_ref());
        if timer.is_some_and(|(current, _)| *current == until) {
            self.replace(&mut change, None);
        }
    }

    fn replace(&self, change: &mut Option<Change>, new: Option<Change>) {
        let Shared { handle, base, configured, .. } = &*self.0;
        let wanted = new.as_ref().map_or_else(|| configured.clone(), |it| it.filter.directives());
        if let Some((_, task)) = std::mem::replace(change, new).and_then(|old| old.timer) {
            task.abort();
        }
        // This fails only if the subscriber is gone, and then nothing is logged anyway.
        handle.reload(EnvFilter::new(directives(base, &wanted))).ok();
        tracing::info!(target: log::AUDIT, filter = wanted, "the log level has changed");
    }

    fn lock(&self) -> MutexGuard<'_, Option<Change>> {
        self.0.change.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use tracing::level_filters::LevelFilter;
    use tracing::{Subscriber, enabled};
    use tracing_subscriber::layer::Identity;

    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    /// Returns which are logged: our information, our debug lines, and the debug lines of a library.
    fn logged() -> [bool; 3] {
        [
            enabled!(target: "rowlock_node::run", tracing::Level::INFO),
            enabled!(target: "rowlock_node::run", tracing::Level::DEBUG),
            enabled!(target: "h2::codec", tracing::Level::DEBUG),
        ]
    }

    #[test]
    fn subscriber_knows_the_highest_level_of_its_filter() {
        let (filter, _level) = Level::new("", Some("warn".to_owned()));
        let subscriber = tracing_subscriber::registry().with(filtered(Identity::new(), filter));
        assert_eq!(Subscriber::max_level_hint(&subscriber), Some(LevelFilter::WARN));
    }

    #[tokio::test(start_paused = true)]
    async fn change_ends_after_its_duration_unless_a_later_one_replaces_it() {
        let (filter, level) = Level::new("", Some("warn".to_owned()));
        let _subscriber = tracing_subscriber::registry().with(filter).set_default();
        let set = |filter: &str, duration| level.set(filter.parse().unwrap(), duration);
        assert_eq!(logged(), [false, false, false]);

        set("debug", Some(2 * MINUTE));
        tokio::time::sleep(MINUTE).await;
        assert_eq!((logged(), level.current().left), ([true, true, false], Some(MINUTE)));
        tokio::time::sleep(2 * MINUTE).await;
        assert_eq!((logged(), level.current().filter.as_str()), ([false; 3], "warn"));

        set("debug", Some(MINUTE));
        set("h2=debug", None);
        tokio::time::sleep(2 * MINUTE).await;
        assert_eq!((logged(), level.current().left), ([true, false, true], None));
        level.reset();
        assert_eq!(logged(), [false, false, false]);
    }
}
