//! Registers, updates and finds users.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{UserId, v1};

use crate::model::error::Error;
use crate::model::key;
use crate::model::types::{Answered, User, UserEntry, UserPatch};
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, case, done};

#[doc(hidden)]
impl Client {
    commands! {
        principal: UserId;

        /// `user` is made by [`crate::key::user_id_for_email`], so that one shard decides who has an address.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn register_user(user: UserId, doc: User) -> () {
            let doc = User { email: key::normal_email(&doc.email), ..doc };
            let doc = doc.into_wire();
            Kind::RegisterUser(v1::RegisterUser { user: user.into_wire(), doc })
        } => done;

        /// Changes what `patch` sets.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn update_user(user: UserId, patch: UserPatch) -> () {
            Kind::UpdateUser(v1::UpdateUser { user: user.into_wire(), ..patch.into_wire() })
        } => done;
    }

    /// Returns an account.
    pub async fn user(&self, user: UserId) -> Result<Answered<UserEntry>, Error> {
        let kind = Query::GetUser(v1::GetUser { user: user.into_wire() });
        self.read(user.slot(), kind, case!(Found::User)).await
    }

    /// Returns the account with this email address, however it is capitalised.
    pub async fn user_by_email(&self, email: &str) -> Result<Answered<UserEntry>, Error> {
        let kind = Query::FindUser(v1::FindUser { email: key::normal_email(email) });
        self.read(key::email_slot(email), kind, case!(Found::User)).await
    }
}
