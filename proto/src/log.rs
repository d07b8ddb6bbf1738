//! Log filters of all our programs: the one from the environment, and those that an operator sets at run time.

use std::fmt;
use std::str::FromStr;

/// Log target of the audit log.
pub const AUDIT: &str = "audit";
/// Longest duration of a [`Filter`] that ends by itself: a week.
pub const SECONDS_MAX: u64 = 7 * 24 * 3600;
const FILTER_BYTES_MAX: usize = 400;
const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];

/// Environment variables with filters such as `info,openraft=error`. The first that is set counts.
const VARIABLES: [&str; 2] = ["ROWLOCK_LOG", "RUST_LOG"];

/// Returns the configured filter, if there is one; `read` gives the value of an environment variable.
pub fn filter(read: impl Fn(&str) -> Option<String>) -> Option<String> {
    VARIABLES.iter().find_map(|name| read(name).filter(|value| !value.is_empty()))
}

/// A filter for a running server: levels, and `TARGET=LEVEL` directives, separated by commas.
///
/// It is stricter than the environment's, in which a misspelt level counts as a target and silences the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filter(String);

/// Reason why a text is no [`Filter`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("{0:?} is not a log level: use error, warn, info, debug or trace, or TARGET=LEVEL")]
    Level(String),
    #[error("{0:?} is not a log target such as rowlock_node::net")]
    Target(String),
    #[error("the level of the audit log can't be changed")]
    Audit,
    #[error("the filter is longer than {FILTER_BYTES_MAX} bytes")]
    TooLong,
}

impl Filter {
    /// Returns the directives for the log library. Targets that the filter does not name log `info`. A plain `debug` or
    /// `trace` applies to our own crates only, because libraries log each network frame at these levels.
    pub fn directives(&self) -> String {
        let directives = self.0.split(',').map(|directive| match directive {
            "debug" | "trace" => format!("rowlock={directive}"),
            _ => directive.to_owned(),
        });
        format!("info,{}", directives.collect::<Vec<_>>().join(","))
    }
}

impl FromStr for Filter {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        if text.len() > FILTER_BYTES_MAX {
            return Err(Error::TooLong);
        }
        let directives: Vec<_> = text.split(',').map(|it| it.trim().to_lowercase()).collect();
        for directive in &directives {
            let (target, level) = directive.split_once('=').unwrap_or(("rowlock", directive));
            let is_name = |it: char| it.is_ascii_alphanumeric() || matches!(it, '_' | ':');
            if !LEVELS.contains(&level) {
                return Err(Error::Level(level.to_owned()));
            } else if target.is_empty() || !target.chars().all(is_name) {
                return Err(Error::Target(target.to_owned()));
            } else if target == AUDIT {
                return Err(Error::Audit);
            }
        }
        Ok(Self(directives.join(",")))
    }
}

impl fmt::Display for Filter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wanted(set: &[(&str, &str)]) -> Option<String> {
        filter(|name| {
            let found = set.iter().find(|(it, _)| *it == name);
            found.map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn run_time_filter_is_checked_and_keeps_libraries_quiet() {
        let directives = |text: &str| text.parse::<Filter>().map(|filter| filter.directives());
        assert_eq!(directives("DEBUG").unwrap(), "info,rowlock=debug");
        assert_eq!(directives("warn, h2::codec=trace").unwrap(), "info,warn,h2::codec=trace");
        for (text, error) in [
            ("verbose", Error::Level("verbose".to_owned())),
            ("", Error::Level(String::new())),
            ("a=b=debug", Error::Level("b=debug".to_owned())),
            ("[span]=debug", Error::Target("[span]".to_owned())),
            ("debug,audit=off", Error::Audit),
            (&"debug,".repeat(100), Error::TooLong),
        ] {
            assert_eq!(directives(text), Err(error), "{text}");
        }
    }

    #[test]
    fn our_own_variable_counts_more_than_that_of_all_rust_programs() {
        assert_eq!(wanted(&[]), None);
        assert_eq!(wanted(&[("RUST_LOG", "warn")]).as_deref(), Some("warn"));
        let both = [("RUST_LOG", "warn"), ("ROWLOCK_LOG", "debug")];
        assert_eq!(wanted(&both).as_deref(), Some("debug"));
        // Compose files pass variables that are not set as empty ones.
        assert_eq!(wanted(&[("ROWLOCK_LOG", ""), ("RUST_LOG", "warn")]).as_deref(), Some("warn"));
    }
}
