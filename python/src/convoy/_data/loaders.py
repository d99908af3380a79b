"""Reads a DataLoader item by item, through its collate_fn and through the script's wrappers around it."""

import contextlib
import copy
import dataclasses
import sys
from collections.abc import Iterable, Mapping, Sequence, Sized
from typing import Any

from .. import _arrays, _generators
from .._errors import Dropped, Error, Unconfirmed, Unsupported, unsupported
from .._notices import caution
from . import datasets, samplers, watch
from .labels import plain
from .layout import Layout
from .source import Item, Source

# A collate_fn that draws random numbers gets so many batches, to show whether it mixes all of them.
_TRIES = 40
_MIXING = "torchvision's v2.MixUp, v2.CutMix or a v2.RandomChoice of both"


def inner(data: Any, depth: int = 3) -> Any:
    """Returns a DataLoader, or the one that a wrapper iterates over, and None for other data."""
    if isinstance(data, getattr(sys.modules.get("torch.utils.data"), "DataLoader", ())):
        return data
    if depth == 0 or not isinstance(data, Iterable) or hasattr(data, "__getitem__"):
        return None
    found = [x for value in getattr(data, "__dict__", {}).values() if (x := inner(value, depth - 1)) is not None]
    return found[0] if len(found) == 1 else None


def source(data: Any, drops: bool = False) -> Source:
    """Unless it is told that the collate_fn `drops` examples, the source raises Dropped at the first of those."""
    from torch.utils.data import DataLoader, default_collate

    loader = inner(data)
    if type(loader).__iter__ is not DataLoader.__iter__:
        raise unsupported(f"the loader {type(loader).__name__}", "it has its own __iter__: use a plain DataLoader")
    datasets.check_map_style(loader.dataset)
    whole = datasets.source(loader.dataset)
    whole = dataclasses.replace(whole, positions=samplers.indices(loader), data=data, loader=loader)
    if data is loader and loader.collate_fn is default_collate and not datasets.reads_batches(loader.dataset):
        return whole
    if drops:
        whole = dataclasses.replace(whole, positions=_kept(data, whole.positions))
    positions = whole.spread(samplers.batching(loader)[0])
    batches = _Batches(data, positions, drops)
    whole = dataclasses.replace(whole, read=batches.read_alone, read_batch=batches.read)
    if cause := _why_not_alone(batches, positions):
        return dataclasses.replace(
            whole,
            read=lambda position: batches.read([position, *positions[1:]])[0],
            unconfirmed=Unconfirmed(_name(data), cause, "give a DataLoader without it here", data),
        )
    return whole


class _Batches:
    """Makes batches as a loader and its wrappers do, and splits them into items."""

    def __init__(self, data: Any, usual: Sequence[int], without_dropped: bool) -> None:
        """`usual` has the positions of one whole batch."""
        self.data, self.dataset = data, inner(data).dataset
        self._without_dropped = without_dropped
        self._layout = Layout(lambda: self._rows(_fetched(self.dataset, usual), usual))

    def read(self, positions: Sequence[int]) -> list[Item]:
        return self.items(_fetched(self.dataset, positions), positions)

    def read_alone(self, position: int) -> Item:
        fetched = _fetched(self.dataset, [position])
        try:
            return self.items(fetched, [position])[0]
        except (IndexError, ValueError, RuntimeError) as error:  # as from collating an empty list
            if self._without_dropped or isinstance(error, Error):
                raise
            raise Dropped(self.data) from error

    def items(self, fetched: Any, positions: Sequence[int]) -> list[Item]:
        return [self._layout.unpack(row, place) for row, place in self._rows(fetched, positions)]

    def _rows(self, fetched: Any, positions: Sequence[int]) -> list[tuple[Any, int]]:
        batch = _collated(self.data, fetched)
        if _count_rows(batch) < len(positions) and not self._without_dropped:
            raise Dropped(self.data)
        if _count_rows(batch) != len(positions):
            cause = f"it turns {len(positions)} examples into {_count_rows(batch)}: return one row for each example"
            raise unsupported(_name(self.data), cause)
        places = (datasets.innermost(self.dataset, position)[1] for position in positions)
        return [(_row(batch, k, self.data), place) for k, place in enumerate(places)]


def _fetched(dataset: Any, positions: Sequence[int]) -> Any:
    """Returns what a DataLoader passes to its collate_fn."""
    if datasets.reads_batches(dataset):
        return dataset.__getitems__(list(positions))
    return [dataset[position] for position in positions]


def _collated(data: Any, fetched: Any) -> Any:
    return _wrapped(data, inner(data).collate_fn(fetched))


