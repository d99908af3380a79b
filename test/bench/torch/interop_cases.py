"""The networks that interop.py checks."""
import collections
import functools

import timm
import torch
import torchvision
import transformers
from torch import nn

import models

CLASSES = 4  # `model predict` prints at most five

# Convoy's model gets its weights from source(), and target() loads them back. Both are optional.
# A standardised head measures its inputs in training, so the run computes other logits than source().
Case = collections.namedtuple("Case", "model side source target saved flags standardised", defaults=(None, None, "safetensors", (), False))


def vision(name):
    return functools.partial(torchvision.models.get_model, name, num_classes=CLASSES)


def of_timm(name):
    return functools.partial(timm.create_model, name, num_classes=CLASSES)


class TransformersResNet34(transformers.ResNetForImageClassification):
    def __init__(self) -> None:
        super().__init__(transformers.ResNetConfig(layer_type="basic", hidden_sizes=[64, 128, 256, 512], num_labels=CLASSES))

    def forward(self, images: torch.Tensor) -> torch.Tensor:
        return super().forward(images).logits


class TransformersDINOv2(nn.Module):
    """Transformers renames tensors as it loads them, so from_pretrained takes the place of load_state_dict."""

    def __init__(self) -> None:
        super().__init__()
        transformers.logging.disable_progress_bar()
        transformers.logging.set_verbosity_error()
        config = transformers.Dinov2Config(hidden_size=384, num_attention_heads=6, image_size=518, num_labels=CLASSES)
        self.net = transformers.Dinov2ForImageClassification(config)

    def forward(self, images: torch.Tensor) -> torch.Tensor:
        return self.net(images).logits

    def state_dict(self) -> dict[str, torch.Tensor]:
        return self.net.state_dict()

    def load_state_dict(self, tensors: dict[str, torch.Tensor], strict: bool) -> None:
        self.net, report = type(self.net).from_pretrained(None, config=self.net.config, state_dict=tensors, output_loading_info=True)
        if strict and (missing := set(report["missing_keys"]) - {"dinov2.embeddings.mask_token"}):
            raise RuntimeError(f"the export lacks {missing}")


def both(model, side, network, saved="safetensors"):
    return Case(model, side, network, network, saved)


def listed(layers):
    return "{layers: [%s]}" % ", ".join("{type: %s}" % " ".join(layer.split()) for layer in layers.split(";"))


def small_vgg():
    """torchvision's, for images of 32×32."""
    with torch.device("meta"):
        net = vision("vgg11_bn")()
    net.avgpool, net.classifier[0] = nn.Identity(), nn.Linear(512, 4096)
    for m in net.to_empty(device="cpu").modules():
        if hasattr(m, "reset_parameters"):
            m.reset_parameters()
    return net


def nin():
    return models.nin(3, CLASSES)


def nested_nin():
    """With the blocks and names of the book."""
    f = list(nin())
    blocks = [nn.Sequential(*f[i:i + 6]) for i in (0, 7, 14, 22)]
    net = nn.Sequential(blocks[0], f[6], blocks[1], f[13], blocks[2], *f[20:22], blocks[3], *f[28:])
    return nn.Sequential(collections.OrderedDict(net=net))


