"""Checks that the programs of the last release's manual work unchanged with today's libraries and servers."""

import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from compat import records
from harness import slices
from harness.errors import Failure
from harness.playground import Playground

from libraries import crates, previous_release, tutorial

ROOT = Path(__file__).resolve().parents[2]
# The example API server needs this beside the tutorial's dependencies.
FUTURES = 'futures-util = "0.3"\n'


def programs_of(readme: Path) -> dict[str, str]:
    """Returns each Rust block of a README as a program, by its path in a project."""
    blocks = re.findall(r"(?ms)^```rust[^\n]*\n(.*?)^```", readme.read_text())
    if not blocks:
        raise Failure(f"{readme} has no Rust example")

    programs = {}
    for number, code in enumerate(blocks):
        main = "" if "fn main(" in code else "fn main() {}\n"
        programs[f"src/bin/{readme.parent.name}_readme_{number}.rs"] = f"#![allow(dead_code)]\n{code}{main}"
    return programs


def compile_rust_examples(source: Path, project: Path) -> None:
    """`SLICE=1/1` includes the test kit's examples, which compile a whole node again."""
    programs = {f"src/bin/{path.name}": path.read_text() for path in (source / "client/examples").glob("*.rs")}
    programs |= programs_of(source / "client/README.md")
    dependencies = crates.TOKIO + FUTURES + tutorial.rust_project(source).dependencies
    dependencies += f'rowlock-client.path = "{ROOT}/client"\n'

    if slices.is_whole():
        programs |= programs_of(source / "client/testkit/README.md")
        dependencies += f'rowlock-testkit.path = "{ROOT}/client/testkit"\n'

    crates.create_project(project, dependencies, programs)
    crates.pin_dependencies(project)
    crates.run(project, "cargo", "check")
    print(f"ok: {len(programs)} Rust examples compile", flush=True)


def check(languages: list[str], packages: Path, playground: Playground) -> None:
    """scripts/libraries/install must have filled `packages` with today's libraries."""
    source = records.unpack(previous_release.archive(), packages / "source")
    print(f"the manual of {previous_release.archive().name}:", flush=True)

    if "rust" in languages:
        compile_rust_examples(source, packages / "examples")
        tutorial.build_rust_shop(source, packages / "rust")

    def follow(language: str) -> None:
        installed = tutorial.install(source, language, packages, packages / "rust/shop")
        tutorial.follow_pages(source, language, installed, playground)

    # The pages mostly wait, so they run side by side.
    with playground.running("--nodes", 1), ThreadPoolExecutor(len(languages)) as threads:
        list(threads.map(follow, languages))
