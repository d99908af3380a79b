"""The named networks of cliffs.py, as lists of layers. ResNet-18 is the control: it is also built in."""

from collections.abc import Callable

from layer_lists import BATCHNORM, GAP, RELU, SCORES, Case, Layers, Shape, conv, dense_block, layer, residual


def conv_bn(out: int, kernel: int, stride: int = 1, groups: int = 1) -> Layers:
    return conv(out, kernel, stride, groups) + BATCHNORM


def plain_chain(*widths: int) -> Layers:
    layers: Layers = []
    for width in widths:
        layers += layer("conv", out=width, kernel=3) + RELU + layer("maxpool", kernel=2)
    return layers + layer("flatten") + layer("linear", out=128) + RELU


def grouped_pair(width: int, stride: int, groups: int) -> Layers:
    return conv_bn(width, 1) + RELU + conv_bn(width, 3, stride, groups) + RELU


def grouped_chain(groups_by_width: dict[int, int]) -> Layers:
    layers = conv_bn(32, 3, 2) + RELU
    for width, groups in groups_by_width.items():
        layers += grouped_pair(width, 2, groups) + grouped_pair(width, 1, groups)
    return layers + GAP


def residual_stages(
    channels: int, stages: list[tuple[int, int, int]], main: Callable[[int, int, int], Layers]
) -> Layers:
    """A stage is its width, blocks and stride. main takes a block's input channels, width and stride."""
    layers: Layers = []
    for width, blocks, first_stride in stages:
        for stride in [first_stride] + [1] * (blocks - 1):
            reshapes = stride > 1 or width != channels
            layers += residual(main(channels, width, stride), conv_bn(width, 1, stride), reshapes) + RELU
            channels = width
    return layers + GAP


RESNET_STEM = conv_bn(64, 7, 2) + RELU + layer("maxpool", kernel=3, stride=2, padding=1)


def resnet18() -> Layers:
    def main(_: int, width: int, stride: int) -> Layers:
        return conv_bn(width, 3, stride) + RELU + conv_bn(width, 3)

    return RESNET_STEM + residual_stages(64, [(64, 2, 1), (128, 2, 2), (256, 2, 2), (512, 2, 2)], main)


def resnext50() -> Layers:
    def main(_: int, width: int, stride: int) -> Layers:
        return grouped_pair(width // 2, stride, 32) + conv_bn(width, 1)

    return RESNET_STEM + residual_stages(64, [(256, 3, 1), (512, 4, 2), (1024, 6, 2), (2048, 3, 2)], main)


def regnet_y_400mf() -> Layers:
    def main(channels: int, width: int, stride: int) -> Layers:
        gate = layer("squeeze_excite", hidden=channels // 4)
        return grouped_pair(width, stride, width // 8) + gate + conv_bn(width, 1)

    return conv_bn(32, 3, 2) + RELU + residual_stages(32, [(48, 1, 2), (104, 3, 2), (208, 6, 2), (440, 6, 2)], main)


# Kernel, expanded channels, output channels, hidden channels of the squeeze-excite, and stride.
GHOSTNET_BLOCKS = [
    *[(3, 16, 16, 0, 1), (3, 48, 24, 0, 2), (3, 72, 24, 0, 1), (5, 72, 40, 20, 2), (5, 120, 40, 32, 1)],
    *[(3, 240, 80, 0, 2), (3, 200, 80, 0, 1), (3, 184, 80, 0, 1), (3, 184, 80, 0, 1)],
    *[(3, 480, 112, 120, 1), (3, 672, 112, 168, 1), (5, 672, 160, 168, 2)],
    *[(5, 960, 160, 0, 1), (5, 960, 160, 240, 1)] * 2,
]


def ghost_module(out: int, activation: Layers) -> Layers:
    half = out // 2
    return conv_bn(half, 1) + activation + dense_block(conv_bn(half, 3, 1, half) + activation)


def ghostnet() -> Layers:
    layers, channels = conv_bn(16, 3, 2) + RELU, 16
    for kernel, expanded, out, hidden, stride in GHOSTNET_BLOCKS:
        main = ghost_module(expanded, RELU)
        if stride > 1:
            main += conv_bn(expanded, kernel, stride, expanded)
        if hidden:
            main += layer("squeeze_excite", hidden=hidden, hard=True)
        projection = conv_bn(channels, kernel, stride, channels) + conv_bn(out, 1)
        layers += residual(main + ghost_module(out, []), projection, out != channels)
        channels = out
    return layers + conv_bn(960, 1) + RELU + GAP + conv(1280, 1, bias=True) + RELU + layer("dropout", rate=0.2)


def named_cases() -> list[Case]:
    """The micro-batches are a job file's default."""
    networks = [
        ("resnet18", resnet18(), "torchvision.resnet18"),
        ("odd-widths", plain_chain(10, 20, 50), ""),
        ("groups-as-resnext", grouped_chain({128: 32, 256: 32, 512: 32}), ""),
        ("groups-as-regnet", grouped_chain({48: 6, 104: 13, 208: 26, 440: 55}), ""),
        ("ghostnet", ghostnet(), "timm.ghostnet_100"),
        ("regnet-y-400mf", regnet_y_400mf(), "torchvision.regnet_y_400mf"),
        ("resnext50", resnext50(), "torchvision.resnext50_32x4d"),
    ]
    return [Case(name, layers + SCORES, Shape(3, 128, 128), 32, 8, module) for name, layers, module in networks]
