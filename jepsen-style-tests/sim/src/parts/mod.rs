//! Parts of a simulation besides requests for seats by name: a seed has one of them.
//!
//! Owns: their callers, and the checks that callers can make themselves. Must not: check anything that only the feed
//! shows; the ledger does that.

mod buyer_changes;
mod calls;
mod combined;
mod dates;
mod desk;
mod lists;
mod operations;
mod people;
mod purchases;
mod renewals;
mod room;
pub mod script;
mod settings;
mod shops;
mod terms;
pub mod upkeep;
mod waitlist;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rowlock_client::Client;
use rowlock_jepsen_base::history::Operation;
use rowlock_jepsen_base::named::named_enum;
use rowlock_jepsen_checker::analysis::Analysis;
use rowlock_jepsen_checker::deadline::{self, Way};
use rowlock_jepsen_checker::{Violation, accounts, crowd, feed, office, witness};
use rowlock_jepsen_workload::driver::{Failed, RunningWorkload, WorkloadEnv};
use rowlock_jepsen_workload::record::Record;
use rowlock_jepsen_workload::watch::{BACK_MAX, Followers};
use rowlock_jepsen_workload::{self as workload, standalone};
use rowlock_proto::EventId;
use tokio::time::Instant;

use super::ledger::Rules;
use super::plan::Clocks;
use super::world::World;
use people::People;

/// Longest time from the end of all callers until followers have received everything.
const FOLLOWED_MAX: Duration = Duration::from_secs(60);
const READS_MAX: Duration = Duration::from_secs(60);
/// A shard follows a majority of clocks that jump this far. Its holds then last until true time has caught up.
const CLOCK_AHEAD_MAX: Duration = Duration::from_secs(5 * 60);

named_enum! {
    /// One kind of callers.
    pub enum Part {
        /// The best seats there are, places in an area, tickets at two doors at once.
        Crowd = "crowd",
        /// Followers of every shard's change feed.
        Feed = "feed",
        /// Users who wait for places that come back.
        Waitlist = "waitlist",
        /// An event with a waiting room.
        Room = "room",
        /// Few users with limits on their places, and a promotion for few bookings.
        Terms = "terms",
        /// Users' lists over all events, kept by processes that die.
        Lists = "lists",
        /// Staff and customers who do everything else that can be done to places, accounts and organisations.
        Office = "office",
        /// Users who register, sign in and out, and change and delete their accounts.
        Accounts = "accounts",
        /// Clerks who move paid bookings to other dates.
        Dates = "dates",
        /// Shops that pay, refund and recover through the client's engine.
        Shops = "shops",
        /// Sellers with shared capacities, imports, taxes, tills and refunds.
        Desk = "desk",
        /// Organisers who change settings and repeat old requests.
        Settings = "settings",
        /// Servers that change the buyer and the codes of season tickets, while clerks move their dates.
        Purchases = "purchases",
        /// Sellers who offer, amend and sell renewals, while other buyers want their seats.
        Renewals = "renewals",
        /// Servers that run stored operations, and die, pause and compete meanwhile.
        Operations = "operations",
        /// Operators who change the cluster record at the same time.
        Upkeep = "upkeep",
        ..Standalone
    }
}

impl Part {
    /// The parts that a seed picks from. [`Self::Accounts`] comes with a tiny user cache instead, and
    /// those after it are added to some plans.
    pub const DRAWN: &[Self] = Self::ALL.split_at(Self::ALL.len() - 9).0;

    /// Returns true if its check may need all changes since the beginning.
    pub(super) const fn needs_whole_feed(self) -> bool {
        matches!(self, Self::Feed | Self::Office | Self::Standalone(_))
    }
}

/// The lines that each part recorded.
pub type Records = BTreeMap<Part, Vec<serde_json::Value>>;

#[derive(Debug)]
enum Playing {
    Callers(RunningWorkload),
    Feed(Followers),
}

/// The parts of a run at work.
#[derive(Debug, Default)]
pub struct Parts {
    playing: Vec<(Part, Playing)>,
    /// The rules of the events that were opened.
    pub rules: BTreeMap<EventId, Rules>,
}

impl Parts {
    /// Opens what each part needs, and lets its callers in.
    pub async fn start(
        parts: &[Part],
        world: &Arc<World>,
        env: &WorkloadEnv,
    ) -> Result<Self, String> {
        let mut all = Self::default();
        for &part in parts {
            let playing = all.open(part, world, env).await;
            let playing = playing.map_err(|it| format!("workload {part} did not start: {it}"))?;
            all.playing.push((part, playing));
        }
        Ok(all)
    }

