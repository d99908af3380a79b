"""Translates ReduceLROnPlateau into the keys of the plateau schedule, by reading its attributes."""

import math
import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import torch
from torch.optim.lr_scheduler import ReduceLROnPlateau

from .._notices import note
from . import schedules
from .schedules import KEEP_THE_LOOP, Recording, refusal

# The metrics that a `monitor` such as "val_acc" can name after its split, with the mode in which each improves.
_MONITORED = {
    "loss": ("loss", "min"),
    "acc": ("accuracy", "max"),
    "accuracy": ("accuracy", "max"),
    "balanced_acc": ("balanced_accuracy", "max"),
    "balanced_accuracy": ("balanced_accuracy", "max"),
    "macro_f1": ("macro_f1", "max"),
    "micro_f1": ("micro_f1", "max"),
    "mae": ("mae", "min"),
    "rmse": ("rmse", "min"),
    "r2": ("r2", "max"),
}
_MONITOR = re.compile(r"(?:avg_|mean_)?(val|valid|validation|train|training)_(.+?)(?:_epoch)?")
# Other options of Lightning's dict must have these values, or else no effect on the rates.
_PLAIN_OPTIONS = {"interval": "epoch", "frequency": 1}
_WITHOUT_EFFECT = ("scheduler", "monitor", "name", "strict", "reduce_on_plateau")


def find(value: Any, optimizer: torch.optim.Optimizer, typed_metric: str | None) -> "Plateau | None":
    """Returns the translation if the value of `schedule=` is one ReduceLROnPlateau, perhaps in a dict or a list."""
    if isinstance(value, list | tuple) and len(value) == 1:
        value = value[0]
    options = value if isinstance(value, Mapping) else {"scheduler": value}
    if not isinstance(options.get("scheduler"), ReduceLROnPlateau):
        return None
    return Plateau(options, optimizer, typed_metric)


class Plateau:
    """`typed_metric` is the user's own value of schedule.metric, which overrules the scheduler's mode and monitor."""

    def __init__(self, options: Mapping[str, Any], optimizer: torch.optim.Optimizer, typed_metric: str | None) -> None:
        self._scheduler, self._optimizer = options["scheduler"], optimizer
        _check(self._scheduler, options, optimizer)
        monitor = options.get("monitor") or getattr(self._scheduler, "monitor", None)  # Lightning's subclass has one
        self._guessed = not (typed_metric or monitor)
        if self._guessed:
            monitor = "val_loss" if self._scheduler.mode == "min" else "val_acc"
        self._metric = typed_metric or _metric(self._scheduler, str(monitor))

    def record(self) -> Recording:
        """Returns the groups' rates before any reduction, and their lowest rates."""
        floors = self._scheduler.min_lrs
        if len(floors) != len(self._optimizer.param_groups):  # the script has added a group since
            if getattr(self._scheduler, "default_min_lr", None) is None:
                raise refusal(self._scheduler, "it lacks a min_lr for some parameter group: make it after all groups")
            floors = [self._scheduler.default_min_lr] * len(self._optimizer.param_groups)
        recording = schedules.constant(self._optimizer)
        if len({float(momenta[0]) for momenta in recording.momenta}) > 1:
            cause = "a plateau schedule needs the same momentum in all parameter groups"
            raise refusal(self._scheduler, f"{cause}: make them equal, or {KEEP_THE_LOOP}")
        return replace(recording, min_rates=[float(floor) for floor in floors])

    def schedule_keys(self, min_lr: float) -> dict[str, Any]:
        s = self._scheduler
        own = {"type": "plateau", "metric": self._metric, "factor": float(s.factor), "patience": int(s.patience)}
        own |= {"threshold": float(s.threshold), "threshold_mode": s.threshold_mode, "cooldown": int(s.cooldown)}
        own |= {"min_lr": min_lr, "epsilon": float(s.eps)}
        return {f"schedule.{key}": value for key, value in own.items()}

    def tell(self) -> None:
        """Says which metric the job follows, since Convoy cannot see what the loop passed to step()."""
        s, name = self._scheduler, type(self._scheduler).__name__
        followed = f"each epoch's validation {self._metric}"
        if self._metric == "train_loss":
            followed = "each epoch's mean training loss"
        if s.threshold_mode == "abs" and self._metric.endswith(("accuracy", "f1")):
            followed += f"; that goes from 0 to 1, so the threshold is {100 * s.threshold:g} percentage points"
        other = 'if the loop gave step() another value, name it: schedule={"scheduler": s, "monitor": "train_loss"}'
        note("schedule", f"{name} follows {followed}", self._guessed * other)
        if math.isfinite(s.best):
            note(
                "used_scheduler",
                f"{name} has seen results before, but the job starts without them, at the optimizer's current rates",
            )


def _check(scheduler: Any, options: Mapping[str, Any], optimizer: torch.optim.Optimizer) -> None:
    if scheduler.optimizer is not optimizer:
        raise refusal(scheduler, "it belongs to another optimizer: make it with the one in optimizer=")
    for name in ("step", "is_better", "_is_better", "_reduce_lr", "in_cooldown"):
        overridden = getattr(type(scheduler), name, None) is not getattr(ReduceLROnPlateau, name, None)
        if overridden or name in vars(scheduler):
            raise refusal(scheduler, f"it has its own {name}: give a plain ReduceLROnPlateau, or {KEEP_THE_LOOP}")
    for key, value in options.items():
        if key not in _WITHOUT_EFFECT and value != _PLAIN_OPTIONS.get(key):
            cause = "a plateau schedule advances once after each epoch"
            raise refusal(scheduler, f"{cause}: leave out {key}={value!r}, or {KEEP_THE_LOOP}")


def _metric(scheduler: Any, monitor: str) -> str:
    """Returns Convoy's name of a monitored metric."""
    found = _MONITOR.fullmatch(re.sub(r"[^a-z0-9]+", "_", monitor.lower()))
    metric, mode = _MONITORED.get(found[2] if found else "", (None, None))
    if found and found[1].startswith("train"):
        metric = "train_loss" if metric == "loss" else None
    if metric is None:
        known = ", ".join(["train_loss", *dict.fromkeys(f"val_{name}" for name, _ in _MONITORED.values())])
        cause = f"a job does not measure the monitor {monitor!r}"
        raise refusal(scheduler, f"{cause}: name one of {known}, or {KEEP_THE_LOOP}")
    if mode != scheduler.mode:
        cause = f"its mode {scheduler.mode!r} would take a worse {monitor} for an improvement"
        raise refusal(scheduler, f"{cause}: give mode={mode!r}, or {KEEP_THE_LOOP}")
    return metric
