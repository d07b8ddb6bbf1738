"""Prints the tries and the parts as tables in Markdown."""

from collections.abc import Sequence

from release.parts import Part
from release.results import Results, Try, Verdict


def duration(seconds: float) -> str:
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes // 60}:{minutes % 60:02}:{rest:02}"


def table(header: Sequence[str], rows: Sequence[Sequence[object]]) -> str:
    cells = [[" ".join(str(cell).split()).replace("|", r"\|") for cell in row] for row in [header, *rows]]
    # The last column may be long, and is not padded.
    widths = [max(len(row[column]) for row in cells) for column in range(len(header) - 1)] + [len(header[-1])]
    cells.insert(1, ["-" * width for width in widths])
    return "\n".join(f"| {' | '.join(map(str.ljust, row, widths))} |" for row in cells)


def of_tries(tries: Sequence[Try]) -> str:
    rows = []
    for it in tries:
        time = "" if it.seconds is None else duration(it.seconds)
        rows.append([it.name, it.verdict, it.seed or "", it.began, time, it.remark])
    return table(["try", "verdict", "seed", "began", "time", "remark"], rows)


def of_parts(parts: Sequence[Part], tries: Sequence[Try]) -> str:
    rows = []
    for part in parts:
        own = [it for it in tries if it.part == part.name]
        passed = f"{part.verdicts(tries).count(Verdict.PASSED)} of {len(part.pieces)}"
        time = duration(sum(it.seconds or 0 for it in own))
        rows.append([part.name, part.verdict(tries), passed, len(own), time, part.purpose])
    return table(["part", "verdict", "pieces passed", "tries", "time", "purpose"], rows)


def conclusion(parts: Sequence[Part], tries: Sequence[Try]) -> str:
    open_parts = [part for part in parts if part.verdict(tries) is not Verdict.PASSED]
    if not open_parts:
        return f"The package has passed all {len(parts)} parts."

    lines = [f"The package has not passed: {len(open_parts)} of {len(parts)} parts are open."]
    if violated := [part.name for part in parts if part.verdict(tries) is Verdict.VIOLATED]:
        lines.append(f"It has broken a promise in {', '.join(violated)}. Fix the programs, or a checker that is wrong.")
    if failed := [part.name for part in parts if part.verdict(tries) is Verdict.FAILED]:
        lines.append(f"To repeat what has failed, add: {' '.join(f'--again {name}' for name in failed)}")
    return "\n".join(lines)


def of_package(results: Results, parts: Sequence[Part], with_tries: bool) -> str:
    package, tries = results.package, results.tries()
    files = f"{package.sha256}  {package.archive.name}\n{package.deb_sha256}  {package.deb.name}"

    sections = [f"{files}\nResults: {results.root}"]
    if with_tries and tries:
        sections.append(of_tries(tries))
    if superseded := [it.name for it in results.superseded_violations()]:
        sections.append(f"A checker that has changed since found a broken promise here: {', '.join(superseded)}.")
    return "\n\n".join([*sections, of_parts(parts, tries), conclusion(parts, tries)])
