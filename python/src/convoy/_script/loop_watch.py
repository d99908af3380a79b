"""Watches the calls in the body of an epoch loop whose effects a comparison after the body would miss or misread.

It uses sys.monitoring, so the script's objects stay as they are, and can still be copied and pickled.
"""

import gc
import inspect
import sys
from collections.abc import Iterator
from types import CodeType, FrameType
from typing import Any

import torch
from torch.optim.lr_scheduler import LRScheduler

from .._errors import Error
from .._torch import modes

_SETS_MODE = torch.nn.Module.train.__code__
_RUNS_MODULE = torch.nn.Module._call_impl.__code__
_ADDS_GROUP = inspect.unwrap(torch.optim.Optimizer.add_param_group).__code__


class BodyWatch:
    """Records one body at a time, between `start` and `stop`. `resting` has the layers that the job keeps in eval mode."""

    def __init__(self, module: torch.nn.Module, optimizer: Any, resting: frozenset[str]) -> None:
        self._module, self._optimizer, self._resting = module, optimizer, resting
        self._names = {id(part): name for name, part in module.named_modules()}
        self._schedulers = _schedulers_of(optimizer) if optimizer else []
        self._steps = set(_step_methods([*map(type, self._schedulers), *_subclasses(LRScheduler)]))
        self._has_run_a_module = False  # in any body
        self._forget(0)

    def _forget(self, epoch: int) -> None:
        self._epoch = epoch
        self._rates_at_step: list[float] | None = None  # when the body has first stepped a scheduler
        self._optimizers: list[Any] = []  # that have got a parameter group
        self._setting_mode: FrameType | None = None  # the last outermost call of train()
        self._at_start = self._in_eval_mode()
        self._training_states: list[
            frozenset[str]
        ] = []  # the layers in eval mode, whenever the module was set to train
        self._stopped: set[str] = set()  # by calls of eval() on submodules
        self._has_called_eval = False  # on the whole module

    @property
    def codes(self) -> set[CodeType]:
        return {_SETS_MODE, _ADDS_GROUP, *self._steps} | (set() if self._has_run_a_module else {_RUNS_MODULE})

    def start(self, epoch: int) -> None:
        self._forget(epoch)
        _monitor.add(self)

    def stop(self) -> None:
        _monitor.remove(self)
        self._note_training_state()
        self._setting_mode = None

    def see(self, call: FrameType) -> None:
        if call.f_code is _RUNS_MODULE:
            self._has_run_a_module = True
            _monitor.update()
        elif call.f_code is _SETS_MODE:
            self._see_mode(call)
        elif call.f_code is _ADDS_GROUP:
            self._optimizers.append(_receiver(call))
        elif self._optimizer and self._rates_at_step is None and self._follows_training(call):
            self._rates_at_step = self._rates()

    def rates_before_training(self) -> list[float]:
        """Returns the rates at the last moment of the body that may precede the epoch's training."""
        return self._rates() if self._rates_at_step is None else self._rates_at_step

    def has_new_optimizer(self) -> bool:
        others = [other for other in self._optimizers if other is not self._optimizer]
        trained = {id(p) for other in others for group in other.param_groups for p in group["params"]}
        return bool(trained) and any(id(p) in trained for p in self._module.parameters())

    def change_of_mode(self) -> str | None:
        """Describes a mode that the body may have set for training, and that the job does not have."""
        if stopped := self._stopped.union(*self._training_states) - self._resting:
            return f"puts model.{min(stopped)} into eval mode"
        if self._training_states and self._resting not in self._training_states:
            return f"takes model.{min(self._resting - self._training_states[0])} out of eval mode"
        is_unexplained = self._has_called_eval and not self._module.training and not self._has_run_a_module
        if is_unexplained and self._in_eval_mode() - self._resting:
            return "calls eval() without evaluating the module"
        return None

    def _see_mode(self, call: FrameType) -> None:
        mode = call.f_locals["mode"]
        calls = [frame for frame in _stack(call) if frame.f_code.co_name == "train"]
        outermost = next((frame for frame in reversed(calls) if id(_receiver(frame)) in self._names), None)
        if outermost is None or outermost is self._setting_mode:
            return
        part = _receiver(outermost)
        if part is self._module:
            self._note_training_state()
            self._has_called_eval |= not mode
        elif not mode and not self._has_called_eval:  # an earlier body may have left the whole module in eval mode
            self._stopped |= {self._names.get(id(x), "") for x in part.modules() if modes.depends_on_mode(x)}
        self._setting_mode = outermost

    def _note_training_state(self) -> None:
        if self._module.training and ((state := self._in_eval_mode()) != self._at_start or self._setting_mode):
            self._training_states.append(state)

    def _follows_training(self, call: FrameType) -> bool:
        """PyTorch asks for step() after the epoch's batches. But step(epoch) gives the rate of this very epoch."""
        scheduler, arguments = _receiver(call), call.f_locals
        is_own = getattr(scheduler, "optimizer", None) is self._optimizer or any(
            x is scheduler for x in self._schedulers
        )
        is_inner = any(f.f_code in self._steps or f.f_code.co_name == "_initial_step" for f in _stack(call.f_back))
        if not is_own or is_inner:
            return False
        has_result = arguments.get("metric") is not None or arguments.get("metrics") is not None
        return has_result or not (isinstance(told := arguments.get("epoch"), int | float) and told <= self._epoch)

    def _rates(self) -> list[float]:
        return [float(group["lr"]) for group in self._optimizer.param_groups]

    def _in_eval_mode(self) -> frozenset[str]:
        return modes.in_eval_mode(self._module)


