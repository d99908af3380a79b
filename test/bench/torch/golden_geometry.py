"""Writes golden cases of windows and padding: seeded random layers as a job file lists them, with PyTorch's results in
float64. Each layer stands between a 1×1 convolution, whose gradient shows the layer's backward pass, and a Flatten.

  ./python golden_geometry.py ../../../internal/zoo/testdata [CASES]

For a wider check, write more cases to another folder, and run TestGoldenGeometry with GOLDEN_DIR set to it."""

import json
import random
import sys
from collections.abc import Callable
from typing import Any

import torch
from safetensors.torch import save_file
from torch import nn
from torch.nn import functional as F

CHANNELS = 2
POOLS = {"maxpool": nn.MaxPool2d, "avgpool": nn.AvgPool2d}
ADAPTIVE = {"adaptive_maxpool": nn.AdaptiveMaxPool2d, "adaptive_avgpool": nn.AdaptiveAvgPool2d}
KINDS = ["conv", *POOLS, "zeros", "reflect", "conv", *POOLS, "replicate", "circular", *ADAPTIVE]

Layer = tuple[dict[str, Any], Callable[[torch.Tensor], torch.Tensor]]


def pair(low: int, high: int) -> tuple[int, int]:
    return random.randint(low, high), random.randint(low, high)


def draw_pad(mode: str, size: tuple[int, int]) -> Layer:
    (top, bottom), (left, right) = borders = pair(-2, 3), pair(-2, 3)
    for side, border in zip(size, borders, strict=True):
        kept = side + sum(min(n, 0) for n in border)
        if kept < 1 or (mode == "circular" and max(border) > kept):
            raise RuntimeError("Convoy refuses to crop so much")
    spec = {"type": "pad", "top": top, "bottom": bottom, "left": left, "right": right, "mode": mode}
    return spec, lambda x: F.pad(x, (left, right, top, bottom), "constant" if mode == "zeros" else mode)


def draw_layer(kind: str, size: tuple[int, int]) -> Layer:
    kernel = pair(1, 4)
    options: dict[str, Any] = {"stride": pair(1, 3), "padding": pair(0, 3)}
    if kind == "conv":
        options |= {"dilation": pair(1, 4), "groups": random.choice([1, CHANNELS])}
        return {"type": kind, "out": CHANNELS, "kernel": kernel, **options}, nn.Conv2d(
            CHANNELS, CHANNELS, kernel, **options
        )
    if kind in POOLS:
        options["ceil_mode"] = random.random() < 0.8
        if kind == "avgpool":
            options["count_include_pad"] = random.random() < 0.5
        return {"type": kind, "kernel": kernel, **options}, POOLS[kind](kernel, **options)
    if kind in ADAPTIVE:
        out = pair(1, 7)
        return {"type": kind, "size": out}, ADAPTIVE[kind](out)
    return draw_pad(kind, size)


def draw_case(kind: str) -> tuple[dict[str, Any], dict[str, torch.Tensor]]:
    """The loss is the cross-entropy of class 0. Raises RuntimeError if the layer does not fit its input."""
    size = pair(1, 8)
    spec, layer = draw_layer(kind, size)
    first, x = nn.Conv2d(2, CHANNELS, 1), torch.randn(1, 2, *size)
    y = layer(first(x))
    F.cross_entropy(y.flatten(1), torch.tensor([0])).backward()
    params = [*first.parameters(), *(layer.parameters() if isinstance(layer, nn.Module) else [])]
    flat = nn.utils.parameters_to_vector
    return spec, {"x": x, "y": y, "param": flat(params), "grad": flat(p.grad for p in params)}


def main(folder: str, cases: str = "48") -> None:
    random.seed(1)
    torch.manual_seed(1)
    torch.set_default_dtype(torch.float64)
    specs: list[str] = []
    tensors: dict[str, torch.Tensor] = {}
    while len(specs) < int(cases):
        try:
            spec, results = draw_case(KINDS[len(specs) % len(KINDS)])
        except RuntimeError:
            continue
        tensors |= {f"{name}.{len(specs)}": t.detach().float().contiguous() for name, t in results.items()}
        specs.append(json.dumps(spec))
    save_file(
        tensors, f"{folder}/geometry.safetensors", {"meta": json.dumps({"layers": specs, "torch": torch.__version__})}
    )


if __name__ == "__main__":
    main(*sys.argv[1:])
