"""Builds programs outside the checkout on the packaged crates, and on the client from a git URL."""

import json
import os
import re
import shutil
import subprocess
import tomllib
from dataclasses import dataclass
from pathlib import Path

from harness import slices
from harness.errors import Failure

ROOT = Path(__file__).resolve().parents[2]
# Kept between runs, and apart from the workspace's objects, whose features and profile differ.
TARGET = ROOT / (os.environ.get("CARGO_TARGET_DIR") or "target") / "outside"
SECONDS_MAX = 1800
# A program that only sells needs no server and no importer.
UNWANTED = {"axum", "calamine", "csv", "encoding_rs", "icu_normalizer", "rowlock-plan"}
# A network client can't do without these.
FEATURES = {
    "serde_json": {"default", "std"},
    "tokio": {"default", "io-util", "macros", "net", "rt", "sync", "time"}
    | {"bytes", "libc", "mio", "socket2", "tokio-macros"},
}
CLIENT = 'rowlock-client = { version = "*", default-features = false }\n'
DEFAULT_CLIENT = 'rowlock-client = { version = "*" }\n'
TOKIO = 'tokio = { version = "1", features = ["full"] }\n'


@dataclass(frozen=True)
class Project:
    # Lines of Cargo.toml, without the client and Tokio.
    dependencies: str
    sources: dict[str, str]


def run(folder: Path, *command: str | Path) -> str:
    variables = os.environ | {"CARGO_TARGET_DIR": str(TARGET), "CARGO_INCREMENTAL": "0", "CXX": "false"}
    done = subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, timeout=SECONDS_MAX)
    if done.returncode:
        raise Failure(f"{' '.join(map(str, command[:2]))} failed in {folder}:\n{done.stdout}{done.stderr[-6000:]}")
    return done.stdout


def unpack(folder: Path) -> dict[str, Path]:
    """Packages all crates that may be published, and returns where each is unpacked."""
    members = json.loads(run(ROOT, "cargo", "metadata", "--no-deps", "--format-version=1"))["packages"]
    crates = {it["name"]: folder / f"{it['name']}-{it['version']}" for it in members if it["publish"] is None}
    # The builds below verify them, without the RocksDB of the node's default features.
    run(ROOT, "cargo", "package", "--no-verify", "--allow-dirty", *(f"--package={name}" for name in crates))
    folder.mkdir()
    for path in crates.values():
        run(folder, "tar", "-xzf", TARGET / f"package/{path.name}.crate")
        if not (path / "LICENSE").is_file() or not any(path.glob("*.md")):
            raise Failure(f"the package {path.name} lacks its licence or README")
    return crates


def create_project(folder: Path, dependencies: str, sources: dict[str, str]) -> None:
    manifest = (
        '[package]\nname = "shop"\nedition = "2024"\n[lints.rust]\nwarnings = "deny"\n[profile.dev]\ndebug = false\n'
    )
    for name, text in (sources | {"Cargo.toml": f"{manifest}[dependencies]\n{dependencies}"}).items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    shutil.copy(ROOT / "rust-toolchain.toml", folder)


def pin_dependencies(project: Path) -> None:
    """Only `SLICE=1/1` takes the newest dependencies, since another project's release could fail a change of ours."""
    if not slices.is_whole():
        shutil.copy(ROOT / "Cargo.lock", project)


def check_dependencies(project: Path, client: str, patch: str) -> None:
    """Checks all that the line `client` brings into a program that has no other dependency."""
    create_project(project, client + patch, {})
    pin_dependencies(project)

    for line in run(project, "cargo", "tree", "--edges=normal", "--prefix=none", "--format={p}|{f}|").splitlines():
        name, features = line.split()[0], set(line.split("|")[1].split(","))
        if name in UNWANTED or not features <= FEATURES.get(name, features):
            raise Failure(f"`{client.strip()}` brings {line}")


