//! A request's claim on the server's budget for large bodies.

use std::sync::{Arc, OnceLock};

use api_app::limits::body_budget::{BodyBudget, Reservation, Sender};
use api_base::problem::Problem;

use crate::rules::BodyLimit;

/// Bodies up to this size need no reservation. The limit of concurrent requests bounds them.
pub(crate) const FREE_BYTES: usize = 64 << 10;
/// The least that a file counts for. A small picture can take long to decode, so this bounds the files in progress.
pub(crate) const FILE_BYTES_MIN: usize = 4 << 20;

/// The request and its body share the claim, so that the reservation also covers the handler's work.
#[derive(Debug)]
pub(crate) struct Claim {
    budget: Arc<BodyBudget>,
    /// Set by an audience that has found the caller to be a manager. Only they have room for files.
    pub(crate) manager: OnceLock<Sender>,
    caller: Sender,
    reservation: OnceLock<Reservation>,
}

impl Claim {
    pub(crate) const fn new(budget: Arc<BodyBudget>, caller: Sender) -> Self {
        Self { budget, manager: OnceLock::new(), caller, reservation: OnceLock::new() }
    }

    /// Makes sure that the body has room, before more than `seen` bytes are read. One that states no `length` counts
    /// as the largest that its route takes.
    pub(crate) async fn cover(
        &self,
        limit: BodyLimit,
        length: Option<usize>,
        seen: usize,
    ) -> Result<(), Problem> {
        let least = if limit.bytes() >= FILE_BYTES_MIN { FILE_BYTES_MIN } else { 0 };
        if self.reservation.get().is_none() && length.unwrap_or(seen).max(least) > FREE_BYTES {
            let sender = self.manager.get().copied().unwrap_or(self.caller);
            let bytes = length.unwrap_or(limit.bytes()).max(least);
            let reservation = Box::pin(self.budget.reserve(sender, bytes)).await?;
            self.reservation.get_or_init(|| reservation);
        }
        Ok(())
    }
}
