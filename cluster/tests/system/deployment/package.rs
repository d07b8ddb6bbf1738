//! The packages, as a user finds them after unpacking one.

use std::path::{Path, PathBuf};
use std::process::Command;

use rowlock_testing::Output;

use crate::support::beside;
use crate::support::playground::Playground;
use crate::support::shop::{Shop, buy_two};

fn run(command: &mut Command) -> Output {
    rowlock_testing::run(command).exits(0)
}

/// Packages these programs and unpacks the archive. Returns the folder that it holds.
fn unpacked(dir: &Path) -> PathBuf {
    let (packages, elsewhere) = (dir.join("packages"), dir.join("else where"));
    let programs = beside("rowctl");
    let mut package = Command::new("../scripts/build/package");
    package.env("PACKAGE_TEST_BUILD", "1");
    let made = run(package.arg(programs.parent().unwrap()).arg(&packages));
    // The script succeeds without a .deb where the tools for one are missing.
    let sums = &made.stdout;
    assert!(
        sums.contains(".deb\n"),
        "no .deb was made; if dpkg-dev is missing, run make tools: {made:?}"
    );
    run(Command::new("sha256sum").args(["--check", "SHA256SUMS"]).current_dir(&packages));
    std::fs::create_dir(&elsewhere).unwrap();
    let mut files = std::fs::read_dir(&packages).unwrap().map(|file| file.unwrap().path());
    let archive = files.find(|file| file.extension().is_some_and(|it| it == "gz")).unwrap();
    run(Command::new("tar").arg("-xf").arg(archive).arg("-C").arg(&elsewhere));
    std::fs::read_dir(&elsewhere).unwrap().next().unwrap().unwrap().path()
}

/// The example configurations lack only the values that their owner has to fill in.
fn check_examples(folder: &Path) {
    let check = |script: &str, expected: &str| {
        let mut shell = Command::new("sh");
        rowlock_testing::run(shell.args(["-c", script]).current_dir(folder))
            .exits(2)
            .notes(expected);
    };
    let node = ". config/node.conf; exec ./rowlock-node --data x $ROWLOCK_NODE_FLAGS";
    check(node, "a cluster id must be 32 hexadecimal digits");
    let not_given = "arguments were not provided:\n  --payment <PAYMENT>\n\n";
    check("exec ./rowlock-api --config config/api.toml", not_given);
}

fn check_links(folder: &Path) {
    let page = std::fs::read_to_string(folder.join("INSTALL.md")).unwrap();
    let targets = page.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
    for target in targets.filter(|target| !target.contains("://")) {
        assert!(folder.join(target).exists(), "INSTALL.md links to {target}");
    }
}

/// Profilers and backtraces take the names of functions from a program's symbol table.
fn check_symbols(folder: &Path) {
    for (program, part) in [
        ("rowctl", "rowlock_cluster"),
        ("rowlock-node", "rowlock_core"),
        ("rowlock-api", "rowlock_api_server"),
    ] {
        let symbols =
            Command::new("nm").arg("--no-sort").arg(folder.join(program)).output().unwrap();
        assert!(String::from_utf8_lossy(&symbols.stdout).contains(part), "{program} lacks {part}");
    }
}

#[test]
fn programs_without_symbols_are_not_packaged() {
    let dir = tempfile::tempdir().unwrap();
    for program in ["rowctl", "rowlock-node", "rowlock-api"] {
        run(Command::new("strip").arg("-o").arg(dir.path().join(program)).arg("/bin/true"));
    }

    let mut package = Command::new("../scripts/build/package");
    package.arg(dir.path()).arg(dir.path().join("packages"));
    rowlock_testing::run(&mut package).exits(1).notes("rowctl has no symbols");
}

#[test]
fn upgrade_and_purge_of_the_deb_ask_nothing_and_keep_the_settings() {
    run(&mut Command::new("../.ci/tests/deb"));
}

#[test]
fn programs_with_injected_bugs_are_not_packaged() {
    for program in ["rowctl", "rowlock-node"] {
        let dir = tempfile::tempdir().unwrap();
        for harmless in ["rowctl", "rowlock-node", "rowlock-api"] {
            std::fs::copy("/bin/true", dir.path().join(harmless)).unwrap();
        }
        run(Command::new("strip").arg("-o").arg(dir.path().join(program)).arg(beside(program)));
        let packages = dir.path().join("packages");

        rowlock_testing::run(
            Command::new("../scripts/build/package").arg(dir.path()).arg(&packages),
        )
        .exits(1)
        .notes(&format!("{program} was built with test hooks"));

        assert!(!packages.exists());
    }
}

#[tokio::test]
async fn an_unpacked_package_sells_tickets_in_any_folder() {
    let unused = Playground::named("unused");
    let folder = unpacked(&unused.dir);
    check_examples(&folder);
    check_links(&folder);
    check_symbols(&folder);
    assert!(folder.join("haproxy/haproxy.cfg").is_file());
    for page in ["rowctl-playground-stop.1", "rowlock-node.1", "rowlock-api.1"] {
        assert!(folder.join("man").join(page).is_file(), "{page}");
    }
    std::fs::create_dir_all(folder.join("data")).unwrap();
    let cluster = unused.sibling(folder.join("data/playground").to_str().unwrap());
    let grpc = cluster.grpc.to_string();
    let http = cluster.http;
    let start = ["playground", "--shards", "2", "--apis", "2", "--detach", "--grpc-port", &grpc];
    let rowctl = || {
        let mut command = Command::new("./rowctl");
        command.current_dir(&folder);
        command
    };
    run(rowctl().args(start).args(["--http-port", &http.to_string()]));
    buy_two(&Shop::at([http, http + 1]), &cluster.token("organiser", "organiser")).await;
    let stopped = run(rowctl().args(["playground", "stop"]));
    assert_eq!(stopped.stdout, "stopped\n");
}
