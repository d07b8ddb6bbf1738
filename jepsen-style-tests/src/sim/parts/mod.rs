//! Parts of a simulation besides requests for seats by name: a seed has one of them.
//!
//! Owns: their callers, and the checks that callers can make themselves. Must not: check anything that only the feed
//! shows; the ledger does that.

mod lists;
mod people;
mod room;
mod terms;
mod waitlist;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rowlock_client::Client;
use rowlock_proto::EventId;
use tokio::time::Instant;

use super::ledger::Rules;
use super::plan::Clocks;
use super::world::World;
use crate::checker::coverage::Counts;
use crate::checker::deadline::{self, Way};
use crate::checker::{Violation, accounts, crowd, feed, office, witness};
use crate::history::Operation;
use crate::recorder::Clock;
use crate::workload;
use crate::workload::harness::{Failed, Record, RunningWorkload};
use crate::workload::watch::{BACK_MAX, Followers};
use lists::Lists;
use people::People;

/// Longest time from the end of all callers until followers have received everything.
const FOLLOWED_MAX: Duration = Duration::from_secs(60);
const READS_MAX: Duration = Duration::from_secs(60);

/// One kind of callers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Part {
    /// The best seats there are, places in an area, tickets at two doors at once.
    Crowd,
    /// Followers of every shard's change feed.
    Feed,
    /// Users who wait for places that come back.
    Waitlist,
    /// An event with a waiting room.
    Room,
    /// Few users with limits on their places, and a promotion for few bookings.
    Terms,
    /// Users' lists over all events, kept by processes that die.
    Lists,
    /// Staff and customers who do everything else that can be done to places, accounts and organisations.
    Office,
    /// Users who register, sign in and out, and change and delete their accounts.
    Accounts,
}

impl Part {
    /// The parts that a seed picks from. [`Self::Accounts`] comes with a tiny user cache instead.
    pub const ALL: &[Self] = &[
        Self::Crowd,
        Self::Feed,
        Self::Waitlist,
        Self::Room,
        Self::Terms,
        Self::Lists,
        Self::Office,
    ];
}

#[derive(Debug)]
enum Playing {
    Crowd(RunningWorkload),
    Feed(Followers),
    People(People),
    Lists(Lists),
    Office(RunningWorkload),
    Accounts(RunningWorkload),
}

/// The parts of a run at work.
#[derive(Debug, Default)]
pub struct Parts {
    playing: Vec<Playing>,
}

/// Common context of a part's callers.
#[derive(Clone, Debug)]
struct Scene {
    world: Arc<World>,
    clients: Vec<Client>,
    seed: u64,
    /// No new requests are made from then on.
    until: Instant,
}

impl Parts {
    /// Opens what each part needs, and lets its callers in until `length` is over.
    pub async fn start(
        parts: &[Part],
        world: &Arc<World>,
        clients: &[Client],
        (seed, clock, length): (u64, Clock, Duration),
    ) -> Result<Self, String> {
        let scene = Scene {
            world: Arc::clone(world),
            clients: clients.to_vec(),
            seed,
            until: clock.at(length),
        };
        let mut playing = Vec::new();
        for part in parts {
            let error = |error: &dyn std::fmt::Display| format!("no {part:?}: {error}");
            playing.push(match part {
                Part::Crowd => {
                    let response = Arc::new(Record::in_memory(clock));
                    let crowd = workload::crowd::open(response, clients, seed, length).await;
                    Playing::Crowd(crowd.map_err(|it| error(&it))?)
                }
                Part::Feed => {
                    let shown = Arc::new(Record::in_memory(clock));
                    Playing::Feed(Followers::start(clients, seed, shown, BACK_MAX))
                }
                Part::Waitlist => {
                    Playing::People(waitlist::open(&scene).await.map_err(|it| error(&it))?)
                }
                Part::Room => Playing::People(room::open(&scene).await.map_err(|it| error(&it))?),
                Part::Terms => Playing::People(terms::open(&scene).await.map_err(|it| error(&it))?),
                Part::Lists => Playing::Lists(Lists::open(&scene).await.map_err(|it| error(&it))?),
                Part::Office => {
                    let response = Arc::new(Record::in_memory(clock));
                    let office = workload::office::open(response, clients, seed, length).await;
                    Playing::Office(office.map_err(|it| error(&it))?)
                }
                Part::Accounts => {
                    let record = Arc::new(Record::in_memory(clock));
                    Playing::Accounts(workload::accounts::open(record, clients, seed, length))
                }
            });
        }
        Ok(Self { playing })
    }

