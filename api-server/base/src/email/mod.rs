//! Emails to users, and the mailers that send them. A mailer makes one attempt; its caller retries. Mailers must not
//! log emails, which contain secrets.

mod failure;
mod mime;
pub mod smtp;

use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::BoxFuture;
use lettre::message::Mailbox;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub use self::failure::{Failure, Fault};
use self::mime::Encoding;

/// An email. Its text must be complete by itself: HTML and attachments are dropped if room is short.
#[derive(Clone, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Email {
    /// Stable Message-ID of an email that may be sent twice, so that mail programs drop the duplicate.
    pub dedup_key: Option<String>,
    /// Replaces the name of the mailer's sender. The address stays, since SPF and DKIM vouch for it.
    pub sender_name: Option<String>,
    pub to: String,
    pub reply_to: Option<String>,
    pub subject: String,
    pub text: String,
    pub html: Option<String>,
    pub attachments: Vec<Attachment>,
}

/// A file in an email.
#[derive(Clone, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
#[expect(missing_debug_implementations, reason = "tickets must not be printed")]
pub struct Attachment {
    /// The file name. It is not escaped, so it must not come from users.
    pub name: String,
    pub media_type: String,
    /// Set for a picture that the HTML shows as `cid:…`.
    pub content_id: Option<String>,
    #[serde(serialize_with = "to_base64", deserialize_with = "from_base64")]
    pub bytes: Vec<u8>,
}

fn to_base64<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&STANDARD.encode(bytes))
}

fn from_base64<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    STANDARD.decode(String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
}

impl Email {
    /// Returns the size of the text, the HTML and the attachments, before they are encoded.
    pub fn content_bytes(&self) -> usize {
        let attached: usize = self.attachments.iter().map(|it| it.bytes.len()).sum();
        self.text.len() + self.html.as_ref().map_or(0, String::len) + attached
    }

    pub fn into_text_only(self) -> Self {
        Self { html: None, attachments: Vec::new(), ..self }
    }
}

impl std::fmt::Debug for Email {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Email").finish_non_exhaustive()
    }
}

/// Returns a name that no other email has. It sorts by time.
pub fn unique_name() -> String {
    format!("{}-{:016x}", crate::time::now_ms(), rand::random::<u64>())
}

/// The rest of an attempt: it sends the email's content, and waits for the answer. That can take minutes.
pub type Confirmation = BoxFuture<'static, Result<(), Failure>>;

pub trait Mailer: Send + Sync + std::fmt::Debug {
    /// Hands an email over for delivery, which does not guarantee that it arrives.
    fn send(&self, email: Email) -> BoxFuture<'_, Result<(), Failure>>;

    /// Like [`Self::send`], but returns as soon as the server asks for the content. A caller can then leave the rest to
    /// another task.
    fn begin_sending(&self, email: Email) -> BoxFuture<'_, Result<Confirmation, Failure>> {
        Box::pin(async move {
            self.send(email).await?;
            let confirmed: Confirmation = Box::pin(std::future::ready(Ok(())));
            Ok(confirmed)
        })
    }

    /// Returns the number of emails that it can send at once.
    fn concurrency(&self) -> usize {
        smtp::CONNECTIONS_DEFAULT.into()
    }

    /// Returns true if this mailer can send anything at all.
    fn is_configured(&self) -> bool {
        true
    }
}

/// Sends nothing: for servers without a mailer.
#[derive(Debug)]
pub struct NullMailer;

impl Mailer for NullMailer {
    fn send(&self, _email: Email) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async { Err(Fault::Unavailable.because("no mailer is configured")) })
    }

    fn is_configured(&self) -> bool {
        false
    }
}

/// Writes each email to a file in a directory, from where another program sends it.
#[derive(Debug)]
pub struct Spool {
    directory: PathBuf,
    from: Mailbox,
}

impl Spool {
    /// Creates the directory if it is missing, readable for this user alone: emails contain secrets. A sender without
    /// an address is taken as a name, since the program that sends the files may set the address.
    pub fn open(directory: PathBuf, from: String) -> std::io::Result<Self> {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&directory)?;
        let from = match mime::parse_sender(&from) {
            Ok(from) => from,
            Err(_) => {
                let address = "noreply@localhost".parse().map_err(std::io::Error::other)?;
                Mailbox::new(Some(mime::one_line(&from)), address)
            }
        };
        Ok(Self { directory, from })
    }
}

impl Mailer for Spool {
    fn send(&self, mut email: Email) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async move {
            let id = email.dedup_key.get_or_insert_with(unique_name).clone();
            let (_, bytes) = mime::encode(&self.from, &email, Encoding::EightBit)?;
            let [part, whole] = ["part", "eml"].map(|it| self.directory.join(format!("{id}.{it}")));
            // Renamed when complete, so that the program that sends the emails never finds a partial file.
            let write =
                move || std::fs::write(&part, bytes).and_then(|()| std::fs::rename(&part, &whole));
            let written = tokio::task::spawn_blocking(write).await.map_err(std::io::Error::other);
            written.flatten().map_err(|error| Fault::Unavailable.because(error))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn spooled(subject: &str, text: &str) -> String {
        let dir = tempfile::tempdir().unwrap();
        let spool = Spool::open(dir.path().join("out"), "Shop <shop@example.org>".to_owned());
        let (subject, text) = (subject.to_owned(), text.to_owned());
        let email = Email { to: "ann@example.org".to_owned(), subject, text, ..Email::default() };
        spool.unwrap().send(email).await.unwrap();
        let files: Vec<_> = std::fs::read_dir(dir.path().join("out")).unwrap().collect();
        assert_eq!(files.len(), 1);
        let path = files[0].as_ref().unwrap().path();
        assert_eq!(path.extension().unwrap(), "eml");
        std::fs::read_to_string(path).unwrap()
    }

    #[test]
    fn queued_email_keeps_its_attachments_and_one_of_an_earlier_release_has_none() {
        let (name, media_type) = ("a.pdf".to_owned(), "application/pdf".to_owned());
        let file = Attachment { name, media_type, content_id: None, bytes: vec![0, 255, 7] };
        let stored = serde_json::to_string(&Email { attachments: vec![file], ..Email::default() });
        let read: Email = serde_json::from_str(&stored.unwrap()).unwrap();
        assert_eq!(read.attachments[0].bytes, [0, 255, 7]);
        let old: Email = serde_json::from_str(r#"{"to": "a@example.org", "text": "Hi"}"#).unwrap();
        assert_eq!(old.content_bytes(), 2);
    }

    #[tokio::test]
    async fn spooled_email_is_one_file_without_injected_headers() {
        let file = spooled("Hello\nX-Evil: yes", "One\nZwölf").await;
        let (head, body) = file.split_once("\r\n\r\n").unwrap();
        assert_eq!(body, "One\r\nZwölf");
        let names: Vec<_> = head.lines().map(|it| it.split(':').next().unwrap()).collect();
        let expected = [
            "From",
            "To",
            "Subject",
            "Message-ID",
            "MIME-Version",
            "Content-Type",
            "Content-Transfer-Encoding",
            "Date",
        ];
        assert_eq!(names, expected);
    }

    #[tokio::test]
    async fn spooled_email_has_no_raw_subject_control_character_or_long_line() {
        let file = spooled("Grüße\0", &format!("a\0b\rc\u{1b}\n{}", "ä".repeat(1_506))).await;
        assert!(file.is_ascii() && file.contains("Subject: =?utf-8?"), "{file}");
        for line in file.split("\r\n") {
            assert!(line.len() <= 998 && !line.contains(char::is_control), "{line:?}");
        }
    }
}
