//! The rule by which `rowctl doctor` and `rowctl cluster apply` decide that a cluster must not be started.

use std::collections::BTreeSet;

/// The facts that forbid starting a cluster. The default has none, and stands for a location that was not read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Succession {
    /// The history of another cluster that was restored in its place, and is not abandoned.
    pub successor: Option<String>,
    pub is_sealed: bool,
    /// True if the location has no history of the cluster: the cluster is new, or the location was emptied.
    pub is_unknown: bool,
    /// The cluster's own last history, if that is abandoned. Its predecessor may sell again then.
    pub abandoned_as: Option<String>,
    /// The names of all abandoned histories. A node's alarm may still name one.
    pub abandoned: BTreeSet<String>,
}

impl Succession {
    /// Adds the nodes' alarms to the facts of the backup location.
    #[must_use]
    pub fn with_alarms(mut self, is_sealed: bool, successor: Option<String>) -> Self {
        // Nodes keep their seal until the backup service lifts it, and that service may be among those to start.
        let reported = successor.filter(|name| !self.abandoned.contains(name));

        self.successor = self.successor.or(reported);
        self.is_sealed |= is_sealed;
        self
    }
}
