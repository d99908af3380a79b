"""Translates a DataLoader's samplers into the examples that train and the job's sampling.

PyTorch's own samplers are read from their attributes. Any other is judged by the indices that a copy of it yields.
"""

import copy
import itertools
import math
import operator
from collections import Counter
from collections.abc import Sequence, Sized
from typing import Any, NamedTuple

from .. import _generators
from .._errors import bad_input, unsupported
from .._notices import note

_EPOCHS = 4  # for which an unknown sampler is watched
_MAX_REPEATS = 100  # of the Dataset in one epoch; a sampler that yields more counts as endless
_SAME = 1e-5  # weights often pass through float32


class _Draws(NamedTuple):
    """What a sampler does in each epoch."""

    indices: Sequence[int]
    sampling: str  # sequential, uniform or replacement
    length: int
    weights: Sequence[float] = ()  # of the indices, unless all are equal
    note: str = ""


class _Batches(NamedTuple):
    draws: _Draws
    size: int
    drop_last: bool


def indices(loader: Any) -> Sequence[int]:
    """Returns the positions in its Dataset that a loader can yield, in its order if it has one."""
    return _batches(loader).draws.indices


def steps(loader: Any) -> int:
    draws, size, drop_last = _batches(loader)
    return draws.length // size if drop_last else math.ceil(draws.length / size)


def batching(loader: Any) -> tuple[int, bool, bool]:
    """Returns the size of a loader's batches, whether it drops a short one, and whether it shuffles."""
    draws, size, drop_last = _batches(loader)
    return size, drop_last, draws.sampling != "sequential"


def has_weights(loader: Any) -> bool:
    return bool(_batches(loader).draws.weights)


def is_uneven(loader: Any) -> bool:
    """Reports whether a loader has weights, or epochs of another length than its `indices`."""
    draws = _batches(loader).draws
    return bool(draws.weights) or draws.length != len(draws.indices)


def yields_each_once(loader: Any) -> bool:
    """Reports whether each epoch has all of a loader's `indices`."""
    draws, size, drop_last = _batches(loader)
    whole = draws.length == len(draws.indices) and not (drop_last and draws.length % size)
    return whole and draws.sampling != "replacement"


def settings(loader: Any, labels: Sequence[int]) -> dict[str, Any]:
    """Returns the job keys of a training loader. `labels` has the class of each of its `indices`, or -1."""
    draws, size, drop_last = _batches(loader)
    keys: dict[str, Any] = {"batch": size, "drop_last": drop_last, "share_last": False}
    if draws.weights:
        keys |= _weighted(draws, labels, len(loader.dataset))
    elif draws.sampling != "uniform":
        keys["sampling"] = draws.sampling
    if draws.length != len(draws.indices):
        keys["epoch_examples"] = draws.length
    if draws.note:
        note("approximated_sampler", draws.note)
    return keys


def _batches(loader: Any) -> _Batches:
    from torch.utils.data import BatchSampler

    batcher = loader.batch_sampler
    if batcher is None:
        raise unsupported("a DataLoader with batch_size=None", "give it a batch_size, and a Dataset of single examples")
    if _behaves_as(batcher, BatchSampler):
        draws, size, drop_last = (_draws(batcher.sampler, loader.dataset), batcher.batch_size, batcher.drop_last)
    else:
        draws, size, drop_last = _watched_batches(batcher, loader.dataset)
    kept = draws.length - draws.length % size if drop_last else draws.length
    if kept == 0:
        remedy = "lower its batch_size, or leave out drop_last" if draws.length else "give it some examples"
        raise bad_input(f"the DataLoader has {draws.length} examples, and yields no batch of {size}: {remedy}")
    if draws.sampling == "sequential":
        draws = draws._replace(indices=draws.indices[:kept], length=kept)
    return _Batches(draws, size, drop_last)


def _behaves_as(sampler: Any, known: Any) -> bool:
    return isinstance(sampler, known) and type(sampler).__iter__ is known.__iter__


def _draws(sampler: Any, dataset: Sized) -> _Draws:
    from torch.utils import data

    def once(positions: Any, sampling: str) -> _Draws:
        return _Draws(_positions(positions, sampler, dataset), sampling, len(positions))

    if getattr(sampler, "num_replicas", 1) != 1:
        raise unsupported(
            f"{_name(sampler)} with {sampler.num_replicas} replicas",
            "Convoy divides each batch among its own workers, so call it in one process, with num_replicas=1",
        )
    if _behaves_as(sampler, data.SequentialSampler):
        return once(range(len(sampler.data_source)), "sequential")
    if _behaves_as(sampler, data.RandomSampler):
        sampling = "replacement" if sampler.replacement else "uniform"
        return once(range(len(sampler.data_source)), sampling)._replace(length=sampler.num_samples)
    if _behaves_as(sampler, data.SubsetRandomSampler):
        return once(sampler.indices, "uniform")
    if _behaves_as(sampler, data.DistributedSampler):
        return once(range(len(sampler.dataset)), "uniform" if sampler.shuffle else "sequential")
    if _behaves_as(sampler, data.WeightedRandomSampler):
        return _weighted_draws(sampler, dataset)
    if type(sampler) in (list, tuple, range) or hasattr(sampler, "tolist"):
        return once(sampler, "sequential")
    return _judged([_positions(epoch, sampler, dataset) for epoch in _watch(sampler, dataset)], sampler)


