//! The identity of this build.

/// The version and commit of this program.
pub const BUILD: rowlock_proto::build::Build = rowlock_proto::this_build!();
