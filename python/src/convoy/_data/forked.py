"""Reads items in several processes, as a DataLoader with workers does."""

import contextlib
import os
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

# Of the items in one message.
_MAX_ITEMS, _MAX_BYTES = 128, 4 << 20
_TIMEOUT_SECONDS = 60  # a library whose threads have run before the fork may hang


class Workers(NamedTuple):
    processes: int = 0
    chunk: int = _MAX_ITEMS  # items in one call of `read`, and in one message

    @staticmethod
    def like(loader: Any, item_bytes: int) -> "Workers":
        """A script's num_workers says that its Dataset survives a fork, which only Linux does safely."""
        if sys.platform != "linux":
            return Workers()
        count = min(getattr(loader, "num_workers", 0), len(os.sched_getaffinity(0)))
        return Workers(count, max(1, min(_MAX_ITEMS, _MAX_BYTES // item_bytes)))

    def map[T](self, read: Callable[[Sequence[int]], Iterable[T]], positions: Sequence[int]) -> Iterator[T]:
        """Yields what `read` makes of each chunk of the positions, in their order.

        If a worker fails, this process reads the rest, and so raises any error itself.
        """
        done = 0
        if self.processes > 1 and len(positions) > self.processes * self.chunk:
            with contextlib.suppress(Exception):
                for items in self._loader(read, positions):
                    yield from items
                    done += len(items)
        for start in range(done, len(positions), self.chunk):
            yield from read(positions[start : start + self.chunk])

    def _loader[T](self, read: Callable[[Sequence[int]], Iterable[T]], positions: Any) -> Any:
        from torch.utils.data import DataLoader

        return DataLoader(
            positions,
            self.chunk,
            collate_fn=lambda some: list(read(some)),
            num_workers=self.processes,
            timeout=_TIMEOUT_SECONDS,
            multiprocessing_context="fork",
        )
