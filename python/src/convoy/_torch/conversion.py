"""The steps from a module to its checked folder."""

import contextlib
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path

import torch

from .._errors import Unsupported
from .._notices import caution, note
from . import folder, modes, origin
from .calling import Usage
from .check import check
from .confirmation import confirm
from .graph import Shape, Site
from .losses import Match
from .private_copy import private_copy, run_once
from .translation import Translation

_lock = threading.Lock()  # torch.export and the random numbers belong to the whole process


@contextlib.contextmanager
def _isolated(seed: int) -> Iterator[None]:
    """The seed initialises lazy layers; the user's random numbers stay."""
    with (
        _lock,
        torch.random.fork_rng([]),
        torch.inference_mode(False),
        torch.enable_grad(),
        torch.compiler.set_stance("force_eager"),  # torch.compile leaves the code as it is
    ):
        torch.default_generator.manual_seed(seed)
        yield


def rehearse(module: torch.nn.Module, shape: Sequence[int], usage: Usage) -> None:
    with _isolated(0):
        run_once(module, Shape(*shape), usage)


def examine(module: torch.nn.Module, shapes: Sequence[Sequence[int]], usage: Usage) -> None:
    """Raises the refusals that a trace shows. It compares nothing."""
    with _isolated(0):
        own, shape, _ = private_copy(module, [Shape(*shape) for shape in shapes], usage)
        Translation(own, shape, usage.loss)


def write(
    module: torch.nn.Module,
    path: Path,
    shapes: Sequence[Sequence[int]],
    settings: list[str],
    pretrained: bool | None,
    seed: int,
    *,
    exact: bool,
    usage: Usage,
) -> tuple[bytes, Match | None]:
    """Fills a folder for the first of the shapes that the module takes. Returns its template, and its loss."""
    with _isolated(seed):
        own, shape, notes = private_copy(module, [Shape(*shape) for shape in shapes], usage)
        translation = Translation(own, shape, usage.loss, usage.real)
        if translation.end == "softmax" and not translation.match:
            raise translation.last.site.refusal("its meaning depends on the loss: give loss=, or return the logits")
        trained = origin.is_pretrained(translation) if pretrained is None else bool(pretrained)
        settings, is_guess = origin.completed(settings, own, translation, trained)
        about = {"architecture": type(module).__name__, "pretrained": trained, "exact": exact}
        about |= {"ready": bool(usage.item), "script": usage.is_script, "unknown_normalisation": is_guess}
        resting = _in_eval_mode(module) if module.training else []
        if measuring := translation.update_statistics(resting + _in_eval_mode(own), usage.is_script):
            about["update_statistics"] = measuring
        notes |= _notes_on_modes(own, resting, usage)
        weights = {name: weight.tensor for name, weight in translation.weights.items()}
        folder.write_network(path, translation, weights, **about, input=settings, layers=translation.layers())
        kept = modes.in_eval_mode(own) | (modes.in_eval_mode(module) if module.training else frozenset())
        template = folder.template_of(own, translation, kept)
        initial = {name: weight.clone() for name, weight in weights.items()} if usage.real.images else {}
        check(own, translation)
        if initial:
            confirm(own, translation, initial, usage)
    if pretrained is None and not usage.is_script:
        verdict = "trained, so the defaults fine-tune" if trained else "untrained, so the defaults train from scratch"
        note("module_weights", f"the module's weights look {verdict}", f"pretrained={not trained} says otherwise")
    for text, remedy in notes.items():
        note("module_behaviour", text, remedy)
    if is_guess and not exact:  # a job warns itself
        caution(
            "unknown_normalisation",
            "the weights' normalisation is unknown, so they get values from 0 to 1",
            "give their mean= and std=",
        )
    return template, translation.match


def _in_eval_mode(module: torch.nn.Module) -> list[str]:
    return [name for name, part in module.named_modules() if not part.training]


def _notes_on_modes(own: torch.nn.Module, resting: list[str], usage: Usage) -> dict[str, str]:
    """Names the first submodule whose eval mode the job does not keep. It refuses a script with such a layer."""
    for name in resting:
        part = own.get_submodule(name)
        if part.training and not usage.is_script:
            return {f"{name} is in eval mode, but trains as after net.train()": "requires_grad_(False) freezes layers"}
        is_trained_norm = hasattr(part, "running_mean") and any(p.requires_grad for p in part.parameters())
        is_dropout = isinstance(part, torch.nn.modules.dropout._DropoutNd)
        if part.training and modes.depends_on_mode(part) and (is_trained_norm or is_dropout):
            kept = "set its p to 0" if is_dropout else "freeze its weights too, with requires_grad_(False)"
            raise Site(name, type(part).__name__, "eval mode").refusal(
                f"Convoy would train it as after net.train(): call that first if your loop does, or else {kept}"
            )
    return {}


def template_of(module: torch.nn.Module, shapes: Sequence[Sequence[int]]) -> bytes:
    """A model does not record the shape of ready tensors, so this tries each."""
    channels, height, width = shapes[0]
    refusals = []
    for item in ((), (channels * height * width,), (height, width, channels), (height, width)):
        try:
            with _isolated(0):
                own, shape, _ = private_copy(module, [Shape(*shape) for shape in shapes], Usage(item))
                return folder.template_of(own, Translation(own, shape))
        except Unsupported as refusal:
            refusals.append(refusal)
    raise refusals[0]


def input_channels(module: torch.nn.Module) -> int:
    """Returns the channels that the module's first convolution takes, or 0 if it does not say."""
    return next((part.in_channels for part in module.modules() if isinstance(part, torch.nn.Conv2d)), 0)
