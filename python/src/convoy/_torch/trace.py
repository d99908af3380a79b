"""Records a module's operators with torch.export, and applies the rule of each."""

import contextlib
import gc
import io
import logging
import operator
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

import torch
from torch.utils import _pytree as pytree

from .._errors import Unsupported
from . import operators  # noqa: F401 (it enters its rules)
from .arithmetic import Mask, Uniform
from .graph import Node, Shape, Site, Weight, ancestors
from .maps import Maps
from .private_copy import BATCH, failure
from .table import RULES, Call

# These operators only move elements.
_VIEWS = {
    *("view", "unsafe_view", "reshape", "view_as", "reshape_as", "flatten", "unflatten", "squeeze", "unsqueeze"),
    *("slice", "narrow", "select", "chunk", "split", "split_with_sizes", "tensor_split", "unbind", "index_select"),
    *("permute", "transpose", "swapaxes", "movedim", "channel_shuffle", "flip", "roll", "index"),
    *("expand", "expand_as", "repeat"),
}
_COPIES = {"contiguous", "clone", "alias", "to", "type_as"}
# These read only the shape of their input.
_FACTORIES = {"new_empty", "empty_like", "new_zeros", "zeros_like", "new_ones", "ones_like"}


def trace(module: torch.nn.Module, shape: Shape, examples: int = BATCH) -> Node:
    """Returns the last node of the module's graph in its present mode. That may be a softmax or log_softmax."""
    images = torch.zeros(examples, *shape)
    try:
        with _quiet(), _without_collector(), _WholeLRN():
            program = torch.export.export(module, (images,), strict=False)
    except Exception as error:  # noqa: BLE001 (it runs the user's code)
        remedy = "no branch or number may depend on a tensor's values"
        raise failure(module, error, f"torch.export cannot follow it; {remedy}") from None
    end = _Interpreter(module, program, images.shape).run()
    for node in ancestors(end)[:-1]:
        if node.type in ("softmax", "log_softmax"):
            raise node.site.refusal("it works only at the end of the network")
    return end


@contextlib.contextmanager
def _quiet() -> Iterator[None]:
    """Hides the graphs that torch.export prints when it fails."""
    level = logging.root.manager.disable
    logging.disable(logging.ERROR)
    try:
        with contextlib.redirect_stderr(io.StringIO()):
            yield
    finally:
        logging.disable(level)


