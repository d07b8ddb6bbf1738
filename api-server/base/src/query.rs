//! Access to query string parameters by name. An empty parameter counts as missing, unless it restricts rights.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

use axum::http::Uri;

use crate::problem::Problem;

#[derive(Clone, Debug, Default)]
pub struct Query {
    values: BTreeMap<String, String>,
    /// Names of the parameters that were sent without a value.
    empty: Vec<String>,
}

impl Query {
    /// Returns a parameter that must have one of these `names`.
    pub fn one_of<T>(
        &self,
        name: &str,
        names: &[&str],
        parse: fn(&str) -> Option<T>,
    ) -> Result<Option<T>, Problem> {
        let unknown = || Problem::field(name, format!("must be one of {}", names.join(", ")));
        self.get(name).map(|text| parse(text).ok_or_else(unknown)).transpose()
    }

    /// Parses the text after the question mark.
    pub fn parse(text: &str) -> Result<Self, Problem> {
        let unreadable = || Problem::malformed("the query string can't be read");
        let uri: Uri = format!("/?{text}").parse().map_err(|_| unreadable())?;
        let pairs = axum::extract::Query::<Vec<(String, String)>>::try_from_uri(&uri);
        let axum::extract::Query(pairs) = pairs.map_err(|_| unreadable())?;

        let mut query = Self::default();
        for (name, value) in pairs {
            match value.trim() {
                "" => query.empty.push(name),
                value => _ = query.values.insert(name, value.to_owned()),
            }
        }
        Ok(query)
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// Returns a parameter without which the caller has more rights. It is refused if empty, since the caller meant to
    /// give those up.
    pub fn restriction(&self, name: &str) -> Result<Option<&str>, Problem> {
        if self.empty.iter().any(|empty| empty == name) {
            return Err(Problem::field(name, "must not be empty"));
        }
        Ok(self.get(name))
    }

    pub fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, Problem> {
        self.get(name)
            .map(|text| {
                text.parse().map_err(|_| {
                    if text.bytes().all(|byte| byte.is_ascii_digit()) {
                        return Problem::field(name, "is too large");
                    }
                    Problem::malformed(format!("{name} is not a whole number"))
                        .with("field", name.into())
                })
            })
            .transpose()
    }

    /// Returns the page size from the `limit` parameter, or `usual` if it is missing. It must be 1 to `most`.
    pub fn limit<T>(&self, usual: T, most: T) -> Result<T, Problem>
    where
        T: FromStr + PartialOrd + Display + From<u8>,
    {
        let limit = self.number("limit")?.unwrap_or(usual);
        if limit < T::from(1) || limit > most {
            return Err(Problem::field("limit", format!("must be 1 to {most}")));
        }
        Ok(limit)
    }

    /// Returns the position from which a list continues; `None` for its first page.
    pub fn cursor<T: FromStr>(&self) -> Result<Option<T>, Problem> {
        self.get("cursor").map(str::parse).transpose().map_err(|_| Self::unknown_cursor())
    }

    pub fn unknown_cursor() -> Problem {
        Problem::field("cursor", "must be the nextCursor of an earlier answer")
    }

    /// Returns a parameter that is `true` or `false`; false if it is missing.
    pub fn flag(&self, name: &str) -> Result<bool, Problem> {
        match self.get(name) {
            None | Some("false") => Ok(false),
            Some("true") => Ok(true),
            Some(_) => Err(Problem::field(name, "must be true or false")),
        }
    }

    /// Returns the query string with one parameter replaced.
    pub fn with(&self, name: &str, value: &str) -> String {
        let mut all = self.values.clone();
        all.insert(name.to_owned(), value.to_owned());
        let pairs = all.iter().map(|(name, value)| format!("{}={}", encode(name), encode(value)));
        pairs.collect::<Vec<_>>().join("&")
    }
}

/// Encodes `text` for a query string.
pub fn encode(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            out.push(char::from(byte));
        } else {
            out.push_str(&format!("%{byte:02X}"));
        }
    }
    out
}