def snapshot(repository: Path) -> str:
    """Commits the working tree to a new repository, and returns its URL. So uncommitted changes are tested too."""
    git = ["git", f"--git-dir={repository}", "--work-tree=.", "-c", "user.name=test", "-c", "user.email=test@localhost"]
    run(ROOT, "git", "init", "--bare", repository)
    run(ROOT, *git, "add", "--all", ".", ":!scripts", ":!docs")
    run(ROOT, *git, "commit", "--no-gpg-sign", "--message=Snapshot")
    return repository.as_uri()


def check_testkit(project: Path, testkit: Path, patch: str) -> None:
    example = re.findall(r"(?ms)^```rust\n(.*?)^```", (testkit / "README.md").read_text())[0]
    sources = {"tests/readme.rs": example.replace("tokio::main", "tokio::test")}

    # Cargo would build the tutorial too, whose dependencies must not be there for the test kit to lean on.
    shutil.rmtree(project / "src")
    create_project(project, f'{TOKIO}{CLIENT}[dev-dependencies]\nrowlock-testkit = "*"\n{patch}', sources)
    print("the test kit, without a C++ compiler:", run(project, "cargo", "test", "--test=readme").split("\n")[-3])


def build_from_git(folder: Path, tutorial: Project) -> Path:
    from_git = CLIENT.replace('version = "*"', f'git = "{snapshot(folder / "rowlock.git")}"')
    create_project(folder / "rust-git", TOKIO + from_git + tutorial.dependencies, tutorial.sources)
    run(folder / "rust-git", "cargo", "build")
    return Path(shutil.copy(TARGET / "debug/shop", folder / "tutorial-git"))


def clean(project: Path) -> None:
    """Removes the objects of Rowlock's crates. Their sources have another path in each run, so they would pile up."""
    names = {it["name"] for it in tomllib.loads((project / "Cargo.lock").read_text())["package"]}
    own = sorted(name for name in names if name == "shop" or name.startswith("rowlock-"))
    run(project, "cargo", "clean", *(f"--package={name}" for name in own))


def build_driver_of(commit: str, folder: Path) -> Path:
    """Builds the Rust shop of the fault cases as an earlier commit has it, on that commit's client."""
    source, project = folder / "workspace", folder / "rust"
    source.mkdir()
    run(ROOT, "git", "archive", f"--output={folder}/workspace.tar", commit)
    run(source, "tar", "-xf", folder / "workspace.tar")

    client = CLIENT.replace('version = "*"', f'path = "{source}/client"')
    driver = (source / "client/testkit/examples/driver.rs").read_text()
    create_project(project, TOKIO + client, {"src/main.rs": driver})
    run(project, "cargo", "build")

    built = Path(shutil.copy(TARGET / "debug/shop", folder / "driver"))
    clean(project)
    return built


def build(folder: Path, tutorial: Project) -> Path:
    """Leaves the program `tutorial-package` in `folder`. Returns the tutorial's program as it was built last.

    `SLICE=1/1` also builds the test kit, which compiles a whole node again, and the tutorial on the client from a git
    URL.
    """
    crates, project = unpack(folder / "crates"), folder / "rust"
    patch = "[patch.crates-io]\n" + "".join(f'{name}.path = "{path}"\n' for name, path in crates.items())
    create_project(project, CLIENT + patch, tutorial.sources)
    for client in (DEFAULT_CLIENT, CLIENT):
        check_dependencies(project, client, patch)

    # Cargo has just removed the entries that the tutorial needs beside the client.
    pin_dependencies(project)
    create_project(project, TOKIO + CLIENT + tutorial.dependencies + patch, {})
    try:
        run(project, "cargo", "build")
        packaged = Path(shutil.copy(TARGET / "debug/shop", folder / "tutorial-package"))
        if not slices.is_whole():
            return packaged
        check_testkit(project, crates["rowlock-testkit"], patch)
        return build_from_git(folder, tutorial)
    finally:
        clean(project)