@contextlib.contextmanager
def _without_collector() -> Iterator[None]:
    """The first export imports hundreds of modules, whose objects the garbage collector would search many times."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


_library = torch.library.Library("convoy", "FRAGMENT")
_library.define("local_response_norm(Tensor x, int size, float alpha, float beta, float k) -> Tensor")
_library.impl("local_response_norm", lambda x, *_: torch.empty_like(x), "Meta")


class _WholeLRN(torch.overrides.TorchFunctionMode):
    """Keeps local response normalisation one operator. PyTorch composes it of ten."""

    def __torch_function__(self, func: Callable[..., Any], types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if func is torch.nn.functional.local_response_norm:
            func = torch.ops.convoy.local_response_norm
        return func(*args, **kwargs or {})


class _Interpreter:
    """Gives each traced value a meaning: Maps, a Weight, random numbers or a constant.

    Any other value is its refusal, which is raised only if the output needs it.
    """

    def __init__(self, module: torch.nn.Module, program: torch.export.ExportedProgram, shape: torch.Size) -> None:
        self._module, self._graph = module, program.graph
        self._state = module.state_dict(keep_vars=True)
        self._names = {id(tensor): name for name, tensor in reversed(self._state.items())}
        self._values: dict[str, Any] = {}
        self._aliases: dict[str, list[str]] = {}  # the values that may share their memory with one
        tensors = program.constants | dict(module.named_buffers(remove_duplicate=False)) | self._state
        for spec in program.graph_signature.input_specs:
            if spec.target is None:
                value: Any = Maps(Node("input", self._own("the input"), [], Shape(*shape[1:])), tuple(shape))
            else:
                value = self._stored(spec.target, tensors[spec.target])
            self._values[spec.arg.name] = value

    def _own(self, what: str) -> Site:
        return Site("", type(self._module).__name__, what)

    def _stored(self, name: str, tensor: Any) -> Any:
        if id(tensor) in self._names:
            return Weight(self._names[id(tensor)], tensor.detach(), tensor.requires_grad)
        if tensor.requires_grad:
            return self._own(name).refusal("it is not in the state_dict: make it an nn.Parameter of the module")
        return tensor

    def run(self) -> Node:
        *steps, output = self._graph.nodes
        for step in steps:
            if step.op == "call_function":
                self._step(step)
        y = self._values[output.args[0][-1].name]
        if isinstance(y, Unsupported):
            raise y
        site = self._own("the output")
        return Call(site, (), self._module.training).input(y.reshape(site, -1) if isinstance(y, Maps) else y)

    def _step(self, step: torch.fx.Node) -> None:
        schema, site = getattr(step.target, "_schema", None), self._site(step)
        args, kwargs = torch.fx.node.map_arg((step.args, step.kwargs), lambda before: self._values.get(before.name))
        try:
            value = self._evaluate(step, site, args, kwargs)
        except Unsupported as refusal:
            value = refusal
        except (AttributeError, TypeError, ValueError, IndexError, RuntimeError) as error:
            value = site.refusal("Convoy has no layer for it with these arguments")
            value.__cause__ = error
        self._values[step.name] = value
        if step.target is operator.getitem or schema and schema.returns and schema.returns[0].alias_info:
            first = step.all_input_nodes[0].name
            aliases = self._aliases[step.name] = self._aliases.setdefault(first, [first])
            if schema and schema.is_mutable:
                self._overwrite(self._values[first], aliases, site)
            aliases.append(step.name)

    def _overwrite(self, written: Any, aliases: list[str], site: Site) -> None:
        """Refuses the later use of views that an operator has changed in place."""
        for name in aliases:
            other = self._values[name]
            parts = all(isinstance(x, Maps) and x.moved is not None for x in (written, other))
            if not parts or torch.isin(other.moved.flatten(), written.moved.flatten()).any():
                self._values[name] = site.refusal("it changes a view in place: compute a new tensor instead")

    def _site(self, step: torch.fx.Node) -> Site:
        name = getattr(step.target, "__name__", "").split(".")[0].strip("_")
        path, kind = [("", ""), *step.meta.get("nn_module_stack", {}).values()][-1]
        return Site(path, kind.rpartition(".")[2], name) if path else self._own(name)

    def _evaluate(self, step: torch.fx.Node, site: Site, args: Any, kwargs: Any) -> Any:
        function: Any = step.target
        if function is operator.getitem:
            return args[0] if isinstance(args[0], Unsupported) else args[0][args[1]]
        operands = pytree.tree_leaves((args, kwargs))
        if refusal := next((x for x in operands if isinstance(x, Unsupported)), None):
            return refusal
        result = next(iter(pytree.tree_leaves(step.meta.get("val"))), None)
        call = Call(site, tuple(getattr(result, "shape", ())), self._module.training)
        if hasattr(function, "_schema"):
            rest = [kwargs.get(a.name, a.default_value) for a in function._schema.arguments[len(args) :]]
        else:
            rest = []
        name, first = site.operator, args[0]
        if name in _COPIES and getattr(result, "dtype", None) == torch.float32 and not torch.is_tensor(first):
            return first
        if name in _FACTORIES:
            return torch.full(call.shape, float("ones" in name))
        if name == "rand":
            return Uniform(call.shape)
        if name == "bernoulli" and isinstance(keep := [*args, *rest][1], float):
            return Mask(call.shape, keep)
        if name in _VIEWS and not torch.is_tensor(first):
            return _view(site, function, args, kwargs)
        if not any(isinstance(x, Maps | Mask | Uniform) for x in operands):
            return _constant(site, function, args, kwargs)
        if name not in RULES:
            raise site.refusal("Convoy has no such layer: docs/reference/pytorch.md lists the operators that work")
        return RULES[name](call, *args, *rest)


def _view(site: Site, function: Any, args: Any, kwargs: Any) -> Any:
    x = args[0]
    if isinstance(x, Maps) and x.shape[1:] == x.node.shape and x.channel_axis == 1:
        with contextlib.suppress(Unsupported):  # a finished shuffle becomes a layer where it was written
            x = Maps(x.settle(site), x.shape)
    args = pytree.tree_map_only(Maps, lambda maps: maps.positions, (x, *args[1:]))
    if site.operator in ("view", "unsafe_view"):  # the positions have other strides than the tensor
        function = torch.reshape
    if isinstance(x, Maps):
        result = function(*pytree.tree_map_only(Weight, lambda weight: weight.tensor, args), **kwargs)
        return pytree.tree_map(lambda positions: x.at(positions, site), result)
    positions = torch.arange(x.tensor.numel())
    result = function(positions.view(x.tensor.shape), *args[1:], **kwargs)
    if torch.is_tensor(result) and torch.equal(result.flatten(), positions):
        return replace(x, tensor=x.tensor.reshape(result.shape))
    return _constant(site, function, args, kwargs)


def _constant(site: Site, function: Any, args: Any, kwargs: Any) -> Any:
    """Computes an operator that does not depend on the images."""

    def value(x: Any) -> Any:
        if isinstance(x, Weight) and x.trained:
            raise site.refusal(
                f"it computes weights from the parameter {x.name}, as weight standardisation and weight_norm do, but "
                "Convoy's layers take their weights as they are: use plain layers"
            )
        x = x.tensor if isinstance(x, Weight) else x
        return x.clone() if torch.is_tensor(x) else x  # the operator may work in place

    if torch.Tag.nondeterministic_seeded in function.tags:
        raise site.refusal("Convoy draws random numbers only for dropout and stochastic depth")
    args, kwargs = pytree.tree_map(value, (args, kwargs))
    return function(*args, **kwargs)
