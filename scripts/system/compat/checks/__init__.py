"""Opens the data of a release with the build under test.

A check is a list of steps. A step is a function that yields its findings, and its name is printed with each of them.

    steps.py              runs steps on a playground
    recorded_release.py   the order of steps for a release that `recording.py` recorded
    session.py            a client that knows the record
    reads.py              steps that compare stored state and interfaces with the record
    writes.py             steps that continue to work with the stored state
    format_2.py           the same for what format 2 stores
    format_3.py           the same for format 3
    format_4.py           the same for format 4
    purchases/            the operations on a purchase, for those that format 3 stores
    routes/               a new write for every changing route
    repairs.py            behaviour that one release broke and a later one gave back
    first_release.py      the steps for 8b5baa8, which has no such record
"""
