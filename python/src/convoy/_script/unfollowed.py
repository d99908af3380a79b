"""Finds the changes of a script's objects that a running job cannot follow.

The job has translated the objects once. So an epoch loop describes them before its body and after it, and compares.
"""

import dis
import functools
import math
import re
import types
import zlib
from collections.abc import Iterator, Mapping
from typing import Any

import torch
from torch.utils import data

from .. import _arrays, _reachable

# A description has the values that the job depends on, by the expression that a user would write for each.
Description = dict[str, Any]
_Entries = Iterator[tuple[str, Any]]

# Longer lists of objects, and arrays with more values, hold examples. Only their size is described, which keeps a check
# cheap.
_MAX_ITEMS, _MAX_VALUES = 1024, 1 << 20
_MAX_DEPTH = 8
_PLAIN = (bool, int, float, str)
_REPLACEABLE = (torch.nn.Module, data.DataLoader, data.Dataset)
_DATASET_PARTS = re.compile(r"transform|aug|tfm|^datasets?$|^tensors$", re.IGNORECASE)


def describe(module: torch.nn.Module, optimizer: Any, examples: Any) -> Description:
    """Describes the module without its weights, the optimizer without its rates, and the value of `data=`."""
    found = dict(_module(module))
    if optimizer is not None:
        found |= _optimizer(optimizer)
    return found | dict(_object("data", examples, _MAX_DEPTH))


def first_change(before: Description, after: Description) -> str | None:
    """Names a value that differs. Attributes that come or go are caches, such as the results of a forward pass."""
    for name, old in before.items():
        if (new := after.get(name, old)) != old:
            shows_values = isinstance(old, _PLAIN) and isinstance(new, _PLAIN)
            return f"{name} from {old!r} to {new!r}" if shows_values else name
    return None


class Variables:
    """The variables of a script that hold its module, its loss or its training loader."""

    def __init__(self, script: types.FrameType, module: torch.nn.Module, loss: Any, examples: Any) -> None:
        self._script = script
        splits = list(examples.values()) if isinstance(examples, Mapping) else examples
        splits = splits if isinstance(splits, list | tuple) and len(splits) <= 3 else [splits]
        training = [examples.get("train")] if isinstance(examples, Mapping) else splits[:1]
        self._known = [module, loss, *splits]
        values = self._values()
        self._holders = [
            (kind, [name for name, value in values.items() if value is x and not name.startswith("_")])
            for x in (module, loss, *training)
            for kind in _REPLACEABLE
            if isinstance(x, kind)
        ]

    def first_replaced(self) -> str | None:
        """Names a variable whose object has given way to another of its kind, in all variables that held it.

        A script may reuse a variable for another kind of value or for another of the job's loaders, and may keep a
        second name such as best_model.
        """
        values = self._values()
        for kind, names in self._holders:
            now = [values.get(name) for name in names]
            if now and all(isinstance(x, kind) and not any(x is known for known in self._known) for x in now):
                return names[0]
        return None

    def _values(self) -> dict[str, Any]:
        return {**self._script.f_globals, **self._script.f_locals}


def _module(module: torch.nn.Module) -> _Entries:
    for name, parameter in module.named_parameters("model"):
        yield f"{name}.requires_grad", parameter.requires_grad
        yield f"the hooks of {name}", [len(parameter._backward_hooks or ())]
    for name, part in module.named_modules(prefix="model"):
        yield f"the submodules of {name}", [id(child) for child in part.children()]
        yield f"the parameters of {name}", [id(parameter) for parameter in part.parameters(recurse=False)]
        if not type(part).__module__.startswith("torch."):
            yield from _object(f"{name}.forward", type(part).forward, 0)
        makes_lazy = getattr(getattr(part, "_initialize_hook", None), "id", None)
        yield f"the hooks of {name}", [len({*part._forward_pre_hooks, *part._forward_hooks} - {makes_lazy})]
        # loop_watch follows the mode. Some modules store a batch's size in their forward pass.
        skipped = {"training"} | _stored_attributes(getattr(type(part).forward, "__code__", None))
        kinds = _PLAIN if makes_lazy is None else (bool, float)  # a lazy layer's first call sets its sizes
        settings = {key: value for key, value in vars(part).items() if isinstance(value, kinds)}
        yield from ((f"{name}.{key}", value) for key, value in settings.items() if key not in skipped and key[0] != "_")


