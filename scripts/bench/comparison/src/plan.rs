//! The runs of the benchmark, and their order. No I/O.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Part of the benchmark. Each has tables of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Part {
    /// Whole purchases in the shop, in several rounds.
    Purchase,
    /// Paid bookings at the peak rate, with a slow mail server, in several rounds.
    Peak,
    /// The refunds of a cancelled event, with a slow payment provider, in several rounds.
    Refunds,
    /// All servers on loopback, in several rounds.
    Local,
    /// The same with a delay between replicas.
    Delayed,
    /// Loads at a fixed rate, the same for all designs, in several rounds.
    Rate,
    /// A node's memory after a fixed number of holds, in several rounds.
    Memory,
    /// On-sales with many readers of the change feed, in several rounds. Rowlock's nodes have client threads.
    Feeds,
    /// One on-sale of ten million holds, a million at a time.
    Millions,
    /// Further designs and loads, once.
    Extras,
}

/// In the order of the tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Design {
    Rowlock,
    Previous,
    Postgres,
    /// One node leads all shards.
    Together,
    /// PostgreSQL has one primary, and one log.
    OneShard,
    Redis,
}

impl Part {
    pub(crate) const fn has_purchases(self) -> bool {
        matches!(self, Self::Purchase | Self::Peak | Self::Refunds)
    }

    /// Returns the arguments of a load that comes first, and is not measured. New servers would spare the first loads
    /// the upkeep of their data, and leave it all to the one that follows.
    pub(crate) const fn earlier_sale(self) -> Option<&'static str> {
        match self {
            Self::Local | Self::Delayed | Self::Rate => Some("onsale --clients 256 --seconds 10"),
            Self::Feeds => Some("onsale --clients 256 --seconds 3"),
            Self::Purchase
            | Self::Peak
            | Self::Refunds
            | Self::Memory
            | Self::Millions
            | Self::Extras => None,
        }
    }
}

impl Design {
    pub(crate) const fn is_rowlock(self) -> bool {
        matches!(self, Self::Rowlock | Self::Previous | Self::Together | Self::OneShard)
    }
}

impl fmt::Display for Design {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Rowlock => "Rowlock",
            Self::Previous => "previous release",
            Self::Postgres => "PostgreSQL, batched",
            Self::Together => "Rowlock, leaders together",
            Self::OneShard => "Rowlock, one shard",
            Self::Redis => "PostgreSQL, locks in Redis",
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Load {
    /// Its word for `--only`.
    word: &'static str,
    pub(crate) name: &'static str,
    /// For `rowctl workload` and `rowlock-comparison load`.
    pub(crate) arguments: &'static str,
}

impl Load {
    pub(crate) fn needs_api(&self) -> bool {
        self.arguments.starts_with("purchase") || self.arguments.contains("--via http")
    }
}

const fn load(word: &'static str, name: &'static str, arguments: &'static str) -> Load {
    Load { word, name, arguments }
}

/// Loads of all designs.
const COMPARED: [Load; 5] = [
    load("onsale-64", "on-sale", "onsale --clients 64"),
    load("onsale-256", "on-sale", "onsale --clients 256"),
    load("spread-64", "spread", "spread --clients 64"),
    load("spread-256", "spread", "spread --clients 256"),
    load("row", "contested row", "hotseats --release --clients 64"),
];
const HTTP: Load = load("http", "on-sale over HTTP", "onsale --clients 64 --via http");
const EXTRA: [Load; 3] = [
    load("onsale-1", "on-sale", "onsale --clients 1"),
    load("best", "best available", "besta --clients 64"),
    load("best-http", "best available over HTTP", "besta --clients 64 --via http"),
];
const FEEDS: [Load; 2] = [
    load("onsale-64", "on-sale, 50 feed readers", "onsale --clients 64 --feed-readers 50"),
    load("onsale-256", "on-sale, 50 feed readers", "onsale --clients 256 --feed-readers 50"),
];
/// Loads of the part `rate`, in the order of `--rates`. Their arguments lack the clients and the rate.
pub(crate) const PACED: [Load; 3] = [
    load("onsale-64", "on-sale", "onsale"),
    load("spread-64", "spread", "spread"),
    load("row", "contested row", "hotseats --release"),
];
/// Twenty events, until they are sold out. Memory grows with the holds, so a timed sale would count against the faster
/// release.
const MEMORY: Load = load("", "on-sale", "onsale --clients 256 --events 20 --seconds 300");
/// A hundred events of 10,000 pairs, until they are sold out.
const MILLION: Load = load("", "on-sale", "onsale --clients 256 --events 100 --seconds 300");
const MILLIONS: usize = 10;

const PURCHASES: [Load; 3] = [
    load("", "whole purchase", "purchase"),
    load("", "event page, 1,000 seats", "purchase --last-step event-page --seats 1000"),
    load("", "event page, 100,000 seats", "purchase --last-step event-page --seats 100000"),
];
/// 10,000 bookings a minute.
const PEAK: Load = load("", "peak", "purchase --rate 167 --seconds 60 --last-step payment");
const REFUNDS: Load =
    load("", "1,000 refunds", "purchase --rate 50 --seconds 20 --last-step payment --cancel");

const PARTS: [(&str, Part); 10] = [
    ("purchase", Part::Purchase),
    ("peak", Part::Peak),
    ("refunds", Part::Refunds),
    ("local", Part::Local),
    ("delayed", Part::Delayed),
    ("rate", Part::Rate),
    ("memory", Part::Memory),
    ("feeds", Part::Feeds),
    ("millions", Part::Millions),
    ("extras", Part::Extras),
];
/// The part that runs on no server: the programs that measure the core and the search alone.
pub(crate) const REPORTS: &str = "reports";
const DESIGNS: [(&str, Design); 6] = [
    ("rowlock", Design::Rowlock),
    ("previous", Design::Previous),
    ("postgres", Design::Postgres),
    ("together", Design::Together),
    ("one-shard", Design::OneShard),
    ("redis", Design::Redis),
];

fn part_words() -> impl Iterator<Item = &'static str> {
    PARTS.into_iter().map(|(word, _)| word).chain([REPORTS])
}