    /// Returns the rules of the events that were opened.
    pub fn rules(&self) -> BTreeMap<EventId, Rules> {
        let rules = |part: &Playing| match part {
            Playing::People(people) => Some(people.rules()),
            Playing::Crowd(_)
            | Playing::Feed(_)
            | Playing::Lists(_)
            | Playing::Office(_)
            | Playing::Accounts(_) => None,
        };
        self.playing.iter().filter_map(rules).collect()
    }

    /// Waits until all callers have gone.
    pub async fn leave(&mut self) {
        for part in &mut self.playing {
            match part {
                // The simulation itself reports panics.
                Playing::Crowd(party) | Playing::Office(party) | Playing::Accounts(party) => {
                    drop(party.leave().await)
                }
                Playing::People(people) => people.leave().await,
                Playing::Lists(lists) => lists.leave().await,
                Playing::Feed(_) => {}
            }
        }
    }

    /// Checks the final state, once there are no more faults and requests. Also counts the calls of the accounts.
    pub async fn verify(
        self,
        world: &World,
        client: &Client,
        operations: &[Operation],
        clocks: Clocks,
    ) -> (Vec<Violation>, Counts) {
        let (mut found, mut calls) = (Vec::new(), Counts::default());
        for part in self.playing {
            match part {
                Playing::Crowd(mut crowd) => {
                    match crowd.read_last(client, Instant::now() + READS_MAX).await {
                        Ok(()) => match crowd.record.map_or(Ok(Vec::new()), |it| it.lines()) {
                            Ok(mut response) => {
                                if clocks == Clocks::Any {
                                    crowd::forget_times(&mut response);
                                } else {
                                    found.extend(deadline::crowd(&response, Way::Cluster));
                                }
                                found.extend(crowd::check(&response));
                                found.extend(witness::crowd(&response));
                            }
                            Err(error) => world.find(format!("record of the crowd: {error}")),
                        },
                        Err(error) => world.find(format!("last reads of the crowd: {error}")),
                    }
                }
                Playing::Lists(lists) => lists.verify(world, client).await,
                Playing::Office(office) => match check_office(office, world, client).await {
                    Ok(response) => found.extend(response),
                    Err(error @ Failed::FeedGone) => found.push(Violation {
                        undecided: true,
                        ..Violation::new("office", error.to_string())
                    }),
                    Err(error) => world.find(format!("record of the office: {error}")),
                },
                Playing::Accounts(accounts) => {
                    match check_accounts(accounts, client, &mut calls).await {
                        Ok(violations) => found.extend(violations),
                        Err(error) => world.find(format!("last reads of the accounts: {error}")),
                    }
                }
                Playing::People(_) => {}
                Playing::Feed(followers) => {
                    let ends = world.revisions().into_iter().collect();
                    let record = followers.finish(&ends, FOLLOWED_MAX).await;
                    match record.and_then(|record| record.lines()) {
                        Ok(shown) => found.extend(feed::check(&shown, operations, &ends)),
                        Err(error) => world.find(format!("record of the followers: {error}")),
                    }
                }
            }
        }
        (found, calls)
    }
}

async fn check_accounts(
    mut running: RunningWorkload,
    client: &Client,
    calls: &mut Counts,
) -> Result<Vec<Violation>, Failed> {
    running.read_last(client, Instant::now() + READS_MAX).await?;
    let lines = running.record.map_or(Ok(Vec::new()), |record| record.lines())?;
    let mut found = accounts::check(&lines);
    for line in &lines {
        if let accounts::Line::Call(call) = line {
            calls.count(call.end.outcome());
        }
    }
    found.extend(witness::calls(&lines));
    Ok(found)
}

/// Reads the final state, and waits until the office's follower has received all changes that led to it.
async fn check_office(
    mut office: RunningWorkload,
    world: &World,
    client: &Client,
) -> Result<Vec<Violation>, Failed> {
    office.read_last(client, Instant::now() + READS_MAX).await?;
    let (record, ends) = (office.record.clone(), world.revisions().into_iter().collect());
    office.close(&ends, FOLLOWED_MAX).await?;
    let lines = record.map_or(Ok(Vec::new()), |record| record.lines())?;
    let mut found = office::check(&lines);
    found.extend(witness::calls(&lines));
    Ok(found)
}
