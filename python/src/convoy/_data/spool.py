"""Keeps a long list on the disk."""

import os
import pickle
from collections.abc import Iterator
from typing import IO

_BATCH = 512


class Spool[T]:
    """A list that grows at its end, and can be read any number of times. `file` is a private, temporary file."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._written = 0  # batches
        self._last: list[T] = []

    def __len__(self) -> int:
        return self._written * _BATCH + len(self._last)

    def append(self, item: T) -> None:
        self._last.append(item)
        if len(self._last) == _BATCH:
            self._file.seek(0, os.SEEK_END)
            pickle.dump(self._last, self._file)
            self._written += 1
            self._last = []

    def __iter__(self) -> Iterator[T]:
        offset = 0
        for _ in range(self._written):
            self._file.seek(offset)
            batch = pickle.load(self._file)
            offset = self._file.tell()
            yield from batch
        yield from self._last
