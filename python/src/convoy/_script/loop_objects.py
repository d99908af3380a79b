"""A script's module and optimizer while its epoch loop runs. Only a loop with a module imports this, and so torch."""

import contextlib
from collections.abc import Mapping
from types import FrameType
from typing import Any

import torch
from torch.optim import lr_scheduler

from .._errors import bad_input
from .._module import widths
from .._torch import folder, modes
from . import losses, unfollowed
from .loop_rates import JobRates, LoopRates
from .loop_watch import BodyWatch
from .optimizers import Update

_OWN_PLATEAU = "the job's plateau schedule would ignore the optimizer's rates: step a ReduceLROnPlateau in the loop"


def split_schedule(value: Any) -> tuple[Any, list[Any]]:
    """Returns the value of `schedule=` without the schedulers that follow a metric, and those. The body steps them."""
    items = value if isinstance(value, list | tuple) else [value]
    schedulers = [item.get("scheduler") if isinstance(item, Mapping) else item for item in items]
    plateaus = [scheduler for scheduler in schedulers if isinstance(scheduler, lr_scheduler.ReduceLROnPlateau)]
    if not plateaus:
        return value, []
    return [
        item for item, scheduler in zip(items, schedulers, strict=True) if scheduler not in plateaus
    ] or None, plateaus


def check_rates(flags: Mapping[str, Any]) -> None:
    """Refuses the keywords with which the rates of an optimizer object and those of the job would disagree."""
    optimizer, schedule = flags.get("optimizer"), flags.get("schedule")
    if not isinstance(optimizer, torch.optim.Optimizer) or flags.get("resume") is not None:
        return
    if schedule == "plateau":
        raise bad_input(_OWN_PLATEAU)
    if flags.get("lr") is not None and not isinstance(schedule, str | None):
        raise bad_input("the loop takes its rates from the optimizer and its scheduler: leave out lr=")
    if schedule is None and not any(group["lr"] for group in optimizer.param_groups):
        raise bad_input(
            "the optimizer starts at the rate 0, but a job scales its first rates: give a scheduler that warms up "
            "from 0 as schedule= too, or start at a tiny rate such as 1e-12"
        )


