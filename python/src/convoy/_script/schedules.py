"""Steps copies of a script's schedulers to the job's end, and records each parameter group's rates and momenta."""

import contextlib
import inspect
import itertools
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
import torch
from torch.optim import lr_scheduler

from .._errors import Error, Unsupported, bad_input
from . import intervals
from .curves import Values
from .rehearsal import Rehearsal, unnoticed

KEEP_THE_LOOP = "step it yourself in `for epoch in convoy.epochs(…)`"
_BY_RESULTS = (
    "it follows the results, which a job can do only for one plain ReduceLROnPlateau without other schedulers: "
    + KEEP_THE_LOOP
)
_CHUNK = 4096  # ticks


def refusal(culprit: object, cause: str) -> Unsupported:
    error = Unsupported(f"cannot translate {type(culprit).__name__}: {cause}", 2, "bad_input")
    error.operator = type(culprit).__name__
    return error


@dataclass(frozen=True)
class Recording:
    """Has an array for each parameter group. Groups with the same values share theirs."""

    rates: list[Values]
    momenta: list[Values]
    points_per_epoch: int = 1
    min_rates: Sequence[float] = ()  # of a plateau schedule


def constant(optimizer: torch.optim.Optimizer) -> Recording:
    groups = optimizer.param_groups
    return Recording([np.array([float(g["lr"])]) for g in groups], [np.array([_momentum(g)]) for g in groups])


def _momentum(group: Mapping[str, Any]) -> float:
    return float(group["betas"][0] if "betas" in group else group.get("momentum", 0))


