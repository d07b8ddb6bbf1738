"""Counts comparisons, applies exceptions and prints findings."""

from collections.abc import Iterable

from compat.compare import Difference, Finding
from compat.exceptions import FILE, Entry

# One cause often changes every item of a list.
PRINTED_PER_VALUE_MAX = 5


class Report:
    """The result of checking one release."""

    def __init__(self, release: str, exceptions: Iterable[Entry] = (), full_values: bool = False) -> None:
        self.release = release
        self.exceptions = [entry for entry in exceptions if entry.release == release]
        self.full_values = full_values
        self.used: set[Entry] = set()
        self.compared = 0
        self.expired = 0
        self.failures = 0

    def is_excused(self, finding: Finding) -> bool:
        return any(entry.excuses(finding) for entry in self.exceptions)

    def shorten(self, findings: list[Finding]) -> list[Finding]:
        """Returns the first few findings about one value. Excused ones do not count, or they would hide the rest."""
        if self.full_values:
            return findings
        unexcused = [finding for finding in findings if not self.is_excused(finding)]
        return [*filter(self.is_excused, findings), *unexcused[:PRINTED_PER_VALUE_MAX]]

    def add(self, where: str, finding: Finding) -> None:
        # Only the first match counts as used, so a duplicate entry is reported.
        if entry := next((entry for entry in self.exceptions if entry.excuses(finding)), None):
            self.used.add(entry)
            return
        self.failures += 1
        text = finding.describe(self.full_values) if isinstance(finding, Difference) else finding
        print(f"{self.release}: {where}: {text}", flush=True)

    def finish(self, is_complete: bool = True) -> bool:
        """Prints the summary, and returns true if the build is compatible with the release."""
        for entry in self.exceptions:
            if is_complete and entry not in self.used:
                self.add(FILE.name, f"this entry matches nothing: {entry.difference.describe()}")
        verdict = f"FAILED, findings: {self.failures}" if self.failures else "ok"
        counts = f"{self.compared} compared, {self.expired} skipped as expired, {len(self.used)} exceptions used"
        print(f"{self.release}: {verdict} ({counts})", flush=True)
        return not self.failures