def _count_rows(batch: Any) -> int:
    """Counts the images, or else the values of the first field."""
    fields = list(
        batch.values() if isinstance(batch, Mapping) else batch if isinstance(batch, list | tuple) else [batch]
    )
    images = (field for field in fields if getattr(field, "ndim", 0) > 1)
    first = next(images, fields[0] if fields else None)
    return len(first) if isinstance(first, Sized) else 0


def _kept(data: Any, positions: Sequence[int]) -> list[int]:
    """Returns the positions that a collate_fn does not filter out, as many do with images that cannot be read."""
    dataset = inner(data).dataset

    def is_kept_alone(position: int) -> bool:
        with contextlib.suppress(IndexError, ValueError, RuntimeError):
            return _count_rows(_collated(data, _fetched(dataset, [position]))) == 1
        return False

    # Beside an example that stays, the batch is never empty, so an exception is a fault of the script.
    if (companion := next(filter(is_kept_alone, positions), None)) is None or samplers.is_uneven(inner(data)):
        raise unsupported(_name(data), "it leaves examples out: give the loader a Subset of the others")
    kept = [at for at in positions if _count_rows(_collated(data, _fetched(dataset, [companion, at]))) == 2]
    caution(
        "dropped_examples",
        f"{_name(data)} leaves out {len(positions) - len(kept)} of {len(positions)} examples. So does Convoy, but it "
        "fills each batch with others, so an epoch has fewer steps than in your loop",
    )
    return kept


def _wrapped(data: Any, batch: Any) -> Any:
    """Returns what the wrappers make of a batch. A copy of each gets a list in place of its loader."""
    if inner(data) is data:
        return batch
    wrapper = copy.copy(data)
    for name, value in vars(data).items():
        if inner(value) is not None:
            vars(wrapper)[name] = [_wrapped(value, batch)]
    return next(iter(wrapper))


def _row(batch: Any, index: int, data: Any) -> Any:
    try:
        if isinstance(batch, Mapping):
            return {key: column[index] for key, column in batch.items()}
        return tuple(column[index] for column in batch) if isinstance(batch, list | tuple) else batch[index]
    except TypeError, IndexError:
        cause = "its batches have more than a row for each example, as after a mixup that keeps both labels"
        raise unsupported(_name(data), f"{cause}: return (images, labels), and mix them with {_MIXING}") from None


def _why_not_alone(batches: _Batches, positions: Sequence[int]) -> str:
    """Compares a batch of the real size with its examples alone. Returns "" if they can be read one by one."""
    data, dataset = batches.data, batches.dataset
    fixed = None if datasets.reads_batches(dataset) else dict(zip(positions, _fetched(dataset, positions), strict=True))
    mixings = []

    def read(some: Sequence[int]) -> list[Item]:
        with (trace := watch.WithoutRandomness()):
            fetched = _fetched(dataset, some) if fixed is None else [_copy(fixed[position]) for position in some]
            items = batches.items(fetched, some)
        mixings.append(trace.mixing)
        return items

    own = _generators.held_by(data, lambda value: not datasets.is_torch_dataset(value) or fixed is None)
    before = _generators.states(own)
    try:
        together = read(positions)
        draws = _generators.states(own) != before
        for _ in range(_TRIES if draws else 1):
            read(positions)
        if any(mixing != mixings[0] for mixing in mixings):
            cause = "it mixes only some batches, or chooses between MixUp and CutMix itself, but a job mixes all alike"
            raise unsupported(_name(data), f"{cause}: always call one of {_MIXING}")
        if draws:
            return "it is random"
        if all(_is_same(item, *read([position])) for position, item in zip(positions, together, strict=True)):
            return ""
    except Unsupported:
        raise
    except Exception:  # noqa: BLE001 (the user's code may need whole batches, or its random transforms)
        return "it works only on whole batches"
    return "it makes an example depend on the others in its batch"


def _copy(item: Any) -> Any:
    """A collate_fn may work in place. A deep copy of a slice would copy its whole tensor."""
    if type(item) in (tuple, list):
        return type(item)(map(_copy, item))
    return item.clone() if hasattr(item, "clone") else copy.deepcopy(item)


def _is_same(a: Item, b: Item) -> bool:
    import numpy

    x, y = _arrays.as_numpy(a.image), _arrays.as_numpy(b.image)
    return plain(a.label) == plain(b.label) and x.shape == y.shape and numpy.allclose(x, y, atol=1e-5)


def _name(data: Any) -> str:
    from torch.utils.data import default_collate

    if inner(data) is not data:
        return f"the loader {type(data).__name__}"
    if data.collate_fn is default_collate:
        return "the Dataset's __getitems__"
    return f"the collate_fn {getattr(data.collate_fn, '__name__', type(data.collate_fn).__name__)}"
