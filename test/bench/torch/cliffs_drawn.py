"""Draws the single layers and small networks of cliffs.py. A case depends only on the seed and its number."""

import math
import random
from collections.abc import Callable

from layer_lists import GAP, SCORES, Case, Layers, Shape, conv, cost, dense_block, layer, output, residual, walk

MAX_WIDTH = 2048

# These bound a step's time. Multiply-adds and activations are those of the batch's forward pass.
MAX_MACS, MAX_ACTIVATIONS, MAX_WEIGHTS = 800_000_000, 12_000_000, 6_000_000
# A step below both would mostly measure Python's overhead.
MIN_MACS, MIN_ACTIVATIONS = 50_000_000, 1_000_000


class Draw(random.Random):
    """The choices of one network. All its blocks share a normalisation, an activation and a rounding of widths."""

    def __init__(self, seed: str) -> None:
        super().__init__(seed)
        self.norm_type = self.choice(["batchnorm"] * 4 + ["groupnorm", "layernorm"])
        self.activation = layer(
            self.choice(["relu"] * 6 + ["relu6", "leaky_relu", "silu", "gelu", "hard_swish", "tanh"])
        )
        self.multiple = self.choice([1, 1, 2, 8, 10, 16])

    def log_uniform(self, low: float, high: float) -> int:
        return round(math.exp(self.uniform(math.log(low), math.log(high))))

    def width(self, low: float, high: float) -> int:
        return min(max(round(self.log_uniform(low, high) / self.multiple), 1) * self.multiple, MAX_WIDTH)

    def divisor(self, n: int) -> int:
        return self.choice([d for d in range(1, n + 1) if n % d == 0])

    def odd_kernel(self) -> int:
        return self.choice([3] * 10 + [5, 5, 5, 7, 7, 9, 11])

    def image(self, min_side: int) -> Shape:
        height = self.choice([self.log_uniform(min_side, 160)] * 2 + [self.choice([28, 32, 64, 96, 128, 224])])
        return Shape(self.choice([1, 3, 3]), height, self.choice([height, height, self.log_uniform(min_side, 160)]))

    def norm(self, channels: int) -> Layers:
        if self.norm_type == "groupnorm":
            return layer("groupnorm", groups=self.divisor(channels))
        return layer(self.norm_type)

    def conv_norm(self, out: int, kernel: int, stride: int = 1, groups: int = 1) -> Layers:
        return conv(out, kernel, stride, groups) + self.norm(out)

    def unit(self, out: int, kernel: int, stride: int = 1, groups: int = 1) -> Layers:
        return self.conv_norm(out, kernel, stride, groups) + self.activation

    def any_conv(self, out: int, stride: int, groups: int = 1) -> Layers:
        """Its kernel may be even, and its padding may shrink the maps."""
        kernel = self.choice([1, 3, 3, 3, 5, self.randint(1, 11), self.randint(1, 11)])
        padding = self.choice([0, kernel // 2, kernel // 2, self.randint(0, kernel // 2)])
        return layer("conv", out=out, kernel=kernel, stride=stride, padding=padding, groups=groups)

    def downsample(self, stride: int) -> Layers:
        kernel, padding = self.choice([(2, 0), (2, 0), (3, 0), (3, 1)])
        kind = self.choice(["maxpool", "maxpool", "avgpool"])
        return layer(kind, kernel=kernel, stride=stride, padding=padding) if stride > 1 else []

    def skip(self, main: Layers, channels: int, out: int, stride: int) -> Layers:
        return residual(main, self.conv_norm(out, 1, stride), stride > 1 or out != channels) + self.activation


# A block takes its input channels, about how many it should give, and its stride.
Block = Callable[[Draw, int, int, int], Layers]


def tutorial(d: Draw, channels: int, out: int, stride: int) -> Layers:
    return d.any_conv(out, 1) + d.activation + d.downsample(stride)


def chain(d: Draw, channels: int, out: int, stride: int) -> Layers:
    if d.random() < 0.5:
        return d.any_conv(out, stride) + d.norm(out) + d.activation
    return d.unit(out, d.odd_kernel()) + d.downsample(stride)


def basic(d: Draw, channels: int, out: int, stride: int) -> Layers:
    return d.skip(d.unit(out, d.odd_kernel(), stride) + d.conv_norm(out, 3), channels, out, stride)


def bottleneck(d: Draw, channels: int, out: int, stride: int) -> Layers:
    inner = max(out // d.choice([2, 4]), 1)
    return d.skip(d.unit(inner, 1) + d.unit(inner, 3, stride) + d.conv_norm(out, 1), channels, out, stride)


def grouped(d: Draw, channels: int, out: int, stride: int) -> Layers:
    group = d.choice([2, 3, 4, 4, 8, 8, 12, 16, 24, 32, max(out // 2, 1), max(out // 3, 1)])
    groups = max(out // group, 2)
    inner = groups * group
    main = d.unit(inner, 1, 1, d.choice([1, 1, math.gcd(channels, groups)]))
    main += d.unit(inner, d.odd_kernel(), stride, groups)
    return d.choice([main, d.skip(main + d.conv_norm(out, 1), channels, out, stride)])


def separable(d: Draw, channels: int, out: int, stride: int) -> Layers:
    return d.unit(channels * d.choice([1, 1, 1, 2, 3, 4]), d.odd_kernel(), stride, channels) + d.unit(out, 1)


def inverted(d: Draw, channels: int, out: int, stride: int) -> Layers:
    inner = channels * d.choice([2, 3, 4, 6])
    main = d.unit(inner, 1) + d.unit(inner, d.odd_kernel(), stride, inner)
    main += d.choice([[], gate(d, inner)]) + d.conv_norm(out, 1)
    return layer("residual", layers=main) if stride == 1 and out == channels else main


def gate(d: Draw, channels: int) -> Layers:
    hidden = max(channels // d.choice([4, 8, 16]), 1)
    return layer("squeeze_excite", hidden=hidden, silu=d.random() < 0.3, hard=d.random() < 0.3)


def squeeze_excite(d: Draw, channels: int, out: int, stride: int) -> Layers:
    return d.skip(d.unit(out, 3, stride) + d.conv_norm(out, 3) + gate(d, out), channels, out, stride)


def dense(d: Draw, channels: int, out: int, stride: int) -> Layers:
    growth = d.width(4, 48)
    narrowing = d.choice([[], d.unit(4 * growth, 1)])
    inputs = [channels + i * growth for i in range(d.randint(1, 4))]
    members = [d.norm(n) + d.activation + narrowing + conv(growth, 3) for n in inputs]
    return dense_block(*members) + d.unit(out, 1) + d.downsample(stride)


def inception(d: Draw, channels: int, out: int, stride: int) -> Layers:
    keys = ["1x1", "3x3_reduce", "3x3", "5x5_reduce", "5x5", "pool_proj"]
    return layer("inception", **{key: d.width(out / 8, out / 2) for key in keys}) + d.downsample(stride)


BLOCKS: dict[str, Block] = {
    "tutorial": tutorial,
    "chain": chain,
    "residual": basic,
    "bottleneck": bottleneck,
    "grouped": grouped,
    "separable": separable,
    "inverted": inverted,
    "squeeze-excite": squeeze_excite,
    "dense": dense,
    "inception": inception,
}


def network(d: Draw, kind: str) -> tuple[Layers, Shape]:
    image = d.image(16)
    width = d.choice([d.width(8, 96), d.width(1, 512)])
    plain = kind in ("tutorial", "chain")
    layers = [] if plain else d.unit(d.width(4, 64), d.odd_kernel(), d.choice([1, 2, 2, 4]))
    for _ in range(d.randint(2, 4)):
        for stride in d.choice([[2], [2], [2, 1], [1, 2], [1]]):
            layers += BLOCKS[kind](d, output(layers, image).channels, width, stride)
        width = d.choice([min(2 * width, MAX_WIDTH), d.width(width, 3 * width)])
    if plain and d.random() < 0.7:
        hidden = layer("linear", out=d.width(16, 1024)) + d.activation + d.choice([[], layer("dropout", rate=0.5)])
        return layers + layer("flatten") + hidden, image
    return layers + d.choice([[], [], d.unit(d.width(width, MAX_WIDTH), 1)]) + GAP, image


LAYERS = ["conv", "grouped", "depthwise", "maxpool", "avgpool", "batchnorm", "groupnorm", "layernorm", "gate", "linear"]


def single_layer(d: Draw, kind: str) -> tuple[Layers, Shape]:
    """A 1×1 convolution comes first, so that the layer has its channels and computes its input's gradient."""
    channels, out = d.width(1, MAX_WIDTH), d.width(1, MAX_WIDTH)
    stride = d.choice([1, 1, 1, 1, 2, 2, 3, 4])
    match kind:
        case "conv":
            subject = d.any_conv(out, stride)
        case "grouped":
            groups = d.log_uniform(2, 64)
            channels = groups * d.log_uniform(2, 64)
            subject = d.any_conv(d.choice([channels, groups * d.log_uniform(1, 64)]), stride, groups)
        case "depthwise":
            subject = d.any_conv(channels * d.choice([1, 1, 2, 3, 4, 8]), stride, channels)
        case "maxpool" | "avgpool":
            kernel = d.choice([2, 3, d.randint(2, 7)])
            subject = layer(kind, kernel=kernel, stride=d.choice([1, 2, kernel]), padding=d.randint(0, kernel // 2))
        case "gate":
            subject = gate(d, channels)
        case "linear":
            return layer("flatten") + layer("linear", out=channels) + layer("linear", out=out), Shape(1, 4, 4)
        case _:
            d.norm_type = kind
            subject = d.norm(channels) + d.activation
    return conv(channels, 1) + subject + GAP, d.image(4)


def fitting_batch(layers: Layers, image: Shape, batch: int) -> int:
    """Halves the batch until its step is within the bounds. Returns 0 if the network must be drawn again."""
    maps = [out for spec, _, out in walk(layers, image) if "kernel" in spec]
    if any(min(s.height, s.width) < 2 or s.channels > MAX_WIDTH for s in maps):
        return 0
    weights, macs, activations = cost(layers, image)
    while batch * macs > MAX_MACS or batch * activations > MAX_ACTIVATIONS:
        batch //= 2
    trivial = batch * macs < MIN_MACS and batch * activations < MIN_ACTIVATIONS
    return 0 if trivial or weights > MAX_WEIGHTS or batch < 4 else batch


def drawn_case(family: str, seed: int, number: int) -> Case:
    """family is networks or layers. The kinds take turns."""
    kinds, build = (list(BLOCKS), network) if family == "networks" else (LAYERS, single_layer)
    kind, attempt = kinds[number % len(kinds)], 0
    while True:
        d = Draw(f"{family} {seed} {number} {attempt}")
        layers, image = build(d, kind)
        if batch := fitting_batch(layers + SCORES, image, d.choice([16, 32, 32, 50, 64, 100, 128])):
            micro_batches = min(d.choice([1, 2, 4, 8, 8, 8, 32]), 2 ** int(math.log2(batch)))
            return Case(f"{number:03}-{kind}", layers + SCORES, image, batch, micro_batches)
        attempt += 1
