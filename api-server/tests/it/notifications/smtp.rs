//! Email by SMTP, against a mail server on loopback that has the usual troubles.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_app::notify::{self, Transport};
use api_base::email::smtp::Smtp;
use api_base::email::{Email, Fault, Mailer};
use api_testing::smtp_double::{self, CLOSE, END, HANG, Step};
use rowlock_client::types::ShardId;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::harness::{Server, TIMEOUT, until};

const QUOTA: &str = "550 5.4.5 Daily user sending quota exceeded";
/// Replies to `RCPT` by the recipient's domain.
const ODD_DOMAINS: [(&str, &str); 3] = [
    ("@no-such-domain.example", "450 4.1.2 Recipient address rejected: Domain not found"),
    ("@blocked.example", "554 5.7.1 Access denied"),
    ("@unknown.example", "550 5.1.1 User unknown"),
];

#[derive(Default)]
struct Mailbox {
    /// The start of a line, and the reply to it. The greeting answers the empty line.
    trouble: Option<(&'static str, &'static str)>,
    connections: usize,
    /// The last recipient or sender of each dialogue that ran into the current trouble.
    troubled: Vec<String>,
    taken: Vec<String>,
}

#[derive(Clone, Default)]
struct Post(Arc<Mutex<Mailbox>>);

impl Post {
    async fn start() -> (Self, Smtp) {
        let post = Self::default();
        let server = post.clone();
        let (url, serve) = smtp_double::bind(move |step| server.reply(step)).await.unwrap();
        tokio::spawn(serve);
        (post, Smtp::new(&url, None, "Shop <shop@example.org>").unwrap())
    }

    fn set(&self, trouble: Option<(&'static str, &'static str)>) {
        let mut mailbox = self.0.lock().unwrap();
        mailbox.trouble = trouble;
        mailbox.troubled.clear();
    }