@functools.cache
def _stored_attributes(code: types.CodeType | None) -> frozenset[str]:
    return frozenset(
        step.argval for step in (dis.get_instructions(code) if code else ()) if step.opname == "STORE_ATTR"
    )


def _optimizer(optimizer: torch.optim.Optimizer) -> _Entries:
    yield "the number of parameter groups", len(optimizer.param_groups)
    yield "the optimizer's state", [id(optimizer.state)]
    for i, group in enumerate(optimizer.param_groups):
        yield f"the parameters of param_groups[{i}]", [id(parameter) for parameter in group["params"]]
        for key in optimizer.defaults:
            if key != "lr" and key in group:
                yield from _object(f"param_groups[{i}][{key!r}]", group[key], _MAX_DEPTH)


def _object(name: str, value: Any, depth: int) -> _Entries:
    if value is None or isinstance(value, _PLAIN):
        yield name, "NaN" if isinstance(value, float) and math.isnan(value) else value  # NaN differs from itself
    elif isinstance(value, types.FunctionType | types.MethodType):
        yield name, [value.__code__]
        function: Any = getattr(value, "__func__", value)
        read = _reachable.variables(function)
        yield from ((f"{name}'s variable {key}", item) for key, item in read.items() if isinstance(item, _PLAIN))
    elif hasattr(value, "shape") and hasattr(value, "tolist"):
        is_small = torch.Size(value.shape).numel() <= _MAX_VALUES and _arrays.is_array(value)
        content = zlib.crc32(_arrays.as_numpy(value).tobytes()) if is_small else getattr(value, "_version", 0)
        yield name, [tuple(value.shape), content]
    elif _is_list_of_numbers(value):
        yield name, [repr(value)]
    elif isinstance(value, list | tuple):
        yield name, [len(value)]
        for i, item in enumerate(value if len(value) <= _MAX_ITEMS and depth else ()):
            yield from _object(f"{name}[{i}]", item, depth - 1)
    elif isinstance(value, Mapping) and depth == _MAX_DEPTH:  # the splits; an object's own dicts are caches
        for key, item in value.items():
            yield from _object(f"{name}[{key!r}]", item, depth - 1)
    else:
        settings = _settings(value) if depth else {}
        yield name, [type(value)]
        if _is_dataset(value):
            yield (
                f"the attributes of {name}",
                sorted(k for k, x in settings.items() if callable(x) or isinstance(x, _PLAIN)),
            )
            yield from _object(f"{name}.__getitem__", type(value).__getitem__, 0)
        elif isinstance(value, data.Sampler):
            yield from _object(f"{name}.__iter__", type(value).__iter__, 0)
        for key, item in settings.items():
            yield from _object(f"{name}.{key}", item, depth - 1)


def _settings(value: Any) -> dict[str, Any]:
    """Returns the attributes of an object that configure it."""
    if isinstance(value, type | types.ModuleType):
        return {}
    own = {key: item for key, item in getattr(value, "__dict__", {}).items() if not key.startswith("_")}
    if isinstance(value, torch.nn.Module):
        own |= dict(value.named_buffers(recurse=False)) | dict(value.named_children())
        del own["training"]
    elif isinstance(value, data.DataLoader):
        own = {key: own[key] for key in ("batch_size", "batch_sampler", "collate_fn", "dataset")}
    elif isinstance(value, data.Sampler):  # the translation has tried set_epoch for all epochs
        skipped = {"data_source", "dataset", *(["epoch"] if hasattr(value, "set_epoch") else [])}
        own = {key: item for key, item in own.items() if key not in skipped}
    elif _is_dataset(value):
        own = {key: item for key, item in own.items() if _DATASET_PARTS.search(key) or not _may_be_cache(item)}
    return own


def _is_dataset(value: Any) -> bool:
    return hasattr(type(value), "__getitem__") and not callable(value)


def _may_be_cache(value: Any) -> bool:
    """A Dataset may fill containers and open files when it is read. It does not change its numbers and its labels."""
    is_labels = _is_list_of_numbers(value) or getattr(value, "ndim", 0) in (1, 2)
    return not (isinstance(value, _PLAIN) or callable(value) or is_labels)


def _is_list_of_numbers(value: Any) -> bool:
    return isinstance(value, list) and 0 < len(value) <= _MAX_VALUES and isinstance(value[0], int | float)
