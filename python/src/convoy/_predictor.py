"""Keeps a model loaded in a child process."""

import os
import threading
import weakref
from collections.abc import Hashable, Sequence
from typing import Any

from ._child import Child
from ._errors import Error


class Predictor:
    """Has at most one process. It ends with `close`, with this object, or with the interpreter."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._child: Child | None = None
        self._key: Hashable = None
        self._finalizer: Any = None

    def __reduce__(self) -> tuple[Any, ...]:
        return Predictor, ()  # a copy starts its own process

    def ask(self, arguments: Sequence[str], version: Hashable, paths: Sequence[str]) -> tuple[str, Error | None]:
        """Returns the output of `model predict`. Other arguments or another version load the model again."""
        key = (tuple(arguments), version, os.getcwd())
        with self._lock:
            if self._child is None or key != self._key or not self._child.alive():
                self.close()
                self._child, self._key = Child(arguments), key
                self._finalizer = weakref.finalize(self, self._child.kill)
            try:
                self._child.request(paths)
                return self._child.answer()
            except BaseException:
                self.close()  # the rest of its answer must not reach the next call
                raise

    def close(self) -> None:
        with self._lock:
            if self._child is not None:
                self._child = None
                self._finalizer()
