"""The scenarios. To add one, write a module with a `SCENARIO`, and list it here."""

from machines.scenarios import day_two, units

SCENARIOS = {scenario.name: scenario for scenario in [day_two.SCENARIO, units.SCENARIO]}
