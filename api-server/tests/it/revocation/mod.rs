//! Access that must end: links, codes, invitations and sign-ins.

mod accounts;
mod interrupted;
mod orders;
mod organisations;
mod renewals;

use crate::harness::{Reply, Server, wait_for};
use crate::support::transfers::emails_to;

/// Waits for an email to `to` that has `part`.
async fn email_with(server: &Server, to: &str, part: &str) -> String {
    wait_for(part, async || emails_to(server, to).into_iter().find(|it| it.contains(part))).await
}

fn word_after(email: &str, start: &str) -> String {
    email.split_once(start).expect(start).1.split_whitespace().next().unwrap().to_owned()
}

async fn emailed_token(server: &Server, to: &str, page: &str) -> String {
    let start = format!("/{page}?token=");
    word_after(&email_with(server, to, &start).await, &start)
}

/// Registers an account, and verifies its address.
async fn account(server: &Server, email: &str) -> Reply {
    let session = http!(server, anyone POST "/auth/register" {"email": email, "password": "correct horse"} => 201);
    let token = emailed_token(server, email, "verify-email").await;
    http!(server, anyone POST "/auth/verify-email" {"token": token} => 204);
    session
}
