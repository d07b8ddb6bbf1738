//! What the door page uploads after a visit without a network. `uploads.mjs` runs the page's scripts, and has the cases.

use std::path::Path;
use std::process::Command;

#[test]
fn p7_offline_exit_is_uploaded_only_to_end_its_own_admission() {
    let dir = tempfile::tempdir().unwrap();

    let mut node = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../.ci/tool"));
    node.args(["node", "tests/system/door_page/uploads.mjs", "shop/web"]).arg(dir.path());
    rowlock_testing::run(&mut node).exits(0);
}
