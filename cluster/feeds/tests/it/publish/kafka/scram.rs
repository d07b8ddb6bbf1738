//! Tests of `src/publish/kafka/scram.rs`.

use rowlock_cluster_feeds::publish::kafka::scram::{Mechanism, Scram};

/// The example of RFC 7677.
#[test]
fn scram_matches_the_rfc_example() {
    let hash = Mechanism::ScramSha256.hash().unwrap();
    let mut scram = Scram::new(hash, "user", "pencil", "rOprNGfwEbeRWgbNEkqO");
    assert_eq!(scram.first(), "n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
    let nonce = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    let proof = scram.proof(&format!("{nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096")).unwrap();
    assert_eq!(proof, format!("c=biws,{nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="));
    scram.check("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=").unwrap();
    assert!(scram.check("v=AAAA").is_err());
}
