"""The files of a converted module. Go's package internal/jobfacts reads config.json."""

import io
import json
from collections import OrderedDict
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any, cast

import torch

from . import tensor_file
from .translation import Translation


def write_network(path: Path, translation: Translation, weights: Mapping[str, torch.Tensor], **config: Any) -> None:
    sizes = {"input_size": translation.shape, "num_classes": translation.classes}
    config = {"convoy_module": 1, **sizes, "freeze": translation.freeze(), **config}
    config |= {"log_softmax": True} if translation.end == "log_softmax" else {}
    (path / "config.json").write_text(json.dumps(config, indent=1, ensure_ascii=False) + "\n", encoding="utf-8")
    tensor_file.write(path / "model.safetensors", weights)


def template_of(module: torch.nn.Module, translation: Translation, resting: Collection[str] = ()) -> bytes:
    """Returns the module's state_dict as a file, with Convoy's name and the shape in place of each layer's tensor.

    The other tensors, such as counters and the weights of unused layers, keep their values. `resting` names the layers
    that stay in eval mode.
    """
    state = module.state_dict(keep_vars=True)
    ours = {id(state[weight.name]): name for name, weight in translation.weights.items() if not weight.constant}
    constants = {name: weight.tensor for name, weight in translation.weights.items() if weight.constant}
    places = {key: (ours[id(x)], list(x.shape)) for key, x in state.items() if id(x) in ours}
    rest = {key: x.detach() if torch.is_tensor(x) else x for key, x in state.items() if key not in places}
    file = io.BytesIO()
    versions = getattr(state, "_metadata", None)
    parts = {"keys": list(state), "places": places, "rest": rest, "versions": versions, "resting": sorted(resting)}
    torch.save(parts | ({"constants": constants} if constants else {}), file)
    return file.getvalue()


def names_in(template: bytes) -> dict[str, str]:
    """Returns Convoy's name for each key of the state_dict that is a layer's tensor."""
    return {key: name for key, (name, _) in torch.load(io.BytesIO(template), weights_only=True)["places"].items()}


def resting_in(template: bytes) -> frozenset[str] | None:
    """Names the layers that train in eval mode. The templates of releases up to 8 do not say."""
    names = torch.load(io.BytesIO(template), weights_only=True).get("resting")
    return None if names is None else frozenset(names)


def fill(template: bytes, trained: Mapping[str, torch.Tensor]) -> dict[str, torch.Tensor]:
    """Returns the state_dict of a template with a model's tensors."""
    parts = torch.load(io.BytesIO(template), weights_only=True)
    for name, constant in parts.get("constants", {}).items():
        if name in trained and not torch.allclose(trained[name], constant):
            layer = name.rpartition(".")[0]
            raise ValueError(f"the job has trained {name}, which the module lacks: add {layer} to its frozen layers")
    values = parts["rest"]
    for key, (name, shape) in parts["places"].items():
        if name not in trained:
            raise ValueError(f"the model has no weights for {key}: pass the module that it was trained from")
        fits = trained[name].numel() == torch.Size(shape).numel()  # a job with --weights may have other classes
        values[key] = trained[name].view(shape) if fits else trained[name]
    state: Any = OrderedDict((key, values[key]) for key in parts["keys"])
    state._metadata = parts["versions"]  # load_state_dict of some networks reads it
    return cast(dict[str, torch.Tensor], state)