class BookResidual(nn.Module):
    def __init__(self, n, out):
        super().__init__()
        self.conv1, self.conv2 = nn.Conv2d(n, out, 3, out // n, 1), nn.Conv2d(out, out, 3, 1, 1)
        self.conv3 = nn.Conv2d(n, out, 1, 2) if out != n else nn.Identity()
        self.bn1, self.bn2 = nn.BatchNorm2d(out), nn.BatchNorm2d(out)

    def forward(self, x):
        return (self.bn2(self.conv2(self.bn1(self.conv1(x)).relu())) + self.conv3(x)).relu()


def numbered_resnet():
    """The book's ResNet-18 with numbers instead of names. Its blocks define their layers in another order than ours."""
    stem = nn.Sequential(nn.Conv2d(3, 64, 7, 2, 3), nn.BatchNorm2d(64), nn.ReLU(), nn.MaxPool2d(3, 2, 1))
    stages = [nn.Sequential(BookResidual(max(64, n // 2), n), BookResidual(n, n)) for n in (64, 128, 256, 512)]
    return nn.Sequential(stem, *stages, nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(512, CLASSES))


def layers():
    shift = nn.BatchNorm2d(8)
    shift.weight.requires_grad_(False)
    return nn.Sequential(
        nn.Conv2d(3, 24, 2, bias=False), nn.GELU(), nn.GroupNorm(3, 24, 0.01), nn.SiLU(), nn.LocalResponseNorm(4, 2, 0.75, 1),
        nn.Conv2d(24, 8, 3, groups=2), shift, nn.LeakyReLU(0.2), nn.LocalResponseNorm(3, 2, 0.5, 2), nn.AvgPool2d(3, 2, 1),
        nn.GELU("tanh"), nn.Tanh(), nn.Flatten(), nn.Linear(200, CLASSES, bias=False), models.Multiply(0.5))


LAYERS = listed(f"""whiten, kernel: 2; gelu; groupnorm, groups: 3, epsilon: 0.01; silu; lrn, size: 4, alpha: 2, beta: 0.75, k: 1;
    conv, out: 8, kernel: 3, groups: 2; batchnorm, scale: false; leaky_relu, slope: 0.2; lrn, size: 3, alpha: 2, beta: 0.5, k: 2;
    avgpool, kernel: 3, stride: 2, padding: 1; gelu, tanh: true; tanh; flatten; linear, out: {CLASSES}, bias: false; multiply, factor: 0.5""")


class DroppedResidual(nn.Sequential):
    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return x + torchvision.ops.stochastic_depth(super().forward(x), 0.3, "row", self.training)


def gates(timms: bool = False) -> nn.Sequential:
    def excite(hidden: int, activation: type[nn.Module], gate: type[nn.Module]) -> nn.Module:
        if timms:
            return timm.models._efficientnet_blocks.SqueezeExcite(8, rd_channels=hidden, act_layer=activation, gate_layer=gate)
        return torchvision.ops.SqueezeExcitation(8, hidden, activation, gate)

    return nn.Sequential(
        nn.Conv2d(3, 8, 3), nn.BatchNorm2d(8), nn.Hardswish(), excite(8, nn.ReLU, nn.Hardsigmoid),
        DroppedResidual(nn.Conv2d(8, 8, 1), nn.BatchNorm2d(8), excite(3, nn.SiLU, nn.Sigmoid)), nn.Hardsigmoid(),
        nn.Conv2d(8, 8, 4), excite(2, nn.SiLU, nn.Hardsigmoid), nn.Flatten(), nn.Linear(8, CLASSES))


GATES = listed(f"""conv, out: 8, kernel: 3; batchnorm; hard_swish; squeeze_excite, hidden: 8, hard: true;
    residual, layers: [{{type: conv, out: 8, kernel: 1}}, {{type: batchnorm}}, {{type: squeeze_excite, hidden: 3, silu: true}},
        {{type: stochastic_depth, rate: 0.3}}]; hard_sigmoid;
    conv, out: 8, kernel: 4; squeeze_excite, hidden: 2, silu: true, hard: true; flatten; linear, out: {CLASSES}""")


def layer_norm() -> nn.Sequential:
    """Of maps and of vectors."""
    return nn.Sequential(
        nn.Conv2d(3, 20, 3), timm.layers.LayerNorm2d(20, 0.01), timm.layers.LayerScale2d(20), nn.Flatten(),
        nn.LayerNorm(720), timm.layers.LayerScale(720), nn.Linear(720, CLASSES))


LAYER_NORM = listed(f"conv, out: 20, kernel: 3; layernorm, epsilon: 0.01; layer_scale; flatten; layernorm; layer_scale; linear, out: {CLASSES}")


def geometry() -> nn.Sequential:
    return nn.Sequential(
        nn.ReflectionPad2d((2, -1, 0, 3)), nn.Conv2d(3, 8, (1, 5), (2, 1), (0, 2)), nn.MaxPool2d((3, 2), 2, ceil_mode=True),
        nn.CircularPad2d((1, 2, 0, 0)), nn.Conv2d(8, 8, 3, padding=2, dilation=(2, 3), groups=8), nn.ZeroPad2d((0, 1, -1, 1)),
        nn.AvgPool2d(3, 2, 1, ceil_mode=True, count_include_pad=False), nn.ReplicationPad2d((0, 0, 2, 0)),
        nn.AdaptiveMaxPool2d((4, 5)), nn.AdaptiveAvgPool2d((7, 3)), nn.Flatten(), nn.Linear(168, CLASSES))


GEOMETRY = listed(f"""pad, left: 2, right: -1, bottom: 3, mode: reflect; conv, out: 8, kernel: [1, 5], stride: [2, 1], padding: [0, 2];
    maxpool, kernel: [3, 2], stride: 2, ceil_mode: true; pad, left: 1, right: 2, mode: circular;
    conv, out: 8, kernel: 3, padding: 2, dilation: [2, 3], groups: 8; pad, right: 1, top: -1, bottom: 1;
    avgpool, kernel: 3, stride: 2, padding: 1, ceil_mode: true, count_include_pad: false; pad, top: 2, mode: replicate;
    adaptive_maxpool, size: [4, 5]; adaptive_avgpool, size: [7, 3]; flatten; linear, out: {CLASSES}""")

# Attention takes maps and tokens here, and layers for maps take tokens.
TOKENS = listed(f"""conv, out: 8, kernel: 3; residual, layers: [{{type: attention, heads: 2}}]; maxpool, kernel: 2;
    position_embedding, side: 3; groupnorm, groups: 2; attention, heads: 4; conv, out: 6, kernel: 1, bias: false; relu;
    token_pool; linear, out: {CLASSES}""")

# PyTorch has no such layers, or does not mix vectors and maps.
ODD_LAYERS = listed(f"""conv, out: 3, kernel: 3, table: XX./.XX/X..; subsample; scaled_tanh; subsample, max: true; flatten;
    residual, layers: [{{type: conv, out: 15, kernel: 1}}], shortcut: [{{type: widen, out: 15}}];
    dense_block, layers: [{{type: linear, out: 3}}]; linear, out: {CLASSES}; groupnorm, groups: 1""")

CASES = {
    "resnet18": both("resnet18", 48, vision("resnet18"), "pt"),
    "resnet50-timm": Case("resnet50", 48, of_timm("resnet50"), vision("resnet50")),
    "resnet34-transformers": Case("resnet34", 48, TransformersResNet34),
    "densenet121": both("densenet121", 48, vision("densenet121"), "legacy"),
    "mobilenet-v2": both("mobilenet-v2", 48, vision("mobilenet_v2")),
    "mobilenet-v2-small": both("mobilenet-v2", 32, vision("mobilenet_v2")),  # its last maps have one pixel
    "mobilenet-v2-timm": Case("mobilenet-v2", 48, of_timm("mobilenetv2_100")),
    "mobilenet-v3-small": both("mobilenet-v3-small", 48, of_timm("mobilenetv3_small_100")),
    "mobilenet-v3-vision": Case("mobilenet-v3-large", 32, vision("mobilenet_v3_large"), of_timm("mobilenetv3_large_100"), "pt"),
    "mobilenet-v4-small": both("mobilenet-v4-small", 32, of_timm("mobilenetv4_conv_small")),
    "mobilenet-v4-medium": both("mobilenet-v4-medium", 48, of_timm("mobilenetv4_conv_medium")),
    "efficientnet-b0": both("efficientnet-b0", 48, of_timm("efficientnet_b0")),
    "convnext-atto": both("convnext-atto", 48, of_timm("convnext_atto")),
    "convnext-tiny": both("convnext-tiny", 64, of_timm("convnext_tiny")),
    "convnext-tiny-vision": Case("convnext-tiny", 32, vision("convnext_tiny"), saved="pt"),
    "dinov2-small": Case("dinov2-small", 42, TransformersDINOv2, TransformersDINOv2, flags=["--epochs", 3], standardised=True),
    "vgg11-bn": both("vgg11-bn", 32, small_vgg),
    "nin-d2l": Case("nin", 67, nested_nin, nin),
    "googlenet-d2l": Case("googlenet", 80, lambda: models.googlenet(3, CLASSES), flags=["--auxiliary"]),
    "resnet18-d2l": Case("resnet18-d2l", 48, numbered_resnet, saved="pt"),
    "layers": both(LAYERS, 12, layers),
    "geometry": both(GEOMETRY, 20, geometry),
    "gates": both(GATES, 6, gates),
    "gates-timm": Case(GATES, 6, functools.partial(gates, timms=True)),
    "gates-flat": Case(listed(f"flatten; linear, out: 6; squeeze_excite, hidden: 2; hard_swish; linear, out: {CLASSES}"), 4),
    "odd-layers": Case(ODD_LAYERS, 12, flags=["--normalize", "imagenet"]),
    "layernorm": both(LAYER_NORM, 8, layer_norm),
    "tokens": Case(TOKENS, 10),
    "resnet20": Case("resnet20", 17),
    "densenet-d2l": Case("densenet-d2l", 32),
    "lenet-bn": Case("lenet-bn", 28),
    # Untrained, their penalties are so close together that the range is no measure.
    "lenet5": Case("lenet5", 28, flags=["--epochs", 40]),
    "lenet5-codes": Case("lenet5-codes", 28, flags=["--epochs", 40, "--normalize", "auto"]),
}
