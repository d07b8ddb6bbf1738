"""The error that all modules share."""


class Failure(Exception):
    """A recording or a step of a check cannot continue. The message is printed without a traceback."""
