//! Users: documents that live in the shard of their own slot.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::UserId;
use rowlock_types::{Answer, ChangeKind, Reply, User, UserPatch};

use super::Directory;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::refuse;

impl Directory {
    /// Registers a user. The ID contains the slot of the email address's hash, so this shard can check that the address
    /// is unique.
    pub(crate) fn register_user(&mut self, outbox: &mut Outbox, id: UserId, doc: &User) -> Answer {
        if let Some(&owner) = self.by_email.get(&doc.email) {
            let same = owner == id
                && self.users.get(&id).is_some_and(|user| user.password_hash == doc.password_hash);
            return if same { Ok(Reply::Done) } else { refuse(ErrorCode::EmailTaken) };
        }
        if self.users.contains_key(&id) {
            return refuse(ErrorCode::EmailTaken);
        }
        // A delayed request must not recreate an account that was deleted meanwhile.
        if self.is_deleted(id) {
            return refuse(ErrorCode::IdempotencyKeyReused);
        }
        let doc = User { created_ms: outbox.clock.now_ms, ..doc.clone() };
        self.by_email.insert(doc.email.clone(), id);
        self.users.insert(id, doc);
        self.user_changed(outbox, id);
        Ok(Reply::Done)
    }

    pub(crate) fn update_user(
        &mut self,
        outbox: &mut Outbox,
        id: UserId,
        patch: &UserPatch,
    ) -> Answer {
        let Some(user) = self.users.get_mut(&id) else {
            return refuse(ErrorCode::UserNotFound);
        };
        let before = user.clone();
        let text = |old: &mut String, new: &Option<String>| {
            if let Some(new) = new {
                old.clone_from(new);
            }
        };
        text(&mut user.first_name, &patch.first_name);
        text(&mut user.last_name, &patch.last_name);
        text(&mut user.phone, &patch.phone);
        text(&mut user.password_hash, &patch.password_hash);
        if *user != before {
            self.user_changed(outbox, id);
        }
        Ok(Reply::Done)
    }

    fn user_changed(&mut self, outbox: &mut Outbox, id: UserId) {
        outbox.note(ChangeKind::UserChanged { user: id });
        outbox.touch(RecordKey::User(id));
    }
}
