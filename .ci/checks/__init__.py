"""Runs the groups of checks in `table.toml`, and remembers which have passed on which source.

    table.py       reads the table
    memory.py      stores each group's passes and its last turn
    history.py     asks git which groups' own folders have changed
    schedule.py    chooses the groups of a run, their order and their slices
    runner.py      runs them, and sums them up

Invariants:

- A pass counts only for the same inputs, command and compiler, and only if no input changed while the group ran.
- A group that has failed runs again with the same slice until it passes, so repeating a run can't hide the failure.
- A failure stops no other group. Whatever did not run is named.
"""
