"""A scenario: steps that are carried out on one shop, while it sells."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TypeAlias

from machines.shop import Shop

Step: TypeAlias = Callable[[Shop], None]


@dataclass(frozen=True)
class Scenario:
    """Each step must work whichever earlier steps were left out, and must leave a healthy shop.

    Only the last step may end the shop. It calls `Shop.close` first.
    """

    name: str
    steps: list[Step]
    # If this step is chosen, the shop is set up with the previous release.
    upgrade: Step | None = None
    # The mount points of small data disks, by machine.
    disks: dict[str, str] = field(default_factory=dict)

    def needs_previous(self, steps: list[str]) -> bool:
        return self.upgrade is not None and name_of(self.upgrade) in steps


def name_of(step: Step) -> str:
    return step.__name__.replace("_", "-")
