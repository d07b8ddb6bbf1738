"""The parts of the check, their pieces and their commands."""

import secrets
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from compat import records
from machines.scenarios import SCENARIOS

from release import minimums, needs, verdicts
from release.needs import Build, Condition
from release.process import Command
from release.results import Try, Verdict, of_piece, verdict_of, worst
from release.site import Site

# The name of the piece of a part that has only one.
WHOLE = "all"
REPORT = "verdict.json"
LOADS = "scripts/bench-loads"
# Above the seeds of ordinary sweeps, and exact in every JSON parser.
FRESH_SEEDS = range(1_000_000, 1_000_000_000_000)
# A run of real faults has five nodes if its seed is a multiple of this.
FIVE_NODES_EVERY = 5
# A last piece takes all other products, so no cell is left out if the matrix gets a new one.
PRODUCTS = ["Single", "ThreeDates", "Season", "LateSeason", "OpenRenewal", "PaidRenewal"]
BENCH_PARTS = [
    *["purchase", "peak", "refunds", "local", "delayed", "rate"],
    *["memory", "feeds", "millions", "extras", "reports"],
]


@dataclass(frozen=True)
class Job:
    """What the commands of one try may use."""

    site: Site
    folder: Path
    # This folder outlasts tries that don't pass, so that a build can continue in it.
    scratch: Path
    seed: int | None


@dataclass(frozen=True)
class Piece:
    name: str
    commands: Callable[[Job], Sequence[Command]]
    judge: verdicts.Judge = verdicts.by_status
    draw_seed: Callable[[], int | None] = lambda: None


@dataclass(frozen=True)
class Part:
    name: str
    purpose: str
    pieces: Sequence[Piece]
    conditions: Sequence[Condition] = ()
    builds: Sequence[Build] = ()
    # A condition that takes the built programs to test.
    probe: Condition | None = None

    def verdicts(self, tries: Sequence[Try]) -> list[Verdict]:
        return [verdict_of(of_piece(tries, self.name, piece.name)) for piece in self.pieces]

    def verdict(self, tries: Sequence[Try]) -> Verdict:
        return worst(self.verdicts(tries))


def fresh_seed() -> int:
    return secrets.choice(FRESH_SEEDS)


def fresh_seed_of_run(number: int) -> int:
    """Exactly one of five consecutive runs has five nodes, as if they came from one command."""
    return secrets.choice(FRESH_SEEDS[number % FIVE_NODES_EVERY :: FIVE_NODES_EVERY])


def suite(job: Job, *arguments: object) -> list[Command]:
    options = ["--seed", job.seed, "--data", job.folder / "data", "--output", "json"]
    return [Command([job.site.programs / "rowlock-jepsen", *arguments, *options], output=job.folder / REPORT)]


def short_faults(minutes: int, job: Job) -> list[Command]:
    return suite(job, "run", "--minutes", minutes)


def long_faults(job: Job) -> list[Command]:
    return suite(job, "run", "--minutes", minimums.FAULTS_LONG_MINUTES, "--old-programs", job.site.previous_release)


def fault_pieces() -> list[Piece]:
    pieces = []
    for number, minutes in enumerate(minimums.FAULTS_SHORT_MINUTES, 1):
        judge = verdicts.real_faults(minutes, needs_all_kinds=False)
        pieces.append(Piece(str(number), partial(short_faults, minutes), judge, partial(fresh_seed_of_run, number)))

    judge = verdicts.real_faults(minimums.FAULTS_LONG_MINUTES, needs_all_kinds=True)
    return [*pieces, Piece("all-kinds", long_faults, judge, partial(fresh_seed_of_run, len(pieces) + 1))]


def upgrade(job: Job) -> list[Command]:
    options = ["--minutes", minimums.UPGRADE_MINUTES, "--old-programs", job.site.previous_release]
    return suite(job, "run", "--only", "rolling-upgrade", *options)


def simulation(job: Job) -> list[Command]:
    return suite(job, "soak", "--seeds", minimums.SEEDS_PER_PIECE)


def power(job: Job) -> list[Command]:
    return suite(job, "power", "--cuts", minimums.POWER_CUTS, "--flips", minimums.FLIPPED_BITS)


def fuzz(job: Job) -> list[Command]:
    return suite(job, "fuzz", "--seconds", minimums.FUZZ_SECONDS)


def libfuzzer(_: Job) -> list[Command]:
    return [Command(["scripts/libfuzzer", "--seconds", minimums.LIBFUZZER_SECONDS])]


def sell_ticket(site: Site, programs: Path) -> Command:
    return Command([sys.executable, "-P", "-m", "release.ticket", programs], {"PYTHONPATH": f"{site.checkout}/scripts"})


def ticket(job: Job) -> list[Command]:
    return [sell_ticket(job.site, job.site.package.archive)]


def cargo_install(job: Job) -> list[Command]:
    source = ["--git", job.site.checkout.as_uri(), "--rev", job.site.commit]
    folders = ["--root", job.scratch, "--target-dir", job.scratch / "build"]
    crates = ["rowlock-cluster", "rowlock-node", "rowlock-api-server"]

    # The flags are those that docs/operate/install.md gives.
    install = Command(
        ["cargo", "install", "--locked", *source, *folders, *crates], {"RUSTFLAGS": "-C target-cpu=native"}
    )
    return [install, sell_ticket(job.site, job.scratch / "bin")]


def compat(release: str, job: Job) -> list[Command]:
    return [Command(["scripts/compat/check", release, "--programs", job.site.programs], {"LONG": "1"})]


def rehearsal(job: Job) -> list[Command]:
    return [Command(["scripts/compat/rehearse", "--programs", job.site.programs])]


