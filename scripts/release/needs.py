"""What a part needs. Conditions are tested before anything runs. Builds take long, and come when a part is due."""

import os
import pwd
import re
import shutil
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TypeAlias

from release import package, ticket
from release.process import Command
from release.site import Site

# Returns what is missing and how to get it, or nothing.
Condition: TypeAlias = Callable[[Site], str | None]


def root(_: Site) -> str | None:
    return None if os.geteuid() == 0 else "root is required: run this with sudo"


def ordinary_user(_: Site) -> str | None:
    if os.geteuid() == 0 and ticket.USER not in {user.pw_name for user in pwd.getpwall()}:
        return f"there is no user {ticket.USER}: run this part without root"
    return None


def tools(group: str) -> Condition:
    def condition(site: Site) -> str | None:
        # The installer lists missing tools in indented lines, and succeeds if they are optional. Here none is.
        done = site.attempt(".ci/tools/install", "--check", group)
        missing = re.findall(r"^  ([^\s:]+)", done.stderr.partition("Install them")[0], re.MULTILINE)
        if missing:
            return f"tools are missing: {', '.join(missing)}. Run: .ci/tools/install {group}"
        return done.stderr.strip() if done.returncode else None

    return condition


LINT_TOOLS, SYSTEM_TOOLS = map(tools, ["lint", "system"])
BUILD_TOOLS, FAULT_TOOLS, MACHINE_TOOLS, BENCH_TOOLS = map(tools, ["build", "jepsen", "machines", "bench"])


def tool(name: str) -> Condition:
    def condition(site: Site) -> str | None:
        done = site.attempt(".ci/tool", name, "--version")
        return done.stderr.strip().removeprefix("error: ") if done.returncode else None

    return condition


def script(path: str) -> Condition:
    return lambda site: None if os.access(site.checkout / path, os.X_OK) else f"the checkout has no {path}"


def previous_commit(site: Site) -> str | None:
    """`scripts/build/previous-release` succeeds without it."""
    commit = re.findall(
        r"^release=(\w+)$", (site.checkout / "scripts/build/previous-release").read_text(), re.MULTILINE
    )[0]
    if site.attempt("git", "cat-file", "-e", f"{commit}^{{commit}}").returncode:
        return f"the previous release, {commit}, is not in this clone. Run: git fetch --unshallow"
    return None


def same_programs_in_deb(site: Site) -> str | None:
    if not shutil.which("dpkg-deb"):
        return "dpkg-deb is missing: run this part on Debian"
    if differing := package.differing_in_deb(site.package, site.programs):
        return f"the .deb and the .tar.gz differ in {', '.join(differing)}. Run: make package"
    return None


def every_fault_is_possible(site: Site) -> str | None:
    """Asks the suite, which also tries whether the kernel allows each fault."""
    data = site.folder / "probe"
    done = site.attempt(
        site.programs / "rowlock-jepsen", "run", "--list", "--old-programs", site.previous_release, "--data", data
    )
    shutil.rmtree(data, ignore_errors=True)

    if done.returncode:
        return f"rowlock-jepsen run --list failed: {done.stderr.strip()}"
    impossible = [" ".join(line.split()) for line in done.stdout.splitlines() if "can't be caused here" in line]
    return "; ".join(impossible) or None


@dataclass(frozen=True)
class Build:
    name: str
    commands: Callable[[Site], Sequence[Command]]
    conditions: Sequence[Condition] = (BUILD_TOOLS,)


def optimised(name: str, *programs: str) -> Build:
    """Returns a build of test programs, which are then copied beside those of the package."""

    def commands(site: Site) -> list[Command]:
        built = [site.target / "release" / program for program in programs]
        return [
            Command(["scripts/build/optimised", "--only", *programs], {"PGO": "0"}),
            Command(["cp", *built, site.programs]),
        ]

    return Build(name, commands)


def comparison_commands(site: Site) -> list[Command]:
    options = [
        "--release",
        "--locked",
        "--manifest-path",
        "scripts/bench/comparison/Cargo.toml",
        "--target-dir",
        site.target,
    ]
    return [Command(["cargo", "build", *options]), Command(["cargo", "test", *options, "--quiet"])]


MATRIX_TEST = ["scripts/build/cargo", "test", "--release", "--locked", "--workspace", "--test", "purchases"]

SUITE = optimised("suite", "rowlock-jepsen")
BENCHMARKS = optimised("benchmarks", "core_report", "hold_cost", "sample_backup", "scale_report", "search_report")
COMPARISON = Build("comparison", comparison_commands)
MATRIX = Build("matrix", lambda _: [Command([*MATRIX_TEST, "--no-run"])])
PREVIOUS_RELEASE = Build(
    "previous-release", lambda _: [Command(["bash", "scripts/build/previous-release"])], (BUILD_TOOLS, previous_commit)
)
