//! Tests of `src/limits/rate_limit/counts.rs`.

use rand::{RngExt as _, SeedableRng as _};
use rowlock_api_server_app::limits::rate_limit::buckets::Taken;
use rowlock_api_server_app::limits::rate_limit::counts::{
    COUNTS_MAX, Counts, FEW_SERVERS, Key, Limit, Report, Stored,
};
use rowlock_api_server_app::limits::rate_limit::policy::Quota;

const KEY: Key = [7; 16];
const LIMIT: Limit = Limit { quota: Quota::new(100, 60), is_exact: false };

/// Servers around a store with one counter. Their clocks are hours apart.
struct Fleet {
    servers: Vec<Counts>,
    used: u32,
    ends_ms: u64,
    now_ms: u64,
    waits: u32,
    announced: Option<u32>,
}

impl Fleet {
    fn new(count: u32) -> Self {
        let mut servers: Vec<Counts> = (0..count).map(|_| Counts::default()).collect();
        servers.iter_mut().for_each(|server| server.set_servers(count));
        Self { servers, used: 0, ends_ms: 0, now_ms: 0, waits: 0, announced: None }
    }

    fn clock(&self, server: usize) -> u64 {
        self.now_ms + server as u64 * 3_600_000
    }

    fn call(&mut self, server: usize, report: &Report) -> Vec<Taken> {
        if self.ends_ms <= self.now_ms {
            (self.used, self.ends_ms) = (0, self.now_ms + report.life_ms);
        }
        let counted = self.used.saturating_add_signed(report.spent);
        let granted = report.wanted.min(report.quota.requests.saturating_sub(counted));
        let before = std::mem::replace(&mut self.used, counted + granted);
        if self.used / report.step > before / report.step {
            self.announced = Some(self.used);
        }
        let stored = Stored { used: self.used, life_ms: self.ends_ms - self.now_ms };
        let now_ms = self.clock(server);
        self.servers[server].confirm(report, granted, stored, now_ms)
    }

    fn request(&mut self, server: usize) -> Taken {
        let now_ms = self.clock(server);
        self.servers[server].take(KEY, LIMIT, now_ms).unwrap_or_else(|| {
            self.waits += 1;
            let report = self.servers[server].report(KEY, LIMIT.quota, 1, now_ms);
            self.call(server, &report)[0]
        })
    }

    fn admitted(&mut self, servers: impl Iterator<Item = usize>) -> usize {
        servers.filter(|server| self.request(*server).wait_s.is_none()).count()
    }

    /// Lets a second pass, in which all servers report and hear the announcement.
    fn tick(&mut self) {
        for server in 0..self.servers.len() {
            let now_ms = self.clock(server);
            for report in self.servers[server].queued_reports(10, now_ms) {
                self.call(server, &report);
            }
        }
        if let Some(used) = self.announced.take() {
            let stored = Stored { used, life_ms: self.ends_ms - self.now_ms };
            for server in 0..self.servers.len() {
                let now_ms = self.clock(server);
                self.servers[server].learn(KEY, stored, now_ms);
            }
        }
        self.now_ms += 1_000;
    }
}

#[test]
fn burst_in_any_order_gets_the_quota_and_at_most_a_tenth_more() {
    for seed in 0..300_u16 {
        let mut random = rand::rngs::StdRng::seed_from_u64(seed.into());
        let count = random.random_range(1..=FEW_SERVERS);
        let runs = (0..200).flat_map(|_| {
            let server = random.random_range(0..count as usize);
            std::iter::repeat_n(server, random.random_range(1..=1 + usize::from(seed) % 50))
        });
        let admitted = Fleet::new(count).admitted(runs.take(300));
        assert!((100..=110).contains(&admitted), "seed {seed}: {admitted}");
    }
}

#[test]
fn most_requests_of_a_burst_do_not_wait_and_a_refused_flood_never_does() {
    for spread in [1, 3] {
        let mut fleet = Fleet::new(3);
        fleet.admitted((0..110).map(|at| at % spread));
        let waits = fleet.waits;
        assert!(waits <= 36, "{waits}");
        assert_eq!(fleet.admitted((0..10_000).map(|at| at % spread)), 0);
        assert_eq!(fleet.waits, waits);
    }
}

#[test]
fn slow_caller_gets_the_quota_in_each_minute_from_any_number_of_servers() {
    for count in [1, 3, 10, 11, 50, 500] {
        let mut fleet = Fleet::new(count);
        let mut servers = (0..count as usize).cycle();
        for minute in 0..2 {
            let mut admitted = 0;
            for _ in 0..60 {
                admitted += fleet.admitted(servers.by_ref().take(4));
                fleet.tick();
            }
            assert!((100..=110).contains(&admitted), "{count}, minute {minute}: {admitted}");
        }
    }
}

#[test]
fn caller_within_the_quota_neither_waits_nor_is_refused() {
    for count in [3, 10, 500] {
        let mut fleet = Fleet::new(count);
        for second in 0..130 {
            assert_eq!(fleet.request(second % count as usize).wait_s, None);
            fleet.tick();
        }
        assert_eq!(fleet.waits, 0);
    }
}

#[test]
fn refusal_names_the_end_of_the_window_which_holds_on_every_server() {
    let mut fleet = Fleet::new(3);
    fleet.admitted((0..120).map(|at| at % 3));
    fleet.now_ms += 20_500;
    assert_eq!(fleet.request(1), Taken { left: 0, full_in_s: 40, wait_s: Some(40) });
    fleet.now_ms += 39_000;
    assert_eq!(fleet.admitted(0..3), 0);
    fleet.now_ms += 1_000;
    assert_eq!(fleet.admitted(0..3), 3);
}

#[test]
fn queue_of_reports_is_bounded() {
    let mut counts = Counts::default();
    for number in 0..COUNTS_MAX as u128 + 10 {
        assert!(counts.take(number.to_be_bytes(), LIMIT, 1).is_some());
    }
    assert_eq!(counts.queued(), COUNTS_MAX);
}
