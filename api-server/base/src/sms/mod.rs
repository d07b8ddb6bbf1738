//! SMS, and the senders that deliver it. Senders must not log messages or phone numbers.

pub mod twilio;

use futures_util::future::BoxFuture;

/// An SMS with a link.
#[derive(Clone)]
pub struct Sms {
    /// Phone number with `+` and the country code, without spaces.
    pub to: String,
    pub text: String,
    /// The link that ends the message. It is unique per phone number, so it identifies a message that was already sent.
    pub link: String,
}

impl std::fmt::Debug for Sms {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Sms").finish_non_exhaustive()
    }
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The message will never be accepted.
    #[error("the message is refused: {0}")]
    Refused(String),
    /// The number has reached its daily limit, which guards against SMS pumping fraud.
    #[error("the daily limit of messages to this number is reached")]
    DailyLimit,
    /// The message was not sent, or the result is unknown. Try again later.
    #[error("the SMS was not accepted yet: {0}")]
    Temporary(String),
}

pub trait SmsSender: Send + Sync + std::fmt::Debug {
    /// Sends the message unless it was sent before, so the call is safe to retry. If the provider is slow to answer,
    /// it may return `Ok` before that.
    fn send(&self, text: Sms) -> BoxFuture<'_, Result<(), Error>>;
}

/// Returns a phone number in E.164 format; `None` if it has no country code or an invalid length.
pub fn to_e164(phone: &str) -> Option<String> {
    let phone = phone.trim();
    let rest = phone.strip_prefix('+').or_else(|| phone.strip_prefix("00"))?;
    let digits: String = rest.chars().filter(char::is_ascii_digit).collect();
    // E.164 allows at most fifteen digits, and no country code begins with 0.
    let fits = (7..=15).contains(&digits.len()) && !digits.starts_with('0');
    fits.then(|| format!("+{digits}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phone_number_requires_a_country_code() {
        assert_eq!(to_e164("+46 70-123 45 67").as_deref(), Some("+46701234567"));
        assert_eq!(to_e164("0046 70 1234567").as_deref(), Some("+46701234567"));
        for wrong in ["070 123 45 67", "", "+", "+0701234567", "+46", "+1234567890123456"] {
            assert_eq!(to_e164(wrong), None, "{wrong}");
        }
    }
}
