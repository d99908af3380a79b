"""The program's failures as exceptions."""

from typing import Any


class Error(Exception):
    """A command has failed. str() of the exception is the program's message.

    `exit_code` is the program's, and `kind` is the field `error` of its JSON. `result` is what the command
    had produced until then, or None.
    """

    def __init__(self, message: str, exit_code: int = 1, kind: str = "failed") -> None:
        super().__init__(message)
        self.message = message
        self.exit_code = exit_code
        self.kind = kind
        self.result: Any = None


class BadInput(Error, ValueError):
    """A keyword, a job file or the data is wrong."""


class Unreachable(Error):
    """No coordinator or download host answers."""


class Cancelled(Error):
    """The job was cancelled."""


def from_failure(failure: dict[str, Any]) -> Error:
    kinds: dict[str, type[Error]] = {"bad_input": BadInput, "unreachable": Unreachable, "cancelled": Cancelled}
    return kinds.get(failure["error"], Error)(failure["message"], failure["exit_code"], failure["error"])
