"""Runs the program as a child process. Go's package cmd/internal/cli describes the protocol."""

import io
import json
import os
import queue
import subprocess
import sys
import threading
import weakref
from collections.abc import Iterable, Mapping, Sequence
from typing import IO, Any, Self

from . import _errors, _flags, _images, _programs
from ._progress import Progress, in_notebook

# A kind and its value. None follows the last event.
_Event = tuple[str, Any] | None

# Windows does not interrupt a wait for a lock, so a long wait is a series of short ones.
_WAIT_SECONDS = 0.2

_children: "weakref.WeakSet[Child]" = weakref.WeakSet()


def command_line(command: Sequence[str], operands: Iterable[_flags.StrPath], flags: Mapping[str, Any]) -> list[str]:
    return [*command, *_flags.arguments(flags), "--", *(os.fspath(operand) for operand in operands)]


def call(command: str, *operands: _flags.StrPath, flags: Mapping[str, Any], progress: Progress | None = None) -> Any:
    """Runs a command to its end, and returns its JSON."""
    words = [*command.split(), "--output=json"]
    with Child(command_line(words, operands, flags)) as child:
        return child.result(progress)


class Child:
    """A running command. It ends when its stdin closes, so it cannot outlive this process."""

    def __init__(self, arguments: Sequence[str]) -> None:
        terminal = not in_notebook() and _stderr_is_terminal()
        # Ctrl-C and a kernel's interrupt go to a whole process group. The child has its own, so that a
        # loaded model survives the interrupt of other work, and a step is saved before any signal ends it.
        apart: dict[str, Any] = {"start_new_session": True}
        if sys.platform == "win32":
            window = 0 if terminal else subprocess.CREATE_NO_WINDOW
            apart = {"creationflags": subprocess.CREATE_NEW_PROCESS_GROUP | window}
        self._process = subprocess.Popen(
            [os.fspath(_programs.path("coordinator")), *arguments],
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=None if terminal else subprocess.STDOUT,
            env={**os.environ, "CONVOY_PARENT": "events" if in_notebook() else "text"},
            **apart,
        )
        assert self._process.stdin is not None
        self._stdin = self._process.stdin
        self._owner = os.getpid()
        self._events: queue.SimpleQueue[_Event] = queue.SimpleQueue()
        self._failure: dict[str, Any] | None = None
        self.folder: str | None = None  # of the run that the command trains
        self.epoch: dict[str, Any] | None = None  # at whose end the command waits for a request
        _children.add(self)
        self._reader = threading.Thread(target=_read, args=(self._process.stdout, self._events), daemon=True)
        self._reader.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def alive(self) -> bool:
        return self._owner == os.getpid() and self._process.poll() is None

    def kill(self) -> None:
        """Ends the process if it still runs. In a forked process it does nothing."""
        if self._owner == os.getpid():
            self._process.kill()
            self._stdin.close()
            self._process.wait()

    def request(self, paths: Iterable[str]) -> None:
        """Sends a list of paths, or the decision about an epoch."""
        self.epoch = None
        rest = memoryview(b"".join(os.fsencode(path) + b"\0" for path in [*paths, ""]))
        try:
            while rest:
                rest = rest[self._stdin.write(rest) :]
        except OSError:
            pass  # the process has ended, and its events say why

    def result(self, progress: Progress | None = None) -> Any:
        """Waits for the end of the command, and returns its JSON. At the end of an `epoch` it returns None."""
        text, error = self.answer(progress)
        if error is None:
            return _decode(text)
        try:
            error.result = _decode(text)
        except ValueError:
            pass  # the process was killed while it wrote
        raise error

    def answer(self, progress: Progress | None = None) -> tuple[str, _errors.Error | None]:
        """Waits for the end of the command or of its answer to a request. Returns the output and the error."""
        progress = progress or Progress()
        output: list[str] = []
        try:
            answered = self._follow(output, progress)
        except BaseException as reason:
            # The program saves its step. A second interrupt leaves this wait, and the caller kills it.
            self._stdin.close()
            self._follow(output, progress)
            if isinstance(reason, KeyboardInterrupt) and self._failure and not reason.args:
                raise KeyboardInterrupt(self._failure["message"]) from None
            raise
        finally:
            progress.close()
        code = 0 if answered else self._process.wait()
        if self._failure is not None:
            failure, self._failure = self._failure, None
            return "".join(output), _errors.from_failure(failure | {"message": _images.shorten(failure["message"])})
        if code != 0:
            how = f"was ended by signal {-code}, perhaps for lack of memory" if code < 0 else f"exited with {code}"
            return "".join(output), _errors.Error(f"the program {how}, and gave no reason", code)
        return "".join(output), None

    def _follow(self, output: list[str], progress: Progress) -> bool:
        """Handles events. Returns True at the end of an answer, and False at that of the process."""
        while self._reader.is_alive() or not self._events.empty():
            try:
                event = self._events.get(timeout=_WAIT_SECONDS)
            except queue.Empty:
                continue
            match event:
                case None:
                    self._reader.join()
                case ("output", text):
                    output.append(text)
                case ("folder", folder):
                    self.folder = os.path.abspath(folder)
                case ("failure", failure):
                    self._failure = failure
                case ("answered", failure):
                    self._failure = failure
                    return True
                case ("epoch", end) if not self._stdin.closed:  # else the program is about to save its step
                    self.epoch = end
                    return True
                case ("status", status):
                    progress.status(status)
                case ("count", count):
                    progress.count(count)
                case ("message", text):
                    progress.message(_images.shorten(text))
        return False


def _read(pipe: IO[bytes], events: "queue.SimpleQueue[_Event]") -> None:
    try:
        with io.BufferedReader(pipe) as lines:  # type: ignore[type-var]
            for line in lines:
                events.put(_event(line.decode("utf-8", "replace")))
    finally:
        events.put(None)


def _event(line: str) -> _Event:
    """A line that is no event comes from Go's runtime or a log, and is passed on."""
    try:
        ((kind, value),) = json.loads(line).items()
    except ValueError, AttributeError:
        return "message", line
    return kind, value


def _decode(text: str) -> Any:
    """Returns one JSON value, None for no output, or a list for a command that prints a value on each line."""
    try:
        return json.loads(text) if text.strip() else None
    except json.JSONDecodeError:
        return json_lines(text)


def json_lines(text: str) -> list[Any]:
    return [json.loads(line) for line in text.split("\n") if line]


def _stderr_is_terminal() -> bool:
    try:
        return sys.stderr.fileno() == 2 and sys.stderr.isatty()
    except AttributeError, OSError, ValueError:  # it is missing, or no file
        return False


def _release_pipes() -> None:
    """A forked process, such as a worker of multiprocessing, must not keep a child's stdin open."""
    for child in _children:
        child._stdin.close()


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_release_pipes)
