"""Saves all that is needed to understand a failed step, since its machines may be gone when somebody looks."""

import shutil
import traceback
from pathlib import Path

from harness.errors import Failure

from machines import host
from machines.data_centre import OFFICE, DataCentre
from machines.machine import Machine
from machines.shop import UNITS

LOGS = host.FOLDER / "logs"
COMMANDS_SHOWN_MAX = 12_000
JOURNAL_LINES = 25
# A broken cluster must not make these hang.
OFFICE_COMMANDS = ["timeout 30 rowctl doctor", "timeout 30 rowctl status", "cat cluster.toml"]


def folder_of(scenario: str, step: str) -> Path:
    return LOGS / f"{scenario}-{step}"


def save(centre: DataCentre, folder: Path, error: Exception, purchases: list[str]) -> Path:
    """Fills the folder with the whole logs and a summary. Returns the path of the summary."""
    shutil.rmtree(folder, ignore_errors=True)
    shutil.copytree(centre.lab.logs, folder)
    (folder / "purchases.log").write_text("\n".join(purchases))

    sections = {
        "The failure": "".join(traceback.format_exception(error)),
        "The last commands": centre.lab.command_log.read_text()[-COMMANDS_SHOWN_MAX:],
        "The last requests that were repeated or failed": "\n".join(purchases[-JOURNAL_LINES:]),
    }
    for machine in centre.machines():
        if not machine.init_pid():
            sections[machine.name] = "It is not running."
        elif machine.name == OFFICE:
            for command in OFFICE_COMMANDS:
                sections[command] = ask_administrator(centre, command)
        else:
            sections[machine.name] = describe_services(machine)
        machine.save_journal(folder)

    summary = folder / "summary.txt"
    summary.write_text("".join(f"==== {title}\n{text.strip()}\n\n" for title, text in sections.items()))
    return summary


def ask_administrator(centre: DataCentre, command: str) -> str:
    try:
        done = centre.administrator.attempt(command)
    except Failure as failure:
        return str(failure)
    return f"{done.stdout}{done.stderr}[exit {done.returncode}]"


def describe_services(server: Machine) -> str:
    commands = ["systemctl list-units --all --no-legend 'rowlock-*'", "df -h /var/lib/rowlock/*"]
    for unit in UNITS.values():
        commands += [f"echo; echo '-- {unit}'", f"journalctl --quiet --no-pager --lines {JOURNAL_LINES} --unit {unit}"]

    try:
        return server.query(f"exec 2>&1; {'; '.join(commands)}; true")
    except Failure as failure:
        return str(failure)