    async fn open(
        &mut self,
        part: Part,
        world: &Arc<World>,
        env: &WorkloadEnv,
    ) -> Result<Playing, Failed> {
        let mut people = People::new(env, Record::in_memory(env.clock), 0, Arc::clone(world));
        let (event, rules) = match part {
            Part::Feed => return Ok(Playing::Feed(Followers::start(env, Some(BACK_MAX))?)),
            Part::Crowd => return workload::crowd::start(env).await.map(Playing::Callers),
            Part::Office => return workload::office::start(env).await.map(Playing::Callers),
            Part::Accounts => return workload::accounts::start(env).map(Playing::Callers),
            Part::Standalone(name) => {
                return (standalone::named(name)?.start)(env).map(Playing::Callers);
            }
            Part::Lists => return Ok(Playing::Callers(lists::open(people).await?)),
            Part::Dates => return Ok(Playing::Callers(dates::open(people).await?)),
            Part::Shops => return Ok(Playing::Callers(shops::open(people).await?)),
            Part::Desk => return Ok(Playing::Callers(desk::open(people))),
            Part::Settings => return Ok(Playing::Callers(settings::open(people))),
            Part::Purchases => return Ok(Playing::Callers(purchases::open(people))),
            Part::Renewals => return Ok(Playing::Callers(renewals::open(people))),
            Part::Operations => return Ok(Playing::Callers(operations::open(people))),
            Part::Upkeep => return Ok(Playing::Callers(upkeep::open(people))),
            Part::Waitlist => waitlist::open(&mut people).await?,
            Part::Room => room::open(&mut people).await?,
            Part::Terms => terms::open(&mut people).await?,
        };
        // The ledger checks these by their rules, so nothing is read at the end.
        self.rules.insert(event, rules);
        Ok(Playing::Callers(people.ending_with(|_, _, _| async { Ok(()) })))
    }

    /// Waits until all callers have gone.
    pub async fn leave(&mut self) {
        for (_, playing) in &mut self.playing {
            if let Playing::Callers(running) = playing {
                // The simulation itself reports panics.
                drop(running.leave().await);
            }
        }
    }

    /// Checks the final state, once there are no more faults and requests. Counts the calls of the accounts and of
    /// standalone workloads. Also returns the records.
    pub async fn verify(
        self,
        world: &World,
        client: &Client,
        operations: &[Operation],
        clocks: Clocks,
    ) -> (Analysis, Records) {
        let (mut found, mut records) = (Analysis::default(), Records::new());
        for (part, playing) in self.playing {
            let checked = playing.end(world, client, clocks).await.and_then(|(record, ends)| {
                let lines = records.entry(part).or_insert(record.entries());
                Ok(match part {
                    Part::Standalone(name) => {
                        let before = found.violations.len();
                        (standalone::named(name)?.check)(lines, &mut found)?;
                        found.violations.split_off(before)
                    }
                    Part::Crowd => check_crowd(record.lines()?, clocks),
                    Part::Feed => {
                        let lines = record.lines()?;
                        found.cases.count("feed", "shards", feed::shards(&lines));
                        feed::check(&lines, operations, &ends)
                    }
                    Part::Office => {
                        let lines = record.lines()?;
                        [office::check(&lines), witness::calls(&lines)].concat()
                    }
                    Part::Accounts => {
                        let lines = record.lines()?;
                        for line in &lines {
                            if let accounts::Line::Call(call) = line {
                                found.counts.count(call.end.outcome());
                            }
                        }
                        [accounts::check(&lines), witness::calls(&lines)].concat()
                    }
                    Part::Desk
                    | Part::Settings
                    | Part::Purchases
                    | Part::Renewals
                    | Part::Operations => script::check(part, record.lines()?, &mut found.cases),
                    Part::Waitlist
                    | Part::Room
                    | Part::Terms
                    | Part::Lists
                    | Part::Dates
                    | Part::Shops
                    | Part::Upkeep => Vec::new(),
                })
            });
            let check = part.as_str();
            // Scripts are counted by their runs. The feed is counted by shards, and so is the ledger, which checks the
            // last three.
            let is_counted = !matches!(
                part,
                Part::Desk
                    | Part::Settings
                    | Part::Purchases
                    | Part::Renewals
                    | Part::Operations
                    | Part::Feed
                    | Part::Waitlist
                    | Part::Room
                    | Part::Terms
            );
            if is_counted {
                found.cases.count(check, "records", 1);
            }
            match checked {
                Ok(violations) if violations.is_empty() && !is_counted => {}
                Ok(violations) => found.violations.extend(found.cases.decided(check, violations)),
                Err(Failed::FeedGone) => found.cases.tolerate(check, 1),
                Err(error) => world.find(format!("final reads of workload {part} failed: {error}")),
            }
        }
        (found, records)
    }
}

impl Playing {
    /// Reads the final state, and waits until followers have received all changes that led to it. Returns the record,
    /// and the last revision of each shard.
    async fn end(
        mut self,
        world: &World,
        client: &Client,
        clocks: Clocks,
    ) -> Result<(Arc<Record>, BTreeMap<u32, u64>), Failed> {
        if let Self::Callers(running) = &mut self {
            let limit = match clocks {
                Clocks::One => READS_MAX,
                Clocks::Any => READS_MAX + CLOCK_AHEAD_MAX,
            };
            running.read_last(client, Instant::now() + limit).await?;
        }
        let ends = world.revisions().into_iter().collect();
        let record = match self {
            Self::Callers(running) => running.close(&ends, FOLLOWED_MAX).await?,
            Self::Feed(followers) => followers.finish(&ends, FOLLOWED_MAX).await?,
        };
        Ok((record, ends))
    }
}

fn check_crowd(mut lines: Vec<crowd::Line>, clocks: Clocks) -> Vec<Violation> {
    let mut late = Vec::new();
    match clocks {
        Clocks::Any => crowd::forget_times(&mut lines),
        Clocks::One => late.extend(deadline::crowd(&lines, Way::Cluster)),
    }
    [late, crowd::check(&lines), witness::crowd(&lines)].concat()
}
