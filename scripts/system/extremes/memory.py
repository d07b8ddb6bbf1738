"""Caps and measures the memory of a server process."""

import re
import resource
from pathlib import Path

from harness.errors import Failure

# The allocator reserves address space a gibibyte at a time.
HEADROOM_BYTES = 3 << 29


def status_bytes(pid: int, field: str) -> int:
    found = re.search(rf"^{field}:\s+(\d+) kB", Path(f"/proc/{pid}/status").read_text(), re.M)
    if not found:
        raise Failure("a server has exited")
    return int(found[1]) << 10


def cap(pid: int) -> None:
    """Makes a runaway allocation abort the server, instead of filling the machine."""
    limit = status_bytes(pid, "VmData") + HEADROOM_BYTES
    resource.prlimit(pid, resource.RLIMIT_DATA, (limit, limit))
    resource.prlimit(pid, resource.RLIMIT_CORE, (0, 0))


def reset_peak(pid: int) -> int:
    """Lowers the kernel's record of the peak to the current resident size, and returns that."""
    Path(f"/proc/{pid}/clear_refs").write_text("5")
    return peak(pid)


def peak(pid: int) -> int:
    return status_bytes(pid, "VmHWM")
