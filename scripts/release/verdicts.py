"""Judges what a piece has printed. An exit code of 0 is not enough: most tools leave out what they can't run."""

import json
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple, TypeAlias

from harness.values import JsonObject

from release import minimums
from release.results import Verdict

REMARK_LENGTH_MAX = 300
LEFT_OUT = re.compile(r"^(?:Left out: |To compare with PostgreSQL|.* is left out: ).*", re.MULTILINE)


@dataclass(frozen=True)
class Output:
    # Of the last command that ran.
    status: int
    log: str
    # What the fault suite has printed for `--output json`.
    report: str = ""


class Judgement(NamedTuple):
    verdict: Verdict
    remark: str


class Count(NamedTuple):
    what: str
    actual: float
    minimum: float


Judge: TypeAlias = Callable[[Output], Judgement]


def failed(why: str) -> Judgement:
    return Judgement(Verdict.FAILED, why[:REMARK_LENGTH_MAX])


def violated(why: str) -> Judgement:
    return Judgement(Verdict.VIOLATED, why[:REMARK_LENGTH_MAX])


def exited(output: Output) -> Judgement:
    last_line = output.log.strip().rpartition("\n")[2]
    return failed(f"exit code {output.status}: {last_line}")


def by_status(output: Output) -> Judgement:
    if output.status:
        return exited(output)
    if left_out := LEFT_OUT.search(output.log):
        return failed(left_out[0])
    return Judgement(Verdict.PASSED, "")


def by_counts(counts: Sequence[Count], not_run: Sequence[str] = ()) -> Judgement:
    if not_run:
        return failed(f"not run: {', '.join(not_run)}")
    if short := [it for it in counts if it.actual < it.minimum]:
        return failed("; ".join(f"{it.actual:,} {it.what}, fewer than {it.minimum:,}" for it in short))
    return Judgement(Verdict.PASSED, ", ".join(f"{it.actual:,} {it.what}" for it in counts))


def of_report(judge_report: Callable[[JsonObject], Judgement]) -> Judge:
    """Returns a judge that reads the fault suite's report first."""

    def judge(output: Output) -> Judgement:
        try:
            report = json.loads(output.report)
        except ValueError:
            return exited(output) if output.status else failed("the suite has printed no verdict")

        try:
            judgement = judge_report(report)
        except (KeyError, TypeError, IndexError) as error:
            return failed(f"the suite's verdict has an unknown form: {error!r}")
        return exited(output) if output.status and judgement.verdict is Verdict.PASSED else judgement

    return judge


def finding_of(report: JsonObject) -> Judgement | None:
    """Returns the worst finding of real faults or of simulations."""
    if report["ok"]:
        return None

    conclusion = report["conclusion"]
    what = next((it["what"] for it in report["failures"] if it["conclusion"] == conclusion), "")
    return violated(what) if conclusion == "violated" else failed(f"{conclusion}: {what}")


def load_counts(report: JsonObject, minutes: int) -> list[Count]:
    return [
        Count("minutes", round(report["minutes"], 1), minutes),
        Count("operations a second", report["rate"], minimums.OPERATIONS_PER_SECOND),
    ]


def real_faults(minutes: int, needs_all_kinds: bool) -> Judge:
    kinds_min = minimums.FAULT_KINDS_LONG if needs_all_kinds else minimums.FAULT_KINDS_SHORT

    def judge(report: JsonObject) -> Judgement:
        if finding := finding_of(report):
            return finding

        counts = [
            *load_counts(report, minutes),
            Count("faults", sum(report["faults"].values()), minutes * minimums.FAULTS_PER_MINUTE),
            Count("kinds", len(report["faults"]), kinds_min),
        ]
        return by_counts(counts, report["not_run"] if needs_all_kinds else [])

    return of_report(judge)


@of_report
def upgrade(report: JsonObject) -> Judgement:
    if finding := finding_of(report):
        return finding

    steps = Count("faults of the upgrade", report["faults"].get("rolling-upgrade", 0), 1)
    return by_counts([*load_counts(report, minimums.UPGRADE_MINUTES), steps], report["not_run"])


@of_report
def simulation(report: JsonObject) -> Judgement:
    if finding := finding_of(report):
        return finding

    seeds = minimums.SEEDS_PER_PIECE
    counts = [
        Count("seeds", report["seeds"]["count"], seeds),
        Count("operations", report["operations"], seeds * minimums.OPERATIONS_PER_SEED),
        Count("faults", sum(report["faults"].values()), seeds * minimums.FAULTS_PER_SEED),
    ]
    return by_counts(counts, report["not_run"])


@of_report
def power(report: JsonObject) -> Judgement:
    shipped = report["modes"]["shipped"]
    if not report["ok"]:
        return violated("; ".join(shipped["findings"]))

    counts = [
        Count("power cuts", sum(shipped["cuts"].values()), minimums.POWER_CUTS),
        Count("flipped bits", sum(shipped["flips"].values()), minimums.FLIPPED_BITS),
    ]
    return by_counts(counts, report["not_run"])


@of_report
def fuzz(report: JsonObject) -> Judgement:
    if not report["ok"]:
        return violated(json.dumps(report["failures"][0]))
    return by_counts([Count("decoders", len(report["targets"]), 1)])


def matrix(output: Output) -> Judgement:
    if output.status:
        return exited(output)

    cells = re.search(r"running (\d+) of (\d+) cells", output.log)
    is_whole = re.search(r"^test result: ok\..* 0 ignored;.* 0 filtered out", output.log, re.MULTILINE)
    if not cells or not is_whole or int(cells[1]) == 0:
        return failed("the tests have run no cell, or some tests were left out")
    return Judgement(Verdict.PASSED, f"{int(cells[1]):,} of {int(cells[2]):,} cells")
