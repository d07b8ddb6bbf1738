//! Facts that programs of earlier releases report only in a sentence.

/// Returns true if a node's log says that it refused data of a later release.
pub(super) fn refuses_newer_data(log: &str) -> bool {
    ["format was", "the data is of cluster version"].iter().any(|words| log.contains(words))
}
