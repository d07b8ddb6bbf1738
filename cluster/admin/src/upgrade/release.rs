//! Releases, and the cluster versions that they support.

use rowlock_proto::build;
use rowlock_proto::version::ClusterVersion;

/// The newest cluster version of each release before this one, by its first two numbers.
const EARLIER_RELEASES: [((u64, u64), u32); 3] = [((0, 1), 2), ((0, 2), 3), ((0, 3), 4)];

/// The three numbers of a version such as `0.3.0~git202612211402.3f9a12c`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(pub u64, pub u64, pub u64);

impl Release {
    pub fn parse(version: &str) -> Option<Self> {
        let mut numbers = version.split(|it: char| !it.is_ascii_digit()).map(str::parse::<u64>);
        Some(Self(numbers.next()?.ok()?, numbers.next()?.ok()?, numbers.next()?.ok()?))
    }

    /// Returns the release of this program.
    pub fn own() -> Self {
        Self::parse(build::VERSION).unwrap_or_default()
    }

    /// Returns the newest cluster version that its programs are known to support.
    pub fn cluster_version_max(self) -> u32 {
        let (series, own) = ((self.0, self.1), Self::own());
        if series >= (own.0, own.1) {
            return ClusterVersion::NEWEST.number();
        }
        EARLIER_RELEASES.into_iter().rfind(|(it, _)| *it <= series).map_or(1, |(_, max)| max)
    }
}
