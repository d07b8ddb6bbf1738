//! The door page remembers the server's answers. `answers.mjs` runs the page's scripts, and has the cases.

use std::path::Path;
use std::process::Command;

#[test]
fn p7_offline_door_repeats_what_the_server_has_said() {
    let dir = tempfile::tempdir().unwrap();

    let mut node = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../.ci/tool"));
    node.args(["node", "tests/system/door_page/answers.mjs", "shop/web"]).arg(dir.path());
    rowlock_testing::run(&mut node).exits(0);
}
