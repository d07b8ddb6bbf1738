//! The place of the cluster's record of its API servers. They and `rowctl` write it, and nodes report whether it exists.

/// The kind and the text of the name whose attributes are the record.
pub const NAME_KIND: &str = "registry";
pub const NAME: &str = "api-servers";

/// The attribute that counts the record's changes. It exists once any API server has run.
pub const REVISION: &str = "revision";
/// The attribute that exists while an operator has removed all API servers on purpose.
pub const REMOVED: &str = "removed";
