//! Options for staff who correct a buyer: printed codes stay, or sent tickets come back.

use api_base::problem::Problem;
use api_domain::owner::{Owner, StoredOrder};
use rowlock_client::buyers::Correction;
use rowlock_proto::ErrorCode;

use crate::access::{self, Permission};
use crate::app::Call;
use crate::organisations;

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
