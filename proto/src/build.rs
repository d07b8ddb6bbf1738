//! The version and the commit of a program.
//!
//! Only the packages of programs know the commit, from `cluster/build.rs`. If this crate knew it, each commit would
//! rebuild the whole workspace.

use std::fmt;

/// Identifies the build of a program. [`crate::this_build!`] makes it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Build {
    pub version: &'static str,
    /// Twelve hexadecimal digits, or `unknown`.
    pub commit: &'static str,
    /// Both, as `--version` prints them.
    pub text: &'static str,
    /// True if the program was compiled without most optimisations.
    pub is_development: bool,
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text)
    }
}

/// Expands to the [`Build`] of the calling package.
#[macro_export]
macro_rules! this_build {
    () => {
        $crate::build::Build {
            version: env!("CARGO_PKG_VERSION"),
            commit: env!("ROWLOCK_BUILD_COMMIT"),
            text: concat!(env!("CARGO_PKG_VERSION"), " (", env!("ROWLOCK_BUILD_COMMIT"), ")"),
            is_development: matches!(env!("ROWLOCK_BUILD_IS_DEVELOPMENT").as_bytes(), b"true"),
        }
    };
}
