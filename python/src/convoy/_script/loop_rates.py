"""Keeps the rates of a script's optimizer and those of its running job the same, from epoch to epoch."""

import contextlib
import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import torch

from .._errors import bad_input
from .._torch import folder
from .optimizers import Update
from .schedules import advancing

# The job's rates, by the names in its parameter groups. The name "" stands for the tensors without a group.
JobRates = Mapping[str, float]

# The job computes its rates in float32, and stores a scheduler's to a millionth of their peak.
_ROUNDING, _CURVE_ERROR = 1e-6, 2e-6


class LoopRates:
    """Before the loop's body it gives the optimizer the job's rates, and after the body it reads the new ones.

    It steps the schedulers of `schedule=` as the script's own loop would, unless the body does that.
    `update` is None for a resumed run, which has translated its optimizer earlier.
    """

    def __init__(self, module: torch.nn.Module, optimizer: Any, template: bytes, update: Update | None) -> None:
        self._optimizer = optimizer
        self._tensors = _trained_tensors(module, optimizer, template)
        self._groups = update.groups if update else None
        schedule = update.schedule if update else None
        self._by_step = schedule.with_interval("step") if schedule else []
        self._by_epoch = schedule.with_interval("epoch") if schedule else []
        self._steps_per_epoch = self._groups.points_per_epoch if self._groups else 1
        # These count the steps and the epochs that the two kinds of schedulers have been taken through.
        self._steps = self._epochs = 0
        self._shown, self._positions = self._rates(), self._scheduler_positions()
        # Without this mark, a scheduler warns that it was stepped before its optimizer.
        optimizer._opt_called = True

    def steps_momentum(self) -> bool:
        """Reports whether a scheduler that the body may step also sets the momentum, as the job knows."""
        return bool(self._by_epoch and self._groups and self._groups.momentum_varies)

    def are_unchanged(self) -> bool:
        return self._rates() == self._shown and self._scheduler_positions() == self._positions

    def first_difference(self, rates: Sequence[float]) -> str | None:
        """Names a group whose rate among `rates` is not the one that the body began with."""
        changed = (i for i in self._tensors if i < len(rates) and rates[i] != self._shown[i])
        return next((f"param_groups[{i}]['lr'] from {self._shown[i]:g} to {rates[i]:g}" for i in changed), None)

    @contextlib.contextmanager
    def as_shown(self) -> Iterator[None]:
        """Gives the optimizer the rates that the body began with, for the time of a block."""
        own = self._rates()
        try:
            for i, rate in enumerate(self._shown[: len(own)]):
                self._set(i, rate)
            yield
        finally:
            for i, rate in enumerate(own):
                self._set(i, rate)

    def show_start(self, epochs: int, coming: JobRates | None) -> None:
        """Takes the optimizer to the start of the epoch that follows so many."""
        self.show(epochs)
        if self._epochs < epochs:
            self._end_epoch(self._by_epoch)
        if coming:
            self._adopt(coming)
        self._shown, self._positions = self._rates(), self._scheduler_positions()

    def show(self, epochs: int, last: JobRates | None = None, coming: JobRates | None = None) -> None:
        """Takes the optimizer to the end of an epoch's steps. `last` and `coming` are the job's rates around it."""
        advances = [advancing(scheduler) for scheduler in self._by_step]
        for epoch in range(self._epochs, epochs):
            while self._steps < (epoch + 1) * self._steps_per_epoch:
                self._steps += 1
                for advance in advances:
                    advance(self._steps)
            if epoch + 1 < epochs:  # a continued run has trained this epoch earlier
                self._end_epoch(self._by_epoch)
        # A scheduler by epoch has yet to take its step. With both kinds, the job has no rate of that moment.
        known = coming if not self._by_epoch else None if self._by_step else last
        if known:
            self._adopt(known)
        self._shown, self._positions = self._rates(), self._scheduler_positions()

    def read(self, coming: JobRates, ends_epoch: bool) -> dict[str, float]:
        """Returns the rates that the body has chosen for the next step, or none if the job has those anyway."""
        self._check_step_schedulers()
        if ends_epoch:
            self._step_remaining_schedulers()
        rates, wanted = self._rates(), dict[str, float]()
        changed = False
        for i, tensor in self._tensors.items():
            name = _group_of(tensor, coming)
            keeps = self._agrees(i, coming[name]) if self._by_epoch else rates[i] == self._shown[i]
            rate = coming[name] if keeps else self._checked(i, rates[i])
            if wanted.setdefault(name, rate) != rate:
                raise bad_input(f"the loop gives param_groups[{i}] its own rate, but the run has joined it with others")
            changed = changed or not keeps
        self._shown, self._positions = rates, self._scheduler_positions()
        return wanted if changed else {}

    def _adopt(self, rates: JobRates) -> None:
        for i, tensor in self._tensors.items():
            if not self._agrees(i, rate := rates[_group_of(tensor, rates)]):
                self._set(i, float(f"{rate:.7g}"))

    def _check_step_schedulers(self) -> None:
        for scheduler in self._by_step:
            if _position(scheduler) != self._positions[id(scheduler)]:
                raise bad_input(
                    f"the loop steps {type(scheduler).__name__}, which the job advances after each step: remove that "
                    'call, or give schedule={"scheduler": s, "interval": "epoch"}'
                )

    def _step_remaining_schedulers(self) -> None:
        own = self._rates()
        remaining = [scheduler for scheduler in self._by_epoch if not self._was_stepped(scheduler, own)]
        if len(remaining) < len(self._by_epoch) or not remaining:
            self._end_epoch(remaining)
            return
        # Some schedulers ignore the optimizer's rate. So the body's change is applied after their step.
        changed = [i for i in self._tensors if own[i] != self._shown[i]]
        for i in changed:
            self._set(i, self._shown[i])
        self._end_epoch(remaining)
        for i in changed:
            self._set(i, self._rates()[i] * own[i] / self._shown[i] if self._shown[i] else own[i])

    def _was_stepped(self, scheduler: Any, rates: Sequence[float]) -> bool:
        position = _position(scheduler)
        return position != self._positions[id(scheduler)] if position else rates != self._shown

    def _end_epoch(self, schedulers: Sequence[Any]) -> None:
        self._epochs += 1
        for scheduler in schedulers:
            advancing(scheduler)(self._epochs)

    def _checked(self, i: int, rate: float) -> float:
        if not 0 <= rate < math.inf:
            raise bad_input(f"the loop has set the rate of param_groups[{i}] to {rate}: want 0 or more")
        if rate and self._groups and i in self._groups.without_own_options:
            raise bad_input(
                f"the loop raises the rate of param_groups[{i}] from 0, but the job has dropped the weight decay and "
                "the momentum of that idle group: start it at a tiny rate such as 1e-12"
            )
        return rate

    def _agrees(self, i: int, job_rate: float) -> bool:
        has_curve = self._by_step or self._by_epoch
        error = _CURVE_ERROR * self._groups.each[i].peak if self._groups and has_curve else 0
        return math.isclose(float(self._optimizer.param_groups[i]["lr"]), job_rate, rel_tol=_ROUNDING, abs_tol=error)

    def _rates(self) -> list[float]:
        return [float(group["lr"]) for group in self._optimizer.param_groups]

    def _set(self, i: int, rate: float) -> None:
        group = self._optimizer.param_groups[i]
        group["lr"] = group["lr"].fill_(rate) if torch.is_tensor(group["lr"]) else rate

    def _scheduler_positions(self) -> dict[int, list[int]]:
        return {id(scheduler): _position(scheduler) for scheduler in [*self._by_step, *self._by_epoch]}


def _position(scheduler: Any) -> list[int]:
    """Returns the counters that a step advances. It is empty for a scheduler that is told the epoch, as timm's are."""
    if hasattr(scheduler, "last_epoch"):
        return [scheduler.last_epoch]
    return [count for part in getattr(scheduler, "_schedulers", ()) for count in _position(part)]


def _trained_tensors(module: torch.nn.Module, optimizer: Any, template: bytes) -> dict[int, str]:
    """Returns Convoy's name of one trained tensor for each parameter group that has any, by the group's index."""
    state = module.state_dict(keep_vars=True)
    names = {id(state[key]): name for key, name in folder.names_in(template).items() if state[key].requires_grad}
    groups = enumerate(optimizer.param_groups)
    return {i: names[id(parameter)] for i, group in groups for parameter in group["params"] if id(parameter) in names}


def _group_of(tensor: str, rates: JobRates) -> str:
    """Returns the longest name that contains a tensor, as the job does."""
    while tensor not in rates:
        tensor = tensor.rpartition(".")[0]
    return tensor
