"""Tests the Python library's example shop and its adapter for Stripe Checkout, with a mock of Stripe."""

import argparse
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import ports
from harness.api import Api
from harness.errors import Failure
from harness.playground import Playground
from harness.programs import Programs, environment

ROOT = Path(__file__).resolve().parents[2]
EXAMPLES = ROOT / "client/python/examples"
SECONDS_MAX = 1800
SCOPES = ["customers:act", "payments:write", "events:read", "events:edit", "bookings:read", "refunds:write"]


def shop_variables(playground: Playground) -> dict[str, str]:
    """Creates an organisation, and returns the settings of its shop."""
    api = Api(playground, {"owner": {"role": "organiser", "subject": "example-shop"}})
    organisation = api.post("/organisations", "owner", {"name": "Example shop"})["id"]
    new_key = {"name": "shop", "role": "manager", "scopes": SCOPES}
    key = api.post(f"/organisations/{organisation}/api-keys", "owner", new_key)["key"]
    return {"ROWLOCK_URL": f"http://127.0.0.1:{playground.ports.http}", "ROWLOCK_API_KEY": key}


def run_python(folder: Path, variables: dict[str, str], *arguments: str) -> None:
    # Stripe's SDK stores an id for its telemetry in XDG_CONFIG_HOME.
    variables = environment() | variables | {"PYTHONPATH": str(EXAMPLES), "XDG_CONFIG_HOME": str(folder)}
    command = [str(folder / "venv/bin/python"), *arguments]

    with subprocess.Popen(command, cwd=EXAMPLES / "tests", env=variables, start_new_session=True) as process:
        try:
            process.wait(SECONDS_MAX)
        except BaseException:
            # The group includes the shop.
            os.killpg(process.pid, signal.SIGKILL)
            raise
    if process.returncode:
        raise Failure(f"the example shop's {arguments[-1]} failed")


def check(folder: Path, playground: Playground) -> None:
    """Tests the adapter, and buys on a running playground. scripts/libraries/install must have filled `folder`."""
    run_python(folder, {}, "-m", "unittest", "--quiet", "test_stripe_checkout.py")
    run_python(folder, shop_variables(playground), "purchases.py")


def check_load(folder: Path, programs: Programs, reserved: ports.Ports) -> None:
    """Sells under load. It starts a playground of its own, with production's rate limits, so the ports must be free."""
    with Playground(programs, reserved, folder / "load").running("--payment", "none", "--rate-limit") as playground:
        run_python(folder, shop_variables(playground), "load.py")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    built = ROOT / (os.environ.get("CARGO_TARGET_DIR") or "target") / "debug"
    parser.add_argument("--programs", type=Path, default=built, help="the built programs (default: %(default)s)")
    parser.add_argument("--load", action="store_true", help="make 600 purchases with 500 viewers instead")
    arguments = parser.parse_args()
    programs = Programs(arguments.programs.resolve())
    programs.require()

    # Unwinds, so that the playground is stopped.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("error: terminated"))
    with tempfile.TemporaryDirectory(prefix="rowlock-example-shop-") as name, ports.reserve() as reserved:
        folder = Path(name)
        subprocess.run([ROOT / "scripts/libraries/install", folder], check=True, stdout=subprocess.DEVNULL)
        if arguments.load:
            check_load(folder, programs, reserved)
        else:
            with Playground(programs, reserved, folder / "data").running("--payment", "none") as playground:
                check(folder, playground)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
