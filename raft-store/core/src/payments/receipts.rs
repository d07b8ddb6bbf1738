//! Receipts and credit notes of a booking, as they were first issued. The servers write and read them; here they are
//! bytes with a place.
//!
//! Papers have names and addresses, so neither the changes of the feed nor the audit chains contain them. The code
//! handles these failures:
//! - The event is moved, the buyer's name corrected, a place refunded: the paper stays what it was.
//! - Two servers issue the same paper at once: the first stays, and both read that one.
//! - A server dies between the paper and its running number (`organisations/series.rs`): the paper is kept first, so
//!   there is no number without a paper, and whoever asks next goes on.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, UserId};
use rowlock_types::money::Paper;
use rowlock_types::{Answer, Reply, invalid};

use crate::events::context::Context;
use crate::request::{judge_seller, refuse};

/// Papers of one booking: there are fewer payments and refunds.
pub(crate) const PAPERS_MAX: usize = 512;

impl Context<'_> {
    pub(crate) fn keep_paper(&mut self, principal: UserId, id: BookingId, paper: &Paper) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        judge_seller(principal)?;
        if !booking.state().was_sold() {
            return refuse(ErrorCode::BookingStateConflict);
        }
        let known = booking.money.as_ref().map_or(&[][..], |money| &money.papers);
        if known.iter().any(|known| known.place == paper.place) {
            return Ok(Reply::Done);
        }
        if known.len() >= PAPERS_MAX {
            return Err(invalid(format!("a booking has no more than {PAPERS_MAX} papers")));
        }
        let seq = booking.seq();
        self.change_money(seq, |money| money.papers.push(paper.clone()));
        Ok(Reply::Done)
    }
}
