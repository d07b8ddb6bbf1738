//! Tests of `src/auth/secrets.rs`.

use rowlock_api_server_app::auth::secrets::{
    ApiKeyToken, EmailToken, InvitationToken, OrderToken, OrganisationKeyToken, RefreshToken,
    is_api_key, is_order_token,
};
use rowlock_proto::{BookingId, OrganisationId, UserId};

#[test]
fn tokens_round_trip_and_reject_other_formats() {
    let token = RefreshToken { user: UserId(5), session: 7, secret: [9; 32] };
    let text = token.text();
    assert!(RefreshToken::parse(&text).is_some_and(|read| read == token));
    let email = EmailToken { user: UserId(5), secret: [9; 32] };
    assert!(EmailToken::parse(&email.text()).is_some_and(|read| read == email));
    assert!(EmailToken::parse(&text).is_none());
    let order = OrderToken { booking: BookingId(5), secret: [9; 32] };
    assert!(OrderToken::parse(&order.text()).is_some_and(|read| read == order));
    assert!(OrderToken::parse(&email.text()).is_none() && is_order_token(&order.text()));
    let key = ApiKeyToken { user: UserId(5), key: 7, secret: [9; 32] };
    assert!(ApiKeyToken::parse(&key.text()).is_some_and(|read| read == key));
    assert!(ApiKeyToken::parse(&text).is_none());
    let invitation =
        InvitationToken { organisation: OrganisationId(5), invitation: 7, secret: [9; 32] };
    let read = InvitationToken::parse(&invitation.text());
    assert!(read.is_some_and(|read| read == invitation));
    assert!(InvitationToken::parse(&key.text()).is_none());
    let organisation = OrganisationId(5);
    let theirs = OrganisationKeyToken { organisation, key: 7, secret: [9; 32] };
    let read = OrganisationKeyToken::parse(&theirs.text());
    assert!(read.is_some_and(|read| read == theirs));
    assert!(is_api_key(&theirs.text()) && is_api_key(&key.text()) && !is_api_key(&text));
    for wrong in ["", "rwr1.", "rwr1.AAAA", &text[..text.len() - 1], &format!("{text}A")] {
        assert!(RefreshToken::parse(wrong).is_none(), "{wrong}");
    }
    assert!(RefreshToken::parse(&format!("rwr1.{}", "A".repeat(1 << 20))).is_none());
}
