"""Translates a DataLoader's samplers into the examples that train and the job's sampling.

PyTorch's own samplers are read from their attributes. Any other is judged by the indices that a copy of it yields.
"""

import contextlib
import contextvars
import copy
import itertools
import math
import operator
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence, Sized
from typing import Any, NamedTuple

from .. import _generators, _reachable
from .._errors import bad_input, unsupported
from .._notices import note

_FEW_EPOCHS = 4  # show whether an unknown sampler is random
_DEFAULT_EPOCHS = 30  # for which it is watched if the program will choose the job's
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


class _Plan(NamedTuple):
    epochs: int | None
    known: dict[int, tuple[Any, _Batches]]  # by the id of each loader, which the entry keeps alive


_plan = contextvars.ContextVar[_Plan | None]("plan", default=None)


@contextlib.contextmanager
def planning(epochs: int | None) -> Iterator[None]:
    """In this block, an unknown sampler is watched once, for all epochs of a job. None leaves them to the program."""
    token = _plan.set(_Plan(epochs, {}))
    try:
        yield
    finally:
        _plan.reset(token)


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
    known = plan.known if (plan := _plan.get()) else {}
    if id(loader) not in known:
        known[id(loader)] = loader, _translated(loader)
    return known[id(loader)][1]


def _translated(loader: Any) -> _Batches:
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
    methods = ("__iter__", "set_epoch")
    return isinstance(sampler, known) and all(
        getattr(type(sampler), m, None) is getattr(known, m, None) for m in methods
    )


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
    return _judged((_positions(epoch, sampler, dataset) for epoch in _watch(sampler, dataset)), sampler)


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
    sizes: set[int] = set()  # of each epoch's largest batch, and of all but its last

    def epochs() -> Iterator[list[int]]:
        for epoch in _watch(batcher, dataset):
            batches = [_positions(batch, batcher, dataset) for batch in epoch]
            sizes.update(map(len, batches[:-1]), [max(map(len, batches), default=1)])
            if len(sizes) > 1:
                remedy = "give its indices as sampler=, with a batch_size"
                raise unsupported(_name(batcher), f"its batches differ in size: {remedy}")
            yield list(itertools.chain(*batches))

    draws = _judged(epochs(), batcher)
    return _Batches(draws, sizes.pop(), False)


def _judged(epochs: Iterable[Sequence[int]], sampler: Any) -> _Draws:
    first = next(later := iter(epochs))
    ordered, reorders = sorted(first), False
    for number, epoch in enumerate(later, 1):
        if epoch == first:
            continue
        reorders = True
        if sorted(epoch) == ordered:
            continue
        if number == 1:
            raise unsupported(
                _name(sampler),
                "it yields other examples in each epoch: write it as a WeightedRandomSampler, "
                "with a weight for each class and the weight 0 for the examples that it never yields",
            )
        raise unsupported(
            _name(sampler),
            f"it yields other examples after {number} epochs, but a job trains on the same ones in all: "
            f"train for epochs={number}, load run.state_dict(), and train again with a loader of the later examples",
        )
    if not reorders:
        return _Draws(first, "sequential", len(first))
    approximation = f"{_name(sampler)} reorders the same examples in each epoch; Convoy shuffles them uniformly"
    return _Draws(ordered, "uniform", len(first), note=approximation)


def _watch(sampler: Any, dataset: Sized) -> Iterator[list[Any]]:
    """Yields what a copy of the sampler does in each epoch. The copy shares the Datasets, which may be large."""
    from torch.utils.data import Dataset

    held = [value for value in getattr(sampler, "__dict__", {}).values() if isinstance(value, Dataset)]
    limit, plan = max(_MAX_REPEATS * len(dataset), 100_000), _plan.get()
    try:
        private = copy.deepcopy(sampler, {id(value): value for value in [dataset, *held]})
    except Exception as error:
        raise unsupported(_name(sampler), f"it cannot be copied ({error}): give its indices as a list") from error
    told: list[Any] = [part for part in (private, getattr(private, "sampler", None)) if hasattr(part, "set_epoch")]
    state = _reachable.numbers(private)
    for epoch in range(max(2, plan.epochs or _DEFAULT_EPOCHS) if plan else _FEW_EPOCHS):
        with _generators.seeded(epoch):
            for part in told:
                part.set_epoch(epoch)
            items = [copy.copy(item) for item in itertools.islice(private, limit + 1)]  # it may reuse a batch
        if len(items) > limit:
            raise unsupported(_name(sampler), f"it has not ended after {limit} draws: let it end after one epoch")
        yield items
    if plan and plan.epochs is None and _reachable.numbers(private) != state:
        raise bad_input(f"{_name(sampler)} may change with the epoch, so Convoy must try all of them: give epochs=")


def _name(sampler: Any) -> str:
    return f"the sampler {type(sampler).__name__}"
