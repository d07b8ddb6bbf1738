//! The desk shows the changes that the servers are still working on, in a real browser.

use api_base::time;
use rowlock_client::key::request_key;
use rowlock_client::operations::{Lease, OVERDUE_AFTER_MS, Runner, draft};
use rowlock_client::subject::user_id;
use rowlock_client::types::EventId;
use rowlock_proto::ErrorCode;

use crate::browser::{Browser, Screen};
use crate::harness::Server;

#[tokio::test(flavor = "multi_thread")]
async fn new_tab_shows_an_overdue_change_with_its_reason_until_it_is_finished() {
    let (server, event) = Server::with_event().await;
    let event: EventId = event.parse().unwrap();
    let (subject, author) = ((event.slot(), event.0), user_id("organiser"));
    let operation = draft(subject, request_key(), author, "send-message", Vec::new());

    let long_ago = Runner { holder: 1, now_ms: time::now_ms() - 2 * OVERDUE_AFTER_MS };
    let mut lease = Lease::begin(&server.cluster, operation, long_ago).await.unwrap();
    lease.save(Vec::new(), 40, 120).await.unwrap();
    lease.fail("unavailable").await.unwrap();

    let mut page = Browser::at_desk(&server, Screen::Desktop).await;
    page.see("Message to ticket holders · 40 of 120 done").await;
    page.see("This is overdue. A part of the system does not answer.").await;
    page.check("overdue-operation").await;

    lease.finish(Vec::new()).await.unwrap();
    page.until("the notice has gone", "document.querySelector('.operations').hidden").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn change_that_is_refused_in_the_background_stays_on_the_screen() {
    let (server, event) = Server::with_event().await;
    let event: EventId = event.parse().unwrap();
    let (subject, author) = ((event.slot(), event.0), user_id("organiser"));
    let operation = draft(subject, request_key(), author, "reseat-dates", Vec::new());

    let runner = Runner { holder: 1, now_ms: time::now_ms() };
    let mut lease = Lease::begin(&server.cluster, operation, runner).await.unwrap();
    lease.save(Vec::new(), 0, 12).await.unwrap();

    let mut page = Browser::at_desk(&server, Screen::Desktop).await;
    page.see("New seats on several dates · 0 of 12 done").await;

    lease.refuse(Vec::new(), ErrorCode::SeatTaken).await.unwrap();
    page.see("New seats on several dates · It was refused, and has changed nothing.").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_tab_shows_the_changes_that_ended_badly_until_they_are_closed() {
    let (server, event) = Server::with_event().await;
    let event: EventId = event.parse().unwrap();
    let begin = async |kind: &str| {
        let (subject, author) = ((event.slot(), event.0), user_id("organiser"));
        let operation = draft(subject, request_key(), author, kind, Vec::new());
        let runner = Runner { holder: 1, now_ms: time::now_ms() };
        Lease::begin(&server.cluster, operation, runner).await.unwrap()
    };
    let skipped = Some("ticket-redeemed".to_owned());
    begin("refund-dates").await.finish_with(Vec::new(), skipped).await.unwrap();
    begin("reseat-dates").await.refuse(Vec::new(), ErrorCode::SeatTaken).await.unwrap();

    let mut page = Browser::at_desk(&server, Screen::Desktop).await;
    page.see("Refund of several dates · It has left out some dates.").await;
    page.see("A ticket was already used.").await;
    page.click("Close").await;

    page.click("Refused changes: 1").await;
    page.see("A seat was not free.").await;
    page.check("refused-operation").await;
    page.click("Close").await;
    page.until("the notices have gone", "document.querySelector('.operations').hidden").await;
}
