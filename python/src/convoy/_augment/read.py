"""Finds the library of a transform, and walks the transforms that hold others."""

import inspect
import sys
from collections.abc import Iterator
from typing import Any

from .._errors import Unsupported
from . import of_albumentations, of_timm, of_torchvision
from .step import NOTES, Refusal, Seen, Step, listed, require_colours, step

# torch has Sequential and Identity.
_LIBRARIES: dict[str, Any] = {
    "torch": of_torchvision,
    "torchvision": of_torchvision,
    "timm": of_timm,
    "albumentations": of_albumentations,
}

_CONTAINERS = {
    ("torch", "Sequential"): "apply",
    ("torchvision", "Compose"): "apply",
    ("torchvision", "RandomApply"): "apply",
    ("torchvision", "RandomChoice"): "choice",
    ("torchvision", "RandomOrder"): "order",
    ("albumentations", "Compose"): "apply",
    ("albumentations", "Sequential"): "apply",
    ("albumentations", "OneOf"): "choice",
}

# These steps do not commute with a normalisation.
_COLOUR_STEPS = {
    *("color_jitter", "levels", "grayscale", "sharpness", "invert", "posterize", "solarize", "autocontrast"),
    *("equalize", "operation", "rand_augment", "trivial_augment"),
}

# These steps are not linear, or treat each colour by itself.
_BY_CHANNEL = _COLOUR_STEPS - {"color_jitter", "levels", "grayscale", "sharpness", "invert"} | {"gaussian_noise"}

_HARMLESS_METHODS = {"__init__", "__repr__", "__str__", "extra_repr"}


def origin(transform: Any) -> tuple[str, str]:
    """Returns the library and the class that decide what a transform does, or two empty texts for a user's code."""
    own = {name for name, value in getattr(transform, "__dict__", {}).items() if inspect.isroutine(value)}
    hooked = getattr(transform, "_forward_hooks", None) or getattr(transform, "_forward_pre_hooks", None)
    for kind in type(transform).__mro__:
        if (library := kind.__module__.partition(".")[0]) in _LIBRARIES:
            overridden = any(hasattr(kind, name) for name in own - _HARMLESS_METHODS)
            return ("", "") if overridden or hooked else (library, kind.__name__)
        own |= {name for name, value in vars(kind).items() if inspect.isroutine(value) or name[:2] != "__"}
    return "", ""


def is_random(transform: Any) -> bool:
    """Reports whether a library's transform is random, whether or not it can be translated."""
    library, name = origin(transform)
    if kind := _CONTAINERS.get((library, name)):
        return kind != "apply" or 0 < getattr(transform, "p", 1) < 1 or any(map(is_random, _children(transform)))
    return bool(library and _LIBRARIES[library].is_random(name, transform))


def steps(transform: Any, seen: Seen) -> list[Step]:
    """Returns the steps of `augment.transforms` that do the same as a transform, or raises Unsupported."""
    return _flat([_read(transform, seen)])


def depends_on_colours(found: list[Step]) -> bool:
    """Reports whether some steps change an image otherwise if it is made grey before them than after them."""
    return any(one["type"] in _BY_CHANNEL or any(listed(one.get("hue", 0))) for one in walk(found))


def walk(found: list[Step]) -> Iterator[Step]:
    for one in found:
        yield one
        yield from walk(one.get("steps", []))


def refusal(transform: Any, cause: str) -> Unsupported:
    error = Unsupported(f"cannot translate the transform {_name(transform)}: {cause}", 2, "bad_input")
    error.operator = _name(transform)
    return error


def _name(transform: Any) -> str:
    return str(getattr(transform, "__name__", type(transform).__name__))


def _children(container: Any) -> list[Any]:
    return list(getattr(container, "transforms", container))


def _flat(found: list[Step]) -> list[Step]:
    """Drops the steps that never apply, and unpacks the groups that always do."""
    flat = []
    for one in found:
        if one["type"] == "apply" and one["p"] == 1 and not one.get(NOTES):
            flat += _flat(one["steps"])
        elif one["p"] > 0:
            flat.append(one)
    return flat


def _read(transform: Any, seen: Seen) -> Step:
    library, name = origin(transform)
    if library == "albumentations" and sys.modules[library].__version__.startswith(("0.", "1.")):
        raise refusal(transform, "its arguments changed in albumentations 2: install that version")
    if library and getattr(transform, "p", 1) == 0:
        return step("apply", 0, steps=[])
    if kind := _CONTAINERS.get((library, name)):
        return _container(kind, library, transform, seen)
    try:
        return _single(library, name, transform, seen)
    except Refusal as cause:
        raise refusal(transform, str(cause)) from None


def _container(kind: str, library: str, t: Any, seen: Seen) -> Step:
    inner = [_read(child, seen) for child in _children(t)]
    if kind != "choice":
        return step(kind, getattr(t, "p", 1), steps=_flat(inner) if kind == "apply" else inner)
    if library == "albumentations":  # whose probabilities become weights
        return step(kind, t.p, weights=t.transforms_ps, steps=[one | {"p": 1} for one in inner])
    return step(kind, weights=t.p, steps=inner)


def _single(library: str, name: str, t: Any, seen: Seen) -> Step:
    found: Step | None = None
    if not library or name == "Lambda":
        from . import of_cutout, of_estimates  # which import NumPy and torch

        found = of_cutout.cutout(t, seen)
        if found is None and seen.may_estimate:
            found = of_estimates.estimate(t, seen)
    elif reader := _LIBRARIES[library].READERS.get(name):
        found = reader(t, seen)
    if found is None:
        raise Refusal("it has no equivalent: remove it, or use one that `coordinator help job-file` lists")
    if any(one["type"] in _COLOUR_STEPS for one in walk([found])):
        require_colours(seen)
    notes = dict.fromkeys(note for one in walk([found]) for note in one.pop(NOTES, []))
    found[NOTES] = [f"{_name(t)} {' and '.join(notes)}"] if notes else []
    if library == "albumentations":
        found["p"] = t.p
    return found
