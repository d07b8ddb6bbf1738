//! Errors that every layer shares.

/// Wrong usage: the command line can't be followed, as opposed to a command that failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Usage(pub String);

/// Returns early with a [`Usage`] error, as `bail!` does with any other.
#[macro_export]
macro_rules! usage {
    ($($message:tt)+) => {
        return Err($crate::error::Usage(format!($($message)+)).into())
    };
}

pub use usage;

/// Formats an error with its causes. Some errors repeat the text of their source, which is then shown once.
pub fn causes(error: &anyhow::Error) -> String {
    let text = format!("{error:#}");
    let mut parts: Vec<&str> = text.split(": ").collect();
    parts.dedup();
    parts.join(": ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_cause_is_shown_once() {
        let error = anyhow::anyhow!("refused").context("connect: refused").context("reach h:1");
        assert_eq!(causes(&error), "reach h:1: connect: refused");
    }
}
