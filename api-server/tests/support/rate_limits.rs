//! Reads the rate limit headers of a reply.

use crate::harness::Reply;

/// Returns what is left in a bucket, by its name. A slow machine lets it fill again meanwhile: there may be a little
/// more than there was, and never as much as in a fresh one.
pub(crate) fn left(reply: &Reply, policy: &str) -> u64 {
    let fields = reply.headers["ratelimit"].to_str().unwrap();
    let start = format!("\"{policy}\";r=");
    let (_, rest) = fields.split_once(&start).unwrap_or_else(|| panic!("no {policy} in {fields}"));
    rest.split(';').next().unwrap().parse().unwrap()
}
