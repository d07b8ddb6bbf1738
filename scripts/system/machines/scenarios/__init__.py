"""The scenarios. To add one, write a module with a `SCENARIO`, and list it here."""

from machines.scenarios import apply, day_two, doctor, units

SCENARIOS = {
    scenario.name: scenario for scenario in [day_two.SCENARIO, apply.SCENARIO, doctor.SCENARIO, units.SCENARIO]
}
