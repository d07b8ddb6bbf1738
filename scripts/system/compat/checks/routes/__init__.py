"""Sends every changing route a new request that the releases accepted, and checks its effect.

Recorded answers can't show that a new rule refuses an old request. These steps do, on a release's upgraded data. A
request here stands for programs that were written against a release: if it is refused, change the product and not the
request. Confirm a new step with the release's own programs (`check RELEASE --only routes --programs DIR`).
"""

from collections.abc import Callable, Iterator

from compat.checks.routes import (
    accounts,
    events,
    organisations,
    providers,
    queues,
    sales,
    seasons,
    shops,
    subscriptions,
    terms,
)
from compat.checks.routes.coverage import uncovered
from compat.checks.routes.writer import Writer
from compat.checks.session import Session
from compat.compare import Finding

STEPS: list[Callable[[Writer], None]] = [
    *accounts.STEPS,
    *organisations.STEPS,
    *events.STEPS,
    *terms.STEPS,
    *sales.STEPS,
    *queues.STEPS,
    *shops.STEPS,
    *seasons.STEPS,
    *subscriptions.STEPS,
    *providers.STEPS,
]


def changing_routes_accept_old_requests(session: Session) -> Iterator[Finding]:
    writer = Writer(session, seed="routes")
    writer.run("routes", STEPS)
    for route in uncovered(session.record["openapi"], writer.checked):
        yield f"no step in checks/routes got a documented success and its effect from {route}"
