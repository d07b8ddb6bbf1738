"""Compares a text with its copy in a page, which may leave parts out."""

import re

OMISSION = "…"
OMITTED_LINES = re.compile(rf"(// |# )?{OMISSION}")
MASKS = {
    "<uuid>": re.compile(r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b"),
    # The prefix, such as `evt-`, is still compared.
    "<id>": re.compile(r"(?<=[a-z][-_])(?=[a-z]*\d)[0-9a-z]{12,}\b"),
    "<hex>": re.compile(r"\b[0-9a-f]{16,}\b"),
    "<time>": re.compile(r"\b\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)?"),
}
# The API writes an amount as 48.00, which jq prints as 48 before version 1.7. A code such as RWL1.0m is no amount.
TRAILING_ZEROS = re.compile(r"(?<![\w.])(\d+)(?:\.0+|(\.\d*[1-9])0+)(?![\d.])")
NUMBER = r"\d+(?:[.,]\d+)*"


def normalised_lines(text: str) -> list[str]:
    """Drops the layout, since the widths of a table's columns depend on its values."""
    return [" ".join(line.split()) for line in text.splitlines() if line.strip()]


def masked(text: str) -> str:
    for name, pattern in MASKS.items():
        text = pattern.sub(name, text)
    return TRAILING_ZEROS.sub(r"\1\2", text)


def line_pattern(shown: str, numbers_vary: bool) -> re.Pattern[str]:
    pattern = ""
    for part in re.split(f"({OMISSION}|{NUMBER})", shown):
        if part == OMISSION:
            pattern += ".*"
        # A zero is usually the point of an example, as in "0 sold twice".
        elif numbers_vary and part != "0" and re.fullmatch(NUMBER, part):
            pattern += NUMBER
        else:
            pattern += re.escape(part)
    return re.compile(pattern)


def difference(shown: str, actual: str, numbers_vary: bool = False) -> str | None:
    """Describes the first difference, if there is one."""
    actual_lines = normalised_lines(actual)

    # After omitted lines, the comparison can continue at several positions.
    positions = {0}
    for line in normalised_lines(shown):
        if OMITTED_LINES.fullmatch(line):
            positions = set(range(min(positions), len(actual_lines) + 1))
            continue

        pattern = line_pattern(masked(line), numbers_vary)
        positions = {
            position + 1
            for position in positions
            if position < len(actual_lines) and pattern.fullmatch(masked(actual_lines[position]))
        }
        if not positions:
            return f"this line of the page has no match: {line}"

    if len(actual_lines) not in positions:
        return f"the page lacks this line: {actual_lines[max(positions)]}"
    return None
