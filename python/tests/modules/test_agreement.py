"""Imported networks compute what PyTorch does. With TEST_LARGE=1 these tests take all families, and 200 modules."""

import os

import pytest
import textbook
import timm
import torch
import torchvision
from agreement import CLASSES, assert_agreement
from drawn import UNSUPPORTED, Part, drawn
from torch import nn

import convoy

LARGE = bool(os.environ.get("TEST_LARGE"))
SHARE, SHARES = int(os.environ.get("SHARE", "0")), int(os.environ.get("SHARES", "1"))  # as in the Makefile

TORCHVISION = """squeezenet1_1 alexnet convnext_tiny densenet121 efficientnet_b0 efficientnet_v2_s googlenet
inception_v3 mnasnet1_0 mobilenet_v2 mobilenet_v3_small regnet_y_400mf resnet18 resnext50_32x4d shufflenet_v2_x1_0
vgg11_bn wide_resnet50_2 densenet201"""
TIMM = """lcnet_050 resnet18d seresnext26d_32x4d ecaresnet26t resnetv2_50 res2net50_48w_2s regnety_002
efficientnet_lite0 tf_efficientnet_b0 tf_efficientnetv2_b0 mobilenetv1_100 mobilenetv3_large_100 mobilenetv4_conv_small
mixnet_s ghostnet_100 rexnet_100 convnext_atto repvgg_a0 cspresnet50 ese_vovnet19b_dw legacy_xception fasternet_t0"""
DEEP = 0.1  # PyTorch's own step in float32 is off by up to 0.03


def some(cases, count=1):
    return list(cases) if LARGE else list(cases)[:count]


@pytest.fixture(autouse=True)
def seed():
    torch.manual_seed(1)


@pytest.mark.parametrize("name", some(TORCHVISION.split()))
def test_torchvision(name):
    options = {"aux_logits": False, "init_weights": False} if name in ("googlenet", "inception_v3") else {}
    side = 107 if name == "inception_v3" else 64
    lr = 0.01 if name in ("efficientnet_v2_s", "mnasnet1_0") else 1  # their outputs overflow after a larger step
    assert_agreement(torchvision.models.get_model(name, num_classes=CLASSES, **options), (3, side, side), DEEP, lr)


@pytest.mark.parametrize("name", some(TIMM.split()))
def test_timm(name):
    assert_agreement(timm.create_model(name, num_classes=CLASSES), (3, 64, 64), DEEP)


@pytest.mark.parametrize("make", some(textbook.SIDES, 2))
def test_textbooks(make):
    assert_agreement(make(), (1, textbook.SIDES[make], textbook.SIDES[make]))


@pytest.mark.parametrize("number", some(range(200 * SHARE // SHARES, 200 * (SHARE + 1) // SHARES), 4))
def test_drawn_modules(number):
    if number % 4 < 3:
        assert_agreement(*drawn(number))
    else:
        word = list(UNSUPPORTED)[number // 4 % len(UNSUPPORTED)]
        assert_refusal(*drawn(number // 4, word), word)


def drop_path(x, mode):
    return x / 0.8 * (0.8 + torch.rand(len(x), 1, 1, 1)).floor() if mode.training else x


def test_idioms_become_layers():
    colours = torch.tensor([0.2, 0.3, 0.4]).view(3, 1, 1)
    net = nn.Sequential(
        Part(lambda x: (x - colours) / colours),
        Part(lambda x, f: torch.cat([x, torch.zeros_like(x)], 1) + f(x), nn.Conv2d(3, 6, 1)),
        *(Part(drop_path, nn.Identity()), timm.layers.DropPath(0.3), torchvision.ops.StochasticDepth(0.4, "row")),
        *(timm.layers.EcaModule(6), nn.LocalResponseNorm(3), nn.Upsample(scale_factor=2), nn.AdaptiveMaxPool2d(1)),
    )
    layers = [row.description for row in convoy.summary(net, resize=5).layers]
    assert [text for text in layers if "Depth" in text] == [f"StochasticDepth {rate}" for rate in (0.2, 0.3, 0.4)]
    assert {"Offset by -0.3", "Multiply by 2.5", "Unflatten to 1×6", "Gate"} < set(layers)


@pytest.mark.parametrize("word", UNSUPPORTED)
def test_refusals(word):
    net = nn.Sequential(nn.Conv2d(1, 4, 3))
    net.add_module("odd", UNSUPPORTED[word](4))
    net.add_module("head", nn.Sequential(nn.Flatten(), nn.Linear(16, 3)))
    assert_refusal(net, (1, 4, 4), word)


def assert_refusal(net, shape, word):
    with pytest.raises(convoy.Unsupported, match=word) as refusal:
        convoy.convert(net, "folder", input=shape)
    error = refusal.value
    assert error.submodule.startswith("odd") and error.submodule in str(error) and error.operator in str(error)
    assert len(str(error)) < 500 and os.listdir() == []
