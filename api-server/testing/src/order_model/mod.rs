//! Seeded histories of one order over HTTP, compared with a model after each step.
//!
//! ```text
//! theatre.rs  the servers under test, and the users, venues and shop that histories need
//! start.rs    a run of two dates, and a guest's, account's, shop's, desk or imported order
//! steps.rs    draws an operation, predicts whether it is accepted, and applies it to model.rs
//! tickets.rs  compares the API, the order page, the door list and the door's answer
//! emails.rs   waits for the emails that a step owes, follows their links, and checks their recipients
//! money.rs    compares the API, receipts with tax, both reports and the provider's ledger
//! wait.rs     limits the wait for refunds and emails
//! ```
//!
//! The API server's tests run them in one process, and the fault suite on real servers. A difference is a panic, which
//! ends its history.

mod emails;
mod history;
mod model;
mod money;
mod start;
mod steps;
mod theatre;
mod tickets;
mod wait;

use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;

use self::history::History;
pub use self::theatre::{Servers, Theatre};
pub use self::tickets::DoorCase;

const STEPS: usize = 12;

/// The reason why a history ended early.
#[derive(Debug, PartialEq, Eq)]
pub enum Stop {
    /// The servers differ from the model.
    Failed(String),
    /// A payment's risk score is missing, so the model can't go on. A fault may lose it, and the caller knows the faults.
    Undecided(String),
}

/// The result of one history.
#[derive(Debug, Default)]
pub struct Report {
    /// Number of states in which all views agreed with the model.
    pub checked: usize,
    /// The routes of the accepted changes.
    pub accepted: Vec<&'static str>,
    /// The changes and the emails, in their order.
    pub log: Vec<String>,
    /// Every scan after every step.
    pub door_cases: Vec<DoorCase>,
    /// The model's orders at the end.
    pub state: String,
    pub stop: Option<Stop>,
}

impl Theatre<'_> {
    /// Runs one history. Unless `reads_receipts` is set, they are first requested after the last step.
    pub async fn run(&self, seed: u64, reads_receipts: bool) -> Report {
        let mut history = History::new(self, seed).await;
        let mut checked = 0;
        let life = Box::pin(async {
            Box::pin(history.start()).await?;
            loop {
                let is_last = checked == STEPS || self.servers.is_over();
                history.check(reads_receipts || is_last).await?;
                checked += 1;
                if is_last {
                    history.finish().await;
                    return Ok(());
                }
                Box::pin(history.step()).await;
            }
        });
        let stop = catch(life).await.and_then(|ended| ended).err();
        // The pictures would be most of the text.
        let tickets = history.orders.iter_mut().flat_map(|it| &mut it.tickets);
        tickets.filter_map(|it| it.code.as_mut()).for_each(|code| code.1.clear());
        Report {
            checked,
            accepted: history.accepted.iter().map(|it| it.route).collect(),
            state: format!("{:#?}", history.orders),
            door_cases: history.door_cases,
            log: history.log,
            stop,
        }
    }
}

impl History<'_> {
    async fn check(&mut self, with_receipts: bool) -> Result<(), Stop> {
        Box::pin(self.await_refunds()).await;
        Box::pin(self.await_links()).await?;
        Box::pin(self.check_tickets()).await;
        Box::pin(self.check_money(with_receipts)).await;
        Box::pin(self.check_emails()).await
    }
}

/// Turns a failed assertion into its message.
async fn catch<T>(work: impl Future<Output = T>) -> Result<T, Stop> {
    AssertUnwindSafe(work).catch_unwind().await.map_err(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        Stop::Failed(text.or_else(|| panic.downcast_ref().copied()).unwrap_or("a panic").to_owned())
    })
}
