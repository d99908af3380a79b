"""Turns keywords into flags. It knows only the few with a form of their own: the program checks names and values."""

import json
import os
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ._errors import bad_input

StrPath = str | os.PathLike[str]

IMAGENET_MEAN, IMAGENET_STD = [0.485, 0.456, 0.406], [0.229, 0.224, 0.225]

# For other flags, a tuple of whole numbers is a size.
_SEPARATORS = {"intensity": ":", "bands": ","}


def arguments(flags: Mapping[str, Any]) -> list[str]:
    """Returns one word for each flag, so that no value can pass for a flag."""
    words = []
    for keyword, value in flags.items():
        name = keyword.rstrip("_").replace("_", "-")  # class_, because Python reserves the word
        if value is None:
            continue
        if name == "output":
            raise TypeError("the package reads the program's JSON, so it takes no output=: name a file with out=")
        words += [f"--{name}={text}" for text in _texts(name, value)]
    return words


def with_published_model(flags: Mapping[str, Any]) -> dict[str, Any]:
    """Lets `model=` name weights on Hugging Face. A built-in name has only a number after its slash, as in vgg11/4."""
    model = flags.get("model")
    if not isinstance(model, str) or not re.fullmatch(r"\w[\w.-]*/[\d._-]*[A-Za-z][\w.@-]*", model):
        return dict(flags)
    if flags.get("weights") is not None or flags.get("pretrained") is False:
        raise bad_input(f"{model} names pretrained weights: write weights={model!r}, or name a built-in model")
    return {**flags, "model": None, "pretrained": None, "weights": model}


def normalisation(mean: Any, std: Any, order: str = "rgb") -> list[str]:
    """Returns the settings for the arguments of torchvision's Normalize, which may both be None."""
    if mean is None and std is None:
        return []
    mean, std = moments(mean, std)
    if (mean, std) == ([0], [1]):
        return ["input.normalize=unit"]
    if (mean, std) == (IMAGENET_MEAN, IMAGENET_STD) and order == "rgb":  # the program would reverse them
        return ["input.normalize=imagenet"]
    return ["input.normalize=custom", f"input.mean={mean}", f"input.std={std}"]


def moments(mean: Any, std: Any) -> list[list[float]]:
    try:
        return [[float(f"{float(v):.7g}") for v in _text(_listed(x)).split(",")] for x in (mean, std)]
    except ValueError:
        raise bad_input("mean= and std= each need a number, or one for each colour, as Normalize does") from None


def _listed(value: Any) -> Any:
    return list(value) if isinstance(value, tuple) else value


def with_normalisation(flags: Mapping[str, Any]) -> dict[str, Any]:
    """Replaces the keywords mean and std by their settings."""
    rest = dict(flags)
    keys = normalisation(rest.pop("mean", None), rest.pop("std", None))
    return with_settings(rest, keys)


def with_settings(flags: Mapping[str, Any], keys: Mapping[str, Any] | Sequence[str]) -> dict[str, Any]:
    """Adds job keys before those of `set`, so that the user's own take precedence."""
    return dict(flags) | ({"set": settings(keys) + settings(flags.get("set") or [])} if keys else {})


def typed(flags: Mapping[str, Any], keyword: str, *keys: str) -> str | None:
    """Returns the user's value for a keyword, or else for one of its keys in `set`."""
    words = arguments({"set": flags.get("set"), keyword: flags.get(keyword)})
    pairs = [word.removeprefix("--set=").removeprefix("--").partition("=") for word in words]
    return next((value.strip() for name, _, value in reversed(pairs) if name.strip() in (keyword, *keys)), None)


def _texts(name: str, value: Any) -> list[str]:
    if name == "set":
        return settings(value)
    if name == "device":
        return [_device(value)]
    items = value if isinstance(value, list | tuple) else [value]
    if any(getattr(item, "ndim", 0) > 1 for item in items):
        raise TypeError(f"{name.replace('-', '_')}= takes no array or table: give images as data=(images, labels)")
    if name in _SEPARATORS and isinstance(_plain(value), list | tuple):
        return [_joined(_SEPARATORS[name], _plain(value))]
    return [_text(value)]


def _device(value: object) -> str:
    """Accepts a torch.device, and PyTorch's names of its first GPU. The program refuses its other numbers."""
    name = str(value)
    return {"cuda": "gpu", "cuda:0": "gpu", "cpu:0": "cpu"}.get(name, name)


def _joined(separator: str, items: Sequence[Any]) -> str:
    """A list of pairs has a window for each band."""
    if any(isinstance(_plain(item), list | tuple) for item in items):
        return ",".join(_joined(separator, v if isinstance(v, list | tuple) else [v]) for v in map(_plain, items))
    return separator.join(map(_setting, items))


def settings(value: Mapping[str, Any] | Iterable[str]) -> list[str]:
    if isinstance(value, Mapping):
        return [f"{key}={_setting(v)}" for key, v in value.items() if v is not None]
    return [value] if isinstance(value, str) else list(value)


def _setting(value: Any) -> str:
    value = _plain(value)
    return value if isinstance(value, str) else as_json(value)


def _text(value: Any) -> str:
    value = _plain(value)
    if isinstance(value, tuple) and value and all(isinstance(_plain(side), int) for side in value):
        return "x".join(map(str, value))
    if isinstance(value, list | tuple):
        items = [_setting(item) for item in value]
        return as_json(value) if any("," in item for item in items) else ",".join(items)
    return _setting(value)


def _plain(value: Any) -> Any:
    """Replaces a path by its text, and NumPy's and pandas' values by Python's."""
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    if isinstance(value, Mapping):
        return {_plain(key): v for key, v in value.items()}
    return value.tolist() if hasattr(value, "tolist") else value


def as_json(value: Any) -> str:
    """JSON is also YAML, the language of job files."""

    def convert(unknown: Any) -> Any:
        if (plain := _plain(unknown)) is unknown:
            raise TypeError(
                f"a {type(unknown).__name__} cannot be the value of a flag: "
                "give a text, a path, a number, a bool, a list or a dict"
            )
        return plain

    return json.dumps(value, ensure_ascii=False, default=convert)
