//! Decides whose fault it is that an email was not accepted.
//!
//! The status alone doesn't tell: providers answer 5xx for a used-up quota or an unverified sender too, and some check
//! the sender only when the recipient is named. So an email counts as rejected only if the reply clearly blames its
//! recipient.

use std::fmt::Display;

/// The kinds of failure, which callers retry differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The recipient does not exist. No retry can help.
    #[error("the recipient was rejected")]
    Rejected,
    /// The recipient can't get email now, for example because the mailbox is full.
    #[error("the mail server deferred this email")]
    Deferred,
    /// The cause may be this email, or the server.
    #[error("the mail server did not accept an email")]
    Unclear,
    /// The server got the whole email, and gave no clear answer. It may deliver it, so a repeat may be a second copy.
    #[error("the mail server did not confirm an email")]
    Unconfirmed,
    /// The server turned a new connection away. It may allow fewer at once, or be shutting down.
    #[error("the mail server refused a connection")]
    ConnectionRefused,
    /// The server is down, or refuses the login or the sender, or the quota is used up.
    #[error("the mail server is not accepting email at the moment")]
    Unavailable,
}

/// A failed attempt. It ends up in logs, so it has neither the recipient nor the server's text, which repeats the
/// address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{fault} ({cause})")]
pub struct Failure {
    pub fault: Fault,
    cause: String,
}

impl Fault {
    pub fn because(self, cause: impl Display) -> Failure {
        Failure { fault: self, cause: cause.to_string() }
    }
}

/// Progress of an SMTP dialogue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// Connection, login and `MAIL FROM`: the server knows nothing about the email yet.
    Sender,
    Recipient,
    Content,
    /// The email is sent, up to its final dot.
    Confirmation,
}

/// Phrases by which servers without enhanced status codes say that a recipient does not exist.
const NO_RECIPIENT: [&str; 16] = [
    "user unknown",
    "unknown user",
    "user not found",
    "no such",
    "does not exist",
    "doesn't exist",
    "mailbox unavailable",
    "mailbox not found",
    "no mailbox",
    "invalid mailbox",
    "invalid recipient",
    "unknown recipient",
    "recipient unknown",
    "recipient not found",
    "unrouteable address",
    "domain not found",
];
/// Words of replies about the sender's allowance.
const QUOTA: [&str; 8] =
    ["quota", "limit", "exceeded", "too many", "throttl", "daily", "per hour", "credits"];

impl Stage {
    /// Returns the fault of a failure without a reply, such as a timeout.
    pub(super) const fn fault(self) -> Fault {
        match self {
            Self::Sender => Fault::Unavailable,
            Self::Recipient | Self::Content => Fault::Unclear,
            Self::Confirmation => Fault::Unconfirmed,
        }
    }

    /// Classifies a negative reply.
    pub(super) fn failure(self, status: u16, text: &str) -> Failure {
        let code = enhanced_code(text);
        // Addresses are left out, since they can contain any word.
        let words: Vec<_> = text.split_whitespace().filter(|word| !word.contains('@')).collect();
        let text = words.join(" ").to_lowercase();
        let has = |phrases: &[&str]| phrases.iter().any(|phrase| text.contains(phrase));
        let (is_final, at_recipient) = (status >= 500, self == Self::Recipient);
        let fault = match code {
            _ if self == Self::Sender && status == 421 => Fault::ConnectionRefused,
            _ if self == Self::Sender || matches!(status, 530 | 534 | 535 | 538) => {
                Fault::Unavailable
            }
            Some((1, 7 | 8) | (4, 5)) => Fault::Unavailable,
            _ if status == 421 || has(&["sender", "sending", "from address"]) => Fault::Unclear,
            Some((1, 1..=4 | 6 | 10)) if is_final => Fault::Rejected,
            Some((2, 1)) if is_final && at_recipient && !has(&QUOTA) => Fault::Rejected,
            // Microsoft 365 answers the content with such codes when the sender's own mailbox is at fault.
            Some((2, _)) if at_recipient => Fault::Deferred,
            Some((1, _)) if !is_final => Fault::Deferred,
            _ if !at_recipient || has(&QUOTA) => Fault::Unclear,
            None | Some((0 | 1 | 5, 0)) if is_final && has(&NO_RECIPIENT) => Fault::Rejected,
            Some((3, _)) => Fault::Unclear,
            _ if is_final => Fault::Unclear,
            // Greylisting is the usual cause.
            _ => Fault::Deferred,
        };
        match code {
            Some((subject, detail)) => {
                fault.because(format!("status {status} {}.{subject}.{detail}", status / 100))
            }
            None => fault.because(format!("status {status}")),
        }
    }
}

