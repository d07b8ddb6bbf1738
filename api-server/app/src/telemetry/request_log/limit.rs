//! Limits the lines about slow and failed requests. In an outage every request is one, and their lines would fill the
//! disk and push the cause out of the log.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::Instant;

const WINDOW: Duration = Duration::from_secs(60);
const LINES_MAX: u32 = 100;
/// The limit for one route and kind, so that a busy route leaves room for a rare one, such as a payment.
const ROUTE_LINES_MAX: u32 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Slow,
    Failed,
}

/// The lines that one server has written and left out lately. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct RequestLog(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    window_end: Option<Instant>,
    /// Lines of this window by kind, method and route. It has at most `LINES_MAX` entries.
    by_route: BTreeMap<(Kind, &'static str, &'static str), u32>,
    lines: u32,
    left_out: LeftOut,
}

/// Requests that got no line, and have not been reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct LeftOut {
    slow: u64,
    failed: u64,
}

impl RequestLog {
    /// Returns true if the request gets a line. Otherwise it is counted, and reported at the end of the window.
    pub(super) fn admit(&self, kind: Kind, method: &'static str, route: &'static str) -> bool {
        let now = Instant::now();
        let mut state = self.lock();

        let running = state.window_end.filter(|&end| now < end);
        if running.is_none() {
            state.by_route.clear();
            state.lines = 0;
        }
        let window_end = *state.window_end.insert(running.unwrap_or(now + WINDOW));

        if state.lines < LINES_MAX {
            let route_lines = state.by_route.entry((kind, method, route)).or_default();
            if *route_lines < ROUTE_LINES_MAX {
                *route_lines += 1;
                state.lines += 1;
                return true;
            }
        }

        if state.left_out == LeftOut::default() {
            self.report_at(window_end);
        }
        match kind {
            Kind::Slow => state.left_out.slow += 1,
            Kind::Failed => state.left_out.failed += 1,
        }
        false
    }

    /// A timer writes the report, because no further request may come: the balancer avoids a server that fails.
    fn report_at(&self, time: Instant) {
        let Ok(runtime) = Handle::try_current() else { return };
        let log = self.clone();
        runtime.spawn(async move {
            tokio::time::sleep_until(time).await;
            log.report_left_out();
        });
    }

    /// Logs how many requests got no line since the last report, if there were any.
    pub fn report_left_out(&self) {
        let LeftOut { slow, failed } = std::mem::take(&mut self.lock().left_out);
        if slow + failed > 0 {
            tracing::warn!(slow, failed, "further requests were left out of the log");
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
