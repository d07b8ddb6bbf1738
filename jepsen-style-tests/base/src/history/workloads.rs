//! Choice of a run's workloads: the carts always, and besides them those that its seed picks.
//!
//! Invariants:
//! - Any four seeds in a row have every workload that seeds pick, so that a short series leaves none out.
//! - Any sixteen seeds in a row have every pair of workloads in one run.

use crate::named::named_enum;

named_enum! {
    /// A workload. Its text names its record and its check.
    pub enum Workload {
        /// Callers hold, pay, give back, let expire, look and read.
        Cart = "cart",
        /// Callers take the best available seats and places in an area, and come to the doors.
        Crowd = "crowd",
        /// The change feed is followed.
        Watch = "watch",
        /// Callers wait for what others give back.
        Waitlist = "waitlist",
        /// Users come to a waiting room, and hold while they have a pass.
        Queue = "queue",
        /// Shoppers pay through API servers.
        Money = "money",
        /// Users ask for more than they may have.
        Conservation = "conservation",
        /// Users' own lists are kept up to date.
        UserList = "user-list",
        /// Many callers ask for one seat at a time, of few.
        SeatRegister = "seat-register",
        /// Staff and customers of a box office change whatever can be changed.
        Office = "office",
        /// Callers buy, transfer, scan and refund tickets over HTTP, and repeat their requests.
        Tickets = "tickets",
        /// Users register, sign in and out, and change and delete their accounts.
        Accounts = "accounts",
        ..Standalone
        ..Http(&'static str)
    }
}

impl Workload {
    /// Workloads that a seed picks from: all but the carts and the tickets, which every seed has, and the accounts, which
    /// come with a tiny user cache.
    pub const OTHERS: &[Self] = match Self::ALL {
        [Self::Cart, others @ .., Self::Tickets, Self::Accounts] => others,
        _ => panic!("the carts come first, and the tickets and the accounts last"),
    };

    /// Returns true if some of its callers come through API servers.
    pub const fn is_over_http(self) -> bool {
        match self {
            Self::Waitlist
            | Self::Queue
            | Self::Money
            | Self::Conservation
            | Self::UserList
            | Self::Tickets
            | Self::Http(..) => true,
            // Some carts and some of the crowd use HTTP too, but only in runs with the money workload.
            Self::Cart
            | Self::Crowd
            | Self::Watch
            | Self::SeatRegister
            | Self::Office
            | Self::Accounts
            | Self::Standalone(_) => false,
        }
    }

    /// Returns a description for people.
    pub const fn describe(self) -> &'static str {
        match self {
            Self::Cart => "hold, pay, release, let expire, read, and retry",
            Self::Crowd => {
                "best available seats and standing places until sold out, and scans at two doors"
            }
            Self::Watch => "followers of the change feed, some of whom come and go",
            Self::Waitlist => "users on a waitlist for released seats",
            Self::Queue => "a waiting room with a draw, passes, and holds with and without one",
            Self::Money => {
                "payments through API servers that are killed, at an unreliable provider"
            }
            Self::Conservation => "a few users who try to exceed purchase limits concurrently",
            Self::UserList => "users' booking lists, updated by consumers that are killed",
            Self::SeatRegister => "many callers who hold, sell, give back and read one seat",
            Self::Office => {
                "staff and customers who block, exchange, dispute, admit, and cancel events"
            }
            Self::Tickets => "purchases, transfers, scans and refunds over HTTP, with late repeats",
            Self::Accounts => "users who register, sign in and out, use links, and leave again",
            Self::Standalone(_) => "a standalone workload with its own checker",
            Self::Http(_, about) => about,
        }
    }
}

/// Names of the records of the carts and the crowd over HTTP, which are part of [`Workload::Money`].
pub const WEB_CARTS: &str = "web";
pub const WEB_CROWD: &str = "web-crowd";

/// Indices into [`Workload::OTHERS`], one row per turn. Found by a search for rows that meet the module's invariants.
const TURNS: [[usize; 3]; 16] = [
    [0, 1, 2],
    [3, 4, 5],
    [6, 7, 8],
    [2, 4, 6],
    [0, 1, 5],
    [2, 3, 8],
    [1, 3, 7],
    [0, 4, 6],
    [2, 5, 7],
    [1, 4, 8],
    [0, 3, 6],
    [0, 5, 8],
    [0, 2, 7],
    [1, 4, 6],
    [3, 4, 7],
    [5, 6, 8],
];

/// Returns the workloads in the run of a seed, besides the carts.
pub fn of(seed: u64) -> Vec<Workload> {
    let turn = usize::try_from(seed % TURNS.len() as u64).unwrap_or(0);
    TURNS[turn].iter().map(|&place| Workload::OTHERS[place]).collect()
}

/// Adds a workload over HTTP if `chosen` has none: without one, the run starts no API servers.
pub fn over_http(mut chosen: Vec<Workload>) -> Vec<Workload> {
    let is_lonely = !chosen.iter().any(|workload| workload.is_over_http());
    chosen.extend(is_lonely.then_some(Workload::Money));
    chosen
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn few_runs_have_every_workload_and_some_more_every_pair() {
        for first in [0, 1, 5, 4_294_967_290] {
            let all: BTreeSet<Workload> = (first..first + 4).flat_map(of).collect();
            assert_eq!(all.len(), Workload::OTHERS.len(), "from seed {first}");
            let mut pairs = BTreeSet::new();
            for seed in first..first + 16 {
                let chosen = of(seed);
                assert_eq!(chosen.iter().collect::<BTreeSet<_>>().len(), 3);
                pairs.extend(
                    [0, 1, 0].into_iter().zip([1, 2, 2]).map(|(a, b)| (chosen[a], chosen[b])),
                );
            }
            let count = Workload::OTHERS.len();
            assert_eq!(pairs.len(), count * (count - 1) / 2, "from seed {first}");
        }
    }

    #[test]
    fn a_workload_is_written_as_it_is_read() {
        for &workload in Workload::ALL {
            assert_eq!(serde_json::to_string(&workload).unwrap(), format!("\"{workload}\""));
        }
    }
}
