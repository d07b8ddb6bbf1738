//! Tests of `src/delivery/email_queue/connections.rs`.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_api_server_app::delivery::email_queue::Priority::{self, Bulk, Personal};
use rowlock_api_server_app::delivery::email_queue::connections::{Connection, Connections};
use tokio::task::coop::unconstrained;
use tokio::time::advance;

/// The emails of one kind.
#[derive(Default)]
struct Emails {
    waiting: Vec<BoxFuture<'static, Connection>>,
    sending: Vec<Connection>,
}

impl Emails {
    fn ask(connections: &Arc<Connections>, priority: Priority, count: usize) -> Self {
        let mut emails = Self::default();
        for _ in 0..count {
            let connections = Arc::clone(connections);
            let acquire = async move { connections.acquire(priority).await };
            emails.waiting.push(unconstrained(acquire).boxed());
        }

        emails.count_sending();
        emails
    }

    /// Takes the connections that were granted, and returns the number in use.
    fn count_sending(&mut self) -> usize {
        for mut email in std::mem::take(&mut self.waiting) {
            match (&mut email).now_or_never() {
                Some(connection) => self.sending.push(connection),
                None => self.waiting.push(email),
            }
        }
        self.sending.len()
    }

    /// Lets the mail server accept all emails that have a connection.
    fn accept(&mut self) {
        for connection in std::mem::take(&mut self.sending) {
            connection.widen();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn mailing_has_all_connections_until_tickets_wait_and_then_keeps_a_quarter() {
    let connections = Connections::new(12);
    let mut mailing = Emails::ask(&connections, Bulk, 100);
    let mut tickets = Emails::ask(&connections, Personal, 18);
    assert_eq!((mailing.count_sending(), tickets.count_sending()), (12, 0));

    mailing.sending.pop();
    assert_eq!((mailing.count_sending(), tickets.count_sending()), (11, 1));

    mailing.accept();
    assert_eq!((mailing.count_sending(), tickets.count_sending()), (3, 9));

    tickets.accept();
    assert_eq!((mailing.count_sending(), tickets.count_sending()), (3, 9));

    tickets.accept();
    assert_eq!((mailing.count_sending(), tickets.count_sending()), (12, 0));
}

#[tokio::test(start_paused = true)]
async fn mailing_gets_every_fourth_turn_at_fewer_than_four_connections() {
    for limit in 1..=3 {
        let connections = Connections::new(limit);
        let mut tickets = Emails::ask(&connections, Personal, 100);
        let mut mailing = Emails::ask(&connections, Bulk, 100);

        let (mut tickets_sent, mut mailing_sent) = (0, 0);
        for _ in 0..8 {
            tickets_sent += tickets.count_sending();
            mailing_sent += mailing.count_sending();
            tickets.accept();
            mailing.accept();
        }
        assert_eq!((tickets_sent, mailing_sent), (6 * limit, 2 * limit));
    }
}

#[tokio::test(start_paused = true)]
async fn email_that_stops_waiting_takes_no_connection_with_it() {
    let connections = Connections::new(1);
    let first = Emails::ask(&connections, Personal, 1);
    let before_grant = Emails::ask(&connections, Personal, 1);
    let after_grant = Emails::ask(&connections, Personal, 1);
    let mut last = Emails::ask(&connections, Bulk, 1);

    drop(before_grant);
    drop(first);
    assert_eq!(last.count_sending(), 0);

    drop(after_grant);
    assert_eq!(last.count_sending(), 1);
}

#[tokio::test(start_paused = true)]
async fn refusals_lower_the_limit_and_it_rises_by_one_every_half_minute() {
    let connections = Connections::new(10);
    let mut emails = Emails::ask(&connections, Bulk, 100);
    for refused in emails.sending.split_off(3) {
        assert!(refused.narrow());
    }
    assert_eq!(emails.count_sending(), 3);

    for (seconds, limit) in [(29, 3), (1, 4), (0, 4), (30, 5), (3_600, 10)] {
        advance(Duration::from_secs(seconds)).await;
        emails.accept();
        assert_eq!(emails.count_sending(), limit, "after {seconds} s more");
    }
}

#[tokio::test(start_paused = true)]
async fn server_that_refused_every_connection_gets_all_at_once_when_it_is_back() {
    let connections = Connections::new(10);
    let mut emails = Emails::ask(&connections, Bulk, 100);
    for refused in std::mem::take(&mut emails.sending) {
        assert!(refused.narrow());
    }

    assert_eq!(emails.count_sending(), 1);
    assert!(!emails.sending.remove(0).narrow(), "it was the only one");

    assert_eq!(emails.count_sending(), 1);
    emails.accept();
    assert_eq!(emails.count_sending(), 10);
}
