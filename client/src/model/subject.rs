//! Maps a shop's customer, or a token's subject, to a user.

use rowlock_proto::UserId;
use sha2::{Digest, Sha256};

const DOMAIN: &str = "rowlock subject:";
const CUSTOMER_DOMAIN: &str = "rowlock customer:";

/// Returns the user for a customer of a shop. Both texts are always hashed, so no choice of name gives the user of
/// another customer, shop or subject, or [`CLUSTER`](crate::CLUSTER). The result never changes between releases.
pub fn customer_id(shop: &str, customer: &str) -> UserId {
    // The length keeps ("a", "bc") apart from ("ab", "c").
    let length = u64::try_from(shop.len()).unwrap_or(u64::MAX).to_be_bytes();
    let hash = Sha256::new().chain_update(CUSTOMER_DOMAIN).chain_update(length);
    of_hash(hash.chain_update(shop).chain_update(customer))
}

/// Returns the user for `subject`: the subject itself if it is a user id, otherwise an id made from its digest, so
/// that an outside issuer's users and names on a command line are users too.
///
/// **Never pass a name that a customer chooses:** they could give the id of any user, or of
/// [`CLUSTER`](crate::CLUSTER). Use [`customer_id`] for those.
pub fn user_id(subject: &str) -> UserId {
    if let Ok(id) = subject.parse() {
        return id;
    }
    of_hash(Sha256::new().chain_update(DOMAIN).chain_update(subject))
}

fn of_hash(hash: Sha256) -> UserId {
    let digest = hash.finalize();
    let mut head = [0; 16];
    head.copy_from_slice(&digest[..16]);
    UserId::of_subject_digest(head)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn customer_with_a_chosen_name_is_no_other_user() {
        assert_ne!(customer_id("", &UserId(0).to_string()), UserId(0));
        assert_ne!(customer_id("a", "bc"), customer_id("ab", "c"));
        assert_ne!(customer_id("", "alice"), user_id("alice"));
        // Golden value: customers must keep their bookings.
        let expected = Sha256::digest(b"rowlock customer:\0\0\0\0\0\0\0\x04shopalice");
        assert_eq!(customer_id("shop", "alice").to_bytes(), expected[..16]);
    }

    #[test]
    fn user_ids_stand_for_themselves_and_names_for_their_digest() {
        let id = UserId(7_u128 << 90);
        assert_eq!(user_id(&id.to_string()), id);
        assert_eq!(user_id("alice"), user_id("alice"));
        assert_ne!(user_id("alice"), user_id("bob"));
        // Golden value: tokens that were already issued must keep their user.
        let expected = Sha256::digest(b"rowlock subject:alice");
        assert_eq!(user_id("alice").to_bytes(), expected[..16]);
    }
}
