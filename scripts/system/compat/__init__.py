"""Records what a release of Rowlock stored and answered, and checks that a later build keeps all of it.

The package uses the standard library only, and reaches the programs as a user does: by their command lines and HTTP.

    story/, recording.py               make the record of a release
    upgraded.py                        makes a record of data that a later release has finalised and written to
    baseline.py                        records what 0.3.0 answers for the data of an earlier release
    releases/, records.py              the records, their checksums and their file formats
    checks/                            open a record with the build under test
    compare.py, answers.py             what counts as a difference in a value and in an HTTP answer
    openapi.py, goldens.py             what counts as a difference in routes, and in golden files and commands
    pdf.py                             reads the text of a PDF
    exceptions.py, exceptions.toml     corrected wrong results
    report.py                          counts and prints findings
    commands.py                        sends commands over gRPC
    api_server.py, webhooks.py, issuer.py, mail_server.py, shop_provider.py
                                       run more API servers, and the servers that those call

Invariants:

- A record is never edited, and never made again with a later build.
- Additions are no difference. Anything that is gone or has another value is one.
- Every process that is started is stopped again, also after an error or a signal.
"""
