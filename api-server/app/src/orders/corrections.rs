//! Options for staff who correct a buyer: printed codes stay, or sent tickets come back.
//!
//! The cluster changes buyer and tickets in one command. If the server dies right after a recall, the former holders get
//! no email, and their lists keep a row that opens nothing.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use api_domain::owner::{Owner, StoredOrder};
use api_domain::ticket::{Ticket, last_holder};
use rowlock_client::buyers::Correction;
use rowlock_client::types::{Booking, UserId};
use rowlock_proto::ErrorCode;

use crate::access::{self, Permission, find};
use crate::app::Call;
use crate::auth::emails;
use crate::organisations;
use crate::tickets::friends;

#[derive(Clone, Copy, Debug, Default)]
pub struct Choice {
    /// `None` stands for the organisation's setting.
    pub keep_codes: Option<bool>,
    pub recall_tickets: bool,
}

impl Choice {
    /// Checks the choice. Returns `None` for the usual change, which replaces the codes with the address.
    pub(super) async fn resolve(
        self,
        Call { app, caller, .. }: &Call,
        order: &StoredOrder,
    ) -> Result<Option<Correction>, Problem> {
        if self.recall_tickets {
            if self.keep_codes == Some(true) {
                return Err(Problem::field(
                    "keepCodes",
                    "can't be combined with recallTickets, which replaces all codes",
                ));
            }
            if !access::is_allowed_for_event(app, caller, Permission::Manage, order.event).await? {
                let detail = "only managers of the event can recall tickets";
                return Err(Problem::new(ErrorCode::NotAllowed, detail));
            }
            return Ok(Some(Correction::RecallTickets));
        }
        let keeps = match (Owner::of(order).is_organiser(), self.keep_codes) {
            (false, Some(true)) => {
                return Err(Problem::field(
                    "keepCodes",
                    "is only for desk sales; an online order's codes went to its old address",
                ));
            }
            (_, Some(keeps)) => keeps,
            (false, None) => false,
            (true, None) => match app.cached_event(order.event).await?.spec.organisation {
                Some(id) => organisations::keeps_codes(app, id).await?,
                None => false,
            },
        };
        Ok(keeps.then_some(Correction::KeepCodes))
    }
}

/// Tells those who lost tickets by a recall, updates their lists, and deletes the addresses of friends. `notified` collects
/// the addresses that were written to, so that each gets one email for all dates.
pub(super) async fn follow_recall(
    call: &Call,
    before: &Booking,
    after: &Booking,
    notified: &mut BTreeSet<String>,
) -> Result<(), Problem> {
    let app = &call.app;
    let is_recalled =
        |it: &Ticket<'_>| !it.is_with_buyer() && last_holder(after, it.place.number) == after.user;
    let mut holders: Vec<UserId> =
        Ticket::as_stored(before).filter(is_recalled).map(|it| it.holder()).collect();
    holders.sort_unstable();
    holders.dedup();
    app.inventory.list_again_for(after.id, &holders).await?;
    let mut addresses = Vec::new();
    for holder in holders {
        let person = find::optional(app.inventory.person(holder).await)?;
        addresses.extend(person.map(|it| it.value.address().to_owned()));
        friends::forget_if_friend(app, holder).await?;
    }
    addresses.retain(|address| notified.insert(address.clone()));
    emails::send_recalled(app, after, addresses);
    Ok(())
}
