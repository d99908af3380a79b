"""Networks as the lists of layers of a job file: their shapes, their cost and their job files."""

import json
import math
from collections.abc import Iterator
from typing import Any, NamedTuple

Layer = dict[str, Any]
Layers = list[Layer]

CLASSES = 10


class Shape(NamedTuple):
    channels: int
    height: int = 1
    width: int = 1

    def __str__(self) -> str:
        return "x".join(map(str, self))


class Case(NamedTuple):
    """A network to measure. module is LIBRARY.MODEL if torchvision or timm has the same network."""

    name: str
    layers: Layers
    image: Shape
    batch: int
    micro_batches: int
    module: str = ""

    def flags(self) -> list[str]:
        """Returns the flags that replace a data set in `coordinator bench`."""
        return ["--input", str(self.image), "--classes", str(CLASSES)]

    def job_file(self) -> str:
        lines = ["# " + " ".join(self.flags()), "model:", "  layers:"]
        lines += ["    - " + json.dumps(each).replace('"', "") for each in self.layers]
        return "\n".join([*lines, "data: digits", f"batch: {self.batch}", f"micro_batches: {self.micro_batches}", ""])


def layer(kind: str, **settings: object) -> Layers:
    """Returns a list of one layer, so that networks can be written as sums."""
    return [{"type": kind, **settings}]


RELU, BATCHNORM, GAP, SCORES = layer("relu"), layer("batchnorm"), layer("gap"), layer("linear", out=CLASSES)


def conv(out: int, kernel: int, stride: int = 1, groups: int = 1, bias: bool = False) -> Layers:
    """The padding keeps the size of the maps if the kernel is odd."""
    return layer("conv", out=out, kernel=kernel, stride=stride, padding=kernel // 2, groups=groups, bias=bias)


def residual(main: Layers, projection: Layers, reshapes: bool) -> Layers:
    return layer("residual", layers=main, shortcut=projection) if reshapes else layer("residual", layers=main)


def dense_block(*members: Layers) -> Layers:
    return layer("dense_block", layers=[{"type": "block", "layers": member} for member in members])


def inception_branches(spec: Layer) -> list[Layers]:
    def unit(key: str, kernel: int) -> Layers:
        return conv(spec[key], kernel, bias=True) + RELU

    return [
        unit("1x1", 1),
        unit("3x3_reduce", 1) + unit("3x3", 3),
        unit("5x5_reduce", 1) + unit("5x5", 5),
        layer("maxpool", kernel=3, stride=1, padding=1) + unit("pool_proj", 1),
    ]


def window(spec: Layer) -> tuple[int, int, int]:
    """Returns the kernel, stride and padding of a convolution or a pooling."""
    kernel: int = spec["kernel"]
    return kernel, spec.get("stride", 1 if spec["type"] == "conv" else kernel), spec.get("padding", 0)


def inner_chains(spec: Layer, shape: Shape) -> Iterator[tuple[Layers, Shape]]:
    """Yields the lists of layers inside a layer, each with its input."""
    match spec["type"]:
        case "block":
            yield spec["layers"], shape
        case "residual":
            yield spec["layers"], shape
            yield spec.get("shortcut", []), shape
        case "inception":
            yield from ((branch, shape) for branch in inception_branches(spec))
        case "dense_block":
            for member in spec["layers"]:
                yield [member], shape
                shape = shape._replace(channels=shape.channels + output([member], shape).channels)


def output(layers: Layers, shape: Shape) -> Shape:
    """Returns the shape behind the layers. A side is below 1 if the last window does not fit."""
    for spec in layers:
        inner = [output(*chain) for chain in inner_chains(spec, shape)]
        match spec["type"]:
            case "conv" | "maxpool" | "avgpool":
                kernel, stride, padding = window(spec)
                sides = ((side + 2 * padding - kernel) // stride + 1 for side in shape[1:])
                shape = Shape(spec.get("out", shape.channels), *sides)
            case "linear" | "gap":
                shape = Shape(spec.get("out", shape.channels))
            case "flatten":
                shape = Shape(math.prod(shape))
            case "block" | "residual":
                shape = inner[0]
            case "inception":
                shape = shape._replace(channels=sum(s.channels for s in inner))
            case "dense_block":
                shape = shape._replace(channels=shape.channels + sum(s.channels for s in inner))
    return shape


def walk(layers: Layers, shape: Shape) -> Iterator[tuple[Layer, Shape, Shape]]:
    """Yields all layers, inner ones too, with their input and output."""
    for spec in layers:
        for chain in inner_chains(spec, shape):
            yield from walk(*chain)
        out = output([spec], shape)
        yield spec, shape, out
        shape = out


class Cost(NamedTuple):
    """Of one image's forward pass. Only convolutions and linear layers count for weights and macs."""

    weights: int
    macs: int
    activations: int


def cost(layers: Layers, image: Shape) -> Cost:
    weights = macs = activations = 0
    for spec, shape, out in walk(layers, image):
        activations += math.prod(out)
        if spec["type"] in ("conv", "linear"):
            own = shape.channels // spec.get("groups", 1) * out.channels * spec.get("kernel", 1) ** 2
            weights += own
            macs += own * out.height * out.width
    return Cost(weights, macs, activations)