class Schedule:
    """The value of `schedule=`: a scheduler, Lightning's dict of one, or a list of those."""

    def __init__(self, value: Any, optimizer: torch.optim.Optimizer, epochs: int) -> None:
        self._optimizer, self._epochs = optimizer, epochs
        entries = [_entry(item) for item in (value if isinstance(value, list | tuple) else [value])]
        self._schedulers = [scheduler for scheduler, _ in entries]
        self._intervals = [interval for _, interval in entries]
        self._guessed = None in self._intervals
        for scheduler in self._schedulers:
            with self._rehearsal([scheduler]) as rehearsal:
                _check(scheduler, rehearsal, optimizer)

    def needs_steps(self) -> bool:
        return set(self._intervals) != {"epoch"}

    def with_interval(self, interval: str) -> list[Any]:
        """Returns the schedulers that advance after each "step" or each "epoch". Call it after `record`."""
        return [scheduler for scheduler, own in zip(self._schedulers, self._intervals, strict=True) if own == interval]

    def record(self, counts: Sequence[int]) -> Recording:
        """`counts` has the numbers of steps that the script's epoch may have, the likeliest first."""
        steps = counts[0]
        for i, scheduler in enumerate(self._schedulers):
            if self._intervals[i] is None or len(counts) > 1:
                shape = self._outline(scheduler, max(counts) if len(counts) > 1 else 1)
                steps = next((n for n in counts if intervals.ends_with(shape, self._epochs * n)), steps)
                self._intervals[i] = self._intervals[i] or self._guess(scheduler, shape, steps)
        points = steps if "step" in self._intervals else 1
        with self._rehearsal(self._schedulers) as rehearsal:
            columns = _columns(self._rows(rehearsal, points))
        return Recording(columns[::2], columns[1::2], points)

    def describe(self, rates: Values) -> str:
        pairs = zip(self._schedulers, self._intervals, strict=True)
        text = " and ".join(f"{type(scheduler).__name__} advances after each {unit}" for scheduler, unit in pairs)
        return text + f": the rate starts at {rates[0]:.3g}, peaks at {rates.max():.3g} and ends at {rates[-1]:.3g}"

    def alternative(self) -> str:
        """Says how to overrule a guessed interval."""
        other = "epoch" if self._intervals[0] == "step" else "step"
        return self._guessed * f'schedule={{"scheduler": s, "interval": "{other}"}} says otherwise'

    @contextlib.contextmanager
    def _rehearsal(self, schedulers: Sequence[Any]) -> Iterator[Rehearsal]:
        try:
            with unnoticed(self._optimizer):
                yield Rehearsal(self._optimizer, schedulers)
        except Error:
            raise
        except Exception as error:
            remedy = f"give a scheduler that depends only on the step, and lasts for {self._epochs} epochs"
            raise refusal(schedulers[0], f"stepping a copy raises {error!r}: {remedy}") from error

    def _outline(self, scheduler: Any, steps: int) -> intervals.Outline:
        ticks = max(intervals.TICKS, self._epochs * steps + 2)
        with self._rehearsal([scheduler]) as rehearsal:
            advance, rates = advancing(rehearsal.schedulers[0]), []
            with contextlib.suppress(Exception):  # it may end after the job; if not, the recording reports that
                for tick in range(ticks):
                    rates.append(sum(float(group["lr"]) for group in rehearsal.groups))
                    advance(tick + 1)
            return intervals.outline(np.array(rates), len(rates) < ticks)

    def _guess(self, scheduler: Any, shape: intervals.Outline, steps: int) -> str:
        """PyTorch documents its two cyclic schedulers for steps."""
        if isinstance(scheduler, lr_scheduler.OneCycleLR):
            by_step = not self._epochs <= scheduler.total_steps <= min(self._epochs * steps / 2, intervals.TICKS)
        else:
            by_step = isinstance(scheduler, lr_scheduler.CyclicLR) or intervals.by_step(shape, self._epochs, steps)
            if not by_step and intervals.is_doubtful(shape, self._epochs, steps):
                raise bad_input(
                    f"{type(scheduler).__name__} outlasts {self._epochs} epochs, so your loop may step it after each "
                    'epoch or after each batch: give schedule={"scheduler": s, "interval": "epoch"}, or "step"'
                )
        return "step" if by_step else "epoch"

    def _rows(self, rehearsal: Rehearsal, points: int) -> Iterator[list[float]]:
        """Yields the rate and the momentum of all groups, for each point."""
        periods = [1 if interval == "step" else points for interval in self._intervals]
        advances = list(zip(map(advancing, rehearsal.schedulers), periods, strict=True))
        fixed, total = self._other_options(rehearsal), self._epochs * points
        for point in range(total):
            for advance, period in advances:
                if point and point % period == 0:
                    advance(point // period)
            if (point + 1) % points == 0 and (changed := self._other_options(rehearsal) - fixed):
                cause = f"it changes {min(changed)[1]}, but only the rate and the momentum can follow a schedule"
                raise refusal(self._schedulers[0], cause + ": keep that option constant")
            yield [value for group in rehearsal.groups for value in (float(group["lr"]), _momentum(group))]

    def _other_options(self, rehearsal: Rehearsal) -> set[tuple[int, str, str]]:
        return {
            (i, name, repr(group[name][1] if name == "betas" else group[name]))
            for i, group in enumerate(rehearsal.groups)
            for name in self._optimizer.defaults.keys() & group.keys() - {"lr", "momentum"}
        }


def _entry(item: Any) -> tuple[Any, str | None]:
    """Returns a scheduler, and its interval if that is known."""
    options = dict(item) if isinstance(item, Mapping) else {"scheduler": item}
    scheduler, interval = options.pop("scheduler", None), options.pop("interval", None)
    if not callable(getattr(scheduler, "step", None)) or isinstance(scheduler, type | torch.optim.Optimizer):
        raise bad_input(
            f'schedule= takes a scheduler or {{"scheduler": s, "interval": "step"}}, not a {type(item).__name__}: '
            "wrap a function of the epoch in LambdaLR"
        )
    if interval not in (None, "step", "epoch"):
        raise bad_input(f'schedule= has the interval {interval!r}: want "step" or "epoch"')
    for key, value in options.items():
        without_effect = key in ("name", "monitor", "strict") or (key, value) == ("frequency", 1) or value is False
        if not without_effect:
            raise refusal(scheduler, _BY_RESULTS if key == "reduce_on_plateau" else f"leave out {key}={value!r}")
    if interval is None and _counts_updates(scheduler):
        interval = "step"
    return scheduler, interval or ("epoch" if isinstance(item, Mapping) else None)  # Lightning's default


def _counts_updates(scheduler: Any) -> bool:
    """timm's schedulers have a second method for steps."""
    return hasattr(scheduler, "step_update") and not getattr(scheduler, "t_in_epochs", True)


def _check(scheduler: Any, rehearsal: Rehearsal, optimizer: torch.optim.Optimizer) -> None:
    for part in rehearsal.originals:
        if isinstance(part, lr_scheduler.ReduceLROnPlateau):
            raise refusal(part, _BY_RESULTS)
    if getattr(scheduler, "optimizer", optimizer) is not optimizer:
        raise refusal(scheduler, "it belongs to another optimizer: make it with the one in optimizer=")
    if rehearsal.schedulers[0] is scheduler:
        raise refusal(scheduler, "it cannot be copied: write its rates as a LambdaLR")
    advancing(scheduler)


def advancing(scheduler: Any) -> Callable[[int], object]:
    """Returns the call that takes a scheduler to a tick."""
    step: Callable[..., object] = scheduler.step_update if _counts_updates(scheduler) else scheduler.step
    parameters = inspect.signature(step).parameters.values()
    needed = [p.name for p in parameters if p.default is p.empty and p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)]
    if not needed:
        return lambda _: step()
    if len(needed) > 1 or not re.search(r"(epoch|step|iter|iteration|update)s?$", needed[0]):
        raise refusal(scheduler, f"step() needs {', '.join(needed)}, so {_BY_RESULTS}")
    return step


def _columns(rows: Iterator[list[float]]) -> list[Values]:
    """Transposes a table. Equal columns take memory only once, because a script may have a group for each tensor."""
    known: dict[bytes, bytes] = {}
    chunks = []
    while chunk := list(itertools.islice(rows, _CHUNK)):
        chunks.append([known.setdefault(part, part) for part in (column.tobytes() for column in np.array(chunk).T)])
    columns = list(zip(*chunks, strict=True))
    arrays = {parts: np.frombuffer(b"".join(parts)) for parts in set(columns)}
    return [arrays[parts] for parts in columns]
