//! `smtp://` without `tls=`, against a mail server on loopback that offers STARTTLS.

use std::sync::{Arc, Mutex};

use api_base::email::smtp::{Error, Smtp};
use api_base::email::{Email, Mailer as _};
use rustls::pki_types::PrivatePkcs8KeyDer;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

fn self_signed() -> TlsAcceptor {
    let made = rcgen::generate_simple_self_signed(["relay.example".to_owned()]).unwrap();
    let key = PrivatePkcs8KeyDer::from(made.signing_key.serialize_der());
    #[expect(deprecated, reason = "only for its lack of post-quantum key exchange")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider);
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    Arc::new(config.with_single_cert(vec![made.cert.der().clone()], key.into()).unwrap()).into()
}

/// Answers commands until STARTTLS, and adds them to `log`.
async fn talk(stream: impl AsyncRead + AsyncWrite + Unpin, log: &Mutex<String>) {
    let mut lines = BufReader::new(stream).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        let reply = match line.split(' ').next().unwrap() {
            "EHLO" => "250-post\r\n250-STARTTLS\r\n250 AUTH PLAIN",
            "STARTTLS" => "220 go on",
            "AUTH" => "235 ok",
            "DATA" => "354 go on",
            "MAIL" | "RCPT" | "." | "QUIT" => "250 ok",
            _ => continue,
        };
        log.lock().unwrap().push_str(&line);
        lines.get_mut().write_all(format!("{reply}\r\n").as_bytes()).await.unwrap();
        if line == "STARTTLS" {
            return;
        }
    }
}

/// Returns whether an email was accepted, and whether a login or a sender went unencrypted.
async fn send(url: &str, has_working_tls: bool) -> (bool, bool) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = url.replace("HOST", &listener.local_addr().unwrap().to_string());
    let (smtp, clear) = (Smtp::new(&url, None, "shop@example.org").unwrap(), Mutex::default());
    let serve = async {
        while let Ok((mut stream, _)) = listener.accept().await {
            stream.write_all(b"220 post\r\n").await.unwrap();
            talk(&mut stream, &clear).await;
            if has_working_tls && let Ok(stream) = self_signed().accept(stream).await {
                talk(stream, &Mutex::default()).await;
            }
        }
    };
    let email = Email { to: "ann@example.org".to_owned(), ..Email::default() };
    let is_accepted =
        tokio::select! { sent = smtp.send(email) => sent.is_ok(), () = serve => false };
    (is_accepted, ["AUTH", "MAIL"].iter().any(|verb| clear.lock().unwrap().contains(verb)))
}

#[tokio::test]
async fn starttls_is_used_whenever_it_is_offered() {
    for url in ["smtp://HOST?starttls=required", "smtp://HOST"] {
        assert_eq!(send(url, true).await, (true, false), "{url}");
    }
    assert_eq!(send("smtp://HOST?tls=required", true).await, (false, false), "it verifies");
}

#[tokio::test]
async fn relay_with_broken_tls_still_gets_emails_but_no_password() {
    assert_eq!(send("smtp://HOST", false).await, (true, true));
    assert_eq!(send("smtp://shop:pw@HOST?tls=required", false).await, (false, false));
}

#[test]
fn password_in_the_address_requires_tls() {
    for rest in ["", "?tls=opportunistic", "?starttls=required", "?TLS=required"] {
        let made = Smtp::new(&format!("smtp://shop:pw@127.0.0.1{rest}"), None, "shop@example.org");
        assert!(matches!(made, Err(Error::PlaintextPassword)), "{rest}");
    }
}
