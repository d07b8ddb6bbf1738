//! Tests of `src/token.rs`.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ed25519_dalek::{Signature, SigningKey, Verifier as _};
use rowlock_cluster_admin::token::{Role, TokenKey};

#[test]
fn a_token_carries_its_claims_and_verifies() {
    let key = TokenKey(SigningKey::from_bytes(&[7; 32]));
    let token = key.sign_at(Role::Organiser, "olga", 1_000, 2).unwrap();
    let parts: Vec<_> = token.split('.').collect();
    let decode = |part: &str| URL_SAFE_NO_PAD.decode(part).unwrap();
    let claims: serde_json::Value = serde_json::from_slice(&decode(parts[1])).unwrap();
    assert_eq!(claims["sub"], "olga");
    assert_eq!(claims["role"], "organiser");
    assert_eq!(claims["exp"], 1_000 + 2 * 3600);
    let signed = format!("{}.{}", parts[0], parts[1]);
    let signature = Signature::from_slice(&decode(parts[2])).unwrap();
    key.0.verifying_key().verify(signed.as_bytes(), &signature).unwrap();
}
