//! Releases, and the cluster versions that they support.

use std::fmt;

use rowlock_proto::build;
use rowlock_proto::version::ClusterVersion;

/// The three numbers of a version such as `0.3.0~git202612211402.3f9a12c`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(pub u64, pub u64, pub u64);

impl Release {
    /// The oldest release whose programs can run beside this one's. It supports [`ClusterVersion::MINIMUM`].
    pub const PREVIOUS: Self = Self(0, 3, 0);

    pub fn parse(version: &str) -> Option<Self> {
        let mut numbers = version.split(|it: char| !it.is_ascii_digit()).map(str::parse::<u64>);
        Some(Self(numbers.next()?.ok()?, numbers.next()?.ok()?, numbers.next()?.ok()?))
    }

    /// Returns the release of this program.
    pub fn own() -> Self {
        Self::parse(build::VERSION).unwrap_or_default()
    }

    /// Returns true if it differs from this program's release at most in its last number, or is later.
    pub fn is_current(self) -> bool {
        let own = Self::own();
        self >= Self(own.0, own.1, 0)
    }

    /// Returns the newest cluster version that its programs are known to support, or 0 before the previous release.
    pub fn cluster_version_max(self) -> u32 {
        if self.is_current() {
            ClusterVersion::NEWEST.number()
        } else if self >= Self::PREVIOUS {
            ClusterVersion::MINIMUM.number()
        } else {
            0
        }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0, self.1, self.2)
    }
}
