//! Documents, checked by programs that others wrote.
#![cfg(test)]

mod codes;
#[path = "../../src/tickets/apple/tests/fixture.rs"]
mod fixture;

use std::process::Command;

use rowlock_api_server_documents::tickets::apple::AppleWallet;
use rowlock_api_server_documents::tickets::pass_period::PassPeriod;
use rowlock_api_server_documents::tickets::printed::PrintedTicket;
use rowlock_api_server_documents::tickets::wallet::PassDetails;

use self::fixture::{DAY, NOW, SUBJECT, certificate, pass};

#[test]
fn openssl_verifies_the_signature() {
    let (files, dir) = (pass(), tempfile::tempdir().unwrap());
    let put = |name: &str, bytes: &[u8]| std::fs::write(dir.path().join(name), bytes).unwrap();
    put("signature", &files["signature"]);
    put("root.pem", certificate(SUBJECT, 1, NOW + DAY).as_bytes());
    let verify = |manifest: &[u8]| {
        put("manifest.json", manifest);
        let at = NOW.as_secs().to_string();
        let options = ["smime", "-verify", "-binary", "-inform", "DER", "-in", "signature"];
        let trust = ["-CAfile", "root.pem", "-purpose", "any", "-attime", &at];
        let command = Command::new("openssl")
            .args(options)
            .args(["-content", "manifest.json"])
            .args(trust)
            .current_dir(dir.path())
            .output()
            .expect("openssl is missing: run `make tools`");
        (command.status.success(), String::from_utf8_lossy(&command.stderr).into_owned())
    };
    let (good, stderr) = verify(&files["manifest.json"]);
    assert!(good, "{stderr}");
    let (good, _) = verify(b"{}");
    assert!(!good, "another manifest is not signed");
}
