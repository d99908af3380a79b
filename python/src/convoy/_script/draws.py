"""Runs a script's own random code with seeded generators, so that its results can be stored.

A draw is one pass over the items, with their labels. Epoch e trains on draw e mod K, so a job of at most K epochs sees
what PyTorch's loop would see. The draws are plain data, which keeps workers free of Python, and jobs repeatable.
"""

import dataclasses
import functools
import itertools
import numbers
import zlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from .. import _flags, _generators
from .._data import forms, samplers, targets, watch
from .._data.labels import plain
from .._data.source import Item, Source
from .._errors import Unconfirmed, bad_input, unsupported
from .._notices import caution, note
from .storage import Storage

# A job gets a draw for each epoch, but at most _USUAL. It gets fewer, down to _FEW, if those exceed _USUAL_BYTES.
# The free space has no say, because the same call must give the same model on each machine.
_USUAL, _FEW, _USUAL_BYTES = 16, 4, 8_000_000_000
_MIN, _MAX = 2, 256  # as in Go's package internal/data/examples
# Clipping may change the values by this share of the range from black to white, as a root mean square. More than that
# is another scale rather than noise.
_MAX_CLIPPING = 0.25
# The number of reads with which Convoy checks that the same seed gives the same item. A random flip from an unseeded
# generator goes unnoticed with the probability 2**-24.
_SEED_CHECK_READS = 24


class Draws:
    """The draws of one split."""

    def __init__(self, source: Source, cause: Unconfirmed, flags: Mapping[str, Any]) -> None:
        self.what = cause.what  # names the code
        self._source, self._flags = source, flags
        self._own = _generators.held_by(source.data)
        self._seed = _flags.typed(flags, "seed", "seed") or "1"

    def source(self, draw: int) -> tuple[Source, Sequence[int]]:
        """Returns the items of a draw, and the index of each in the split. Any process reads the same items."""
        whole = self._source
        order: Sequence[int] = range(len(whole.positions))
        drawn = dataclasses.replace(whole, drawn=True, unconfirmed=None)
        if whole.unconfirmed is None:
            return dataclasses.replace(drawn, read=functools.partial(self._item, draw), read_batch=None), order
        size, drop_last, shuffles = samplers.batching(whole.loader)
        if shuffles and draw:  # the file has the first draw in the order of the examples
            order = np.random.RandomState(self._number(draw, -1)).permutation(len(order)).tolist()
        positions = [whole.positions[k] for k in order]
        places = {position: place for place, position in enumerate(positions)}

        @functools.lru_cache(1)
        def batch(start: int) -> tuple[list[Item], dict[str, Any]]:
            assert whole.read_batch is not None
            _generators.seed(self._number(draw, start), self._own)
            with (trace := watch.Trace()):
                return whole.read_batch(positions[start : start + size]), trace.mixing

        def read(position: int) -> Item:
            start = places[position] // size * size
            start = max(0, min(start, len(positions) - size)) if drop_last else start
            items, mixing = batch(start)
            if trace := watch.current():
                trace.mixing = mixing
            return items[places[position] - start]

        return dataclasses.replace(drawn, positions=positions, read=read), order

    def _item(self, draw: int, position: int) -> Item:
        _generators.seed(self._number(draw, position), self._own)
        return self._source.read(position)

    def _number(self, draw: int, position: int) -> int:
        return zlib.crc32(f"{self._seed} {draw} {position}".encode())

    def further(self, storage: Storage) -> forms.Draws:
        """Returns the draws after the storage's own, and tells their number and size."""
        self._check_labels(storage)
        size = storage.item_bytes() * len(self._source.positions)
        count = self._count(size)
        note(
            "stored_draws",
            f"{self.what} runs in Python, which stores {count} draws of each training example "
            f"({count * size / 1e6:,.1f} MB); epochs take them in turn",
            "draws= chooses their number",
        )
        if not self._repeats(storage):
            caution(
                "unseeded_draws",
                f"{self.what} uses a generator that Convoy cannot seed, or keeps a state, so each call gives another "
                "model; the run's job.yaml still repeats this one",
                "draw from the global generators of random, NumPy or PyTorch",
            )
        return forms.Draws(count, count * size, self._examples(storage, count))

    def _examples(self, storage: Storage, count: int) -> Iterator[tuple[int, int, forms.Example]]:
        for draw in range(1, count):
            source, order = self.source(draw)
            for index, example in zip(order, storage.examples(True, source), strict=True):
                yield draw, index, example

    def _count(self, size: int) -> int:
        if (asked := self._flags.get("draws")) is not None:
            if not (isinstance(asked, numbers.Integral) and _MIN <= int(asked) <= _MAX):
                raise bad_input(f"draws={asked!r}: want a whole number from {_MIN} to {_MAX}")
            return int(asked)
        epochs = _flags.typed(self._flags, "epochs", "epochs") or ""
        wanted = min(int(epochs), _USUAL) if epochs.isdecimal() else _USUAL
        return max(_MIN, min(wanted, max(_FEW, _USUAL_BYTES // size)))

    def _repeats(self, storage: Storage) -> bool:
        for sample in itertools.islice(itertools.cycle(storage.pipeline.samples), _SEED_CHECK_READS):
            with watch.Trace():  # a new source for each read, because a source caches its last batch
                first, again = sample.item, self.source(0)[0].read(sample.position)
            if not np.array_equal(first.image, again.image) or plain(first.label) != plain(again.label):
                return False
        return True

    def _check_labels(self, storage: Storage) -> None:
        labels = [plain(sample.item.label) for sample in storage.pipeline.samples]
        are_rows = all(isinstance(row, list) and all(isinstance(v, float) for v in row) for row in labels)
        if are_rows and self._flags.get("targets") is None and targets.are_soft(labels):
            raise unsupported(
                self.what,
                "it mixes or smooths the labels, but a stored example has whole classes: leave that out, and give "
                'set={"augment.mixup": alpha}, "augment.cutmix" or "label_smoothing"',
            )

    def warn_of_one(self, split: str | None) -> None:
        caution(
            "random_evaluation",
            f"{self.what} is random or follows a random transform, so the {split} images are one draw of it, and "
            "your own evaluation will vary around the figure",
            "give them only fixed transforms",
        )

    def check_clipping(self, change: float) -> None:
        """Takes `Storage.clipping`, once all draws are stored."""
        text = f"clipping its values at black and white changes them by {change:.1%} of that range (root mean square)"
        if change > _MAX_CLIPPING:
            raise unsupported(self.what, f"draws are stored as bytes, and {text}: scale all splits alike")
        if change > 0:
            caution("clipped_draws", f"the draws of {self.what} are stored as bytes, and {text}")
