//! Users with their kind. Guests and friends have no account: a user who can't sign in stands for them.
//!
//! Such a user has a unique name in place of an email address. It has a space, so nobody can open an account under it.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{ErrorCode, TicketId, UserId, v1};
pub use rowlock_types::access::UserKind;
use rowlock_types::stored_texts;
use sha2::{Digest as _, Sha256};

use crate::model::error::Error;
use crate::model::key;
use crate::model::types::{Answered, UserEntry};
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, Malformed, case, done};

/// A user of any kind.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Person {
    pub entry: UserEntry,
    pub kind: UserKind,
}

impl Person {
    /// Returns the email address. It is empty for a guest, whose address is only in their orders.
    pub fn address(&self) -> &str {
        match &self.kind {
            UserKind::Account => &self.entry.user.email,
            UserKind::Friend { address, .. } => address,
            _ => "",
        }
    }
}

#[doc(hidden)]
impl FromWire<v1::UserEntry> for Person {
    fn from_wire(mut wire: v1::UserEntry) -> Result<Self, Malformed> {
        let kind = wire.kind.take().map(UserKind::from_wire).transpose()?;
        let entry = UserEntry::from_wire(wire)?;
        Ok(Self { kind: kind.unwrap_or_else(|| stored_texts::user_kind(&entry.user.email)), entry })
    }
}

fn address_hash(email: &str) -> u128 {
    let hash: [u8; 32] = Sha256::digest(key::normal_email(email)).into();
    u128::from_be_bytes(*hash.first_chunk().expect("a hash has 32 bytes"))
}

/// The name does not say the address, which has to be forgotten with the buyers who gave it. Stored guests
/// are found by it, so it never changes.
fn guest_name(email: &str) -> String {
    format!("guest {:032x}", address_hash(email))
}

impl Client {
    /// Like [`Self::user`], with the user's kind.
    #[doc(hidden)]
    pub async fn person(&self, user: UserId) -> Result<Answered<Person>, Error> {
        let query = Query::GetUser(v1::GetUser { user: user.into_wire() });
        self.read(user.slot(), query, case!(Found::User)).await
    }

    /// The user that stands for an address; `None`: nothing was bought with it.
    #[doc(hidden)]
    pub async fn guest(&self, email: &str) -> Result<Option<UserId>, Error> {
        self.user_named(&guest_name(email)).await
    }

    async fn user_named(&self, name: &str) -> Result<Option<UserId>, Error> {
        match self.user_by_email(name).await {
            Ok(found) => Ok(Some(found.value.id)),
            Err(Error::Refused(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns the user that stands for an address, and creates it if there was none.
    pub(crate) async fn guest_or_new(&self, email: &str) -> Result<Option<UserId>, Error> {
        if let Some(known) = self.guest(email).await? {
            return Ok(Some(known));
        }
        match self.add_user(guest_name(email), UserKind::Guest).await {
            Err(error) if error.code() == Some(ErrorCode::UserNotFound) => Ok(None),
            added => added.map(Some),
        }
    }

    /// Creates the user to whom `sender` can transfer this version of a ticket, for an address without an account. A
    /// repeat returns the same user.
    pub async fn add_friend(
        &self,
        ticket: TicketId,
        version: u32,
        sender: UserId,
        address: &str,
    ) -> Result<UserId, Error> {
        let address = key::normal_email(address);
        let name = format!("{ticket} {version} {:032x}", address_hash(&address));

        // Stored friends without a kind have another name, and a repeat of their transfer must find them.
        let old_name = stored_texts::friend_name(ticket, version, sender, &address);
        match self.user_named(&old_name).await? {
            // If both exist, the old user is from a delayed attempt, and its repeat has returned the other.
            Some(old_user) => Ok(self.user_named(&name).await?.unwrap_or(old_user)),
            None => self.add_user(name, UserKind::Friend { sender, address }).await,
        }
    }

    /// Returns the user with this name, and creates it if there was none.
    async fn add_user(&self, name: String, kind: UserKind) -> Result<UserId, Error> {
        let id = key::user_id_for_email(&name);
        let (user, kind) = (id.into_wire(), kind.into_wire());
        let command = Kind::AddUser(v1::AddUser { user, name: name.clone(), kind });

        match self.write(id.slot(), id, key::request_key(), command, done).await {
            Ok(_) => Ok(id),
            Err(error) if error.code() == Some(ErrorCode::EmailTaken) => {
                Ok(self.user_by_email(&name).await?.value.id)
            }
            Err(error) => Err(error),
        }
    }
}