def compat_pieces() -> list[Piece]:
    releases = sorted(it.name for it in records.RELEASES.iterdir() if it.is_dir())
    return [*pieces_of(releases, compat), Piece("rehearsal", rehearsal)]


def machines(scenario: str, job: Job) -> list[Command]:
    programs = ["--package", job.site.package.deb, "--previous-programs", job.site.previous_release]
    return [Command(["scripts/machines/check", *programs, "--only", f"^{scenario}/", "--keep-going"])]


def matrix(variables: dict[str, str], _: Job) -> list[Command]:
    return [Command([*needs.MATRIX_TEST, "--", "--nocapture"], variables)]


def matrix_pieces() -> list[Piece]:
    # With CELLS, the tests don't check that all routes are called and all known failures occur. The usual run does.
    selections: dict[str, dict[str, str]] = {"usual": {}}
    selections |= {product: {"LONG": "1", "CELLS": product} for product in PRODUCTS}
    selections["others"] = {"LONG": "1", "CELLS": "!" + "|".join(PRODUCTS)}
    return [Piece(name, partial(matrix, variables), verdicts.matrix) for name, variables in selections.items()]


def compared_programs(site: Site) -> list[object]:
    return ["--programs", site.programs, "--previous", site.previous_release]


def bench(part: str, job: Job) -> list[Command]:
    results = job.folder / "results.jsonl"
    return [Command(["bash", "scripts/bench", "--only", part, *compared_programs(job.site), "--results", results])]


def failover(part: str, job: Job) -> list[Command]:
    return [Command(["scripts/bench-failover", "--only", part, *compared_programs(job.site)])]


def with_programs(job: Job, *words: object) -> list[Command]:
    return [Command(words, {"ROWLOCK_BIN": str(job.site.programs)})]


def benchmark(name: str, purpose: str, builds: Sequence[Build] = ()) -> Part:
    return Part(name, purpose, [Piece(WHOLE, lambda job: with_programs(job, f"scripts/{name}"))], builds=builds)


def load(name: str, purpose: str) -> Part:
    def commands(job: Job) -> list[Command]:
        return with_programs(job, LOADS, "--only", name, "--result", job.folder / "results.json")

    return Part(f"bench-{name}", purpose, [Piece(WHOLE, commands)], [needs.script(LOADS), needs.BENCH_TOOLS])


def pieces_of(names: Sequence[str], commands: Callable[[str, Job], Sequence[Command]]) -> list[Piece]:
    return [Piece(name, partial(commands, name)) for name in names]


# The parts that are quick, or most likely to find a fault in the package, come first.
PARTS = [
    Part(
        "ticket",
        "an ordinary user unpacks the archive and sells a ticket",
        [Piece(WHOLE, ticket)],
        [needs.ordinary_user],
    ),
    Part("compat", "the records of all releases, and a rehearsal of this one's", compat_pieces(), [needs.tool("buf")]),
    Part(
        "upgrade",
        "the rolling upgrade from the previous release, with a rollback",
        [Piece(WHOLE, upgrade, verdicts.upgrade, fresh_seed)],
        builds=[needs.SUITE, needs.PREVIOUS_RELEASE],
    ),
    Part(
        "faults",
        "real faults at the default rate",
        fault_pieces(),
        [needs.root, needs.FAULT_TOOLS],
        [needs.SUITE, needs.PREVIOUS_RELEASE],
        needs.every_fault_is_possible,
    ),
    Part(
        "machines",
        "the .deb under systemd",
        pieces_of(list(SCENARIOS), machines),
        [needs.root, needs.MACHINE_TOOLS, needs.same_programs_in_deb],
        [needs.PREVIOUS_RELEASE],
    ),
    Part(
        "power",
        "power cuts and flipped bits",
        [Piece(WHOLE, power, verdicts.power, fresh_seed)],
        [needs.root, needs.FAULT_TOOLS],
        [needs.SUITE],
    ),
    Part(
        "fuzz", "damaged input for the decoders", [Piece(WHOLE, fuzz, verdicts.fuzz, fresh_seed)], builds=[needs.SUITE]
    ),
    Part(
        "libfuzzer",
        "the parsers under libFuzzer",
        [Piece(WHOLE, libfuzzer)],
        [needs.BUILD_TOOLS, needs.script("scripts/libfuzzer")],
    ),
    Part(
        "simulation",
        "simulations with fresh seeds",
        [Piece(str(it + 1), simulation, verdicts.simulation, fresh_seed) for it in range(minimums.SIMULATION_PIECES)],
        builds=[needs.SUITE],
    ),
    Part("matrix", "the whole purchase matrix", matrix_pieces(), [needs.tool("node")], [needs.MATRIX]),
    Part(
        "cargo-install",
        "the programs from `cargo install --git` sell a ticket",
        [Piece(WHOLE, cargo_install)],
        [needs.BUILD_TOOLS, needs.ordinary_user],
    ),
    Part(
        "bench",
        "holds and purchases, beside the previous release and PostgreSQL",
        pieces_of(BENCH_PARTS, bench),
        [needs.BENCH_TOOLS],
        [needs.BENCHMARKS, needs.COMPARISON, needs.PREVIOUS_RELEASE],
    ),
    Part(
        "bench-failover",
        "the time of a failover",
        pieces_of(["idle", "load"], failover),
        [needs.BENCH_TOOLS],
        [needs.PREVIOUS_RELEASE],
    ),
    benchmark("bench-engine", "the client's CPU time for a hold", [needs.BENCHMARKS]),
    benchmark("bench-backup", "a backup and its restore", [needs.BENCHMARKS]),
    benchmark("bench-renewals", "offers of season renewals"),
    load("room", "a full waiting room"),
    load("search", "searches in a large catalogue"),
    load("hour", "an hour of sales"),
]
