"""The commands that need no run or model object."""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

from . import _child, _data, _flags, _handover, _images, _module
from ._flags import StrPath
from ._model import Model
from ._records import wrap
from ._results import Comparison, Picture, Summary, draw
from ._run import Run
from ._script.readers import Reader

if TYPE_CHECKING:
    import torch


def open(source: StrPath, **flags: Any) -> Run | Model:
    """Returns a Run for the folder of a run or sweep, and a Model for a file, published weights or a cluster's job.

    The flags, such as `best=True` or `addr=`, go to each command of the model. `device=` goes to those
    that can use a GPU.
    """
    if any(Path(source, record).is_file() for record in ("job.yaml", "sweep-plan.json")):
        return Run(source, flags)
    model = Model(source, flags)
    model.summary()  # a wrong name fails here, and not at the first use
    return model


def summary(model: "StrPath | Mapping[str, Any] | torch.nn.Module", **flags: Any) -> Summary:
    """Lists the layers of a network, as `model summary` does.

    It also takes a dict such as {"layers": [...]}, or a PyTorch module with `resize` or `input` as in `convert`.
    """
    if not isinstance(model, Mapping) and not _module.is_module(model):
        return Summary(_handover.call("model summary", cast(StrPath, model), flags=flags))
    with _images.scratch() as folder:
        if _module.is_module(model):
            size = {name: flags.pop(name, None) for name in ("resize", "input")}
            return summary(_module.convert(model, Path(folder, "module"), pretrained=False, **size), **flags)
        file = Path(folder, "network.yaml")
        file.write_text(_flags.as_json({"model": model, "data": "digits"}), encoding="utf-8")
        return Summary(_handover.call("model summary", file, flags=flags))


def compare(old: StrPath, new: StrPath, data: _data.Data | None = None, **flags: Any) -> Comparison:
    """Tests whether the new model is better on the same unseen images, as `model compare` does.

    Each model is a Run, a Model or a name. `data` is as in `train`.
    """
    names = []
    shared: dict[str, Any] = {}
    best = set()
    for model in (old, new):
        name, own = model._target(model._device) if isinstance(model, Model) else (model, {})
        names.append(name)
        shared |= {flag: value for flag, value in own.items() if value is not None}
        if not Path(name).is_file():
            best.add(bool(own.get("best")))
    if len(best) > 1 and "best" not in flags:
        raise ValueError("best=True would apply to both runs: open both with it, or name one's best.safetensors")
    flags = shared | flags | ({} if data is None else {"data": data})
    with _images.scratch() as folder:
        drawn = flags["picture"] = flags.get("picture") or Path(folder, "changes.png")
        before, after = Model(old, flags), Model(new, flags)
        reader = Reader(lambda: after._card() if after._card() == before._card() else {})
        with _handover.on_disk(flags, model=after._targets, reader=reader) as plain:
            fields = _child.call("model compare", *names, flags=plain)
        return Comparison(fields, Picture({}, drawn) if fields["gained"] + fields["lost"] else None)


def plot(*runs: StrPath, **flags: Any) -> Picture:
    """Draws the training curves of several runs in one picture, as `job plot` does."""
    return draw("job plot", *runs, flags=flags)


def sample(data: _data.Data, **flags: Any) -> Picture:
    """Draws some examples of a data set, as `data sample` does. `data` is as in `train`."""
    with _handover.on_disk(flags | {"data": data}) as plain:
        return draw("data sample", plain.pop("data"), flags=plain)


def command(name: str, /, *arguments: Any, **flags: Any) -> Any:
    """Runs any command that prints JSON, such as `command("job list", "runs")`. Returns a Record or a Table.

    The set of `data check` or `data import` may be in memory, as in `train`.
    """
    if name in ("data check", "data import") and len(arguments) == 1:
        with _handover.on_disk(flags | {"data": arguments[0]}) as plain:
            return wrap(_child.call(name, plain.pop("data"), flags=plain))
    return wrap(_handover.call(name, *arguments, flags=flags))
