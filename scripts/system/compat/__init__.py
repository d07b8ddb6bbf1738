"""Records what a release of Rowlock stored and answered, and checks that a later build keeps all of it.

The package uses the standard library only, and reaches the programs as a user does: by their command lines and HTTP.

    story/, recording.py               make the record of a release
    upgraded.py                        records and checks data that a later release has finalised and written to
    releases/, records.py              the records, their checksums and their file formats
    checks/                            open a record with the build under test
    compare.py, answers.py             what counts as a difference in a value and in an HTTP answer
    openapi.py, surface.py             what counts as a difference in routes, flags, JSON output and metrics
    help_text.py                       reads commands and flags from --help
    pdf.py                             reads the text of a PDF
    frozen.py                          what counts as a difference in goldens, commands and the client API
    interfaces.py, rowctl_tour.py      the same for the libraries and the chart, and for rowctl's results
    exceptions.py, exceptions.toml     corrected wrong results
    report.py                          counts and prints findings
    api_server.py, webhooks.py, mocks.py, mail_server.py
                                       run more API servers, and the servers that those call

Invariants:

- A record is never edited, and never made again with a later build.
- Additions are no difference. Anything that is gone or has another value is one.
- Every process that is started is stopped again, also after an error or a signal.
"""
