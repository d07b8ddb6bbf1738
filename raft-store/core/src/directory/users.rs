//! Users: documents that live in the shard of their own slot.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::UserId;
use rowlock_types::access::UserKind;
use rowlock_types::rows::EmailHash;
use rowlock_types::{Answer, ChangeKind, Reply, User, UserPatch, stored_texts};

use super::Directory;
use crate::cached::{Weigh, allocation};
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::refuse;

/// First byte of the keys of email addresses in the node's index.
const EMAIL_TAG: u8 = 60;
/// Key of the number of users in the node's index.
pub(crate) const USER_COUNT_KEY: &[u8] = &[61];

/// Returns the key of an email address in the node's index.
pub(crate) fn email_index_key(email: EmailHash) -> Vec<u8> {
    [&[EMAIL_TAG][..], &email.0].concat()
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredUser {
    pub doc: User,
    /// `None` for accounts, and for guests and friends from before version 3.
    pub kind: Option<Box<UserKind>>,
}

impl StoredUser {
    pub(crate) fn kind(&self) -> UserKind {
        self.kind.as_deref().cloned().unwrap_or_else(|| stored_texts::user_kind(&self.doc.email))
    }
}

impl Weigh for StoredUser {
    fn heap_bytes(&self) -> usize {
        let User { email, password_hash, first_name, last_name, phone, created_ms: _ } = &self.doc;
        let texts = [email, password_hash, first_name, last_name, phone];
        let kind = match self.kind.as_deref() {
            Some(UserKind::Friend { address, .. }) => size_of::<UserKind>() + address.capacity(),
            Some(_) => size_of::<UserKind>(),
            None => 0,
        };
        kind + texts.iter().map(|text| allocation(text.capacity())).sum::<usize>()
    }
}

impl Weigh for UserId {
    fn heap_bytes(&self) -> usize {
        0
    }
}

impl Directory {
    /// Registers a user. The ID contains the slot of the email address's hash, so this shard can check that the address
    /// is unique.
    pub(crate) fn register_user(
        &mut self,
        outbox: &mut Outbox,
        id: UserId,
        doc: &User,
        kind: Option<&UserKind>,
    ) -> Answer {
        let email = EmailHash::of(&doc.email);
        if let Some(&owner) = self.by_email.get(&email) {
            let same = owner == id
                && self
                    .users
                    .get(&id)
                    .is_some_and(|user| user.doc.password_hash == doc.password_hash);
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
        self.users.insert(id, StoredUser { doc, kind: kind.cloned().map(Box::new) });
        self.by_email.insert(email, id);
        self.user_count += 1;
        self.touch_index(outbox, email);
        self.user_changed(outbox, id);
        Ok(Reply::Done)
    }

    /// Deletes a user's document, and frees their address. Returns false if there is no such user.
    pub(super) fn remove_user(&mut self, outbox: &mut Outbox, id: UserId) -> bool {
        let Some(StoredUser { doc, .. }) = self.users.remove(&id) else { return false };
        let email = EmailHash::of(&doc.email);
        self.by_email.delete(email);
        self.user_count -= 1;
        self.touch_index(outbox, email);
        outbox.touch(RecordKey::User(id));
        true
    }

    /// Records that an address was taken or freed, for the node's index.
    fn touch_index(&self, outbox: &mut Outbox, email: EmailHash) {
        let owner = self.by_email.stored(&email).map(|owner| owner.to_bytes().to_vec());
        outbox.index_rows.insert(email_index_key(email), owner);
        let count = self.user_count.to_be_bytes().to_vec();
        outbox.index_rows.insert(USER_COUNT_KEY.to_vec(), Some(count));
    }

    /// Adds a user to a state that is loaded with all its rows.
    pub(crate) fn load_user(&mut self, id: UserId, user: StoredUser) {
        assert!(self.users.knows(&id), "a state with its rows on disk is loaded without users");
        self.by_email.load(EmailHash::of(&user.doc.email), Some(id));
        self.users.load(id, Some(user));
        self.user_count += 1;
    }

    pub(crate) fn update_user(
        &mut self,
        outbox: &mut Outbox,
        id: UserId,
        patch: &UserPatch,
    ) -> Answer {
        let Some(StoredUser { doc: user, .. }) = self.users.get_mut(&id) else {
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
