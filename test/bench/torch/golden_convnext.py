"""Writes the golden case of layer normalisation and layer scale: what timm computes in float64 for the small ConvNeXt that
SmallConvNeXt in internal/zoo/export_test.go builds.

  ./python golden_convnext.py ../../../internal/zoo/testdata/model_convnext.safetensors"""
import json
import sys
from collections.abc import Callable

import torch
from safetensors.torch import save_file
from timm.models.convnext import ConvNeXt
from torch import Tensor, nn
from torch.nn import functional as F

SGD = {"lr": 0.01, "momentum": 0.9, "weight_decay": 0.0, "nesterov": False}


def randomised(net: nn.Module) -> nn.Module:
    """Gives all tensors their own values."""
    for name, p in net.named_parameters():
        if p.dim() > 1:
            nn.init.kaiming_uniform_(p, nonlinearity="linear")
        else:
            nn.init.uniform_(p, *((-0.2, 0.2) if name.endswith("bias") else (0.5, 1)))
    return net


def trained(net: nn.Module, logits: Callable[[Tensor], Tensor], x: Tensor) -> dict[str, Tensor]:
    """Records three steps of SGD. Example i has the label i."""
    labels = torch.arange(len(x))
    tensors = {"x": x, "logits": logits(x)} | {f"param.{name}": p.clone() for name, p in net.named_parameters()}
    optimizer, losses = torch.optim.SGD(net.parameters(), **SGD), []
    for step in range(3):
        optimizer.zero_grad()
        losses.append(F.cross_entropy(logits(x), labels))
        losses[-1].backward()
        if step == 0:
            tensors |= {f"grad.{name}": p.grad.clone() for name, p in net.named_parameters()}
        optimizer.step()
    losses.append(F.cross_entropy(logits(x), labels))
    tensors |= {f"after3.{name}": p for name, p in net.named_parameters()}
    tensors |= {"loss": losses[0][None], "losses": torch.stack(losses)}
    return {name: t.detach().float().contiguous() for name, t in tensors.items()} | {"labels": labels}


def case() -> dict[str, Tensor]:
    """The network has the first two stages."""
    torch.manual_seed(1)
    net = ConvNeXt(num_classes=4, depths=(1, 1, 1, 1), dims=(9, 18, 18, 18))
    net.stages = net.stages[:2]
    return trained(randomised(net).double(), net, torch.randn(4, 3, 17, 24).double())


if __name__ == "__main__":
    save_file(case(), sys.argv[1], {"meta": json.dumps({"op": "model", "sgd": SGD, "torch": torch.__version__})})