class LoopObjects:
    """Updates the objects before the loop's body, and reads them after it."""

    def __init__(self, keywords: Mapping[str, Any], template: bytes, update: Update | None) -> None:
        module = keywords["model"]
        if missing := folder.names_in(template).keys() - module.state_dict().keys():
            raise bad_input(f"model= has no {min(missing)}: give the module that the run was started with")
        self._module: torch.nn.Module = module
        self._optimizer: Any = None if isinstance(keywords.get("optimizer"), str) else keywords.get("optimizer")
        self._data, self._loss = keywords.get("data"), keywords.get("loss")
        self._formula = losses.formula(self._loss, widths(module))
        self._plateaus = split_schedule(keywords.get("schedule"))[1]
        self._template = template
        self._rates = LoopRates(module, self._optimizer, template, update) if self._optimizer else None
        resting = folder.resting_in(template)
        if resting is None:
            resting = modes.in_eval_mode(module) if module.training else frozenset()
        self._resting = resting
        self._watch = BodyWatch(module, self._optimizer, resting)
        self._variables: unfollowed.Variables | None = None
        self._remember()

    def show_end(
        self, state: Mapping[str, torch.Tensor], epochs: int, last: JobRates | None, coming: JobRates | None
    ) -> None:
        """Copies an epoch's weights into the module's own tensors, and sets the rates as LoopRates.show does."""
        self._module.load_state_dict(state)
        if self._rates:
            self._rates.show(epochs, last, coming)
        self._remember()

    def show_start(self, state: Mapping[str, torch.Tensor] | None, epochs: int, coming: JobRates | None) -> None:
        """Is `show_end` for a run that continues with the top of an epoch."""
        if state is not None:
            self._module.load_state_dict(state)
        if self._rates:
            self._rates.show_start(epochs, coming)
        self._remember()

    def watch(self, epoch: int, script: FrameType) -> None:
        """Begins a body, which runs in the frame `script`."""
        self._variables = unfollowed.Variables(script, self._module, self._loss, self._data)
        self._watch.start(epoch)

    def stop_watching(self) -> None:
        self._watch.stop()

    def unplaced_change(self) -> str | None:
        """Describes a change whose effect depends on whether the body has made it before or after the training."""
        if self._rates and (change := self._rates.first_difference(self._watch.rates_before_training())):
            return f"changes {change}"
        return self._watch.change_of_mode()

    def check_body(self, may_load_weights: bool = False) -> None:
        """Raises BadInput if the body has changed something that the job cannot follow."""
        self.check_replacements()
        if change := self._change_of_settings() if may_load_weights else self._change():
            raise bad_input(f"the loop has changed {change}, but a running job can only take new learning rates")

    def check_replacements(self) -> None:
        if self._watch.has_new_optimizer():
            raise bad_input("the loop has made another optimizer for the module, but a running job keeps its own")
        if name := self._variables and self._variables.first_replaced():
            raise bad_input(f"the loop has given {name} another object, but a running job keeps the first one")

    def check_end_of_epoch(self) -> None:
        if self._plateaus and [scheduler.last_epoch for scheduler in self._plateaus] == self._plateau_epochs:
            raise bad_input("ReduceLROnPlateau needs its metric: call scheduler.step(metric) in the loop")
        if name := self._changed_tensor(dict(self._module.named_buffers())):
            raise bad_input(
                f"the loop has changed {name}, but a running job keeps its own statistics: "
                "call eval() on the module before you evaluate it"
            )

    def check_start_of_epoch(self) -> None:
        """Raises BadInput unless the module is ready to train as the job does."""
        self.check_training_mode()
        if name := min(modes.in_eval_mode(self._module) ^ self._resting, default=None):
            mode = "training" if name in self._resting else "eval"
            raise bad_input(
                f"the loop has put model.{name} into {mode} mode, but a running job keeps each layer's mode"
            )
        if name := self._changed_tensor(dict(self._module.named_buffers())):
            raise bad_input(f"the loop has changed {name}, but a running job keeps its own statistics")

    def check_training_mode(self) -> None:
        if not self._module.training and modes.in_eval_mode(self._module) - self._resting:
            raise bad_input("the module is in eval mode, in which a job does not train: call train() on it first")

    def differs_from_job(self) -> bool:
        """Reports whether translating the objects again could give another job, apart from their rates."""
        has_other_modes = self._module.training and modes.in_eval_mode(self._module) != self._resting
        return has_other_modes or bool(self._change() or self._changed_tensor(dict(self._module.named_buffers())))

    def with_shown_rates(self) -> contextlib.AbstractContextManager[None]:
        return self._rates.as_shown() if self._rates else contextlib.nullcontext()

    def new_rates(self, coming: JobRates | None, ends_epoch: bool) -> dict[str, float]:
        """Returns what LoopRates.read does. Call it with `ends_epoch` once after each body."""
        if self._rates is None or len(self._optimizer.param_groups) < self._group_count:  # check_body names that
            return {}
        if coming is None:
            raise bad_input(_OWN_PLATEAU)
        return self._rates.read(coming, ends_epoch)

    def change_outside_loop(self) -> str | None:
        """Names what has changed since the objects were translated, or since their loop was left."""
        keeps_rates = self._rates is None or self._rates.are_unchanged()
        return self._change() or (None if keeps_rates else "the optimizer's rates")

    def _remember(self) -> None:
        self._description = self._describe()
        tensors = [*self._module.named_parameters(), *self._module.named_buffers()]
        self._tensors = {name: x.detach().clone() for name, x in tensors if not torch.nn.parameter.is_lazy(x)}
        self._plateau_epochs = [scheduler.last_epoch for scheduler in self._plateaus]
        self._group_count = len(self._optimizer.param_groups) if self._optimizer else 0

    def _describe(self) -> unfollowed.Description:
        description = unfollowed.describe(self._module, self._optimizer, self._data)
        if self._rates and self._rates.steps_momentum():
            return {name: x for name, x in description.items() if not name.endswith(("['momentum']", "['betas'][0]"))}
        return description

    def _change(self) -> str | None:
        if change := self._change_of_settings():
            return change
        name = self._changed_tensor(dict(self._module.named_parameters()))
        return name and f"the module's weights ({name})"

    def _change_of_settings(self) -> str | None:
        if change := unfollowed.first_change(self._description, self._describe()):
            return change
        return "what the loss computes" if losses.formula(self._loss, widths(self._module)) != self._formula else None

    def _changed_tensor(self, tensors: Mapping[str, torch.Tensor]) -> str | None:
        """Compares the values, because a change through `.data` leaves a tensor's version as it is."""
        known = ((name, x, self._tensors[name]) for name, x in tensors.items() if name in self._tensors)
        return next((name for name, x, old in known if not torch.equal(x.detach().to(old), old)), None)