fn design_words() -> impl Iterator<Item = &'static str> {
    DESIGNS.into_iter().map(|(word, _)| word)
}

fn load_words() -> impl Iterator<Item = &'static str> {
    COMPARED.into_iter().chain([HTTP]).chain(EXTRA).map(|load| load.word)
}

/// Returns the words that `--only` takes.
pub(crate) fn words() -> Vec<&'static str> {
    part_words().chain(design_words()).chain(load_words()).collect()
}

/// The words of `--only`. Where they name no part, design or load, all of that kind are chosen.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Only<'a>(pub(crate) &'a [String]);

impl Only<'_> {
    fn names(self, word: &str) -> bool {
        self.0.iter().any(|named| named == word)
    }

    fn has(self, word: &str, mut kind: impl Iterator<Item = &'static str>) -> bool {
        self.names(word) || !kind.any(|other| self.names(other))
    }

    pub(crate) fn has_part(self, word: &str) -> bool {
        self.has(word, part_words())
    }

    fn loads(self, part: Part, design: Design) -> Vec<Load> {
        // These take long and have no counterpart in the other tables, so they run on request only.
        let previous = self.names("previous");
        let names_load = load_words().any(|word| self.names(word));
        let names_part = PARTS.iter().any(|&(word, it)| it == part && self.names(word));
        let has_own_loads = part.has_purchases() || part == Part::Memory;
        let loads = match (part, design) {
            _ if has_own_loads && names_load && !names_part => Vec::new(),
            (Part::Purchase, Design::Rowlock | Design::Previous) => return PURCHASES.to_vec(),
            (Part::Peak, Design::Rowlock) => return vec![PEAK],
            (Part::Refunds, Design::Rowlock) => return vec![REFUNDS],
            (Part::Local, Design::Rowlock | Design::Previous) => [&COMPARED[..], &[HTTP]].concat(),
            (Part::Local | Part::Delayed, Design::Postgres)
            | (Part::Delayed, Design::Rowlock)
            | (Part::Extras, Design::OneShard | Design::Redis) => COMPARED.to_vec(),
            (Part::Rate, Design::Rowlock | Design::Postgres) => PACED.to_vec(),
            (Part::Memory, Design::Rowlock | Design::Previous) => return vec![MEMORY],
            (Part::Feeds, Design::Rowlock | Design::Previous) => FEEDS.to_vec(),
            (Part::Local, Design::Together) => {
                COMPARED.into_iter().filter(|load| load.name == "spread").collect()
            }
            (Part::Extras, Design::Rowlock) => EXTRA.to_vec(),
            (Part::Millions, Design::Rowlock) => return vec![MILLION; MILLIONS],
            (Part::Delayed, Design::Previous) if previous => COMPARED.to_vec(),
            (Part::Rate, Design::Previous) if previous => PACED.to_vec(),
            (Part::Millions, Design::Previous) if previous => return vec![MILLION; MILLIONS],
            _ => Vec::new(),
        };
        loads.into_iter().filter(|load| self.has(load.word, load_words())).collect()
    }
}

