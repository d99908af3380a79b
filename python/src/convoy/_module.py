"""Lets a torch.nn.Module stand for a model. Package _torch does the work, and is imported only for a module."""

import contextlib
import filecmp
import json
import os
import re
import sys
import tempfile
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, TypeGuard

from . import _child, _flags, _images
from ._errors import WrongInput, bad_input
from ._flags import StrPath
from ._real_data import RealData

if TYPE_CHECKING:
    import torch

    from ._torch.losses import Match

# The file that leads trained weights back to the module's state_dict. A converted folder has it, and a run of `train`.
TEMPLATE = "state_dict.template"
_FILES = {"config.json", "model.safetensors", TEMPLATE}


class Ready(NamedTuple):
    """The shapes of ready tensors, which must reach a module unchanged."""

    image: tuple[int, int, int]  # Convoy's channels, height and width
    item: tuple[int, ...]  # as the module gets one: those, or H×W, H×W×C or a flat row


def is_module(value: object) -> TypeGuard["torch.nn.Module"]:
    return isinstance(value, getattr(sys.modules.get("torch.nn"), "Module", ()))


def widths(model: object) -> list[int]:
    """Returns the widths of a module's layers, the last first. Only a trace tells which is its head."""
    parts = model.modules() if is_module(model) else ()
    found = [getattr(part, "out_features", getattr(part, "out_channels", 0)) for part in parts]
    return list(dict.fromkeys(width for width in reversed(found) if isinstance(width, int) and width))


def convert(
    module: "torch.nn.Module",
    out: StrPath,
    *,
    resize: int | tuple[int, int] | None = None,
    input: str | tuple[int, int, int] | None = None,
    mean: float | Sequence[float] | None = None,
    std: float | Sequence[float] | None = None,
    pretrained: bool | None = None,
    seed: int = 1,
    overwrite: bool = False,
) -> Path:
    """Writes a PyTorch module as a folder that `--weights` and the `model` commands take without Python.

    resize      the side of the images, or (height, width); the default is that of timm's configuration, or 224
    input       instead of resize: (channels, height, width), if the module's layers do not tell the channels
    mean, std   as for torchvision's Normalize; docs/reference/pytorch.md has their defaults
    pretrained  whether jobs get the defaults of fine-tuning; by default the weights show it
    seed        initialises lazy layers
    overwrite   also replaces a conversion that has other weights

    It replaces a conversion of the same weights, and never another folder. Raises Unsupported for what it cannot translate.
    """
    if not is_module(module):
        raise TypeError(f"convert takes a torch.nn.Module, not a {type(module).__name__}")
    from ._torch import calling, conversion

    target = Path(out).resolve()
    if target.exists() and not (target.is_dir() and set(os.listdir(target)) in (set(), _FILES)):
        raise bad_input(f"{os.fspath(out)} exists, and is not a converted module: name a new folder")
    shapes = [_sides("input", input, 3)] if input is not None else []
    size = shapes[0][1:] if shapes else _size(module, resize) or (224, 224)
    settings = _geometry(module, size) + _flags.normalisation(mean, std)
    target.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".convoy-", dir=target.parent) as scratch:
        new = Path(scratch, "new")
        new.mkdir()
        template, _ = conversion.write(
            module, new, shapes or _shapes(module, size), settings, pretrained, seed, exact=False, usage=calling.Usage()
        )
        store_template(new, template)
        old = target / "model.safetensors"
        if old.exists() and not overwrite and not filecmp.cmp(old, new / old.name, shallow=False):
            raise bad_input(f"{os.fspath(out)} has another model: name a new folder, or pass overwrite=True")
        if target.exists():
            target.rename(Path(scratch, "old"))
        new.rename(target)
    return target


@contextlib.contextmanager
def as_weights(
    flags: Mapping[str, Any],
    submit: bool = False,
    ready: Ready | None = None,
    frozen: Collection[str] | None = None,
    loss: Any = None,
    real: RealData | None = None,
) -> Iterator[tuple[dict[str, Any], bytes | None, "Match | None"]]:
    """Yields the flags of a job with a temporary folder in place of a module, its template, and its loss.

    `frozen` is None without an optimizer object, and else names the parameters that it leaves out.
    """
    rest = _flags.with_normalisation(flags)
    if not is_module(module := rest.get("model")):
        yield rest, None, None
        return
    from ._torch import calling, conversion

    for other in "weights", "resume":
        if rest.get(other) is not None:
            raise bad_input(
                f"both the module and {other}= have weights to start from: leave out one of them; "
                "after load_state_dict(run.state_dict()), the module alone continues from a run"
            )
    pretrained = rest.get("pretrained")
    rest |= {"model": None, "pretrained": None}
    shapes, settings = ([ready.image], ["input.normalize=unit"]) if ready else _input(module, rest, submit)
    loss = loss if callable(loss) else None
    item, is_script = ready.item if ready else (), frozen is not None
    usage = calling.Usage(item, batch_size(rest), frozen or (), loss, is_script, real or RealData())
    with _images.scratch() as folder:
        seed = 1 if rest.get("seed") is None else int(rest["seed"])
        template, match = conversion.write(
            module, Path(folder), shapes, settings, pretrained, seed, exact=True, usage=usage
        )
        yield rest | {"weights": folder}, template, match