    fn reply(&self, step: &Step<'_>) -> &'static str {
        let mut mailbox = self.0.lock().unwrap();
        mailbox.connections += usize::from(step.verb.is_empty());
        if let Some((_, reply)) = mailbox.trouble.filter(|(at, _)| *at == step.verb) {
            mailbox.troubled.push(step.address.to_owned());
            return reply;
        }
        if step.verb == END {
            mailbox.taken.push(step.content.replace("\r\n", "\n").replace("=\n", ""));
        }
        let odd = ODD_DOMAINS.iter().find(|(domain, _)| step.address.ends_with(domain));
        odd.filter(|_| step.verb == "RCPT").map_or(step.accept(), |(_, reply)| reply)
    }

    async fn until(&self, is_done: impl Fn(&Mailbox) -> bool) {
        until("the mail server's state", async || is_done(&self.0.lock().unwrap())).await;
    }

    /// Waits until an email to `to` has a subject that begins with `subject`, and returns it.
    async fn until_arrived(&self, to: &str, subject: &str) -> String {
        let parts = [format!("\nTo: <{to}>\n"), format!("\nSubject: {subject}")];
        let is_it = |email: &&String| parts.iter().all(|part| email.contains(part));
        self.until(|mailbox| mailbox.taken.iter().any(|email| is_it(&email))).await;
        self.0.lock().unwrap().taken.iter().find(is_it).unwrap().clone()
    }
}

fn message(to: &str) -> Email {
    Email {
        to: to.to_owned(),
        subject: "Bestätigung\nX-Evil: yes".to_owned(),
        text: "Follow this link:\n.hidden\nhttps://shop.example/x".to_owned(),
        ..Email::default()
    }
}

/// A server that sends through `smtp` and follows its feed, with an event on sale.
async fn shop(smtp: Smtp) -> (Server, String, tokio::task::JoinSet<()>) {
    let server = Server::with(|options| options.mailer = Arc::new(smtp));
    let loops = notify::start(&server.app, &[Transport::Email], &CancellationToken::new());
    let consumers = async || server.cluster.consumers(ShardId(0)).await.unwrap().value;
    until("the consumer of emails", async || !consumers().await.is_empty()).await;
    let event = server.event_with(&server.venue().await, json!({"name": "Tosca"})).await;
    (server, event, loops)
}

/// Buys a seat as a guest.
async fn buy(server: &Server, event: &str, seat: usize, email: &str) {
    let seats = server.seats(event).await;
    let body = json!({"eventId": event, "seatIds": [seats[seat]], "buyer": {"email": email}});
    let held = http!(server, anyone POST "/bookings" with body);
    server.pay_as(&held, held.token()).await;
}

#[tokio::test]
async fn emails_share_a_connection_and_have_their_headers() {
    let (post, smtp) = Post::start().await;
    for _ in 0..3 {
        smtp.send(message("ann@example.org")).await.unwrap();
    }
    let email = post.until_arrived("ann@example.org", "=?utf-8?").await;
    let (head, body) = email.split_once("\n\n").unwrap();
    let value = |name: &str| head.lines().find_map(|line| line.strip_prefix(name));
    assert_eq!(value("From: "), Some("Shop <shop@example.org>"));
    assert_eq!((value("MIME-Version: "), value("X-Evil")), (Some("1.0"), None));
    assert!(value("Message-ID: <").unwrap().ends_with("@example.org>"), "{head}");
    assert!(body.contains("\n.hidden\nhttps://shop.example/x"), "{body}");
    assert_eq!(post.0.lock().unwrap().connections, 1);
    // A connection that the server closed is replaced within the attempt.
    post.set(Some(("MAIL", CLOSE)));
    smtp.send(message("ann@example.org")).await.unwrap_err();
    assert_eq!(post.0.lock().unwrap().connections, 2);
}

#[tokio::test]
async fn reply_250_without_a_text_accepts_the_email() {
    for step in ["MAIL", "RCPT", END] {
        let (post, smtp) = Post::start().await;
        post.set(Some((step, "250")));
        smtp.send(message("ann@example.org")).await.expect(step);
        assert_eq!(post.0.lock().unwrap().troubled.len(), 1, "{step}");
    }
}

#[tokio::test]
async fn reply_out_of_turn_fails_the_attempt() {
    for trouble in [("DATA", "250 ok"), (END, "354 go on")] {
        let (post, smtp) = Post::start().await;
        post.set(Some(trouble));
        let failure = smtp.send(message("ann@example.org")).await.unwrap_err();
        assert!(failure.to_string().contains("unexpected SMTP reply"), "{failure}");
    }
}

#[tokio::test]
async fn silence_at_any_step_times_out_and_its_connection_is_not_used_again() {
    let check = async |step| {
        let (post, smtp) = Post::start().await;
        let smtp = smtp.with_timeout(Duration::from_millis(500));
        post.set(Some((step, HANG)));
        let failure = smtp.send(message("ann@example.org")).await.unwrap_err();
        assert!(failure.to_string().contains("no answer in time"), "{step}: {failure}");
        post.set(None);
        smtp.with_timeout(TIMEOUT).send(message("ann@example.org")).await.unwrap();
    };
    futures_util::future::join_all(["", "EHLO", "MAIL", "RCPT", "DATA", END].map(check)).await;
}

#[tokio::test]
async fn only_errors_about_the_recipient_reject_an_email() {
    let (post, smtp) = Post::start().await;
    // The server lacks SMTPUTF8.
    for to in ["x@unknown.example", "jörg@example.org", "a@example.org>\r\nBcc: <all@example.org"]
    {
        assert_eq!(smtp.send(message(to)).await.unwrap_err().fault, Fault::Rejected, "{to}");
    }
    for step in ["", "EHLO", "MAIL", "RCPT", "DATA", END] {
        for reply in [QUOTA, "554 Message rejected: ann@example.org is not verified", CLOSE] {
            post.set(Some((step, reply)));
            let failure = smtp.send(message("ann@example.org")).await.unwrap_err();
            let is_unconfirmed = (step, reply) == (END, CLOSE);
            let is_outage = matches!(failure.fault, Fault::Unavailable | Fault::Unclear);
            assert_eq!(failure.fault == Fault::Unconfirmed, is_unconfirmed, "{failure}");
            assert!(is_outage || is_unconfirmed, "{failure}");
            assert!(!format!("{failure:?}").contains("ann@"), "{failure:?}");
        }
    }
}

#[tokio::test]
async fn every_email_arrives_after_the_server_hangs_and_then_reports_its_quota() {
    let (post, smtp) = Post::start().await;
    let (server, event, _loops) = shop(smtp.with_timeout(Duration::from_millis(500))).await;
    post.set(Some(("DATA", HANG)));
    buy(&server, &event, 0, "ann@example.org").await;
    http!(server, anyone POST "/auth/register" {"email": "bob@example.org", "password": "correct horse"} => 201);
    http!(server, anyone POST "/auth/password-reset" {"email": "bob@example.org"} => 202);
    let news = json!({"subject": "North entrance", "text": "The other one is closed."});
    http!(server, "organiser" POST "/events/{event}/messages" with news => .sent == 1);
    let have_met_it = |names: &'static [&str]| {
        move |mailbox: &Mailbox| {
            names.iter().all(|name| mailbox.troubled.iter().any(|line| line.contains(name)))
        }
    };
    post.until(have_met_it(&["ann@", "bob@"])).await;
    post.set(Some((END, QUOTA)));
    buy(&server, &event, 1, "cleo@example.org").await;
    post.until(have_met_it(&["ann@", "bob@", "cleo@"])).await;
    check!(server.until_metrics("rowlock_shared_emails_queued 3").await => lacks "rowlock_emails_total{outcome=\"failed\"} 0");
    post.set(None);
    post.until_arrived("ann@example.org", "Your tickets").await;
    post.until_arrived("ann@example.org", "North entrance").await;
    post.until_arrived("bob@example.org", "Confirm your email address").await;
    post.until_arrived("bob@example.org", "Reset your password").await;
    post.until_arrived("cleo@example.org", "Your tickets").await;
    server.until_metrics("rowlock_shared_emails_queued 0").await;
}

#[tokio::test]
async fn recipients_that_always_fail_hold_up_no_other_email() {
    let (post, smtp) = Post::start().await;
    let (server, event, _loops) = shop(smtp).await;
    for (seat, (domain, _)) in ODD_DOMAINS.iter().enumerate() {
        buy(&server, &event, seat, &format!("x{domain}")).await;
    }
    server.until_metrics("rowlock_emails_total{outcome=\"rejected\"} 1").await;
    buy(&server, &event, 3, "ann@example.org").await;
    post.until_arrived("ann@example.org", "Your tickets").await;
    // The deferred and the blocked recipient have left the feed, and are still retried.
    server.until_metrics("rowlock_shared_emails_queued 2").await;
}
