"""Starts Rowlock's programs and talks to them, for system tests, benchmarks and the release check.

The package uses the standard library only, and reaches the programs as a user does: by their command lines and HTTP.

    programs.py, playground.py     run the programs
    ports.py                       reserves ports for them
    api.py                         sends requests to an API server
    timing.py                      waits for conditions, and writes times
    slices.py                      divides long tests among runs
    sources.py                     hashes parts of the working tree
    errors.py, values.py           the exception of a failed check, and the types of JSON
"""
