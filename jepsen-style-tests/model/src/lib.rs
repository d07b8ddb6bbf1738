//! Small models of what must never go wrong, explored exhaustively.
//!
//! Owns: the [`explore()`] of a model, and the models: [`payment`] drives the product's own inventory and saga through
//! every order of events, [`date_change`] does so for a move to another date, [`combined`] for one order of several,
//! [`purchase_change`] and [`operations`] for changes that must reach all its dates, and [`moving`] is the design of how
//! a shard's replica moves. Must not: sample. The limits of each model are listed in its own file and in
//! `docs/test/simulation.md`.
//!
//! Invariants:
//! - A model is finite: possible faults are counted, and each count is a part of the state.
//! - Chance is modelled as actions, never as random numbers.

mod bank;
pub mod by_stateright;
pub mod combined;
pub mod date_change;
pub mod explore;
mod group;
pub mod moving;
pub mod operations;
pub mod payment;
pub mod purchase_change;
mod shard;

use std::time::{Duration, Instant};

use rowlock_jepsen_checker::Violation;

use self::combined::Combined;
use self::date_change::DateChange;
use self::explore::{Explored, Model, explore};
use self::moving::Moving;
use self::operations::Operations;
use self::payment::{Payment, Word};
use self::purchase_change::PurchaseChange;

/// Limit of a search, which takes about a kilobyte a state.
const STATES_MAX: usize = 4_000_000;
/// The same for stateright, which counts steps.
const STEPS_MAX: usize = 50_000_000;

/// Possible answers of the bank to a charge.
const WORDS: &[Word] = &[Word::Pays, Word::Refuses, Word::Asks, Word::Thinks];

/// A model that can be explored by name.
#[derive(Clone, Copy, Debug)]
pub struct Named {
    pub name: &'static str,
    pub about: &'static str,
    pub promises: &'static [&'static str],
    run: fn(Search) -> Explored,
}

/// Search engine that visits the states.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, clap::ValueEnum)]
pub enum Search {
    /// Our own search, which also tells whether every execution terminates.
    #[default]
    Own,
    Stateright,
}

fn seen<M>(model: M, search: Search) -> Explored
where
    M: Model + Send + Sync + 'static,
    M::State: Send + Sync + 'static,
{
    match search {
        Search::Own => explore(&model, STATES_MAX),
        Search::Stateright => by_stateright::explore(model, STEPS_MAX),
    }
}

/// Every model.
pub const MODELS: &[Named] = &[
    Named {
        name: "payment",
        about: "one booking, charged at once",
        promises: payment::PROMISES,
        run: |search| seen(Payment::new(false, WORDS, 2, 1), search),
    },
    Named {
        name: "payment-apart",
        about: "one booking, authorised first and captured later",
        promises: payment::PROMISES,
        run: |search| seen(Payment::new(true, WORDS, 2, 1), search),
    },
    Named {
        name: "payment-broken",
        about: "one payment attempt, with one additional failure",
        promises: payment::PROMISES,
        run: |search| seen(Payment::new(true, WORDS, 1, 2), search),
    },
    Named {
        name: "date-dearer",
        about: "a paid booking moves to a dearer date",
        promises: date_change::PROMISES,
        run: |search| seen(DateChange::new(3_000, None), search),
    },
    Named {
        name: "date-cheaper",
        about: "a paid booking moves to a cheaper date",
        promises: date_change::PROMISES,
        run: |search| seen(DateChange::new(2_000, None), search),
    },
    Named {
        name: "order",
        about: "one order for three dates, with refunds and cancellations",
        promises: combined::PROMISES,
        run: |search| seen(Combined::new(3, 1, None), search),
    },
    Named {
        name: "order-twice",
        about: "two attempts to pay for two dates",
        promises: combined::PROMISES,
        run: |search| seen(Combined::new(2, 2, None), search),
    },
    Named {
        name: "purchase",
        about: "new codes and a corrected address for a season ticket, of which one date is moved",
        promises: purchase_change::PROMISES,
        run: |search| seen(PurchaseChange::new(None), search),
    },
    Named {
        name: "operations",
        about: "two stored changes of one purchase's seats, with a crash and take-overs",
        promises: operations::PROMISES,
        run: |search| seen(Operations::new(None), search),
    },
    Named {
        name: "moving",
        about: "a shard's replica moves, with an election and a lost machine at any time",
        promises: moving::PROMISES,
        run: |search| {
            seen(Moving { drivers: 1, losses: 1, elections: 1, ..Moving::default() }, search)
        },
    },
    Named {
        name: "moving-twice",
        about: "two drivers move a replica at once, with a lost machine",
        promises: moving::PROMISES,
        run: |search| seen(Moving { drivers: 2, losses: 1, ..Moving::default() }, search),
    },
];

/// Result of exploring a model.
#[derive(Debug)]
pub struct Report {
    pub model: Named,
    pub explored: Explored,
    pub took: Duration,
}

impl Named {
    pub fn explore(self, search: Search) -> Report {
        let begun = Instant::now();
        let explored = (self.run)(search);
        Report { model: self, explored, took: begun.elapsed() }
    }
}

impl Report {
    /// Returns true if every state was seen and every promise held.
    pub fn holds(&self) -> bool {
        self.explored.broken.is_none() && !self.explored.cut_short
    }

    /// Returns the failure, if any, with the steps that lead to it.
    pub fn violation(&self) -> Option<Violation> {
        let found = |what| Violation::new(self.model.name, what);
        let Some(broken) = &self.explored.broken else {
            return self
                .explored
                .cut_short
                .then(|| found(format!("more than {STATES_MAX} states")));
        };
        let steps =
            broken.way.iter().zip(1..).map(|(step, number)| (format!("step {number}"), step));
        Some(found(format!("broken: {}", broken.promise)).with_state(steps))
    }
}

impl std::fmt::Display for Report {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Explored { states, steps, depth, ends, broken, cut_short } = &self.explored;
        let Named { name, about, promises, .. } = self.model;
        writeln!(formatter, "{name}: {about}")?;
        let took = self.took.as_secs_f64();
        writeln!(formatter, "  {states} states, {steps} steps, {depth} deep, in {took:.1} s")?;
        for (end, count) in ends {
            writeln!(formatter, "  {count:>7} ends: {end}")?;
        }
        if *cut_short {
            writeln!(formatter, "  CUT SHORT: there are more states than {STATES_MAX}")?;
        }
        if let Some(broken) = broken {
            writeln!(formatter, "  BROKEN: {}", broken.promise)?;
            return broken.way.iter().try_for_each(|step| writeln!(formatter, "    {step}"));
        }
        promises.iter().try_for_each(|promise| writeln!(formatter, "  holds: {promise}"))
    }
}
