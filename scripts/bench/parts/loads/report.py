"""The figures of a part, and its tables."""

import math
from dataclasses import dataclass, field

from harness.values import JsonObject


@dataclass
class Report:
    """A part fills this in as it goes, so that a failure keeps what was measured before."""

    figures: JsonObject = field(default_factory=dict)
    # Lists of rows, by name.
    tables: dict[str, list[JsonObject]] = field(default_factory=dict)
    # The output of the load generators, which is saved but not printed.
    details: JsonObject = field(default_factory=dict)
    problems: list[str] = field(default_factory=list)

    def require(self, condition: object, problem: str) -> None:
        if not condition:
            self.problems.append(problem)

    def text(self) -> str:
        figures = [{"figure": name, "value": value} for name, value in self.figures.items()]
        tables = [markdown(rows) for rows in (*self.tables.values(), figures) if rows]
        verdict = "\n".join(f"FAILED: {problem}" for problem in self.problems) or "ok"
        return "\n\n".join([*tables, verdict])


def markdown(rows: list[JsonObject]) -> str:
    lines = [list(rows[0]), *([str(cell) for cell in row.values()] for row in rows)]
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    lines.insert(1, ["-" * width for width in widths])
    padded = ([cell.ljust(width) for cell, width in zip(line, widths, strict=True)] for line in lines)
    return "\n".join(f"| {' | '.join(cells)} |" for cells in padded)


def percentile(samples: list[float], percent: int) -> float:
    return round(sorted(samples)[math.ceil(len(samples) * percent / 100) - 1], 1)