def _stack(frame: FrameType | None) -> Iterator[FrameType]:
    while frame:
        yield frame
        frame = frame.f_back


def _receiver(call: FrameType) -> Any:
    """Returns the first argument of a call."""
    return call.f_locals.get(call.f_code.co_varnames[0]) if call.f_code.co_argcount else None


def _schedulers_of(optimizer: Any) -> list[Any]:
    """Returns the objects that hold an optimizer and have a method `step`. The loop is not given all of them."""
    holders = gc.get_referrers(optimizer, optimizer.param_groups)
    holders += gc.get_referrers(*(holder for holder in holders if type(holder) is dict))  # of attributes
    return [x for x in holders if hasattr(type(x), "step") and not issubclass(type(x), torch.optim.Optimizer)]


def _subclasses(kind: type) -> list[type]:
    direct: list[type] = kind.__subclasses__()
    return [kind, *(inner for subclass in direct for inner in _subclasses(subclass))]


def _step_methods(kinds: list[type]) -> Iterator[CodeType]:
    for kind in kinds:
        if code := getattr(inspect.unwrap(getattr(kind, "step", len)), "__code__", None):
            yield code


class _Monitor:
    """Shares one of sys.monitoring's six tool IDs among the bodies that run, and holds it only meanwhile."""

    def __init__(self) -> None:
        self._watches: list[BodyWatch] = []
        self._codes: set[CodeType] = set()
        self._tool = 0

    def add(self, watch: BodyWatch) -> None:
        if not self._watches:
            free = [tool for tool in (3, 4, 5, 2, 1, 0) if sys.monitoring.get_tool(tool) is None]
            if not free:
                raise Error("debuggers or profilers use all of sys.monitoring, which the loop needs: turn one off")
            self._tool = free[0]
            sys.monitoring.use_tool_id(self._tool, "convoy")
            sys.monitoring.register_callback(self._tool, sys.monitoring.events.PY_START, self._on_call)
        self._watches.append(watch)
        self.update()

    def remove(self, watch: BodyWatch) -> None:
        if watch in self._watches:
            self._watches.remove(watch)
            self.update()
            if not self._watches:
                sys.monitoring.free_tool_id(self._tool)

    def update(self) -> None:
        wanted = {code for watch in self._watches for code in watch.codes}
        for code in wanted ^ self._codes:
            sys.monitoring.set_local_events(self._tool, code, sys.monitoring.events.PY_START * (code in wanted))
        self._codes = wanted

    def _on_call(self, code: CodeType, _: int) -> None:
        for watch in list(self._watches):
            if code in watch.codes:
                watch.see(sys._getframe(1))


_monitor = _Monitor()