/// Loads on one design, one after the other on the same new servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Turn {
    pub(crate) part: Part,
    /// From 1.
    pub(crate) round: usize,
    pub(crate) design: Design,
    pub(crate) loads: Vec<Load>,
}

pub(crate) fn turns(only: Only<'_>, rounds: usize) -> Vec<Turn> {
    let mut turns = Vec::new();
    for (_, part) in PARTS.into_iter().filter(|(word, _)| only.has_part(word)) {
        let chosen = DESIGNS.into_iter().filter(|(word, _)| only.has(word, design_words()));
        let mut designs: Vec<_> = chosen
            .map(|(_, design)| (design, only.loads(part, design)))
            .filter(|(_, loads)| !loads.is_empty())
            .collect();
        // Rowlock runs between the two that it is compared with, so that the machine changes least within a pair.
        designs.sort_by_key(|(design, _)| *design != Design::Previous);
        let rounds = if matches!(part, Part::Millions | Part::Extras) { 1 } else { rounds };
        for round in 1..=rounds {
            let turn = |(design, loads)| Turn { part, round, design, loads };
            turns.extend(designs.iter().cloned().map(turn));
            // No design is always first.
            designs.reverse();
        }
    }
    turns
}

#[cfg(test)]
mod tests {
    use super::*;

    fn planned(only: &[&str], rounds: usize) -> Vec<(Part, usize, Design, usize)> {
        let only: Vec<String> = only.iter().map(|&word| word.to_owned()).collect();
        let turns = turns(Only(&only), rounds).into_iter();
        turns.map(|turn| (turn.part, turn.round, turn.design, turn.loads.len())).collect()
    }

    #[test]
    fn compared_designs_take_turns_and_the_rest_runs_once() {
        use Design::{OneShard, Postgres, Previous, Redis, Rowlock, Together};
        use Part::{
            Delayed, Extras, Feeds, Local, Memory, Millions, Peak, Purchase, Rate, Refunds,
        };
        let expected = [
            (Purchase, 1, Previous, 3),
            (Purchase, 1, Rowlock, 3),
            (Purchase, 2, Rowlock, 3),
            (Purchase, 2, Previous, 3),
            (Peak, 1, Rowlock, 1),
            (Peak, 2, Rowlock, 1),
            (Refunds, 1, Rowlock, 1),
            (Refunds, 2, Rowlock, 1),
            (Local, 1, Previous, 6),
            (Local, 1, Rowlock, 6),
            (Local, 1, Postgres, 5),
            (Local, 1, Together, 2),
            (Local, 2, Together, 2),
            (Local, 2, Postgres, 5),
            (Local, 2, Rowlock, 6),
            (Local, 2, Previous, 6),
            (Delayed, 1, Rowlock, 5),
            (Delayed, 1, Postgres, 5),
            (Delayed, 2, Postgres, 5),
            (Delayed, 2, Rowlock, 5),
            (Rate, 1, Rowlock, 3),
            (Rate, 1, Postgres, 3),
            (Rate, 2, Postgres, 3),
            (Rate, 2, Rowlock, 3),
            (Memory, 1, Previous, 1),
            (Memory, 1, Rowlock, 1),
            (Memory, 2, Rowlock, 1),
            (Memory, 2, Previous, 1),
            (Feeds, 1, Previous, 2),
            (Feeds, 1, Rowlock, 2),
            (Feeds, 2, Rowlock, 2),
            (Feeds, 2, Previous, 2),
            (Millions, 1, Rowlock, 10),
            (Extras, 1, Rowlock, 3),
            (Extras, 1, OneShard, 5),
            (Extras, 1, Redis, 5),
        ];
        assert_eq!(planned(&[], 2), expected);
    }

    #[test]
    fn only_narrows_each_kind_that_it_names() {
        let local = |design, loads| (Part::Local, 1, design, loads);
        let http = [local(Design::Previous, 1), local(Design::Rowlock, 1)];
        assert_eq!(planned(&["local", "http"], 1), http);
        assert_eq!(planned(&["row", "postgres", "local", "http"], 1), [local(Design::Postgres, 1)]);
        let delayed = [(Part::Delayed, 1, Design::Previous, 5)];
        assert_eq!(planned(&["delayed", "previous"], 1), delayed);
        let rate = [(Part::Rate, 1, Design::Previous, 1)];
        assert_eq!(planned(&["rate", "previous", "spread-64"], 1), rate);
        assert!(planned(&["row"], 1).iter().all(|turn| turn.0 != Part::Memory));
        assert_eq!(planned(&[REPORTS], 1), []);
        assert!(planned(&["row"], 1).iter().all(|turn| !turn.0.has_purchases()));
    }
}
