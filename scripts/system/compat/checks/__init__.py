"""Opens the data of a release with the build under test.

A part is a list of steps on a playground of its own. A step is a function that yields its findings, and its name is
printed with each of them.

    parts.py              which parts a record has, and the order of their steps
    origins.py            starts a playground on a record's data, or on one of its backups
    steps.py              runs steps on a playground
    session.py            a client that knows the record
    repairs.py            waits for the API server's repairs of stored orders
    reads.py              steps that compare stored state with the expected answers
    writes.py             steps that continue to work with the stored state
    format_2.py           the same for what format 2 stores
    format_3.py           the same for format 3
    format_4.py           the same for format 4
    purchases/            the operations on a purchase, for those that formats 3 and later store
    sources.py            compares golden files and the OpenAPI document with the release's
"""
