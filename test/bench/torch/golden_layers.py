"""Writes the golden case for the layers that have none of their own: what PyTorch computes in float64 for the network
that OtherLayers in internal/zoo/export_test.go builds.

  ./python golden_layers.py ../../../internal/zoo/testdata/model_other_layers.safetensors"""
import json
import sys
from collections import OrderedDict

import torch
from safetensors.torch import save_file
from torch import Tensor, nn
from torch.nn import functional as F

from models import Multiply, Widen

RUBBISH_PENALTY = 1.0
AUXILIARY_WEIGHT = 0.3
SGD = {"lr": 0.01, "momentum": 0.9, "weight_decay": 0.0, "nesterov": False}


class Subsample(nn.Module):
    def __init__(self, channels: int, by_maxima: bool) -> None:
        super().__init__()
        self.weight, self.bias = nn.Parameter(torch.rand(channels) / 2 + 0.1), nn.Parameter(torch.randn(channels) / 8)
        self.by_maxima = by_maxima

    def forward(self, x: Tensor) -> Tensor:
        pooled = F.max_pool2d(x, 2) if self.by_maxima else 4 * F.avg_pool2d(x, 2)
        return pooled * self.weight[:, None, None] + self.bias[:, None, None]


class DenseBlock(nn.Sequential):
    def forward(self, x: Tensor) -> Tensor:
        for layer in self:
            x = torch.cat([x, layer(x)], 1)
        return x


class WidenedResidual(nn.Sequential):
    def forward(self, x: Tensor) -> Tensor:
        return super().forward(x) + Widen()(x)


class Auxiliary(nn.Sequential):
    def forward(self, x: Tensor) -> Tensor:
        self.logits = super().forward(x)
        return x


class RBF(nn.Module):
    def __init__(self, inputs: int, classes: int) -> None:
        super().__init__()
        self.weight = nn.Parameter(torch.randn(classes, inputs) / 2)

    def forward(self, x: Tensor) -> Tensor:
        return (x[:, None] - self.weight).square().sum(2)


def network() -> nn.Sequential:
    net = nn.Sequential(OrderedDict(
        whiten=nn.Conv2d(1, 8, 2, bias=False),
        conv=nn.Conv2d(8, 6, 3, padding=1),
        norm=nn.GroupNorm(3, 6),
        multiply=Multiply(4.0),
        relu6=nn.ReLU6(),
        sums=Subsample(6, by_maxima=False),
        layer1=DenseBlock(nn.Conv2d(6, 2, 3, padding=1), nn.Conv2d(8, 2, 1)),
        layer2=WidenedResidual(nn.Conv2d(10, 20, 3, 2, 1)),
        maxima=Subsample(20, by_maxima=True),
        tanh=nn.Tanh(),
        layer3=Auxiliary(nn.Flatten(), nn.Linear(80, 4)),
        flatten=nn.Flatten(),
        linear=nn.Linear(80, 5),
        rbf=RBF(5, 4)))
    net.whiten.requires_grad_(False)
    return net


def discriminative(penalties: Tensor, labels: Tensor) -> Tensor:
    """LeCun et al., 1998, equation 9."""
    with_rubbish = F.pad(penalties, (0, 1), value=RUBBISH_PENALTY)
    return (penalties.gather(1, labels[:, None])[:, 0] + torch.logsumexp(-with_rubbish, 1)).mean()


def case() -> dict[str, Tensor]:
    torch.manual_seed(1)
    net, x, labels = network().double(), torch.randn(6, 1, 17, 17).double(), torch.arange(6) % 4
    tensors = {"x": x, "logits": -net(x)} | {f"param.{name}": p.clone() for name, p in net.named_parameters()}
    optimizer, losses = torch.optim.SGD(net.parameters(), **SGD), []
    for step in range(3):
        optimizer.zero_grad()
        loss = discriminative(net(x), labels) + AUXILIARY_WEIGHT * F.cross_entropy(net.layer3.logits, labels)
        loss.backward()
        losses.append(loss)
        if step == 0:
            tensors |= {f"grad.{name}": p.grad.clone() if p.requires_grad else 0 * p for name, p in net.named_parameters()}
        optimizer.step()
    losses.append(discriminative(net(x), labels))  # an evaluation has no auxiliary loss
    tensors |= {f"after3.{name}": p for name, p in net.named_parameters()}
    tensors |= {"loss": losses[0][None], "losses": torch.stack(losses)}
    return {name: t.detach().float().contiguous() for name, t in tensors.items()} | {"labels": labels}


if __name__ == "__main__":
    save_file(case(), sys.argv[1], {"meta": json.dumps({"op": "model", "sgd": SGD, "torch": torch.__version__})})
