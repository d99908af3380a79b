"""Lets `optimizer=` and `schedule=` take a script's objects.

optimizer_types  translates the optimizer's class and options
schedules        records the rates and momenta of a copy, which rehearsal makes; intervals says how often it advances
plateau          reads the settings of ReduceLROnPlateau, whose rates cannot be recorded
groups           writes the recording as keys, with the pieces from curves
"""

from collections.abc import Mapping, Sequence
from typing import Any

import torch

from .. import _child, _flags
from .._errors import bad_input
from .._notices import note
from .._torch import folder
from . import optimizer_types, plateau, schedules
from .groups import Group, Groups


class Update:
    """How a script updates its module. Making one refuses all that can be known without the data."""

    def __init__(self, optimizer: Any, schedule: Any, flags: Mapping[str, Any]) -> None:
        if isinstance(optimizer, type):
            raise bad_input(f"optimizer= takes an object, not a class: give {optimizer.__name__}(net.parameters())")
        self._optimizer, self._keys = optimizer, optimizer_types.shared_keys(optimizer)
        if _flags.typed(flags, "effort", "effort"):
            raise bad_input("effort= chooses the optimizer and the schedule: leave out effort=, or those objects")
        self._module: torch.nn.Module = flags["model"]
        self._indices = _group_indices(optimizer, self._module)
        epochs = _flags.typed(flags, "epochs", "epochs") or ""
        if schedule is not None and not (epochs.isdecimal() and int(epochs)):
            raise bad_input("a scheduler does not tell how long its script trains: give epochs=, as a whole number")
        self._plateau = plateau.find(schedule, optimizer, _flags.typed(flags, "schedule.metric"))
        recorded = schedule is not None and self._plateau is None
        self.schedule = schedules.Schedule(schedule, optimizer, int(epochs)) if recorded else None
        waits = self.schedule is not None and self.schedule.needs_steps()
        self.groups = None if waits else self._record([1])

    def set_steps(self, steps: int) -> None:
        """Takes the length of the training loader. For other data, the program counts the steps later."""
        self.groups = self.groups or self._record([max(1, steps)])

    def frozen(self) -> frozenset[str]:
        """Names the parameters of the submodules in which the optimizer trains nothing."""
        return frozenset(
            name
            for path, part in self._module.named_modules(remove_duplicate=False)
            if not any(id(p) in self._indices and p.requires_grad for p in part.parameters(recurse=False))
            for name, _ in part.named_parameters(path, recurse=False)
        )

    def with_keys(
        self, flags: Mapping[str, Any], template: bytes, submit: bool, separate_groups: bool
    ) -> dict[str, Any]:
        """Adds the job keys to flags that name the converted module and the data."""
        groups = self.groups = self.groups or self._record(_count_steps(flags, submit, self._keys["type"]))
        if separate_groups:
            groups.separate()
        own = self._keys | {"lr": groups.main.peak, "weight_decay": groups.main.weight_decay}
        momentum = "beta1" if "betas" in self._optimizer.defaults else "momentum"
        own[momentum] = groups.momentum
        if not groups.momentum:
            own.pop("dampening", None)  # PyTorch ignores it then
        keys = {f"optimizer.{key}": value for key, value in own.items()}
        momenta = groups.momentum_varies and not _flags.typed(flags, "momentum", f"optimizer.{momentum}")
        if self.schedule or momenta:
            keys |= groups.schedule_keys(momenta)
        if self._plateau:
            keys |= self._plateau.schedule_keys(groups.main.min_lr)
            if _flags.typed(flags, "schedule.type") in (None, "plateau"):
                self._plateau.tell()
        keys["parameter_groups"] = groups.entries(self._tensors(groups, template, flags), momenta) or None
        if self.schedule and not _flags.typed(flags, "schedule", "schedule.type", "schedule.curve"):
            note("schedule", self.schedule.describe(groups.shares * _peak(flags, groups)), self.schedule.alternative())
        if any(state and float(state.get("step", 1)) for state in self._optimizer.state.values()):
            note(
                "used_optimizer",
                "the optimizer has taken steps before, but the job starts with its momenta and step count at 0",
            )
        return _flags.with_settings(flags, keys)

    def _record(self, steps: Sequence[int]) -> Groups:
        recording = self.schedule.record(steps) if self.schedule else schedules.constant(self._optimizer)
        groups = Groups(self._optimizer, self._plateau.record() if self._plateau else recording)
        if groups.momentum_varies and self._keys["type"] == "nadam":
            raise schedules.refusal(self._optimizer, "its beta1 varies: keep it constant, as cycle_momentum=False does")
        return groups

    def _tensors(self, groups: Groups, template: bytes, flags: Mapping[str, Any]) -> dict[str, Group]:
        """Returns the groups by Convoy's names of the tensors. Frozen ones need none, unless freeze= replaces them."""
        state = self._module.state_dict(keep_vars=True)
        frozen = frozenset() if _flags.typed(flags, "freeze", "model.freeze") else self.frozen()
        left_out = {id(self._module.get_parameter(name)) for name in frozen}
        return {
            name: groups.each[self._indices[id(p)]] if id(p) in self._indices else groups.resting
            for key, name in folder.names_in(template).items()
            if isinstance(p := state[key], torch.nn.Parameter) and id(p) not in left_out
        }


def _group_indices(optimizer: torch.optim.Optimizer, module: torch.nn.Module) -> dict[int, int]:
    """Returns the index of each parameter's group, by the parameter's id."""
    pairs = [(id(p), i) for i, group in enumerate(optimizer.param_groups) for p in group["params"]]
    indices = dict(pairs)
    if foreign := len(indices.keys() - map(id, module.parameters())):
        cause = f"{foreign} of its {len(indices)} tensors are not parameters of model="
        raise schedules.refusal(optimizer, cause + ": make it from that module, after replacing any layers")
    if len(pairs) > len(indices):
        raise schedules.refusal(optimizer, "it has a parameter twice, and would update it twice: list each one once")
    if not any(p.requires_grad and id(p) in indices for p in module.parameters()):
        raise schedules.refusal(optimizer, "none of its parameters requires a gradient: call requires_grad_() on some")
    return indices


def _peak(flags: Mapping[str, Any], groups: Groups) -> float:
    try:
        return float(_flags.typed(flags, "lr", "optimizer.lr") or groups.main.peak)
    except ValueError:  # the program reports it
        return groups.main.peak


def _count_steps(flags: Mapping[str, Any], submit: bool, kind: str) -> list[int]:
    """Asks the program. Some types of optimizers need a rate, whose value does not affect the steps."""
    plain = _flags.with_settings(flags, {"optimizer.type": kind, "optimizer.lr": 1})
    return list(_child.call("module steps", flags=plain | {"submit": submit}))
