//! Lets a test end the process between any two actions.

/// Ends the process as a kill does, the first time that any run passes this point. The variable names a file with the
/// points that were passed.
#[expect(clippy::exit, reason = "no destructor may run")]
pub(crate) fn pass(point: &str) {
    if !rowlock_proto::build::HAS_TEST_HOOKS {
        return;
    }

    let Some(path) = std::env::var_os("ROWLOCK_KILL_POINTS") else { return };
    let passed = std::fs::read_to_string(&path).unwrap_or_default();

    if !passed.lines().any(|line| line == point) {
        std::fs::write(&path, format!("{passed}{point}\n"))
            .expect("the test's file can be written");
        std::process::exit(137);
    }
}
