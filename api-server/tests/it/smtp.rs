//! Email by SMTP, against a fake mail server.

use std::sync::{Arc, Mutex};

use api_base::email::smtp::Smtp;
use api_base::email::{self, Email, Mailer};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::harness::TIMEOUT;

/// Mail server with its replies to emails, one after the other; then it accepts all.
#[derive(Clone, Default)]
pub(crate) struct Post {
    answers: Arc<Mutex<Vec<&'static str>>>,
    taken: Arc<Mutex<Vec<String>>>,
}

/// Reply to an address whose domain has no name server, as Postfix gives it.
const NO_DOMAIN: &str = "450 4.1.2 <x@no-such-domain.example>: Recipient address rejected: Domain \
                         not found";
/// Reply while there is no room.
const FULL: &str = "452 4.3.1 Insufficient system storage";

impl Post {
    pub(crate) async fn start(answers: &[&'static str]) -> (Self, Smtp) {
        let post = Self::default();
        post.answers.lock().unwrap().extend(answers.iter().rev());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("smtp://{}", listener.local_addr().unwrap());
        let server = post.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                server.talk(stream).await.unwrap();
            }
        });
        (post, Smtp::new(&url, None, "Shop <shop@example.org>").unwrap().without_pauses())
    }

    async fn talk(&self, mut stream: TcpStream) -> std::io::Result<()> {
        let (read, mut write) = stream.split();
        let mut lines = BufReader::new(read).lines();
        write.write_all(b"220 post\r\n").await?;
        while let Some(line) = lines.next_line().await? {
            let answer = match line.split(' ').next().unwrap() {
                "EHLO" => "250 post",
                "DATA" => {
                    write.write_all(b"354 go on\r\n").await?;
                    let mut message = String::new();
                    while let Some(line) = lines.next_line().await? {
                        if line == "." {
                            break;
                        }
                        message.push_str(&line);
                        message.push('\n');
                    }
                    let answer = self.answers.lock().unwrap().pop().unwrap_or("250 taken");
                    if answer.starts_with("250") {
                        self.taken.lock().unwrap().push(message);
                    }
                    answer
                }
                "QUIT" => "221 bye",
                "RCPT" if line.contains("@no-such-domain.example") => NO_DOMAIN,
                _ => "250 ok",
            };
            write.write_all(format!("{answer}\r\n").as_bytes()).await?;
        }
        Ok(())
    }

    /// Waits until there are `count` emails.
    pub(crate) async fn until_taken(&self, count: usize) -> Vec<String> {
        let waiting = async {
            loop {
                let taken = self.taken.lock().unwrap().clone();
                if taken.len() >= count {
                    return taken;
                }
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(TIMEOUT, waiting).await.expect("letters")
    }
}

fn message(to: &str) -> Email {
    Email {
        dedup_key: None,
        to: to.to_owned(),
        subject: "Bestätigung\nX-Evil: yes".to_owned(),
        text: "Follow this link:\n.hidden\nhttps://shop.example/x".to_owned(),
    }
}

#[tokio::test]
async fn email_arrives_intact_with_its_headers() {
    let (post, smtp) = Post::start(&[]).await;
    smtp.send(message("ann@example.org")).await.unwrap();
    let taken = post.taken.lock().unwrap().concat();
    let (head, body) = taken.split_once("\n\n").unwrap();
    assert!(head.contains("To: ann@example.org"), "{head}");
    assert!(head.contains("From: Shop <shop@example.org>"), "{head}");
    assert!(!head.lines().any(|line| line.starts_with("X-Evil")), "{head}");
    assert!(body.contains("https://shop.example/x"), "{body}");
}

#[tokio::test]
async fn temporary_failure_is_retried_and_permanent_one_is_not() {
    let (post, smtp) = Post::start(&["451 not now", "451 not now"]).await;
    smtp.send(message("ann@example.org")).await.unwrap();
    assert_eq!(post.until_taken(1).await.len(), 1);
    let (post, smtp) = Post::start(&["550 never"]).await;
    assert!(email::is_permanent(&smtp.send(message("ann@example.org")).await.unwrap_err()));
    assert_eq!(post.taken.lock().unwrap().len(), 0);
    let (post, smtp) = Post::start(&[FULL; 9]).await;
    assert!(!email::is_permanent(&smtp.send(message("ann@example.org")).await.unwrap_err()));
    assert_eq!(post.answers.lock().unwrap().len(), 4, "five tries");
}

#[tokio::test]
async fn failing_recipient_does_not_delay_others() {
    let (post, smtp) = Post::start(&[]).await;
    // The second needs what this server lacks (SMTPUTF8).
    for odd in ["x@no-such-domain.example", "jörg@example.org"] {
        let sent = smtp.send(message(odd)).await;
        assert!(sent.as_ref().err().is_none_or(email::is_permanent), "{sent:?}");
    }
    smtp.send(message("ann@example.org")).await.unwrap();
    assert_eq!(post.until_taken(1).await.len(), 1);
}

#[tokio::test]
async fn wrong_password_or_sender_loses_no_email() {
    for refusal in [
        "535 5.7.8 Error: authentication failed",
        "530 5.7.0 Authentication required",
        "450 4.1.8 <shop@example.org>: Sender address rejected: Domain not found",
        "553 5.1.8 <shop@example.org>: Domain of sender address does not exist",
    ] {
        let (_, smtp) = Post::start(&[refusal; 5]).await;
        let error = smtp.send(message("ann@example.org")).await.unwrap_err();
        assert!(!email::is_permanent(&error), "{error}");
        smtp.send(message("ann@example.org")).await.unwrap();
    }
}

/// Errors are logged, so they must not contain addresses.
#[tokio::test]
async fn error_does_not_reveal_recipient() {
    for answer in [
        "550 5.1.1 <ann@example.org>: unknown",
        "452 4.3.1 <ann@example.org>: full",
        "535 5.7.8 ann@example.org: authentication failed",
    ] {
        let (_, smtp) = Post::start(&[answer; 5]).await;
        let error = smtp.send(message("ann@example.org")).await.unwrap_err();
        let shown = format!("{error} {error:?}");
        assert!(shown.contains(&answer[..3]) && !shown.contains("ann"), "{shown}");
    }
}

#[tokio::test]
async fn address_cannot_inject_another_recipient() {
    let (post, smtp) = Post::start(&[]).await;
    let odd = "ann@example.org>\r\nBcc: <all@example.org";
    smtp.send(message(odd)).await.unwrap_err();
    assert_eq!(post.taken.lock().unwrap().len(), 0);
}
