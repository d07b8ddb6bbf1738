//! Tests of `src/limits/proof_of_work.rs`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ed25519_dalek::SigningKey;
use rowlock_api_server_app::limits::proof_of_work::{
    Challenge, ProofOfWork, VALID_MS, WAIT_S, hash, is_valid_solution, is_valid_wait_token,
    new_challenge, wait_token,
};
use rowlock_api_server_app::tokens::Tokens;
use rowlock_proto::{ErrorCode, EventId, UserId};
use serde_json::json;

const SUBJECT: (UserId, EventId) = (UserId(1), EventId(2));

fn solve(it: &Challenge) -> String {
    let number = (0..=it.maxnumber).find(|number| hash(&it.salt, *number) == it.challenge);
    let solution = json!({
        "algorithm": it.algorithm, "challenge": it.challenge, "number": number, "salt": it.salt,
        "signature": it.signature,
    });
    STANDARD.encode(solution.to_string())
}

#[test]
fn solution_is_valid_only_for_its_user_until_it_expires() {
    let tokens = Tokens::with_older(&SigningKey::from_bytes(&[1; 32]), &[]);
    let now_ms = 1_800_000_000_000;
    let proof = solve(&new_challenge(&tokens, SUBJECT, now_ms));
    assert!(is_valid_solution(&tokens, SUBJECT, &proof, now_ms));
    assert!(!is_valid_solution(&tokens, (UserId(3), EventId(2)), &proof, now_ms));
    assert!(!is_valid_solution(&tokens, SUBJECT, &proof, now_ms + VALID_MS + 1_000));
    assert!(
        !is_valid_solution(&tokens, SUBJECT, "e30=", now_ms)
            && !is_valid_solution(&tokens, SUBJECT, "", now_ms)
    );
}

#[test]
fn wait_token_is_valid_only_after_the_wait() {
    let tokens = Tokens::with_older(&SigningKey::from_bytes(&[1; 32]), &[]);
    let proof = wait_token(&tokens, SUBJECT, 5_000);
    let good = |now_ms| is_valid_wait_token(&tokens, SUBJECT, &proof, now_ms);
    assert!(!good(5_000 + WAIT_S * 1_000 - 1));
    assert!(good(5_000 + WAIT_S * 1_000) && !good(5_001 + VALID_MS));
    assert!(!is_valid_wait_token(&tokens, (UserId(3), EventId(2)), &proof, 100_000));
}

#[test]
fn proof_is_required_only_above_the_threshold() {
    let tokens = Tokens::with_older(&SigningKey::from_bytes(&[1; 32]), &[]);
    assert!((0..9).all(|_| ProofOfWork::new(None).check(&tokens, SUBJECT, None).is_ok()));
    let proof_of_work = ProofOfWork::new(Some(0));
    let problem = proof_of_work.check(&tokens, SUBJECT, None).unwrap_err();
    assert_eq!(problem.code(), ErrorCode::ProofNeeded);
}
