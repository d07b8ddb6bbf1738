"""Decides which pieces are due, and runs them."""

import dataclasses
import shutil
import time
from collections.abc import Sequence
from pathlib import Path

from harness.errors import Failure

from release import keys, process, summary
from release.needs import Build, Condition
from release.parts import REPORT, Job, Part, Piece
from release.results import LOG, Results, Try, Verdict, of_piece
from release.site import Site
from release.verdicts import Judgement, Output


def due(part: Part, tries: Sequence[Try], again: bool) -> list[Piece]:
    """Returns the pieces to run. Repeating failed ones unasked would turn a rare failure into a pass."""
    if not again:
        wanted = {Verdict.NOT_RUN, Verdict.INTERRUPTED}
    elif part.verdict(tries) is Verdict.PASSED:
        wanted = {Verdict.PASSED}
    else:
        wanted = set(Verdict) - {Verdict.PASSED}
    return [piece for piece, verdict in zip(part.pieces, part.verdicts(tries), strict=True) if verdict in wanted]


def seed_for(piece: Piece, earlier: Sequence[Try]) -> int | None:
    """An interrupted try may have been about to report a finding, so its seed is used again."""
    if earlier and earlier[-1].verdict is Verdict.INTERRUPTED:
        return earlier[-1].seed
    return piece.draw_seed()


def require_conditions(site: Site, parts: Sequence[Part]) -> None:
    """Fails with all that is missing, so that one round of installing is enough."""
    needed_by: dict[Condition, list[str]] = {}
    for part in parts:
        of_builds = [condition for build in part.builds for condition in build.conditions]
        for condition in dict.fromkeys([*part.conditions, *of_builds]):
            needed_by.setdefault(condition, []).append(part.name)

    unmet = [f"  {', '.join(names)}: {why}" for condition, names in needed_by.items() if (why := condition(site))]
    if unmet:
        raise Failure("\n".join(["these parts can't run; --only chooses others:", *unmet]))


def read_text(file: Path) -> str:
    return file.read_text(errors="replace") if file.exists() else ""


class Runner:
    def __init__(self, site: Site, results: Results) -> None:
        self.site = site
        self.results = results
        # Each build runs once in a check. The value says why it has failed.
        self.builds: dict[str, str | None] = {}

    def run(self, plan: Sequence[tuple[Part, Sequence[Piece]]]) -> None:
        """Goes on after a failure, since a check runs unattended for hours."""
        require_conditions(self.site, [part for part, _ in plan])

        for part, pieces in plan:
            obstacle = self.prepare(part)
            if obstacle:
                # A missing program says nothing about the package, so the next check tries this part unasked.
                print(f"{part.name}: can't run: {obstacle}", flush=True)
                continue
            for piece in pieces:
                self.run_piece(part, piece)

    def prepare(self, part: Part) -> str | None:
        """Builds what the part needs. Returns why it can't run, if so."""
        for build in part.builds:
            if build.name not in self.builds:
                self.builds[build.name] = self.build(build)
            if failure := self.builds[build.name]:
                return failure
        return part.probe(self.site) if part.probe else None

    def build(self, build: Build) -> str | None:
        self.site.require_checkout()
        log = self.site.folder / f"build-{build.name}.log"
        print(f"Building {build.name}: {log}", flush=True)

        status = process.run_all(build.commands(self.site), self.site.checkout, log)
        return f"the build has failed: see {log}" if status else None

    def run_piece(self, part: Part, piece: Piece) -> None:
        # Somebody may have gone on working in the checkout.
        self.site.require_checkout()
        key = self.results.keys[part.name]
        if key != keys.key_of(self.site.checkout, key.subject, part.checker):
            raise Failure(f"the checker of {part.name} has changed since this check began: start it again")

        seed = seed_for(piece, of_piece(self.results.tries(), part.name, piece.name))
        attempt = self.results.begin(part.name, piece.name, seed)
        scratch = self.site.folder / "scratch" / f"{part.name}-{piece.name}"
        job = Job(self.site, self.results.folder_of(attempt), scratch, seed)
        print(f"{part.name}/{piece.name}: running: {job.folder / LOG}", flush=True)

        began = time.monotonic()
        try:
            status = process.run_all(piece.commands(job), self.site.checkout, job.folder / LOG)
        except KeyboardInterrupt:
            # The fault suite prints its findings so far when it is stopped.
            judgement = judge(piece, job, status=1)
            is_violated = judgement.verdict is Verdict.VIOLATED
            self.finish(attempt, judgement if is_violated else Judgement(Verdict.INTERRUPTED, ""), began)
            raise

        judgement = judge(piece, job, status)
        self.finish(attempt, judgement, began)
        if judgement.verdict is Verdict.PASSED:
            shutil.rmtree(scratch, ignore_errors=True)

    def finish(self, attempt: Try, judgement: Judgement, began: float) -> None:
        seconds = round(time.monotonic() - began, 1)
        self.results.save(dataclasses.replace(attempt, seconds=seconds, **judgement._asdict()))

        line = f"{attempt.part}/{attempt.piece}: {judgement.verdict} after {summary.duration(seconds)}"
        print(f"{line}: {judgement.remark}" if judgement.remark else line, flush=True)


def judge(piece: Piece, job: Job, status: int) -> Judgement:
    return piece.judge(Output(status, read_text(job.folder / LOG), read_text(job.folder / REPORT)))
