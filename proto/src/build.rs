//! The version, the commit and the kind of a program's build.
//!
//! Only a program's `main.rs` has the commit compiled in, and passes it on with [`crate::name_commit!`]. If a library
//! had it, each commit would compile that library and all its users again.

use std::sync::OnceLock;

/// All crates of a program have the same version.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// True if the program was compiled without most optimisations.
pub const IS_DEVELOPMENT: bool = cfg!(development);

/// True if tests can inject bugs and crashes. Each hook tests this constant first, so other builds lack its code.
pub const HAS_TEST_HOOKS: bool = cfg!(test_hooks);

static COMMIT: OnceLock<&str> = OnceLock::new();

/// Returns twelve hexadecimal digits, or `unknown`.
pub fn commit() -> &'static str {
    COMMIT.get().copied().unwrap_or("unknown")
}

/// Returns the version and the commit, as `--version` prints them.
pub fn text() -> &'static str {
    static TEXT: OnceLock<String> = OnceLock::new();
    TEXT.get_or_init(|| format!("{VERSION} ({})", commit()))
}

/// Fails a test that needs a hook in a build without them. It would otherwise test nothing.
#[inline]
#[track_caller]
pub fn require_test_hooks() {
    if !HAS_TEST_HOOKS {
        panic!("this build has no test hooks. With --release, set ROWLOCK_TEST_HOOKS=release");
    }
}

#[doc(hidden)]
pub fn set_commit(given: Option<&'static str>, checked_out: Option<&'static str>) {
    if let Some(commit) = given.filter(|commit| !commit.is_empty()).or(checked_out) {
        COMMIT.get_or_init(|| commit);
    }
}

/// Sets [`build::commit`](commit). It is the first statement of each program.
///
/// The name comes from the variable `ROWLOCK_COMMIT` at compile time, or else from git.
#[macro_export]
macro_rules! name_commit {
    () => {
        $crate::build::set_commit(option_env!("ROWLOCK_COMMIT"), $crate::checked_out_commit!())
    };
}

/// A development build does not ask git, since each commit would then link the programs again.
#[cfg(development)]
#[doc(hidden)]
#[macro_export]
macro_rules! checked_out_commit {
    () => {
        None
    };
}