def _positions(given: Any, sampler: Any, dataset: Sized) -> Sequence[int]:
    """Checks indices, and counts negative ones from the end."""
    count = len(dataset)
    if isinstance(given, range) and given == range(min(len(given), count)):
        return given
    try:
        found = [operator.index(i) for i in (given.tolist() if hasattr(given, "tolist") else given)]
    except TypeError:
        raise unsupported(_name(sampler), "its indices are not whole numbers: index the Dataset by position") from None
    for index in found:
        if not -count <= index < count:
            raise bad_input(f"{_name(sampler)} has the index {index}, but the loader's Dataset has {count} items")
    found = [index % count for index in found]
    consecutive = range(found[0], found[0] + len(found)) if found else range(0)
    return consecutive if all(map(operator.eq, found, consecutive, strict=True)) else found


def _weighted_draws(sampler: Any, dataset: Sized) -> _Draws:
    given = sampler.weights.tolist()
    weights = [weight for weight in given if weight != 0]
    needed = 1 if sampler.replacement else sampler.num_samples
    if len(weights) < needed or not all(0 < weight < math.inf for weight in weights):
        raise bad_input(f"{_name(sampler)} needs finite weights, none below 0 and at least {needed} above 0")
    positions = _positions([i for i, weight in enumerate(given) if weight != 0], sampler, dataset)
    draws = _Draws(positions, "replacement" if sampler.replacement else "uniform", sampler.num_samples)
    if _all_same(weights):
        return draws
    if sampler.replacement:
        return draws._replace(weights=weights)
    if draws.length == len(weights):
        return draws._replace(note=f"{_name(sampler)} draws each example once, so Convoy shuffles without its weights")
    approximation = f"Convoy draws each class about as often as {_name(sampler)} does, but with replacement"
    return draws._replace(weights=_inclusion(weights, draws.length), note=approximation)


def _inclusion(weights: Sequence[float], length: int) -> list[float]:
    """Returns about the probability of each example to be among `length` draws without replacement.

    Such draws are the first of clocks that ring after exponential times, with the weights as their rates.
    """
    counts = Counter(weights)
    low, high = length / sum(weights), len(weights) / min(weights)
    for _ in range(40):
        time = math.sqrt(low * high)
        rung = sum(-count * math.expm1(-weight * time) for weight, count in counts.items())
        low, high = (time, high) if rung < length else (low, time)
    return [-math.expm1(-weight * low) for weight in weights]


def _weighted(draws: _Draws, labels: Sequence[int], items: int) -> dict[str, Any]:
    by_class: dict[int, list[float]] = {}
    for label, weight in zip(labels, draws.weights, strict=True):
        by_class.setdefault(int(label), []).append(weight)
    if min(by_class) < 0 or not all(map(_all_same, by_class.values())):
        remedy = (
            "give all examples of a class the same weight, "
            "or list each index as often as it should be drawn in a SubsetRandomSampler"
        )
        if draws.indices == range(len(draws.weights)) and len(draws.weights) < items:
            remedy = f"they apply to the first {len(draws.weights)} of {items} items, so give the loader their Subset"
        cause = "its weights do not follow from each example's one class"
        raise unsupported("the sampler WeightedRandomSampler", f"{cause}: {remedy}")
    shares = {label: math.fsum(weights) for label, weights in by_class.items()}
    if _all_same(list(shares.values())):
        return {"sampling": "weighted"}
    least = min(shares.values())
    relative = [shares.get(label, least) / least for label in range(max(shares) + 1)]  # an empty class is not drawn
    return {"sampling": "weighted", "class_shares": [float(f"{share:.6g}") for share in relative]}


def _all_same(values: Sequence[float]) -> bool:
    return math.isclose(min(values), max(values), rel_tol=_SAME)


def _watched_batches(batcher: Any, dataset: Sized) -> _Batches:
    epochs = [[_positions(batch, batcher, dataset) for batch in epoch] for epoch in _watch(batcher, dataset)]
    size = max((len(batch) for epoch in epochs for batch in epoch), default=1)
    if any(len(batch) != size for epoch in epochs for batch in epoch[:-1]):
        raise unsupported(_name(batcher), "its batches differ in size: give its indices as sampler=, with a batch_size")
    return _Batches(_judged([list(itertools.chain(*epoch)) for epoch in epochs], batcher), size, False)


def _judged(epochs: Sequence[Sequence[int]], sampler: Any) -> _Draws:
    first = epochs[0]
    if all(epoch == first for epoch in epochs):
        return _Draws(first, "sequential", len(first))
    ordered = sorted(first)
    if any(sorted(epoch) != ordered for epoch in epochs):
        raise unsupported(
            _name(sampler),
            "it yields other examples in each epoch: write it as a WeightedRandomSampler, "
            "with a weight for each class and the weight 0 for the examples that it never yields",
        )
    approximation = f"{_name(sampler)} reorders the same examples in each epoch; Convoy shuffles them uniformly"
    return _Draws(ordered, "uniform", len(first), note=approximation)


def _watch(sampler: Any, dataset: Sized) -> list[list[Any]]:
    """Returns what a copy of the sampler yields in some epochs. The copy shares the Datasets, which may be large."""
    from torch.utils.data import Dataset

    held = [value for value in getattr(sampler, "__dict__", {}).values() if isinstance(value, Dataset)]
    limit = max(_MAX_REPEATS * len(dataset), 100_000)
    epochs = []
    with _generators.seeded():
        try:
            private = copy.deepcopy(sampler, {id(value): value for value in [dataset, *held]})
        except Exception as error:
            raise unsupported(_name(sampler), f"it cannot be copied ({error}): give its indices as a list") from error
        for epoch in range(_EPOCHS):
            if hasattr(private, "set_epoch"):
                private.set_epoch(epoch)
            epochs.append([copy.copy(item) for item in itertools.islice(private, limit + 1)])  # it may reuse a batch
            if len(epochs[-1]) > limit:
                raise unsupported(_name(sampler), f"it has not ended after {limit} draws: let it end after one epoch")
    return epochs


def _name(sampler: Any) -> str:
    return f"the sampler {type(sampler).__name__}"
