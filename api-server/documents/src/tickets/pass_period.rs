//! The period of a wallet pass. Wallets put a pass away soon after its start, unless they know that it lasts longer.

use api_base::ticket_days::Attendance;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// Times are RFC 3339 in the venue's time zone. Wallets show this local time unchanged.
#[derive(Clone, Debug, Default)]
pub struct PassPeriod {
    pub starts: String,
    /// `None` for a single event whose end is unknown.
    pub ends: Option<String>,
    /// Present if the period lasts a day or more. It is a day after the end, since the last date may run late or have
    /// no end.
    pub expires: Option<String>,
    /// The start of each date or run of days, and its end if that is known.
    pub visits: Vec<(String, Option<String>)>,
}

impl PassPeriod {
    /// Returns the period that covers all `attendances`. `local` formats a time.
    pub fn new(attendances: &[Attendance], local: impl Fn(u64) -> String) -> Self {
        let end_of = |it: &Attendance| it.starts_ms.saturating_add(it.duration_ms);
        let starts_ms = attendances.iter().map(|it| it.starts_ms).min().unwrap_or_default();
        let ends_ms = attendances.iter().map(end_of).max().unwrap_or_default();

        let visit = |it: &Attendance| {
            (local(it.starts_ms), (it.duration_ms > 0).then(|| local(end_of(it))))
        };
        Self {
            starts: local(starts_ms),
            ends: (ends_ms > starts_ms).then(|| local(ends_ms)),
            expires: (ends_ms - starts_ms >= DAY_MS).then(|| local(ends_ms.saturating_add(DAY_MS))),
            visits: attendances.iter().map(visit).collect(),
        }
    }
}
