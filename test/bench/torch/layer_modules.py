"""PyTorch's modules for a job file's list of layers."""

from collections.abc import Callable

import torch
from layer_lists import Layer, Layers, Shape, inner_chains, output, window
from torch import Tensor, nn
from torchvision.models.convnext import LayerNorm2d
from torchvision.ops import SqueezeExcitation


class Composite(nn.ModuleList):  # type: ignore[misc]
    """A residual, Inception or dense block."""

    def __init__(self, kind: str, chains: list[nn.Module]) -> None:
        super().__init__(chains)
        self.kind = kind

    def forward(self, x: Tensor) -> Tensor:
        if self.kind == "residual":
            main, shortcut = self
            return main(x) + shortcut(x)
        if self.kind == "inception":
            return torch.cat([branch(x) for branch in self], 1)
        for member in self:
            x = torch.cat([x, member(x)], 1)
        return x


def squeeze_excite(spec: Layer, channels: int) -> nn.Module:
    activation = nn.SiLU if spec.get("silu") else nn.ReLU
    return SqueezeExcitation(channels, spec["hidden"], activation, nn.Hardsigmoid if spec.get("hard") else nn.Sigmoid)


def module(spec: Layer, shape: Shape, inplace: bool) -> nn.Module:
    kind, n, bias = spec["type"], shape.channels, spec.get("bias", True)
    if chains := [sequential(*chain) for chain in inner_chains(spec, shape)]:
        return chains[0] if kind == "block" else Composite(kind, chains)
    epsilon = spec.get("epsilon", 1e-5)
    makers: dict[str, Callable[[], nn.Module]] = {
        "conv": lambda: nn.Conv2d(n, spec["out"], *window(spec), groups=spec.get("groups", 1), bias=bias),
        "linear": lambda: nn.Linear(n, spec["out"], bias),
        "maxpool": lambda: nn.MaxPool2d(*window(spec)),
        "avgpool": lambda: nn.AvgPool2d(*window(spec)),
        "gap": lambda: nn.Sequential(nn.AdaptiveAvgPool2d(1), nn.Flatten()),
        "flatten": nn.Flatten,
        "dropout": lambda: nn.Dropout(spec.get("rate", 0)),
        "batchnorm": lambda: nn.BatchNorm2d(n, epsilon, spec.get("momentum", 0.1)),
        "groupnorm": lambda: nn.GroupNorm(spec["groups"], n, epsilon),
        "layernorm": lambda: LayerNorm2d(n, epsilon),
        "lrn": lambda: nn.LocalResponseNorm(spec["size"], spec.get("alpha", 0), spec.get("beta", 0), spec["k"]),
        "squeeze_excite": lambda: squeeze_excite(spec, n),
        "relu": lambda: nn.ReLU(inplace),
        "relu6": nn.ReLU6,
        "leaky_relu": lambda: nn.LeakyReLU(spec.get("slope", 0.01), inplace),
        "hard_swish": nn.Hardswish,
        "silu": nn.SiLU,
        "gelu": lambda: nn.GELU("tanh" if spec.get("tanh") else "none"),
        "sigmoid": nn.Sigmoid,
        "tanh": nn.Tanh,
    }
    if kind not in makers or "table" in spec:
        raise SystemExit(f"PyTorch's networks here have no layer {spec}")
    return makers[kind]()


def sequential(layers: Layers, shape: Shape) -> nn.Module:
    """An activation works in place where autograd needs no copy of its input."""
    modules, inplace = [], False
    for spec in layers:
        modules.append(module(spec, shape, inplace))
        shape = output([spec], shape)
        inplace = spec["type"] in ("conv", "linear", "batchnorm", "groupnorm", "residual")
    return nn.Sequential(*modules)
