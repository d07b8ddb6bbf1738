//! The set-up of a run on real processes, which its seed draws.

use std::collections::BTreeMap;
use std::fmt;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde::Serialize;

/// With fewer zones, one of them has a majority of a shard's replicas.
pub const ZONES: u64 = 3;
/// Limit on the memory for idle events.
pub const EVENT_CACHE_KIB: &str = "event_cache_kib";
/// Client threads of five seeds in a row. Small machines have none, so that is tested too.
const CLIENT_THREADS: [u16; 5] = [2, 4, 2, 4, 0];
/// The limits of the node's `TestLimits`, with values that a run's load reaches.
const LIMITS: [(&str, [u16; 2]); 5] = [
    (EVENT_CACHE_KIB, [0, 16]),
    ("snapshot_entries", [200, 2_000]),
    ("batch_commands", [4, 16]),
    ("append_entries", [4, 16]),
    ("queued_calls", [16, 64]),
];

/// Settings of all nodes. Whatever is absent has the node's default.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Setup {
    /// Nodes require certificates, and so use the framed transport.
    pub tls: bool,
    /// 0: nodes name no zone.
    pub zones: u64,
    pub user_cache_mib: Option<u64>,
    /// Pause between integrity checks.
    pub check_interval_seconds: Option<u64>,
    pub client_threads: Option<u16>,
    /// Lowered internal limits.
    pub limits: BTreeMap<&'static str, u16>,
}

impl Default for Setup {
    fn default() -> Self {
        Self {
            tls: true,
            zones: 0,
            user_cache_mib: None,
            check_interval_seconds: None,
            client_threads: None,
            limits: BTreeMap::new(),
        }
    }
}

impl Setup {
    /// Draws the set-up of a seed. Any four seeds in a row have all combinations of zones and a tiny user cache.
    pub fn of(seed: u64, nodes: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed ^ 0x7365_7475_7000);
        let lower = |(name, [low, high]): (&'static str, [u16; 2])| {
            Some((name, (*[None, Some(low), Some(high)].choose(&mut random)?)?))
        };
        Self {
            limits: LIMITS.into_iter().filter_map(lower).collect(),
            tls: true,
            zones: if nodes >= ZONES && seed & 2 == 0 { ZONES } else { 0 },
            user_cache_mib: if seed & 1 == 1 {
                Some(0)
            } else {
                random.random_bool(0.5).then_some(1)
            },
            check_interval_seconds: random.random_bool(0.5).then_some(10),
            client_threads: usize::try_from(seed % 5).ok().map(|turn| CLIENT_THREADS[turn]),
        }
    }

    /// Returns true if nodes evict every user at once.
    pub fn has_tiny_user_cache(&self) -> bool {
        self.user_cache_mib == Some(0)
    }

    /// Returns the zone for a further node: the first of those that the fewest nodes are in.
    pub fn next_zone(&self, taken: &[&str]) -> Option<String> {
        let zones = (1..=self.zones).map(|number| format!("zone-{number}"));
        zones.min_by_key(|zone| taken.iter().filter(|it| **it == zone).count())
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {} zones", if self.tls { "TLS" } else { "no TLS" }, self.zones)?;
        if let Some(mib) = self.user_cache_mib {
            write!(f, ", user_cache_mib {mib}")?;
        }
        if let Some(seconds) = self.check_interval_seconds {
            write!(f, ", check_interval_seconds {seconds}")?;
        }
        if let Some(threads) = self.client_threads {
            write!(f, ", client_threads {threads}")?;
        }
        self.limits.iter().try_for_each(|(name, value)| write!(f, ", {name} {value}"))
    }
}
