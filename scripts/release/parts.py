"""The parts of the check, their pieces and their commands."""

import secrets
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from compat import records
from machines.scenarios import SCENARIOS

from release import minimums, needs, verdicts
from release.keys import Subject
from release.needs import Build, Condition
from release.process import Command
from release.results import Try, Verdict, of_piece, verdict_of, worst
from release.site import Site

# The name of the piece of a part that has only one.
WHOLE = "all"
REPORT = "verdict.json"
LOADS = "scripts/bench/loads"
# Above the seeds of ordinary sweeps, and exact in every JSON parser.
FRESH_SEEDS = range(1_000_000, 1_000_000_000_000)
# A run of real faults has five nodes if its seed is a multiple of this.
FIVE_NODES_EVERY = 5
MATRIX_SLICES = 8
# Other parts run these groups of .ci/checks/table.toml, on optimised programs. `newest-release` is not
# among them: it also compares the golden files, which change without the programs.
GROUPS_OF_OTHER_PARTS = ["purchases", "all-releases", "rehearsal", "recorded-restores", "recorded-purchases"]
BENCH_PARTS = [
    *["purchase", "peak", "refunds", "local", "delayed", "rate"],
    *["memory", "feeds", "millions", "extras", "reports"],
]

# The files of the checkers, as pathspecs of git. The crates that they share with the programs belong to the subject.
NO_PAGES = ":!*.md"
HARNESS = ["scripts/harness", NO_PAGES]
SUITE = ["jepsen-style-tests", "api-server/testing", ":!jepsen-style-tests/*tests/*", NO_PAGES]
# Its decoders are fed variants of these files.
FUZZER = [*SUITE, "raft-store/core/tests/goldens", "docs/plan-companion.example.json"]
PREVIOUS = "scripts/build/previous-release"
BENCHMARKS = ["scripts/bench", "cluster/benchmarks", "raft-store/examples", PREVIOUS, *HARNESS]
MATRIX = [
    *["api-server/oracle", "api-server/testing", "api-server/tests/purchases", "api-server/tests/support"],
    *["api-server/tests/system/door_page", "client/testkit", "cluster/testing", NO_PAGES],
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
    # Its results count until one of these two changes.
    subject: Subject = field(kw_only=True)
    checker: Sequence[str] = field(kw_only=True)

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


def upgrade(version: int, job: Job) -> list[Command]:
    options = ["--minutes", minimums.UPGRADE_MINUTES, "--old-programs", job.site.previous_release]
    return suite(job, "run", "--only", "rolling-upgrade", "--upgrade-from", version, *options)


def upgrade_pieces() -> list[Piece]:
    """The previous release may run at the minimum cluster version, or not have been finalised yet."""
    return [Piece(f"from-{version}", partial(upgrade, version), verdicts.upgrade, fresh_seed) for version in (4, 3)]


def simulation(job: Job) -> list[Command]:
    return suite(job, "soak", "--seeds", minimums.SEEDS_PER_PIECE)


def power(job: Job) -> list[Command]:
    return suite(job, "power", "--cuts", minimums.POWER_CUTS, "--flips", minimums.FLIPPED_BITS)


def fuzz(job: Job) -> list[Command]:
    return suite(job, "fuzz", "--seconds", minimums.FUZZ_SECONDS)


def libfuzzer(_: Job) -> list[Command]:
    return [Command(["scripts/system/libfuzzer", "--seconds", minimums.LIBFUZZER_SECONDS])]


def sell_ticket(site: Site, programs: Path) -> Command:
    return Command([site.checkout / "scripts/harness/run", "release.ticket", programs])


def ticket(job: Job) -> list[Command]:
    return [sell_ticket(job.site, job.site.package.archive)]


def cargo_install(job: Job) -> list[Command]:
    source = ["--git", job.site.checkout.as_uri(), "--rev", job.site.commit]
    folders = ["--root", job.scratch, "--target-dir", job.scratch / "build"]
    crates = ["rowlock-cluster", "rowlock-node", "rowlock-api-server"]

    # The flags are those that docs/operate/install.md gives. This part tests manifests and not speed, so it does not
    # optimise, and takes the RocksDB that is compiled already.
    variables = {"RUSTFLAGS": "-C target-cpu=native", "CARGO_PROFILE_RELEASE_OPT_LEVEL": "0"}
    install = Command(["scripts/build/cargo", "install", "--locked", *source, *folders, *crates], variables)
    return [install, sell_ticket(job.site, job.scratch / "bin")]


def compat(release: str, job: Job) -> list[Command]:
    return [Command(["scripts/system/compat/check", release, "--programs", job.site.programs], {"SLICE": "1/1"})]


def rehearsal(job: Job) -> list[Command]:
    return [Command(["scripts/system/compat/rehearse", "--programs", job.site.programs])]


def compat_pieces() -> list[Piece]:
    releases = sorted(it.name for it in records.RELEASES.iterdir() if it.is_dir())
    return [*pieces_of(releases, compat), Piece("rehearsal", rehearsal)]


def machines(scenario: str, job: Job) -> list[Command]:
    programs = ["--package", job.site.package.deb, "--previous-programs", job.site.previous_release]
    return [Command(["scripts/system/machines/check", *programs, "--only", f"^{scenario}/", "--keep-going"])]


def matrix(number: int, _: Job) -> list[Command]:
    return [Command([*needs.MATRIX_TEST, "--", "--nocapture"], {"SLICE": f"{number}/{MATRIX_SLICES}"})]


def matrix_pieces() -> list[Piece]:
    return [Piece(str(number), partial(matrix, number), verdicts.matrix) for number in range(1, MATRIX_SLICES + 1)]


def all_slices(_: Job) -> list[Command]:
    """The runner remembers each group's pass itself, so it repeats only those whose inputs have changed."""
    return [Command([".ci/check", *(f"--without={name}" for name in GROUPS_OF_OTHER_PARTS)], {"SLICE": "1/1"})]


def compared_programs(site: Site) -> list[object]:
    return ["--programs", site.programs, "--previous", site.previous_release]


def bench(part: str, job: Job) -> list[Command]:
    results = job.folder / "results.jsonl"
    return [
        Command(["bash", "scripts/bench/holds", "--only", part, *compared_programs(job.site), "--results", results])
    ]


def failover(part: str, job: Job) -> list[Command]:
    return [Command(["scripts/bench/failover", "--only", part, *compared_programs(job.site)])]


def with_programs(job: Job, *words: object) -> list[Command]:
    return [Command(words, {"ROWLOCK_BIN": str(job.site.programs)})]


def benchmark(name: str, purpose: str, builds: Sequence[Build] = ()) -> Part:
    pieces = [Piece(WHOLE, lambda job: with_programs(job, f"scripts/bench/{name}"))]
    return Part(f"bench-{name}", purpose, pieces, builds=builds, subject=Subject.PROGRAMS, checker=BENCHMARKS)


def load(name: str, purpose: str) -> Part:
    def commands(job: Job) -> list[Command]:
        return with_programs(job, LOADS, "--only", name, "--result", job.folder / "results.json")

    pieces, conditions = [Piece(WHOLE, commands)], [needs.script(LOADS), needs.BENCH_TOOLS]
    return Part(f"bench-{name}", purpose, pieces, conditions, subject=Subject.PROGRAMS, checker=BENCHMARKS)


def pieces_of(names: Sequence[str], commands: Callable[[str, Job], Sequence[Command]]) -> list[Piece]:
    return [Piece(name, partial(commands, name)) for name in names]


# The parts that are quick, or most likely to find a fault in the package, come first.
PARTS = [
    Part(
        "ticket",
        "an ordinary user unpacks the archive and sells a ticket",
        [Piece(WHOLE, ticket)],
        [needs.ordinary_user],
        subject=Subject.PACKAGE,
        checker=["scripts/release/ticket.py", *HARNESS],
    ),
    Part(
        "compat",
        "the records of all releases, and a rehearsal of this one's",
        compat_pieces(),
        [needs.tool("buf")],
        subject=Subject.PROGRAMS,
        checker=["scripts/system/compat", *HARNESS],
    ),
    Part(
        "upgrade",
        "the rolling upgrade from the previous release, with a rollback",
        upgrade_pieces(),
        builds=[needs.SUITE, needs.PREVIOUS_RELEASE],
        subject=Subject.PROGRAMS,
        checker=[PREVIOUS, *SUITE],
    ),
    Part(
        "faults",
        "real faults at the default rate",
        fault_pieces(),
        [needs.root, needs.FAULT_TOOLS],
        [needs.SUITE, needs.PREVIOUS_RELEASE],
        needs.every_fault_is_possible,
        subject=Subject.PROGRAMS,
        checker=[PREVIOUS, *SUITE],
    ),
    Part(
        "machines",
        "the .deb under systemd",
        pieces_of(list(SCENARIOS), machines),
        [needs.root, needs.MACHINE_TOOLS, needs.same_programs_in_deb],
        [needs.PREVIOUS_RELEASE],
        subject=Subject.PACKAGE,
        checker=[".ci/servers/s3-server", "scripts/system/machines", "scripts/system/compat", PREVIOUS, *HARNESS],
    ),
    Part(
        "power",
        "power cuts and flipped bits",
        [Piece(WHOLE, power, verdicts.power, fresh_seed)],
        [needs.root, needs.FAULT_TOOLS],
        [needs.SUITE],
        subject=Subject.SOURCE,
        checker=SUITE,
    ),
    Part(
        "fuzz",
        "damaged input for the decoders",
        [Piece(WHOLE, fuzz, verdicts.fuzz, fresh_seed)],
        builds=[needs.SUITE],
        subject=Subject.SOURCE,
        checker=FUZZER,
    ),
    Part(
        "libfuzzer",
        "the parsers under libFuzzer",
        [Piece(WHOLE, libfuzzer)],
        [needs.BUILD_TOOLS, needs.script("scripts/system/libfuzzer")],
        subject=Subject.SOURCE,
        checker=["scripts/system/libfuzzer*", *FUZZER],
    ),
    Part(
        "simulation",
        "simulations with fresh seeds",
        [Piece(str(it + 1), simulation, verdicts.simulation, fresh_seed) for it in range(minimums.SIMULATION_PIECES)],
        builds=[needs.SUITE],
        subject=Subject.SOURCE,
        checker=SUITE,
    ),
    Part(
        "matrix",
        "the whole purchase matrix",
        matrix_pieces(),
        [needs.tool("node")],
        [needs.MATRIX],
        subject=Subject.SOURCE,
        checker=MATRIX,
    ),
    Part(
        "cargo-install",
        "the programs from `cargo install --git` sell a ticket",
        [Piece(WHOLE, cargo_install)],
        [needs.BUILD_TOOLS, needs.ordinary_user],
        subject=Subject.SOURCE,
        checker=["scripts/release/ticket.py", *HARNESS],
    ),
    Part(
        "checks",
        "every group of checks, with all its slices",
        [Piece(WHOLE, all_slices)],
        [needs.root, needs.LINT_TOOLS, needs.SYSTEM_TOOLS, needs.previous_commit],
        subject=Subject.SOURCE,
        checker=["."],
    ),
    Part(
        "bench",
        "holds and purchases, beside the previous release and PostgreSQL",
        pieces_of(BENCH_PARTS, bench),
        [needs.BENCH_TOOLS],
        [needs.BENCHMARKS, needs.COMPARISON, needs.PREVIOUS_RELEASE],
        subject=Subject.PROGRAMS,
        checker=BENCHMARKS,
    ),
    Part(
        "bench-failover",
        "the time of a failover",
        pieces_of(["idle", "load"], failover),
        [needs.BENCH_TOOLS],
        [needs.PREVIOUS_RELEASE],
        subject=Subject.PROGRAMS,
        checker=BENCHMARKS,
    ),
    benchmark("engine", "the client's CPU time for a hold", [needs.BENCHMARKS]),
    benchmark("backup", "a backup and its restore", [needs.BENCHMARKS]),
    benchmark("renewals", "offers of season renewals"),
    load("room", "a full waiting room"),
    load("search", "searches in a large catalogue"),
    load("hour", "an hour of sales"),
]
