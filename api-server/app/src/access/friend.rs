//! Finds out who has sent a ticket to a friend, and so may take it back. `tickets::friends` sends it.

use api_base::problem::Problem;
use rowlock_client::people::UserKind;
use rowlock_client::types::UserId;
use rowlock_facts::attributes::keys::former_friend::SENDER;
use rowlock_facts::attributes::names::FormerFriend;

use super::find::optional;
use crate::app::App;

/// The holder of a ticket that was sent to an address without an account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Friend {
    pub id: UserId,
    pub sender: UserId,
    /// `None` if it was deleted together with an account that had verified it.
    pub address: Option<String>,
}

impl Friend {
    /// Returns the friend with this id; `None` for other users.
    pub(crate) async fn find(app: &App, id: UserId) -> Result<Option<Self>, Problem> {
        let Some(person) = optional(app.inventory.person(id).await)? else {
            let former = Box::pin(app.fresh_attributes(FormerFriend::of(id))).await?;
            return Ok(former.get(SENDER)?.map(|sender| Self { id, sender, address: None }));
        };

        let UserKind::Friend { sender, address } = person.value.kind else { return Ok(None) };
        Ok(Some(Self { id, sender, address: Some(address) }))
    }
}
