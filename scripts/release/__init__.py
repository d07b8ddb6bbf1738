"""Runs the long tests and the benchmarks on a package, and keeps each result for what it has tested.

A *part* is one condition for a release. It consists of *pieces*, each of which is short enough to repeat after an
interruption. A *try* is one run of a piece.

    package.py               finds and unpacks the package
    site.py                  the folders of one check, and the environment of its commands
    parts.py                 the parts, their pieces and their commands
    needs.py                 what a part needs: rights, tools, and programs that the package lacks
    minimums.py, verdicts.py what counts as passed
    keys.py                  what a result depends on
    results.py, summary.py   store and print the tries
    runner.py, process.py    run the pieces that are due
    ticket.py                sells a ticket as an ordinary user

Invariants:

- A try is stored before its first command starts, and is never deleted.
- A result counts only for the same programs, source or package, and the same checker.
- A piece that has failed is repeated only on request. A broken promise stands, whatever later tries say.
- No part runs the servers or the `rowctl` in Cargo's build folder.
"""