def rehearse(module: "torch.nn.Module", ready: Ready, batch: int | None = None) -> None:
    """Raises Unsupported unless a module takes such items. A module with a constant batch size needs `batch`."""
    from ._torch import calling, conversion

    conversion.rehearse(module, ready.image, calling.Usage(ready.item, batch or 0))


def examine(flags: Mapping[str, Any], ready: Ready | None, loss: Any) -> None:
    """Raises the refusals of a job's module that show without the job's data."""
    from ._torch import calling, conversion

    module = flags["model"]
    shapes = [ready.image] if ready else _shapes(module, _size(module, flags.get("resize")) or (224, 224))
    usage = calling.Usage(ready.item if ready else (), batch_size(flags), loss=loss if callable(loss) else None)
    try:
        conversion.examine(module, shapes, usage)
    except WrongInput:
        if ready:  # otherwise the shapes were guesses
            raise


def batch_size(flags: Mapping[str, Any]) -> int:
    """Returns 0 if the program will choose it."""
    size = _flags.typed(flags, "batch") or ""
    return int(size) if size.isdecimal() else 0


def _input(
    module: "torch.nn.Module", flags: Mapping[str, Any], submit: bool
) -> tuple[Sequence[Sequence[int]], list[str]]:
    """Returns the shapes that a job's images may have, and the module's own settings for their geometry."""
    from ._torch import conversion

    size = _size(module, flags.get("resize"))
    geometry = _geometry(module, size)
    sizes_input = any(re.match(r"--job=|--set=input(=|\.resize|\.pad)", word) for word in _flags.arguments(flags))
    if size and conversion.input_channels(module) and not sizes_input:  # then the data need not be read twice
        return _shapes(module, size), geometry
    return _or_in_colour(_child.call("module input", *geometry, flags={**flags, "submit": submit})), geometry


def _sides(name: str, value: Any, count: int) -> tuple[int, ...]:
    (word,) = _flags.arguments({name: value})
    texts = re.split(r"\s*[xX×*,]\s*", word.partition("=")[2])
    texts *= 2 if len(texts) == 1 else 1
    if len(texts) != count or not all(text.isdecimal() and 0 < int(text) <= 4096 for text in texts):
        raise bad_input(f"{name}={value!r}: want sides from 1 to 4096, such as {(3, 224, 224)[-count:]}")
    return tuple(map(int, texts))


def _size(module: "torch.nn.Module", resize: Any) -> tuple[int, ...]:
    """Returns the height and width that the keyword or timm gives. It is empty for the images' own."""
    from ._torch import origin

    if resize is None:
        return tuple(origin.timm_config(module)[1].get("input_size", ())[1:])
    return _sides("resize", resize, 2) if resize else ()


def _geometry(module: "torch.nn.Module", size: Sequence[int]) -> list[str]:
    from ._torch import origin

    return ["input.resize={}x{}".format(*size), *origin.fitting(module)] if size else []


def _shapes(module: "torch.nn.Module", size: Sequence[int]) -> list[tuple[int, ...]]:
    """Returns the inputs that the module may take, the likeliest first."""
    from ._torch import conversion

    return [(channels, *size) for channels in dict.fromkeys([conversion.input_channels(module) or 3, 3, 1])]


def _or_in_colour(shape: Sequence[int]) -> list[tuple[int, ...]]:
    """The program repeats grey images for a module that takes three channels."""
    return [tuple(shape), (3, *shape[1:])] if shape[0] == 1 else [tuple(shape)]


def template_of(module: "torch.nn.Module", shape: Sequence[int]) -> bytes:
    from ._torch import conversion

    return conversion.template_of(module, _or_in_colour(shape))


def store_template(folder: StrPath, template: bytes) -> None:
    partial = Path(folder, TEMPLATE + ".tmp")
    partial.write_bytes(template)
    partial.replace(partial.with_suffix(""))


def stored_template(source: StrPath) -> bytes | None:
    """Looks for a template in a folder, and then in the weights or the run that its job has started from."""
    seen: set[Path] = set()
    folder = Path(source)
    while folder not in seen:
        seen.add(folder)
        with contextlib.suppress(OSError):
            return (folder / TEMPLATE).read_bytes()
        with contextlib.suppress(OSError, ValueError):
            job = (folder / "job.yaml").read_text(encoding="utf-8")
            if start := re.search(r'\b(?:weights|run): ("(?:\\.|[^"])*"|[^\s,}]+)', job):
                folder = Path(json.loads(start[1]) if start[1].startswith('"') else start[1])
    return None


def state_dict(export: Path, template: bytes | None) -> dict[str, "torch.Tensor"]:
    from ._torch import folder, tensor_file

    tensors = tensor_file.read(export)
    return folder.fill(template, tensors) if template else tensors
