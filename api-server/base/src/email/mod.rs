//! Emails to users, and the mailers that send them. Mailers must not log emails, which contain secrets.

pub mod smtp;

use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;

use futures_util::future::BoxFuture;

/// An email in plain text.
#[derive(Clone)]
pub struct Email {
    /// Stable Message-ID of an email that may be sent twice, so that mail programs drop the duplicate.
    pub dedup_key: Option<String>,
    pub to: String,
    pub subject: String,
    pub text: String,
}

impl std::fmt::Debug for Email {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Email").finish_non_exhaustive()
    }
}

/// Returns true if a mailer's error means that the email can never be sent.
pub fn is_permanent(error: &std::io::Error) -> bool {
    error.kind() == std::io::ErrorKind::InvalidInput
}

pub trait Mailer: Send + Sync + std::fmt::Debug {
    /// Accepts an email for delivery, which does not guarantee that it arrives. If the email can never be sent,
    /// [`is_permanent`] is true for the error; any other error means that the mailer is unavailable. Errors are
    /// logged, so they must not name the recipient.
    fn send(&self, email: Email) -> BoxFuture<'_, std::io::Result<()>>;

    /// Returns true if this mailer can send anything at all.
    fn is_configured(&self) -> bool {
        true
    }
}

/// Sends nothing: for servers without a mailer.
#[derive(Debug)]
pub struct NullMailer;

impl Mailer for NullMailer {
    fn send(&self, _email: Email) -> BoxFuture<'_, std::io::Result<()>> {
        Box::pin(async { Err(std::io::Error::other("no mailer is configured")) })
    }

    fn is_configured(&self) -> bool {
        false
    }
}

/// Writes each email to a file in a directory, from where another program sends it.
#[derive(Debug)]
pub struct Spool {
    directory: PathBuf,
    from: String,
}

impl Spool {
    /// Creates the directory if it is missing, readable for this user alone: emails contain secrets.
    pub fn open(directory: PathBuf, from: String) -> std::io::Result<Self> {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&directory)?;
        Ok(Self { directory, from })
    }

    fn render(&self, email: &Email, id: &str) -> String {
        let date = jiff::fmt::rfc2822::DateTimePrinter::new()
            .timestamp_to_string(&jiff::Timestamp::now())
            .unwrap_or_default();
        let text = email.text.replace("\r\n", "\n").replace('\n', "\r\n");
        format!(
            "From: {}\r\nTo: <{}>\r\nSubject: {}\r\nDate: {date}\r\nMessage-ID: <{id}@rowlock>\r\n\
             MIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n\
             Content-Transfer-Encoding: 8bit\r\n\r\n{text}",
            sanitise_header(&self.from),
            sanitise_header(&email.to),
            sanitise_header(&email.subject),
        )
    }
}

/// Removes control characters, so that a value can't inject further header lines.
fn sanitise_header(text: &str) -> String {
    text.chars().filter(|character| !character.is_control()).collect()
}

impl Mailer for Spool {
    fn send(&self, email: Email) -> BoxFuture<'_, std::io::Result<()>> {
        Box::pin(async move {
            let fresh = || format!("{}-{:016x}", crate::time::now_ms(), rand::random::<u64>());
            let id = email.dedup_key.clone().unwrap_or_else(fresh);
            let text = self.render(&email, &id);
            let (part, whole) = (format!("{id}.part"), self.directory.join(format!("{id}.eml")));
            let part = self.directory.join(part);
            // Renamed when complete, so that the program that sends the emails never finds a partial file.
            tokio::fs::write(&part, text).await?;
            tokio::fs::rename(&part, &whole).await
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn spooled_email_is_one_file_without_injected_headers() {
        let dir = tempfile::tempdir().unwrap();
        let spool = Spool::open(dir.path().join("out"), "Shop <shop@example.org>".to_owned());
        let email = Email {
            dedup_key: None,
            to: "ann@example.org>\r\nBcc: <all@example.org".to_owned(),
            subject: "Hello\nX-Evil: yes".to_owned(),
            text: "One\nTwo".to_owned(),
        };
        spool.unwrap().send(email).await.unwrap();
        let files: Vec<_> = std::fs::read_dir(dir.path().join("out")).unwrap().collect();
        assert_eq!(files.len(), 1);
        let path = files[0].as_ref().unwrap().path();
        assert_eq!(path.extension().unwrap(), "eml");
        let text = std::fs::read_to_string(path).unwrap();
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        assert_eq!(body, "One\r\nTwo");
        let names: Vec<_> = head.lines().map(|it| it.split(':').next().unwrap()).collect();
        let expected = [
            "From",
            "To",
            "Subject",
            "Date",
            "Message-ID",
            "MIME-Version",
            "Content-Type",
            "Content-Transfer-Encoding",
        ];
        assert_eq!(names, expected);
    }
}