/// Returns subject and detail of an enhanced status code such as 4.1.2 (RFC 3463). Subject 1 is an address, 2 a
/// mailbox, 3 the mail system, 4 the network, and 7 security or policy.
fn enhanced_code(text: &str) -> Option<(u16, u16)> {
    let mut numbers = text.split_whitespace().next()?.split('.');
    numbers.next().filter(|class| matches!(*class, "4" | "5"))?;
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::Fault::{ConnectionRefused, Deferred, Rejected, Unavailable, Unclear};
    use super::Stage::{Confirmation, Content, Recipient, Sender};

    #[test]
    fn only_replies_that_blame_the_recipient_reject_an_email() {
        for (stage, reply, fault) in [
            (Recipient, "550 5.1.1 <sender@x.example>: User unknown in relay table", Rejected),
            (Recipient, "550 5.1.10 RecipientNotFound", Rejected),
            (Recipient, "553 5.1.3 bad address syntax", Rejected),
            (Recipient, "550 5.2.1 The account is disabled", Rejected),
            (Recipient, "550 No such user here", Rejected),
            (Recipient, "550 Requested action not taken: mailbox unavailable", Rejected),
            (Content, "550 5.1.1 unknown", Rejected),
            (Recipient, "450 4.1.2 Domain not found", Deferred),
            (Recipient, "452 4.2.2 over quota", Deferred),
            (Recipient, "552 5.2.2 mailbox full", Deferred),
            (Recipient, "451 4.7.1 greylisted", Deferred),
            (Recipient, "450 later", Deferred),
            (Sender, "550 5.1.1 no such user", Unavailable),
            (Sender, "554 no service", Unavailable),
            (Sender, "421 4.7.0 too many connections", ConnectionRefused),
            (Recipient, "550 5.4.5 Daily user sending quota exceeded", Unavailable),
            (Content, "550 5.4.5 Daily user sending quota exceeded", Unavailable),
            (Recipient, "553 5.1.8 Domain of sender address does not exist", Unavailable),
            (Recipient, "530 5.7.0 Authentication required", Unavailable),
            (
                Recipient,
                "550 5.1.0 <shop@x.example>: Sender address rejected: User unknown",
                Unclear,
            ),
            (Recipient, "550 Sender verify failed", Unclear),
            (Recipient, "554 5.7.1 Relay access denied", Unclear),
            (Recipient, "550 Domain has exceeded the max emails per hour", Unclear),
            (Recipient, "451 4.3.0 Temporary lookup failure", Unclear),
            (Recipient, "421 closing", Unclear),
            (Content, "554 Message rejected: Email address is not verified", Unclear),
            (Content, "554 5.2.0 SubmissionQuotaExceededException", Unclear),
            (Content, "454 Throttling failure: Daily message quota exceeded", Unclear),
            (Content, "550 never", Unclear),
            (Confirmation, "451 4.3.0 try again", Unclear),
        ] {
            let (status, text) = reply.split_once(' ').unwrap();
            let failure = stage.failure(status.parse().unwrap(), text);
            assert_eq!(failure.fault, fault, "{stage:?}: {reply}");
            let shown = format!("{failure} {failure:?}");
            assert!(shown.contains(status) && !shown.contains('@'), "{shown}");
        }
    }
}
